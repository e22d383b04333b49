//! `cargo interlock hang`.

use crate::args::HangArgs;
use crate::exit_code::Outcome;

pub(crate) fn run(_args: &HangArgs) -> anyhow::Result<Outcome> {
    anyhow::bail!("`hang` is not available")
}
