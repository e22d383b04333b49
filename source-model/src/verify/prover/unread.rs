//! Tracks code that was not analysed, and the functions and types that it may affect: items
//! disabled by `cfg`, parse gaps and missing files.

#![expect(
    clippy::disallowed_methods,
    reason = "this code has nothing but its text"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use crate::analysis::workspace::Workspace;
use crate::base::cfg::CfgExpr;
use crate::base::ids::TypeId;
use crate::base::pool::in_pool;
use crate::base::span::{FileId, Span, TextRange};
use crate::base::tokens::{byte_range, code_tokens, is_word, position_of};
use crate::project::sources::CrateSource;
use crate::syntax::ir::{Item, ItemKind, Name, PathRef, TypeRef};
use crate::syntax::lower::parse_file;
use crate::syntax::macros::definitions;
use crate::types::index::Owner;
use crate::verify::prover::effects::{Effect, Event, Gap, Use};
use crate::verify::prover::lowered::{Cursor, Lowered, first_segment, last_segment};
use crate::verify::prover::{DoubtStep, Prover, Subject};

/// The maximum depth to which the files of a disabled module are read. `#[path]` attributes can
/// form a cycle.
const MAX_DEPTH: u32 = 8;

/// The code of a workspace that was not analysed.
#[derive(Default)]
pub(super) struct Unread {
    declared: Vec<Declared>,
    /// The indices in `declared`, by name.
    by_name: BTreeMap<Name, Vec<usize>>,
    /// The locations at which a crate may contain arbitrary unknown items, each with the reason.
    holes: Vec<(DoubtStep, Name, Gap)>,
    /// The names of the constants whose type is a function. A call of one may run anything, because
    /// the initialiser of an associated constant is not stored.
    function_constants: BTreeSet<Name>,
    /// The associated constants among them, each with the text of its value.
    associated: Vec<(DoubtStep, Arc<str>)>,
    /// The names that `use .. as` introduces, each with the names that it stands for.
    aliases: BTreeMap<Name, Vec<Name>>,
    /// The names that follow `fn` somewhere, and whose function was not analysed.
    functions: BTreeSet<Name>,
    /// The macros of the files that were read, including those outside every package.
    macros: BTreeSet<Name>,
}

/// A name declared by an item whose `cfg` predicate is false.
#[derive(Clone)]
struct Declared {
    /// The location and `cfg` predicate of the disabled item. Its `item` field holds the crate's
    /// name.
    step: DoubtStep,
    name: Name,
    /// The source text of the name's item.
    text: Arc<str>,
    owner: Owners,
    /// `true` if the disabled item declares the name itself, and `false` if one of its members
    /// does.
    is_direct: bool,
    /// `true` if the name is introduced by `use .. as`, and so differs from the name of the
    /// imported item.
    is_alias: bool,
}

/// The names of the type and the trait that a function belongs to.
#[derive(Clone, Copy, Default, PartialEq)]
struct Owners {
    ty: Option<Name>,
    of_trait: Option<Name>,
}

impl Unread {
    pub(super) fn of(workspace: &Workspace) -> Unread {
        let mut unread = Unread {
            function_constants: function_constants(workspace),
            macros: workspace
                .files()
                .iter()
                .flat_map(|file| definitions(file.text(), &file.absolute))
                .map(|definition| definition.name)
                .collect(),
            ..Unread::default()
        };
        for source in &workspace.sources.crates {
            let files: BTreeSet<FileId> = source
                .module_files
                .values()
                .copied()
                .chain([source.root])
                .collect();
            for id in files {
                let file = workspace.file(id);
                let mut items = file.items();
                if let Some(predicate) = file
                    .outline
                    .cfg
                    .as_ref()
                    .filter(|predicate| !source.cfg.matches(predicate))
                {
                    items
                        .iter_mut()
                        .for_each(|item| item.cfg = Some(predicate.clone()));
                }

                let origin = (file.absolute.as_path(), file.text());
                unread.add_holes(workspace, source, id);
                unread.add_items((source, id, origin), &items, Owners::default());
            }
        }
        unread.functions = unread_functions(workspace);
        for (idx, declared) in unread.declared.iter().enumerate() {
            unread.by_name.entry(declared.name).or_default().push(idx);
        }
        unread
    }

