//! The intermediate representation (IR) of one file. It is small, `Send` and independent of the
//! syntax tree.
//!
//! It keeps only what is needed to infer types and to find the guards held at each point, in
//! evaluation order. Long because it is a flat list of node types, each a few lines.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use thin_vec::ThinVec;

use crate::base::cache::Key;
use crate::base::cfg::CfgExpr;
use crate::base::span::TextRange;
use crate::syntax::conditional::Conditional;

pub use crate::base::names::Name;
pub(crate) use crate::syntax::encoding::Code;

/// The IR of one source file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FileIr {
    /// The items of the file, in order.
    pub items: Vec<Item>,
    /// The parts of the file that could not be parsed.
    pub gaps: Vec<Gap>,
    /// Number of lines.
    pub n_lines: u32,
    /// Inner `#![cfg(..)]` of the file.
    pub cfg: Option<CfgExpr>,
    /// `// interlock: ...` comments, in order.
    pub directives: Vec<Directive>,
    /// The number of macro calls whose arguments could not be parsed as expressions.
    pub n_macros_unread: u32,
    /// The file of each expanded macro definition. A source location inside a definition refers to
    /// an entry by its index plus one. `None` is this file.
    pub origins: Vec<Option<String>>,
    /// The ranges of the expanded macro calls. Code from a macro definition is reported at its
    /// call, and refers to the entry by its index plus one.
    pub(crate) calls: Vec<TextRange>,
}

/// The metadata of a file, without its items.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Outline {
    /// The parts of the file that could not be parsed.
    pub gaps: Vec<Gap>,
    /// Number of lines.
    pub n_lines: u32,
    /// Inner `#![cfg(..)]` of the file.
    pub cfg: Option<CfgExpr>,
    /// `// interlock: ...` comments, in order.
    pub directives: Vec<Directive>,
    /// The number of macro calls whose arguments could not be parsed as expressions.
    pub n_macros_unread: u32,
    /// The file of each expanded macro definition. A source location inside a definition refers to
    /// an entry by its index plus one. `None` is this file.
    pub origins: Vec<Option<String>>,
    /// The ranges of the expanded macro calls. Code from a macro definition is reported at its
    /// call, and refers to the entry by its index plus one.
    pub(crate) calls: Vec<TextRange>,
    /// The `mod x;` items, nested in their enclosing modules and blocks.
    pub(crate) modules: Vec<Item>,
    /// The code that features may switch on.
    pub(crate) conditionals: Vec<Conditional>,
    /// A digest of the parts of the file's items that are visible to other code.
    pub(crate) signature: Key,
    /// A digest of the getter-like bodies, on which only their callers depend.
    pub(crate) accessors: Key,
}

impl Outline {
    pub(crate) fn of(ir: &FileIr) -> Outline {
        Outline {
            gaps: ir.gaps.clone(),
            n_lines: ir.n_lines,
            cfg: ir.cfg.clone(),
            directives: ir.directives.clone(),
            n_macros_unread: ir.n_macros_unread,
            origins: ir.origins.clone(),
            calls: ir.calls.clone(),
            modules: modules_among(&ir.items),
            conditionals: Vec::new(),
            signature: Key::default(),
            accessors: Key::default(),
        }
    }
}

fn modules_among(items: &[Item]) -> Vec<Item> {
    let outlined = items.iter().filter_map(|item| {
        let kind = match &item.kind {
            ItemKind::Module { items: None, path } => ItemKind::Module {
                items: None,
                path: path.clone(),
            },
            ItemKind::Module {
                items: Some(items),
                path,
            } => {
                let items = Some(modules_among(items)).filter(|items| !items.is_empty())?;
                ItemKind::Module {
                    items: Some(items),
                    path: path.clone(),
                }
            }
            ItemKind::BlockScope { id, items } => {
                let items = Some(modules_among(items)).filter(|items| !items.is_empty())?;
                ItemKind::BlockScope { id: *id, items }
            }
            _ => return None,
        };
        Some(Item {
            name: item.name,
            range: item.range,
            cfg: item.cfg.clone(),
            is_public: false,
            visibility: Visibility::Private,
            attrs: Vec::new(),
            kind,
        })
    });

    outlined.collect()
}

