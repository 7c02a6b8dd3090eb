//! Creates the simulated cluster (`World`) of a script or a recorded run from the name of its protocol.

use std::hash::Hash;

use paxos_cas as cas;
use paxos_catalogue::{
    ENTRIES, Entry, Make, Options, Protocol, Purpose, Registered, StoreNode, Subject, Tuning, Visitor, acceptors, find,
    tuning,
};
use paxos_quorums::{Quorums, Rule};
use paxos_sim::{Header, Invariant, Scriptable, Setting, World};
use serde::{Serialize, de::DeserializeOwned};

/// An operation on a simulated cluster of any protocol.
pub trait InWorld: Sized {
    /// The result of the operation.
    type Output;

    /// Runs the operation. Each call of `fresh` returns a new cluster in its initial state.
    fn run<P>(self, fresh: impl Fn() -> World<P>, kind: &Kind) -> Self::Output
    where
        P: Scriptable<Message: Serialize + DeserializeOwned> + Hash;

    /// Runs the operation in a cluster of stores. By default, this is [`run`](Self::run).
    fn run_stores<P: StoreNode>(self, fresh: impl Fn() -> World<P>, kind: &Kind) -> Self::Output {
        self.run(fresh, kind)
    }
}

/// The Rust code for the processes of a simulated cluster, and the invariants that they must keep.
pub struct Kind {
    /// The paths for `use` declarations.
    pub uses: Vec<&'static str>,
    /// The type of a process.
    pub process: &'static str,
    /// The expression that creates a process.
    pub make: String,
    /// The expression for the invariants in `judged`.
    pub judged_by: &'static str,
    /// The invariants that are checked.
    pub judged: Vec<Invariant>,
}

impl Kind {
    /// Describes a process for which all invariants are checked.
    #[must_use]
    pub fn new(uses: Vec<&'static str>, process: &'static str, make: String) -> Self {
        Self { uses, process, make, judged_by: "Invariant::ALL", judged: Invariant::ALL.to_vec() }
    }
}

/// Runs the operation `what` in the simulated cluster that `header` describes.
///
/// # Errors
///
/// If `header` has a mutant, an unknown protocol or option, or quorums or acceptors that do not fit the protocol.
pub fn enter<W: InWorld>(header: &Header, what: W) -> Result<W::Output, String> {
    let (setting, name) = (header.setting(), header.protocol.as_str());
    if let Some(mutant) = &header.mutant {
        return Err(format!("{mutant} is a mutant, which only the laboratory can run"));
    }
    let options = Options::of(header)?;
    if name == "fast" && !setting.quorums.is_fast(setting.quorums.members()) {
        return Err("Fast Paxos needs larger quorums\nhelp: add `quorums fast` to the script's header".to_owned());
    }
    let Some((entry, is_store)) = find(name) else {
        return Err(format!("invalid protocol {name:?}: expected {}", protocols()));
    };
    let quorums = acceptors(header)?;
    let (rule, first) = (quorums.rule(), quorums.members().len());
    let acceptors = match rule {
        _ if quorums == header.quorums => "quorums".to_owned(),
        Rule::Majority => format!("Quorums::majority(NodeSet::first({first})).expect(\"a majority\")"),
        _ => format!("quorums.rule().of(NodeSet::first({first})).expect(\"quorums\")"),
    };
    let changeable = match (header.options.contains_key("members"), is_store) {
        (false, _) => "",
        (true, false) => ".changeable(paxos_members::Commands::text())",
        (true, true) => ".changeable(Batch::CHANGES)",
    };
    let replica = replica(entry, &options, &acceptors) + changeable;
    let kind = if is_store { of_store(entry, &replica, &options) } else { of_replica(entry, replica) };
    let inside = Inside::new(header, what, quorums, kind);
    Ok(paxos_catalogue::enter(name, &options, Correct(inside)).expect("the protocol is in the catalogue"))
}

/// Runs an operation in a simulated cluster, with the processes of any protocol.
pub struct Inside<W> {
    what: W,
    setting: Setting,
    quorums: Quorums,
    kind: Kind,
    tuning: Tuning,
}

impl<W> Inside<W> {
    /// Will run `what` in the cluster of `header`. Its processes use `quorums`. `kind` describes them, except for their
    /// tuning.
    pub fn new(header: &Header, what: W, quorums: Quorums, mut kind: Kind) -> Self {
        let tuning = tuning(header);
        if tuning != Tuning::NONE {
            kind.make += &format!(".tuned(Tuning::named(&{:?}))", tuning.names().collect::<Vec<_>>());
            kind.uses.push("paxos_sim::{Tunable, Tuning}");
            kind.uses.sort_unstable();
        }
        Self { what, setting: header.setting(), quorums, kind, tuning }
    }
}

