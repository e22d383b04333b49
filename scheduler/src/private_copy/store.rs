//! The directories that hold the private files.
//!
//! A rename works only within one file system. So the files from the file system of `TMPDIR` are kept
//! beside that, and all others in the target directory.

use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use crate::private_folder::{PrivateFolder, remove_all};
use crate::sys::files;

/// The mode of the store's directories. A child may run as another user, but nobody can list them.
const MODE: u32 = 0o711;
/// The oldest file in each of them, which whoever cleans up there removes too.
const SEAL: &str = "seal";

pub(super) struct Store {
    /// The test's `TMPDIR`, and its device.
    temporary: PathBuf,
    temporary_device: u64,
    /// The directories beside `TMPDIR` and in the target directory.
    roots: [PathBuf; 2],
    target_device: u64,
    n_names: u64,
    /// The files that go when the execution has ended.
    transient: Vec<PathBuf>,
    /// The directories that have a short name in /proc.
    held: Vec<File>,
}

impl Store {
    pub(super) fn create(folder: &Path, temporary: &Path) -> io::Result<Store> {
        let temporary = temporary.canonicalize()?;
        // A copy lacks the protection of the directories above its original, so its path is a secret.
        let secret = format!("{:x}", RandomState::new().hash_one(0));
        let [first, second] = PrivateFolder::at(folder).link(&temporary)?.map(|parent| {
            let root = parent.join(&secret);
            for directory in [&parent, &root] {
                fs::create_dir(directory)?;
                fs::set_permissions(directory, Permissions::from_mode(MODE))?;
            }
            File::create(root.join(SEAL))?;
            root.canonicalize()
        });
        Ok(Store {
            temporary_device: temporary.metadata()?.dev(),
            temporary,
            roots: [first?, second?],
            target_device: folder.metadata()?.dev(),
            n_names: 0,
            transient: Vec::new(),
            held: Vec::new(),
        })
    }

    pub(super) fn temporary(&self) -> &Path {
        &self.temporary
    }

    /// Returns `false` if somebody has removed private files, which looks as if the test had.
    pub(super) fn is_intact(&self) -> bool {
        self.roots.iter().all(|root| root.join(SEAL).exists())
    }

    /// Returns `true` if the private files from a device are kept on that device.
    pub(super) fn has_device(&self, device: u64) -> bool {
        device == self.temporary_device || device == self.target_device
    }

    pub(super) fn is_root(&self, path: &Path) -> bool {
        (self.roots.iter()).any(|root| root.as_os_str() == path.as_os_str())
    }

    /// Splits a path in the store into that of a file at the store's top, and the rest.
    pub(super) fn split<'a>(&self, path: &'a Path) -> Option<(PathBuf, &'a Path)> {
        self.roots.iter().find_map(|root| {
            let mut rest = path.strip_prefix(root).ok()?.components();
            Some((root.join(rest.next()?), rest.as_path()))
        })
    }

    /// Returns a free path, for something from a directory on `device`.
    pub(super) fn new_path(&mut self, device: u64) -> PathBuf {
        self.n_names += 1;
        self.roots[usize::from(device != self.temporary_device)].join(self.n_names.to_string())
    }

    /// Like [`Store::new_path`], for something that lasts for one execution.
    pub(super) fn new_transient_path(&mut self, device: Option<u64>) -> PathBuf {
        let path = self.new_path(device.unwrap_or(self.temporary_device));
        self.transient.push(path.clone());
        path
    }

    /// Returns a short path of the file `name` in a directory, as the address of a socket needs.
    pub(super) fn shorten(&mut self, directory: &Path, name: &OsStr) -> io::Result<PathBuf> {
        let held = files::hold(directory)?;
        let path = format!("/proc/{}/fd/{}", std::process::id(), held.as_raw_fd());
        self.held.push(held);
        Ok(Path::new(&path).join(name))
    }

    pub(super) fn reset(&mut self) {
        self.held.clear();
        for path in self.transient.drain(..) {
            remove_all(&path);
        }
    }
}
