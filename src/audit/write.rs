//! Writes the reports and records of audits, and the table of a directory of audits.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use interlock_claims::Record;
use interlock_reports::audit_overview;
use interlock_reports::internal::{
    AuditPage, AuditReport, audit_record, fixes_markdown, page_brief, page_comment, page_markdown,
    pages_github_summary, pages_html, pages_in_toto, pages_json, pages_junit, pages_sarif,
    records_agree,
};
use interlock_source::internal::RealPath;

use super::decide::Decided;
use super::manifests::{AUDITS, Selection, Skipped, name_of, read_record, record_file};
use super::own_reports::{refuse_foreign, reports_in, write_own};
use super::provenance::link_base;
use crate::args::AuditArgs;
use crate::documents::{Target, targets};
use crate::exit_code::UsageError;
use crate::input::read_optional;
use crate::output::{print_stderr, write_file};

/// The lines of a directory's `README.md` between which `--record` keeps the table.
const MARKS: [&str; 2] = ["<!-- verdicts -->\n", "<!-- /verdicts -->"];

/// The table of several audits, in the directory of `--out`.
const OVERVIEW: &str = "verdicts.md";

/// A renderer of several audits.
#[derive(Clone, Copy)]
enum Renderer {
    /// Markdown shows several audits as a table.
    Markdown,
    Pages(fn(&[AuditPage<'_>]) -> String),
}

const FORMATS: [(&str, Renderer); 7] = [
    ("markdown", Renderer::Markdown),
    ("html", Renderer::Pages(pages_html)),
    ("json", Renderer::Pages(pages_json)),
    ("sarif", Renderer::Pages(pages_sarif)),
    ("junit", Renderer::Pages(pages_junit)),
    ("github-summary", Renderer::Pages(pages_github_summary)),
    ("in-toto", Renderer::Pages(pages_in_toto)),
];

/// The documents that the command line asks for.
pub(super) struct Outputs {
    targets: Vec<Target<Renderer>>,
    folder: Option<PathBuf>,
    is_recorded: bool,
    /// `true` if a person reads the default format in a terminal, which cannot fold the details.
    is_brief: bool,
}

impl Outputs {
    pub(super) fn of(args: &AuditArgs) -> Result<Outputs, UsageError> {
        let is_replaced = args.out.is_some() && args.message_format.is_empty();
        Ok(Outputs {
            targets: match is_replaced {
                true => Vec::new(),
                false => targets(&args.message_format, &FORMATS)?,
            },
            folder: args.out.clone(),
            is_recorded: args.record,
            is_brief: args.message_format.is_empty() && std::io::stdout().is_terminal(),
        })
    }

    /// Fails if `--out` would replace a file of the user's. `names` are those of several audits.
    pub(super) fn check_folder(&self, names: Option<Vec<&str>>) -> Result<(), UsageError> {
        let Some(out) = &self.folder else {
            return Ok(());
        };
        let mut files = Vec::from_iter(names.as_ref().map(|_| out.join(OVERVIEW)));
        for name in names.unwrap_or_else(|| vec![""]) {
            files.extend(reports_in(&out.join(name)));
        }
        files.iter().try_for_each(|file| refuse_foreign(file))
    }

    pub(super) fn write(
        &self,
        selection: &Selection,
        decided: &[Decided],
        skipped: &Skipped,
    ) -> anyhow::Result<()> {
        let reports: Vec<AuditReport<'_>> = decided.iter().map(Decided::report).collect();
        let pages: Vec<AuditPage<'_>> = decided.iter().map(page).collect();
        if self.is_recorded {
            for (own, report) in decided.iter().zip(&reports) {
                renew_record(&record_file(&own.file), &audit_record(report))?;
            }
            update_readme(selection)?;
        }

        for target in &self.targets {
            target.write(&match (target.format, &selection.folder) {
                (Renderer::Pages(render), _) => render(&pages),
                (Renderer::Markdown, Some(_)) => overview(&pages, skipped),
                (Renderer::Markdown, None) if self.is_brief => page_brief(&pages[0]),
                (Renderer::Markdown, None) => {
                    markdown(&decided[0], target.path.as_deref(), page_markdown)
                }
            })?;
        }

        let Some(out) = &self.folder else {
            return Ok(());
        };
        for own in decided {
            let folder = out.join(selection.folder.as_ref().map_or("", |_| &own.name));
            let [file, html] = reports_in(&folder);
            write_own(&file, &markdown(own, Some(&file), page_comment))?;
            write_own(&html, &pages_html(&[page(own)]))?;
            crate::output::print_stderr(&format!("wrote {} and report.html", file.display()));
        }
        match selection.folder {
            Some(_) => write_own(&out.join(OVERVIEW), &overview(&pages, skipped)),
            None => Ok(()),
        }
    }
}

/// Writes a record, unless the file says the same already.
fn renew_record(file: &Path, text: &str) -> anyhow::Result<()> {
    match read_optional(file) {
        Ok(Some(old)) if records_agree(&old, text) && !file.is_symlink() => Ok(()),
        _ => write_file(file, text),
    }
}

pub(super) fn page(decided: &Decided) -> AuditPage<'_> {
    AuditPage {
        report: decided.report(),
        listings: &decided.listings,
        fix: decided.fix.as_ref(),
    }
}

/// Renders a report for `file`, from which local links start. On stdout, it has no such links.
fn markdown(
    decided: &Decided,
    file: Option<&Path>,
    render: fn(&AuditPage<'_>) -> String,
) -> String {
    let base = file.and_then(|file| link_base(file, decided.local_root()?));
    let mut page = page(decided);
    page.report.provenance.source_base = base.as_deref();
    render(&page)
}

fn overview(pages: &[AuditPage<'_>], skipped: &Skipped) -> String {
    let decided = pages.iter().map(|AuditPage { report, .. }| {
        let mut record = Record::parse(&audit_record(report));
        if let (Ok(record), Some(origin)) = (&mut record, &report.audit.recalled) {
            // Today's date would suggest that models and tests ran today.
            (record.date, record.commit) = (Some(format!("recorded on {origin}")), None);
        }
        (
            report.name.to_owned(),
            record.map_err(|own| own.to_string()),
        )
    });
    let skipped = skipped.iter().cloned().map(|(name, why)| (name, Err(why)));
    audit_overview(&decided.chain(skipped).collect::<Vec<_>>()) + &fixes_markdown(pages)
}

/// Writes the table of all records into the `README.md` of the audits' directory. Text outside the
/// marks stays, and the file is created only if the whole directory was audited.
fn update_readme(selection: &Selection) -> anyhow::Result<()> {
    let above = || {
        let folder = selection.files[0].0.with_file_name("..");
        let is_audits = folder.real_path().is_ok_and(|own| own.ends_with(AUDITS));
        is_audits.then_some(folder)
    };
    let Some(folder) = selection.folder.clone().or_else(above) else {
        return Ok(());
    };
    let readme = folder.join("README.md");
    let (start, end) = (MARKS[0], MARKS[1]);
    let text = match (read_optional(&readme), &selection.folder) {
        (Ok(None), Some(_)) => format!("# Audits\n\n{start}{end}\n"),
        (Ok(Some(text)), _) => text,
        (Err(error), Some(_)) => return Err(error),
        (_, None) => return Ok(()),
    };

    let parts = text.split_once(start);
    match parts.and_then(|(before, rest)| Some((before, rest.split_once(end)?.1))) {
        Some((before, after)) => {
            let table = recorded_table(&folder);
            let text = format!("{before}{start}\n{table}\n{end}{after}");
            let old = std::fs::read(&readme).unwrap_or_default();
            match old.windows(2).any(|pair| pair == b"\r\n") {
                true => write_file(&readme, &text.replace('\n', "\r\n")),
                false => write_file(&readme, &text),
            }
        }
        None if selection.folder.is_some() => {
            let (file, start) = (readme.display(), start.trim_end());
            print_stderr(&format!(
                "note: add the lines `{start}` and `{end}` to {file} to get the table of verdicts"
            ));
            Ok(())
        }
        None => Ok(()),
    }
}

fn recorded_table(folder: &Path) -> String {
    let all = Selection::of(Some(folder)).map(|own| own.files);
    let rows = all.unwrap_or_default().into_iter().map(|(file, _)| {
        let record = match read_record(&record_file(&file)) {
            Ok(record) => record.ok_or("it has no record"),
            Err(_) => Err("its record cannot be read"),
        };
        (name_of(&file), record.map_err(str::to_owned))
    });
    audit_overview(&rows.collect::<Vec<_>>())
}