/// A part of a file that was not analysed, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The range of the unanalysed part.
    pub range: TextRange,
    /// The reason why the part was not analysed, as a lower-case fragment.
    pub reason: String,
}

/// A comment `// interlock: <text>` and the code it applies to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Directive {
    /// The range of the comment.
    pub range: TextRange,
    /// The text after `interlock:`, trimmed.
    pub text: String,
    /// The line that the directive applies to: its own line if code precedes the comment, otherwise
    /// the next line with code.
    pub line: u32,
    /// The range of the item directly below the comment, if there is one. The comment then applies
    /// to the whole item.
    pub item: Option<TextRange>,
}

/// An item of a module, impl or trait.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Item {
    /// The item's name. Empty for `impl`, `use` and block scopes.
    pub name: Name,
    /// The range of the whole item, including its attributes.
    pub range: TextRange,
    /// The conjunction of the item's `#[cfg]` attributes.
    pub cfg: Option<CfgExpr>,
    /// `true` if the item is unrestricted `pub`.
    pub is_public: bool,
    pub(crate) visibility: Visibility,
    /// Other attributes that the analysis reads (`acquire`, `guard`, `must_use`, `test`, ...).
    pub attrs: Vec<Attr>,
    /// The kind of item, with its definition.
    pub kind: ItemKind,
}

/// The code that can name an item or field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Visibility {
    Private,
    Super,
    /// `pub(crate)` or `pub(in ..)`.
    Crate,
    Public,
}

/// The name of the item for an `include!`, which is lowered like a module with `#[path]`.
pub(crate) const INCLUDE: &str = "include!";

/// The end of the name of the function that follows a lazy static, and computes its value.
pub const INITIALISER: &str = "::{initialiser}";

/// The name of the item for a `compile_error!`, which is lowered like an empty `use`.
pub(crate) const COMPILE_ERROR: &str = "compile_error!";

impl Item {
    /// Returns `true` for an `include!`, whose file adds its items to the enclosing module.
    pub(crate) fn is_include(&self) -> bool {
        self.name == INCLUDE
    }

    /// Returns the item's direct children.
    pub(crate) fn members(&self) -> &[Item] {
        match &self.kind {
            ItemKind::Module {
                items: Some(items), ..
            }
            | ItemKind::BlockScope { items, .. } => items,
            ItemKind::Impl(def) => &def.items,
            ItemKind::Trait(def) => &def.items,
            _ => &[],
        }
    }
}

/// An attribute `#[name(arg, arg = "x")]`: its last path segment and its comma-separated arguments
/// as text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attr {
    /// Last segment of the attribute's path.
    pub name: Name,
    /// Arguments between the parentheses, split at commas, whitespace removed. For `instrument`,
    /// the names of the functions that they call.
    pub args: Vec<Name>,
}

/// The kind of an item, with its definition.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ItemKind {
    /// `mod name { .. }` or `mod name;`.
    Module {
        /// The inline items, or `None` if the module is in a separate file.
        items: Option<Vec<Item>>,
        /// `#[path = ".."]`.
        path: Option<String>,
    },
    /// `use a::{b, c as d, e::*};`, with one entry per leaf.
    Use(Vec<UseLeaf>),
    /// `extern crate name as alias;` (the item's name is the alias or the name).
    ExternCrate(Name),
    /// `struct` or `union`.
    Struct(Arc<StructDef>),
    /// `enum`.
    Enum(Arc<EnumDef>),
    /// `type X<..> = ..;`, also an associated type of an impl or trait (`ty` is `Infer` when there
    /// is none).
    Alias(Arc<AliasDef>),
    /// `trait`.
    Trait(Arc<TraitDef>),
    /// `impl`.
    Impl(Arc<ImplDef>),
    /// A function or method.
    Fn(Arc<FnDef>),
    /// `static` or `const`.
    Static(Arc<StaticDef>),
    /// The items declared in one block of a function body. `Block::scope` refers to it by `id`.
    BlockScope {
        /// The scope's id, unique within the file.
        id: u32,
        /// The items of the block, including nested block scopes.
        items: Vec<Item>,
    },
}

