//! Tracks pending requests to other servers and to raft groups. Each call has a number and a
//! timeout.

use std::collections::{BTreeMap, BTreeSet};

use interlock_sync::channel::oneshot;
use interlock_sync::lock::Mutex;
use interlock_sync::time::{Duration, Instant, timeout};
use interlock_sync::token::CancellationToken;

use crate::core::names::ServerId;

/// The number of recent request numbers that are remembered per sender.
const MAX_SEEN_PER_SENDER: usize = 8192;

/// A table of calls that wait for a response. Call number 0 is never used.
pub struct Calls<T> {
    /// A leaf lock: nothing is called while it is held.
    waiting: Mutex<Waiting<T>>,
}

struct Waiting<T> {
    last_number: u64,
    senders: BTreeMap<u64, Waiter<T>>,
}

struct Waiter<T> {
    /// The server that the request was sent to, if any.
    asked: Option<ServerId>,
    sender: oneshot::Sender<T>,
}

/// A pending call. Dropping it removes the call from the table.
pub struct Call<'a, T> {
    calls: &'a Calls<T>,
    number: u64,
    receiver: oneshot::Receiver<T>,
}

/// The reason why a call got no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unanswered {
    /// The call timed out.
    Late,
    /// The call was abandoned, because the connection was lost or this server is stopping. No
    /// response will arrive.
    Ended,
}

/// One cancellation token per remote server, covering the work done for that server. The token is
/// cancelled when the connection to the server is lost.
#[derive(Default)]
pub struct Served {
    /// A leaf lock: nothing is called while it is held.
    tokens: Mutex<BTreeMap<ServerId, CancellationToken>>,
}

impl Served {
    /// Returns the cancellation token for work done on behalf of `server`.
    pub fn token(&self, server: ServerId) -> CancellationToken {
        self.tokens.lock().entry(server).or_default().clone()
    }

    /// Cancels the work done on behalf of `server`, since the response would not reach it.
    pub fn end(&self, server: ServerId) {
        let token = self.tokens.lock().remove(&server);
        if let Some(token) = token {
            token.cancel();
        }
    }
}

/// The recent request numbers of each sender, so that a duplicated frame is handled only once.
#[derive(Default)]
pub struct Seen {
    /// A leaf lock: nothing is called while it is held.
    lately: Mutex<BTreeMap<ServerId, BTreeSet<u64>>>,
}

impl Seen {
    /// Records `number` and returns `true` if it is new. A sender's numbers increase, so the lowest
    /// are evicted first.
    pub fn is_first(&self, from: ServerId, number: u64) -> bool {
        let mut lately = self.lately.lock();
        let numbers = lately.entry(from).or_default();
        let is_first = numbers.insert(number);
        if numbers.len() > MAX_SEEN_PER_SENDER {
            numbers.pop_first();
        }
        is_first
    }
}

impl<T> Calls<T> {
    /// Creates a table whose call numbers start above `now_ns`, so that a restart does not reuse
    /// numbers. Otherwise a late response from before the restart could complete a new call.
    pub fn numbered_from(now_ns: u64) -> Self {
        Self {
            waiting: Mutex::new(Waiting {
                last_number: now_ns,
                senders: BTreeMap::new(),
            }),
        }
    }

    /// Registers a call. Do this before sending the request, so that the response cannot arrive too
    /// early.
    pub fn begin(&self) -> Call<'_, T> {
        self.begin_with(None)
    }

    /// Registers a call to `server`.
    pub fn begin_to(&self, server: ServerId) -> Call<'_, T> {
        self.begin_with(Some(server))
    }

    fn begin_with(&self, asked: Option<ServerId>) -> Call<'_, T> {
        let (sender, receiver) = oneshot::channel();
        let mut waiting = self.waiting.lock();
        waiting.last_number += 1;
        let number = waiting.last_number;
        waiting.senders.insert(number, Waiter { asked, sender });
        Call {
            calls: self,
            number,
            receiver,
        }
    }

    /// Completes a call with its response. Returns `false` if the caller is no longer waiting.
    pub fn answer(&self, number: u64, answer: T) -> bool {
        let waiter = self.waiting.lock().senders.remove(&number);
        waiter.is_some_and(|waiter| waiter.sender.send(answer).is_ok())
    }

    /// Abandons all calls to `server`, because no response will arrive.
    pub fn abandon_calls_to(&self, server: ServerId) {
        let abandoned: Vec<_> = {
            let mut waiting = self.waiting.lock();
            waiting
                .senders
                .extract_if(.., |_, waiter| waiter.asked == Some(server))
                .collect()
        };
        drop(abandoned);
    }

    /// Abandons all pending calls.
    pub fn abandon_all(&self) {
        let senders = std::mem::take(&mut self.waiting.lock().senders);
        drop(senders);
    }

    /// Returns the number of pending calls.
    pub fn n_waiting(&self) -> usize {
        self.waiting.lock().senders.len()
    }
}

