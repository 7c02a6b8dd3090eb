//! Lets cargo-semver-checks compare the items that a library re-exports from an internal crate.
//!
//! The tool reads rustdoc's JSON for one crate at a time, so it would report such an item as missing. This module
//! copies the internal crate's items into the library's JSON. The tool can then follow each `pub use` and compare
//! variants, fields, methods and traits as if the item had never moved. It ignores the items that the library doesn't
//! re-export.

use std::collections::BTreeMap;

use serde_json::Value;

/// Copies all the items of `internal` into `library`. Both are rustdoc's JSON for a crate.
pub(super) fn copy_items(internal: &Value, library: &mut Value) {
    // IDs are local to one crate's JSON, so the copied items must be renumbered. An item whose path appears in both
    // crates takes the ID that the library already uses.
    let kind_and_path = |summary: &Value| format!("{} {}", summary["kind"], summary["path"]);
    let library_ids: BTreeMap<_, _> =
        entries(&library["paths"]).map(|(id, summary)| (kind_and_path(summary), id)).collect();
    let shared_ids: BTreeMap<_, _> = entries(&internal["paths"])
        .filter_map(|(id, summary)| Some((id, *library_ids.get(&kind_and_path(summary))?)))
        .collect();
    let map_id = |id| shared_ids.get(&id).copied().unwrap_or(id + ID_OFFSET);

    for table in ["index", "paths"] {
        for (id, item) in entries(&internal[table]) {
            let mut item = item.clone();
            renumber(&mut item, "", &map_id);
            library[table][map_id(id).to_string()] = item;
        }
    }
}

/// Iterates over the IDs and entries of a table in rustdoc's JSON.
fn entries(table: &Value) -> impl Iterator<Item = (u64, &Value)> {
    let table = table.as_object().expect("rustdoc's JSON should contain this table");
    table.iter().map(|(id, entry)| (id.parse().expect("a rustdoc ID should be a number"), entry))
}

/// Recursively replaces every ID in `value`. `field` is the name of the JSON field that contains `value`.
fn renumber(value: &mut Value, field: &str, map_id: &dyn Fn(u64) -> u64) {
    match value {
        Value::Object(members) => {
            for (key, member) in members {
                renumber(member, key, map_id);
            }
        }
        Value::Array(elements) => {
            for element in elements {
                renumber(element, field, map_id);
            }
        }
        Value::Number(id) if ID_FIELDS.contains(&field) => {
            *id = map_id(id.as_u64().expect("a rustdoc ID should fit in a u64")).into();
        }
        _ => {}
    }
}

/// The JSON fields that contain IDs. Documentation links are left out, because the tool doesn't compare them.
const ID_FIELDS: [&str; 8] = ["id", "parent", "items", "fields", "tuple", "variants", "impls", "implementations"];
/// Added to a copied ID to avoid collisions. rustdoc numbers its IDs from zero, and no crate has this many items.
const ID_OFFSET: u64 = 1 << 30;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_re_export_resolves_to_the_moved_item_and_its_variants() {
        let path = json!({ "kind": "enum", "path": ["internal", "Colour"] });
        let re_export = json!({ "id": 1, "use": { "id": 7 } });
        let mut library = json!({ "index": { "1": re_export }, "paths": { "7": path } });
        let internal_index = json!({ "0": { "id": 0, "variants": [1] }, "1": { "id": 1, "name": "Red" } });

        copy_items(&json!({ "index": internal_index, "paths": { "0": path } }), &mut library);

        let merged_index = &library["index"];
        assert_eq!(merged_index["1"], re_export);
        assert_eq!(merged_index[merged_index["7"]["variants"][0].to_string()]["name"], "Red");
    }
}
