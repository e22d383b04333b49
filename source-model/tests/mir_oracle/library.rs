//! Describes what library functions do with the guards passed to them, which is the one thing that
//! MIR does not show.
//!
//! A call that might create a guard and is not listed here is an error.

use crate::parse::{Function, Operand, Place, Step};
use crate::walk::{Guard, State, forgotten_place};

/// Functions that acquire the lock passed as their first argument.
const ACQUIRES: &[&str] = &[
    "lock",
    "read",
    "write",
    "lock_owned",
    "lock_arc",
    "read_arc",
    "write_arc",
    "upgradable_read",
    "read_recursive",
];
/// Functions that try to acquire their first argument and may return no guard.
const TRIES: &[&str] = &["try_lock", "try_read", "try_write"];
/// Functions that return an empty value of a type that can own guards.
const EMPTY_CONSTRUCTORS: &[&str] = &[
    "new",
    "with_capacity",
    "default",
    "new_uninit",
    "pending",
    "from_residual",
];

/// The fields of the fixtures' `Depot` in order, used to map a field index to a lock name.
const DEPOT: &[&str] = &[
    "shelf", "desk", "rate", "bell", "rack", "tray", "gate", "yard",
];

/// Returns the marker number of an `at::<N>` call, or of a poll of a `wait::<N>` future.
pub(crate) fn marker(callee: &str) -> Option<u32> {
    let digits = match callee.split_once("at::<") {
        Some((path, rest)) if path.is_empty() || path.ends_with("::") => rest.split('>').next()?,
        _ if callee.ends_with(" as Future>::poll") => {
            callee.split_once("wait<")?.1.split('>').next()?
        }
        _ => return None,
    };
    digits.parse().ok()
}

/// Returns the discriminant of a standard library enum variant.
pub(crate) fn variant(name: &str) -> Option<u128> {
    match name {
        "None" | "Ok" | "Ready" | "Continue" => Some(0),
        "Some" | "Err" | "Pending" | "Break" => Some(1),
        _ => None,
    }
}

/// Returns `true` if a value of the type can own a guard. The fixtures name their own such types
/// `Keeper..`.
pub(crate) fn can_own(ty: &str) -> bool {
    let owned = without_references(ty);
    // The fields of a box are raw pointers, and the owned value is behind them.
    let is_pointer = owned.starts_with("std::ptr::");
    !is_pointer && names_guard(&owned)
        || ["{closure@", "{coroutine@", "{async", "dyn ", "impl "]
            .iter()
            .any(|mark| owned.contains(mark))
}

fn names_guard(owned: &str) -> bool {
    owned.contains("Guard<") || owned.contains("Keeper")
}

/// Removes references, raw pointers and their pointee types from a type's text.
fn without_references(ty: &str) -> String {
    let mut kept = String::new();
    let mut depth = 0_u32;
    // The nesting depth at which the current reference started. It extends to the next separator or
    // closing bracket at that depth.
    let mut behind = None;
    for letter in ty.chars() {
        match letter {
            '&' | '*' if behind.is_none() => behind = Some(depth),
            '<' | '(' | '[' | '{' => depth += 1,
            '>' | ')' | ']' | '}' => {
                depth = depth.saturating_sub(1);
                behind = behind.filter(|start| depth >= *start);
            }
            ',' | ';' => behind = behind.filter(|start| depth > *start),
            _ => {}
        }
        if behind.is_none() {
            kept.push(letter);
        }
    }
    kept
}

/// A call to a function whose MIR is not read.
pub(crate) struct Call<'a> {
    pub(crate) block: u32,
    pub(crate) function: &'a Function,
    pub(crate) callee: &'a str,
    pub(crate) args: &'a [Operand],
    pub(crate) to: &'a Place,
    pub(crate) ty: &'a str,
}

type Moved = Vec<(Guard, Vec<Step>)>;

