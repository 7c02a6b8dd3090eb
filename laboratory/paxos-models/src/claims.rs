//! The claims: all searches of the model checker that the workspace relies on, with their expected results.

mod cas;
#[cfg(feature = "coordination")]
mod coordination;
mod epaxos;
mod log;
mod members;
mod shipped;

use std::{io, path::Path};

use paxos::cas::Edit;
use paxos_check::{Checkable, Limits, Progress, Report, Verdict, check, check_with_file};
use paxos_messages::{Tunable, Tuning, multi, single::Request};
use paxos_process::{NodeId, NodeSet, Process as _};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Disk, Loopback, Setting, World};

pub use cas::cas;
#[cfg(feature = "coordination")]
pub use coordination::{Holder, coordination, late_expiry};
pub use epaxos::epaxos;
pub use log::{instances, multi, raft, small};
pub use members::{Unanswered, changeable, members};
pub use shipped::{Apart, shipped};

use crate::changed::{Change, Changed};

/// The protocol of a claim, with the bounds of the search.
#[derive(Clone, Debug)]
pub enum Protocol {
    /// Basic Paxos.
    Basic(Bounds<Request<char>>),
    /// Fast Paxos.
    Fast(Bounds<Request<char>>),
    /// Multi-Paxos.
    Multi(Bounds<multi::Request<char>>),
    /// Multi-Paxos in a network that loses all heartbeats. So the leader reports how far the log is chosen only with
    /// its next proposal.
    Quiet(Bounds<multi::Request<char>>),
    /// The same as `Quiet`, but the leader is thrifty: it sends its proposals only to as many acceptors as it needs.
    Thrifty(Bounds<multi::Request<char>>),
    /// Multi-Paxos in a network that is [`Apart`].
    Apart(Bounds<multi::Request<char>>),
    /// Multi-Paxos whose members change. The log begins with this many of the nodes: see [`changeable`].
    Changing(u8, Bounds<multi::Request<char>>),
    /// The same as `Changing`, but the answers to heartbeats are not lost.
    Answered(u8, Bounds<multi::Request<char>>),
    /// Multi-Paxos in one file, with its layer for reads.
    Small(Bounds<multi::Request<char>>),
    /// A log without a leader, in which Basic Paxos decides each slot.
    OfBasic(Bounds<multi::Request<char>>),
    /// A log without a leader, in which Fast Paxos decides each slot.
    OfFast(Bounds<multi::Request<char>>),
    /// Raft.
    Raft(Bounds<multi::Request<char>>),
    /// Raft in a network that is [`Apart`].
    RaftApart(Bounds<multi::Request<char>>),
    /// Raft whose members change. The log begins with node 1 alone, and a change is its text.
    Joint(Bounds<multi::Request<String>>),
    /// CASPaxos.
    Cas(Bounds<paxos::cas::Request<char, Edit>>),
    /// Egalitarian Paxos, after these commands of a script.
    Epaxos(&'static str, Bounds<paxos::epaxos::Request<paxos::epaxos::Note>>),
    /// The coordination service, from the state [`late_expiry`] on.
    #[cfg(feature = "coordination")]
    LateExpiry(Bounds<paxos_kv::Request>),
}

/// A search of the model checker, with its expected result.
#[derive(Clone, Debug)]
pub struct Claim {
    /// The name on the command line. It ends in `-short` if the claim has the star that [`basic`] explains.
    pub name: &'static str,
    /// A short description of the runs.
    pub what: &'static str,
    /// The settings of the simulated cluster.
    pub setting: Setting,
    /// The protocol and the bounds.
    pub protocol: Protocol,
    /// The switches of Multi-Paxos and Raft.
    pub tuning: Tuning,
    /// The maximum number of choices in a run. `None` means that there is no maximum, so the search is exhaustive.
    pub depth: Option<usize>,
    /// The expected number of distinct states.
    pub states: usize,
    /// Whether the search is small enough for the tests. `cargo paxos check claims` also runs the longer searches.
    pub quick: bool,
    /// Whether the search takes so long that `cargo paxos check claims` runs it only if the user names it or adds
    /// `--large`.
    pub large: bool,
}

impl Claim {
    /// A search of all runs that is small enough for the tests. [`about`](Self::about) adds the description.
    const fn new(name: &'static str, setting: Setting, protocol: Protocol, states: usize) -> Self {
        Self { name, what: "", setting, protocol, tuning: Tuning::NONE, depth: None, states, quick: true, large: false }
    }

    /// Describes the runs of this claim.
    fn about(self, what: &'static str) -> Self {
        Self { what, ..self }
    }

