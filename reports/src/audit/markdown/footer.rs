//! The closing sections of an audit: the methodology, what was not analysed, and how to reproduce
//! the verdicts.

use interlock_claims::internal::Audit;
use interlock_claims::{Confidence, ControlMode};

use super::{Provenance, one_line};
use crate::findings::coverage_text::coverage_lines;
use crate::text::markdown::{code, fenced};
use crate::text::plural::counted;

const VERDICT_RULES: &str = "\
| verdict | when |
| --- | --- |
| REFUTED | a check fails |
| STALE | the verdict is a saved one, and a function or file that it depends on has changed since |
| INCONCLUSIVE | a check examined nothing, met code that it cannot follow, or was not seen to fail with the bug put back \
(`call-present` need not); or a control was not caught, did not apply or was not run |
| NOT RUN | a check was not run |
| GUARDED | as VERIFIED, except that some calls, which the manifest lists, were not followed; `strict = false` also allows new such calls, and controls that no longer work |
| VERIFIED | every check passes, and every bug that was put back was caught |
";

/// Returns the limits that apply to every claim.
pub(crate) fn standing_limits(audit: &Audit) -> String {
    let left_out = match audit.preface.not_claimed.len() {
        0 => String::new(),
        n_statements => format!(
            " The author also leaves out {}.",
            counted(n_statements, "statement")
        ),
    };
    format!(
        "## Limits of every audit\n\nOnly the stated checks are decided; other bugs are not ruled out. \
         Unsafe code, other crates and code that a library's user supplies are not followed.{left_out}\n"
    )
}

pub(crate) fn push_methodology(text: &mut String, audit: &Audit) {
    text.push_str("\n### Verification methodology\n\n");
    text.push_str(
        "1. **Reading**: the source is parsed and its types, guards and calls are resolved. ",
    );
    text.push_str(match audit.environment {
        Some(_) => "Models and tests are built from that source and run, each in its own process. A model \
            that is complete up to k preemptions or delays ran every schedule in which at most k times a \
            task that could go on is passed over. Bugs that need more are missed.\n",
        None => "The audited code is not built, run or changed.\n",
    });
    text.push_str("2. **Checks**: each static check looks at every site within its scope and lists what it looked at. ");
    text.push_str(
        "A check that could not have failed does not pass, nor one that meets code which it cannot follow, unless the author assumes that code to be harmless.\n",
    );
    text.push_str(&format!(
        "3. **Controls**: {}\n",
        controls(audit.control_mode)
    ));
    text.push_str("4. **Verdicts**: computed; the first row that applies decides.\n");
    text.push_str("5. **Confidence**: computed for a VERIFIED: ");
    text.push_str(&format!(
        "{}. Comments and names are never evidence.\n\n",
        Confidence::RULE
    ));
    text.push_str(VERDICT_RULES);
}

fn controls(mode: ControlMode) -> &'static str {
    match mode {
        ControlMode::Run => {
            "each one puts the bug back by an edit, a patch, an earlier commit or a switch, and runs the checks \
             again: they must fail. The audited files are never changed."
        }
        ControlMode::Skip => "not run in this audit.",
    }
}

pub(crate) fn push_not_analysed(text: &mut String, audit: &Audit) {
    text.push_str("\n### What was not analysed\n\nRead and not read:\n\n");
    push_list(text, coverage_lines(&audit.coverage).iter());
    if !audit.blind_spots.is_empty() {
        text.push_str("\nBlind spots:\n\n");
        push_list(text, audit.blind_spots.iter());
    }
    text.push_str(
        "\nA REFUTED can be a false alarm where no execution takes the path that its steps show. ",
    );
    text.push_str("A VERIFIED can miss a fault that lies in a blind spot. ");
    text.push_str("A verdict covers only what the checks state; the claim's title may say more.\n");
}

fn push_list<'a>(text: &mut String, lines: impl Iterator<Item = &'a String>) {
    for line in lines {
        text.push_str(&format!("- {}\n", one_line(line)));
    }
}

pub(crate) fn push_reproduction(text: &mut String, audit: &Audit, provenance: Provenance<'_>) {
    let commit = provenance.commit.map_or(String::new(), |commit| {
        format!(" at commit {}", code(commit))
    });
    let (manifest, digest) = (code(&audit.manifest_file), code(&audit.config_digest));
    text.push_str("\n### How to reproduce\n\nWith cargo-interlock ");
    text.push_str(&format!(
        "{}, the target{commit} and {manifest} (SHA-256 {digest}):\n\n",
        audit.tool_version
    ));
    text.push_str(&fenced("sh", provenance.command));
    text.push_str(match audit.environment {
        Some(_) => "\nDeterministic models and tests give the same verdicts for the same input.\n",
        None => "\nThe same input gives the same report, except for the date.\n",
    });
}
