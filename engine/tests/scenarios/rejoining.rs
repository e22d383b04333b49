//! Scenarios in which a member of a raft group has lost its log or has an old copy of it, and must
//! not act on the votes and acknowledgements that it has forgotten.

use std::time::Duration;

use bytes::Bytes;
use interlock_engine::core::names::ServerId;
use interlock_engine::disk::{SimulatedDisk, Vfs};
use interlock_engine::raft::eraftpb::MessageType;
use interlock_engine::raft::{NodeHost, Rejoining};
use interlock_sync::random::Random;

use crate::harness::{Outcome, expect};
use crate::operator::{copy_of, cut_short};
use crate::raft_world::{World, folder, pause, with_both_hosts};

const MINUTE: Duration = Duration::from_secs(60);

/// Starts a group that has committed the entry `first`. Returns its members too, the leader first.
async fn group<const N: usize>(host: NodeHost) -> Result<(World, [u64; N]), String> {
    let world = World::started(N as u64, host, 121).await;
    let leader = world.elect().await;
    world.write("first").await.ok_or("no write")?;
    pause(50).await;
    let members = std::array::from_fn(|n| (leader - 1 + n as u64) % N as u64 + 1);
    Ok((world, members))
}

fn entries(world: &World, server: u64) -> Vec<Bytes> {
    let applied = world.applied(server).data;
    applied.into_iter().map(|(_, data)| data).collect()
}

fn is_asking(world: &World, server: u64) -> bool {
    matches!(
        world.node(server).status().rejoining,
        Some(Rejoining::Asking { .. })
    )
}

