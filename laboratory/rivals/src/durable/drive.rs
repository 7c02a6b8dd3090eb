//! The loop that drives every library, and the threads that it runs in.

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
    wire::{self, Encoded, Mail, Sockets, next_message},
};
use crate::{Application, Disk, Load, Node, Outcome, counters::Counters};

/// Runs a cluster of a library until all nodes have applied all commands, or until there is no progress. The logs are
/// created in `dir`, and they are not removed.
///
/// # Panics
///
/// When the system refuses a socket, a thread or a file.
pub fn run<N: Node<Message: Encoded>>(load: Load, dir: &Path) -> Outcome {
    let counters = Arc::new(Counters::default());
    let progress: Arc<[AtomicU64]> = (0..load.cell.0).map(|_| AtomicU64::new(0)).collect();
    let ends = wire::connect(load.cell.0, &counters).expect("loopback sockets should be available");
    thread::scope(|scope| {
        let (mut nodes, mut inboxes) = (Vec::new(), Vec::new());
        for (id, (net, streams)) in ends.into_iter().enumerate() {
            let (inbox, mail) = channel();
            for (from, stream) in streams {
                let inbox = inbox.clone();
                scope.spawn(move || wire::read(from, stream, &inbox));
            }
            inboxes.push(inbox);
            let (counters, progress, dir) = (counters.clone(), progress.clone(), dir.join(id.to_string()));
            nodes.push(scope.spawn(move || {
                let node = N::new(id, load, Disk::open(&dir, counters.clone()));
                let clients = (id == 0).then(|| Clients::new(load, counters));
                let application = Application::new(load);
                Driver { id, node, net, mail, application, clients, progress, last: Instant::now() }.run(load)
            }));
        }
        let mut nodes = nodes.into_iter();
        // The leader ends when all nodes have applied all commands, or when there is no progress.
        let leader = nodes.next().expect("a cluster has at least one node").join().unwrap_or_default();
        inboxes.iter().for_each(|inbox| drop(inbox.send(Mail::Stop)));
        let others: Vec<Outcome> = nodes.map(|node| node.join().unwrap_or_default()).collect();
        Outcome { verified: leader.verified && others.iter().all(|outcome| outcome.verified), ..leader }
    })
}

/// A node with its connections, its application and its clients.
struct Driver<N> {
    id: usize,
    node: N,
    net: Sockets,
    mail: Receiver<Mail>,
    application: Application,
    /// The clients. Only the leader has them.
    clients: Option<Clients>,
    /// The number of commands that each node has applied.
    progress: Arc<[AtomicU64]>,
    /// The time at which this node last applied a command, or started.
    last: Instant,
}

impl<N: Node<Message: Encoded>> Driver<N> {
    /// Runs the node until its end. Only the leader, which has the clients, returns measured values.
    fn run(mut self, load: Load) -> Outcome {
        let total = load.total();
        if self.id == 0 {
            self.elect();
        }
        while self.is_going_on(total) && self.step() {}
        let measured = self.clients.map(Clients::outcome).unwrap_or_default();
        Outcome { verified: self.application.has_all(total), ..measured }
    }

    /// Becomes the leader, and lets the clients begin.
    fn elect(&mut self) {
        while !self.node.leads() {
            assert!(self.last.elapsed() < LONGEST_STALL, "the library did not elect a leader in time");
            self.node.campaign();
            self.carry_out();
            while !self.node.leads() && (self.node.has_more() || self.take(ANSWER) == Taken::Something) {
                self.carry_out();
            }
        }
        self.clients.as_mut().expect("the leader has the clients").begin();
    }

    /// Whether the node must continue. Followers continue until they receive a stop message. The leader continues until
    /// all nodes have applied all commands, or until there is no progress.
    fn is_going_on(&self, total: u64) -> bool {
        let Some(clients) = &self.clients else { return true };
        !(clients.is_done() && total <= self.everywhere()) && self.last.elapsed() < LONGEST_STALL
    }

    /// The number of commands that every node has applied.
    fn everywhere(&self) -> u64 {
        self.progress.iter().map(|applied| applied.load(Ordering::Relaxed)).min().unwrap_or(0)
    }

    /// Processes a batch: the messages that have arrived, the commands of the clients, and all effects. Returns false
    /// if the run has ended.
    fn step(&mut self) -> bool {
        let may_offer = self.clients.as_ref().is_some_and(Clients::may_offer);
        let wait = if may_offer || self.node.has_more() { Duration::ZERO } else { SOON };
        let taken = self.take(wait);
        let everywhere = self.everywhere();
        if let Some(clients) = &mut self.clients {
            clients.everywhere(everywhere);
            if !wait.is_zero() && taken == Taken::Nothing && clients.wait_for_all() {
                self.node.close();
            }
            let entries = clients.entries();
            if !entries.is_empty() {
                self.node.offer(entries);
            }
        }
        self.carry_out();
        taken != Taken::End
    }

    fn carry_out(&mut self) {
        self.node.carry_out(&mut self.net, &mut self.application);
        let applied = self.application.applied();
        if self.progress[self.id].swap(applied, Ordering::Relaxed) != applied {
            self.last = Instant::now();
        }
        if let Some(clients) = &mut self.clients {
            clients.applied(applied);
        }
    }

    /// Processes the messages that have arrived, but at most `BATCH` items of the mailbox. If there are none, waits at
    /// most `wait` for the first one.
    fn take(&mut self, wait: Duration) -> Taken {
        let Self { mail, node, .. } = self;
        let mut taken = Taken::Nothing;
        for mail in mail.recv_timeout(wait).into_iter().chain(mail.try_iter()).take(BATCH) {
            let Mail::Messages { from, mut messages } = mail else { return Taken::End };
            while let Some(message) = next_message(&mut messages) {
                node.receive(from, N::Message::read(message));
            }
            taken = Taken::Something;
        }
        taken
    }
}

/// What `Driver::take` has found in the mailbox.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Taken {
    Something,
    Nothing,
    End,
}

/// The longest time that a node waits for messages. Then it checks whether it must report the last decided index again.
const SOON: Duration = Duration::from_millis(5);
/// The longest time that a candidate waits for the next vote. A follower syncs before it votes.
const ANSWER: Duration = Duration::from_secs(1);
/// The longest time without progress. After that, the run ends and is void.
const LONGEST_STALL: Duration = Duration::from_secs(20);
/// The maximum number of mailbox items in a batch.
const BATCH: usize = 1024;
