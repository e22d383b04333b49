//! A compact encoding of files and their code. It takes a tenth of the memory of the tree and is
//! decoded on demand.
//!
//! Names are indices into a per-file table and line numbers are deltas, so the same code has the
//! same bytes anywhere in its file. The on-disk cache stores these bytes unchanged.

use std::cell::RefCell;
use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};

use rustc_hash::FxHashMap;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::base::cache::Key;
use crate::base::names::Name;
use crate::base::span::{LineCol, TextRange};
use crate::syntax::conditional;
use crate::syntax::ir::{
    Block, Expr, ExprKind, FileIr, Item, ItemKind, Literal, MacroArgs, Outline,
};
use crate::syntax::lookups::looked_up;
use crate::syntax::values::only_value;
use crate::syntax::walk::all_items;

/// The data that all encoded code of one file shares: the name table and the file's encoded bytes.
/// The name table is only set once the whole file is lowered.
#[derive(Debug, Default)]
struct FileCode {
    names: OnceLock<Box<[Name]>>,
    bytes: Arc<[u8]>,
}

/// Code in encoded form.
#[derive(Clone)]
pub struct Code<T> {
    /// The range from the code's first to its last token.
    pub range: TextRange,
    /// `true` if the code is simple enough for callers to look into: a getter-like block.
    is_value: bool,
    /// `true` if the analysis of callers reads this body even though it is not a simple getter.
    /// Examples are map lookups and methods that return a guard.
    is_shown: bool,
    file: Arc<FileCode>,
    bytes: CodeBytes,
    of: PhantomData<fn() -> T>,
}

/// The storage of a piece of code's bytes.
#[derive(Clone)]
enum CodeBytes {
    Own(Box<[u8]>),
    /// A slice of the file's bytes.
    OfFile {
        start: u32,
        length: u32,
    },
}

/// A file in encoded form.
#[derive(Clone, Debug, Default)]
pub(crate) struct EncodedFile(Arc<[u8]>);

/// The encoder state that carries over from one value to the next.
#[derive(Default)]
struct Encoding {
    numbers: FxHashMap<Name, u32>,
    names: Vec<Name>,
    file: Arc<FileCode>,
    /// The line that the next range is relative to.
    line: u32,
    /// `true` if only the parts that other files can depend on are encoded. Source locations are
    /// then omitted, as are function bodies that callers never look into.
    only_signatures: bool,
}

thread_local! {
    /// The encoder state of the file that this thread is lowering.
    static ENCODING: RefCell<Encoding> = RefCell::default();
    /// The file whose code this thread is decoding, and the line that the next range is relative
    /// to.
    static DECODING: RefCell<Option<(Arc<FileCode>, u32)>> = const { RefCell::new(None) };
}

/// Runs `read` in the context of one file. All code that it encodes shares one name table.
pub(crate) fn in_file<T>(read: impl FnOnce() -> T) -> T {
    let outer = ENCODING.replace(Encoding::default());
    let result = read();
    let encoding = ENCODING.replace(outer);
    let _ = encoding.file.names.set(encoding.names.into());
    result
}

/// Decodes bytes that were encoded in the context of `file`.
fn decode_in<T: DeserializeOwned>(file: Arc<FileCode>, line: u32, bytes: &[u8]) -> Option<T> {
    let outer = DECODING.replace(Some((file, line)));
    let decoded = postcard::from_bytes(bytes);
    DECODING.set(outer);
    decoded.ok()
}

/// Encodes the result of `make` with its own name table. The value must not contain code of another
/// file.
pub(crate) fn encode_part<T: Serialize>(make: impl FnOnce() -> T) -> Arc<[u8]> {
    in_file(|| part(&make())).into()
}

/// Decodes the output of `encode_part`. Nested code is not copied and keeps referring to `bytes`.
pub(crate) fn decode_part<T: DeserializeOwned>(bytes: &Arc<[u8]>) -> Option<T> {
    let part = postcard::from_bytes::<Part<'_>>(bytes).ok()?;
    decode_in(Arc::new(FileCode::of(&part, bytes)), 0, part.bytes.0)
}

