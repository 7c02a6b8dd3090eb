//! Makes a network of some places of a file, and checks the round trips that it needs.

use std::{collections::BTreeSet, path::Path};

use paxos_text::{MAX_TEXT, read_file};

use super::{
    fields::is_summary,
    read::{Place, RoundTrips, loose},
};
use crate::{MILLISECOND, Network, Region, Time};

/// The places of the nodes and the clients.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Selection {
    /// The selected places. Clients send each other nothing, so the delay between two places without a node is 0.
    pub network: Network,
    /// The region of each node.
    pub nodes: Vec<Region>,
    /// The regions of the clients.
    pub clients: Vec<Region>,
    /// Sentences for the user about places that were left out, or that may be mistakes.
    pub warnings: Vec<String>,
}

impl Network {
    /// The network of all places in a text with [round trips](RoundTrips::read).
    ///
    /// # Errors
    ///
    /// When a time is missing or invalid. The error is for the user.
    ///
    /// ```
    /// let network = paxos_bench::Network::from_round_trips(",Oslo,Rome\nOslo,0,42\nRome,42,0")?;
    /// assert_eq!(network.way(0, 1), 21 * paxos_bench::MILLISECOND);
    /// # Ok::<(), String>(())
    /// ```
    pub fn from_round_trips(text: &str) -> Result<Self, String> {
        Ok(RoundTrips::read(text)?.select(&[], &[])?.network)
    }

    /// The network of a setting such as `rtt.csv`, or `rtt.csv:Oslo+Rome+Lima` for some places in this order. `None` if
    /// `value` names no file.
    pub fn from_file(value: &str) -> Option<Result<Self, String>> {
        Some(Self::select_in_file(value)?.map(|selection| selection.network))
    }

    /// The [warnings](Selection::warnings) about the files of a change such as `network=rtt.csv`.
    pub fn warnings_on(change: &str) -> Vec<String> {
        let values = change.strip_prefix("network=").into_iter().flat_map(|values| values.split(','));
        values.filter_map(|value| Self::select_in_file(value)?.ok()).flat_map(|selection| selection.warnings).collect()
    }

    /// The place that a user means by this name. A place such as `Ireland (eu-west-1)` has both names.
    pub(crate) fn place_named(&self, name: &str) -> Option<Region> {
        let fits = |place: &Region| {
            let known = &*self.regions[*place];
            let mut names = known.split(['(', ')']).chain([known]).chain(Self::book_name(known));
            names.any(|known| !known.is_empty() && loose(known) == loose(name))
        };
        let mut similar = (0..self.regions.len()).filter(fits);
        let exact = self.regions.iter().position(|known| known == name);
        exact.or_else(|| similar.next().filter(|_| similar.next().is_none()))
    }

    pub(crate) fn select_in_file(value: &str) -> Option<Result<Selection, String>> {
        let splits = value.match_indices(':').map(|(at, _)| (&value[..at], &value[at + 1..]));
        let is_file = |(file, _): &(&str, _)| Path::new(file).is_file() || file.ends_with(".csv");
        let (file, names) = [(value, "")].into_iter().chain(splits).find(is_file)?;
        let names: Vec<String> = names.split_terminator('+').map(String::from).collect();
        let advice = if names.is_empty() {
            format!("\nhelp: to select locations, write network={file}:A+B+C")
        } else {
            String::new()
        };
        let text = read_file(file, MAX_TEXT).map_err(|error| format!("cannot read the file: {error}"));
        Some(text.and_then(|text| RoundTrips::read(&text)?.select(&names, &names).map_err(|why| why + &advice)))
    }
}

impl RoundTrips {
    /// Selects places by their names. A name with commas can be given in its parts. Without names, each place has a
    /// node, and clients are in each place that has a round trip to all nodes.
    ///
    /// # Errors
    ///
    /// When a name is unknown, or when a time of a selected place is missing or invalid. The error is for the user.
    pub fn select(&self, nodes: &[String], clients: &[String]) -> Result<Selection, String> {
        let (mut nodes, mut clients) = (self.find_all(nodes)?, self.find_all(clients)?);
        let (all, mut warnings) = (0..self.places.len(), self.notes.clone());
        // Half of a table needs no last row and no first column. In a whole table, each place has both.
        let is_whole = self.times.keys().any(|&(from, to)| from != to && self.times.contains_key(&(to, from)));
        let check_sides = |place| self.missing_side(place).filter(|_| is_whole).map_or(Ok(()), Err);
        let mut is_kept = |place: usize, checked: Result<(), String>| {
            let name = &self.places[place].name;
            checked.map_err(|why| warnings.push(format!("skipping {name:?}: {why}"))).is_ok()
        };
        if nodes.is_empty() {
            nodes = all.filter(|place| is_kept(*place, self.check_place(*place, is_whole))).collect();
            // One node more or less changes the quorums, so a warning would not be enough.
            nodes.iter().try_for_each(|node| check_sides(*node))?;
            clients = if clients.is_empty() { nodes.clone() } else { clients };
        } else if clients.is_empty() {
            let check =
                |place| self.check_place(place, is_whole).and(check_sides(place)).and(self.check_times(place, &nodes));
            clients = all.filter(|place| nodes.contains(place) || is_kept(*place, check(*place))).collect();
        }
        let mut seen = BTreeSet::new();
        let places: Vec<usize> = nodes.iter().chain(&clients).copied().filter(|place| seen.insert(*place)).collect();
        places.iter().try_for_each(|place| self.check_diagonal(*place, &nodes))?;
        warnings.extend(places.iter().filter_map(|place| self.missing_side(*place)));
        let mut network = Network::lan(0);
        network.regions = places.iter().map(|place| self.places[*place].name.clone()).collect();
        let mut one_way = |from: usize, to: usize| {
            if !nodes.contains(&from) && !nodes.contains(&to) {
                return Ok(0);
            }
            let time = self.round_trip(from, to)?;
            warnings.extend((from < to && time == 0.0).then(|| format!("{} is 0 ms", self.named((from, to)))));
            Ok((time * MILLISECOND as f64 / 2.0).round() as Time)
        };
        let row = |from: &usize| places.iter().map(|to| one_way(*from, *to)).collect();
        network.one_way = places.iter().map(row).collect::<Result<_, String>>()?;
        let region = |place: &usize| places.iter().position(|known| known == place);
        let [nodes, clients] = [nodes, clients].map(|all| all.iter().filter_map(region).collect());
        Ok(Selection { network, nodes, clients, warnings })
    }

