//! The attributes that decide whether an item is compiled, and whether it is a test.

use syn::{AttrStyle, Attribute, Meta};

use super::{CfgValue, path_text};
use crate::base::cfg::CfgExpr;
use crate::syntax::lower::attrs::{Predicate, conditional_metas, path_of};

/// The attributes that make a function one test of the same name.
const TESTS: [&str; 2] = ["test", "tokio::test"];

/// The attributes, and the tools of tool attributes, that neither add nor remove a test.
const INERT: &str = "allow automatically_derived bench clippy cold deny deprecated derive \
    diagnostic doc expect export_name forbid inline link_section macro_export macro_use must_use \
    no_implicit_prelude no_mangle non_exhaustive proc_macro proc_macro_attribute \
    proc_macro_derive repr rustfmt should_panic target_feature track_caller unsafe warn";

/// The inner attributes that replace the test harness.
const HARNESS: [&str; 2] = ["no_main", "test_runner"];

/// The effect of an item's attributes.
#[derive(Default)]
pub(super) struct Attributes {
    /// `true` if a `cfg` removes the item.
    pub(super) is_off: bool,
    pub(super) is_test: bool,
    pub(super) is_ignored: bool,
    /// The value of `#[path]`.
    pub(super) path: Option<String>,
    /// A predicate of unknown value on which the other fields depend.
    pub(super) unknown_cfg: Option<CfgExpr>,
    /// An attribute of unknown effect.
    pub(super) unknown_macro: Option<String>,
}

impl Attributes {
    pub(super) fn of(attrs: &[Attribute], cfg: CfgValue<'_>) -> Attributes {
        let mut attributes = Attributes::default();
        for attr in attrs {
            attributes.add(&attr.meta, &attr.style, cfg);
        }
        attributes
    }

    fn add(&mut self, meta: &Meta, style: &AttrStyle, cfg: CfgValue<'_>) {
        let name = path_text(meta.path());
        let list = meta.require_list();
        match name.as_str() {
            "cfg" if let Ok(Predicate(predicate)) = list.clone().and_then(|l| l.parse_args()) => {
                match value(&predicate, cfg) {
                    Some(is_on) => self.is_off |= !is_on,
                    None => self.unknown_cfg = Some(predicate),
                }
            }
            "cfg_attr"
                if let Ok((predicate, metas)) =
                    list.and_then(|list| list.parse_args_with(conditional_metas)) =>
            {
                self.add_conditional(&predicate, &metas, style, cfg);
            }
            "ignore" => self.is_ignored = true,
            // The first `#[path]` counts.
            "path" if let Some(path) = path_of(meta) => _ = self.path.get_or_insert(path),
            name if TESTS.contains(&name) => self.is_test = true,
            name if is_inert(name) => {}
            // An inner attribute cannot be a macro.
            name if matches!(style, AttrStyle::Inner(_)) && !HARNESS.contains(&name) => {}
            _ => self.unknown_macro = Some(name),
        }
    }

    fn add_conditional(
        &mut self,
        predicate: &CfgExpr,
        metas: &[Meta],
        style: &AttrStyle,
        cfg: CfgValue<'_>,
    ) {
        let value = value(predicate, cfg);
        for meta in metas.iter().filter(|_| value != Some(false)) {
            let was_off = self.is_off;
            self.add(meta, style, cfg);
            if value.is_none() && !is_inert(&path_text(meta.path())) {
                self.is_off = was_off;
                self.unknown_cfg = Some(predicate.clone());
            }
        }
    }
}

/// Returns `true` if the attribute with this path neither adds nor removes a test.
pub(super) fn is_inert(path: &str) -> bool {
    let first = path.split("::").next();
    INERT.split(' ').any(|inert| Some(inert) == first)
}

/// Evaluates a predicate. Returns `None` if its value depends on an unknown option.
fn value(predicate: &CfgExpr, cfg: CfgValue<'_>) -> Option<bool> {
    let decided_by = |parts: &[CfgExpr], decisive: bool| {
        let values: Vec<Option<bool>> = parts.iter().map(|part| value(part, cfg)).collect();
        if values.contains(&Some(decisive)) {
            return Some(decisive);
        }
        (!values.contains(&None)).then_some(!decisive)
    };
    match predicate {
        CfgExpr::Flag(flag) if flag == "true" || flag == "false" => Some(flag == "true"),
        CfgExpr::Flag(_) | CfgExpr::KeyValue(..) => cfg(predicate),
        CfgExpr::All(parts) => decided_by(parts, false),
        CfgExpr::Any(parts) => decided_by(parts, true),
        CfgExpr::Not(inner) => value(inner, cfg).map(|is_on| !is_on),
    }
}
