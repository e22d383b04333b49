//! The mistakes and repairs of an operator: lost disks, exchanged directories, damaged files and
//! replaced servers.
//!
//! The engine survives the loss of a minority. The operator therefore turns to a further server only
//! once all are healthy again, and the runs have no streams with one replica.

use std::path::PathBuf;

use interlock_sync::random::Random;
use interlock_sync::time::{Duration, Instant, sleep};

use super::history::Violation;
use super::invariants;
use super::swarm::Action;
use super::world::World;
use crate::api::{Request, Response};
use crate::core::names::ServerId;

/// The time within which a replacement must finish once the faults have ended.
const REPLACED_WITHIN: Duration = Duration::from_secs(180);

/// The operator of a run.
#[derive(Default)]
pub(super) struct Operator {
    /// The server that is leaving, and the one that takes its place. A run replaces at most one.
    replacement: Option<(ServerId, ServerId)>,
    /// The server whose files were harmed last.
    harmed: Option<ServerId>,
}

impl Operator {
    /// Performs one of the operator's actions, if possible on the server `drawn`, and describes it.
    pub(super) async fn perform(
        &mut self,
        world: &mut World,
        action: Action,
        drawn: ServerId,
        random: &mut Random,
    ) -> Result<String, Violation> {
        if action == Action::Replace {
            return Ok(self.replace(world, drawn).await);
        }
        let is_healthy =
            world.running().len() == world.ids().len() && invariants::unhealthy(world).is_empty();
        let id = self.harmed.filter(|_| !is_healthy).unwrap_or(drawn);
        self.harmed = Some(id);

        world.crash(id);
        let what = match action {
            Action::LoseDisk => {
                world.replace_disk(id);
                format!("{id} gets an empty disk")
            }
            Action::Exchange => exchange(world, id).await?,
            _ => damage(world, id, random),
        };
        let has_started = world.try_boot(id).await;
        Ok(format!("{what}, and starts: {has_started}"))
    }

    async fn replace(&mut self, world: &mut World, old: ServerId) -> String {
        if self.replacement.is_none() {
            let new = world.add_machine();
            world.try_boot(new).await;
            self.replacement = Some((old, new));
        }
        let requests = self.requests();
        let text = format!("{requests:?}");
        if let Some(server) = world.running().first().and_then(|id| world.server(*id)) {
            // The requests run concurrently with the next action.
            drop(interlock_sync::task::spawn(async move {
                for request in requests {
                    server.handle(request).await;
                }
            }));
        }
        text
    }

    fn requests(&self) -> Vec<Request> {
        let Some((old, new)) = self.replacement else {
            return Vec::new();
        };
        vec![
            Request::ServerAdd {
                server: new,
                address: format!("{new}:7501"),
            },
            Request::ServerRemove {
                server: old,
                heir: Some(new),
            },
        ]
    }

    /// Repeats a replacement until the old server has left the cluster, and then removes its
    /// machine.
    pub(super) async fn finish(&self, world: &mut World) -> Result<(), Violation> {
        let Some((old, new)) = self.replacement else {
            return Ok(());
        };
        let deadline = Instant::now() + REPLACED_WITHIN;
        loop {
            let mut answer = Response::Silence;
            for request in self.requests() {
                answer = world.request(new, request.clone()).await;
                if matches!(answer, Response::Error(_)) {
                    answer = world.ask(request).await;
                }
            }
            if matches!(&answer, Response::Servers(all) if all.iter().all(|info| info.server != old))
            {
                invariants::stop_gracefully(world, old).await?;
                world.remove_machine(old);
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(Violation::Broken(format!(
                    "{old} is never replaced: {answer:?}"
                )));
            }
            sleep(Duration::from_secs(2)).await;
        }
    }
}

/// Starts the stopped server `id` on the directory of another, which it must refuse.
async fn exchange(world: &mut World, id: ServerId) -> Result<String, Violation> {
    let Some(other) = world.running().first().copied() else {
        return Ok(format!("{id} loses power"));
    };
    world.crash(other);
    world.exchange_folders(id, other);
    if world.try_boot(id).await {
        return Err(Violation::Broken(format!(
            "{id} starts on the directory of {other}"
        )));
    }

    world.exchange_folders(id, other);
    world.try_boot(other).await;
    Ok(format!("{id} refuses the directory of {other}"))
}

/// Cuts one log segment or block of the stopped server `id` short, or flips one of its bytes.
fn damage(world: &World, id: ServerId, random: &mut Random) -> String {
    let disk = world.disk(id);
    let is_in_use = |path: &PathBuf| {
        let is_data = path
            .extension()
            .is_some_and(|kind| kind == "log" || kind == "blk");
        is_data && !path.starts_with(World::folder(id).join("aside"))
    };
    let files: Vec<_> = disk
        .files()
        .into_iter()
        .filter(|(path, _)| is_in_use(path))
        .collect();
    let mut draw = |n: usize| usize::try_from(random.below(n as u64)).unwrap_or(0);
    let Some((path, bytes)) = files.get(draw(files.len())) else {
        return format!("{id} loses power");
    };

    let at = draw(bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0));
    let is_cut = draw(2) == 0 || bytes.is_empty();
    disk.corrupt(path, |file| {
        if is_cut {
            file.truncate(at)
        } else {
            file[at] ^= 0x10
        }
    });
    format!(
        "{} is {} at {at}",
        path.display(),
        if is_cut { "cut" } else { "flipped" }
    )
}
