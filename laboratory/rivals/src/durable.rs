//! The durable benchmark, which runs several libraries' replicated logs under the same conditions. Three nodes run in
//! one process. Each is a thread with its own log on disk, and they are connected by TCP over loopback.
//!
//! All libraries use the same threads, sockets (`wire.rs`), write-ahead log (`disk.rs`), clients (`clients.rs`) and
//! event loop (`drive.rs`). They differ only in the work that they do themselves and in the bytes that they write and
//! send.
//!
//! - There are `in_flight` clients at the leader, each with one command outstanding. A client sends its next command
//!   once the leader has decided *and applied* the previous one. The clients run on the leader's thread, so that no
//!   result includes the cost of extra client threads.
//! - A node handles the messages that have arrived and sends those that don't depend on a sync. It then appends its
//!   records, syncs once if any message is waiting for that, and sends the remaining messages. Each library's file
//!   explains how this applies to it.
//! - Messages are encoded with `paxos-codec`, except that `raft` uses its own protobuf format. Messages that are sent
//!   to the same node together share one checksummed frame and one socket write.
//!
//! Connecting, electing the leader and the warm-up commands aren't measured. The measurement starts when the leader
//! applies the last warm-up command, and ends when it applies the final command. The run then waits for the other nodes
//! to apply that command too.

mod clients;
mod drive;
mod ideal;
mod wire;

pub use drive::run;
pub use ideal::run_ideal;

#[cfg(test)]
mod tests;
