//! Writes expressions for values of the workspace's own types, and keeps the objects that the
//! parties of a trial share.

use std::collections::{BTreeMap, BTreeSet};

use super::host::{Host, last_segment};
use super::kinds::{Bindings, Kind};
use crate::base::ids::{FnId, TypeId, position};
use crate::syntax::ir::{Field, Name, Variant};
use crate::types::index::{Owner, Shape};

/// The maximum number of the workspace's types that are nested in one value.
const DEPTH_MAX: usize = 6;

/// The maximum number of values that are attempted for one trial.
const N_VALUES_MAX: usize = 5_000;

/// The maximum number of options of one choice that lead to trials of their own.
const N_OPTIONS_MAX: usize = 6;

/// The library types that hold exactly one value.
const WRAPPERS: [&str; 7] = ["Arc", "Rc", "Box", "Mutex", "RwLock", "RefCell", "Cell"];

/// The option taken for each question. A question that is missing takes its first option.
pub(super) type Choices = BTreeMap<String, usize>;

/// An expression, or the reason that there is none, as a lower-case fragment.
pub(super) type Written<T = String> = Result<T, String>;

/// The state of writing one trial.
pub(super) struct Writer<'a> {
    pub(super) host: &'a Host<'a>,
    choices: &'a Choices,
    /// The questions that were asked, each with its number of options.
    pub(super) asked: Vec<(String, usize)>,
    pub(super) obstacles: Vec<String>,
    /// The variables, in the order of their declarations.
    pub(super) objects: Vec<Object>,
    /// The types whose values are being written, outermost first.
    pub(super) open: Vec<Kind>,
    /// The types of the objects that the current call already receives.
    pub(super) passed: Vec<Kind>,
    /// The index of the party whose call is being written.
    pub(super) party_idx: usize,
    /// The name of the parameter or field whose value is being written.
    pub(super) label: Name,
    pub(super) n_numbers: usize,
    n_values: usize,
}

/// A variable of a trial.
#[derive(Clone)]
pub(super) struct Object {
    pub(super) kind: Kind,
    pub(super) name: String,
    pub(super) value: String,
    pub(super) is_arc: bool,
}

/// The forms in which a value is accepted.
#[derive(Clone, Copy, PartialEq)]
enum Form {
    Plain,
    PlainOrArc,
}

/// A way to make a value of one of the workspace's types.
#[derive(Clone, Copy)]
enum Way<'a> {
    Function(FnId),
    Default,
    Literal,
    Variant(&'a Variant),
}

