//! Checks of a simulated cluster's invariants (`engine/tests/tables/invariants.tsv`).

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use super::history::{Contents, Violation};
use super::world::World;
use crate::core::assignment::{RaftGroup, StreamAssignment};
use crate::core::health::Options;
use crate::core::names::{ConsumerKey, GroupName, ServerId};
use crate::core::write_error::{ErrorClass, WriteError};
use crate::engine::{AssetKey, Engine};
use crate::events::Event;
use crate::folder::Reason;
use crate::member::Member;
use crate::raft::{Node, Status};
use crate::stream::Stream;

fn broken<T>(what: String) -> Result<T, Violation> {
    Err(Violation::Broken(what))
}

/// Returns the health problems of all servers.
pub(super) fn unhealthy(world: &World) -> Vec<String> {
    let problems = |id: ServerId| {
        let report = world
            .server(id)
            .map(|server| server.health(&Options::default()));
        let failed = report.filter(|found| found.http_status != 200);
        let problems = failed.map(|found| found.problems).unwrap_or_default();
        problems.into_iter().map(move |problem| {
            format!(
                "{id}: {} {} {}",
                problem.stream.unwrap_or_default(),
                problem.consumer.unwrap_or_default(),
                problem.error
            )
        })
    };
    world.ids().iter().flat_map(|id| problems(*id)).collect()
}

/// Returns a stream's contents, after checking that they are the same on all its servers (I-S12).
pub(super) fn agreed_contents(world: &World, name: &str) -> Result<Contents, Violation> {
    let mut agreed: Option<(ServerId, Contents, (u64, u32))> = None;
    for id in world.running() {
        let Some(stream) = world.stream(id, name) else {
            continue;
        };

        let mut contents = Contents::new();
        let mut from = 0;
        loop {
            match stream.store().next(from, None) {
                Ok(Some(stored)) => {
                    from = stored.seq + 1;
                    contents.insert(stored.seq, stored.payload.to_vec());
                }
                Ok(None) => break,
                Err(error) => return broken(format!("{id} cannot read {name}: {error}")),
            }
        }

        let digest = stream.digest();
        match &agreed {
            None => agreed = Some((id, contents, digest)),
            Some((other, first, of_other)) => {
                if *first != contents {
                    let differing = first
                        .iter()
                        .find(|(seq, payload)| contents.get(seq) != Some(payload));
                    let more = contents.keys().find(|seq| !first.contains_key(seq));
                    return broken(format!(
                        "{name} differs on {other} and {id}: {differing:?}, {more:?}"
                    ));
                }
                if of_other.0 == digest.0 && of_other.1 != digest.1 {
                    return broken(format!(
                        "the state of {name} differs on {other} and {id} at index {}",
                        digest.0
                    ));
                }
            }
        }
    }

    match agreed {
        Some((_, contents, _)) => Ok(contents),
        None => broken(format!("{name} runs nowhere")),
    }
}

/// Formats a stream's contents for logging.
pub(super) fn shown(contents: &Contents) -> Vec<String> {
    contents
        .iter()
        .map(|(seq, payload)| format!("{seq}: {}", String::from_utf8_lossy(payload)))
        .collect()
}

/// Shuts a server down and checks that none of its tasks remains (I-L1, I-L6, I-L9).
pub(super) async fn stop_gracefully(world: &mut World, id: ServerId) -> Result<(), Violation> {
    let server = world.server(id);
    match world.stop(id).await {
        0 => Ok(()),
        n_left => {
            // List the streams and consumers that still have a task, to show what the shutdown is
            // waiting for.
            let left = server
                .and_then(|server| server.engine())
                .map(|engine| members(&engine))
                .unwrap_or_default();
            let driven = left.iter().filter(|(_, _, latched)| latched.n_drivers > 0);
            let driven: Vec<String> = driven.map(|(key, ..)| key.to_string()).collect();
            broken(format!(
                "{id}: {n_left} tasks outlive the shutdown; driven: {driven:?}"
            ))
        }
    }
}

