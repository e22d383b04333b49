//! Reads the lock orders of a Markdown file: the numbered lists under a heading "Order".

use interlock_source::ListedLock;
use pulldown_cmark::{Event, HeadingLevel, Parser, Tag, TagEnd};

use super::lock_orders::Lines;

/// The headings that start a section of orders, in lower case.
const HEADINGS: [&str; 3] = ["order", "lock order", "locking order"];

/// The words that may stand between the names of one entry.
const SEPARATORS: [&str; 5] = ["", "and", "or", "&", "+"];

/// The signs that may lead from an entry's names to a description that starts with code.
const DESCRIPTION_SIGNS: [char; 7] = [':', '.', '(', '-', '–', '—', ' '];

/// A list: the names of each entry.
type List = Vec<Vec<ListedLock>>;

/// Returns the lists of a page, or the line and description of its first fault.
pub(super) fn parse(text: &str) -> Result<Vec<List>, (u32, &'static str)> {
    let lines = Lines::of(text);
    let events = Parser::new(text).into_offset_iter();
    let events: Vec<_> = events
        .map(|(event, range)| (event, lines.at(range.start)))
        .collect();
    let strays = stray_entries(&events);
    let refuse_stray = |line: u32| match strays.binary_search(&line) {
        Ok(_) => Err((
            line,
            "Markdown does not read this line as an entry: check the spaces around its number, \
             and put a blank line before a list",
        )),
        Err(_) => Ok(()),
    };
    let mut events = events.into_iter();

    let mut lists: Vec<List> = Vec::new();
    let mut section: Option<HeadingLevel> = None;
    let mut first_heading = None;
    while let Some((event, line)) = events.next() {
        match event {
            Event::Start(Tag::Heading { level, .. }) => {
                section = section.filter(|outer| level > *outer);
                if is_order_heading(&inside(&mut events)) {
                    section = section.or(Some(level));
                    first_heading = first_heading.or(Some(line));
                }
            }
            Event::Start(Tag::List(number)) => {
                let items = inside(&mut events);
                let Some(number) = number.filter(|_| section.is_some()) else {
                    continue;
                };
                items.iter().try_for_each(|(_, line)| refuse_stray(*line))?;
                // Text between two entries splits a list, but the numbers go on.
                match lists.last_mut().filter(|_| number > 1) {
                    Some(list) => list.extend(entries(items)?),
                    None => lists.push(entries(items)?),
                }
            }
            _ if section.is_some() => refuse_stray(line)?,
            _ => {}
        }
    }

    match first_heading {
        None => Err((
            1,
            "there is no heading `Order`, with a numbered list of locks below it",
        )),
        Some(line) if lists.is_empty() => Err((line, "this section has no numbered list of locks")),
        Some(_) => Ok(lists),
    }
}

/// Returns the lines that start with a number and a name like an entry, but are plain text.
fn stray_entries(events: &[(Event<'_>, u32)]) -> Vec<u32> {
    let is_number = |text: &str| {
        let digits = text.trim().strip_suffix(['.', ')']);
        digits.is_some_and(|digits| digits.parse::<u32>().is_ok())
    };
    let strays = events.windows(3).filter_map(|three| match three {
        [
            (Event::SoftBreak | Event::HardBreak | Event::Start(Tag::Paragraph), _),
            (Event::Text(text), line),
            (Event::Code(_), _),
        ] if is_number(text) => Some(*line),
        _ => None,
    });
    strays.collect()
}

/// Takes the events up to the end of the element that has just started.
fn inside<'a>(events: &mut impl Iterator<Item = (Event<'a>, u32)>) -> Vec<(Event<'a>, u32)> {
    let mut depth = 1_usize;
    let inner = events.take_while(|(event, _)| {
        match event {
            Event::Start(_) => depth += 1,
            Event::End(_) => depth -= 1,
            _ => {}
        }
        depth > 0
    });
    inner.collect()
}

