//! Reads the files of a commit or of a working tree into memory.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Seek, Write};
use std::path::{Component, Path, PathBuf};
use std::rc::Rc;

use anyhow::{Context, ensure};

use crate::git::{command, output};

/// The total size of the files above which a target is not copied.
const N_BYTES_MAX: u64 = 1 << 30;

/// The files besides Rust's that the analysis reads without being told to, in lower case.
const SETTINGS: [&str; 4] = ["cargo.lock", "cargo.toml", "interlock.toml", "locks.md"];

const MODE_OF_LINK: &str = "120000";

/// The files of a tree, by their path below its top.
pub(super) type Files = BTreeMap<PathBuf, Content>;

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Content {
    pub(super) bytes: Rc<[u8]>,
    pub(super) is_executable: bool,
}

/// The part of a tree that is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// The files that the analysis needs.
    Sources,
    /// All files, which a build may need.
    Whole,
}

/// The files of a commit.
pub(super) struct Committed {
    pub(super) files: Files,
    /// The wanted files whose content git lacks.
    pub(super) missing: Vec<PathBuf>,
}

impl Content {
    pub(super) fn of_text(text: &str) -> Content {
        Content {
            bytes: text.as_bytes().into(),
            is_executable: false,
        }
    }

    pub(super) fn text(&self) -> Option<&str> {
        str::from_utf8(&self.bytes).ok()
    }
}

/// Reads the files of a commit. A symbolic link to one of them becomes a copy of it.
pub(super) fn files_at(
    repository: &Path,
    commit: &str,
    extent: Extent,
) -> anyhow::Result<Committed> {
    // The sizes are not listed, because a partial clone would fetch every file for them.
    let listed = output(command(repository).args(["ls-tree", "-r", "-z", commit]))?;
    let listed = String::from_utf8_lossy(&listed);
    let entries = listed.split_terminator('\0').filter_map(|entry| {
        let (facts, name) = entry.split_once('\t')?;
        let mut parts = Path::new(name).components();
        let is_below = parts.all(|own| matches!(own, Component::Normal(_)));
        match facts.split_whitespace().collect::<Vec<_>>()[..] {
            [mode, "blob", id] if is_below => Some((Path::new(name), (mode, id))),
            _ => None,
        }
    });
    let entries: BTreeMap<&Path, (&str, &str)> = entries.collect();

    let mut missing = Vec::new();
    let mut read = |names: Vec<&Path>| {
        let is_link = |name: &&Path| entries[name].0 == MODE_OF_LINK;
        let links = Vec::from_iter(names.iter().copied().filter(is_link));
        let written = blobs(repository, links.iter().map(|name| entries[name].1))?;
        let target = |(name, written): (&Path, Option<Rc<[u8]>>)| {
            let target = normalised(&name.with_file_name(str::from_utf8(&written?).ok()?));
            let entry = entries.get(target.as_path())?;
            (entry.0 != MODE_OF_LINK).then(|| (name.to_owned(), *entry))
        };
        let plain = names.iter().filter(|name| !is_link(name));
        let mut wanted = Vec::from_iter(plain.map(|name| (name.to_path_buf(), entries[name])));
        wanted.extend(links.into_iter().zip(written).filter_map(target));

        let contents = blobs(repository, wanted.iter().map(|(_, (_, id))| *id))?;
        let mut files = Files::new();
        for ((name, (mode, _)), bytes) in wanted.into_iter().zip(contents) {
            let is_executable = mode == "100755";
            match bytes {
                Some(bytes) => drop(files.insert(
                    name,
                    Content {
                        bytes,
                        is_executable,
                    },
                )),
                None => missing.push(name),
            }
        }
        Ok(files)
    };
    let files = select(entries.keys().copied().collect(), extent, &mut read)?;
    Ok(Committed { files, missing })
}