/// One leaf of a `use` tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UseLeaf {
    /// The path; the part before `::*` for a glob. `self` at the end is removed.
    pub path: Vec<Name>,
    /// The imported name: `_` for `as _`, and empty for a glob.
    pub alias: Name,
    /// `true` if the leaf is `*`.
    pub glob: bool,
    /// `true` if the path starts with `::`.
    pub absolute: bool,
}

/// Generic parameters with their bounds; bounds of `where` clauses on a parameter are merged in.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Generics {
    /// Type parameters in order.
    pub params: ThinVec<GenericParam>,
    /// The names of the const generic parameters.
    pub consts: ThinVec<Name>,
    pub(crate) has_lifetimes: bool,
    /// `where` predicates on anything but a plain parameter.
    pub predicates: ThinVec<(TypeRef, Vec<TypeRef>)>,
}

/// A type parameter.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GenericParam {
    /// The parameter's name.
    pub name: Name,
    /// The parameter's trait bounds, each a `TypeRef::Path` or `TypeRef::Fn`. `'static` appears as
    /// the path `'static`.
    pub bounds: Vec<TypeRef>,
    /// The default type.
    pub default: Option<TypeRef>,
}

/// A struct's declaration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StructDef {
    /// `true` if a field has an option such as `#[debug(skip)]`, for a library's derive.
    pub(crate) has_derive_options: bool,
    /// The arguments of each attribute, on the type or within it, that a derive may read.
    pub(crate) helper_args: ThinVec<Name>,
    /// Generic parameters.
    pub generics: Generics,
    /// Fields in order; tuple fields are named `0`, `1`, ...
    pub fields: Vec<Field>,
}

/// A field of a struct or variant.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Field {
    /// The field's name, or its index as text.
    pub name: Name,
    /// Declared type.
    pub ty: TypeRef,
    pub(crate) visibility: Visibility,
    /// The field's `cfg` predicate.
    pub cfg: Option<CfgExpr>,
    /// The range of the declaration.
    pub range: TextRange,
}

/// An enum's declaration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct EnumDef {
    /// The arguments of each attribute, on the type or within it, that a derive may read.
    pub(crate) helper_args: ThinVec<Name>,
    /// Generic parameters.
    pub generics: Generics,
    /// Variants in order.
    pub variants: Vec<Variant>,
}

/// A variant of an enum.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Variant {
    /// The variant's name.
    pub name: Name,
    /// The variant's fields.
    pub fields: Vec<Field>,
}

/// A type alias.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AliasDef {
    /// Generic parameters.
    pub generics: Generics,
    /// The aliased type.
    pub ty: TypeRef,
}

/// A trait's declaration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TraitDef {
    /// Generic parameters.
    pub generics: Generics,
    /// Supertraits.
    pub supers: Vec<TypeRef>,
    /// Functions and associated types.
    pub items: Vec<Item>,
}

/// An impl block.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ImplDef {
    /// Generic parameters.
    pub generics: Generics,
    /// The implemented trait.
    pub of_trait: Option<PathRef>,
    /// The self type.
    pub self_ty: TypeRef,
    /// Functions, associated types and constants.
    pub items: Vec<Item>,
}

/// A static or constant.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StaticDef {
    /// Declared type.
    pub ty: TypeRef,
    /// `true` for a `const`.
    pub is_const: bool,
    /// The initialiser.
    pub init: Option<Code<Expr>>,
}

