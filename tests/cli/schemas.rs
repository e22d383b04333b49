//! Tests that the JSON output matches the schemas in `docs/schema`, and that a schema changes only
//! together with its number.

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::harness::{Scratch, check_fixture, interlock_in, root};
use super::validation::{closed, schema, validate};

/// The file name, revision and digest of each published schema. Existing rows never change.
const PUBLISHED: &[(&str, u64, &str)] = &[
    ("audit-1.json", 1, "5c32aaa2f926414b943627f2c932ed69"),
    ("audit-1.json", 2, "a95be68f17aff4fa4e1a302eed0d8dfd"),
    ("audit-1.json", 3, "036f2e84f1f6587a9fb2b5a5e55ab667"),
    ("audit-1.json", 4, "c106401a8e73097450beb00505b00324"),
    ("audit-diff-1.json", 1, "3ff55f50918a3cf98f4439ca40646487"),
    ("check-1.json", 1, "ba24cf799717d2854b07e906e890b24c"),
    ("check-1.json", 2, "84d2b4f85f701944b568de529a759832"),
    ("explore-1.json", 1, "74731eb98d54ca59587ed5ba5dacab7f"),
    ("explore-1.json", 2, "85f62fcd9e3af5c5b1ae11ae0e6baa81"),
    ("explore-1.json", 3, "c2461a855a7c55b625454f451ac8f58e"),
    ("explore-1.json", 4, "4c37a7ed4fe8cbe6389d834dbf381c02"),
    ("explore-1.json", 5, "e3b5e3bb2a683ce8be46023b4ff1d7ab"),
    ("explore-1.json", 6, "532b1ea68e8b016f91ad8bb737e0c27b"),
    ("explore-1.json", 7, "bd5437942b9a375b741a301de6c31739"),
    ("explore-1.json", 8, "ad004aaef8a8dc8637da40305f09d2b8"),
    ("explore-1.json", 9, "a83a540103f25478fbfaa515e15c948f"),
    ("explore-1.json", 10, "18b6a16941ba9f39a096726e71b82fb1"),
    ("explore-1.json", 11, "301613640176bbe0fbb6b176c43b49c5"),
    ("graph-1.json", 1, "b69e9eae6852df8132b2e6846e6a06ed"),
    ("graph-change-1.json", 1, "f2e56ef1f6dffd41cddd4c48951a8ef1"),
    ("held-at-1.json", 1, "01ff21fb04632173ebc55801f3d58a75"),
    ("hang-1.json", 1, "bd03249d179b72cd5e039cf1629a89a6"),
    ("prove-1.json", 1, "81db71f48ee41a5b6cec746c68787608"),
    ("model-1.json", 1, "8a764f19d5416a636f498605584ec599"),
    ("model-1.json", 2, "5314d2b3d23971ae7a2f5c2b8992ed43"),
    ("model-1.json", 3, "ae0c155bcfed1530bc2713dbe412ad16"),
    ("model-1.json", 4, "887b8a7e4439a85b5f5d75b3ea302f59"),
    ("model-1.json", 5, "d43bddcb83b54b5af748c2422a8bdf30"),
    ("model-1.json", 6, "43c92a53102c04c8ad92d018bea6c1c3"),
];

pub(super) const SOURCE: &str = "
mod absent;
pub struct Bank { a: std::sync::Mutex<u8>, b: std::sync::Mutex<u8> }
fn take_b(bank: &Bank) { let _b = bank.b.lock(); }
pub fn forth(bank: &Bank) { let _a = bank.a.lock(); take_b(bank); }
pub fn back(bank: &Bank) { let _b = bank.b.lock(); let _a = bank.a.lock(); }
pub fn unknown() { other::make().lock(); }
async fn step() {}
pub fn start() { step(); } // interlock: allow(unawaited-future): it does nothing
";

fn expected(file: &str) -> String {
    std::fs::read_to_string(root().join("reports/src/expected").join(file)).unwrap()
}

