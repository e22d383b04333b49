//! A failing trace as text, followed by each question that its explanation has asked, and the answer.
//!
//! `fixtures/stories/saved` has such files, which `record.sh` beside it records. Each test here explains one
//! again, and compares the story with the one beside it; `reports` tests the words for that.

use super::reruns::{Pass, Prefix, Reruns, Tried, Wanted};
use crate::search::base::notes::LimitReached;
use crate::search::trace::resolved::Trace;
use crate::search::trace::saved::Text;
use crate::settings::Settings;

/// A source of executions that writes down its answers, if the settings ask for that.
pub(super) struct Recorder<'r, R> {
    reruns: &'r mut R,
    text: Option<Text>,
}

impl<'r, R> Recorder<'r, R> {
    pub(super) fn new(settings: &Settings, reruns: &'r mut R, failing: &Trace) -> Recorder<'r, R> {
        let mut text = settings.saved_traces.as_ref().map(|_| Text::default());
        if let Some(text) = &mut text {
            text.add_trace(failing);
        }
        Recorder { reruns, text }
    }

    pub(super) fn save(self, settings: &Settings) {
        let Some((folder, text)) = settings.saved_traces.as_ref().zip(self.text) else {
            return;
        };
        let file = folder.join(format!("{}.trace", settings.test.replace("::", ".")));
        if let Err(error) = std::fs::write(&file, text.lines.join("\n") + "\n") {
            eprintln!("failed to write {}: {error}", file.display());
        }
    }

    fn add<T>(
        &mut self,
        question: &str,
        answer: &Result<T, LimitReached>,
        words: impl FnOnce(&T) -> String,
    ) {
        if let Some(text) = &mut self.text {
            let answer = answer.as_ref().map_or("cut".to_owned(), words);
            text.lines.push(format!("{question} = {answer}"));
        }
    }
}

impl<R: Reruns> Reruns for Recorder<'_, R> {
    fn find_pass(&mut self, wanted: Wanted) -> Result<Option<Pass>, LimitReached> {
        let answer = self.reruns.find_pass(wanted);
        self.add(
            &format!("find_pass {wanted:?}"),
            &answer,
            |pass| match pass {
                Some(Pass {
                    trace,
                    decision,
                    kind,
                    is_endless,
                }) => format!("{decision} {kind:?} {is_endless} {}", trace.is_some()),
                None => "none".to_owned(),
            },
        );
        if let (
            Some(text),
            Ok(Some(Pass {
                trace: Some(trace), ..
            })),
        ) = (&mut self.text, &answer)
        {
            text.add_trace(trace);
        }
        answer
    }

    fn can_pass(&mut self, prefix: Prefix, tried: Tried) -> Result<bool, LimitReached> {
        let answer = self.reruns.can_pass(prefix, tried);
        self.add(
            &format!("can_pass {prefix:?} {tried:?}"),
            &answer,
            bool::to_string,
        );
        answer
    }

    fn count_failures(&mut self, prefix: Prefix) -> Result<usize, LimitReached> {
        let answer = self.reruns.count_failures(prefix);
        self.add(
            &format!("count_failures {prefix:?}"),
            &answer,
            usize::to_string,
        );
        answer
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::path::{Path, PathBuf};
    use std::str::Lines;

    use super::*;
    use crate::json::Value;
    use crate::random::Random;
    use crate::search::explain::explanation::Explanation;
    use crate::search::explain::slice::Length;
    use crate::search::explain::writer;
    use crate::shared::Choice;

    /// The answers of a saved file.
    struct Answers<'a> {
        text: Text,
        lines: Lines<'a>,
    }

