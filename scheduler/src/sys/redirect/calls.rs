//! The system calls that name files, and what each does with them.

use std::ffi::{c_int, c_long, c_uint};

use crate::private_copy::{Identity, Intent};
use crate::sys::footprint::c;
use crate::sys::linux::kernel::Arguments;

/// The number of fchmodat2(2), and the first that is unknown here. Both are the same on all processors.
const SYS_FCHMODAT2: c_long = 452;
pub(super) const FIRST_UNKNOWN: c_long = 463;
/// The size of `sockaddr_un`, and the offset of its path.
pub(super) const ADDRESS_BYTES: usize = 110;
const FAMILY_BYTES: usize = 2;

/// A system call that the private copy must know about.
#[derive(Clone, Copy)]
pub(super) enum Call {
    Paths(PathCall),
    /// openat2(2), whose flags are in memory.
    OpenHow,
    WorkingDirectory,
    /// It gives the address of a socket, in the argument at this position. The next has its size.
    SocketName(usize),
    /// It sets up a queue through which files can be opened unseen.
    Queue,
    /// It changes the meaning of paths, or takes a process out of sight. The text completes "a program that ..".
    Unsupported(&'static str),
}

/// A call with one or two paths.
#[derive(Clone, Copy)]
pub(super) struct PathCall {
    pub(super) operands: [Option<Operand>; 2],
    /// The call to make with the new paths. One about an open file becomes one about its path.
    pub(super) number: c_long,
    pub(super) arguments: Arguments,
    pub(super) status: Option<StatusBuffer>,
}

/// A path among the arguments of a call.
#[derive(Clone, Copy)]
pub(in crate::sys) struct Operand {
    pub(in crate::sys) directory: c_int,
    pub(in crate::sys) text: Text,
    pub(in crate::sys) intent: Intent,
    pub(super) follows: bool,
    /// The position of the argument that gets the new path.
    pub(super) argument_idx: usize,
}

/// The place and form of a path in the caller's memory.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::sys) enum Text {
    Path(usize),
    /// Like `Path`, but an empty one stands for the open file `directory`.
    PathOrEmpty(usize),
    /// There is no path, and the call is about the open file `directory`.
    None,
    /// The address of a socket, whose length is in the next argument.
    Address(usize, usize),
}

/// The structure in which a call gives a file's status.
#[derive(Clone, Copy)]
pub(super) struct StatusBuffer {
    pub(super) address: usize,
    is_statx: bool,
}

impl Operand {
    /// Names the path at an address, as a function of the C library takes it.
    pub(in crate::sys) fn new(directory: c_int, path: usize, intent: Intent) -> Operand {
        Operand {
            directory,
            text: Text::Path(path),
            intent,
            follows: !intent.concerns_entry() && intent != Intent::ReadLink,
            argument_idx: 0,
        }
    }

    /// Names an open file.
    pub(in crate::sys) fn open_file(descriptor: c_int, intent: Intent) -> Operand {
        Operand {
            text: Text::None,
            // One negative number stands for the working directory.
            ..Operand::new(descriptor.max(-1), 0, intent)
        }
    }

    /// Applies `AT_SYMLINK_NOFOLLOW` and `AT_EMPTY_PATH`.
    pub(in crate::sys) fn with_flags(mut self, flags: c_int) -> Operand {
        self.follows &= flags & c::AT_SYMLINK_NOFOLLOW == 0;
        match self.text {
            Text::Path(0) if flags & c::AT_EMPTY_PATH != 0 => self.text = Text::None,
            Text::Path(path) if flags & c::AT_EMPTY_PATH != 0 => {
                self.text = Text::PathOrEmpty(path)
            }
            _ => {}
        }
        self
    }

