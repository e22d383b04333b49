//! Handles a consumer's fetch requests and acknowledgements.

use std::collections::BTreeMap;
use std::sync::Arc;

use interlock_sync::time::{Duration, Instant, sleep_until, timeout};

use super::{Answer, Consumer};
use crate::api::{self, Delivery, FETCH_BYTES_MAX, Fetch, FetchEnd, Message, Response};
use crate::core::api_error::ApiError;
use crate::core::config::{AckPolicy, DeliverPolicy};
use crate::core::entry::{Ack, AckKind, ConsumerEntry, Origin};
use crate::core::read_budget::ReadBudget;
use crate::core::write_error::ErrorClass;
use crate::stream::{NoAnswer, Stream, message};

/// The minimum time that a fetch waits before retrying a redelivery that is already due.
const DUE_PAUSE: Duration = Duration::from_millis(100);
/// The maximum time to wait until a proposed delivery or acknowledgement is applied.
const APPLY_LIMIT: Duration = Duration::from_secs(10);

/// A delivery that was committed in the consumer's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sent {
    pub(crate) stream_seq: u64,
    pub(crate) consumer_seq: u64,
    pub(crate) n_deliveries: u64,
}

/// The candidate messages for the next delivery.
#[derive(Default)]
struct Offer {
    messages: BTreeMap<u64, Message>,
    seqs: Vec<u64>,
    /// Sequences that are due for redelivery but were removed from the stream.
    gone: Vec<u64>,
    n_bytes: usize,
    budget: ReadBudget,
    /// `true` if a message was left out because the response would be too large.
    hit_size_limit: bool,
    /// The read error, if a message could not be read.
    unreadable: Option<String>,
}

/// The result of proposing messages for delivery.
enum Offered {
    /// The delivered messages, and `true` if the response size limit excluded further messages.
    Delivered(Vec<Delivery>, bool),
    /// Nothing was delivered, because the messages cannot be read or exceed the budget.
    Refused(ApiError),
}

/// A guard that counts a waiting fetch request. Both the start and the end of the request count as
/// activity, so a client that fetches again immediately is never seen as inactive.
struct Waiting<'a> {
    consumer: &'a Consumer,
    no_wait: bool,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let now_ns = self.consumer.context.clock.now_ns();
        let mut inner = self.consumer.inner.lock();
        inner.n_waiting -= 1;
        inner.activity.mark_pull(now_ns, self.no_wait);
    }
}

impl Consumer {
    /// Delivers messages to a client.
    pub(crate) async fn fetch(
        self: &Arc<Self>,
        fetch: &Fetch,
        budget: ReadBudget,
    ) -> Result<Response, NoAnswer> {
        let token = self.member.leadership().ok_or(NoAnswer::NotLeader)?;
        let stream = self.stream.upgrade().ok_or(NoAnswer::NotLeader)?;

        let now_ns = self.context.clock.now_ns();
        {
            let mut inner = self.inner.lock();
            inner.activity.mark_pull(now_ns, fetch.expires.is_zero());
            if inner.n_waiting >= inner.state.config().max_waiting {
                return Ok(Response::Fetched(Vec::new(), FetchEnd::TooManyWaiting));
            }
            inner.n_waiting += 1;
        }
        let _waiting = Waiting {
            consumer: self,
            no_wait: fetch.expires.is_zero(),
        };

        let deadline = Instant::now() + fetch.expires;
        let mut last_seq = stream.watch_last_seq();
        let mut state_changes = self.state_changes.subscribe();
        loop {
            last_seq.borrow_and_update();
            state_changes.borrow_and_update();

            let (delivered, hit_size_limit) = match self.offer(&stream, fetch.batch, budget).await?
            {
                Offered::Delivered(delivered, hit_size_limit) => (delivered, hit_size_limit),
                Offered::Refused(error) => return Ok(Response::Error(error)),
            };
            if !delivered.is_empty() {
                let is_full = delivered.len() as u64 == u64::from(fetch.batch);
                let end = match (is_full, hit_size_limit) {
                    (true, _) => FetchEnd::Full,
                    (false, true) => FetchEnd::MaxBytes,
                    (false, false) => FetchEnd::NoMessages,
                };
                return Ok(Response::Fetched(delivered, end));
            }
            if fetch.expires.is_zero() {
                return Ok(Response::Fetched(Vec::new(), FetchEnd::NoMessages));
            }

            let wake = self.next_due().map_or(deadline, |due| due.min(deadline));
            interlock_sync::select! {
                biased;
                () = token.cancelled() => return Ok(Response::Fetched(Vec::new(), self.fetch_end_reason())),
                _ = last_seq.changed() => {}
                _ = state_changes.changed() => {}
                () = sleep_until(wake) => {
                    if Instant::now() >= deadline {
                        return Ok(Response::Fetched(Vec::new(), FetchEnd::Timeout));
                    }
                }
            }
        }
    }