/// Lists the files that git does not ignore in `repository`. For those of `packages`
/// that git does not list, lists all files outside build directories.
pub(super) fn working_paths((repository, packages): (Option<&Path>, &[PathBuf])) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    if let Some(repository) = repository {
        let list = [
            "ls-files",
            "-z",
            "--cached",
            "--others",
            "--exclude-standard",
        ];
        let listed = output(command(repository).args(list)).unwrap_or_default();
        let listed = String::from_utf8_lossy(&listed);
        let mut known = BTreeMap::new();
        for name in listed.split_terminator('\0') {
            // Git lists the files of a build directory that it is not told to ignore.
            let mut above = Path::new(name).ancestors().skip(1);
            if !above.any(|own| {
                *known
                    .entry(own)
                    .or_insert_with(|| is_built(&repository.join(own)))
            }) {
                // Cargo verifies every file of a vendored crate, even one that git ignores.
                let name = name.strip_suffix("/.cargo-checksum.json").unwrap_or(name);
                add_files(&repository.join(name), &mut paths);
            }
        }
    }
    for package in packages {
        if !paths.contains(&package.join("Cargo.toml")) {
            add_files(package, &mut paths);
        }
    }
    paths.sort_unstable();
    paths.dedup();
    paths
}

/// Reads the [`working_paths`], which are below `top`.
pub(super) fn working_files(
    top: &Path,
    places: (Option<&Path>, &[PathBuf]),
    extent: Extent,
) -> anyhow::Result<Files> {
    let paths = working_paths(places);
    let mut read = |paths: Vec<&Path>| {
        let sizes = paths
            .iter()
            .filter_map(|path| Some(path.metadata().ok()?.len()));
        refuse_large(sizes.sum())?;
        let read = |path: &Path| Ok((path.strip_prefix(top)?.to_owned(), content_of(path)?));
        paths.into_iter().map(read).collect()
    };
    select(
        paths.iter().map(PathBuf::as_path).collect(),
        extent,
        &mut read,
    )
}

pub(super) fn content_of(path: &Path) -> anyhow::Result<Content> {
    let bytes =
        std::fs::read(path).with_context(|| format!("failed to read {}", path.display()))?;
    Ok(Content {
        bytes: bytes.into(),
        is_executable: is_executable(path),
    })
}

pub(super) fn is_rust(path: &Path) -> bool {
    path.extension().is_some_and(|own| own == "rs")
}

/// Returns `true` for a file that configures cargo or this tool.
pub(super) fn is_setting(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default();
    SETTINGS.iter().any(|own| name.eq_ignore_ascii_case(own))
        || path.parent().is_some_and(|own| own.ends_with(".cargo"))
}

/// Resolves `.` and `..` without asking the file system.
pub(super) fn normalised(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components().filter(|own| *own != Component::CurDir) {
        if part != Component::ParentDir || normal.ends_with("..") || !normal.pop() {
            normal.push(part);
        }
    }
    normal
}

/// Returns the path that leads from one absolute path to another, with `/` as separator.
pub(super) fn relative(from: &Path, to: &Path) -> String {
    let pairs = from.components().zip(to.components());
    let n_common = pairs.take_while(|(one, other)| one == other).count();
    if n_common == 0 {
        // The paths are on different drives.
        return to.display().to_string();
    }
    let up = from.components().skip(n_common);
    let up = up.map(|_| Component::ParentDir);
    let path: PathBuf = up.chain(to.components().skip(n_common)).collect();
    let parts: Vec<_> = path.iter().map(|own| own.to_string_lossy()).collect();
    match parts.is_empty() {
        true => ".".to_owned(),
        false => parts.join("/"),
    }
}

/// Reads those of `names` that `extent` covers. The sources are the Rust files, the settings, and
/// the files that either of them names.
fn select<'n>(
    names: Vec<&'n Path>,
    extent: Extent,
    read: &mut dyn FnMut(Vec<&'n Path>) -> anyhow::Result<Files>,
) -> anyhow::Result<Files> {
    let is_source = |name: &&Path| extent == Extent::Whole || is_rust(name) || is_setting(name);
    let (mut wanted, mut others): (Vec<_>, Vec<_>) = names.into_iter().partition(is_source);
    let mut files = Files::new();
    while !wanted.is_empty() {
        let new = read(wanted)?;
        let texts = new.iter().filter(|_| !others.is_empty());
        let named: BTreeSet<&str> = texts.flat_map(named_files).collect();
        (wanted, others) = others.into_iter().partition(|own: &&Path| {
            let name = own.file_name().and_then(|name| name.to_str());
            name.is_some_and(|name| named.contains(name))
        });
        files.extend(new);
    }
    Ok(files)
}