    /// Applies the flags of open(2).
    pub(in crate::sys) fn opened_with(mut self, flags: c_int) -> Operand {
        let has = |flag| flags & flag == flag;
        self.intent = match () {
            () if has(c::O_PATH) => Intent::Inspect,
            () if has(c::O_TMPFILE) => Intent::CreateUnnamed,
            () if has(c::O_CREAT | c::O_EXCL) => Intent::Create,
            () if has(c::O_CREAT) => Intent::WriteOrCreate,
            () if flags & (c::O_ACCMODE | c::O_TRUNC) != 0 => Intent::Write,
            () => Intent::Read,
        };
        self.follows = !has(c::O_NOFOLLOW) && self.intent != Intent::Create;
        self
    }

    fn not_following(self) -> Operand {
        self.with_flags(c::AT_SYMLINK_NOFOLLOW)
    }
}

impl PathCall {
    /// Gives an operand the text at `address`, which has this length.
    pub(super) fn replace(&mut self, operand: &Operand, address: usize, length: usize) {
        self.arguments[operand.argument_idx] = address;
        if matches!(operand.text, Text::Address(..)) {
            self.arguments[operand.argument_idx + 1] = length;
        }
    }
}

impl StatusBuffer {
    /// The number of bytes that hold the fields of an [`Identity`].
    pub(super) fn length(self) -> usize {
        if self.is_statx { 144 } else { 120 }
    }

    pub(super) fn read(self, bytes: &[u8]) -> Identity {
        let [device, inode, n_links, minor] = self.fields().map(|field| {
            let mut word = [0; 8];
            word[..field.len()].copy_from_slice(&bytes[field]);
            u64::from_le_bytes(word)
        });
        // This is makedev(3).
        let joined =
            (device & 0xfff) << 8 | (device >> 12) << 44 | minor & 0xff | (minor >> 8) << 20;
        let device = if self.is_statx { joined } else { device };
        Identity {
            id: (device, inode),
            n_links,
            birth: None,
            changed: None,
        }
    }

    pub(super) fn write(
        self,
        bytes: &mut [u8],
        Identity {
            id: (device, inode),
            n_links,
            birth,
            changed,
        }: Identity,
    ) {
        if let Some((seconds, nanoseconds)) = changed {
            let start = if self.is_statx { 96 } else { 104 };
            bytes[start..start + 8].copy_from_slice(&seconds.to_le_bytes());
            bytes[start + 8..start + 16].copy_from_slice(&nanoseconds.to_le_bytes());
        }
        if let Some(birth) = birth.filter(|_| self.is_statx) {
            bytes[80..88].copy_from_slice(&birth.as_secs().to_le_bytes());
            bytes[88..92].copy_from_slice(&birth.subsec_nanos().to_le_bytes());
        }
        let major = (device >> 8) & 0xfff | (device >> 44) << 12;
        let minor = device & 0xff | ((device >> 20) & 0xff_ffff) << 8;
        let values = [
            if self.is_statx { major } else { device },
            inode,
            n_links,
            minor,
        ];
        for (field, value) in self.fields().into_iter().zip(values) {
            bytes[field.clone()].copy_from_slice(&value.to_le_bytes()[..field.len()]);
        }
    }

    /// Returns the places of the device or its major number, the inode, the links and the minor number.
    fn fields(self) -> [std::ops::Range<usize>; 4] {
        match self.is_statx {
            true => [136..140, 32..40, 16..20, 140..144],
            false if cfg!(target_arch = "x86_64") => [0..8, 8..16, 16..24, 0..0],
            false => [0..8, 8..16, 20..24, 0..0],
        }
    }
}

