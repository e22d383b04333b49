//! Lowers one function to control-flow graphs: one for its body, and one for each closure and async
//! block in it.
//!
//! Types are inferred in the same forward pass. Guard scopes follow the rules of the package's
//! edition.

use std::collections::BTreeSet;

use thin_vec::ThinVec;

use rustc_hash::FxHashMap as HashMap;

use crate::base::ids::{FnId, position};
use crate::base::locks::{Acquisition, BodyId};
use crate::base::span::{FileId, Span, TextRange};
use crate::body::constructions::Construction;
use crate::body::facts::BodyKind;
use crate::body::flow::borrowed_guards::Releases;
use crate::body::flow::captures::MovedIn;
use crate::body::flow::extensions::Extension;
use crate::body::flow::flags::Candidate;
use crate::body::flow::graph::{BasicBlock, Op, Place, RawBody, RawCall, Resource, SlotId};
use crate::body::flow::inference::Inference;
use crate::body::flow::objects::CyclicObject;
use crate::body::flow::single_polls::Loser;
use crate::body::flow::tally::Tally;
use crate::body::flow::value_facts::Fact;
use crate::body::notes::Noted;
use crate::project::Edition;
use crate::syntax::ir::{Name, PathRef};
use crate::types::Ty;
use crate::types::index::{FnData, Index};
use crate::types::infer::TypeScope;

/// The analysis's description of an expression's value: its type, its location, and the guards,
/// futures and task handles that it owns.
#[derive(Clone, Debug)]
pub(crate) struct Value {
    pub(crate) ty: Ty,
    pub(crate) place: Place,
    /// The variable or temporary that owns the value's guards, futures and handles. Moving the
    /// value takes them away from this owner.
    pub(crate) owner: Option<SlotId>,
    /// The call or lock acquisition that happens when the value is polled, if it is a future.
    pub(crate) pending: Option<Box<Pending>>,
    /// Fields or elements that are tracked separately. Tuple, array and struct expressions have
    /// them, and so do variables bound to such expressions.
    pub(crate) parts: Vec<(Name, Value)>,
    /// The variable or temporary that this value borrows from, if it is a reference.
    pub(crate) borrowed: Option<SlotId>,
    /// The calls that run when this iterator is consumed: the closures passed to its adapters,
    /// innermost first.
    pub(crate) chain: Vec<RawCall>,
    /// The futures that this value contains or was built from. They run when this value, or a value
    /// derived from it, is awaited.
    pub(crate) within: Vec<Pending>,
    /// The closures and functions in the fields of a struct expression.
    pub(crate) closures: ThinVec<(Name, BodyId)>,
    /// The unfinished future in this result of a race, or in the output of this race.
    pub(crate) loser: Option<Box<Loser>>,
}

/// The work that a future does when it is polled to completion: a call or a lock acquisition.
#[derive(Clone, Debug)]
pub(crate) enum Pending {
    Call(RawCall),
    Acquire {
        acquisition: Acquisition,
        fallible: bool,
    },
}

impl Value {
    pub(crate) fn of(ty: Ty) -> Value {
        Value {
            ty,
            place: Place::default(),
            owner: None,
            pending: None,
            parts: Vec::new(),
            borrowed: None,
            chain: Vec::new(),
            within: Vec::new(),
            closures: ThinVec::new(),
            loser: None,
        }
    }

    pub(crate) fn unknown(cause: &'static str) -> Value {
        Value::of(Ty::Unknown(cause))
    }

    pub(crate) fn unit() -> Value {
        Value::of(Ty::unit())
    }

    pub(crate) fn at(mut self, place: Place) -> Value {
        self.place = place;
        self
    }
}