/// A function with its body.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FnDef {
    /// Generic parameters.
    pub generics: Generics,
    /// The receiver, if it is a method.
    pub self_param: Option<SelfParam>,
    /// Parameters without the receiver.
    pub params: Vec<Param>,
    /// Return type; `()` when not written. For an `async fn` the type of the output.
    pub ret: TypeRef,
    /// `true` for an `async fn`.
    pub is_async: bool,
    /// The body; `None` for a declaration.
    pub body: Option<Code<Block>>,
    /// The range of the function's name.
    pub name_range: TextRange,
    /// The lints that an `allow` or `expect` names, on the function or within it.
    pub(crate) allowed_lints: ThinVec<Name>,
}

/// The `self` parameter of a method.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SelfParam {
    /// `true` for `&self` and `&mut self`.
    pub by_ref: bool,
    /// `true` for `&mut self`.
    pub mutable: bool,
    /// The explicit type, as in `self: Arc<Self>`.
    pub ty: Option<TypeRef>,
}

/// A parameter.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Param {
    /// The parameter's pattern.
    pub pat: Pat,
    /// The declared type, or `Infer` for a closure parameter without one.
    pub ty: TypeRef,
    /// `true` if a generic function only drops the argument, when it returns.
    pub(crate) is_unused: bool,
}

/// A type as written.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub enum TypeRef {
    /// `a::b<T>`, also a bound.
    Path(PathRef),
    /// `&T`, `&mut T`, `*const T`.
    Ref(Box<TypeRef>, Pointer),
    /// `(A, B)`; `()` is the empty tuple.
    Tuple(Vec<TypeRef>),
    /// `[T]` and `[T; N]`.
    Slice(Box<TypeRef>),
    /// `dyn A + B`.
    Dyn(Vec<TypeRef>),
    /// `impl A + B`.
    ImplTrait(Vec<TypeRef>),
    /// `fn(A) -> B`, and the bound `Fn(A) -> B`.
    Fn {
        /// Parameter types.
        params: Vec<TypeRef>,
        /// Return type.
        ret: Box<TypeRef>,
        /// `true` for `FnOnce`.
        is_once: bool,
    },
    /// `<T as Trait>::Name`.
    Projection {
        /// The type projected from.
        base: Box<TypeRef>,
        /// The trait, when named.
        of_trait: Option<Box<PathRef>>,
        /// The associated type.
        name: Name,
    },
    /// `!`.
    Never,
    /// `_`, or a form that is not modelled.
    Infer,
}

/// The kind of a reference type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Pointer {
    /// `&T`
    Shared,
    /// `&mut T`
    Mutable,
    /// `*const T` or `*mut T`
    Raw,
}

/// A path as written.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
pub struct PathRef {
    /// Segments in order.
    pub segments: Vec<Segment>,
    /// `<T>::a::b`: the type `T` (the segments follow it).
    pub qself: Option<Box<TypeRef>>,
    /// `true` if the path starts with `::`.
    pub absolute: bool,
}

/// A segment of a path.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
pub struct Segment {
    /// The identifier (raw identifiers without `r#`).
    pub name: Name,
    /// Type arguments; lifetimes and constants are dropped.
    pub args: ThinVec<TypeRef>,
    /// `Name = T` bindings.
    pub bindings: ThinVec<(Name, TypeRef)>,
}

impl Segment {
    /// Creates a segment without arguments.
    pub(crate) fn plain(name: Name) -> Segment {
        Segment {
            name,
            args: ThinVec::new(),
            bindings: ThinVec::new(),
        }
    }
}

/// A block.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Block {
    /// The range from the opening to the closing brace.
    pub range: TextRange,
    /// Statements in order.
    pub stmts: Vec<Stmt>,
    /// The value of the block: the last expression without a semicolon.
    pub tail: Option<Box<Expr>>,
    /// The id of the `ItemKind::BlockScope` that holds the items declared in this block.
    pub scope: Option<u32>,
}