/// Describes a system call. Whether the result is `None` depends only on the number.
#[inline]
pub(super) fn describe(number: c_long, arguments: Arguments) -> Option<Call> {
    use Intent::{
        Bind, Connect, Create, CreateSymlink, Execute, Inspect, Link, Move, Remove, SetAttributes,
    };

    let [first, second, third, fourth, fifth, _] = arguments;
    let call = Builder { number, arguments };
    let at = |directory_idx, intent| call.at(directory_idx, intent);
    // The same call, with the arguments of another that takes a path.
    let as_call = |number, arguments, argument_idx| {
        let operand = Operand {
            argument_idx,
            ..Operand::open_file(first as c_int, SetAttributes)
        };
        Builder { number, arguments }.one(operand)
    };
    let here = c::AT_FDCWD as usize;

    Some(match number {
        c::SYS_openat => call.one(at(0, Inspect).opened_with(third as c_int)),
        c::SYS_openat2 => Call::OpenHow,
        c::SYS_truncate => call.one(call.path(0, Intent::Write)),
        c::SYS_mkdirat | c::SYS_mknodat => call.one(at(0, Create)),
        c::SYS_symlinkat => call.one(at(1, CreateSymlink)),
        c::SYS_unlinkat => call.one(at(0, Remove)),
        c::SYS_linkat => {
            let mut source = at(0, Link).with_flags(fifth as c_int);
            source.follows = fifth as c_int & c::AT_SYMLINK_FOLLOW != 0;
            call.two(source, at(2, Create))
        }
        c::SYS_renameat2 if fifth as c_uint & c::RENAME_EXCHANGE != 0 => {
            call.two(at(0, Move), at(2, Move))
        }
        c::SYS_renameat | c::SYS_renameat2 => call.two(at(0, Move), at(2, Intent::Replace)),

        c::SYS_fchmodat => call.one(at(0, SetAttributes)),
        SYS_FCHMODAT2 => call.one(at(0, SetAttributes).with_flags(fourth as c_int)),
        c::SYS_fchownat => call.one(at(0, SetAttributes).with_flags(fifth as c_int)),
        c::SYS_utimensat if second == 0 => as_call(number, [here, 0, third, fourth, 0, 0], 1),
        c::SYS_utimensat => call.one(at(0, SetAttributes).with_flags(fourth as c_int)),
        c::SYS_fchmod => as_call(c::SYS_fchmodat, [here, 0, second, 0, 0, 0], 1),
        c::SYS_fchown => as_call(c::SYS_fchownat, [here, 0, second, third, 0, 0], 1),
        c::SYS_fsetxattr => as_call(c::SYS_setxattr, arguments, 0),
        c::SYS_fremovexattr => as_call(c::SYS_removexattr, arguments, 0),
        c::SYS_setxattr | c::SYS_removexattr => call.one(call.path(0, SetAttributes)),
        c::SYS_lsetxattr | c::SYS_lremovexattr => {
            call.one(call.path(0, SetAttributes).not_following())
        }

        c::SYS_statx => call.status(at(0, Inspect).with_flags(third as c_int), fifth),
        c::SYS_newfstatat => call.status(at(0, Inspect).with_flags(fourth as c_int), third),
        c::SYS_fstat => {
            let by_path = Builder {
                number: c::SYS_newfstatat,
                arguments: [here, 0, second, 0, 0, 0],
            };
            by_path.status(
                Operand {
                    argument_idx: 1,
                    ..Operand::open_file(first as c_int, Inspect)
                },
                second,
            )
        }
        c::SYS_faccessat => call.one(at(0, Inspect)),
        c::SYS_faccessat2 => call.one(at(0, Inspect).with_flags(fourth as c_int)),
        c::SYS_statfs | c::SYS_getxattr | c::SYS_listxattr => call.one(call.path(0, Inspect)),
        c::SYS_lgetxattr | c::SYS_llistxattr => call.one(call.path(0, Inspect).not_following()),
        c::SYS_readlinkat => call.one(at(0, Intent::ReadLink)),
        c::SYS_inotify_add_watch => call.one(Operand {
            follows: third as u32 & c::IN_DONT_FOLLOW == 0,
            ..call.path(1, Intent::Watch)
        }),
        c::SYS_flock => call.one(Operand::open_file(first as c_int, Intent::Lock)),
        c::SYS_chdir => call.one(call.path(0, Intent::Enter)),
        c::SYS_getcwd => Call::WorkingDirectory,
        c::SYS_execve => call.one(call.path(0, Execute)),
        c::SYS_execveat => call.one(at(0, Execute).with_flags(fifth as c_int)),

        c::SYS_bind => call.one(call.address(1, Bind)),
        c::SYS_connect => call.one(call.address(1, Connect)),
        c::SYS_sendto => call.one(call.address(4, Connect)),
        c::SYS_getsockname | c::SYS_getpeername | c::SYS_accept | c::SYS_accept4 => {
            Call::SocketName(1)
        }
        c::SYS_recvfrom => Call::SocketName(4),

        c::SYS_io_uring_setup => Call::Queue,
        // A leak checker starts its tracer like this. The filter lets every other `clone` pass.
        c::SYS_ptrace | c::SYS_clone => Call::Unsupported("traces another"),
        c::SYS_open_by_handle_at => Call::Unsupported("opens a file by its handle"),
        c::SYS_chroot | c::SYS_pivot_root | c::SYS_mount | c::SYS_move_mount | c::SYS_setns => {
            Call::Unsupported("changes its mounts, root or namespace")
        }
        _ => return describe_older(call),
    })
}