    fn fetch_end_reason(&self) -> FetchEnd {
        if self.context.quit.is_cancelled() {
            FetchEnd::ServerShutdown
        } else if self.member.slot.is_closed() {
            FetchEnd::ConsumerDeleted
        } else {
            FetchEnd::LeadershipChange
        }
    }

    fn next_due(&self) -> Option<Instant> {
        let due_ns = self.inner.lock().state.next_due_ns()?;
        let now_ns = self.context.clock.now_ns();
        Some(Instant::now() + Duration::from_nanos(due_ns.saturating_sub(now_ns)).max(DUE_PAUSE))
    }

    /// Selects messages, proposes their delivery and waits until the proposal is applied.
    async fn offer(
        self: &Arc<Self>,
        stream: &Arc<Stream>,
        batch: u32,
        budget: ReadBudget,
    ) -> Result<Offered, NoAnswer> {
        let _one_at_a_time = self.offering.lock().await;
        self.begin().await?;
        self.skip_removed(stream).await?;

        let mut offer = self.next_offer(stream, batch, budget);
        if offer.n_bytes > budget.0 {
            let n_expected = offer
                .n_bytes
                .div_ceil(offer.seqs.len())
                .saturating_mul(batch as usize);
            let demand = ReadBudget(n_expected.min(FETCH_BYTES_MAX).next_power_of_two());
            return Ok(Offered::Refused(demand.demand()));
        }
        if !offer.gone.is_empty() {
            self.settle_removed(&offer.gone).await?;
        }
        if offer.seqs.is_empty() {
            return Ok(match offer.unreadable {
                Some(reason) => Offered::Refused(ApiError::cannot_read(reason)),
                None => Offered::Delivered(Vec::new(), false),
            });
        }

        let call = self.answers.begin();
        let origin = Origin {
            server: self.context.settings.id,
            proposal: call.number(),
        };
        let time_ns = self.context.clock.now_ns();
        self.propose(ConsumerEntry::Deliver {
            origin,
            seqs: offer.seqs,
            time_ns,
        })
        .await?;
        let Some(Answer::Sent(sent)) = call.wait(APPLY_LIMIT).await else {
            return Err(NoAnswer::Unknown);
        };

        let last_seq = stream.totals().last_seq;
        let delivery = |one: Sent| {
            Some(Delivery {
                message: offer.messages.remove(&one.stream_seq)?,
                consumer_seq: one.consumer_seq,
                n_deliveries: one.n_deliveries,
                n_pending: last_seq.saturating_sub(one.stream_seq),
            })
        };
        Ok(Offered::Delivered(
            sent.into_iter().filter_map(delivery).collect(),
            offer.hit_size_limit,
        ))
    }

    /// Commits the consumer's start position to its raft log. The request that creates the consumer
    /// is answered only after this commit.
    pub(crate) async fn begin(self: &Arc<Self>) -> Result<(), NoAnswer> {
        let policy = {
            let inner = self.inner.lock();
            if inner.state.has_begun() {
                return Ok(());
            }
            inner.state.config().deliver
        };

        let stream = self.stream.upgrade().ok_or(NoAnswer::NotLeader)?;
        if matches!(policy, DeliverPolicy::Last | DeliverPolicy::New) {
            // If the stream's leader is unreachable, the local last sequence is used.
            let _asked = stream.until_caught_up().await;
        }
        let totals = stream.totals();
        let next_seq = match policy {
            DeliverPolicy::All => totals.first_seq,
            DeliverPolicy::Last => totals.last_seq.max(1),
            DeliverPolicy::New => totals.last_seq + 1,
            DeliverPolicy::FromSequence(seq) => seq,
        };

        let mut state_changes = self.state_changes.subscribe();
        self.propose(ConsumerEntry::Begin { next_seq }).await?;
        let begun = async {
            while !self.inner.lock().state.has_begun() {
                state_changes
                    .changed()
                    .await
                    .map_err(|_| NoAnswer::Unknown)?;
            }
            Ok(())
        };
        timeout(APPLY_LIMIT, begun)
            .await
            .unwrap_or(Err(NoAnswer::Unknown))
    }