    fn find_all(&self, mut names: &[String]) -> Result<Vec<usize>, String> {
        let mut places = Vec::new();
        while let Some(name) = names.first() {
            // The command line splits "Portland, Oregon" at its comma.
            let joined = |parts: usize| {
                let place = self.find(&names.get(..parts)?.join(","))?;
                (parts <= self.places[place].name.split(',').count()).then_some((place, parts))
            };
            let Some((place, parts)) = (1..=MOST_PARTS).rev().find_map(joined) else {
                let known: Vec<&str> = self.places.iter().map(|place| &*place.name).collect();
                return Err(format!("unknown location {name:?}: expected one of {}", known.join("; ")));
            };
            places.push(place);
            names = &names[parts..];
        }
        Ok(places)
    }

    /// Refuses the row or the column of a sum, and notes below or beside a table.
    fn check_place(&self, place: usize, is_whole: bool) -> Result<(), String> {
        let Place { name, has_row, has_column, .. } = &self.places[place];
        let pairs = (0..self.places.len()).flat_map(|other| [(place, other), (other, place)]);
        let mut fields = pairs.filter_map(|pair| self.times.get(&pair)).peekable();
        let can_be_note = has_row != has_column && if fields.peek().is_some() { is_whole } else { *has_row };
        if (*has_row || *has_column) && is_summary(name) && self.time(place, place).is_none_or(|time| NEAR < time) {
            Err("it looks like a summary of the other locations".into())
        } else if can_be_note && fields.all(Result::is_err) {
            Err("it has no round-trip times".into())
        } else {
            Ok(())
        }
    }

    fn missing_side(&self, place: usize) -> Option<String> {
        let Place { name, has_row, has_column, .. } = &self.places[place];
        let (has, lacks) = if *has_row { ("row", "column") } else { ("column", "row") };
        (has_row != has_column).then(|| format!("{name:?} has a {has} but no {lacks}"))
    }

    fn check_times(&self, place: usize, nodes: &[usize]) -> Result<(), String> {
        self.check_diagonal(place, nodes)?;
        nodes.iter().try_for_each(|node| self.round_trip(place, *node).and(self.round_trip(*node, place)).map(drop))
    }

    /// If an empty field is left out, the next time of its row lands on the diagonal.
    fn check_diagonal(&self, place: usize, nodes: &[usize]) -> Result<(), String> {
        let Some(&Ok((within, line))) = self.times.get(&(place, place)) else { return Ok(()) };
        let Place { name, is_short, .. } = &self.places[place];
        let others = (0..self.places.len()).filter(|other| *other != place && (*is_short || nodes.contains(other)));
        let mut times = others.flat_map(|other| [self.time(place, other), self.time(other, place)]).flatten();
        if NEAR < within && times.any(|time| time <= within) {
            return Err(format!(
                "line {line}: {within} ms is too long for a round trip within {name}. If the row has empty fields, \
                 fill them with 0 or -"
            ));
        }
        Ok(())
    }

    fn round_trip(&self, from: usize, to: usize) -> Result<f64, String> {
        let (given, trip) = (|pair| self.times.get(&pair).cloned().transpose(), || self.named((from, to)));
        match [given((from, to))?, given((to, from))?] {
            // Both directions are the same round trip. If they differ much, a row has probably moved to the left.
            [Some((there, line)), Some((back, _))] if 2.0 * there + NEAR < back => {
                Err(format!("line {line}: {} is {there} ms, but {back} ms in the other direction", trip()))
            }
            [Some((0.0, line)), _] | [None, Some((0.0, line))] if from != to && !self.are_together(from, to) => {
                Err(format!("line {line}: {} seems to be missing: 0 ms is inconsistent with the other times", trip()))
            }
            [Some((time, _)), _] | [_, Some((time, _))] => Ok(time),
            [None, None] if from == to => Ok(0.0),
            [None, None] => Err(format!("{} is missing", trip())),
        }
    }

    /// Whether two places can be in one building, because each other place is about equally far from both. If not, a 0
    /// between them means that nothing was measured.
    fn are_together(&self, one: usize, other: usize) -> bool {
        let either = |from, to| self.time(from, to).or_else(|| self.time(to, from));
        let mut distances = (0..self.places.len()).filter_map(|third| either(one, third).zip(either(other, third)));
        self.missing_side(one).is_none()
            && self.missing_side(other).is_none()
            && distances.all(|(first, second)| (first - second).abs() <= NEAR)
    }

    fn time(&self, from: usize, to: usize) -> Option<f64> {
        Some(self.times.get(&(from, to))?.as_ref().ok()?.0)
    }
}

/// The longest usual round trip within one place, in milliseconds.
const NEAR: f64 = 5.0;
/// The maximum number of parts of a name with commas.
const MOST_PARTS: usize = 5;
