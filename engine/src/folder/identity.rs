//! The file `identity`, which names the server that a data directory belongs to.

use std::fmt;
use std::path::{Path, PathBuf};

use super::aside::{Reason, set_aside};
use super::{ASSIGNMENTS, CLUSTER_ID, FolderError, RESTORED, UNCERTAIN, list};
use crate::context::create_dir_durably;
use crate::core::names::ServerId;
use crate::disk::{Open, Vfs, replace_file};
use crate::engine::meta;

const FILE: &str = "identity";

/// The way a server runs. The two forms keep their lists of streams in different files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// A standalone server.
    Alone,
    /// A member of a cluster of several servers.
    Member,
}

impl fmt::Display for Form {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Alone => "alone",
            Self::Member => "member",
        })
    }
}

/// The owner of a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster's name.
    pub cluster: String,
    /// The server's id.
    pub server: ServerId,
    /// The way the server runs.
    pub form: Form,
}

impl Identity {
    /// Returns the identity of a server in a cluster of `n_servers`.
    pub fn new(cluster: &str, server: ServerId, n_servers: usize) -> Self {
        Self {
            cluster: cluster.to_owned(),
            server,
            form: if n_servers > 1 {
                Form::Member
            } else {
                Form::Alone
            },
        }
    }

    /// Reads the identity of a directory. Earlier releases wrote none.
    ///
    /// # Errors
    /// Fails if the file is unreadable or damaged.
    pub fn read(vfs: &dyn Vfs, folder: &Path) -> Result<Option<Self>, FolderError> {
        let file = folder.join(FILE);
        if !vfs.exists(&file) {
            return Ok(None);
        }

        let bytes = vfs
            .open(&file, Open::Read)
            .and_then(|opened| opened.read_from(0))
            .map_err(FolderError::at(&file))?;
        match Self::parse(&String::from_utf8_lossy(&bytes)) {
            Ok(identity) => Ok(Some(identity)),
            Err(problem) => Err(FolderError::Malformed { file, problem }),
        }
    }

    fn parse(text: &str) -> Result<Self, String> {
        let value = |key: &str| {
            let lines = text.trim_start_matches('\u{feff}').lines();
            let mut pairs = lines.filter_map(|line| line.split_once('='));
            let found = pairs.find(|(name, _)| name.trim() == key);
            found
                .map(|(_, value)| value.trim())
                .ok_or_else(|| format!("`{key}` is missing"))
        };
        Ok(Self {
            cluster: value("cluster")?.to_owned(),
            server: ServerId(
                value("server")?
                    .parse()
                    .map_err(|_| "`server` is no number")?,
            ),
            form: match value("form")? {
                "alone" => Form::Alone,
                "member" => Form::Member,
                _ => return Err("`form` is neither `alone` nor `member`".to_owned()),
            },
        })
    }

    fn text(&self) -> String {
        let Self {
            cluster,
            server,
            form,
        } = self;
        format!(
            "cluster = {cluster}\nserver = {}\nform = {form}\n",
            server.0
        )
    }

    fn write(&self, vfs: &dyn Vfs, folder: &Path) -> Result<(), FolderError> {
        let file = folder.join(FILE);
        vfs.create_folders(folder)
            .and_then(|()| replace_file(vfs, &file, self.text().as_bytes()))
            .map_err(FolderError::at(&file))
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            cluster,
            server,
            form,
        } = self;
        match form {
            Form::Alone => write!(f, "the standalone server {server} of `{cluster}`"),
            Form::Member => write!(f, "member {server} of cluster `{cluster}`"),
        }
    }
}

/// Checks that `wanted` may use a directory, and changes nothing. Returns `true` if the directory
/// has an identity file.
///
/// # Errors
/// Fails if the directory belongs to another server, cluster or form.
pub fn check(vfs: &dyn Vfs, folder: &Path, wanted: &Identity) -> Result<bool, FolderError> {
    let identity = Identity::read(vfs, folder)?;
    let other = match (&identity, form_of_contents(vfs, folder)) {
        _ if crate::mutant!(IgnoreFolderIdentity) => None,
        (Some(found), _) => (found != wanted).then(|| found.to_string()),
        (None, Some(form)) if form == wanted.form => None,
        (None, Some(Form::Alone)) => Some("a standalone server".to_owned()),
        (None, Some(Form::Member)) => Some("a member of a cluster".to_owned()),
        (None, None) => None,
    };
    match other {
        None => Ok(identity.is_some()),
        Some(found) => Err(FolderError::Mismatch {
            folder: folder.to_owned(),
            found,
            wanted: wanted.clone(),
        }),
    }
}