/// Returns the paths of a system call.
pub(in crate::sys) fn path_operands(number: c_long, arguments: Arguments) -> [Option<Operand>; 2] {
    match describe(number, arguments) {
        Some(Call::Paths(call)) => call.operands,
        _ => [None; 2],
    }
}

/// Describes openat2(2), given the start of its `open_how`. Returns the call, and `true` if it confines its
/// path, so that it cannot take another.
pub(super) fn describe_open_how(arguments: Arguments, how: [u64; 3]) -> (Call, bool) {
    let call = Builder {
        number: c::SYS_openat2,
        arguments,
    };
    let [flags, _mode, resolve] = how;
    (
        call.one(call.at(0, Intent::Inspect).opened_with(flags as c_int)),
        resolve != 0,
    )
}

/// Returns the path in the address of a Unix socket, unless that is of another kind or abstract.
pub(super) fn path_in_address(address: &[u8]) -> Option<&[u8]> {
    let (family, path) = address.split_first_chunk::<FAMILY_BYTES>()?;
    let path = path.split(|byte| *byte == 0).next()?;
    (c_int::from(u16::from_ne_bytes(*family)) == c::AF_UNIX && !path.is_empty()).then_some(path)
}

/// Returns the address of a Unix socket whose path fits into one, and the address's length.
pub(super) fn address_of_path(path: &[u8]) -> ([u8; ADDRESS_BYTES], usize) {
    let mut address = [0; ADDRESS_BYTES];
    let path = &path[..path.len().min(ADDRESS_BYTES - FAMILY_BYTES)];
    address[..FAMILY_BYTES].copy_from_slice(&(c::AF_UNIX as u16).to_ne_bytes());
    address[FAMILY_BYTES..][..path.len()].copy_from_slice(path);
    (address, ADDRESS_BYTES.min(FAMILY_BYTES + path.len() + 1))
}

/// A call whose arguments are being described.
#[derive(Clone, Copy)]
struct Builder {
    number: c_long,
    arguments: Arguments,
}

impl Builder {
    fn path(self, argument_idx: usize, intent: Intent) -> Operand {
        Operand {
            argument_idx,
            ..Operand::new(c::AT_FDCWD, self.arguments[argument_idx], intent)
        }
    }

    /// Names a directory's descriptor and the path after it.
    fn at(self, directory_idx: usize, intent: Intent) -> Operand {
        Operand {
            directory: self.arguments[directory_idx] as c_int,
            ..self.path(directory_idx + 1, intent)
        }
    }

    fn address(self, argument_idx: usize, intent: Intent) -> Operand {
        let length = self.arguments[argument_idx + 1] as u32 as usize;
        Operand {
            text: Text::Address(self.arguments[argument_idx], length),
            ..self.path(argument_idx, intent)
        }
    }

