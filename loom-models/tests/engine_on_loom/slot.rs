//! Models of `Slot` (`engine/src/slot.rs`) on loom. They run the same programs as on shuttle, and
//! also try every value that the memory model lets a thread read.

use crate::bodies::slot::enable_bug;

interlock_models::model! {
    /// Does the successor of a stopped monitor run, with no other monitor running at the same time?
    mod loom_hand_off_one_remap = Model {
        property: "one monitor at a time, each generation runs, and each stop ends",
        search: Search::Loom { preemptions: None },
        twins: &[
            Twin { bug: "M-02", symptom: "unmonitored", found_within: 1 },
            Twin { bug: "M-15", symptom: "deadlock", found_within: 1 },
        ],
        pinned: Some(16_848),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::one_remap();
    }
}

interlock_models::model! {
    /// With two changes in a row, does the successor of a stopped monitor run, with no other
    /// monitor running at the same time?
    mod loom_hand_off_two_remaps = Model {
        property: "one monitor at a time, each generation runs, and each stop ends",
        search: Search::Loom { preemptions: Some(3) },
        twins: &[Twin { bug: "M-02", symptom: "unmonitored", found_within: 1 }],
        pinned: Some(885),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::two_remaps();
    }
}

interlock_models::model! {
    /// Does a monitor exit if it is started while its entity is being closed?
    mod loom_start_races_close = Model {
        property: "whoever starts on a closed entity finds a cancelled token",
        search: Search::Loom { preemptions: None },
        twins: &[Twin { bug: "M-12", symptom: "deadlock", found_within: 1 }],
        pinned: Some(21),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::start_races_close();
    }
}

interlock_models::model! {
    /// Is it safe to start a monitor while another one is being stopped?
    mod loom_start_races_stop = Model {
        property: "who stops sees the slot empty, waits for no later generation, and that one is not stopped with it",
        search: Search::Loom { preemptions: Some(2) },
        twins: &[Twin { bug: "M-13", symptom: "deadlock", found_within: 1 }],
        pinned: Some(2_107),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::slot::start_races_stop();
    }
}
