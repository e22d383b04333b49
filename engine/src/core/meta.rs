//! The state machine of the meta layer, the raft group that records which streams and consumers
//! exist and on which servers.
//!
//! The meta layer is the only authority on which streams and consumers exist. Applying an entry is
//! deterministic, so every server computes the same assignments.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::admission::{refuse_consumer, streams_overlap};
use super::assignment::{ConsumerAssignment, RaftGroup, StreamAssignment};
use super::names::{ConsumerKey, GroupName};
use super::roster::{Roster, RosterChange, Standing};
use super::subjects::Subjects;

/// The version byte at the start of meta entries and snapshots.
const FORMAT: u8 = 1;

/// The fields that decide whether two assignments refer to the same consumer. The request's origin
/// and the configuration are left out, so that a configuration update keeps the identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The consumer's stream and name.
    pub key: ConsumerKey,
    /// Creation time, nanoseconds since 1970.
    pub created_ns: u64,
    /// The group's name.
    pub group: GroupName,
}

impl Identity {
    /// Returns the identity of an assignment.
    pub fn of(assignment: &ConsumerAssignment) -> Self {
        Self {
            key: assignment.key(),
            created_ns: assignment.created_ns,
            group: assignment.group.name.clone(),
        }
    }

    /// Returns `true` if `other` is the same consumer in a different raft group.
    pub fn differs_in_group_only(&self, other: &Self) -> bool {
        self.key == other.key && self.created_ns == other.created_ns && self.group != other.group
    }
}

/// A change of the assignments, as carried by an entry of the meta log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MetaChange {
    /// A stream is created.
    AssignStream(StreamAssignment),
    /// A stream's configuration or placement changes. The creation time identifies the stream.
    UpdateStream(StreamAssignment),
    /// The stream with this creation time is removed, along with its consumers.
    RemoveStream {
        /// The stream's name.
        name: String,
        /// The stream's creation time, so that a delayed removal cannot affect a newer stream of
        /// the same name.
        created_ns: u64,
    },
    /// A consumer is created, or its configuration or placement changes.
    AssignConsumer(ConsumerAssignment),
    /// A raft group has finished moving its replicas to the requested servers.
    Settle(Settled),
    /// The consumer with this identity is removed. The identity's group name is ignored, because
    /// renaming the raft group does not change the consumer.
    RemoveConsumer(Identity),
    /// A server is added or removed, or the cluster gets its id.
    Roster(RosterChange),
}

/// A report that a raft group has finished moving its replicas to the target servers. The report is
/// valid for one revision of the assignment only. After a later change the members may have moved
/// again, even if the target is the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settled {
    /// The stream's name.
    pub stream: String,
    /// The consumer's name, or `None` for the stream's own group.
    pub consumer: Option<String>,
    /// Creation time of the stream or consumer.
    pub created_ns: u64,
    /// The group's name.
    pub group: GroupName,
    /// The group's members.
    pub peers: Vec<super::names::ServerId>,
    /// The revision of the assignment that requested this membership.
    pub revision: u64,
}

impl Settled {
    fn settle(&self, created_ns: u64, group: &mut RaftGroup, revision: &mut u64) -> bool {
        let is_meant = created_ns == self.created_ns && group.name == self.group;
        let is_target = group.target.as_ref() == Some(&self.peers) && *revision == self.revision;
        if is_meant && is_target {
            group.peers.clone_from(&self.peers);
            group.target = None;
            *revision += 1;
        }
        is_meant && is_target
    }
}

/// An entry of the meta log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetaEntry {
    /// The server that proposed the entry.
    pub origin: super::names::ServerId,
    /// The proposal's number on that server, or 0 if no caller is waiting.
    pub proposal: u64,
    /// The change to apply.
    pub change: MetaChange,
}

/// An error from decoding a meta entry or snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot decode {what}: {reason}")]
pub struct DecodeError {
    /// The kind of value that was being decoded.
    pub what: &'static str,
    /// The cause of the failure.
    pub reason: String,
}

/// Encodes `value`, prefixed with the version byte.
///
/// # Panics
/// Does not panic in practice: all types passed here are encodable.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = vec![FORMAT];
    postcard::to_extend(value, &mut bytes)
        .expect("maps of known length, numbers and text can be encoded");
    bytes
}

/// Decodes a value written by [`encode`].
///
/// # Errors
/// Fails on a different version or malformed bytes.
pub fn decode<'a, T: Deserialize<'a>>(
    what: &'static str,
    bytes: &'a [u8],
) -> Result<T, DecodeError> {
    decode_first(what, bytes).map(|(value, _rest)| value)
}

