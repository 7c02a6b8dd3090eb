//! Scene 9: the real log on five nodes, whose network the reader splits.

mod drawing;

use std::ops::Range;

use paxos_board::{Board, Moved, View};
use paxos_process::NodeId;

use super::{
    picture::Shapes,
    tree::{Play, Step, Verdict},
    words::{Words, say},
};

#[derive(Clone)]
pub(super) struct Log {
    board: Box<dyn Board>,
    view: View,
    /// While the network is split: the number of nodes on the left.
    split: Option<usize>,
    made: Vec<Move>,
    /// The clients on the left and on the right.
    clients: [Client; 2],
    had_two_leaders: bool,
    /// The messages of the last move.
    moved: Vec<Moved>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Move {
    /// The two moves before those of the reader: n1 is elected, and writes into the first slot.
    Elect,
    WriteFirst,
    Split(usize),
    /// The client at this side writes.
    Write(usize),
    /// The timers of the nodes without a leader run out.
    Wait,
    Heal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Client {
    Idle,
    /// It has found no leader.
    Refused,
    /// A leader has proposed its write.
    Waiting,
    Confirmed,
}

impl Log {
    /// The log at the beginning of the reader's task.
    pub(super) fn new(words: &Words) -> Self {
        let mut log = Self::without_leader();
        for chosen in [Move::Elect, Move::WriteFirst] {
            log.make(chosen, words);
        }
        log.made.clear();
        log
    }

    pub(super) fn without_leader() -> Self {
        let head = format!("protocol multi\nnodes {NODES}\ndisk at-once\nloopback at-once");
        let board = paxos_play::board(&head).expect("the head is valid");
        let (view, clients) = (board.view(), [Client::Idle; 2]);
        Self { board, view, split: None, made: Vec::new(), clients, had_two_leaders: false, moved: Vec::new() }
    }

    /// Applies a command, and delivers all messages. Those that would cross the split are lost.
    fn run(&mut self, command: &str) {
        let mut apply = |command: &str| {
            self.board.apply(command).unwrap_or_else(|why| panic!("after {:?}: {command}: {why}", self.made));
            let view = self.board.glance();
            self.moved.extend(view.moved.iter().cloned());
            view
        };
        apply(command);
        let mut view = apply("stabilize");
        for _ in 0..view.messages.len() {
            view = apply(&format!("drop {}", view.messages[0].name));
        }
        self.view = self.board.view();
    }

    /// With its heartbeats, a leader informs its followers, and repeats its open proposals.
    fn heartbeats(&mut self) {
        for node in (0..NODES).rev() {
            if self.leads(node) {
                self.run(&format!("fire n{} Heartbeat", node + 1));
            }
        }
    }

    fn leads(&self, node: usize) -> bool {
        self.view.nodes[node].leads.is_some()
    }

    fn side(&self, side: usize) -> Range<usize> {
        let split = self.split.expect("the network is split");
        if side == LEFT { 0..split } else { split..NODES }
    }

    /// The values that a node has learned, in the order of their slots.
    fn learned(&self, node: usize) -> Vec<&str> {
        let slots = &self.view.table.as_ref().expect("a cluster has a table").columns;
        slots.iter().filter_map(|slot| slot.cells[node].learned.as_deref()).collect()
    }

    fn is_answered(&self, value: &str) -> bool {
        self.view.client.iter().flat_map(|client| &client.calls).any(|call| call.what == value && call.answer.is_some())
    }

    fn split(&mut self, left: usize, words: &Words) -> String {
        self.split = Some(left);
        for (one, other) in self.side(LEFT).flat_map(|one| (left..NODES).map(move |other| (one + 1, other + 1))) {
            for command in [format!("cut n{one} n{other}"), format!("cut n{other} n{one}")] {
                self.board.apply(&command).expect("the link works");
            }
        }
        say!(words, "log-is-split")
    }

    fn write(&mut self, side: usize, words: &Words) -> String {
        let value = VALUES[side];
        let Some(leader) = self.side(side).find(|node| self.leads(*node)) else {
            self.clients[side] = Client::Refused;
            return say!(words, "log-no-leader", value);
        };
        self.clients[side] = Client::Waiting;
        self.run(&format!("request n{} propose {value}", leader + 1));
        let slots = &self.view.table.as_ref().expect("a cluster has a table").columns;
        let cells = slots.iter().flat_map(|slot| &slot.cells);
        let has_voted = |cell: &&paxos_board::Cell| {
            cell.learned.as_deref() == Some(value) || cell.vote.as_ref().is_some_and(|vote| vote.value == value)
        };
        let votes = cells.filter(has_voted).count();
        self.heartbeats();
        let node = name(leader);
        say!(words, if self.is_answered(value) { "log-confirmed" } else { "log-waits" }, node, value, votes)
    }

    fn wait(&mut self, words: &Words) -> String {
        for node in self.side(RIGHT) {
            self.run(&format!("fire n{} Election", node + 1));
        }
        self.heartbeats();
        let Some(leader) = self.side(RIGHT).find(|node| self.leads(*node)) else {
            return say!(words, "log-no-election");
        };
        self.had_two_leaders = self.leads(0);
        if self.clients[RIGHT] == Client::Refused {
            self.clients[RIGHT] = Client::Idle;
        }
        let node = name(leader);
        say!(words, "log-election", node)
    }

    fn heal(&mut self, words: &Words) -> String {
        self.split = None;
        self.clients = self.clients.map(|client| if client == Client::Refused { Client::Idle } else { client });
        let was_waiting = self.clients[LEFT] == Client::Waiting;
        self.run("heal");
        // The first heartbeats show what a node lacks, and the later ones that it is chosen.
        (0..3).for_each(|_| self.heartbeats());
        let log = self.learned(0);
        assert!((0..NODES).all(|node| self.learned(node) == log), "the logs differ after {:?}", self.made);
        let events = [
            (!self.leads(0)).then_some("log-steps-down"),
            was_waiting.then_some(if self.leads(0) { "log-x-wins" } else { "log-x-loses" }),
        ];
        let log = log.join(", ");
        words.paragraph(events.into_iter().flatten().map(|key| say!(words, key)).chain([say!(
            words,
            "log-is-equal",
            log
        )]))
    }

    fn is_solved(&self) -> bool {
        let has_written = |client: &Client| matches!(client, Client::Waiting | Client::Confirmed);
        self.had_two_leaders && self.clients.iter().all(has_written)
    }
}

fn name(node: usize) -> NodeId {
    NodeId(node as u8 + 1)
}

impl Play for Log {
    type Move = Move;
    type Key = Vec<Move>;

    fn key(&self) -> Vec<Move> {
        self.made.clone()
    }

    fn moves(&self) -> Vec<Move> {
        if self.made.is_empty() {
            return vec![Move::Split(2), Move::Split(3)];
        }
        if self.split.is_none() {
            return Vec::new();
        }
        let writes = [LEFT, RIGHT].into_iter().filter(|side| self.clients[*side] == Client::Idle).map(Move::Write);
        writes.chain((!self.made.contains(&Move::Wait)).then_some(Move::Wait)).chain([Move::Heal]).collect()
    }

    fn make(&mut self, chosen: Move, words: &Words) -> Step {
        self.moved.clear();
        let (button, story) = match chosen {
            Move::Elect => {
                self.run("request n1 campaign");
                ("label-elect-me", String::new())
            }
            Move::WriteFirst => {
                self.run("request n1 propose w");
                self.heartbeats();
                ("label-write-first", String::new())
            }
            Move::Split(left) => {
                (if left == 2 { "log-split-left" } else { "log-split-right" }, self.split(left, words))
            }
            Move::Write(side) => (["log-write-left", "log-write-right"][side], self.write(side, words)),
            Move::Wait => ("log-wait", self.wait(words)),
            Move::Heal => ("log-heal", self.heal(words)),
        };
        for side in [LEFT, RIGHT] {
            if self.is_answered(VALUES[side]) {
                self.clients[side] = Client::Confirmed;
            }
        }
        self.made.push(chosen);
        let broken = self.view.invariants.iter().find(|light| light.broken_by.is_some());
        assert!(
            broken.is_none() && !self.view.invariants.is_empty(),
            "an invariant is violated, or none is checked, after {:?}",
            self.made
        );
        Step { button: say!(words, button), story, band: drawing::band(self, chosen, words), target: String::new() }
    }

    fn verdict(&self, words: &Words) -> Verdict {
        match self.made.last() {
            Some(Move::Heal) if self.is_solved() => Verdict::Won(say!(words, "log-holds")),
            Some(Move::Heal) => Verdict::Lost,
            Some(_) | None => Verdict::Open,
        }
    }

    fn present(&self, words: &Words) -> Shapes {
        drawing::present(self, words)
    }

    fn about(&self, words: &Words) -> String {
        let nodes = (0..NODES).map(|position| {
            let (node, log) = (name(position), self.learned(position).join(", "));
            let log = if log.is_empty() { say!(words, "about-empty-log") } else { log };
            say!(words, if self.leads(position) { "about-leader" } else { "about-follower" }, node, log)
        });
        let clients = [LEFT, RIGHT].into_iter().filter_map(|side| {
            let value = VALUES[side];
            match self.clients[side] {
                Client::Waiting => Some(say!(words, "about-unconfirmed", value)),
                Client::Confirmed => Some(say!(words, "about-confirmed", value)),
                Client::Idle | Client::Refused => None,
            }
        });
        let split = self.split.map(|left| {
            let (one, other) = (name(left - 1), name(left));
            say!(words, "about-split", one, other)
        });
        words.paragraph(split.into_iter().chain(nodes).chain(clients))
    }
}

const NODES: usize = 5;
const LEFT: usize = 0;
const RIGHT: usize = 1;
/// The write of each client.
const VALUES: [&str; 2] = ["x", "y"];
