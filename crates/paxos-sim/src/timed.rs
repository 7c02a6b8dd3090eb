//! A discrete-event simulation with clocks, network delays, slow disks and faults.
//!
//! The simulator keeps a virtual clock and a queue of scheduled events. Every event that changes the cluster becomes a
//! [`Choice`](crate::Choice) in a [`World`], so a timed run is a list of choices like any other run. It is checked by
//! the same invariants, and it can be saved as a script, drawn, traced and minimised. The list of choices doesn't
//! include any times.
//!
//! [`Random`](crate::Random) picks each event by probability, and finds interleavings that no clock would produce. In
//! this simulator, a heartbeat is late because its link is slow, and a leader is replaced because its node was paused.
//! The runs resemble what happens in a data centre, but are thousands of times faster.
//!
//! A run has two phases:
//!
//! 1. Faults are injected. The seed selects [`Conditions`], which determine the kinds of faults and their rates. On
//!    average, a seed disables more than half of the kinds (swarm testing; Groce et al., ISSTA 2012).
//! 2. All faults end, and the cluster must make progress within [`Limits::healing`] of virtual time. Earlier faults may
//!    delay its progress, but must not prevent it.
//!
//! Like a real node, a simulated node handles events in batches, and its messages and requests wait for
//! [overdue timers](paxos_process::BatchOrder). It doesn't handle events during a sync unless the system
//! [enables that](System::works_during_syncs). [`Random`](crate::Random) and the model checker always try events during
//! a sync.
//!
//! To simulate a protocol, implement [`System`] for it and [`Load`] for its workload, and call [`simulate`].
//!
//! The simulator only injects faults that a protocol can survive, so it never damages more disks than the remaining
//! nodes can make up for. If a node's log is rejected on startup, the node either stays down or restarts knowing that
//! it has lost its data.

mod adaptive_timers;
mod batch;
mod conditions;
mod cores;
mod counts;
mod crashes;
mod delay;
mod engine;
mod event_queue;
mod frames;
mod links;
mod machine;
mod network;
mod old_copy;
mod outage;
mod random_faults;
mod shrink;
mod storage;
mod syncing;
mod targeted_fault_kinds;
mod targeted_faults;

use std::{fmt, hash::Hash, mem::discriminant, ops::RangeInclusive, time::Duration};

use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet, Process};
use serde::{Serialize, de::DeserializeOwned};

use crate::{ChoiceOf, Happening, Invariant, Packet, Setting, Watch, World};

pub use conditions::{Conditions, Costs, DiskFaults, Hardware};
pub use counts::{Counts, Kind};
pub(crate) use crashes::keeps_promises_and_votes;
pub use delay::Jitter;
pub use engine::{Engine, panic_message};
pub use event_queue::EventQueue;
use links::Links;
pub use machine::Work;
pub use shrink::shrink;
pub use storage::{Reopen, Storage};
pub use targeted_fault_kinds::TargetedFault;

/// The system under test: a protocol, together with everything that the simulator needs to run it.
pub trait System {
    /// The process that runs on each node.
    type Process: Observed<Record: Serialize + DeserializeOwned> + Clone + Eq + Hash;
    /// The workload, which sends requests to the processes.
    type Load: Load<Self::Process>;

    /// The world's settings. They must use `Disk::Manual`, because the simulator decides when each disk syncs.
    fn setting(&self) -> Setting;

    /// Creates the process for node `id`.
    fn make(&self, id: NodeId) -> Self::Process;

    /// The range of durations for `timer`. Each time the timer is set, the simulator picks a new duration from this
    /// range.
    fn clock(&self, timer: <Self::Process as Process>::Timer) -> RangeInclusive<Duration>;

    /// Like [`clock`](Self::clock), but for a single node. Override this if the nodes are configured differently.
    fn clock_of(&self, _node: NodeId, timer: <Self::Process as Process>::Timer) -> RangeInclusive<Duration> {
        self.clock(timer)
    }

    /// Whether timeouts grow when the node that they wait for is slow, as they do on a real node (see
    /// [`MessageGaps`](paxos_process::MessageGaps) and [`AdaptiveTimeouts`](paxos_process::AdaptiveTimeouts)). Fixed
    /// timeouts lead to more elections.
    fn measures_delays(&self) -> bool {
        false
    }

    /// Creates the workload for the run with this seed.
    fn load(&self, seed: u64) -> Self::Load;

    /// The invariants to check after every choice.
    fn invariants(&self) -> Vec<Invariant> {
        Invariant::ALL.to_vec()
    }