    impl<'a> Answers<'a> {
        fn next(&mut self, question: &str) -> Result<&'a str, LimitReached> {
            let line = self.lines.next().unwrap_or_default();
            let (saved, answer) = line.split_once(" = ").unwrap_or_default();
            assert_eq!(
                question, saved,
                "the questions have changed, so record the traces again (CONTRIBUTING.md)"
            );
            Some(answer)
                .filter(|it| *it != "cut")
                .ok_or(LimitReached::Budget)
        }
    }

    impl Reruns for Answers<'_> {
        fn find_pass(&mut self, wanted: Wanted) -> Result<Option<Pass>, LimitReached> {
            use Choice::{Batch, Branch, Delay, Run, Task, Wake, Yield};
            let words = Vec::from_iter(self.next(&format!("find_pass {wanted:?}"))?.split(' '));
            let [decision, kind, is_endless, has_trace] = words[..] else {
                return Ok(None);
            };
            let mut kinds = [Run, Wake, Delay, Task, Batch, Yield, Branch].into_iter();
            Ok(Some(Pass {
                trace: (has_trace == "true")
                    .then(|| self.text.read_trace(&mut self.lines).unwrap()),
                decision: decision.parse().unwrap(),
                kind: kinds.find(|it| format!("{it:?}") == kind).unwrap(),
                is_endless: is_endless == "true",
            }))
        }

        fn can_pass(&mut self, prefix: Prefix, tried: Tried) -> Result<bool, LimitReached> {
            Ok(self.next(&format!("can_pass {prefix:?} {tried:?}"))? == "true")
        }

        fn count_failures(&mut self, prefix: Prefix) -> Result<usize, LimitReached> {
            Ok(self
                .next(&format!("count_failures {prefix:?}"))?
                .parse()
                .unwrap())
        }
    }

    fn saved_files() -> Vec<PathBuf> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/stories/saved");
        let paths = folder
            .read_dir()
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let files = Vec::from_iter(paths.filter(|path| path.extension() == Some("trace".as_ref())));
        assert!(files.len() >= 30, "{files:?}");
        files
    }

    fn explain(saved: &str) -> Explanation {
        let mut answers = Answers {
            text: Text::default(),
            lines: saved.lines(),
        };
        let trace = answers.text.read_trace(&mut answers.lines).unwrap();
        if answers.lines.clone().next().is_none() {
            return Explanation::without_race(trace);
        }
        let explanation = Explanation::find(&mut answers, trace);
        assert_eq!(answers.lines.next(), None, "a question is no longer asked");
        explanation
    }

    /// Returns a story's JSON with a line for each element of its lists, so that a diff is readable.
    fn in_lines(story: &Value) -> String {
        let Value::Object(fields) = story else {
            panic!("a story is an object")
        };
        let fields = fields.iter().map(|(name, value)| match value.as_array() {
            Some(list @ [_, ..]) => {
                let elements = Vec::from_iter(list.iter().map(Value::to_string));
                format!("\"{name}\": [\n{}\n]", elements.join(",\n"))
            }
            _ => format!("\"{name}\": {value}"),
        });
        format!("{{\n{}\n}}\n", Vec::from_iter(fields).join(",\n"))
    }

    #[test]
    fn each_saved_trace_gives_the_story_beside_it() {
        for file in saved_files() {
            eprintln!("{}", file.display());
            let explanation = explain(&std::fs::read_to_string(&file).unwrap());
            let story = in_lines(&writer::story(
                &explanation,
                &BTreeMap::new(),
                Length::Short,
            ));
            let expected = file.with_extension("json");
            if std::env::var_os("INTERLOCK_BLESS").is_some() {
                std::fs::write(&expected, &story).unwrap();
            }
            assert_eq!(story, std::fs::read_to_string(expected).unwrap());
        }
    }

    #[test]
    fn the_long_story_has_every_row_of_the_short_one_and_its_actors_first() {
        for file in saved_files() {
            let explanation = explain(&std::fs::read_to_string(&file).unwrap());
            let [short, long] = [Length::Short, Length::Long]
                .map(|length| writer::story(&explanation, &BTreeMap::new(), length));
            let actors = short["actors"].as_array().unwrap();
            assert!(
                long["actors"].as_array().unwrap().starts_with(actors),
                "{}",
                file.display()
            );
            let mut rows = long["steps"].elements();
            for row in short["steps"].elements() {
                let is_it = |it: &Value| it["actor"] == row["actor"] && it["calls"] == row["calls"];
                assert!(rows.any(is_it), "{}: {row}", file.display());
            }
        }
    }

    #[test]
    fn a_trace_is_written_as_it_was_read_and_a_cut_one_is_refused() {
        let mut random = Random(5);
        for file in saved_files() {
            let saved = std::fs::read_to_string(file).unwrap();
            let mut text = Text::default();
            text.add_trace(&Text::default().read_trace(&mut saved.lines()).unwrap());
            let written = text.lines.join("\n");
            assert!(saved.starts_with(&written));

            let part =
                String::from_iter(written.chars().take(random.below(written.chars().count())));
            assert!(Text::default().read_trace(&mut part.lines()).is_none());
        }
    }
}
