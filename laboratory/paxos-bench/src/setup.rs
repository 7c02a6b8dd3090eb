//! Describes the setup of a benchmark in the lines above its table: where the nodes, the leader and the clients are,
//! how reads are served, and what a protocol's name means.

use std::{collections::BTreeSet, iter::once};

use paxos_catalogue::Protocol;
use paxos_plot::Table;

use crate::{
    Arrivals, Backend, Cell, MILLISECOND, Measured, Network, Reads, Region, Results, Run, Setting, names::with_details,
    window::format_time,
};

impl Results {
    /// Returns one sentence for each aspect of the setup. If the rows differ in an aspect, there is a sentence for each
    /// variant, which names the rows that it applies to.
    pub fn setup(&self) -> Vec<String> {
        // Otherwise the scenario's question describes the faults.
        let lists_faults = !self.overrides().is_empty() || !self.has_leader();
        let aspects: [Aspect<'_>; 7] = [
            ("Nodes", &|point| Some(describe_nodes(&point.cell.setting, &self.backend))),
            ("Jitter", &|point| describe_jitter(&point.cell)),
            ("Leader", &describe_leader),
            ("Clients", &|point| Some(describe_clients(&point.cell))),
            ("Reads", &|point| describe_reads(&point.cell)),
            ("Variant", &|point| describe_variant(&point.cell)),
            ("Faults", &|point| describe_faults(&point.cell).filter(|_| lists_faults)),
        ];

        let mut lines = Vec::new();
        for (name, describe) in aspects {
            // Group the rows that have the same description.
            let mut groups: Vec<(String, Vec<&Measured>)> = Vec::new();
            for (text, point) in self.points.iter().filter_map(|point| Some((describe(point)?, point))) {
                match groups.iter_mut().find(|(group_text, _)| *group_text == text) {
                    Some((_, rows)) => rows.push(point),
                    None => groups.push((text, vec![point])),
                }
            }

            // Rows without reads or faults have no sentence about them, so name the rows unless they all have some.
            for (text, rows) in &groups {
                let is_common =
                    groups.len() == 1 && (!["Reads", "Faults"].contains(&name) || rows.len() == self.points.len());
                if is_common {
                    lines.push(format!("{name}: {text}."));
                } else {
                    lines.push(format!("{name} ({}): {text}.", self.name_rows(rows)));
                }
            }
        }
        lines
    }

    /// Returns the round-trip times of each network with several regions, if the user has changed the network. A
    /// report's reader doesn't have the file that they came from.
    pub(crate) fn round_trip_tables(&self) -> Vec<Table> {
        if !self.overridden_keys().iter().any(|key| key.starts_with("network")) {
            return Vec::new();
        }

        let mut groups: Vec<(&Network, Vec<&Measured>)> = Vec::new();
        for point in self.points.iter().filter(|point| point.cell.setting.network.regions.len() > 1) {
            let network = &point.cell.setting.network;
            let has_same_times =
                |other: &Network| (&other.regions, &other.one_way) == (&network.regions, &network.one_way);
            match groups.iter_mut().find(|(other, _)| has_same_times(other)) {
                Some((_, rows)) => rows.push(point),
                None => groups.push((network, vec![point])),
            }
        }

        let to_table = |(network, rows): &(&Network, Vec<&Measured>)| {
            let row_names = if rows.len() == self.points.len() { String::new() } else { self.name_rows(rows) };
            round_trip_table(with_details("Round-trip times in ms", &row_names), network, rows)
        };
        groups.iter().map(to_table).collect()
    }

    /// Returns whether the user replaced the scenario's faults.
    pub(crate) fn has_user_faults(&self) -> bool {
        self.has_option("--schedule") || self.overridden_keys().contains(&"faults")
    }

