//! A simulation with clocks, delays, slow disks and faults.
//!
//! It has a virtual clock and a list of planned events. If an event changes the cluster, it becomes a
//! [`Choice`](crate::Choice) in a [`World`]. So a run is a list of choices, like any other: the same invariants check
//! it, and it can be written as a script, drawn, traced and made shorter. The list of choices contains no times.
//!
//! [`Random`](crate::Random) gives each event a probability, and finds orders that no clock would produce. Here, a
//! heartbeat is late because its link is slow, and a leader is replaced because its node was paused. The runs look like
//! those of a data centre, but are thousands of times as fast.
//!
//! A run has two phases:
//!
//! 1. [`Conditions`] from the seed decide which faults happen, and how often. On average, a seed switches more than
//!    half of the kinds off (swarm testing; Groce and others, ISSTA 2012).
//! 2. All faults end. The cluster must then make progress within [`Limits::healing`] of virtual time. Earlier faults
//!    may delay it, but must not stop it.
//!
//! A node works in batches, like a real node, and its inputs wait for [overdue timers](paxos_process::Overdue). It
//! handles no event during a sync, unless its system [says so](System::works_during_syncs). [`Random`](crate::Random)
//! and the model checker always try such events.
//!
//! The simulation does not cause faults that no protocol can survive. It never damages more disks than the other nodes
//! can replace. If a store refuses to open, its node stays down, or it restarts and knows that it has lost its data.

mod agenda;
mod aim;
mod aiming;
mod batch;
mod conditions;
mod cores;
mod counts;
mod delay;
mod engine;
mod failing;
mod frames;
mod links;
mod machine;
mod network;
mod old_copy;
mod outage;
mod pacing;
mod shrink;
mod store;
mod strike;
mod syncing;

use std::{fmt, hash::Hash, mem::discriminant, ops::RangeInclusive, time::Duration};

use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet, Process};
use serde::{Serialize, de::DeserializeOwned};

use crate::{ChoiceOf, Happening, Invariant, Packet, Setting, StepOf, Watch, World, step::steps_to_choices};

pub use agenda::Agenda;
pub use aim::Aim;
pub use conditions::{Conditions, Costs, DiskFaults, Hardware};
pub use counts::{Counts, Kind};
pub use delay::Jitter;
pub use engine::{Engine, panic_message};
pub(crate) use failing::stands_by;
use links::Links;
pub use machine::Work;
pub use shrink::shrink;
pub use store::{Reopen, Storage};

/// A protocol, with everything that a simulation needs to run it.
pub trait System {
    /// The process on each node.
    type Process: Observed<Record: Serialize + DeserializeOwned> + Clone + Eq + Hash;
    /// The requests to the processes.
    type Load: Load<Self::Process>;

    /// The settings of the world. They must contain `Disk::Manual`, because the simulation decides when a disk syncs.
    fn setting(&self) -> Setting;

    /// Creates the process of a node.
    fn make(&self, id: NodeId) -> Self::Process;

    /// The length of a timer. A new value from this range is used each time the timer is set.
    fn clock(&self, timer: <Self::Process as Process>::Timer) -> RangeInclusive<Duration>;

    /// The same for one node, if the nodes have different settings.
    fn clock_of(&self, _node: NodeId, timer: <Self::Process as Process>::Timer) -> RangeInclusive<Duration> {
        self.clock(timer)
    }

    /// Whether timers become longer if the node that they wait for is slow, as on a real node: see
    /// [`Silence`](paxos_process::Silence) and [`Pace`](paxos_process::Pace). Without this, a run has more elections.
    fn measures_delays(&self) -> bool {
        false
    }

    /// The requests for the run of this seed.
    fn load(&self, seed: u64) -> Self::Load;

    /// The invariants that are checked after every choice.
    fn invariants(&self) -> Vec<Invariant> {
        Invariant::ALL.to_vec()
    }

    /// The length of a run.
    fn limits(&self) -> Limits;

    /// Links that fail at a certain time, besides the random faults: the time, the sender and the receiver. They work
    /// again when all faults end.
    fn cuts(&self) -> Vec<(Duration, NodeId, NodeId)> {
        Vec::new()
    }

    /// The faults that aim at rare moments, besides those of the [`Conditions`].
    fn aims(&self) -> &[Aim] {
        &[]
    }

