//! The texts in which released values carry the facts that they have no field or variant for.
//!
//! Programs may have stored these texts, so they never change. The tool's messages are written
//! elsewhere and may differ from them.

use interlock_source::internal::{profile_cfg, profile_of_cfg};

use crate::internal::Remark;
use crate::{Build, CheckKind, Claim, ControlVerdict, Method, Verdict, internal};

const GUARDED: &str = "the code that was followed has no counterexample and every control is \
                       noticed, but some calls were not followed";
const LOWERED: &str =
    "no check fails, but the claim has a new doubt or a control that is no longer noticed";
const AWAITS_EXECUTION: &str = "no model or test passes without it";
const MISTAKES: [&str; 2] = ["unknown key", "must be"];
const ALL_FEATURES_CFG: &str = "__interlock_all_features";
const WORKSPACE_CFG: &str = "__interlock_workspace";

pub(super) fn write_verdict(verdict: internal::Verdict) -> Verdict {
    match verdict {
        internal::Verdict::Verified => Verdict::Verified,
        internal::Verdict::Guarded => Verdict::Inconclusive(GUARDED.to_owned()),
        internal::Verdict::Lowered => Verdict::Inconclusive(LOWERED.to_owned()),
        internal::Verdict::Refuted => Verdict::Refuted,
        internal::Verdict::Inconclusive(why) => Verdict::Inconclusive(why),
        internal::Verdict::Stale => Verdict::Stale,
        internal::Verdict::NotRun(why) => Verdict::NotRun(why),
    }
}

pub(super) fn read_verdict(verdict: &Verdict) -> internal::Verdict {
    match verdict.clone() {
        Verdict::Verified => internal::Verdict::Verified,
        Verdict::Refuted => internal::Verdict::Refuted,
        Verdict::Inconclusive(why) if why == GUARDED => internal::Verdict::Guarded,
        Verdict::Inconclusive(why) if why == LOWERED => internal::Verdict::Lowered,
        Verdict::Inconclusive(why) => internal::Verdict::Inconclusive(why),
        Verdict::Stale => internal::Verdict::Stale,
        Verdict::NotRun(why) => internal::Verdict::NotRun(why),
    }
}

pub(super) fn write_control_verdict(verdict: internal::ControlVerdict) -> ControlVerdict {
    use internal::ControlVerdict as Rich;
    match verdict {
        Rich::MadeFail => ControlVerdict::MadeFail,
        Rich::DidNotFail(why) => ControlVerdict::DidNotFail(why),
        Rich::CouldNotApply(why) => ControlVerdict::CouldNotApply(why),
        Rich::NotRun(why) => ControlVerdict::NotRun(why),
        Rich::AwaitsExecution => ControlVerdict::NotRun(AWAITS_EXECUTION.to_owned()),
    }
}

pub(super) fn read_control_verdict(verdict: &ControlVerdict) -> internal::ControlVerdict {
    use internal::ControlVerdict as Rich;
    match verdict.clone() {
        ControlVerdict::MadeFail => Rich::MadeFail,
        ControlVerdict::DidNotFail(why) => Rich::DidNotFail(why),
        ControlVerdict::CouldNotApply(why) => Rich::CouldNotApply(why),
        ControlVerdict::NotRun(why) if why == AWAITS_EXECUTION => Rich::AwaitsExecution,
        ControlVerdict::NotRun(why) => Rich::NotRun(why),
    }
}

/// Makes each malformed check incomplete, as far as [`read_claim`] can tell the two apart again.
pub(super) fn write_claim(mut claim: Claim) -> Claim {
    for method in &mut claim.methods {
        if let Method::Malformed { kind, why } = method
            && names_mistake(why)
        {
            *method = Method::Incomplete {
                kind: kind.clone(),
                why: why.clone(),
            };
        }
    }
    claim
}

pub(super) fn read_claim(claim: &Claim) -> Claim {
    let mut claim = claim.clone();
    for method in &mut claim.methods {
        if let Method::Incomplete { kind, why } = method
            && names_mistake(why)
        {
            *method = Method::Malformed {
                kind: kind.clone(),
                why: why.clone(),
            };
        }
    }
    claim
}

fn names_mistake(why: &str) -> bool {
    MISTAKES.iter().any(|words| why.contains(words))
}

pub(super) fn write_build(build: internal::Build) -> Build {
    let mut cfgs = build.cfgs;
    if build.all_features {
        cfgs.push(ALL_FEATURES_CFG.to_owned());
    }
    if build.builds_workspace {
        cfgs.push(WORKSPACE_CFG.to_owned());
    }
    cfgs.extend(build.profile.as_deref().map(profile_cfg));
    Build {
        features: build.features,
        cfgs,
        no_default_features: build.no_default_features,
        packages: build.packages,
    }
}

pub(super) fn read_build(build: &Build) -> internal::Build {
    let mut rich = internal::Build {
        features: build.features.clone(),
        no_default_features: build.no_default_features,
        packages: build.packages.clone(),
        ..internal::Build::default()
    };
    for cfg in &build.cfgs {
        if cfg == ALL_FEATURES_CFG {
            rich.all_features = true;
        } else if cfg == WORKSPACE_CFG {
            rich.builds_workspace = true;
        } else if let Some(profile) = profile_of_cfg(cfg) {
            rich.profile = Some(profile.to_owned());
        } else {
            rich.cfgs.push(cfg.clone());
        }
    }
    rich
}

pub(super) fn write_call(callee: &str) -> String {
    format!("calls `{callee}`")
}

/// Returns the callee of a step that is only a call.
pub(crate) fn read_call(message: &str) -> Option<&str> {
    let callee = message.strip_prefix("calls `")?.strip_suffix('`')?;
    (!callee.contains('`')).then_some(callee)
}

pub(super) fn read_remark(remark: &str) -> Remark {
    match remark.split_once('\n') {
        Some((text, toml)) => Remark::with_toml(text, toml),
        None => Remark::new(remark),
    }
}

pub(super) fn is_executed(kind: &CheckKind) -> bool {
    matches!(kind.word(), "model" | "test")
}
