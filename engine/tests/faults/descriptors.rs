//! Tests with few file descriptors: taken by streams, by blocks, by connections, or from outside.

use std::process::Command;

use interlock_engine::core::config::{ConsumerConfig, StreamConfig};

use crate::publishers::{Publisher, check};
use crate::servers::{Servers, Wrapper};

/// Returns a shell wrapper that calls `ulimit` with these arguments.
fn limited(arguments: &str) -> Wrapper {
    let script = format!("ulimit {arguments}; exec \"$@\"");
    ["sh", "-c", &script, "sh"].map(str::to_owned).to_vec()
}

fn prlimit(servers: &Servers, server: usize, arguments: &[&str]) -> String {
    let output = Command::new("prlimit")
        .args(["--pid", &servers.process(server)])
        .args(arguments)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_soft_limit_is_raised_to_the_hard_one() {
    let mut servers = Servers::lay_out("descriptors-raised", 1, 1 << 20);
    servers.start_all(&limited("-n 500; ulimit -Sn 100"));
    let soft = prlimit(&servers, 1, &["--nofile", "--noheadings", "--output=SOFT"]);
    assert_eq!(soft.trim(), "500");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_streams_and_consumers_are_refused_with_the_cause() {
    let mut servers = Servers::lay_out("descriptors-refused", 1, 1 << 20);
    servers.start_all(&limited("-n 64"));
    let client = servers.client();
    let config = |name: &str| StreamConfig {
        name: name.to_owned(),
        subjects: vec![format!("{name}.>")],
        ..StreamConfig::default()
    };

    let mut n_streams = 0;
    let refused = loop {
        let name = format!("S{n_streams}");
        if let Err(error) = client.create_stream(config(&name)).await {
            break error.to_string();
        }
        Publisher::new(client.clone(), &name, "p", 10)
            .publish()
            .await
            .unwrap();
        n_streams += 1;
        assert!(n_streams < 64, "no stream is refused");
    };
    assert!(
        refused.contains("its 64 file descriptors: raise"),
        "{refused}"
    );
    assert_eq!(client.stream_names().await.unwrap().len(), n_streams);
    let consumer = ConsumerConfig {
        name: "C".to_owned(),
        ..ConsumerConfig::default()
    };
    let error = client.create_consumer("S0", consumer).await.unwrap_err();
    assert_eq!(error.to_string(), refused);

    client.delete_stream("S0").await.unwrap();
    client.create_stream(config("T")).await.unwrap();
    servers.until_healthy();
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_blocks_nor_connections_use_up_the_descriptors() {
    let mut servers = Servers::lay_out("descriptors-shared", 1, 32_000);
    servers.start_all(&limited("-n 64"));
    // Each message takes a block of its own.
    let mut publisher = servers.stream("T", 1, None, 20_000).await;
    for _ in 0..70 {
        publisher.publish().await.unwrap();
    }

    let idle: Vec<_> = (0..70).map(|_| servers.connect(1)).collect();
    servers.until_logged(1, "Too many open files");
    let open = format!("/proc/{}/fd", servers.process(1));
    assert!(
        std::fs::read_dir(open).unwrap().count() < 64,
        "none is left for files"
    );
    for _ in 0..5 {
        publisher.publish().await.unwrap();
    }
    servers.until_healthy();
    let log = std::fs::read_to_string(servers.data(1).with_file_name("log")).unwrap();
    assert!(!log.contains("waiting for a file descriptor"), "{log}");

    drop(idle);
    servers.kill(1);
    servers.start_all(&limited("-n 64"));
    check(&servers.client(), &[&publisher]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shortage_from_outside_passes() {
    let mut servers = Servers::lay_out("descriptors-passing", 3, 32_000);
    servers.start_all(&limited("-n 256"));
    let mut publisher = servers.stream("T", 3, None, 20_000).await;
    publisher.publish_up_to(3).await;

    for server in 1..=3 {
        prlimit(&servers, server, &["--nofile=3:"]);
    }
    let publishing = tokio::spawn(async move {
        publisher.publish_up_to(10).await;
        publisher
    });
    crate::until("a server meets the shortage", || {
        (1..=3).find(|server| {
            let log = std::fs::read_to_string(servers.data(*server).with_file_name("log"));
            log.unwrap().contains("Too many open files")
        })
    });
    for server in 1..=3 {
        prlimit(&servers, server, &["--nofile=256:"]);
    }

    let publisher = publishing.await.unwrap();
    servers.until_healthy();
    servers.until_all_have("T", 10);
    check(&servers.client(), &[&publisher]).await;
}
