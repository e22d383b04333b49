//! Tests that the history checks accept valid histories and find each kind of violation.

use super::{Attempt, Batch, DeliveryEvent, History, LastSeqRead, Purge, Removal, Violation};
use std::collections::BTreeMap;

fn attempt(payload: &str, sent: u64, acknowledged: Option<(u64, u64)>) -> Attempt {
    let (stream, subject) = ("T".to_owned(), "T.s".to_owned());
    Attempt {
        stream,
        subject,
        payload: payload.into(),
        sent,
        acknowledged,
        is_refused: false,
    }
}

fn held(payloads: &[&str]) -> BTreeMap<u64, Vec<u8>> {
    (1..)
        .zip(payloads.iter().map(|payload| payload.as_bytes().to_vec()))
        .collect()
}

fn of(attempts: Vec<Attempt>) -> History {
    History {
        attempts,
        ..History::default()
    }
}

#[test]
fn what_can_have_been_passes() {
    let history = of(vec![
        attempt("a", 0, Some((1, 5))),
        attempt("b", 1, None),
        attempt("c", 6, Some((3, 8))),
        attempt("d", 7, None),
    ]);
    assert_eq!(history.check("T", &held(&["a", "b", "c"])), Ok(()));
}

#[test]
fn a_lost_acknowledged_message_is_found() {
    let lost = attempt("a", 0, Some((1, 5)));
    assert_eq!(
        of(vec![lost.clone()]).check("T", &held(&[])),
        Err(Violation::Lost(Box::new(lost.clone())))
    );
    assert_eq!(
        of(vec![lost.clone()]).check("T", &held(&["b"])),
        Err(Violation::Lost(Box::new(lost)))
    );
}

#[test]
fn a_duplicate_and_a_message_from_nowhere_are_found() {
    let history = of(vec![attempt("a", 0, None)]);
    assert_eq!(
        history.check("T", &held(&["a", "a"])),
        Err(Violation::Duplicate(b"a".to_vec()))
    );
    assert_eq!(
        history.check("T", &held(&["x"])),
        Err(Violation::Unsent(b"x".to_vec()))
    );
    let refused = of(vec![Attempt {
        is_refused: true,
        ..attempt("a", 0, None)
    }]);
    assert_eq!(
        refused.check("T", &held(&["a"])),
        Err(Violation::Unsent(b"a".to_vec()))
    );
}

#[test]
fn what_was_removed_may_be_gone_and_must_be_once_that_is_confirmed() {
    let removal = |is_confirmed| Removal {
        stream: "T".to_owned(),
        seq: 1,
        is_confirmed,
    };
    let mut history = of(vec![attempt("a", 0, Some((1, 5)))]);
    history.removals = vec![removal(false)];
    assert_eq!(history.check("T", &held(&[])), Ok(()));
    assert_eq!(history.check("T", &held(&["a"])), Ok(()));
    history.removals = vec![removal(true)];
    assert_eq!(history.check("T", &held(&[])), Ok(()));
    assert_eq!(
        history.check("T", &held(&["a"])),
        Err(Violation::Undead(removal(true)))
    );
}

#[test]
fn what_a_limit_pushes_out_is_not_lost_and_no_more() {
    let mut history = of(vec![
        attempt("a", 0, Some((1, 5))),
        attempt("b", 0, Some((2, 6))),
    ]);
    history.limits.insert("T".to_owned(), 2);
    let third = |seq: u64| BTreeMap::from([(seq, b"c".to_vec())]);
    history.attempts.push(attempt("c", 7, None));
    assert!(
        matches!(history.check("T", &third(3)), Err(Violation::Lost(lost)) if lost.payload == b"b")
    );
    assert_eq!(history.check("T", &third(4)), Ok(()));
}

