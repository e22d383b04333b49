//! The encoding of the frames between servers that protocol version 1 has no kind for.
//!
//! Each travels as a proposal for a reserved group, and only to a server whose introduction says that
//! it takes them.
//!
//! - `run.publishes`: number *varint*, stream *text*, count *varint*, each publish as in frame `10`
//! - `run.answers`: number *varint*, *value* of `Vec<api::Response>`
//! - `limited.read`: number *varint*, budget *varint*, *value* of `api::Request`. Its response is
//!   that of any forwarded request.

use bytes::Bytes;

use super::body::put_value;
use super::peers::PROPOSAL;
use super::requests::{publish_of, put_publish};
use super::{Body, WireError, put_number, put_text};
use crate::api::{Publish, Request, Response};
use crate::core::names::GroupName;
use crate::core::read_budget::ReadBudget;
use crate::peer::PeerFrame;

/// The reserved groups. The names of real groups have no dot.
const PUBLISHES: &str = "run.publishes";
const ANSWERS: &str = "run.answers";
const READ: &str = "limited.read";

/// A decoded frame.
#[derive(Debug, PartialEq)]
pub(crate) enum Extension {
    Read {
        id: u64,
        budget: ReadBudget,
        request: Box<Request>,
    },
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

impl Extension {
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

    pub(crate) fn read(id: u64, budget: ReadBudget, request: &Request) -> PeerFrame {
        let mut data = Vec::new();
        put_number(&mut data, id);
        put_number(&mut data, budget.0 as u64);
        put_value(&mut data, request);
        PeerFrame::Proposal {
            group: GroupName::new(READ),
            data: data.into(),
        }
    }

    /// Returns `true` if proposals for this group are extensions.
    pub(crate) fn reserves(group: &GroupName) -> bool {
        matches!(group.as_str(), PUBLISHES | ANSWERS | READ)
    }

    /// Decodes a proposal for a reserved group.
    pub(crate) fn decode(group: &GroupName, data: Bytes) -> Result<Self, WireError> {
        let mut body = Body::new(PROPOSAL, data);
        let id = body.number("number")?;
        let frame = if group.as_str() == PUBLISHES {
            let stream = body.text("stream")?;
            let run = (0..body.count("number of publishes")?).map(|_| publish_of(&mut body));
            Self::Publishes {
                id,
                stream,
                run: run.collect::<Result<_, _>>()?,
            }
        } else if group.as_str() == READ {
            Self::Read {
                id,
                budget: ReadBudget(body.short_number("budget")? as usize),
                request: body.value("request")?,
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

    use super::{Extension, PeerFrame, Publish, ReadBudget, Request, Response};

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
            let (budget, request) = (
                ReadBudget(random.below(1 << 24) as usize),
                Box::new(Request::StreamNames),
            );
            for (frame, meant) in [
                (
                    Extension::read(id, budget, &request),
                    Extension::Read {
                        id,
                        budget,
                        request,
                    },
                ),
                (
                    Extension::publishes(id, &stream, &run),
                    Extension::Publishes { id, stream, run },
                ),
                (
                    Extension::answers(id, &responses),
                    Extension::Answers { id, responses },
                ),
            ] {
                let PeerFrame::Proposal { group, data } = frame else {
                    panic!("{frame:?}")
                };
                assert!(
                    (0..data.len())
                        .all(|cut| Extension::decode(&group, data.slice(..cut)).is_err())
                );
                assert_eq!(Extension::decode(&group, data), Ok(meant));
            }
        }
    }
}
