//! The history that clients observed, and its checks: no acknowledged message is lost, no unsent
//! message is stored, and appends are linearizable.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The payloads in a stream, keyed by sequence.
pub type Contents = BTreeMap<u64, Vec<u8>>;

/// A point in a run, in nanoseconds of virtual time.
pub type Moment = u64;

/// An attempt to publish a message. Each attempt has a unique payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The stream's name.
    pub stream: String,
    /// The message's subject.
    pub subject: String,
    /// The payload, which identifies the attempt.
    pub payload: Vec<u8>,
    /// The time at which the message was sent.
    pub sent: Moment,
    /// The acknowledged sequence and the time of the acknowledgement, or `None` if the outcome is
    /// unknown.
    pub acknowledged: Option<(u64, Moment)>,
    /// `true` if the message was rejected, in which case it must not be stored.
    pub is_refused: bool,
}

impl Attempt {
    /// Returns the payload as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.payload).into_owned()
    }
}

/// A read of a stream's last sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastSeqRead {
    /// The stream's name.
    pub stream: String,
    /// The time of the request.
    pub sent: Moment,
    /// The time of the response.
    pub answered: Moment,
    /// The last sequence that the response reported.
    pub last_seq: u64,
}

/// A delivery to a consumer's client, and its acknowledgement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryEvent {
    /// The message's sequence.
    pub seq: u64,
    /// The time of the client's fetch request.
    pub asked: Moment,
    /// `true` if the client sent an acknowledgement.
    pub is_acknowledged: bool,
    /// The time at which the server confirmed the acknowledgement.
    pub confirmed: Option<Moment>,
}

/// A client's request to remove a message, by deleting it or by acknowledging it in a work queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removal {
    /// The stream's name.
    pub stream: String,
    /// The message's sequence.
    pub seq: u64,
    /// `true` if the removal was confirmed, in which case the message must be gone.
    pub is_confirmed: bool,
}

/// A request to remove all messages of a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Purge {
    /// The stream's name.
    pub stream: String,
    /// The time of the request.
    pub sent: Moment,
    /// The time of the confirmation. `None` if the outcome is unknown, in which case the purge may
    /// take effect at any time.
    pub confirmed: Option<Moment>,
}

/// An atomic batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// The stream's name.
    pub stream: String,
    /// The payloads of the batch's messages, in order.
    pub payloads: Vec<Vec<u8>>,
}

/// Everything that the clients observed in a run.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The publish attempts, in the order in which they were sent.
    pub attempts: Vec<Attempt>,
    /// The reads of a stream's last sequence.
    pub reads: Vec<LastSeqRead>,
    /// The deliveries of the durable consumer, in the order in which they were requested.
    pub deliveries: Vec<DeliveryEvent>,
    /// The requests to remove a single message.
    pub removals: Vec<Removal>,
    /// Requests to remove all messages.
    pub purges: Vec<Purge>,
    /// Batches that were sent.
    pub batches: Vec<Batch>,
    /// The message limit of each stream that keeps only its latest messages.
    pub limits: BTreeMap<String, u64>,
    /// The per-subject message limit of each stream that has one.
    pub limits_of_subjects: BTreeMap<String, u64>,
    /// Descriptions of responses that a correct engine could not have given.
    pub impossible: Vec<String>,
}