    /// The same claim about replicas with the tuning of a real node.
    fn shipped(self) -> Self {
        Self { tuning: Tuning::SHIPPED, ..self }
    }

    /// The same claim about runs of at most `depth` choices.
    fn up_to(self, depth: usize) -> Self {
        Self { depth: Some(depth), ..self }
    }

    /// The same claim, but too long for the tests.
    fn long(self) -> Self {
        Self { quick: false, ..self }
    }

    /// The same claim, but so long that `cargo paxos check claims` runs it only on request.
    fn large(self) -> Self {
        Self { large: true, ..self.long() }
    }

    /// Searches the runs of this claim within `limits`. The maximum number of choices comes from the claim. If an
    /// invariant fails, the path to this failure is left out: `paxos check` shows such paths when it searches a
    /// protocol instead of the claims.
    ///
    /// With a `file`, the search is stored there, and continues from it if the file exists.
    ///
    /// This function is not generic, so the searches are compiled once, in this crate, and not again in each crate that
    /// calls them.
    ///
    /// # Errors
    ///
    /// If the file cannot be used for this search: see [`check_with_file`].
    pub fn check(
        &self,
        file: Option<&Path>,
        limits: &Limits,
        tell: &mut dyn FnMut(&Progress),
    ) -> io::Result<Report<()>> {
        use paxos::{instances, multi, raft, small};
        let limits = Limits { depth: self.depth.unwrap_or(usize::MAX), ..limits.clone() };
        let (search, options) = (Search { setting: self.setting, limits, file, tell }, multi::Options::default());
        let log = |id, quorums| multi::Replica::new(id, quorums, options).tuned(self.tuning);
        let raft = |id, quorums| raft::Replica::new(id, quorums, options).tuned(self.tuning);
        // A state file stores the name of its model and a resumed search compares it, so these names must not change.
        match &self.protocol {
            Protocol::Basic(bounds) => search.run("basic", bounds, paxos::basic::Replica::new),
            Protocol::Fast(bounds) => search.run("fast", bounds, paxos::fast::Replica::new),
            Protocol::Multi(bounds) => search.run("multi", bounds, log),
            Protocol::Quiet(bounds) => {
                search.run("multi, quiet", bounds, |id, quorums| Changed(log(id, quorums), Quiet))
            }
            Protocol::Thrifty(bounds) => search
                .run("multi, quiet, thrifty", bounds, |id, quorums| Changed(log(id, quorums).thrifty(true), Quiet)),
            Protocol::Apart(bounds) => {
                search.run("multi, apart", bounds, |id, quorums| Changed(log(id, quorums), Apart(id)))
            }
            Protocol::Changing(first, bounds) => search.run("multi, changing", bounds, |id, _| changeable(id, *first)),
            Protocol::Answered(first, bounds) => {
                search.run("multi, changing, answered", bounds, |id, _| changeable(id, *first).0.tuned(self.tuning))
            }
            Protocol::Small(bounds) => {
                search.run("small", bounds, |id, quorums| small::Reads::new(small::Replica::new(id, quorums)))
            }
            Protocol::OfBasic(bounds) => {
                search.run("log of basic", bounds, |id, quorums| instances::OfBasic::new(id, quorums, options))
            }
            Protocol::OfFast(bounds) => {
                search.run("log of fast", bounds, |id, quorums| instances::OfFast::new(id, quorums, options))
            }
            Protocol::Raft(bounds) => search.run("raft", bounds, raft),
            Protocol::RaftApart(bounds) => {
                search.run("raft, apart", bounds, |id, quorums| Changed(raft(id, quorums), Apart(id)))
            }
            Protocol::Joint(bounds) => search.run("raft, changing", bounds, |id, _| {
                raft::Replica::new(id, majority(1), options)
                    .changeable(raft::members::Commands::text())
                    .tuned(self.tuning)
            }),
            Protocol::Cas(bounds) => search.run("cas", bounds, Register::new),
            Protocol::Epaxos(start, bounds) => search.run_from("epaxos", bounds, &epaxos::after(start, self.setting)),
            #[cfg(feature = "coordination")]
            Protocol::LateExpiry(bounds) => {
                let mut search = search;
                search.limits.invariants.retain(|it| *it != paxos_sim::Invariant::Validity); // the nodes make their own commands
                search.run_from("late expiry", bounds, &late_expiry::<paxos_coordination::Store>())
            }
        }
    }

