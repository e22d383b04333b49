//! The JSON of the runner's messages, whose only numbers are whole and not negative. The interface is
//! a part of `serde_json`'s, which the scheduler cannot depend on.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write};
use std::ops::{Index, IndexMut};

/// A JSON value. A missing field or element reads as `Null`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Value {
    #[default]
    Null,
    Bool(bool),
    Number(u64),
    String(String),
    Array(Vec<Value>),
    Object(BTreeMap<String, Value>),
}

/// Builds an object from `{"key": value, ..}`, or converts one value.
macro_rules! json {
    ({ $($key:literal: $value:expr),* $(,)? }) => {
        $crate::json::Value::Object([$(($key.to_owned(), json!($value))),*].into())
    };
    ($value:expr) => {
        $crate::json::ToJson::to_json(&$value)
    };
}
pub(crate) use json;

/// A type that [`json`] accepts.
pub(crate) trait ToJson {
    fn to_json(&self) -> Value;
}

macro_rules! to_json {
    ($([$($generics:tt)*] $type:ty: |$value:ident| $json:expr;)*) => {$(
        impl<$($generics)*> ToJson for $type {
            fn to_json(&self) -> Value {
                let $value = self;
                $json
            }
        }
    )*};
}

to_json! {
    [] Value: |value| value.clone();
    [] bool: |flag| Value::Bool(*flag);
    [] u32: |number| Value::Number(u64::from(*number));
    [] u64: |number| Value::Number(*number);
    [] usize: |number| Value::Number(*number as u64);
    [] str: |text| Value::String(text.to_owned());
    [] String: |text| Value::String(text.clone());
    [T: ToJson + ?Sized] &T: |reference| T::to_json(reference);
    [T: ToJson] Option<T>: |option| option.as_ref().map_or(Value::Null, T::to_json);
    [T: ToJson] [T]: |list| Value::Array(list.iter().map(T::to_json).collect());
    [T: ToJson] Vec<T>: |list| list.as_slice().to_json();
    [T: ToJson] BTreeSet<T>: |set| Value::Array(set.iter().map(T::to_json).collect());
}

impl Value {
    pub(crate) fn parse(text: &str) -> Option<Value> {
        let mut parser = Parser { rest: text };
        parser.value().filter(|_| parser.rest.trim().is_empty())
    }

    pub(crate) fn as_u64(&self) -> Option<u64> {
        match self {
            Value::Number(number) => Some(*number),
            _ => None,
        }
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        match self {
            Value::String(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the elements of an array. Any other value has none.
    pub(crate) fn elements(&self) -> std::slice::Iter<'_, Value> {
        self.as_array().unwrap_or_default().iter()
    }

    pub(crate) fn as_array(&self) -> Option<&[Value]> {
        match self {
            Value::Array(elements) => Some(elements),
            _ => None,
        }
    }
}

impl Index<usize> for Value {
    type Output = Value;

    fn index(&self, index: usize) -> &Value {
        self.as_array()
            .and_then(|elements| elements.get(index))
            .unwrap_or(&Value::Null)
    }
}

impl Index<&str> for Value {
    type Output = Value;

    fn index(&self, key: &str) -> &Value {
        match self {
            Value::Object(fields) => fields.get(key).unwrap_or(&Value::Null),
            _ => &Value::Null,
        }
    }
}

impl IndexMut<&str> for Value {
    fn index_mut(&mut self, key: &str) -> &mut Value {
        match self {
            Value::Object(fields) => fields.entry(key.to_owned()).or_default(),
            _ => panic!("only an object can be given the field `{key}`"),
        }
    }
}

impl PartialEq<bool> for Value {
    fn eq(&self, flag: &bool) -> bool {
        *self == Value::Bool(*flag)
    }
}

impl PartialEq<&str> for Value {
    fn eq(&self, text: &&str) -> bool {
        self.as_str() == Some(text)
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("null"),
            Value::Bool(flag) => write!(f, "{flag}"),
            Value::Number(number) => write!(f, "{number}"),
            Value::String(text) => {
                f.write_char('"')?;
                // RFC 8259, section 7, requires only these escapes.
                for char in text.chars() {
                    match char {
                        '"' | '\\' => write!(f, "\\{char}")?,
                        ..' ' => write!(f, "\\u{:04x}", u32::from(char))?,
                        _ => f.write_char(char)?,
                    }
                }
                f.write_char('"')
            }
            Value::Array(elements) => {
                let elements = Vec::from_iter(elements.iter().map(Value::to_string));
                write!(f, "[{}]", elements.join(","))
            }
            Value::Object(fields) => {
                let fields = fields
                    .iter()
                    .map(|(key, value)| format!("{}:{value}", key.to_json()));
                write!(f, "{{{}}}", Vec::from_iter(fields).join(","))
            }
        }
    }
}

struct Parser<'a> {
    rest: &'a str,
}

