//! Offers a claim for each test that a commit added, with a control that keeps the test and undoes
//! the rest of the commit.

use std::collections::BTreeSet;

use interlock_model_runner::TestTarget;
use interlock_source::{FileOwner, Function, Workspace};

use super::calls::{differs, earlier};
use super::{Draft, DraftClaim, FixCommit};
use crate::callee::bare_name;
use crate::{Method, TestCheck};

impl Draft {
    /// Offers claims for at most `limit` tests that `fix` added. Both workspaces must include their
    /// tests. `changed` lists the Rust files that the commit changed, relative to the workspace.
    #[must_use]
    pub fn with_tests(
        mut self,
        (before, after): (&Workspace, &Workspace),
        fix: &FixCommit<'_>,
        changed: &[String],
        limit: usize,
    ) -> Draft {
        self.tests = claims((before, after), fix, changed);
        let n_over = self.tests.len().saturating_sub(limit);
        self.tests.truncate(limit);
        self.left_out(n_over, "test", "over the limit (`--limit`)");
        self.with_unique_ids()
    }
}

fn claims(
    (before, after): (&Workspace, &Workspace),
    fix: &FixCommit<'_>,
    changed: &[String],
) -> Vec<DraftClaim> {
    let file_of = |function: &Function| after.file(function.span.file).path.as_str();
    let (tests, shipped): (Vec<&Function>, Vec<&Function>) =
        after.functions().iter().partition(|own| own.is_test);
    let is_changed = |new: &&&Function| {
        earlier(before, new).is_none_or(|old| differs((before, old), (after, new)))
    };
    let fixed: BTreeSet<&str> = shipped
        .iter()
        .filter(is_changed)
        .map(|own| file_of(own))
        .collect();
    let has_only_tests = |file: &str| {
        let is_in_file = |own: &&Function| file_of(own) == file;
        tests.iter().any(is_in_file) && !shipped.iter().any(is_in_file)
    };
    let sources: Vec<&String> = changed.iter().filter(|own| !has_only_tests(own)).collect();

    let added = tests
        .iter()
        .filter(|own| earlier(before, own).is_none() && has_test_attribute(after, own));
    let claim = |test: &&Function| {
        let (file, owner) = (file_of(test), after.owner_of(test.span.file));
        let check = TestCheck {
            name: test.path.split_once("::")?.1.to_owned(),
            target: TestTarget {
                package: Some(owner.package.to_owned()),
                name: target_name(&owner),
                ..TestTarget::default()
            },
        };
        let mut claim = DraftClaim::new(&[bare_name(&test.path), "passes"], Method::Test(check));
        let others = sources.iter().filter(|own| **own != file);
        let files: Vec<String> = others.map(|own| (*own).clone()).collect();

        // A control without `files` would set the test back too.
        let has_control = !files.is_empty();
        claim.credit(fix, files);
        claim.control.take_if(|_| !has_control);
        if fixed.contains(file) {
            claim.advice.push(format!(
                "{file} has the test and a part of the fix, so `files` cannot undo that part.\n\
                 Use a control with a `patch` or an `edit` for it."
            ));
        } else if !has_control {
            let advice = "The commit changed no other code. Add a control that makes this fail.";
            claim.advice.push(advice.to_owned());
        }
        Some(claim)
    };
    added.filter_map(claim).collect()
}

/// Returns `true` if a function has `#[test]`, or an attribute such as `#[tokio::test]`.
fn has_test_attribute(workspace: &Workspace, function: &Function) -> bool {
    let file = workspace.file(function.span.file);
    let (text, whole) = (file.text(), file.bytes(function.span.range));
    let body = function.body_range.map(|own| file.bytes(own).start);
    // The attributes lie between the end of the previous item and the body.
    let start = text[..whole.start].rfind(['{', '}', ';']).unwrap_or(0);
    let head = text.get(start..body.unwrap_or(whole.end));
    let lines = head.unwrap_or_default().lines();
    let code = lines.filter_map(|line| line.split("//").next());
    let attributes = code.flat_map(|line| line.split("#[").skip(1));
    let mut paths = attributes.filter_map(|own| own.split([']', '(']).next());
    paths.any(|path| path.rsplit("::").next().map(str::trim) == Some("test"))
}

/// Returns the name that selects a crate's tests, or `None` for a binary.
fn target_name(owner: &FileOwner<'_>) -> Option<String> {
    match owner.kind {
        "lib" | "proc-macro" => Some("lib".to_owned()),
        "test" => {
            // A crate's name has underscores where its target's name has hyphens.
            let stems = owner.root.ancestors().take(2);
            let mut stems = stems.filter_map(|own| own.file_stem()?.to_str());
            let name = stems.find(|stem| stem.replace('-', "_") == *owner.crate_name);
            Some(name.unwrap_or(&owner.crate_name).to_owned())
        }
        _ => None,
    }
}
