//! Routes a *run*: consecutive publishes of one connection to one stream.
//!
//! A run reaches the leader in one piece. The leader answers a prefix of it, and the rest has had no
//! effect, so repeating the rest keeps the order.

use std::sync::Arc;

use interlock_sync::select;
use interlock_sync::time::{Duration, Instant, sleep};

use super::{PEER_LIMIT, Route, declined_with};
use crate::api::{Publish, Request, Response};
use crate::core::api_error::ApiError;
use crate::core::names::ServerId;
use crate::core::read_budget::ReadBudget;
use crate::engine::{AssetKey, Engine};
use crate::wire::Extension;

/// The interval at which a waiting run looks for a new leader.
const SUCCESSOR_PAUSE: Duration = Duration::from_millis(250);
/// The time for which a former leader may still answer.
const SUCCESSOR_GRACE: Duration = Duration::from_secs(2);

impl Engine {
    /// Stores the first publishes of a run, and returns their responses: at least one.
    ///
    /// # Errors
    /// No leader has taken the first publish by `deadline`.
    pub(crate) async fn publish_run(
        self: &Arc<Self>,
        name: &str,
        run: &[Publish],
        deadline: Instant,
    ) -> Result<Vec<Response>, ApiError> {
        let route = Route::Stream(name.to_owned());
        loop {
            let mut declined = ApiError::NOT_LEADER;
            for server in self.candidates(&route) {
                let responses = select! {
                    biased;
                    responses = self.offer_run(server, name, run) => responses,
                    () = self.until_succeeded(server, name) => unknown(run),
                };
                match responses.first().map(declined_with) {
                    Some(None) => return Ok(responses),
                    Some(Some(error)) => declined = error.clone(),
                    None => {}
                }
            }

            // Another stream would store the message after later ones of the connection.
            let stray = run
                .iter()
                .map_while(|publish| match self.stream_of(&publish.subject) {
                    None => Some(ApiError::STREAM_NOT_FOUND),
                    Some(other) => (other != name).then(|| {
                        ApiError::UNAVAILABLE
                            .because(format!("the subject has moved to stream {other}"))
                    }),
                });
            let refusals = Vec::from_iter(stray.map(Response::Error));
            if !refusals.is_empty() {
                return Ok(refusals);
            }
            self.pause_or_refuse(&route, declined, deadline).await?;
        }
    }

    /// Waits until the leadership of `server` has had a successor for a while. A frozen or deposed
    /// leader would otherwise hold up the connection's later publishes until its answer times out.
    async fn until_succeeded(&self, server: ServerId, name: &str) {
        let leadership = || self.stream(name)?.member().node()?.leadership();
        let first = leadership().filter(|(leader, _)| *leader == server);
        loop {
            sleep(SUCCESSOR_PAUSE).await;
            if leadership()
                .is_some_and(|now| now.0 != server || first.is_some_and(|old| old != now))
            {
                return sleep(SUCCESSOR_GRACE).await;
            }
        }
    }

    async fn offer_run(
        self: &Arc<Self>,
        server: ServerId,
        name: &str,
        run: &[Publish],
    ) -> Vec<Response> {
        let network = &self.context().network;
        if server == self.me() {
            return self.publish_run_here(name, run).await;
        }
        if !network.takes_extensions(server) {
            return vec![
                Box::pin(self.ask(
                    server,
                    &Request::Publish(run[0].clone()),
                    ReadBudget::UNLIMITED,
                ))
                .await,
            ];
        }

        let call = self.runs.begin_to(server);
        if network.is_reachable(server)
            && network.try_send(server, Extension::publishes(call.number(), name, run))
        {
            call.wait(PEER_LIMIT).await.unwrap_or_else(|| unknown(run))
        } else {
            Vec::new()
        }
    }

    /// Returns the responses to the first publishes of a run, or the one that declines them all.
    pub(crate) async fn publish_run_here(&self, name: &str, run: &[Publish]) -> Vec<Response> {
        let Some(stream) = self.stream(name) else {
            return vec![Response::Error(
                self.absence(&AssetKey::Stream(name.to_owned())),
            )];
        };
        let n_own = self.with_assignments(|assignments| {
            let is_own = |publish: &&Publish| assignments.stream_of(&publish.subject) == Some(name);
            run.iter().take_while(is_own).count()
        });
        let failed = |no_answer| self.response_for_failure(stream.member(), &no_answer);
        let results = stream.publish_run(&run[..n_own]).await.into_iter();
        results
            .map(|result| result.unwrap_or_else(failed))
            .collect()
    }
}

fn unknown(run: &[Publish]) -> Vec<Response> {
    vec![Response::Error(ApiError::OUTCOME_UNKNOWN); run.len()]
}
