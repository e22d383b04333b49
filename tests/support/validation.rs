//! Validates JSON output against the schemas in `docs/schema`.

use serde_json::{Value, json};

use super::harness::root;

pub(crate) fn documents(text: &str) -> Vec<Value> {
    serde_json::Deserializer::from_str(text)
        .into_iter()
        .map(Result::unwrap)
        .collect()
}

pub(crate) fn schema(file: &str) -> Value {
    serde_json::from_slice(&std::fs::read(root().join("docs/schema").join(file)).unwrap()).unwrap()
}

/// Returns a strict form of the schema that rejects undeclared fields and enum values.
pub(crate) fn closed(file: &str) -> Value {
    let mut schema = schema(file);
    close(&mut schema);
    // A definition may extend another, so it is made strict where it is used.
    schema["$defs"]
        .as_object_mut()
        .unwrap()
        .values_mut()
        .for_each(close_fields);
    schema
}

fn close(schema: &mut Value) {
    schema["unevaluatedProperties"] = json!(false);
    if let Some(words) = schema.get("examples").cloned() {
        schema["enum"] = words;
    }
    schema.get_mut("items").into_iter().for_each(close);
    close_fields(schema);
}

fn close_fields(schema: &mut Value) {
    if let Some(Value::Object(fields)) = schema.get_mut("properties") {
        fields.values_mut().for_each(close);
    }
}

pub(crate) fn validate(schema: Value, text: &str) -> Result<(), String> {
    let (mut compiler, mut schemas) = (boon::Compiler::new(), boon::Schemas::new());
    compiler
        .add_resource("file:///schema.json", schema)
        .unwrap();
    let schema_idx = compiler
        .compile("file:///schema.json", &mut schemas)
        .unwrap();
    assert!(!text.trim().is_empty(), "no document");
    documents(text).iter().try_for_each(|value| {
        schemas
            .validate(value, schema_idx)
            .map_err(|error| format!("{error:#}"))
    })
}
