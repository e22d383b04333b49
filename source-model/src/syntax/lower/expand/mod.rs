//! Expands calls of the workspace's `macro_rules!` macros and lowers the expansion in their place.
//!
//! A call is expanded if its definition is unambiguous, its arguments match a rule and the result
//! parses at the call's position. For any other call, only the arguments are lowered and counted
//! (`lower/macros`, `lower/item_macros`).
//!
//! A definition is looked up in this order:
//!
//! 1. in textual scope in the same file;
//! 2. in the package: exported, re-exported by a `use` in its file, in an ancestor of the calling
//!    file, or in a `#[macro_use]` module;
//! 3. in another workspace package: exported, and named by a path, an import, a glob import or
//!    `#[macro_use] extern crate`.
//!
//! A source range that would start in one file and end in another is reduced to its first token.

mod find;
mod hygiene;
mod matching;
mod rules;
mod statements;
mod transcribe;

use std::rc::Rc;
use std::sync::Arc;

use proc_macro2::{Delimiter, Group, Ident, Punct, Spacing, TokenStream, TokenTree};
use rustc_hash::FxHashMap;

use crate::base::span::{MAX_CALL, MAX_ORIGIN, TextRange};
use crate::syntax::ir::{Gap, Name, UseLeaf};
use crate::syntax::lower::ranges::{add_origin, macro_range, set_call};
use crate::syntax::lower::{Lowerer, blocks::macro_name, nesting};
use crate::syntax::macros::{Definition, FileMacros};
use find::Found;
use rules::Rules;
pub(crate) use statements::Spliced;
use transcribe::{Failure, Transcription, transcribe};

/// The maximum depth of nested expansions, equal to the compiler's default recursion limit.
const MAX_DEPTH: usize = 128;
/// The maximum number of tokens that the expansions of one file may produce.
const MAX_TOKENS: usize = 1 << 19;
/// The minimum number of tokens that each expansion deducts from the file's `MAX_TOKENS` budget.
const COST: usize = 32;
/// The maximum bracket nesting, summed over all enclosing expansions.
const MAX_NESTING: usize = 512;
/// The token count below which an expansion cannot exceed the nesting limits.
const SMALL: usize = 128;

/// The macro expansion state of one file.
pub(crate) struct Expander {
    macros: FileMacros,
    imports: Vec<UseLeaf>,
    /// Parsed rules, keyed by the address of their definition. `None` if the rules have an
    /// unsupported form.
    rules: FxHashMap<usize, Option<Rc<Rules>>>,
    /// The file of each macro definition expanded so far. A source location refers to an entry by
    /// its index plus one. `None` is the current file.
    pub(crate) origins: Vec<Option<String>>,
    /// The ranges of the expanded statement and expression macro calls. A source location refers to
    /// an entry by its index plus one.
    pub(crate) calls: Vec<TextRange>,
    /// The expansion that is being lowered.
    pub(crate) within: Within,
    tokens_left: usize,
    n_expansions: u32,
    /// The last macro call that was reported as not expandable. Prevents duplicate reports.
    given_up: Option<TextRange>,
}

/// An expansion that encloses the code being lowered.
pub(crate) struct Expansion {
    /// The call in the file's own text that led to this expansion.
    site: TextRange,
    /// The number of the outermost statement or expression macro call, counted from 1. It is 0 for
    /// an item macro, and once the file has used up all numbers.
    call: u32,
    depth: usize,
    nesting: usize,
    /// The crate of the definition, or `None` for the file's own crate.
    krate: Option<Name>,
    /// The name of the macro.
    name: Name,
}

/// The expansion that a piece of code came from, if any.
pub(crate) type Within = Option<Rc<Expansion>>;

/// The syntactic position of a macro call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Position {
    /// Item position, where hygiene does not rename the names that the macro binds.
    Items,
    /// Statement or expression position, where the names that the macro binds are hygienic.
    Code,
}

impl Default for Expander {
    fn default() -> Expander {
        Expander {
            macros: FileMacros::default(),
            imports: Vec::new(),
            rules: FxHashMap::default(),
            origins: Vec::new(),
            calls: Vec::new(),
            within: None,
            tokens_left: MAX_TOKENS,
            n_expansions: 0,
            given_up: None,
        }
    }
}

