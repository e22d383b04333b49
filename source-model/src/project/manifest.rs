//! Reads a workspace's members, targets and features directly from its manifests. This is the
//! fallback if `cargo metadata` fails, and the way to read path dependencies that are not members.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use cargo_metadata::DependencyKind;
use toml::{Table, Value};

use super::{DependencyDraft, Draft, Edition, PackageDraft, Target, TargetKind, crate_name};

/// The `[workspace]` table that a package inherits from.
#[derive(Default)]
struct Inherited {
    /// The manifest that contains the table.
    manifest: Option<PathBuf>,
    table: Table,
}

/// Reads the given manifest, and those of its members.
pub(super) fn read(path: &Path, table: &Table, reason: String) -> Draft {
    let folder = path.parent().unwrap_or(Path::new("/"));
    let workspace = table.get("workspace").and_then(Value::as_table);
    let inherited = inherited(path, table);
    let first_line = reason
        .lines()
        .find(|line| !line.trim().is_empty())
        .unwrap_or("no reason given")
        .trim();

    let mut draft = Draft {
        root: folder.to_owned(),
        packages: package(path, table, &inherited).into_iter().collect(),
        notes: vec![format!(
            "`cargo metadata` failed, so the manifests were read directly: {first_line}"
        )],
        ..Draft::default()
    };

    for member in workspace
        .map(|workspace| members(folder, workspace))
        .unwrap_or_default()
    {
        if member != folder {
            add_member(&mut draft, &member.join("Cargo.toml"), &inherited);
        }
    }
    draft
}

/// Reads the manifest of a single package. The error is a lower-case sentence fragment.
pub(super) fn package_at(path: &Path) -> Result<PackageDraft, String> {
    let table = table_at(path)?;
    package(path, &table, &inherited(path, &table)).ok_or_else(|| "it has no package".to_owned())
}

/// Reads a TOML file. The error is a lower-case sentence fragment.
pub(super) fn table_at(path: &Path) -> Result<Table, String> {
    // Reading a pipe or a device could block or never end.
    if !path.is_file() {
        return Err("no such file".to_owned());
    }
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string().to_lowercase())?;
    text.parse()
        .map_err(|error: toml::de::Error| format!("not valid TOML: {}", error.message().trim()))
}

/// Joins a path to a directory and resolves `..` without looking at the disk, as cargo does.
pub(super) fn joined(folder: &Path, path: &str) -> PathBuf {
    let mut joined = PathBuf::new();
    for part in folder.join(path).components() {
        if part == Component::ParentDir {
            joined.pop();
        } else {
            joined.push(part);
        }
    }
    joined
}

fn add_member(draft: &mut Draft, path: &Path, inherited: &Inherited) {
    match table_at(path) {
        Ok(table) => draft.packages.extend(package(path, &table, inherited)),
        Err(error) => draft.unread.push((
            path.to_owned(),
            format!("a member of the workspace: {error}"),
        )),
    }
}

/// Finds the `[workspace]` table of the package at `path`. It looks in the package's own manifest,
/// then in the workspace named by `package.workspace`, then in the nearest parent workspace that
/// does not exclude the package.
fn inherited(path: &Path, table: &Table) -> Inherited {
    let of = |manifest: PathBuf, table: &Table| {
        Some(Inherited {
            manifest: Some(manifest),
            table: table.get("workspace")?.as_table()?.clone(),
        })
    };
    let at = |folder: &Path| {
        let manifest = folder.join("Cargo.toml");
        of(manifest.clone(), &table_at(&manifest).ok()?)
    };

    let folder = path.parent().unwrap_or(Path::new("/"));
    let named = || {
        at(&joined(
            folder,
            table.get("package")?.get("workspace")?.as_str()?,
        ))
    };
    let containing = |above: &Path| {
        let found = at(above)?;
        let lists = |key| {
            strings(found.table.get(key)).any(|listed| folder.starts_with(above.join(listed)))
        };
        (lists("members") || !lists("exclude")).then_some(found)
    };
    of(path.to_owned(), table)
        .or_else(named)
        .or_else(|| folder.ancestors().skip(1).find_map(containing))
        .unwrap_or_default()
}

