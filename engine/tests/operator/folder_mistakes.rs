//! Mistakes with the directory of a standalone server. Each is refused or loses nothing.

use crate::site::{Site, assert_has};

/// Checks that a changed configuration is refused with `line`, and that undoing it is enough.
#[track_caller]
fn is_refused_until_undone(from: &str, to: &str, line: &str) {
    let mut site = Site::stopped();
    site.edit(1, from, to);
    assert_has(&site.refusal(1), line);

    site.edit(1, to, from);
    site.start_all([1]);
    site.verify("S");
}

/// Checks that the server starts with all its messages after the shell has run `line`.
#[track_caller]
fn loses_nothing(line: &str) -> Site {
    let mut site = Site::stopped();
    site.run(1, line);
    site.start_all([1]);
    site.verify("S");
    site
}

#[test]
fn a_cluster_name_in_other_letter_case_is_refused() {
    let line = "of `local`, but is started as the standalone server s1 of `Local`";
    is_refused_until_undone("'local'", "'Local'", line);
}

#[test]
fn a_changed_server_number_is_refused() {
    let line = "s1 of `local`, but is started as the standalone server s7";
    is_refused_until_undone("server = 1", "server = 7", line);
}

#[test]
fn a_renamed_cluster_keeps_its_streams() {
    let mut site = Site::stopped();
    site.edit(1, "'local'", "'other'");
    let refusal = site.refusal(1);
    site.run(1, refusal.rsplit('`').nth(1).unwrap());
    site.start_all([1]);
    site.verify("S");
}

#[test]
fn a_deleted_identity_is_written_again() {
    let site = loses_nothing("mv data/identity before");
    site.run(1, "cmp before data/identity");
}

#[test]
fn an_emptied_identity_is_refused_until_it_is_adopted() {
    let mut site = Site::stopped();
    site.run(1, ": > data/identity");
    assert_has(&site.refusal(1), "identity: `cluster` is missing");

    let adopt = "interlock-engine folder adopt data --as alone --server 1 --cluster local";
    site.run(1, adopt);
    site.start_all([1]);
    site.verify("S");
}

#[test]
fn an_identity_with_crlf_and_a_byte_order_mark_is_read() {
    loses_nothing(
        r"printf '\357\273\277cluster = local\r\nserver = 1\r\nform = alone\r\n' > data/identity",
    );
}

#[test]
fn a_deleted_stamp_loses_nothing() {
    loses_nothing("rm data/stamp");
}

#[test]
fn stray_files_are_ignored() {
    let mut site = loses_nothing(
        "cd data; mkdir -p lost+found aside groups
         for folder in . aside groups held streams streams/S-*; do
             echo x > $folder/.DS_Store; echo x > $folder/notes-1
         done
         cp streams/S-*/1.blk $(ls -d streams/S-*)/1.blk.bak",
    );
    site.stop(1);
    site.run(1, "interlock-engine folder inspect data");
}

#[test]
fn a_deleted_stream_directory_is_not_taken_for_an_empty_stream() {
    let mut site = Site::stopped();
    site.run(1, "mv data/streams/S-* .");
    let inspection = site.attempt(1, "interlock-engine folder inspect data");
    assert_has(
        &inspection.unwrap_err(),
        "DAMAGED: the directory is missing",
    );
    site.start(1);
    site.until_health_has(1, "is missing, and no other server has the stream");
    site.stop(1);

    site.run(1, "mv S-* data/streams");
    site.start_all([1]);
    site.verify("S");
}

#[test]
fn a_deleted_block_is_not_taken_for_an_empty_stream() {
    let mut site = Site::stopped();
    site.run(1, "rm data/streams/*/*.blk");
    site.start(1);
    site.until_health_has(1, "folder repair DIR --accept-loss");
}

#[test]
fn the_directory_of_a_running_server_is_not_repaired_or_adopted() {
    let site = Site::with_messages(1);
    for args in ["repair data --accept-loss", "adopt data --server 2"] {
        let outcome = site.attempt(1, &format!("interlock-engine folder {args}"));
        assert_has(&outcome.unwrap_err(), "stop that server first");
    }
    site.verify("S");
}

#[test]
fn the_parent_of_a_data_directory_is_not_repaired() {
    let site = Site::lay_out(1);
    let outcome = site.attempt(1, "interlock-engine folder repair . --accept-loss");
    assert_has(&outcome.unwrap_err(), "is no data directory");
}

#[test]
fn stream_names_that_differ_in_letter_case_stay_apart() {
    let mut site = Site::with_messages(1);
    site.client("stream add s");
    site.client("publish s other");
    site.client("stream rm s");
    site.kill(1);
    site.start_all([1]);
    site.verify("S");
}

#[test]
fn a_standalone_server_takes_no_second_server() {
    let site = Site::with_stream(1);
    let outcome = site.try_client(&format!("server add 2 {}", site.peer_address(2)));
    assert_has(&outcome.unwrap_err(), "a standalone server has no members");
}

#[test]
fn an_emptied_store_is_missing_and_its_consumer_starts_again_with_it() {
    let mut site = Site::with_messages(1);
    site.client("consume S --consumer C --count 7");
    site.stop(1);
    site.run(1, "rm -r data/streams/S-*/*");
    site.start(1);
    site.until_health_has(1, "is missing, and no other server has the stream");
    site.stop(1);

    site.run(1, "interlock-engine folder repair data --accept-loss");
    site.start_all([1]);
    site.client("publish S --count 1");
    let next = site.client("consume S --consumer C --count 1");
    assert!(next.starts_with("1 "), "{next}");
}

#[test]
fn an_orphan_whose_name_is_taken_comes_back_under_another() {
    let mut site = Site::stopped();
    site.run(1, "interlock-engine folder adopt data --server 2");
    site.run(1, "interlock-engine folder adopt data --server 1");
    site.start_all([1]);
    site.client("stream add S");
    assert_has(&site.try_client("stream recover S").unwrap_err(), "--as");

    site.client("stream recover S --as OLD");
    site.verify("OLD");
}