/// Shuts an idle server down. Then checks that each replicated stream has a snapshot of all applied
/// entries, so that a restart would replay nothing.
pub(super) async fn stop_at_rest(world: &mut World, id: ServerId) -> Result<(), Violation> {
    let streams = world
        .engine(id)
        .map(|engine| engine.streams())
        .unwrap_or_default();
    let replicated: Vec<_> = streams
        .into_iter()
        .filter_map(|stream| Some((stream.member().node()?, stream)))
        .collect();
    stop_gracefully(world, id).await?;
    let behind = |(node, stream): &(Node, Arc<Stream>)| {
        let snapshot = node.status().snapshot_index;
        (snapshot < stream.applied()).then(|| {
            format!(
                "{id}: {} has applied {} and its last snapshot ends at {snapshot}",
                stream.name(),
                stream.applied()
            )
        })
    };
    replicated.iter().find_map(behind).map_or(Ok(()), broken)
}

/// Returns the streams and consumers on a server, each with its raft group and member state.
fn members(engine: &Engine) -> Vec<(AssetKey, RaftGroup, MemberState)> {
    let mut members = Vec::new();
    for stream in engine.streams() {
        let (key, member) = (AssetKey::Stream(stream.name().to_owned()), stream.member());
        members.push((key, member.group(), MemberState::of(member)));
        for consumer in stream.consumers() {
            let its = consumer.member();
            members.push((
                AssetKey::Consumer(consumer.key().clone()),
                its.group(),
                MemberState::of(its),
            ));
        }
    }
    members
}

/// The state of a stream's or consumer's replica on one server, including its first write error.
struct MemberState {
    error: Option<WriteError>,
    /// `true` if the error must shut down the server's whole engine. That holds for any permission
    /// error, and for an out-of-space error of the raft node.
    concerns_all: bool,
    leads: bool,
    n_drivers: usize,
}

impl MemberState {
    fn of(member: &Member) -> Self {
        let status = member.slot.status();
        let of_node = member.node().and_then(|node| node.write_error());
        let is_of = |error: &Option<WriteError>, class| {
            error.as_ref().is_some_and(|error| error.class() == class)
        };
        let error = member.write_error.get().or_else(|| of_node.clone());
        Self {
            concerns_all: is_of(&of_node, ErrorClass::Space)
                || is_of(&error, ErrorClass::Permission),
            error,
            leads: member.node().is_some() && member.leads(),
            n_drivers: if status.running { status.count } else { 0 },
        }
    }
}

/// Returns the first write error of each stream and consumer on a server, and of its metadata raft
/// group.
fn errors(engine: &Engine) -> Vec<(String, WriteError)> {
    // Ignore a stream or consumer that is no longer assigned to this server. It is left over only
    // because its files could not be removed.
    let is_assigned = |key: &AssetKey| {
        let group = match key {
            AssetKey::Stream(name) => engine
                .stream_assignment(name)
                .map(|assignment| assignment.group),
            AssetKey::Consumer(key) => engine
                .consumer_assignment(key)
                .map(|assignment| assignment.group),
        };
        group.is_some_and(|group| group.has(engine.me()))
    };
    let of_member = |(key, _, latched): (AssetKey, RaftGroup, MemberState)| {
        let error = latched.error.filter(|_| is_assigned(&key))?;
        Some((key.to_string(), error))
    };
    let of_members = members(engine).into_iter().filter_map(of_member);
    let of_meta = engine.meta_error().or_else(|| engine.meta()?.write_error());
    of_members
        .chain(of_meta.map(|error| ("meta".to_owned(), error)))
        .collect()
}

