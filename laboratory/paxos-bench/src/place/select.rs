//! Builds a network from selected locations in a file of round-trip times, and validates the times that it needs.

use std::{collections::BTreeSet, path::Path};

use paxos_text::{MAX_TEXT, read_file};

use super::{
    fields::is_summary,
    read::{Location, RoundTrips, loose_key},
};
use crate::{MILLISECOND, Network, Region, Time};

/// The locations selected for the nodes and the clients.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Selection {
    /// The network of the selected locations. Clients don't talk to each other, so the delay between two locations that
    /// both have no node is 0.
    pub network: Network,
    /// The region of each node.
    pub nodes: Vec<Region>,
    /// The regions of the clients.
    pub clients: Vec<Region>,
    /// Warnings for the user about locations that were skipped or that look like mistakes.
    pub warnings: Vec<String>,
}

impl Network {
    /// Builds a network of all the locations in a text of [round-trip times](RoundTrips::read).
    ///
    /// # Errors
    ///
    /// Returns a message for the user if a time is missing or invalid.
    ///
    /// ```
    /// let network = paxos_bench::Network::from_round_trips(",Oslo,Rome\nOslo,0,42\nRome,42,0")?;
    /// assert_eq!(network.way(0, 1), 21 * paxos_bench::MILLISECOND);
    /// # Ok::<(), String>(())
    /// ```
    pub fn from_round_trips(text: &str) -> Result<Self, String> {
        Ok(RoundTrips::read(text)?.select(&[], &[])?.network)
    }

    /// Builds the network for a setting such as `rtt.csv`, or `rtt.csv:Oslo+Rome+Lima` to select some locations in that
    /// order. Returns `None` if `value` doesn't name a file.
    pub fn from_file(value: &str) -> Option<Result<Self, String>> {
        Some(Self::select_in_file(value)?.map(|selection| selection.network))
    }

    /// Returns the [warnings](Selection::warnings) about the files in an override such as `network=rtt.csv`.
    pub fn warnings_on(change: &str) -> Vec<String> {
        let values = change.strip_prefix("network=").into_iter().flat_map(|values| values.split(','));
        values.filter_map(|value| Self::select_in_file(value)?.ok()).flat_map(|selection| selection.warnings).collect()
    }

    /// Finds the region that a user means by `name`. A region such as `Ireland (eu-west-1)` matches both of its names.
    pub(crate) fn find_region(&self, name: &str) -> Option<Region> {
        let matches_loosely = |region: &Region| {
            let full_name = &*self.regions[*region];
            let mut aliases = full_name.split(['(', ')']).chain([full_name]).chain(Self::book_name(full_name));
            aliases.any(|alias| !alias.is_empty() && loose_key(alias) == loose_key(name))
        };

        // A loose match counts only if it is the only one.
        let mut loose_matches = (0..self.regions.len()).filter(matches_loosely);
        let exact_match = self.regions.iter().position(|full_name| full_name == name);
        exact_match.or_else(|| loose_matches.next().filter(|_| loose_matches.next().is_none()))
    }

    /// Like [`from_file`](Self::from_file), but returns the whole selection.
    pub(crate) fn select_in_file(value: &str) -> Option<Result<Selection, String>> {
        // The path may contain colons too, so try the whole value first and then split it at each colon.
        let splits = value.match_indices(':').map(|(index, _)| (&value[..index], &value[index + 1..]));
        let is_file = |(file, _): &(&str, _)| Path::new(file).is_file() || file.ends_with(".csv");
        let (file, names) = [(value, "")].into_iter().chain(splits).find(is_file)?;
        let names: Vec<String> = names.split_terminator('+').map(String::from).collect();

        let advice = if names.is_empty() {
            format!("\nhelp: to select locations, write network={file}:A+B+C")
        } else {
            String::new()
        };
        let text = read_file(file, MAX_TEXT).map_err(|error| format!("cannot read the file: {error}"));
        Some(text.and_then(|text| RoundTrips::read(&text)?.select(&names, &names).map_err(|error| error + &advice)))
    }
}

