//! Lists the *claims*, which are the model checker searches that the workspace relies on.
//!
//! A claim states that no invariant is violated within some bounds, and that the search visits an exact number of
//! states. A stricter or weaker protocol rule usually changes that number, which makes the claim fail.
//!
//! If a claim's name ends in `-short`, each node receives its own messages immediately ([`Loopback::AtOnce`]). This
//! shrinks the search but omits some runs, so the claim's description is marked with a star.

mod cas;
#[cfg(feature = "coordination")]
mod coordination;
mod epaxos;
mod log;
mod members;
mod shipped;

use std::{io, path::Path};

use paxos::cas::Edit;
use paxos_check::{Checkable, Limits, Progress, Report, Unexercised, Verdict, try_check};
use paxos_messages::{Tunable, Tuning, multi, single::Request};
use paxos_process::{NodeId, NodeSet, Process as _};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Disk, Invariant, Loopback, Setting, World};

pub use cas::cas;
#[cfg(feature = "coordination")]
pub use coordination::{LeaseHolder, coordination, late_expiry};
pub use epaxos::epaxos;
pub use log::{instances, multi, raft, small};
pub use members::{DropHeartbeatReplies, changeable, members};
pub use shipped::{OneWayPartition, shipped};

use crate::changed::{Change, Changed};

/// The protocol that a claim checks, together with the bounds of the search.
#[derive(Clone, Debug)]
pub enum Protocol {
    /// Basic Paxos.
    Basic(Bounds<Request<char>>),
    /// Fast Paxos.
    Fast(Bounds<Request<char>>),
    /// Multi-Paxos.
    Multi(Bounds<multi::Request<char>>),
    /// Multi-Paxos on a network that drops all heartbeats. Followers find out which slots are chosen only from the
    /// leader's next proposal.
    NoHeartbeats(Bounds<multi::Request<char>>),
    /// Like `NoHeartbeats`, but the leader is thrifty: it sends its proposals only to as many acceptors as it needs.
    Thrifty(Bounds<multi::Request<char>>),
    /// Multi-Paxos with a [`OneWayPartition`].
    Partitioned(Bounds<multi::Request<char>>),
    /// Multi-Paxos with membership changes, on a network that drops the replies to heartbeats. The first field is the
    /// number of initial members. See [`changeable`].
    Reconfigurable(u8, Bounds<multi::Request<char>>),
    /// Like `Reconfigurable`, but the replies to heartbeats are delivered.
    ReconfigurableWithReplies(u8, Bounds<multi::Request<char>>),
    /// `paxos-small`, the single-file Multi-Paxos, with its layer for reads.
    Small(Bounds<multi::Request<char>>),
    /// A leaderless log in which Basic Paxos decides each slot.
    OfBasic(Bounds<multi::Request<char>>),
    /// A leaderless log in which Fast Paxos decides each slot.
    OfFast(Bounds<multi::Request<char>>),
    /// Raft.
    Raft(Bounds<multi::Request<char>>),
    /// Raft with a [`OneWayPartition`].
    RaftPartitioned(Bounds<multi::Request<char>>),
    /// Raft with membership changes (joint consensus). Node 1 is the only initial member, and changes are proposed as
    /// text commands.
    RaftReconfigurable(Bounds<multi::Request<String>>),
    /// CASPaxos.
    Cas(Bounds<paxos::cas::Request<char, Edit>>),
    /// Egalitarian Paxos. The search starts from the state reached by the script commands in the first field.
    Epaxos(&'static str, Bounds<paxos::epaxos::Request<paxos::epaxos::Note>>),
    /// The coordination service. The search starts from the state that [`late_expiry`] prepares.
    #[cfg(feature = "coordination")]
    LateExpiry(Bounds<paxos_kv::Request>),
}

/// A model checker search and its expected result.
#[derive(Clone, Debug)]
pub struct Claim {
    /// The name that selects this claim on the command line. The [module documentation](self) explains the suffix
    /// `-short`.
    pub name: &'static str,
    /// A short description of the runs that the search covers.
    pub description: &'static str,
    /// The settings of the simulated cluster.
    pub setting: Setting,
    /// The protocol and the bounds.
    pub protocol: Protocol,
    /// The tuning options for Multi-Paxos, Raft and the leaderless logs.
    pub tuning: Tuning,
    /// The maximum number of choices (steps, such as delivering a message) in a run, or `None` for an exhaustive
    /// search.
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
    /// Creates a claim whose search is exhaustive and small enough for the tests. Add its description with
    /// [`about`](Self::about).
    const fn new(name: &'static str, setting: Setting, protocol: Protocol, states: usize) -> Self {
        Self {
            name,
            description: "",
            setting,
            protocol,
            tuning: Tuning::NONE,
            depth: None,
            states,
            quick: true,
            large: false,
        }
    }