/// Checks that `wanted` may use a directory, and writes its identity if there is none. Call this
/// before anything in the directory is opened.
///
/// # Errors
/// Fails as [`check`] does, or if a new directory cannot be written.
pub fn claim(vfs: &dyn Vfs, folder: &Path, wanted: &Identity) -> Result<(), FolderError> {
    if check(vfs, folder, wanted)? {
        return Ok(());
    }
    // The directory may be another member's, so a replica that it lacks must not start empty.
    let marked = match form_of_contents(vfs, folder) {
        Some(Form::Member) => create_dir_durably(vfs, &folder.join(UNCERTAIN)),
        _ => Ok(()),
    };
    match marked
        .map_err(FolderError::at(folder))
        .and_then(|()| wanted.write(vfs, folder))
    {
        // The data of an earlier release stays readable on a full or read-only volume.
        Err(error) if form_of_contents(vfs, folder).is_some() => {
            tracing::warn!("the directory gets no identity: {error}");
            Ok(())
        }
        written => written,
    }
}

/// Gives a directory a new owner. If the server or the form changes, the directory's streams are
/// set aside as orphans, because no assignment of the new owner names them. Returns the directory
/// that they were moved to.
///
/// # Errors
/// Fails on a disk error.
pub fn adopt(
    vfs: &dyn Vfs,
    folder: &Path,
    wanted: &Identity,
    now_ns: u64,
) -> Result<Option<PathBuf>, FolderError> {
    let keeps_data = match Identity::read(vfs, folder) {
        Ok(Some(found)) => (found.server, found.form) == (wanted.server, wanted.form),
        Ok(None) | Err(FolderError::Malformed { .. }) => {
            form_of_contents(vfs, folder).is_none_or(|form| form == wanted.form)
        }
        Err(error) => return Err(error),
    };

    let mut paths = Vec::new();
    if !keeps_data {
        for parent in ["streams", "groups", "consumers"] {
            paths.extend(list(vfs, &folder.join(parent)).map_err(FolderError::at(folder))?);
        }
        let records = [
            ASSIGNMENTS,
            meta::GROUP,
            CLUSTER_ID,
            RESTORED,
            "ended",
            "held",
        ];
        paths.extend(records.map(|name| folder.join(name)));
    }
    let kept = set_aside(vfs, folder, Reason::Orphaned, now_ns, &paths);
    let kept = kept.map_err(FolderError::at(folder))?;
    wanted.write(vfs, folder)?;
    Ok(kept)
}

/// Returns the form of the server that wrote a directory, if its contents show exactly one.
fn form_of_contents(vfs: &dyn Vfs, folder: &Path) -> Option<Form> {
    let has = |name: &str| vfs.exists(&folder.join(name));
    match (has(ASSIGNMENTS), has(meta::GROUP)) {
        (true, false) => Some(Form::Alone),
        (false, true) => Some(Form::Member),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use interlock_sync::random::Random;

    use super::{Identity, ServerId};

    #[test]
    fn an_identity_is_read_as_editors_save_it_and_damage_never_panics() {
        let mut random = Random::split(1, "identity");
        for cluster in ["local", "Local", "a=b", "\"ü\"", "#1"] {
            let identity = Identity::new(cluster, ServerId(1 + random.below(u64::MAX)), 3);
            let text = identity.text();
            let saved = format!("\u{feff}{}\r\n", text.replace('\n', " \r\n"));
            assert_eq!(Identity::parse(&text), Ok(identity.clone()));
            assert_eq!(Identity::parse(&saved), Ok(identity));

            for end in 0..text.len() - 1 {
                let cut = String::from_utf8_lossy(&text.as_bytes()[..end]);
                assert!(Identity::parse(&cut).is_err(), "{cut}");
            }
        }
    }
}
