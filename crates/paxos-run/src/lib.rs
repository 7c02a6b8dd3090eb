//! Describes a *run*, one execution of a cluster, and records it to a file as it happens.
//!
//! **This crate is internal and makes no guarantees to programs that import it.** Use the types that `paxos-sim`
//! re-exports instead.
//!
//! The simulator and real nodes share this crate, so that a node doesn't have to depend on the simulator. A [`Header`]
//! describes the cluster in which a run takes place. With the `recorder` feature, a `Recorder` writes the run in the
//! `paxos-run/1` format.
//!
//! ```toml
//! [dependencies]
//! paxos-run = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_run::{Disk, Header};
//!
//! let header = Header::<()>::new("basic", 3)?;
//! assert_eq!(header.setting().disk, Disk::Manual); // a sync is a separate step, so a crash can precede it
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod header;

#[cfg(feature = "recorder")]
mod json_lines;

#[cfg(feature = "recorder")]
mod recorder;

mod setting;

pub use header::{Header, Scriptable};
#[cfg(feature = "recorder")]
pub use json_lines::JsonLines;
#[cfg(feature = "recorder")]
pub use recorder::Recorder;
pub use setting::{Disk, Loopback, Setting};