impl<'a> Writer<'a> {
    pub(super) fn new(host: &'a Host<'a>, choices: &'a Choices) -> Writer<'a> {
        Writer {
            host,
            choices,
            asked: Vec::new(),
            obstacles: Vec::new(),
            objects: Vec::new(),
            open: Vec::new(),
            passed: Vec::new(),
            party_idx: 0,
            label: Name::default(),
            n_numbers: 0,
            n_values: 0,
        }
    }

    /// Returns the index of the option that this trial takes.
    pub(super) fn choose(&mut self, question: &str, n_options: usize) -> usize {
        if !self.asked.iter().any(|(earlier, _)| earlier == question) {
            self.asked
                .push((question.to_owned(), n_options.min(N_OPTIONS_MAX)));
        }
        let chosen = self.choices.get(question).copied().unwrap_or(0);
        chosen.min(n_options.saturating_sub(1))
    }

    /// Runs `write`, and forgets its variables and questions if it fails.
    pub(super) fn attempt<T>(&mut self, write: impl FnOnce(&mut Self) -> Written<T>) -> Written<T> {
        let (n_objects, n_asked) = (self.objects.len(), self.asked.len());
        write(self).inspect_err(|_| {
            self.objects.truncate(n_objects);
            self.asked.truncate(n_asked);
        })
    }

    pub(super) fn value(&mut self, kind: &Kind) -> Written {
        self.n_values += 1;
        if self.n_values > N_VALUES_MAX {
            return Err(format!("more than {N_VALUES_MAX} values were attempted"));
        }
        match kind {
            Kind::Own(id, args) => Ok(self.own_value(*id, args, Form::Plain)?.0),
            _ => self.library_value(kind),
        }
    }

    /// Returns `true` if references to values of this type refer to the trial's variables.
    pub(super) fn is_shared(&self, kind: &Kind) -> bool {
        let is_lock = |name: &str| ["Mutex", "RwLock", "DashMap"].contains(&name);
        match kind {
            Kind::Own(..) => true,
            // Two fields of one lock type are different locks, so only the parties share those.
            _ => self.open.is_empty() && kind.library_name().is_some_and(is_lock),
        }
    }

    /// Returns the index of the object for the next argument of a type. A call's first such argument
    /// gets the first object, and so on; every second party gets the first two in reverse. No call
    /// gets one object twice, because that would itself cause a hang.
    pub(super) fn object(&mut self, kind: &Kind) -> Written<usize> {
        let known = self.objects.iter().enumerate();
        let known: Vec<usize> = known
            .filter_map(|(at, object)| (object.kind == *kind).then_some(at))
            .collect();
        let mut ordinal = self
            .passed
            .iter()
            .filter(|earlier| *earlier == kind)
            .count();
        self.passed.push(kind.clone());
        if self.open.is_empty() && (ordinal > 0 || known.len() > 1) {
            ordinal = match self.choose("objects", 2) {
                0 if self.party_idx % 2 == 1 && known.len() > 1 && ordinal < 2 => 1 - ordinal,
                _ => ordinal,
            };
        }
        if let Some(object_idx) = known.get(ordinal) {
            return Ok(*object_idx);
        }

        let (value, is_arc) = match kind {
            Kind::Own(id, args) => self.own_value(*id, args, Form::PlainOrArc)?,
            _ => (self.value(kind)?, false),
        };
        self.objects.push(Object {
            kind: kind.clone(),
            name: self.variable_for(kind),
            value,
            is_arc,
        });
        Ok(self.objects.len() - 1)
    }

    /// Returns a clone of an object.
    pub(super) fn clone_of_object(&mut self, kind: &Kind) -> Written {
        let object_idx = self.object(kind)?;
        let object = &self.objects[object_idx];
        Ok(match object.is_arc {
            true => format!("(*{}).clone()", object.name),
            false => format!("{}.clone()", object.name),
        })
    }

    /// Returns the name of an object, after putting the object into an `Arc` if it is in none.
    pub(super) fn object_in_arc(&mut self, kind: &Kind) -> Written {
        let object_idx = self.object(kind)?;
        let object = &mut self.objects[object_idx];
        if !std::mem::replace(&mut object.is_arc, true) {
            object.value = format!("std::sync::Arc::new({})", object.value);
        }
        Ok(object.name.clone())
    }

    /// Returns a name that is no keyword and hides no function, such as `the_cluster_2`.
    fn variable_for(&self, kind: &Kind) -> String {
        let type_name = match kind {
            Kind::Own(id, _) => last_segment(self.host.index.type_data(*id).path.as_str()),
            _ => "Lock",
        };
        let mut name = "the".to_owned();
        for char in type_name.chars().filter(|char| char.is_alphanumeric()) {
            name.extend(char.is_uppercase().then_some('_'));
            name.extend(char.to_lowercase());
        }
        match self.objects.iter().any(|object| object.name == name) {
            true => format!("{name}_{}", self.objects.len() + 1),
            false => name,
        }
    }

    /// Returns a value, and `true` if it is in an `Arc`.
    fn own_value(&mut self, id: TypeId, args: &[Kind], form: Form) -> Written<(String, bool)> {
        let path = self.host.index.type_data(id).path;
        let name = last_segment(&path);
        let kind = Kind::Own(id, args.to_vec());
        if self.open.contains(&kind) {
            return Err(format!("making a `{name}` needs another one"));
        }
        if self.open.len() >= DEPTH_MAX {
            return Err(format!("`{name}` is more than {DEPTH_MAX} types deep"));
        }

        let ways = self.ways(id);
        let mut n_skipped = self.choose(&path, ways.len());
        let mut first_reason = None;
        self.open.push(kind);
        let found = ways.iter().find_map(|way| {
            let written = self.attempt(|writer| {
                let value = writer.made(*way, id, args)?;
                if value.1 && form == Form::Plain {
                    return Err("it is only made in an `Arc`".to_owned());
                }
                // The chosen option counts the ways that work.
                match n_skipped.checked_sub(1) {
                    Some(rest) => n_skipped = rest,
                    None => return Ok(value),
                }
                Err("it has no further constructor".to_owned())
            });
            let keep = |reason| first_reason = first_reason.take().or(Some(reason));
            written.map_err(keep).ok()
        });
        self.open.pop();

        found.ok_or_else(|| match first_reason {
            Some(reason) => format!("no `{name}` can be made: {reason}"),
            None => format!("`{name}` has no constructor, `Default` or fields that the test sees"),
        })
    }

    /// Lists the ways to make a type, most promising first. A literal follows the type's own
    /// constructors, because it may break invariants.
    fn ways(&self, id: TypeId) -> Vec<Way<'a>> {
        let (host, data) = (self.host, self.host.index.type_data(id));
        let makers = host.makers.get(&id).into_iter().flatten();
        let mut ways: Vec<Way<'a>> = makers.map(|maker| Way::Function(*maker)).collect();
        ways.extend(host.implements(id, "Default").then_some(Way::Default));
        match &data.shape {
            Shape::Enum(def) => ways.extend(def.variants.iter().map(Way::Variant)),
            Shape::Struct(def) => {
                let mut fields = def.fields.iter();
                let is_open = fields.all(|field| host.sees(data.module, field.visibility));
                ways.extend(is_open.then_some(Way::Literal));
            }
        }

        ways.sort_by_cached_key(|way| match way {
            Way::Variant(variant) => (host.rank_of_variant(&variant.name), variant.fields.len()),
            Way::Function(function) => {
                let data = host.index.fn_data(*function);
                let is_own = host.impl_of(data).and_then(|of_impl| of_impl.self_type) == Some(id);
                let rank = match is_own {
                    true if data.name == "new" => 3,
                    true => 5,
                    false => 7,
                };
                (rank, data.def.params.len())
            }
            Way::Default => (4, 0),
            Way::Literal => (6, 0),
        });
        ways
    }

