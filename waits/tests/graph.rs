//! Tests the parts of the wait-for graph that the random programs of `lockgraph` do not reach.

use interlock_waits::internal::Event::{Acquire, Convert, End, Give, Release, Request, SpawnIn};
use interlock_waits::internal::Mode::{Permit, Read, Upgradable, Upgrade, Write};
use interlock_waits::internal::Target::{Join, Lock, Outside, Scope};
use interlock_waits::internal::{
    ActorStatus, Ending, Event, OPERATIONS, Operation, Signal, Target, WaitGraph,
};

type Step = (char, Event<char, u8, ()>);

const NONE: [&str; 0] = [];

fn graph(steps: &[Step]) -> WaitGraph<char, u8, ()> {
    let mut graph = WaitGraph::default();
    for (actor, event) in steps {
        graph.apply(*actor, *event);
    }
    graph
}

/// Returns the actors of each deadlock.
fn deadlocks(steps: &[Step]) -> Vec<String> {
    let cycles = graph(steps).deadlocks(|_, _| true);
    cycles
        .iter()
        .map(|cycle| cycle.iter().map(|edge| edge.wait.waiter).collect())
        .collect()
}

/// Checks that the steps end in this deadlock, and that one more takes it away.
#[track_caller]
fn check(steps: &[Step], cycle: &str, cure: Step) {
    assert_eq!(deadlocks(steps), [cycle]);
    assert_eq!(deadlocks(&[steps, &[cure]].concat()), NONE);
}

const JOIN_UNDER_GUARD: [Step; 3] = [
    ('a', Acquire(1, Write, ())),
    ('a', Request(Join('b'), ())),
    ('b', Request(Lock(1, Read), ())),
];

#[test]
fn one_wait_that_can_end_frees_its_actor() {
    check(&JOIN_UNDER_GUARD, "ab", ('b', Request(Outside, ())));
}

#[test]
fn a_downgrade_admits_readers() {
    check(&JOIN_UNDER_GUARD, "ab", ('a', Convert(1, Read)));
}

#[test]
fn a_guard_may_be_dropped_by_another_actor() {
    check(&JOIN_UNDER_GUARD, "ab", ('c', Release(1)));
}

#[test]
fn a_doubted_edge_closes_no_cycle() {
    assert!(
        graph(&JOIN_UNDER_GUARD)
            .deadlocks(|edge, _| edge.blocker != 'a')
            .is_empty()
    );
}

#[test]
fn an_upgrade_waits_only_for_readers() {
    check(
        &[
            ('a', Acquire(1, Upgradable, ())),
            ('a', Acquire(1, Read, ())),
            ('a', Request(Lock(1, Upgrade), ())),
        ],
        "a",
        ('a', Release(1)),
    );
}

#[test]
fn a_read_queues_behind_an_upgrade() {
    check(
        &[
            ('a', Acquire(1, Upgradable, ())),
            ('b', Acquire(1, Read, ())),
            ('a', Request(Lock(1, Upgrade), ())),
            ('b', Request(Lock(1, Read), ())),
        ],
        "ab",
        ('b', Release(1)),
    );
}

#[test]
fn one_stuck_thread_holds_up_its_scope() {
    check(
        &[
            ('b', SpawnIn(9)),
            ('c', SpawnIn(9)),
            ('a', Acquire(1, Write, ())),
            ('a', Request(Scope(9), ())),
            ('c', Request(Lock(1, Write), ())),
        ],
        "ac",
        ('c', End(Ending::Panicked)),
    );
}

#[test]
fn permits_close_no_cycle() {
    assert_eq!(
        deadlocks(&[
            ('a', Acquire(1, Permit, ())),
            ('a', Request(Lock(1, Permit), ()))
        ]),
        NONE
    );
}

#[test]
fn the_peers_of_a_full_queue_are_its_readers() {
    let graph = graph(&[
        ('r', Give(1, Signal::Capacity, ())),
        ('s', Give(1, Signal::Message, ())),
        ('t', Give(2, Signal::Capacity, ())),
        ('r', End(Ending::Failed)),
        ('a', Request(Target::Signal(1, Signal::Capacity), ())),
    ]);
    let peers = graph.peers(&graph.waits_of('a')[0]);
    let peers = Vec::from_iter(peers.iter().map(|peer| (peer.actor, peer.status)));
    assert_eq!(peers, [('r', ActorStatus::Ended(Ending::Failed))]);
}

#[test]
fn no_method_has_two_rows() {
    for row in OPERATIONS {
        assert_eq!(
            Operation::find(row.library, row.owner, row.method),
            Some(row)
        );
    }
}
