//! Client writes to a stream, which go through the group's log or are applied directly if the
//! stream is unreplicated.

use std::sync::Arc;

use interlock_sync::time::{Duration, Instant};

use super::Stream;
use super::apply::Failure;
use crate::api::{MESSAGE_BYTES_MAX, MSG_ID_BYTES_MAX, PubAck, Publish, Response};
use crate::calls::Call;
use crate::core::api_error::{ApiError, Effect};
use crate::core::config::StreamConfig;
use crate::core::entry::{self, Origin, StreamEntry};
use crate::core::stream::Answer;
use crate::core::subject::refuse_subject;
use crate::failpoint;
use crate::member::Member;
use crate::raft::{Node, ProposeError};

/// The maximum time a client waits for its entry to be applied.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// Returns an error if a message expects another stream, or exceeds the limits common to all streams.
/// A message within these limits always fits into a log entry, a store record and a network frame.
fn refuse(stream: &str, publish: &Publish) -> Option<ApiError> {
    let Publish {
        subject,
        headers,
        payload,
        msg_id,
        expect,
        ..
    } = publish;
    let mut ids = msg_id.iter().chain(&expect.last_msg_id);
    if expect
        .stream
        .as_ref()
        .is_some_and(|expected| expected != stream)
    {
        Some(ApiError::STREAM_NOT_MATCH)
    } else if subject.len() + headers.len() + payload.len() > MESSAGE_BYTES_MAX {
        Some(ApiError::MESSAGE_TOO_LARGE)
    } else if let Some(reason) = refuse_subject(subject) {
        Some(ApiError::invalid_config(reason))
    } else if ids.any(|id| id.len() > MSG_ID_BYTES_MAX) {
        Some(ApiError::invalid_config(
            "a message id may have 65,535 bytes",
        ))
    } else {
        None
    }
}

/// The reason why a request has no regular response.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum NoAnswer {
    /// This server is not the leader.
    NotLeader,
    /// The outcome of the request is unknown.
    Unknown,
    /// An earlier write has failed, so nothing of this request was written.
    NotWritten,
    /// The request's own write or sync failed or did not finish. Its data may be on the disk.
    NotDurable,
}

impl NoAnswer {
    /// Returns the reason for refusing a request to a member that has a write error. A replica
    /// hands its leadership over, so the request is retried with the next leader.
    pub(crate) fn after_write_error(member: &Member) -> Self {
        if member.node().is_some() {
            Self::NotLeader
        } else {
            Self::NotWritten
        }
    }

    /// Returns the effect of the request.
    pub(crate) fn effect(&self) -> Effect {
        match self {
            Self::NotLeader | Self::NotWritten => Effect::None,
            Self::Unknown | Self::NotDurable => Effect::Unknown,
        }
    }
}

impl Stream {
    /// Stores a message.
    pub(crate) async fn publish(self: &Arc<Self>, publish: Publish) -> Result<Response, NoAnswer> {
        let result = self.publish_run(&[publish]).await.pop();
        result.unwrap_or(Err(NoAnswer::NotLeader))
    }

    /// Stores messages in order, and returns the results of the first ones. The others had no effect,
    /// and may be sent again.
    pub(crate) async fn publish_run(
        self: &Arc<Self>,
        run: &[Publish],
    ) -> Vec<Result<Response, NoAnswer>> {
        if !self.member.leads() {
            return Vec::new();
        }
        let refusal_of =
            |publish| refuse(&self.name, publish).or_else(|| self.refuse_for_space(publish));
        let refusals = Vec::from_iter(run.iter().map(refusal_of));
        let mut valid = Vec::from_iter(
            run.iter()
                .zip(&refusals)
                .filter_map(|(publish, refusal)| refusal.is_none().then_some(publish)),
        );
        let is_batch = valid.first().is_some_and(|first| first.batch.is_some());
        let other_kind = valid
            .iter()
            .position(|publish| publish.batch.is_some() != is_batch);
        valid.truncate(other_kind.unwrap_or(usize::MAX));

        let results = match is_batch {
            true => Box::pin(self.publish_parts(&valid)).await,
            false => self.publish_plain(&valid).await,
        };
        let mut results = results
            .into_iter()
            .take_while(|result| *result != Err(NoAnswer::NotLeader));
        let result_of = |refusal| match refusal {
            Some(error) => Some(Ok(Response::Error(error))),
            None => results.next(),
        };
        refusals.into_iter().map_while(result_of).collect()
    }

    async fn publish_parts(
        self: &Arc<Self>,
        parts: &[&Publish],
    ) -> Vec<Result<Response, NoAnswer>> {
        let mut results = Vec::new();
        for part in parts {
            match self.publish_part((*part).clone()).await {
                Err(NoAnswer::NotLeader) => break,
                result => results.push(result),
            }
        }
        results
    }

