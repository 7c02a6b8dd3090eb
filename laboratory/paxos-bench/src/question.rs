//! Applies a user's overrides (`--set` and `--schedule`) to a scenario. Each overridden setting can have several
//! values.
//!
//! A scenario gives its points names such as "3 nodes". They stay only if nothing that they depend on has changed, and
//! otherwise the points are named after their own settings. Duplicate points are dropped.

mod names;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use self::names::{OverriddenPoint, differing_fields, name_by_settings};
use crate::{
    Backend, Cell, Effort, Flaw, Question, Scenario, Setting, Time, change::key_of, leader::BEST_LEADER,
    window::ExplicitSettings,
};

impl Question {
    /// Parses overrides such as `batch=16` or, with several values, `pipeline=1,4,16`. `schedule` is the name and
    /// contents of a file whose faults replace the scenario's (see [`Setting::failing`]).
    ///
    /// # Errors
    ///
    /// Fails if an override has no value, or if a key is repeated. A key may be repeated for different links, and so
    /// may `slow-disk` and `slow-node`.
    pub fn new(changes: &[String], schedule: Option<(String, String)>) -> Result<Self, String> {
        let changes = changes.iter().map(|change| {
            let (key, values) = change.split_once('=').unwrap_or((change, ""));
            let values = split_values(values);
            if values.is_empty() {
                return Err(format!("invalid setting {change:?}: expected KEY=VALUE or KEY=VALUE,VALUE"));
            }
            Ok((key.trim().to_owned(), values))
        });
        let changes: Vec<(String, Vec<String>)> = changes.collect::<Result<_, _>>()?;

        for (index, (key, values)) in changes.iter().enumerate() {
            // Reject a repeated key, unless it is for different links. `slow-disk` and `slow-node` add a fault, so a
            // user can also repeat them for several nodes.
            let mut same_key =
                changes[..index].iter().filter(|(other_key, _)| other_key == key && !key.starts_with("slow-"));
            if let Some((_, earlier)) = same_key.find(|(_, earlier)| !Flaw::have_disjoint_links(key, earlier, values)) {
                let all_values = [earlier.as_slice(), values].concat().join(",");
                return Err(format!(
                    "{key} is set twice\nhelp: to measure several values, write --set {key}={all_values}"
                ));
            }
        }
        Ok(Self { changes, schedule })
    }

    /// Applies the overrides to a scenario's points, producing a copy of each point for every combination of values.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if an override is invalid, or if there would be too many points.
    pub fn points(&self, scenario: &Scenario, cells: Vec<Cell>) -> Result<Vec<Cell>, String> {
        self.check_point_count(scenario, cells.len())?;
        self.points_on(&Backend::Simulator, scenario, cells)
    }

    /// Like [`points`](Self::points), but only simulated points are reduced to save memory, and their number isn't
    /// limited.
    pub(crate) fn points_on(
        &self,
        backend: &Backend,
        scenario: &Scenario,
        cells: Vec<Cell>,
    ) -> Result<Vec<Cell>, String> {
        if *self == Self::default() {
            return Ok(cells);
        }

        let all_cells = scenario.cells(Effort::Full);
        let varied_fields = fields_behind_names(&all_cells);
        let scaling = TimerScaling::of(&all_cells, &varied_fields);

        let mut points = Vec::new();
        let mut names_are_stale = false;
        for combination in self.combinations() {
            for cell in &cells {
                let mut overridden = self.apply_combination(&cell.setting, &combination, scaling)?;
                // The best location depends on the protocol's quorums.
                if combination.iter().any(|change| change.eq_ignore_ascii_case(&format!("leader={BEST_LEADER}"))) {
                    overridden.leader = overridden.best_leader(cell.contender);
                }

                self.move_faults_with_leader(&mut overridden, cell);

                let fields = flatten_fields(&overridden);
                let cell = Cell { setting: self.adapt_setting(overridden, cell, backend), ..cell.clone() };
                points.push(OverriddenPoint { cell, fields, combination: combination.clone() });
            }

            // Check all the scenario's points, even those that aren't being measured.
            for Cell { setting, .. } in &all_cells {
                let overridden = self.apply_combination(setting, &combination, scaling)?;
                let changed_fields = differing_fields(&[flatten_fields(setting), flatten_fields(&overridden)]);
                let mut dependencies = varied_fields.iter().chain(&scenario.names_depend_on);
                names_are_stale |= dependencies.any(|field| changed_fields.contains(field));
            }
        }

        // The scenario's names still apply unless an override has several values or contradicts them.
        let multi_valued_keys: Vec<String> =
            self.changes.iter().filter(|(_, values)| values.len() > 1).map(|(key, _)| format!("{key}=")).collect();
        if multi_valued_keys.is_empty() && !names_are_stale {
            return Ok(points.into_iter().map(|point| point.cell).collect());
        }

        if let Some((file, _)) = &self.schedule {
            for point in &mut points {
                point.combination.push(format!("faults={file}"));
            }
        }
        Ok(name_by_settings(&points, &multi_valued_keys, names_are_stale))
    }