impl<W: InWorld> Visitor<String> for Inside<W> {
    type Output = W::Output;

    fn tuning(&self) -> Tuning {
        self.tuning
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> W::Output {
        let Self { what, setting, quorums, kind, .. } = self;
        what.run(|| World::new(setting, |id| make(id, quorums).with_changes()), &kind)
    }
}

/// Runs an operation with a protocol of the catalogue, and not with a mutant.
struct Correct<W>(Inside<W>);

impl<W: InWorld> Visitor<String> for Correct<W> {
    type Output = W::Output;

    fn tuning(&self) -> Tuning {
        self.0.tuning
    }

    /// A script can have any length. The runs of the catalogue and of the page are short, and list all changes.
    fn registers<P: Registered>(self, make: impl Make<P>) -> W::Output {
        if cfg!(target_family = "wasm") {
            self.0.any(make)
        } else {
            self.0.any(cas::Replica::<char, cas::Edit, cas::Recent<cas::Edit>>::new)
        }
    }

    fn store<P: StoreNode>(self, make: impl Make<P>) -> W::Output {
        let Inside { what, setting, quorums, kind, .. } = self.0;
        what.run_stores(|| World::new(setting, |id| make(id, quorums).with_changes()), &kind)
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> W::Output {
        self.0.any(make)
    }
}

/// The names of all protocols, for an error message.
fn protocols() -> String {
    let listed = |names: Vec<&str>| names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ");
    let alone = listed(ENTRIES.iter().map(|entry| entry.name).collect());
    format!(
        "{alone}, or one of the key-value stores built on them: {}",
        listed(Protocol::ALL.map(Protocol::world).to_vec())
    )
}

/// The Rust expression that creates a replica. `acceptors` is the expression for its quorums.
fn replica(entry: &Entry, options: &Options, acceptors: &str) -> String {
    if entry.purpose == Purpose::Graph {
        return format!("Replica::new(id, {acceptors}).retaining({})", options.log.retain);
    }
    if !entry.is_log() {
        return format!("Replica::new(id, {acceptors})");
    }
    if entry.name == "small" {
        return format!("Reads::new(Replica::new(id, {acceptors}))");
    }
    // The other logs have the same options, and each crate exports them.
    let (home, _) = entry.replica.split_once("::").expect("a path begins with its crate");
    let paxos_multi::Options { window, retain } = options.log;
    let thrifty = if options.thrifty { ".thrifty(true)" } else { "" };
    let leased = if options.leases { ".leased(true)" } else { "" };
    format!("Replica::new(id, {acceptors}, {home}::Options {{ window: {window}, retain: {retain} }}){thrifty}{leased}")
}

/// The Rust code for this replica, without a store.
fn of_replica(entry: &Entry, replica: String) -> Kind {
    let process = match entry.purpose {
        Purpose::Registers => "Replica<char, Edit, Vec<Edit>>",
        Purpose::Graph => "Replica<Note>",
        Purpose::Log if entry.name == "small" => "Reads<Replica<String>>",
        Purpose::Decision | Purpose::Log | Purpose::LogWithoutLeader => "Replica<String>",
    };
    Kind::new(vec![entry.replica], process, replica)
}

/// The Rust code for a store on this replica, and its invariants.
fn of_store(entry: &Entry, replica: &str, options: &Options) -> Kind {
    if entry.purpose == Purpose::Registers {
        return Kind::new(vec!["paxos_registers::Registers"], "Registers", "Registers::new(id, quorums)".to_owned());
    }
    let mut uses = vec!["paxos_kv::{Batch, Options, Service}", entry.replica];
    uses.sort_unstable();
    let changeable = if replica.contains(".changeable(") { ".changeable()" } else { "" };
    let kind = match entry.purpose {
        Purpose::Graph => {
            let limits = match (options.store.pipeline, options.store.batch_commands) {
                (0, _) => String::new(),
                (pipeline, batch) => format!(".pipelining({pipeline}, {batch}).sending_once(Egalitarian::LONG)"),
            };
            let store = replica.replace("Replica", "Egalitarian") + &limits;
            Kind::new(vec!["paxos_registers::Egalitarian"], "Egalitarian", store)
        }
        _ => Kind::new(
            uses,
            "Service<Replica<Batch>>",
            format!("Service::new({replica}.with_equal_snapshots(true), {:?}){changeable}", options.store),
        ),
    };
    Kind {
        // A chosen value can be a batch of several commands, and no client has proposed this batch. So validity is not
        // checked.
        judged_by: "Invariant::ALL.map(|all| if all == Invariant::Validity { Invariant::Agreement } else { all })",
        judged: Invariant::ALL.into_iter().filter(|invariant| *invariant != Invariant::Validity).collect(),
        ..kind
    }
}
