//! Decides whether two nodes may exchange messages: they must belong to the same cluster, and each must have its own
//! data.
//!
//! A node has three values for this:
//!
//! - [`Known`] has its data IDs and its cluster ID, and writes them to a [`Directory`]. [`Files`] is one in memory.
//! - [`Pasts`] has what it and its peers have stored, to find an old copy of a directory.
//! - A [`Roster`](crate::routes::Roster) has the addresses, and the removed nodes.
//!
//! # How to drive it
//!
//! 1. At a start, call [`Known::open`] and [`Pasts::new`], and after the replay [`Pasts::replayed`].
//! 2. For a connection, each node lends its values to a [`Handshake`]. [`Handshake::call`] shows the steps, and does
//!    them all.
//! 3. Call [`Pasts::proves`] before messages leave, and [`Pasts::heard`] when messages or heartbeats arrive.
//! 4. Stop the node if [`Known::lost`] or [`Pasts::old_copy`] has an explanation, or if its roster says that it is
//!    removed.

mod handshake;

mod outcome;

mod identity;

mod data_ids;

mod known;

mod directory;

mod pasts;

pub use data_ids::{DataIds, Introduction};
pub use directory::{Directory, Files};
pub use handshake::{Handshake, Statement};
pub use identity::{Identity, OTHER_NAME, WITH_LEASES, without_leases};
pub use known::{Known, OWN_PEERS_ONLY};
pub use outcome::{Notice, Unmet};
pub use pasts::{Entries, OLD_COPY, Pasts, Testimony};
