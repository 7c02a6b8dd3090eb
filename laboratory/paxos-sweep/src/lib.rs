//! The simulation runs behind `paxos sweep`. A *sweep* runs many seeds, each of which randomly selects a service, the
//! optional features to enable and the faults to inject.
//!
//! Two features that are correct on their own can fail in combination, such as leases and membership changes, and there
//! are too many combinations to write a test for each. A [`Plan`] therefore specifies only what must be the same in
//! every run. Each seed picks the rest, producing a [`Combination`].
//!
//! ```
//! use paxos_sweep::{ExtraOutputs, Plan};
//!
//! let combination = Plan { protocol: Some("raft".to_owned()), ..Plan::default() }.combination_for(7);
//! assert_eq!(combination.run(ExtraOutputs::default()).violation, None, "{combination}");
//! ```
//!
//! Read the files in this order:
//!
//! - `feature.rs` lists the features and the services that support them.
//! - `combination.rs` defines one run, `plan.rs` generates it from a seed, and `run.rs` executes it.
//! - `systems.rs` creates the run's simulated cluster, and `simulated.rs` hides that cluster's concrete type. `host.rs`
//!   provides a cluster of complete nodes, and `custom_machine.rs` provides nodes with a user-defined state machine
//!   (the `own` service).
//! - `shrink.rs` shrinks a failing run.
//! - `mutants.rs` defines nine mutants (deliberate bugs), which the tests use to show that a sweep finds bugs of this
//!   kind.

mod combination;
mod custom_machine;
mod feature;
mod host;
mod mutants;
mod plan;
mod run;
mod shrink;
mod simulated;
mod systems;

pub use combination::{Combination, Faults};
pub use feature::{Feature, SERVICES};
pub use mutants::SweepMutant;
pub use paxos_host_sim::BEYOND_A_LIMIT;
pub use plan::Plan;
pub use simulated::{ExtraOutputs, OPERATION_COUNTERS, Outcome, UNDECIDED_COUNTER};
