//! The entries of a journal, and their bytes. No journal outlives the target directory, so the format
//! is that of the machine.

use std::ffi::OsStr;
use std::fs::Metadata;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::UNIX_EPOCH;

/// The number of words before an entry's paths.
const N_HEADER_WORDS: usize = 13;
const SECOND_NS: i64 = 1_000_000_000;

/// The identity of a file. It has no device, whose number changes when a container is restarted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileId {
    /// The number of the inode, which file systems reuse.
    pub(super) inode: u64,
    /// The time of the file's creation, or 0 if its file system has none.
    pub(super) birth_ns: u64,
}

/// The status of a file at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct FileState {
    /// The file's identity.
    pub(super) id: FileId,
    /// The file's type and permissions (inode(7)).
    pub(super) mode: u32,
    /// The user and the group that own the file.
    pub(super) owner: (u32, u32),
    /// The length in bytes.
    pub(super) size: u64,
    /// The time of the last change to the content, since 1970.
    pub(super) modified_ns: i64,
}

/// One fact in a journal. Its kind says which fields it uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry<'a> {
    /// The meaning of the entry.
    pub(super) kind: EntryKind,
    /// The file, before the change if it was there.
    pub(super) file: FileState,
    /// The file's absolute path, without symbolic links above it.
    pub(super) path: &'a Path,
    /// A second path.
    pub(super) other: &'a Path,
    /// A second identity.
    pub(super) new_id: FileId,
    /// The position of another entry.
    pub(super) index: u64,
}

/// The meaning of an [`Entry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EntryKind {
    /// A file is about to be created.
    Creating,
    /// A file has been created.
    Created,
    /// A file is about to get `path` as a further name.
    Linking,
    /// A file is about to be written. `other` is a copy.
    Writing,
    /// A file is about to get other permissions, times or owners.
    SettingAttributes,
    /// A file is about to lose its name. `other` is a link to it or a copy, unless it is a directory.
    Removing,
    /// A file that the execution or one of its processes has made is about to lose its name.
    Discarding,
    /// A file is about to move to `other`.
    Moving,
    /// Like `Moving`, out of the test's private `TMPDIR`.
    Publishing,
    /// A change has given a file `new_id`, as overlayfs does when it copies a file up.
    Renumbered,
    /// Something else has written to a file since the test's last call.
    Shared,
    /// A process is about to start, whose changes are unknown. `file.modified_ns` is the present time.
    Spawning,
    /// The test was stopped, because another one uses the port or path in `path`.
    Collided,
    /// The test was stopped before it changed a file that is too large to copy.
    TooLarge,
    /// The test was stopped before it changed a file that could not be copied.
    NotCopied,

    /// The rollback has undone the entry at `index`, and all later ones.
    Undone,
    /// The rollback has replaced a file by one with `new_id`.
    Restored,
    /// The rollback could not put a file at `path`, and it is at `other`. Without paths, it is back.
    Stranded,

    /// A plain run begins, whose raw system calls are unknown. `file.modified_ns` is the present time.
    Unscheduled,
}

const KINDS: [EntryKind; 19] = [
    EntryKind::Creating,
    EntryKind::Created,
    EntryKind::Linking,
    EntryKind::Writing,
    EntryKind::SettingAttributes,
    EntryKind::Removing,
    EntryKind::Discarding,
    EntryKind::Moving,
    EntryKind::Publishing,
    EntryKind::Renumbered,
    EntryKind::Shared,
    EntryKind::Spawning,
    EntryKind::Collided,
    EntryKind::TooLarge,
    EntryKind::NotCopied,
    EntryKind::Undone,
    EntryKind::Restored,
    EntryKind::Stranded,
    EntryKind::Unscheduled,
];

