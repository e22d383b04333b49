//! Renders findings, graphs, verdicts and model results as documents. Each renderer has its own
//! file, takes data and returns text.
//!
//! Nothing here reads a disk, starts a process, parses Rust or makes decisions. A document shows
//! its input in the given order, and the same input always produces the same bytes.

mod audit_draft;
mod audit_fix;
mod audit_html;
mod audit_in_toto;
mod audit_json;
mod audit_junit;
mod audit_markdown;
mod audit_overview;
mod audit_report;
mod audit_sarif;
mod audit_summary;
mod class_name;
mod coverage_text;
mod drawing;
mod excerpt;
mod explanation;
mod fix_text;
mod github;
mod gitlab;
mod graph_dot;
mod graph_json;
mod hang_report;
mod human;
mod json;
mod junit;
mod lock_order;
mod markdown;
mod markdown_text;
mod model_json;
mod model_junit;
mod model_markdown;
mod model_suite;
mod model_text;
mod model_words;
mod overview;
mod page;
mod place;
mod proof_report;
mod proposals;
mod review;
mod rustc_json;
#[cfg(test)]
mod sample;
#[cfg(test)]
mod sample_audit;
#[cfg(test)]
mod sample_graph;
#[cfg(test)]
mod sample_model;
mod sarif;
mod stats_text;
mod steps_table;
mod visible;
mod why_text;
mod witness_table;

pub use audit_draft::{audit_draft, audit_draft_tests};
pub use audit_html::audit_html;
pub use audit_in_toto::audit_in_toto;
pub use audit_json::{audit_json, audit_record};
pub use audit_junit::audit_junit;
pub use audit_markdown::{Provenance, audit_markdown};
pub use audit_overview::{audit_diff_json, audit_diff_markdown, audit_overview};
pub use audit_report::{AuditReport, claim_override, claim_reason};
pub use audit_sarif::audit_sarif;
pub use audit_summary::audit_github_summary;
pub use drawing::{graph_mermaid, graph_svg};
pub use fix_text::{fix_diff, fix_text};
pub use github::{github, model_github};
pub use gitlab::gitlab;
pub use graph_dot::graph_dot;
pub use graph_json::graph_json;
pub use hang_report::{hang_json, hang_text};
pub use human::{HumanStyle, human};
pub use json::{json, json_with_witnesses};
pub use junit::junit;
pub use lock_order::{
    GraphChangeReport, graph_change_json, graph_change_text, held_at_json, held_at_text,
    lock_order_markdown, lock_order_table, lock_order_tables,
};
pub use markdown::{markdown, markdown_with_witnesses};
pub use model_json::model_json;
pub use model_junit::model_junit;
pub use model_markdown::model_markdown;
pub use model_text::{ModelTextStyle, model_steps_text, model_text};
pub use overview::{overview, overview_with_witnesses, short};
pub use page::{graph_html, html};
pub use place::{Files, RepositoryFiles};
pub use proof_report::{ProofReport, proof_json, proof_text, provable_text};
pub use proposals::{order_table, proposals};
pub use rustc_json::rustc_json;
pub use sarif::sarif;
pub use stats_text::stats;
pub use steps_table::{steps_table, steps_table_with_witnesses};
pub use visible::visible;
pub use why_text::{LevelSetting, why_text, why_unloaded_text};

/// Items that only this project's crates share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::audit_fix::{ONLY_PINS, fix_lines, fixes_markdown, only_pins};
    pub use crate::audit_html::pages_html;
    pub use crate::audit_in_toto::pages_in_toto;
    pub use crate::audit_json::{pages_json, records_agree};
    pub use crate::audit_junit::pages_junit;
    pub use crate::audit_markdown::page_markdown;
    pub use crate::audit_report::AuditPage;
    pub use crate::audit_sarif::pages_sarif;
    pub use crate::audit_summary::pages_github_summary;
    pub use crate::coverage_text::{counted, worth_of_silence};
    pub use crate::model_words::STEPS_SHOWN;
    pub use crate::overview::first_screen;
    pub use crate::review::review_markdown;
    pub use crate::visible::{visible_line, without_commands};
    pub use crate::why_text::{why_second_pass_text, why_text_with};
}

/// The metadata of the run, shown in a document's header.
#[derive(Clone, Copy, Debug)]
pub struct Heading<'a> {
    /// Name of the analysed workspace.
    pub workspace: &'a str,
    /// Version of the tool.
    pub version: &'a str,
}