/// Returns the last parts of the paths that a file may make the analysis read.
fn named_files<'f>((path, content): (&PathBuf, &'f Content)) -> Vec<&'f str> {
    let text = content.text().unwrap_or_default();
    let after = |word: &'static str| {
        text.split(word)
            .skip(1)
            .filter_map(|own| own.split(';').next())
    };
    let is_toml = path.extension().is_some_and(|own| own == "toml");
    let places: Vec<&str> = match is_toml || path.ends_with(".cargo/config") {
        true => text.lines().collect(),
        false => after("include!")
            .chain(after("path = \"").filter_map(|own| own.split('"').next()))
            .collect(),
    };
    let words = places.into_iter().flat_map(|own| own.split(['"', '\'']));
    words.filter_map(|own| own.rsplit('/').next()).collect()
}

/// Reads blobs by their ids. Gives `None` for one that git lacks.
fn blobs<'i>(
    repository: &Path,
    ids: impl Iterator<Item = &'i str>,
) -> anyhow::Result<Vec<Option<Rc<[u8]>>>> {
    let ids = Vec::from_iter(ids);
    let ask = |option: &str, ids: &[&str]| {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let mut file = tempfile::tempfile().context("failed to make a temporary file")?;
        writeln!(file, "{}", ids.join("\n"))?;
        file.rewind()?;
        output(command(repository).args(["cat-file", option]).stdin(file))
    };
    let sizes = ask("--batch-check=%(objectsize)", &ids)?;
    let sizes = String::from_utf8_lossy(&sizes);
    let sizes: Vec<Option<usize>> = sizes.lines().map(|own| own.parse().ok()).collect();
    ensure!(sizes.len() == ids.len(), "git did not list every file");
    refuse_large(sizes.iter().flatten().map(|size| *size as u64).sum())?;

    // Git prints the line `.`, the content and a newline for each file.
    let present = ids
        .iter()
        .zip(&sizes)
        .filter_map(|(id, size)| size.map(|_| *id));
    let printed = ask("--batch=.", &Vec::from_iter(present))?;
    let mut rest = printed.as_slice();
    let next = |size: Option<usize>| {
        let Some(size) = size else { return Ok(None) };
        let parts = rest.strip_prefix(b".\n");
        let parts = parts.and_then(|own| own.split_at_checked(size + 1));
        let (bytes, after) = parts.context("git did not print every file")?;
        rest = after;
        Ok(Some(bytes[..size].into()))
    };
    sizes.into_iter().map(next).collect()
}

fn refuse_large(n_bytes: u64) -> anyhow::Result<()> {
    let (size, limit) = (n_bytes >> 20, N_BYTES_MAX >> 20);
    ensure!(
        n_bytes <= N_BYTES_MAX,
        "the workspace is too large to copy: it has {size} MiB, and the limit is {limit} MiB"
    );
    Ok(())
}

/// Adds a file, or the files below a directory. Links to directories are not followed.
fn add_files(path: &Path, paths: &mut Vec<PathBuf>) {
    if path.ends_with(".git") || is_built(path) {
        return;
    }
    if path.is_file() {
        paths.push(path.to_owned());
    } else if !path.is_symlink() {
        for entry in std::fs::read_dir(path).into_iter().flatten().flatten() {
            add_files(&entry.path(), paths);
        }
    }
}

/// Returns `true` for a build directory.
fn is_built(folder: &Path) -> bool {
    folder.join("CACHEDIR.TAG").exists()
}

#[cfg(unix)]
fn is_executable(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    path.metadata()
        .is_ok_and(|own| own.permissions().mode() & 0o100 != 0)
}

#[cfg(not(unix))]
fn is_executable(_: &Path) -> bool {
    false
}
