//! Checks that JSON output has the expected keys and types. Additional keys are allowed.

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Deserializer, Map, Value};

/// Checks that `text` is a non-empty sequence of JSON values that all have the given shape.
pub fn check_all(text: &str, shape: &Value, named: &Map<String, Value>) -> Result<()> {
    ensure!(!text.trim().is_empty(), "expected JSON, found no output");
    let mut values = Deserializer::from_str(text).into_iter();
    values.try_for_each(|value| check(&value?, shape, named))
}

fn check(value: &Value, shape: &Value, named: &Map<String, Value>) -> Result<()> {
    match shape {
        Value::String(name) => match named.get(name) {
            Some(shape) => check(value, shape, named),
            None => check_type(value, name),
        },
        Value::Object(shapes) => shapes.iter().try_for_each(|(key, shape)| {
            let field = value.get(key).with_context(|| format!("key {key:?} is missing"))?;
            check(field, shape, named).with_context(|| format!("in key {key:?}"))
        }),
        Value::Array(shapes) => {
            let items = value.as_array().filter(|items| !items.is_empty());
            let items = items.with_context(|| format!("{value} is not a non-empty array"))?;
            match shapes.as_slice() {
                [shape] => items.iter().try_for_each(|item| check(item, shape, named)),
                _ => {
                    ensure!(items.len() >= shapes.len(), "{value} has too few items");
                    items.iter().zip(shapes).try_for_each(|(item, shape)| check(item, shape, named))
                }
            }
        }
        _ => bail!("invalid shape {shape}"),
    }
}

fn check_type(value: &Value, name: &str) -> Result<()> {
    let matches = match name {
        "string" => value.is_string(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "boolean" => value.is_boolean(),
        "null" => value.is_null(),
        _ => bail!("unknown type {name:?}"),
    };
    ensure!(matches, "{value} is not of type {name}");
    Ok(())
}
