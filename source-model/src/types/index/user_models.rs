//! User-written library models, which override both curated library models and source code.

use super::{Def, FnData, Index, MODEL_FILES, ModuleData, position};
use crate::base::span::FileId;
use crate::project::library_models::MODELS;
use crate::project::sources::Sources;
use crate::syntax::ir::Name;
use crate::syntax::lower::parse_file;

impl Index {
    /// Adds the user's library models. Their impls are placed before the curated ones, so that
    /// their methods are found first.
    pub(super) fn add_user_models(&mut self, sources: &Sources) {
        let curated = std::mem::take(&mut self.pending_impls);
        for (at, model) in sources.models.iter().enumerate() {
            let ir = parse_file(&model.text);
            let file = FileId(MODEL_FILES + u32::try_from(MODELS.len() + at).unwrap_or(0));
            self.user_crates.push(position(self.crates.len()));
            self.add_model(&model.krate, file, &ir.items, sources);
        }
        self.pending_impls.extend(curated);
    }

    /// Returns `true` if the function is declared in a user-written library model.
    pub(crate) fn is_of_user_model(&self, data: &FnData) -> bool {
        self.module(data.module).file.0 >= MODEL_FILES + position(MODELS.len())
    }

    /// Makes paths resolve to the user's library models before the curated ones, and instead of the
    /// source code that they describe.
    pub(super) fn put_user_models_first(&mut self) {
        for krate in std::mem::take(&mut self.user_crates) {
            let name = self.crates[krate as usize].name;
            let known = self.crates_by_name.entry(name.as_str()).or_default();
            known.retain(|id| *id != krate);
            known.insert(0, krate);
            for at in 0..self.modules.len() {
                if self.modules[at].krate == krate {
                    self.replace_source(at);
                }
            }
        }
    }

    /// Copies the declarations of the module `model`, from a user-written library model, into the
    /// workspace modules that have the same path. They replace declarations of the same name.
    fn replace_source(&mut self, model: usize) {
        let path = self.modules[model].path;
        let declared: Vec<(Name, Vec<Def>)> = self.modules[model].sorted_names();
        for at in 0..self.modules.len() {
            let data = &self.modules[at];
            if data.path != path || data.is_block || self.crates[data.krate as usize].is_model {
                continue;
            }
            for (name, defs) in &declared {
                let own = self.modules[at].names.entry(*name).or_default();
                for def in defs.iter().filter(|def| !matches!(def, Def::Module(_))) {
                    own.retain(|known| known.is_type_like() != def.is_type_like());
                    own.push(def.clone());
                }
            }
        }
    }
}

impl ModuleData {
    /// Returns the module's declarations, sorted by name.
    fn sorted_names(&self) -> Vec<(Name, Vec<Def>)> {
        let mut names: Vec<_> = self
            .names
            .iter()
            .map(|(name, defs)| (*name, defs.clone()))
            .collect();
        names.sort_by_key(|(name, _)| *name);
        names
    }
}