    async fn publish_plain(self: &Arc<Self>, run: &[&Publish]) -> Vec<Result<Response, NoAnswer>> {
        if let Err(no_answer) = self.ensure_writable() {
            return vec![Err(no_answer); run.len()];
        }
        let time_ns = self.context.clock.now_ns();
        let calls = Vec::from_iter(run.iter().map(|_| self.answers.begin()));
        let entry = |idx: usize| {
            StreamEntry::Publish(entry_of(
                run[idx].clone(),
                self.origin(&calls[idx]),
                time_ns,
            ))
        };
        let entries = (0..run.len()).map(entry);
        let taken = match self.member.node() {
            Some(node) => vec![propose_all(&node, entries).await; run.len()],
            None => self.change_unreplicated(entries.map(|own| [own])).await,
        };

        // The last answer comes last, so waiting for it first wakes this task only once.
        let deadline = Instant::now() + ANSWER_LIMIT;
        let mut results = Vec::with_capacity(taken.len());
        for (call, outcome) in calls.into_iter().zip(taken).rev() {
            let answer = match outcome {
                Ok(()) => call.wait_until(deadline).await.ok_or(NoAnswer::Unknown),
                Err(no_answer) => Err(no_answer),
            };
            results.push(answer.map(|own| self.response(own)));
        }
        results.reverse();
        results
    }

    /// Stores the messages of a stream that is being restored. Always returns a response, even if
    /// leadership is lost midway, because the request is never retried.
    pub(crate) async fn fill(self: &Arc<Self>, messages: Vec<Publish>) -> Response {
        let failed = |reason: &str| Response::Error(ApiError::restore_failed(reason));
        for publish in messages {
            match self.publish(publish).await {
                Ok(Response::Published(_)) => {}
                Ok(refused) => return refused,
                Err(_) => {
                    let error = ApiError::restore_failed("a message was not stored");
                    return Response::Error(self.with_write_error(error));
                }
            }
        }
        failpoint!("restore_ends");
        let leads = self.member.leads();
        assert!(
            leads || !crate::mutant!(RestorePanicsOnNonLeader),
            "a restore ended on a server that does not lead"
        );
        if leads {
            Response::Stream(Box::new(self.info()))
        } else {
            failed("the stream's leader has changed")
        }
    }

    pub(super) fn response(&self, answer: Answer) -> Response {
        match answer {
            Answer::Stored {
                seq,
                duplicate,
                batch,
            } => Response::Published(PubAck {
                stream: self.name.clone(),
                seq,
                duplicate,
                batch_count: batch.map(|(_, n_messages)| u64::from(n_messages)),
            }),
            Answer::Removed { n_messages } => Response::Removed(n_messages),
            Answer::Refused(error) => Response::Error(error),
        }
    }

    /// Removes messages.
    pub(crate) async fn purge(
        self: &Arc<Self>,
        filter: Option<String>,
        keep: u64,
    ) -> Result<Response, NoAnswer> {
        let entry = |origin| StreamEntry::Purge {
            origin,
            filter,
            below_seq: None,
            keep,
        };
        match self.change(entry).await {
            Ok(answer) => Ok(self.response(answer)),
            Err(failed @ (NoAnswer::NotWritten | NoAnswer::NotDurable)) => {
                let error = self.with_write_error(ApiError::purge_failed("purge failed"));
                Ok(Response::Error(error.with_effect(failed.effect())))
            }
            Err(no_answer) => Err(no_answer),
        }
    }

    /// Removes a message.
    pub(crate) async fn remove_message(self: &Arc<Self>, seq: u64) -> Result<Response, NoAnswer> {
        let answer = match self
            .change(|origin| StreamEntry::Remove { origin, seq })
            .await
        {
            Err(failed @ (NoAnswer::NotWritten | NoAnswer::NotDurable)) => {
                let error = self.with_write_error(ApiError::delete_failed("delete failed"));
                return Ok(Response::Error(error.with_effect(failed.effect())));
            }
            answer => answer?,
        };
        Ok(match Self::removed(answer) {
            Ok(0) => Response::Error(ApiError::SEQUENCE_NOT_FOUND),
            Ok(_) => Response::Done,
            Err(error) => Response::Error(error),
        })
    }

    /// Adds the class of the stream's write error, if it has one.
    fn with_write_error(&self, error: ApiError) -> ApiError {
        match self.member.write_error.get() {
            Some(cause) => error.caused_by(&cause),
            None => error,
        }
    }

    /// Proposes a configuration without waiting for the result.
    pub(crate) async fn propose_config(self: &Arc<Self>, config: StreamConfig) {
        self.propose_unawaited(StreamEntry::Configure(Box::new(config)))
            .await;
    }