impl FileState {
    /// Returns the state in the metadata of a file.
    pub(super) fn of(metadata: &Metadata) -> FileState {
        let birth = metadata.created().ok();
        let birth = birth.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        FileState {
            id: FileId {
                inode: metadata.ino(),
                birth_ns: birth.map_or(0, |time| time.as_nanos() as u64),
            },
            mode: metadata.mode(),
            owner: (metadata.uid(), metadata.gid()),
            size: metadata.size(),
            modified_ns: (metadata.mtime().saturating_mul(SECOND_NS))
                .saturating_add(metadata.mtime_nsec()),
        }
    }

    /// Returns `true` for a directory.
    pub(super) fn is_directory(&self) -> bool {
        self.file_type() == 0o040_000
    }

    /// Returns `true` for a regular file.
    pub(super) fn is_regular(&self) -> bool {
        self.file_type() == 0o100_000
    }

    /// Returns `true` for a symbolic link.
    pub(super) fn is_symlink(&self) -> bool {
        self.file_type() == 0o120_000
    }

    fn file_type(&self) -> u32 {
        self.mode & 0o170_000
    }
}

impl<'a> Entry<'a> {
    /// Returns an entry that has only a kind.
    pub(super) fn new(kind: EntryKind) -> Entry<'a> {
        Entry::about(kind, FileState::default(), Path::new(""))
    }

    /// Returns an entry about a file.
    pub(super) fn about(kind: EntryKind, file: FileState, path: &'a Path) -> Entry<'a> {
        Entry {
            kind,
            file,
            path,
            other: Path::new(""),
            new_id: FileId::default(),
            index: 0,
        }
    }

    /// Returns the entry's bytes.
    pub(super) fn encode(&self) -> Vec<u8> {
        let path = self.path.as_os_str().as_bytes();
        let other = self.other.as_os_str().as_bytes();
        let header: [u64; N_HEADER_WORDS] = [
            self.kind as u64,
            self.file.id.inode,
            self.file.id.birth_ns,
            self.file.mode.into(),
            self.file.owner.0.into(),
            self.file.owner.1.into(),
            self.file.size,
            self.file.modified_ns as u64,
            self.new_id.inode,
            self.new_id.birth_ns,
            self.index,
            path.len() as u64,
            other.len() as u64,
        ];
        [header.map(u64::to_ne_bytes).as_flattened(), path, other].concat()
    }

    /// Takes an entry from the start of `bytes`. Returns `None` if no whole entry is there.
    pub(super) fn decode(bytes: &mut &'a [u8]) -> Option<Entry<'a>> {
        let mut rest = *bytes;
        let mut word = || {
            let (word, after) = rest.split_first_chunk()?;
            rest = after;
            Some(u64::from_ne_bytes(*word))
        };
        let kind = *KINDS.get(word()? as usize)?;
        let file = FileState {
            id: FileId {
                inode: word()?,
                birth_ns: word()?,
            },
            mode: word()? as u32,
            owner: (word()? as u32, word()? as u32),
            size: word()?,
            modified_ns: word()? as i64,
        };
        let new_id = FileId {
            inode: word()?,
            birth_ns: word()?,
        };
        let index = word()?;
        let lengths = (word()? as usize, word()? as usize);

        let (path, rest) = rest.split_at_checked(lengths.0)?;
        let (other, rest) = rest.split_at_checked(lengths.1)?;
        *bytes = rest;
        Some(Entry {
            kind,
            file,
            path: Path::new(OsStr::from_bytes(path)),
            other: Path::new(OsStr::from_bytes(other)),
            new_id,
            index,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_read_whole_or_not_at_all() {
        for kind in KINDS {
            let entry = Entry {
                kind,
                file: FileState::of(&std::fs::metadata(".").unwrap()),
                path: Path::new(OsStr::from_bytes(b"/a\xff\n")),
                other: Path::new("/b"),
                new_id: FileId {
                    inode: 1,
                    birth_ns: 2,
                },
                index: 3,
            };
            let bytes = entry.encode();
            assert_eq!(Entry::decode(&mut bytes.as_slice()), Some(entry));
            for length in 0..bytes.len() {
                assert_eq!(Entry::decode(&mut &bytes[..length]), None);
            }
        }
    }
}
