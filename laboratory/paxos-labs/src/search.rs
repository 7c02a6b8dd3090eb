//! The search for a shortest run in which a rule fails.

use std::num::NonZero;

use paxos_check::{Limits, Report, Verdict, check};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Bounds, ChoiceOf, Disk, Header, Invariant, Loopback, Script, World, write_path};

use crate::{Rules, decide::Request, node::Node, site::Options};

/// A small cluster, and the events that can happen in it. `laboratory/paxos-mutants` searches the same ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place {
    pub(crate) nodes: u8,
    /// The number of timers of node 1 that fire.
    fires: u32,
    /// The number of messages that arrive twice.
    duplicates: u16,
    /// The number of crashes. With a crash, the moment of each sync is a choice too.
    crashes: u16,
    /// The node that proposes `b`. Node 1 proposes `a`.
    other: u8,
    /// The maximum number of choices in a run. Some known mistakes need longer runs, which are stored: see
    /// `Lab::known`.
    depth: usize,
    /// Whether a message from a node to itself arrives at once.
    is_local: bool,
    pub(crate) options: Options,
}

impl Place {
    /// Three nodes, of which two propose a value. There are no faults, but messages arrive in any order.
    pub(crate) const TWO: Self = Self {
        nodes: 3,
        fires: 0,
        duplicates: 0,
        crashes: 0,
        other: 2,
        depth: usize::MAX,
        is_local: true,
        options: Options::NONE,
    };
    /// Node 1 can also open a second ballot.
    pub(crate) const RETRY: Self = Self { fires: 1, depth: 15, ..Self::TWO };
    /// One message can arrive twice.
    pub(crate) const TWICE: Self = Self { duplicates: 1, depth: 10, ..Self::TWO };
    /// One node can crash at any moment.
    pub(crate) const CRASH: Self = Self { crashes: 1, depth: 9, ..Self::TWO };
    /// Node 1 proposes both values, and one node can crash at any moment.
    pub(crate) const AGAIN: Self = Self { other: 1, ..Self::CRASH };
    /// Four nodes.
    pub(crate) const FOUR: Self = Self { nodes: 4, depth: 9, ..Self::TWO };
    /// Five nodes, which are too many for a search.
    pub(crate) const FIVE: Self = Self { nodes: 5, ..Self::RETRY };

    /// The cluster of a run that is made from a case. A proposer need not vote for its own value there.
    pub(crate) const fn of_story(nodes: u8, options: Options) -> Self {
        Self { nodes, is_local: false, options, ..Self::TWO }
    }

    /// The same cluster, as `paxos play` knows it.
    pub(crate) const fn without_options(self) -> Self {
        Self { options: Options::NONE, ..self }
    }

    /// The description of this cluster for a script.
    pub(crate) fn header(&self) -> Header {
        let mut header = Header::new("basic", self.nodes).expect("a cluster has nodes");
        self.options.write(&mut header);
        let disk = if self.crashes == 0 { Disk::AtOnce } else { Disk::Manual };
        Header { disk, loopback: if self.is_local { Loopback::AtOnce } else { header.loopback }, ..header }
    }

    /// Creates the cluster.
    pub(crate) fn world(&self, rules: &'static Rules) -> World<Node> {
        World::new(self.header().setting(), |id| Node::new(rules, id, self.nodes, self.options))
    }

    /// The requests and the faults that are possible.
    pub(crate) fn bounds(&self) -> Bounds<Request<char>> {
        let requests = vec![(NodeId(1), Request::Propose('a')), (NodeId(self.other), Request::Propose('b'))];
        Bounds {
            fires: self.fires,
            may_fire: NodeSet::only(NodeId(1)),
            duplicates: self.duplicates,
            crashes: self.crashes,
            may_crash: NodeSet::first(self.nodes),
            ..Bounds::requests(requests)
        }
    }
}

/// The maximum number of threads of a search.
const THREADS: NonZero<usize> = NonZero::new(4).expect("not zero");

/// A run that violates an invariant.
#[derive(Clone, Debug)]
pub(crate) struct Broken {
    pub(crate) place: Place,
    pub(crate) invariant: Invariant,
    /// The commands of the run, as a script contains them.
    pub(crate) commands: String,
}

/// Searches at most `states` states of a cluster for a shortest run that violates one of `invariants`. Also returns the
/// number of searched states.
pub(crate) fn search(
    place: Place,
    rules: &'static Rules,
    invariants: &[Invariant],
    states: usize,
) -> (Option<Broken>, usize) {
    let limits = Limits::default();
    // Each thread reserves addresses, and `paxos lab` limits these.
    let threads = limits.threads.min(THREADS);
    let limits = Limits { invariants: invariants.to_vec(), states, depth: place.depth, threads, ..limits };
    let Report { verdict, progress } = check(&place.world(rules), &place.bounds(), &limits, |_| {});
    let Verdict::Violated { invariant, path } = verdict else { return (None, progress.states) };
    (Some(Broken { place, invariant, commands: commands(place, rules, &path) }), progress.states)
}

/// The choices of a run as the commands of a script.
pub(crate) fn commands(place: Place, rules: &'static Rules, path: &[ChoiceOf<Node>]) -> String {
    without_header(&write_path(&place.header(), "", place.world(rules), path)).to_owned()
}

/// Replays `text`, a stored run of this cluster. Returns it if it violates `invariant` with these rules.
pub(crate) fn replay(place: Place, rules: &'static Rules, text: &str, invariant: Invariant) -> Option<Broken> {
    let script = Script::parse(text).ok()?;
    let replayed = script.replay(place.world(rules), &mut ()).ok()?;
    let is_broken = replayed.violated.iter().any(|(violated, _)| *violated == invariant);
    is_broken.then(|| Broken { place, invariant, commands: script.texts().1.join("\n") + "\n" })
}

/// The lines of a script after its header.
pub(crate) fn without_header(script: &str) -> &str {
    script.split_once("\n\n").map_or("", |(_, lines)| lines)
}
