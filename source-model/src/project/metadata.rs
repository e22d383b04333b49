//! Reads a workspace with `cargo metadata --no-deps`.

use std::path::{Path, PathBuf};

use cargo_metadata::{CargoOpt, Metadata, MetadataCommand, TargetKind as MetadataKind};

use super::{
    DependencyDraft, Draft, Edition, LoadOptions, PackageDraft, Target, TargetKind, crate_name,
};
use crate::base::real_path::RealPath;

/// The working directory of cargo and rustc. A toolchain file or a cargo configuration in or above
/// it picks the program that runs, so neither the analysed tree nor a shared directory will do.
pub(super) const NEUTRAL_FOLDER: &str = std::path::MAIN_SEPARATOR_STR;

/// The variable for cargo's `build.build-dir`.
pub(super) const BUILD_DIR_VARIABLE: &str = "CARGO_BUILD_BUILD_DIR";

/// Has cargo fill in the placeholders of a `build.build-dir`. Returns `None` if it is too old for that setting.
pub(super) fn build_directory(
    manifest: &Path,
    options: &LoadOptions,
    template: &Path,
) -> Option<PathBuf> {
    let mut command = command(manifest, options);
    let metadata = command.env(BUILD_DIR_VARIABLE, template).exec().ok()?;
    metadata.build_directory.map(Into::into)
}

/// Runs `cargo metadata`. The error describes why it failed.
pub(super) fn read(manifest: &Path, options: &LoadOptions) -> Result<Draft, String> {
    let metadata = command(manifest, options)
        .exec()
        .map_err(|error| reason(&error))?;
    let members = metadata.workspace_packages();
    let packages = members.into_iter().map(package).collect();
    let target_directory = Some(metadata.target_directory.clone().into_std_path_buf());
    Ok(Draft {
        root: root(&metadata),
        target_directory,
        packages,
        ..Draft::default()
    })
}

fn command(manifest: &Path, options: &LoadOptions) -> MetadataCommand {
    let mut command = MetadataCommand::new();
    command
        .manifest_path(manifest)
        .current_dir(NEUTRAL_FOLDER)
        .no_deps();
    for name in ["CARGO_HOME", "CARGO_TARGET_DIR", "CARGO_BUILD_TARGET_DIR"] {
        if let Some(Ok(folder)) = std::env::var_os(name).map(std::path::absolute) {
            command.env(name, folder);
        }
    }
    if options.all_features {
        command.features(CargoOpt::AllFeatures);
    }
    let flags = [(options.locked, "--locked"), (options.offline, "--offline")];
    command.other_options(
        flags
            .iter()
            .filter(|flag| flag.0)
            .map(|flag| flag.1.to_owned())
            .collect::<Vec<_>>(),
    );
    command
}

fn reason(error: &cargo_metadata::Error) -> String {
    match error {
        cargo_metadata::Error::CargoMetadata { stderr } => stderr.trim().to_owned(),
        other => other.to_string(),
    }
}

fn root(metadata: &Metadata) -> PathBuf {
    let root = metadata.workspace_root.as_std_path();
    root.real_path().unwrap_or_else(|_| root.to_owned())
}

fn package(package: &cargo_metadata::Package) -> PackageDraft {
    let is_build =
        |target: &cargo_metadata::Target| target.kind.contains(&MetadataKind::CustomBuild);
    PackageDraft {
        name: package.name.to_string(),
        id: Some(package.id.repr.clone()),
        manifest: package.manifest_path.clone().into_std_path_buf(),
        dependencies: package.dependencies.iter().map(dependency).collect(),
        features: package
            .features
            .iter()
            .map(|(name, parts)| (name.clone(), parts.clone()))
            .collect(),
        targets: package.targets.iter().filter_map(target).collect(),
        build_script: package
            .targets
            .iter()
            .find(|target| is_build(target))
            .map(|target| target.src_path.clone().into_std_path_buf()),
        version: Some(package.version.clone()),
        is_internal: package.publish.as_ref().is_some_and(Vec::is_empty)
            || package.description.is_none(),
        ..PackageDraft::default()
    }
}

fn dependency(dependency: &cargo_metadata::Dependency) -> DependencyDraft {
    DependencyDraft {
        package: dependency.name.clone(),
        rename: dependency.rename.clone(),
        kind: dependency.kind,
        optional: dependency.optional,
        default_features: dependency.uses_default_features,
        features: dependency.features.clone(),
        requirement: dependency.req.clone(),
        path: dependency.path.clone().map(Into::into),
        is_from_crates_io: dependency.registry.is_none()
            && dependency
                .source
                .as_ref()
                .is_some_and(|source| !source.to_string().starts_with("git+")),
        platform: dependency.target.as_ref().map(ToString::to_string),
    }
}

fn target(target: &cargo_metadata::Target) -> Option<(Target, Vec<String>)> {
    let kind = match target.kind.first()? {
        MetadataKind::CustomBuild => return None,
        MetadataKind::ProcMacro => TargetKind::ProcMacro,
        MetadataKind::Bin => TargetKind::Bin,
        MetadataKind::Test => TargetKind::Test,
        MetadataKind::Bench => TargetKind::Bench,
        MetadataKind::Example => TargetKind::Example,
        _ => TargetKind::Lib,
    };
    let lowered = Target {
        crate_name: crate_name(&target.name),
        kind,
        root: target.src_path.clone().into_std_path_buf(),
        edition: Edition::parse(&target.edition.to_string()),
    };
    Some((lowered, target.required_features.clone()))
}
