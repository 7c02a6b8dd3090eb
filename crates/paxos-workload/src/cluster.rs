//! Describes a cluster to the simulator: the process (protocol state machine) that each node runs, the workload, and
//! the faults to inject.
//!
//! A *run* is one simulated execution, and a *choice* is one of its steps, such as the arrival of a message. A run
//! first injects faults, then ends them and checks that the cluster recovers.

use std::{collections::BTreeMap, hash::Hash, ops::RangeInclusive, panic::RefUnwindSafe, sync::Arc, time::Duration};

use paxos_messages::{Observed, Timed, Timeouts};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{
    Invariant, Setting,
    timed::{Limits, Load, Storage, System, TargetedFault},
};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde::{Serialize, de::DeserializeOwned};

/// A simulated cluster. `F` creates each node's process, and the workload `L` sends requests to the nodes.
#[derive(Clone)]
pub struct Cluster<F, L> {
    /// The initial members and their quorums.
    pub quorums: Quorums,
    /// The number of spare nodes, which can become members later.
    pub spare: u8,
    /// Creates a node's process.
    pub make: F,
    /// Creates the workload for the given nodes, using a random number generator derived from the run's seed.
    pub load: Arc<dyn Fn(ChaCha8Rng, NodeSet) -> L + Send + Sync + RefUnwindSafe>,
    /// A hook that adjusts a newly created workload to the features in `mix`.
    pub adapt: fn(&mut L, &Mix),
    /// The optional features of each run. See [`mixed`](Self::mixed).
    pub mix: Mix,
    /// The limits on the length of a run.
    pub limits: Limits,
    /// How the nodes store their records and recover them after a crash. See [`on`](Self::on).
    pub storage: Storage,
    /// The invariants that are checked after each step.
    pub invariants: Vec<Invariant>,
}

/// Optional features of a run, in addition to its processes and random faults. All are disabled by default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mix {
    /// Whether nodes handle several requests in one step and combine the resulting messages.
    pub joined: bool,
    /// Per-node overrides of the election timeout. None may be shorter than the default.
    pub elections: BTreeMap<NodeId, RangeInclusive<Duration>>,
    /// Whether the workload refrains from requesting snapshots.
    pub without_snapshots: bool,
    /// Whether the replicas of a log each encode their snapshots differently. These snapshots also span several chunks.
    pub unlike: bool,
    /// Targeted faults, which strike at rare moments. If there are any, the workload targets its requests too.
    pub targeted_faults: Vec<TargetedFault>,
    /// Whether the run checks how long its outages last. This requires a leader-based log.
    pub judges_outages: bool,
}

impl<F, L> Cluster<F, L> {
    /// Creates a cluster that checks all invariants and whose disks keep everything that they have synced.
    pub fn new(
        quorums: Quorums,
        make: F,
        load: impl Fn(ChaCha8Rng, NodeSet) -> L + Send + Sync + RefUnwindSafe + 'static,
    ) -> Self {
        let limits = Limits { faults: Duration::from_secs(4), healing: Duration::from_secs(20), choices: 4_000 };
        Self {
            quorums,
            spare: 0,
            make,
            load: Arc::new(load),
            adapt: |_, _| {},
            mix: Mix::default(),
            limits,
            storage: Storage::SOUND,
            invariants: Invariant::ALL.to_vec(),
        }
    }

    /// Enables the features in `mix` for all runs. Targeted faults have to wait for the right moment, so they double
    /// the number of choices that a run may make.
    #[must_use]
    pub fn mixed(self, mix: Mix) -> Self {
        let choices = self.limits.choices * if mix.targeted_faults.is_empty() { 1 } else { 2 };
        Self { mix, limits: Limits { choices, ..self.limits }, ..self }
    }

    /// Sets how the nodes store their records and recover them after a crash.
    #[must_use]
    pub fn on(self, storage: Storage) -> Self {
        Self { storage, ..self }
    }

    /// Sets the initial members and their quorums.
    #[must_use]
    pub fn with(self, quorums: Quorums) -> Self {
        Self { quorums, ..self }
    }

