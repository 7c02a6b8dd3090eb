//! The changes of a user to a scenario: other settings, each with one or more values.
//!
//! A scenario names its points by what it changes itself, such as "3 nodes". If a user changes the same setting, these
//! names are wrong. Then the points are named by their settings instead. If several points are equal, only one of them
//! is kept.

mod names;

use std::collections::BTreeMap;

use serde_json::Value;

use self::names::{Changed, differing, named_by_settings};
use crate::{Cell, Effort, Flaw, Scenario, Setting, change::key_of, leader::BEST_LEADER, window::ExplicitSettings};

/// The changes of a user to a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Question {
    /// For each changed setting, its key and its values.
    changes: Vec<(String, Vec<String>)>,
    /// The name and the lines of a file with faults.
    faults: Option<(String, String)>,
}

impl Question {
    /// Reads changes such as `batch=16` or, with several values, `pipeline=1,4,16`. `faults` is the name and the text
    /// of a file whose faults replace those of the scenario: see [`Setting::failing`].
    ///
    /// # Errors
    ///
    /// When a change has no value, or when two changes have the same key.
    pub fn new(changes: &[String], faults: Option<(String, String)>) -> Result<Self, String> {
        let changes = changes.iter().map(|change| {
            let (key, values) = change.split_once('=').unwrap_or((change, ""));
            let values = listed(values);
            if values.is_empty() {
                return Err(format!("invalid setting {change:?}: expected KEY=VALUE or KEY=VALUE,VALUE"));
            }
            Ok((key.trim().to_owned(), values))
        });
        let changes: Vec<(String, Vec<String>)> = changes.collect::<Result<_, _>>()?;
        for (place, (key, values)) in changes.iter().enumerate() {
            // `slow-disk` and `slow-node` add a fault, so a user can repeat them for several nodes.
            let mut same = changes[..place].iter().filter(|(other, _)| other == key && !key.starts_with("slow-"));
            if let Some((_, earlier)) = same.find(|(_, earlier)| !Flaw::are_apart(key, earlier, values)) {
                let all = [earlier.as_slice(), values].concat().join(",");
                return Err(format!("{key} is set twice\nhelp: to measure several values, write --set {key}={all}"));
            }
        }
        Ok(Self { changes, faults })
    }

    /// Applies the changes to the points of a scenario.
    ///
    /// # Errors
    ///
    /// When a change is not possible. The error is for the user.
    pub fn points(&self, scenario: &Scenario, cells: Vec<Cell>) -> Result<Vec<Cell>, String> {
        if *self == Self::default() {
            return Ok(cells);
        }
        let all = scenario.cells(Effort::Full);
        let differ = differing(&all.iter().map(|cell| fields(&cell.setting)).collect::<Vec<_>>());
        let (mut points, mut is_wrong) = (Vec::new(), false);
        for combination in self.combinations() {
            for cell in &cells {
                let mut unfitted = self.change(&cell.setting, &combination, &differ)?;
                // The best place depends on the quorums of the protocol.
                if combination.iter().any(|change| change.eq_ignore_ascii_case(&format!("leader={BEST_LEADER}"))) {
                    unfitted.leader = unfitted.best_leader(cell.contender);
                }
                let (fields, cell) = (fields(&unfitted), Cell { setting: self.fit(unfitted, cell), ..cell.clone() });
                points.push(Changed { cell, fields, combination: combination.clone() });
            }
            for Cell { setting, .. } in &all {
                is_wrong |= contradicts(setting, &self.change(setting, &combination, &differ)?, &differ);
            }
        }
        let has_several = |(key, values): &(String, Vec<String>)| (1 < values.len()).then(|| format!("{key}="));
        let varied: Vec<String> = self.changes.iter().filter_map(has_several).collect();
        if varied.is_empty() && !is_wrong {
            return Ok(points.into_iter().map(|point| point.cell).collect());
        }
        let faults = self.faults.iter().map(|(file, _)| format!("faults={file}"));
        points.iter_mut().for_each(|point| point.combination.extend(faults.clone()));
        Ok(named_by_settings(&points, &varied, is_wrong))
    }