impl RoundTrips {
    /// Selects the locations of the nodes and the clients by name.
    ///
    /// A name that contains commas may be given as its separate parts. If `nodes` is empty, every location gets a node.
    /// If `clients` is empty, there are clients in every location that has a round-trip time to all nodes.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if a name is unknown, or if a time for a selected location is missing or invalid.
    pub fn select(&self, nodes: &[String], clients: &[String]) -> Result<Selection, String> {
        let mut nodes = self.find_all(nodes)?;
        let mut clients = self.find_all(clients)?;
        let mut warnings = self.notes.clone();

        self.fill_in_defaults(&mut nodes, &mut clients, &mut warnings)?;

        // Each distinct location becomes one region of the network.
        let mut seen_locations = BTreeSet::new();
        let selected: Vec<usize> =
            nodes.iter().chain(&clients).copied().filter(|location| seen_locations.insert(*location)).collect();
        for location in &selected {
            self.check_diagonal(*location, &nodes)?;
        }
        warnings.extend(selected.iter().filter_map(|location| self.missing_row_or_column(*location)));

        let mut network = Network::lan(0);
        network.regions = selected.iter().map(|location| self.locations[*location].name.clone()).collect();
        let mut one_way_delay = |from: usize, to: usize| {
            if !nodes.contains(&from) && !nodes.contains(&to) {
                return Ok(0);
            }
            let time = self.round_trip(from, to)?;
            if from < to && time == 0.0 {
                warnings.push(format!("{} is 0 ms", self.describe_pair((from, to))));
            }
            Ok((time * MILLISECOND as f64 / 2.0).round() as Time)
        };

        let delays_from = |from: &usize| selected.iter().map(|to| one_way_delay(*from, *to)).collect();
        network.one_way = selected.iter().map(delays_from).collect::<Result<_, String>>()?;

        let to_region = |location: &usize| selected.iter().position(|candidate| candidate == location);
        let [nodes, clients] = [nodes, clients].map(|indices| indices.iter().filter_map(to_region).collect());
        Ok(Selection { network, nodes, clients, warnings })
    }

    /// Selects the default locations if `nodes` or `clients` is empty, adding a warning for each one that is skipped.
    fn fill_in_defaults(
        &self,
        nodes: &mut Vec<usize>,
        clients: &mut Vec<usize>,
        warnings: &mut Vec<String>,
    ) -> Result<(), String> {
        // A triangular table may omit its last row and first column. In a full table, each location has both.
        let is_full_table = self.times.keys().any(|&(from, to)| from != to && self.times.contains_key(&(to, from)));
        let check_row_and_column =
            |location| self.missing_row_or_column(location).filter(|_| is_full_table).map_or(Ok(()), Err);
        let mut keep_or_warn = |location: usize, check_result: Result<(), String>| {
            let name = &self.locations[location].name;
            check_result.map_err(|reason| warnings.push(format!("skipping {name:?}: {reason}"))).is_ok()
        };

        let all_locations = 0..self.locations.len();
        if nodes.is_empty() {
            *nodes = all_locations
                .filter(|location| keep_or_warn(*location, self.check_is_location(*location, is_full_table)))
                .collect();
            // One node more or less changes the quorums, so a warning wouldn't be enough.
            nodes.iter().try_for_each(|node| check_row_and_column(*node))?;
            if clients.is_empty() {
                clients.clone_from(nodes);
            }
        } else if clients.is_empty() {
            let check_client = |location| {
                self.check_is_location(location, is_full_table)
                    .and(check_row_and_column(location))
                    .and(self.check_times(location, nodes))
            };
            *clients = all_locations
                .filter(|location| nodes.contains(location) || keep_or_warn(*location, check_client(*location)))
                .collect();
        }
        Ok(())
    }

    /// Looks up the location for each name.
    fn find_all(&self, mut names: &[String]) -> Result<Vec<usize>, String> {
        let mut locations = Vec::new();
        while let Some(name) = names.first() {
            // The command line splits "Portland, Oregon" at its comma, so try joining several parts, longest first.
            let find_joined = |part_count: usize| {
                let location = self.find(&names.get(..part_count)?.join(","))?;
                (part_count <= self.locations[location].name.split(',').count()).then_some((location, part_count))
            };
            let Some((location, part_count)) = (1..=MAX_NAME_PARTS).rev().find_map(find_joined) else {
                let known_names: Vec<&str> = self.locations.iter().map(|location| &*location.name).collect();
                return Err(format!("unknown location {name:?}: expected one of {}", known_names.join("; ")));
            };

            locations.push(location);
            names = &names[part_count..];
        }
        Ok(locations)
    }