    fn one(self, operand: Operand) -> Call {
        Call::Paths(self.with([Some(operand), None]))
    }

    fn two(self, first: Operand, second: Operand) -> Call {
        Call::Paths(self.with([Some(first), Some(second)]))
    }

    fn status(self, operand: Operand, address: usize) -> Call {
        let buffer = StatusBuffer {
            address,
            is_statx: self.number == c::SYS_statx,
        };
        Call::Paths(PathCall {
            status: Some(buffer),
            ..self.with([Some(operand), None])
        })
    }

    fn with(self, operands: [Option<Operand>; 2]) -> PathCall {
        PathCall {
            operands,
            number: self.number,
            arguments: self.arguments,
            status: None,
        }
    }
}

/// Only x86-64 has the calls without a directory.
#[cfg(target_arch = "x86_64")]
#[inline]
fn describe_older(call: Builder) -> Option<Call> {
    use Intent::{Create, Inspect, SetAttributes};

    let [first, second, third, ..] = call.arguments;
    let path = |intent| call.path(0, intent);
    Some(match call.number {
        c::SYS_open => call.one(path(Inspect).opened_with(second as c_int)),
        c::SYS_creat => call.one(path(Intent::WriteOrCreate)),
        c::SYS_mkdir | c::SYS_mknod => call.one(path(Create)),
        c::SYS_symlink => call.one(call.path(1, Intent::CreateSymlink)),
        c::SYS_rmdir | c::SYS_unlink => call.one(path(Intent::Remove)),
        c::SYS_link => call.two(path(Intent::Link).not_following(), call.path(1, Create)),
        c::SYS_rename => call.two(path(Intent::Move), call.path(1, Intent::Replace)),
        c::SYS_chmod | c::SYS_chown | c::SYS_utime | c::SYS_utimes => call.one(path(SetAttributes)),
        c::SYS_lchown => call.one(path(SetAttributes).not_following()),
        c::SYS_futimesat if second == 0 => {
            let by_path = Builder {
                number: c::SYS_utimes,
                arguments: [0, third, 0, 0, 0, 0],
            };
            by_path.one(Operand::open_file(first as c_int, SetAttributes))
        }
        c::SYS_futimesat => call.one(call.at(0, SetAttributes)),
        c::SYS_stat => call.status(path(Inspect), second),
        c::SYS_lstat => call.status(path(Inspect).not_following(), second),
        c::SYS_access => call.one(path(Inspect)),
        c::SYS_readlink => call.one(path(Intent::ReadLink)),
        _ => return None,
    })
}

#[cfg(target_arch = "aarch64")]
fn describe_older(_: Builder) -> Option<Call> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_has_the_fields_of_the_c_library() {
        let id = (libc::makedev(0x1_2345, 0x67_89ab), 7);
        let identity = Identity {
            id,
            n_links: 3,
            birth: None,
            changed: None,
        };
        // SAFETY: any bytes are a valid `stat` or `statx`, and each slice is within its structure.
        unsafe {
            let (mut old, mut new): (libc::stat, libc::statx) = std::mem::zeroed();
            for (address, is_statx) in [
                ((&raw mut old) as usize, false),
                ((&raw mut new) as usize, true),
            ] {
                let buffer = StatusBuffer { address, is_statx };
                let bytes = std::slice::from_raw_parts_mut(address as *mut u8, buffer.length());
                buffer.write(bytes, identity);
                assert_eq!(buffer.read(bytes), identity);
            }
            assert_eq!((old.st_dev, old.st_ino, old.st_nlink), (id.0, 7, 3));
            assert_eq!(
                (new.stx_dev_major, new.stx_dev_minor),
                (0x1_2345, 0x67_89ab)
            );
            assert_eq!((new.stx_ino, new.stx_nlink), (7, 3));
        }
    }
}
