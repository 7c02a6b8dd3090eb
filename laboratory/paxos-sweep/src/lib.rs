//! The runs of `paxos sweep`. Each seed draws a service, the features that a user can turn on, and its faults.
//!
//! A feature that is correct alone can be wrong together with another one, such as leases with a change of members. There
//! are too many combinations for a list of tests. So a [`Plan`] names only what must be the same in all runs, and each seed
//! draws the rest: a [`Combination`].
//!
//! ```
//! use paxos_sweep::{Plan, Wanted};
//!
//! let combination = Plan { protocol: Some("raft".to_owned()), ..Plan::default() }.draw(7);
//! assert_eq!(combination.run(Wanted::default()).violation, None, "{combination}");
//! ```
//!
//! Read the files in this order:
//!
//! - `feature.rs` lists the features, and which services have them.
//! - `combination.rs` defines one run, `plan.rs` draws it, and `run.rs` runs it.
//! - `systems.rs` creates its simulated cluster, and `simulated.rs` hides the type of this cluster. `host.rs` is one too.
//! - `smaller.rs` makes a run that fails smaller.
//! - `undone.rs` has nine mutants, with which the tests show that a sweep finds such mistakes.

mod combination;
mod feature;
mod host;
mod own;
mod plan;
mod run;
mod simulated;
mod smaller;
mod systems;
mod undone;

pub use combination::{Combination, Faults};
pub use feature::{Feature, SERVICES};
pub use paxos_host_sim::BEYOND_A_LIMIT;
pub use plan::Plan;
pub use simulated::{OPERATIONS, Outcome, UNDECIDED, Wanted};
pub use undone::Undone;
