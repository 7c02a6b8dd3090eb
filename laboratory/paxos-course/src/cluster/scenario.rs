//! The test scenario of `paxos lab cluster`. Three clients append the alphabet to a replicated string twice. The leader
//! is killed during the first pass and restarted before the second, and finally the whole cluster restarts.

use std::{
    ops::RangeInclusive,
    sync::{Mutex, MutexGuard, OnceLock},
    thread,
    time::Instant,
};

use anyhow::{Context as _, ensure};
use paxos_process::NodeId;

use super::{
    history::{History, Request, StudentBug, quote_truncated},
    nodes::{ALL_NODES, Nodes, lock},
};

/// One run of the scenario, with its history and the narration printed so far.
pub(super) struct Scenario {
    nodes: Nodes,
    started_at: Instant,
    history: Mutex<History>,
    killed_leader: OnceLock<NodeId>,
    narration: Mutex<Vec<String>>,
    print: fn(&str),
}

/// A client with at most one request in progress.
struct Client {
    name: char,
    /// The sequence number of its latest write.
    sequence_number: u64,
    /// The node that the client believes to be the leader, which receives its next request.
    leader: NodeId,
}

impl Scenario {
    /// Creates a scenario that passes each line of its narration to `print` as it happens.
    pub(super) fn new(nodes: Nodes, print: fn(&str)) -> Self {
        Self {
            nodes,
            started_at: Instant::now(),
            history: Mutex::default(),
            killed_leader: OnceLock::new(),
            narration: Mutex::default(),
            print,
        }
    }

    /// Runs the scenario and returns the final text. Fails with a [`StudentBug`] if the log misbehaves.
    pub(super) fn run(&self) -> anyhow::Result<String> {
        let mut clients = ['A', 'B', 'C'].map(|name| Client { name, sequence_number: 0, leader: NodeId(1) });
        for node in ALL_NODES.iter() {
            let (pid, address) = self.nodes.start(node)?;
            self.narrate(format!("{node} starts as process {pid} on {address}."));
        }

        self.narrate("Clients A, B and C concurrently append the letters a to z, reading the text after each write.");
        self.write_all(&mut clients, 'a'..='z')?;
        self.read_and_check(&mut clients[0])?;

        let old_leader = *self.killed_leader.get().context("no leader was killed")?;
        let (pid, _) = self.nodes.start(old_leader)?;
        self.narrate(format!("{old_leader} restarts from its disk as process {pid}. The clients now append A to Z."));
        self.write_all(&mut clients, 'A'..='Z')?;
        let leader_text = self.read_and_check(&mut clients[0])?;
        self.wait_until_replicated(&leader_text)?;
        self.narrate(format!("{old_leader} has caught up, and all three nodes have the same text."));

        for node in ALL_NODES.iter() {
            self.nodes.kill(node)?;
        }
        for node in ALL_NODES.iter() {
            self.nodes.start(node)?;
        }
        self.narrate("All three nodes are killed and restart from their disks.");
        let text = self.read_and_check(&mut clients[0])?;
        self.wait_until_replicated(&text)?;

        let history = self.history();
        let write_count = history.acknowledged_write_count();
        let read_count = history.requests.len() - write_count;
        self.narrate(format!("The history of {write_count} writes and {read_count} reads is linearizable."));
        Ok(text)
    }

