//! Tries the checks of proposed claims as an audit does, and keeps those that tell two states of a
//! workspace apart.

use interlock_source::Workspace;

use super::DraftClaim;
use crate::outcome::Status;
use crate::{
    Build, Check, CheckKind, Claim, ControlMode, Manifest, Means, Method, Preface, Target,
    TargetSource, run_with,
};

/// The alternative claims about one bug or change, strongest first. There is at least one.
pub(super) struct Candidate(pub(super) Vec<DraftClaim>);

impl Candidate {
    /// Returns `true` if both candidates prefer the same check.
    pub(super) fn is_like(&self, other: &Candidate) -> bool {
        self.0[0].check == other.0[0].check
    }

    pub(super) fn take(mut self, idx: usize) -> DraftClaim {
        self.0.swap_remove(idx)
    }
}

/// Keeps the alternatives whose check fails, and the candidates that still have one.
pub(super) fn failing_in(workspace: &Workspace, candidates: Vec<Candidate>) -> Vec<Candidate> {
    let statuses = statuses(workspace, &candidates);
    let failing = |(candidate, statuses): (Candidate, Vec<Status>)| {
        let claims = candidate.0.into_iter().zip(statuses);
        let claims = claims.filter_map(|(claim, own)| (own == Status::Fail).then_some(claim));
        Some(Candidate(claims.collect())).filter(|own| !own.0.is_empty())
    };
    let decided = candidates.into_iter().zip(statuses);
    decided.filter_map(failing).collect()
}

/// Picks each candidate's first alternative that passes or is unresolved. A vacuous check is of no
/// use, because no assumption can make it pass.
pub(super) fn holding_in(workspace: &Workspace, candidates: Vec<Candidate>) -> Vec<DraftClaim> {
    let statuses = statuses(workspace, &candidates);
    let best = |(candidate, statuses): (Candidate, Vec<Status>)| {
        let holds = |own: &Status| matches!(own, Status::Pass | Status::Unresolved(_));
        let idx = statuses.iter().position(holds)?;
        Some(candidate.take(idx))
    };
    let decided = candidates.into_iter().zip(statuses);
    decided.filter_map(best).collect()
}

/// Returns the status of each alternative of each candidate.
pub(super) fn statuses(workspace: &Workspace, candidates: &[Candidate]) -> Vec<Vec<Status>> {
    let claims = candidates.iter().flat_map(|candidate| &candidate.0);
    let manifest = Manifest {
        file: String::new(),
        digest: String::new(),
        target: Target {
            source: TargetSource::Path(String::new()),
            features: Vec::new(),
        },
        builds: vec![Build::default()],
        claims: claims.map(bare_claim).collect(),
        preface: Preface::default(),
        assumes: Vec::new(),
    };
    let means = Means {
        control_mode: ControlMode::Skip,
        ..Means::default()
    };
    let audit = run_with(&manifest, &[workspace], means, &mut |_| ());

    let checks = audit.claims.into_iter().flat_map(|claim| claim.checks);
    let mut statuses = checks.map(|check| check.outcome.status);
    let of_candidate = |own: &Candidate| statuses.by_ref().take(own.0.len()).collect();
    candidates.iter().map(of_candidate).collect()
}

/// Returns a claim that has only the draft's check.
fn bare_claim(draft: &DraftClaim) -> Claim {
    let kind = match &draft.check {
        Method::Function(kind) => kind.clone(),
        other => CheckKind::Unsupported(other.word().to_owned()),
    };
    Claim {
        id: draft.id.clone(),
        title: String::new(),
        symptom: None,
        root_cause: None,
        origin: None,
        notes: None,
        scope: Vec::new(),
        checks: vec![Check { line: 0, kind }],
        controls: Vec::new(),
        assumes: Vec::new(),
        fix: None,
        limits: None,
        methods: vec![draft.check.clone()],
        bugs: Vec::new(),
        overridden: None,
    }
}
