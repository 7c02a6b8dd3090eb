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
struct Machine {
    file: Wal,
    outbox: Vec<(NodeId, Message<Put>)>,
}

impl Io<Replica<Put>> for Machine {
    type Error = Box<dyn Error>;

    fn send(&mut self, to: NodeId, message: &Message<Put>) {
        self.outbox.push((to, message.clone()));
    }

    fn append(&mut self, record: &Record<Put>) -> Result<()> {
        Ok(self.file.append(&bytes(record)?)?)
    }

    fn sync(&mut self) -> Result<()> {
        Ok(self.file.sync()?)
    }
}
// ANCHOR_END: io

struct Node {
    driver: Driver<Replica<Put>>,
    machine: Machine,
    map: HashMap<String, u64>,
    /// The length of the file after its last checkpoint.
    checkpointed: u64,
}

impl Node {
    // ANCHOR: start
    fn start(id: NodeId, folder: &Path) -> Result<Self> {
        let (file, found) = Wal::open(folder.join(id.to_string()))?;
        let records: Vec<_> = found.records.iter().map(|record| Ok(decode(record)?)).collect::<Result<_>>()?;
        println!("{id} starts (records on disk: {})", records.len());
        let driver = Driver::new(id, Replica::shipped(id, Quorums::majority(NodeSet::first(3))?), records);
        Ok(Self { driver, machine: Machine { file, outbox: Vec::new() }, map: HashMap::new(), checkpointed: 0 })
    }
    // ANCHOR_END: start

    // ANCHOR: propose
    /// The size limit of `paxos-codec`, minus headroom for the message or record that wraps the command.
    const MAX_COMMAND: usize = MAX_PAYLOAD - 128;

    fn propose(&mut self, command: Put) -> Result<()> {
        if encoded_len(&command)? > Self::MAX_COMMAND {
            return Err(format!("the command exceeds the limit of {} bytes", Self::MAX_COMMAND).into());
        }
        self.driver.request(Request::Propose(command));
        Ok(())
    }
    // ANCHOR_END: propose

    // ANCHOR: tick
    fn tick(&mut self, now: Duration) -> Result<()> {
        let id = self.driver.process().id();
        for output in self.driver.tick(now, &mut self.machine)? {
            match output {
                Output::Chosen { slot, value } => {
                    if let Entry::Command((key, value)) = value {
                        self.map.insert(key, value);
                    }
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
        if 2 * self.checkpointed + 1_000 < self.machine.file.len_bytes() {
            let records = self.driver.process().checkpoint().iter().map(bytes).collect::<Result<Vec<_>>>()?;
            self.machine.file.checkpoint(records.iter().map(Vec::as_slice))?;
            self.checkpointed = self.machine.file.len_bytes();
        }
        Ok(())
    }
    // ANCHOR_END: tick
}

fn bytes(record: &Record<Put>) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    encode(record, &mut bytes)?;
    Ok(bytes)
}

fn main() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut nodes = NodeSet::first(3).iter().map(|id| Node::start(id, folder.path())).collect::<Result<Vec<_>>>()?;
    for step in 0..300_u64 {
        match step {
            60 => {
                println!("n3 crashes");
                nodes.pop();
            }
            200 => nodes.push(Node::start(NodeId(3), folder.path())?),
            _ => {}
        }
        for position in 0..nodes.len() {
            let node = &mut nodes[position];
            if node.driver.process().serves() && step < 150 {
                node.propose((format!("key {}", step % 7), step))?;
                if step == 50 {
                    // This command can be encoded on its own, but a `Promise` that reports it cannot.
                    let error = node.propose(("k".repeat(MAX_PAYLOAD - 64), step)).expect_err("it is too large");
                    println!("{} rejects a proposal: {error}", node.driver.process().id());
                }
            }
            node.tick(Duration::from_millis(10 * step))?;
            let from = node.driver.process().id();
            for (to, message) in std::mem::take(&mut node.machine.outbox) {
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