    /// Proposes an entry without waiting for the result, or applies it directly if the stream is
    /// unreplicated.
    pub(super) async fn propose_unawaited(self: &Arc<Self>, entry: StreamEntry) {
        match self.member.node() {
            // Do not wait for the entry to be applied, because the caller may be the task that
            // applies entries. If the proposal is lost, the next leader repeats it as needed.
            Some(node) => {
                let proposed = node.propose(None, Self::encode(&entry)).await;
                #[cfg(feature = "mutation")]
                if let Ok(proposed) = &proposed
                    && crate::mutant!(AwaitProposalInApplyTask)
                {
                    self.until_applied(proposed.index).await;
                }
                drop(proposed);
            }
            None => {
                if let Err(failure) = self.apply_unreplicated([entry]) {
                    self.latch(&failure).await;
                }
            }
        }
    }

    /// Proposes an entry and waits for its answer.
    async fn change(
        self: &Arc<Self>,
        entry: impl FnOnce(Origin) -> StreamEntry,
    ) -> Result<Answer, NoAnswer> {
        self.change_batch(|origin| vec![entry(origin)]).await
    }

    /// Proposes entries consecutively, and waits for the answer to the last one.
    pub(super) async fn change_batch(
        self: &Arc<Self>,
        entries: impl FnOnce(Origin) -> Vec<StreamEntry>,
    ) -> Result<Answer, NoAnswer> {
        self.ensure_writable()?;
        let call = self.answers.begin();
        let entries = entries(self.origin(&call));
        match self.member.node() {
            Some(node) => propose_all(&node, entries).await?,
            None => self.change_unreplicated([entries]).await.remove(0)?,
        }
        call.wait(ANSWER_LIMIT).await.ok_or(NoAnswer::Unknown)
    }

    /// Ends the waits for proposals, because the log that has them is given up.
    pub(crate) fn abandon_proposals(&self) {
        self.answers.abandon_all();
    }

    fn origin(&self, call: &Call<'_, Answer>) -> Origin {
        Origin {
            server: self.context.settings.id,
            proposal: call.number(),
        }
    }

    /// Checks that this server leads the stream and has no write error.
    pub(super) fn ensure_writable(&self) -> Result<(), NoAnswer> {
        // Check leadership first: a follower's write error says nothing about the leader.
        if !self.member.leads() {
            Err(NoAnswer::NotLeader)
        } else if self.member.write_error.is_set() && !crate::mutant!(AckFailedWrite) {
            Err(NoAnswer::after_write_error(&self.member))
        } else {
            Ok(())
        }
    }

    /// Applies the entries of each request to an unreplicated stream, and answers only once they are
    /// durable. Returns an outcome for each request up to the first that fails to apply.
    async fn change_unreplicated(
        self: &Arc<Self>,
        requests: impl IntoIterator<Item: IntoIterator<Item = StreamEntry>>,
    ) -> Vec<Result<(), NoAnswer>> {
        let (mut n_applied, mut index, mut settled) = (0, 0, Vec::new());
        let applied = requests.into_iter().try_for_each(|entries| {
            let (last, answers) = self.apply_unreplicated(entries)?;
            (n_applied, index) = (n_applied + 1, last);
            settled.extend(answers);
            Ok(())
        });
        if let Err(failure) = &applied {
            self.latch(failure).await;
        }

        let mut outcomes = vec![Err(NoAnswer::NotDurable); n_applied];
        if n_applied > 0 && self.until_durable(index).await {
            self.settle(settled);
            outcomes.fill(Ok(()));
        }
        outcomes.extend(applied.err().map(|failure| match failure {
            Failure::Closed => Err(NoAnswer::NotLeader),
            _ => Err(NoAnswer::NotDurable),
        }));
        outcomes
    }
}

async fn propose_all(
    node: &Node,
    entries: impl IntoIterator<Item = StreamEntry>,
) -> Result<(), NoAnswer> {
    let encoded = Vec::from_iter(entries.into_iter().map(|entry| Stream::encode(&entry)));
    let proposed = node.propose_all(Some(node.status().term), encoded).await;
    proposed.map_err(|error| not_proposed(&error))
}

pub(crate) fn not_proposed(error: &ProposeError) -> NoAnswer {
    match error {
        // Nothing was proposed, so the request can be retried.
        ProposeError::NotLeader { .. } | ProposeError::StaleTerm { .. } | ProposeError::Dropped => {
            NoAnswer::NotLeader
        }
        ProposeError::TooLarge | ProposeError::Closed(_) => NoAnswer::Unknown,
    }
}

pub(super) fn entry_of(publish: Publish, origin: Origin, time_ns: u64) -> entry::Publish {
    entry::Publish {
        origin,
        subject: publish.subject.into(),
        headers: publish.headers.into(),
        payload: publish.payload.into(),
        time_ns,
        msg_id: publish.msg_id,
        expected_last_seq: publish.expect.last_seq,
        expected_last_subject_seq: publish.expect.last_subject_seq,
        expected_last_msg_id: publish.expect.last_msg_id,
        rollup: None,
        batch: publish.batch,
    }
}