/// Returns a digest of the schema that ignores formatting and line endings.
fn digest(schema: &Value) -> String {
    let mut sorted = schema.clone();
    sorted.sort_all_objects();
    Sha256::digest(sorted.to_string())
        .iter()
        .take(16)
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

fn is_published(file: &str, schema: &Value) -> bool {
    let row = PUBLISHED
        .iter()
        .find(|(name, revision, _)| *name == file && schema["x-revision"] == *revision);
    row.is_some_and(|(_, _, pinned)| *pinned == digest(schema))
}

#[test]
fn the_command_prints_only_what_the_schemas_declare() {
    let scratch = Scratch::new("schemas");
    let check = scratch
        .package(SOURCE)
        .run(&["check", "--message-format", "json"]);
    validate(closed("check-1.json"), &check.out).unwrap();
    validate(
        closed("check-1.json"),
        &check_fixture("p0-3-buggy", &["--message-format", "json"]).out,
    )
    .unwrap();
    validate(
        closed("graph-1.json"),
        &scratch
            .run(&["graph", "--format", "json"])
            .assert_exit(0, "callee")
            .out,
    )
    .unwrap();

    let shard = "reports/src/expected/models.jsonl";
    for shards in [&[shard][..], &[shard, shard]] {
        let merge = interlock_in(
            root(),
            &[
                &["model", "run", "--message-format", "json", "--merge"],
                shards,
            ]
            .concat(),
        );
        validate(closed("model-1.json"), &merge.out).unwrap();
    }
}

/// For each format: the schema, the expected document, and a required field of a nested object.
const EXPECTED: [(&str, &str, &str); 3] = [
    ("check-1.json", "report.jsonl", "\"column\":"),
    ("graph-1.json", "graph.json", "\"column\":"),
    ("model-1.json", "models.jsonl", "\"bug\":"),
];

#[test]
fn the_expected_documents_hold_only_what_the_schemas_declare() {
    for (file, document, _) in EXPECTED {
        validate(closed(file), &expected(document)).unwrap();
    }
}

#[test]
fn a_missing_field_or_a_wrong_type_is_refused() {
    for (file, document, field) in EXPECTED {
        for wrong in ["\"other\":".to_owned(), format!("{field}[],\"other\":")] {
            assert!(
                validate(schema(file), &expected(document).replace(field, &wrong)).is_err(),
                "{file}: {wrong}"
            );
        }
    }
}

#[test]
fn an_added_field_or_reason_is_refused_by_the_closed_form_alone() {
    let added = |file: &str, text: &str| {
        validate(schema(file), text).unwrap();
        assert!(validate(closed(file), text).is_err(), "{file}: {text}");
    };
    for (file, document, nested) in EXPECTED {
        for field in [nested, "\"workspace\":"] {
            added(
                file,
                &expected(document).replace(field, &format!("\"added\":1,{field}")),
            );
        }
    }
    added("check-1.json", r#"{"reason":"added"}"#);
    added("model-1.json", r#"{"reason":"added"}"#);
}

#[test]
fn a_change_of_a_schema_needs_a_new_number() {
    let entries = std::fs::read_dir(root().join("docs/schema")).unwrap();
    let files = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    for file in files.filter(|file| file.ends_with(".json")) {
        let mut schema = schema(&file);
        assert!(
            is_published(&file, &schema),
            "{file} has changed: raise `x-revision` for additions, else the `schema` number in a new file; \
             then add a row to PUBLISHED (the digest is now {})",
            digest(&schema)
        );
        schema["properties"]["added"] = json!({});
        assert!(!is_published(&file, &schema));
    }
}

#[test]
fn a_failure_is_the_same_for_a_model_and_an_explored_test() {
    let model = schema("model-1.json");
    let explore = schema("explore-1.json");
    for name in ["failure", "step", "made", "holder", "lint"] {
        assert_eq!(model["$defs"][name], explore["$defs"][name], "{name}");
    }
}
