//! Decides whether two nodes may exchange messages. They must belong to the same cluster, and each must be running on
//! its own data directory.
//!
//! A node keeps the state for these checks in three places:
//!
//! - [`KnownIds`] holds the random numbers that identify each node's data directory (*data IDs*) and the cluster (the
//!   *cluster ID*), and writes them to a [`DataDirectory`]. [`InMemoryDirectory`] implements that trait without a disk.
//! - [`PastTracker`] tracks each node's *past*, a summary of what it has stored, in order to detect an old copy of a
//!   data directory.
//! - [`Roster`](crate::routes::Roster) holds the peers' addresses and the set of removed nodes.
//!
//! # Usage
//!
//! 1. At startup, call [`KnownIds::open`] and [`PastTracker::new`]. Once the records have been replayed, call
//!    [`PastTracker::on_replayed`].
//! 2. For each connection, both nodes lend their state to a [`Handshake`]. [`Handshake::connect_in_memory`] performs
//!    all the steps, and shows their order.
//! 3. Call [`PastTracker::on_send`] before sending messages, and [`PastTracker::on_receive`] when messages or
//!    heartbeats arrive.
//! 4. Stop the node if [`KnownIds::data_loss_reason`] or [`PastTracker::old_copy_reason`] returns a reason, or if the
//!    roster reports that the node has been removed.

mod data_ids;
mod directory;
mod handshake;
mod identity;
mod known_ids;
mod outcome;
mod past_tracker;

pub use data_ids::{DataIds, Introduction};
pub use directory::{DataDirectory, InMemoryDirectory};
pub use handshake::{Handshake, HandshakeInfo};
pub use identity::{Identity, LEASE_WAIT_SEPARATOR, WRONG_CLUSTER_PREFIX, without_leases};
pub use known_ids::{KnownIds, OWN_PEERS_ONLY_PERIOD};
pub use outcome::{HandshakeError, Notice};
pub use past_tracker::{OLD_COPY_MESSAGE, PastTracker, Testimony, TestimonyEntries};
