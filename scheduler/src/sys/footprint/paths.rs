//! Absolute paths and the status of files, without the heap and without the hooks.

use std::ffi::{CStr, OsStr, c_int};
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use super::c;
use crate::sys::linux::kernel::{self, Result};
use crate::undo::internal::{FileId, FileState};

/// The longest path that is followed. Several are on the test's stack at once, which may be small.
const PATH_BYTES_MAX: usize = 768;

/// A path as openat(2) takes it, with its flags for statx(2).
#[derive(Clone, Copy)]
pub(in crate::sys) struct At {
    pub(super) directory: c_int,
    pub(super) address: usize,
    pub(super) flags: c_int,
}

/// An absolute path, followed by a null byte.
#[derive(Clone)]
pub(super) struct AbsolutePath {
    bytes: [u8; PATH_BYTES_MAX + 1],
    length: usize,
    /// `true` if this is only the start of a longer path.
    pub(super) is_cut: bool,
}

#[derive(Clone, Copy)]
pub(super) struct Status {
    pub(super) file: FileState,
    pub(super) device: u64,
    pub(super) n_names: u32,
}

/// An open file, which is closed when it is dropped.
pub(super) struct Descriptor(pub(super) usize);

impl At {
    /// Names a file. If that is a symbolic link, it names the link itself.
    pub(in crate::sys) fn new(directory: usize, address: usize) -> At {
        At {
            directory: directory as c_int,
            address,
            flags: c::AT_SYMLINK_NOFOLLOW,
        }
    }

    pub(in crate::sys) fn working_directory(address: usize) -> At {
        At::new(c::AT_FDCWD as usize, address)
    }

    /// Names an open file.
    pub(in crate::sys) fn descriptor(descriptor: usize) -> At {
        At {
            // One negative number stands for the working directory.
            directory: (descriptor as c_int).max(-1),
            address: c"".as_ptr() as usize,
            flags: c::AT_EMPTY_PATH,
        }
    }

    /// Names the target of a symbolic link, if `follows` is `true`.
    pub(in crate::sys) fn following(mut self, follows: bool) -> At {
        if follows {
            self.flags &= !c::AT_SYMLINK_NOFOLLOW;
        }
        self
    }

    pub(super) fn status(self) -> Result<Status> {
        // SAFETY: zero bytes are a valid `statx`. The kernel checks the path's address, and writes
        // only to the local variable.
        let status = unsafe {
            let mut status: c::statx = std::mem::zeroed();
            let arguments = [
                self.directory as usize,
                self.address,
                self.flags as usize,
                (c::STATX_BASIC_STATS | c::STATX_BTIME) as usize,
                (&raw mut status) as usize,
            ];
            kernel::call(c::SYS_statx, arguments)?;
            status
        };
        let has_birth = status.stx_mask & c::STATX_BTIME != 0;
        let modified = status.stx_mtime;
        Ok(Status {
            file: FileState {
                id: FileId {
                    inode: status.stx_ino,
                    birth_ns: if has_birth {
                        status.stx_btime.to_ns()
                    } else {
                        0
                    },
                },
                mode: status.stx_mode.into(),
                owner: (status.stx_uid, status.stx_gid),
                size: status.stx_size,
                modified_ns: FileState::time_ns(modified.tv_sec, modified.tv_nsec.into()),
            },
            device: u64::from(status.stx_dev_major) << 32 | u64::from(status.stx_dev_minor),
            n_names: status.stx_nlink,
        })
    }

    /// Returns the file's path without symbolic links, so that it has only one. The file need not exist.
    ///
    /// # Safety
    /// The address must be that of a C string.
    #[inline(never)]
    pub(super) unsafe fn resolve(self) -> AbsolutePath {
        // SAFETY: the caller vouches for the address.
        let name = unsafe { CStr::from_ptr(self.address as *const _) }.to_bytes();
        if name.is_empty() {
            return AbsolutePath::of_descriptor(self.directory);
        }
        if let Ok(file) = self.open(c::O_PATH) {
            let path = AbsolutePath::of_descriptor(file.0 as c_int);
            if path.length > 0 {
                return path;
            }
        }

        let mut path = match name {
            [b'/', ..] => AbsolutePath::ROOT,
            _ => AbsolutePath::of_descriptor(self.directory),
        };
        let mut parts =
            (name.split(|byte| *byte == b'/')).filter(|part| !matches!(*part, b"" | b"."));
        let last = parts.next_back();
        parts.for_each(|part| path.push(part));
        // Without /proc or a free descriptor, the path stays as it is written.
        if !path.is_cut
            && let Ok(parent) = path.at().following(true).open(c::O_PATH)
            && let real = AbsolutePath::of_descriptor(parent.0 as c_int)
            && real.length > 0
        {
            path = real;
        }
        last.into_iter().for_each(|part| path.push(part));
        path
    }

