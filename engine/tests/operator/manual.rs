//! Follows `engine/docs/operating.md`, and runs each of its commands as it is printed.

use crate::site::{ELECTION, N_MESSAGES, Site, assert_has, until, within};

const PAGE: &str = include_str!("../../docs/operating.md");
const TESTS: &str = include_str!("manual.rs");

/// Returns the lines of a page's shell blocks, and the commands in its text.
fn commands(page: &str) -> Vec<&str> {
    let mut found = Vec::new();
    for (part_idx, part) in page.split("```").enumerate() {
        if part_idx % 2 == 1 {
            found.extend(part.lines().skip(1));
        } else {
            let spans = part.split('`').skip(1).step_by(2);
            found.extend(spans.filter(|span| span.starts_with("interlock-engine ")));
        }
    }
    found
}

/// Returns the commands of `page` that no test passes to [`printed`].
fn untested(page: &str) -> Vec<&str> {
    let squeeze = |text: &str| text.split_whitespace().collect::<String>();
    let tests = squeeze(TESTS);
    let mut found = commands(page);
    found.retain(|command| !tests.contains(&squeeze(&format!("printed({command:?}"))));
    found
}

/// Returns `command`, which must be on the page.
#[track_caller]
fn printed(command: &str) -> &str {
    assert!(commands(PAGE).contains(&command), "not printed: {command}");
    command
}

/// Starts the emptied servers 2 and 3 long before server 1, which has the only data.
fn start_the_survivor_last(site: &mut Site) {
    site.start(2);
    site.start(3);
    for id in [2, 3] {
        site.until_health_has(id, "status");
    }
    let has_founded = || site.log(2).contains("the cluster has a leader");
    assert!(!within(3 * ELECTION, has_founded), "a second cluster runs");
    site.until_health_has(2, "has no vote until it hears from s1");
    site.start_all([1]);
}

#[test]
fn every_command_on_the_page_is_run() {
    assert_eq!(untested(PAGE), [""; 0]);
}

#[test]
fn a_command_that_no_test_runs_is_caught() {
    let page = "Run `interlock-engine bench`.\n```sh\ncp -a data backup\nsync\n```\n";
    assert_eq!(untested(page), ["interlock-engine bench", "sync"]);
}

#[test]
fn a_standalone_server_grows_into_a_cluster() {
    let mut site = Site::lay_out(1);
    site.start_with(1, printed("interlock-engine serve --config engine.toml"));
    site.until_healthy();
    site.client("stream add ORDERS");
    site.fill("ORDERS");
    site.client("consume ORDERS --consumer C --count 7");
    site.stop(1);

    site.run(1, printed("interlock-engine folder adopt data --as member"));
    for id in 1..=3 {
        site.configure(id, 1..=3);
    }
    site.start_all(1..=3);
    site.until_health_has(1, "keeps the orphaned streams ORDERS");
    site.insist_unless(
        1,
        printed("interlock-engine stream recover ORDERS --servers $SERVER"),
        "has no orphan",
    );
    site.insist(
        1,
        printed("interlock-engine stream update ORDERS --replicas 3 --servers $SERVERS"),
    );

    site.verify("ORDERS");
    site.consumes_from("ORDERS", 8);

    let purge = printed("interlock-engine stream purge ORDERS --servers $SERVERS");
    match site.attempt(1, purge) {
        Ok(purged) => assert_has(&purged, "20 messages removed"),
        // The interrupted attempt may have removed them.
        Err(_) => assert_has(&site.insist(1, purge), "messages removed"),
    }
    site.until_all_hold("ORDERS", 0);
    site.insist_unless(
        1,
        printed("interlock-engine stream rm ORDERS --servers $SERVERS"),
        "stream not found",
    );
}

#[test]
fn servers_are_added_replaced_and_removed() {
    let mut site = Site::with_messages(3);
    site.kill(2);
    for id in [4, 5] {
        site.configure(id, 1..=id);
        site.start(id);
    }
    site.insist(
        4,
        printed("interlock-engine server add 4 $ADDRESS --servers $SERVERS"),
    );
    site.insist_unless(
        5,
        printed("interlock-engine server replace 2 5 $ADDRESS --servers $SERVERS"),
        "is not a member",
    );
    site.until_members(&[1, 3, 4, 5]);

    site.insist(
        1,
        printed("interlock-engine server remove 4 --servers $SERVERS"),
    );
    site.until_members(&[1, 3, 5]);
    site.stop(4);
    until("s5 has the replica", || {
        let listed = site.attempt(1, printed("interlock-engine server ls --servers $SERVERS"))?;
        listed
            .contains("s5 member up · 1 replicas")
            .then_some(())
            .ok_or(listed)
    });
    site.verify("S");
}

