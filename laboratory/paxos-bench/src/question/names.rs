//! The names of points whose settings a user has changed.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::{Cell, cell::number};

/// A point with the changes of the user.
pub(super) struct Changed {
    pub(super) cell: Cell,
    /// Its setting, before the times of the faults were fitted.
    pub(super) fields: BTreeMap<String, Value>,
    /// One value of each change.
    pub(super) combination: Vec<String>,
}

/// The fields that are not the same in all settings.
pub(super) fn differing(all: &[BTreeMap<String, Value>]) -> Vec<String> {
    let Some(first) = all.first() else { return Vec::new() };
    let differs = |field: &&String| all.iter().any(|other| other.get(*field) != first.get(*field));
    first.keys().filter(differs).cloned().collect()
}

/// Names each point by what the user varies, and by what the scenario still varies. The first of these is the
/// horizontal axis, and each combination of the others is a curve.
///
/// `is_wrong` says whether the names that the scenario gave to its points are wrong. If they are right, they are a part
/// of the new names.
pub(super) fn named_by_settings(points: &[Changed], varied: &[String], is_wrong: bool) -> Vec<Cell> {
    let of_scenario = |combination: &[String]| {
        let same = points.iter().filter(|other| other.combination == combination);
        differing(&same.map(|point| point.fields.clone()).collect::<Vec<_>>())
    };
    let has_places = points.iter().any(|point| point.cell.x.to_bits() != points[0].cell.x.to_bits());
    let (mut cells, mut curves): (Vec<Cell>, Vec<(String, String)>) = (Vec::new(), Vec::new());
    for (nth, Changed { cell, fields: own, combination }) in points.iter().enumerate() {
        let is_same = |other: &Changed| {
            let is_alike = other.cell.contender.name == cell.contender.name && other.fields == *own;
            other.cell.is_same(cell) || is_alike && other.combination == *combination
        };
        if points[..nth].iter().any(is_same) {
            continue;
        }
        let typed = combination.iter().filter(|change| varied.iter().any(|key| change.starts_with(key))).cloned();
        let left: Vec<String> = if is_wrong {
            let name = |field: String| format!("{field}={}", shown(&own[&field]));
            // What changes along a curve stays on the horizontal axis.
            let curve = points.iter().filter(|it| it.combination == *combination && it.cell.series == cell.series);
            let along = differing(&curve.map(|it| it.fields.clone()).collect::<Vec<_>>());
            let mut all = of_scenario(combination);
            all.sort_by_key(|field| !along.contains(field));
            all.into_iter().map(name).collect()
        } else {
            let place = if has_places { cell.place() } else { cell.label.clone() };
            [cell.panel.clone(), place].into_iter().filter(|name| !name.is_empty()).collect()
        };
        let mut names = typed.chain(left);
        let label = names.next().unwrap_or_else(|| combination.join(" "));
        let rest: String = names.map(|name| format!(", {name}")).collect();
        let hue = position(&mut curves, (cell.series.clone(), rest.clone()));
        cells.push(Cell {
            panel: String::new(),
            series: format!("{}{rest}", if is_wrong { cell.contender.title } else { &cell.series }),
            hue: if rest.is_empty() { cell.hue } else { hue as u8 },
            label,
            ..cell.clone()
        });
    }
    // Numbers and other values do not fit on one axis. So if any name has no number, the positions are 0, 1, 2 and so
    // on.
    let are_numbers = cells.iter().all(|cell| number(&cell.label).is_some());
    let mut places = Vec::new();
    for cell in &mut cells {
        let place = position(&mut places, cell.label.clone()) as f64;
        cell.x = number(&cell.label).filter(|_| are_numbers).map_or(place, |(number, _)| number);
    }
    cells
}

/// The position of `wanted`, which is added if it is missing.
fn position<T: PartialEq>(all: &mut Vec<T>, wanted: T) -> usize {
    all.iter().position(|one| *one == wanted).unwrap_or_else(|| {
        all.push(wanted);
        all.len() - 1
    })
}

/// A value as a user would type it.
fn shown(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Object(named) if named.len() == 1 => {
            named.iter().map(|(name, value)| format!("{name}:{}", shown(value))).collect()
        }
        Value::Number(number) => number.as_f64().map_or_else(|| number.to_string(), |number| number.to_string()),
        _ => value.to_string(),
    }
}
