//! The searches behind audits. They consider all code that may run, where the lints follow only
//! what does.

pub(crate) mod orders;
pub(crate) mod prover;

use std::any::Any;
use std::sync::OnceLock;

use crate::analysis::workspace::{Tables, Workspace};

/// The results that the searches in one workspace share.
#[derive(Debug, Default)]
struct VerifierTables {
    proved: prover::Memos,
    /// The tables on which orders are decided.
    program: OnceLock<orders::Program>,
}

impl Tables for VerifierTables {}

impl Workspace {
    fn verifier(&self) -> &VerifierTables {
        let tables: &dyn Any = &**self
            .verifier_tables
            .get_or_init(|| Box::new(VerifierTables::default()));
        tables
            .downcast_ref()
            .expect("only this function fills the cell")
    }
}
