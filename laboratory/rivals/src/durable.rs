//! Runs durable replicated logs of several libraries under the same conditions. Three nodes are in one process. Each
//! node is a thread with a log on the disk, and TCP over loopback connects the nodes.
//!
//! All libraries have the same threads, the same sockets (`wire.rs`), the same `paxos-wal` (`disk.rs`) and the same
//! clients (`clients.rs`), and the same loop drives them (`drive.rs`). So they differ only in their own work, and in
//! the bytes that they write and send.
//!
//! - `in_flight` clients wait at the leader, each with one command at a time. When the leader has decided *and applied*
//!   a command, its client sends the next one. The clients run in the thread of the leader, so that no row includes the
//!   cost of other threads for them.
//! - A node processes the messages that have arrived, and sends the messages that do not need a sync. Then it appends
//!   its records, syncs once if a message waits for this, and sends the other messages. The file of each library
//!   explains what this means for the library.
//! - Messages are encoded with `paxos-codec`, and those of `raft` with its own protobuf. Messages to the same node that
//!   are sent together are one frame with a checksum, and one write to the socket.
//!
//! Connecting, electing the leader and the first commands are not measured. The measured time begins when the leader
//! applies the last command before them, and ends when it applies the last command. After that, the run waits until the
//! other nodes have applied it too.

mod clients;
mod drive;
mod ideal;
mod wire;

pub use drive::run;
pub use ideal::ideal;

#[cfg(test)]
mod tests;
