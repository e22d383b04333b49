//! Gives a story the names and the lines of the source that has just run.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use interlock_source::LineCol;
use interlock_source::internal::{WrittenCall, WrittenCalls};

use crate::protocol::failure::Failure;
use crate::protocol::step::ObjectKind;
use crate::protocol::story::{Action, Actor, Quote, Site, Story};

/// The numbers of lines that are quoted before and after a call's own, and of characters in each.
const N_LINES_BEFORE: u32 = 3;
const N_LINES_AFTER: u32 = 4;
const LINE_CHARS_MAX: usize = 240;

/// The files of a story, each read and lexed once.
struct Source<'a> {
    files: BTreeMap<&'a Path, (&'a str, WrittenCalls<'a>)>,
}

impl Failure {
    /// Completes the story, and gives the atomics in the table of steps the names that it has found.
    pub(crate) fn read_source(&mut self) {
        self.long_story.iter_mut().for_each(Story::read_source);
        let Some(story) = &mut self.story else { return };
        let uses = Vec::from_iter(story.objects.iter().map(|object| object.uses.clone()));
        story.read_source();

        let is_atomic = |kind| kind == Some(ObjectKind::Atomic);
        for step in self.steps.iter_mut().filter(|it| is_atomic(it.object_kind)) {
            let is_here = |site: &Site| {
                (step.file.as_ref(), step.line, step.column)
                    == (Some(&site.file), Some(site.line), site.column)
            };
            let mut named = story.objects.iter().zip(&uses);
            if let Some((object, _)) = named.find(|(_, sites)| sites.iter().any(is_here))
                && !named.any(|(_, sites)| sites.iter().any(is_here))
            {
                step.object_name = object.name.clone().unwrap_or_default();
            }
        }
    }
}

impl Story {
    /// Names the actors and the objects, and quotes each site.
    pub fn read_source(&mut self) {
        let mut texts = BTreeMap::<PathBuf, String>::new();
        let mut paths = Vec::from_iter(self.sites_mut().filter_map(|site| site.path.clone()));
        let uses = self.objects.iter().flat_map(|object| &object.uses);
        paths.extend(uses.filter_map(|site| site.path.clone()));
        for path in paths {
            texts.entry(path).or_insert_with_key(|path| {
                let text = std::fs::read_to_string(path).unwrap_or_default();
                text.trim_start_matches('\u{feff}').to_owned()
            });
        }
        let files = texts.iter();
        let files = files.map(|(path, text)| (&**path, (&**text, WrittenCalls::of(text))));
        let source = Source {
            files: files.collect(),
        };

        for actor in self.actors.iter_mut().filter(|actor| actor.name.is_empty()) {
            actor.name = source.actor_name(actor);
        }
        for object in &mut self.objects {
            let uses = std::mem::take(&mut object.uses);
            // The analyser knows a lock's declaration, unless it has only an expression for it.
            let declared = object.name.take_if(|name| !name.starts_with("self."));
            object.name = declared
                .or_else(|| source.object_name(&uses))
                .or(object.name.take());
        }
        number_namesakes(self.actors.iter_mut().map(|actor| &mut actor.name));
        number_namesakes(self.objects.iter_mut().flat_map(|object| &mut object.name));
        // The function that runs may be the poll of a future, or have no symbol at all.
        for step in self.steps.iter_mut().filter(|it| it.action == Action::Call) {
            let written = step
                .calls
                .first()
                .and_then(|site| source.call_at(site)?.method);
            if let Some(method) = written.filter(|_| !step.method.ends_with("::drop")) {
                step.method = method;
            }
        }
        for site in self.sites_mut() {
            let call = source.call_at(site);
            site.quote = source.quote(site, call.as_ref());
            site.code = call.map(|call| call.code);
            site.path = None;
        }
    }
}

