//! Renders audits as one self-contained HTML page. The content is that of the Markdown report, so
//! the two cannot differ.

use interlock_claims::TargetSource;
use percent_encoding::percent_decode_str;
use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd, html::push_html};

use crate::Provenance;
use crate::audit_markdown::{anchor, audit_pages};
use crate::audit_report::AuditReport;
use crate::visible::visible;

const STYLE: &str = include_str!("audit_html.css");
const SIGNATURE: &str =
    "<p class=\"signature\"><span>Read by</span><span>Date</span><span>Signature</span></p>\n";
const VERDICTS: [&str; 5] = ["VERIFIED", "REFUTED", "INCONCLUSIVE", "STALE", "NOT RUN"];

/// Renders audits as an HTML page without scripts or external resources. In print, each audit's
/// summary starts a page, and so does the rest.
#[must_use]
pub fn audit_html(reports: &[AuditReport<'_>]) -> String {
    let names: Vec<&str> = reports.iter().map(|report| report.name).collect();
    let mut page = format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n\
         <title>Audit: {}</title>\n<style>\n{STYLE}</style>\n</head>\n<body>\n",
        escaped(&names.join(", "))
    );
    for report in reports {
        // The page travels without the source tree, so only a repository can be linked to.
        let is_remote = report.provenance.source_base.is_none()
            && matches!(&report.audit.target.target.source, TargetSource::Commit { repository, .. } if is_web(repository));
        let provenance = Provenance {
            source_base: (!is_remote).then_some(""),
            ..report.provenance
        };
        let (first, rest) = audit_pages(report.audit, provenance);
        page += &format!(
            "<article>\n<section class=\"summary\">\n{}{SIGNATURE}</section>\n<section class=\"details\">\n{}</section>\n</article>\n",
            html(&first),
            html(&rest)
        );
    }
    page + "</body>\n</html>\n"
}

fn is_web(address: &str) -> bool {
    address.starts_with("https://") || address.starts_with("http://")
}

fn html(markdown: &str) -> String {
    let events: Vec<Event<'_>> = Parser::new_ext(markdown, Options::ENABLE_TABLES).collect();
    let mut shown = Vec::new();
    let (mut file, mut is_in_diff) = (None, false);
    for (at, event) in events.iter().enumerate() {
        shown.push(match event.clone() {
            Event::Html(text) | Event::InlineHtml(text) => Event::Text(text),
            Event::Start(Tag::Image { .. }) | Event::End(TagEnd::Image) => continue,
            Event::Start(Tag::Heading { level, .. }) => {
                let id = escaped(&anchor(&heading_text(&events[at..])));
                let id = (level as usize <= 2).then(|| format!(" id=\"{id}\""));
                Event::Html(format!("<{level}{}>", id.unwrap_or_default()).into())
            }
            Event::Start(Tag::Link { dest_url, .. })
                if !dest_url.starts_with('#') && !is_web(&dest_url) =>
            {
                file = Some(dest_url);
                continue;
            }
            Event::End(TagEnd::Link) if let Some(address) = file.take() => {
                let path = address.split('#').next().unwrap_or_default();
                let path = escaped(&percent_decode_str(path).decode_utf8_lossy());
                Event::Html(format!(" in <span class=\"file\">{path}</span>").into())
            }
            Event::Start(Tag::CodeBlock(kind)) => {
                is_in_diff = kind == CodeBlockKind::Fenced("diff".into());
                event.clone()
            }
            Event::End(TagEnd::CodeBlock) => {
                is_in_diff = false;
                event.clone()
            }
            Event::Text(text) if is_in_diff => Event::Html(diff(&text).into()),
            Event::Start(Tag::Strong) => match events.get(at + 1) {
                Some(Event::Text(word)) if VERDICTS.contains(&&**word) => {
                    let class = word.to_lowercase().replace(' ', "-");
                    Event::Html(format!("<strong class=\"verdict {class}\">").into())
                }
                _ => event.clone(),
            },
            other => other,
        });
    }

    let mut text = String::new();
    push_html(&mut text, shown.into_iter());
    text
}

/// Returns the text of the heading that the first event starts.
fn heading_text(events: &[Event<'_>]) -> String {
    let is_inside = |event: &&Event<'_>| !matches!(event, Event::End(TagEnd::Heading(_)));
    let texts = events.iter().take_while(is_inside).map(|own| match own {
        Event::Text(text) | Event::Code(text) => text,
        _ => "",
    });
    texts.collect()
}

fn diff(text: &str) -> String {
    let line = |line: &str| match line.chars().next() {
        Some('+') => format!("<ins>{}</ins>\n", escaped(line)),
        Some('-') => format!("<del>{}</del>\n", escaped(line)),
        _ => format!("{}\n", escaped(line)),
    };
    text.lines().map(line).collect()
}

fn escaped(text: &str) -> String {
    visible(text)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}
