//! Follows the pages of the reference whose examples build nothing, and checks the README's quotes.

use super::harness::{Scratch, root};
use super::support::reader::Reader;
use super::support::recipe::{read, value};

#[test]
fn a_lock_order_is_shown_and_proposed() {
    Reader::follow("docs/lock-order.md");
}

#[test]
fn a_written_audit_passes_and_its_record_goes_stale() {
    Reader::follow("docs/audits.md");
}

#[test]
fn the_readme_quotes_the_example_report() {
    let readme = read("README.md");
    let lines = readme.lines().filter_map(|line| line.strip_prefix('>'));
    let quote = Vec::from_iter(lines.map(str::trim_start)).join("\n");
    assert!(!quote.is_empty());
    assert!(read("examples/audit-report.md").contains(&quote), "{quote}");
}

#[test]
fn the_readme_names_models_that_exist() {
    let (readme, manifest) = (read("README.md"), root().join("Cargo.toml"));
    let manifest = format!("--manifest-path={}", manifest.display());
    let list = Scratch::new("readme").run(&["model", "list", "-p", "interlock-models", &manifest]);
    for name in value(&readme, "model run -p interlock-models --verbose").split(' ') {
        list.assert_exit(0, &format!("\n{name} "));
    }
}