    /// Adapts the faults, the clients and the times of a point of the scenario to its changed setting.
    fn fit(&self, mut changed: Setting, Cell { setting: usual, contender, .. }: &Cell) -> Setting {
        let given = ExplicitSettings { protocol: Some(contender.protocol), ..self.given() };
        // The faults of a scenario are about its leader, or about followers. They come last.
        let of_scenario = changed.faults.iter_mut().rev().take(if given.faults { 0 } else { usual.faults.len() });
        of_scenario.for_each(|(_, fault)| fault.exchange(usual.leader, changed.leader));
        let links =
            changed.links.iter_mut().filter(|flaw| contender.protocol.has_leader() && usual.links.contains(flaw));
        links.for_each(|flaw| flaw.exchange(usual.leader, changed.leader));
        let is_number = |(key, values): &(String, Vec<String>)| key == "clients" && !values[0].starts_with('[');
        if !self.changes.iter().any(is_number) && !self.has("workload.clients") {
            changed.workload.clients = changed.workload.clients.max(changed.required_clients());
        }
        changed.with_scaled_window(usual, given)
    }

    fn has(&self, wanted: &str) -> bool {
        self.changes.iter().any(|(key, _)| key == wanted)
    }

    fn given(&self) -> ExplicitSettings {
        let has = |key| self.has(key);
        let faults = has("faults") || self.faults.is_some();
        ExplicitSettings { warm_up: has("warm_up"), length: has("length"), faults, protocol: None }
    }

    /// Every combination of values, as changes such as `batch=16`. The first key changes most slowly.
    fn combinations(&self) -> Vec<Vec<String>> {
        self.changes.iter().fold(vec![Vec::new()], |all, (key, values)| {
            let with = |before: &Vec<String>, value| [&before[..], &[format!("{key}={value}")]].concat();
            all.iter().flat_map(|before| values.iter().map(move |value| with(before, value))).collect()
        })
    }

