//! The account of a hang without a lock cycle: for each wait, who could have ended it, and what became
//! of them.
//!
//! No runtime sees the move of a channel's end. So the account says who has *used* the other end, and
//! never that nobody else has it.

use std::collections::{BTreeMap, BTreeSet};

use super::cycles::disjoint_cycles;
use super::event::{Ending, Mode, Signal, Target};
use super::graph::{ActorStatus, Peer, Wait, WaitGraph};

/// The most actors in one account.
const N_ACTORS_MAX: usize = 64;
/// The most waits of one actor, peers of one wait, and unrelated actors in the same state.
const N_ALIKE_MAX: usize = 4;

/// The names and details that only a runtime knows.
pub trait Describe<A, O, S> {
    /// Returns the name of an actor, such as "task 3 (spawned at src/lib.rs:7:5)".
    fn actor(&self, actor: A) -> String;

    /// Returns the line of a site, or `None` if the user's code has none.
    fn line(&self, site: S) -> Option<String>;

    /// Returns the name of an object that is used at a site, such as "`Pair::a`" or "the channel made
    /// at src/lib.rs:3:20".
    fn object(&self, object: O, site: S) -> String;

    /// Returns the thing that a wait for [`Target::Outside`] is for.
    fn outside(&self, _site: S) -> String {
        "a timer, I/O or another library".to_owned()
    }

    /// Returns the time for which a wait or guard has lasted, if time is real.
    fn age(&self, _site: S) -> Option<String> {
        None
    }

    /// Returns the line that spawned an actor. Actors from different lines never count as alike.
    fn spawn_line(&self, _actor: A) -> Option<String> {
        None
    }

    /// Returns further facts about a wait, such as its callers or the number of live senders.
    fn wait_details(&self, _wait: &Wait<A, O, S>) -> Vec<String> {
        Vec::new()
    }

    /// Returns further facts about an actor, such as its error, its panic or its last failed call.
    fn actor_details(&self, _actor: A) -> Vec<String> {
        Vec::new()
    }
}

impl<A: Copy + Ord, O: Copy + Ord, S: Copy> WaitGraph<A, O, S> {
    /// Returns the lines of the account: one for each actor, with its facts indented below.
    ///
    /// The account begins with the `hung` actors, and follows their waits from peer to peer. Then come
    /// the `others`, in the given order. Those should include the actors that have ended, since one
    /// that failed before its first use of a channel is nobody's peer.
    pub fn explain(&self, names: &impl Describe<A, O, S>, hung: &[A], others: &[A]) -> Vec<String> {
        let chain = self.reachable_from(hung);
        let mut lines = Vec::new();
        for actor in chain.iter().take(N_ACTORS_MAX) {
            lines.extend(self.paragraph(names, *actor));
        }
        let mut n_shown = chain.len().min(N_ACTORS_MAX);
        lines.extend(self.mutual_waits(names, &chain[..n_shown]));

        let mut seen = BTreeSet::from_iter(chain.iter().copied());
        let guards = self.holds().filter(|(_, hold)| hold.mode != Mode::Permit);
        let holders = BTreeSet::from_iter(guards.map(|(_, hold)| hold.holder));
        let mut n_alike = BTreeMap::new();
        for actor in others {
            if !seen.insert(*actor) || n_shown == N_ACTORS_MAX {
                continue;
            }
            let n_alike = n_alike.entry(self.likeness(names, *actor)).or_insert(0);
            *n_alike += 1;
            // The holder of a lock is always of interest, but a server has thousands with a permit.
            if *n_alike > N_ALIKE_MAX && !holders.contains(actor) {
                continue;
            }
            if n_shown > 0 && n_shown == chain.len() {
                lines.push("other threads and tasks:".to_owned());
            }
            lines.extend(self.paragraph(names, *actor));
            n_shown += 1;
        }
        if seen.len() > n_shown {
            let n_more = seen.len() - n_shown;
            lines.push(format!("and {n_more} more threads and tasks"));
        }
        lines
    }

    /// Returns the facts that actors share if they are alike.
    fn likeness(&self, names: &impl Describe<A, O, S>, actor: A) -> Vec<String> {
        let mut facts = vec![fate(self.status(actor)).to_owned()];
        facts.extend(names.spawn_line(actor));
        for wait in self.waits_of(actor) {
            facts.extend(names.line(wait.site));
        }
        facts
    }