    /// The limits on the length of a run.
    fn limits(&self) -> Limits;

    /// Links to cut at fixed times in addition to the random faults, as `(time, sender, receiver)`. They are restored
    /// when all faults end.
    fn cuts(&self) -> Vec<(Duration, NodeId, NodeId)> {
        Vec::new()
    }

    /// The targeted faults to inject in addition to the random faults in the [`Conditions`].
    fn targeted_faults(&self) -> &[TargetedFault] {
        &[]
    }

    /// Whether a node batches requests. If so, it passes the requests in a batch to [`Process::step_all`], which lets
    /// the process combine their messages.
    fn joins(&self) -> bool {
        false
    }

    /// Whether the messages from one batch leave together and arrive together, like those that a real node packs into
    /// one network frame. If so, a batch contains all the events that have arrived by the time its node gets a CPU
    /// core. Otherwise batches are smaller, and runs cover more interleavings.
    fn sends_together(&self) -> bool {
        false
    }

    /// Whether a node keeps handling events while a slow disk syncs, as a real node does (see
    /// [`SyncPolicy`](paxos_process::SyncPolicy)). If so, a leader also [transfers leadership](Load::transfer_request)
    /// when its disk falls behind. By default this is enabled only in runs with [targeted
    /// faults](Self::targeted_faults).
    fn works_during_syncs(&self) -> bool {
        !self.targeted_faults().is_empty()
    }

    /// The longest configured election timeout, or `None` to skip the check on the length of outages. The check
    /// requires a leader-based log and a workload that sends requests steadily. Whenever no fault is active, a new slot
    /// must be learned within the time that an ordinary election takes.
    fn election_timeout(&self) -> Option<Duration> {
        None
    }

    /// The storage rules that the nodes follow.
    fn storage(&self) -> Storage {
        Storage::SOUND
    }

    /// The size of a message on the network, in bytes. This determines how long the message takes to send (see
    /// `Costs`).
    fn size(&self, _message: &<Self::Process as Process>::Message) -> usize {
        0
    }

    /// The size in bytes of the response that carries this output to a client, or `None` if the output stays on the
    /// node.
    fn answer(&self, _output: &<Self::Process as Process>::Output) -> Option<usize> {
        None
    }

    /// The speed of the machines.
    fn hardware(&self) -> Hardware {
        Hardware::default()
    }

    /// Whether this run only measures performance. If so, the simulator keeps neither the choices nor the contents of
    /// the disks, which allows long runs.
    fn is_measurement(&self) -> bool {
        false
    }

    /// Whether the history keeps every requested value, without which [`Invariant::Validity`] can't hold. The time
    /// that this takes is quadratic in the number of requests, so turn it off in long runs that skip that invariant.
    fn keeps_requested_values(&self) -> bool {
        true
    }

    /// A function that replaces a value with a short stand-in, such as its hash, before it enters the history. The
    /// history otherwise keeps every value until the run ends. Different values must get different stand-ins, and a
    /// membership change must stay as it is. [`Invariant::Validity`] can't hold for a value that is replaced.
    fn abbreviation(&self) -> Option<fn(&mut <Self::Process as Observed>::Decree)> {
        None
    }
}

/// The limits on the length of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The duration of the fault phase.
    pub faults: Duration,
    /// How long the cluster has to make progress after the faults end. This is the liveness check.
    pub healing: Duration,
    /// The maximum number of choices in the fault phase.
    pub choices: usize,
}

