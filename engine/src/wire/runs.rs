//! The encoding of a forwarded run of publishes, and of its answers.
//!
//! Both travel as a proposal for a reserved group, and only to a server whose introduction says that
//! it takes runs.
//!
//! - `run.publishes`: number *varint*, stream *text*, count *varint*, each publish as in frame `10`
//! - `run.answers`: number *varint*, *value* of `Vec<api::Response>`

use bytes::Bytes;

use super::body::put_value;
use super::peers::PROPOSAL;
use super::requests::{publish_of, put_publish};
use super::{Body, WireError, put_number, put_text};
use crate::api::{Publish, Response};
use crate::core::names::GroupName;
use crate::peer::PeerFrame;

/// The reserved groups. The names of real groups have no dot.
const PUBLISHES: &str = "run.publishes";
const ANSWERS: &str = "run.answers";

/// A decoded frame about a run.
#[derive(Debug, PartialEq)]
pub(crate) enum RunFrame {
    Publishes {
        id: u64,
        stream: String,
        run: Vec<Publish>,
    },
    Answers {
        id: u64,
        responses: Vec<Response>,
    },
}

impl RunFrame {
    pub(crate) fn publishes(id: u64, stream: &str, run: &[Publish]) -> PeerFrame {
        let mut data = Vec::with_capacity(run.iter().map(Publish::estimated_bytes).sum());
        put_number(&mut data, id);
        put_text(&mut data, stream);
        put_number(&mut data, run.len() as u64);
        run.iter()
            .for_each(|publish| put_publish(&mut data, publish));
        PeerFrame::Proposal {
            group: GroupName::new(PUBLISHES),
            data: data.into(),
        }
    }

    pub(crate) fn answers(id: u64, responses: &[Response]) -> PeerFrame {
        let mut data = Vec::new();
        put_number(&mut data, id);
        put_value(&mut data, &responses);
        PeerFrame::Proposal {
            group: GroupName::new(ANSWERS),
            data: data.into(),
        }
    }

    /// Returns `true` if proposals for this group are frames about runs.
    pub(crate) fn reserves(group: &GroupName) -> bool {
        matches!(group.as_str(), PUBLISHES | ANSWERS)
    }

    /// Decodes a proposal for a reserved group.
    pub(crate) fn decode(group: &GroupName, data: Bytes) -> Result<Self, WireError> {
        let mut body = Body::new(PROPOSAL, data);
        let id = body.number("run")?;
        let frame = if group.as_str() == PUBLISHES {
            let stream = body.text("stream")?;
            let run = (0..body.count("number of publishes")?).map(|_| publish_of(&mut body));
            Self::Publishes {
                id,
                stream,
                run: run.collect::<Result<_, _>>()?,
            }
        } else {
            Self::Answers {
                id,
                responses: body.value("answers")?,
            }
        };
        body.end()?;
        Ok(frame)
    }
}

#[cfg(test)]
mod tests {
    use interlock_sync::random::Random;

    use super::{PeerFrame, Publish, Response, RunFrame};

    #[test]
    fn a_frame_decodes_whole_and_never_in_part() {
        let mut random = Random::split(1, "runs");
        for id in 0..50 {
            let run = Vec::from_iter((0..id % 5).map(|_| Publish {
                payload: vec![7; random.below(200) as usize],
                msg_id: random.chance(50).then(|| id.to_string()),
                ..Publish::default()
            }));
            let (stream, responses) = ("S".to_owned(), vec![Response::Removed(id); run.len()]);
            for (frame, meant) in [
                (
                    RunFrame::publishes(id, &stream, &run),
                    RunFrame::Publishes { id, stream, run },
                ),
                (
                    RunFrame::answers(id, &responses),
                    RunFrame::Answers { id, responses },
                ),
            ] {
                let PeerFrame::Proposal { group, data } = frame else {
                    panic!("{frame:?}")
                };
                assert!(
                    (0..data.len()).all(|cut| RunFrame::decode(&group, data.slice(..cut)).is_err())
                );
                assert_eq!(RunFrame::decode(&group, data), Ok(meant));
            }
        }
    }
}