    /// Returns the roots, each followed by its peers and theirs. Beyond the actors that an account can
    /// show, no peer is looked up.
    fn reachable_from(&self, roots: &[A]) -> Vec<A> {
        let mut order = Vec::new();
        let mut seen = BTreeSet::new();
        let mut stack = Vec::from_iter(roots.iter().rev().copied());
        while let Some(actor) = stack.pop() {
            if !seen.insert(actor) {
                continue;
            }
            order.push(actor);
            if order.len() <= N_ACTORS_MAX {
                stack.extend(self.shown_peers(actor).into_iter().rev());
            }
        }
        order
    }

    /// Returns the other actors that the paragraph of an actor names.
    fn shown_peers(&self, actor: A) -> Vec<A> {
        let mut actors = Vec::new();
        for wait in self.waits_of(actor).iter().take(N_ALIKE_MAX) {
            let peers = self.ranked_peers(wait);
            actors.extend(peers.iter().take(N_ALIKE_MAX).map(|peer| peer.actor));
        }
        actors.retain(|peer| *peer != actor);
        actors
    }

    /// Returns the peers of a wait, with the likeliest causes first.
    pub fn ranked_peers(&self, wait: &Wait<A, O, S>) -> Vec<Peer<A, S>> {
        let mut peers = self.peers(wait);
        peers.sort_by_key(|peer| match peer.status {
            ActorStatus::Ended(Ending::Failed | Ending::Panicked) => 0,
            ActorStatus::Waiting | ActorStatus::Running => 1,
            ActorStatus::Ended(Ending::Cancelled) => 2,
            ActorStatus::Ended(Ending::Returned) => 3,
        });
        peers
    }

    fn mutual_waits(&self, names: &impl Describe<A, O, S>, shown: &[A]) -> Vec<String> {
        let cycles = disjoint_cycles(shown.iter().copied(), |actor| {
            let mut peers = self.shown_peers(actor);
            peers.retain(|peer| shown.contains(peer));
            peers
        });
        let mut lines = Vec::new();
        for cycle in cycles {
            let actors = Vec::from_iter(cycle.into_iter().map(|actor| names.actor(actor)));
            lines.push(format!("these wait for each other: {}", actors.join(", ")));
        }
        lines
    }