/// A workload: the applications that run on the nodes, and their clients.
pub trait Load<P: Observed> {
    /// Polls the workload, which appends the requests that are due at `now` to `requests`. Returns the time of the next
    /// poll, or `None` if none is needed.
    fn ask(&mut self, now: Duration, world: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration>;

    /// Appends requests that are meant to follow an event immediately, and therefore can't wait for the next call to
    /// [`ask`](Self::ask).
    fn react(&mut self, _requests: &mut Vec<(NodeId, P::Request)>) {}

    /// The request that makes a leader transfer leadership to `successor`. The default is `None`.
    fn transfer_request(&self, _successor: NodeId) -> Option<P::Request> {
        None
    }

    /// Called after each event in the run.
    fn see(&mut self, now: Duration, happening: &Happening<'_, P>);

    /// Called when a message leaves its node, with its size in bytes.
    fn sent(&mut self, _now: Duration, _packet: &Packet<P::Message>, _bytes: usize) {}

    /// Called when a node sends a [response](System::answer) to a client. The response leaves the node at `sent_at`.
    fn answered(&mut self, _sent_at: Duration, _node: NodeId, _output: P::Output) {}

    /// Called once, when all faults have ended.
    fn on_faults_end(&mut self, now: Duration);

    /// The nodes that an operator has shut down permanently because they are no longer members.
    fn stopped(&self) -> NodeSet {
        NodeSet::EMPTY
    }

    /// Returns a node that an operator is restarting now, for example to upgrade it. Called after [`ask`](Self::ask).
    fn restarts(&mut self) -> Option<NodeId> {
        None
    }

    /// Whether the cluster has made progress since the faults ended, meaning that a new decision has reached all of
    /// `nodes`. These are the nodes that stay up until the end of the run.
    fn has_recovered(&self, nodes: NodeSet, world: &World<P>) -> bool;

    /// Returns a description of the problem if the clients have seen an incorrect result. Called once, at the end of
    /// the run.
    fn failure(&mut self, _world: &World<P>) -> Option<String> {
        None
    }
}

/// A failure found by a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    /// An invariant was violated.
    Invariant(Invariant),
    /// A liveness failure: the cluster didn't make progress in time after the faults ended.
    DoesNotRecover,
    /// A node's log was incorrect after a crash. Either a synced record was missing, a record had changed, the records
    /// didn't restore the node's promise and votes, or the log was rejected even though the disk wasn't damaged.
    WrongRecord(String),
    /// The workload found a problem, such as an incorrect response to a client.
    Complaint(String),
    /// A process panicked, for example because one of its own assertions failed.
    Panicked(String),
}

impl Violation {
    /// Whether both violations probably come from the same bug, because they concern the same invariant or the same
    /// kind of problem.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Invariant(invariant), Self::Invariant(other_invariant)) => invariant == other_invariant,
            _ => discriminant(self) == discriminant(other),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invariant(invariant) => write!(f, "{invariant}"),
            Self::DoesNotRecover => f.write_str("DoesNotRecover"),
            Self::WrongRecord(description) => write!(f, "WrongRecord: {description}"),
            Self::Complaint(description) => write!(f, "Complaint: {description}"),
            Self::Panicked(description) => write!(f, "Panicked: {description}"),
        }
    }
}

/// A finished run.
#[derive(Debug)]
pub struct Run<S: System + ?Sized> {
    /// The choices that were made. Applying them to a new [`World`] reproduces the run.
    pub path: Vec<ChoiceOf<S::Process>>,
    /// The number of choices in the fault phase, which is the part of `path` before the faults ended.
    pub broken: usize,
    /// The final state of the world.
    pub world: World<S::Process>,
    /// The final state of the workload.
    pub load: S::Load,
    /// The number of events of each kind.
    pub counts: Counts,
    /// The violation that stopped the run, if any.
    pub violation: Option<Violation>,
    /// The duration of the run, in virtual time.
    pub time: Duration,
    /// How long the cluster took to make progress after the faults ended.
    pub healing: Duration,
}

impl<S: System> Run<S> {
    /// A hash of the run's choices that is the same on every machine and in every build.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        // FNV-1a over the choices' text form, so that the result doesn't depend on the pointer size.
        const FNV_OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
        const FNV_PRIME: u64 = 0x100_0000_01b3;

        let mut hash = FNV_OFFSET_BASIS;
        for choice in &self.path {
            for byte in format!("{choice:?}").bytes() {
                hash = (hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
            }
        }
        hash
    }
}

/// Runs `system` under the conditions that `seed` selects, and reports every event to `watch`.
pub fn simulate<S: System>(system: &S, seed: u64, watch: &mut dyn Watch<S::Process>) -> Run<S> {
    let conditions = Conditions::swarm(seed, system.setting().quorums.members(), &system.limits());
    simulate_under(system, conditions, seed, watch)
}

/// Runs `system` under the given conditions. All remaining randomness comes from `seed`.
///
/// # Panics
///
/// If the system's settings don't use `Disk::Manual`, or if a process writes a record when it first starts.
pub fn simulate_under<S: System>(
    system: &S,
    conditions: Conditions,
    seed: u64,
    watch: &mut dyn Watch<S::Process>,
) -> Run<S> {
    // Most systems contain a closure and therefore have a unique type. Erasing that type means that the engine, which
    // is large, is compiled only once per process and workload.
    let system: &dyn System<Process = S::Process, Load = S::Load> = system;
    let run = Engine::new(system, conditions, seed, watch).run();

    // Rebuild the run to change its type parameter from the trait object back to `S`.
    let Run { path, broken, world, load, counts, violation, time, healing } = run;
    Run { path, broken, world, load, counts, violation, time, healing }
}
