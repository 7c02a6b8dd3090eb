//! Creates the simulated cluster (`World`) that the header of a script or recorded run describes.
//!
//! The cluster's type depends on a protocol name that is known only at run time, so callers pass in a generic
//! [`WorldTask`] to run on it. The *catalogue* of protocols (`paxos-catalogue`) resolves the name and calls a
//! [`Visitor`] with the right type.
//!
//! The rest of this file generates Rust source code that creates the same nodes, or *processes*, so that a run can be
//! exported as a test.

use std::hash::Hash;

use paxos_cas as cas;
use paxos_catalogue::{
    ENTRIES, Entry, Make, Options, Protocol, Purpose, Registered, StoreNode, Subject, Tuning, Visitor, acceptors, find,
    tuning,
};
use paxos_quorums::{Quorums, Rule};
use paxos_sim::{Header, Invariant, Scriptable, Setting, World};
use serde::{Serialize, de::DeserializeOwned};

/// A task that can run on a simulated cluster of any protocol.
pub trait WorldTask: Sized {
    /// The result of the task.
    type Output;

    /// Runs the task. Each call to `new_world` returns a new cluster in its initial state.
    fn run<P>(self, new_world: impl Fn() -> World<P>, spec: &ProcessSpec) -> Self::Output
    where
        P: Scriptable<Message: Serialize + DeserializeOwned> + Hash;

    /// Runs the task on a cluster of key-value stores. The default implementation calls [`run`](Self::run).
    fn run_stores<P: StoreNode>(self, new_world: impl Fn() -> World<P>, spec: &ProcessSpec) -> Self::Output {
        self.run(new_world, spec)
    }
}

/// Describes the processes of a simulated cluster: the invariants that they must satisfy, and the Rust source code that
/// creates them, from which a run can be exported as a test.
pub struct ProcessSpec {
    /// The paths that the code has to import.
    pub imports: Vec<&'static str>,
    /// The type of a process, as Rust code.
    pub process_type: &'static str,
    /// The expression that creates a process.
    pub constructor: String,
    /// The expression that evaluates to `invariants`.
    pub invariants_expression: &'static str,
    /// The invariants to check.
    pub invariants: Vec<Invariant>,
}

impl ProcessSpec {
    /// Describes a process that must satisfy all invariants.
    #[must_use]
    pub fn new(imports: Vec<&'static str>, process_type: &'static str, constructor: String) -> Self {
        Self {
            imports,
            process_type,
            constructor,
            invariants_expression: "Invariant::ALL",
            invariants: Invariant::ALL.to_vec(),
        }
    }
}

/// Runs `task` on the simulated cluster that `header` describes.
///
/// # Errors
///
/// If `header` specifies a mutant (a protocol with a deliberate bug), an unknown protocol or option, or quorums or
/// acceptors that don't suit the protocol.
pub fn run_in_world<W: WorldTask>(header: &Header, task: W) -> Result<W::Output, String> {
    let setting = header.setting();
    let protocol_name = header.protocol.as_str();
    if let Some(mutant) = &header.mutant {
        return Err(format!("{mutant} is a mutant, which only the laboratory can run"));
    }
    let options = Options::of(header)?;
    if protocol_name == "fast" && !setting.quorums.is_fast(setting.quorums.members()) {
        return Err("Fast Paxos needs larger quorums\nhelp: add `quorums fast` to the script's header".to_owned());
    }
    let Some((entry, is_store)) = find(protocol_name) else {
        return Err(format!("invalid protocol {protocol_name:?}: expected {}", protocol_list()));
    };
    let quorums = acceptors(header)?;

    // Generate the Rust code that creates the same processes.
    let rule = quorums.rule();
    let acceptor_count = quorums.members().len();
    let quorums_expression = match rule {
        _ if quorums == header.quorums => "quorums".to_owned(),
        Rule::Majority => format!("Quorums::majority(NodeSet::first({acceptor_count})).expect(\"a majority\")"),
        _ => format!("quorums.rule().of(NodeSet::first({acceptor_count})).expect(\"quorums\")"),
    };
    // The `members` option enables membership changes.
    let changeable_call = match (header.options.contains_key("members"), is_store) {
        (false, _) => "",
        (true, false) => ".changeable(paxos_members::Commands::text())",
        (true, true) => ".changeable(Batch::CHANGES)",
    };
    let replica_expression = replica_constructor(entry, &options, &quorums_expression) + changeable_call;
    let spec = if is_store {
        store_spec(entry, &replica_expression, &options)
    } else {
        replica_spec(entry, replica_expression)
    };

    let runner = TaskRunner::new(header, task, quorums, spec);
    Ok(paxos_catalogue::enter(protocol_name, &options, CorrectProtocolRunner(runner))
        .expect("the protocol is in the catalogue"))
}

