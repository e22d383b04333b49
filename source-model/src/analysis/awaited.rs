//! Finds the type of the value that an `.await` waits for. `CONTRIBUTING.md` uses this file as its
//! example of information that is computed on demand.

use crate::analysis::workspace::Workspace;
use crate::body::facts::{Body, Point};
use crate::body::flow::trace::Form;

impl Workspace {
    /// Returns the path of the type that an `.await` awaits, such as `tokio::task::JoinHandle`.
    /// Returns `None` for other points and for unknown types.
    #[must_use]
    pub fn awaited_type(&self, body: &Body, point: &Point) -> Option<String> {
        let (index, trace) = self.trace_of(body.id);
        let mut exprs = trace.exprs.iter();
        let found = exprs.find(|expr| expr.form == Form::Await && expr.span == point.span)?;
        let ty = trace.exprs[*found.children.first()?].value.ty.peeled();
        (!ty.is_unknown()).then(|| index.show(ty))
    }
}