    /// Rejects a grid with more than [`MAX_POINTS`] points. This must come before listing the combinations, which may
    /// not even fit in memory.
    pub(crate) fn check_point_count(&self, scenario: &Scenario, cell_count: usize) -> Result<(), String> {
        let value_counts = self.changes.iter().map(|(_, values)| values.len());
        if value_counts.fold(cell_count.max(1), usize::saturating_mul) <= MAX_POINTS {
            return Ok(());
        }

        let varied = self.changes.iter().filter(|(_, values)| values.len() > 1);
        let factors: Vec<_> = varied.map(|(key, values)| format!("{} values of {key}", values.len())).collect();
        Err(format!(
            "cannot measure more than {MAX_POINTS} points in a scenario: {} has {cell_count}, multiplied by {}\n\
             help: give fewer values or protocols, or vary one setting at a time",
            scenario.name,
            factors.join(" and ")
        ))
    }

    /// A scenario's faults target either its leader or a follower, so they move with the leader.
    fn move_faults_with_leader(&self, changed: &mut Setting, Cell { setting: original, contender, .. }: &Cell) {
        // They are at the end of the list, after any that the user added.
        let scenario_faults = if self.explicit_settings().faults { 0 } else { original.faults.len() };
        for (_, fault) in changed.faults.iter_mut().rev().take(scenario_faults) {
            fault.swap_nodes(original.leader, changed.leader);
        }
        for flaw in &mut changed.links {
            if contender.protocol.has_leader() && original.links.contains(flaw) {
                flaw.swap_nodes(original.leader, changed.leader);
            }
        }
    }

    /// Adapts a point's fault times, numbers of clients and keys, and run length to its `changed` setting.
    fn adapt_setting(&self, mut changed: Setting, cell: &Cell, backend: &Backend) -> Setting {
        let Cell { setting: original, contender, .. } = cell;
        let explicit = ExplicitSettings { protocol: Some(contender.protocol), ..self.explicit_settings() };

        let sets_client_count = |(key, values): &(String, Vec<String>)| key == "clients" && !values[0].starts_with('[');
        if !self.changes.iter().any(sets_client_count) && !self.is_overridden("workload.clients") {
            changed.workload.clients = changed.workload.clients.max(changed.required_clients());
        }

        let scaled = changed.with_scaled_window(original, explicit);
        if backend.is_real() {
            return scaled;
        }

        let shortened = scaled.shortened_for_large_values(contender.protocol, explicit);
        if self.is_overridden("workload.keys") || self.is_overridden("workload") {
            return shortened;
        }
        shortened.with_keys_that_fit(contender.protocol).unwrap_or(shortened)
    }

    /// Returns whether the user has overridden the setting with this key.
    pub(crate) fn is_overridden(&self, name: &str) -> bool {
        self.changes.iter().any(|(key, _)| key == name)
    }

    /// Returns whether the user has set the warm-up, the length and the faults explicitly.
    fn explicit_settings(&self) -> ExplicitSettings {
        let faults = self.is_overridden("faults") || self.schedule.is_some();
        ExplicitSettings {
            warm_up: self.is_overridden("warm_up"),
            length: self.is_overridden("length"),
            faults,
            protocol: None,
        }
    }