impl Source<'_> {
    fn call_at(&self, site: &Site) -> Option<WrittenCall> {
        let (text, calls) = self.files.get(site.path.as_deref()?)?;
        let line = site.line;
        // Debug information counts a column in bytes.
        let own = text.lines().nth(line.checked_sub(1)? as usize)?;
        let before = own.get(..site.column.checked_sub(1)? as usize)?;
        let column = u32::try_from(before.chars().count()).ok()? + 1;
        let mut call = calls.at(LineCol { line, column })?;

        // The parameter of a macro has another name at each use.
        let start = call.range.start;
        let first_line = text.lines().nth(start.line.saturating_sub(1) as usize);
        let mut earlier = first_line?
            .chars()
            .take(start.column.saturating_sub(1) as usize);
        if earlier.by_ref().last() == Some('$') {
            call.code.insert(0, '$');
            call.receiver = None;
        }
        Some(call)
    }

    /// Names a closure after the variable that has its handle, or else after the function that spawns it.
    fn actor_name(&self, actor: &Actor) -> String {
        let own = actor.spawned.iter().find(|site| !site.dependency);
        let binding = own.and_then(|site| self.call_at(site)?.binding);
        let binding = binding.map(|name| name.trim_start_matches('_').to_owned());
        match (binding.filter(|name| !name.is_empty()), own) {
            (Some(binding), _) => binding,
            (None, Some(site))
                if actor.spawned.last() != Some(site) || site.function.contains("::") =>
            {
                let function = site.function.rsplit("::").next().unwrap_or_default();
                format!("{function} {}", actor.kind.id())
            }
            _ => actor.kind.id().to_owned(),
        }
    }

    /// Returns the best of the names at an object's uses: a field of `self`, another field, a variable.
    fn object_name(&self, uses: &[Site]) -> Option<String> {
        let names = uses.iter().filter_map(|site| {
            let receiver = self.call_at(site)?.receiver?;
            let (owner, function) = site
                .function
                .rsplit_once("::")
                .unwrap_or(("", &site.function));
            let field = receiver.strip_prefix("self.").filter(|_| !owner.is_empty());
            let has_call = receiver.contains('(');
            Some(match field {
                Some(field) => (
                    (has_call, field.contains('.'), 0),
                    format!("{owner}::{field}"),
                ),
                None if receiver == "self" && !owner.is_empty() => {
                    ((true, true, 3), owner.to_owned())
                }
                None if has_call
                    || receiver.contains(['.', ':'])
                    || !receiver.contains(char::is_lowercase) =>
                {
                    ((has_call, true, 1), receiver)
                }
                None => ((false, true, 2), format!("{function}::{receiver}")),
            })
        });
        names.min_by_key(|(rank, _)| *rank).map(|(_, name)| name)
    }

    /// Marks a call, or else the code of its whole line.
    fn quote(&self, site: &Site, call: Option<&WrittenCall>) -> Option<Quote> {
        let (text, _) = self.files.get(site.path.as_deref()?)?;
        let first_line = site.line.saturating_sub(N_LINES_BEFORE).max(1);
        let numbered = (1..=site.line.saturating_add(N_LINES_AFTER)).zip(text.lines());
        let lines = numbered.filter(|(number, _)| *number >= first_line);
        let lines =
            lines.map(|(_, line)| String::from_iter(line.trim_end().chars().take(LINE_CHARS_MAX)));
        let lines = Vec::from_iter(lines);

        let own = lines.get(site.line.checked_sub(first_line)? as usize)?;
        let column_after = |n_chars: usize| u32::try_from(n_chars).unwrap_or(0) + 1;
        let indent = own.chars().take_while(|char| char.is_whitespace()).count();
        let mut start = (site.line, column_after(indent));
        let mut end = (site.line, column_after(own.chars().count()));
        if let Some(range) = call.map(|call| call.range) {
            if range.start.line >= first_line {
                start = (range.start.line, range.start.column);
            }
            end = end.min((range.end.line, range.end.column));
        }
        Some(Quote {
            first_line,
            lines,
            start: start.min(end),
            end,
        })
    }
}

fn number_namesakes<'a>(names: impl Iterator<Item = &'a mut String>) {
    let mut groups = BTreeMap::<String, Vec<&mut String>>::new();
    for name in names {
        groups.entry(name.clone()).or_default().push(name);
    }
    for namesakes in groups.into_values().filter(|group| group.len() > 1) {
        for (number, name) in (1..).zip(namesakes) {
            *name += &format!(" #{number}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parameter_of_a_macro_names_no_object() {
        let text = "macro_rules! take { ($v:expr) => {\n$v.lock() } }\nfn set() {\nv.lock(); }";
        let path = Path::new("lib.rs");
        let source = Source {
            files: BTreeMap::from([(path, (text, WrittenCalls::of(text)))]),
        };
        let name_at = |line, column| {
            source.object_name(&[Site {
                function: "set".to_owned(),
                path: Some(path.to_owned()),
                line,
                column,
                ..Site::default()
            }])
        };
        assert_eq!(
            [name_at(2, 4), name_at(4, 3)],
            [None, Some("set::v".to_owned())]
        );
    }
}
