//! Tests that no verdict, count, digest or exit code of an audit depends on a message's wording.

use interlock_claims::internal::{
    AcceptsNothing, Audit, ControlVerdict, Verdict, parse_with_terms, run_with_listings,
};
use interlock_claims::{self as released, Means, NotRunPolicy, Record, Status};
use interlock_reports::internal::{
    AuditPage, AuditReport, audit_record, page_markdown, pages_in_toto, pages_json, pages_junit,
};
use interlock_reports::{Provenance, audit_overview};
use interlock_source::{Edition, Sources, Workspace};

const SOURCE: &str = "
use std::sync::{Mutex, mpsc::Receiver};
pub struct S { a: Mutex<u8>, acks: Receiver<()> }
impl S {
    fn get(&self) -> u8 { *self.a.lock().unwrap() }
    fn peek(&self) -> u8 { self.get() }
    pub fn sound(&self) { let mut a = self.a.lock().unwrap(); *a += 1; }
    pub fn waits(&self) { let mut a = self.a.lock().unwrap(); *a += 1; let _ = self.acks.recv(); }
    pub fn reads(&self) { self.peek(); }
}
";

const MANIFEST: &str = "
[target]
path = '.'
all_features = true
profile = 'release'
cfg = ['extra']

[[claim]]
id = 'verified'
title = 'verified'
check = [{ kind = 'lock-not-acquired-while', lock = 'S::a', within = 'S::sound' }]
control = [{ edit = 'S::sound', insert_at_end = 'self.peek();' }]

[[claim]]
id = 'guarded'
title = 'guarded'
check = [{ kind = 'lock-not-acquired-while', lock = 'S::a', within = 'S::waits', doubts = ['Receiver::recv in S::waits'] }]
control = [{ edit = 'S::waits', insert_at_end = 'self.peek();' }]

[[claim]]
id = 'doubtful'
title = 'doubtful'
check = [{ kind = 'lint-absent', lint = 'reentrant-lock', within = 'S::waits' }]
control = [{ edit = 'S::waits', insert_at_end = 'self.peek();' }]

[[claim]]
id = 'waiting'
title = 'waiting'
check = [{ kind = 'test', test = 't' }, { kind = 'call-present', call = 'S::get', within = 'S::peek' }]
control = [{ bug = 'b' }]

[[claim]]
id = 'malformed'
title = 'malformed'
check = [{ kind = 'model', modle = 'm' }]

[[claim]]
id = 'refuted'
title = 'refuted'
check = [
    { kind = 'lock-not-acquired-while', lock = 'S::a', within = 'S::reads' },
    { kind = 'lock-not-reachable', lock = 'S::a', from = 'S::reads' },
    { kind = 'call-absent-under-lock', call = 'get', lock = 'S::a', within = 'S::reads' },
    { kind = 'lint-absent', lint = 'reentrant-lock', lock = 'S::a', within = 'S::reads' },
    { kind = 'acquired-before', first = 'S::a', second = 'S::b', within = 'S::reads' },
    { kind = 'order', require = ['peek', 'get'], within = 'S::reads' },
    { kind = 'order', after = 'lock', require = ['peek'], before = 'get', within = 'S::reads' },
    { kind = 'order', order = 'o', within = 'S::reads' },
    { kind = 'events', require = [{ event = 'recv on S::acks', under = 'S::a', result = 'dropped' }], forbid = [{ event = 'S::get' }], within = 'S::waits' },
    { kind = 'graph-acyclic' },
    { kind = 'graph-acyclic', module = 'example' },
    { kind = 'model', model = 'm' },
    { kind = 'test', test = 't', overlay = true },
    { kind = 'test', test = 't', recorded = true },
]
";

const VERDICTS: [&str; 6] = [
    "VERIFIED",
    "GUARDED",
    "INCONCLUSIVE",
    "NOT RUN",
    "INCONCLUSIVE",
    "REFUTED",
];

fn workspace() -> Workspace {
    Workspace::analyse(Sources::of_text("example", Edition::E2021, SOURCE))
}

fn decide(manifest: &str, record: Option<&Record>) -> Audit {
    let (manifest, terms) = parse_with_terms("audit.toml", manifest).unwrap();
    let means = Means {
        record,
        is_recalled: record.is_some(),
        ..Means::default()
    };
    run_with_listings(
        (&manifest, &terms),
        &[&workspace()],
        (means, &AcceptsNothing),
        &mut |_| (),
    )
    .0
}

fn verdicts(audit: &Audit) -> Vec<String> {
    Vec::from_iter(audit.claims.iter().map(|claim| claim.verdict.to_string()))
}