/// A catalogue visitor that builds a simulated cluster from the processes of any protocol and runs a task on it.
pub struct TaskRunner<W> {
    task: W,
    setting: Setting,
    quorums: Quorums,
    spec: ProcessSpec,
    tuning: Tuning,
}

impl<W> TaskRunner<W> {
    /// Prepares to run `task` on the cluster that `header` describes, with processes that use `quorums`. `spec`
    /// describes those processes without their tuning (the optional optimisations that `header` enables), which is
    /// added here. The code states even an empty tuning, because the default gains options in later versions.
    pub fn new(header: &Header, task: W, quorums: Quorums, mut spec: ProcessSpec) -> Self {
        let tuning = tuning(header);
        if is_tunable(&header.protocol) {
            spec.constructor += &format!(".tuned({})", tuning_expression(tuning));
            spec.imports.push("paxos_sim::{Tunable, Tuning}");
            spec.imports.sort_unstable();
        }
        Self { task, setting: header.setting(), quorums, spec, tuning }
    }
}

impl<W: WorldTask> Visitor<String> for TaskRunner<W> {
    type Output = W::Output;

    fn tuning(&self) -> Tuning {
        self.tuning
    }

    /// Runs the task on a cluster of the processes that `make` creates, with membership changes enabled if the protocol
    /// supports them.
    fn any<P: Subject>(self, make: impl Make<P>) -> W::Output {
        let Self { task, setting, quorums, spec, .. } = self;
        task.run(|| World::new(setting, |id| make(id, quorums).with_changes()), &spec)
    }
}

/// Runs a task on one of the catalogue's correct protocols, as opposed to a mutant.
struct CorrectProtocolRunner<W>(TaskRunner<W>);

impl<W: WorldTask> Visitor<String> for CorrectProtocolRunner<W> {
    type Output = W::Output;

    fn tuning(&self) -> Tuning {
        self.0.tuning
    }

    /// Runs the task on CASPaxos registers. A script can be arbitrarily long, so its registers list only their recent
    /// changes. The catalogue's own runs and those on the web page are short, and list every change.
    fn registers<P: Registered>(self, make: impl Make<P>) -> W::Output {
        if cfg!(target_family = "wasm") {
            self.0.any(make)
        } else {
            self.0.any(cas::Replica::<char, cas::Edit, cas::Recent<cas::Edit>>::new)
        }
    }

