//! Lets cargo-semver-checks compare the items that a library exports from an internal crate.
//!
//! The tool reads rustdoc's JSON description of one crate, so it would report such an item as missing. This file copies
//! the items of the internal crate into the description of the library. The tool then follows each `pub use`, and
//! compares variants, fields, methods and traits as if the item had not moved. It ignores the items that the library
//! does not export.

use std::collections::BTreeMap;

use serde_json::Value;

/// Copies all items of `internal` into `library`. Both are descriptions from rustdoc.
pub(super) fn copy_items(internal: &Value, library: &mut Value) {
    // An ID is valid in only one description. An item that both know by its path keeps the ID that the library uses.
    let name = |summary: &Value| format!("{} {}", summary["kind"], summary["path"]);
    let known: BTreeMap<_, _> = entries(&library["paths"]).map(|(id, summary)| (name(summary), id)).collect();
    let shared: BTreeMap<_, _> =
        entries(&internal["paths"]).filter_map(|(id, summary)| Some((id, *known.get(&name(summary))?))).collect();
    let new_id = |id| shared.get(&id).copied().unwrap_or(id + UNUSED_IDS);
    for table in ["index", "paths"] {
        for (id, item) in entries(&internal[table]) {
            let mut item = item.clone();
            renumber(&mut item, "", &new_id);
            library[table][new_id(id).to_string()] = item;
        }
    }
}

fn entries(table: &Value) -> impl Iterator<Item = (u64, &Value)> {
    let table = table.as_object().expect("rustdoc's JSON should contain this table");
    table.iter().map(|(id, entry)| (id.parse().expect("a rustdoc ID should be a number"), entry))
}

/// Replaces all IDs in `value`, which is the content of `field`.
fn renumber(value: &mut Value, field: &str, new_id: &dyn Fn(u64) -> u64) {
    match value {
        Value::Object(fields) => fields.iter_mut().for_each(|(field, value)| renumber(value, field, new_id)),
        Value::Array(values) => values.iter_mut().for_each(|value| renumber(value, field, new_id)),
        Value::Number(id) if ID_FIELDS.contains(&field) => {
            *id = new_id(id.as_u64().expect("a rustdoc ID should fit in a u64")).into();
        }
        _ => {}
    }
}

/// The fields with IDs, except the links in documentation, which are not compared.
const ID_FIELDS: [&str; 8] = ["id", "parent", "items", "fields", "tuple", "variants", "impls", "implementations"];
/// rustdoc counts its IDs from zero, and no crate has so many items.
const UNUSED_IDS: u64 = 1 << 30;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_export_leads_to_the_moved_item_and_its_variants() {
        let path = json!({ "kind": "enum", "path": ["internal", "Colour"] });
        let export = json!({ "id": 1, "use": { "id": 7 } });
        let mut library = json!({ "index": { "1": export }, "paths": { "7": path } });
        let index = json!({ "0": { "id": 0, "variants": [1] }, "1": { "id": 1, "name": "Red" } });
        copy_items(&json!({ "index": index, "paths": { "0": path } }), &mut library);
        let index = &library["index"];
        assert_eq!(index["1"], export);
        assert_eq!(index[index["7"]["variants"][0].to_string()]["name"], "Red");
    }
}
