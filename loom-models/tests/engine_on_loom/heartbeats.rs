//! Loom models of the heartbeat table. One thread updates the table while another iterates over it
//! or updates it too.

use crate::bodies::slot::enable_bug;

interlock_models::model! {
    /// Does a sweep that races with incoming frames terminate, and remove only the partitions that
    /// it may remove?
    mod loom_sweep_races_frames = Model {
        property: "nobody waits for itself, who was heard of is watched, and who was silent is not",
        search: Search::Loom { preemptions: None },
        twins: &[
            Twin { bug: "M-102", symptom: "deadlock", found_within: 0 },
            Twin { bug: "M-104", symptom: "heard of, and not watched", found_within: 2 },
        ],
        pinned: Some(39),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::heartbeats::one_sweep();
    }
}

interlock_models::model! {
    /// Does the newer time stay when two connections record frames of one partition?
    mod loom_two_refreshers = Model {
        property: "a partition's time only grows, and the partition is new exactly once",
        search: Search::Loom { preemptions: Some(3) },
        twins: &[Twin { bug: "M-130", symptom: "the time went back", found_within: 1 }],
        pinned: Some(345),
        arm: Some(enable_bug),
    };
    fn body() {
        crate::bodies::heartbeats::two_refreshers();
    }
}