    /// Whether `found` is the expected result. `None` if this is not known, because the search was stopped or reached
    /// one of the limits of its caller.
    #[must_use]
    pub fn is_kept(&self, found: &Report<()>) -> Option<bool> {
        let counted = found.progress.states == self.states;
        match (&found.verdict, self.depth) {
            (Verdict::Holds, None) => Some(counted),
            (Verdict::NotExhaustive, Some(depth)) if found.progress.depth == depth => Some(counted),
            (Verdict::NotExhaustive, _) => None,
            (Verdict::Holds, Some(_)) | (Verdict::Violated { .. }, _) => Some(false),
        }
    }
}

/// A CASPaxos node whose registers store their changes, so that the invariants can check them.
type Register = paxos::cas::Replica<char, Edit, Vec<Edit>>;

/// All heartbeats are lost before they are in flight. Otherwise, most states would differ only in the heartbeats that
/// are still in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Quiet;

impl Change<paxos::multi::Replica<char>> for Quiet {
    fn step(
        &mut self,
        log: &mut paxos::multi::Replica<char>,
        event: multi::Event<char>,
        out: &mut multi::Effects<char>,
    ) {
        log.step(event, out);
        out.sends.retain(|sent| !matches!(sent.message, multi::Message::Heartbeat { .. }));
    }
}

/// A search of any protocol.
struct Search<'a> {
    setting: Setting,
    limits: Limits,
    file: Option<&'a Path>,
    tell: &'a mut dyn FnMut(&Progress),
}

impl Search<'_> {
    /// Searches the runs of the processes that `make` creates. A state file contains the name `model`.
    fn run<P: Checkable>(
        self,
        model: &str,
        bounds: &Bounds<P::Request>,
        make: impl Fn(NodeId, Quorums) -> P,
    ) -> io::Result<Report<()>> {
        let world = World::new(self.setting, |id| make(id, self.setting.quorums));
        self.run_from(model, bounds, &world)
    }

    fn run_from<P: Checkable>(
        self,
        model: &str,
        bounds: &Bounds<P::Request>,
        world: &World<P>,
    ) -> io::Result<Report<()>> {
        let Self { limits, file, tell, .. } = self;
        let report = match file {
            None => check(world, bounds, &limits, tell),
            Some(file) => check_with_file(world, bounds, &limits, (file, model), tell)?,
        };
        let verdict = match report.verdict {
            Verdict::Holds => Verdict::Holds,
            Verdict::Violated { invariant, .. } => Verdict::Violated { invariant, path: Vec::new() },
            Verdict::NotExhaustive => Verdict::NotExhaustive,
        };
        Ok(Report { verdict, progress: report.progress })
    }
}

/// Node 1 proposes `a`, node 2 proposes `b`, and so on. There are no faults.
#[must_use]
pub fn rivals(proposers: u8) -> Bounds<Request<char>> {
    let request = |id| (NodeId(id), Request::Propose(char::from(b'a' + id - 1)));
    Bounds::requests((1..=proposers.min(26)).map(request).collect())
}

/// All claims: those of Basic Paxos, Fast Paxos, Multi-Paxos and its changes, logs without a leader, Raft, the tuning
/// of a real node, CASPaxos, Egalitarian Paxos and the coordination service.
#[must_use]
pub fn all() -> Vec<Claim> {
    let all = [basic(), fast(), small(), multi(), members(), instances(), raft(), shipped(), cas(), epaxos()].concat();
    #[cfg(feature = "coordination")]
    let all = [all, coordination()].concat();
    all
}

/// The claim with this name.
#[must_use]
pub fn named(name: &str) -> Option<Claim> {
    all().into_iter().find(|claim| claim.name == name)
}

/// Each record is on disk as soon as it is written. If no node crashes, this leaves out no behaviour.
const fn full(quorums: Quorums) -> Setting {
    Setting { disk: Disk::AtOnce, ..Setting::new(quorums) }
}

/// The same as `full`, but a node receives its own messages at once. This leaves out some behaviour.
const fn short(quorums: Quorums) -> Setting {
    Setting { loopback: Loopback::AtOnce, ..full(quorums) }
}

/// The same as `short`, but for runs with a crash: each sync is a separate choice, so the crash can come before or
/// after it.
const fn short_crash(quorums: Quorums) -> Setting {
    Setting { disk: Disk::Manual, ..short(quorums) }
}

fn majority(nodes: u8) -> Quorums {
    Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes")
}

/// The nodes get these requests, in any order. There are no faults.
fn asks<Q: Clone>(requests: &[(u8, Q)]) -> Bounds<Q> {
    Bounds::requests(requests.iter().map(|(id, request)| (NodeId(*id), request.clone())).collect())
}