/// Checks the invariants that always hold: one leader per term, no error without a fault, accurate
/// health reports, and no panics.
pub(super) fn check_while_running(world: &World) -> Result<(), Violation> {
    check_group_sizes(world)?;
    check_leaders(world)?;
    check_handlers(world)?;

    for id in world.running() {
        let Some(server) = world.server(id) else {
            continue;
        };
        let n_panicked = server.context().tasks.n_panicked();
        if n_panicked > 0 {
            return broken(format!("{id}: {n_panicked} tasks panicked"));
        }

        let Some(engine) = server.engine() else {
            continue;
        };
        let errors = errors(&engine);
        let Some((what, error)) = errors.first() else {
            continue;
        };
        if world.n_write_faults(id) == 0 {
            return broken(format!(
                "{id}: {what} latched `{error}` although no write failed"
            ));
        }
        if server.health(&Options::default()).http_status == 200 {
            return broken(format!(
                "{id} is healthy although {what} has latched `{error}`"
            ));
        }
    }
    Ok(())
}

/// Checks the invariants that hold once elections and leadership transfers are over. They hold even
/// if some replicas have failed with write errors.
pub(super) fn check_settled(world: &World) -> Result<(), Violation> {
    for id in world.running() {
        let Some(engine) = world.engine(id) else {
            continue;
        };
        for (key, group, latched) in members(&engine) {
            match latched.error {
                Some(error) if latched.concerns_all => {
                    return broken(format!(
                        "{id}: nobody dealt with the class of `{error}` of {key}"
                    ));
                }
                Some(error) if group.is_replicated() && latched.leads => {
                    return broken(format!("{id} leads {key} with the error `{error}`"));
                }
                None if latched.n_drivers != 1 => {
                    return broken(format!("{id}: {key} is driven by {}", latched.n_drivers));
                }
                _ => {}
            }
        }

        check_assigned(id, &engine)?;
    }
    Ok(())
}

/// Checks that a server runs exactly the streams and consumers that the cluster's metadata assigns
/// to it (I-S5).
fn check_assigned(id: ServerId, engine: &Engine) -> Result<(), Violation> {
    if engine.is_recovering() || engine.meta_error().is_some() {
        return Ok(());
    }

    let mut assigned = BTreeMap::new();
    for stream in engine.assignments().streams() {
        let assignment = &stream.assignment;
        if assignment.group.has(id) {
            assigned.insert(
                AssetKey::Stream(assignment.config.name.clone()),
                assignment.created_ns,
            );
        }
        for consumer in stream
            .consumers
            .values()
            .filter(|consumer| consumer.group.has(id))
        {
            assigned.insert(AssetKey::Consumer(consumer.key()), consumer.created_ns);
        }
    }

    let running: BTreeMap<AssetKey, u64> = members(engine)
        .into_iter()
        .filter_map(|(key, ..)| Some((key.clone(), created_ns(engine, &key)?)))
        .collect();
    for (key, created) in &assigned {
        // A stream or consumer need not run if the engine has recorded an error that prevents it.
        // The consumers of such a stream need not run either.
        let stream = AssetKey::Stream(stream_of(key).to_owned());
        let is_excused = [key, &stream]
            .iter()
            .any(|key| engine.assignment_error(key).is_some());
        if running.get(key) != Some(created) && !is_excused {
            return broken(format!(
                "{id}: {key} of {created} is assigned, and what runs is {:?}",
                running.get(key)
            ));
        }
    }

    match running.keys().find(|key| !assigned.contains_key(key)) {
        Some(key) => broken(format!("{id}: {key} runs and is not assigned")),
        None => Ok(()),
    }
}

fn created_ns(engine: &Engine, key: &AssetKey) -> Option<u64> {
    match key {
        AssetKey::Stream(name) => Some(engine.stream(name)?.created_ns()),
        AssetKey::Consumer(key) => Some(engine.consumer(key)?.created_ns()),
    }
}

fn stream_of(key: &AssetKey) -> &str {
    match key {
        AssetKey::Stream(name) => name,
        AssetKey::Consumer(ConsumerKey { stream, .. }) => stream,
    }
}

