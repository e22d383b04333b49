//! Finds the `cfg` options that a build script sets, by reading it. The script is never run.
//!
//! The reader follows `main` and the functions of the same file. It evaluates conditions that use
//! `cfg!`, or cargo's environment variables for the platform and the features.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use syn::{BinOp, Expr, Lit, Pat, Stmt};

use crate::base::cfg::{CfgExpr, CfgSet};
use crate::project::{LoadOptions, PackageDraft, host_triple, platform};
use crate::syntax::lower::attrs::{self, Predicate};
use crate::syntax::lower::blocks::macro_name;
use crate::syntax::lower::{nesting, without_preamble};

/// The maximum number of calls that are followed in one script. It also ends recursion.
const N_CALLS_MAX: usize = 200;

/// The `cfg` options of a build script.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct ScriptCfgs {
    /// The options that the script certainly sets.
    pub(crate) on: Vec<String>,
    /// The options that the script may set, depending on conditions that cannot be evaluated
    /// without running it.
    pub(crate) undecided: Vec<String>,
    /// `true` if the script may set options whose names are not in its text.
    pub(crate) has_unnamed: bool,
}

/// A truth value, or `None` if it cannot be known without running the build script.
type Truth = Option<bool>;

/// The value of an expression. `Option` and `Result` are not distinguished from their contents.
#[derive(Clone, PartialEq)]
enum Value {
    Bool(bool),
    Text(String),
    Absent,
}

type Variables = BTreeMap<String, Value>;

struct Walk<'a> {
    /// The options with which the script itself is compiled.
    cfg: &'a CfgSet,
    /// The options of the package, which the script reads from its environment.
    target: &'a CfgSet,
    functions: BTreeMap<String, &'a syn::Block>,
    n_calls: usize,
    /// `true` if the current function has returned before the current statement.
    has_returned: Truth,
    /// The options seen so far, each with whether it is set.
    options: BTreeMap<String, Truth>,
}

/// Returns the `cfg` options that a package's build script certainly sets. Options that it only may
/// set are reported in `notes`.
pub(super) fn build_script_cfgs(
    package: &PackageDraft,
    flag_cfgs: &[String],
    options: &LoadOptions,
    notes: &mut Vec<String>,
) -> Vec<String> {
    let Some(script) = package.build_script.as_ref().filter(|path| path.is_file()) else {
        return Vec::new();
    };
    let cfg = CfgSet::of_package(&package.features_on, flag_cfgs, &options.cfgs);
    let text = std::fs::read(script).unwrap_or_default();
    let found = script_cfgs(&String::from_utf8_lossy(&text), &cfg);

    let off = found.undecided.iter();
    let mut flags: Vec<String> = off
        .filter(|option| cfg.clone().with_flag(option) != cfg)
        .map(|option| match option.contains('"') {
            true => format!("`--cfg '{option}'`"),
            false => format!("`--cfg {option}`"),
        })
        .collect();
    flags.extend(
        found
            .has_unnamed
            .then(|| "`--cfg` with a name that it computes".to_owned()),
    );
    if !flags.is_empty() {
        notes.push(format!(
            "the build script of `{}` may set cfgs that are off here; to turn them on: {}",
            package.name,
            flags.join(", ")
        ));
    }
    found.on
}

/// Reads a build script that is compiled with the options `cfg`.
pub(crate) fn script_cfgs(text: &str, cfg: &CfgSet) -> ScriptCfgs {
    let signs = ["rustc-cfg", "cfg_aliases", "autocfg"];
    if !signs.iter().any(|sign| text.contains(sign)) {
        return ScriptCfgs::default();
    }

    let options = options_of(&without_preamble(text), cfg);
    proc_macro2::extra::invalidate_current_thread_spans();
    let mut found = ScriptCfgs {
        has_unnamed: options.is_none() || text.contains("autocfg::"),
        ..ScriptCfgs::default()
    };
    for (option, is_set) in options.unwrap_or_default() {
        match is_set {
            Some(false) => {}
            _ if option.is_empty() || option.contains('{') => found.has_unnamed = true,
            Some(true) => found.on.push(option),
            None => found.undecided.push(option),
        }
    }
    found
}