/// A variable in scope.
#[derive(Clone, Debug)]
pub(crate) struct Local {
    pub(crate) value: Value,
    pub(crate) body: BodyId,
    /// The index of the scope that drops the variable, within the declaring body.
    pub(crate) scope: usize,
    /// The variable's index in `Builder::flags`, if it may be a `bool` whose value is worth
    /// tracking.
    pub(crate) flag: Option<u32>,
    /// `true` if earlier code awaits the variable's future through a reference.
    pub(crate) is_finished: bool,
    pub(crate) is_mutable: bool,
    /// The slot for what the variable receives later, which has its place in the drop order.
    pub(crate) reserved: Option<SlotId>,
    /// The value of an immutable `bool` that is the same in every run.
    pub(crate) constant: Option<bool>,
    /// The function that the variable names.
    pub(crate) function: Option<Box<PathRef>>,
}

/// A drop scope: variables and temporaries that are dropped together, in reverse order.
#[derive(Debug, Default)]
pub(crate) struct Scope {
    pub(crate) slots: Vec<SlotId>,
    pub(crate) is_block: bool,
    /// An outer scope that takes over this scope's temporaries. Used for the tail expression of a
    /// block before edition 2024.
    pub(crate) redirect: Option<usize>,
}

/// The jump targets of `break` and `continue` for one loop or labelled block.
#[derive(Clone, Debug)]
pub(crate) struct LoopFrame {
    pub(crate) label: Option<Name>,
    pub(crate) n_scopes: usize,
    pub(crate) break_to: u32,
    pub(crate) continue_to: Option<u32>,
    pub(crate) result: SlotId,
    pub(crate) ty: Option<Ty>,
    pub(crate) has_break: bool,
    /// `true` for `loop` and `while`, which may repeat an attempt until it succeeds.
    pub(crate) may_retry: bool,
    /// `true` if only the success of its single poll ends the loop.
    pub(crate) polls_until_ready: bool,
}

/// A variable that a closure or async block captures. `body` declares the variable, and `slot`
/// identifies it there.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capture {
    pub(crate) body: BodyId,
    pub(crate) slot: SlotId,
    /// The id of the captured variable inside the closure.
    pub(crate) own: SlotId,
    /// `true` if the closure moves the captured value out, which means that it captures by value
    /// and runs only once.
    pub(crate) moves_out: bool,
    /// `true` if the closure replaces the value, or takes something out of it.
    pub(crate) is_changed: bool,
}

impl Capture {
    fn of(((body, slot), own): ((BodyId, SlotId), SlotId), state: &State) -> Capture {
        Capture {
            body,
            slot,
            own,
            moves_out: is_moved_out(own, &state.blocks),
            is_changed: state.changed.contains(&own),
        }
    }
}

/// Returns `true` if any operation takes the content away from `own`.
pub(super) fn is_moved_out(own: SlotId, blocks: &[BasicBlock]) -> bool {
    blocks.iter().flat_map(|block| &block.ops).any(
        |(op, _)| matches!(op, Op::Move { from: slot, .. } | Op::Consume { slot } if *slot == own),
    )
}