/// Returns the replicated streams that must be able to elect a leader (I-L5). A stream qualifies if
/// a majority of its voters run without an error, according to every working member's list of
/// voters.
pub(super) fn streams_with_quorum(world: &World) -> Vec<String> {
    // Key by group name. A stream's raft group can be renamed, and a member that still uses the old
    // name does not count towards the quorum.
    let mut able: BTreeMap<(String, GroupName), Vec<(ServerId, Status)>> = BTreeMap::new();
    for id in world.running() {
        let Some(engine) = world.engine(id) else {
            continue;
        };
        for stream in engine.streams() {
            let member = stream.member();
            let is_moving = member.group().target.is_some();
            if let (Some(node), None, false) = (
                member
                    .node()
                    .filter(|node| node.status().rejoining.is_none()),
                MemberState::of(member).error,
                is_moving,
            ) {
                able.entry((stream.name().to_owned(), node.group().clone()))
                    .or_default()
                    .push((id, node.status()));
            }
        }
    }

    let is_able = |(_, members): &((String, GroupName), Vec<(ServerId, Status)>)| {
        let is_up = |voter: &&ServerId| members.iter().any(|(id, _)| id == *voter);
        let has_most = |voters: &[ServerId]| 2 * voters.iter().filter(is_up).count() > voters.len();
        let mut seen = members
            .iter()
            .map(|(_, status)| &status.voters)
            .filter(|voters| !voters.is_empty())
            .peekable();
        seen.peek().is_some() && seen.all(|voters| has_most(voters))
    };
    able.into_iter()
        .filter(is_able)
        .map(|((name, _), _)| name)
        .collect()
}

/// Checks the invariants that hold at the end, when all servers are healthy and idle.
pub(super) fn check_at_rest(world: &World) -> Result<(), Violation> {
    check_while_running(world)?;
    check_settled(world)?;
    check_monitors(world)?;
    check_voters(world)?;
    check_copies(world)?;
    check_folders(world)
}

/// Checks that no server has found its files damaged. Crashes and failed writes never cause that.
pub(super) fn check_nothing_rebuilt(world: &World) -> Result<(), Violation> {
    for id in world.running() {
        let kept = world
            .engine(id)
            .map(|engine| engine.set_aside())
            .unwrap_or_default();
        if kept.iter().any(|kept| kept.reason == Reason::Damaged) {
            return broken(format!("{id} has rebuilt a replica that nobody damaged"));
        }
    }
    Ok(())
}

/// Checks that each group has at most one leader per term (I-S15).
fn check_leaders(world: &World) -> Result<(), Violation> {
    match world.network.two_leaders() {
        Some(what) => broken(what),
        None => Ok(()),
    }
}

/// Checks that exactly one task runs each stream and each consumer on every server (I-S1).
fn check_monitors(world: &World) -> Result<(), Violation> {
    for id in world.running() {
        let Some(engine) = world.engine(id) else {
            return broken(format!("{id} has no engine"));
        };
        for stream in engine.streams() {
            let status = stream.member().slot.status();
            if !status.running || status.count != 1 {
                return broken(format!(
                    "{id}: stream {} is driven by {}",
                    stream.name(),
                    status.count
                ));
            }

            for consumer in stream.consumers() {
                let of_consumer = consumer.member().slot.status();
                if !of_consumer.running || of_consumer.count != 1 {
                    return broken(format!(
                        "{id}: consumer {} is driven by {}",
                        consumer.key(),
                        of_consumer.count
                    ));
                }
            }
        }
    }
    Ok(())
}

/// Checks that every member is a voter, so that a majority of the replicas has each acknowledged
/// message.
fn check_voters(world: &World) -> Result<(), Violation> {
    for id in world.running() {
        for (key, group, _) in world
            .engine(id)
            .map(|engine| members(&engine))
            .unwrap_or_default()
        {
            let node = world.engine(id).and_then(|engine| engine.node(&group.name));
            let Some(status) = node.map(|node| node.status()).filter(Status::is_leader) else {
                continue;
            };
            let (wanted, voters): (BTreeSet<_>, BTreeSet<_>) =
                (group.peers.iter().collect(), status.voters.iter().collect());
            if group.target.is_none() && wanted != voters {
                return broken(format!(
                    "{id} leads {key} with the voters {voters:?} of {wanted:?}"
                ));
            }
        }
    }
    Ok(())
}

