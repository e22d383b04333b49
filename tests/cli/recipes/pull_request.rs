//! Runs the action on a pull request whose event names a stale base.

use super::{CLEAN, action, audit_step, bash, double_lock, step};
use crate::harness::{Run, Scratch};

/// A pull request that fixes `a.rs`, while `main` has gained a bug in `b.rs`.
struct PullRequest {
    origin: Scratch,
    start: String,
    main: String,
    head: String,
}

impl PullRequest {
    fn new(name: &str) -> PullRequest {
        let origin = Scratch::new(name);
        origin.package("pub mod a;\npub mod b;\n");
        origin.write("src/a.rs", double_lock());
        let start = origin.write("src/b.rs", CLEAN).commit();
        let main = origin.write("src/b.rs", double_lock()).commit();

        origin.git(&["checkout", "-qb", "fix", &start]);
        let head = origin.write("src/a.rs", CLEAN).commit();
        origin.git(&["checkout", "-qb", "merge", "main"]);
        origin.git(&["merge", "--no-edit", "fix"]);
        PullRequest {
            origin,
            start,
            main,
            head,
        }
    }

    fn url(&self) -> String {
        format!("file://{}", self.origin.0.display())
    }

    fn checkout(&self, branch: &str, depth: &str) -> Scratch {
        let url = self.url();
        self.origin
            .git(&["clone", depth, "-b", branch, &url, "target"]);
        Scratch(self.origin.0.join("target"))
    }

    /// Runs the step that finds the base. The run's output is that of the step.
    fn find_base(&self, clone: &Scratch, since: &str) -> Run {
        let values = [
            ("since", since),
            ("audit-since", since),
            ("base.sha", &self.start),
            ("head.sha", &self.head),
            ("base.ref", "main"),
            ("base.repo.clone_url", &self.url()),
        ];
        let script = step("Find the base", &values);
        bash(
            clone,
            &format!("GITHUB_OUTPUT=.git/out\n: >.git/out\n{script}\ncat .git/out"),
        )
    }

    #[track_caller]
    fn assert_base(&self, clone: &Scratch, since: &str, base: &str) {
        let run = self.find_base(clone, since);
        assert_eq!(
            run.assert_exit(0, "").out,
            format!("since={base}\naudit-since={base}\n")
        );
    }
}

const SHALLOW: &str = "--depth=1";
const WHOLE: &str = "--no-single-branch";

fn check_since(clone: &Scratch, base: &str) -> Run {
    bash(clone, &action(&[("base.outputs.since", base)]))
}

#[test]
fn a_merge_commit_is_compared_with_its_first_parent() {
    let request = PullRequest::new("base-merge");
    check_since(&request.checkout("merge", WHOLE), &request.start).assert_exit(1, "src/b.rs");
    for depth in [WHOLE, SHALLOW] {
        let clone = request.checkout("merge", depth);
        request.assert_base(&clone, &request.start, &request.main);
        check_since(&clone, &request.main).assert_exit(0, "");
        let (run, _) = audit_step(&clone, &[("base.outputs.audit-since", &request.main)]);
        run.assert_exit(1, "VERIFIED")
            .assert_exit(1, "ci result: FAILED in check\n");
    }
}

#[test]
fn a_head_is_compared_with_the_last_commit_that_it_has_of_the_base_branch() {
    let mut request = PullRequest::new("base-head");
    request.assert_base(
        &request.checkout("fix", SHALLOW),
        &request.start,
        &request.start,
    );

    // The head becomes a merge whose first parent is no base, and `main` moves on.
    request.origin.git(&["checkout", "-q", "fix"]);
    request.origin.git(&["merge", "--no-edit", "main"]);
    request.head = request.origin.git(&["rev-parse", "HEAD"]);
    request.origin.git(&["checkout", "-q", "main"]);
    request.origin.write("later", "").commit();
    for depth in [WHOLE, SHALLOW] {
        let clone = request.checkout("fix", depth);
        request.assert_base(&clone, &request.start, &request.main);
        check_since(&clone, &request.main).assert_exit(0, "");
    }
}

#[test]
fn a_merged_head_is_not_its_own_base() {
    let request = PullRequest::new("base-merged");
    request.origin.git(&["branch", "-f", "main", "merge"]);
    request.assert_base(
        &request.checkout("fix", SHALLOW),
        &request.start,
        &request.start,
    );
}

#[test]
fn any_other_revision_is_kept() {
    let request = PullRequest::new("base-other");
    for since in ["", "v1"] {
        request.assert_base(&request.origin, since, since);
    }
}

#[test]
fn only_a_shallow_clone_needs_its_origin() {
    for branch in ["merge", "fix"] {
        for (depth, code, text) in [(WHOLE, 0, "since="), (SHALLOW, 2, "fetch-depth: 0")] {
            let request = PullRequest::new("base-offline");
            let clone = request.checkout(branch, depth);
            std::fs::remove_dir_all(request.origin.0.join(".git")).unwrap();
            request
                .find_base(&clone, &request.start)
                .assert_exit(code, text);
        }
    }
}
