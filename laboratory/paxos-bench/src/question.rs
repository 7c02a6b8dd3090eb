//! The changes of a user to a scenario: other settings, each with one or more values.
//!
//! A scenario names its points by what it changes itself, such as "3 nodes". If a user changes the same setting, these
//! names are wrong. Then the points are named by their settings instead. If several points are equal, only one of them
//! is kept.

mod names;

use std::collections::BTreeMap;

use serde_json::Value;

use self::names::{Changed, differing, named_by_settings};
use crate::{Cell, Effort, Flaw, Scenario, Setting, change::key_of, leader::BEST, window::Given};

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
                return Err(format!("invalid change {change:?}: expected KEY=VALUE, or KEY=VALUE,VALUE"));
            }
            Ok((key.trim().to_owned(), values))
        });
        let changes: Vec<(String, Vec<String>)> = changes.collect::<Result<_, _>>()?;
        for (place, (key, values)) in changes.iter().enumerate() {
            // `slow-disk` and `slow-node` add a fault, so a user can repeat them for several nodes.
            let mut same = changes[..place].iter().filter(|(other, _)| other == key && !key.starts_with("slow-"));
            if let Some((_, earlier)) = same.find(|(_, earlier)| !Flaw::are_apart(key, earlier, values)) {
                let all = [earlier.as_slice(), values].concat().join(",");
                return Err(format!("--set changes {key} twice. To measure several values, write {key}={all}"));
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
                if combination.iter().any(|change| change.eq_ignore_ascii_case(&format!("leader={BEST}"))) {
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
        let given = Given { protocol: Some(contender.protocol), ..self.given() };
        // The faults of a scenario are about its leader, or about followers. They come last.
        let of_scenario = changed.faults.iter_mut().rev().take(if given.faults { 0 } else { usual.faults.len() });
        of_scenario.for_each(|(_, fault)| fault.exchange(usual.leader, changed.leader));
        let links =
            changed.links.iter_mut().filter(|flaw| contender.protocol.has_leader() && usual.links.contains(flaw));
        links.for_each(|flaw| flaw.exchange(usual.leader, changed.leader));
        let is_number = |(key, values): &(String, Vec<String>)| key == "clients" && !values[0].starts_with('[');
        if !self.changes.iter().any(is_number) && !self.has("workload.clients") {
            changed.workload.clients = changed.workload.clients.max(changed.enough_clients());
        }
        changed.with_fitting_window(usual, given)
    }

    fn has(&self, wanted: &str) -> bool {
        self.changes.iter().any(|(key, _)| key == wanted)
    }

    fn given(&self) -> Given {
        let has = |key| self.has(key);
        let faults = has("faults") || self.faults.is_some();
        Given { warm_up: has("warm_up"), length: has("length"), faults, protocol: None }
    }

    /// Every combination of values, as changes such as `batch=16`. The first key changes most slowly.
    fn combinations(&self) -> Vec<Vec<String>> {
        self.changes.iter().fold(vec![Vec::new()], |all, (key, values)| {
            let with = |before: &Vec<String>, value| [&before[..], &[format!("{key}={value}")]].concat();
            all.iter().flat_map(|before| values.iter().map(move |value| with(before, value))).collect()
        })
    }

    /// Applies one value of each change. The order is important, because a change must not undo another one. A network places
    /// the nodes and the clients in its regions, the timeouts follow from the network and the disks, and a file with faults
    /// replaces all earlier faults. `differ` has the fields that differ between the points of the scenario.
    fn change(&self, usual: &Setting, combination: &[String], differ: &[String]) -> Result<Setting, String> {
        let apply = |setting: Setting, is_next: &dyn Fn(&str) -> bool| {
            let mut changes = combination.iter().filter(|change| is_next(key_of(change)));
            changes.try_fold(setting, |setting, change| setting.changed(change))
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
                return Err(format!("{number}: network names the places of {} nodes, so leave out nodes", nodes.len()));
            }
            changed.nodes = nodes;
        }
        changed = apply(changed, &|key| key != "nodes" && !key.starts_with("network") && !is_late(key))?;
        if !differ.iter().any(|field| field == "timing.election") {
            changed.timing = changed.fitting_timing(usual);
        }
        if usual.patience_for_link() < changed.patience_for_link() {
            changed.timing.patience = changed.timing.patience.max(changed.patience_for_link());
        }
        changed = apply(changed, &|key| key.starts_with("timing"))?;
        if !self.has("timing.heartbeat") && !self.has("timing") {
            changed.timing.heartbeat =
                changed.timing.heartbeat.min(usual.timing.heartbeat.max(changed.timing.election.0 / 5));
        }
        let check = |setting: Setting| setting.checked().map_err(|why| format!("{}: {why}", combination.join(" ")));
        if let Some((file, lines)) = &self.faults {
            changed = check(Setting { faults: Vec::new(), ..changed })?;
            let length = changed.clone().with_fitting_window(usual, self.given()).length;
            let failing = Setting { length, ..changed.clone() }.failing(lines);
            changed.faults = failing.map_err(|problem| format!("{file}: {problem}"))?.faults;
            // Without this error, a run without faults would look like a cluster that survives them.
            if changed.faults.is_empty() {
                return Err(format!("{file} has no faults: expected lines such as 500ms crash-leader"));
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Fault, MILLISECOND, contender, scenario};

    /// The points of a scenario with these changes, which have spaces between them.
    fn cells(name: &str, protocols: &[&str], changes: &str, faults: Option<&str>) -> Result<Vec<Cell>, String> {
        let protocols: Vec<_> = protocols.iter().map(|name| contender(name).unwrap()).collect();
        let changes: Vec<_> = changes.split_whitespace().map(String::from).collect();
        let scenario = scenario(name).unwrap();
        let question = Question::new(&changes, faults.map(|faults| ("faults".into(), faults.into())))?;
        question.points(scenario, scenario.cells_of(Effort::Quick, &protocols))
    }

    /// The name of the curve, the label and the position of each point.
    fn points(name: &str, protocols: &[&str], changes: &str) -> Vec<(String, String, f64)> {
        let cells = cells(name, protocols, changes, None).unwrap();
        cells.into_iter().map(|cell| (cell.series, cell.panel + &cell.label, cell.x)).collect()
    }

    #[test]
    fn a_sweep_has_a_point_for_each_value() {
        let found = points("custom", &["multi", "raft"], "pipeline=1,4,16");
        let names: Vec<_> = found.iter().map(|(series, label, x)| format!("{series} {label} {x}")).collect();
        assert_eq!(names[..3], ["Multi-Paxos pipeline=1 1", "Raft pipeline=1 1", "Multi-Paxos pipeline=4 4"]);
        assert_eq!(names.len(), 6);
        let found = points("custom", &["multi"], "network=1ms,10ms batch=1,16");
        let expected = ("Multi-Paxos, batch=16".to_owned(), "network=10ms".to_owned(), 10.0);
        assert_eq!(found.last(), Some(&expected));
        assert_eq!(points("custom", &["multi"], "nodes=[0,0],[0,0,0]").len(), 2);
        assert!(cells("custom", &["multi"], "batch=,", None).is_err());
        let lengths = cells("custom", &["multi"], "length=100ms,400ms warm_up=0,1s", None).unwrap();
        let lengths =
            lengths.iter().map(|cell| [cell.setting.length, cell.setting.warm_up].map(|time| time / MILLISECOND));
        assert_eq!(lengths.collect::<Vec<_>>(), [[100, 0], [100, 1_000], [400, 0], [400, 1_000]]);
    }

    #[test]
    fn no_change_undoes_another() {
        let of = |changes| cells("custom", &["multi"], changes, Some("1ms heal")).unwrap().remove(0).setting;
        let there = of("nodes=5 timing.election=300ms..400ms network=regions slow-disk=2:9");
        let back = of("slow-disk=2:9 network=regions timing.election=300ms..400ms nodes=5");
        assert_eq!(there, back, "the order of the options does not matter");
        assert_eq!((there.nodes.len(), there.network.regions.len(), there.faults.len()), (5, 5, 2));
        assert_eq!(there.timing.election.0, 300 * MILLISECOND);
    }

    #[test]
    fn nodes_and_clients_are_in_all_regions_of_a_matrix() {
        let (regions, ways) = (r#"["a","b","c"]"#, "[[0,1,2],[1,0,3],[2,3,0]]");
        let whole = format!(r#"network={{"regions":{regions},"one_way":{ways},"jitter":0}}"#);
        for network in [whole, format!("network.one_way={ways} network.regions={regions}")] {
            let of = |changes| {
                let setting =
                    cells("custom", &["multi"], &format!("{changes} {network}"), None).unwrap().remove(0).setting;
                (setting.nodes, setting.clients)
            };
            assert_eq!(of("nodes=4"), (vec![0, 1, 2, 0], vec![0, 1, 2]));
            assert_eq!(of("nodes=[2,2,1] clients=[1]"), (vec![2, 2, 1], vec![1]));
        }
    }

    #[test]
    fn the_faults_and_the_clients_follow_the_changes() {
        let of = |name, changes, faults| cells(name, &["multi"], changes, faults).unwrap().pop().unwrap().setting;
        let slow = of("slow", "leader=2 slow-disk=1:2", None).faults.into_iter().map(|(_, fault)| fault);
        assert_eq!(slow.collect::<Vec<_>>(), [Fault::SlowDisk(1, 2), Fault::Slow(2, 50)], "the leader is slow");
        assert!(cells("custom", &["multi"], "leader=5 nodes=3,5", None).is_err());
        let far = of("slow", "network=regions", Some("0s crash 3\n100ms restart"));
        assert_eq!(far.faults, [(far.warm_up - 100 * MILLISECOND, Fault::Crash(3)), (far.warm_up, Fault::Restart)]);
        assert!(600 < far.workload.clients && of("slow", "network=regions clients=7", None).workload.clients == 7);
        assert!(of("custom", "slow-disk=2:9,3:100000", None).length < 2_000 * MILLISECOND);
    }

    /// Slow disks of two different nodes are two positions on the axis, although their values are not numbers.
    #[test]
    fn every_point_has_its_own_place() {
        let found = points("custom", &["multi"], "slow-disk=2:20,3:20");
        assert_ne!(found[0].2.to_bits(), found[1].2.to_bits());
        assert_eq!(points("payload", &["multi"], "value=100").len(), 1, "equal points are merged");
    }

    /// If a change makes the names of the points wrong, they are replaced. For example, the scenario `rate` calls its
    /// points "3 nodes", and `reads` calls them "through the log".
    #[test]
    fn names_that_a_change_makes_wrong_are_replaced() {
        let found = points("rate", &["multi"], "nodes=5");
        let is_renamed = |name: &str, label: &str| name == "Multi-Paxos" && label.starts_with("workload.arrivals=");
        assert!(found.iter().all(|(series, label, _)| is_renamed(series, label)));
        let found = points("reads", &["multi"], "workload.read=stale");
        let labels: Vec<_> = found.iter().map(|(_, label, _)| label.as_str()).collect();
        assert_eq!(labels, ["workload.reads=0", "workload.reads=90"], "equal rows are merged");
        let found = points("rate", &["multi"], "value=100");
        assert!(found.iter().all(|(_, label, _)| label == "3 nodes"), "other names stay");
    }
}