    fn next_offer(&self, stream: &Stream, batch: u32, budget: ReadBudget) -> Offer {
        let now_ns = self.context.clock.now_ns();
        let (due, next_seq, room, filter) = {
            let inner = self.inner.lock();
            let state = &inner.state;
            (
                state.due(now_ns),
                state.next_seq(),
                state.room(),
                state.config().filter.clone(),
            )
        };
        let wanted = batch as usize;
        let mut offer = Offer {
            budget,
            ..Offer::default()
        };
        if !stream.is_caught_up() {
            // The local replica is still catching up, so missing messages may yet arrive.
            return offer;
        }

        // A message that this server has not applied yet must not be treated as removed.
        let last_seq = stream.totals().last_seq;
        for seq in due.into_iter().filter(|seq| *seq <= last_seq) {
            if offer.seqs.len() == wanted {
                return offer;
            }
            match stream.store().load(seq) {
                Ok(stored) => {
                    if !offer.add(message(stored)) {
                        return offer;
                    }
                }
                Err(error) if error.class() == ErrorClass::NotFound => offer.gone.push(seq),
                Err(error) => offer.unreadable = Some(error.to_string()),
            }
        }

        let (mut from, mut room) = (next_seq, room);
        while offer.seqs.len() < wanted && room > 0 {
            let stored = match stream.store().next(from, filter.as_deref()) {
                Ok(Some(stored)) => stored,
                Ok(None) => break,
                Err(error) => {
                    offer.unreadable = Some(error.to_string());
                    break;
                }
            };
            from = stored.seq + 1;
            room -= 1;
            if !offer.add(message(stored)) {
                break;
            }
        }
        offer
    }

    /// Proposes that the consumer stop tracking messages that reached the delivery limit, once the
    /// stream has removed them.
    async fn skip_removed(self: &Arc<Self>, stream: &Arc<Stream>) -> Result<(), NoAnswer> {
        let first_given_up = self.inner.lock().state.first_given_up();
        let first_seq = stream.totals().first_seq;
        match first_given_up.filter(|seq| *seq < first_seq && stream.is_caught_up()) {
            Some(_) => self.propose(ConsumerEntry::Skip { first_seq }).await,
            None => Ok(()),
        }
    }

    async fn settle_removed(self: &Arc<Self>, gone: &[u64]) -> Result<(), NoAnswer> {
        let ack = |seq: &u64| Ack {
            origin: Origin::NOBODY,
            stream_seq: *seq,
            kind: AckKind::Term,
        };
        let acks = gone.iter().map(ack).collect();
        self.propose(ConsumerEntry::Acks {
            acks,
            time_ns: self.context.clock.now_ns(),
        })
        .await
    }

    /// Handles an acknowledgement, and responds once it is applied.
    pub(crate) async fn acknowledge(
        self: &Arc<Self>,
        seq: u64,
        kind: api::AckKind,
    ) -> Result<Response, NoAnswer> {
        // Check for the leadership's cancellation token rather than the raft role. Until that token
        // exists, the consumer's state may still be loading.
        let _leadership = self.member.leadership().ok_or(NoAnswer::NotLeader)?;
        let now_ns = self.context.clock.now_ns();
        let marks_late = crate::mutant!(MarkActivityAfterAck);
        if !marks_late {
            // Record the activity before processing, so that the inactivity timer cannot see the
            // consumer as idle meanwhile (O-16).
            self.inner.lock().activity.mark_ack(now_ns);
        }

        crate::failpoint!("ack_before_processing");
        let call = self.answers.begin();
        let origin = Origin {
            server: self.context.settings.id,
            proposal: call.number(),
        };
        let ack = Ack {
            origin,
            stream_seq: seq,
            kind: core_kind(kind),
        };

        // Let the log decide whether the message was delivered: a new leader may not have applied
        // every entry yet.
        let counts = self.inner.lock().state.config().ack != AckPolicy::None;
        if counts {
            self.propose(ConsumerEntry::Acks {
                acks: vec![ack],
                time_ns: now_ns,
            })
            .await?;
            if matches!(
                call.wait(APPLY_LIMIT).await.ok_or(NoAnswer::Unknown)?,
                Answer::NotDelivered
            ) {
                return Ok(Response::Error(ApiError::NOT_DELIVERED));
            }
            if self.member.node().is_none() {
                let applied = self.inner.lock().state.applied();
                self.until_saved(applied).await?;
            }
        }

        if marks_late {
            self.inner.lock().activity.mark_ack(now_ns);
        }
        Ok(Response::Done)
    }
}

impl Offer {
    /// Adds a message unless it would make the response too large, which the first never does. Returns
    /// `true` if there is room for more.
    fn add(&mut self, message: Message) -> bool {
        let n_bytes = message.estimated_bytes();
        self.hit_size_limit = !self.seqs.is_empty() && self.n_bytes + n_bytes > FETCH_BYTES_MAX;
        if !self.hit_size_limit {
            self.n_bytes += n_bytes;
            self.seqs.push(message.seq);
            self.messages.insert(message.seq, message);
        }
        !self.hit_size_limit && self.n_bytes <= self.budget.0
    }
}

fn core_kind(kind: api::AckKind) -> AckKind {
    match kind {
        api::AckKind::Ack => AckKind::Ack,
        api::AckKind::Nak(delay) => AckKind::Nak {
            delay_ns: u64::try_from(delay.as_nanos()).unwrap_or(u64::MAX),
        },
        api::AckKind::Progress => AckKind::Progress,
        api::AckKind::Term => AckKind::Term,
    }
}