/// Returns a digest of `syntax` without its source locations, and without the function bodies that
/// are not shown.
pub(crate) fn signature(syntax: &impl Serialize) -> Key {
    let bytes = in_file(|| {
        ENCODING.with_borrow_mut(|encoding| encoding.only_signatures = true);
        part(syntax)
    });
    blake3::hash(&bytes).into()
}

/// An encoded value with its name table.
#[derive(Serialize, Deserialize)]
struct Part<'a> {
    #[serde(borrow)]
    names: Vec<&'a str>,
    #[serde(borrow)]
    bytes: Bytes<'a>,
}

impl EncodedFile {
    /// Encodes the file that this thread is lowering.
    pub(crate) fn of(ir: &FileIr) -> EncodedFile {
        let items = part(&ir.items);
        // Freeze the name table now, because computing the signature decodes some bodies.
        ENCODING.with_borrow(|encoding| {
            encoding
                .file
                .names
                .get_or_init(|| encoding.names.clone().into())
                .len()
        });
        let values = all_items(&ir.items)
            .into_iter()
            .map(|item| match &item.kind {
                ItemKind::Fn(def) => def.body.as_ref()?.value_and_scope(),
                _ => None,
            });
        let outline = in_file(|| {
            part(&Outline {
                conditionals: conditional::in_items(&ir.items, &[]),
                signature: signature(&ir.items),
                accessors: signature(&Vec::from_iter(values)),
                ..Outline::of(ir)
            })
        });
        let parts = [outline, items];
        EncodedFile(parts.concat().into())
    }

    pub(crate) fn from_bytes(bytes: Vec<u8>) -> EncodedFile {
        EncodedFile(bytes.into())
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Decodes the file's metadata without its items. Returns `None` if the bytes are invalid.
    pub(crate) fn outline(&self) -> Option<Outline> {
        let (outline, _) = postcard::take_from_bytes::<Part<'_>>(&self.0).ok()?;
        decode_in(
            Arc::new(FileCode::of(&outline, &Arc::default())),
            0,
            outline.bytes.0,
        )
    }

    /// Decodes the items of the file. Invalid bytes yield no items.
    pub(crate) fn items(&self) -> Vec<Item> {
        let items = postcard::take_from_bytes::<Part<'_>>(&self.0)
            .ok()
            .and_then(|(_, rest)| {
                let items = postcard::from_bytes::<Part<'_>>(rest).ok()?;
                decode_in(Arc::new(FileCode::of(&items, &self.0)), 0, items.bytes.0)
            });
        dev_assert!(items.is_some(), "what was encoded can be decoded");
        items.unwrap_or_default()
    }
}

fn part<T: Serialize>(value: &T) -> Vec<u8> {
    ENCODING.with_borrow_mut(|encoding| encoding.line = 0);
    let bytes = encoded(value);
    let names = ENCODING.with_borrow(|encoding| encoding.names.iter().map(Name::as_str).collect());
    encoded(&Part {
        names,
        bytes: Bytes(&bytes),
    })
}

fn encoded<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).expect("memory is all that encoding needs")
}

impl FileCode {
    fn of(part: &Part<'_>, bytes: &Arc<[u8]>) -> FileCode {
        let names: Box<[Name]> = part.names.iter().map(|text| Name::new(text)).collect();
        FileCode {
            names: OnceLock::from(names),
            bytes: Arc::clone(bytes),
        }
    }
}

/// Code that has a source range.
pub trait HasRange {
    /// Returns the range from the first to the last token.
    fn range(&self) -> TextRange;
    /// Returns `true` if the code is simple enough for callers to look into: a getter-like block.
    fn is_value(&self) -> bool {
        false
    }
    /// Returns `true` if the analysis of callers reads this body even though it is not a simple
    /// getter. An example is a map lookup.
    fn is_shown(&self) -> bool {
        false
    }
}