/// The state of one function, closure or async block while its control-flow graph is built.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) id: BodyId,
    pub(crate) kind: BodyKind,
    pub(crate) span: Span,
    pub(crate) blocks: Vec<BasicBlock>,
    pub(crate) current: u32,
    pub(crate) exit: u32,
    pub(crate) slot_names: Vec<Option<Name>>,
    /// The first slot of each variable that hides another.
    pub(crate) shadows: Vec<SlotId>,
    pub(crate) resources: Vec<Resource>,
    pub(crate) extensions: Vec<Extension<TextRange>>,
    pub(crate) scopes: Vec<Scope>,
    pub(crate) loops: Vec<LoopFrame>,
    pub(crate) loop_depth: u32,
    pub(crate) has_loop: bool,
    pub(crate) runs_forever: bool,
    pub(crate) blocked_on: Vec<Span>,
    pub(crate) n_joins: u16,
    /// The captured variables. Each entry maps a variable of an enclosing body to its id in this
    /// body.
    pub(crate) captures: Vec<((BodyId, SlotId), SlotId)>,
    /// The type of the first `return` value.
    pub(crate) returned: Option<Ty>,
    pub(crate) made: Vec<Construction>,
    /// The variables and temporaries whose id also stands for one of their fields, because the
    /// field is not tracked separately.
    pub(crate) with_fields: Vec<SlotId>,
    /// The slots whose content was replaced or taken.
    pub(crate) changed: Vec<SlotId>,
    /// The slots that are never dropped.
    pub(crate) forgotten: Vec<SlotId>,
    /// The slots of the locks that have no guard.
    pub(crate) raw_locks: Vec<SlotId>,
    /// The results of calls such as `pop`, each with the collection that `None` shows empty.
    pub(crate) popped: Vec<(SlotId, SlotId)>,
    /// The slots of the guards that are stored through `&mut` parameters, by parameter.
    pub(crate) borrowed_params: Vec<(u32, SlotId)>,
    /// `true` for a `move` closure or `async move` block.
    pub(crate) takes: bool,
    /// `true` if the body calls a macro that was not expanded, and so may have any effect.
    pub(crate) calls_macro: bool,
    /// `true` if a constant condition leaves out code.
    pub(crate) has_dead_code: bool,
    /// `true` if the body does nothing but create the future that it returns.
    pub(crate) only_creates_future: bool,
    /// The slots that are emptied by any use of the named variable.
    pub(crate) until_used: Vec<(Name, SlotId)>,
    /// The timeouts that borrow their future: the range of the call, and the borrowed variable.
    pub(crate) timeouts: Vec<(TextRange, Name)>,
}

/// Builds the control-flow graphs of one function, including its closures and async blocks.
pub(crate) struct Builder<'a> {
    pub(crate) index: &'a Index,
    pub(crate) function: u32,
    pub(crate) item: Name,
    pub(crate) file: FileId,
    pub(crate) edition: Edition,
    pub(crate) is_test: bool,
    pub(crate) is_to_panic: bool,
    pub(crate) types: TypeScope,
    pub(crate) env: Vec<HashMap<Name, Local>>,
    pub(crate) states: Vec<State>,
    pub(crate) done: Vec<RawBody>,
    /// The slots of finished closures whose content may be forgotten.
    pub(crate) leaked: Vec<(BodyId, SlotId)>,
    pub(crate) n_parts: u32,
    pub(crate) n_bindings: u32,
    pub(crate) tally: Tally,
    /// `true` if the expression being lowered is the operand of `.await`.
    pub(crate) awaiting: bool,
    /// The index of the block scope in which a temporary would live on if it were borrowed here, as
    /// in `let x = &temp();`. Only set inside a `let` initialiser.
    pub(crate) extendable: Option<usize>,
    /// The index of the block scope that keeps the current expression's temporary alive, if
    /// temporary lifetime extension applies.
    pub(crate) extend_to: Option<usize>,
    /// Closures that move out of their captures, and are therefore consumed by the first call.
    pub(crate) once: BTreeSet<BodyId>,
    /// Closures and async blocks that borrow from enclosing bodies.
    pub(crate) bound: BTreeSet<BodyId>,
    /// Guards that were moved into closures and async blocks.
    pub(crate) moved_in: Vec<MovedIn>,
    /// The slot of each closure parameter with a guard that the closure moves, by its position.
    pub(crate) moved_params: HashMap<(BodyId, usize), SlotId>,
    /// The object under construction, if the current closure both builds it and receives a pointer
    /// to it, as in `Arc::new_cyclic`.
    pub(crate) building: Option<CyclicObject>,
    /// The location that each closure's return value refers to.
    pub(crate) yielded: HashMap<BodyId, Place>,
    /// For each variable that stores a condition, what follows from its value:
    /// `[if false, if true]`. The key is the variable's binding number.
    pub(crate) conditions: HashMap<u32, [Vec<Fact>; 2]>,
    /// The variables that may be `bool`s whose value is worth tracking across branches.
    pub(crate) flags: Vec<Candidate>,
    /// Display names of the futures that do nothing until they are polled. These are async blocks,
    /// and futures returned by closures that do no other work.
    pub(crate) lazy_bodies: HashMap<BodyId, Name>,
    /// The futures that a closure hands to unknown code, which may poll them or return them.
    pub(crate) handed_futures: BTreeSet<BodyId>,
    /// The result of the last call, if it is a future whose type the workspace defines: that type,
    /// and the record that tracks the future.
    pub(crate) own_future: Option<(Ty, Resource)>,
    /// The range of the method call that initialises the current `let`, and the declared type.
    pub(crate) declared_result: Option<(TextRange, Ty)>,
    /// The ranges of the calls whose results do not outlive the statements being lowered.
    pub(crate) short_lived: Vec<TextRange>,
    /// The lazy statics that earlier code has used.
    pub(crate) initialised: BTreeSet<u32>,
    pub(crate) releases: Releases,
    /// The typed body to fill, if one is asked for.
    pub(crate) inference: Option<Inference>,
    /// The notes for the function's typed tree.
    pub(crate) notes: Vec<Noted>,
}

