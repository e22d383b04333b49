//! A simulated client that sends many publishes on one connection before it reads their answers.

use std::sync::Arc;

use interlock_sync::random::Random;
use interlock_sync::time::{Duration, sleep};

use super::clients::{Clients, had_no_effect};
use super::connection::Connection;
use super::history::Attempt;
use crate::api::{Publish, Request, Response};

/// The most messages on one connection.
const BURST_MAX: u64 = 12;

/// Sends bursts, and checks that a connection's acknowledged publishes are in order (I-S27).
pub(super) async fn publish_in_bursts(clients: Arc<Clients>, mut random: Random) {
    let mut count = 0_u64;
    while !clients.is_over() {
        sleep(Duration::from_millis(random.below(1_000))).await;
        let Some(server) = clients.servers.draw(&mut random) else {
            continue;
        };
        let (connection, stream) = (Connection::to(&server), clients.some_stream(&mut random));
        let gap_ms = 1 << random.below(8);

        let mut sent = Vec::new();
        for _ in 0..=random.below(BURST_MAX) {
            count += 1;
            let attempt = Attempt {
                stream: stream.to_owned(),
                subject: format!("{stream}.burst"),
                payload: format!("burst/{count}").into_bytes(),
                sent: clients.now(),
                acknowledged: None,
                is_refused: false,
            };
            let answer = connection.send(Request::Publish(Publish {
                subject: attempt.subject.clone(),
                payload: attempt.payload.clone(),
                ..Publish::default()
            }));
            sent.push((attempt, answer));
            sleep(Duration::from_millis(random.below(gap_ms))).await;
        }

        let mut last_seq = 0;
        for (mut attempt, answer) in sent {
            match clients.receive(&server, answer).await {
                Response::Published(ack) => {
                    if ack.seq <= std::mem::replace(&mut last_seq, ack.seq) {
                        clients.record_impossible(format!(
                            "{} overtook an earlier publish of its connection in {stream}",
                            attempt.text()
                        ));
                    }
                    attempt.acknowledged = Some((ack.seq, clients.now()));
                }
                other => attempt.is_refused = had_no_effect(&other),
            }
            clients.history.lock().attempts.push(attempt);
        }
    }
}
