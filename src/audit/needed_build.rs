//! Chooses the features and cfgs with which the lines that a change touches are read.
//!
//! - **The build** gets the features and cfgs that the changed lines are behind, unless one hides
//!   another changed line or reaches a `compile_error!`. Default features and the platform change
//!   only if most changed lines are unread otherwise. A note names the lines that stay unread.

use std::collections::BTreeSet;
use std::path::PathBuf;

use interlock_claims::internal::Build;
use interlock_source::Sources;
use interlock_source::internal::{LineState, Switches, compile_errors, line_states};

/// The number of further builds that are loaded, at most.
const N_TRIES_MAX: usize = 8;

/// Lines of a file, which is given by its absolute path.
pub(super) type Lines = (PathBuf, Vec<u32>);

/// A loaded build.
#[derive(Clone)]
pub(super) struct Candidate {
    pub(super) build: Build,
    pub(super) sources: Sources,
    /// The state of each wanted line, by file.
    pub(super) states: Vec<Vec<LineState>>,
}

/// Widens `build` until it reads as many of `wanted` as one build can, with the switches that
/// `allows` accepts. A switch that hides a wanted line or reaches a `compile_error!` stays off. One
/// that turns something off is only used if more wanted lines are off than read.
pub(super) fn needed_build(
    build: &Build,
    wanted: &[Lines],
    allows: impl Fn(&Switches) -> bool,
    load: impl Fn(&Build) -> anyhow::Result<Sources>,
) -> anyhow::Result<Candidate> {
    let candidate = |build: Build| {
        let sources = load(&build)?;
        let states = wanted
            .iter()
            .map(|(path, lines)| line_states(&sources, path, lines));
        let states = states.collect();
        anyhow::Ok(Candidate {
            build,
            sources,
            states,
        })
    };
    let mut best = candidate(build.clone())?;
    let (mut current, mut tried) = (best.clone(), Vec::new());
    while tried.len() < N_TRIES_MAX {
        let mut wishes = current.wishes().into_iter();
        let Some(wish) = wishes.find(|own| allows(own) && !tried.contains(own)) else {
            break;
        };
        let wider = candidate(current.with(&wish));
        tried.push(wish);
        if let Ok(wider) = wider
            && wider.read().is_superset(&current.read())
            && compile_errors(&wider.sources).is_subset(&compile_errors(&current.sources))
        {
            current = wider;
        }
        // A switch may only uncover the next predicate.
        if current.read().len() > best.read().len() {
            best = current.clone();
        }
    }
    Ok(best)
}

impl Candidate {
    /// Returns the positions of the wanted lines that are read.
    fn read(&self) -> BTreeSet<usize> {
        let states = self.states.iter().flatten().enumerate();
        states
            .filter_map(|(idx, own)| (*own == LineState::Read).then_some(idx))
            .collect()
    }

    /// Returns the switches to try, the most promising first.
    fn wishes(&self) -> Vec<Switches> {
        let wishes = self
            .states
            .iter()
            .flatten()
            .filter_map(|state| match state {
                LineState::Off(_, switches) => switches.clone(),
                _ => None,
            });
        let (removing, adding): (Vec<_>, Vec<_>) = wishes.partition(Switches::removes);
        let together = adding.iter().cloned().reduce(Switches::and);
        let mut wishes = Vec::from_iter(together.into_iter().chain(adding.iter().cloned()));
        if adding.len() + removing.len() > self.read().len() {
            // A feature may exclude a default one.
            let alone = adding.into_iter().map(|own| Switches {
                no_default_features: true,
                ..own
            });
            wishes.extend(alone.chain(removing));
        }
        wishes
    }

    fn with(&self, switches: &Switches) -> Build {
        let is_alone = self.sources.project.packages.len() == 1;
        let features = switches
            .features
            .iter()
            .map(|(package, name)| match is_alone {
                true => name.clone(),
                false => format!("{package}/{name}"),
            });
        let mut build = self.build.clone();
        build.features.extend(features);
        build.cfgs.extend(switches.cfgs.iter().cloned());
        build.no_default_features |= switches.no_default_features;
        build
    }
}
