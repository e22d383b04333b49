//! Alone: places where nobody else can reach an object yet, or any more, though the code there only borrows it.

mod joins;
mod made;
mod reach;
mod uses;

use std::sync::Arc;

use rustc_hash::FxHashSet as HashSet;

use crate::conditions::Condition;
use crate::facts::PointKind;
use crate::flow::graph::Place;
use crate::ir::Name;
use crate::locks::{AccessPath, BodyId, LockClass, LockRef, Projection, Root};
use crate::memo::Memo;
use crate::span::Span;
use crate::workspace::Workspace;
use uses::Uses;

/// Places looked at for one question; an object that comes from further away may be anybody's.
const MAX_PLACES: usize = 64;

/// What is known of variables that somebody asked for.
#[derive(Debug, Default)]
pub(crate) struct Alone {
    /// The places where others can have an object, by the body that declares the variable, and its name.
    uses: Memo<(BodyId, Name), Option<Arc<Uses>>>,
    /// The arguments that callers lend for a parameter, by its body and position.
    lenders: Memo<(BodyId, u32), Option<Arc<[Asked]>>>,
}

/// A variable, or a part of it, at a place.
#[derive(Clone, Debug)]
struct Asked {
    path: AccessPath,
    at: Span,
}

impl Workspace {
    /// Whether nobody else can reach a lock when a body is at a place: the lock is a part of an object that was made on this
    /// way and that no other task or thread has there, or that every caller owns or borrows exclusively.
    #[must_use]
    pub fn is_alone(&self, lock: &LockRef, at: Span) -> bool {
        let Some(path) = lock
            .path
            .as_ref()
            .filter(|path| self.is_own_part(&lock.class, path))
        else {
            return false;
        };
        if !self.asks_for(Condition::Exclusive) {
            return false;
        }
        // Declarations first: most functions can be called by anybody, and no code has to be read to know that.
        let mut seen: HashSet<(BodyId, Name, Span)> = HashSet::default();
        let mut open = vec![Asked {
            path: path.clone(),
            at,
        }];
        while let Some(Asked { path, at }) = open.pop() {
            let (Root::Param { body, name, .. } | Root::Local { body, name, .. }) = &path.root
            else {
                return false;
            };
            if !seen.insert((*body, *name, at)) {
                continue;
            }
            if seen.len() > MAX_PLACES {
                return false;
            }
            match &path.root {
                Root::Param { body, index, .. } if !self.owns(*body, *index) => {
                    let lenders = self
                        .threads
                        .alone()
                        .lenders
                        .get((*body, *index), || self.lenders(*body, *index));
                    let Some(lenders) = lenders else { return false };
                    open.extend(lenders.iter().cloned());
                }
                _ => {}
            }
        }
        let has_it = |(body, name, at): &(BodyId, Name, Span)| {
            self.uses_of(*body, *name)
                .is_some_and(|uses| uses.is_alone(at.range))
        };
        seen.iter().all(has_it)
    }

    /// Whether a lock lies within the variable that its path begins with, behind no pointer.
    fn is_own_part(&self, class: &LockClass, path: &AccessPath) -> bool {
        match (class, path.projections.split_last()) {
            (LockClass::Local { .. } | LockClass::Param { .. }, None) => true,
            (LockClass::Field { field, .. }, Some((Projection::Field(last), way))) => {
                field == last && !self.is_pointed_to(class) && self.is_owned_way(way)
            }
            _ => false,
        }
    }

    fn is_owned_way(&self, way: &[Projection]) -> bool {
        way.iter().all(|step| matches!(step, Projection::Field(field) if !self.threads.declared().may_point(*field)))
    }

    /// What every caller lends a function for a parameter; `None` where somebody may call it who is not known.
    fn lenders(&self, body: BodyId, index: u32) -> Option<Arc<[Asked]>> {
        if body.part != 0 || !self.is_borrowed(body, index) || !self.has_known_callers(body) {
            return None;
        }
        let mut lenders = Vec::new();
        for caller in self.callers_of(body) {
            let points = self.body(caller).points.iter().enumerate();
            for (at, point) in points {
                let PointKind::Call(call) = &point.kind else {
                    continue;
                };
                if call
                    .targets
                    .iter()
                    .any(|target| target.function == body.function)
                {
                    let at = crate::index::position(at);
                    let Place { path, .. } =
                        self.summaries.handed_over(caller, at).get(index as usize)?;
                    let path = path
                        .clone()
                        .filter(|path| self.is_owned_way(&path.projections))?;
                    lenders.push(Asked {
                        path,
                        at: point.span,
                    });
                }
            }
        }
        (!lenders.is_empty()).then(|| lenders.into())
    }

    /// Where others can have what a variable stands for; `None` if that is not known.
    fn uses_of(&self, body: BodyId, name: Name) -> Option<Arc<Uses>> {
        self.threads
            .alone()
            .uses
            .get((body, name), || self.read_uses(body, name).map(Arc::new))
    }
}