fn is_order_heading(events: &[(Event<'_>, u32)]) -> bool {
    let words = events.iter().filter_map(|(event, _)| match event {
        Event::Text(text) => Some(text.to_lowercase()),
        _ => None,
    });
    let title: String = words.collect();
    HEADINGS.contains(&title.trim_matches(|char: char| !char.is_alphabetic()))
}

fn entries(items: Vec<(Event<'_>, u32)>) -> Result<List, (u32, &'static str)> {
    let (mut events, mut list) = (items.into_iter(), Vec::new());
    while let Some((_, line)) = events.next() {
        let names = leading_names(&inside(&mut events))?;
        if names.is_empty() {
            return Err((
                line,
                "this entry does not start with a lock's name in backticks",
            ));
        }
        list.push(names);
    }
    Ok(list)
}

/// Returns the names in backticks that start an entry. The rest of the entry is a description.
fn leading_names(events: &[(Event<'_>, u32)]) -> Result<Vec<ListedLock>, (u32, &'static str)> {
    let mut names = Vec::new();
    for (at, (event, line)) in events.iter().enumerate() {
        match event {
            Event::Code(name) => names.push(ListedLock::new(name, *line)),
            Event::Text(text) if SEPARATORS.contains(&text.trim_matches([' ', ',', '/'])) => {}
            Event::Start(Tag::Paragraph | Tag::Emphasis | Tag::Strong | Tag::Link { .. })
            | Event::End(TagEnd::Emphasis | TagEnd::Strong | TagEnd::Link)
            | Event::SoftBreak => {}
            _ if !names.is_empty() && starts_with_link_to_name(&events[at..]) => {
                return Err((
                    *line,
                    "give each lock its own entry, or put commas between names that share a rank",
                ));
            }
            _ => break,
        }
    }
    Ok(names)
}

/// Returns `true` if only a sign such as `->` or `<` stands before the next name.
fn starts_with_link_to_name(events: &[(Event<'_>, u32)]) -> bool {
    let mut between = String::new();
    for (event, _) in events {
        match event {
            Event::Text(text) => between.push_str(text),
            Event::Code(_) => {
                let sign = between.trim_matches(DESCRIPTION_SIGNS);
                return !sign.is_empty() && !sign.contains(char::is_alphanumeric);
            }
            _ => break,
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::parse;

    /// Returns the lists as text: `name@line`, with `=` within an entry and `|` between lists.
    fn read(text: &str) -> Result<String, u32> {
        let lists = parse(text).map_err(|(line, _)| line)?;
        let lists = lists.iter().map(|list| {
            let entries = list.iter().map(|entry| {
                let names = entry.iter().map(|it| format!("{}@{}", it.name, it.line));
                names.collect::<Vec<_>>().join("=")
            });
            entries.collect::<Vec<_>>().join(" ")
        });
        Ok(lists.collect::<Vec<_>>().join(" | "))
    }

    #[test]
    fn only_the_numbered_lists_of_the_section_count() {
        let text = "1. `x`\n## Order\n1. `a`: see `y`\n   1. `z`\n2. **`b`**, `c` and `d`\n\n\
                    - `w`\n### More\n1. `e`\n2. `f`\n## Edges\n1. `v`\n";
        assert_eq!(read(text).unwrap(), "a@3 b@5=c@5=d@5 | e@9 f@10");
    }

    #[test]
    fn a_list_goes_on_after_a_paragraph() {
        let text = "# Lock order:\n1. `a`\n\nLeaves:\n\n2. `b`\n";
        assert_eq!(read(text).unwrap(), "a@2 b@6");
    }

    #[test]
    fn a_page_that_declares_nothing_is_a_fault() {
        assert_eq!(read("# Locks\n1. `a`\n2. `b`\n"), Err(1));
        assert_eq!(read("\n# Order\n- `a`\n- `b`\n"), Err(2));
        assert_eq!(read("# Order\n1. `a`\n2. the `b` lock\n"), Err(3));
        assert_eq!(read("# Order\n1. `a`\n2.\n"), Err(3));
    }

    #[test]
    fn a_name_that_looks_listed_is_never_skipped() {
        assert_eq!(read("# Order\n1. `a` & `b` - `c`\n").unwrap(), "a@2=b@2");
        for rest in [
            "2. `b` -> `c`",
            "2. `b` < `c`",
            "2. `b`; `c`",
            "2.`b`",
            "    2. `b`",
        ] {
            assert_eq!(
                read(&format!("# Order\n1. `a`\n{rest}\n")),
                Err(3),
                "{rest}"
            );
        }
        assert_eq!(read("# Order\n1. `a`\n\nLeaves:\n2. `b`\n"), Err(5));
        assert!(read("Old:\n2. `x`\n# Order\n1. `a`\n").is_ok());
    }

    /// Writes lists in random styles, reads them back, and then reads every prefix.
    #[test]
    fn any_style_of_list_is_read_back() {
        let mut seed = 0x2545_f491_4f6c_dd1d_u64;
        let mut pick = |choices: &[&'static str]| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            choices[(seed >> 33) as usize % choices.len()]
        };
        for _ in 0..50 {
            let mut text = pick(&["", "é\n\n1. no\n\n", "```\n# Order\n```\n"]).to_owned();
            text += pick(&["# Order\n", "ORDER\n---\n", "### 2. *Lock order*\n\n"]);
            let (dot, mut expected) = (pick(&[".", ")"]), Vec::new());
            for number in 1..6 {
                let name = format!("T{number}::{}", pick(&["a", "_b_", "*", "c[]", "d()"]));
                expected.push(format!("{name}@{}", text.lines().count() + 1));
                let bold = pick(&["", "**"]);
                text += &format!("{number}{dot} {bold}`{name}`{bold}");
                text += pick(&[
                    "\n",
                    ": `x`\n\n",
                    " - é\n   `y`\n",
                    "\n   - `z`\n",
                    "\n\nso\n\n",
                ]);
            }
            assert_eq!(read(&text), Ok(expected.join(" ")), "{text}");
            for (end, _) in text.char_indices() {
                drop(parse(&text[..end]));
            }
        }
    }
}
