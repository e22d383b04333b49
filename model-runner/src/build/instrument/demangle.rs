//! The names of functions, in a form that begins with the crate that wrote them.
//!
//! The scheduler tells the code under test from libraries by that crate. The legacy mangling shows it.
//! [The mangling v0](https://doc.rust-lang.org/rustc/symbol-mangling/v0.html), the default since Rust
//! 1.97, shows a method by its concrete type, as in `<*const app::Job>::is_null`. The symbol has the
//! crate of the `impl` too, but `rustc-demangle` does not print it.

/// The place where a function was written, according to a v0 symbol.
enum Origin<'a> {
    Crate(&'a str),
    /// The trait itself, which provides the method.
    Trait,
}

/// Returns the name of a symbol's function.
pub(super) fn demangle(symbol: &str) -> String {
    let name = format!("{:#}", rustc_demangle::demangle(symbol));
    let Some(qualified) = name.strip_prefix('<') else {
        return name;
    };
    let self_type = qualified.trim_start_matches('&').trim_start_matches("mut ");
    match origin(symbol) {
        Some(Origin::Crate(author)) if self_type.split("::").next() != Some(author) => {
            format!("{author}::_{name}")
        }
        Some(Origin::Trait) => format!("{}{name}", trait_path(qualified).unwrap_or_default()),
        _ => name,
    }
}

/// Follows a symbol's path to its root.
fn origin(symbol: &str) -> Option<Origin<'_>> {
    let mut path = symbol.strip_prefix("_R")?;
    loop {
        let (tag, rest) = path.split_at_checked(1)?;
        path = match tag {
            // A path with generic arguments, a nested path with its namespace, and an `impl`.
            "I" => rest,
            "N" => rest.get(1..)?,
            "M" | "X" => without_disambiguator(rest)?,
            "Y" => return Some(Origin::Trait),
            "C" => return identifier(without_disambiguator(rest)?).map(Origin::Crate),
            _ => return None,
        };
    }
}

fn without_disambiguator(text: &str) -> Option<&str> {
    match text.strip_prefix('s') {
        Some(number) => Some(number.split_once('_')?.1),
        None => Some(text),
    }
}

fn identifier(text: &str) -> Option<&str> {
    let (length, rest) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    rest.strip_prefix('_')
        .unwrap_or(rest)
        .get(..length.parse().ok()?)
}

/// Returns `b::Trait` of `a::Type<..> as b::Trait<..>>::method`.
fn trait_path(qualified: &str) -> Option<&str> {
    let is_outermost = |before: &str| {
        before.matches('<').count() + before.matches("->").count() == before.matches('>').count()
    };
    let (at, keyword) = qualified
        .match_indices(" as ")
        .find(|(at, _)| is_outermost(&qualified[..*at]))?;
    qualified[at + keyword.len()..].split(['<', '>']).next()
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{Rng, SeedableRng};

    use super::demangle;

    const NAMES: [(&str, &str); 6] = [
        (
            "_RNvMs9_NtCs1_4core3numj11checked_add",
            "core::_<usize>::checked_add",
        ),
        (
            "_RNvMNtC4core3ptrPNtC3app3Job7is_null",
            "core::_<*const app::Job>::is_null",
        ),
        (
            "_RNvXC4coreNtC3app3JobNtC4core4Into4into",
            "core::_<app::Job as core::Into>::into",
        ),
        (
            "_RNvXC3appRNtC3app3JobNtC3std4Read4read",
            "<&app::Job as std::Read>::read",
        ),
        (
            "_RNvYFEhNtC4core6FnOnce9call_once",
            "core::FnOnce<fn() -> u8 as core::FnOnce>::call_once",
        ),
        ("_ZN3app3Job3run17h0123456789abcdefE", "app::Job::run"),
    ];

    #[test]
    fn a_name_begins_with_the_crate_that_wrote_the_function() {
        for (symbol, name) in NAMES {
            assert_eq!(demangle(symbol), name);
        }
    }

    #[test]
    fn a_damaged_symbol_keeps_its_usual_name_at_the_end() {
        let mut random = SmallRng::seed_from_u64(1);
        for (symbol, _) in NAMES.iter().cycle().take(3_000) {
            let mut symbol = (*symbol).to_owned();
            let at = random.gen_range(0..symbol.len());
            symbol.replace_range(
                at..=at,
                ["", "s", "Y", "99", "é", "<"][random.gen_range(0..6)],
            );
            let usual = format!("{:#}", rustc_demangle::demangle(&symbol));
            assert!(demangle(&symbol).ends_with(&usual), "{symbol}");
        }
    }
}
