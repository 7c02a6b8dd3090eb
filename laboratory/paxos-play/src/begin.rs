//! What the page offers, and the boards that it creates from the heads of scripts.

use paxos_board::{Board, Clients, Decides, Game, Kind, MAX_NODES, Offer, Rule};
use paxos_catalogue::{
    ENTRIES, Entry, Make, Options, Protocol, Purpose, Subject, Tuning, Visitor, acceptors, find, tuning,
};
use paxos_judge::Explanation;
use paxos_lab_log::{PROTOCOL, WRONG, Wrong};
use paxos_mutants::{Exposure, History, Mutant, WrongService, split_disk_script, store_world, visit};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Header, Script, World};

use crate::{disk::OneDisk, lab, search::search};

/// What the page of `paxos play` offers.
pub const OFFER: Offer = Offer {
    board,
    texts: split_disk_script,
    protocols: || ENTRIES.iter().map(|entry| (entry.name, entry.about)).collect(),
    rules,
    search: |protocol, mutant, depth, is_wanted| {
        let searched = search(protocol, mutant, depth, is_wanted)?;
        serde_json::to_string(&searched).map_err(|error| error.to_string())
    },
};

/// Creates a cluster from the head of a script, such as `protocol basic` and `nodes 3`.
///
/// # Errors
///
/// If the head is not valid, or if the page cannot show such a cluster.
pub fn board(head: &str) -> Result<Box<dyn Board>, String> {
    if split_disk_script(head).is_some() {
        return Ok(Box::new(OneDisk::new(head)?));
    }
    let header = Script::parse(head).map_err(|error| error.to_string())?.header;
    if MAX_NODES < header.quorums.members().len() {
        return Err(format!("the page can show at most {MAX_NODES} nodes"));
    }
    if header.protocol == PROTOCOL {
        return lab::board(header);
    }
    let Some((entry, is_store)) = find(&header.protocol) else {
        let known = ENTRIES.iter().map(|entry| entry.name).chain(Protocol::ALL.map(Protocol::world));
        let known = known.chain([PROTOCOL]).collect::<Vec<_>>().join(", ");
        return Err(format!("invalid protocol {:?}: expected one of {known}", header.protocol));
    };
    let (options, acceptors) = (Options::of(&header)?, acceptors(&header)?);
    let quorums = header.quorums;
    if ["fast", "log-fast"].contains(&entry.name) && !quorums.is_fast(quorums.members()) {
        return Err("Fast Paxos requires larger quorums\nhelp: add `quorums fast` to the script's header".to_owned());
    }
    let mutant = header.mutant.as_deref().map(str::parse::<Mutant>).transpose()?;
    if let Some(mutant) = mutant.filter(|mutant| mutant.protocol() != header.protocol) {
        return Err(format!("{mutant} is a mutant of protocol {}, not {}", mutant.protocol(), header.protocol));
    }
    let begin = Begin { kind: kind(entry, is_store, mutant), mutant, header, acceptors };
    Ok(match mutant {
        Some(_) if is_store => begin.clients(),
        _ => visit(&begin.header.protocol.clone(), mutant, &options, begin),
    })
}

fn kind(entry: &'static Entry, is_store: bool, mutant: Option<Mutant>) -> Kind {
    let decides = match entry.purpose {
        Purpose::Decision => Decides::Value,
        Purpose::Log => Decides::Log { has_leader: true },
        Purpose::LogWithoutLeader => Decides::Log { has_leader: false },
        Purpose::Registers => Decides::Registers,
        Purpose::Graph => Decides::Graph,
    };
    let (name, about, broken_rule) = (entry.name, entry.about, mutant.map(Mutant::rule));
    Kind { name, about, decides, is_store, broken_rule, values: COLOURS }
}

/// The rules that a student can break.
fn rules() -> Vec<Rule> {
    let rule = |mutant: Mutant| {
        let is_stored = matches!(mutant.exposure(), Exposure::Clients | Exposure::Disk | Exposure::Leases(_));
        let head = Script::parse(mutant.script()).map_or_else(
            |_| Vec::new(), // the script of a disk
            |script| script.texts().0.into_iter().map(str::to_owned).collect(),
        );
        Rule {
            mutant: mutant.name().to_owned(),
            protocol: mutant.protocol().to_owned(),
            rule: mutant.rule().to_owned(),
            head,
            script: is_stored.then(|| mutant.script().to_owned()),
        }
    };
    let of_lab = |wrong: &Wrong| Rule {
        mutant: wrong.name.to_owned(),
        protocol: PROTOCOL.to_owned(),
        rule: format!("{}: {}", wrong.lab, wrong.does),
        head: Vec::new(),
        script: Some(wrong.script.to_owned()),
    };
    Mutant::all().map(rule).chain(WRONG.iter().map(of_lab)).collect()
}

/// Creates the board of a protocol.
struct Begin {
    header: Header,
    kind: Kind,
    mutant: Option<Mutant>,
    acceptors: Quorums,
}

impl Begin {
    /// Creates the board of a store with a wrong rule. Only its clients can see some of these mistakes.
    fn clients(self) -> Box<dyn Board> {
        let world = store_world(self.mutant, self.header.setting(), true);
        let clients = Box::new(Judged(History::default()));
        let leads = |node: &WrongService| node.service().replica().replica().leads();
        Box::new(Game::new(self.header, self.kind, world, leads, Some(clients), None))
    }
}

impl Visitor<String> for Begin {
    type Output = Box<dyn Board>;

    fn tuning(&self) -> Tuning {
        tuning(&self.header)
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> Box<dyn Board> {
        let Self { header, kind, acceptors, .. } = self;
        let world = World::new(header.setting(), |id| make(id, acceptors).with_changes());
        Box::new(Game::new(header, kind, world, P::leads, None, None))
    }
}

/// The client history of a store with a wrong rule.
struct Judged(History);

impl Clients<WrongService> for Judged {
    fn observe(&mut self, happening: &Happening<'_, WrongService>) {
        self.0.record(happening);
    }

    fn linearizability_violation(&self) -> Option<Explanation> {
        self.0.linearizability_violation()
    }

    fn clone_box(&self) -> Box<dyn Clients<WrongService>> {
        Box::new(Self(self.0.clone()))
    }
}

const COLOURS: [&str; MAX_NODES] = ["blue", "red", "green", "yellow", "white", "black", "grey"];
