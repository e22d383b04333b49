//! The coverage of one line: the reasons for which the analysis skipped or could not resolve it.

use crate::analysis::typed::facts::Type;
use crate::analysis::workspace::Workspace;
use crate::base::cfg::{CfgExpr, CfgSet};
use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::base::pool::in_pool;
use crate::base::span::{FileId, Span, TextRange};
use crate::body::flow::conditional::is_chosen;
use crate::body::flow::function::build_function;
use crate::body::flow::inference::{Purpose, infer_function};
use crate::body::typed::{ExprRef, NodeKind};
use crate::syntax::ir::{Item, Name};
use crate::types::Ty;
use crate::types::index::Index;

/// A reason why the analysis knows nothing, or less than usual, about a line.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LineGap {
    /// The code could not be parsed, for the given reason.
    Unparsed(String),
    /// The given `cfg` predicate is false in this build.
    Disabled(CfgExpr),
    /// No analysed function, closure or async block contains the line.
    NoFunction,
    /// The line is test code, which the lints about waits and tasks skip.
    Test,
    /// The named macro is not expanded, and none of its arguments is read as code.
    UnreadMacro(Name),
    /// The named macro is not expanded. Only its arguments are analysed.
    UnexpandedMacro(Name),
    /// The target of the call at the span is unknown, for the given cause.
    UnknownCall(Span, Name),
}

impl Workspace {
    /// Returns the gaps in the analysis of a line. The list is empty if the line is fully analysed.
    #[must_use]
    pub fn gaps_at(&self, file: FileId, line: u32) -> Vec<LineGap> {
        let has_line = |range: TextRange| (range.start.line..=range.end.line).contains(&line);
        let is_here = |span: Span| span.file == file && has_line(span.range);
        let outline = &self.file(file).outline;
        if let Some(gap) = outline.gaps.iter().find(|gap| has_line(gap.range)) {
            return vec![LineGap::Unparsed(gap.reason.clone())];
        }

        let mut bodies: Vec<_> = self
            .bodies
            .iter()
            .filter(|body| is_here(body.span))
            .collect();
        let disabled = self.disabled_at(file, &has_line);
        if let Some((_, item)) = disabled {
            // A function does not contain the code of a disabled item that it declares.
            bodies.retain(|body| !body.span.range.contains(item));
        }
        // The innermost function starts last.
        let Some(body) = bodies.iter().max_by_key(|body| body.span.range.start) else {
            return vec![disabled.map_or(LineGap::NoFunction, |item| LineGap::Disabled(item.0))];
        };

        in_pool(|| {
            let (index, function) = (self.definitions(), FnId(body.id.function));
            let (typed, _) = infer_function(index, function, Purpose::Proof);
            let mut gaps = Vec::new();
            for expr in typed.evaluated().filter(|expr| is_here(expr.span())) {
                if let Some(predicate) = expr.cfg_of(NodeKind::Disabled) {
                    return vec![LineGap::Disabled(predicate.clone())];
                }
                let cfg = &index.crate_of(index.fn_data(function).module).cfg;
                if let Some(predicate) = ruled_out(expr, cfg, &is_here) {
                    return vec![LineGap::Disabled(predicate)];
                }
                let gap = match (expr.macro_name(), expr.child(0)) {
                    (Some(name), Some(_)) => LineGap::UnexpandedMacro(name),
                    (Some(name), None) => LineGap::UnreadMacro(name),
                    (None, _) => continue,
                };
                gaps.extend((!gaps.contains(&gap)).then_some(gap));
            }

            let mut unknown = build_function(index, function).tally.unknown_calls;
            unknown.retain(|(_, span)| span.file == file && span.range.start.line == line);
            unknown.sort_by_key(|(_, span)| *span);
            unknown.dedup();
            let unknown = unknown.into_iter();
            gaps.extend(unknown.map(|(cause, span)| LineGap::UnknownCall(span, cause)));
            gaps.extend(body.is_test.then_some(LineGap::Test));
            gaps
        })
    }