impl<T> Call<'_, T> {
    /// Returns the call's number.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// Waits for the response. Returns `None` if the call times out or is abandoned.
    pub async fn wait(self, limit: Duration) -> Option<T> {
        self.outcome(limit).await.ok()
    }

    /// Like [`Self::wait`], up to a deadline that several calls share.
    pub(crate) async fn wait_until(mut self, deadline: Instant) -> Option<T> {
        match self.receiver.try_recv() {
            Ok(answer) => Some(answer),
            Err(oneshot::error::TryRecvError::Closed) => None,
            Err(oneshot::error::TryRecvError::Empty) => {
                self.wait(deadline.saturating_duration_since(Instant::now()))
                    .await
            }
        }
    }

    /// Waits for the response for at most `limit`.
    ///
    /// # Errors
    /// Fails if the call times out or is abandoned.
    pub async fn outcome(mut self, limit: Duration) -> Result<T, Unanswered> {
        match timeout(limit, &mut self.receiver).await {
            Ok(answered) => answered.map_err(|_| Unanswered::Ended),
            Err(_) => Err(Unanswered::Late),
        }
    }
}

impl<T> Drop for Call<'_, T> {
    fn drop(&mut self) {
        let sender = self.calls.waiting.lock().senders.remove(&self.number);
        drop(sender);
    }
}

#[cfg(test)]
mod tests {
    use super::{Calls, Served, Unanswered};
    use crate::core::names::ServerId;
    use interlock_sync::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn an_answer_finds_its_call_and_a_late_one_finds_none() {
        let calls = Calls::numbered_from(0);
        let (first, second) = (calls.begin(), calls.begin());
        let (one, two) = (first.number(), second.number());
        assert!(calls.answer(two, "two"));
        assert_eq!(second.wait(Duration::from_secs(1)).await, Some("two"));
        assert_eq!(first.wait(Duration::from_secs(1)).await, None);
        assert!(!calls.answer(one, "late"));
        assert_eq!(calls.n_waiting(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn calls_to_a_server_that_is_gone_end_and_others_wait() {
        let calls: Calls<()> = Calls::numbered_from(0);
        let (gone, other, own) = (
            calls.begin_to(ServerId(1)),
            calls.begin_to(ServerId(2)),
            calls.begin(),
        );
        calls.abandon_calls_to(ServerId(1));
        assert_eq!(gone.wait(Duration::from_secs(3600)).await, None);
        assert!(calls.answer(other.number(), ()) && calls.answer(own.number(), ()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_says_why_it_has_no_answer() {
        let calls: Calls<()> = Calls::numbered_from(0);
        let (late, ended) = (calls.begin(), calls.begin_to(ServerId(1)));
        calls.abandon_calls_to(ServerId(1));
        assert_eq!(
            ended.outcome(Duration::from_secs(5)).await,
            Err(Unanswered::Ended)
        );
        assert_eq!(
            late.outcome(Duration::from_secs(5)).await,
            Err(Unanswered::Late)
        );
    }

    #[test]
    fn what_is_done_for_a_server_ends_with_the_connection_and_begins_anew() {
        let served = Served::default();
        let (lost, other) = (served.token(ServerId(1)), served.token(ServerId(2)));
        served.end(ServerId(1));
        assert!(lost.is_cancelled() && !other.is_cancelled());
        assert!(!served.token(ServerId(1)).is_cancelled());
    }

    #[test]
    fn a_number_is_seen_once() {
        let seen = super::Seen::default();
        assert!(seen.is_first(ServerId(1), 7));
        assert!(!seen.is_first(ServerId(1), 7));
        assert!(seen.is_first(ServerId(2), 7));
    }

    #[tokio::test(start_paused = true)]
    async fn abandoned_calls_end_at_once() {
        let calls: Calls<()> = Calls::numbered_from(0);
        let call = calls.begin();
        calls.abandon_all();
        assert_eq!(call.wait(Duration::from_secs(3600)).await, None);
    }
}
