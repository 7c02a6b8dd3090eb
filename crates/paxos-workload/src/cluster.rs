//! A simulated cluster: the processes on its nodes, and the requests that they get.

use std::{collections::BTreeMap, hash::Hash, ops::RangeInclusive, panic::RefUnwindSafe, sync::Arc, time::Duration};

use paxos_messages::{Observed, Timed, Timeouts};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{
    Invariant, Setting,
    timed::{Aim, Limits, Load, Storage, System},
};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde::{Serialize, de::DeserializeOwned};

/// A cluster whose nodes get the requests of the load `L`. `F` creates each node.
#[derive(Clone)]
pub struct Cluster<F, L> {
    /// The first members.
    pub quorums: Quorums,
    /// The number of further nodes, which can become members.
    pub spare: u8,
    /// Creates a node.
    pub make: F,
    /// Creates the load for the members, with random numbers from the seed of a run.
    pub load: Arc<dyn Fn(ChaCha8Rng, NodeSet) -> L + Send + Sync + RefUnwindSafe>,
    /// Adapts a new load to `mix`.
    pub adapt: fn(&mut L, &Mix),
    /// See [`mixed`](Self::mixed).
    pub mix: Mix,
    /// The length of a run.
    pub limits: Limits,
    /// See [`on`](Self::on).
    pub storage: Storage,
    /// What is checked after each step.
    pub invariants: Vec<Invariant>,
}

/// What a run has besides its processes and its random faults. By default, it has none of this.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mix {
    /// The nodes handle several requests at once, and join their messages.
    pub joined: bool,
    /// The election timeouts of the nodes that do not have the default one. None may be shorter than the default.
    pub elections: BTreeMap<NodeId, RangeInclusive<Duration>>,
    /// The load asks for no snapshots.
    pub without_snapshots: bool,
    /// Each node of a log encodes its snapshots differently, and they have several parts.
    pub unlike: bool,
    /// The faults that aim at rare moments. The load then aims its requests too.
    pub aims: Vec<Aim>,
    /// The run judges how long its outages last. This needs a log with a leader.
    pub judges_outages: bool,
}

impl<F, L> Cluster<F, L> {
    /// A cluster with all invariants, and with disks that keep what they have synced.
    pub fn new(
        quorums: Quorums,
        make: F,
        load: impl Fn(ChaCha8Rng, NodeSet) -> L + Send + Sync + RefUnwindSafe + 'static,
    ) -> Self {
        let limits = Limits { faults: Duration::from_secs(4), healing: Duration::from_secs(20), choices: 4_000 };
        let (mix, storage, invariants) = (Mix::default(), Storage::SOUND, Invariant::ALL.to_vec());
        Self { quorums, spare: 0, make, load: Arc::new(load), adapt: |_, _| {}, mix, limits, storage, invariants }
    }

    /// Adds `mix` to all runs. With aimed faults, a run can have more choices, because these faults wait for their
    /// moments.
    #[must_use]
    pub fn mixed(self, mix: Mix) -> Self {
        let choices = self.limits.choices * if mix.aims.is_empty() { 1 } else { 2 };
        Self { mix, limits: Limits { choices, ..self.limits }, ..self }
    }

    /// Changes the rules for storage on disk.
    #[must_use]
    pub fn on(self, storage: Storage) -> Self {
        Self { storage, ..self }
    }

    /// Changes the quorums of the cluster.
    #[must_use]
    pub fn with(self, quorums: Quorums) -> Self {
        Self { quorums, ..self }
    }

    /// Adds spare nodes to a cluster that keeps a log or a store. An operator then changes the members during the
    /// faults. The replicas must be changeable.
    #[must_use]
    pub fn spare(self, spare: u8) -> Self {
        Self { spare, ..self }
    }

    /// Checks no invariants, and lets the faults end after this number of choices.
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

    fn setting(&self) -> Setting {
        let all = NodeSet::first(self.quorums.members().len() as u8 + self.spare);
        Setting::new(Quorums::majority(all).ok().filter(|_| 0 < self.spare).unwrap_or(self.quorums))
    }

    fn make(&self, id: NodeId) -> P {
        (self.make)(id, self.quorums)
    }

    fn clock(&self, timer: P::Timer) -> RangeInclusive<Duration> {
        timer.takes()
    }

    /// A lease is as short as the shortest election timeout of all nodes, as on a real node.
    fn clock_of(&self, node: NodeId, timer: P::Timer) -> RangeInclusive<Duration> {
        let mut timeouts = Timeouts::default();
        if let Some(election) = self.mix.elections.get(&node).filter(|_| !timer.is_lease()) {
            timeouts.election = election.clone();
        }
        timer.length(&timeouts)
    }

    fn aims(&self) -> &[Aim] {
        &self.mix.aims
    }

    /// Longer timers make elections rarer, so only the runs that test them have them.
    fn measures_delays(&self) -> bool {
        self.mix.aims.contains(&Aim::DiskStall)
    }

    fn election_timeout(&self) -> Option<Duration> {
        let timeouts = self.mix.elections.values().map(|election| *election.end());
        Some(timeouts.fold(*Timeouts::default().election.end(), Duration::max)).filter(|_| self.mix.judges_outages)
    }

    fn joins(&self) -> bool {
        self.mix.joined
    }

    fn load(&self, seed: u64) -> L {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(LOAD);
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

/// A timer whose shortest and longest time are the same in every simulation. For the timers of a log, these are the
/// default values of `paxos node`.
pub trait Clocked: Timed {
    /// The shortest and the longest time after which the timer fires.
    fn takes(self) -> RangeInclusive<Duration> {
        self.length(&Timeouts::default())
    }
}

impl<T: Timed> Clocked for T {}

/// The stream of the random number generator for the load. The simulation uses other streams, so the same seed gives it
/// other numbers.
const LOAD: u64 = 8;