    /// Returns the predicate that disables the line's file or item, if it is disabled in every
    /// crate that includes the file. The range is that of the item, and is empty for a file.
    fn disabled_at(
        &self,
        file: FileId,
        has_line: &dyn Fn(TextRange) -> bool,
    ) -> Option<(CfgExpr, TextRange)> {
        let source = self.file(file);
        let items = in_pool(|| source.items());
        let crates = self
            .sources
            .crates
            .iter()
            .filter(|krate| krate.has_file(file));
        let predicates = crates.map(|krate| {
            let whole = source
                .outline
                .cfg
                .iter()
                .find(|cfg| !krate.cfg.matches(cfg));
            let whole = whole.map(|cfg| (cfg, TextRange::default()));
            whole.or_else(|| false_predicate(&items, &krate.cfg, has_line))
        });
        let predicates: Vec<_> = predicates.collect::<Option<_>>()?;
        predicates
            .first()
            .map(|(cfg, item)| ((*cfg).clone(), *item))
    }
}

/// Returns the reason why the target of the call at `span` is unknown.
#[must_use]
pub fn unknown_call_cause(workspace: &Workspace, body: BodyId, span: Span) -> Option<Name> {
    let built = in_pool(|| build_function(workspace.definitions(), FnId(body.function)));
    let mut calls = built.tally.unknown_calls.into_iter();
    calls.find(|(_, at)| *at == span).map(|(cause, _)| cause)
}

/// Spells an inferred type. Each unknown part is a `?` with its reason.
#[must_use]
pub fn type_text(workspace: &Workspace, ty: &Type<'_>) -> String {
    spelled(workspace.definitions(), &ty.ty)
}

fn spelled(index: &Index, ty: &Ty) -> String {
    let list =
        |parts: &[Ty]| Vec::from_iter(parts.iter().map(|part| spelled(index, part))).join(", ");
    match ty {
        Ty::Unknown(reason) => format!("?({reason})"),
        Ty::Ref(inner) => format!("&{}", spelled(index, inner)),
        Ty::Tuple(parts) => format!("({})", list(parts)),
        Ty::Slice(element) => format!("[{}]", spelled(index, element)),
        Ty::Future(future) => format!("impl Future<Output = {}>", spelled(index, &future.output)),
        Ty::Callable(callable) => format!("fn({})", list(&callable.params)),
        Ty::Scalar => "{scalar}".to_owned(),
        Ty::Str => "str".to_owned(),
        Ty::Never => "!".to_owned(),
        _ if ty.args().is_empty() => index.show(ty),
        _ => format!("{}<{}>", index.show(ty), list(ty.args())),
    }
}

/// Returns the false predicate and the range of the outermost item that contains the line.
fn false_predicate<'a>(
    items: &'a [Item],
    cfg: &CfgSet,
    has_line: &dyn Fn(TextRange) -> bool,
) -> Option<(&'a CfgExpr, TextRange)> {
    let mut around = items.iter().filter(|item| has_line(item.range));
    around.find_map(|item| {
        let own = item
            .cfg
            .as_ref()
            .filter(|predicate| !cfg.matches(predicate));
        let own = own.map(|predicate| (predicate, item.range));
        own.or_else(|| false_predicate(item.members(), cfg, has_line))
    })
}

/// Returns the false predicate of the branch that `is_here` selects, if `choice` tests a `cfg!`.
fn ruled_out(choice: ExprRef<'_>, cfg: &CfgSet, is_here: &dyn Fn(Span) -> bool) -> Option<CfgExpr> {
    let cond = choice.child(0).filter(|_| choice.kind() == NodeKind::If)?;
    let test = if cond.is_not() { cond.child(0)? } else { cond };
    let predicate = test
        .cfg_of(NodeKind::Macro)
        .filter(|predicate| !is_chosen(predicate))?;
    let holds = cfg.matches(predicate);
    let skipped = choice.child(if holds == cond.is_not() { 1 } else { 2 })?;
    is_here(skipped.span()).then(|| {
        if holds {
            CfgExpr::Not(Box::new(predicate.clone()))
        } else {
            predicate.clone()
        }
    })
}
