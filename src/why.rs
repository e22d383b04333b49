//! `cargo interlock why`.

use crate::args::WhyArgs;
use crate::exit_code::Outcome;

pub(crate) fn run(_args: &WhyArgs) -> anyhow::Result<Outcome> {
    anyhow::bail!("`why` is not available")
}
