//! Runs one library in the durable benchmark. It starts a thread for each node, and each thread runs the same event
//! loop: receive messages, propose the clients' commands, and perform the library's effects.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::{Receiver, channel},
    },
    thread,
    time::{Duration, Instant},
};

use super::{
    clients::Clients,
    wire::{self, Mail, Sockets, WireMessage, next_message},
};
use crate::{Application, Disk, Node, Outcome, RunSettings, counters::WorkCounters};

/// Runs a cluster until all nodes have applied all commands or it stops making progress. The logs are created in `dir`
/// and left there.
///
/// # Panics
///
/// If a socket, a thread or a file can't be created.
pub fn run<N: Node<Message: WireMessage>>(settings: RunSettings, dir: &Path) -> Outcome {
    let counters = Arc::new(WorkCounters::default());
    let applied_counts: Arc<[AtomicU64]> = (0..settings.node_count()).map(|_| AtomicU64::new(0)).collect();
    let endpoints = wire::connect(settings.node_count(), &counters).expect("loopback sockets should be available");

    thread::scope(|scope| {
        let mut node_threads = Vec::new();
        let mut mailbox_senders = Vec::new();
        for (id, (network, streams)) in endpoints.into_iter().enumerate() {
            // Each connection has a reader thread, which puts the incoming messages into the node's mailbox.
            let (sender, mailbox) = channel();
            for (from, stream) in streams {
                let sender = sender.clone();
                scope.spawn(move || wire::forward_to_mailbox(from, stream, &sender));
            }
            mailbox_senders.push(sender);

            let counters = counters.clone();
            let applied_counts = applied_counts.clone();
            let dir = dir.join(id.to_string());
            node_threads.push(scope.spawn(move || {
                let node = N::new(id, settings, Disk::create(&dir, counters.clone()));
                let clients = (id == 0).then(|| Clients::new(settings, counters));
                let application = Application::new(settings);
                Driver {
                    id,
                    node,
                    network,
                    mailbox,
                    application,
                    clients,
                    applied_counts,
                    last_progress: Instant::now(),
                }
                .run(settings)
            }));
        }

        let mut node_threads = node_threads.into_iter();
        // The leader finishes first, once all nodes have applied all commands or progress has stopped.
        let leader_outcome = node_threads.next().expect("a cluster has at least one node").join().unwrap_or_default();
        for sender in &mailbox_senders {
            drop(sender.send(Mail::Stop));
        }
        let follower_outcomes: Vec<Outcome> = node_threads.map(|thread| thread.join().unwrap_or_default()).collect();
        Outcome {
            verified: leader_outcome.verified && follower_outcomes.iter().all(|outcome| outcome.verified),
            ..leader_outcome
        }
    })
}

/// The event loop of one node, with its connections, its application and its clients.
struct Driver<N> {
    id: usize,
    node: N,
    network: Sockets,
    mailbox: Receiver<Mail>,
    application: Application,
    /// The clients, which only the leader has.
    clients: Option<Clients>,
    /// The number of commands that each node has applied, shared by all nodes.
    applied_counts: Arc<[AtomicU64]>,
    /// When this node last applied a command, or when it started if it hasn't applied any.
    last_progress: Instant,
}

impl<N: Node<Message: WireMessage>> Driver<N> {
    /// Runs the node until the run ends. Only the leader's outcome contains measurements.
    fn run(mut self, settings: RunSettings) -> Outcome {
        let total_commands = settings.total_commands();
        if self.id == 0 {
            self.become_leader();
        }

        while self.should_continue(total_commands) && self.step() {}

        let measurements = self.clients.map(Clients::into_outcome).unwrap_or_default();
        Outcome { verified: self.application.has_applied_exactly(total_commands), ..measurements }
    }

    /// Campaigns until this node is the leader, and then starts the clients.
    fn become_leader(&mut self) {
        while !self.node.is_leader() {
            assert!(self.last_progress.elapsed() < STALL_TIMEOUT, "the library did not elect a leader in time");
            self.node.campaign();
            self.perform_effects();
            while !self.node.is_leader()
                && (self.node.has_pending_work() || self.receive_batch(VOTE_TIMEOUT) == Received::Messages)
            {
                self.perform_effects();
            }
        }

        self.clients.as_mut().expect("the leader has the clients").start();
    }

    /// Whether the node should keep running. A follower runs until it receives [`Mail::Stop`]. The leader runs until
    /// all nodes have applied all commands or progress stops.
    fn should_continue(&self, total_commands: u64) -> bool {
        let Some(clients) = &self.clients else { return true };
        let is_finished = clients.is_done() && self.applied_everywhere() >= total_commands;
        !is_finished && self.last_progress.elapsed() < STALL_TIMEOUT
    }

    /// Returns the number of commands that every node has applied.
    fn applied_everywhere(&self) -> u64 {
        self.applied_counts.iter().map(|applied| applied.load(Ordering::Relaxed)).min().unwrap_or(0)
    }

    /// Runs one iteration of the loop: receives a batch of messages, proposes the waiting commands and performs the
    /// effects. Returns false if the node has received [`Mail::Stop`].
    fn step(&mut self) -> bool {
        let can_propose = self.clients.as_ref().is_some_and(Clients::can_propose);
        let timeout = if can_propose || self.node.has_pending_work() { Duration::ZERO } else { IDLE_TIMEOUT };
        let received = self.receive_batch(timeout);

        let applied_everywhere = self.applied_everywhere();
        if let Some(clients) = &mut self.clients {
            clients.on_applied_everywhere(applied_everywhere);
            // If the leader is idle, the followers may still need to learn which commands are decided.
            if !timeout.is_zero() && received == Received::Nothing && clients.is_waiting_for_followers() {
                self.node.announce_decided();
            }
            let entries = clients.take_entries();
            if !entries.is_empty() {
                self.node.propose(entries);
            }
        }

        self.perform_effects();
        received != Received::Stop
    }

    /// Performs the library's effects, and publishes how many commands this node has applied.
    fn perform_effects(&mut self) {
        self.node.perform_effects(&mut self.network, &mut self.application);

        let applied = self.application.applied();
        if self.applied_counts[self.id].swap(applied, Ordering::Relaxed) != applied {
            self.last_progress = Instant::now();
        }
        if let Some(clients) = &mut self.clients {
            clients.on_applied_by_leader(applied);
        }
    }

    /// Passes the received messages to the library, taking at most [`MAX_BATCH_ITEMS`] items from the mailbox. If the
    /// mailbox is empty, waits up to `timeout` for the first item.
    fn receive_batch(&mut self, timeout: Duration) -> Received {
        let Self { mailbox, node, .. } = self;
        let mut received = Received::Nothing;
        for mail in mailbox.recv_timeout(timeout).into_iter().chain(mailbox.try_iter()).take(MAX_BATCH_ITEMS) {
            let Mail::Messages { from, mut messages } = mail else { return Received::Stop };
            while let Some(message) = next_message(&mut messages) {
                node.receive(from, N::Message::decode_from(message));
            }
            received = Received::Messages;
        }
        received
    }
}

/// What [`Driver::receive_batch`] found in the mailbox.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Received {
    Messages,
    Nothing,
    Stop,
}

/// How long a node waits for messages before it checks whether it has to announce the decided index again.
const IDLE_TIMEOUT: Duration = Duration::from_millis(5);
/// How long a candidate waits for the next vote. A follower has to sync before it votes.
const VOTE_TIMEOUT: Duration = Duration::from_secs(1);
/// A run that makes no progress for this long is stopped and is invalid.
const STALL_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum number of mailbox items in one batch.
const MAX_BATCH_ITEMS: usize = 1024;
