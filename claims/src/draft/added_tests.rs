//! Offers a claim for each test that a commit added, with a control that keeps the test and undoes
//! the rest of the commit.

use interlock_model_runner::TestTarget;
use interlock_source::{FileOwner, Function, Workspace};

use super::fix::counterpart;
use super::history::Commit;
use super::{Draft, DraftClaim, DraftControl, FixCommit};
use crate::base::callee::bare_name;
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
        let added = after.functions().iter().filter(|own| {
            own.is_test
                && changed.contains(&after.file(own.span.file).path)
                && counterpart(before, own).is_none()
                && has_test_attribute(after, own)
        });
        let check = |test: &Function| {
            let owner = after.owner_of(test.span.file);
            Some(TestCheck {
                name: test.path.split_once("::")?.1.to_owned(),
                target: TestTarget {
                    package: Some(owner.package.to_owned()),
                    name: target_name(&owner),
                    ..TestTarget::default()
                },
            })
        };
        let claim = |test| DraftClaim {
            control: Some(DraftControl::parent(fix.parent)),
            ..test_claim(Method::Test(test), Some(&Commit::of(fix)))
        };
        let mut claims = added.filter_map(check).map(claim);
        self.tests = claims.by_ref().take(limit).collect();
        self.left_out(claims.count(), "test", "over the limit (`--limit`)");
        self.with_unique_ids()
    }
}

/// Returns the claim that a test passes, with the words of `commit` and without a control.
pub(super) fn test_claim(check: Method, commit: Option<&Commit>) -> DraftClaim {
    let name = check
        .test()
        .map_or("", |test| bare_name(&test.name))
        .to_owned();
    let mut claim = DraftClaim::new(&[&name, "passes"], check);
    if let Some(commit) = commit {
        claim.credit(commit);
    }
    claim
}

/// Numbers the claims that have the id of an earlier one.
pub(super) fn make_ids_unique(draft: &mut Draft) {
    *draft = std::mem::take(draft).with_unique_ids();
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