impl HasRange for Block {
    fn range(&self) -> TextRange {
        self.range
    }

    fn is_value(&self) -> bool {
        only_value(self).is_some()
    }

    fn is_shown(&self) -> bool {
        looked_up(self).is_some()
    }
}

impl HasRange for Expr {
    fn range(&self) -> TextRange {
        self.range
    }

    /// Returns `true` for a formula of `bool`s, integers and names. The analysis of a function may
    /// depend on the value of such a constant.
    fn is_shown(&self) -> bool {
        match &self.kind {
            ExprKind::Literal(Literal::Bool(_) | Literal::One | Literal::Integer(_))
            | ExprKind::Path(_) => true,
            ExprKind::Macro(call) => matches!(call.args, MacroArgs::Cfg(_)),
            ExprKind::Unary { base, .. } | ExprKind::Cast { expr: base, .. } => base.is_shown(),
            ExprKind::Binary { left, right, .. } => left.is_shown() && right.is_shown(),
            _ => false,
        }
    }
}

impl Code<Expr> {
    /// Returns the expression if it is a formula of `bool`s, integers and names.
    pub(crate) fn formula(&self) -> Option<Expr> {
        self.is_shown.then(|| self.decode())
    }

    /// Returns the value if the expression is just the literal `true` or `false`.
    pub(crate) fn flag(&self) -> Option<bool> {
        match self.formula()?.kind {
            ExprKind::Literal(Literal::Bool(value)) => Some(value),
            _ => None,
        }
    }
}

impl<T: HasRange + Serialize> Code<T> {
    /// Encodes code of the file that this thread is lowering.
    pub(crate) fn of(code: &T) -> Code<T> {
        let range = code.range();
        let file = ENCODING.with_borrow_mut(|encoding| {
            encoding.line = range.start.line;
            Arc::clone(&encoding.file)
        });
        let bytes = CodeBytes::Own(encoded(code).into_boxed_slice());
        Code {
            range,
            is_value: code.is_value(),
            is_shown: code.is_shown(),
            file,
            bytes,
            of: PhantomData,
        }
    }
}

impl<T: Default + DeserializeOwned> Code<T> {
    /// Decodes the code. Invalid bytes yield empty code.
    #[must_use]
    pub fn decode(&self) -> T {
        let decoded = decode_in(Arc::clone(&self.file), self.range.start.line, self.bytes());
        dev_assert!(decoded.is_some(), "what was encoded can be decoded");
        decoded.unwrap_or_default()
    }
}

impl Code<Block> {
    /// Marks the function body as read by the analysis of other files. Editing it then invalidates
    /// their cached results.
    pub(crate) fn show(&mut self) {
        self.is_shown = true;
    }

    /// Returns `false` if no `cfg` predicate in the body names a feature. It decodes nothing.
    pub(crate) fn may_mention_feature(&self) -> bool {
        memchr::memmem::find(self.bytes(), b"feature").is_some()
    }

    pub(crate) fn is_shown(&self) -> bool {
        self.is_shown
    }

    /// Returns the decoded function body, if it is marked as read by the analysis of its callers.
    pub(crate) fn shown(&self) -> Option<Block> {
        self.is_shown.then(|| self.decode())
    }

    /// Returns the tail expression of a getter-like block, and the id of the scope that holds any
    /// items declared in the block.
    pub(crate) fn value_and_scope(&self) -> Option<(Expr, Option<u32>)> {
        let block = self.is_value.then(|| self.decode())?;
        Some((*block.tail?, block.scope))
    }
}

impl<T> Code<T> {
    fn bytes(&self) -> &[u8] {
        match &self.bytes {
            CodeBytes::Own(bytes) => bytes,
            CodeBytes::OfFile { start, length } => {
                let start = *start as usize;
                self.file
                    .bytes
                    .get(start..start + *length as usize)
                    .unwrap_or_default()
            }
        }
    }
}

