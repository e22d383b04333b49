//! Renders audits as one self-contained HTML page. The content is that of the Markdown report, so
//! the two cannot differ.

use interlock_claims::internal::VerdictKind;
use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd, html::push_html};

use crate::audit::markdown::{FOLDS, page_markdown};
use crate::audit::report::{AuditPage, is_web};
use crate::text::visible::visible;

const STYLE: &str = include_str!("html.css");
const SIGNATURE: &str =
    "<p class=\"signature\"><span>Read by</span><span>Date</span><span>Signature</span></p>\n";

/// Renders [`audit_html`](crate::audit_html) with the code of each claim.
#[must_use]
pub fn pages_html(pages: &[AuditPage<'_>]) -> String {
    let names: Vec<&str> = pages.iter().map(|own| own.report.name).collect();
    let article = |own: &AuditPage<'_>| {
        let body = html(&page_markdown(&own.travelling()));
        format!("<article>\n{body}{SIGNATURE}</article>\n")
    };
    let title = format!("Audit: {}", names.join(", "));
    document(&title, &String::from_iter(pages.iter().map(article)))
}

/// Returns a page with this markup as its body.
pub(crate) fn document(title: &str, body: &str) -> String {
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n\
         <title>{}</title>\n<style>\n{STYLE}</style>\n</head>\n<body>\n{body}</body>\n</html>\n",
        escaped(title)
    )
}

/// Converts Markdown, in which only the [`FOLDS`] count as markup.
pub(crate) fn html(markdown: &str) -> String {
    let events: Vec<Event<'_>> = Parser::new_ext(markdown, Options::ENABLE_TABLES).collect();
    let mut shown = Vec::new();
    let (mut is_in_local_link, mut is_in_diff) = (false, false);
    for (at, event) in events.iter().enumerate() {
        shown.push(match event.clone() {
            Event::Html(text) if FOLDS.contains(&&*text) => Event::Html(text),
            Event::Html(text) | Event::InlineHtml(text) => Event::Text(text),
            Event::Start(Tag::Image { .. }) | Event::End(TagEnd::Image) => continue,
            Event::Start(Tag::Link { dest_url, .. }) if !is_web(&dest_url) => {
                is_in_local_link = true;
                continue;
            }
            Event::End(TagEnd::Link) if std::mem::take(&mut is_in_local_link) => continue,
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
                Some(Event::Text(word)) if VerdictKind::parse(word).is_some() => {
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
