//! `cargo interlock audit diff`.

use std::path::Path;

use interlock_claims::{AuditDiff, Record};
use interlock_reports::internal::{NextCommand, audit_record};
use interlock_reports::{audit_diff_json, audit_diff_markdown};

use super::decide::Decider;
use super::manifests::{Selection, read_record};
use crate::args::AuditDiffArgs;
use crate::documents::targets;
use crate::ending::{command_line, print_next};
use crate::exit_code::{Outcome, UsageError};

type Renderer = fn(&AuditDiff<'_>) -> String;

const FORMATS: [(&str, Renderer); 2] =
    [("markdown", audit_diff_markdown), ("json", audit_diff_json)];

/// Compares two states of an audit, and writes the differences.
pub(super) fn run(args: &AuditDiffArgs) -> anyhow::Result<Outcome> {
    let targets = targets(&args.message_format, &FORMATS)?;
    let mut decider = Decider::new(&args.decide);
    let Some(old) = state(&args.old, args, &mut decider)? else {
        return Ok(Outcome::NothingAnalysed);
    };
    let Some(new) = state(&args.new, args, &mut decider)? else {
        return Ok(Outcome::NothingAnalysed);
    };

    let diff = AuditDiff::between(&old, &new);
    for target in targets {
        target.write(&(target.format)(&diff))?;
    }
    if diff.exit_code() != 0 {
        let mut words = vec!["audit".into()];
        words.extend(
            args.manifest
                .exists()
                .then(|| args.manifest.to_string_lossy()),
        );
        print_next(&NextCommand::new(
            "to see the evidence in your working tree",
            command_line(&words),
        ));
    }
    Ok(super::outcome(diff.exit_code()))
}

/// Reads the record that `name` names, or else audits the revision that it names.
fn state(
    name: &str,
    args: &AuditDiffArgs,
    decider: &mut Decider<'_>,
) -> anyhow::Result<Option<Record>> {
    let (file, ids) = (Path::new(name), &args.decide.claims);
    if file.is_file() || name.ends_with(".json") {
        let missing = || UsageError(format!("there are no saved audit results at {name}"));
        let mut record = read_record(file)?.ok_or_else(missing)?;
        record
            .claims
            .retain(|own| ids.is_empty() || ids.contains(&own.id));
        if record.claims.is_empty() {
            return Err(UsageError(format!("{name} has no claim to compare")).into());
        }
        return Ok(Some(record));
    }

    let selection = Selection::of(Some(&args.manifest))?;
    let (audits, _) = selection.load(&args.decide)?;
    let ([loaded], None) = (&audits[..], &selection.folder) else {
        let message = "`audit diff` compares one audit: name its manifest";
        return Err(UsageError(message.to_owned()).into());
    };
    let decided = decider.decide_at(loaded, name)?;
    let record = decided.map(|own| Record::parse(&audit_record(&own.report())));
    Ok(record.transpose()?)
}
