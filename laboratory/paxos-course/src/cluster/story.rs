//! The run: three clients write the alphabet twice, while the leader is killed and restarted.

use std::{
    ops::RangeInclusive,
    sync::{Mutex, MutexGuard, OnceLock},
    thread,
    time::Instant,
};

use anyhow::{Context as _, ensure};
use paxos_process::NodeId;

use super::{
    history::{History, Mistake, Request, shown},
    nodes::{ALL, Nodes, lock},
};

/// One run of a cluster.
pub(super) struct Story {
    nodes: Nodes,
    start: Instant,
    history: Mutex<History>,
    /// The leader that was killed.
    killed: OnceLock<NodeId>,
    lines: Mutex<Vec<String>>,
    print: fn(&str),
}

/// A client, which has one request in progress.
struct Client {
    name: char,
    /// The number of its last command.
    number: u64,
    /// The node that has answered last.
    leader: NodeId,
}

impl Story {
    /// `print` gets each line of the story when it happens.
    pub(super) fn new(nodes: Nodes, print: fn(&str)) -> Self {
        let (history, killed, lines) = Default::default();
        Self { nodes, start: Instant::now(), history, killed, lines, print }
    }

    /// Returns the text at the end. If the log is wrong, the error is a [`Mistake`].
    pub(super) fn run(&self) -> anyhow::Result<String> {
        let mut clients = ['A', 'B', 'C'].map(|name| Client { name, number: 0, leader: NodeId(1) });
        for node in ALL.iter() {
            let (process, address) = self.nodes.start(node)?;
            self.tell(format!("{node} starts as process {process} on {address}."));
        }
        self.tell("Clients A, B and C concurrently append the letters a to z, reading the text after each write.");
        self.write_all(&mut clients, 'a'..='z')?;
        self.read(&mut clients[0])?;

        let killed = *self.killed.get().context("no leader was killed")?;
        let (process, _) = self.nodes.start(killed)?;
        self.tell(format!("{killed} restarts from its disk as process {process}. The clients now append A to Z."));
        self.write_all(&mut clients, 'A'..='Z')?;
        self.all_have(&self.read(&mut clients[0])?)?;
        self.tell(format!("{killed} has caught up, and all three nodes have the same text."));

        ALL.iter().try_for_each(|node| self.nodes.kill(node).map(drop))?;
        ALL.iter().try_for_each(|node| self.nodes.start(node).map(drop))?;
        self.tell("All three nodes are killed and restart from their disks.");
        let text = self.read(&mut clients[0])?;
        self.all_have(&text)?;
        let history = self.history();
        let (writes, all) = (history.acknowledged(), history.0.len());
        self.tell(format!("The history of {writes} writes and {} reads is linearizable.", all - writes));
        Ok(text)
    }

    pub(super) fn history(&self) -> MutexGuard<'_, History> {
        lock(&self.history)
    }

    pub(super) fn lines(&self) -> Vec<String> {
        lock(&self.lines).clone()
    }

    /// Each client takes the next letter, until all are written.
    fn write_all(&self, clients: &mut [Client; 3], letters: RangeInclusive<char>) -> anyhow::Result<()> {
        let letters = Mutex::new(letters);
        let next = || lock(&letters).next();
        let write = |client: &mut Client| {
            while let Some(letter) = next() {
                self.call(client, Some(letter))?;
                self.call(client, None)?;
            }
            Ok(())
        };
        let results = thread::scope(|scope| {
            let threads = clients.each_mut().map(|client| scope.spawn(|| write(client)));
            threads.map(|thread| thread.join().expect("a client does not panic"))
        });
        self.history().check()?; // a wrong answer explains more than a missing one
        results.into_iter().collect()
    }

    /// Reads the text while no client writes, and judges the history so far.
    fn read(&self, client: &mut Client) -> anyhow::Result<String> {
        let text = self.call(client, None)?;
        self.tell(format!("A read from the leader, {}, returns {}.", client.leader, shown(&text)));
        self.history().check()?;
        Ok(text)
    }

    /// Waits until each node has executed the whole log. Clients see only the text of a leader.
    fn all_have(&self, text: &str) -> anyhow::Result<()> {
        for node in ALL.iter() {
            let is_final = |own: &String| own == text || !text.starts_with(own);
            let show = || self.nodes.ask(node, "show").filter(is_final);
            let own = self.nodes.wait(&format!("{node} has not caught up"), show)?;
            ensure!(own == text, Mistake(format!("{node}'s text differs from the leader's: {}", shown(&own))));
        }
        Ok(())
    }

    /// Writes a letter or reads, and adds this to the history.
    fn call(&self, client: &mut Client, letter: Option<char>) -> anyhow::Result<String> {
        let now = || self.start.elapsed().as_nanos() as u64;
        let sent = now();
        let text = match letter {
            Some(letter) => self.write(client, letter),
            None => self.send(client, "read"),
        };
        let answer = text.as_ref().ok().map(|text| (now(), text.clone()));
        self.history().0.push(Request { client: client.name, letter, sent, answer });
        text
    }

    fn write(&self, client: &mut Client, letter: char) -> anyhow::Result<String> {
        client.number += 1;
        let command = format!("{}{}:{letter}", client.name, client.number);
        let text = self.send(client, &command)?;
        if letter != LOST {
            return Ok(text);
        }
        // A kill rarely falls between a command and its answer. So this answer is dropped, and each run has a copy in
        // its log.
        let leader = *self.killed.get_or_init(|| client.leader);
        let process = self.nodes.kill(leader)?;
        self.tell(format!("The leader, {leader}, executes {command}. Its response is deliberately dropped."));
        self.tell(format!("{leader} (process {process}) is killed in the middle of the writes."));
        let text = self.send(client, &command)?;
        let Client { name, leader, .. } = client;
        self.tell(format!(
            "Client {name} retries {command}. {leader} has taken over and responds with {}.",
            shown(&text)
        ));
        Ok(text)
    }

    /// Sends the same request to one node after the other, until a node answers.
    fn send(&self, client: &mut Client, request: &str) -> anyhow::Result<String> {
        self.nodes.wait(&format!("client {} still has no response to `{request}`", client.name), || {
            let text = self.nodes.ask(client.leader, request);
            if text.is_none() {
                client.leader = ALL.iter().find(|node| client.leader < *node).unwrap_or(NodeId(1));
            }
            text
        })
    }

    fn tell(&self, line: impl Into<String>) {
        let line = line.into();
        (self.print)(&line);
        lock(&self.lines).push(line);
    }
}

/// The letter whose first answer is lost, when the leader is killed.
const LOST: char = 'm';