#[test]
fn two_lost_disks_of_three_wait_for_the_operator() {
    let mut site = Site::with_messages(3);
    for id in 1..=3 {
        site.kill(id);
    }
    site.run(1, "rm -r ../s2/data ../s3/data");
    for id in 1..=3 {
        site.start(id);
    }
    site.until_health_has(2, "its log is lost here and on s3; bring a disk back");

    site.stop(1);
    for id in [2, 3] {
        site.stop(id);
        site.run(
            id,
            printed("interlock-engine folder repair data --restored --accept-loss"),
        );
    }
    start_the_survivor_last(&mut site);
    site.verify("S");
}

#[test]
fn a_damaged_stream_keeps_what_is_intact() {
    let mut site = Site::stopped();
    site.damage(1, "data/streams/*/*.blk", |bytes| bytes[300] ^= 1);
    let inspect = printed("interlock-engine folder inspect data");
    assert_has(&site.attempt(1, inspect).unwrap_err(), "DAMAGED");
    let undecided = site.attempt(1, "interlock-engine folder repair data");
    assert_has(&undecided.unwrap_err(), "add `--accept-loss`");

    let repaired = site.run(
        1,
        printed("interlock-engine folder repair data --accept-loss"),
    );
    assert_has(&repaired, "19 messages kept; lost sequences: 2 to 2");
    site.run(1, inspect);
    site.start_all([1]);
    site.until_all_hold("S", N_MESSAGES - 1);
    site.until_health_has(1, "keeps damaged files of S");
}

#[test]
fn a_restored_member_catches_up_before_it_votes() {
    let mut site = Site::with_stream(3);
    site.stop(3);
    site.run(3, printed("cp -a data backup"));
    site.start_all([3]);
    site.kill(2);
    site.fill("S");
    site.kill(1);
    site.kill(3);

    site.run(3, printed("mv data replaced"));
    site.run(3, printed("cp -a backup data"));
    site.run(3, printed("interlock-engine folder repair data --restored"));
    site.start(2);
    site.start(3);
    site.until_health_has(3, "has no vote until it hears from s1");
    site.start_all([1]);
    site.verify("S");
}

#[test]
fn a_whole_cluster_continues_from_its_newest_backup() {
    let mut site = Site::with_stream(3);
    // Only the last backup has the messages, and the stream `T`.
    for id in 1..=3 {
        if id == 3 {
            site.client("stream add T --replicas 3");
            for stream in ["S", "T"] {
                site.fill(stream);
                site.until_all_hold(stream, N_MESSAGES);
            }
        }
        site.stop(id);
        site.run(id, printed("cp -a data backup"));
        site.start_all([id]);
    }
    site.client("publish S later");

    for id in 1..=3 {
        site.kill(id);
        site.run(id, printed("mv data replaced"));
        site.run(id, printed("cp -a backup data"));
        site.run(
            id,
            printed("interlock-engine folder repair data --restored --accept-loss"),
        );
    }
    site.start(1);
    site.start(2);
    site.until_health_has(1, "has no vote until it hears from s3");
    site.start_all([3]);
    site.verify("S");
    site.verify("T");
    site.client("publish S again --msg-id again");
    site.until_all_hold("S", N_MESSAGES + 1);
}

#[test]
fn a_whole_cluster_is_restored_from_one_backup() {
    let mut site = Site::with_messages(3);
    for id in 1..=3 {
        site.stop(id);
    }
    site.run(
        1,
        "cp -a data backup; rm -r ../s?/data; mkdir ../s2/data ../s3/data",
    );
    site.run(1, printed("cp -a backup data"));
    for id in 1..=3 {
        site.run(
            id,
            printed("interlock-engine folder repair data --restored --accept-loss"),
        );
    }
    start_the_survivor_last(&mut site);
    site.verify("S");
    site.run(2, "test ! -e data/restored");
}

#[test]
fn deleted_marks_lose_nothing() {
    let mut site = Site::with_messages(2);
    site.kill(2);
    site.run(2, printed("find data -name synced -delete"));
    site.start_all([2]);
    site.verify("S");
    until("a new mark", || site.attempt(2, "ls data/streams/*/synced"));
}
