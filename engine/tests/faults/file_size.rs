//! Tests with a limit on file size (EFBIG). The error class is neither "out of space" nor
//! "permission", so only the component whose write failed stops.

use interlock_engine::client::ClientError;
use interlock_engine::core::api_error::ApiError;
use interlock_engine::core::write_error::ClientClass;

use crate::publishers::check;
use crate::retries::answered;
use crate::servers::{Servers, Wrapper, directly};

const TOO_LARGE: &str = "File too large";
const CLASS: &str = "(class: other)";

/// Returns a shell wrapper that limits files to `kib` KiB. The shell ignores `SIGXFSZ`, so
/// exceeding the limit makes the write fail instead of killing the process.
fn limited(kib: u32) -> Wrapper {
    // `ulimit -f` counts in units of 512 bytes.
    let script = format!("trap '' XFSZ; ulimit -f {}; exec \"$@\"", kib * 2);
    ["sh", "-c", &script, "sh"].map(str::to_owned).to_vec()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_of_one_replica_latches() {
    let mut servers = Servers::lay_out("file-size-alone", 1, 8 << 20);
    servers.start_all(&limited(512));
    let mut publisher = servers.stream("T", 1, None, 4096).await;

    let refused = publisher.publish_until_refused().await;
    assert!(
        matches!(&refused, ClientError::Refused(error) if error.err_code == ApiError::STORE_FAILED.err_code
            && error.write_class() == Some(ClientClass::Other)),
        "{refused}"
    );
    assert!(
        publisher.acknowledged.len() > 100,
        "{} fit",
        publisher.acknowledged.len()
    );
    servers.until_red(1, &["\"STREAM\"", "write error: ", TOO_LARGE, CLASS]);
    assert_eq!(servers.gauge(1, "interlock_streams_failed"), Some(1));
    assert_eq!(servers.gauge(1, "interlock_engine_enabled"), Some(1));

    servers.kill(1);
    servers.start_all(&directly());
    publisher
        .publish_up_to(publisher.acknowledged.len() + 100)
        .await;
    assert_eq!(
        check(&servers.client(), &[&publisher])
            .await
            .n_unacknowledged,
        0
    );
}

/// The raft log is the file that reaches the limit: the raft node stops, but the server's engine
/// keeps running.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_of_three_ends_its_node_and_the_others_go_on() {
    let mut servers = Servers::lay_out("file-size-leader", 3, 256 << 10);
    servers.start(1, &limited(1024));
    servers.start(2, &directly());
    servers.start(3, &directly());
    servers.until_healthy();

    let mut publisher = servers.stream("T", 3, Some(1), 16 << 10).await;
    publisher.publish_up_to(200).await;
    servers.until_red(1, &["\"STREAM\"", "write error: ", TOO_LARGE, CLASS]);
    assert_eq!(servers.gauge(1, "interlock_engine_enabled"), Some(1));
    assert_eq!(servers.gauge(1, "interlock_groups_failed"), Some(1));

    let client = servers.client();
    let info = answered(|| client.stream_info("T")).await.unwrap();
    assert!(
        info.cluster.leader.is_some_and(|leader| leader.0 != 1),
        "{:?}",
        info.cluster
    );

    servers.kill(1);
    servers.start(1, &directly());
    servers.until_healthy();
    publisher.publish_up_to(300).await;
    let compared = check(&client, &[&publisher]).await;
    servers.until_all_have("T", compared.n_kept + compared.n_unacknowledged);
}
