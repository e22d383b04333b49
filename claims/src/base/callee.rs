//! Matches a call against the callee named in a manifest, by its resolved path or its name as
//! written.

use interlock_source::{Point, PointKind, Subject};

/// The result of matching a call against a callee name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CalleeMatch {
    /// The call is to that callee.
    Yes,
    /// The method name matches, but the receiver's type is unknown.
    Maybe,
    /// The call is to a different function.
    No,
}

/// The function that a call, acquisition or spawn runs: its name as written, and its path if
/// resolved.
#[derive(Clone, Debug)]
pub(crate) struct Callee {
    written: String,
    path: Option<String>,
}

impl Callee {
    /// Returns the callee of a call, acquisition or spawn point.
    pub(crate) fn at(point: &Point) -> Option<Callee> {
        let known = |path: String| Callee {
            written: path.clone(),
            path: Some(path),
        };
        match &point.kind {
            PointKind::Call(call) => Some(Callee {
                written: call.name.to_string(),
                path: call.path.as_ref().map(ToString::to_string),
            }),
            PointKind::Acquire(acquisition) => Some(known(format!(
                "{}::{}",
                acquisition.lock_type, acquisition.operation
            ))),
            PointKind::Spawn(spawn) => Some(known(spawn.function.to_string())),
            PointKind::Await { .. }
            | PointKind::GuardDiscarded(_)
            | PointKind::FutureDropped { .. }
            | PointKind::HandleDropped { .. } => None,
        }
    }

    /// Returns the callee, if `subject` is a call.
    pub(crate) fn of(subject: &Subject) -> Option<Callee> {
        let Subject::Call { name, path } = subject else {
            return None;
        };
        Some(Callee {
            written: name.to_string(),
            path: path.map(|path| path.to_string()),
        })
    }

    /// Returns `true` if the callee's path is known.
    pub(crate) fn is_resolved(&self) -> bool {
        self.path.is_some()
    }

    /// Returns the name qualified by its type or module.
    pub(crate) fn short_name(&self) -> String {
        crate::base::nearest::last_two_segments(&self.name()).to_owned()
    }

    /// Returns the name to display: the resolved path if known, otherwise the name as written.
    pub(crate) fn name(&self) -> String {
        segments(self.path.as_deref().unwrap_or(&self.written)).join("::")
    }

    /// Matches this callee against the path suffix `suffix`.
    pub(crate) fn fit(&self, suffix: &str) -> CalleeMatch {
        let wanted = segments(suffix);
        if self
            .path
            .as_deref()
            .is_some_and(|path| segments(path).ends_with(&wanted))
        {
            return CalleeMatch::Yes;
        }
        let written = segments(&self.written);
        if written.ends_with(&wanted) {
            return CalleeMatch::Yes;
        }
        let is_same_name = written.last() == wanted.last();
        if is_same_name && self.path.is_none() {
            CalleeMatch::Maybe
        } else {
            CalleeMatch::No
        }
    }
}

/// Splits a path or method call into segments and drops type arguments. `<Type>::method` becomes
/// `Type::method`.
fn segments(path: &str) -> Vec<&str> {
    let named = path.split("::").flat_map(|segment| segment.split('.'));
    let named = named.map(|segment| {
        let segment = segment.trim_start_matches('<');
        segment.split(['<', '>']).next().unwrap_or(segment).trim()
    });
    named
        .filter(|segment| !segment.is_empty() && *segment != "crate")
        .collect()
}

/// Returns the last segment of a callee as written.
pub(crate) fn bare_name(written: &str) -> &str {
    segments(written).last().copied().unwrap_or(written)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fit(written: &str, path: Option<&str>, suffix: &str) -> CalleeMatch {
        Callee {
            written: written.to_owned(),
            path: path.map(str::to_owned),
        }
        .fit(suffix)
    }

    #[test]
    fn a_known_path_decides() {
        let path = Some("tokio::sync::mpsc::UnboundedSender::send");
        assert_eq!(fit("send", path, "UnboundedSender::send"), CalleeMatch::Yes);
        assert_eq!(fit("send", path, "Sender::send"), CalleeMatch::No);
        assert_eq!(fit("send", path, "send"), CalleeMatch::Yes);
    }

    #[test]
    fn a_written_name_decides_as_far_as_it_goes() {
        assert_eq!(
            fit("apply_conf_change", None, "apply_conf_change"),
            CalleeMatch::Yes
        );
        assert_eq!(
            fit("send", None, "UnboundedSender::send"),
            CalleeMatch::Maybe
        );
        assert_eq!(fit("recv", None, "UnboundedSender::send"), CalleeMatch::No);
        assert_eq!(
            fit("Sender<u8>::send", None, "Sender::send"),
            CalleeMatch::Yes
        );
    }

    #[test]
    fn a_type_in_angle_brackets_is_a_segment() {
        assert_eq!(
            fit(
                "send",
                Some("tokio::sync::mpsc::<UnboundedSender>::send"),
                "UnboundedSender::send"
            ),
            CalleeMatch::Yes
        );
    }

    #[test]
    fn whole_segments_are_compared() {
        assert_eq!(
            fit("try_send", Some("a::Sender::try_send"), "send"),
            CalleeMatch::No
        );
    }
}
