//! Names the points of a scenario after the user has overridden its settings.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::{Cell, Setting, cell::number_in_label, change::key_of, names::list_faults};

/// A point with the user's overrides applied.
pub(super) struct OverriddenPoint {
    pub(super) cell: Cell,
    /// The fields of its setting, before the fault times were adjusted.
    pub(super) fields: BTreeMap<String, Value>,
    /// The overrides that produced this point, with one value each.
    pub(super) combination: Vec<String>,
}

/// Returns the fields whose values aren't the same in all the settings.
pub(super) fn differing_fields(settings: &[BTreeMap<String, Value>]) -> Vec<String> {
    let Some(first) = settings.first() else { return Vec::new() };
    let differs = |field: &&String| settings.iter().any(|other| other.get(*field) != first.get(*field));
    first.keys().filter(differs).cloned().collect()
}

/// Names each point after the settings that the user varies, followed by those that the scenario still varies. The
/// first of these becomes the horizontal axis, and each combination of the others becomes a curve.
///
/// `varied_keys` holds a prefix such as `batch=` for each override with several values. `names_are_stale` is true if
/// the overrides contradict the scenario's own names for its points. Otherwise those names become part of the new ones.
pub(super) fn name_by_settings(points: &[OverriddenPoint], varied_keys: &[String], names_are_stale: bool) -> Vec<Cell> {
    let has_axis = points.iter().any(|point| point.cell.x.to_bits() != points[0].cell.x.to_bits());

    let mut cells: Vec<Cell> = Vec::new();
    for (index, OverriddenPoint { cell, fields, combination }) in points.iter().enumerate() {
        let is_duplicate = |other: &OverriddenPoint| {
            let has_same_fields = other.cell.contender.name == cell.contender.name && other.fields == *fields;
            other.cell.is_equivalent_to(cell) || has_same_fields && other.combination == *combination
        };
        if points[..index].iter().any(is_duplicate) {
            continue;
        }

        let user_names =
            combination.iter().filter(|change| varied_keys.iter().any(|key| change.starts_with(key))).cloned();
        let (axis_names, curve_names) = if names_are_stale {
            names_from_fields(&points[index], points)
        } else {
            let position = if has_axis { cell.label_or_position() } else { cell.label.clone() };
            ([cell.panel.clone(), position].into_iter().filter(|name| !name.is_empty()).collect(), Vec::new())
        };

        // A label that all protocols share can't name a role that only some of them have.
        let shared_changes = combination.iter().filter(|change| !["leader", "workload.ask"].contains(&key_of(change)));
        let mut names = user_names.chain(axis_names);
        let label = names.next().unwrap_or_else(|| shared_changes.cloned().collect::<Vec<_>>().join(" "));
        let series_suffix: String = names.chain(curve_names).map(|name| format!(", {name}")).collect();
        cells.push(Cell {
            panel: String::new(),
            series: format!("{}{series_suffix}", if names_are_stale { cell.contender.title } else { &cell.series }),
            label,
            ..cell.clone()
        });
    }

    // Numbers and other values can't share an axis. If any label isn't a number, the positions are 0, 1, 2 and so on.
    let is_numeric_axis = cells.iter().all(|cell| number_in_label(&cell.label).is_some());
    let mut labels = Vec::new();
    for cell in &mut cells {
        let index = find_or_push(&mut labels, cell.label.clone()) as f64;
        cell.x = number_in_label(&cell.label).filter(|_| is_numeric_axis).map_or(index, |(number, _)| number);
    }
    cells
}

/// Returns a name such as `batch=16` for each field of `point` that the scenario varies, unless its protocol ignores
/// it. The first list has those that vary along the point's curve, and the second has the others.
fn names_from_fields(point: &OverriddenPoint, points: &[OverriddenPoint]) -> (Vec<String>, Vec<String>) {
    let varied_among = |is_selected: &dyn Fn(&Cell) -> bool| {
        let siblings = points.iter().filter(|other| other.combination == point.combination && is_selected(&other.cell));
        differing_fields(&siblings.map(|other| other.fields.clone()).collect::<Vec<_>>())
    };
    let axis_fields = varied_among(&|other| other.series == point.cell.series);
    let distinguishing_fields = varied_among(&|other| other.contender.name == point.cell.contender.name);

    let mut curve_fields = varied_among(&|_| true);
    curve_fields.retain(|field| {
        // A single proposer is worth naming only for its place. A remark says which rows have one.
        let Setting { workload, network, .. } = &point.cell.setting;
        let is_placeless_proposer = field == "workload.ask" && (workload.ask.is_none() || network.regions.len() == 1);
        let has_effect = !point.cell.ignores(field) && !is_placeless_proposer;
        !axis_fields.contains(field) && (has_effect || distinguishing_fields.contains(field))
    });

    let to_name = |field: &String| match field.as_str() {
        "faults" => list_faults(point.cell.setting.faults.iter().cloned()),
        _ => format!("{field}={}", format_value(&point.fields[field])),
    };
    (axis_fields.iter().map(to_name).collect(), curve_fields.iter().map(to_name).collect())
}

/// Returns the index of `item` in `items`, appending it first if it is missing.
fn find_or_push<T: PartialEq>(items: &mut Vec<T>, item: T) -> usize {
    items.iter().position(|existing| *existing == item).unwrap_or_else(|| {
        items.push(item);
        items.len() - 1
    })
}

/// Formats a value as a user would type it.
fn format_value(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Object(object) if object.len() == 1 => {
            object.iter().map(|(name, value)| format!("{name}:{}", format_value(value))).collect()
        }
        Value::Number(number) => number.as_f64().map_or_else(|| number.to_string(), |number| number.to_string()),
        _ => value.to_string(),
    }
}