    /// Adds spare nodes to a cluster that runs a log or a store. A simulated operator then changes the membership while
    /// faults are injected, so the replicas must support membership changes.
    #[must_use]
    pub fn spare(self, spare: u8) -> Self {
        Self { spare, ..self }
    }

    /// Disables all invariant checks and ends the faults after the given number of choices.
    #[must_use]
    pub fn without_invariants(self, choices: usize) -> Self {
        Self { invariants: Vec::new(), limits: Limits { choices, ..self.limits }, ..self }
    }
}

impl<P, F, L> System for Cluster<F, L>
where
    P: Observed<Record: Serialize + DeserializeOwned, Timer: Clocked> + Clone + Eq + Hash,
    F: Fn(NodeId, Quorums) -> P,
    L: Load<P>,
{
    type Process = P;
    type Load = L;

    /// Returns the simulator's settings. They include any spare nodes, which the simulator must run from the start.
    fn setting(&self) -> Setting {
        let all_nodes = NodeSet::first(self.quorums.members().len() as u8 + self.spare);
        match Quorums::majority(all_nodes) {
            Ok(quorums_with_spares) if self.spare > 0 => Setting::new(quorums_with_spares),
            _ => Setting::new(self.quorums),
        }
    }

    fn make(&self, id: NodeId) -> P {
        (self.make)(id, self.quorums)
    }

    /// Returns the range from which the simulator picks the timer's duration.
    fn clock(&self, timer: P::Timer) -> RangeInclusive<Duration> {
        timer.takes()
    }

    /// Returns the range of durations for a timer on `node`, using that node's election timeout. Leases are the
    /// exception. As on a real node, a lease is bounded by the shortest election timeout in the cluster, so it uses the
    /// default.
    fn clock_of(&self, node: NodeId, timer: P::Timer) -> RangeInclusive<Duration> {
        let mut timeouts = Timeouts::default();
        if let Some(election) = self.mix.elections.get(&node).filter(|_| !timer.is_lease()) {
            timeouts.election = election.clone();
        }
        timer.length(&timeouts)
    }

    /// Returns the targeted faults.
    fn targeted_faults(&self) -> &[TargetedFault] {
        &self.mix.targeted_faults
    }

    /// Whether timeouts adapt to measured delays. Adaptive timeouts grow longer and make elections rarer, so they are
    /// enabled only in the runs that test them.
    fn measures_delays(&self) -> bool {
        self.mix.targeted_faults.contains(&TargetedFault::DiskStall)
    }

    /// Returns the longest election timeout of any node, or `None` if the run doesn't check how long outages last.
    fn election_timeout(&self) -> Option<Duration> {
        if !self.mix.judges_outages {
            return None;
        }

        let max_timeouts = self.mix.elections.values().map(|election| *election.end());
        Some(max_timeouts.fold(*Timeouts::default().election.end(), Duration::max))
    }

    /// Whether nodes combine the messages for several requests.
    fn joins(&self) -> bool {
        self.mix.joined
    }

    /// Creates the workload for the run with this seed.
    fn load(&self, seed: u64) -> L {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(LOAD_RNG_STREAM);

        let mut load = (self.load)(rng, self.setting().quorums.members());
        (self.adapt)(&mut load, &self.mix);
        load
    }

    fn invariants(&self) -> Vec<Invariant> {
        self.invariants.clone()
    }

    fn limits(&self) -> Limits {
        self.limits
    }

    fn storage(&self) -> Storage {
        self.storage
    }
}

/// A timer with a default range of durations, which is the same in every simulation. For a replicated log, these are
/// the defaults of `paxos node`.
pub trait Clocked: Timed {
    /// The minimum and maximum delay before the timer fires.
    fn takes(self) -> RangeInclusive<Duration> {
        self.length(&Timeouts::default())
    }
}

impl<T: Timed> Clocked for T {}

/// The random number generator's stream for the workload. The simulator uses other streams, so the two get different
/// numbers from the same seed.
const LOAD_RNG_STREAM: u64 = 8;
