//! Compares a lint's findings with the marks in a source text.

use interlock_lints::internal::{Step, run_by_place};
use interlock_lints::{Config, Level, lints};
use interlock_lockgraph::LockGraph;
use interlock_source::{DeclaredOrder, Edition, ListedLock, LockOrder, Sources, Workspace};

/// Checks that `lint`, set to `warn`, reports exactly the lines of `text` that end in `//~ warn` or
/// `//~ note`, at that level. Words after the level must occur in the finding's message or steps.
#[track_caller]
pub(crate) fn check(lint: &str, text: &str) {
    check_at(lint, Some(Level::Warn), text);
}

/// Like [`check`], with the lint set to `level` or left at its default.
#[track_caller]
pub(crate) fn check_at(lint: &str, level: Option<Level>, text: &str) {
    let sources = Sources::of_text("example", Edition::E2021, text);
    let workspace = Workspace::analyse(sources.with_orders(orders_in(text)));
    assert_eq!(workspace.coverage().unparsed, [], "the source must parse");
    let level = |id| {
        if id == lint {
            level
        } else {
            Some(Level::Allow)
        }
    };
    let levels = lints()
        .filter_map(|own| Some((own.id.to_owned(), level(own.id)?)))
        .collect();
    let report = run_by_place(
        &workspace,
        &LockGraph::build(&workspace),
        &Config { levels },
    );

    let marks = (1..).zip(text.lines()).filter_map(|(line, code)| {
        let mark = code.split_once("//~")?.1.trim();
        let (level, words) = mark.split_once(' ').unwrap_or((mark, ""));
        Some(((line, level.to_owned()), words))
    });
    let (expected, words): (Vec<(u32, String)>, Vec<&str>) = marks.unzip();
    let found = report.findings.iter();
    let found: Vec<(u32, String)> = found
        .map(|finding| {
            (
                finding.primary.span.range.start.line,
                finding.level.to_string(),
            )
        })
        .collect();
    let messages: Vec<&String> = report
        .findings
        .iter()
        .map(|finding| &finding.message)
        .collect();
    assert_eq!(found, expected, "{messages:#?}");

    for (finding, words) in report.findings.iter().zip(words) {
        // Stored baselines have the first name of the released message.
        if finding.locks.is_empty() {
            let released = interlock_lints::Finding::from(finding.clone());
            assert_eq!(
                finding.subject,
                released.to_internal().subject,
                "{}",
                finding.message
            );
        }

        let steps = finding.steps.iter().map(Step::message);
        let all: Vec<String> = steps.chain([finding.message.clone()]).collect();
        assert!(
            all.iter().any(|text| text.contains(words)),
            "no `{words}` in {all:#?}"
        );
    }
}

/// Like [`check`], and checks that replacing `bug` with `fix` leaves no finding.
#[track_caller]
pub(crate) fn check_with_twin(lint: &str, text: &str, (bug, fix): (&str, &str)) {
    assert!(text.contains("//~"), "the text must have a finding");
    check(lint, text);
    check(lint, &text.replace(bug, fix).replace("//~", "//"));
}

/// Reads the `[[order]]` tables that a source text has in its comments.
pub(crate) fn orders_in(text: &str) -> Vec<DeclaredOrder> {
    let order = |table: &str| {
        let values = |key: &str| -> Vec<String> {
            let start = format!("// {key} = ");
            let line = table
                .lines()
                .find_map(|line| line.trim().strip_prefix(&start));
            let quoted = line.unwrap_or_default().split('"').skip(1).step_by(2);
            quoted.map(str::to_owned).collect()
        };
        DeclaredOrder {
            id: values("id").concat(),
            after: values("after").pop(),
            require: values("require"),
            before: values("before").pop(),
            within: values("within").pop(),
            reason: None,
        }
    };
    text.split("// [[order]]").skip(1).map(order).collect()
}

/// Reads the `[[lock-order]]` tables that a source text has in its comments.
pub(crate) fn lock_orders_in(text: &str) -> Vec<LockOrder> {
    let order = |(line, code): (u32, &str)| {
        let list = code.trim().strip_prefix("// locks = ")?;
        let names = list.split('"').skip(1).step_by(2);
        Some(LockOrder {
            file: "interlock.toml".to_owned(),
            ranks: names
                .map(|name| vec![ListedLock::new(name, line)])
                .collect(),
            folder: None,
        })
    };
    (1..).zip(text.lines()).filter_map(order).collect()
}
