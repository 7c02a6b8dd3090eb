//! Runs any process on a real machine, with a thread, a disk, network connections and timers.
//!
//! A [`Process`](paxos_process::Process) only returns its effects: messages, records, timers and outputs. This crate
//! carries them out, and it contains no protocol. [`drive()`] is its loop, which handles one batch of events after the
//! other. All durability claims depend on this loop: it sends a vote only when all earlier records are stable. A [`Node`] goes on
//! with other work while a slow disk syncs, by the rules of [`Syncs`](paxos_process::Syncs).
//!
//! # Which types to use
//!
//! - [`Node`] runs a process with everything that it needs. Its settings are in [`Config`].
//! - [`NodeData`] opens the data of a node, and finds out whether the node has lost them. Its page has an example of a
//!   whole node.
//! - [`Store`] is the log on disk. It also contains its [`Identity`]: the node, the cluster and the protocol to which
//!   it belongs.
//! - [`Client`] sends one request at a time to a node, and [`Connection`] sends thousands.
//! - To write your own environment, call [`drive()`] with a [`Disk`], an [`Outbox`] and an [`Observer`].
//!
//! After a restart, [`NodeData::open`] returns the stored records, and [`NodeData::start`] replays them.
//!
//! # Files, in reading order
//!
//! - `node` starts a node, and `drive` is its loop. `environment` has the traits that the loop needs.
//! - `data` opens the data of a node at its start, and finds out whether the node has lost them.
//! - `local` combines the inputs of the process, its timers ([`Clock`]) and the requests that wait for an answer.
//! - `clients` has both sides of a client's connection. On the node, it passes requests to the process and returns the
//!   answers.
//! - `network` runs the connections on the thread of the process.
//! - `listen` accepts the connections of peers and clients.
//! - `link` has the handshake and the frames of all connections, and the messages for other nodes.
//! - `leases` limits the leases of a leader by the settings of all nodes.
//! - `store` is the log on disk. It also has a disk that fails on purpose.
//! - `stats` counts events, and `metrics` publishes the counters, with the server in `http`.
//! - `ports` selects free ports for a cluster on one machine.
//! - `fuzzing` has both ends of a connection without a socket.
//!
//! # Example
//!
//! One node is enough for a durable cluster. The crate of the protocol needs the feature `serde`, because its messages are
//! sent and its records are stored:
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
//! let directory = std::env::temp_dir().join(format!("data-of-n1-{}", std::process::id()));
//! let id = NodeId(1);
//! let quorums = Quorums::majority(NodeSet::only(id))?;
//! let membership = format!("{} {quorums}", quorums.members());
//! let identity = Identity { node: id, cluster: "example".into(), membership, protocol: "basic-paxos/1".into() };
//! let (store, recovered) = Store::open(&directory, identity.clone())?;
//! let (replica, timeouts) = (Replica::<String>::new(id, quorums), Timeouts::default());
//! let config = Config {
//!     identity,
//!     listen: "127.0.0.1:0".parse()?,
//!     peers: BTreeMap::new(),
//!     durations: Box::new(move |timer| Timed::length(timer, &timeouts)),
//!     answers: Matching::new(|_, _| true),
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
//! The replicas of `paxos-multi` and `paxos-raft` report to your application with `messages::multi::Output`:
//!
//! | output | what your application does |
//! |---|---|
//! | `Chosen { slot, value }` | Applies the command, unless `value` is a no-op. If this node has proposed it, answers the client |
//! | `Installed { upto, state }` | Replaces its whole state by `state`. The slots below `upto` are not delivered |
//! | `Leads { .. }` | Begins to accept commands from clients |
//! | `Follows { leader }` | Accepts no commands, and sends clients to `leader`. Commands that this node has proposed can still be chosen, so their outcome is unknown |
//! | `Refused { value, why }` | Answers that the command was not executed. The client can send it again: to the leader, or later if `why` is `Busy` |
//! | `Readable(number)` | Answers the read with this number from its current state |
//! | `Unreadable { read, why }` | Refuses this read. The client can ask the leader |
//!
//! When the log has grown, the application sends `Request::Compact` with its state. A log can contain a command twice,
//! because a client repeats its request when it gets no answer. So give commands a number, as `paxos-kv` does, and execute
//! each number only once.
//!
//! # Memory limits
//!
//! A node limits the memory that it uses for other nodes and for clients. The table does not include the state of the
//! process itself. The names are those of the constants in the code. A buffer that grows can take twice its size for a
//! moment.
//!
//! | for | what | limit | how many |
//! |---|---|---|---|
//! | a connection before the end of its handshake | a buffer and a frame | 2 × `HANDSHAKE` = 2 KiB | 64 |
//! | each connection with TLS | in addition: records, and the handshake of TLS | about 200 KiB | |
//! | a client | received data: a buffer and a frame | `BUFFER` + `MAX_FRAME` = 1.25 MiB | 4096 |
//! | | unread answers, the last answer, and refusals for the requests of one read | `UNREAD` + 1.75 MiB | |
//! | | long answers that wait until the client has read the earlier ones | `CLIENT` = 16 MiB | |
//! | | short answers that wait, of at most 256 bytes each | `OPEN_REQUESTS` = 8192 answers | |
//! | all clients | long answers that wait, except one for each client | `ALL_CLIENTS` = 256 MiB | |
//! | an operator | the same as a client, but at most 4 open requests | | 16 |
//! | a peer, incoming connection | a buffer and a frame | 1.25 MiB | one each |
//! | a peer, outgoing connection | waiting messages: see `Backlog` of `paxos-process` | 16 MiB, and 66 MiB of old values | one each |
//! | | the messages that are being written | 64 messages of up to 1 MiB | |
//! | | received data: a buffer and a frame | 1.25 MiB | |
//! | a peer that is not connected | waiting messages | 2 MiB | one each |
//! | the process | inputs that it has not handled | `INBOX` = 64 MiB | |
//! | | records that are not stable | 2 × `Syncs::MANY` = 64 MiB, and those of one batch | |
//! | all clients | requests without an answer | `WAITING` = 65,536 requests, and `WAITING_BYTES` = 128 MiB in total | |
//!
//! The numbers of connections are those of `Places` in `listen`. They are smaller if the process may not open enough
//! files. The node raises the limit of open files itself, as far as the system allows it.
//!
//! An *operator* is a client that may only ask about the node itself. It can connect even when the node accepts no more
//! clients.
//!
//! In total:
//!
//! - Each peer costs up to 148.5 MiB, but only if it is slow and catches up with values of 1 MiB. Usually it costs less
//!   than 20 MiB, and 3.25 MiB if it is down.
//! - The inputs and records of the process, the open requests and the waiting answers cost up to 512 MiB.
//! - A client can cost up to 7 MiB, and 2 MiB more for 8192 short answers. A client that waits for each answer costs a
//!   few KiB.
//!
//! Answers count with their size on the connection. An answer that shares its bytes with the process takes less memory,
//! as in the key-value store. A list of very short elements can take up to four times as much.
//!
//! Every program that can connect can make a node use this memory. So set a [`Key`], and give the key only to programs
//! that you trust.
//!
//! # What it does not do
//!
//! - **No encryption without [`Tls`].** An attacker on the network between two nodes can then read all data.
//! - **No authentication without a key.** With a [`Key`], only programs that have it can be peers or clients, and an
//!   attacker cannot change, repeat or insert messages. Without a key, a node accepts every program that reaches its
//!   port and knows the name of the cluster. So use a node without a key only on a network that you trust.
//! - **No different rights without [`Tls`].** All programs with the key are trusted equally: a client could pretend to be
//!   a peer. To change the key, restart all nodes with the new one.
//! - **No changes to the identity.** The first members, their quorums and the protocol are part of the [`Identity`] of
//!   each node. A node rejects stores and peers with other values. Only the process can change the members: the
//!   application then tells the [`Roster`] of the node.
//! - **No guaranteed delivery.** A message is dropped and counted when a queue is full, and it can be lost when a
//!   connection breaks. Only the process sends messages again.
//! - **No check for progress.** The crate knows only the name of the protocol, so it cannot detect that the protocol
//!   makes no progress.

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

mod link;

mod leases;

mod store;

mod seed;

mod stats;

mod metrics;

pub mod http;

mod ports;

mod fuzzing;

pub use clients::{Answers, AskError, Carried, Client, Connection, Inbox, MAX_REQUEST, Matching, Postbox, mailbox};
pub use clock::{Clock, Durations};
pub use data::{Beginning, NodeData, expect_data, found, known_nodes};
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
pub use paxos_process::QUIET;
pub use paxos_wal::{WalError, create_directory, dangling_link, private_file, sync_directory};
pub use ports::free_addresses;
pub use seed::Seed;
pub use stats::{Counts, Measured, PeerCounts, Stats};
pub use store::{DiskFaults, Faulty, Identity, KnownNodes, OldCopy, Origin, Store, StoreError};
