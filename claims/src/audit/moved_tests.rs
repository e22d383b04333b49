//! Finds the tests of a manifest whose module has moved.

use std::collections::BTreeSet;

use crate::upkeep::rename::relocation::Relocation;
use crate::{Claim, Runner};

/// Makes the checks of a claim name their tests as they are called today. The runner has tried them.
pub(super) fn relocate_tests(runner: &mut Runner, claim: &mut Claim) -> Vec<Relocation> {
    let mut relocations = Vec::new();
    for (method, check) in claim.methods.iter_mut().zip(&mut claim.checks) {
        if method.test().is_none() {
            continue;
        }
        let run = runner.observed(method, None);
        if run.execution.is_none()
            && !run.is_unbuilt
            && let Some(test) = method.test_mut()
            && let Ok(listed) = runner.listed_tests(&test.target)
            && let Some(found) = successor(&test.name, &listed).cloned()
        {
            let written = std::mem::replace(&mut test.name, found.clone());
            relocations.push(Relocation { written, found });
            check.kind = method.kind();
        }
    }
    relocations
}

/// Returns the only test with the name and the module of a missing one. The test may as well be
/// deleted, so its name alone is no evidence.
fn successor<'l>(missing: &str, listed: &'l BTreeSet<String>) -> Option<&'l String> {
    fn ending(path: &str) -> Vec<&str> {
        let segments = path.rsplit("::");
        segments
            .filter(|it| !matches!(*it, "test" | "tests"))
            .take(2)
            .collect()
    }
    let mut alike = listed.iter().filter(|path| ending(path) == ending(missing));
    alike
        .next()
        .filter(|only| *only != missing && alike.next().is_none())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_namesake_in_another_module_is_no_successor() {
        let listed = ["new::watch::close", "new::oneshot::tests::close"]
            .map(str::to_owned)
            .into();
        let successor = |missing| super::successor(missing, &listed).map(String::as_str);
        assert_eq!(successor("old::watch::close"), Some("new::watch::close"));
        assert_eq!(successor("new::mpsc::tests::close"), None);
    }
}