/// Decodes the value at the start of `bytes`, and also returns the bytes after it.
fn decode_first<'a, T: Deserialize<'a>>(
    what: &'static str,
    bytes: &'a [u8],
) -> Result<(T, &'a [u8]), DecodeError> {
    let error = |reason: String| DecodeError { what, reason };
    match bytes.split_first() {
        Some((&FORMAT, body)) => {
            postcard::take_from_bytes(body).map_err(|cause| error(cause.to_string()))
        }
        Some((version, _)) => Err(error(format!("version {version} is not {FORMAT}"))),
        None => Err(error("it is empty".to_owned())),
    }
}

/// The assignments of a stream and its consumers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssignedStream {
    /// The stream's own assignment.
    pub assignment: StreamAssignment,
    /// The assignments of the stream's consumers, by name.
    pub consumers: BTreeMap<String, ConsumerAssignment>,
}

impl AssignedStream {
    /// Returns `true` if all replicas of the stream's consumers are on `servers`.
    pub fn consumers_live_in(&self, servers: &[super::names::ServerId]) -> bool {
        self.consumers.values().all(|consumer| {
            consumer
                .group
                .peers
                .iter()
                .all(|peer| servers.contains(peer))
        })
    }
}

/// The meta layer's state: the assignments of all streams and consumers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Streams")]
pub struct Assignments {
    streams: BTreeMap<String, AssignedStream>,
    #[serde(skip)]
    subjects: Subjects,
    /// A snapshot carries the roster after the streams, where earlier releases ignore it.
    #[serde(skip)]
    roster: Roster,
}

/// The serialized form of the assignments.
#[derive(Deserialize)]
struct Streams {
    streams: BTreeMap<String, AssignedStream>,
}

impl From<Streams> for Assignments {
    fn from(Streams { streams }: Streams) -> Self {
        let mut subjects = Subjects::default();
        streams
            .values()
            .for_each(|stream| subjects.insert(&stream.assignment.config));
        Self {
            streams,
            subjects,
            roster: Roster::default(),
        }
    }
}

/// The change that an entry or snapshot made to one assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Changed {
    /// A stream's assignment changed.
    Stream {
        /// The previous assignment, if any.
        old: Option<StreamAssignment>,
        /// The new assignment, or `None` if the stream was removed.
        new: Option<StreamAssignment>,
    },
    /// A consumer's assignment changed.
    Consumer {
        /// The previous assignment, if any.
        old: Option<ConsumerAssignment>,
        /// The new assignment, or `None` if the consumer was removed.
        new: Option<ConsumerAssignment>,
    },
}

impl Changed {
    /// Returns the group of the new assignment, if there is one.
    pub fn new_group(&self) -> Option<&RaftGroup> {
        match self {
            Self::Stream { new, .. } => new.as_ref().map(|new| &new.group),
            Self::Consumer { new, .. } => new.as_ref().map(|new| &new.group),
        }
    }
}

/// The reason why an entry was rejected. A rejected entry still counts as applied on every server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// The stream already exists.
    StreamExists,
    /// The stream does not exist, or has a different creation time.
    NoStream,
    /// The consumer does not exist, or has a different creation time.
    NoConsumer,
    /// The assignment changed after the proposer read it.
    Outdated,
    /// Another stream already stores some of the subjects.
    StreamsOverlap,
    /// The stream's retention policy does not allow this consumer alongside the existing ones.
    ConsumersOverlap,
}

impl Assignments {
    /// Iterates over the streams in name order.
    pub fn streams(&self) -> impl Iterator<Item = &AssignedStream> {
        self.streams.values()
    }

    /// Iterates over the raft groups of all streams and consumers.
    pub fn groups(&self) -> impl Iterator<Item = &RaftGroup> {
        self.streams().flat_map(|stream| {
            let of_consumers = stream.consumers.values().map(|consumer| &consumer.group);
            std::iter::once(&stream.assignment.group).chain(of_consumers)
        })
    }

    /// Returns the record of the cluster's servers.
    pub fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Encodes the state as a snapshot of the meta layer.
    pub fn to_snapshot(&self) -> Vec<u8> {
        let mut bytes = encode(self);
        if self.roster != Roster::default() {
            bytes.extend(encode(&self.roster));
        }
        bytes
    }

    /// Decodes a snapshot of the meta layer.
    ///
    /// # Errors
    /// Fails on a different version or malformed bytes.
    pub fn from_snapshot(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (mut assignments, rest) = decode_first::<Self>("meta snapshot", bytes)?;
        if !rest.is_empty() {
            assignments.roster = decode("roster", rest)?;
        }
        Ok(assignments)
    }

