//! The models and systems that the laboratory checks and measures, with the expected results.
//!
//! - [`changed`]: processes in which one thing is different, such as a process with a mistake.
//! - [`claims`]: all searches of the model checker that the workspace relies on, each with its bounds and its expected
//!   number of states. If a number changes, the protocol or the simulated cluster has changed, and you must find out
//!   why.
//! - [`lamport`]: our own acceptor and our own proposer, in place of the rules of Lamport's specification. The number
//!   of states of this specification is known.
//! - [`simulated`]: clusters for the simulation with time, each with the requests that its nodes get.
//! - [`theory`]: the cost of a decision in messages, message delays and disk syncs.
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
