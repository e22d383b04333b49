//! Replay tokens: single shell-safe words with which a failure can be reproduced. Each encodes the
//! model, the model checker, a hash of the source code and the failing schedule.

use std::fmt;
use std::path::Path;

use crate::model::Model;
use crate::outcome::Failure;

/// The format version that every replay token starts with.
const FORM: &str = "im1";
/// The model checker versions that this crate is pinned to in the workspace's `Cargo.toml`.
const SHUTTLE: &str = "0.9.9";
const LOOM: &str = "0.7.2";
/// The release since which a schedule has its meaning. Tokens name it instead of the crate's version,
/// so that they outlive an upgrade.
const SCHEDULES_SINCE: &str = "0.1.0";

/// The maximum length of a schedule in a replay token. A longer one is written to a file.
const SCHEDULE_LEN_MAX: usize = 2_000;

/// The part of a replay token that identifies where a failure was found: the model checker, the
/// model, the enabled bug and the source version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Origin {
    /// The model checker, its version and `SCHEDULES_SINCE`, such as `shuttle-0.9.9-0.1.0`.
    pub(crate) engine: String,
    pub(crate) model: String,
    /// The enabled bug, or an empty string.
    pub(crate) twin: String,
    /// The digest of the source.
    pub(crate) source: String,
}

impl Origin {
    pub(crate) fn new(engine: Engine, model: &Model, twin: Option<&str>, source: &str) -> Origin {
        let engine = format!("{engine}-{SCHEDULES_SINCE}");
        let twin = twin.unwrap_or_default().to_owned();
        Origin {
            engine,
            model: model.name.to_owned(),
            twin,
            source: source.to_owned(),
        }
    }

    /// Returns the replay token of a failure. A long schedule is written to a file in `folder`, and
    /// the replay token names that file.
    pub(crate) fn token(&self, failure: &Failure, folder: &Path) -> String {
        let Origin {
            engine,
            model,
            twin,
            source,
        } = self;
        let way = if failure.way.len() <= SCHEDULE_LEN_MAX {
            failure.way.clone()
        } else {
            write_schedule_file(failure, model, folder)
        };
        format!(
            "{FORM}:{engine}:{model}:{twin}:{source}:{}:{way}",
            failure.scheduler
        )
    }
}

/// Writes a schedule to a file and returns a reference to the file. If writing fails, returns the
/// schedule itself.
fn write_schedule_file(failure: &Failure, model: &str, folder: &Path) -> String {
    let path = folder.join(format!(
        "{model}-{}-{}.way",
        failure.scheduler, failure.execution
    ));
    match std::fs::write(&path, &failure.way) {
        Ok(()) => format!("@{}", path.display()),
        Err(_) => failure.way.clone(),
    }
}

/// The model checker that runs a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Engine {
    Shuttle,
    Loom,
}

impl Engine {
    /// Returns the name used in the protocol.
    pub(crate) fn word(self) -> &'static str {
        match self {
            Engine::Shuttle => "shuttle",
            Engine::Loom => "loom",
        }
    }
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Engine::Shuttle => write!(f, "shuttle-{SHUTTLE}"),
            Engine::Loom => write!(f, "loom-{LOOM}"),
        }
    }
}

/// A parsed replay token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReplayToken {
    pub(crate) origin: Origin,
    pub(crate) scheduler: String,
    pub(crate) way: String,
}

impl ReplayToken {
    /// Parses a replay token, and reads its schedule file if it names one.
    pub(crate) fn read(text: &str) -> Result<ReplayToken, String> {
        let parts: Vec<&str> = text.trim().splitn(7, ':').collect();
        let [FORM, engine, model, twin, source, scheduler, way] = parts[..] else {
            return Err(format!(
                "`{text}` is not a replay token: one begins with `{FORM}:` and has seven parts"
            ));
        };
        let way = match way.strip_prefix('@') {
            None => way.to_owned(),
            Some(path) => std::fs::read_to_string(path)
                .map_err(|error| format!("the token's file {path} cannot be read: {error}"))?,
        };
        let [engine, model, twin, source] = [engine, model, twin, source].map(str::to_owned);
        Ok(ReplayToken {
            origin: Origin {
                engine,
                model,
                twin,
                source,
            },
            scheduler: scheduler.to_owned(),
            way,
        })
    }