    /// Sets the description.
    fn about(self, description: &'static str) -> Self {
        Self { description, ..self }
    }

    /// Gives the replicas the tuning options that a real node uses.
    fn with_shipped_tuning(self) -> Self {
        Self { tuning: Tuning::SHIPPED, ..self }
    }

    /// Limits the search to runs of at most `depth` choices.
    fn max_depth(self, depth: usize) -> Self {
        Self { depth: Some(depth), ..self }
    }

    /// Marks the search as too slow for the tests.
    fn slow(self) -> Self {
        Self { quick: false, ..self }
    }

    /// Marks the search as so slow that `cargo paxos check claims` runs it only on request.
    fn large(self) -> Self {
        Self { large: true, ..self.slow() }
    }

    /// Whether the claim covers only Multi-Paxos elections. Without a command there is nothing to choose, so such a
    /// claim checks just the invariants about promises.
    #[must_use]
    pub fn covers_only_elections(&self) -> bool {
        let Protocol::Multi(bounds) = &self.protocol else {
            return false;
        };
        bounds.requests.iter().all(|(_node, request)| matches!(request, multi::Request::Campaign))
    }

    /// Runs this claim's search within `limits`, except that the depth limit comes from the claim. If an invariant is
    /// violated, the report omits the path to the violation. To see such a path, run `paxos check` on the protocol
    /// itself.
    ///
    /// If `file` is given, the search saves its state there, and resumes from the file if it already exists.
    ///
    /// This function isn't generic, so the searches are compiled once in this crate rather than in every crate that
    /// runs them.
    ///
    /// # Errors
    ///
    /// Returns an error if the file can't be used for this search. See [`paxos_check::try_check`].
    ///
    /// # Panics
    ///
    /// If a process panics.
    pub fn check(
        &self,
        file: Option<&Path>,
        limits: &Limits,
        on_progress: &mut dyn FnMut(&Progress),
    ) -> io::Result<Report<()>> {
        use paxos::{instances, multi, raft, small};

        let limits = Limits { depth: self.depth.unwrap_or(usize::MAX), ..limits.clone() };
        let covers_only_elections = self.covers_only_elections();
        let search = Search { setting: self.setting, limits, covers_only_elections, file, on_progress };
        let log_options = multi::Options::default();
        let multi_replica = |id, quorums| multi::Replica::new(id, quorums, log_options).tuned(self.tuning);
        let raft_replica = |id, quorums| raft::Replica::new(id, quorums, log_options).tuned(self.tuning);

        // A state file stores the model's name, which a resumed search checks, so these names must not change.
        match &self.protocol {
            Protocol::Basic(bounds) => search.run("basic", bounds, paxos::basic::Replica::new),
            Protocol::Fast(bounds) => search.run("fast", bounds, paxos::fast::Replica::new),
            Protocol::Multi(bounds) => search.run("multi", bounds, multi_replica),
            Protocol::NoHeartbeats(bounds) => {
                search.run("multi, quiet", bounds, |id, quorums| Changed(multi_replica(id, quorums), DropHeartbeats))
            }
            Protocol::Thrifty(bounds) => search.run("multi, quiet, thrifty", bounds, |id, quorums| {
                Changed(multi_replica(id, quorums).thrifty(true), DropHeartbeats)
            }),
            Protocol::Partitioned(bounds) => {
                let make = |id, quorums| Changed(multi_replica(id, quorums), OneWayPartition(id));
                search.run("multi, apart", bounds, make)
            }
            Protocol::Reconfigurable(initial_members, bounds) => {
                search.run("multi, changing", bounds, |id, _| changeable(id, *initial_members))
            }
            Protocol::ReconfigurableWithReplies(initial_members, bounds) => {
                search.run("multi, changing, answered", bounds, |id, _| {
                    let Changed(replica, _) = changeable(id, *initial_members);
                    replica.tuned(self.tuning)
                })
            }

            Protocol::Small(bounds) => {
                search.run("small", bounds, |id, quorums| small::Reads::new(small::Replica::new(id, quorums)))
            }
            Protocol::OfBasic(bounds) => search.run("log of basic", bounds, |id, quorums| {
                instances::OfBasic::new(id, quorums, log_options).tuned(self.tuning)
            }),
            Protocol::OfFast(bounds) => search.run("log of fast", bounds, |id, quorums| {
                instances::OfFast::new(id, quorums, log_options).tuned(self.tuning)
            }),

            Protocol::Raft(bounds) => search.run("raft", bounds, raft_replica),
            Protocol::RaftPartitioned(bounds) => {
                search.run("raft, apart", bounds, |id, quorums| Changed(raft_replica(id, quorums), OneWayPartition(id)))
            }
            Protocol::RaftReconfigurable(bounds) => search.run("raft, changing", bounds, |id, _| {
                raft::Replica::new(id, majority(1), log_options)
                    .changeable(raft::members::Commands::text())
                    .tuned(self.tuning)
            }),

            Protocol::Cas(bounds) => search.run("cas", bounds, CasReplica::new),
            Protocol::Epaxos(setup, bounds) => {
                search.run_from("epaxos", bounds, &epaxos::prepared_world(setup, self.setting))
            }
            #[cfg(feature = "coordination")]
            Protocol::LateExpiry(bounds) => {
                let mut search = search;
                // The nodes generate commands of their own, which `Validity` would report as never requested.
                search.limits.invariants.retain(|invariant| *invariant != Invariant::Validity);
                search.run_from("late expiry", bounds, &late_expiry::<paxos_coordination::Store>())
            }
        }
    }

