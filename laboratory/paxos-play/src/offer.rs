//! Lists the protocols and bugs that the `paxos play` page offers, and creates the board that a script asks for.
//!
//! A *board* is the simulated cluster, or the single node with its disk, to which a student applies commands. A
//! *mutant* is a version of a protocol with one deliberate bug.

use paxos_board::{Board, Clients, Decides, Game, Kind, MAX_NODES, Offer, Rule};
use paxos_catalogue::{
    ENTRIES, Entry, Make, Options, Protocol, Purpose, Subject, Tuning, Visitor, acceptors, find, tuning,
};
use paxos_judge::Explanation;
use paxos_lab_log::{PROTOCOL as LAB_PROTOCOL, WRONG as INCORRECT_LAB_RULES, Wrong};
use paxos_mutants::{Exposure, History, Mutant, WrongService, split_disk_script, store_world, visit};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Header, Script, World};

use crate::{disk::DiskBoard, lab, search::search};

/// Everything that the `paxos play` page can show, in the form that the engine in `paxos-board` expects.
pub const OFFER: Offer = Offer {
    board,
    texts: split_disk_script,
    protocols: || ENTRIES.iter().map(|entry| (entry.name, entry.about)).collect(),
    rules: breakable_rules,
    search: |protocol, mutant, depth, should_continue| {
        let result = search(protocol, mutant, depth, should_continue)?;
        serde_json::to_string(&result).map_err(|error| error.to_string())
    },
};

/// Creates the board that a script's header describes. A header consists of lines such as `protocol basic` and
/// `nodes 3`.
///
/// # Errors
///
/// Fails if the header is invalid or describes a cluster that the page can't show.
pub fn board(header_text: &str) -> Result<Box<dyn Board>, String> {
    if split_disk_script(header_text).is_some() {
        return Ok(Box::new(DiskBoard::new(header_text)?));
    }

    let header = Script::parse(header_text).map_err(|error| error.to_string())?.header;
    if header.quorums.members().len() > MAX_NODES {
        return Err(format!("the page can show at most {MAX_NODES} nodes"));
    }
    if header.protocol == LAB_PROTOCOL {
        return lab::board(header);
    }

    // The name selects either a protocol or a key-value store that runs on top of one.
    let Some((entry, is_store)) = find(&header.protocol) else {
        let names = ENTRIES.iter().map(|entry| entry.name).chain(Protocol::ALL.map(Protocol::script_name));
        let expected = names.chain([LAB_PROTOCOL]).collect::<Vec<_>>().join(", ");
        return Err(format!("invalid protocol {:?}: expected one of {expected}", header.protocol));
    };

    let options = Options::of(&header)?;
    let acceptors = acceptors(&header)?;
    let quorums = header.quorums;
    let is_fast_paxos = ["fast", "log-fast"].contains(&entry.name);
    if is_fast_paxos && !quorums.is_fast(quorums.members()) {
        return Err("Fast Paxos requires larger quorums\nhelp: add `quorums fast` to the script's header".to_owned());
    }

    let mutant = header.mutant.as_deref().map(str::parse::<Mutant>).transpose()?;
    if let Some(mutant) = mutant.filter(|mutant| mutant.protocol() != header.protocol) {
        return Err(format!("{mutant} is a mutant of protocol {}, not {}", mutant.protocol(), header.protocol));
    }

    let builder = BoardBuilder { kind: board_kind(entry, is_store, mutant), mutant, header, acceptors };
    Ok(match mutant {
        Some(_) if is_store => builder.build_with_client_history(),
        _ => visit(&builder.header.protocol.clone(), mutant, &options, builder),
    })
}

