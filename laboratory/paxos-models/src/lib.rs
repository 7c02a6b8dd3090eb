//! The models and simulated systems that the laboratory's tools check and measure, with their expected results.
//!
//! - [`changed`] wraps a process (a node's protocol state machine) to modify its behaviour, for example to add a bug.
//! - [`claims`] lists every model checker search that the workspace relies on, with its bounds and its expected number
//!   of states. If one of these numbers changes, then the protocol or the simulated cluster has changed, and you must
//!   find out why.
//! - [`lamport`] substitutes our acceptor and proposer for the rules in Lamport's TLA+ specification and counts the
//!   states, for comparison with the specification's known count.
//! - [`simulated`] defines the clusters for timed simulations, each with a workload that sends requests to its nodes.
//! - [`theory`] measures the cost of a decision in messages, message delays and disk syncs.
//!
//! ```
//! let counted = paxos_models::lamport::count(2, 10_000);
//! assert_eq!((counted.states, counted.depth), (3_921, 17));
//! ```

pub mod changed;
pub mod claims;
pub mod lamport;
pub mod simulated;
pub mod theory;
