//! The kinds of nodes in a typed body.

use crate::base::cfg::CfgExpr;
use crate::base::span::TextRange;
use crate::syntax::ir::{BinaryOp, Literal, Name, UnaryOp};

/// The kind of a node. Each variant lists the node's children, which are in evaluation order.
/// A [`Node`](crate::Node) looks through references, dereferences, casts and parentheses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum NodeKind {
    /// The root: one `Binding` for each parameter, starting with `self`, then the `Block`.
    Function,
    /// A closure: one pattern for each parameter, then the body.
    Closure,
    /// An async block: the `Block`.
    Async,
    /// A block: `Let` and `Statement` nodes, then the tail expression if there is one.
    Block,
    /// An expression whose value is dropped: the expression.
    Statement,
    /// A `let`: the initialiser if there is one, the pattern, then the `else` block if there is
    /// one.
    Let,
    /// The `let` of a condition, or `matches!`: the scrutinee, the pattern, then any guard.
    Matches,
    /// An `if`: the condition, the `Block`, then the `else` branch if there is one.
    If,
    /// A `match`: the scrutinee, then each `Arm`.
    Match,
    /// An arm: the pattern, the guard if there is one, then the body.
    Arm,
    /// A `loop`: the `Block`.
    Loop,
    /// A `while`: the condition and the `Block`.
    While,
    /// A `for`: the iterated value, the pattern and the `Block`.
    For,
    /// A `select!` of futures or channels: each `SelectArm`.
    Select,
    /// A branch of a `select!`: the future, the pattern, the precondition if there is one, then the
    /// handler. An `else` or `default` branch has only the handler.
    SelectArm,
    /// A `return`, `bail!` excluded: the value if there is one.
    Return,
    /// A `break`: the value if there is one.
    Break,
    /// A `continue`.
    Continue,
    /// An `.await`: the future.
    Await,
    /// A `?`: the operand.
    Try,
    /// A method call, named after the method: the receiver, then the arguments.
    MethodCall,
    /// A call of a function or constructor, named after the path's last segment: the arguments.
    Call,
    /// A call of a closure or function pointer: the called value, then the arguments.
    ValueCall,
    /// Any other macro call, named after the macro: the arguments that could be parsed.
    Macro,
    /// An assignment: the value, then the target.
    Assign,
    /// An assignment such as `+=`: the value, then the target.
    Update,
    /// A use of a local variable, named after it.
    Variable,
    /// A constant, static, unit variant or function, named after the path's last segment.
    Path,
    /// A field access, named after the field: the base.
    Field,
    /// An index expression: the base and the index.
    Index,
    /// A struct expression, named after the type: each `FieldValue`, then the base if there is one.
    Struct,
    /// A field of a struct expression, named after the field: the value.
    FieldValue,
    /// A tuple, array or range: the elements.
    Tuple,
    /// An operator, named `!`, `&&`, `||`, `==`, `!=` or `<` (any ordering), or else nameless: the
    /// operands.
    Operator,
    /// A literal, in an expression or pattern. It is named `true`, `false` or `1`, or else
    /// nameless.
    Literal,
    /// A pattern that binds a variable, named after it: the pattern after `@` if there is one.
    Binding,
    /// The pattern `_` or `..`.
    Wildcard,
    /// A pattern named after its struct, variant or constant, such as `Ok`: the sub-patterns. A
    /// tuple or slice is nameless, and alternatives are named `|`.
    Pattern,
    /// Code that is not modelled.
    Other,
    /// `&` or `&mut`: the operand.
    #[doc(hidden)]
    Borrow,
    /// `*`: the operand.
    #[doc(hidden)]
    Deref,
    /// `as`: the operand.
    #[doc(hidden)]
    Cast,
    /// An argument of a format string: the value.
    #[doc(hidden)]
    Formatted,
    /// Code whose `cfg` predicate is false: the statement or arm.
    #[doc(hidden)]
    Disabled,
}

/// The part of a node's syntax that its kind and name leave out.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Detail {
    None,
    Literal(Literal),
    Unary(UnaryOp),
    Binary(BinaryOp),
    Closure {
        is_move: bool,
        is_async: bool,
    },
    /// A binding of the whole value that it is matched against.
    Binding {
        is_ref: bool,
        is_mutable: bool,
    },
    /// A path, as a range of `TypedBody::segments`.
    Path {
        start: u32,
        end: u32,
        has_type_args: bool,
    },
    /// A method call, with the range that starts at the method's name.
    Method {
        range: TextRange,
        has_type_args: bool,
    },
    /// A block, with the scope of the items that it declares.
    Block {
        scope: Option<u32>,
        is_labelled: bool,
    },
    /// The predicate of a statement, of disabled code or of `cfg!`.
    Cfg(Box<CfgExpr>),
    /// The macro behind a `Select` or `Matches`.
    Macro {
        name: Name,
        is_biased: bool,
    },
    /// A macro call whose arguments are statements.
    Statements,
    /// `[value; count]`, or the same in `vec!`.
    Repeat,
    Range,
    /// A slice pattern.
    Slice,
}
