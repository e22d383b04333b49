//! Determines which functions and types the workspace's programs use, and which only its tests use.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::analysis::call_graph::{Follow, close_over};
use crate::analysis::feasibility::Feasibility;
use crate::analysis::lazy_statics::named_in_statics;
use crate::analysis::threads::processes::crates_of_programs;
use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::base::memo::Memo;
use crate::base::tokens::is_word;
use crate::body::built::BuiltBody;
use crate::body::constructions::Construction;
use crate::project::sources::Sources;
use crate::syntax::ir::{Name, TypeRef};
use crate::types::index::exports::Exports;
use crate::types::index::{FnData, Index, Owner, names_in};

/// The usage of functions and types in packages that nothing outside the workspace can depend on.
#[derive(Debug, Default)]
pub(crate) struct Usage {
    /// The `pub` functions that can only be called directly, from inside the workspace. Trait
    /// methods and functions that a macro may call are excluded. So are private functions: the
    /// compiler warns about unused ones, so they have callers unless they allow `dead_code`.
    pub(crate) internal: HashSet<u32>,
    /// The functions that code without a body here can call: another crate, also through a trait,
    /// a macro or the reader of a static.
    pub(crate) open: HashSet<u32>,
    /// The open functions that an attribute or a static hands to other code.
    pub(crate) registered: HashSet<u32>,
    /// The functions that are used as values, each with the bodies that do so.
    pub(crate) named: HashMap<u32, Vec<BodyId>>,
    /// The functions that pass a function without code in the workspace as a value.
    pub(crate) naming_outside: HashSet<u32>,
    /// The non-test functions that contain a struct expression of each type, by type path.
    makers: HashMap<Name, BTreeSet<u32>>,
    /// The functions that return their own type, and take no value of that type.
    pub(crate) constructors: HashSet<u32>,
    /// The types that tests construct with a struct expression.
    made_in_tests: HashSet<Name>,
    /// The names that occur in the types of statics, whose initialisers belong to no function.
    in_statics: HashSet<Name>,
    /// The answers to whether anything builds a variant, by its name.
    pub(crate) variants: Memo<&'static str, Feasibility>,
    /// The unused functions and types, computed on first use.
    unused: OnceLock<Unused>,
}

/// The functions and types that no program uses, by path, each with whether tests use it.
#[derive(Debug, Default)]
struct Unused {
    functions: HashMap<Name, InTests>,
    types: HashMap<Name, InTests>,
    /// The words of each file that was searched for a function, with their counts.
    words: Memo<usize, Arc<HashMap<Name, usize>>>,
}

/// `true` if tests use the function or type.
type InTests = bool;

impl Usage {
    pub(crate) fn of(sources: &Sources, index: &Index, bodies: &[BuiltBody]) -> Usage {
        let mut usage = Usage::default();
        let mut names = Vec::new();
        index
            .statics
            .iter()
            .for_each(|data| names_in(&data.def.ty, &mut names));
        usage.in_statics.extend(names);

        let in_initialisers = named_in_statics(index);
        let crates = crates_of_programs(&sources.project.packages);
        let exports = Exports::of(index, |krate| !crates.contains(krate));
        for body in bodies {
            for made in &body.made {
                match made {
                    Construction::Object { owner, .. } | Construction::Plain(owner)
                        if body.is_test =>
                    {
                        usage.made_in_tests.insert(*owner);
                    }
                    _ if body.is_test => {}
                    Construction::NamedOutside => {
                        usage.naming_outside.insert(body.id.function);
                    }
                    Construction::Named(function) => {
                        usage.named.entry(*function).or_default().push(body.id)
                    }
                    Construction::Object { owner, .. } | Construction::Plain(owner) => {
                        usage
                            .makers
                            .entry(*owner)
                            .or_default()
                            .insert(body.id.function);
                    }
                    _ => {}
                }
            }

            let data = &index.fns[body.id.function as usize];
            usage
                .constructors
                .extend(is_constructor(data).then_some(body.id.function));
            if body.is_test || body.id.part > 0 {
                continue;
            }
            let is_of_trait = match data.owner {
                Owner::Trait(_) => true,
                Owner::Impl(id) => index.impls[id as usize].def.of_trait.is_some(),
                Owner::Module => false,
            };
            let krate = body.item.split("::").next().unwrap_or_default();
            // An attribute may register a function, but on a private method it only wraps the code.
            let is_private_method = data.def.self_param.is_some() && !data.is_public;
            let is_exposed = (data.is_rewritten && !is_private_method)
                || index.exposed.contains(&FnId(body.id.function));
            let may_be_unused = if data.is_public {
                crates.contains(krate)
            } else {
                data.def
                    .allowed_lints
                    .iter()
                    .any(|lint| lint == "dead_code")
            };
            if may_be_unused && !is_of_trait && !is_exposed {
                usage.internal.insert(body.id.function);
            }

            let function = FnId(body.id.function);
            let is_exported = index.crate_of(data.module).is_library
                && !crates.contains(krate)
                && exports.has_function(index, function);
            let is_registered = is_exposed || in_initialisers.contains(&function);
            if is_registered {
                usage.registered.insert(body.id.function);
            }
            if is_exported || is_registered || exports.has_trait_of(index, function) {
                usage.open.insert(body.id.function);
            }
        }

        usage
    }
}

impl Workspace {
    /// Returns `true` if no program runs the function at path `item`. It is called only by tests,
    /// or not at all.
    #[must_use]
    pub fn is_run_by_no_program(&self, item: &str) -> bool {
        Name::find(item).is_some_and(|item| self.unused().functions.contains_key(&item))
    }