/// Returns every option that the script mentions, or `None` if it does not parse.
fn options_of(text: &str, target: &CfgSet) -> Option<BTreeMap<String, Truth>> {
    let cfg = &platform::of_build_script(target);
    if nesting::too_deep(text).is_some() {
        return None;
    }
    let tokens: TokenStream = text.parse().ok()?;
    let file: syn::File = syn::parse2(tokens.clone()).ok()?;
    let functions = file.items.iter().filter_map(|item| match item {
        syn::Item::Fn(def) if is_on(&def.attrs, cfg) => {
            Some((def.sig.ident.to_string(), &*def.block))
        }
        _ => None,
    });

    let mut walk = Walk {
        cfg,
        target,
        functions: functions.collect(),
        n_calls: 0,
        has_returned: Some(false),
        options: BTreeMap::new(),
    };
    walk.call("main", Some(true));
    for option in mentioned(tokens) {
        walk.options.entry(option).or_insert(None);
    }
    Some(walk.options)
}

impl Walk<'_> {
    fn call(&mut self, name: &str, runs: Truth) {
        let Some(block) = self.functions.get(name).copied() else {
            return;
        };
        self.n_calls += 1;
        if self.n_calls <= N_CALLS_MAX {
            let outer = self.has_returned.replace(false);
            self.block(block, &Variables::new(), runs);
            self.has_returned = outer;
        }
    }

    fn block(&mut self, block: &syn::Block, outer: &Variables, runs: Truth) {
        let mut variables = outer.clone();
        for stmt in &block.stmts {
            let runs = and(runs, not(self.has_returned));
            let under = |written: &[syn::Attribute]| and(runs, Some(is_on(written, self.cfg)));
            match stmt {
                Stmt::Macro(call) => self.macro_call(&call.mac, under(&call.attrs)),
                Stmt::Expr(expr, _) => self.expr(expr, &variables, under(attributes(expr))),
                Stmt::Local(local) if is_on(&local.attrs, self.cfg) => {
                    self.local(local, &mut variables, runs);
                }
                Stmt::Local(_) | Stmt::Item(_) => {}
            }
        }
    }

    fn local(&mut self, local: &syn::Local, variables: &mut Variables, runs: Truth) {
        let init = local.init.as_ref();
        let value = init.and_then(|init| self.value(&init.expr, variables));
        if let Some(init) = init {
            self.expr(&init.expr, variables, runs);
            if let Some((_, otherwise)) = &init.diverge {
                self.expr(otherwise, variables, and(runs, None));
            }
        }

        let pat = match &local.pat {
            Pat::Type(typed) => &typed.pat,
            plain => plain,
        };
        match (pat, value) {
            (Pat::Ident(name), Some(value)) if name.mutability.is_none() => {
                variables.insert(name.ident.to_string(), value);
            }
            (Pat::Ident(name), _) => drop(variables.remove(&name.ident.to_string())),
            (Pat::Wild(_), _) => {}
            // The pattern may shadow any variable.
            _ => variables.clear(),
        }
    }

    fn expr(&mut self, expr: &Expr, variables: &Variables, runs: Truth) {
        let maybe = and(runs, None);
        match expr {
            Expr::Macro(call) => self.macro_call(&call.mac, runs),
            Expr::Block(inner) => self.block(&inner.block, variables, runs),
            Expr::Try(inner) => self.expr(&inner.expr, variables, runs),
            Expr::MethodCall(call) => self.expr(&call.receiver, variables, runs),
            Expr::Call(call) => self.call(&name_of(&call.func).unwrap_or_default(), runs),
            Expr::Return(_) => self.has_returned = or(self.has_returned, runs),
            Expr::ForLoop(inner) => self.block(&inner.body, &Variables::new(), maybe),
            Expr::While(inner) => self.block(&inner.body, &Variables::new(), maybe),
            Expr::Loop(inner) => self.block(&inner.body, variables, maybe),
            Expr::If(branch) => {
                let holds = self.truth(&branch.cond, variables);
                self.block(&branch.then_branch, variables, and(runs, holds));
                if let Some((_, otherwise)) = &branch.else_branch {
                    self.expr(otherwise, variables, and(runs, not(holds)));
                }
            }
            Expr::Match(choice) => {
                let (value, mut is_open) = (self.value(&choice.expr, variables), runs);
                for arm in &choice.arms {
                    let fits = fits(&arm.pat, value.as_ref());
                    self.expr(&arm.body, variables, and(is_open, fits));
                    is_open = and(is_open, not(fits));
                }
            }
            _ => {}
        }
    }

    fn macro_call(&mut self, call: &syn::Macro, runs: Truth) {
        match macro_name(call).as_str() {
            "println" | "print" => {
                for option in mentioned(call.tokens.clone()) {
                    self.set(option, runs);
                }
            }
            "cfg_aliases" => {
                let aliases = aliases(call.tokens.clone());
                let on = aliases_on(&aliases, self.target);
                for (name, _) in aliases {
                    let holds = Some(on.contains(&name));
                    self.set(name, and(runs, holds));
                }
            }
            _ => {}
        }
    }

    fn set(&mut self, option: String, is_set: Truth) {
        let known = self.options.entry(option).or_insert(Some(false));
        *known = or(*known, is_set);
    }

    fn truth(&self, expr: &Expr, variables: &Variables) -> Truth {
        match self.value(expr, variables)? {
            Value::Bool(holds) => Some(holds),
            Value::Text(_) | Value::Absent => None,
        }
    }

    fn value(&self, expr: &Expr, variables: &Variables) -> Option<Value> {
        let value = |expr| self.value(expr, variables);
        let truth = |expr| self.truth(expr, variables);
        match expr {
            Expr::Lit(literal) => literal_value(&literal.lit),
            Expr::Path(_) => variables.get(&name_of(expr)?).cloned(),
            Expr::Paren(inner) => value(&inner.expr),
            Expr::Reference(inner) => value(&inner.expr),
            Expr::Try(inner) => value(&inner.expr),
            Expr::Unary(inner) if matches!(inner.op, syn::UnOp::Not(_)) => {
                not(truth(&inner.expr)).map(Value::Bool)
            }
            Expr::Unary(inner) if matches!(inner.op, syn::UnOp::Deref(_)) => value(&inner.expr),
            Expr::Macro(call) if macro_name(&call.mac) == "cfg" => {
                let predicate = syn::parse2::<Predicate>(call.mac.tokens.clone()).ok()?;
                Some(Value::Bool(self.cfg.matches(&predicate.0)))
            }
            Expr::Binary(both) => match both.op {
                BinOp::And(_) => and(truth(&both.left), truth(&both.right)),
                BinOp::Or(_) => or(truth(&both.left), truth(&both.right)),
                BinOp::Eq(_) => Some(value(&both.left)? == value(&both.right)?),
                BinOp::Ne(_) => Some(value(&both.left)? != value(&both.right)?),
                _ => None,
            }
            .map(Value::Bool),
            Expr::Call(call) => {
                let Expr::Path(function) = &*call.func else {
                    return None;
                };
                let name = function.path.segments.last()?.ident.to_string();
                match (name.as_str(), value(call.args.first()?)?) {
                    ("Ok" | "Some", inner) => Some(inner),
                    ("var" | "var_os", Value::Text(name)) => environment(&name, self.target),
                    _ => None,
                }
            }
            Expr::MethodCall(call) => method_value(
                value(&call.receiver)?,
                &call.method.to_string(),
                call.args.first().and_then(value),
            ),
            _ => None,
        }
    }
}