    /// Whether a node handles the requests of a batch with [`Process::step_all`], so that it can join their messages.
    fn joins(&self) -> bool {
        false
    }

    /// Whether the messages of a batch leave together and arrive together, as in the frames of a real node. A batch
    /// then has all events that have arrived until its node gets a processor. Without this, batches are smaller, and a
    /// run has more orders of events.
    fn sends_together(&self) -> bool {
        false
    }

    /// Whether a node goes on while a slow disk syncs, as a real node does: see [`Syncs`](paxos_process::Syncs). A
    /// leader then also [hands over](Load::hand_over) when its disk is behind. By default, this happens in all runs
    /// with [aims](Self::aims), because the other runs must be lists of choices.
    fn works_during_syncs(&self) -> bool {
        !self.aims().is_empty()
    }

    /// The longest setting of the election timeout, if the run should judge its outages. This needs a log with a
    /// leader, and a load with steady requests. While no fault lasts, a new slot must then be learned within an
    /// ordinary election.
    fn election_timeout(&self) -> Option<Duration> {
        None
    }

    /// The rules for storage on disk.
    fn storage(&self) -> Storage {
        Storage::SOUND
    }

    /// The size of a message on the network, in bytes. It decides how long the message takes to leave its node: see
    /// `Costs`.
    fn size(&self, _message: &<Self::Process as Process>::Message) -> usize {
        0
    }

    /// The size of an output that its node sends to a client, in bytes. `None` if the output stays at the node.
    fn answer(&self, _output: &<Self::Process as Process>::Output) -> Option<usize> {
        None
    }

    /// The speed of the machines.
    fn hardware(&self) -> Hardware {
        Hardware::default()
    }

    /// Whether this is only a measurement. Then the simulation keeps neither the choices nor the bytes on the disks, so
    /// that it can be long.
    fn is_measurement(&self) -> bool {
        false
    }
}

/// The length of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The time with faults.
    pub faults: Duration,
    /// The time after the faults in which the cluster must make progress. This is the test for liveness.
    pub healing: Duration,
    /// The maximum number of choices in the time with faults.
    pub choices: usize,
}

/// The applications of the nodes, and their clients.
pub trait Load<P: Observed> {
    /// Appends the requests of this moment to `requests`. Returns the time of the next call.
    fn ask(&mut self, now: Duration, world: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration>;

    /// Appends requests that cannot wait for the next call of [`ask`](Self::ask), because they aim at the moment after
    /// an event.
    fn react(&mut self, _requests: &mut Vec<(NodeId, P::Request)>) {}

    /// The request with which a leader hands over to `successor`. By default, there is none.
    fn hand_over(&self, _successor: NodeId) -> Option<P::Request> {
        None
    }

    /// Called after each event of the run.
    fn see(&mut self, now: Duration, happening: &Happening<'_, P>);

    /// Called when a message leaves its node, with its size in bytes.
    fn sent(&mut self, _now: Duration, _packet: &Packet<P::Message>, _bytes: usize) {}

    /// Called when a node sends an [answer](System::answer) to a client, which leaves the node at the time `left`.
    fn answered(&mut self, _left: Duration, _node: NodeId, _output: P::Output) {}

    /// Called once, when all faults have ended.
    fn mended(&mut self, now: Duration);

    /// The nodes that an operator has stopped permanently, because they were removed from the log.
    fn stopped(&self) -> NodeSet {
        NodeSet::EMPTY
    }

    /// Called after [`ask`](Self::ask). Returns a node that an operator restarts now, for example to update it.
    fn restarts(&mut self) -> Option<NodeId> {
        None
    }

    /// Whether the cluster has made progress since the faults ended. This means that a new decision has reached all of
    /// `nodes`, the nodes that run until the end.
    fn has_recovered(&self, nodes: NodeSet, world: &World<P>) -> bool;

    /// Called once at the end. Returns a description of the problem, if the clients have seen a wrong result.
    fn complaint(&mut self, _world: &World<P>) -> Option<String> {
        None
    }
}

/// The problem that a run has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    /// An invariant was violated.
    Invariant(Invariant),
    /// Liveness: the cluster did not make progress in time after the faults had ended.
    DoesNotRecover,
    /// After a crash, the log of a node was wrong: a synced record was missing, a record was different, the records did
    /// not restore the node's promise and votes, or the log was refused although the disk was not damaged.
    WrongRecord(String),
    /// The load has found a problem, such as a wrong answer to a client.
    Complaint(String),
    /// A process panicked, for example because one of its own assertions failed.
    Panicked(String),
}

impl Violation {
    /// Whether this is probably the same mistake: the same invariant, or the same kind of problem.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Invariant(one), Self::Invariant(other)) => one == other,
            _ => discriminant(self) == discriminant(other),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invariant(invariant) => write!(f, "{invariant}"),
            Self::DoesNotRecover => f.write_str("DoesNotRecover"),
            Self::WrongRecord(what) => write!(f, "WrongRecord: {what}"),
            Self::Complaint(what) => write!(f, "Complaint: {what}"),
            Self::Panicked(what) => write!(f, "Panicked: {what}"),
        }
    }
}

