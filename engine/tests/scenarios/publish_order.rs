//! Scenarios in which one connection has many publishes in flight.

use std::time::Duration;

use interlock_engine::api::{Publish, Request, Response};
use interlock_engine::core::config::StreamConfig;
use interlock_engine::core::entry::BatchPart;
use interlock_engine::core::names::ServerId;
use interlock_engine::sim::{Connection, Link, World};
use tokio::time::{Instant, sleep};

use crate::harness::{Outcome, expect};
use crate::write_errors::{filled, leader, other_than};

fn message(subject: &str) -> Publish {
    Publish {
        subject: subject.to_owned(),
        ..Publish::default()
    }
}

/// Sends a message each millisecond, and expects that they are stored from `first_seq` on.
async fn are_stored_in_order(world: &World, via: ServerId, first_seq: u64) -> Outcome {
    let connection = Connection::to(&world.server(via).unwrap());
    let mut answers = Vec::new();
    for _ in 0..200 {
        answers.push(connection.send(Request::Publish(message("T.a"))));
        sleep(Duration::from_millis(1)).await;
    }
    for (seq, answer) in (first_seq..).zip(answers) {
        let answer = answer.await;
        let is_next = matches!(&answer, Response::Published(ack) if ack.seq == seq);
        expect(is_next, format!("out of order at {seq}: {answer:?}"))?;
    }
    Ok(())
}

/// Expects that a publish to `stuck` does not hold up the next one, which goes to `T`.
async fn is_soon_stored_behind(world: &World, stuck: &str) -> Outcome {
    let connection = Connection::to(&world.server(leader(world)?).unwrap());
    let begun = Instant::now();
    let _stuck = connection.send(Request::Publish(message(stuck)));
    let answer = connection.send(Request::Publish(message("T.a"))).await;
    expect(
        matches!(answer, Response::Published(_)),
        format!("{answer:?}"),
    )?;
    expect(begun.elapsed() < Duration::from_secs(1), "it was held up")
}

scenario!(a_step_down_fails_and_reorders_nothing, "S-00", [], async {
    for via in 1..=3 {
        let world = filled(World::start(3, 1).await, 3).await?;
        let before = leader(&world)?;
        let step_down = async {
            sleep(Duration::from_millis(20)).await;
            world
                .ask(Request::StreamStepDown {
                    stream: "T".to_owned(),
                    preferred: None,
                })
                .await
        };
        tokio::join!(are_stored_in_order(&world, ServerId(via), 11), step_down).0?;
        expect(leader(&world)? != before, "the leader stays")?;
    }
    Ok(())
});

scenario!(
    a_server_that_learns_of_the_stream_late_keeps_the_order,
    "S-00",
    [],
    async {
        let world = World::start(3, 1).await;
        let late = other_than(&world, &[ServerId(1), world.meta_leader().unwrap()])?;
        let meta = world.engine(late).unwrap().meta().unwrap();
        meta.pause_apply();
        world.create_stream("T", 1).await?;
        let resume = async {
            sleep(Duration::from_millis(50)).await;
            meta.resume_apply();
        };
        tokio::join!(are_stored_in_order(&world, late, 1), resume).0
    }
);

scenario!(
    batches_refusals_and_a_purge_keep_their_places,
    "S-00",
    [],
    async {
        let world = World::start(3, 1).await;
        let config = StreamConfig {
            name: "T".to_owned(),
            replicas: 3,
            allow_atomic: true,
            ..StreamConfig::default()
        };
        world.create(config).await?;
        let plain = || Request::Publish(message("T"));
        let part = |seq| {
            Request::Publish(Publish {
                batch: Some(BatchPart {
                    id: "b".to_owned(),
                    seq,
                    commit: seq == 2,
                }),
                ..message("T")
            })
        };
        let mut misdirected = message("T");
        misdirected.expect.stream = Some("U".to_owned());

        let connection = Connection::to(
            &world
                .server(other_than(&world, &[leader(&world)?])?)
                .unwrap(),
        );
        let steps = [
            (plain(), "seq: 1,"),
            (Request::Publish(misdirected), "10060"),
            (plain(), "seq: 2,"),
            (Request::Publish(message("unknown")), "10059"),
            (part(1), "Done"),
            (part(2), "seq: 4,"),
            (plain(), "seq: 5,"),
            (
                Request::StreamPurge {
                    stream: "T".to_owned(),
                    filter: None,
                    keep: 0,
                },
                "Removed(5)",
            ),
        ];
        for (answer, wanted) in steps.map(|(request, wanted)| (connection.send(request), wanted)) {
            let answer = format!("{:?}", answer.await);
            expect(answer.contains(wanted), format!("{answer}, not {wanted}"))?;
        }
        Ok(())
    }
);

scenario!(
    a_stream_without_a_leader_holds_up_no_other,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(3, 1).await, 1).await?;
        world.create_stream("U", 1).await?;
        world.crash(world.stream_leader("U").unwrap());
        is_soon_stored_behind(&world, "U.a").await
    }
);

scenario!(
    an_unknown_subject_holds_up_others_only_briefly,
    "S-00",
    [],
    async {
        let world = filled(World::start(3, 1).await, 1).await?;
        world.network.isolate(leader(&world)?, world.ids());
        is_soon_stored_behind(&world, "unknown").await
    }
);

scenario!(
    a_step_down_fails_nothing_of_a_long_backlog,
    "S-00",
    [],
    async {
        let world = filled(World::start(3, 1).await, 3).await?;
        world.network.set_link(Link {
            delay: Duration::from_millis(50),
            ..Link::default()
        });
        let connection = Connection::to(&world.server(leader(&world)?).unwrap());
        let answers = Vec::from_iter((0..80).map(|_| {
            // The read ends the run.
            drop(connection.send(Request::StreamInfo("T".to_owned())));
            connection.send(Request::Publish(message("T.a")))
        }));
        sleep(Duration::from_secs(5)).await;
        world
            .ask(Request::StreamStepDown {
                stream: "T".to_owned(),
                preferred: None,
            })
            .await;
        for answer in answers {
            let answer = answer.await;
            expect(
                matches!(answer, Response::Published(_)),
                format!("{answer:?}"),
            )?;
        }
        Ok(())
    }
);