impl Parser<'_> {
    fn eat(&mut self, token: &str) -> bool {
        self.rest = self.rest.trim_start();
        let rest = self.rest.strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn value(&mut self) -> Option<Value> {
        Some(if self.eat("null") {
            Value::Null
        } else if self.eat("true") {
            Value::Bool(true)
        } else if self.eat("false") {
            Value::Bool(false)
        } else if self.eat("[") {
            Value::Array(self.list("]", Self::value)?)
        } else if self.eat("{") {
            Value::Object(self.list("}", Self::field)?.into_iter().collect())
        } else if self.rest.starts_with('"') {
            Value::String(self.string()?)
        } else {
            let n_digits = self.rest.bytes().take_while(u8::is_ascii_digit).count();
            let (digits, rest) = self.rest.split_at(n_digits);
            self.rest = rest;
            Value::Number(digits.parse().ok()?)
        })
    }

    fn list<T>(&mut self, end: &str, item: fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        while !self.eat(end) {
            if !items.is_empty() && !self.eat(",") {
                return None;
            }
            items.push(item(self)?);
        }
        Some(items)
    }

    fn field(&mut self) -> Option<(String, Value)> {
        let key = self.string().filter(|_| self.eat(":"))?;
        Some((key, self.value()?))
    }

    fn string(&mut self) -> Option<String> {
        let mut chars = self.rest.trim_start().strip_prefix('"')?.chars();
        let mut text = String::new();
        loop {
            text.push(match chars.next()? {
                '"' => break,
                '\\' => match chars.next()? {
                    'b' => '\x08',
                    'f' => '\x0c',
                    'n' => '\n',
                    'r' => '\r',
                    't' => '\t',
                    // The runner writes only control characters in this form, and so no surrogates.
                    'u' => {
                        let digits: String = chars.by_ref().take(4).collect();
                        char::from_u32(u32::from_str_radix(&digits, 16).ok()?)?
                    }
                    char @ ('"' | '\\' | '/') => char,
                    _ => return None,
                },
                char => char,
            });
        }
        self.rest = chars.as_str();
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    fn any_text(random: &mut Random) -> String {
        let chars = Vec::from_iter("au0 \"\\/\n\r\t\x08\x0c\0\x1f\x7fé🦀,:]}".chars());
        (0..random.below(6)).map(|_| random.among(&chars)).collect()
    }

    fn any_value(random: &mut Random, depth: usize) -> serde_json::Value {
        let items = 0..random.below(depth + 1);
        match random.below(6) {
            0 => serde_json::Value::Null,
            1 => random.one_in(2).into(),
            2 => (random.next() >> random.below(64)).into(),
            3 => any_text(random).into(),
            4 => items.map(|_| any_value(random, depth - 1)).collect(),
            _ => items
                .map(|_| (any_text(random), any_value(random, depth - 1)))
                .collect(),
        }
    }

    #[test]
    fn values_of_serde_json_are_read_and_written_unchanged_and_cut_ones_are_refused() {
        let mut random = Random(3);
        for _ in 0..3_000 {
            let theirs = serde_json::json!([any_value(&mut random, 4)]);
            for text in [format!("{theirs}"), format!("{theirs:#}")] {
                let written = Value::parse(&text).unwrap().to_string();
                assert_eq!(written.parse::<serde_json::Value>().unwrap(), theirs);
                let n_kept = random.below(text.chars().count());
                assert_eq!(
                    Value::parse(&String::from_iter(text.chars().take(n_kept))),
                    None
                );
            }
        }
    }
}
