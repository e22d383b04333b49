//! Lowers literals, in expressions and in patterns.

use std::hash::{BuildHasher, Hash};

use rustc_hash::FxBuildHasher;

use crate::syntax::ir::Literal;

pub(super) fn literal_kind(literal: &syn::Lit) -> Literal {
    match literal {
        syn::Lit::Str(text) => Literal::Str(hash(text.value())),
        syn::Lit::CStr(text) => Literal::Str(hash(text.value())),
        syn::Lit::ByteStr(bytes) => Literal::Bytes(hash(bytes.value())),
        syn::Lit::Bool(value) => Literal::Bool(value.value),
        syn::Lit::Int(number) => match number.base10_digits().parse() {
            Ok(1) => Literal::One,
            Ok(value) => Literal::Integer(value),
            Err(_) => Literal::Scalar(hash(number.base10_digits())),
        },
        syn::Lit::Float(number) => Literal::Scalar(hash(number.base10_digits())),
        syn::Lit::Char(char) => Literal::Scalar(hash(char.value())),
        syn::Lit::Byte(byte) => Literal::Scalar(hash(byte.value())),
        _ => Literal::Scalar(0),
    }
}

/// Returns the hash of a literal pattern, or of the bounds of a range.
pub(super) fn pattern_hash(pat: &syn::Pat) -> u32 {
    match pat {
        syn::Pat::Lit(literal) => hash(literal_kind(&literal.lit)),
        syn::Pat::Range(range) => {
            u32::from(matches!(range.limits, syn::RangeLimits::Closed(_)))
                ^ hash(
                    [&range.start, &range.end].map(|bound| match bound.as_deref() {
                        Some(syn::Expr::Lit(literal)) => hash(literal_kind(&literal.lit)),
                        Some(syn::Expr::Path(constant)) => {
                            hash(constant.path.segments.last().map(|last| &last.ident))
                        }
                        _ => 0,
                    }),
                )
        }
        _ => 0,
    }
}

pub(crate) fn hash(value: impl Hash) -> u32 {
    let [a, b, c, d, ..] = FxBuildHasher.hash_one(value).to_le_bytes();
    u32::from_le_bytes([a, b, c, d])
}
