//! The paths whose redirection follows from their text, so that the test's process need not ask. Most paths
//! of most tests are such.

use std::sync::atomic::Ordering::Acquire;

use super::mailbox::{Mailbox, Root};
use crate::private_copy::Intent;

/// The length of the longest such path. Several are on the test's stack at once, which may be small.
const SHORT_PATH_BYTES: usize = 384;
/// The links in a process's directory of /proc that lead to ordinary files.
const PROCESS_LINKS: [&[u8]; 5] = [b"cwd", b"exe", b"fd", b"map_files", b"root"];

/// The redirection of such a path.
#[derive(PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "the test's heap must not be used"
)]
pub(super) enum Shortcut {
    Unchanged,
    Replaced(ShortPath),
}

#[derive(PartialEq, Eq)]
pub(super) struct ShortPath {
    length: usize,
    bytes: [u8; SHORT_PATH_BYTES],
}

impl Shortcut {
    /// Returns the redirection of `path` from the directory `base`, unless only the supervisor can tell.
    pub(super) fn of(
        mailbox: &Mailbox,
        base: &[u8],
        path: &[u8],
        intent: Intent,
    ) -> Option<Shortcut> {
        let mut whole = ShortPath::EMPTY;
        for name in names_of(base).chain(names_of(path)) {
            if name == b".." || intent == Intent::CreateSymlink {
                return None;
            }
            whole.push(b"/")?;
            whole.push(name)?;
        }
        let whole = whole.as_bytes();
        let is_within = |root: &[u8]| below(whole, root).is_some();
        let has_own_files = !mailbox.is_exposed.load(Acquire);

        let temporary = [Root::Temporary, Root::CanonicalTemporary].map(|root| mailbox.root(root));
        if let Some(rest) = temporary.iter().find_map(|root| below(whole, root)) {
            // Its own entry is in one of the user's directories.
            let is_inside = !rest.is_empty() || !intent.concerns_entry();
            return (has_own_files && is_inside).then_some(Shortcut::Unchanged);
        }
        if is_within(b"/proc") || is_within(b"/sys") {
            let has_link = names_of(whole).any(|name| PROCESS_LINKS.contains(&name));
            return (!has_link).then_some(Shortcut::Unchanged);
        }

        if mailbox.is_diverting.load(Acquire) {
            // The supervisor must know the names of sockets, and an end of `/` or `.` has a meaning.
            let is_special = matches!(intent, Intent::Bind | Intent::Connect)
                || matches!(path, [.., b'/' | b'.']);
            let mut own_names = mailbox.own_names().filter(|_| has_own_files && !is_special);
            return own_names.find_map(|(name, private)| match below(whole, name) {
                Some(_) if path.is_empty() => None,
                Some(_) => ShortPath::joined(private, &whole[name.len()..]).map(Shortcut::Replaced),
                None => is_within(private).then_some(Shortcut::Unchanged),
            });
        }
        let only_looks =
            !intent.changes() && !matches!(intent, Intent::Watch | Intent::Lock | Intent::Connect);
        let mut watched = [Root::Project, Root::Target, Root::Store].into_iter();
        (only_looks && !watched.any(|root| is_within(mailbox.root(root))))
            .then_some(Shortcut::Unchanged)
    }

    /// Returns the new path, which is empty if there is none.
    pub(super) fn replacement(&self) -> &[u8] {
        match self {
            Shortcut::Unchanged => &[],
            Shortcut::Replaced(path) => path.as_bytes(),
        }
    }
}

impl ShortPath {
    const EMPTY: ShortPath = ShortPath {
        length: 0,
        bytes: [0; SHORT_PATH_BYTES],
    };

    fn joined(start: &[u8], end: &[u8]) -> Option<ShortPath> {
        let mut path = ShortPath::EMPTY;
        path.push(start)?;
        path.push(end)?;
        Some(path)
    }

    fn push(&mut self, part: &[u8]) -> Option<()> {
        self.bytes
            .get_mut(self.length..self.length + part.len())?
            .copy_from_slice(part);
        self.length += part.len();
        Some(())
    }

    fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.length]
    }
}

/// Returns the rest of a path that is `root` or below it. Neither may have needless slashes.
pub(super) fn below<'a>(path: &'a [u8], root: &[u8]) -> Option<&'a [u8]> {
    match path.strip_prefix(root.strip_suffix(b"/").unwrap_or(root))? {
        [] => Some(&[]),
        rest => rest.strip_prefix(b"/"),
    }
}

fn names_of(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    path.split(|byte| *byte == b'/')
        .filter(|name| !matches!(*name, b"" | b"."))
}
