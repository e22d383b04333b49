//! The `publish` command. It publishes one message, or many numbered messages in order and exactly
//! once despite failures.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::Context;
use interlock_engine::api::{Expectations, Publish, Request};
use interlock_engine::client::{Answer, Client, ClientError};
use interlock_sync::time::{Instant, sleep};

use crate::args::PublishArgs;
use crate::numbered;

/// The delay before publishing resumes after an error.
const RESUME_AFTER: Duration = Duration::from_millis(200);

/// Runs the `publish` command.
pub(crate) async fn run(args: &PublishArgs) -> anyhow::Result<()> {
    let client = args.client.client();
    match (args.count, &args.payload) {
        (Some(count), _) => many(&client, args, count).await,
        (None, payload) => {
            let payload = payload.clone().unwrap_or_default().into_bytes();
            let (subject, msg_id) = (args.subject.clone(), args.msg_id.clone());
            let ack = client
                .publish(Publish {
                    subject,
                    payload,
                    msg_id,
                    ..Publish::default()
                })
                .await?;
            let note = if ack.duplicate { ", stored before" } else { "" };
            println!("{} {}{note}", ack.stream, ack.seq);
            Ok(())
        }
    }
}

async fn many(client: &Client, args: &PublishArgs, count: u64) -> anyhow::Result<()> {
    let stream = args.stream.clone().unwrap_or_else(|| args.subject.clone());
    let first = client
        .stream_info(&stream)
        .await
        .with_context(|| format!("stream {stream}"))?
        .totals
        .last_seq;

    let mut run = Numbered {
        client,
        args,
        before: first,
        count,
        acked: 0,
        n_interruptions: 0,
    };

    let begun = Instant::now();
    let outcome = run.publish_all(&stream).await;

    let seconds = begun.elapsed().as_secs_f64();
    let rate = run.acked as f64 / seconds.max(1e-9);
    println!(
        "{} of {count} acknowledged in {seconds:.2} s: {rate:.0}/s, {} interruptions",
        run.acked, run.n_interruptions
    );
    outcome
}

/// The state of a `publish --count` run. Message `n` is sent on condition that it gets sequence
/// number `before + n`, so no message can be duplicated or reordered. After an error, the stream's
/// last sequence number shows which messages are still missing.
struct Numbered<'a> {
    client: &'a Client,
    args: &'a PublishArgs,
    before: u64,
    count: u64,
    /// All messages up to this number were acknowledged, or were found in the stream after an
    /// error.
    acked: u64,
    n_interruptions: u64,
}

impl Numbered<'_> {
    async fn publish_all(&mut self, stream: &str) -> anyhow::Result<()> {
        let timeout = Duration::from_secs(self.args.patience.max(1));
        let mut progress = (self.acked, Instant::now());
        while self.acked < self.count {
            let Err(error) = self.publish_until_error().await else {
                continue;
            };
            // Do not ask the stream how far it got: it also counts messages whose sync failed.
            if error.is_permanent() {
                let (acked, count) = (self.acked, self.count);
                return Err(error)
                    .with_context(|| format!("stopped with {acked} of {count} acknowledged"));
            }

            self.n_interruptions += 1;
            tracing::info!("at message {}: {error}", self.acked);
            if self.acked > progress.0 {
                progress = (self.acked, Instant::now());
            } else if progress.1.elapsed() > timeout {
                return Err(error)
                    .with_context(|| format!("no progress for {} s", timeout.as_secs()));
            }
            sleep(RESUME_AFTER).await;
            self.refresh_acked(stream).await;
        }
        Ok(())
    }

    /// Raises `acked` to the number of messages that the stream has stored. That number can be
    /// higher, because acknowledgements may have been lost.
    async fn refresh_acked(&mut self, stream: &str) {
        match self.client.stream_info(stream).await {
            Ok(info) => {
                let stored = info
                    .totals
                    .last_seq
                    .saturating_sub(self.before)
                    .min(self.count);
                // A response from a lagging server must not lower the count.
                self.acked = self.acked.max(stored);
            }
            Err(error) => tracing::debug!("stream {stream}: {error}"),
        }
    }

    async fn publish_until_error(&mut self) -> Result<(), ClientError> {
        let mut waiting: VecDeque<Answer> = VecDeque::new();
        let mut next = self.acked + 1;
        let mut first_error: Option<ClientError> = None;
        let mut unsent = None;

        loop {
            while first_error.is_none()
                && unsent.is_none()
                && next <= self.count
                && waiting.len() < self.args.in_flight as usize
            {
                match self.client.begin(self.request(next)).await {
                    Ok(answer) => waiting.push_back(answer),
                    Err(error) => unsent = Some(error),
                }
                next += 1;
            }

            let Some(answer) = waiting.pop_front() else {
                break;
            };
            match answer.published().await {
                Ok(ack) if first_error.is_none() => {
                    self.acked = ack.seq.saturating_sub(self.before)
                }
                Ok(_) => {}
                // Wait for the other requests in flight first. Only then is it clear which messages
                // were stored.
                Err(error) => {
                    let matters_more = first_error
                        .as_ref()
                        .is_none_or(|first| error.is_permanent() && !first.is_permanent());
                    if matters_more {
                        first_error = Some(error);
                    }
                }
            }
        }

        first_error.or(unsent).map_or(Ok(()), Err)
    }

    fn request(&self, number: u64) -> Request {
        let expect = Expectations {
            last_seq: Some(self.before + number - 1),
            ..Expectations::default()
        };
        let payload = numbered::payload(number, self.args.size as usize);
        Request::Publish(Publish {
            subject: self.args.subject.clone(),
            payload,
            expect,
            ..Publish::default()
        })
    }
}