/// A violation of the engine's guarantees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    /// An acknowledged message is not stored at its acknowledged sequence.
    Lost(Box<Attempt>),
    /// A message is stored more often than it was sent.
    Duplicate(Vec<u8>),
    /// A stored message was rejected or never sent.
    Unsent(Vec<u8>),
    /// A message was acknowledged before another was sent, but has the higher sequence.
    Order(Box<Attempt>, Box<Attempt>),
    /// A read of the stream's last sequence number missed a message that was acknowledged before
    /// the read started.
    StaleRead(Box<LastSeqRead>, u64),
    /// A message was delivered again although the server had confirmed the client's acknowledgement
    /// of it.
    Redelivered(DeliveryEvent),
    /// A message is still stored although its removal was confirmed.
    Undead(Removal),
    /// A batch is only partly stored, or its messages are not consecutive.
    Torn(Batch),
    /// Another invariant is violated.
    Broken(String),
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |payload: &[u8]| String::from_utf8_lossy(payload).into_owned();
        match self {
            Self::Lost(attempt) => {
                write!(
                    f,
                    "acknowledged and lost: {} in {} at {:?}",
                    text(&attempt.payload),
                    attempt.stream,
                    attempt.acknowledged
                )
            }
            Self::Duplicate(payload) => write!(f, "stored twice: {}", text(payload)),
            Self::Unsent(payload) => {
                write!(f, "stored and never sent, or refused: {}", text(payload))
            }
            Self::Order(first, second) => write!(
                f,
                "out of order: {} was acknowledged as {:?} before {} was sent, which got {:?}",
                text(&first.payload),
                first.acknowledged,
                text(&second.payload),
                second.acknowledged
            ),
            Self::StaleRead(read, known) => {
                let LastSeqRead {
                    stream,
                    last_seq,
                    sent,
                    answered,
                } = read.as_ref();
                write!(
                    f,
                    "stale read of {stream} from {sent} to {answered}: {last_seq}, and {known} was acknowledged before"
                )
            }
            Self::Redelivered(delivery) => write!(
                f,
                "delivered again after its confirmation: {}",
                delivery.seq
            ),
            Self::Undead(removal) => write!(
                f,
                "removed and still in {}: {}",
                removal.stream, removal.seq
            ),
            Self::Torn(batch) => {
                let payloads: Vec<String> =
                    batch.payloads.iter().map(|payload| text(payload)).collect();
                write!(
                    f,
                    "a part of a batch is in {}, or they are not side by side: {payloads:?}",
                    batch.stream
                )
            }
            Self::Broken(what) => write!(f, "{what}"),
        }
    }
}

impl History {
    /// Checks a stream's history against its final contents.
    pub fn check(&self, stream: &str, held: &Contents) -> Result<(), Violation> {
        let attempts: Vec<&Attempt> = self
            .attempts
            .iter()
            .filter(|attempt| attempt.stream == stream)
            .collect();
        self.check_nothing_lost(stream, &attempts, held)?;
        self.check_removals(stream, held)?;
        self.check_purges(stream, &attempts, held)?;
        self.check_subjects(stream, &attempts, held)?;
        self.check_batches(stream, held)?;
        check_nothing_unsent(&attempts, held)?;
        check_order(&attempts)?;
        self.check_reads(stream, &attempts)
    }

    fn check_nothing_lost(
        &self,
        stream: &str,
        attempts: &[&Attempt],
        held: &Contents,
    ) -> Result<(), Violation> {
        let removals = self
            .removals
            .iter()
            .filter(|removal| removal.stream == stream);
        let removed: BTreeSet<u64> = removals.map(|removal| removal.seq).collect();
        let first_kept = self
            .limits
            .get(stream)
            .zip(held.keys().last())
            .map_or(0, |(limit, last)| (last + 1).saturating_sub(*limit));

        let purges: Vec<&Purge> = self
            .purges
            .iter()
            .filter(|purge| purge.stream == stream)
            .collect();
        let is_purged = |attempt: &Attempt| {
            purges.iter().any(|purge| {
                purge
                    .confirmed
                    .is_none_or(|confirmed| attempt.sent <= confirmed)
            })
        };

        let of_subject = self
            .limits_of_subjects
            .get(stream)
            .map(|limit| (*limit, by_subject(attempts, held)));
        let is_pushed_out = |attempt: &Attempt, seq: u64| {
            let Some((limit, held_of)) = &of_subject else {
                return false;
            };
            let later = held_of
                .get(attempt.subject.as_str())
                .map_or(0, |seqs| seqs.range(seq + 1..).count());
            later as u64 >= *limit
        };
        let may_be_gone = |attempt: &Attempt, seq: u64| {
            removed.contains(&seq)
                || seq < first_kept
                || is_purged(attempt)
                || is_pushed_out(attempt, seq)
        };

        for attempt in attempts {
            let Some((seq, _)) = attempt.acknowledged else {
                continue;
            };
            let held_there = held.get(&seq);
            let is_there = held_there.map_or_else(
                || may_be_gone(attempt, seq),
                |payload| *payload == attempt.payload,
            );
            if !is_there {
                return Err(Violation::Lost(Box::new((*attempt).clone())));
            }
        }
        Ok(())
    }

