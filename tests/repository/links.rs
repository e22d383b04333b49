//! Checks the links and anchors of all Markdown pages, and the book's table of contents.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use super::house_rules::assert_none;

const SUMMARY: &str = "docs/SUMMARY.md";

/// The pages, by their paths from the repository's root.
type Pages = BTreeMap<PathBuf, Page>;

#[derive(Default)]
struct Page {
    anchors: Vec<String>,
    links: Vec<Link>,
}

/// A link within the repository. Its anchor is empty if it leads to a whole file.
struct Link {
    file: PathBuf,
    anchor: String,
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Reads the pages below a folder, except build products and the expected output of tests.
fn pages_in(folder: &Path) -> Pages {
    let mut pages = Pages::new();
    for entry in std::fs::read_dir(root().join(folder)).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        let path = folder.join(&name);
        if name.starts_with('.') || name == "target" || name == "expected" {
            continue;
        }
        if entry.file_type().unwrap().is_dir() {
            pages.extend(pages_in(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            let page = parse(&path, &std::fs::read_to_string(entry.path()).unwrap());
            pages.insert(path, page);
        }
    }
    pages
}

fn parse(path: &Path, text: &str) -> Page {
    let (mut page, mut heading) = (Page::default(), String::new());
    for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(words) | Event::Code(words) => heading.push_str(&words),
            Event::End(TagEnd::Heading(_)) => page.anchors.push(anchor(&heading, &page.anchors)),
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. })
                if !dest_url.contains(':') =>
            {
                page.links.push(resolve(path, &dest_url));
            }
            _ => {}
        }
    }
    page
}

/// Returns the anchor that the book and a git host give to a heading. A repeated one is numbered.
fn anchor(heading: &str, earlier: &[String]) -> String {
    let mut plain = heading.to_lowercase().replace(' ', "-");
    plain.retain(|sign| sign.is_alphanumeric() || "-_".contains(sign));
    let numbered = (1..=earlier.len()).map(|n| format!("{plain}-{n}"));
    let mut candidates = std::iter::once(plain.clone()).chain(numbered);
    candidates.find(|anchor| !earlier.contains(anchor)).unwrap()
}

fn resolve(page: &Path, address: &str) -> Link {
    let (relative, anchor) = address.split_once('#').unwrap_or((address, ""));
    let mut file = page.to_owned();
    if !relative.is_empty() {
        file.pop();
    }
    for part in Path::new(relative).components() {
        if part != Component::ParentDir || !file.pop() {
            file.push(part);
        }
    }
    Link {
        file,
        anchor: anchor.to_owned(),
    }
}

fn links_where(pages: &Pages, is_wrong: impl Fn(&Path, &Link) -> bool) -> Vec<String> {
    let mut found = Vec::new();
    for (path, page) in pages {
        for Link { file, anchor } in page.links.iter().filter(|link| is_wrong(path, link)) {
            found.push(format!("{}: {}#{anchor}", path.display(), file.display()));
        }
    }
    found
}

fn broken_links(pages: &Pages) -> Vec<String> {
    links_where(pages, |_, link| match pages.get(&link.file) {
        Some(page) => !link.anchor.is_empty() && !page.anchors.contains(&link.anchor),
        // The book cannot show a directory.
        None => !root().join(&link.file).is_file(),
    })
}

fn links_into_source(pages: &Pages) -> Vec<String> {
    links_where(pages, |path, link| {
        (path.starts_with("docs") || path == Path::new("README.md"))
            && link
                .file
                .extension()
                .is_some_and(|extension| extension == "rs")
    })
}

fn unlisted_pages(pages: &Pages) -> Vec<String> {
    let listed = &pages[Path::new(SUMMARY)].links;
    pages
        .keys()
        .filter(|path| path.starts_with("docs") && *path != Path::new(SUMMARY))
        .filter(|path| !listed.iter().any(|link| link.file == **path))
        .map(|path| format!("{SUMMARY} lacks {}", path.display()))
        .collect()
}

#[test]
fn every_link_leads_somewhere() {
    assert_none(&broken_links(&pages_in(Path::new(""))));
}

#[test]
fn every_redirect_leads_somewhere() {
    let book = std::fs::read_to_string(root().join("book.toml")).unwrap();
    let (_, redirects) = book.split_once("[output.html.redirect]\n").unwrap();
    let mut pages = pages_in(Path::new(""));
    let mut page = Page::default();
    for line in redirects.replace(".html", ".md").replace('"', "").lines() {
        let (from, to) = line.trim_start_matches('/').split_once(" = ").unwrap();
        assert!(!pages.contains_key(Path::new(from)), "{from} exists");
        page.links.push(resolve(Path::new(from), to));
    }
    pages.insert("book.toml".into(), page);
    assert_none(&broken_links(&pages));
}

#[test]
fn no_page_for_users_links_into_source() {
    assert_none(&links_into_source(&pages_in(Path::new(""))));
}

#[test]
fn the_book_lists_every_page() {
    assert_none(&unlisted_pages(&pages_in(Path::new("docs"))));
}

#[test]
fn wrong_links_and_unlisted_pages_are_caught() {
    let texts = [
        (SUMMARY, "[good](a.md#1-a-b) [gone](a.md#c) ![gone](b.svg)"),
        (
            "docs/a.md",
            "# 1. A `b`\n# 1. A b\n[good](#1-a-b-1) [source](../build.rs)",
        ),
        ("docs/unlisted.md", ""),
        ("lints/docs/notes.md", "[allowed](../../build.rs)"),
    ];
    let pages = Pages::from(texts.map(|(path, text)| (path.into(), parse(Path::new(path), text))));
    assert_eq!(broken_links(&pages).len(), 2);
    assert_eq!(links_into_source(&pages).len(), 1);
    assert_eq!(unlisted_pages(&pages).len(), 1);
}
