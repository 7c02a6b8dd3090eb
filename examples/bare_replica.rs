//! Runs three bare replicas, each with its own file. One of them goes down for a while, restarts, and catches up from a
//! snapshot. `docs/src/bare-replica.md` walks through this program. In a real deployment, the nodes would be three
//! separate programs with sockets and a real clock.
//!
//! A copy of this file needs these crates. `URL` is this repository, and `COMMIT` is the hash of a commit.
//!
//! ```toml
//! [dependencies]
//! paxos-codec = { git = "URL", rev = "COMMIT" }
//! paxos-multi = { git = "URL", rev = "COMMIT", features = ["serde"] }
//! paxos-wal = { git = "URL", rev = "COMMIT" }
//! serde = "1" # its default `std` feature is needed to encode the `HashMap`
//! tempfile = "3"
//! ```

use std::{collections::HashMap, error::Error, path::Path, time::Duration};

// ANCHOR: use
use paxos_codec::{MAX_PAYLOAD, decode, decode_long, encode, encode_long, encoded_len};
use paxos_multi::{
    Driver, Io, Replica,
    messages::multi::{Entry, Message, Output, Record, Request},
    process::{NodeId, NodeSet, Process},
    quorums::Quorums,
};
use paxos_wal::Wal;
// ANCHOR_END: use

type Result<T> = std::result::Result<T, Box<dyn Error>>;
/// A key and its new value.
type Put = (String, u64);

// ANCHOR: io
/// A node's disk and network.
struct NodeIo {
    wal: Wal,
    outbox: Vec<(NodeId, Message<Put>)>,
}

impl Io<Replica<Put>> for NodeIo {
    type Error = Box<dyn Error>;

    fn send(&mut self, to: NodeId, message: &Message<Put>) {
        self.outbox.push((to, message.clone()));
    }

    fn append(&mut self, record: &Record<Put>) -> Result<()> {
        Ok(self.wal.append(&encode_record(record)?)?)
    }

    fn sync(&mut self) -> Result<()> {
        Ok(self.wal.sync()?)
    }
}
// ANCHOR_END: io

/// A replica with its I/O and the application's state.
struct Node {
    driver: Driver<Replica<Put>>,
    io: NodeIo,
    /// The application's state, which is built by applying the chosen commands.
    map: HashMap<String, u64>,
    /// The length of the file in bytes, right after its last checkpoint.
    checkpoint_len: u64,
}

impl Node {
    // ANCHOR: start
    /// Starts a node. Take `is_first_start` from the operator, never from whether the directory exists.
    fn start(id: NodeId, directory: &Path, is_first_start: bool) -> Result<Self> {
        let directory = directory.join(id.to_string());
        let (wal, records) = if is_first_start {
            (Wal::create(directory)?, Vec::new())
        } else {
            let (wal, recovered) = Wal::open(directory)?;
            (wal, recovered.records.iter().map(|record| Ok(decode(record)?)).collect::<Result<_>>()?)
        };
        println!("{id} starts (records on disk: {})", records.len());

        let driver = Driver::new(id, Replica::shipped(id, Quorums::majority(NodeSet::first(3))?), records);
        Ok(Self { driver, io: NodeIo { wal, outbox: Vec::new() }, map: HashMap::new(), checkpoint_len: 0 })
    }
    // ANCHOR_END: start

    // ANCHOR: propose
    /// The size limit of `paxos-codec`, minus headroom for the message or record that wraps the command.
    const MAX_COMMAND_BYTES: usize = MAX_PAYLOAD - 128;

    fn propose(&mut self, command: Put) -> Result<()> {
        if encoded_len(&command)? > Self::MAX_COMMAND_BYTES {
            return Err(format!("the command exceeds the limit of {} bytes", Self::MAX_COMMAND_BYTES).into());
        }
        self.driver.request(Request::Propose(command));
        Ok(())
    }
    // ANCHOR_END: propose

    // ANCHOR: tick
    fn tick(&mut self, now: Duration) -> Result<()> {
        let id = self.driver.process().id();
        for output in self.driver.tick(now, &mut self.io)? {
            match output {
                Output::Chosen { slot, value } => {
                    if let Entry::Command((key, value)) = value {
                        self.map.insert(key, value);
                    }
                    // Take a snapshot every 20 slots, so that the log can be compacted.
                    if slot.next().0 % 20 == 0 {
                        let state = encode_long(&self.map)?.into();
                        self.driver.request(Request::Compact { upto: slot.next(), state });
                    }
                }
                Output::Installed { upto, state } => {
                    self.map = decode_long(state.as_slice())?;
                    println!("{id} installs a snapshot of the slots below {upto}");
                }
                Output::Leads { .. } => println!("{id} becomes the leader"),
                _ => {}
            }
        }

        // A checkpoint includes the whole snapshot, so wait until the file has doubled in size before writing another.
        if self.io.wal.len_bytes() > 2 * self.checkpoint_len + 1_000 {
            let records = self.driver.process().checkpoint().iter().map(encode_record).collect::<Result<Vec<_>>>()?;
            self.io.wal.checkpoint(records.iter().map(Vec::as_slice))?;
            self.checkpoint_len = self.io.wal.len_bytes();
        }
        Ok(())
    }
    // ANCHOR_END: tick
}

fn encode_record(record: &Record<Put>) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    encode(record, &mut bytes)?;
    Ok(bytes)
}

fn main() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let mut nodes = Vec::new();
    for id in NodeSet::first(3) {
        nodes.push(Node::start(id, directory.path(), /* is_first_start */ true)?);
    }

    // Each step stands for 10 ms.
    for step in 0..300_u64 {
        match step {
            60 => {
                println!("n3 crashes");
                nodes.pop();
            }
            200 => nodes.push(Node::start(NodeId(3), directory.path(), /* is_first_start */ false)?),
            _ => {}
        }

        for index in 0..nodes.len() {
            let node = &mut nodes[index];
            if node.driver.process().serves() && step < 150 {
                node.propose((format!("key {}", step % 7), step))?;
                if step == 50 {
                    // This command can be encoded on its own, but a `Promise` that reports it cannot.
                    let error = node.propose(("k".repeat(MAX_PAYLOAD - 64), step)).expect_err("it is too large");
                    println!("{} rejects a proposal: {error}", node.driver.process().id());
                }
            }

            node.tick(Duration::from_millis(10 * step))?;

            // Deliver the node's messages. Those for a node that is down are lost.
            let from = node.driver.process().id();
            for (to, message) in std::mem::take(&mut node.io.outbox) {
                if let Some(receiver) = nodes.get_mut(usize::from(to.0) - 1) {
                    receiver.driver.receive(from, message);
                }
            }
        }
    }

    assert!(nodes.iter().all(|node| node.map == nodes[0].map && node.map["key 2"] == 149));
    println!("all three nodes have the same {} keys", nodes[0].map.len());
    Ok(())
}
