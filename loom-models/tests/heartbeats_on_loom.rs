//! A loom model of the scan for timed-out heartbeats. One thread iterates over the heartbeat table
//! while another updates it.

mod bodies;

use bodies::slot::enable_bug;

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
        bodies::heartbeats::one_sweep();
    }
}