/// Checks that a settled group has as many members as configured (I-S26).
fn check_group_sizes(world: &World) -> Result<(), Violation> {
    let wrong = |StreamAssignment { config, group, .. }: &StreamAssignment| {
        let (name, n_members, n_wanted) = (&config.name, group.peers.len(), config.replicas);
        (group.target.is_none() && n_members != usize::from(n_wanted))
            .then(|| format!("{name} has settled with {n_members} of {n_wanted} replicas"))
    };
    let mut engines = world.ids().iter().filter_map(|id| world.engine(*id));
    engines
        .find_map(|engine| engine.find_assigned(wrong))
        .map_or(Ok(()), broken)
}

/// Checks that every stream has settled, with its configuration on as many members as that asks
/// for (I-S26).
fn check_copies(world: &World) -> Result<(), Violation> {
    let Some(engine) = world.meta_leader().and_then(|id| world.engine(id)) else {
        return broken("nobody leads the meta layer".to_owned());
    };
    for stream in engine.assignments().streams() {
        let (config, group) = (&stream.assignment.config, &stream.assignment.group);
        let name = &config.name;
        if let Some(target) = &group.target {
            return broken(format!("{name} never settles on {target:?}"));
        }
        let copies = Vec::from_iter(world.ids().iter().filter_map(|id| world.stream(*id, name)));
        if copies.len() != usize::from(config.replicas) {
            return broken(format!(
                "{name} runs on {} of {} servers",
                copies.len(),
                config.replicas
            ));
        }
        if copies.iter().any(|copy| copy.config() != *config) {
            return broken(format!("{name} runs with an outdated configuration"));
        }
    }
    Ok(())
}

/// Checks that a server has no leftover directory: each one belongs to a raft group, stream or
/// consumer that runs there (I-S3).
fn check_folders(world: &World) -> Result<(), Violation> {
    for id in world.running() {
        let Some(engine) = world.engine(id) else {
            continue;
        };
        let home = World::folder(id);
        let mut named: BTreeSet<PathBuf> = engine
            .groups()
            .iter()
            .map(|group| home.join("groups").join(group.as_str()))
            .collect();
        for stream in engine.streams() {
            named.insert(stream.store().folder().to_owned());
            named.extend(
                stream
                    .consumers()
                    .iter()
                    .map(|consumer| consumer.folder().clone()),
            );
        }

        for parent in ["groups", "streams", "consumers"].map(|name| home.join(name)) {
            let files = world.disk(id).files();
            let folder_of = |path: &PathBuf| {
                path.strip_prefix(&parent)
                    .ok()?
                    .iter()
                    .next()
                    .map(|name| parent.join(name))
            };
            if let Some(orphan) = files
                .keys()
                .filter_map(folder_of)
                .find(|folder| !named.contains(folder))
            {
                return broken(format!("{id}: {} is left", orphan.display()));
            }
        }
    }
    Ok(())
}

/// Checks that the out-of-space handler and the permission handler each run at most once per server
/// process (I-S17).
fn check_handlers(world: &World) -> Result<(), Violation> {
    for id in world.running() {
        let Some(server) = world.server(id) else {
            continue;
        };
        let mut n_times: BTreeMap<&str, usize> = BTreeMap::new();
        for event in server.context().events.matching(|_| true) {
            match event {
                Event::OutOfSpace { .. } => *n_times.entry("out of space").or_default() += 1,
                Event::PermissionDenied { .. } => *n_times.entry("permission").or_default() += 1,
                _ => {}
            }
        }
        if let Some((class, n)) = n_times.into_iter().find(|(_, n)| *n > 1) {
            return broken(format!("{id}: the handler for {class} ran {n} times"));
        }
    }
    Ok(())
}
