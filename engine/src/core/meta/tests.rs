//! Tests the changes that the meta layer's state machine applies and rejects, and its snapshots.

use super::{Assignments, Changed, Identity, MetaChange, Refused, Settled, decode, encode};
use crate::core::assignment::{ConsumerAssignment, RaftGroup, RequestOrigin, StreamAssignment};
use crate::core::config::{ConsumerConfig, Retention, StreamConfig};
use crate::core::names::{GroupName, ServerId};

fn stream(name: &str, created_ns: u64) -> StreamAssignment {
    let group = RaftGroup::fresh(GroupName::new(format!("S-{name}")), vec![ServerId(1)]);
    let config = StreamConfig {
        name: name.to_owned(),
        ..StreamConfig::default()
    };
    StreamAssignment {
        config,
        created_ns,
        group,
        asker: RequestOrigin::default(),
        revision: 0,
    }
}

fn consumer(stream: &str, name: &str, created_ns: u64, group: &str) -> ConsumerAssignment {
    let group = RaftGroup::fresh(GroupName::new(group), vec![ServerId(1)]);
    let config = ConsumerConfig {
        name: name.to_owned(),
        ..ConsumerConfig::default()
    };
    ConsumerAssignment {
        stream: stream.to_owned(),
        config,
        created_ns,
        group,
        asker: RequestOrigin::default(),
        revision: 0,
    }
}

fn with_consumer() -> Assignments {
    let mut assignments = Assignments::default();
    assignments
        .apply(MetaChange::AssignStream(stream("T", 1)))
        .expect("nothing is there");
    assignments
        .apply(MetaChange::AssignConsumer(consumer("T", "C", 2, "g1")))
        .expect("T is there");
    assignments
}

fn first_revision() -> ConsumerAssignment {
    ConsumerAssignment {
        revision: 1,
        ..consumer("T", "C", 2, "g1")
    }
}

#[test]
fn of_two_changes_of_one_revision_the_first_counts() {
    let mut assignments = with_consumer();
    let update = |max_msgs| {
        let mut changed = stream("T", 1);
        changed.config.max_msgs = Some(max_msgs);
        MetaChange::UpdateStream(changed)
    };
    assert!(assignments.apply(update(1)).is_ok());
    assert_eq!(assignments.apply(update(2)), Err(Refused::Outdated));
    let again = MetaChange::AssignConsumer(consumer("T", "C", 9, "g3"));
    assert_eq!(assignments.apply(again), Err(Refused::Outdated));
}

#[test]
fn what_was_proposed_at_once_does_not_overlap() {
    let mut assignments = with_consumer();
    let mut overlapping = stream("U", 5);
    let subject = vec!["x".to_owned()];
    overlapping.config.subjects.clone_from(&subject);
    assignments
        .apply(MetaChange::AssignStream(overlapping.clone()))
        .expect("nobody takes x");
    let mut second = stream("V", 6);
    second.config.subjects = subject;
    assert_eq!(
        assignments.apply(MetaChange::AssignStream(second)),
        Err(Refused::StreamsOverlap)
    );

    let mut queue = stream("Q", 7);
    queue.config.retention = Retention::WorkQueue;
    assignments
        .apply(MetaChange::AssignStream(queue))
        .expect("nothing is there");
    assignments
        .apply(MetaChange::AssignConsumer(consumer("Q", "C", 8, "g")))
        .expect("it is the first one");
    let refused = assignments.apply(MetaChange::AssignConsumer(consumer("Q", "D", 9, "h")));
    assert_eq!(refused, Err(Refused::ConsumersOverlap));
}

#[test]
fn members_that_were_seen_of_an_earlier_revision_do_not_count() {
    let mut assignments = Assignments::default();
    assignments
        .apply(MetaChange::AssignStream(stream("T", 1)))
        .expect("nothing is there");
    let target = vec![ServerId(2)];
    let aim = |revision| {
        let mut aimed = StreamAssignment {
            revision,
            ..stream("T", 1)
        };
        aimed.group.target = Some(target.clone());
        MetaChange::UpdateStream(aimed)
    };
    let settle = |revision| {
        MetaChange::Settle(Settled {
            stream: "T".to_owned(),
            consumer: None,
            created_ns: 1,
            group: GroupName::new("S-T"),
            peers: target.clone(),
            revision,
        })
    };

    assert!(assignments.apply(aim(0)).is_ok());
    assert!(assignments.apply(aim(1)).is_ok());
    assert_eq!(assignments.apply(settle(1)), Err(Refused::NoStream));
    assert!(assignments.apply(settle(2)).is_ok());
}

