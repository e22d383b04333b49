//! Scenarios in which a stream is changed while an earlier change is under way.

use std::time::Duration;

use interlock_engine::api::{Request, Response};
use interlock_engine::core::config::StreamConfig;
use interlock_engine::core::health::Options;
use interlock_engine::core::meta::MetaChange;
use interlock_engine::core::names::ServerId;
use interlock_engine::sim::World;
use tokio::time::{sleep, timeout};

use crate::harness::{Outcome, expect};
use crate::write_errors::{filled, leader, node, other_than};

const MINUTE: Duration = Duration::from_secs(60);

async fn scale(world: &World, replicas: u8) -> Outcome {
    let config = StreamConfig {
        name: "T".to_owned(),
        subjects: vec!["T.>".to_owned()],
        replicas,
        ..StreamConfig::default()
    };
    let answer = world.ask(Request::StreamUpdate(config.clone())).await;
    let is_shown = matches!(&answer, Response::Stream(info) if info.config == config);
    expect(is_shown, format!("not updated: {answer:?}"))
}

async fn has_copies(world: &World, n_wanted: u8, after: Duration) -> Outcome {
    sleep(after).await;
    let whole = world
        .ids()
        .iter()
        .filter(|id| world.payloads(**id, "T").len() == 10);
    let n_copies = whole.count();
    let statuses = [1, 2, 3].map(|id| node(world, ServerId(id)).map(|own| own.status()));
    expect(
        n_copies == usize::from(n_wanted),
        format!("{n_copies} of {n_wanted} copies: {statuses:?}"),
    )
}

scenario!(the_last_update_wins, "S-00", [], async {
    for [first, second, last] in [[3, 1, 3], [3, 2, 3], [1, 3, 1], [3, 1, 2]] {
        for pause_ms in [0, 2, 600] {
            let world = filled(World::start(3, pause_ms).await, first).await?;
            scale(&world, second).await?;
            sleep(Duration::from_millis(pause_ms)).await;
            scale(&world, last).await?;
            has_copies(&world, last, Duration::from_secs(3)).await?;
        }
    }
    Ok(())
});

scenario!(
    a_stream_that_an_earlier_release_left_short_heals,
    "S-00",
    [],
    async {
        // That release also accepted a move to one server that was named three times.
        for replicas in [1, 3] {
            let world = filled(World::start(3, 1).await, replicas).await?;
            let engine = world.engine(world.meta_leader().unwrap()).unwrap();
            let mut short = engine.stream_assignment("T").unwrap();
            short.config.replicas = 3;
            short.group.target = (replicas == 3).then_some(vec![leader(&world)?; 3]);
            engine
                .change(MetaChange::UpdateStream(short))
                .await
                .unwrap();
            has_copies(&world, 3, MINUTE).await?;
        }
        Ok(())
    }
);

scenario!(
    a_shrink_settles_what_the_log_had_not_applied,
    "S-00",
    [],
    async {
        let world = filled(World::start(3, 1).await, 3).await?;
        let kept = leader(&world)?;
        node(&world, kept)?.pause_apply();
        let engine = world.engine(world.meta_leader().unwrap()).unwrap();
        let mut shrunk = engine.stream_assignment("T").unwrap();
        // This is the assignment at the end of a shrink.
        (shrunk.config.replicas, shrunk.group.peers) = (1, vec![kept]);

        // The publish would time out after 10 s.
        let publish = timeout(Duration::from_secs(5), world.publish(kept, "T.a", b"more"));
        let (answer, changed) =
            tokio::join!(publish, engine.change(MetaChange::UpdateStream(shrunk)));
        changed.unwrap();
        sleep(MINUTE).await;
        let n_replicas = world.stream(kept, "T").unwrap().config().replicas;
        expect(
            answer.is_ok() && n_replicas == 1,
            format!("{answer:?}, with {n_replicas} replicas"),
        )
    }
);

scenario!(health_reports_a_difference_that_lasts, "S-00", [], async {
    for (is_move, wanted) in [(false, "has 1 of its 3 replicas"), (true, "still moving")] {
        let mut world = filled(World::start(3, 1).await, 1).await?;
        let owner = leader(&world)?;
        let down = other_than(&world, &[owner, world.meta_leader().unwrap()])?;
        let server = world.server(owner).unwrap();
        let health = || format!("{:?}", server.health(&Options::default()));
        world.crash(down);
        // The change cannot finish, so its answer may be "accepted, but not carried out yet".
        match is_move {
            true => drop(world.ask(move_to(&[down.0])).await),
            false => drop(scale(&world, 3).await),
        }

        sleep(MINUTE / 4).await;
        expect(health().contains("problems: []"), health())?;
        sleep(MINUTE).await;
        expect(health().contains(wanted), health())?;
        expect(health().contains("200") == is_move, health())?;
        world.boot(down).await;
        sleep(MINUTE).await;
        expect(health().contains("problems: []"), health())?;
    }
    Ok(())
});

fn move_to(ids: &[u64]) -> Request {
    Request::StreamMove {
        stream: "T".to_owned(),
        peers: ids.iter().copied().map(ServerId).collect(),
    }
}

scenario!(
    an_unknown_or_repeated_server_is_refused,
    "S-00",
    [],
    async {
        let world = filled(World::start(3, 1).await, 3).await?;
        let step_down = Request::StreamStepDown {
            stream: "T".to_owned(),
            preferred: Some(ServerId(9)),
        };
        for (request, cause) in [
            (move_to(&[1, 2, 1]), "s1 is named twice"),
            (move_to(&[1, 2, 9]), "s9 is not among"),
            (move_to(&[1]), "has 3 replicas"),
            (step_down, "s9 is not among"),
        ] {
            let answer = format!("{:?}", world.ask(request).await);
            expect(answer.contains(cause), answer)?;
        }
        Ok(())
    }
);

scenario!(
    a_replay_uses_the_configuration_of_its_time,
    "S-00",
    [],
    async {
        let mut world = World::start(3, 1).await;
        let mut config = StreamConfig {
            name: "T".to_owned(),
            replicas: 3,
            max_msg_bytes: Some(1),
            ..StreamConfig::default()
        };
        world.create(config.clone()).await?;
        world
            .publish(ServerId(1), "T", b"too large")
            .await
            .unwrap_err();
        config.max_msg_bytes = None;
        world.ask(Request::StreamUpdate(config)).await;
        world.publish(ServerId(1), "T", b"first").await?;

        let follower = other_than(&world, &[leader(&world)?])?;
        world.crash(follower);
        world.replace_disk(follower);
        world.boot(follower).await;
        sleep(MINUTE).await;
        let held = world.payloads(follower, "T");
        expect(held == [b"first"], format!("{held:?}"))
    }
);
