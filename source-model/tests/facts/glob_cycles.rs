//! Tests that names resolve through a cycle of glob imports, wherever the cycle is entered.

use interlock_source::{Edition, Sources, Workspace};

/// Returns the lock classes that a function acquires through a type imported by a glob.
fn locked(imports: &str) -> Vec<String> {
    let text = format!(
        "mod doc {{
            mod codec {{
                mod content {{ use super::*; pub(crate) struct Content {{ pub state: std::sync::Mutex<u8> }} }}
                pub(crate) use content::Content;
                use super::*;
            }}
            mod types {{
                use super::*;
                pub fn f(content: &Content) {{ content.state.lock(); }}
            }}
            use super::*;
            pub use codec::*;
            pub use types::*;
        }}
        {imports}"
    );
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    workspace
        .lock_classes()
        .iter()
        .map(ToString::to_string)
        .collect()
}

#[test]
fn a_ring_of_globs_hides_no_name() {
    let class = ["example::doc::codec::content::Content::state"];
    assert_eq!(locked(""), class);
    assert_eq!(locked("pub(crate) use doc::Content;"), class);
}