    fn made(&mut self, way: Way<'_>, id: TypeId, args: &[Kind]) -> Written<(String, bool)> {
        let (host, data) = (self.host, self.host.index.type_data(id));
        let path = || host.expression_path(id, args);
        let value = match way {
            Way::Function(function) => return self.made_by(function, id, args),
            Way::Default => {
                self.refuse_harmful_default(id, args)?;
                match path() {
                    Ok(path) => format!("<{path} as Default>::default()"),
                    Err(_) => "Default::default()".to_owned(),
                }
            }
            Way::Literal => path()? + &self.fields(id, args, data.fields())?,
            Way::Variant(unit) if unit.fields.is_empty() => format!("{}::{}", path()?, unit.name),
            Way::Variant(variant) => {
                let fields = self.fields(id, args, variant.fields.iter())?;
                format!("{}::{}{fields}", path()?, variant.name)
            }
        };
        Ok((value, false))
    }

    /// Fails if a type's `default` is harmful. A derived one also runs those of the fields.
    fn refuse_harmful_default(&self, id: TypeId, args: &[Kind]) -> Written<()> {
        let host = self.host;
        let is_wrapper = |kind: &Kind| {
            kind.library_name()
                .is_some_and(|name| WRAPPERS.contains(&name))
        };
        let (mut open, mut seen) = (vec![Kind::Own(id, args.to_vec())], BTreeSet::new());
        while let Some(kind) = open.pop() {
            match kind {
                Kind::Own(id, args) if seen.insert(id) => {
                    let mut impls = host.index.impls_of_type(id);
                    let written =
                        impls.find(|of_impl| of_impl.trait_name() == Some("Default".into()));
                    for function in written.iter().flat_map(|of_impl| of_impl.fns.values()) {
                        self.refuse_harmful(*function)?;
                    }
                    let fields = host.index.type_data(id).fields();
                    let derived = fields.filter(|_| written.is_none());
                    open.extend(derived.map(|field| host.kind_of_field(id, &args, field)));
                }
                Kind::Library(_, ref inner) if is_wrapper(&kind) => open.extend(inner.clone()),
                Kind::Tuple(parts) => open.extend(parts),
                Kind::Slice(item) => open.push(*item),
                _ => {}
            }
        }
        Ok(())
    }

