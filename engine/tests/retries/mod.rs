//! Requests to real servers, which a busy machine may delay or interrupt with an election.

use std::time::{Duration, Instant};

use interlock_engine::client::ClientError;
use interlock_engine::core::api_error::ApiError;

/// The time after which a wait fails its test instead of hanging it.
pub(crate) const LIMIT: Duration = Duration::from_secs(300);

/// Repeats an idempotent request while it fails for lack of time or of a leader.
pub(crate) async fn answered<T, F: Future<Output = Result<T, ClientError>>>(
    ask: impl Fn() -> F,
) -> Result<T, ClientError> {
    let deadline = Instant::now() + LIMIT;
    loop {
        match ask().await {
            Err(error) if is_transient(&error) && Instant::now() < deadline => {}
            answer => return answer,
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

fn is_transient(error: &ClientError) -> bool {
    let transient = [
        ApiError::UNAVAILABLE,
        ApiError::OUTCOME_UNKNOWN,
        ApiError::NO_SUITABLE_PEERS,
        ApiError::CONFIG_CHANGED,
    ];
    match error {
        ClientError::Lost(_) | ClientError::Timeout { .. } => true,
        ClientError::Refused(error) => transient
            .iter()
            .any(|known| error.err_code == known.err_code),
        _ => false,
    }
}
