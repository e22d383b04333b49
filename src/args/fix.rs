//! The arguments of `check --fix` and `why`.

use clap::Args;

/// The options that let `check` edit the source.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FixArgs {}

#[derive(Args, Debug)]
pub(crate) struct WhyArgs {}