impl Call<'_> {
    /// Returns the possible states after the call. `moved` moves the guards out of an operand.
    pub(crate) fn run(
        &self,
        before: &State,
        moved: impl Fn(&mut State, &Operand) -> Moved,
    ) -> Result<Vec<State>, String> {
        let mut state = before.clone();
        let to = state.resolve(self.to);
        let name = self.name();
        let target = self.target(&state);
        let variant = self.variant_of_argument(&state);
        if matches!(name.as_str(), "unwrap" | "expect") && variant == Some(self.failing()) {
            return Ok(Vec::new());
        }

        let given: Vec<Moved> = self.args.iter().map(|arg| moved(&mut state, arg)).collect();
        state.overwrite(&to);
        if let Some(target) = &target
            && let Some(states) = self.through_reference(&name, &mut state, target, &to, &given)
        {
            return Ok(states);
        }

        let given: Moved = given.concat();
        if given.is_empty() {
            let known = self
                .variant_of_result(&name, variant)
                .map(|variant| (to.clone(), variant));
            state.known.extend(known);
            return self.acquire_or_create(&name, state, &to, target);
        }

        match name.as_str() {
            "forget" => state.put(&forgotten_place(), given),
            // A guard passed to an `async fn` belongs to the callee, as with any other function.
            _ if self.ty.contains("{async fn body") && !is_future_step(&name) => {}
            _ if can_own(self.ty) => state.put(&to, flattened(given)),
            _ => {}
        }

        if let Some(variant) = self.variant_of_result(&name, variant) {
            state.known.insert(to, variant);
        }
        Ok(vec![state])
    }

    /// Returns the last segment of the callee's path.
    fn name(&self) -> String {
        let mut plain = String::new();
        let mut depth = 0_i32;
        for letter in self.callee.replace("->", "").chars() {
            match letter {
                '<' => depth += 1,
                '>' => depth -= 1,
                _ if depth == 0 => plain.push(letter),
                _ => {}
            }
        }
        plain
            .trim_end_matches("::")
            .rsplit("::")
            .next()
            .unwrap_or_default()
            .to_owned()
    }

    /// Returns the place that the first argument refers to.
    fn target(&self, state: &State) -> Option<Place> {
        let Some(Operand::From(first)) = self.args.first() else {
            return None;
        };
        let place = state.resolve(&first.place);
        let elsewhere = || {
            let ty = self.function.type_of(first)?;
            ty.starts_with('&').then(|| Place {
                steps: [&place.steps[..], &[Step::Deref]].concat(),
                ..place
            })
        };
        state.refs.get(&place).cloned().or_else(elsewhere)
    }

    fn variant_of_argument(&self, state: &State) -> Option<u128> {
        let Some(Operand::From(first)) = self.args.first() else {
            return None;
        };
        state.known.get(&state.resolve(&first.place)).copied()
    }

    /// Returns the discriminant of `None` or `Err`, depending on the first argument's type.
    fn failing(&self) -> u128 {
        let ty = self.args.first().and_then(|arg| match arg {
            Operand::From(from) => self.function.type_of(from),
            Operand::Const(_) => None,
        });
        u128::from(!ty.is_some_and(|ty| ty.starts_with("std::option::Option<")))
    }

    fn variant_of_result(&self, name: &str, given: Option<u128>) -> Option<u128> {
        let given = given?;
        let is_there = given != self.failing();
        match name {
            "branch" => Some(u128::from(!is_there)),
            "ok" => Some(u128::from(is_there)),
            "map" | "map_err" | "ok_or" | "ok_or_else" => Some(if self.ty.contains("Option<") {
                given
            } else {
                u128::from(!is_there)
            }),
            _ => None,
        }
    }

    /// Applies a function that modifies or inspects the place that its first argument refers to.
    /// Returns `None` for other functions.
    fn through_reference(
        &self,
        name: &str,
        state: &mut State,
        target: &Place,
        to: &Place,
        given: &[Moved],
    ) -> Option<Vec<State>> {
        let known = state.known.get(target).copied();
        match name {
            "take" | "replace" => {
                let taken = state.take(target, false);
                state.overwrite(target);
                state.put(to, taken);
                let put: Moved = given.concat();
                let on_option = self.callee.contains("Option");
                if on_option {
                    state.known.insert(
                        target.clone(),
                        u128::from(name == "replace" && self.callee.starts_with("Option")),
                    );
                    state.known.extend(known.map(|known| (to.clone(), known)));
                }
                state.put(target, flattened(put));
                if let (true, Some(Operand::From(second))) = (name == "replace", self.args.get(1)) {
                    let second = state.resolve(&second.place);
                    let variant = state.known.get(&second).copied();
                    state
                        .known
                        .extend(variant.map(|variant| (target.clone(), variant)));
                }
            }
            "insert" | "get_or_insert" if self.callee.contains("Option::") => {
                state.overwrite(target);
                state.put(target, flattened(given.concat()));
                state.known.insert(target.clone(), 1);
            }
            "push" | "push_back" => {
                let n_known = state
                    .guards
                    .iter()
                    .filter(|(_, at)| at.local == target.local)
                    .count();
                let at = u32::from(n_known > 0);
                let slot = Place {
                    steps: [&target.steps[..], &[Step::Field(at)]].concat(),
                    ..*target
                };
                state.put(&slot, given.concat());
            }
            "clear" | "truncate" => state.overwrite(target),
            "pop" | "pop_front" | "remove" | "swap_remove"
                if names_guard(&without_references(self.ty)) =>
            {
                return Some(popped(state, target, to));
            }
            "is_some" | "is_ok" | "is_none" | "is_err" => {
                let is_variant = u128::from(matches!(name, "is_some" | "is_err"));
                state
                    .known
                    .extend(known.map(|known| (to.clone(), u128::from(known == is_variant))));
            }
            "poll" => return polled(state, target, to, self.ty),
            // These functions return a pointer to the same place.
            "new_unchecked" | "as_mut" | "get_unchecked_mut" => {
                state.refs.insert(to.clone(), target.clone());
            }
            "clone" | "deref" if self.callee.contains("Arc<") => {
                state.refs.insert(to.clone(), target.clone());
            }
            _ => return None,
        }

        Some(vec![state.clone()])
    }

    /// Returns `true` if an argument's type owns guards. Guards in parameters belong to the caller
    /// and are not tracked.
    fn gets_guards(&self) -> bool {
        let types = self.args.iter().filter_map(|arg| match arg {
            Operand::From(from) => self.function.type_of(from),
            Operand::Const(_) => None,
        });
        types
            .into_iter()
            .any(|ty| names_guard(&without_references(ty)))
    }

    /// Applies a call that received no guard. It must either acquire a lock or return no guard.
    fn acquire_or_create(
        &self,
        name: &str,
        state: State,
        to: &Place,
        target: Option<Place>,
    ) -> Result<Vec<State>, String> {
        let tries = TRIES.contains(&name);
        if !tries && !ACQUIRES.contains(&name) && !name.starts_with("make_") {
            let is_known = EMPTY_CONSTRUCTORS.contains(&name)
                || !names_guard(&without_references(self.ty))
                || self.gets_guards();
            return if is_known {
                Ok(vec![state])
            } else {
                Err(format!("what does `{}` make?", self.callee))
            };
        }

        let lock = match name.strip_prefix("make_") {
            Some(lock) => lock.split('_').next().unwrap_or_default().to_owned(),
            None => target.map_or_else(|| "?".to_owned(), |target| lock_at(&target)),
        };
        let mut held = state.clone();
        let is_promise = !names_guard(&without_references(self.ty));
        let guard = Guard {
            made: self.block,
            lock: if is_promise {
                format!("{PROMISE}{lock}")
            } else {
                lock
            },
        };
        held.guards.insert((guard, to.clone()));

        if !tries {
            return Ok(vec![held]);
        }
        let mut free = state;
        let is_option = u128::from(self.ty.starts_with("std::option::Option<"));
        held.known.insert(to.clone(), is_option);
        free.known.insert(to.clone(), 1 - is_option);
        Ok(vec![held, free])
    }
}

