//! Writes the statements of one trial: its objects, the calls that prepare them, and the parties.

use super::TrialSchedule;
use super::kinds::{Bindings, Kind};
use super::values::{Writer, Written};
use crate::base::ids::FnId;
use crate::base::locks::Mode;
use crate::types::index::Shape;

/// The maximum number of functions, its own and its callers, through which a party is started.
const N_ENTRIES_MAX: usize = 6;

/// The maximum number of calls that prepare the objects of one trial.
const N_PREPARATIONS_MAX: usize = 6;

/// The maximum number of fields on the way from a variable to a receiver.
const N_FIELDS_MAX: usize = 2;

const RUNTIME: [&str; 2] = [
    "let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect(\"a runtime\");",
    ENTER,
];
const ENTER: &str = "let _context = runtime.enter();";

/// A party's call, and `true` if it is a future.
type PartyCall = (String, bool);

/// A method that may change an object before the parties start.
struct Preparation {
    receiver: String,
    function: FnId,
    bindings: Bindings,
    /// 0 if the method writes to a lock of the plan, and otherwise 1.
    rank: u8,
}

impl Writer<'_> {
    /// Returns the statements of a trial, or `None` if a party cannot be started.
    pub(super) fn scenario(&mut self, parties: &[FnId]) -> Option<Vec<String>> {
        // An object that contains another party's receiver is made first.
        let mut order: Vec<usize> = (0..parties.len()).collect();
        order.sort_by_cached_key(|at| std::cmp::Reverse(self.n_parts(parties[*at])));
        let mut calls = vec![None; parties.len()];
        for party_idx in order {
            self.party_idx = party_idx;
            calls[party_idx] = self.party(parties[party_idx]);
        }
        let calls: Vec<PartyCall> = calls.into_iter().collect::<Option<_>>()?;

        self.party_idx = 0;
        let n_asked = self.asked.len();
        let mut acts = self.preparations(parties);
        // A missing state is the likeliest reason for a miss, so its question is varied first.
        self.asked.rotate_left(n_asked);
        acts.extend(self.side_by_side(&calls));

        let mut statements = Vec::new();
        if self.has_tokio() {
            statements.extend(RUNTIME.map(str::to_owned));
        }
        let objects = self.objects.iter();
        statements
            .extend(objects.map(|object| format!("let mut {} = {};", object.name, object.value)));
        statements.extend(acts);
        Some(statements)
    }

    /// Returns a field of one of the trial's objects that has the given type.
    pub(super) fn field_of_object(&self, kind: &Kind) -> Option<String> {
        let objects = self.objects.iter().filter(|object| object.kind != *kind);
        let mut parts =
            objects.flat_map(|object| self.parts(&object.name, &object.kind, N_FIELDS_MAX));
        parts.find_map(|(path, part)| (part == *kind).then_some(path))
    }

    fn n_parts(&self, function: FnId) -> usize {
        let data = self.host.index.fn_data(function);
        let scope = self.host.closed_scope(data, Bindings::new());
        let own = scope.get("Self");
        own.map_or(0, |kind| self.parts("", kind, N_FIELDS_MAX).len())
    }

    /// Lists a value and its visible fields, as far as they have types of the workspace.
    fn parts(&self, path: &str, kind: &Kind, n_fields: usize) -> Vec<(String, Kind)> {
        let kind = kind.inside("Arc").unwrap_or(kind);
        let Kind::Own(id, args) = kind else {
            return Vec::new();
        };
        let mut parts = vec![(path.to_owned(), kind.clone())];
        let data = self.host.index.type_data(*id);
        if n_fields > 0 && matches!(data.shape, Shape::Struct(_)) {
            for field in data.fields() {
                let inner = self.host.kind_of_field(*id, args, field);
                if self.host.sees(data.module, field.visibility) {
                    parts.extend(self.parts(
                        &format!("{path}.{}", field.name),
                        &inner,
                        n_fields - 1,
                    ));
                }
            }
        }
        parts
    }

    /// Returns a call of a party's function or, failing that or by choice, of one of its callers.
    fn party(&mut self, function: FnId) -> Option<PartyCall> {
        let entries = self.entries(function);
        let first = self.choose(&format!("entry {}", self.party_idx), entries.len());
        entries[first..].iter().find_map(|entry| {
            let data = self.host.index.fn_data(*entry);
            let call = self.attempt(|writer| {
                if *entry != function {
                    writer.refuse_harmful(*entry)?;
                }
                writer.call(*entry, Bindings::new(), None)
            });
            if let Err(reason) = &call
                && *entry == function
            {
                let obstacle = format!("`{}` cannot be called: {reason}", data.path);
                if !self.obstacles.contains(&obstacle) {
                    self.obstacles.push(obstacle);
                }
            }
            Some((call.ok()?, data.is_async || self.awaits_result(*entry)))
        })
    }

    /// Lists a function and its nearest callers. A program's `main` is never started.
    fn entries(&self, function: FnId) -> Vec<FnId> {
        let workspace = self.host.workspace;
        let mut entries = vec![function];
        let mut at = 0;
        while let Some(callee) = entries.get(at) {
            let own = workspace.bodies_of(callee.0).first();
            for (caller, _) in own.into_iter().flat_map(|body| workspace.calls_of(body.id)) {
                let caller = FnId(caller.id.function);
                let is_main = self.host.index.fn_data(caller).name == "main";
                let is_new = !entries.contains(&caller) && entries.len() < N_ENTRIES_MAX;
                if is_new && !is_main && !self.host.deletes_files(caller) {
                    entries.push(caller);
                }
            }
            at += 1;
        }
        entries
    }

    /// Returns the chosen calls that prepare the objects: none, all, or a single one.
    fn preparations(&mut self, parties: &[FnId]) -> Vec<String> {
        let mut methods = self.changing_methods();
        methods.retain(|method| !parties.contains(&method.function));
        // A default configuration may name a directory that is not temporary.
        methods.retain(|method| !self.host.deletes_files(method.function));
        methods.sort_by_key(|method| {
            let data = self.host.index.fn_data(method.function);
            (data.def.params.is_empty(), method.rank)
        });
        methods.truncate(N_PREPARATIONS_MAX);
        let chosen = match self.choose("preparation", methods.len() + 2) {
            0 => &[],
            1 => &methods[..],
            option => &methods[option - 2..=option - 2],
        };

        let mut statements = Vec::new();
        for own in chosen {
            let call: Written = self.attempt(|writer| {
                let call =
                    writer.helper_call(own.function, own.bindings.clone(), Some(&own.receiver))?;
                let is_future = writer.awaits_result(own.function);
                Ok(writer.finished(&(call, is_future)))
            });
            statements.extend(call);
        }
        if !statements.is_empty() {
            // Some time passes, so that a time limit of zero has expired.
            statements.push("std::thread::sleep(std::time::Duration::from_millis(1));".to_owned());
        }
        statements
    }

    /// Lists the methods of the objects and their fields that take `&mut self` or write to a lock.
    fn changing_methods(&self) -> Vec<Preparation> {
        let (host, mut methods) = (self.host, Vec::new());
        let objects = self.objects.iter();
        for (receiver, kind) in
            objects.flat_map(|object| self.parts(&object.name, &object.kind, N_FIELDS_MAX))
        {
            let Kind::Own(id, _) = &kind else { continue };
            let impls = host.index.impls_of_type(*id);
            let inherent = impls.filter(|of_impl| of_impl.def.of_trait.is_none());
            let mut functions =
                Vec::from_iter(inherent.flat_map(|of_impl| of_impl.fns.values().copied()));
            functions.sort_unstable();

            for function in functions {
                let data = host.index.fn_data(function);
                let (scope, mut bindings) = (host.open_scope(data), Bindings::new());
                let fits = (scope.get("Self"))
                    .is_some_and(|self_kind| self_kind.unify(&kind, &mut bindings));
                if let Some(rank) = self.rank_of_change(function)
                    && fits
                    && host.sees_function(data)
                {
                    methods.push(Preparation {
                        receiver: receiver.clone(),
                        function,
                        bindings,
                        rank,
                    });
                }
            }
        }
        methods
    }

    fn rank_of_change(&self, function: FnId) -> Option<u8> {
        let (workspace, data) = (self.host.workspace, self.host.index.fn_data(function));
        let param = data.def.self_param.as_ref().filter(|param| param.by_ref)?;
        let (body, nested) = workspace.bodies_of(function.0).split_first()?;
        let awaited = nested.iter().filter(|_| self.host.returns_future(data));
        let effects = awaited
            .chain([body])
            .flat_map(|body| workspace.summaries.effects_of(body.id));
        let written: Vec<String> = effects
            .filter(|effect| effect.acquisition.mode == Mode::Exclusive)
            .map(|effect| effect.acquisition.lock.class.to_string())
            .collect();
        if written
            .iter()
            .any(|lock| self.host.plan.locks.contains(lock))
        {
            return Some(0);
        }
        (param.mutable || !written.is_empty()).then_some(1)
    }

    /// Returns the statements that run the parties.
    fn side_by_side(&mut self, calls: &[PartyCall]) -> Vec<String> {
        if let [only] = calls {
            return vec![self.finished(only)];
        }

        let mut statements = Vec::new();
        if self.host.plan.schedule == TrialSchedule::OneThread {
            let mut calls = calls.to_vec();
            let first = self.choose("first", calls.len());
            calls.rotate_left(first);
            statements.push("let parties = in_turns(vec![".to_owned());
            statements.extend(calls.iter().map(|(call, is_async)| {
                let suffix = if *is_async { ".await" } else { "" };
                format!("    Box::pin(async {{ let _ = {call}{suffix}; }}),")
            }));
            statements.push("]);".to_owned());
            statements.push(self.blocked_on("parties") + ";");
            return statements;
        }

        statements.push("std::thread::scope(|scope| {".to_owned());
        for call in calls {
            statements.push("    scope.spawn(|| {".to_owned());
            statements.extend(self.has_tokio().then(|| format!("        {ENTER}")));
            statements.push(format!("        {}", self.finished(call)));
            statements.push("    });".to_owned());
        }
        statements.push("});".to_owned());
        statements
    }

    fn finished(&mut self, (call, is_async): &PartyCall) -> String {
        match is_async {
            true => format!("let _ = {};", self.blocked_on(call)),
            false => format!("let _ = {call};"),
        }
    }
}