/// The same as `bounds`, but one of the first `nodes` nodes can crash at any moment, and can restart.
fn one_crash<Q>(nodes: u8, bounds: Bounds<Q>) -> Bounds<Q> {
    Bounds { crashes: 1, may_crash: NodeSet::first(nodes), ..bounds }
}

/// The claims of Basic Paxos, roughly in order of size.
///
/// A star marks the claims in which a node receives its own messages at once ([`Loopback::AtOnce`]). This leaves out
/// some runs. A crash can happen on any node and at any moment, and the node can restart.
///
/// # Panics
///
/// Never, because the quorums defined here intersect.
#[must_use]
pub fn basic() -> Vec<Claim> {
    let flexible = Quorums::flexible(NodeSet::first(4), 3, 2).expect("3 + 2 > 4");
    let grid = Quorums::grid(NodeSet::first(4), 2).expect("two rows of two");
    let asked_twice = asks(&[(1, Request::Propose('a')), (1, Request::Propose('b'))]);
    let duplicate = Bounds { duplicates: 1, ..rivals(2) };
    let retry = Bounds { fires: 1, may_fire: NodeSet::only(NodeId(1)), ..rivals(2) };
    let claim = |name, setting, bounds, states| Claim::new(name, setting, Protocol::Basic(bounds), states);
    vec![
        claim("basic-even-crash", Setting::new(majority(4)), one_crash(4, rivals(1)), 39_276)
            .about("4 acceptors (even), 1 proposer, 1 crash"),
        claim("basic-flexible-crash", Setting::new(flexible), one_crash(4, rivals(1)), 78_129)
            .about("4 acceptors, quorums of 3 and 2, 1 proposer, 1 crash"),
        claim("basic-short", short(majority(3)), rivals(2), 69_278).about("3 acceptors, 2 proposers *"),
        claim("basic", full(majority(3)), rivals(2), 777_187).about("3 acceptors, 2 proposers"),
        claim("basic-twice-crash-short", short_crash(majority(3)), one_crash(3, asked_twice), 247_571)
            .about("3 acceptors, 1 proposer with 2 requests, 1 crash *"),
        claim("basic-duplicate-short", short(majority(3)), duplicate, 926_157)
            .about("3 acceptors, 2 proposers, 1 duplicate message *"),
        claim("basic-crash-short", short_crash(majority(3)), one_crash(3, rivals(2)), 1_780_804)
            .about("3 acceptors, 2 proposers, 1 crash *"),
        claim("basic-even-short", short(majority(4)), rivals(2), 1_963_301).about("4 acceptors (even), 2 proposers *"),
        claim("basic-retry-short", short(majority(3)), retry, 1_033_810)
            .about("3 acceptors, 2 proposers, the first retries *")
            .up_to(14),
        claim("basic-flexible-short", short(flexible), rivals(2), 8_024_840)
            .about("4 acceptors, quorums of 3 and 2, 2 proposers *")
            .long(),
        claim("basic-grid-short", short(grid), rivals(2), 11_390_654)
            .about("4 acceptors, grid of 2 rows, 2 proposers *")
            .long(),
        claim("basic-crash", Setting::new(majority(3)), one_crash(3, rivals(2)), 16_498_949)
            .about("3 acceptors, 2 proposers, 1 crash")
            .long(),
    ]
}

/// The claims of Fast Paxos. The proposers are node 1, which is the coordinator, and node 2. In the claim with a retry,
/// a timer of node 2 can fire. Then node 2 opens its own ballot.
///
/// # Panics
///
/// Never, because any two fast quorums and any classic quorum share a node.
#[must_use]
pub fn fast() -> Vec<Claim> {
    let quorums = |nodes| Quorums::fast(NodeSet::first(nodes)).expect("fast quorums");
    let retry = Bounds { fires: 1, may_fire: NodeSet::only(NodeId(2)), ..rivals(2) };
    let claim = |name, setting, bounds, states| Claim::new(name, setting, Protocol::Fast(bounds), states);
    vec![
        claim("fast-short", short(quorums(3)), rivals(2), 9_627).about("3-node Fast Paxos: 2 different values *"),
        claim("fast", full(quorums(3)), rivals(2), 118_458).about("3-node Fast Paxos: 2 different values"),
        claim("fast-crash-short", short_crash(quorums(3)), one_crash(3, rivals(2)), 244_966)
            .about("3-node Fast Paxos: 2 different values, 1 crash *"),
        claim("fast-four-short", short(quorums(4)), rivals(2), 937_182)
            .about("4-node Fast Paxos: 2 different values *"),
        claim("fast-retry-short", short(quorums(3)), retry, 281_535)
            .about("3-node Fast Paxos: 2 different values, 1 retry *")
            .up_to(12),
    ]
}