    /// Returns whether `report` matches the expected result, or `None` if the search was inconclusive because it was
    /// stopped, reached one of the caller's limits or didn't exercise the claim.
    #[must_use]
    pub fn is_confirmed_by(&self, report: &Report<()>) -> Option<bool> {
        let count_matches = report.progress.states == self.states;
        match (&report.verdict, self.depth) {
            (Verdict::Holds, None) => Some(count_matches),
            (Verdict::NotExhaustive, _) if report.has_explored_every_run() && !count_matches => Some(false),
            (Verdict::NotExhaustive, Some(depth)) if report.progress.depth == depth => Some(count_matches),
            (Verdict::NotExhaustive, _) => None,
            // A depth-limited claim is also out of date if its search turns out to be exhaustive.
            (Verdict::Holds, Some(_)) | (Verdict::Violated { .. }, _) => Some(false),
        }
    }
}

/// A CASPaxos node whose registers keep a list of their changes, so that the invariants can check them.
type CasReplica = paxos::cas::Replica<char, Edit, Vec<Edit>>;

/// Drops all heartbeats as they are sent. Without this, most states would differ only in the heartbeats that are still
/// in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct DropHeartbeats;

impl Change<paxos::multi::Replica<char>> for DropHeartbeats {
    fn step(
        &mut self,
        replica: &mut paxos::multi::Replica<char>,
        event: multi::Event<char>,
        out: &mut multi::Effects<char>,
    ) {
        replica.step(event, out);
        out.sends.retain(|sent| !matches!(sent.message, multi::Message::Heartbeat { .. }));
    }
}

/// The parameters of a search that don't depend on the protocol.
struct Search<'a> {
    setting: Setting,
    limits: Limits,
    /// Whether the search checks only promises, so that it doesn't have to choose a value.
    covers_only_elections: bool,
    file: Option<&'a Path>,
    on_progress: &'a mut dyn FnMut(&Progress),
}

