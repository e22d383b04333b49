//! The arguments of `cargo interlock hang`.

use clap::Args;

#[derive(Args, Debug)]
pub(crate) struct HangArgs {}
