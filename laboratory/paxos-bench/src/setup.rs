//! What a table has run: where the nodes, the leader and the clients are, how reads are answered, and what a name
//! means.

use paxos_catalogue::Protocol;

use crate::{Arrivals, Backend, Cell, Measured, Reads, Region, Results, Setting, window::format_time};

impl Results {
    /// A sentence for each part of the set-up. If the rows differ in a part, each of its sentences names its rows.
    pub fn setup(&self) -> Vec<String> {
        let parts: [Part<'_>; 7] = [
            ("Nodes", &|cell| Some(nodes(&cell.setting, &self.backend))),
            ("Jitter", &jitter),
            ("Leader", &leader),
            ("Clients", &|cell| Some(clients(cell))),
            ("Reads", &reads),
            ("Variant", &variant),
            ("Faults", &|cell| faults(cell).filter(|_| self.has_own_faults())),
        ];
        let mut lines = Vec::new();
        for (name, text_of) in parts {
            let mut groups: Vec<(String, Vec<&Measured>)> = Vec::new();
            for (text, point) in self.points.iter().filter_map(|point| Some((text_of(&point.cell)?, point))) {
                match groups.iter_mut().find(|(known, _)| *known == text) {
                    Some((_, rows)) => rows.push(point),
                    None => groups.push((text, vec![point])),
                }
            }
            let is_common = |rows: &[_]| groups.len() == 1 && (name != "Reads" || rows.len() == self.points.len());
            lines.extend(groups.iter().map(|(text, rows)| {
                if is_common(rows) {
                    format!("{name}: {text}.")
                } else {
                    format!("{name} ({}): {text}.", self.named(rows))
                }
            }));
        }
        lines
    }

    /// Whether the user has replaced the faults of the scenario.
    pub(crate) fn has_own_faults(&self) -> bool {
        self.options.contains(" --schedule ") || self.changed_keys().contains(&"faults")
    }

    /// The shortest names that fit these rows, and no other ones.
    fn named(&self, rows: &[&Measured]) -> String {
        let ways: [&dyn Fn(&Measured) -> String; 6] = [
            &|it| it.cell.contender.display_title(),
            &|it| it.cell.display(&it.cell.panel),
            &|it| it.cell.display(&it.cell.label),
            &|it| it.cell.display(it.cell.variation()),
            &|it| it.cell.display(&it.cell.series),
            &|it| self.row_name(it),
        ];
        let exactly = |name: &dyn Fn(&Measured) -> String| {
            let mut names: Vec<String> = Vec::new();
            for name in rows.iter().map(|row| name(row)) {
                if !names.contains(&name) {
                    names.push(name);
                }
            }
            let named = self.points.iter().filter(|point| names.contains(&name(point))).count();
            (named == rows.len() && !names.contains(&String::new())).then(|| names.join("; "))
        };
        ways.into_iter().filter_map(exactly).min_by_key(String::len).unwrap_or_default()
    }
}

/// The name of a part of the set-up, and its text for a point that has this part.
type Part<'a> = (&'a str, &'a dyn Fn(&Cell) -> Option<String>);

fn nodes(setting @ Setting { nodes, network, .. }: &Setting, backend: &Backend) -> String {
    if backend.is_real() {
        format!("{} on this machine", nodes.len())
    } else if network.regions.len() == 1 {
        let time = format_time(network.way(0, 0));
        let more = if setting.longest_delay_of_links() == 0 { "" } else { " plus any extra delay on the link" };
        format!("{} in the same region as the clients, with a message delay of {time}{more}", nodes.len())
    } else {
        (1..=nodes.len() as u8).map(|node| node_in_place(setting, node)).collect::<Vec<_>>().join(", ")
    }
}

/// A node, with its place if there are several.
fn node_in_place(Setting { nodes, network, .. }: &Setting, node: u8) -> String {
    let place = network.name_of(nodes[usize::from(node) - 1]);
    if network.regions.len() == 1 { format!("n{node}") } else { format!("n{node} in {place}") }
}