/// Returns the directories listed in `members`, minus those in `exclude`.
fn members(root: &Path, workspace: &Table) -> BTreeSet<PathBuf> {
    let excluded: Vec<PathBuf> = strings(workspace.get("exclude"))
        .map(|path| root.join(path))
        .collect();
    strings(workspace.get("members"))
        .flat_map(|pattern| expand(root, pattern))
        .filter(|path| !excluded.iter().any(|excluded| path.starts_with(excluded)))
        .collect()
}

/// Returns the directories that a pattern like `crates/*` matches. A path without wildcards matches
/// itself.
fn expand(root: &Path, pattern: &str) -> Vec<PathBuf> {
    let mut found = vec![root.to_owned()];
    for part in pattern.split('/').filter(|part| !matches!(*part, "" | ".")) {
        found = if part.contains(['*', '?']) {
            let folders = found.iter().flat_map(|folder| folders(folder));
            folders
                .filter(|path| {
                    path.file_name()
                        .is_some_and(|name| fits(part, &name.to_string_lossy()))
                })
                .collect()
        } else if part == ".." {
            found
                .iter()
                .map(|folder| folder.parent().unwrap_or(folder).to_owned())
                .collect()
        } else {
            found.iter().map(|folder| folder.join(part)).collect()
        };
    }

    if pattern.contains(['*', '?']) {
        found.retain(|folder| folder.join("Cargo.toml").is_file());
    }
    found
}

/// Returns `true` if `name` matches a glob in which `*` matches any text and `?` matches one
/// character.
fn fits(pattern: &str, name: &str) -> bool {
    let Some(first) = pattern.chars().next() else {
        return name.is_empty();
    };
    let rest = &pattern[first.len_utf8()..];
    match first {
        '*' => (0..=name.len()).any(|at| name.is_char_boundary(at) && fits(rest, &name[at..])),
        _ => name
            .chars()
            .next()
            .is_some_and(|c| (first == '?' || c == first) && fits(rest, &name[c.len_utf8()..])),
    }
}

fn folders(folder: &Path) -> Vec<PathBuf> {
    entries(folder)
        .into_iter()
        .filter(|path| path.is_dir())
        .collect()
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let listed = std::fs::read_dir(folder).into_iter().flatten();
    let mut paths: Vec<PathBuf> = listed
        .filter_map(|entry| Some(entry.ok()?.path()))
        .collect();
    paths.sort();
    paths
}

fn package(path: &Path, table: &Table, inherited: &Inherited) -> Option<PackageDraft> {
    let workspace = &inherited.table;
    let header = table.get("package")?.as_table()?;
    let name = header.get("name")?.as_str()?.to_owned();
    let folder = path.parent()?;

    let dependencies = dependencies(folder, table, inherited);
    let found = Targets {
        folder,
        table,
        package: &name,
        edition: edition(header, workspace),
    };
    Some(PackageDraft {
        id: None,
        features: features(table, &dependencies),
        targets: found.all(header),
        build_script: match header.get("build") {
            Some(Value::String(script)) => Some(folder.join(script)),
            Some(Value::Boolean(false)) => None,
            _ => Some(folder.join("build.rs")).filter(|script| script.is_file()),
        },
        version: field(header, workspace, "version").and_then(|text| text.as_str()?.parse().ok()),
        workspace_manifest: inherited.manifest.clone(),
        manifest: path.to_owned(),
        dependencies,
        features_on: BTreeSet::new(),
        is_internal: is_internal(header, workspace),
        name,
        ..PackageDraft::default()
    })
}

/// Returns a value of `[package]`, which may be inherited.
fn field<'a>(header: &'a Table, workspace: &'a Table, name: &str) -> Option<&'a Value> {
    match header.get(name) {
        Some(Value::Table(inherits)) if inherits.contains_key("workspace") => {
            workspace.get("package")?.get(name)
        }
        own => own,
    }
}

fn is_internal(header: &Table, workspace: &Table) -> bool {
    let value = |name: &str| field(header, workspace, name);
    let may_go_out = match value("publish") {
        Some(Value::Boolean(may)) => *may,
        Some(Value::Array(registries)) => !registries.is_empty(),
        _ => true,
    };
    !may_go_out || value("description").is_none()
}