    /// Returns `true` if neither a program nor a test runs the function at path `item`.
    #[must_use]
    pub fn is_run_by_nobody(&self, item: &str) -> bool {
        Name::find(item).is_some_and(|item| self.unused().functions.get(&item) == Some(&false))
            && !self.is_mentioned(item)
    }

    /// Returns `true` if the function's name occurs anywhere besides its declaration, for example
    /// in a static table of functions.
    fn is_mentioned(&self, item: &str) -> bool {
        let name = item.rsplit("::").next().unwrap_or_default();
        // Attributes, unread macros and disabled code have only tokens.
        let mut n_mentions = 0;
        self.tokens_of_files_with(name).any(|(file_idx, tokens)| {
            let counts = self.unused().words.get(file_idx, || {
                let mut counts = HashMap::default();
                for word in tokens
                    .flat_map(|token| token.split(|char| !is_word(char)))
                    .filter(|word| !word.is_empty())
                {
                    *counts.entry(Name::new(word)).or_default() += 1;
                }
                Arc::new(counts)
            });
            n_mentions += counts.get(&Name::new(name)).unwrap_or(&0);
            n_mentions > 1
        })
    }

    /// Returns `true` if no program constructs the type at path `ty`.
    #[must_use]
    pub fn is_made_by_no_program(&self, ty: &str) -> bool {
        Name::find(ty).is_some_and(|ty| self.unused().types.contains_key(&ty))
    }

    /// Returns `true` if neither a program nor a test constructs the type at path `ty`.
    #[must_use]
    pub fn is_made_by_nobody(&self, ty: &str) -> bool {
        let last = ty.rsplit("::").next().and_then(Name::find);
        Name::find(ty).is_some_and(|ty| self.unused().types.get(&ty) == Some(&false))
            && last.is_none_or(|last| !self.usage.in_statics.contains(&last))
    }

    /// Returns `true` if every function that constructs the type runs repeatedly, so that many
    /// instances exist.
    #[must_use]
    pub fn is_made_often(&self, ty: &Name) -> bool {
        self.usage.makers.contains_key(ty) && self.makers(*ty).all(|maker| self.is_repeated(maker))
    }

    /// Returns the non-test functions that contain a struct expression of the type at path `ty`.
    pub(crate) fn makers(&self, ty: Name) -> impl Iterator<Item = BodyId> {
        let makers = self.usage.makers.get(&ty).into_iter().flatten();
        makers.map(|function| BodyId::of(*function))
    }

    fn unused(&self) -> &Unused {
        self.usage.unused.get_or_init(|| Unused::of(self))
    }
}

impl Unused {
    fn of(workspace: &Workspace) -> Unused {
        let (usage, bodies) = (&workspace.usage, workspace.bodies());
        let calls = workspace.calls();
        let callees = |function: u32| {
            let points = workspace
                .bodies_of(function)
                .iter()
                .flat_map(|body| &body.points);
            points
                .flat_map(|point| Follow::Possible.targets(point))
                .map(|target| target.function)
        };
        let functions = || bodies.iter().filter(|body| body.id.part == 0);

        let (mut used, mut tested) = (HashSet::default(), HashSet::default());
        let entries = functions().filter(|body| {
            !body.is_test
                && (!usage.internal.contains(&body.id.function)
                    || usage.named.contains_key(&body.id.function)
                    || body.item.ends_with("::main")
                    || calls
                        .unresolved_sites(body.id)
                        .any(|site| !site.caller.is_test))
        });
        // A trait call may run a mock, but no program does.
        let is_test = |function: &u32| {
            workspace
                .bodies_of(*function)
                .first()
                .is_some_and(|body| body.is_test)
        };
        close_over(
            &mut used,
            entries.map(|body| body.id.function),
            |function| callees(function).filter(|callee| !is_test(callee)),
        );
        let tests = functions().filter(|body| {
            body.is_test
                || (!used.contains(&body.id.function)
                    && calls.unresolved_sites(body.id).next().is_some())
        });
        close_over(&mut tested, tests.map(|body| body.id.function), callees);

        let unused = bodies
            .iter()
            .filter(|body| !body.is_test && !used.contains(&body.id.function));
        let types = usage
            .makers
            .iter()
            .filter(|(_, makers)| !makers.iter().any(|maker| used.contains(maker)));
        let is_made_in_tests = |ty: &Name, makers: &BTreeSet<u32>| {
            makers.iter().any(|maker| tested.contains(maker)) || usage.made_in_tests.contains(ty)
        };
        Unused {
            functions: unused
                .map(|body| (body.item, tested.contains(&body.id.function)))
                .collect(),
            types: types
                .map(|(ty, makers)| (*ty, is_made_in_tests(ty, makers)))
                .collect(),
            words: Memo::default(),
        }
    }
}

fn is_constructor(data: &FnData) -> bool {
    let names_owner = |ty: &TypeRef| {
        let (owner, mut names) = (
            data.path.rsplit("::").nth(1).unwrap_or_default(),
            Vec::new(),
        );
        names_in(ty, &mut names);
        names.iter().any(|name| name == "Self" || name == owner)
    };
    let mut given = data.def.params.iter().map(|param| match &param.ty {
        TypeRef::Ref(to, _) => to,
        ty => ty,
    });
    data.def.self_param.is_none() && names_owner(&data.def.ret) && !given.any(names_owner)
}