    /// Returns the shortest list of names that matches exactly these rows.
    fn name_rows(&self, rows: &[&Measured]) -> String {
        let naming_schemes: [&dyn Fn(&Measured) -> String; 6] = [
            &|point| point.cell.contender.display_title(),
            &|point| point.cell.display(&point.cell.panel),
            &|point| point.cell.display(&point.cell.label),
            &|point| point.cell.display(point.cell.variation()),
            &|point| point.cell.display(&point.cell.series),
            &|point| self.row_name(point),
        ];

        let exact_names = |name_of: &dyn Fn(&Measured) -> String| {
            let mut names: Vec<String> = Vec::new();
            for name in rows.iter().map(|row| name_of(row)) {
                if !names.contains(&name) {
                    names.push(name);
                }
            }

            let matching_rows = self.points.iter().filter(|point| names.contains(&name_of(point))).count();
            (matching_rows == rows.len() && !names.contains(&String::new())).then(|| names.join("; "))
        };

        naming_schemes.into_iter().filter_map(exact_names).min_by_key(String::len).unwrap_or_default()
    }
}

/// Lists the round-trip times from each region in which `points` have a node or a client to each one with a node.
fn round_trip_table(caption: String, network: &Network, points: &[&Measured]) -> Table {
    let settings = || points.iter().map(|point| &point.cell.setting);
    let node_regions: BTreeSet<Region> = settings().flat_map(|setting| &setting.nodes).copied().collect();
    let used_regions: BTreeSet<Region> =
        settings().flat_map(|setting| &setting.clients).chain(&node_regions).copied().collect();

    let name_of = |region: &Region| network.name_of(*region).to_owned();
    let to_row = |from: &Region| {
        let round_trip = |to: &Region| (network.way(*from, *to) + network.way(*to, *from)) as f64 / MILLISECOND as f64;
        once(name_of(from)).chain(node_regions.iter().map(|to| round_trip(to).to_string())).collect()
    };

    let head = once("region".to_owned()).chain(node_regions.iter().map(name_of)).collect();
    Table { caption, head, rows: used_regions.iter().map(to_row).collect() }
}

/// The name of an aspect of the setup, and a function that describes it for a point, or returns `None` if it doesn't
/// apply.
type Aspect<'a> = (&'a str, &'a dyn Fn(&Measured) -> Option<String>);

fn describe_nodes(setting @ Setting { nodes, network, .. }: &Setting, backend: &Backend) -> String {
    if backend.is_real() {
        format!("{} on this machine", nodes.len())
    } else if network.regions.len() == 1 {
        let delay = format_time(network.way(0, 0));
        let extra = if setting.max_link_delay() == 0 { "" } else { " plus any extra delay on the link" };
        format!("{} in the same region as the clients, with a message delay of {delay}{extra}", nodes.len())
    } else {
        (1..=nodes.len() as u8).map(|node| describe_node(setting, node)).collect::<Vec<_>>().join(", ")
    }
}

/// Names a node, along with its region if there are several.
fn describe_node(Setting { nodes, network, .. }: &Setting, node: u8) -> String {
    let region = network.name_of(nodes[usize::from(node) - 1]);
    if network.regions.len() == 1 { format!("n{node}") } else { format!("n{node} in {region}") }
}

fn describe_jitter(Cell { setting, .. }: &Cell) -> Option<String> {
    let mean_jitter = setting.network.jitter;
    (mean_jitter > 0).then(|| {
        format!("{} on average for messages between nodes, and none for client messages", format_time(mean_jitter))
    })
}

/// Names the initial leader, and any nodes that had replaced it by the end of a measurement.
fn describe_leader(Measured { cell: Cell { contender, setting, .. }, runs, .. }: &Measured) -> Option<String> {
    if !contender.protocol.has_leader() {
        return None;
    }

    let initial_leader = describe_node(setting, setting.leader);
    let successor_in = |run: &Run| run.did.final_leaders.iter().copied().find(|node| *node != setting.leader);
    let successors: BTreeSet<u8> = runs.iter().filter_map(successor_in).collect();
    if successors.is_empty() {
        return Some(initial_leader);
    }

    let names: Vec<_> = successors.into_iter().map(|node| describe_node(setting, node)).collect();
    let qualifier = if runs.iter().all(|run| successor_in(run).is_some()) { "" } else { " in some runs" };
    Some(format!("{initial_leader} at first, but {} took over{qualifier}", names.join(" or ")))
}

