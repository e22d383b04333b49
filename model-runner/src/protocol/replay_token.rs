//! Replay tokens, which identify a failing schedule: `NAME=TOKEN`, or `NAME+BUG=TOKEN` if a known
//! bug was switched on. The model defines the part after `=`. With `interlock-models`, that part
//! already names the model and the bug, so it is also accepted alone, as `cargo test` prints it.

/// The start of a replay token of `interlock-models`: `im1:<engine>:<model>:<twin>:..`.
const OWN_FORM: &str = "im1:";

/// A parsed replay token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplayToken {
    /// The model's name.
    pub name: String,
    /// The known bug that was switched on, if any.
    pub bug: Option<String>,
    /// The schedule, as the model's library encodes it.
    pub token: String,
}

/// Returns `true` if a token of the scheduler comes from a build with optimised libraries
/// (`scheduler/src/search/base/token.rs`).
#[must_use]
pub fn has_optimised_build(token: &str) -> bool {
    token
        .split(':')
        .nth(2)
        .is_some_and(|seed| seed.starts_with('o'))
}

/// Returns `true` if such a token comes from a build of several members together. Older releases built each alone.
#[must_use]
pub fn has_joint_build(token: &str) -> bool {
    let seed = token.split(':').nth(2);
    seed.is_some_and(|seed| seed.trim_start_matches('o').starts_with('g'))
}

impl ReplayToken {
    /// Parses a replay token. Returns `None` if the text is not one.
    #[must_use]
    pub fn parse(text: &str) -> Option<ReplayToken> {
        // A custom harness may give a test any name, and a token of the scheduler has no `=`.
        if let Some((name, token)) = text.trim().rsplit_once('=')
            && !name.is_empty()
            && matches!(token.as_bytes(), [b'i', b's', b'0'..=b'9', b':', ..])
        {
            return Some(ReplayToken {
                name: name.to_owned(),
                bug: None,
                token: token.to_owned(),
            });
        }

        if let Some(fields) = text.trim().strip_prefix(OWN_FORM) {
            let fields: Vec<&str> = fields.splitn(4, ':').collect();
            let [_, name, bug, _] = fields.as_slice() else {
                return None;
            };
            let bug = (!bug.is_empty()).then(|| (*bug).to_owned());
            return Some(ReplayToken {
                name: (*name).to_owned(),
                bug,
                token: text.trim().to_owned(),
            });
        }

        let (place, token) = text.trim().split_once('=')?;
        let (name, bug) = match place.split_once('+') {
            Some((name, bug)) => (name, Some(bug.to_owned())),
            None => (place, None),
        };
        let is_whole = !name.is_empty() && !token.is_empty() && bug.as_deref() != Some("");
        is_whole.then(|| ReplayToken {
            name: name.to_owned(),
            bug,
            token: token.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_before_a_token_of_the_scheduler_is_any_text() {
        let token = ReplayToken::parse("1+1=2=is1:ok:7:~x0000beef").unwrap();
        assert_eq!((token.name.as_str(), token.bug), ("1+1=2", None));
        assert_eq!(token.token, "is1:ok:7:~x0000beef");
    }

    #[test]
    fn a_token_of_the_library_names_its_model_itself() {
        let text = "im1:shuttle-0.9.9-0.1.0:two_updates:read-then-write:9f:bounded:AQ==";
        let token = ReplayToken::parse(text).unwrap();
        assert_eq!(
            (token.name.as_str(), token.bug.as_deref()),
            ("two_updates", Some("read-then-write"))
        );
        assert_eq!(token.token, text);
        let token = ReplayToken::parse(&format!("two_updates={text}")).unwrap();
        assert_eq!(
            (token.name.as_str(), token.token.as_str()),
            ("two_updates", text)
        );
        assert_eq!(
            ReplayToken::parse("im1:loom:slot::9f:loom:AQ").unwrap().bug,
            None
        );
        assert_eq!(ReplayToken::parse("im1:loom:slot"), None);
    }

    #[test]
    fn a_token_is_taken_apart_at_its_first_sign() {
        let token = ReplayToken::parse("slot::stop+M-02=v1=x+y\n").unwrap();
        assert_eq!(
            (token.name.as_str(), token.bug.as_deref()),
            ("slot::stop", Some("M-02"))
        );
        assert_eq!(token.token, "v1=x+y");
        assert_eq!(ReplayToken::parse("slot=9").unwrap().bug, None);
        for text in ["", "slot", "=9", "slot=", "slot+=9"] {
            assert_eq!(ReplayToken::parse(text), None, "{text}");
        }
    }
}