fn edition(header: &Table, workspace: &Table) -> Edition {
    let inherited = || workspace.get("package")?.get("edition")?.as_str();
    match header.get("edition") {
        Some(Value::String(edition)) => Edition::parse(edition),
        // The edition is inherited. If the workspace does not specify one, guess 2021.
        Some(_) => inherited().map_or(Edition::E2021, Edition::parse),
        None => Edition::default(),
    }
}

fn features(table: &Table, dependencies: &[DependencyDraft]) -> BTreeMap<String, Vec<String>> {
    let written = table.get("features").and_then(Value::as_table);
    let mut features: BTreeMap<String, Vec<String>> = written
        .into_iter()
        .flatten()
        .map(|(name, parts)| {
            (
                name.clone(),
                strings(Some(parts)).map(str::to_owned).collect(),
            )
        })
        .collect();

    let named: BTreeSet<String> = features
        .values()
        .flatten()
        .filter_map(|part| part.strip_prefix("dep:"))
        .map(str::to_owned)
        .collect();
    for dependency in dependencies.iter().filter(|dependency| dependency.optional) {
        let key = dependency.key();
        if !named.contains(key) {
            features
                .entry(key.to_owned())
                .or_insert_with(|| vec![format!("dep:{key}")]);
        }
    }
    features
}

fn dependencies(folder: &Path, table: &Table, inherited: &Inherited) -> Vec<DependencyDraft> {
    let platforms = table
        .get("target")
        .and_then(Value::as_table)
        .into_iter()
        .flatten();
    let platforms = platforms.filter_map(|(key, table)| Some((Some(key), table.as_table()?)));
    let mut all = Vec::new();
    for (platform, table) in std::iter::once((None, table)).chain(platforms) {
        for (section, kind) in [
            ("dependencies", DependencyKind::Normal),
            ("dev-dependencies", DependencyKind::Development),
            ("build-dependencies", DependencyKind::Build),
        ] {
            let entries = table
                .get(section)
                .and_then(Value::as_table)
                .into_iter()
                .flatten();
            all.extend(entries.map(|(key, entry)| DependencyDraft {
                kind,
                platform: platform.cloned(),
                ..dependency(folder, key, entry, inherited)
            }));
        }
    }
    all
}

fn dependency(folder: &Path, key: &str, entry: &Value, inherited: &Inherited) -> DependencyDraft {
    let flag = |value: &Value, name: &str| value.get(name).and_then(Value::as_bool);
    let base = flag(entry, "workspace")
        .unwrap_or(false)
        .then(|| inherited.table.get("dependencies")?.get(key))
        .flatten();
    let source = base.unwrap_or(entry);
    let text = |name: &str| source.get(name).and_then(Value::as_str);
    let package = text("package").unwrap_or(key);
    let defaults = |value| flag(value, "default-features").or(flag(value, "default_features"));

    // An inherited path is relative to the workspace's manifest.
    let root = base
        .and(inherited.manifest.as_deref())
        .and_then(Path::parent);
    let requirement = source.as_str().or(text("version"));
    let sources = base.into_iter().chain([entry]);
    DependencyDraft {
        package: package.to_owned(),
        rename: (package != key).then(|| key.to_owned()),
        kind: DependencyKind::Normal,
        platform: None,
        requirement: requirement
            .and_then(|text| text.parse().ok())
            .unwrap_or_default(),
        path: text("path").map(|path| joined(root.unwrap_or(folder), path)),
        is_from_crates_io: text("git").or(text("registry")).is_none(),
        optional: flag(entry, "optional").unwrap_or(false),
        default_features: defaults(source).unwrap_or(true) || defaults(entry) == Some(true),
        features: sources
            .flat_map(|source| strings(source.get("features")))
            .map(str::to_owned)
            .collect(),
    }
}

pub(super) fn strings(value: Option<&Value>) -> impl Iterator<Item = &str> {
    value
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
}

/// The inputs for discovering the targets of one package.
struct Targets<'a> {
    folder: &'a Path,
    table: &'a Table,
    package: &'a str,
    edition: Edition,
}