    fn add_items(
        &mut self,
        (source, file, origin): (&CrateSource, FileId, (&Path, &str)),
        items: &[Item],
        owner: Owners,
    ) {
        for item in items {
            let (krate, span) = (
                source.name,
                Span {
                    file,
                    range: item.range.plain(),
                },
            );

            match (
                item.cfg
                    .as_ref()
                    .filter(|predicate| !source.cfg.matches(predicate)),
                &item.kind,
            ) {
                (Some(predicate), _) if is_for_tests(predicate) => {}
                (Some(predicate), _) => {
                    let step = DoubtStep {
                        span,
                        item: krate,
                        subject: Subject::Cfg {
                            krate,
                            predicate: predicate.clone(),
                        },
                    };
                    self.declare(
                        origin,
                        item,
                        &Declared {
                            step,
                            name: item.name,
                            text: "".into(),
                            owner,
                            is_direct: true,
                            is_alias: false,
                        },
                        0,
                    );
                }
                (None, ItemKind::Module { items: None, .. })
                    if !item.is_include()
                        && !source.module_files.contains_key(&(file, item.range)) =>
                {
                    self.add_hole(
                        (krate, span),
                        &item.name,
                        "is a module whose file could not be read",
                        Gap::Generated,
                    );
                }
                (None, ItemKind::Use(leaves)) => {
                    for leaf in leaves {
                        let original = leaf.path.last().filter(|last| **last != leaf.alias);
                        if let Some(original) = original.filter(|_| leaf.alias != "_" && !leaf.glob)
                        {
                            self.aliases.entry(leaf.alias).or_default().push(*original);
                        }
                    }
                }
                (None, ItemKind::Static(_))
                    if owner != Owners::default()
                        && self.function_constants.contains(&item.name) =>
                {
                    let (name, text) = (item.name, origin.1);
                    let subject = Subject::Call { name, path: None };
                    let step = DoubtStep {
                        span,
                        item: krate,
                        subject,
                    };
                    let own = text.get(byte_range(text, span.range)).unwrap_or(text);
                    let value = own.split_once('=').map_or("", |(_, value)| value);
                    self.associated.push((step, value.into()));
                }
                (None, _) => self.add_items((source, file, origin), item.members(), owners(item)),
            }
        }
    }

    fn declare(&mut self, (file, text): (&Path, &str), item: &Item, outer: &Declared, depth: u32) {
        let inner = Declared {
            owner: owners(item),
            is_direct: false,
            ..outer.clone()
        };

        match &item.kind {
            ItemKind::Use(leaves) if outer.is_direct => {
                self.declared.extend(leaves.iter().map(|leaf| Declared {
                    name: leaf.alias,
                    text: leaf.path.last().map_or("", |last| last.as_str()).into(),
                    is_alias: leaf.alias != "_" && leaf.path.last() != Some(&leaf.alias),
                    ..outer.clone()
                }));
            }
            ItemKind::Module { items: None, path } if depth < MAX_DEPTH => {
                let names = path.clone().map_or_else(
                    || vec![format!("{}.rs", item.name), format!("{}/mod.rs", item.name)],
                    |path| vec![path],
                );
                let folders = [file.with_extension(""), file.with_file_name("")];
                let mut candidates = folders
                    .iter()
                    .flat_map(|folder| names.iter().map(|name| folder.join(name)));
                let found = candidates
                    .find(|path| path.is_file())
                    .and_then(|path| Some((std::fs::read_to_string(&path).ok()?, path)));
                match found {
                    Some((text, path)) => parse_file(&text)
                        .items
                        .iter()
                        .for_each(|item| self.declare((&path, &text), item, &inner, depth + 1)),
                    // A build with that configuration would not compile.
                    None if path.is_none() => {}
                    None => self.holes.push((
                        outer.step.clone(),
                        "has a module whose file could not be read".into(),
                        Gap::Generated,
                    )),
                }
            }
            _ => item
                .members()
                .iter()
                .for_each(|member| self.declare((file, text), member, &inner, depth)),
        }

        // The text of an item that a macro made is the macro's call, which names the macro.
        let own = text.get(byte_range(text, item.range.plain()));
        self.declared.push(Declared {
            name: item.name,
            text: own.unwrap_or(text).into(),
            ..outer.clone()
        });
    }

