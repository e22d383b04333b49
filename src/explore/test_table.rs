//! The format of the committed files of `test --explore`: versioned TOML, with one line per test.

use std::collections::BTreeMap;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, ensure};
use interlock_model_runner::ModelWorkspace;
use interlock_reports::internal::visible_line;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::exit_code::UsageError;
use crate::input::read_optional;
use crate::output::{print_stderr, write_file};

const VERSION: u64 = 1;

/// The longest wait for another writer, which holds the lock only to read and replace one file.
const LOCK_TIMEOUT: Duration = Duration::from_secs(30);

/// The values of each test, by its name.
pub(super) type TestTable<T> = BTreeMap<String, Vec<T>>;

/// A file that holds a `TestTable`.
pub(super) struct TableFile {
    pub(super) path: PathBuf,
    /// The comment at the top.
    pub(super) header: &'static str,
    pub(super) dating: Dating,
}

/// The date that a write gives the file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dating {
    Now,
    /// Cargo runs a build script without `rerun-if` again when any file of its package is newer, which may replace
    /// the user's edit of its output.
    Kept,
}

/// The comments of such a file, as whole lines. Those of a removed entry go to the end.
#[derive(Default)]
struct Comments {
    /// Those above and beside each key.
    by_key: BTreeMap<String, String>,
    at_end: String,
}

/// The part that all versions share.
#[derive(Deserialize)]
struct Versioned {
    version: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Version1<T> {
    #[serde(rename = "version")]
    _version: u64,
    #[serde(default = "BTreeMap::new")]
    tests: TestTable<T>,
}

impl Dating {
    pub(super) fn of(workspace: &ModelWorkspace) -> Dating {
        match workspace.has_build_script() {
            true => Dating::Kept,
            false => Dating::Now,
        }
    }
}

impl TableFile {
    /// Reads the table, which is empty if there is no file.
    pub(super) fn read<T: DeserializeOwned>(&self) -> anyhow::Result<TestTable<T>> {
        match read_optional(&self.path)? {
            Some(text) => Ok(parse(&self.path, &text)?),
            None => Ok(TestTable::new()),
        }
    }

    /// Applies `change` to the file's present content, and returns `true` if that altered it.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut TestTable<T>)) -> anyhow::Result<bool>
    where
        T: ToString + Clone + DeserializeOwned + PartialEq,
    {
        let _lock = self.lock()?;
        let before = self.read()?;
        let mut after = before.clone();
        change(&mut after);
        if after == before {
            return Ok(false);
        }
        let comments = Comments::of(&read_optional(&self.path)?.unwrap_or_default());
        let date = self.date().filter(|_| self.dating == Dating::Kept);
        write_file(&self.path, &render(self.header, comments, &after))?;
        if let Some(date) = date
            && let Err(error) = File::open(&self.path).and_then(|file| file.set_modified(date))
        {
            print_stderr(&format!(
                "warning: {} has a new date, so cargo may run your build scripts again: {error}",
                self.path.display()
            ));
        }
        Ok(true)
    }

    /// Returns the date of the file's last change, or for a new file one before that of the manifest beside it.
    fn date(&self) -> Option<SystemTime> {
        let modified = |path: &Path| path.metadata().and_then(|file| file.modified()).ok();
        modified(&self.path).or_else(|| {
            modified(&self.path.with_file_name("Cargo.toml"))?.checked_sub(Duration::from_secs(1))
        })
    }