#[test]
fn what_was_purged_is_gone_and_nothing_else() {
    let purge = |sent, confirmed| Purge {
        stream: "T".to_owned(),
        sent,
        confirmed,
    };
    let mut history = of(vec![
        attempt("a", 0, Some((1, 5))),
        attempt("b", 20, Some((2, 25))),
    ]);
    let rest = BTreeMap::from([(2, b"b".to_vec())]);
    assert!(matches!(history.check("T", &rest), Err(Violation::Lost(_))));

    history.purges = vec![purge(6, Some(10))];
    assert_eq!(history.check("T", &rest), Ok(()));
    assert!(matches!(
        history.check("T", &held(&["a", "b"])),
        Err(Violation::Undead(_))
    ));
    assert!(
        matches!(history.check("T", &held(&[])), Err(Violation::Lost(lost)) if lost.payload == b"b")
    );

    history.purges = vec![purge(6, None)];
    assert_eq!(history.check("T", &held(&["a", "b"])), Ok(()));
    assert_eq!(history.check("T", &held(&[])), Ok(()));
}

#[test]
fn of_a_subject_its_last_messages_are_there() {
    let mut history = of(vec![
        attempt("a", 0, Some((1, 5))),
        attempt("b", 6, Some((2, 8))),
    ]);
    history.limits_of_subjects.insert("T".to_owned(), 1);
    assert_eq!(
        history.check("T", &BTreeMap::from([(2, b"b".to_vec())])),
        Ok(())
    );
    assert!(
        matches!(history.check("T", &held(&["a"])), Err(Violation::Lost(lost)) if lost.payload == b"b")
    );
    assert!(matches!(
        history.check("T", &held(&["a", "b"])),
        Err(Violation::Broken(_))
    ));
}

#[test]
fn a_batch_is_whole_or_not_there() {
    let batch = Batch {
        stream: "T".to_owned(),
        payloads: vec![b"a".to_vec(), b"b".to_vec()],
    };
    let attempts = ["a", "b", "x"].map(|payload| attempt(payload, 0, None));
    let history = History {
        batches: vec![batch.clone()],
        ..of(attempts.to_vec())
    };
    for whole in [vec![], vec!["x"], vec!["a", "b", "x"]] {
        assert_eq!(history.check("T", &held(&whole)), Ok(()));
    }
    for torn in [vec!["a"], vec!["b", "a"], vec!["a", "x", "b"]] {
        assert_eq!(
            history.check("T", &held(&torn)),
            Err(Violation::Torn(batch.clone()))
        );
    }
}

#[test]
fn order_in_real_time_is_checked() {
    let (first, second) = (attempt("a", 0, Some((2, 5))), attempt("b", 6, Some((1, 9))));
    let history = of(vec![first.clone(), second.clone()]);
    assert_eq!(
        history.check("T", &held(&["b", "a"])),
        Err(Violation::Order(Box::new(first), Box::new(second)))
    );
    // Concurrent messages may be stored in either order.
    let history = of(vec![
        attempt("a", 0, Some((2, 7))),
        attempt("b", 6, Some((1, 9))),
    ]);
    assert_eq!(history.check("T", &held(&["b", "a"])), Ok(()));
}

#[test]
fn a_stale_read_is_found() {
    let mut history = of(vec![attempt("a", 0, Some((1, 5)))]);
    let read = |sent| LastSeqRead {
        stream: "T".to_owned(),
        sent,
        answered: 9,
        last_seq: 0,
    };
    history.reads = vec![read(5)];
    assert_eq!(history.check("T", &held(&["a"])), Ok(()));
    history.reads = vec![read(6)];
    assert_eq!(
        history.check("T", &held(&["a"])),
        Err(Violation::StaleRead(Box::new(read(6)), 1))
    );
}

#[test]
fn a_confirmed_message_is_not_delivered_again() {
    let delivery = |asked, confirmed| DeliveryEvent {
        seq: 1,
        asked,
        is_acknowledged: true,
        confirmed,
    };
    let of = |deliveries| History {
        deliveries,
        ..History::default()
    };
    assert_eq!(
        of(vec![delivery(0, None), delivery(3, Some(5))]).check_deliveries(),
        Ok(())
    );
    let again = of(vec![delivery(0, Some(2)), delivery(3, None)]);
    assert_eq!(
        again.check_deliveries(),
        Err(Violation::Redelivered(delivery(3, None)))
    );
}