    fn check_removals(&self, stream: &str, held: &Contents) -> Result<(), Violation> {
        let mut confirmed = self
            .removals
            .iter()
            .filter(|removal| removal.is_confirmed && removal.stream == stream);
        let undead = confirmed.find(|removal| held.contains_key(&removal.seq));
        undead.map_or(Ok(()), |removal| Err(Violation::Undead(removal.clone())))
    }

    /// Checks that the messages acknowledged before a confirmed purge are gone.
    fn check_purges(
        &self,
        stream: &str,
        attempts: &[&Attempt],
        held: &Contents,
    ) -> Result<(), Violation> {
        let asked = self
            .purges
            .iter()
            .filter(|purge| purge.stream == stream && purge.confirmed.is_some());
        let Some(last) = asked.map(|purge| purge.sent).max() else {
            return Ok(());
        };

        let before = attempts
            .iter()
            .filter_map(|attempt| attempt.acknowledged)
            .filter(|(_, at)| *at < last);
        let undead = before
            .map(|(seq, _)| seq)
            .find(|seq| held.contains_key(seq));
        let removal = |seq| Removal {
            stream: stream.to_owned(),
            seq,
            is_confirmed: true,
        };
        undead.map_or(Ok(()), |seq| Err(Violation::Undead(removal(seq))))
    }

    /// Checks that no subject has more messages than its limit.
    fn check_subjects(
        &self,
        stream: &str,
        attempts: &[&Attempt],
        held: &Contents,
    ) -> Result<(), Violation> {
        let Some(limit) = self.limits_of_subjects.get(stream) else {
            return Ok(());
        };
        let held_of = by_subject(attempts, held);
        match held_of
            .into_iter()
            .find(|(_, seqs)| seqs.len() as u64 > *limit)
        {
            Some((subject, seqs)) => Err(Violation::Broken(format!(
                "{subject} has {seqs:?}, and {limit} are kept"
            ))),
            None => Ok(()),
        }
    }

    /// Checks that each batch is stored completely and consecutively, or not at all.
    fn check_batches(&self, stream: &str, held: &Contents) -> Result<(), Violation> {
        let seqs: BTreeMap<&[u8], u64> = held
            .iter()
            .map(|(seq, payload)| (payload.as_slice(), *seq))
            .collect();
        let removed = self
            .removals
            .iter()
            .filter(|removal| removal.stream == stream)
            .count();

        let is_torn = |batch: &&Batch| {
            let found: Vec<u64> = batch
                .payloads
                .iter()
                .filter_map(|payload| seqs.get(payload.as_slice()).copied())
                .collect();
            let is_whole = found.len() == batch.payloads.len()
                && found.windows(2).all(|pair| pair[1] == pair[0] + 1);
            // If single messages were deleted, a gap in a batch proves nothing.
            !found.is_empty() && !is_whole && removed == 0
        };

        let mut batches = self.batches.iter().filter(|batch| batch.stream == stream);
        batches
            .find(is_torn)
            .map_or(Ok(()), |batch| Err(Violation::Torn(batch.clone())))
    }

