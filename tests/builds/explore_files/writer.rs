//! A second writer, which uses the same files as a test, and knows what each must hold.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;

use rand::Rng;
use rand::rngs::SmallRng;
use rand::seq::IteratorRandom;

/// The files that the tests `restless` and `marks` change.
const NAMES: [&str; 4] = ["a", "b", "c", "d"];

/// The writer of some folders.
pub(super) struct Writer {
    /// The text of each file, or `None` if it has been removed.
    texts: BTreeMap<PathBuf, Option<String>>,
    n_changes: usize,
}

impl Writer {
    /// Fills the folders anew.
    pub(super) fn new(folders: &[PathBuf]) -> Writer {
        let mut texts = BTreeMap::new();
        for folder in folders {
            let _ = fs::remove_dir_all(folder);
            fs::create_dir_all(folder).unwrap();
            for name in NAMES {
                fs::write(folder.join(name), name).unwrap();
                texts.insert(folder.join(name), Some(name.to_owned()));
            }
        }
        Writer {
            texts,
            n_changes: 0,
        }
    }

    /// Appends to a file, overwrites or creates it, saves it by a rename, or removes it.
    pub(super) fn change(&mut self, random: &mut SmallRng) {
        self.n_changes += 1;
        let word = format!(" {}", self.n_changes);
        let (path, text) = self
            .texts
            .iter_mut()
            .choose(random)
            .expect("there are files");
        match (random.gen_range(0..4), text.as_mut()) {
            (0, Some(old)) => {
                let mut file = File::options().append(true).open(path).unwrap();
                file.write_all(word.as_bytes()).unwrap();
                old.push_str(&word);
            }
            (1, Some(_)) => {
                fs::remove_file(path).unwrap();
                *text = None;
            }
            (2, _) => {
                fs::write(path.with_extension("saved"), &word).unwrap();
                fs::rename(path.with_extension("saved"), path).unwrap();
                *text = Some(word);
            }
            _ => {
                fs::write(path, &word).unwrap();
                *text = Some(word);
            }
        }
    }

    /// Checks that every byte of the writer is in place, and returns the number of a test's marks.
    #[track_caller]
    pub(super) fn check(&self, context: &str) -> usize {
        let mut n_marks = 0;
        for (path, expected) in &self.texts {
            let found = fs::read_to_string(path).ok();
            n_marks += found.iter().flat_map(|text| text.matches('#')).count();
            // A test that has found a file removed may have made it again.
            let found = found
                .filter(|text| text != "#")
                .map(|text| text.replace('#', ""));
            assert_eq!(&found, expected, "{} {context}", path.display());
            let mut beside = path.with_file_name("").read_dir().unwrap();
            assert!(
                beside.all(|file| self.texts.contains_key(&file.unwrap().path())),
                "{context}"
            );
        }
        n_marks
    }
}
