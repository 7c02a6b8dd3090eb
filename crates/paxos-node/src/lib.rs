//! Runs any protocol on a real machine, providing its thread, disk, network connections and timers.
//!
//! A protocol is written as a [`Process`](paxos_process::Process), a state machine that does no I/O and only returns
//! *effects*: messages, records to store, timers and outputs. This crate performs those effects and contains no
//! protocol logic itself. Its event loop, [`drive()`], handles one batch of events at a time. Every durability
//! guarantee rests on this loop, which sends a vote only after all earlier records are durable. While a slow disk syncs
//! (`fsync`), a [`Node`] continues with other work, following the rules in [`SyncPolicy`](paxos_process::SyncPolicy).
//!
//! # Which types to use
//!
//! For a complete store node, either standalone or embedded in your program, use `paxos-server` instead.
//!
//! - [`Node`] runs a process and provides everything it needs. You configure it with a [`Config`].
//! - [`Store`] is the on-disk log. It also records its [`Identity`]: the node, cluster and protocol that it belongs to.
//!   Call [`Store::create`] at a node's first start and [`Store::open`] at every later one.
//! - [`NodeData`] opens the store of a Multi-Paxos node that should recover if its data has been lost. Its
//!   documentation shows the node's restart loop.
//! - [`Answers`] matches the process's outputs to client requests. Use [`Matching`] if the process has few outputs, or
//!   [`TokenCarrying`] if it carries each request's token through to its response.
//! - [`Client`] sends a node one request at a time, whereas [`Connection`] can have thousands in flight.
//! - To supply your own environment, call [`drive()`] with a [`Disk`], an [`Outbox`] and an [`Observer`].
//!
//! # Files, in reading order
//!
//! - `node` starts a node, and `drive` is its event loop. `environment` defines the traits that the loop depends on.
//! - `data` opens a node's data at startup and detects whether it has been lost.
//! - `local` brings together the process's inputs, its timers ([`Clock`]) and the requests that are awaiting a
//!   response. `pacing` extends the timers when the network or disk is slow.
//! - `clients` implements both ends of a client connection. The node's end passes requests to the process and returns
//!   the responses.
//! - `network` runs the connections on the process's thread.
//! - `listen` accepts connections from peers and clients. `security` decides whether a port is safe to open.
//! - `link` implements the handshake and framing for all connections, and handles the messages for other nodes.
//! - `leases` limits a leader's leases according to the settings of all nodes.
//! - `store` is the on-disk log. It also provides a disk that injects failures. `seed` creates a data directory from
//!   existing records, as in a restore.
//! - `stats` counts events, and `metrics` publishes the counters through the server in `http`.
//! - `ports` picks free ports for a cluster that runs on one machine.
//! - `fuzzing` provides both ends of a connection without a socket.
//!
//! # Example
//!
//! This example runs a durable cluster of just one node. Pass `--new-cluster` at its first start. Enable the protocol
//! crate's `serde` feature, because the node serialises messages to send them and records to store them:
//!
//! ```toml
//! [dependencies]
//! paxos-node = { git = "URL", rev = "COMMIT" }
//! paxos-basic = { git = "URL", rev = "COMMIT", features = ["serde"] }
//! ```
//!
//! ```
//! use std::{collections::BTreeMap, time::Duration};
//!
//! use paxos_basic::{
//!     Replica,
//!     messages::{Timed, Timeouts, single::{Output, Request}},
//!     process::{NodeId, NodeSet},
//!     quorums::Quorums,
//! };
//! use paxos_node::{Config, Identity, Matching, Node, Store};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let directory = "data-of-n1";
//! # let directory = &std::env::temp_dir().join(format!("data-of-n1-{}", std::process::id()));
//! let id = NodeId(1);
//! let quorums = Quorums::majority(NodeSet::only(id))?;
//! let membership = format!("{} {quorums}", quorums.members());
//! let identity = Identity { node: id, cluster: "example".into(), membership, protocol: "basic-paxos/1".into() };
//!
//! // Only the operator knows that a node is new. Without the flag, missing data is an error.
//! let is_first_start = std::env::args().any(|argument| argument == "--new-cluster");
//! # let is_first_start = true;
//! let (store, recovered) = if is_first_start {
//!     (Store::create(directory, identity.clone())?, Vec::new())
//! } else {
//!     Store::open(directory, identity.clone())?
//! };
//!
//! let (replica, timeouts) = (Replica::<String>::new(id, quorums), Timeouts::default());
//! let config = Config {
//!     identity,
//!     listen: "127.0.0.1:0".parse()?,
//!     peers: BTreeMap::new(),
//!     durations: Box::new(move |timer| Timed::length(timer, &timeouts)),
//!     // "Nothing is chosen" responds only to a read. A proposal waits until a value is chosen.
//!     answers: Matching::new(|request, output| {
//!         matches!((request, output), (_, &Output::Learned(_)) | (&Request::Learn, _))
//!     }),
//!     key: None,
//!     seed: 1,
//!     delay: Duration::ZERO,
//! };
//! let node = Node::start(config, replica, recovered, store, ())?;
//! let answer = node.handle().ask(Request::Propose("blue".into()))?;
//! assert_eq!(answer.blocking_recv()?, Output::Learned("blue".into()));
//!
//! node.handle().stop();
//! node.join()?;
//! # std::fs::remove_dir_all(directory)?;
//! # Ok(())
//! # }
//! ```
//!
//! # A replicated log
//!
//! The `paxos-multi` and `paxos-raft` replicas report to your application through `messages::multi::Output`:
//!
//! | output | what your application does |
//! |---|---|
//! | `Chosen { slot, value }` | Applies the command, unless `value` is a no-op. Replies to the client if this node proposed the command. |
//! | `Installed { upto, state }` | Replaces its entire state with `state`. The slots below `upto` are not delivered. |
//! | `Leads { .. }` | Starts accepting commands from clients. |
//! | `Follows { leader }` | Stops accepting commands and redirects clients to `leader`. Commands that this node has proposed may still be chosen, so their outcome is unknown. |
//! | `Refused { value, why }` | Replies that the command was not executed. The client can retry at the leader, or later if `why` is `Busy`. |
//! | `Readable(number)` | Serves the read with this number from its current state. |
//! | `Unreadable { read, why }` | Rejects this read. The client can retry at the leader. |
//!
//! When the log has grown, the application compacts it by sending `Request::Compact` with its state. Because a client
//! retries a request when it gets no reply, the log can contain the same command twice. To deduplicate commands, number
//! them and execute each number only once, as `paxos-kv` does.
//!
//! # Memory limits
//!
//! A node limits how much memory it uses on behalf of peers and clients. The table lists these limits under the names
//! of their constants in the code. It doesn't include the state of the process itself. While a buffer is growing, it
//! can briefly take twice its size.
//!
//! | used for | contents | limit | how many |
//! |---|---|---|---|
//! | a connection that hasn't finished its handshake | a buffer and a frame | 2 × `MAX_HANDSHAKE_BYTES` = 2 KiB | 64 |
//! | each TLS connection | TLS records and the TLS handshake, on top of the other limits | about 200 KiB | |
//! | a client | received data: a buffer and a frame | `MAX_READ_BYTES` + `MAX_FRAME` = 1.25 MiB | 4096 |
//! | | unread responses, the latest response, and rejections of the requests from one socket read | `MAX_UNWRITTEN_BYTES` + 1.75 MiB | |
//! | | large responses, queued until the client has read the earlier ones | `MAX_BYTES_PER_CLIENT` = 16 MiB | |
//! | | small queued responses, of at most 256 bytes each | `MAX_CLIENT_REQUESTS` = 8192 responses | |
//! | all clients | large queued responses, not counting one per client | `MAX_BYTES_FOR_ALL_CLIENTS` = 256 MiB | |
//! | an operator | the same as a client, but with at most 4 outstanding requests | | 16 |
//! | a peer's incoming connection | a buffer and a frame | 1.25 MiB | one per peer |
//! | a peer's outgoing connection | queued messages (see `Backlog` in `paxos-process`) | 16 MiB, plus 66 MiB of old values | one per peer |
//! | | messages being written | 64 messages of up to 1 MiB | |
//! | | received data: a buffer and a frame | 1.25 MiB | |
//! | a disconnected peer | queued messages | 2 MiB | one per peer |
//! | the process | inputs that it hasn't handled yet | `MAX_INBOX_BYTES` = 64 MiB | |
//! | | records that aren't durable yet | 2 × `SyncPolicy::MAX_UNSYNCED_BYTES` = 64 MiB, plus one batch's records | |
//! | all clients | unanswered requests | `MAX_PENDING_REQUESTS` = 65,536 requests, and `MAX_PENDING_BYTES` = 128 MiB in total | |
//!
//! The connection counts come from `ConnectionLimits` in `listen`. They are lower if the operating system doesn't let
//! the node open enough files. The node raises its own open-file limit as far as the system allows.
//!
//! An *operator* is a client that may only ask about the node itself. It can connect even when the node has stopped
//! accepting further clients.
//!
//! These limits add up as follows:
//!
//! - A peer can cost up to 148.5 MiB, but only if it is slow and is catching up on 1 MiB values. It usually costs less
//!   than 20 MiB, or 3.25 MiB while it is down.
//! - The process's inputs and records, the outstanding requests and the queued responses together cost up to 512 MiB.
//! - A client can cost up to 7 MiB, plus 2 MiB for 8192 small responses. A client that waits for each response before
//!   sending its next request costs a few KiB.
//!
//! Responses are counted by their size on the wire. A response takes less memory than that if it shares its bytes with
//! the process, as in the key-value store. A list of very small elements can take up to four times as much.
//!
//! Any program that can connect to a node can make it use this much memory, so set a [`Key`] and share it only with
//! programs that you trust.
//!
//! # What it does not do
//!
//! - **No authentication or encryption without a key.** With a [`Key`], only programs that hold it can act as peers or
//!   clients, and an attacker cannot read, modify, replay or inject messages. Without one, a node accepts any program
//!   that can reach its port, so it listens only on a loopback address unless you set
//!   [`Peers::allow_unauthenticated`].
//! - **No forward secrecy without [`Tls`].** Anyone who obtains the key can decrypt the traffic that they recorded
//!   earlier. The key also doesn't encrypt the handshake.
//! - **No separate permissions without [`Tls`].** All programs that hold the key are trusted equally, so a client could
//!   impersonate a peer. To rotate the key, restart all nodes with the new one.
//! - **No identity changes.** The initial members, their quorums and the protocol are part of each node's [`Identity`],
//!   and a node rejects stores and peers whose values differ. Only the process can change the membership, after which
//!   the application updates the node's [`Roster`].
//! - **No guaranteed delivery.** When a queue is full, the node drops the message and counts the drop. Messages can
//!   also be lost when a connection breaks. Retransmission is left to the process.
//! - **No liveness check.** This crate knows only the protocol's name, so it cannot detect that the protocol has
//!   stopped making progress.

