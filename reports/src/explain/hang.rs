//! Renders the explanation of a hung process.

mod json;
mod text;

pub use self::json::hang_json;
pub use self::text::hang_text;
