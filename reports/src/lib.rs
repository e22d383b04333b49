//! Renders findings, graphs, verdicts and model results as documents. Each renderer has its own
//! file, takes data and returns text.
//!
//! Nothing here reads a disk, starts a process, parses Rust or makes decisions. A document shows
//! its input in the given order, and the same input always produces the same bytes.

mod audit;
mod ci;
mod compat;
mod explain;
mod explore;
mod findings;
mod graph;
mod model;
mod page;
#[cfg(test)]
mod sample;
mod story;
mod text;

pub use audit::draft::audit_draft_tests;
pub use audit::markdown::Provenance;
pub use audit::overview::{audit_diff_json, audit_diff_markdown, audit_overview};
pub use compat::audit::{
    AuditReport, audit_draft, audit_github_summary, audit_html, audit_in_toto, audit_json,
    audit_junit, audit_markdown, audit_record, audit_sarif, claim_override, claim_reason,
};
pub use compat::findings::{
    github, gitlab, hang_json, hang_text, html, human, json, json_with_witnesses, junit, markdown,
    markdown_with_witnesses, overview, overview_with_witnesses, proof_json, proof_text,
    provable_text, rustc_json, sarif, short, steps_table, steps_table_with_witnesses, why_text,
};
pub use compat::model::{
    model_github, model_json, model_junit, model_markdown, model_steps_text, model_text,
};
pub use explain::proof::ProofReport;
pub use explain::why::{LevelSetting, why_unloaded_text};
pub use findings::fix_text::{fix_diff, fix_text};
pub use findings::human::HumanStyle;
pub use findings::proposals::{order_table, proposals};
pub use findings::stats_text::stats;
pub use graph::dot::graph_dot;
pub use graph::drawing::{graph_mermaid, graph_svg};
pub use graph::json::graph_json;
pub use graph::lock_order::{
    GraphChangeReport, graph_change_json, graph_change_text, held_at_json, held_at_text,
    lock_order_markdown, lock_order_table, lock_order_tables,
};
pub use model::text::ModelTextStyle;
pub use page::graph_html;
pub use text::place::{Files, RepositoryFiles};
pub use text::visible::visible;

/// Items that only this project's crates share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::audit::draft::{audit_draft, audit_watches};
    pub use crate::audit::fix::{
        ONLY_PINS, audit_result, fix_lines, fixes_markdown, only_pins, warning_lines,
    };
    pub use crate::audit::html::pages_html;
    pub use crate::audit::in_toto::pages_in_toto;
    pub use crate::audit::json::{audit_record, pages_json, records_agree};
    pub use crate::audit::junit::pages_junit;
    pub use crate::audit::markdown::{page_brief, page_markdown};
    pub use crate::audit::report::{AuditPage, AuditReport, claim_override, claim_reason};
    pub use crate::audit::sarif::pages_sarif;
    pub use crate::audit::summary::{page_comment, pages_github_summary};
    pub use crate::ci::job::{CiJob, CiResult, CiStatus};
    pub use crate::ci::part::{CiPart, FailedTest};
    pub use crate::ci::services::{ci_github, ci_junit, ci_sarif};
    pub use crate::ci::summary::{ci_html, ci_markdown, ci_text};
    pub use crate::explain::hang::{hang_json, hang_text};
    pub use crate::explain::proof::{proof_json, proof_markdown, proof_text, provable_text};
    pub use crate::explain::why::{why_second_pass_text, why_text_with};
    pub use crate::explore::github::explore_github;
    pub use crate::explore::json::explore_json;
    pub use crate::explore::junit::explore_junit;
    pub use crate::explore::markdown::explore_markdown;
    pub use crate::explore::report::{
        ExploreReport, ExploredTest, SuiteStatus, TestStatus, UnreachedFunction,
    };
    pub use crate::explore::text::{
        ExploreStyle, explore_end, explore_line, explore_start, explore_text,
    };
    pub use crate::findings::coverage_text::worth_of_silence;
    pub use crate::findings::github::{github, model_github};
    pub use crate::findings::gitlab::gitlab;
    pub use crate::findings::human::{finding_text, human};
    pub use crate::findings::json::json_with_witnesses;
    pub use crate::findings::junit::junit;
    pub use crate::findings::markdown::markdown_with_witnesses;
    pub use crate::findings::overview::{first_screen, overview_with_witnesses, short};
    pub use crate::findings::review::{review_markdown, review_verdict};
    pub use crate::findings::rustc_json::rustc_json;
    pub use crate::findings::sarif::sarif;
    pub use crate::findings::steps_table::steps_table_with_witnesses;
    pub use crate::model::json::model_json;
    pub use crate::model::junit::model_junit;
    pub use crate::model::markdown::model_markdown;
    pub use crate::model::result::model_result;
    pub use crate::model::text::{model_steps_text, model_text};
    pub use crate::page::html;
    pub use crate::page::story::{explore_html, model_html, proof_html};
    pub use crate::text::next_command::NextCommand;
    pub use crate::text::plural::counted;
    pub use crate::text::visible::{visible_line, without_commands};
}

/// The metadata of the run, shown in a document's header.
#[derive(Clone, Copy, Debug)]
pub struct Heading<'a> {
    /// Name of the analysed workspace.
    pub workspace: &'a str,
    /// Version of the tool.
    pub version: &'a str,
}