/// A finished run.
#[derive(Debug)]
pub struct Run<S: System + ?Sized> {
    /// The choices. If the system [joins](System::joins) messages, has [aims](System::aims) or
    /// [works during syncs](System::works_during_syncs), they may not be enough to repeat the run: see
    /// [`simulate_steps`].
    pub path: Vec<ChoiceOf<S::Process>>,
    /// The number of choices before the faults ended.
    pub broken: usize,
    /// The world at the end.
    pub world: World<S::Process>,
    /// The load at the end.
    pub load: S::Load,
    /// The number of events of each kind.
    pub counts: Counts,
    /// The problem, if there was one. The run stops there.
    pub violation: Option<Violation>,
    /// The virtual time of the run.
    pub time: Duration,
    /// The time that the cluster needed to make progress after the faults had ended.
    pub healing: Duration,
}

impl<S: System> Run<S> {
    /// A number that is the same for the same choices, on every machine and in every build.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        // FNV-1a over the text form of the choices, so that the result does not depend on the size of a pointer.
        let mut hash = 0xcbf2_9ce4_8422_2325_u64;
        for choice in &self.path {
            for byte in format!("{choice:?}").bytes() {
                hash = (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
            }
        }
        hash
    }
}

/// Runs `system` with the conditions that `seed` selects. Reports all events to `watch`.
pub fn simulate<S: System>(system: &S, seed: u64, watch: &mut dyn Watch<S::Process>) -> Run<S> {
    let conditions = Conditions::swarm(seed, system.setting().quorums.members(), &system.limits());
    simulate_under(system, conditions, seed, watch)
}

/// Runs `system` under these conditions. All other random numbers come from `seed`.
///
/// # Panics
///
/// If the setting of the system does not contain `Disk::Manual`, or if a process writes a record when it starts for the
/// first time.
pub fn simulate_under<S: System>(
    system: &S,
    conditions: Conditions,
    seed: u64,
    watch: &mut dyn Watch<S::Process>,
) -> Run<S> {
    let (run, steps) = run_engine(system, conditions, seed, watch);
    Run { path: steps_to_choices(steps), ..run }
}

/// The same as [`simulate_under`], but also returns the steps with which a [`World`] repeats the run.
///
/// # Panics
///
/// As for [`simulate_under`].
pub fn simulate_steps<S: System>(
    system: &S,
    conditions: Conditions,
    seed: u64,
    watch: &mut dyn Watch<S::Process>,
) -> (Run<S>, Vec<StepOf<S::Process>>) {
    let (run, steps) = run_engine(system, conditions, seed, watch);
    (Run { path: steps_to_choices(steps.clone()), ..run }, steps)
}

/// Most systems contain a closure, so each has a type of its own. The engine is large, and does not see this type. So
/// it is compiled only once for each process and load.
fn run_engine<S: System>(
    system: &S,
    conditions: Conditions,
    seed: u64,
    watch: &mut dyn Watch<S::Process>,
) -> (Run<S>, Vec<StepOf<S::Process>>) {
    let system: &dyn System<Process = S::Process, Load = S::Load> = system;
    let (run, steps) = Engine::new(system, conditions, seed, watch).run();
    let Run { path, broken, world, load, counts, violation, time, healing } = run;
    (Run { path, broken, world, load, counts, violation, time, healing }, steps)
}