mod node;

mod data;
mod drive;

mod environment;

mod local;

mod clock;

mod pacing;

mod clients;

mod network;

mod listen;

mod security;

mod link;

mod leases;

mod store;

mod seed;

mod stats;

mod metrics;

pub mod http;

mod ports;

mod fuzzing;

pub use clients::{
    Answers, AskError, Client, Connection, Inbox, MAX_REQUEST, MailboxSender, Matching, TokenCarrying, mailbox,
};
pub use clock::{Clock, Durations};
pub use data::{Beginning, NodeData, create_founding_marker, expect_data, known_nodes};
pub use drive::drive;
pub use environment::{Disk, Observer, Outbox};
#[doc(hidden)]
pub use fuzzing::{Heard, heard_by_client, heard_by_http_server, heard_by_node};
pub use leases::Leases;
#[doc(hidden)]
pub use link::Mismatch;
#[cfg(feature = "tls")]
#[doc(hidden)]
pub use link::check_certificates;
pub use link::{Address, ClientError, Key, KeyError, Tls, TlsOptions};
pub use link::{Fingerprint, HttpTls, Roster};
pub use local::Local;
pub use metrics::MetricsServer;
pub use node::{Config, Handle, Node, NodeError, Peers};
pub use paxos_wal::WalError;
pub use ports::free_addresses;
#[doc(hidden)]
pub use security::PortSecurity;
pub use seed::Seed;
pub use stats::{Counts, Measured, PeerCounts, Stats};
pub use store::{DiskFaults, Faulty, Identity, KnownNodes, OldCopy, Origin, Store, StoreError};