    /// Returns every combination of values, each as a list of overrides such as `batch=16`. The first key varies most
    /// slowly.
    fn combinations(&self) -> Vec<Vec<String>> {
        let mut combinations = vec![Vec::new()];
        for (key, values) in &self.changes {
            let append = |prefix: &Vec<String>, value| [&prefix[..], &[format!("{key}={value}")]].concat();
            combinations =
                combinations.iter().flat_map(|prefix| values.iter().map(move |value| append(prefix, value))).collect();
        }
        combinations
    }

    /// Applies one combination of values to `original`.
    ///
    /// The order matters, because one override mustn't undo another: a network places the nodes and clients in its
    /// regions, the timeouts are derived from the network and the disks, and a schedule replaces all earlier faults.
    fn apply_combination(
        &self,
        original: &Setting,
        combination: &[String],
        scaling: TimerScaling,
    ) -> Result<Setting, String> {
        let apply = |setting: Setting, is_selected: &dyn Fn(&str) -> bool| {
            let mut changes = combination.iter().filter(|change| is_selected(key_of(change)));
            changes.try_fold(setting, |setting, change| setting.with_unvalidated(change))
        };
        let is_applied_last = |key: &str| key.starts_with("timing") || key.starts_with("slow-");

        let mut changed = apply(original.clone(), &|key| key == "nodes")?;

        // A user who chooses the keys expects all clients to share them, rather than each client getting a private
        // part.
        let user_chose_keys = self.is_overridden("workload.keys")
            || self.is_overridden("workload.zipf") && original.workload.keys > 1
            || self.is_overridden("workload.local") && (original.clients.len() > 1 || self.is_overridden("network"));
        changed.workload.private &= !user_chose_keys;

        // Apply the network, which also places the nodes and clients.
        changed = apply(changed, &|key| key == "network")?;
        changed = apply(changed, &|key| key.starts_with("network."))?;

        // Remember the nodes' locations if the network chose them explicitly, then apply `nodes` to the new network.
        let listed_locations =
            combination.iter().filter(|change| key_of(change) == "network").find_map(|change| change.rsplit_once(':'));
        let repeats_location =
            listed_locations.is_some_and(|(_, locations)| changed.network.regions.len() < locations.split('+').count());
        let explicit_nodes = Some(changed.nodes.clone())
            .filter(|nodes| repeats_location || *nodes != changed.spread_over_regions().nodes);
        if !repeats_location && !self.is_overridden("nodes") {
            changed = changed.with_regional_layout_of(original);
        }
        changed = apply(changed, &|key| key == "nodes")?;

        // A node count mustn't undo the locations in a network such as `rtt.csv:Oslo+Rome+Rome`.
        let is_node_count = |change: &&String| key_of(change) == "nodes" && !change.contains('[');
        if let Some((nodes, node_count)) = explicit_nodes.zip(combination.iter().find(is_node_count)) {
            if nodes.len() != changed.nodes.len() {
                return Err(format!(
                    "{node_count}: the network setting already lists the locations of {} nodes\n\
                     help: remove the `nodes` setting",
                    nodes.len()
                ));
            }
            changed.nodes = nodes;
        }

        // Apply the remaining settings, then derive the timeouts from them, and finally apply any explicit timeouts.
        changed = apply(changed, &|key| key != "nodes" && !key.starts_with("network") && !is_applied_last(key))?;
        let mut scenario_heartbeat = original.timing.heartbeat;
        match scaling {
            TimerScaling::Never => {}
            TimerScaling::ToWideArea => changed.timing = changed.scaled_timing(original),
            TimerScaling::InProportion { shortest_election } => {
                changed.timing = changed.timing.multiplied_by(changed.timeout_factor(original, shortest_election));
                if !self.is_overridden("timing.election") {
                    scenario_heartbeat = changed.timing.heartbeat;
                }
            }
        }
        if changed.client_timeout_for_bandwidth() > original.client_timeout_for_bandwidth() {
            changed.timing.patience = changed.timing.patience.max(changed.client_timeout_for_bandwidth());
        }

        changed = apply(changed, &|key| key.starts_with("timing"))?;
        if !self.is_overridden("timing.heartbeat") && !self.is_overridden("timing") {
            let (min_election, _) = changed.timing.election;
            let max_heartbeat = scenario_heartbeat.max(min_election / 5);
            changed.timing.heartbeat = changed.timing.heartbeat.min(max_heartbeat);
        }

        // Apply the schedule, and then the slowdowns, which add to its faults.
        let validate =
            |setting: Setting| setting.validated().map_err(|reason| format!("{}: {reason}", combination.join(" ")));
        if let Some((file, text)) = &self.schedule {
            changed = validate(Setting { faults: Vec::new(), ..changed })?;
            let length = changed.clone().with_scaled_window(original, self.explicit_settings()).length;
            let with_faults = Setting { length, ..changed.clone() }.failing(text);
            changed.faults = with_faults.map_err(|error| format!("{file}: {error}"))?.faults;
            // Without this error, a run without faults would look like a cluster that survives them.
            if changed.faults.is_empty() {
                return Err(format!("{file} contains no faults: expected lines such as `500ms crash-leader`"));
            }
        }
        validate(apply(changed, &|key| key.starts_with("slow-"))?)
    }
}