fn method_value(receiver: Value, method: &str, argument: Option<Value>) -> Option<Value> {
    let holds = match (method, &receiver, &argument) {
        ("is_ok" | "is_some", ..) => receiver != Value::Absent,
        ("is_err" | "is_none", ..) => receiver == Value::Absent,
        ("contains", Value::Text(text), Some(Value::Text(part))) => text.contains(part),
        ("starts_with", Value::Text(text), Some(Value::Text(part))) => text.starts_with(part),
        ("ends_with", Value::Text(text), Some(Value::Text(part))) => text.ends_with(part),
        ("unwrap" | "expect" | "unwrap_or_default", Value::Text(_), _)
        | ("ok" | "as_str" | "as_ref" | "as_deref" | "to_string" | "to_owned", ..) => {
            return Some(receiver);
        }
        _ => return None,
    };
    Some(Value::Bool(holds))
}

/// Returns the value of an environment variable that cargo derives from the platform or features.
fn environment(name: &str, cfg: &CfgSet) -> Option<Value> {
    if let Some(wanted) = name.strip_prefix("CARGO_FEATURE_") {
        let mut features = cfg.values_of("feature");
        let is_on = features.any(|enabled| enabled.to_uppercase().replace('-', "_") == wanted);
        return Some(
            is_on
                .then(|| "1".to_owned())
                .map_or(Value::Absent, Value::Text),
        );
    }
    if name == "TARGET" {
        return Some(Value::Text(platform::triple(cfg)));
    }
    if name == "HOST" {
        return Some(Value::Text(host_triple()));
    }

    let key = name.strip_prefix("CARGO_CFG_")?.to_lowercase();
    let values: Vec<&str> = cfg.values_of(&key).collect();
    if !values.is_empty() || cfg.matches(&CfgExpr::Flag(key.clone())) {
        return Some(Value::Text(values.join(",")));
    }
    // The compiler sets more keys of this form than are known here.
    (!key.starts_with("target_")).then_some(Value::Absent)
}