    fn made_by(&mut self, function: FnId, id: TypeId, args: &[Kind]) -> Written<(String, bool)> {
        let (host, data) = (self.host, self.host.index.fn_data(function));
        let result = host.result_of(data);
        let (made, suffix, is_arc) = unwrapped(result.output().unwrap_or(&result));
        let mut bindings = Bindings::new();
        if !made.unify(&Kind::Own(id, args.to_vec()), &mut bindings) {
            return Err(format!("`{}` has other type arguments", data.name));
        }
        let mut call = self.helper_call(function, bindings, None)?;
        if result.output().is_some() {
            call = self.blocked_on(&call);
        }
        Ok((call + &suffix, is_arc))
    }

    /// Returns the part of a literal that follows its path.
    fn fields<'f>(
        &mut self,
        id: TypeId,
        args: &[Kind],
        fields: impl Iterator<Item = &'f Field>,
    ) -> Written {
        let (host, module) = (self.host, self.host.index.type_data(id).module);
        let fields = fields.filter(|field| host.index.predicate_holds(module, field.cfg.as_ref()));
        let (mut parts, mut is_tuple) = (Vec::new(), false);
        for field in fields {
            self.label = field.name;

            let value = self.value(&host.kind_of_field(id, args, field))?;
            is_tuple = field.name.starts_with(|char: char| char.is_ascii_digit());
            parts.push(match is_tuple {
                true => value,
                false => format!("{}: {value}", field.name),
            });
        }
        Ok(match parts.join(", ") {
            parts if parts.is_empty() => " {}".to_owned(),
            parts if is_tuple => format!("({parts})"),
            parts => format!(" {{ {parts} }}"),
        })
    }
}

impl Host<'_> {
    /// Lists the functions that return one of the workspace's types, except for those of traits.
    pub(super) fn find_makers(&self) -> BTreeMap<TypeId, Vec<FnId>> {
        let mut makers: BTreeMap<TypeId, Vec<FnId>> = BTreeMap::new();
        for (at, data) in self.index.fns.iter().enumerate() {
            let is_of_trait = matches!(data.owner, Owner::Trait(_))
                || (self.impl_of(data)).is_some_and(|of_impl| of_impl.def.of_trait.is_some());
            if data.is_model || data.is_test || is_of_trait {
                continue;
            }
            let result = self.result_of(data);
            if let (Kind::Own(id, _), ..) = unwrapped(result.output().unwrap_or(&result)) {
                makers.entry(*id).or_default().push(FnId(position(at)));
            }
        }
        makers
    }

    /// Returns the path of a type as an expression has it, such as `Pool::<u32>`.
    pub(super) fn expression_path(&self, id: TypeId, args: &[Kind]) -> Written {
        let name = self.index.type_data(id).path;
        for argument in args {
            if let Kind::Unknown(what) = argument {
                return Err(format!(
                    "its type argument must be {what}, and none is known"
                ));
            }
        }
        let unseen = || format!("the test cannot name `{name}`");
        let path = self.type_path(id).ok_or_else(unseen)?;
        Ok(match args {
            [] => path,
            _ => format!("{path}::<{}>", self.spelled_list(args)),
        })
    }
}

/// Returns the type that a function's result contains, the code that takes it out, and `true` if it
/// stays in an `Arc`.
fn unwrapped(result: &Kind) -> (&Kind, String, bool) {
    let (inner, step) = match result {
        Kind::Library(_, args) => match (result.library_name(), args.first()) {
            (Some("Arc"), Some(inner)) => return (inner, String::new(), true),
            (Some("Result"), Some(inner)) => (inner, ".ok().expect(\"a value\")"),
            (Some("Option"), Some(inner)) => (inner, ".expect(\"a value\")"),
            _ => return (result, String::new(), false),
        },
        Kind::Tuple(parts) if !parts.is_empty() => (&parts[0], ".0"),
        _ => return (result, String::new(), false),
    };
    let (made, rest, is_arc) = unwrapped(inner);
    (made, format!("{step}{rest}"), is_arc)
}
