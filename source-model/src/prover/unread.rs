//! Tracks code that was not analysed, and the functions and types that it may affect: items
//! disabled by `cfg`, parse gaps and missing files.

use std::collections::BTreeSet;
use std::path::Path;

use crate::cfg::CfgExpr;
use crate::index::Owner;
use crate::ir::{Item, ItemKind, Name, TypeRef};
use crate::lower::parse_file;
use crate::prover::leads::{Event, Lead, Use};
use crate::prover::lowered::{Lowered, first_segment, last_segment};
use crate::prover::{DoubtStep, Prover, Subject};
use crate::sources::{CrateSource, in_pool};
use crate::span::{FileId, Span, TextRange};
use crate::tokens::{code_tokens, position_of};
use crate::types::TypeId;
use crate::workspace::Workspace;

/// The maximum depth to which the files of a disabled module are read. `#[path]` attributes can
/// form a cycle.
const MAX_DEPTH: u32 = 8;

/// The code of a workspace that was not analysed.
#[derive(Default)]
pub(super) struct Unread {
    declared: Vec<Declared>,
    /// The locations at which a crate may contain arbitrary unknown items, each with the reason.
    holes: Vec<(DoubtStep, Name)>,
    /// The names of the constants whose type is a function. A call of one may run anything, because
    /// the initialiser of an associated constant is not stored.
    function_constants: BTreeSet<Name>,
}

/// A name declared by an item whose `cfg` predicate is false.
#[derive(Clone)]
struct Declared {
    /// The location and `cfg` predicate of the disabled item. Its `item` field holds the crate's
    /// name.
    step: DoubtStep,
    name: Name,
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
        let mut unread = Unread::default();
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
                    .filter(|own| !source.cfg.matches(own))
                {
                    items
                        .iter_mut()
                        .for_each(|item| item.cfg = Some(predicate.clone()));
                }

                unread.add_items((source, id, &file.absolute), &items, Owners::default());
                unread.add_holes(workspace, source, id);
            }
        }
        unread
    }

    fn add_items(
        &mut self,
        (source, file, path): (&CrateSource, FileId, &Path),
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
                item.cfg.as_ref().filter(|own| !source.cfg.matches(own)),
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
                        path,
                        item,
                        &Declared {
                            step,
                            name: item.name,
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
                        krate,
                        span,
                        &item.name,
                        "is a module whose file could not be read",
                    );
                }
                (None, _) => self.add_items((source, file, path), item.members(), owners(item)),
            }
        }
    }

    fn declare(&mut self, file: &Path, item: &Item, outer: &Declared, depth: u32) {
        let inner = Declared {
            owner: owners(item),
            is_direct: false,
            ..outer.clone()
        };

        match &item.kind {
            ItemKind::Use(leaves) if outer.is_direct => {
                self.declared.extend(leaves.iter().map(|leaf| Declared {
                    name: leaf.alias,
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
                        .for_each(|item| self.declare(&path, item, &inner, depth + 1)),
                    // A build with that configuration would not compile.
                    None if path.is_none() => {}
                    None => self.holes.push((
                        outer.step.clone(),
                        "has a module whose file could not be read".into(),
                    )),
                }
            }
            _ => item
                .members()
                .iter()
                .for_each(|member| self.declare(file, member, &inner, depth)),
        }

        self.declared.push(Declared {
            name: item.name,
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
                .any(|own| own.span.file == id && own.span.range.contains(range))
        };
        for gap in file.outline.gaps.iter().filter(|gap| is_outside(gap.range)) {
            self.add_hole(
                krate,
                Span {
                    file: id,
                    range: gap.range.plain(),
                },
                "unparsed",
                &format!("code stands here: {}", gap.reason),
            );
        }

        let text = file.text();
        let constants = text
            .split("const ")
            .skip(1)
            .filter_map(|rest| rest.split(['=', ';']).next()?.split_once(':'));
        let functions = constants.filter(|(_, ty)| ty.contains("fn(") || ty.contains("Fn("));
        self.function_constants
            .extend(functions.map(|(name, _)| Name::new(name.trim())));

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
                    krate,
                    Span { file: id, range },
                    "include!",
                    "brings in items that were not read",
                );
            }
        }
    }

    fn add_hole(&mut self, krate: Name, span: Span, name: &str, reason: &str) {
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
        ));
    }

    fn events(&self, concerns: impl Fn(&Declared) -> bool) -> Vec<Event> {
        let event = |found: &Declared| {
            unread(
                found.step.clone(),
                &format!("has another `{}`, which was not read", found.name),
            )
        };
        self.declared
            .iter()
            .filter(|found| !found.name.is_empty() && concerns(found))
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

    pub(super) fn is_function_constant(&self, name: Name) -> bool {
        self.unread().function_constants.contains(&name)
    }

    /// Returns an [`Event`] for each piece of unanalysed code that affects a function. This covers
    /// its unparsed parts, its variants under other `cfg` options, and the unknown items of its
    /// crate.
    pub(super) fn unread_of_function(&self, lowered: &Lowered) -> Vec<Event> {
        let (index, data) = (&self.index, self.index.fn_data(lowered.function));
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
        let text = self.workspace.digest_text(data.span);
        let mut events = self.unread().events(|other| {
            let is_cfg_variant = (other.step.item == krate && other.owner.ty == own.ty)
                || (is_dispatched && other.owner.of_trait == own.of_trait);
            let is_in_scope = other.is_alias
                || (other.is_direct
                    && other.owner == Owners::default()
                    && other.step.span.file == data.span.file);
            (other.name == data.name && is_cfg_variant)
                || (is_in_scope && text.split(' ').any(|word| other.name == word))
        });

        let holes = self
            .unread()
            .holes
            .iter()
            .filter(|(step, _)| step.item == krate);
        events.extend(holes.map(|(step, reason)| unread(step.clone(), reason)));

        let gaps = &self.workspace.file(data.span.file).outline.gaps;
        let reasons = [
            (
                gaps.iter().any(|gap| data.span.range.contains(gap.range)),
                "has a part that could not be parsed",
            ),
            (
                data.is_rewritten,
                "has an attribute macro, which may have changed its code",
            ),
            (
                lowered.is_cut_off,
                "holds more guards and values than are followed",
            ),
        ];
        let reasons = reasons.into_iter().filter(|(applies, _)| *applies);
        events.extend(
            reasons.map(|(_, reason)| unread(self.function_step(lowered.function), reason)),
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
                && other.owner.of_trait.is_some_and(|own| used.calls(&own))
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

/// Returns `true` if the predicate only holds for tests and documentation, so that the code is not
/// part of any program.
pub(super) fn is_for_tests(predicate: &CfgExpr) -> bool {
    let is_test = |part: &CfgExpr| matches!(part, CfgExpr::Flag(flag) if matches!(flag.as_str(), "test" | "doc" | "doctest"));
    predicate.value_given(&is_test) == Some(false)
}

fn unread(step: DoubtStep, reason: &str) -> Event {
    Event {
        step: Some(step),
        leads: vec![Lead::Unread(reason.into())],
        ..Event::default()
    }
}

fn owners(item: &Item) -> Owners {
    match &item.kind {
        ItemKind::Impl(def) => Owners {
            ty: type_name(&def.self_ty),
            of_trait: def
                .of_trait
                .as_ref()
                .and_then(|path| Some(path.segments.last()?.name)),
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
        TypeRef::Ref(inner) => type_name(inner),
        _ => None,
    }
}