impl Expander {
    pub(crate) fn of(macros: FileMacros) -> Expander {
        Expander {
            macros,
            ..Expander::default()
        }
    }

    pub(crate) fn has_macros(&self) -> bool {
        !self.macros.is_empty()
    }

    /// Makes `within` the current expansion, and returns the previous one.
    pub(crate) fn enter(&mut self, within: Within) -> Within {
        set_call(within.as_ref().map_or(0, |within| within.call));
        std::mem::replace(&mut self.within, within)
    }

    /// Registers a statement or expression macro call, and returns its number, counted from 1.
    /// Returns 0 once all numbers are used up.
    fn number(&mut self, call: TextRange) -> u32 {
        if self.calls.len() >= MAX_CALL {
            return 0;
        }
        self.calls.push(call);
        u32::try_from(self.calls.len()).unwrap_or(0)
    }

    pub(crate) fn set_imports(&mut self, imports: Vec<UseLeaf>) {
        self.imports = imports;
    }

    /// Returns the parsed rules of a definition. Their tokens keep their source locations in the
    /// defining file.
    fn rules(&mut self, definition: &Arc<Definition>, is_own: bool) -> Option<Rc<Rules>> {
        let address = Arc::as_ptr(definition).addr();
        if let Some(known) = self.rules.get(&address) {
            return known.clone();
        }
        let rules = self.read(definition, is_own).map(Rc::new);
        self.rules.insert(address, rules.clone());
        rules
    }

    fn read(&mut self, definition: &Definition, is_own: bool) -> Option<Rules> {
        if self.origins.len() >= MAX_ORIGIN || nesting::too_deep(&definition.text).is_some() {
            return None;
        }
        let line = "\n".repeat(definition.start.line.saturating_sub(1) as usize);
        let column = " ".repeat(definition.start.column.saturating_sub(1) as usize);
        let tokens: TokenStream = [&line, &column, &*definition.text].concat().parse().ok()?;
        let Some(TokenTree::Group(all)) = tokens.clone().into_iter().next() else {
            return None;
        };
        add_origin(all.span());
        self.origins.push(if is_own {
            None
        } else {
            Some(definition.file.to_string_lossy().into_owned())
        });
        Rules::parse(tokens)
    }

    /// Returns the tokens for a call. Two definitions become the branches of a `cfg_select!`.
    fn make(
        &mut self,
        call: &syn::Macro,
        found: &Found,
        position: Position,
    ) -> Result<TokenStream, Option<String>> {
        let Some(otherwise) = &found.otherwise else {
            return self.apply(call, &found.definition, found, position);
        };
        if position == Position::Items {
            return Err(None);
        }

        // An audit reads the text of the branch that is off, which must therefore name the macro.
        let name = call.path.segments[0].ident.span();
        let whole = name.join(call.delimiter.span().close()).ok_or(None)?;
        let braced = |tokens| {
            let mut group = Group::new(Delimiter::Brace, tokens);
            group.set_span(whole);
            TokenTree::from(group)
        };
        let mut branches = TokenStream::new();
        for definition in [&found.definition, otherwise] {
            let head = format!("all({}) =>", definition.predicates.join(","));
            if nesting::too_deep(&head).is_some() {
                return Err(None);
            }
            branches.extend(head.parse::<TokenStream>().or(Err(None))?);
            branches.extend([braced(self.apply(call, definition, found, position)?)]);
        }
        let name = Ident::new("cfg_select", name);
        Ok(TokenStream::from_iter([
            name.into(),
            Punct::new('!', Spacing::Alone).into(),
            braced(branches),
        ]))
    }

    fn apply(
        &mut self,
        call: &syn::Macro,
        definition: &Arc<Definition>,
        found: &Found,
        position: Position,
    ) -> Result<TokenStream, Option<String>> {
        let rules = self.rules(definition, found.is_own).ok_or(None)?;
        let (rule, bindings) = matching::first_match(&rules, call.tokens.clone()).ok_or(None)?;

        self.n_expansions += 1;
        self.tokens_left = self.tokens_left.saturating_sub(COST);
        let mut transcription = Transcription {
            krate: found.krate,
            mark: (position == Position::Code).then_some(self.n_expansions),
            tokens_left: &mut self.tokens_left,
        };
        transcribe(rule, &bindings, &mut transcription).map_err(|failure| match failure {
            Failure::Mismatch => None,
            Failure::TooLarge => {
                self.tokens_left = 0;
                Some(format!(
                    "expansions of more than {MAX_TOKENS} tokens in one file"
                ))
            }
        })
    }
}