fn fits(pat: &Pat, value: Option<&Value>) -> Truth {
    match pat {
        Pat::Wild(_) => Some(true),
        Pat::Lit(literal) => Some(literal_value(&literal.lit)? == *value?),
        Pat::Or(any) => any.cases.iter().map(|case| fits(case, value)).reduce(or)?,
        _ => None,
    }
}

fn literal_value(literal: &Lit) -> Option<Value> {
    match literal {
        Lit::Str(text) => Some(Value::Text(text.value())),
        Lit::Bool(flag) => Some(Value::Bool(flag.value)),
        _ => None,
    }
}

/// Returns the `cfg` options that the tokens mention, either in `cargo:rustc-cfg=` strings or in
/// `cfg_aliases!` calls.
fn mentioned(tokens: TokenStream) -> Vec<String> {
    let (mut options, mut is_in_aliases) = (Vec::new(), false);
    for token in tokens {
        match token {
            TokenTree::Ident(name) => is_in_aliases = name == "cfg_aliases",
            TokenTree::Punct(punct) => is_in_aliases &= punct.as_char() == '!',
            TokenTree::Group(group) if is_in_aliases => {
                options.extend(aliases(group.stream()).into_iter().map(|(name, _)| name));
            }
            TokenTree::Group(group) => options.extend(mentioned(group.stream())),
            TokenTree::Literal(literal) => {
                if let Lit::Str(text) = Lit::new(literal) {
                    options.extend(text.value().lines().filter_map(instruction));
                }
            }
        }
    }
    options
}

/// Returns the option that a line of the script's output sets.
fn instruction(line: &str) -> Option<String> {
    let rest = line.strip_prefix("cargo:")?.trim_start_matches(':');
    Some(rest.strip_prefix("rustc-cfg=")?.trim().to_owned())
}

/// Parses the arguments of `cfg_aliases!`: `name: { predicate }, ..`.
fn aliases(tokens: TokenStream) -> Vec<(String, CfgExpr)> {
    let (mut aliases, mut name) = (Vec::new(), None);
    for token in tokens {
        match token {
            TokenTree::Ident(ident) => name = Some(ident.to_string()),
            TokenTree::Group(group) if group.delimiter() == Delimiter::Brace => {
                let predicate = syn::parse2::<Predicate>(group.stream()).ok();
                aliases.extend(name.take().zip(predicate.map(|predicate| predicate.0)));
            }
            _ => {}
        }
    }
    aliases
}

/// Returns the `cfg_aliases!` names whose predicates are true. An alias may refer to another, so
/// evaluation repeats until nothing changes.
fn aliases_on(aliases: &[(String, CfgExpr)], cfg: &CfgSet) -> BTreeSet<String> {
    let mut on = BTreeSet::new();
    for _ in aliases {
        let cfg = cfg.clone().with_flags(&on);
        let holding = aliases
            .iter()
            .filter(|(_, predicate)| cfg.matches(predicate));
        let next = holding.map(|(name, _)| name.clone()).collect();
        if std::mem::replace(&mut on, next) == on {
            break;
        }
    }
    on
}