impl<T> fmt::Debug for Code<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Code({:?}, {} bytes)", self.range, self.bytes().len())
    }
}

impl<T: Default + DeserializeOwned + Serialize> Serialize for Code<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if ENCODING.with_borrow(|encoding| encoding.only_signatures) {
            return self.is_shown.then(|| self.decode()).serialize(serializer);
        }
        (
            self.range,
            self.is_value,
            self.is_shown,
            Bytes(self.bytes()),
        )
            .serialize(serializer)
    }
}

impl<'de, T> Deserialize<'de> for Code<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Code<T>, D::Error> {
        let (range, is_value, is_shown, Bytes(bytes)) = Deserialize::deserialize(deserializer)?;
        let file =
            DECODING.with_borrow(|decoding| decoding.as_ref().map(|(file, _)| Arc::clone(file)));
        let file = file.ok_or_else(|| D::Error::custom("no file"))?;
        let bytes = place_in(&file.bytes, bytes).unwrap_or_else(|| CodeBytes::Own(bytes.into()));
        Ok(Code {
            range,
            is_value,
            is_shown,
            file,
            bytes,
            of: PhantomData,
        })
    }
}

/// Returns the position of `part` within the file's bytes, if it is a slice of them.
fn place_in(file: &[u8], part: &[u8]) -> Option<CodeBytes> {
    let start = part.as_ptr().addr().checked_sub(file.as_ptr().addr())?;
    let (start, length) = (u32::try_from(start).ok()?, u32::try_from(part.len()).ok()?);
    (start as usize + part.len() <= file.len()).then_some(CodeBytes::OfFile { start, length })
}

/// A byte slice that is serialised in one piece.
struct Bytes<'a>(&'a [u8]);

impl Serialize for Bytes<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Bytes<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Bytes<'a>, D::Error> {
        <&[u8]>::deserialize(deserializer).map(Bytes)
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let number = ENCODING.with_borrow_mut(|encoding| {
            let Encoding { numbers, names, .. } = encoding;
            *numbers.entry(*self).or_insert_with(|| {
                names.push(*self);
                crate::base::ids::position(names.len() - 1)
            })
        });
        serializer.serialize_u32(number)
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Name, D::Error> {
        let number = u32::deserialize(deserializer)?;
        let name = DECODING.with_borrow(|decoding| {
            let (file, _) = decoding.as_ref()?;
            file.names.get()?.get(number as usize).copied()
        });
        name.ok_or_else(|| D::Error::custom("no such name"))
    }
}

/// An encoded source range. The start line is relative to the previous range's start line. The end
/// line is relative to the start line.
#[derive(Serialize, Deserialize)]
struct Relative {
    lines_down: i32,
    column: u32,
    n_lines: u32,
    end_column: u32,
}

impl Serialize for TextRange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let before = ENCODING.with_borrow_mut(|encoding| {
            let before = std::mem::replace(&mut encoding.line, self.start.line);
            (!encoding.only_signatures).then_some(before)
        });
        let Some(before) = before else {
            return serializer.serialize_unit();
        };
        let relative = Relative {
            lines_down: self.start.line.wrapping_sub(before).cast_signed(),
            column: self.start.column,
            n_lines: self.end.line.wrapping_sub(self.start.line),
            end_column: self.end.column,
        };
        relative.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for TextRange {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<TextRange, D::Error> {
        let relative = Relative::deserialize(deserializer)?;
        let line = DECODING.with_borrow_mut(|decoding| {
            let (_, line) = decoding.as_mut()?;
            *line = line.wrapping_add_signed(relative.lines_down);
            Some(*line)
        });
        let line = line.ok_or_else(|| D::Error::custom("no file"))?;
        let start = LineCol {
            line,
            column: relative.column,
        };
        let end = LineCol {
            line: line.wrapping_add(relative.n_lines),
            column: relative.end_column,
        };
        Ok(TextRange { start, end })
    }
}
