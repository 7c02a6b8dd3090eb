//! An interactive page on which a student steps through a run, clicking each message to deliver it.
//!
//! The page itself is in the `page` folder. [`OFFER`] lists what it can show: a simulated cluster for each protocol and
//! each mutant (a protocol with one deliberate bug), and a single node with its disk. Each of these is a *board*, to
//! which `paxos-board` applies the student's commands.
//!
//! - `run` implements the `play` command. `paxos-site` serves the page, and `paxos-page` compiles it into a single
//!   file.
//! - `mutants` and `scripts` implement the commands that demonstrate buggy protocols without the page, using the
//!   clusters in `worlds`.
//!
//! ```
//! let mut board = paxos_play::board("protocol basic\nnodes 3\ndisk at-once\n")?;
//! board.apply("request n1 propose blue")?;
//! board.apply("stabilize")?;
//! let view = board.view();
//! assert_eq!(view.chosen.expect("the votes show it")[0].value, "blue");
//! assert!(board.apply("deliver n1 n2 Prepare").is_err(), "nothing is in flight");
//! # Ok::<(), String>(())
//! ```

mod disk;
mod lab;
mod offer;
mod search;

#[cfg(feature = "server")]
pub mod mutants;
#[cfg(feature = "server")]
mod run;
#[cfg(feature = "server")]
pub mod scripts;
#[cfg(feature = "server")]
pub mod worlds;

pub use offer::{OFFER, board};
#[cfg(feature = "server")]
pub use run::run;
pub use search::{End, Searched, search};
