//! Checks that the book's reference page for benchmark settings, `settings.md`, matches the program's own tables of
//! settings, protocols and faults. The page is generated from the template `reference.md`. Set `UPDATE_GOLDEN=1` to
//! regenerate it.

use std::{collections::BTreeSet, env, fs, time::Duration};

use paxos_bench::{Contender, FAULTS, PATHS, SHORT_NAMES, Unit, contenders, unlisted};
use serde_json::Value;

use crate::apply_input;

/// Returns the `custom` scenario's setting with these changes, as JSON. The `links` field is omitted if it is empty.
fn setting_as_json(changes: &str) -> Value {
    let (cell, _) = apply_input("multi", changes, None).unwrap();
    serde_json::to_value(cell.setting).unwrap()
}

#[test]
fn every_setting_is_documented() {
    let mut serialised_paths = BTreeSet::new();
    // `loss=1` makes the `links` field appear.
    for (name, value) in setting_as_json("loss=1").as_object().unwrap() {
        match value.as_object() {
            Some(fields) => serialised_paths.extend(fields.keys().map(|field| format!("{name}.{field}"))),
            None => _ = serialised_paths.insert(name.clone()),
        }
    }

    let documented_paths: BTreeSet<_> = PATHS.iter().map(|(path, ..)| (*path).to_owned()).collect();
    assert_eq!(serialised_paths, documented_paths);
}

/// Fills in the template's placeholders with the program's tables.
fn render_page() -> String {
    let shorthand_rows =
        SHORT_NAMES.iter().map(|(name, example, description)| format!("| `{name}={example}` | {description} |"));

    let defaults = setting_as_json("");
    let setting_rows = PATHS.iter().map(|(path, unit, description)| {
        let value = defaults.pointer(&format!("/{}", path.replace('.', "/")));
        let default_text = value.map_or("[]".into(), |value| format_value(value, *unit));
        format!("| `{path}` | `{default_text}` | {description} |")
    });

    let protocol_rows = contenders().iter().chain(unlisted()).map(|contender| {
        let Contender { name, about: description, cluster: cluster_options, .. } = contender;
        let title = contender.display_title();
        let is_thrifty = cluster_options.is_some_and(|options| options.contains(&"--thrifty"));
        let thrifty = if is_thrifty { "yes" } else { "no" };
        format!("| `{name}` | {title} | {thrifty} | {description} |")
    });

    let fault_rows =
        FAULTS.iter().map(|(syntax, example, description)| format!("| `{syntax}` | `{example}` | {description} |"));

    let tables: [(_, Vec<_>); 4] = [
        ("{short}", shorthand_rows.collect()),
        ("{paths}", setting_rows.collect()),
        ("{protocols}", protocol_rows.collect()),
        ("{faults}", fault_rows.collect()),
    ];
    let mut page = include_str!("reference.md").to_owned();
    for (placeholder, rows) in tables {
        page = page.replace(placeholder, &rows.join("\n"));
    }
    page
}

#[test]
fn reference_page_matches_the_program() {
    let page = render_page();

    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/src/settings.md");
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(file, &page).unwrap();
    }

    let page_in_book = fs::read_to_string(file).unwrap();
    assert!(
        page_in_book.lines().eq(page.lines()),
        "settings.md in the book is different: UPDATE_GOLDEN=1 writes it again"
    );
}

/// Formats a value as a user would type it.
fn format_value(value: &Value, unit: Unit) -> String {
    match (value, unit) {
        (_, Unit::Time) => match value.as_u64().unwrap() {
            0 => "0".into(),
            time => format!("{:?}", Duration::from_nanos(time)).replace('µ', "u"),
        },
        (_, Unit::Range) => format!("{}..{}", format_value(&value[0], Unit::Time), format_value(&value[1], Unit::Time)),
        (Value::String(name), _) => name.clone(),
        _ => value.as_f64().map_or_else(|| value.to_string(), |number| number.to_string()),
    }
}