impl Targets<'_> {
    fn all(&self, header: &Table) -> Vec<(Target, Vec<String>)> {
        let mut all: Vec<_> = self.library().into_iter().collect();
        let kinds = [
            ("bin", "src/bin", "autobins", TargetKind::Bin),
            ("test", "tests", "autotests", TargetKind::Test),
            ("bench", "benches", "autobenches", TargetKind::Bench),
            ("example", "examples", "autoexamples", TargetKind::Example),
        ];
        for (section, folder, switch, kind) in kinds {
            // In edition 2015, listing any target of a kind disables auto-discovery for that kind.
            let default = self.edition > Edition::E2015 || !self.table.contains_key(section);
            let discovered = header
                .get(switch)
                .and_then(Value::as_bool)
                .unwrap_or(default);
            self.of_kind(section, folder, discovered, kind, &mut all);
        }
        all
    }

    fn library(&self) -> Option<(Target, Vec<String>)> {
        let lib = self.table.get("lib").and_then(Value::as_table);
        let field = |name: &str| lib.and_then(|lib| lib.get(name));
        let root = self.folder.join(
            field("path")
                .and_then(Value::as_str)
                .unwrap_or("src/lib.rs"),
        );
        let is_macro = ["proc-macro", "proc_macro"]
            .iter()
            .any(|name| field(name).and_then(Value::as_bool) == Some(true));
        let kind = if is_macro {
            TargetKind::ProcMacro
        } else {
            TargetKind::Lib
        };
        let name = field("name")
            .and_then(Value::as_str)
            .unwrap_or(self.package);
        root.is_file()
            .then(|| (self.target(name, kind, root), Vec::new()))
    }

    fn target(&self, name: &str, kind: TargetKind, root: PathBuf) -> Target {
        Target {
            crate_name: crate_name(name),
            kind,
            root,
            edition: self.edition,
        }
    }

    /// Adds the targets of one kind: those that the manifest lists, then those found in the kind's
    /// directory.
    fn of_kind(
        &self,
        section: &str,
        folder: &str,
        discovered: bool,
        kind: TargetKind,
        all: &mut Vec<(Target, Vec<String>)>,
    ) {
        for entry in self
            .table
            .get(section)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
        {
            let Some(name) = entry.get("name").and_then(Value::as_str) else {
                continue;
            };
            let root = match entry.get("path").and_then(Value::as_str) {
                Some(path) => Some(self.folder.join(path)),
                None => self.default_root(name, folder, kind),
            };
            let required = strings(entry.get("required-features"))
                .map(str::to_owned)
                .collect();
            all.extend(root.map(|root| (self.target(name, kind, root), required)));
        }

        if discovered {
            for (name, root) in self.discover(folder, kind) {
                if !all.iter().any(|(target, _)| target.root == root) {
                    all.push((self.target(&name, kind, root), Vec::new()));
                }
            }
        }
    }

    fn default_root(&self, name: &str, folder: &str, kind: TargetKind) -> Option<PathBuf> {
        let folder = self.folder.join(folder);
        let own = (kind == TargetKind::Bin && name == self.package)
            .then(|| self.folder.join("src/main.rs"));
        let usual = [
            folder.join(format!("{name}.rs")),
            folder.join(name).join("main.rs"),
        ];
        usual.into_iter().chain(own).find(|path| path.is_file())
    }

    fn discover(&self, folder: &str, kind: TargetKind) -> Vec<(String, PathBuf)> {
        let main = self.folder.join("src/main.rs");
        let mut found = Vec::new();
        if kind == TargetKind::Bin && main.is_file() {
            found.push((self.package.to_owned(), main));
        }
        for path in entries(&self.folder.join(folder)) {
            let root = if path.is_dir() {
                path.join("main.rs")
            } else {
                path.clone()
            };
            let is_rust = root.extension().is_some_and(|extension| extension == "rs");
            if let Some(name) = path.file_stem().filter(|_| is_rust && root.is_file()) {
                found.push((name.to_string_lossy().into_owned(), root));
            }
        }
        found
    }
}
