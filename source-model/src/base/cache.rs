//! The cache of results from earlier runs, keyed by a digest of their inputs and stored in one pack
//! file under the target directory.
//!
//! A pack is written to a temporary file and then renamed, so a reader sees the old pack or the new
//! one, never a partial one. If a pack is unusable for any reason, the run reports that and
//! continues without it.
//!
//! Each file has two postcard entries, and each entry carries a digest of its own bytes:
//!
//! - The parsed file (`encoding.rs`). Its key is a blake3 digest of three inputs: the file's
//!   content, the macro definitions that the file may use, and the tool's identity (version, pack
//!   format and sources).
//! - The lowered functions (`built.rs`). Their key also covers packages, features, cfgs, the module
//!   tree and every file's signature. A signature is everything except locations and function
//!   bodies. It does include lookups that clone an element, and generic methods that return a
//!   guard. The entry itself lists the accessors on which it depends.
//!
//! Each library model has an entry too. Held sets, summaries, the lock graph and findings are
//! computed on every run: summaries share their acquisitions across files, which entries cannot. A
//! pack from another version of the tool is replaced silently. The pack is written only when there
//! is something new, and entries of deleted files are dropped then.
//!
//! The pack is `target/interlock/facts.pack`; `Cache::open` names it for a shared target directory.
//! It never changes findings, and may be deleted. Of concurrent runs, the last writer wins.

use std::fs::File;
use std::io::{BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{LazyLock, Mutex, PoisonError};

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

/// A digest of the inputs from which an entry was derived.
pub(crate) type Key = [u8; 32];

/// The first bytes of a cache file (a "pack").
const MAGIC: &[u8; 16] = b"interlock facts\n";
/// The format version. Increment it when the layout of a pack or of an entry changes.
const FORMAT: u32 = 1;
/// The size of the header: magic bytes, tool identity, table length and table digest.
const HEADER_BYTES: usize = 16 + 32 + 8 + 32;

/// The on-disk cache: the entries stored by earlier runs, and the path of the file to which this
/// run writes.
#[derive(Debug, Default)]
pub(crate) struct Cache {
    path: Option<PathBuf>,
    pack: Option<Pack>,
    /// The reason why an existing cache file could not be used.
    note: Option<String>,
    found_damage: AtomicBool,
}

/// An open cache file, with the location of each entry.
#[derive(Debug)]
struct Pack {
    file: Mutex<Option<File>>,
    entries: FxHashMap<Key, EntryLocation>,
}

/// The location and digest of an entry in the pack file.
#[derive(Clone, Copy, Debug)]
struct EntryLocation {
    start: u64,
    length: u32,
    digest: Key,
}

/// A row of the pack's table. The entries follow the table, in the order of its rows.
#[derive(Serialize, Deserialize)]
struct Row {
    key: Key,
    length: u32,
    digest: Key,
}

/// Returns the cache key for an entry of the given `kind`. `parts` must hold every input that
/// affects the entry.
pub(crate) fn key_of(kind: &str, parts: &[&[u8]]) -> Key {
    let mut hasher = blake3::Hasher::new_keyed(&tool());
    hasher.update(kind.as_bytes());
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    hasher.finalize().into()
}

/// Returns a digest that identifies this build of the tool. A build from other sources may compute
/// different results, so it must not reuse the cache.
fn tool() -> Key {
    static IDENTITY: LazyLock<Key> = LazyLock::new(|| {
        let (version, sources) = (env!("CARGO_PKG_VERSION"), env!("INTERLOCK_SOURCE_DIGEST"));
        blake3::hash(format!("{FORMAT} {version} {sources}").as_bytes()).into()
    });
    *IDENTITY
}

impl Cache {
    /// Returns a disabled cache, which reads and writes nothing.
    pub(crate) fn none() -> Cache {
        Cache::default()
    }

    /// Opens the cache of the workspace at `root`. Any directory other than the one in the workspace's
    /// own `target` may be shared with other workspaces.
    pub(crate) fn open(tool_directory: &Path, root: &Path) -> Cache {
        let name = match tool_directory.parent() == Some(&root.join("target")) {
            true => "facts.pack".to_owned(),
            false => format!(
                "facts-{}.pack",
                &blake3::hash(root.as_os_str().as_encoded_bytes()).to_hex()[..16]
            ),
        };
        Cache::at(tool_directory.join(name))
    }

    /// Opens a second pack, so that two builds do not replace each other's entries.
    pub(crate) fn beside(&self, name: &str) -> Cache {
        let open = |path: &PathBuf| Cache::at(path.with_extension(format!("{name}.pack")));
        self.path.as_ref().map(open).unwrap_or_default()
    }

    fn at(path: PathBuf) -> Cache {
        let (pack, note) = match Pack::open(&path) {
            Ok(pack) => (pack, None),
            Err(reason) => (
                None,
                Some(format!(
                    "the cache `{}` is not used: {reason}",
                    path.display()
                )),
            ),
        };
        Cache {
            path: Some(path),
            pack,
            note,
            found_damage: AtomicBool::new(false),
        }
    }

    /// Returns `true` if the cache is enabled.
    pub(crate) fn is_on(&self) -> bool {
        self.path.is_some()
    }

    /// Returns the entry stored under `key`.
    pub(crate) fn get(&self, key: &Key) -> Option<Vec<u8>> {
        let pack = self.pack.as_ref()?;
        let place = pack.entries.get(key)?;
        let entry = pack.read(place);
        if entry.is_none() && pack.file().is_some() {
            self.found_damage.store(true, Ordering::Relaxed);
        }
        entry
    }

    /// Replaces the cache's contents with this run's entries, if any of them is new or damage was
    /// found. Returns notes for the user.
    pub(crate) fn keep(&self, entries: &[(Key, &[u8])]) -> Vec<String> {
        let mut notes: Vec<String> = self.note.iter().cloned().collect();
        let Some(path) = &self.path else { return notes };

        // Relaxed: the threads that set the flag have been joined.
        let is_damaged = self.found_damage.load(Ordering::Relaxed);
        if is_damaged {
            notes.push(format!(
                "damaged entries of the cache `{}` are not used",
                path.display()
            ));
        }

        let is_known = |key: &Key| {
            self.pack
                .as_ref()
                .is_some_and(|pack| pack.entries.contains_key(key))
        };
        if !is_damaged && entries.iter().all(|(key, _)| is_known(key)) {
            return notes;
        }

        // Only some file systems of Windows can replace an open file.
        if cfg!(windows)
            && let Some(pack) = &self.pack
        {
            *pack.file() = None;
        }
        if let Err(error) = write_pack(path, entries) {
            notes.push(format!(
                "the cache `{}` is not written: {error}",
                path.display()
            ));
        }
        notes
    }
}

impl Pack {
    /// Opens a cache file. Returns `None` if the file is missing or was written by another version
    /// of the tool. Returns an error if the file is unreadable or invalid.
    fn open(path: &Path) -> Result<Option<Pack>, String> {
        let mut file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error.to_string()),
        };
        let metadata = file.metadata().map_err(|error| error.to_string())?;
        if !metadata.is_file() {
            return Err("it is not a file".to_owned());
        }

        let mut header = [0; HEADER_BYTES];
        file.read_exact(&mut header)
            .map_err(|_| "it is too short".to_owned())?;
        let (magic, rest) = header.split_at(MAGIC.len());
        if magic != MAGIC {
            return Err("it is no pack of facts".to_owned());
        }
        let (made_by, rest) = rest.split_at(32);
        // Another version of the tool wrote the pack. That is not an error, but no entry is usable.
        if made_by != tool() {
            return Ok(None);
        }

        let (table_bytes, digest) = rest.split_at(8);
        let table_bytes = u64::from_le_bytes(table_bytes.try_into().expect("eight bytes"));
        let rows = read_table(&mut file, table_bytes, digest, metadata.len())
            .ok_or("its table is damaged")?;

        let mut start = HEADER_BYTES as u64 + table_bytes;
        let mut entries = FxHashMap::default();
        for Row {
            key,
            length,
            digest,
        } in rows
        {
            entries.insert(
                key,
                EntryLocation {
                    start,
                    length,
                    digest,
                },
            );
            start += u64::from(length);
        }
        if start != metadata.len() {
            return Err("the file's length does not match its index".to_owned());
        }

        Ok(Some(Pack {
            file: Mutex::new(Some(file)),
            entries,
        }))
    }

    /// Returns the file, which is `None` once it is closed.
    fn file(&self) -> std::sync::MutexGuard<'_, Option<File>> {
        self.file.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the bytes of an entry, or returns `None` if they do not match its digest.
    fn read(&self, place: &EntryLocation) -> Option<Vec<u8>> {
        let mut bytes = vec![0; place.length as usize];
        {
            let mut file = self.file();
            let file = file.as_mut()?;
            file.seek(SeekFrom::Start(place.start)).ok()?;
            file.read_exact(&mut bytes).ok()?;
        }
        (*blake3::hash(&bytes).as_bytes() == place.digest).then_some(bytes)
    }
}