    /// Looks up a stream by name.
    pub fn stream(&self, name: &str) -> Option<&AssignedStream> {
        self.streams.get(name)
    }

    /// Looks up a consumer's assignment.
    pub fn consumer(&self, key: &ConsumerKey) -> Option<&ConsumerAssignment> {
        self.streams.get(&key.stream)?.consumers.get(&key.name)
    }

    /// Returns the name of the stream that stores `subject`.
    pub fn stream_of(&self, subject: &str) -> Option<&str> {
        self.subjects.stream_of(subject)
    }

    /// Applies an entry and returns the resulting assignment changes. The caller must start, update
    /// or stop its replicas in the order of these changes.
    ///
    /// # Errors
    /// Returns the reason if the entry is rejected. The state is then unchanged.
    pub fn apply(&mut self, change: MetaChange) -> Result<Vec<Changed>, Refused> {
        let is_removed = |server: &_| self.roster.standing(*server) == Standing::Removed;
        match change {
            MetaChange::AssignStream(new) | MetaChange::UpdateStream(new)
                if new.group.peers.iter().any(is_removed) =>
            {
                Err(Refused::Outdated)
            }
            MetaChange::Roster(RosterChange::Remove(server))
                if self.groups().any(|group| group.has(server)) =>
            {
                Err(Refused::Outdated)
            }
            MetaChange::Roster(of_roster) => {
                self.roster.apply(of_roster);
                Ok(Vec::new())
            }
            MetaChange::AssignStream(new) => self.assign_stream(new),
            MetaChange::UpdateStream(new) => self.update_stream(new),
            MetaChange::RemoveStream { name, created_ns } => self.remove_stream(&name, created_ns),
            MetaChange::AssignConsumer(new) => self.assign_consumer(new),
            MetaChange::Settle(settled) => self.settle(&settled),
            MetaChange::RemoveConsumer(identity) => self.remove_consumer(&identity),
        }
    }

    fn assign_stream(&mut self, new: StreamAssignment) -> Result<Vec<Changed>, Refused> {
        if self.streams.contains_key(&new.config.name) {
            return Err(Refused::StreamExists);
        }
        self.refuse_overlap(&new)?;
        let stream = AssignedStream {
            assignment: new.clone(),
            consumers: BTreeMap::new(),
        };
        self.subjects.insert(&new.config);
        self.streams.insert(new.config.name.clone(), stream);
        Ok(vec![Changed::Stream {
            old: None,
            new: Some(new),
        }])
    }

    fn refuse_overlap(&self, new: &StreamAssignment) -> Result<(), Refused> {
        let mut others = self.streams.values();
        let overlaps = others.any(|other| streams_overlap(&new.config, &other.assignment.config));
        if overlaps {
            Err(Refused::StreamsOverlap)
        } else {
            Ok(())
        }
    }

    fn update_stream(&mut self, new: StreamAssignment) -> Result<Vec<Changed>, Refused> {
        self.refuse_overlap(&new)?;
        let known = self.streams.get_mut(&new.config.name);
        let known = known
            .filter(|known| known.assignment.created_ns == new.created_ns)
            .ok_or(Refused::NoStream)?;
        if known.assignment.revision != new.revision {
            return Err(Refused::Outdated);
        }
        let new = StreamAssignment {
            revision: new.revision + 1,
            ..new
        };
        let old = std::mem::replace(&mut known.assignment, new.clone());
        self.subjects.remove(&old.config);
        self.subjects.insert(&new.config);
        Ok(vec![Changed::Stream {
            old: Some(old),
            new: Some(new),
        }])
    }

    fn remove_stream(&mut self, name: &str, created_ns: u64) -> Result<Vec<Changed>, Refused> {
        if self
            .streams
            .get(name)
            .is_none_or(|known| known.assignment.created_ns != created_ns)
        {
            return Err(Refused::NoStream);
        }
        let removed = self.streams.remove(name).ok_or(Refused::NoStream)?;
        self.subjects.remove(&removed.assignment.config);
        let consumers = removed.consumers.into_values();
        let mut changed: Vec<Changed> = consumers
            .map(|consumer| Changed::Consumer {
                old: Some(consumer),
                new: None,
            })
            .collect();
        changed.push(Changed::Stream {
            old: Some(removed.assignment),
            new: None,
        });
        Ok(changed)
    }