    /// Adds a file's parse gaps and unread `include!` calls that are outside of any function.
    fn add_holes(&mut self, workspace: &Workspace, source: &CrateSource, id: FileId) {
        let (krate, file) = (source.name, workspace.file(id));
        let is_outside = |range: TextRange| {
            !workspace
                .functions()
                .iter()
                .any(|function| function.span.file == id && function.span.range.contains(range))
        };
        for gap in file.outline.gaps.iter().filter(|gap| is_outside(gap.range)) {
            let span = Span {
                file: id,
                range: gap.range.plain(),
            };
            let reason = format!("code stands here: {}", gap.reason);
            let text = Gap::Text(workspace.text(span).into());
            self.add_hole((krate, span), "unparsed", &reason, text);
        }

        let text = file.text();

        let tokens = text
            .contains("include!")
            .then(|| code_tokens(text))
            .into_iter()
            .flatten();
        for token in tokens.filter(|token| text[token.start..].starts_with("include!")) {
            let range = TextRange {
                start: position_of(text, token.start),
                end: position_of(text, token.end),
            };
            let mut links = source.module_files.keys();
            let is_read = links.any(|(from, call)| *from == id && call.contains(range));
            if is_outside(range) && !is_read {
                self.add_hole(
                    (krate, Span { file: id, range }),
                    "include!",
                    "brings in items that were not read",
                    Gap::Generated,
                );
            }
        }
    }

    fn add_hole(&mut self, (krate, span): (Name, Span), name: &str, reason: &str, gap: Gap) {
        let subject = Subject::Call {
            name: name.into(),
            path: None,
        };
        self.holes.push((
            DoubtStep {
                span,
                item: krate,
                subject,
            },
            reason.into(),
            gap,
        ));
    }

    fn events(&self, concerns: impl Fn(&Declared) -> bool) -> Vec<Event> {
        let event = |found: &Declared| {
            unread(
                found.step.clone(),
                &format!("has another `{}`, which was not read", found.name),
                Gap::Text(Arc::clone(&found.text)),
            )
        };
        self.declared
            .iter()
            .filter(|found| concerns(found) && !found.name.is_empty())
            .map(event)
            .collect()
    }
}