fn read_table(
    file: &mut File,
    table_bytes: u64,
    digest: &[u8],
    file_bytes: u64,
) -> Option<Vec<Row>> {
    // Check before allocating: a damaged length may be arbitrarily large.
    if table_bytes > file_bytes {
        return None;
    }
    let mut table = vec![0; usize::try_from(table_bytes).ok()?];
    file.read_exact(&mut table).ok()?;
    if blake3::hash(&table).as_bytes() != digest {
        return None;
    }
    postcard::from_bytes(&table).ok()
}

/// Writes a pack to a temporary file next to `path`, then renames it into place.
fn write_pack(path: &Path, entries: &[(Key, &[u8])]) -> std::io::Result<()> {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    std::fs::create_dir_all(path.parent().unwrap_or(Path::new(".")))?;
    // Relaxed: the number only has to differ from the others of this process.
    let unique = format!(
        "pack.{}.{}.tmp",
        std::process::id(),
        COUNT.fetch_add(1, Ordering::Relaxed)
    );
    let temp_path = path.with_extension(unique);
    let written =
        write_entries(&temp_path, entries).and_then(|()| std::fs::rename(&temp_path, path));
    if written.is_err() {
        // The temporary file is useless, and a failure to remove it does no harm.
        let _ = std::fs::remove_file(&temp_path);
    }
    written
}

fn write_entries(path: &Path, entries: &[(Key, &[u8])]) -> std::io::Result<()> {
    let rows: Vec<Row> = entries
        .iter()
        .map(|(key, bytes)| Row {
            key: *key,
            length: length_of(bytes),
            digest: blake3::hash(bytes).into(),
        })
        .collect();
    let table = postcard::to_vec(&rows).map_err(std::io::Error::other)?;
    let mut file = BufWriter::with_capacity(
        1 << 16,
        File::options().write(true).create_new(true).open(path)?,
    );
    file.write_all(MAGIC)?;
    file.write_all(&tool())?;
    file.write_all(&(table.len() as u64).to_le_bytes())?;
    file.write_all(blake3::hash(&table).as_bytes())?;
    file.write_all(&table)?;
    for (_, bytes) in entries {
        file.write_all(bytes)?;
    }
    file.flush()
}

fn length_of(bytes: &[u8]) -> u32 {
    u32::try_from(bytes.len()).expect("an entry is smaller than four gigabytes")
}