/// A statement. Items declared in a block are stored separately, in an `ItemKind::BlockScope`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Stmt {
    /// The range of the statement, including its semicolon.
    pub range: TextRange,
    /// The statement's `cfg` predicate.
    pub cfg: Option<CfgExpr>,
    /// The kind of statement.
    pub kind: StmtKind,
}

/// A `let` statement.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LetStmt {
    /// The pattern.
    pub pat: Pat,
    /// The declared type; `Infer` without one.
    pub ty: TypeRef,
    /// The initialiser.
    pub init: Option<Expr>,
    /// The `else` block.
    pub otherwise: Option<Block>,
}

/// The kind of a statement.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum StmtKind {
    /// `let PAT: TY = INIT else { .. };`
    Let(Box<LetStmt>),
    /// An expression whose value is dropped at the end of the statement.
    Expr(Expr),
}

/// An expression.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Expr {
    /// The range of the whole expression.
    pub range: TextRange,
    /// The kind of expression.
    pub kind: ExprKind,
}

/// The kind of an expression. Parentheses and invisible groups are removed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub enum ExprKind {
    /// A path: a local, an item, a variant.
    Path(PathRef),
    /// `base.name`.
    Field {
        /// The expression whose field is accessed.
        base: Box<Expr>,
        /// The field.
        name: Name,
    },
    /// `receiver.method::<T>(args)`.
    MethodCall {
        /// The receiver.
        receiver: Box<Expr>,
        /// The method.
        method: Name,
        /// The range from the method's name to the closing parenthesis.
        call_range: TextRange,
        /// Turbofish types.
        turbofish: Vec<TypeRef>,
        /// Arguments.
        args: Vec<Expr>,
    },
    /// `callee(args)`.
    Call {
        /// The called expression.
        callee: Box<Expr>,
        /// Arguments.
        args: Vec<Expr>,
    },
    /// `base.await`.
    Await(Box<Expr>),
    /// `base?`.
    Try(Box<Expr>),
    /// `&base`, `&mut base`, `&raw base`.
    Ref(Box<Expr>),
    /// `*base`.
    Deref(Box<Expr>),
    /// `!base`, `-base`, `yield base`.
    Unary {
        /// The operator.
        op: UnaryOp,
        /// The operand.
        base: Box<Expr>,
    },
    /// A binary operator other than assignment.
    Binary {
        /// The operator.
        op: BinaryOp,
        /// Left side.
        left: Box<Expr>,
        /// Right side.
        right: Box<Expr>,
    },
    /// `left = right`.
    Assign {
        /// Left side.
        left: Box<Expr>,
        /// Right side, evaluated first.
        right: Box<Expr>,
    },
    /// `left += right` and the like.
    AssignOp {
        /// The operator.
        op: BinaryOp,
        /// Left side.
        left: Box<Expr>,
        /// Right side.
        right: Box<Expr>,
    },
    /// `let PAT = expr` within a condition.
    Let {
        /// The pattern.
        pat: Pat,
        /// The scrutinee.
        expr: Box<Expr>,
    },
    /// `if cond { .. } else ..`.
    If {
        /// The condition, which may contain `Let` expressions.
        cond: Box<Expr>,
        /// The then block.
        then: Block,
        /// The else branch: a block or another `if`.
        otherwise: Option<Box<Expr>>,
    },
    /// `match scrutinee { .. }`.
    Match {
        /// The scrutinee.
        scrutinee: Box<Expr>,
        /// Arms in order.
        arms: Vec<Arm>,
    },
    /// `while cond { .. }`.
    While {
        /// `'label`, with the quote.
        label: Option<Name>,
        /// The condition.
        cond: Box<Expr>,
        /// The body.
        body: Block,
    },
    /// `loop { .. }`.
    Loop {
        /// `'label`, with the quote.
        label: Option<Name>,
        /// The body.
        body: Block,
    },
    /// `for pat in iter { .. }`.
    For {
        /// `'label`, with the quote.
        label: Option<Name>,
        /// The pattern.
        pat: Pat,
        /// The iterated expression.
        iter: Box<Expr>,
        /// The body.
        body: Block,
    },
    /// `{ .. }`, `unsafe { .. }`, `const { .. }`, `'label: { .. }`.
    Block {
        /// `'label`, with the quote.
        label: Option<Name>,
        /// The block.
        block: Block,
    },
    /// `async { .. }`, `async move { .. }`.
    Async {
        /// `true` for `async move`.
        is_move: bool,
        /// The block.
        block: Arc<Block>,
    },
    /// `|a, b| body`.
    Closure(Arc<ClosureDef>),
    /// `return expr`.
    Return(Option<Box<Expr>>),
    /// `break 'label expr`.
    Break {
        /// `'label`, with the quote.
        label: Option<Name>,
        /// The value.
        value: Option<Box<Expr>>,
    },
    /// `continue 'label`.
    Continue {
        /// `'label`, with the quote.
        label: Option<Name>,
    },
    /// `Path { field: expr, ..rest }`.
    Struct {
        /// The struct or variant.
        path: PathRef,
        /// Fields in written order.
        fields: Vec<(Name, Expr)>,
        /// The base expression after `..`.
        rest: Option<Box<Expr>>,
    },
    /// `(a, b)`; `()` is the empty tuple.
    Tuple(Vec<Expr>),
    /// `[a, b]`.
    Array(Vec<Expr>),
    /// `[value; count]`, also `vec![value; count]`.
    Repeat {
        /// The element.
        value: Box<Expr>,
        /// The number of elements.
        count: Box<Expr>,
    },
    /// `base[index]`.
    Index {
        /// The indexed expression.
        base: Box<Expr>,
        /// The index.
        index: Box<Expr>,
    },
    /// `a..b`, with the bounds that are present, in order.
    Range(Vec<Expr>, RangeForm),
    /// `expr as T`.
    Cast {
        /// The value.
        expr: Box<Expr>,
        /// The target type.
        ty: TypeRef,
    },
    /// An argument, element or field value with a `cfg` attribute.
    Cfg(Box<CfgExpr>, Box<Expr>),
    /// A literal.
    Literal(Literal),
    /// A macro call.
    Macro(MacroCall),
    /// An expression form that is not modelled.
    #[default]
    Opaque,
}