fn attributes(expr: &Expr) -> &[syn::Attribute] {
    match expr {
        Expr::Block(inner) => &inner.attrs,
        Expr::Call(inner) => &inner.attrs,
        Expr::If(inner) => &inner.attrs,
        Expr::Macro(inner) => &inner.attrs,
        Expr::Match(inner) => &inner.attrs,
        Expr::MethodCall(inner) => &inner.attrs,
        Expr::Return(inner) => &inner.attrs,
        Expr::Try(inner) => &inner.attrs,
        _ => &[],
    }
}

fn is_on(written: &[syn::Attribute], cfg: &CfgSet) -> bool {
    attrs::predicate(written).is_none_or(|predicate| cfg.matches(&predicate))
}

fn name_of(expr: &Expr) -> Option<String> {
    match expr {
        Expr::Path(path) => path.path.get_ident().map(ToString::to_string),
        _ => None,
    }
}

fn not(truth: Truth) -> Truth {
    truth.map(|holds| !holds)
}

fn and(a: Truth, b: Truth) -> Truth {
    match (a, b) {
        (Some(false), _) | (_, Some(false)) => Some(false),
        _ => a.and(b),
    }
}

fn or(a: Truth, b: Truth) -> Truth {
    not(and(not(a), not(b)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the options of a `main` in which `SET(x)` prints the instruction for `x`.
    #[track_caller]
    fn check(body: &str, on: &[&str], undecided: &[&str]) {
        let text = ["a", "b"].iter().fold(body.to_owned(), |text, name| {
            let print = format!("println!(\"cargo::rustc-cfg={name}\")");
            text.replace(&format!("SET({name})"), &print)
        });
        let cfg = CfgSet::host().with_feature("x-y");
        let found = script_cfgs(&format!("fn main() {{ {text} }}"), &cfg);
        assert_eq!(found.on, on);
        assert_eq!(found.undecided, undecided);
    }

    #[test]
    fn conditions_on_features_and_the_platform_are_decided() {
        let branches = "{ SET(a); } else { SET(b); }";
        let feature = "env::var_os(\"CARGO_FEATURE_X_Y\").is_some()";
        check(&format!("if {feature} {branches}"), &["a"], &[]);
        check(
            &format!("if !cfg!(feature = \"x-y\") {branches}"),
            &["b"],
            &[],
        );
        check("#[cfg(feature = \"z\")] SET(a); SET(b);", &["b"], &[]);
        check(
            "let os = env::var(\"CARGO_CFG_TARGET_OS\").unwrap();
             match os.as_str() { \"none\" | \"uefi\" => SET(a), _ => SET(b) }",
            &["b"],
            &[],
        );
    }

    #[test]
    fn other_conditions_are_undecided() {
        check("SET(a); if probe() { SET(b); }", &["a"], &["b"]);
        check("SET(a); if probe() { return; } SET(b);", &["a"], &["b"]);
        check("let mut on = true; on = f(); if on { SET(a) }", &[], &["a"]);
        check("match 1 { _ if f() => SET(a), _ => {} }", &[], &["a"]);
        check("list.for_each(|_| SET(a));", &[], &["a"]);
    }

    #[test]
    fn calls_are_followed() {
        check(
            "f() } fn f() { SET(a); f() } fn g() { SET(b)",
            &["a"],
            &["b"],
        );
    }

    #[test]
    fn aliases_may_refer_to_each_other() {
        let list = "a: { not(c) }, b: { c }, c: { feature = \"x-y\" }";
        check(&format!("cfg_aliases! {{ {list} }}"), &["b", "c"], &[]);
    }

    #[test]
    fn a_computed_name_is_not_guessed() {
        let text = "fn main() { println!(\"cargo:rustc-cfg=has_{}\", name); }";
        let found = script_cfgs(text, &CfgSet::host());
        assert!(found.has_unnamed && found.on.is_empty(), "{found:?}");
    }
}