    /// Keeps other shards from writing. The lock is on the directory, because a write replaces the
    /// file, and shards may have different target directories.
    fn lock(&self) -> anyhow::Result<Option<File>> {
        let folder = self.path.with_file_name(".");
        let file =
            File::open(&folder).with_context(|| format!("failed to lock {}", folder.display()))?;
        let deadline = Instant::now() + LOCK_TIMEOUT;
        loop {
            match file.try_lock() {
                Ok(()) => return Ok(Some(file)),
                Err(TryLockError::WouldBlock) => {}
                // NFS locks only what is open for writing, which a directory cannot be: flock(2).
                Err(TryLockError::Error(error)) => {
                    print_stderr(&format!(
                        "warning: {} is written without a lock, so run one shard at a time: {error}",
                        self.path.display()
                    ));
                    return Ok(None);
                }
            }
            ensure!(
                Instant::now() < deadline,
                "failed to write {}: another process keeps its directory locked",
                self.path.display()
            );
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

fn parse<T: DeserializeOwned>(path: &Path, text: &str) -> Result<TestTable<T>, UsageError> {
    let markers = ["<<<<<<<", "|||||||", "=======", ">>>>>>>"];
    for (number, line) in (1..).zip(text.lines()) {
        if markers.iter().any(|marker| line.starts_with(marker)) {
            return Err(UsageError(format!(
                "{}:{number}: an unresolved merge conflict; remove its markers, and keep one line for each test",
                path.display()
            )));
        }
    }

    if from_toml::<toml::Table>(path, text)?.is_empty() {
        return Ok(TestTable::new());
    }
    let Versioned { version } = from_toml(path, text)?;
    if version != VERSION {
        return Err(UsageError(format!(
            "{} has version {version}, and this cargo-interlock reads version {VERSION}; install the release that wrote it",
            path.display()
        )));
    }
    let Version1 { mut tests, .. } = from_toml(path, text)?;
    tests.retain(|_, values| !values.is_empty());
    Ok(tests)
}

fn from_toml<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, UsageError> {
    toml::from_str(text).map_err(|error| {
        let start = error.span().map_or(0, |span| span.start);
        let n_breaks = text
            .bytes()
            .take(start)
            .filter(|byte| *byte == b'\n')
            .count();
        UsageError(format!(
            "{}:{}: {}",
            path.display(),
            n_breaks + 1,
            error.message()
        ))
    })
}

fn render<T: ToString>(header: &str, mut comments: Comments, tests: &TestTable<T>) -> String {
    let header = comments
        .by_key
        .remove("version")
        .unwrap_or_else(|| header.to_owned());
    let mut text = format!("{header}version = {VERSION}\n\n[tests]\n");
    for (name, values) in tests {
        let values = Vec::from_iter(values.iter().map(|value| quoted(&value.to_string())));
        text.extend(comments.by_key.remove(name));
        text += &format!("{} = [{}]\n", quoted(name), values.join(", "));
    }
    text.extend(comments.by_key.into_values());
    text + &comments.at_end
}

impl Comments {
    fn of(text: &str) -> Comments {
        let (mut by_key, mut pending) = (BTreeMap::new(), String::new());
        for line in text.lines() {
            if let Some(start) = comment_start(line) {
                pending += &format!("{}\n", &line[start..]);
            }
            let entry = line.parse::<toml::Table>().unwrap_or_default();
            if let Some((key, _)) = entry.into_iter().find(|(_, value)| !value.is_table())
                && !pending.is_empty()
            {
                by_key.insert(key, std::mem::take(&mut pending));
            }
        }
        Comments {
            by_key,
            at_end: pending,
        }
    }
}

/// Returns the position of a line's first `#` that is in no string.
fn comment_start(line: &str) -> Option<usize> {
    let (mut chars, mut quote) = (line.char_indices(), None);
    while let Some((position, char)) = chars.next() {
        match (quote, char) {
            (None, '#') => return Some(position),
            (None, '"' | '\'') => quote = Some(char),
            (Some('"'), '\\') => _ = chars.next(),
            (Some(open), _) if char == open => quote = None,
            _ => {}
        }
    }
    None
}

/// Returns a TOML string on one line, without characters that a reviewer of the file cannot see.
fn quoted(text: &str) -> String {
    let mut escaped = String::new();
    for char in text.chars() {
        let plain = char.to_string();
        if matches!(char, '"' | '\\') {
            escaped.extend(['\\', char]);
        } else if visible_line(&plain) == plain {
            escaped.push(char);
        } else {
            escaped += &format!("\\u{:04X}", u32::from(char));
        }
    }
    format!("\"{escaped}\"")
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    const CLEAN: &str = "version = 1\n\n[tests]\n\"a\" = [\"é\"]\n";

    fn file_in(folder: &tempfile::TempDir) -> TableFile {
        TableFile {
            path: folder.path().join("table.toml"),
            header: "",
            dating: Dating::Now,
        }
    }

    fn insert(file: &TableFile, name: &str) -> anyhow::Result<bool> {
        file.update(|tests| {
            tests.insert(name.to_owned(), vec!["é".to_owned()]);
        })
    }

    #[test]
    fn other_encodings_are_read_and_not_rewritten() {
        let folder = tempfile::tempdir().unwrap();
        let file = file_in(&folder);
        let marked = format!("\u{feff}{}", CLEAN.replace('\n', "\r\n"));
        for bytes in [
            marked.clone().into_bytes(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ] {
            std::fs::write(&file.path, &bytes).unwrap();
            assert!(!insert(&file, "a").unwrap());
            assert_eq!(std::fs::read(&file.path).unwrap(), bytes);
        }
    }

    #[test]
    fn a_damaged_or_newer_file_is_explained_and_kept() {
        let folder = tempfile::tempdir().unwrap();
        let file = file_in(&folder);
        for (text, cause) in [
            (format!("{CLEAN}<<<<<<< HEAD\n"), ":5: an unresolved merge"),
            (format!("{CLEAN}a = []\n"), ":5: duplicate key"),
            (CLEAN.replace("tests", "test"), ":3: unknown field `test`"),
            ("version = 2\ntests = 3\n".to_owned(), "has version 2"),
            ("[tests]\n".to_owned(), "missing field `version`"),
        ] {
            std::fs::write(&file.path, &text).unwrap();
            let error = insert(&file, "b").unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
            assert_eq!(std::fs::read_to_string(&file.path).unwrap(), text);
        }
    }

    #[test]
    fn an_emptied_file_has_no_entries() {
        let folder = tempfile::tempdir().unwrap();
        let file = file_in(&folder);
        for text in ["", "\r\n", "# Commit this file.\n"] {
            std::fs::write(&file.path, text).unwrap();
            assert!(insert(&file, "a").unwrap());
            assert_eq!(
                std::fs::read_to_string(&file.path).unwrap(),
                format!("{CLEAN}{}", text.trim_start())
            );
        }
    }

    #[test]
    fn comments_stay_with_their_entries() {
        let folder = tempfile::tempdir().unwrap();
        let file = file_in(&folder);
        let entry = "\"r#b\" = [\"\\\"#\"]";
        let before = format!("# top\nversion = 1\n[tests]\n# above\n{entry} # beside\n# end\n");
        std::fs::write(&file.path, before).unwrap();
        assert!(insert(&file, "a").unwrap());
        let after = format!("# top\n{CLEAN}# above\n# beside\n{entry}\n# end\n");
        assert_eq!(std::fs::read_to_string(&file.path).unwrap(), after);
    }

    #[test]
    fn any_name_takes_one_line() {
        let name = "\"a\\\" = []\n=======\r\t\0\u{7f}\u{202e}'🦀";
        let tests = TestTable::from([(name.to_owned(), vec![name.to_owned()])]);
        let text = render("", Comments::default(), &tests);
        assert_eq!(text.lines().count(), 4);
        assert_eq!(parse::<String>(Path::new(""), &text).unwrap(), tests);
    }

    #[test]
    fn concurrent_writers_lose_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let file = &file_in(&folder);
        std::thread::scope(|scope| {
            for name in ["d", "c", "b", "a"] {
                scope.spawn(move || {
                    let slow_insert = |tests: &mut TestTable<String>| {
                        std::thread::sleep(Duration::from_millis(20));
                        tests.insert(name.to_owned(), vec![name.to_owned()]);
                    };
                    file.update(slow_insert).unwrap();
                });
            }
        });
        assert_eq!(file.read::<String>().unwrap().len(), 4);
    }
}
