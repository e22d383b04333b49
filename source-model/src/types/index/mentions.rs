//! Finds the types whose fields mention a given type under any of its names. The results are only
//! candidates, because no path is resolved.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use super::{Def, Index, position};
use crate::base::ids::TypeId;
use crate::syntax::ir::{Name, TypeRef};

/// The workspace's types, indexed by the names that occur in their fields' types.
#[derive(Debug, Default)]
pub(crate) struct Mentions {
    types: HashMap<Name, Vec<TypeId>>,
    /// The aliases of each name. Both `use Guard as Held;` and `type Held<'a> = Option<Guard<'a>>;`
    /// map `Guard` to `Held`.
    other_names: HashMap<Name, Vec<Name>>,
}

impl Mentions {
    pub(super) fn of(index: &Index) -> Mentions {
        let mut mentions = Mentions::default();
        for (at, data) in index.types.iter().enumerate() {
            let ty = TypeId(position(at));
            if index.is_model_type(ty) {
                continue;
            }
            let mut names = Vec::new();
            data.fields()
                .for_each(|field| names_in(&field.ty, &mut names));
            for name in names {
                let types = mentions.types.entry(name).or_default();
                if types.last() != Some(&ty) {
                    types.push(ty);
                }
            }
        }
        mentions.other_names = other_names(index);
        mentions
    }

    /// Returns the types with a field whose type may be, or may contain, `ty`.
    pub(crate) fn of_type<'a>(
        &'a self,
        index: &Index,
        ty: TypeId,
    ) -> impl Iterator<Item = TypeId> + 'a {
        let own = Name::from(
            index
                .type_data(ty)
                .path
                .rsplit("::")
                .next()
                .unwrap_or_default(),
        );

        let mut names = vec![own];
        let mut seen = HashSet::from_iter([own]);
        let mut at = 0;
        while let Some(name) = names.get(at) {
            let others = self.other_names.get(name).into_iter().flatten();
            names.extend(
                others
                    .filter(|other| seen.insert(**other))
                    .copied()
                    .collect::<Vec<_>>(),
            );
            at += 1;
        }

        names
            .into_iter()
            .flat_map(|name| self.types.get(&name).into_iter().flatten().copied())
    }
}

impl Index {
    /// Returns the old and the new name of each `use .. as`, in no particular order.
    pub(crate) fn renamed_imports(&self) -> impl Iterator<Item = (Name, Name)> {
        let leaves = self
            .modules
            .iter()
            .flat_map(|module| module.uses.values().flatten());
        leaves
            .filter_map(|leaf| Some((*leaf.path.last()?, leaf.alias)))
            .filter(|(name, alias)| name != alias)
    }
}

fn other_names(index: &Index) -> HashMap<Name, Vec<Name>> {
    let mut pairs = Vec::from_iter(index.renamed_imports());
    for module in &index.modules {
        let defs = module
            .names
            .iter()
            .flat_map(|(name, defs)| defs.iter().map(move |def| (*name, def)));
        pairs.extend(defs.flat_map(|(name, def)| {
            let mut within = Vec::new();
            if let Def::Alias(alias) = def {
                names_in(&index.aliases[*alias as usize].def.ty, &mut within);
            }
            within.into_iter().map(move |inner| (inner, name))
        }));
    }

    pairs.sort_unstable();
    pairs.dedup();
    let mut found: HashMap<Name, Vec<Name>> = HashMap::default();
    pairs
        .into_iter()
        .for_each(|(name, other)| found.entry(name).or_default().push(other));
    found
}

/// Collects all names that occur in a type.
pub(crate) fn names_in(ty: &TypeRef, into: &mut Vec<Name>) {
    match ty {
        TypeRef::Path(path) => {
            for segment in &path.segments {
                into.push(segment.name);
                segment.args.iter().for_each(|arg| names_in(arg, into));
            }
        }
        TypeRef::Tuple(parts) => parts.iter().for_each(|part| names_in(part, into)),
        TypeRef::Slice(item) => names_in(item, into),
        _ => {}
    }
}