impl Search<'_> {
    /// Searches the runs of a new cluster whose processes `make` creates. `model` is the name stored in the state file.
    fn run<P: Checkable>(
        self,
        model: &str,
        bounds: &Bounds<P::Request>,
        make: impl Fn(NodeId, Quorums) -> P,
    ) -> io::Result<Report<()>> {
        let world = World::new(self.setting, |id| make(id, self.setting.quorums));
        self.run_from(model, bounds, &world)
    }

    /// Searches the runs that start from the cluster state `world`, and removes the path from any violation it finds.
    fn run_from<P: Checkable>(
        self,
        model: &str,
        bounds: &Bounds<P::Request>,
        world: &World<P>,
    ) -> io::Result<Report<()>> {
        let Self { limits, covers_only_elections, file, on_progress, .. } = self;
        let mut report = try_check(world, bounds, &limits, file.map(|file| (file, model)), on_progress)
            .map_err(|error| error.file_error_or_panic(world))?;

        if covers_only_elections {
            report.unexercised.retain(|missing| *missing != Unexercised::Invariant(Invariant::Agreement));
        }

        let verdict = match report.verdict {
            Verdict::Violated { invariant, .. } => Verdict::Violated { invariant, path: Vec::new() },
            _ if report.has_explored_every_run() && report.unexercised.is_empty() => Verdict::Holds,
            Verdict::Holds | Verdict::NotExhaustive => Verdict::NotExhaustive,
        };
        let Report { progress, unexercised, is_value_chosen, .. } = report;
        Ok(Report { verdict, progress, unexercised, is_value_chosen })
    }
}

/// Returns fault-free bounds in which node 1 proposes `a`, node 2 proposes `b`, and so on.
#[must_use]
pub fn competing_proposals(proposers: u8) -> Bounds<Request<char>> {
    let max_proposers = 26; // one for each letter
    let proposal_by = |id| (NodeId(id), Request::Propose(char::from(b'a' + id - 1)));
    Bounds::requests((1..=proposers.min(max_proposers)).map(proposal_by).collect())
}

/// Returns all claims. They cover Basic Paxos, Fast Paxos, Multi-Paxos and its membership changes, leaderless logs,
/// Raft, the tuning of a real node, CASPaxos, Egalitarian Paxos and the coordination service.
#[must_use]
pub fn all() -> Vec<Claim> {
    let claims =
        [basic(), fast(), small(), multi(), members(), instances(), raft(), shipped(), cas(), epaxos()].concat();
    #[cfg(feature = "coordination")]
    let claims = [claims, coordination()].concat();
    claims
}

/// Looks up a claim by its name.
#[must_use]
pub fn named(name: &str) -> Option<Claim> {
    all().into_iter().find(|claim| claim.name == name)
}

/// Returns the setting for crash-free claims without the suffix `-short`. Records are durable as soon as they are
/// written, which omits no behaviour as long as no node crashes.
const fn full_setting(quorums: Quorums) -> Setting {
    Setting { disk: Disk::AtOnce, ..Setting::new(quorums) }
}

/// Like `full_setting`, but each node receives its own messages immediately, which omits some behaviour.
const fn short_setting(quorums: Quorums) -> Setting {
    Setting { loopback: Loopback::AtOnce, ..full_setting(quorums) }
}

/// Like `short_setting`, but for runs with a crash: each sync is a separate choice, so the crash can happen before or
/// after it.
const fn short_crash_setting(quorums: Quorums) -> Setting {
    Setting { disk: Disk::Manual, ..short_setting(quorums) }
}

fn majority(nodes: u8) -> Quorums {
    Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes")
}

/// Returns fault-free bounds in which each request is sent to the node with the given ID, in any order.
fn request_bounds<Q: Clone>(requests: &[(u8, Q)]) -> Bounds<Q> {
    Bounds::requests(requests.iter().map(|(id, request)| (NodeId(*id), request.clone())).collect())
}

/// Extends `bounds` so that one of the first `nodes` nodes can crash at any moment and then restart.
fn with_one_crash<Q>(nodes: u8, bounds: Bounds<Q>) -> Bounds<Q> {
    Bounds { crashes: 1, may_crash: NodeSet::first(nodes), ..bounds }
}