    /// Returns the reason why this replay token does not match the current build, if it does not.
    pub(crate) fn refusal(&self, here: &Origin) -> Option<String> {
        let pairs = [
            ("model", &self.origin.model, &here.model),
            ("engine and version", &self.origin.engine, &here.engine),
            ("bug put back", &self.origin.twin, &here.twin),
            ("source", &self.origin.source, &here.source),
        ];
        let other = pairs.into_iter().find(|(_, theirs, ours)| theirs != ours);
        other.map(|(what, theirs, ours)| {
            format!(
                "the token is of another {what}: `{theirs}`, and here it is `{ours}`; run the model again for a new one"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(way: String) -> Failure {
        Failure {
            kind: crate::outcome::FailureKind::Panic,
            message: "lost".to_owned(),
            execution: 4,
            preemptions: Some(1),
            delays: None,
            scheduler: "bounded".to_owned(),
            way,
            steps: Vec::new(),
            n_steps: 0,
            n_quiet: 0,
            classes: Vec::new(),
        }
    }

    #[test]
    fn tokens_name_the_engine_as_the_first_release_did() {
        assert_eq!(origin().engine, "shuttle-0.9.9-0.1.0");
    }

    fn origin() -> Origin {
        let model = Model {
            name: "hand_off",
            ..Model::DEFAULT
        };
        Origin::new(Engine::Shuttle, &model, Some("M-02"), "f00d")
    }

    #[test]
    fn a_token_is_read_as_it_was_written() {
        let text = origin().token(&failure("0.3.1a.2.1".to_owned()), Path::new("."));
        let token = ReplayToken::read(&text).expect("it was written so");
        assert_eq!(
            (token.way.as_str(), token.scheduler.as_str()),
            ("0.3.1a.2.1", "bounded")
        );
        assert_eq!(token.refusal(&origin()), None);
    }

    #[test]
    fn a_long_way_goes_to_a_file() {
        let folder = std::env::temp_dir().join(format!("interlock-token-{}", std::process::id()));
        std::fs::create_dir_all(&folder).expect("a folder for the test");
        let way = format!("0.3.1a{}", ".0.1".repeat(SCHEDULE_LEN_MAX));
        let text = origin().token(&failure(way.clone()), &folder);
        assert!(text.len() < 300 && text.contains(":@"), "{text}");
        assert_eq!(ReplayToken::read(&text).map(|token| token.way), Ok(way));
        std::fs::remove_dir_all(&folder).expect("the test made it");
        assert!(ReplayToken::read(&text).is_err_and(|error| error.contains("cannot be read")));
    }

    #[test]
    fn a_token_of_another_source_is_refused() {
        let token = ReplayToken::read(&origin().token(&failure(String::new()), Path::new(".")))
            .expect("it was written so");
        let other = Origin {
            source: "beef".to_owned(),
            ..origin()
        };
        assert!(
            token
                .refusal(&other)
                .is_some_and(|text| text.contains("another source: `f00d`"))
        );
        let other = Origin {
            engine: "shuttle-0.9.8-0.1.0".to_owned(),
            ..origin()
        };
        assert!(
            token
                .refusal(&other)
                .is_some_and(|text| text.contains("another engine and version"))
        );
    }

    #[test]
    fn a_broken_token_is_refused() {
        assert!(
            ReplayToken::read("im1:shuttle")
                .is_err_and(|error| error.contains("is not a replay token"))
        );
        assert!(ReplayToken::read("im2:a:b:c:d:e:f").is_err());
    }

    #[test]
    fn the_versions_are_those_of_the_lock_file() {
        let lock = include_str!("../../Cargo.lock");
        for (name, version) in [("shuttle", SHUTTLE), ("loom", LOOM)] {
            assert!(
                lock.contains(&format!("name = \"{name}\"\nversion = \"{version}\"")),
                "{name} {version}"
            );
        }
    }
}