    /// Runs the task on key-value stores, through [`WorldTask::run_stores`].
    fn store<P: StoreNode>(self, make: impl Make<P>) -> W::Output {
        let TaskRunner { task, setting, quorums, spec, .. } = self.0;
        task.run_stores(|| World::new(setting, |id| make(id, quorums).with_changes()), &spec)
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> W::Output {
        self.0.any(make)
    }
}

/// Lists the names of all protocols, for an error message.
fn protocol_list() -> String {
    let quote_all = |names: Vec<&str>| names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ");
    let protocols = quote_all(ENTRIES.iter().map(|entry| entry.name).collect());
    format!(
        "{protocols}, or one of the key-value stores built on them: {}",
        quote_all(Protocol::ALL.map(Protocol::script_name).to_vec())
    )
}

/// Whether the processes of this protocol or store accept a [`Tuning`].
fn is_tunable(protocol_name: &str) -> bool {
    find(protocol_name).is_some_and(|(entry, _)| match entry.purpose {
        Purpose::Log => entry.name != "small",
        Purpose::LogWithoutLeader | Purpose::Graph => true,
        Purpose::Decision | Purpose::Registers => false,
    })
}

/// Returns the Rust expression for `tuning`.
fn tuning_expression(tuning: Tuning) -> String {
    if tuning == Tuning::NONE {
        return "Tuning::NONE".to_owned();
    }
    format!("Tuning::named(&{:?})", tuning.names().collect::<Vec<_>>())
}

/// Returns the Rust expression that creates a replica, given the expression for its `quorums`.
fn replica_constructor(entry: &Entry, options: &Options, quorums: &str) -> String {
    if entry.purpose == Purpose::Graph {
        return format!("Replica::new(id, {quorums}).retaining({})", options.log.retain);
    }
    if !entry.is_log() {
        return format!("Replica::new(id, {quorums})");
    }
    if entry.name == "small" {
        return format!("Reads::new(Replica::new(id, {quorums}))");
    }

    // The remaining logs share the same `Options` type, which each of their crates exports.
    let (crate_name, _) = entry.replica.split_once("::").expect("a path begins with its crate");
    let paxos_multi::Options { window, retain } = options.log;
    let thrifty = if options.thrifty { ".thrifty(true)" } else { "" };
    let leased = if options.leases { ".leased(true)" } else { "" };
    format!(
        "Replica::new(id, {quorums}, {crate_name}::Options {{ window: {window}, retain: {retain} }}){thrifty}{leased}"
    )
}

/// Describes a bare replica, without a store.
fn replica_spec(entry: &Entry, replica_expression: String) -> ProcessSpec {
    let process_type = match entry.purpose {
        Purpose::Registers => "Replica<char, Edit, Vec<Edit>>",
        Purpose::Graph => "Replica<Note>",
        Purpose::Log if entry.name == "small" => "Reads<Replica<String>>",
        Purpose::Decision | Purpose::Log | Purpose::LogWithoutLeader => "Replica<String>",
    };
    ProcessSpec::new(vec![entry.replica], process_type, replica_expression)
}

/// Describes a store that is built on the replica that `replica_expression` creates.
fn store_spec(entry: &Entry, replica_expression: &str, options: &Options) -> ProcessSpec {
    if entry.purpose == Purpose::Registers {
        return ProcessSpec::new(
            vec!["paxos_registers::Registers"],
            "Registers",
            "Registers::new(id, quorums)".to_owned(),
        );
    }

    let mut imports = vec!["paxos_kv::{Batch, Options, Service}", entry.replica];
    imports.sort_unstable();
    let changeable_call = if replica_expression.contains(".changeable(") { ".changeable()" } else { "" };
    let spec = match entry.purpose {
        // Egalitarian Paxos has its own store type. A pipeline of 0 needs no extra calls.
        Purpose::Graph => {
            let pipelining_calls = match (options.store.pipeline, options.store.batch_commands) {
                (0, _) => String::new(),
                (pipeline, batch) => format!(".pipelining({pipeline}, {batch}).sending_once(Egalitarian::LONG)"),
            };
            let store_expression = replica_expression.replace("Replica", "Egalitarian") + &pipelining_calls;
            ProcessSpec::new(vec!["paxos_registers::Egalitarian"], "Egalitarian", store_expression)
        }
        _ => ProcessSpec::new(
            imports,
            "Service<Replica<Batch>>",
            format!(
                "Service::new({replica_expression}.with_equal_snapshots(true), {:?}){changeable_call}",
                options.store
            ),
        ),
    };

    ProcessSpec {
        // Validity isn't checked, because a chosen value can be a batch of several commands that no client proposed as
        // a whole.
        invariants_expression: "Invariant::ALL.map(|all| if all == Invariant::Validity { Invariant::Agreement } \
                                else { all })",
        invariants: Invariant::ALL.into_iter().filter(|invariant| *invariant != Invariant::Validity).collect(),
        ..spec
    }
}