/// Checks that the group commits again, and that each running member rejoins with exactly `wanted`.
async fn all_have(world: &World, wanted: &[&'static str]) -> Outcome {
    world.elect().await;
    let index = world.write("").await.ok_or("no write afterwards")?;
    for server in world.servers.keys().copied() {
        let has_caught_up = world.applies(server, index, MINUTE).await;
        let (found, status) = (entries(world, server), world.node(server).status());
        expect(
            found == wanted,
            format!("s{server} has {found:?}, not {wanted:?}"),
        )?;
        expect(
            has_caught_up && status.rejoining.is_none(),
            format!("s{server} does not rejoin: {status:?}"),
        )?;
    }
    Ok(())
}

scenario!(
    s_122_a_log_that_is_cut_short_is_refused_alone,
    "S-122",
    [IgnoreLogMark => "acknowledged entries are lost"],
    async {
        let (mut world, [only]) = group(NodeHost::Actor).await?;
        for _ in 0..20 {
            world.write("more").await.ok_or("no write")?;
        }
        world.stop(only).await;
        let disk = world.disk(only);
        cut_short(&disk, "raft", "log")?;

        let before = disk.files();
        let Err(error) = world.start(only).await else {
            world.elect().await;
            let n_lost = 21 - entries(&world, only).len();
            return Err(format!("it starts, and {n_lost} acknowledged entries are lost"));
        };
        expect(error.is_damage(), format!("another error: {error}"))?;
        expect(disk.files() == before, "the refused log was changed")
    }
);

scenario!(
    either_of_two_members_can_lose_its_disk,
    "S-00",
    [],
    with_both_hosts(|host| async move {
        let (mut world, members) = group::<2>(host).await?;
        for server in members {
            world.lose_disk(server).await;
            all_have(&world, &["first"]).await?;
        }
        Ok(())
    })
);

scenario!(
    two_of_five_members_can_lose_their_disks,
    "S-00",
    [],
    with_both_hosts(|host| async move {
        let (mut world, [leader, other, ..]) = group::<5>(host).await?;
        world.lose_disk(leader).await;
        world.lose_disk(other).await;
        all_have(&world, &["first"]).await
    })
);

scenario!(
    one_of_five_rejoins_while_the_leader_is_dead,
    "S-00",
    [],
    with_both_hosts(|host| async move {
        let (mut world, [leader, emptied, ..]) = group::<5>(host).await?;
        world.stop(leader).await;
        world.lose_disk(emptied).await;
        all_have(&world, &["first"]).await
    })
);

scenario!(
    an_emptied_member_gives_a_stale_leader_no_majority,
    "S-00",
    [],
    with_both_hosts(|host| async move {
        let (mut world, [stale, emptied, third]) = group(host).await?;
        world.wire.isolate(stale);
        world.node(third).campaign().await.unwrap();
        while world.leader().is_none_or(|leader| leader == stale) {
            pause(100).await;
        }
        world.write("second").await.ok_or("no write")?;

        world.wire.heal();
        world.wire.isolate(third);
        world.lose_disk(emptied).await;
        pause(20_000).await;
        expect(is_asking(&world, emptied), "it trusts a minority")?;
        expect(world.leader().is_none(), "a minority has a leader")?;

        world.wire.heal();
        all_have(&world, &["first", "second"]).await
    })
);

scenario!(
    a_forgotten_acknowledgement_loses_no_entry,
    "S-00",
    [],
    with_both_hosts(|host| async move {
        let (mut world, [leader, emptied, late, fourth, fifth]) = group(host).await?;
        world.wire.split(&[leader], &[late, fourth, fifth]);
        let proposed = world
            .node(leader)
            .propose(None, "second".into())
            .await
            .unwrap();
        pause(50).await;

        // After their restarts, the three members that answer know of no leader.
        world.wire.isolate(leader);
        for server in [late, fourth, fifth] {
            world.restart(server).await;
        }
        world.lose_disk(emptied).await;
        pause(50).await;

        // The leader completes its majority with the acknowledgement that was forgotten.
        world.wire.heal();
        world.wire.split(&[leader, late], &[emptied, fourth, fifth]);
        let is_committed = world.applies(leader, proposed.index, MINUTE).await;
        expect(is_committed, "the entry is not committed")?;
        pause(20_000).await;
        expect(
            world.leader().is_none(),
            "a member without a committed entry leads",
        )?;

        world.wire.heal();
        all_have(&world, &["first", "second"]).await
    })
);

scenario!(
    a_forgotten_vote_elects_no_second_leader,
    "S-00",
    [],
    with_both_hosts(|host| async move {
        let (mut world, members) = group(host).await?;
        let [leader, emptied, candidate, late, rival] = members;
        let term = world.node(leader).status().term;

        // Only the member that will forget it gets the candidate's request in time.
        world.wire.split(&[leader], &[candidate]);
        for server in [emptied, candidate, late] {
            world.wire.block(leader, server, MessageType::MsgHeartbeat);
            world.restart(server).await;
        }
        world
            .wire
            .block(candidate, late, MessageType::MsgRequestVote);
        world.wire.split(&[candidate], &[rival]);
        pause(50).await;
        world.node(candidate).campaign().await.unwrap();
        pause(50).await;
        expect(
            world.node(emptied).status().term == term + 1,
            "it has not voted",
        )?;

        world.wire.split(&[candidate], &[emptied]);
        world.lose_disk(emptied).await;
        pause(50).await;

        world
            .wire
            .split(&[candidate, late], &[leader, emptied, rival]);
        let requests = world.wire.sent(candidate, MessageType::MsgRequestVote);
        let delayed = requests.into_iter().rfind(|request| request.to == late);
        world.node(late).step(delayed.ok_or("no request")?);
        world.node(leader).transfer(ServerId(rival)).await.unwrap();
        pause(100).await;
        let leads = |server: &u64| {
            let status = world.node(*server).status();
            status.is_leader() && status.term == term + 1
        };
        let leaders: Vec<u64> = members.into_iter().filter(leads).collect();
        expect(
            leaders == [candidate],
            format!("one term has the leaders {leaders:?}"),
        )?;

        world.wire.heal();
        all_have(&world, &["first"]).await
    })
);

scenario!(
    a_crash_in_any_stage_of_rejoining_gives_no_vote,
    "S-00",
    [],
    with_both_hosts(|host| async move {
        let (mut world, [leader, emptied, behind]) = group(host).await?;
        let mut random = Random::from_seed(121);
        world.wire.isolate(behind);
        world.write("second").await.ok_or("no write")?;
        world.lose_disk(emptied).await;
        pause(100).await;
        expect(
            is_asking(&world, emptied),
            "it does not wait for the third member",
        )?;

        world.crash(emptied, &mut random).await;
        world.wire.heal();
        for server in [emptied, behind] {
            world.wire.block(leader, server, MessageType::MsgAppend);
        }
        world.start(emptied).await.unwrap();
        pause(100).await;
        let stage = world.node(emptied).status().rejoining;
        expect(
            stage == Some(Rejoining::CatchingUp),
            format!("the stage is {stage:?}"),
        )?;

        // Only the leader has the second entry, so the other two must wait for it.
        world.wire.isolate(leader);
        for _ in 0..2 {
            pause(12_000).await;
            expect(
                world.leader().is_none(),
                "a member without a committed entry leads",
            )?;
            world.crash(emptied, &mut random).await;
            world.start(emptied).await.unwrap();
        }
        world.wire.heal();
        all_have(&world, &["first", "second"]).await?;

        // Once it has rejoined, it counts as a member that remembers.
        world.crash(emptied, &mut random).await;
        world.stop(leader).await;
        expect(
            !world.disk(emptied).exists(&folder().join("rejoining")),
            "the marker stays",
        )?;
        world.start(emptied).await.unwrap();
        all_have(&world, &["first", "second"]).await
    })
);

scenario!(
    an_emptied_member_rejoins_from_a_snapshot,
    "S-00",
    [],
    with_both_hosts(|host| async move {
        let (mut world, [leader, emptied, _]) = group(host).await?;
        for _ in 0..20 {
            world.write("").await.ok_or("no write")?;
        }
        let state = world.applied(leader).encode();
        world.node(leader).install_forced(state).await.unwrap();

        world.lose_disk(emptied).await;
        all_have(&world, &["first"]).await?;
        expect(
            world.applied(emptied).n_snapshots() == 1,
            "it needed no snapshot",
        )
    })
);

/// Restarts a server, and returns a copy of its disk from the time in between.
async fn back_up(world: &mut World, server: u64) -> SimulatedDisk {
    world.stop(server).await;
    let copy = copy_of(&world.disk(server));
    world.start(server).await.unwrap();
    copy
}

scenario!(
    an_old_copy_commits_no_entry_that_was_replaced,
    "S-00",
    [],
    with_both_hosts(|host| async move {
        let (mut world, [deposed, ..]) = group::<3>(host).await?;
        world.wire.isolate(deposed);
        for _ in 0..5 {
            world
                .node(deposed)
                .propose(None, "replaced".into())
                .await
                .unwrap();
        }
        pause(50).await;
        let old = back_up(&mut world, deposed).await;
        world.elect_among_members().await;
        world.write("second").await.ok_or("no write")?;
        world.wire.heal();
        all_have(&world, &["first", "second"]).await?;
        pause(50).await;

        // The old log is longer than the leader's, so the index in a heartbeat alone looks right.
        world.stop(deposed).await;
        world.mount(deposed, old);
        world.start(deposed).await.unwrap();
        pause(3000).await;
        let found = entries(&world, deposed);
        expect(
            found == ["first", "second"],
            format!("it has applied {found:?}"),
        )?;
        all_have(&world, &["first", "second"]).await
    })
);
