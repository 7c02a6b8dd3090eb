//! Tests your own state machine in a simulated cluster. `paxos-server` re-exports [`Simulation`] when its `simulation`
//! feature is enabled. You can also use this crate directly:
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
//! `cluster.rs` describes a simulated cluster, `custom.rs` implements its clients, and `operator.rs` changes its
//! membership. `application.rs` upgrades the program and checks the responses and invariants.

mod application;
mod cluster;
mod custom;
mod operator;

use std::{iter::successors, ops::Range, panic::RefUnwindSafe, sync::Arc};

use paxos_kv::{Custom, NodePart, Program, Service, StateMachine, Tunable, Tuning};
use paxos_multi::Replica;
use paxos_sim::timed::simulate;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use application::{Application, Invariant, readable};
use custom::Draw;
use parts::{Cluster, OPTIONS, STORE, own_cluster, random_node};

/// A simulated cluster of three nodes with Multi-Paxos and the state machine `M`. Its clients send random commands,
/// some of them twice. Its nodes crash, lose messages, and install snapshots.
///
/// If `M` has an [`upgrade`](StateMachine::upgrade), each seed also runs a cluster that begins with the oldest version,
/// and changes to each later one during the faults. The old states come from those commands that their versions know.
#[must_use]
pub struct Simulation<M: StateMachine> {
    command: Draw<M::Command>,
    query: Draw<Option<M::Query>>,
    invariants: Vec<Invariant<M>>,
    tuning: Tuning,
}

/// By default, the simulated nodes have the tuning of real ones.
impl<M: StateMachine> Tunable for Simulation<M> {
    fn tuned(self, tuning: Tuning) -> Self {
        Self { tuning, ..self }
    }
}

impl<M: StateMachine> Simulation<M> {
    /// `command` turns a random number into a command. Equal numbers must give equal commands.
    pub fn new(command: impl Fn(u64) -> M::Command + Send + Sync + RefUnwindSafe + 'static) -> Self {
        let command = Arc::new(move |number| readable(command(number), "command", number));
        Self { command, query: Arc::new(|_| None), invariants: Vec::new(), tuning: Tuning::SHIPPED }
    }

    /// Lets the clients send queries too. `query` turns a random number into one.
    pub fn queries(self, query: impl Fn(u64) -> M::Query + Send + Sync + RefUnwindSafe + 'static) -> Self {
        Self { query: Arc::new(move |number| Some(readable(query(number), "query", number))), ..self }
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

    /// Simulates each seed. The same seed gives the same runs.
    ///
    /// # Panics
    ///
    /// With a message that names the seed, if:
    ///
    /// - two nodes have different states after the same slots, or `upgrade` has two results for one state,
    /// - `apply`, `read` or `upgrade` panics,
    /// - a snapshot does not restore the state,
    /// - a command, a query or an answer is too long, or cannot be encoded and decoded,
    /// - an [invariant](Self::invariant) does not hold.
    ///
    /// It also panics if a version does not keep the commands, queries and answers of the previous one.
    #[track_caller]
    pub fn run(&self, seeds: Range<u64>) {
        self.run_with_part::<()>(seeds);
    }

    /// The same as [`run`](Self::run), for nodes that have the [`NodePart`] `P`. Its timers fire, too.
    #[track_caller]
    pub fn run_with_part<P: NodePart<M>>(&self, seeds: Range<u64>) {
        let programs: Vec<_> = successors(Some(Program::of::<M>()), Program::earlier).collect();
        if let Some(mistake) = programs[0].mistake() {
            panic!("{mistake}");
        }
        for seed in seeds {
            if let Some(problem) = self.problem::<P>(seed, &programs[..1]) {
                panic!("seed {seed}: {problem}");
            }
            if let [_, .., oldest] = &programs[..]
                && let Some(problem) = self.problem::<P>(seed, &programs)
            {
                panic!("seed {seed}, with `upgrade` from version {}: {problem}", oldest.version());
            }
        }
    }

    /// Runs a cluster that begins with the last of these programs, and ends with the first.
    fn problem<P: NodePart<M>>(&self, seed: u64, programs: &[Program]) -> Option<String> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        // The clients have the same numbers for their commands in all runs.
        let (command, offset) = (Arc::clone(&self.command), rng.random::<u64>() >> 16);
        let command = Arc::new(move |number| command(number ^ offset));
        let make = |id, quorums| {
            Service::<_, Custom<M, P>>::of(Replica::new(id, quorums, OPTIONS).with_equal_snapshots(true), STORE)
                .tuned(self.tuning)
        };
        let plain = own_cluster::<M, _>(3, make, command, Arc::clone(&self.query));

        // Some runs upgrade at once, and others a large state.
        let commands = 1 << rng.random_range(0..=9);
        let (programs, invariants) = (programs.to_vec(), self.invariants.clone());
        let load = move |rng, members| {
            Application::new((plain.load)(rng, members), programs.clone(), commands, invariants.clone())
        };
        let cluster = Cluster { invariants: plain.invariants, ..Cluster::new(plain.quorums, make, load) };
        let run = simulate(&cluster, seed, &mut ());
        run.load.wrong.or(run.violation.map(|violation| violation.to_string()))
    }
}

/// What `paxos-models` shares with this crate. These items can change in any release.
#[doc(hidden)]
pub mod parts {
    use paxos_process::{NodeId, NodeSet};
    use rand::RngExt;
    use rand_chacha::ChaCha8Rng;

    pub use crate::{
        cluster::{Clocked, Cluster, Mix},
        custom::{CustomLoad, OwnNode, own_cluster},
        operator::Operator,
    };

    /// One of the members, each with the same probability.
    pub fn random_node(members: NodeSet, rng: &mut ChaCha8Rng) -> NodeId {
        let position = rng.random_range(0..members.len());
        members.iter().nth(position).expect("one of the members")
    }

    /// Small limits for the slots in flight and for the slots that are kept, so that few runs are enough to reach them.
    pub const OPTIONS: paxos_multi::Options = paxos_multi::Options { window: 8, retain: 8 };

    /// Small batches, a short queue and many snapshots, so that few runs are enough to test the limits.
    pub const STORE: paxos_kv::Options = paxos_kv::Options {
        pipeline: 2,
        batch_bytes: 1 << 10,
        batch_commands: 4,
        queue_bytes: 1 << 9,
        compact_after: 200,
    };
}