    pub(super) fn open(self, flags: c_int) -> Result<Descriptor> {
        let mut flags = flags | c::O_CLOEXEC;
        if self.flags & c::AT_SYMLINK_NOFOLLOW != 0 {
            flags |= c::O_NOFOLLOW;
        }
        let arguments = [self.directory as usize, self.address, flags as usize, 0o600];
        // SAFETY: the kernel checks the path's address.
        unsafe { kernel::call(c::SYS_openat, arguments) }.map(Descriptor)
    }
}

impl AbsolutePath {
    const ROOT: AbsolutePath = AbsolutePath {
        bytes: [0; PATH_BYTES_MAX + 1],
        length: 0,
        is_cut: false,
    };

    /// Returns the path of a file in the directory `folder`.
    pub(super) fn join(folder: &CStr, name: &str) -> AbsolutePath {
        let mut path = AbsolutePath::ROOT;
        path.extend(folder.to_bytes());
        path.push(name.as_bytes());
        path
    }

    /// Returns the target of a symbolic link. It is empty and cut if there is none.
    pub(super) fn of_link(link: At) -> AbsolutePath {
        let mut path = AbsolutePath::ROOT;
        let buffer = path.bytes.as_mut_ptr() as usize;
        let arguments = [
            link.directory as usize,
            link.address,
            buffer,
            PATH_BYTES_MAX,
        ];
        // SAFETY: the buffer has this size, and the kernel checks the path's address.
        path.length = unsafe { kernel::call(c::SYS_readlinkat, arguments) }.unwrap_or(0);
        path.is_cut = matches!(path.length, 0 | PATH_BYTES_MAX);
        path
    }

    /// Returns the path of an open file, or of the working directory for `AT_FDCWD`.
    fn of_descriptor(descriptor: c_int) -> AbsolutePath {
        if descriptor == c::AT_FDCWD {
            let mut path = AbsolutePath::ROOT;
            let arguments = [path.bytes.as_mut_ptr() as usize, PATH_BYTES_MAX];
            // SAFETY: the buffer has this size. The result counts the null byte.
            path.length = unsafe { kernel::call(c::SYS_getcwd, arguments) }.map_or(0, |n| n - 1);
            path.is_cut = path.length == 0;
            return path;
        }
        let mut link = [0_u8; 32];
        write!(&mut link[..], "/proc/self/fd/{descriptor}").expect("a number has few digits");
        AbsolutePath::of_link(At::working_directory(link.as_ptr() as usize))
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.length]
    }

    pub(super) fn as_path(&self) -> &Path {
        Path::new(OsStr::from_bytes(self.as_bytes()))
    }

    /// Returns the argument for a call. It is valid while this path stays where it is.
    pub(super) fn at(&self) -> At {
        let path = if self.length == 0 {
            c"/".as_ptr().cast()
        } else {
            self.bytes.as_ptr()
        };
        At::working_directory(path as usize)
    }

    /// Removes the last part.
    pub(super) fn pop(&mut self) {
        let length = self.as_bytes().iter().rposition(|byte| *byte == b'/');
        self.length = length.unwrap_or(0);
        self.bytes[self.length] = 0;
    }

    pub(super) fn push(&mut self, part: &[u8]) {
        if self.as_bytes() != b"/" {
            self.extend(b"/");
        }
        self.extend(part);
    }

    fn extend(&mut self, bytes: &[u8]) {
        let end = self.length + bytes.len();
        self.is_cut |= end > PATH_BYTES_MAX;
        if !self.is_cut {
            self.bytes[self.length..end].copy_from_slice(bytes);
            self.bytes[end] = 0;
            self.length = end;
        }
    }
}

impl Descriptor {
    /// Opens a file that exists.
    pub(super) fn open(path: &CStr, flags: c_int) -> Result<Descriptor> {
        let at = At::working_directory(path.as_ptr() as usize);
        at.following(true).open(flags)
    }

    /// Returns a copy with a number so high that a test's own descriptors keep theirs.
    pub(super) fn out_of_the_way(&self) -> Result<usize> {
        const DESCRIPTOR_MIN: usize = 255;
        let arguments = [self.0, c::F_DUPFD_CLOEXEC as usize, DESCRIPTOR_MIN];
        // SAFETY: the call takes no pointer.
        unsafe { kernel::call(c::SYS_fcntl, arguments) }
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        // SAFETY: this value owns the descriptor, which Linux closes even after an error.
        let _ = unsafe { kernel::call(c::SYS_close, [self.0]) };
    }
}