    fn check_reads(&self, stream: &str, attempts: &[&Attempt]) -> Result<(), Violation> {
        for read in self.reads.iter().filter(|read| read.stream == stream) {
            let known = attempts.iter().filter_map(|attempt| attempt.acknowledged);
            let known = known
                .filter(|(_, at)| *at < read.sent)
                .map(|(seq, _)| seq)
                .max()
                .unwrap_or(0);
            if read.last_seq < known {
                return Err(Violation::StaleRead(Box::new(read.clone()), known));
            }
        }
        Ok(())
    }

    /// Checks that a message is not delivered again once the server has confirmed its
    /// acknowledgement. Only fetches that started after the confirmation count.
    pub fn check_deliveries(&self) -> Result<(), Violation> {
        let mut confirmed: BTreeMap<u64, Moment> = BTreeMap::new();
        for delivery in &self.deliveries {
            if let Some(at) = delivery.confirmed {
                let earliest = confirmed.entry(delivery.seq).or_insert(at);
                *earliest = at.min(*earliest);
            }
        }
        let again = |delivery: &&DeliveryEvent| {
            confirmed
                .get(&delivery.seq)
                .is_some_and(|at| *at < delivery.asked)
        };
        self.deliveries
            .iter()
            .find(again)
            .map_or(Ok(()), |delivery| {
                Err(Violation::Redelivered(delivery.clone()))
            })
    }
}

/// Groups the stored sequence numbers by subject. Skips messages whose payload matches no publish
/// attempt.
fn by_subject<'a>(attempts: &[&'a Attempt], held: &Contents) -> BTreeMap<&'a str, BTreeSet<u64>> {
    let subjects: BTreeMap<&[u8], &str> = attempts
        .iter()
        .map(|attempt| (attempt.payload.as_slice(), attempt.subject.as_str()))
        .collect();
    let mut held_of: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
    for (seq, payload) in held {
        if let Some(subject) = subjects.get(payload.as_slice()) {
            held_of.entry(subject).or_default().insert(*seq);
        }
    }
    held_of
}

fn check_nothing_unsent(attempts: &[&Attempt], held: &Contents) -> Result<(), Violation> {
    let mut seen: BTreeMap<&[u8], u64> = BTreeMap::new();
    for payload in held.values() {
        *seen.entry(payload).or_default() += 1;
    }
    let sent: BTreeMap<&[u8], bool> = attempts
        .iter()
        .map(|attempt| (attempt.payload.as_slice(), attempt.is_refused))
        .collect();
    for (payload, n_times) in seen {
        match sent.get(payload) {
            None | Some(true) => return Err(Violation::Unsent(payload.to_vec())),
            Some(false) if n_times > 1 => return Err(Violation::Duplicate(payload.to_vec())),
            Some(false) => {}
        }
    }
    Ok(())
}

/// Checks real-time order: a message that was acknowledged before another was sent must have the
/// lower sequence.
fn check_order(attempts: &[&Attempt]) -> Result<(), Violation> {
    let mut by_ack: Vec<(&Attempt, u64, Moment)> = attempts
        .iter()
        .filter_map(|attempt| attempt.acknowledged.map(|(seq, at)| (*attempt, seq, at)))
        .collect();
    by_ack.sort_by_key(|(_, _, at)| *at);
    let mut by_sent = by_ack.clone();
    by_sent.sort_by_key(|(attempt, _, _)| attempt.sent);

    let mut next = 0;
    let mut highest: Option<(&Attempt, u64)> = None;
    for (attempt, seq, _) in by_sent {
        while let Some((earlier, earlier_seq, at)) = by_ack.get(next) {
            // The clock has limited resolution, so events with the same timestamp count as
            // concurrent.
            if *at >= attempt.sent {
                break;
            }
            if highest.is_none_or(|(_, known)| *earlier_seq > known) {
                highest = Some((earlier, *earlier_seq));
            }
            next += 1;
        }
        if let Some((earlier, known)) = highest
            && seq <= known
            && earlier.payload != attempt.payload
        {
            return Err(Violation::Order(
                Box::new(earlier.clone()),
                Box::new(attempt.clone()),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
