//! The judge of the labs 7 to 12, whose rules run in the node of `paxos-lab-log`.
//!
//! Each lab has a file that says which results of a call are wrong, and lists small and long cases. It does not compare
//! an answer with the solution, because several results can be right. The judge then looks for a run in which the
//! mistake does harm:
//!
//! 1. `remarks.rs` collects the mistakes in the cases or in a run.
//! 2. `play.rs` plays one run, and finds its harm: a wrong value, or a client that never gets an answer.
//! 3. `hunt.rs` tries stored runs, searches and random runs, and shortens what it finds. `long.rs` makes long runs,
//!    and runs with large numbers.
//! 4. `verdict.rs` writes the run for the student.
//!
//! No search looks at a clock, and the student's other answers take no part. So `lab check` and `lab grade` agree.

mod deliver;
mod hunt;
mod long;
mod members;
mod once;
#[cfg(feature = "page")]
pub(crate) mod page;
mod play;
mod read;
mod remarks;
mod slots;
mod takeover;
mod verdict;

pub use verdict::judge_log;