/// The prefix of the lock name of a guard that a future will yield.
const PROMISE: &str = "future of ";

impl Guard {
    pub(crate) fn is_promise(&self) -> bool {
        self.lock.starts_with(PROMISE)
    }
}

/// Returns `true` for the calls that occur between calling an `async fn` and polling its future.
fn is_future_step(name: &str) -> bool {
    matches!(name, "into_future" | "new" | "pin")
}

/// Clears the projections of the guards, because their position in a function's result is unknown.
fn flattened(guards: Moved) -> Moved {
    guards
        .into_iter()
        .map(|(guard, _)| (guard, Vec::new()))
        .collect()
}

fn lock_at(place: &Place) -> String {
    let field = match place.steps.as_slice() {
        [.., Step::Field(at)] => DEPOT.get(*at as usize),
        _ => None,
    };
    field.map_or_else(|| "?".to_owned(), ToString::to_string)
}

/// Pops the guard that was pushed last. If its slot represents several guards, a second state keeps
/// one in the collection.
fn popped(state: &State, target: &Place, to: &Place) -> Vec<State> {
    let within = |at: &Place| at.local == target.local && at.steps.starts_with(&target.steps);
    let last = state
        .guards
        .iter()
        .filter(|(_, at)| within(at))
        .map(|(_, at)| at.steps.clone())
        .max();
    let Some(last) = last else {
        let mut none = state.clone();
        none.known.insert(to.clone(), 0);
        return vec![none];
    };

    let place = Place {
        steps: last.clone(),
        ..*target
    };
    let mut some = state.clone();
    let taken = some.take(&place, false);
    some.put(to, flattened(taken));
    some.known.insert(to.clone(), 1);

    if last.last() == Some(&Step::Field(1)) {
        let mut stays = some.clone();
        stays
            .guards
            .extend(state.guards.iter().filter(|(_, at)| *at == place).cloned());
        return vec![some, stays];
    }
    vec![some]
}

/// Polls a future that yields a guard. Returns one state for `Pending` and one for `Ready`.
fn polled(state: &State, target: &Place, to: &Place, ty: &str) -> Option<Vec<State>> {
    let promise = state
        .guards
        .iter()
        .find(|(guard, at)| guard.is_promise() && at == target)
        .cloned()?;
    let mut pending = state.clone();
    pending.known.insert(to.clone(), 1);
    let mut ready = state.clone();
    ready.guards.remove(&promise);
    ready.known.insert(to.clone(), 0);
    let lock = promise.0.lock.trim_start_matches(PROMISE).to_owned();
    assert!(names_guard(ty), "the future of a lock yields a guard");
    ready
        .guards
        .insert((Guard { lock, ..promise.0 }, to.clone()));
    Some(vec![pending, ready])
}
