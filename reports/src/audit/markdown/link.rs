//! Links to source code. They lead to the repository's web page if it shows the audited lines, so
//! that they work wherever the report is pasted.

use interlock_claims::{Place, TargetSource};
use interlock_source::TextRange;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use crate::audit::report::AuditReport;
use crate::text::markdown::{code, code_cell};
use crate::text::visible::visible_line;

/// The characters of a file name that must be escaped, because they would end a link or change its
/// target.
const NOT_IN_LINKS: &AsciiSet = &CONTROLS
    .add(b'%')
    .add(b'#')
    .add(b'?')
    .add(b'|')
    .add(b'`')
    .add(b'\\');

/// A builder of links to source locations.
#[derive(Clone, Default)]
pub(crate) struct Links {
    /// The prefix of links to the files, or `None` if they have no address.
    base: Option<String>,
    /// The repository's web page, and the workspace's directory in it.
    web: Option<(String, String)>,
    /// The files and directories to which `base` applies. Empty means all.
    files: Vec<String>,
}

impl Links {
    /// Creates a builder of links to the audited commit, or else below the report's `source_base`.
    pub(crate) fn of(report: &AuditReport<'_>) -> Links {
        let (audit, provenance) = (report.audit, report.provenance);
        let is_exact = provenance.source_base.is_none() && audit.reading.differences.is_empty();
        let named = match &audit.target.target.source {
            TargetSource::Commit { repository, commit } if is_exact => {
                Some((&**repository, &**commit))
            }
            _ => None,
        };
        let page = report.repository.or(named.map(|own| own.0));
        let prefix = utf8_percent_encode(report.workspace_prefix, NOT_IN_LINKS).to_string();
        let links = Links {
            web: page.and_then(web_page).map(|page| (page, prefix)),
            ..Links::none()
        };

        let commit = match report.repository {
            Some(_) => provenance.commit.filter(|_| !report.is_dirty),
            None => named.map(|own| own.1),
        };
        let remote = commit.and_then(|own| links.at_commit(own, &[]).base);
        let local = provenance.source_base.map(|base| {
            let is_open = base.is_empty() || base.ends_with('/');
            format!("{base}{}", if is_open { "" } else { "/" })
        });
        Links {
            base: remote.or(local),
            ..links
        }
    }

    /// Creates a builder that makes no links, for edited source whose lines differ from those in
    /// the tree.
    pub(crate) fn none() -> Links {
        Links::default()
    }

    /// Creates a builder of links to some files of a commit, or to all if `files` is empty.
    pub(crate) fn at_commit(&self, commit: &str, files: &[String]) -> Links {
        let commit = utf8_percent_encode(commit, NOT_IN_LINKS);
        let web = self.web.as_ref();
        Links {
            base: web.map(|(page, prefix)| format!("{page}/blob/{commit}/{prefix}")),
            web: self.web.clone(),
            files: files.to_vec(),
        }
    }

    /// Formats a location as the name of its function, followed by its file and lines.
    pub(crate) fn place(&self, place: &Place) -> String {
        let lines = self.lines(&place.file, first_and_last(place.range));
        match place.item.is_empty() {
            true => lines,
            false => format!("{} at {lines}", code(&place.item)),
        }
    }

    /// Formats a line as `file:line`, linked if possible.
    pub(crate) fn line(&self, file: &str, line: u32) -> String {
        self.lines(file, (line, line))
    }

    /// Formats a line for a table.
    pub(crate) fn cell(&self, file: &str, line: u32) -> String {
        match file.contains('|') {
            true => code_cell(&format!("{file}:{line}")),
            false => self.line(file, line),
        }
    }

    fn lines(&self, file: &str, (first, last): (u32, u32)) -> String {
        let (label, fragment) = match first == last {
            true => (format!("{file}:{first}"), format!("#L{first}")),
            false => (
                format!("{file}:{first}-{last}"),
                format!("#L{first}-L{last}"),
            ),
        };
        let is_below = |above: &String| std::path::Path::new(file).starts_with(above);
        let is_covered = self.files.is_empty() || self.files.iter().any(is_below);
        let Some(base) = self.base.as_ref().filter(|_| is_covered) else {
            return code(&label);
        };

        let (base, file) = (visible_line(base), utf8_percent_encode(file, NOT_IN_LINKS));
        let mut address = String::new();
        for char in format!("{base}{file}{fragment}").chars() {
            match " ()<>|`\\\"".contains(char) {
                true => address += &format!("%{:02X}", u32::from(char)),
                false => address.push(char),
            }
        }
        // The link has the directory.
        let name = label.rsplit('/').next().unwrap_or(&label);
        format!("[{}]({address})", code(name))
    }
}

/// Returns the web page of a repository. The host of an SSH address may be a private alias, so it
/// must have a dot.
fn web_page(address: &str) -> Option<String> {
    let (scheme, rest) = address.split_once("://")?;
    let (host, path) = rest.split_once('/')?;
    let path = path.trim_matches('/');
    let path = path.strip_suffix(".git").unwrap_or(path);
    match scheme {
        "http" | "https" => Some(format!("{scheme}://{host}/{path}")),
        "ssh" | "git" if host.contains('.') => {
            Some(format!("https://{}/{path}", host.split(':').next()?))
        }
        _ => None,
    }
}

/// Returns the first and last line of a range. The end is exclusive, so a range that ends at the
/// start of a line does not include that line.
fn first_and_last(range: TextRange) -> (u32, u32) {
    let first = range.start.line;
    let last = if range.end.column > 1 {
        range.end.line
    } else {
        range.end.line.saturating_sub(1)
    };
    (first, last.max(first))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;
    use crate::sample::range;

    fn link(file: &str, change: impl Fn(&mut AuditReport<'_>)) -> String {
        let audit = sample::audit::audit();
        let mut report = sample::audit::report(&audit);
        change(&mut report);
        Links::of(&report).place(&Place {
            file: file.to_owned(),
            range: range(3, 1, 6, 1),
            item: String::new(),
            line_text: String::new(),
        })
    }

    #[test]
    fn a_clean_commit_is_linked_on_the_web() {
        let link = link("a.rs", |own| {
            own.repository = Some("ssh://example.org:22/o/r.git");
            (own.workspace_prefix, own.provenance.source_base) = ("rust/", Some(".."));
        });
        let address = "https://example.org/o/r/blob/d653cb4/rust/a.rs#L3-L5";
        assert_eq!(link, format!("[`a.rs:3-5`]({address})"));
    }

    #[test]
    fn a_dirty_tree_is_linked_on_the_disk_and_odd_paths_are_encoded() {
        let link = link("a (1).rs", |own| {
            (own.repository, own.is_dirty) = (Some("https://example.org/o/r"), true);
            own.provenance.source_base = Some("..");
        });
        assert_eq!(link, "[`a (1).rs:3-5`](../a%20%281%29.rs#L3-L5)");
    }

    #[test]
    fn source_without_an_address_is_not_linked() {
        let alias = link("a.rs", |own| own.repository = Some("ssh://alias/o/r"));
        assert_eq!(alias, "`a.rs:3-5`");
    }
}