    /// Rejects an entry that isn't really a location: a summary row or column, or a note below or beside the table.
    fn check_is_location(&self, location: usize, is_full_table: bool) -> Result<(), String> {
        let Location { name, has_row, has_column, .. } = &self.locations[location];
        let pairs = (0..self.locations.len()).flat_map(|other| [(location, other), (other, location)]);
        let mut entries = pairs.filter_map(|pair| self.times.get(&pair)).peekable();
        let can_be_note = has_row != has_column && if entries.peek().is_some() { is_full_table } else { *has_row };

        let looks_like_summary = (*has_row || *has_column)
            && is_summary(name)
            && self.valid_time(location, location).is_none_or(|time| time > MAX_LOCAL_ROUND_TRIP_MS);
        if looks_like_summary {
            Err("it looks like a summary of the other locations".into())
        } else if can_be_note && entries.all(Result::is_err) {
            Err("it has no round-trip times".into())
        } else {
            Ok(())
        }
    }

    /// Returns a message if the location has a row but no column, or a column but no row.
    fn missing_row_or_column(&self, location: usize) -> Option<String> {
        let Location { name, has_row, has_column, .. } = &self.locations[location];
        let (present, missing) = if *has_row { ("row", "column") } else { ("column", "row") };
        (has_row != has_column).then(|| format!("{name:?} has a {present} but no {missing}"))
    }

    /// Checks that the location has valid times to and from every node.
    fn check_times(&self, location: usize, nodes: &[usize]) -> Result<(), String> {
        self.check_diagonal(location, nodes)?;
        for node in nodes {
            self.round_trip(location, *node)?;
            self.round_trip(*node, location)?;
        }
        Ok(())
    }

    /// Rejects a time within one location that is implausibly long. If a row omits an empty field, its next time lands
    /// on the diagonal.
    fn check_diagonal(&self, location: usize, nodes: &[usize]) -> Result<(), String> {
        let Some(&Ok((local_time, line))) = self.times.get(&(location, location)) else { return Ok(()) };
        let Location { name, has_short_row, .. } = &self.locations[location];
        let others =
            (0..self.locations.len()).filter(|other| *other != location && (*has_short_row || nodes.contains(other)));
        let mut times =
            others.flat_map(|other| [self.valid_time(location, other), self.valid_time(other, location)]).flatten();

        if local_time > MAX_LOCAL_ROUND_TRIP_MS && times.any(|time| time <= local_time) {
            return Err(format!(
                "line {line}: {local_time} ms is too long for a round trip within {name}. If the row has empty fields, \
                 fill them with 0 or -"
            ));
        }
        Ok(())
    }

    /// Returns the validated round-trip time in milliseconds, falling back on the time for the opposite direction.
    fn round_trip(&self, from: usize, to: usize) -> Result<f64, String> {
        let entry = |pair| self.times.get(&pair).cloned().transpose();
        let description = || self.describe_pair((from, to));
        match [entry((from, to))?, entry((to, from))?] {
            // Both directions are the same round trip. If they differ a lot, a row has probably shifted to the left.
            [Some((forward, line)), Some((backward, _))] if backward > 2.0 * forward + MAX_LOCAL_ROUND_TRIP_MS => {
                Err(format!("line {line}: {} is {forward} ms, but {backward} ms in the other direction", description()))
            }
            [Some((0.0, line)), _] | [None, Some((0.0, line))] if from != to && !self.are_colocated(from, to) => {
                Err(format!(
                    "line {line}: {} seems to be missing: 0 ms is inconsistent with the other times",
                    description()
                ))
            }
            [Some((time, _)), _] | [_, Some((time, _))] => Ok(time),
            [None, None] if from == to => Ok(0.0),
            [None, None] => Err(format!("{} is missing", description())),
        }
    }

    /// Returns whether two locations could be in the same data centre, because every other location is about equally
    /// far from both. If not, a 0 between them means that nothing was measured.
    fn are_colocated(&self, left: usize, right: usize) -> bool {
        let time_between = |from, to| self.valid_time(from, to).or_else(|| self.valid_time(to, from));
        let mut distances =
            (0..self.locations.len()).filter_map(|third| time_between(left, third).zip(time_between(right, third)));
        self.missing_row_or_column(left).is_none()
            && self.missing_row_or_column(right).is_none()
            && distances.all(|(first, second)| (first - second).abs() <= MAX_LOCAL_ROUND_TRIP_MS)
    }

    /// Returns the time for exactly this direction, or `None` if it is missing or invalid.
    fn valid_time(&self, from: usize, to: usize) -> Option<f64> {
        let (time, _) = self.times.get(&(from, to))?.as_ref().ok()?;
        Some(*time)
    }
}

/// The longest typical round trip within one location.
const MAX_LOCAL_ROUND_TRIP_MS: f64 = 5.0;
/// The maximum number of comma-separated parts in a name.
const MAX_NAME_PARTS: usize = 5;
