//! Records the acquisitions that are made under guards. Those with the same sites have one *shape*.
//! Each shape gets one call stack, and in each test a few samples of its objects and actors.

use std::collections::{BTreeMap, HashSet};
use std::hash::BuildHasher;
use std::sync::Mutex;

use crate::actor::{Actor, State, hash};
use crate::site::Site;
use crate::{locked, record, stacks};

const N_SAMPLES_MAX: usize = 16;
const N_SHAPES_MAX: usize = 20_000;
/// The most guards of one nesting. The outermost half of them may be gates, and the rest are the latest.
const N_HELD_MAX: usize = 12;

/// The hashes of the samples that are written, by shape and test.
static SAMPLES: Mutex<BTreeMap<u64, BTreeMap<&str, Vec<u64>>>> = Mutex::new(BTreeMap::new());

/// Records that an actor may wait for a lock while it holds its guards.
pub(crate) fn add(
    known: &mut HashSet<u64, impl BuildHasher>,
    actor: &Actor,
    state: &mut State,
    lock: u32,
    site: &Site,
) {
    let (outer, rest) = state.held.split_at(state.held.len().min(N_HELD_MAX / 2));
    let held = outer
        .iter()
        .chain(&rest[rest.len().saturating_sub(N_HELD_MAX / 2)..]);
    let shape = held.clone().fold(hash(site.id), |shape, hold| {
        hash((shape, hold.site.id << 1 | u32::from(hold.lock == lock)))
    });
    let in_test = hash((shape, actor.test.as_ptr()));
    if known.contains(&in_test) {
        return;
    }
    let start = hash((in_test, lock, actor.id, state.epoch));
    let sample = held
        .clone()
        .fold(start, |sample, hold| hash((sample, hold.lock)));
    if known.contains(&sample) {
        return;
    }

    let mut shapes = locked(&SAMPLES);
    let is_new = !shapes.contains_key(&shape);
    if is_new && shapes.len() == N_SHAPES_MAX {
        record::write_once("cut\tshapes");
        return record::note(&format!(
            "only {N_SHAPES_MAX} different nestings are recorded"
        ));
    }
    let samples = shapes
        .entry(shape)
        .or_default()
        .entry(actor.test)
        .or_default();
    if samples.contains(&sample) {
        known.insert(sample);
        return;
    }
    if samples.len() == N_SAMPLES_MAX {
        known.insert(in_test);
        record::write_once(&format!("cut\t{shape}"));
        return;
    }
    samples.push(sample);
    drop(shapes);

    if state.held.len() > N_HELD_MAX {
        record::write_once(&format!("cut\t{shape}"));
    }
    let held = String::from_iter(held.map(|hold| format!(" {}:{}", hold.site.id, hold.lock)));
    record::write(&format!(
        "nest\t{shape}\t{}\t{}:{}{}\t{}:{lock}{held}",
        actor.test, actor.id, state.epoch, state.clock, site.id
    ));
    state.clock.advance(actor.id, state.epoch);
    if is_new {
        stacks::capture(shape, site.call.at);
    }
}