    fn assign_consumer(&mut self, new: ConsumerAssignment) -> Result<Vec<Changed>, Refused> {
        let stream = self.streams.get_mut(&new.stream).ok_or(Refused::NoStream)?;

        // Reject a placement that was computed for an earlier replica set of the stream.
        let of_stream = &stream.assignment.group;
        let is_at_home = |server| {
            of_stream.has(server) || of_stream.target.iter().flatten().any(|to| *to == server)
        };
        if !new.group.peers.iter().all(|server| is_at_home(*server)) && new.group.target.is_none() {
            return Err(Refused::Outdated);
        }

        match stream.consumers.get(&new.config.name) {
            Some(known) if known.created_ns != new.created_ns || known.revision != new.revision => {
                return Err(Refused::Outdated);
            }
            // The consumer was removed after this update was proposed. Applying it would revive the
            // consumer in a group that has ended.
            None if new.revision > 0 => return Err(Refused::NoConsumer),
            _ => {}
        }

        let others = stream.consumers.values().map(|other| &other.config);
        if refuse_consumer(&stream.assignment.config, &new.config, others).is_some() {
            return Err(Refused::ConsumersOverlap);
        }

        let new = ConsumerAssignment {
            revision: new.revision + 1,
            ..new
        };
        let old = stream
            .consumers
            .insert(new.config.name.clone(), new.clone());
        Ok(vec![Changed::Consumer {
            old,
            new: Some(new),
        }])
    }

    fn settle(&mut self, settled: &Settled) -> Result<Vec<Changed>, Refused> {
        let stream = self
            .streams
            .get_mut(&settled.stream)
            .ok_or(Refused::NoStream)?;
        match &settled.consumer {
            None => {
                // The stream may be leaving a server that received one of its consumers after the
                // stream's leader last checked.
                if !stream.consumers_live_in(&settled.peers) {
                    return Err(Refused::Outdated);
                }

                let old = stream.assignment.clone();
                let StreamAssignment {
                    group, revision, ..
                } = &mut stream.assignment;
                let is_settled = settled.settle(old.created_ns, group, revision);
                let new = stream.assignment.clone();
                let changed = Changed::Stream {
                    old: Some(old),
                    new: Some(new),
                };
                if is_settled {
                    Ok(vec![changed])
                } else {
                    Err(Refused::NoStream)
                }
            }

            Some(name) => {
                let consumer = stream.consumers.get_mut(name).ok_or(Refused::NoConsumer)?;
                let old = consumer.clone();
                let ConsumerAssignment {
                    group, revision, ..
                } = &mut *consumer;
                let is_settled = settled.settle(old.created_ns, group, revision);
                let changed = Changed::Consumer {
                    old: Some(old),
                    new: Some(consumer.clone()),
                };
                if is_settled {
                    Ok(vec![changed])
                } else {
                    Err(Refused::NoConsumer)
                }
            }
        }
    }

    fn remove_consumer(&mut self, identity: &Identity) -> Result<Vec<Changed>, Refused> {
        let stream = self
            .streams
            .get_mut(&identity.key.stream)
            .ok_or(Refused::NoConsumer)?;
        let known = stream.consumers.get(&identity.key.name);
        if known.is_none_or(|known| known.created_ns != identity.created_ns) {
            return Err(Refused::NoConsumer);
        }
        let old = stream.consumers.remove(&identity.key.name);
        Ok(vec![Changed::Consumer { old, new: None }])
    }

    /// Replaces the state with that of a snapshot. Returns the differences, removals first.
    pub fn replace(&mut self, new: Self) -> Vec<Changed> {
        let old = std::mem::replace(self, new);
        let mut removed = Vec::new();
        let mut changed = Vec::new();

        for (name, before) in &old.streams {
            let after = self.streams.get(name);
            for (consumer, assignment) in &before.consumers {
                if after.is_none_or(|after| !after.consumers.contains_key(consumer)) {
                    removed.push(Changed::Consumer {
                        old: Some(assignment.clone()),
                        new: None,
                    });
                }
            }
            if after.is_none() {
                removed.push(Changed::Stream {
                    old: Some(before.assignment.clone()),
                    new: None,
                });
            }
        }

        for (name, after) in &self.streams {
            let before = old.streams.get(name);
            let old_assignment = before.map(|before| before.assignment.clone());
            if old_assignment.as_ref() != Some(&after.assignment) {
                changed.push(Changed::Stream {
                    old: old_assignment,
                    new: Some(after.assignment.clone()),
                });
            }
            for (consumer, assignment) in &after.consumers {
                let known = before.and_then(|before| before.consumers.get(consumer));
                if known != Some(assignment) {
                    changed.push(Changed::Consumer {
                        old: known.cloned(),
                        new: Some(assignment.clone()),
                    });
                }
            }
        }

        removed.extend(changed);
        removed
    }
}

#[cfg(test)]
mod tests;