/// Returns the claims about Basic Paxos, roughly in order of size.
///
/// In the claims with a crash, any node can crash at any moment and may then restart.
///
/// # Panics
///
/// Never, because the quorums defined here intersect.
#[must_use]
pub fn basic() -> Vec<Claim> {
    let flexible_quorums = Quorums::flexible(NodeSet::first(4), 3, 2).expect("3 + 2 > 4");
    let grid_quorums = Quorums::grid(NodeSet::first(4), 2).expect("two rows of two");

    let two_requests = request_bounds(&[(1, Request::Propose('a')), (1, Request::Propose('b'))]);
    let with_duplicate = Bounds { duplicates: 1, ..competing_proposals(2) };
    let with_retry = Bounds { fires: 1, may_fire: NodeSet::only(NodeId(1)), ..competing_proposals(2) };

    let claim = |name, setting, bounds, states| Claim::new(name, setting, Protocol::Basic(bounds), states);
    vec![
        claim("basic-even-crash", Setting::new(majority(4)), with_one_crash(4, competing_proposals(1)), 39_276)
            .about("4 acceptors (even), 1 proposer, 1 crash"),
        claim(
            "basic-flexible-crash",
            Setting::new(flexible_quorums),
            with_one_crash(4, competing_proposals(1)),
            78_129,
        )
        .about("4 acceptors, quorums of 3 and 2, 1 proposer, 1 crash"),
        claim("basic-short", short_setting(majority(3)), competing_proposals(2), 69_278)
            .about("3 acceptors, 2 proposers *"),
        claim("basic", full_setting(majority(3)), competing_proposals(2), 777_187).about("3 acceptors, 2 proposers"),
        claim("basic-twice-crash-short", short_crash_setting(majority(3)), with_one_crash(3, two_requests), 247_571)
            .about("3 acceptors, 1 proposer with 2 requests, 1 crash *"),
        claim("basic-duplicate-short", short_setting(majority(3)), with_duplicate, 926_157)
            .about("3 acceptors, 2 proposers, 1 duplicate message *"),
        claim(
            "basic-crash-short",
            short_crash_setting(majority(3)),
            with_one_crash(3, competing_proposals(2)),
            1_780_804,
        )
        .about("3 acceptors, 2 proposers, 1 crash *"),
        claim("basic-even-short", short_setting(majority(4)), competing_proposals(2), 1_963_301)
            .about("4 acceptors (even), 2 proposers *"),
        claim("basic-retry-short", short_setting(majority(3)), with_retry, 1_033_810)
            .about("3 acceptors, 2 proposers, the first retries *")
            .max_depth(14),
        claim("basic-flexible-short", short_setting(flexible_quorums), competing_proposals(2), 8_024_840)
            .about("4 acceptors, quorums of 3 and 2, 2 proposers *")
            .slow(),
        claim("basic-grid-short", short_setting(grid_quorums), competing_proposals(2), 11_390_654)
            .about("4 acceptors, grid of 2 rows, 2 proposers *")
            .slow(),
        claim("basic-crash", Setting::new(majority(3)), with_one_crash(3, competing_proposals(2)), 16_498_949)
            .about("3 acceptors, 2 proposers, 1 crash")
            .slow(),
    ]
}

/// Returns the claims about Fast Paxos. The proposers are node 1, which is the coordinator, and node 2. In the claim
/// with a retry, a timer can fire on node 2, which then opens its own ballot.
///
/// # Panics
///
/// Never, because any two fast quorums and any classic quorum share a node.
#[must_use]
pub fn fast() -> Vec<Claim> {
    let quorums = |nodes| Quorums::fast(NodeSet::first(nodes)).expect("fast quorums");
    let with_retry = Bounds { fires: 1, may_fire: NodeSet::only(NodeId(2)), ..competing_proposals(2) };

    let claim = |name, setting, bounds, states| Claim::new(name, setting, Protocol::Fast(bounds), states);
    vec![
        claim("fast-short", short_setting(quorums(3)), competing_proposals(2), 9_627)
            .about("3-node Fast Paxos: 2 different values *"),
        claim("fast", full_setting(quorums(3)), competing_proposals(2), 118_458)
            .about("3-node Fast Paxos: 2 different values"),
        claim("fast-crash-short", short_crash_setting(quorums(3)), with_one_crash(3, competing_proposals(2)), 244_966)
            .about("3-node Fast Paxos: 2 different values, 1 crash *"),
        claim("fast-four-short", short_setting(quorums(4)), competing_proposals(2), 937_182)
            .about("4-node Fast Paxos: 2 different values *"),
        claim("fast-retry-short", short_setting(quorums(3)), with_retry, 281_535)
            .about("3-node Fast Paxos: 2 different values, 1 retry *")
            .max_depth(12),
    ]
}