    fn paragraph(&self, names: &impl Describe<A, O, S>, actor: A) -> Vec<String> {
        let name = names.actor(actor);
        let mut lines = vec![format!("{name} {}", self.state(names, actor))];

        let waits = self.waits_of(actor);
        for (idx, wait) in waits.iter().take(N_ALIKE_MAX).enumerate() {
            if idx > 0 {
                lines.push(format!("  it also {}", waiting(names, wait)));
            }
            let mut facts = names.wait_details(wait);
            facts.extend(self.peer_facts(names, wait));
            lines.extend(facts.iter().map(|fact| format!("    {fact}")));
        }
        if waits.len() > N_ALIKE_MAX {
            lines.push(format!("  it has {} more waits", waits.len() - N_ALIKE_MAX));
        }

        for (lock, hold) in self.holds().filter(|(_, hold)| hold.holder == actor) {
            let lock = guarded(names.object(lock, hold.site), hold.mode);
            let taken = prefixed(", taken at ", names.line(hold.site));
            let line = format!("  it holds {lock}{taken}{}", age(names, hold.site));
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
        let details = names.actor_details(actor);
        lines.extend(details.iter().map(|detail| format!("  {detail}")));
        lines
    }

    fn state(&self, names: &impl Describe<A, O, S>, actor: A) -> String {
        match self.waits_of(actor).first() {
            Some(wait) => waiting(names, wait),
            None => fate(self.status(actor)).to_owned(),
        }
    }

    /// Says who could have ended a wait, and what became of them.
    fn peer_facts(&self, names: &impl Describe<A, O, S>, wait: &Wait<A, O, S>) -> Vec<String> {
        let (role, if_unused) = match wait.target {
            Target::Signal(_, Signal::Message) => ("sender", "nobody was seen to send on it"),
            Target::Signal(_, Signal::Capacity) => {
                ("receiver", "nobody was seen to receive from it")
            }
            Target::Signal(_, Signal::Notification) => ("notifier", "nobody was seen to notify it"),
            Target::Signal(_, Signal::Permit) | Target::Lock(_, Mode::Permit) => (
                "source of permits",
                "no thread or task is known to hold a permit",
            ),
            Target::Lock(..) => ("blocker", "no thread or task is known to hold it"),
            Target::Scope(_) => ("thread", "none of them is known to run"),
            // The wait itself names the only peer, if there is one.
            Target::Join(_) | Target::Thread(_) | Target::Outside => return Vec::new(),
        };
        let peers = self.ranked_peers(wait);
        let which = if peers.len() == 1 {
            "its only known"
        } else {
            "one"
        };

        let mut facts = Vec::new();
        if peers.is_empty() {
            facts.push(if_unused.to_owned());
        }
        for peer in peers.iter().take(N_ALIKE_MAX) {
            let at = prefixed(", at ", peer.site.and_then(|site| names.line(site)));
            let who = if peer.actor == wait.waiter {
                format!("the waiter itself{at}")
            } else {
                let name = names.actor(peer.actor);
                format!("{name}{at}, which {}", fate(peer.status))
            };
            facts.push(format!("{which} {role} is {who}"));
        }
        if peers.len() > N_ALIKE_MAX {
            facts.push(format!("and {} more", peers.len() - N_ALIKE_MAX));
        }

        // The drop of the last sender or receiver would have ended the wait.
        let is_channel = matches!(
            wait.target,
            Target::Signal(_, Signal::Message | Signal::Capacity)
        );
        let is_abandoned = peers
            .iter()
            .all(|peer| peer.actor == wait.waiter || matches!(peer.status, ActorStatus::Ended(_)));
        if is_channel && is_abandoned {
            facts.push(format!(
                "the channel is open, so a {role} is still kept somewhere"
            ));
        }
        facts
    }
}

impl Ending {
    /// Returns the words that follow the name of an actor that ended in this way.
    #[must_use]
    pub fn predicate(self) -> &'static str {
        match self {
            Ending::Returned => "has ended",
            Ending::Failed => "returned an `Err`",
            Ending::Panicked => "panicked",
            Ending::Cancelled => "was cancelled",
        }
    }
}

fn fate(status: ActorStatus) -> &'static str {
    match status {
        ActorStatus::Running => "is in no recorded wait",
        ActorStatus::Waiting => "waits too",
        ActorStatus::Ended(ending) => ending.predicate(),
    }
}

fn waiting<A: Copy, O: Copy, S: Copy>(
    names: &impl Describe<A, O, S>,
    wait: &Wait<A, O, S>,
) -> String {
    let target = match wait.target {
        Target::Lock(lock, mode) => guarded(names.object(lock, wait.site), mode),
        Target::Join(actor) => format!("the end of {}", names.actor(actor)),
        Target::Scope(_) => "the threads of a scope".to_owned(),
        Target::Thread(actor) => format!("its only thread, which {} blocks", names.actor(actor)),
        Target::Outside => names.outside(wait.site),
        Target::Signal(object, signal) => {
            let object = names.object(object, wait.site);
            match signal {
                Signal::Message => format!("a message from {object}"),
                Signal::Capacity => format!("room in {object}, which is full"),
                Signal::Notification => format!("a notification of {object}"),
                Signal::Permit => guarded(object, Mode::Permit),
            }
        }
    };
    let at = prefixed(" at ", names.line(wait.site));
    format!("waits{at} for {target}{}", age(names, wait.site))
}

fn age<A, O, S>(names: &impl Describe<A, O, S>, site: S) -> String {
    names
        .age(site)
        .map_or_else(String::new, |age| format!(" ({age} so far)"))
}

fn guarded(lock: String, mode: Mode) -> String {
    if mode == Mode::Permit {
        format!("a permit of {lock}")
    } else {
        lock
    }
}

fn prefixed(prefix: &str, line: Option<String>) -> String {
    line.map_or_else(String::new, |line| format!("{prefix}{line}"))
}