impl Lowerer {
    /// Expands a call and passes the tokens to `read`. Returns `None` if the call is not expanded
    /// or the result does not fit its position.
    pub(crate) fn expanded<T>(
        &mut self,
        call: &syn::Macro,
        position: Position,
        read: impl FnOnce(&mut Lowerer, TokenStream) -> Option<T>,
    ) -> Option<T> {
        if !self.expander.has_name_of(call) {
            return None;
        }

        let outer = self.expander.within.clone();
        let site = self.site_of(call);
        let found = self.expander.find(call, site)?;
        let depth = outer.as_ref().map_or(0, |outer| outer.depth) + 1;
        if depth > MAX_DEPTH {
            self.give_up(
                call,
                site,
                format!("macros expanded within macros more than {MAX_DEPTH} times"),
            );
            return None;
        }

        let tokens = match self.expander.make(call, &found, position) {
            Ok(tokens) => tokens,
            Err(reason) => {
                reason
                    .into_iter()
                    .for_each(|reason| self.give_up(call, site, reason));
                return None;
            }
        };

        let nesting =
            outer.as_ref().map_or(0, |outer| outer.nesting) + nesting_of(&tokens, MAX_NESTING);
        let too_deep =
            (nesting >= MAX_NESTING).then(|| format!("brackets nested deeper than {MAX_NESTING}"));
        if let Some(reason) = too_deep.or_else(|| too_long(&tokens)) {
            self.give_up(call, site, reason);
            return None;
        }

        let krate = found.krate;
        let call = match outer.as_ref().map_or(0, |outer| outer.call) {
            0 if position == Position::Code => self.expander.number(macro_range(call)),
            outermost => outermost,
        };
        let outer = self.expander.enter(Some(Rc::new(Expansion {
            site,
            call,
            depth,
            nesting,
            krate,
            name: found.definition.name,
        })));
        let result = read(self, tokens);
        self.expander.enter(outer);
        result
    }

    /// Returns the location of a macro call in the file. For a call inside an expansion, returns
    /// the location of the outermost call.
    fn site_of(&self, call: &syn::Macro) -> TextRange {
        self.expander
            .within
            .as_ref()
            .map_or_else(|| macro_range(call), |outer| outer.site)
    }

    /// Reports that the macro call at `site` could not be fully expanded. Each call in the file's
    /// text is reported at most once.
    fn give_up(&mut self, call: &syn::Macro, site: TextRange, reason: String) {
        if self.expander.given_up.replace(site) != Some(site) {
            let reason = format!(
                "`{}!` is not expanded to its end: {reason}",
                macro_name(call)
            );
            self.gaps.push(Gap {
                range: site,
                reason,
            });
        }
    }
}

/// Returns the bracket nesting depth of the tokens, capped at `limit`.
fn nesting_of(tokens: &TokenStream, limit: usize) -> usize {
    if limit == 0 {
        return 0;
    }
    let depth = |token: TokenTree| match token {
        TokenTree::Group(group) => 1 + nesting_of(&group.stream(), limit - 1),
        _ => 0,
    };
    tokens.clone().into_iter().map(depth).max().unwrap_or(0)
}

/// Returns the reason if an expansion would exceed the parser's recursion limits, for example
/// through a very long operator chain.
fn too_long(tokens: &TokenStream) -> Option<String> {
    let mut n_left = SMALL;
    if is_small(tokens, &mut n_left) {
        None
    } else {
        nesting::too_deep(&tokens.to_string())
    }
}

fn is_small(tokens: &TokenStream, n_left: &mut usize) -> bool {
    tokens.clone().into_iter().all(|token| {
        *n_left = n_left.saturating_sub(1);
        *n_left > 0
            && if let TokenTree::Group(group) = &token {
                is_small(&group.stream(), n_left)
            } else {
                true
            }
    })
}