fn page(audit: &Audit) -> AuditPage<'_> {
    AuditPage::without_code(AuditReport {
        name: "example",
        audit,
        provenance: Provenance::default(),
        repository: None,
        is_dirty: false,
        workspace_prefix: "",
        manifest_path: "audit.toml",
    })
}

fn record(audit: &Audit) -> Record {
    Record::parse(&audit_record(&page(audit).report)).unwrap()
}

/// Returns a new reason, and those that stand for a variant in the released types.
fn rewordings() -> [&'static str; 4] {
    [
        "other words",
        Verdict::Guarded.reason().unwrap(),
        Verdict::Lowered.reason().unwrap(),
        ControlVerdict::AwaitsExecution.reason().unwrap(),
    ]
}

fn reworded(mut audit: Audit, reason: &str) -> Audit {
    for claim in &mut audit.claims {
        if let Verdict::Inconclusive(why) | Verdict::NotRun(why) = &mut claim.verdict {
            reason.clone_into(why);
        }
        for check in &mut claim.checks {
            if let Status::Vacuous(why) | Status::Unresolved(why) | Status::NotRun(why) =
                &mut check.outcome.status
            {
                reason.clone_into(why);
            }
        }
        for control in &mut claim.controls {
            if let ControlVerdict::NotRun(why) = &mut control.verdict {
                reason.clone_into(why);
            }
        }
    }
    audit
}

/// Returns the exit code, and the parts of the reports that count verdicts.
fn counts(audit: &Audit) -> (u8, [String; 3]) {
    let junit = pages_junit(&[page(audit)]).lines().take(3).collect();
    let overview = audit_overview(&[(String::new(), Ok(record(audit)))]);
    let documents = [junit, overview, pages_in_toto(&[page(audit)])];
    (audit.exit_code(NotRunPolicy::Allowed), documents)
}

#[test]
fn a_reworded_reason_changes_no_count_or_exit_code() {
    let mut audit = decide(MANIFEST, None);
    assert_eq!(verdicts(&audit), VERDICTS);
    for claim in std::mem::take(&mut audit.claims) {
        audit.claims = vec![claim];
        for reason in rewordings() {
            assert_eq!(counts(&reworded(audit.clone(), reason)), counts(&audit));
        }
    }
}

#[test]
fn a_record_with_other_reasons_gives_the_same_verdicts() {
    let mut record = record(&decide(MANIFEST, None));
    for reason in rewordings() {
        for claim in &mut record.claims {
            claim.reason = Some(reason.to_owned());
            for check in &mut claim.checks {
                check.reason = Some(reason.to_owned());
            }
            for control in &mut claim.controls {
                control.reason = Some(reason.to_owned());
            }
        }
        assert_eq!(verdicts(&decide(MANIFEST, Some(&record))), VERDICTS);
    }
}

#[test]
fn words_that_a_problem_quotes_do_not_make_a_check_malformed() {
    let check = "kind = 'order', within = 'must be *'";
    let manifest = MANIFEST.replace("kind = 'model', modle = 'm'", check);
    assert_eq!(verdicts(&decide(&manifest, None))[4], "NOT RUN");
}

/// Users' records contain such digests, and become STALE if one changes.
#[test]
fn the_digests_of_definitions_are_fixed() {
    let claims = decide(MANIFEST, None).claims;
    let digests = Vec::from_iter(claims.iter().map(|claim| claim.definition.as_str()));
    assert_eq!(
        digests,
        [
            "dbfe116283ff040e5e0ef8ff",
            "62f12255d12baa892ef5fbe6",
            "bb11c4cdaf2e235e816b3703",
            "fd7ff2efed97f262088f03a6",
            "42404284b76ef2bcc314d78c",
            "6e648b904ea2b4cff4e9f2d6"
        ]
    );
}

#[test]
fn the_released_types_lose_nothing() {
    let manifest = released::Manifest::parse("audit.toml", MANIFEST).unwrap();
    let audit = released::run_with(&manifest, &[&workspace()], Means::default(), &mut |_| ());
    assert_eq!(audit.claims[1].verdict, released::Verdict::guarded());
    assert!(matches!(
        audit.claims[4].claim.methods[0],
        released::Method::Incomplete { .. }
    ));

    let converted = audit.to_internal();
    let direct = decide(MANIFEST, None);
    assert_eq!(
        pages_json(&[page(&converted)]),
        pages_json(&[page(&direct)])
    );
    let markdown = page_markdown(&page(&converted));
    assert_eq!(markdown, page_markdown(&page(&direct)));
    assert!(markdown.contains("`S::peek` → `S::get`"), "{markdown}");
    assert!(markdown.contains("```toml"), "{markdown}");
}