fn describe_clients(Cell { setting, series, label, .. }: &Cell) -> String {
    let Setting { clients: client_regions, network, workload, .. } = setting;
    let pattern = match workload.arrivals {
        Arrivals::Closed | Arrivals::Counted(_) => "Each sends its next request as soon as it gets a reply",
        Arrivals::Poisson(_) => "Requests arrive at random intervals",
        Arrivals::Constant(_) => "Requests arrive at regular intervals",
    };

    // Omit the number of clients at a fixed rate, where it doesn't determine the load, or if the row's name has it.
    let shows_count = !setting.is_open_loop() && !series.contains("clients") && !label.contains("clients");
    if network.regions.len() == 1 {
        return if shows_count { format!("{}. {pattern}", workload.clients) } else { pattern.to_lowercase() };
    }

    let count_in = |region: &Region| {
        (0..workload.clients).filter(|client| client_regions[client % client_regions.len()] == *region).count()
    };
    let (occupied, empty): (Vec<Region>, Vec<Region>) =
        (0..network.regions.len()).partition(|region| count_in(region) > 0);

    let list_names =
        |regions: &[Region]| regions.iter().map(|region| network.name_of(*region)).collect::<Vec<_>>().join(", ");

    let distribution = if !shows_count {
        format!("in {}", list_names(&occupied))
    } else if occupied.len() > 1 && occupied.iter().all(|region| count_in(region) == count_in(&occupied[0])) {
        format!("{} in each of {}", count_in(&occupied[0]), list_names(&occupied))
    } else {
        let counts = occupied.iter().map(|region| format!("{} in {}", count_in(region), network.name_of(*region)));
        counts.collect::<Vec<_>>().join(", ")
    };
    let exceptions = if empty.is_empty() { String::new() } else { format!(", but none in {}", list_names(&empty)) };
    format!("{distribution}{exceptions}. {pattern}")
}

fn describe_reads(Cell { contender, setting, .. }: &Cell) -> Option<String> {
    let method = match (setting.workload.read, contender.protocol) {
        (_, Protocol::Cas) => "each read contacts a quorum",
        (Reads::Stale, _) => "any node replies from its local state, which may be stale",
        (_, Protocol::Epaxos) | (Reads::Logged, _) => "each read runs as a command, like a write",
        (Reads::Leased, protocol) if protocol.has_leader() => "the leader replies immediately while it holds a lease",
        (_, protocol) if protocol.has_leader() => "the leader replies after a quorum has confirmed its leadership",
        _ => "a node replies after a quorum has confirmed that its state is current",
    };
    (setting.workload.reads > 0.0).then(|| method.to_owned())
}

/// Describes the faults as the program understood them.
fn describe_faults(cell: &Cell) -> Option<String> {
    let describe_time = |at| if at == 0 { "from the start".to_owned() } else { format!("at {}", format_time(at)) };
    let lines: Vec<_> =
        cell.faults().map(|(at, fault)| format!("{}, {}", describe_time(at), fault.describe())).collect();
    (!lines.is_empty()).then(|| lines.join("; "))
}

/// Explains a protocol's name if its leader is thrifty, that is, if it doesn't contact all nodes.
fn describe_variant(Cell { contender, setting, .. }: &Cell) -> Option<String> {
    let node_count = setting.initial_members().len();
    let quorums = match contender.phase2_quorum.map(usize::from) {
        Some(size) if size <= node_count => {
            format!(
                ". Choosing a value takes {size} of the {node_count} nodes, and an election takes {}",
                node_count + 1 - size
            )
        }
        _ => String::new(),
    };

    let name = contender.name;
    contender
        .is_thrifty()
        .then(|| format!("`{name}` is Multi-Paxos with a thrifty leader, which contacts only a quorum{quorums}"))
}
