//! A leader that replicates a log to four followers, and logs each message. Neither loom nor shuttle can run it.

use std::time::Duration;

use tokio::sync::mpsc;
use tracing::{Instrument, debug, debug_span};

const N_FOLLOWERS: usize = 4;
const N_ENTRIES: usize = 100;

#[derive(Clone, Debug)]
enum Message {
    Heartbeat,
    Append(String),
}

#[tokio::test]
async fn cluster() {
    let logger = tracing_subscriber::fmt().with_max_level(tracing::Level::DEBUG);
    logger.with_writer(std::io::sink).init();

    let (acks, mut acked) = mpsc::unbounded_channel();
    let (mut inboxes, mut followers) = (Vec::new(), Vec::new());
    for id in 0..N_FOLLOWERS {
        let (inbox, messages) = mpsc::unbounded_channel();
        inboxes.push(inbox);
        let follower = follow(messages, acks.clone()).instrument(debug_span!("follower", id));
        followers.push(tokio::spawn(follower));
    }

    let broadcast = |message: Message| {
        debug!(?message, "send");
        for inbox in &inboxes {
            inbox.send(message.clone()).unwrap();
        }
    };
    let mut beat = tokio::time::interval(Duration::from_millis(50));
    for length in 1..=N_ENTRIES {
        broadcast(Message::Append(format!("entry {length}")));
        let mut n_acks = 0;
        while n_acks <= N_FOLLOWERS / 2 {
            tokio::select! {
                ack = acked.recv() => n_acks += usize::from(ack == Some(length)),
                _ = beat.tick() => broadcast(Message::Heartbeat),
            }
        }
    }

    drop(inboxes);
    for follower in followers {
        assert_eq!(follower.await.unwrap(), N_ENTRIES);
    }
}

/// Acknowledges each entry, and returns their number.
async fn follow(
    mut messages: mpsc::UnboundedReceiver<Message>,
    acks: mpsc::UnboundedSender<usize>,
) -> usize {
    let mut log = Vec::new();
    while let Some(message) = messages.recv().await {
        debug!(?message, "receive");
        if let Message::Append(entry) = message {
            log.push(entry);
            acks.send(log.len()).unwrap();
        }
    }
    log.len()
}