    pub(super) fn history(&self) -> MutexGuard<'_, History> {
        lock(&self.history)
    }

    pub(super) fn narration(&self) -> Vec<String> {
        lock(&self.narration).clone()
    }

    /// Appends all of `letters` concurrently. Each client repeatedly takes the next letter, writes it and reads the
    /// text.
    fn write_all(&self, clients: &mut [Client; 3], letters: RangeInclusive<char>) -> anyhow::Result<()> {
        let letters = Mutex::new(letters);
        let next_letter = || lock(&letters).next();
        let run_client = |client: &mut Client| {
            while let Some(letter) = next_letter() {
                self.call_and_record(client, Some(letter))?;
                self.call_and_record(client, None)?;
            }
            Ok(())
        };

        let results = thread::scope(|scope| {
            let threads = clients.each_mut().map(|client| scope.spawn(|| run_client(client)));
            threads.map(|thread| thread.join().expect("a client does not panic"))
        });

        self.history().check()?; // check this first, because an incorrect response explains more than a missing one
        results.into_iter().collect()
    }

    /// Reads the text and checks the history so far. No client may be writing.
    fn read_and_check(&self, client: &mut Client) -> anyhow::Result<String> {
        let text = self.call_and_record(client, None)?;
        self.narrate(format!("A read from the leader, {}, returns {}.", client.leader, quote_truncated(&text)));
        self.history().check()?;
        Ok(text)
    }

    /// Waits until every node has executed the whole log and holds `leader_text`. This needs its own check, because
    /// clients only see the leader's text.
    fn wait_until_replicated(&self, leader_text: &str) -> anyhow::Result<()> {
        for node in ALL_NODES.iter() {
            // A node whose text is a proper prefix of the leader's is still catching up.
            let is_final = |node_text: &String| node_text == leader_text || !leader_text.starts_with(node_text);
            let poll = || self.nodes.try_request(node, "show").filter(is_final);
            let node_text = self.nodes.wait_for(&format!("{node} has not caught up"), poll)?;
            ensure!(
                node_text == leader_text,
                StudentBug(format!("{node}'s text differs from the leader's: {}", quote_truncated(&node_text)))
            );
        }
        Ok(())
    }

    /// Writes `letter`, or reads if it is `None`, and records the request in the history.
    fn call_and_record(&self, client: &mut Client, letter: Option<char>) -> anyhow::Result<String> {
        let now = || self.started_at.elapsed().as_nanos() as u64;
        let sent_at = now();
        let result = match letter {
            Some(letter) => self.write(client, letter),
            None => self.send_with_retries(client, "read"),
        };

        let response = result.as_ref().ok().map(|text| (now(), text.clone()));
        self.history().requests.push(Request { client: client.name, letter, sent_at, response });
        result
    }

    /// Appends `letter`. When it reaches [`FAILOVER_LETTER`], also kills the leader and retries the command.
    fn write(&self, client: &mut Client, letter: char) -> anyhow::Result<String> {
        client.sequence_number += 1;
        let command = format!("{}{}:{letter}", client.name, client.sequence_number);
        let text = self.send_with_retries(client, &command)?;
        if letter != FAILOVER_LETTER {
            return Ok(text);
        }

        // A kill rarely lands between executing a command and responding to it. Simulate that by dropping this
        // response, so that the log contains a duplicate command in every run.
        let leader = *self.killed_leader.get_or_init(|| client.leader);
        let pid = self.nodes.kill(leader)?;
        self.narrate(format!("The leader, {leader}, executes {command}. Its response is deliberately dropped."));
        self.narrate(format!("{leader} (process {pid}) is killed in the middle of the writes."));

        let text = self.send_with_retries(client, &command)?;
        let Client { name, leader, .. } = client;
        self.narrate(format!(
            "Client {name} retries {command}. {leader} has taken over and responds with {}.",
            quote_truncated(&text)
        ));
        Ok(text)
    }

    /// Sends the request to each node in turn, starting with the presumed leader, until one responds.
    fn send_with_retries(&self, client: &mut Client, request: &str) -> anyhow::Result<String> {
        let symptom = format!("client {} still has no response to `{request}`", client.name);
        self.nodes.wait_for(&symptom, || {
            let text = self.nodes.try_request(client.leader, request);
            if text.is_none() {
                client.leader = ALL_NODES.iter().find(|node| *node > client.leader).unwrap_or(NodeId(1));
            }
            text
        })
    }

    fn narrate(&self, line: impl Into<String>) {
        let line = line.into();
        (self.print)(&line);
        lock(&self.narration).push(line);
    }
}

/// The leader is killed right after it executes the write of this letter, and its response is dropped.
const FAILOVER_LETTER: char = 'm';
