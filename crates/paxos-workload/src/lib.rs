//! Tests your own state machine in a simulated cluster.
//!
//! **This crate is internal and makes no guarantees to programs that import it.** Use `paxos-server` instead, which
//! re-exports [`Simulation`] when its `simulation` feature is enabled.
//!
//! ```toml
//! [dependencies]
//! paxos-workload = { git = "URL", rev = "COMMIT" }
//! paxos-kv = { git = "URL", rev = "COMMIT", features = ["custom"] }
//! serde = { version = "1", features = ["derive"] }
//! ```
//!
//! ```
//! # use paxos_kv::StateMachine;
//! # #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
//! # struct Sum(u64);
//! # impl StateMachine for Sum {
//! #     const NAME: &'static str = "sum/1";
//! #     type Command = u64;
//! #     type Query = ();
//! #     type Answer = u64;
//! #     fn apply(&mut self, number: u64) -> u64 { self.0 = self.0.wrapping_add(number); self.0 }
//! #     fn read(&self, _: ()) -> u64 { self.0 }
//! # }
//! paxos_workload::Simulation::<Sum>::new(|number| number % 10).run(0..2);
//! ```
//!
//! `cluster.rs` describes a simulated cluster, `clients.rs` implements its clients, and `operator.rs` changes its
//! membership. `application.rs` upgrades the program and checks the responses and invariants.

mod application;
mod clients;
mod cluster;
mod operator;

use std::{iter::successors, ops::Range, panic::RefUnwindSafe, sync::Arc};

use paxos_kv::{Custom, NodePart, Program, Service, StateMachine, Tunable, Tuning};
use paxos_multi::Replica;
use paxos_sim::timed::simulate;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use application::{ApplicationLoad, Invariant, assert_decodable};
use clients::RequestGenerator;
use parts::{Cluster, OPTIONS, STORE, own_cluster, random_node};

/// The number of nodes in the simulated cluster.
const NODE_COUNT: u8 = 3;

/// Tests the state machine `M` on a simulated three-node Multi-Paxos cluster. Clients send random commands and retry
/// some of them, while the nodes crash, lose messages and install snapshots.
///
/// If `M` has an [`upgrade`](StateMachine::upgrade), each seed also runs a cluster that starts on the oldest version
/// and upgrades through every later one while faults are injected. Each old version builds its state from the commands
/// that it recognises.
#[must_use]
pub struct Simulation<M: StateMachine> {
    make_command: RequestGenerator<M::Command>,
    /// Returns `None` unless [`queries`](Self::queries) has been called.
    make_query: RequestGenerator<Option<M::Query>>,
    invariants: Vec<Invariant<M>>,
    tuning: Tuning,
}

/// By default, the simulated nodes use the same tuning as real ones.
impl<M: StateMachine> Tunable for Simulation<M> {
    fn tuned(self, tuning: Tuning) -> Self {
        Self { tuning, ..self }
    }
}

impl<M: StateMachine> Simulation<M> {
    /// Creates a simulation whose clients call `command` to turn a random number into a command. The function must
    /// always return the same command for the same number.
    pub fn new(command: impl Fn(u64) -> M::Command + Send + Sync + RefUnwindSafe + 'static) -> Self {
        let make_command = Arc::new(move |number| assert_decodable(command(number), "command", number));
        Self { make_command, make_query: Arc::new(|_| None), invariants: Vec::new(), tuning: Tuning::SHIPPED }
    }

    /// Makes the clients send queries as well. `query` turns a random number into a query.
    pub fn queries(self, query: impl Fn(u64) -> M::Query + Send + Sync + RefUnwindSafe + 'static) -> Self {
        Self { make_query: Arc::new(move |number| Some(assert_decodable(query(number), "query", number))), ..self }
    }

    /// Adds a condition that must hold after every command and every upgrade. A failure reports `name` and the state.
    pub fn invariant(
        mut self,
        name: impl Into<String>,
        holds: impl Fn(&M) -> bool + Send + Sync + RefUnwindSafe + 'static,
    ) -> Self {
        self.invariants.push((name.into(), Arc::new(holds)));
        self
    }