/// Tells the board what kind of protocol it runs, and which rule is broken if there is a mutant.
fn board_kind(entry: &'static Entry, is_store: bool, mutant: Option<Mutant>) -> Kind {
    let decides = match entry.purpose {
        Purpose::Decision => Decides::Value,
        Purpose::Log => Decides::Log { has_leader: true },
        Purpose::LogWithoutLeader => Decides::Log { has_leader: false },
        Purpose::Registers => Decides::Registers,
        Purpose::Graph => Decides::Graph,
    };
    Kind {
        name: entry.name,
        about: entry.about,
        decides,
        is_store,
        broken_rule: mutant.map(Mutant::rule),
        values: COLOURS,
    }
}

/// Lists the rules that a student can break: one for each mutant, and one for each incorrect rule from the labs.
fn breakable_rules() -> Vec<Rule> {
    let mutant_rule = |mutant: Mutant| {
        let needs_stored_script = matches!(mutant.exposure(), Exposure::Clients | Exposure::Disk | Exposure::Leases(_));
        let header_texts = match Script::parse(mutant.script()) {
            Ok(script) => {
                let (header_lines, _commands) = script.texts();
                header_lines.into_iter().map(str::to_owned).collect()
            }
            Err(_) => Vec::new(), // a disk script has a different format
        };
        Rule {
            mutant: mutant.name().to_owned(),
            protocol: mutant.protocol().to_owned(),
            rule: mutant.rule().to_owned(),
            head: header_texts,
            script: needs_stored_script.then(|| mutant.script().to_owned()),
        }
    };

    let lab_rule = |incorrect_rule: &Wrong| Rule {
        mutant: incorrect_rule.name.to_owned(),
        protocol: LAB_PROTOCOL.to_owned(),
        rule: format!("{}: {}", incorrect_rule.lab, incorrect_rule.does),
        head: Vec::new(),
        script: Some(incorrect_rule.script.to_owned()),
    };

    Mutant::all().map(mutant_rule).chain(INCORRECT_LAB_RULES.iter().map(lab_rule)).collect()
}

/// Builds the board for a cluster. As a [`Visitor`], it is called with the node type of the selected protocol.
struct BoardBuilder {
    header: Header,
    kind: Kind,
    mutant: Option<Mutant>,
    /// The quorums over the initial acceptors, which may be only some of the nodes.
    acceptors: Quorums,
}

impl BoardBuilder {
    /// Builds the board for a mutant of the key-value store. This board also checks the client history, because some of
    /// the store's bugs are visible only to clients.
    fn build_with_client_history(self) -> Box<dyn Board> {
        let takes_snapshots = true;
        let world = store_world(self.mutant, self.header.setting(), takes_snapshots);

        let clients = Box::new(HistoryChecker { history: History::default() });
        let leader_ballot = |node: &WrongService| node.service().replica().replica().leads();
        let execution_hooks = None;
        Box::new(Game::new(self.header, self.kind, world, leader_ballot, Some(clients), execution_hooks))
    }
}

impl Visitor<String> for BoardBuilder {
    type Output = Box<dyn Board>;

    fn tuning(&self) -> Tuning {
        tuning(&self.header)
    }

    fn any<P: Subject>(self, new_node: impl Make<P>) -> Box<dyn Board> {
        let Self { header, kind, acceptors, .. } = self;
        let world = World::new(header.setting(), |id| new_node(id, acceptors).with_changes());

        let clients = None;
        let execution_hooks = None;
        Box::new(Game::new(header, kind, world, P::leads, clients, execution_hooks))
    }
}

/// Records the requests and responses of a store's clients, and checks that they are linearizable.
struct HistoryChecker {
    history: History,
}

impl Clients<WrongService> for HistoryChecker {
    fn observe(&mut self, happening: &Happening<'_, WrongService>) {
        self.history.record(happening);
    }

    fn linearizability_violation(&self) -> Option<Explanation> {
        self.history.linearizability_violation()
    }

    fn clone_box(&self) -> Box<dyn Clients<WrongService>> {
        Box::new(Self { history: self.history.clone() })
    }
}

/// The values that the page suggests as proposals, one for each node.
const COLOURS: [&str; MAX_NODES] = ["blue", "red", "green", "yellow", "white", "black", "grey"];