/// The form of a range.
#[derive(Clone, Copy, Debug, Hash, Serialize, Deserialize)]
pub struct RangeForm {
    pub(crate) has_start: bool,
    pub(crate) is_inclusive: bool,
}

/// An operator with one operand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum UnaryOp {
    /// `!`
    Not,
    /// `-`
    Neg,
    /// `yield`. Its effect on the generator is not modelled.
    Yield,
    /// The operand is formatted with `{}` in a format string.
    Display,
    /// The operand is formatted with `{:?}` in a format string.
    Debug,
}

/// An operator with two operands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum BinaryOp {
    /// `&&`
    And,
    /// `||`
    Or,
    /// `==`
    Eq,
    /// `!=`
    Ne,
    /// `<`
    Lt,
    /// `<=`
    Le,
    /// `>`
    Gt,
    /// `>=`
    Ge,
    /// `+`
    Add,
    /// `-`
    Sub,
    /// `*`
    Mul,
    /// `/`
    Div,
    /// `%`
    Rem,
    /// `&`
    BitAnd,
    /// `|`
    BitOr,
    /// `^`
    BitXor,
    /// `<<`
    Shl,
    /// `>>`
    Shr,
}

/// A literal. Where the value is not kept, a hash tells equal literals from different ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Literal {
    /// `"..."`, `c"..."`
    Str(u32),
    /// `b"..."`
    Bytes(u32),
    /// `true`, `false`
    Bool(bool),
    /// `1`, distinguished because a semaphore with one permit acts as a lock.
    One,
    /// Another number, or a character.
    Scalar(u32),
    /// An integer other than `1` that fits 32 bits.
    Integer(u32),
}