#[test]
fn a_stream_does_not_leave_a_server_that_a_consumer_came_to() {
    let mut assignments = with_consumer();
    let mut leaving = StreamAssignment {
        revision: 0,
        ..stream("T", 1)
    };
    leaving.group.peers = vec![ServerId(1), ServerId(2)];
    leaving.group.target = Some(vec![ServerId(2)]);
    assert!(assignments.apply(MetaChange::UpdateStream(leaving)).is_ok());

    let settled = MetaChange::Settle(Settled {
        stream: "T".to_owned(),
        consumer: None,
        created_ns: 1,
        group: GroupName::new("S-T"),
        peers: vec![ServerId(2)],
        revision: 1,
    });
    assert_eq!(assignments.apply(settled.clone()), Err(Refused::Outdated));

    let mut follows = first_revision();
    follows.group.peers = vec![ServerId(2)];
    assert!(
        assignments
            .apply(MetaChange::AssignConsumer(follows))
            .is_ok()
    );
    assert!(assignments.apply(settled).is_ok());
}

#[test]
fn a_delayed_removal_does_not_hit_a_consumer_made_since() {
    let mut assignments = with_consumer();
    let old = Identity::of(&consumer("T", "C", 2, "g1"));
    assignments
        .apply(MetaChange::RemoveConsumer(old.clone()))
        .expect("C is there");
    assignments
        .apply(MetaChange::AssignConsumer(consumer("T", "C", 3, "g2")))
        .expect("T is there");
    assert_eq!(
        assignments.apply(MetaChange::RemoveConsumer(old)),
        Err(Refused::NoConsumer)
    );
}

#[test]
fn a_delayed_change_does_not_bring_a_consumer_back() {
    let mut assignments = with_consumer();
    let removal = Identity::of(&consumer("T", "C", 2, "g1"));
    assignments
        .apply(MetaChange::RemoveConsumer(removal))
        .expect("C is there");
    assert_eq!(
        assignments.apply(MetaChange::AssignConsumer(first_revision())),
        Err(Refused::NoConsumer)
    );
}

#[test]
fn a_remapped_consumer_is_the_same_one() {
    let mut assignments = with_consumer();
    let old = Identity::of(&consumer("T", "C", 2, "g1"));
    let remapped = ConsumerAssignment {
        revision: 1,
        ..consumer("T", "C", 2, "g2")
    };
    assignments
        .apply(MetaChange::AssignConsumer(remapped))
        .expect("T is there");
    let removed = assignments.apply(MetaChange::RemoveConsumer(old));
    let expected = Changed::Consumer {
        old: Some(ConsumerAssignment {
            revision: 2,
            ..consumer("T", "C", 2, "g2")
        }),
        new: None,
    };
    assert_eq!(removed, Ok(vec![expected]));
}

#[test]
fn a_stream_goes_after_its_consumers() {
    let mut assignments = with_consumer();
    let removal = MetaChange::RemoveStream {
        name: "T".to_owned(),
        created_ns: 1,
    };
    let expected = vec![
        Changed::Consumer {
            old: Some(first_revision()),
            new: None,
        },
        Changed::Stream {
            old: Some(stream("T", 1)),
            new: None,
        },
    ];
    assert_eq!(assignments.apply(removal.clone()), Ok(expected));
    assert_eq!(assignments.apply(removal), Err(Refused::NoStream));
}

#[test]
fn a_snapshot_is_the_difference_to_what_was() {
    let mut assignments = with_consumer();
    let mut later = Assignments::default();
    later
        .apply(MetaChange::AssignStream(stream("U", 5)))
        .expect("nothing is there");
    let expected = vec![
        Changed::Consumer {
            old: Some(first_revision()),
            new: None,
        },
        Changed::Stream {
            old: Some(stream("T", 1)),
            new: None,
        },
        Changed::Stream {
            old: None,
            new: Some(stream("U", 5)),
        },
    ];
    assert_eq!(assignments.replace(later.clone()), expected);
    assert_eq!(assignments.replace(later), []);
}

#[test]
fn another_version_is_an_error_and_no_guess() {
    let bytes = encode(&with_consumer());
    assert_eq!(
        decode::<Assignments>("snapshot", &bytes),
        Ok(with_consumer())
    );
    let mut newer = bytes.clone();
    newer[0] = 2;
    assert!(decode::<Assignments>("snapshot", &newer).is_err());
    assert!(decode::<Assignments>("snapshot", &bytes[..bytes.len() - 1]).is_err());
    assert!(decode::<Assignments>("snapshot", &[]).is_err());
}