fn jitter(Cell { setting, .. }: &Cell) -> Option<String> {
    let mean = setting.network.jitter;
    (0 < mean)
        .then(|| format!("{} on average for messages between nodes, and none for client messages", format_time(mean)))
}

fn leader(Cell { contender, setting, .. }: &Cell) -> Option<String> {
    contender.protocol.has_leader().then(|| node_in_place(setting, setting.leader))
}

fn clients(Cell { setting, series, label, .. }: &Cell) -> String {
    let Setting { clients: places, network, workload, .. } = setting;
    let kind = match workload.arrivals {
        Arrivals::Closed | Arrivals::Counted(_) => "Each sends its next request as soon as it gets a reply",
        Arrivals::Poisson(_) => "Requests arrive at random intervals",
        Arrivals::Constant(_) => "Requests arrive at regular intervals",
    };
    // With a rate, the number of clients is no part of the load. And the name of a row need not be repeated.
    let has_count = !setting.is_open_loop() && !series.contains("clients") && !label.contains("clients");
    if network.regions.len() == 1 {
        return if has_count { format!("{}. {kind}", workload.clients) } else { kind.to_lowercase() };
    }
    let count = |region: &Region| (0..workload.clients).filter(|nth| places[nth % places.len()] == *region).count();
    let (with, without): (Vec<Region>, Vec<Region>) = (0..network.regions.len()).partition(|it| 0 < count(it));
    let names = |all: &[Region]| all.iter().map(|it| network.name_of(*it)).collect::<Vec<_>>().join(", ");
    let some = if !has_count {
        format!("in {}", names(&with))
    } else if 1 < with.len() && with.iter().all(|region| count(region) == count(&with[0])) {
        format!("{} in each of {}", count(&with[0]), names(&with))
    } else {
        with.iter().map(|it| format!("{} in {}", count(it), network.name_of(*it))).collect::<Vec<_>>().join(", ")
    };
    let none = if without.is_empty() { String::new() } else { format!(", but none in {}", names(&without)) };
    format!("{some}{none}. {kind}")
}

fn reads(Cell { contender, setting, .. }: &Cell) -> Option<String> {
    let how = match (setting.workload.read, contender.protocol) {
        (_, Protocol::Cas) => "each read contacts a quorum",
        (Reads::Stale, _) => "any node replies from its local state, which may be stale",
        (_, Protocol::Epaxos) | (Reads::Logged, _) => "each read runs as a command, like a write",
        (Reads::Leased, protocol) if protocol.has_leader() => "the leader replies immediately while it holds a lease",
        (_, protocol) if protocol.has_leader() => "the leader replies after a quorum has confirmed its leadership",
        _ => "a node replies after a quorum has confirmed that its state is current",
    };
    (0.0 < setting.workload.reads).then(|| how.to_owned())
}

/// The faults as they were understood.
fn faults(Cell { setting, .. }: &Cell) -> Option<String> {
    let lines: Vec<_> =
        setting.faults.iter().map(|(at, fault)| format!("at {}, {}", format_time(*at), fault.describe())).collect();
    (!lines.is_empty()).then(|| lines.join("; "))
}

/// What the name of a protocol means, if its leader does not simply ask all nodes.
fn variant(Cell { contender, setting, .. }: &Cell) -> Option<String> {
    let nodes = setting.first_members().len();
    let quorums =
        contender.phase2_quorum.map(usize::from).filter(|few| *few <= nodes).map_or_else(String::new, |few| {
            format!(". Choosing a value takes {few} of the {nodes} nodes, and an election takes {}", nodes + 1 - few)
        });
    let name = contender.name;
    contender
        .is_thrifty()
        .then(|| format!("`{name}` is Multi-Paxos with a thrifty leader, which contacts only a quorum{quorums}"))
}