impl Prover<'_> {
    fn unread(&self) -> &Unread {
        let workspace = self.workspace;
        self.unread
            .get_or_init(|| in_pool(|| Unread::of(workspace)))
    }

    /// Returns `true` if an item whose `cfg` predicate is false declares `name`.
    pub(super) fn is_declared_unread(&self, name: Name) -> bool {
        self.unread().by_name.contains_key(&name)
    }

    /// Returns `true` if a function called `name`, which was not found, may be in code that was not
    /// read. Otherwise it belongs to a library, under a path that the workspace re-exports.
    pub(super) fn may_be_unread(&self, name: Name) -> bool {
        let unread = self.unread();
        unread.functions.contains(&name)
            || unread.by_name.contains_key(&name)
            || unread.function_constants.contains(&name)
            || !unread.holes.is_empty()
    }

    /// Returns `true` if `matters` accepts a word of `text`, or of a disabled item that it names,
    /// directly or not. A macro whose text is not at hand may stand for any word.
    pub(super) fn has_word(&self, text: &str, matters: impl Fn(Name) -> bool) -> bool {
        let (unread, mut open, mut seen) = (self.unread(), vec![text], BTreeSet::new());
        while let Some(text) = open.pop() {
            let words = code_tokens(text).filter(|token| text[token.bytes()].starts_with(is_word));
            for token in words {
                let word = Name::new(&text[token.bytes()]);
                let is_macro = text[token.end..].starts_with('!')
                    && (word == "include" || self.is_own_macro(word));
                if is_macro || matters(word) {
                    return true;
                }
                if seen.insert(word) {
                    let named = unread.by_name.get(&word).into_iter().flatten();
                    open.extend(named.map(|idx| &*unread.declared[*idx].text));
                    let originals = unread.aliases.get(&word).into_iter().flatten();
                    open.extend(originals.map(|name| name.as_str()));
                }
            }
        }
        false
    }

    /// Returns an [`Event`] for each associated constant that holds a function.
    pub(super) fn associated_functions(&self) -> impl Iterator<Item = Event> {
        self.unread().associated.iter().map(|(step, text)| {
            let reason = "holds a function that was not read";
            unread(step.clone(), reason, Gap::Text(Arc::clone(text)))
        })
    }

    pub(super) fn is_own_macro(&self, name: Name) -> bool {
        self.workspace.sources.macros.defines(name) || self.unread().macros.contains(&name)
    }

    pub(super) fn is_function_constant(&self, name: Name) -> bool {
        self.unread().function_constants.contains(&name)
    }

    /// Returns an [`Event`] for each piece of unanalysed code that affects a function. This covers
    /// its unparsed parts, its variants under other `cfg` options, and the unknown items of its
    /// crate.
    pub(super) fn unread_of_function(&self, lowered: &Lowered) -> Vec<Event> {
        let (index, data) = (self.index, self.index.fn_data(lowered.function));
        let own = match data.owner {
            Owner::Module => Owners::default(),
            Owner::Impl(id) => Owners {
                ty: type_name(&index.impls[id as usize].def.self_ty),
                of_trait: index.impls[id as usize].trait_name(),
            },
            Owner::Trait(id) => Owners {
                ty: None,
                of_trait: Some(last_segment(&index.trait_data(id).path).into()),
            },
        };
        let is_dispatched = matches!(data.owner, Owner::Trait(_))
            || index
                .trait_impl_of(lowered.function)
                .and_then(|data| data.of_trait)
                .is_some_and(|id| index.is_own_trait(id));

        let krate = index.crate_of(data.module).name;
        // Under another `cfg`, any name in the function may stand for an unread item.
        let words: BTreeSet<Name> = self
            .workspace
            .unread_tokens(data.span)
            .filter_map(Name::find)
            .collect();
        let mut events = self.unread().events(|other| {
            let is_cfg_variant = (other.step.item == krate && other.owner.ty == own.ty)
                || (is_dispatched && other.owner.of_trait == own.of_trait);
            let is_in_scope = other.is_alias
                || (other.is_direct
                    && other.owner == Owners::default()
                    && other.step.span.file == data.span.file);
            (other.name == data.name && is_cfg_variant)
                || (is_in_scope && words.contains(&other.name))
        });

        let holes = self
            .unread()
            .holes
            .iter()
            .filter(|(step, ..)| step.item == krate);
        events.extend(holes.map(|(step, reason, gap)| unread(step.clone(), reason, gap.clone())));

        let gaps = &self.workspace.file(data.span.file).outline.gaps;
        let reasons = [
            (
                gaps.iter().any(|gap| data.span.range.contains(gap.range)),
                "has a part that could not be parsed",
                Gap::Unknown,
            ),
            (
                data.is_rewritten,
                "has an attribute macro, which may have changed its code",
                Gap::Rewritten,
            ),
            (
                lowered.is_cut_off,
                "holds more guards and values than are followed",
                Gap::Unknown,
            ),
        ];
        let reasons = reasons.into_iter().filter(|(applies, ..)| *applies);
        events.extend(
            reasons
                .map(|(_, reason, gap)| unread(self.function_step(lowered.function), reason, gap)),
        );
        events
    }

    /// Returns an [`Event`] for each trait impl of `ty` that is disabled by `cfg`, and that the
    /// operation `used` (drop, clone, ..) would run.
    pub(super) fn unread_of_type(&self, ty: TypeId, used: Use) -> Vec<Event> {
        let path = self.index.type_data(ty).path;
        let name = Name::new(last_segment(&path));
        self.unread().events(|other| {
            other.owner.ty == Some(name)
                && other.step.item == first_segment(&path)
                && other.owner.of_trait.is_some_and(|name| used.calls(&name))
        })
    }

    /// Returns an [`Event`] for each definition of the static or constant `path` that is disabled
    /// by `cfg`.
    pub(super) fn unread_of_name(&self, path: Name) -> Vec<Event> {
        self.unread().events(|other| {
            other.name == last_segment(&path) && other.step.item == first_segment(&path)
        })
    }
}

