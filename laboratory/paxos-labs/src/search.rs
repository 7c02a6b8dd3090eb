//! Uses the model checker to find a shortest run in which a student's rule violates an invariant, and defines the small
//! clusters that it explores.

use std::num::NonZero;

use paxos_check::{Limits, Report, Verdict, check};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Bounds, ChoiceOf, Disk, Header, Invariant, Loopback, Script, World, write_path};

use crate::{Rules, config::Options, decide::Request, node::Node, prints};

/// A small cluster, with limits on what can happen in it. `laboratory/paxos-mutants` searches the same clusters.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClusterSpec {
    pub(crate) node_count: u8,
    /// How many times n1's timer may fire.
    max_timeouts: u32,
    /// How many messages may arrive twice.
    max_duplicates: u16,
    /// How many crashes may happen. If there are any, the search also chooses when each disk sync completes.
    max_crashes: u16,
    /// The node that proposes `b`. The value `a` is always proposed by n1.
    second_proposer: u8,
    /// The maximum number of choices in a run. Some known bugs need longer runs, which are kept in `Lab::stored_runs`.
    max_depth: usize,
    /// Whether a node's messages to itself arrive immediately.
    has_instant_loopback: bool,
    pub(crate) options: Options,
}

impl ClusterSpec {
    /// Three nodes, two of which propose a value. Nothing fails, but messages can arrive in any order. The other
    /// clusters are variations on this one.
    pub(crate) const TWO_PROPOSERS: Self = Self {
        node_count: 3,
        max_timeouts: 0,
        max_duplicates: 0,
        max_crashes: 0,
        second_proposer: 2,
        max_depth: usize::MAX,
        has_instant_loopback: true,
        options: Options::NONE,
    };
    /// n1 can also start a second ballot.
    pub(crate) const WITH_RETRY: Self = Self { max_timeouts: 1, max_depth: 15, ..Self::TWO_PROPOSERS };
    /// One message can arrive twice.
    pub(crate) const WITH_DUPLICATE: Self = Self { max_duplicates: 1, max_depth: 10, ..Self::TWO_PROPOSERS };
    /// One node can crash at any moment.
    pub(crate) const WITH_CRASH: Self = Self { max_crashes: 1, max_depth: 9, ..Self::TWO_PROPOSERS };
    /// n1 proposes both values, and one node can crash at any moment.
    pub(crate) const ONE_PROPOSER_WITH_CRASH: Self = Self { second_proposer: 1, ..Self::WITH_CRASH };
    pub(crate) const FOUR_NODES: Self = Self { node_count: 4, max_depth: 9, ..Self::TWO_PROPOSERS };
    /// Too large to search, so it is used only for stored runs.
    pub(crate) const FIVE_NODES: Self = Self { node_count: 5, ..Self::WITH_RETRY };

    /// Returns the cluster for a run built by `scenario.rs`. A node's messages to itself can be delayed, so a proposer
    /// doesn't have to vote for its own value.
    pub(crate) const fn for_scenario(node_count: u8, options: Options) -> Self {
        Self { node_count, has_instant_loopback: false, options, ..Self::TWO_PROPOSERS }
    }

    /// Returns the same cluster without the options, which `paxos play` doesn't support.
    pub(crate) const fn without_options(self) -> Self {
        Self { options: Options::NONE, ..self }
    }

    /// Returns the script header that describes this cluster.
    pub(crate) fn header(&self) -> Header {
        let mut header = Header::new("basic", self.node_count).expect("a cluster has nodes");
        self.options.write_to(&mut header);

        let disk = if self.max_crashes == 0 { Disk::AtOnce } else { Disk::Manual };
        let loopback = if self.has_instant_loopback { Loopback::AtOnce } else { header.loopback };
        Header { disk, loopback, ..header }
    }

    /// Creates a simulation of this cluster in which every node uses `rules`.
    pub(crate) fn world(&self, rules: &'static Rules) -> World<Node> {
        World::new(self.header().setting(), |id| Node::new(rules, id, self.node_count, self.options))
    }

    /// Returns the client requests and the failures that a search may use.
    pub(crate) fn bounds(&self) -> Bounds<Request<char>> {
        let requests = vec![(NodeId(1), Request::Propose('a')), (NodeId(self.second_proposer), Request::Propose('b'))];
        Bounds {
            fires: self.max_timeouts,
            may_fire: NodeSet::only(NodeId(1)),
            duplicates: self.max_duplicates,
            crashes: self.max_crashes,
            may_crash: NodeSet::first(self.node_count),
            ..Bounds::requests(requests)
        }
    }
}

/// The maximum number of threads that a search uses.
const MAX_THREADS: NonZero<usize> = NonZero::new(4).expect("not zero");

/// A run that violates an invariant.
#[derive(Clone, Debug)]
pub(crate) struct Counterexample {
    pub(crate) cluster: ClusterSpec,
    pub(crate) invariant: Invariant,
    /// The run as script commands.
    pub(crate) commands: String,
}

/// Searches `cluster` for a shortest run that violates one of `invariants`, giving up after `max_states` states. Also
/// returns the number of states explored.
pub(crate) fn find_counterexample(
    cluster: ClusterSpec,
    rules: &'static Rules,
    invariants: &[Invariant],
    max_states: usize,
) -> (Option<Counterexample>, usize) {
    let limits = Limits::default();
    // Each thread reserves address space, which `paxos lab` limits. Several threads would also mix up a trace.
    let threads = if prints::is_tracing() { NonZero::<usize>::MIN } else { limits.threads.min(MAX_THREADS) };
    let limits =
        Limits { invariants: invariants.to_vec(), states: max_states, depth: cluster.max_depth, threads, ..limits };

    let Report { verdict, progress, .. } = check(&cluster.world(rules), &cluster.bounds(), &limits, |_| {});
    let Verdict::Violated { invariant, path } = verdict else { return (None, progress.states) };

    let commands = path_to_commands(cluster, rules, &path);
    (Some(Counterexample { cluster, invariant, commands }), progress.states)
}

/// Converts the choices of a run into script commands.
pub(crate) fn path_to_commands(cluster: ClusterSpec, rules: &'static Rules, path: &[ChoiceOf<Node>]) -> String {
    without_header(&write_path(&cluster.header(), "", cluster.world(rules), path)).to_owned()
}

/// Replays the stored script `text` with `rules`, and returns the run if it violates `invariant`.
pub(crate) fn replay_stored_run(
    cluster: ClusterSpec,
    rules: &'static Rules,
    text: &str,
    invariant: Invariant,
) -> Option<Counterexample> {
    let script = Script::parse(text).ok()?;
    let replayed = script.replay(cluster.world(rules), &mut ()).ok()?;
    if !replayed.violated.iter().any(|(violated, _)| *violated == invariant) {
        return None;
    }

    let (_, command_lines) = script.texts();
    Some(Counterexample { cluster, invariant, commands: command_lines.join("\n") + "\n" })
}

/// Returns the part of a script that follows its header.
pub(crate) fn without_header(script: &str) -> &str {
    script.split_once("\n\n").map_or("", |(_, lines)| lines)
}
