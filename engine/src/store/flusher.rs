//! The background task that writes pending records when no caller flushes them.
//!
//! The task writes buffered records to the file once they reach 16 KiB or have waited 8 ms. It does
//! not sync, so it limits the loss from a killed process but not from a power failure. If its write
//! fails, the next change to the store returns the error. The stream also checks for such errors
//! every second.

use std::sync::Arc;

use interlock_sync::select;
use interlock_sync::time::{Duration, sleep};
use interlock_sync::token::CancellationToken;

use super::Store;

/// The number of pending bytes that triggers an immediate write.
const COALESCE_BYTES: usize = 16 << 10;
/// The successive waits for more pending bytes, in milliseconds (7 in total).
const COALESCE_MS: [u64; 3] = [1, 2, 4];

/// Writes pending records in batches until `quit` is cancelled or the store is closed. Does not
/// sync.
///
/// A write error is stored in the affected block. The next call that changes or syncs the store
/// returns that error (W5).
pub async fn flusher(store: Arc<Store>, quit: CancellationToken) {
    loop {
        select! {
            biased;
            () = quit.cancelled() => return,
            () = store.closed.cancelled() => return,
            () = store.pending.notified() => {}
        }

        let mut seen = 0;
        for wait_ms in COALESCE_MS {
            let pending = store.pending_bytes();
            let grows = pending > seen;
            seen = pending;
            if pending >= COALESCE_BYTES || !grows {
                break;
            }
            sleep(Duration::from_millis(wait_ms)).await;
        }

        if seen == 0 {
            // The caller that added the records has already flushed them.
            continue;
        }

        let folder = store.folder().to_owned();
        let (disk, writer) = (store.options.disk.clone(), store.clone());
        disk.run(&folder, move |_| writer.write_pending()).await;
    }
}
