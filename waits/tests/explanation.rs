//! Tests the account of a hang on graphs without threads.

use interlock_waits::internal::{Describe, Ending, Event, Signal, Target, WaitGraph};

struct Numbers;

impl Describe<u32, char, u32> for Numbers {
    fn actor(&self, actor: u32) -> String {
        format!("task {actor}")
    }

    fn line(&self, site: u32) -> Option<String> {
        Some(format!("line {site}"))
    }

    fn object(&self, object: char, _: u32) -> String {
        format!("`{object}`")
    }
}

fn explain(
    events: impl IntoIterator<Item = (u32, Event<u32, char, u32>)>,
    others: &[u32],
) -> Vec<String> {
    let mut graph = WaitGraph::default();
    for (actor, event) in events {
        graph.apply(actor, event);
    }
    graph.explain(&Numbers, &[0], others)
}

#[test]
fn a_chain_is_followed_to_the_receiver_that_failed() {
    let events = [
        (0, Event::Request(Target::Join(1), 10)),
        (1, Event::Request(Target::Signal('q', Signal::Capacity), 11)),
        (2, Event::Give('q', Signal::Capacity, 12)),
        (2, Event::End(Ending::Failed)),
    ];
    assert_eq!(
        explain(events, &[2]),
        [
            "task 0 waits at line 10 for the end of task 1",
            "task 1 waits at line 11 for room in `q`, which is full",
            "    its only known receiver is task 2, at line 12, which returned an `Err`",
            "    the channel is open, so a receiver is still kept somewhere",
            "task 2 returned an `Err`",
        ]
    );
}

#[test]
fn an_unused_end_is_followed_by_the_other_actors() {
    let events = [
        (
            0,
            Event::Request(Target::Signal('n', Signal::Notification), 10),
        ),
        (1, Event::End(Ending::Panicked)),
    ];
    assert_eq!(
        explain(events, &[1]),
        [
            "task 0 waits at line 10 for a notification of `n`",
            "    nobody was seen to notify it",
            "other threads and tasks:",
            "task 1 panicked",
        ]
    );
}

#[test]
fn a_cycle_through_a_channel_is_named() {
    let events = [
        (0, Event::Give('q', Signal::Message, 9)),
        (0, Event::Request(Target::Join(1), 10)),
        (1, Event::Request(Target::Signal('q', Signal::Message), 11)),
    ];
    assert_eq!(
        explain(events, &[])[3..],
        ["these wait for each other: task 0, task 1"]
    );
}

#[test]
fn actors_that_are_left_out_are_counted() {
    let all = Vec::from_iter(0..1_000);
    let chain = (0..999).map(|actor| (actor, Event::Request(Target::Join(actor + 1), 1)));
    assert_eq!(
        explain(chain, &all)[64..],
        ["and 936 more threads and tasks"]
    );
    assert_eq!(explain([], &all)[6..], ["and 995 more threads and tasks"]);
}