/// The most points that the overrides may produce in one scenario. All their results stay in memory.
const MAX_POINTS: usize = 5_000;

/// How a scenario's timers grow when the user slows down its network or its disks.
#[derive(Clone, Copy)]
enum TimerScaling {
    /// The scenario studies the election timeout, so its timers stay as they are.
    Never,
    /// All protocols have the same election timeout, so they switch to the wide-area timers together.
    ToWideArea,
    /// The protocols have different election timeouts, so that they retry equally often. Only a common factor
    /// preserves that, and it must be large enough for the shortest timeout.
    InProportion { shortest_election: Time },
}

impl TimerScaling {
    fn of(cells: &[Cell], varied_fields: &[String]) -> Self {
        if varied_fields.iter().any(|field| field == "timing.election") {
            return Self::Never;
        }

        let timeouts: BTreeSet<_> = cells.iter().map(|cell| cell.setting.timing.election).collect();
        match timeouts.first() {
            Some(&(shortest_election, _)) if timeouts.len() > 1 => Self::InProportion { shortest_election },
            _ => Self::ToWideArea,
        }
    }
}

/// Returns the fields that a scenario varies, and that the names of its points may therefore describe. A timer that
/// differs only between protocols doesn't count, because it is set to make them comparable.
fn fields_behind_names(cells: &[Cell]) -> Vec<String> {
    let settings: Vec<_> = cells.iter().map(|cell| flatten_fields(&cell.setting)).collect();
    let varies_within_a_protocol = |field: &String| {
        let values = || cells.iter().zip(&settings).map(|(cell, fields)| (cell.contender.name, fields.get(field)));
        values().any(|(name, value)| values().any(|(other_name, other)| name == other_name && value != other))
    };

    let mut fields = differing_fields(&settings);
    fields.retain(|field| !field.starts_with("timing.") || varies_within_a_protocol(field));
    fields
}

/// Splits a comma-separated list of values. A comma inside brackets or quotes is part of its value.
fn split_values(text: &str) -> Vec<String> {
    let mut values = vec![String::new()];
    let mut depth = 0_u32;
    let mut in_quotes = false;
    for letter in text.chars() {
        match letter {
            '"' => in_quotes = !in_quotes,
            '[' | '{' if !in_quotes => depth += 1,
            ']' | '}' if !in_quotes => depth = depth.saturating_sub(1),
            _ => {}
        }
        match values.last_mut() {
            Some(value) if letter != ',' || depth > 0 || in_quotes => value.push(letter),
            _ => values.push(String::new()),
        }
    }

    values.iter().map(|value| value.trim().to_owned()).filter(|value| !value.is_empty()).collect()
}

/// Returns a setting's fields, keyed by path. The warm-up and length are left out, because they only determine how long
/// the measurement takes.
fn flatten_fields(setting: &Setting) -> BTreeMap<String, Value> {
    let json = serde_json::to_value(setting).unwrap_or_default();
    let mut fields = BTreeMap::from([("links".to_owned(), Value::Array(Vec::new()))]);
    for (name, value) in json.as_object().into_iter().flatten() {
        match value.as_object().filter(|_| ["costs", "timing", "workload"].contains(&name.as_str())) {
            Some(group) => fields.extend(group.iter().map(|(field, value)| (format!("{name}.{field}"), value.clone()))),
            None if ["warm_up", "length"].contains(&name.as_str()) => {}
            None => _ = fields.insert(name.clone(), value.clone()),
        }
    }
    fields
}
