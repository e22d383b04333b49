//! Scenarios in which only one server has all messages, although the others have the raft log. No
//! reset or healing may take that server's store.

use std::sync::Arc;

use interlock_engine::core::names::ServerId;
use interlock_engine::disk::{Fault, Operation, Vfs};
use interlock_engine::sim::World;
use tokio::time::sleep;

use crate::harness::{Outcome, expect};
use crate::kept_logs::{accept_loss_when_asked, repair_all, resize};
use crate::operator::{cut_short, is_whole, stop_all};
use crate::write_errors::{
    EIO, MINUTE, SOON, filled, is_red, leader, node, publish_refused, replicated, stream,
};

fn others(world: &World, owner: ServerId) -> Vec<ServerId> {
    Vec::from_iter(world.ids().iter().copied().filter(|id| *id != owner))
}

/// Grows a stream, and gives its new voters new disks. They get the log back, but no message.
async fn with_copying_voters(seed: u64) -> Result<(World, ServerId), String> {
    let mut world = filled(World::start(3, seed).await, 1).await?;
    let owner = leader(&world)?;
    resize(&world, owner, 3).await?;
    sleep(SOON).await;
    is_whole(&world, world.ids()).await?;

    world.network.cut_catchups();
    for id in others(&world, owner) {
        world.stop(id).await;
        world.replace_disk(id);
        world.boot(id).await;
        sleep(SOON).await;
        let status = node(&world, id)?.status();
        let votes = status.rejoining.is_none() && status.voters.contains(&id);
        expect(votes, format!("{id} has not rejoined: {status:?}"))?;
        expect(world.payloads(id, "T").is_empty(), "it has messages")?;
    }
    Ok((world, owner))
}

/// Makes the leader reset its replica, and checks that its store stays.
async fn resets_in_place(world: &World, owner: ServerId) -> Outcome {
    let before = stream(world, owner)?;
    let marker = before.store().folder().join("marker");
    world.disk(owner).create_folders(&marker).unwrap();
    world.publish(owner, "T.a", b"in the log").await?;
    before.diverge();
    let _unanswered = world.publish(owner, "T.a", b"causes the reset").await;
    sleep(SOON).await;
    expect(world.disk(owner).exists(&marker), "the store is wiped")?;
    expect(!Arc::ptr_eq(&before, &stream(world, owner)?), "no reset")
}

scenario!(
    a_reset_does_not_rely_on_voters_that_still_copy,
    "S-00",
    [],
    async {
        let (world, owner) = with_copying_voters(20).await?;
        resets_in_place(&world, owner).await?;
        world.network.heal();
        is_whole(&world, world.ids()).await
    }
);

scenario!(
    a_reset_does_not_rely_on_voters_behind_its_snapshot,
    "S-00",
    [],
    async {
        let world = replicated(22).await?;
        let owner = leader(&world)?;
        for id in others(&world, owner) {
            node(&world, id)?.pause_apply();
        }
        world.publish(owner, "T.a", b"in one store").await?;
        publish_refused(&world, owner).await?;
        sleep(SOON).await;
        resets_in_place(&world, owner).await
    }
);

/// Damages the log of the server with the only whole store, and follows the advice that it gives.
async fn founds_again_after_damage(mut world: World, owner: ServerId) -> Outcome {
    let log = format!("groups/{}", stream(&world, owner)?.member().group().name);
    stop_all(&mut world).await;
    cut_short(&world.disk(owner), &log, "snapshot")?;

    world.network.heal();
    repair_all(&mut world).await;
    let advises = |world: &World| is_red(world, owner, &format!("move `{log}` out"));
    expect(world.until(MINUTE, advises).await, "no way out is named")?;
    for id in others(&world, owner) {
        world.stop(id).await;
        let folder = World::folder(id).join(&log);
        world.disk(id).remove_folder(&folder).unwrap();
        world.boot(id).await;
    }
    accept_loss_when_asked(&mut world, owner).await?;
    is_whole(&world, world.ids()).await
}

scenario!(
    a_founder_does_not_rely_on_voters_that_still_copy,
    "S-00",
    [],
    async {
        let (world, owner) = with_copying_voters(21).await?;
        founds_again_after_damage(world, owner).await
    }
);

scenario!(
    a_founder_does_not_rely_on_servers_that_still_copy,
    "S-00",
    [],
    async {
        let world = filled(World::start(3, 18).await, 1).await?;
        let owner = leader(&world)?;
        for id in others(&world, owner) {
            let fault = Fault::always(Operation::Write, "streams/T", EIO);
            world.disk(id).fail(fault);
        }
        resize(&world, owner, 3).await?;
        sleep(SOON).await;
        founds_again_after_damage(world, owner).await
    }
);