    /// Runs the simulation for each seed. A given seed always produces the same runs.
    ///
    /// # Panics
    ///
    /// Panics with a message that includes the seed if:
    ///
    /// - two nodes have different states after applying the same slots, or `upgrade` gives two different results for
    ///   the same state,
    /// - `apply`, `read` or `upgrade` panics,
    /// - a snapshot does not restore the state,
    /// - a command, query or response is too long, or cannot be encoded and decoded,
    /// - an [invariant](Self::invariant) does not hold.
    ///
    /// It also panics if `seeds` is empty, or if a version is incompatible with the previous version's commands,
    /// queries or responses.
    #[track_caller]
    pub fn run(&self, seeds: Range<u64>) {
        self.run_with_part::<()>(seeds);
    }

    /// Like [`run`](Self::run), but each node also runs `P` and its timers. A [`NodePart`] is a component that runs
    /// next to the state machine but isn't replicated.
    #[track_caller]
    pub fn run_with_part<P: NodePart<M>>(&self, seeds: Range<u64>) {
        assert!(!seeds.is_empty(), "nothing would be tested, because the range of seeds {seeds:?} is empty");

        // One program per version of `M`, newest first.
        let programs: Vec<_> = successors(Some(Program::of::<M>()), Program::earlier).collect();
        if let Some(incompatibility) = programs[0].incompatibility() {
            panic!("{incompatibility}");
        }

        for seed in seeds {
            // Run the newest version on its own, and then, if there are older ones, upgrade from the oldest.
            if let Some(failure) = self.find_failure::<P>(seed, &programs[..1]) {
                panic!("seed {seed}: {failure}");
            }

            if let [_, .., oldest] = &programs[..]
                && let Some(failure) = self.find_failure::<P>(seed, &programs)
            {
                panic!("seed {seed}, with `upgrade` from version {}: {failure}", oldest.version());
            }
        }
    }

    /// Simulates one run and returns its failure, if any. The cluster starts on the last of `programs` and is upgraded
    /// step by step to the first.
    fn find_failure<P: NodePart<M>>(&self, seed: u64, programs: &[Program]) -> Option<String> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);

        // The clients derive the same numbers for their commands in every run, so mix in bits that depend on the seed.
        let make_command = Arc::clone(&self.make_command);
        let salt = rng.random::<u64>() >> 16;
        let make_salted_command = Arc::new(move |number| make_command(number ^ salt));
        let make_node = |id, quorums| {
            Service::<_, Custom<M, P>>::of(Replica::new(id, quorums, OPTIONS).with_equal_snapshots(true), STORE)
                .tuned(self.tuning)
        };
        let base_cluster =
            own_cluster::<M, _>(NODE_COUNT, make_node, make_salted_command, Arc::clone(&self.make_query));

        // Vary when upgrades happen, from every command to every 512, so that some runs upgrade almost immediately and
        // others upgrade a large state.
        let commands_per_version = 1 << rng.random_range(0..=9);
        let programs = programs.to_vec();
        let invariants = self.invariants.clone();
        let make_load = move |rng, members| {
            ApplicationLoad::new(
                (base_cluster.load)(rng, members),
                programs.clone(),
                commands_per_version,
                invariants.clone(),
            )
        };

        let cluster =
            Cluster { invariants: base_cluster.invariants, ..Cluster::new(base_cluster.quorums, make_node, make_load) };
        let run = simulate(&cluster, seed, &mut ());
        run.load.failure.or(run.violation.map(|violation| violation.to_string()))
    }
}

/// Building blocks that this crate shares with `paxos-models`. They may change in any release.
#[doc(hidden)]
pub mod parts {
    use paxos_process::{NodeId, NodeSet};
    use rand::RngExt;
    use rand_chacha::ChaCha8Rng;

    pub use crate::{
        clients::{CustomLoad, OwnNode, own_cluster},
        cluster::{Clocked, Cluster, Mix},
        operator::Operator,
    };

    /// Picks one of `members` uniformly at random.
    pub fn random_node(members: NodeSet, rng: &mut ChaCha8Rng) -> NodeId {
        let position = rng.random_range(0..members.len());
        members.iter().nth(position).expect("one of the members")
    }

    /// Replica options with small limits on the slots in flight and the slots retained, so that a few runs are enough
    /// to reach them.
    pub const OPTIONS: paxos_multi::Options = paxos_multi::Options { window: 8, retain: 8 };

    /// Store options with small batches, a short queue and frequent snapshots, so that a few runs are enough to
    /// exercise these limits.
    pub const STORE: paxos_kv::Options = paxos_kv::Options {
        pipeline: 2,
        batch_bytes: 1 << 10,
        batch_commands: 4,
        queue_bytes: 1 << 9,
        compact_after: 200,
    };
}