/// A closure.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClosureDef {
    /// The range of the whole closure.
    pub range: TextRange,
    /// Parameters.
    pub params: Vec<Param>,
    /// Declared return type; `Infer` without one.
    pub ret: TypeRef,
    /// The body.
    pub body: Expr,
    /// `true` for an async closure.
    pub is_async: bool,
    /// `true` for a `move` closure.
    pub is_move: bool,
}

/// An arm of a `match`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Arm {
    /// The pattern.
    pub pat: Pat,
    /// The match guard, which contains `Let` expressions for `if let` guards.
    pub guard: Option<Expr>,
    /// The body.
    pub body: Expr,
    /// The arm's `cfg` predicate.
    pub cfg: Option<CfgExpr>,
}

/// A pattern.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Pat {
    /// `_`
    Wild,
    /// `name` or `ref mut name @ sub`. A single identifier that resolves to a constant or variant
    /// is also lowered to this.
    Bind {
        /// The name.
        name: Name,
        /// `true` for a `ref` binding.
        by_ref: bool,
        /// `true` for a `mut` binding.
        mutable: bool,
        /// `@ sub`.
        sub: Option<Box<Pat>>,
        /// The range of the name.
        range: TextRange,
    },
    /// `(a, b, ..)`; `Rest` marks `..`.
    Tuple(Vec<Pat>),
    /// `Path(a, b)`.
    TupleStruct {
        /// The struct or variant.
        path: PathRef,
        /// Elements; `Rest` marks `..`.
        elems: Vec<Pat>,
    },
    /// `Path { a, b: pat }`.
    Struct {
        /// The struct or variant.
        path: PathRef,
        /// Fields.
        fields: Vec<(Name, Pat)>,
    },
    /// `&pat`, `&mut pat`, `box pat`.
    Ref(Box<Pat>),
    /// `[a, .., b]`.
    Slice(Vec<Pat>),
    /// `a | b`.
    Or(Vec<Pat>),
    /// A path of more than one segment: a constant or unit variant.
    Path(PathRef),
    /// A literal or range, by its hash.
    Literal(u32),
    /// `..`
    Rest,
    /// `pat: T` (closure parameters).
    Typed(Box<Pat>, TypeRef),
}

/// A macro call in an expression or statement.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MacroCall {
    /// The macro's path.
    pub path: Vec<Name>,
    /// The macro's arguments, as far as they could be parsed.
    pub args: MacroArgs,
}

/// Arguments of a macro call.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum MacroArgs {
    /// Expressions in order: `format!`, `assert!`, `vec!`, `join!`, tracing's `key = %value`.
    Exprs(Vec<Expr>),
    /// Statements: a block of code passed to an unknown macro.
    Block(Block),
    /// The branches of tokio's or futures' `select!`.
    Select(Vec<SelectBranch>),
    /// `matches!(expr, pat if guard)`, `assert_matches!`.
    Matches(Box<Arm>, Box<Expr>),
    /// The predicate of `cfg!`.
    Cfg(Box<CfgExpr>),
    /// The tokens match none of the other forms. The call counts as not analysed.
    Unread,
}

/// A branch of `select!`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SelectBranch {
    /// The pattern; `None` for `else`, `complete` and `default`.
    pub pat: Option<Pat>,
    /// The future.
    pub future: Option<Expr>,
    /// `, if cond`.
    pub cond: Option<Expr>,
    /// The handler.
    pub body: Expr,
    /// `true` if the branches are polled in their written order.
    pub is_biased: bool,
    /// `true` for `default`, which runs if no other branch is ready.
    pub(crate) is_default: bool,
    /// The branch's `cfg` predicate.
    pub cfg: Option<CfgExpr>,
}
