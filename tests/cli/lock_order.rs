//! Tests of the declared lock order and the graph queries.

mod declared;
mod held_at;
mod since;

/// Returns a crate with the locks `S::a` to `S::d`. `methods` start at line 3.
fn source(methods: &str) -> String {
    format!(
        "use std::sync::{{Mutex, RwLock}};
pub struct S {{ a: Mutex<u8>, b: Mutex<u8>, c: Mutex<u8>, d: RwLock<u8> }} impl S {{
{methods}}}
"
    )
}

/// Returns one line with a method for each word: `ab` locks `a` and then `b`.
fn nested(words: &str) -> String {
    let method = |word: &str| {
        let locks = word.chars().filter(char::is_ascii_alphabetic);
        let body: String = locks
            .map(|lock| match lock {
                'd' => "let _d = self.d.read(); ".to_owned(),
                'D' => "let _d = self.d.write(); ".to_owned(),
                _ => format!("let _{lock} = self.{lock}.lock(); "),
            })
            .collect();
        format!("pub fn {}(&self) {{ {body}}}\n", word.to_lowercase())
    };
    words.split(' ').map(method).collect()
}
