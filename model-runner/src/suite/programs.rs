//! The choice of a program by a `cargo run` that names none.

use std::collections::BTreeSet;

use cargo_metadata::{DependencyKind, Package, Target};

use super::features::enabled;
use super::{ModelWorkspace, Suite};

/// The result of that choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProgramChoice<'a> {
    /// Cargo builds only this `default-run`.
    Default(&'a str),
    /// There is one program. Cargo builds the libraries of all selected members too.
    Only,
    /// Cargo builds nothing, because there is not one program, or it requires a feature that is off.
    Refused,
}

impl ModelWorkspace {
    /// Returns cargo's choice among these members, or the default members if none is named. `suite` has the features, unless
    /// all are on. Returns `None` if a name is not that of a member.
    #[doc(hidden)]
    #[must_use]
    pub fn program_choice(
        &self,
        members: &[String],
        suite: Option<&Suite>,
    ) -> Option<ProgramChoice<'_>> {
        let names = if members.is_empty() {
            &self.default_members
        } else {
            members
        };
        let member = |spec: &String| self.package(spec.split('@').next()?).ok();
        let members: Vec<&Package> = names.iter().map(member).collect::<Option<_>>()?;
        let programs = members
            .iter()
            .flat_map(|member| member.targets.iter().map(move |target| (*member, target)));
        let programs = Vec::from_iter(programs.filter(|(_, target)| target.is_bin()));
        let is_default = |(member, target): &&(&Package, &Target)| {
            member.default_run.as_ref() == Some(&target.name)
        };
        let lacks_feature = |(member, target): (&Package, &Target)| {
            let mut own = target
                .required_features
                .iter()
                .filter(|name| !name.contains('/'));
            suite.is_some_and(|suite| {
                let unified = unified_features(member, &members, suite);
                own.any(|name| !unified.contains(name))
            })
        };

        Some(
            match (
                &Vec::from_iter(programs.iter().filter(is_default))[..],
                &programs[..],
            ) {
                ([(_, target)], _) => ProgramChoice::Default(&target.name),
                (_, [only]) if !lacks_feature(*only) => ProgramChoice::Only,
                _ => ProgramChoice::Refused,
            },
        )
    }
}

/// Returns the features of a `member` that is built together with `others`, which may depend on it.
fn unified_features(member: &Package, others: &[&Package], suite: &Suite) -> BTreeSet<String> {
    let mut unified = suite.clone();
    for other in others.iter().filter(|other| other.id != member.id) {
        for dependency in other
            .dependencies
            .iter()
            .filter(|it| it.name == *member.name && it.kind == DependencyKind::Normal)
        {
            unified.features.extend_from_slice(&dependency.features);
            unified.no_default_features &= !dependency.uses_default_features;
        }
        let forwarded = enabled(other, suite)
            .into_iter()
            .filter(|name| name.contains('/'));
        unified
            .features
            .extend(forwarded.map(|name| name.replace("?/", "/")));
    }
    enabled(member, &unified)
}