impl<'a> Builder<'a> {
    pub(super) fn new(index: &'a Index, id: FnId, data: &'a FnData) -> Builder<'a> {
        Builder {
            index,
            function: id.0,
            item: data.path.clone(),
            file: index.module(data.module).file,
            edition: index.crate_of(data.module).edition,
            is_test: data.is_test,
            is_to_panic: data.is_to_panic,
            types: index.fn_scope(data, None),
            env: vec![HashMap::default()],
            states: Vec::new(),
            done: Vec::new(),
            n_parts: 0,
            n_bindings: 0,
            tally: Tally::default(),
            awaiting: false,
            extendable: None,
            extend_to: None,
            once: BTreeSet::new(),
            bound: BTreeSet::new(),
            moved_in: Vec::new(),
            moved_params: HashMap::default(),
            building: None,
            yielded: HashMap::default(),
            conditions: HashMap::default(),
            flags: Vec::new(),
            lazy_bodies: HashMap::default(),
            handed_futures: BTreeSet::new(),
            own_future: None,
            declared_result: None,
            leaked: Vec::new(),
            short_lived: Vec::new(),
            initialised: BTreeSet::new(),
            releases: Releases::default(),
            inference: None,
            notes: Vec::new(),
        }
    }

    // ---- bodies ----

    /// Starts a new body. Code is lowered into it until the matching `leave`.
    pub(crate) fn enter(&mut self, kind: BodyKind, span: Span) -> BodyId {
        let id = BodyId {
            function: self.function,
            part: self.n_parts,
        };
        self.n_parts += 1;
        let is_dead = self.is_in_dead_code();
        self.states.push(State {
            id,
            with_fields: Vec::new(),
            changed: Vec::new(),
            forgotten: Vec::new(),
            raw_locks: Vec::new(),
            popped: Vec::new(),
            borrowed_params: Vec::new(),
            kind,
            span,
            blocks: vec![BasicBlock::default(), BasicBlock::default()],
            current: 0,
            exit: 1,
            slot_names: vec![None],
            shadows: Vec::new(),
            resources: Vec::new(),
            extensions: Vec::new(),
            scopes: vec![
                Scope {
                    is_block: true,
                    ..Scope::default()
                },
                Scope::default(),
            ],
            loops: Vec::new(),
            loop_depth: 0,
            has_loop: false,
            runs_forever: false,
            blocked_on: Vec::new(),
            n_joins: 0,
            captures: Vec::new(),
            returned: None,
            made: Vec::new(),
            takes: false,
            calls_macro: false,
            has_dead_code: is_dead,
            only_creates_future: false,
            until_used: Vec::new(),
            timeouts: Vec::new(),
        });
        self.env.push(HashMap::default());
        if is_dead {
            self.diverge();
        }
        id
    }

    /// Finishes the innermost function, closure or async block, and returns the variables that it
    /// captures.
    pub(crate) fn leave(&mut self) -> Vec<Capture> {
        self.pop_scope();
        self.pop_scope();
        let exit = self.state().exit;
        self.goto(exit);
        self.env.pop();
        self.note_leaks();

        let mut state = self.states.pop().expect("a body was entered");
        self.keep_flags(&mut state.blocks);
        let parent = self.states.last().map(|state| state.id);
        let captures: Vec<Capture> = state
            .captures
            .iter()
            .map(|capture| Capture::of(*capture, &state))
            .collect();
        if captures.iter().any(|capture| capture.moves_out) {
            self.once.insert(state.id);
        }

        self.done.push(RawBody {
            id: state.id,
            item: self.item.clone(),
            kind: state.kind,
            parent,
            span: state.span,
            is_test: self.is_test,
            is_to_panic: self.is_to_panic,
            blocks: state.blocks,
            slot_names: state.slot_names,
            shadows: state.shadows,
            resources: state.resources,
            extensions: self.resolve_extension_spans(state.extensions),
            has_loop: state.has_loop,
            runs_forever: state.runs_forever,
            blocked_on: state.blocked_on,
            yields: None,
            keeps_guards: false,
            borrowed_params: state.borrowed_params,
            only_creates_future: state.only_creates_future,
            made: state.made,
        });
        captures
    }

    pub(crate) fn state(&self) -> &State {
        self.states.last().expect("a body was entered")
    }

    pub(crate) fn state_mut(&mut self) -> &mut State {
        self.states.last_mut().expect("a body was entered")
    }

    pub(crate) fn span(&self, range: TextRange) -> Span {
        self.index.span(self.file, range)
    }

    // ---- graph ----

    pub(crate) fn op(&mut self, op: Op) {
        let state = self.state_mut();
        let in_loop = state.loop_depth > 0;
        state.blocks[state.current as usize].ops.push((op, in_loop));
    }

    pub(crate) fn new_block(&mut self) -> u32 {
        let state = self.state_mut();
        state.blocks.push(BasicBlock::default());
        position(state.blocks.len() - 1)
    }

    pub(crate) fn edge(&mut self, to: u32) {
        let state = self.state_mut();
        let successors = &mut state.blocks[state.current as usize].successors;
        if !successors.contains(&to) {
            successors.push(to);
        }
    }

    /// Ends the current block with a jump to `to`. Code lowered afterwards is unreachable until the
    /// next `switch_to`.
    pub(crate) fn goto(&mut self, to: u32) {
        self.edge(to);
        let dead = self.new_block();
        self.switch_to(dead);
    }

    pub(crate) fn switch_to(&mut self, block: u32) {
        self.state_mut().current = block;
    }

    /// Ends the current block with an edge to a new one, and continues there.
    pub(crate) fn continue_in_new(&mut self) -> u32 {
        let block = self.new_block();
        self.edge(block);
        self.switch_to(block);
        block
    }

    // ---- scopes and slots ----

    pub(crate) fn push_scope(&mut self, is_block: bool) {
        self.state_mut().scopes.push(Scope {
            is_block,
            ..Scope::default()
        });
    }

    pub(crate) fn pop_scope(&mut self) {
        let scope = self.state_mut().scopes.pop().expect("a scope was pushed");
        for slot in scope.slots.into_iter().rev() {
            self.op(Op::Drop { slot });
        }
    }

    /// Emits drops for all scopes from index `n_scopes` on, without popping them. Used for jumps
    /// out of those scopes.
    pub(crate) fn drop_down_to(&mut self, n_scopes: usize) {
        let slots: Vec<SlotId> = self.state().scopes[n_scopes..]
            .iter()
            .flat_map(|scope| scope.slots.clone())
            .collect();
        for slot in slots.into_iter().rev() {
            self.op(Op::Drop { slot });
        }
    }

    pub(crate) fn has_live_slots(&self) -> bool {
        self.state()
            .scopes
            .iter()
            .any(|scope| !scope.slots.is_empty())
    }

    /// Creates a slot (an owner of guards, futures and handles) that is dropped at the end of the
    /// innermost block.
    pub(crate) fn new_slot(&mut self, name: Option<Name>) -> SlotId {
        let at = self
            .state()
            .scopes
            .iter()
            .rposition(|scope| scope.is_block)
            .unwrap_or(0);
        self.slot_in(at, name)
    }

    /// Registers a new temporary and returns its id. The innermost scope drops the temporary,
    /// unless an enclosing block extends its lifetime.
    pub(crate) fn new_temporary(&mut self) -> SlotId {
        let scopes = &self.state().scopes;
        let mut at = self
            .extend_to
            .unwrap_or(scopes.len() - 1)
            .min(scopes.len() - 1);
        while let Some(outer) = scopes[at].redirect {
            at = outer;
        }
        self.extend_to = None;
        self.slot_in(at, None)
    }

    /// Runs `lower` in a new temporary scope. The guards, futures and handles in the resulting
    /// value move to the enclosing scope.
    pub(crate) fn in_scope(&mut self, lower: impl FnOnce(&mut Self) -> Value) -> Value {
        let extendable = self.extendable.take();
        let outer = self.state().scopes.len() - 1;
        self.push_scope(false);
        let value = lower(self);
        let value = self.lift(value, outer);
        self.pop_scope();
        self.extendable = extendable;
        value
    }

    pub(crate) fn slot_in(&mut self, scope: usize, name: Option<Name>) -> SlotId {
        let slot = self.undropped_slot(name);
        self.state_mut().scopes[scope].slots.push(slot);
        slot
    }

    /// Creates a slot that belongs to no scope.
    pub(crate) fn undropped_slot(&mut self, name: Option<Name>) -> SlotId {
        let names = &mut self.state_mut().slot_names;
        names.push(name.map(Name::as_written));
        SlotId(position(names.len() - 1))
    }

    pub(crate) fn new_resource(&mut self, resource: Resource) -> u32 {
        let state = self.state_mut();
        state.resources.push(resource);
        position(state.resources.len() - 1)
    }

    // ---- variables ----

    pub(crate) fn declare(&mut self, name: Name, value: Value, body: Option<BodyId>) {
        let body = body.unwrap_or(self.state().id);
        let scope = self
            .state()
            .scopes
            .iter()
            .rposition(|scope| scope.is_block)
            .unwrap_or(0);
        self.env.last_mut().expect("an environment").insert(
            name,
            Local {
                value,
                body,
                scope,
                flag: None,
                is_finished: false,
                is_mutable: false,
                reserved: None,
                constant: None,
                function: None,
            },
        );
    }

    pub(crate) fn local(&mut self, name: &Name) -> Option<Local> {
        let found = self.peek(name)?;
        self.note_use(*name);
        if found.body != self.state().id {
            self.note_borrow(found.body, &found.value.ty);
        }
        let value = self.view(found.body, found.value);
        Some(Local { value, ..found })
    }

    /// Returns a slot that is dropped with `scope`, or emptied earlier by any use of
    /// the variable `name`. It holds what is only known of a variable that nothing has touched.
    pub(crate) fn slot_until_used(&mut self, name: Name, scope: usize) -> SlotId {
        let state = self.state_mut();
        if let Some(&(_, slot)) = state
            .until_used
            .iter()
            .find(|(variable, _)| *variable == name)
        {
            state.scopes[scope].slots.push(slot);
            return slot;
        }
        let slot = self.slot_in(scope, Some(name));
        self.state_mut().until_used.push((name, slot));
        slot
    }

    /// Empties the slots from `slot_until_used`. A use in a closure or async block counts where
    /// that is created.
    pub(crate) fn note_use(&mut self, name: Name) {
        for state in &mut self.states {
            if let Some(&(_, slot)) = state
                .until_used
                .iter()
                .find(|(variable, _)| *variable == name)
            {
                let op = (Op::Empty { slot }, state.loop_depth > 0);
                state.blocks[state.current as usize].ops.push(op);
            }
        }
    }

    /// Looks up a variable without recording a capture, even if it is declared outside the current
    /// closure.
    pub(crate) fn peek(&self, name: &Name) -> Option<Local> {
        self.env
            .iter()
            .rev()
            .find_map(|scope| scope.get(name))
            .cloned()
    }
}