/// Returns the names of the functions that a file declares more often than the analysis has seen, as
/// in the arguments of a macro that was not expanded.
fn unread_functions(workspace: &Workspace) -> BTreeSet<Name> {
    let mut counts: BTreeMap<&str, i32> = BTreeMap::new();
    let mut tokens = workspace.all_tokens();
    while tokens.any(|token| token == "fn") {
        *counts.entry(tokens.next().unwrap_or_default()).or_default() += 1;
    }
    let mut seen = BTreeSet::new();
    for function in workspace
        .functions()
        .iter()
        .filter(|function| seen.insert(function.span))
    {
        *counts
            .entry(last_segment(function.path.as_str()))
            .or_default() -= 1;
    }
    let unread = counts.into_iter().filter(|(_, n)| *n > 0);
    unread.map(|(name, _)| Name::new(name)).collect()
}

/// Returns the names of the constants whose type has a function in it, in unread code too.
fn function_constants(workspace: &Workspace) -> BTreeSet<Name> {
    let (mut tokens, mut names) = (workspace.all_tokens(), BTreeSet::new());
    while tokens.any(|token| token == "const") {
        if let (Some(name), Some(":")) = (tokens.next(), tokens.next()) {
            let mut ty = tokens
                .by_ref()
                .take_while(|token| !matches!(*token, "=" | ";" | "{"));
            names.extend(
                ty.any(|token| matches!(token, "fn" | "Fn"))
                    .then(|| Name::new(name)),
            );
        }
    }
    names
}

/// Returns `true` if the predicate only holds for tests and documentation, so that the code is not
/// part of any program.
pub(super) fn is_for_tests(predicate: &CfgExpr) -> bool {
    let is_test = |part: &CfgExpr| matches!(part, CfgExpr::Flag(flag) if matches!(flag.as_str(), "test" | "doc" | "doctest"));
    predicate.value_given(&is_test) == Some(false)
}

fn unread(step: DoubtStep, reason: &str, gap: Gap) -> Event {
    Event {
        step: Some(step),
        effects: vec![Effect::Unread(reason.into(), gap)],
        ..Event::default()
    }
}

fn owners(item: &Item) -> Owners {
    match &item.kind {
        ItemKind::Impl(def) => Owners {
            ty: type_name(&def.self_ty),
            of_trait: def.of_trait.as_ref().map(PathRef::name),
        },
        ItemKind::Trait(_) => Owners {
            ty: None,
            of_trait: Some(item.name),
        },
        _ => Owners::default(),
    }
}

fn type_name(ty: &TypeRef) -> Option<Name> {
    match ty {
        TypeRef::Path(path) => path.segments.last().map(|last| last.name),
        TypeRef::Ref(inner, _) => type_name(inner),
        _ => None,
    }
}

impl Cursor<'_> {
    /// Returns the text of this unanalysed expression, unless it comes from a macro's definition.
    pub(super) fn gap(self) -> Gap {
        match self.range().start.call() {
            0 => Gap::Text(self.prover.workspace.text(self.span()).into()),
            _ => Gap::Unknown,
        }
    }
}
