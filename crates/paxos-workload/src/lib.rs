//! Tests a state machine of your own in a simulated cluster. `paxos-server` exports [`Simulation`] with its feature
//! `simulation`. To use this crate alone:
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
//! `cluster.rs` describes a simulated cluster, `custom.rs` has its clients, and `operator.rs` changes its members.

mod cluster;
mod custom;
mod operator;

use std::{ops::Range, panic::RefUnwindSafe, sync::Arc};

use paxos_kv::{Custom, NodePart, Service, StateMachine};
use paxos_multi::Replica;
use paxos_sim::timed::simulate;

use custom::Draw;
use parts::{OPTIONS, STORE, own_cluster, random_node};

/// A simulated cluster of three nodes with Multi-Paxos and the state machine `M`. Its clients send random commands, some of
/// them twice. Its nodes crash, lose messages, and install snapshots.
#[must_use]
pub struct Simulation<M: StateMachine> {
    command: Draw<M::Command>,
    query: Draw<Option<M::Query>>,
}

impl<M: StateMachine> Simulation<M> {
    /// `command` turns a random number into a command. Equal numbers must give equal commands.
    pub fn new(command: impl Fn(u64) -> M::Command + Send + Sync + RefUnwindSafe + 'static) -> Self {
        Self { command: Arc::new(command), query: Arc::new(|_| None) }
    }

    /// Lets the clients send queries too. `query` turns a random number into one.
    pub fn queries(self, query: impl Fn(u64) -> M::Query + Send + Sync + RefUnwindSafe + 'static) -> Self {
        Self { query: Arc::new(move |number| Some(query(number))), ..self }
    }

    /// Runs one simulation for each seed. The same seed gives the same run.
    ///
    /// # Panics
    ///
    /// If two nodes have different states after the same slots, if `apply` panics, or if a snapshot does not restore the
    /// state. The message names the seed.
    #[track_caller]
    pub fn run(&self, seeds: Range<u64>) {
        self.run_with_part::<()>(seeds);
    }

    /// The same as [`run`](Self::run), for nodes that have the [`NodePart`] `P`. Its timers fire, too.
    #[track_caller]
    pub fn run_with_part<P: NodePart<M>>(&self, seeds: Range<u64>) {
        let make = |id, quorums| Service::<_, Custom<M, P>>::of(Replica::new(id, quorums, OPTIONS), STORE);
        let cluster = own_cluster::<M, _>(3, make, Arc::clone(&self.command), Arc::clone(&self.query));
        for seed in seeds {
            if let Some(violation) = simulate(&cluster, seed, &mut ()).violation {
                panic!("seed {seed}: {violation}");
            }
        }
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
