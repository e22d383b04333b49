//! Builds a single-file workspace in memory, for examples, tests and tools that already have the
//! text.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use super::{CrateSource, SourceFile, Sources};
use crate::base::cache::Key;
use crate::base::cfg::CfgSet;
use crate::base::pool::in_pool;
use crate::base::span::FileId;
use crate::project::conditions::Ignored;
use crate::project::{Dependency, Edition, Membership, Package, Project, TargetKind};
use crate::syntax::lower::encode_file;
use crate::syntax::macros::FileMacros;

impl Sources {
    /// Creates a library crate `name` that consists of one file, `src/lib.rs`, with the given text.
    #[must_use]
    pub fn of_text(name: &str, edition: Edition, text: &str) -> Sources {
        let root = PathBuf::from("/");
        let facts = in_pool(|| encode_file(text, FileMacros::of_text(text)));
        let file = SourceFile {
            path: "src/lib.rs".to_owned(),
            absolute: root.join("src/lib.rs"),
            text: OnceLock::from(Arc::from(text)),
            line_starts: OnceLock::new(),
            outline: facts.outline().unwrap_or_default(),
            facts,
            key: Key::default(),
            is_kept: false,
        };

        let source = CrateSource {
            name: name.into(),
            package: 0,
            kind: TargetKind::Lib,
            edition,
            cfg: CfgSet::host(),
            root: FileId(0),
            module_files: HashMap::new(),
            places: HashMap::new(),
        };

        Sources {
            project: Arc::new(project(name, root, text)),
            files: vec![file],
            crates: vec![source],
            unread: Vec::new(),
            n_unreached_files: 0,
            n_cfg_skipped_modules: 0,
            models: Arc::default(),
            orders: Arc::default(),
            lock_orders: Arc::default(),
            ignored: Ignored::default(),
            n_shared_files: 0,
            cache: Arc::default(),
            macros: Arc::default(),
        }
    }
}

/// Returns a project of one package, which depends on the modelled libraries that `text` names.
fn project(name: &str, root: PathBuf, text: &str) -> Project {
    let modelled = crate::project::library_models::MODELS
        .iter()
        .map(|(krate, _)| *krate)
        .chain(
            crate::project::library_models::ALIASES
                .iter()
                .map(|(alias, _)| *alias),
        )
        .filter(|krate| *krate == "std" || text.contains(krate));
    let package = Package {
        name: name.to_owned(),
        id: None,
        manifest: root.join("Cargo.toml"),
        dependencies: modelled
            .map(|krate| Dependency {
                extern_name: krate.into(),
                crate_name: krate.into(),
                version: None,
            })
            .collect(),
        features: BTreeSet::new(),
        default_features: BTreeSet::new(),
        targets: Vec::new(),
        is_internal: false,
        membership: Membership::Member,
        declared_features: BTreeSet::new(),
        foreign_features: BTreeSet::new(),
        feature_lists: BTreeMap::new(),
        cfgs: Vec::new(),
        workspace_manifest: None,
        version: None,
    };

    Project {
        target_directory: root.join("target"),
        build_directory: None,
        root,
        name: name.to_owned(),
        packages: vec![package],
        notes: Vec::new(),
        n_build_scripts: 0,
        locked: BTreeMap::new(),
        rustflags: Vec::new(),
        lock_file: Default::default(),
        modelled_dependencies: BTreeSet::new(),
        unread: Vec::new(),
    }
}
