//! Tests of the readers of baselines, proofs, lint ids, suppression comments and names.

use interlock_lints::internal::{is_stop_name, read_allow_comment};
use interlock_lints::{Baseline, ProofRecord, find};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};

const HEADER: &str = "# cargo-interlock baseline ";

#[test]
fn a_damaged_text_is_refused_or_reads_back_as_it_is_written() {
    let whole = format!(
        "{HEADER}1, written by 0.1.0\n{} reentrant-lock deny A::f,g A::m\n{} a note - -\n",
        "0".repeat(32),
        "f".repeat(32)
    );
    assert_eq!(Baseline::parse(&whole).unwrap().to_string(), whole);

    let (mut random, mut n_read) = (SmallRng::seed_from_u64(1), 0);
    for _ in 0..2000 {
        let (mut text, at) = (whole.clone(), random.gen_range(0..whole.len() - 2));
        let piece = [
            "",
            " ",
            "\n",
            "\r\n",
            ",",
            "#",
            "é",
            "F",
            "-",
            "\n=======\n",
        ][random.gen_range(0..10)];
        text.replace_range(at..at + random.gen_range(0..3), piece);
        if let Ok(read) = Baseline::parse(&text) {
            assert_eq!(Baseline::parse(&read.to_string()), Ok(read), "{text}");
            n_read += 1;
        }
    }
    assert!((200..1800).contains(&n_read), "{n_read}");
}

#[test]
fn only_the_whole_record_of_the_same_finding_and_files_is_current() {
    let read = |file: &str| file.ends_with(".rs").then(|| file.as_bytes().to_vec());
    let record = ProofRecord::new("f1", &["Cargo.toml", "src/a.rs", "src/b.rs"], read);
    let text = record.text();

    assert!(ProofRecord::is_current(text, "f1", read));
    assert!(!ProofRecord::is_current(text, "f2", read));
    assert!(!ProofRecord::is_current(text, "f1", |_| None));
    for at in 0..text.len() {
        let (before, after) = text.split_at(at);
        for damaged in [
            before,
            &format!("{before}é{after}"),
            &format!("{before}{}", &after[1..]),
        ] {
            assert!(!ProofRecord::is_current(damaged, "f1", read), "{damaged}");
        }
    }
}

#[test]
fn a_misspelt_id_is_suggested() {
    assert_eq!(
        find("reentrant-locks").unwrap_err().suggestion,
        Some("reentrant-lock")
    );
    assert_eq!(find("zzz").unwrap_err().suggestion, None);
}

#[test]
fn ids_and_reason_are_read() {
    let (ids, reason) = read_allow_comment("allow(a, b): because");
    assert_eq!(
        (ids, reason.as_str()),
        (vec!["a".to_owned(), "b".to_owned()], "because")
    );
    assert_eq!(read_allow_comment("allow(a)").1, "");
    assert!(read_allow_comment("deny(a)").0.is_empty());
}

#[test]
fn a_word_counts_in_its_forms_but_not_inside_another() {
    for name in "stop2 stopflag isStopped SHUTTING_DOWN closing CancellationToken".split(' ') {
        assert!(is_stop_name(name), "{name}");
    }
    for name in "stopwatch closure closest backstop shuttle größe".split(' ') {
        assert!(!is_stop_name(name), "{name}");
    }
}