    /// Applies one value of each change. The order is important, because a change must not undo another one. A network
    /// places the nodes and the clients in its regions, the timeouts follow from the network and the disks, and a file
    /// with faults replaces all earlier faults. `differ` has the fields that differ between the points of the scenario.
    fn change(&self, usual: &Setting, combination: &[String], differ: &[String]) -> Result<Setting, String> {
        let apply = |setting: Setting, is_next: &dyn Fn(&str) -> bool| {
            let mut changes = combination.iter().filter(|change| is_next(key_of(change)));
            changes.try_fold(setting, |setting, change| setting.with_unvalidated(change))
        };
        let is_late = |key: &str| key.starts_with("timing") || key.starts_with("slow-");
        let mut changed = apply(usual.clone(), &|key| key == "nodes")?;
        // A user who chooses the keys must get them, and not a part of them for each client.
        changed.workload.private &= !(self.has("workload.keys")
            || self.has("workload.zipf") && 1 < usual.workload.keys
            || self.has("workload.local") && (1 < usual.clients.len() || self.has("network")));
        changed = apply(changed, &|key| key == "network")?;
        changed = apply(changed, &|key| key.starts_with("network."))?;
        let listed = combination.iter().filter(|it| key_of(it) == "network").find_map(|it| it.rsplit_once(':'));
        let repeats = listed.is_some_and(|(_, places)| changed.network.regions.len() < places.split('+').count());
        let named = Some(changed.nodes.clone()).filter(|nodes| repeats || *nodes != changed.spread().nodes);
        changed = apply(changed, &|key| key == "nodes")?;
        // A number of nodes must not undo the places of a network such as `rtt.csv:Oslo+Rome+Rome`.
        let is_number = |change: &&String| key_of(change) == "nodes" && !change.contains('[');
        if let Some((nodes, number)) = named.zip(combination.iter().find(is_number)) {
            if nodes.len() != changed.nodes.len() {
                return Err(format!(
                    "{number}: the network setting already lists the locations of {} nodes\n\
                     help: remove the `nodes` setting",
                    nodes.len()
                ));
            }
            changed.nodes = nodes;
        }
        changed = apply(changed, &|key| key != "nodes" && !key.starts_with("network") && !is_late(key))?;
        if !differ.iter().any(|field| field == "timing.election") {
            changed.timing = changed.scaled_timing(usual);
        }
        if usual.client_timeout_for_bandwidth() < changed.client_timeout_for_bandwidth() {
            changed.timing.patience = changed.timing.patience.max(changed.client_timeout_for_bandwidth());
        }
        changed = apply(changed, &|key| key.starts_with("timing"))?;
        if !self.has("timing.heartbeat") && !self.has("timing") {
            changed.timing.heartbeat =
                changed.timing.heartbeat.min(usual.timing.heartbeat.max(changed.timing.election.0 / 5));
        }
        let check = |setting: Setting| setting.validated().map_err(|why| format!("{}: {why}", combination.join(" ")));
        if let Some((file, lines)) = &self.faults {
            changed = check(Setting { faults: Vec::new(), ..changed })?;
            let length = changed.clone().with_scaled_window(usual, self.given()).length;
            let failing = Setting { length, ..changed.clone() }.failing(lines);
            changed.faults = failing.map_err(|problem| format!("{file}: {problem}"))?.faults;
            // Without this error, a run without faults would look like a cluster that survives them.
            if changed.faults.is_empty() {
                return Err(format!("{file} contains no faults: expected lines such as `500ms crash-leader`"));
            }
        }
        check(apply(changed, &|key| key.starts_with("slow-"))?)
    }
}

/// Whether the user changes one of the fields that `differ` between the points of the scenario.
fn contradicts(usual: &Setting, changed: &Setting, differ: &[String]) -> bool {
    let mut changes = differing(&[fields(usual), fields(changed)]);
    if changes.iter().any(|field| field == "network") {
        changes.extend(["nodes", "clients", "leader"].map(String::from)); // they depend on the network
    }
    changes.iter().any(|field| differ.contains(field))
}

/// The values of a list. A comma within brackets or quotes belongs to a value.
fn listed(text: &str) -> Vec<String> {
    let (mut values, mut depth, mut is_quoted) = (vec![String::new()], 0_u32, false);
    for letter in text.chars() {
        match letter {
            '"' => is_quoted = !is_quoted,
            '[' | '{' if !is_quoted => depth += 1,
            ']' | '}' if !is_quoted => depth = depth.saturating_sub(1),
            _ => {}
        }
        match values.last_mut() {
            Some(value) if letter != ',' || 0 < depth || is_quoted => value.push(letter),
            _ => values.push(String::new()),
        }
    }
    values.iter().map(|value| value.trim().to_owned()).filter(|value| !value.is_empty()).collect()
}

/// The fields of a setting by their path. The warm-up and the length are left out, because they only say how long the
/// measurement takes.
fn fields(setting: &Setting) -> BTreeMap<String, Value> {
    let whole = serde_json::to_value(setting).unwrap_or_default();
    let mut fields = BTreeMap::from([("links".to_owned(), Value::Array(Vec::new()))]);
    for (name, value) in whole.as_object().into_iter().flatten() {
        match value.as_object().filter(|_| ["costs", "timing", "workload"].contains(&name.as_str())) {
            Some(inner) => fields.extend(inner.iter().map(|(part, value)| (format!("{name}.{part}"), value.clone()))),
            None if ["warm_up", "length"].contains(&name.as_str()) => {}
            None => _ = fields.insert(name.clone(), value.clone()),
        }
    }
    fields
}
