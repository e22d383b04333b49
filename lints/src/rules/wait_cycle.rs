//! `wait-cycle`: tasks or threads wait for each other through channels and joins.

use crate::findings::finding::{Finding, place_of};
use crate::queries::wait_graph::{Edge, cycles};
use crate::queries::waits::Waits;
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A cycle of up to four waits: for room in a bounded channel, for the reply to a request, or
    /// for the end of a task. Examples are a loop that sends to its own channel, actors that send
    /// to each other, and a join before the task's channel is drained.
    ///
    /// ## Why it matters
    /// Once the channels are full, every party waits for the next one, at 0 % CPU.
    ///
    /// ## Fires
    /// ```rust,fires
    /// async fn crawl() {
    ///     let (found, mut pages) = tokio::sync::mpsc::channel::<u32>(8);
    ///     while let Some(page) = pages.recv().await {
    ///                                //^^^^^^ the channel is only read here
    ///         if page == 0 { break; }
    ///         for link in 0..page { found.send(link).await.unwrap(); }
    ///                                   //^^^^^^^^^^ waits for room in `found`
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// async fn crawl() {
    ///     let (found, mut pages) = tokio::sync::mpsc::channel::<u32>(8);
    ///     while let Some(page) = pages.recv().await {
    ///         if page == 0 { break; }
    ///         for link in 0..page { found.try_send(link).unwrap(); }
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// Channels that one call creates, or one field stores, count as one. A channel with several
    /// senders is taken to fill up. A wait with a timeout or behind a trait call is not seen.
    pub(crate) static LINT = {
        id: "wait-cycle",
        level: Level::Allow,
        summary: "tasks wait for each other through channels or joins",
        subject: Subject::Calls,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let waits = Waits::of(&trees);
    findings.extend(
        cycles(&waits)
            .iter()
            .filter_map(|cycle| finding(&waits, cycle)),
    );
}

fn finding<'t>(waits: &Waits<'t>, cycle: &[Edge<'t>]) -> Option<Finding> {
    let last = &waits.all[cycle.last()?.to.wait];
    let object = last.object(waits.trees);
    let message = match cycle.len() {
        1 => format!("this waits for {object}, which only its own thread or task can bring about"),
        n => format!("this waits for {object}, in a cycle of {n} waits that block each other"),
    };
    let certainty = Certainty::Assumed("all of these waits happen at the same time".to_owned());

    let mut finding = Finding::new(&LINT, certainty, place_of(last.node), message);
    finding.subject = last.subject(waits.trees);
    for edge in cycle {
        let wait = &waits.all[edge.to.wait];
        finding = finding
            .because(place_of(edge.party), edge.role)
            .through(&waits.chain(edge.to))
            .because(
                place_of(wait.node),
                format!("waits for {}", wait.object(waits.trees)),
            );
    }
    Some(finding.with_help("break the cycle: use `try_send` or an unbounded channel, keep receiving during the wait, or wait in another task"))
}
