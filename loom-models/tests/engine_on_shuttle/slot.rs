//! Models of `Slot` (`engine/src/slot.rs`), which allows one *monitor* task per stream or consumer.
//! A new monitor waits until the old one has exited, and then runs.

use crate::bodies::slot::enable_bug;

interlock_models::model! {
    /// Does the successor of each stopped monitor run, with no other monitor running at the same
    /// time?
    mod hand_off_one_remap = Model {
        property: "one monitor at a time, each generation runs, and each stop ends",
        search: Search::Bounded { preemptions: 3 },
        twins: &[
            Twin { bug: "M-02", symptom: "unmonitored", found_within: 1 },
            Twin { bug: "M-11", symptom: "deadlock", found_within: 1 },
            Twin { bug: "M-15", symptom: "deadlock", found_within: 0 },
        ],
        pinned: Some(480),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::one_remap();
    }
}

interlock_models::model! {
    /// With two changes in a row, does the successor of each stopped monitor run, with no other
    /// monitor running at the same time?
    mod hand_off_two_remaps = Model {
        property: "one monitor at a time, each generation runs, and each stop ends",
        search: Search::Bounded { preemptions: 3 },
        twins: &[
            Twin { bug: "M-02", symptom: "unmonitored", found_within: 1 },
            Twin { bug: "M-11", symptom: "deadlock", found_within: 1 },
            Twin { bug: "M-15", symptom: "deadlock", found_within: 0 },
        ],
        pinned: Some(1_263),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::two_remaps();
    }
}

interlock_models::model! {
    /// With five changes in a row, searched by delays, does the successor of each stopped monitor
    /// run, with no other monitor running at the same time?
    mod hand_off_five_remaps = Model {
        property: "one monitor at a time, each generation runs, and each stop ends",
        search: Search::Delays { delays: 3 },
        full: Some(Search::Delays { delays: 4 }),
        twins: &[
            Twin { bug: "M-02", symptom: "unmonitored", found_within: 1 },
            Twin { bug: "M-11", symptom: "deadlock", found_within: 0 },
            Twin { bug: "M-15", symptom: "deadlock", found_within: 0 },
        ],
        pinned: Some(7_292),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::remaps(5);
    }
}

interlock_models::model! {
    /// Is it safe to start a monitor while another one is being stopped?
    mod start_races_stop = Model {
        property: "who stops sees the slot empty, waits for no later generation, and that one is not stopped with it",
        search: Search::Bounded { preemptions: 3 },
        twins: &[Twin { bug: "M-13", symptom: "deadlock", found_within: 1 }],
        pinned: Some(32_021),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::start_races_stop();
    }
}

interlock_models::model! {
    /// Does a monitor exit if it is started while its entity is being closed?
    mod start_races_close = Model {
        property: "whoever starts on a closed entity finds a cancelled token",
        search: Search::Bounded { preemptions: 3 },
        twins: &[
            Twin { bug: "M-12", symptom: "deadlock", found_within: 1 },
        ],
        pinned: Some(49),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::start_races_close();
    }
}

interlock_models::model! {
    /// Does the monitor that a remap starts exit if the entity is deleted concurrently?
    mod deletion_meets_remap = Model {
        property: "both monitors end, whoever comes first, and nobody is left",
        search: Search::Bounded { preemptions: 3 },
        twins: &[
            Twin { bug: "M-02", symptom: "unmonitored", found_within: 2 },
            Twin { bug: "M-12", symptom: "deadlock", found_within: 1 },
        ],
        pinned: Some(10_837),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::deletion_meets_remap();
    }
}
