//! The game in scene 9 of the essay, in which the reader splits the network of a five-node Multi-Paxos cluster. Unlike
//! the other games, it runs the real protocol, on the simulated cluster behind `paxos play` (the *board*).
//!
//! Nodes are identified by their index, so n1 is 0. The two sides of the split are [`LEFT`] and [`RIGHT`].

mod drawing;

use std::ops::Range;

use paxos_board::{Board, Moved, View};
use paxos_process::NodeId;

use super::{
    picture::Drawing,
    strings::{StringTable, localise},
    tree::{Game, Step, Verdict},
};

/// A replicated log with a client on each side, and the progress of the reader's task.
#[derive(Clone)]
pub(super) struct LogGame {
    board: Box<dyn Board>,
    /// The state of the cluster after the last command.
    view: View,
    /// The number of nodes on the left side, or `None` if the network isn't split.
    left_size: Option<usize>,
    /// The moves made so far.
    history: Vec<Move>,
    /// The state of each side's client.
    clients: [ClientState; 2],
    had_two_leaders: bool,
    /// The messages that were delivered or lost during the last move.
    last_messages: Vec<Moved>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Move {
    /// The first setup move, which elects n1.
    Elect,
    /// The second setup move, in which n1 writes `w` to the first slot.
    WriteFirst,
    /// Splits the network, with this many nodes on the left.
    Split(usize),
    /// The client on this side sends its write.
    Write(usize),
    /// The election timers expire on the right side, which has no leader.
    TimeOut,
    /// Repairs the network, which ends the game.
    Heal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientState {
    Idle,
    /// The client found no leader on its side.
    NoLeader,
    /// A leader has proposed the client's write, but hasn't confirmed it.
    Waiting,
    Confirmed,
}

impl LogGame {
    /// Returns the state in which the reader's task starts: n1 leads and has written to the first slot.
    pub(super) fn new(strings: &StringTable) -> Self {
        let mut game = Self::without_leader();
        for setup_move in [Move::Elect, Move::WriteFirst] {
            game.make_move(setup_move, strings);
        }
        game.history.clear();
        game
    }

    pub(super) fn without_leader() -> Self {
        let script_header = format!("protocol multi\nnodes {NODE_COUNT}\ndisk at-once\nloopback at-once");
        let board = paxos_play::board(&script_header).expect("the head is valid");
        let view = board.view();
        let clients = [ClientState::Idle; 2];
        Self {
            board,
            view,
            left_size: None,
            history: Vec::new(),
            clients,
            had_two_leaders: false,
            last_messages: Vec::new(),
        }
    }

    /// Applies a command and delivers the resulting messages. Any message that would cross the split is dropped.
    fn run_command(&mut self, command: &str) {
        let mut apply = |command: &str| {
            self.board.apply(command).unwrap_or_else(|reason| panic!("after {:?}: {command}: {reason}", self.history));
            let view = self.board.glance();
            self.last_messages.extend(view.moved.iter().cloned());
            view
        };

        apply(command);
        let mut view = apply("stabilize");
        let undelivered_count = view.messages.len();
        for _ in 0..undelivered_count {
            view = apply(&format!("drop {}", view.messages[0].name));
        }

        self.view = self.board.view();
    }

    /// Fires each leader's heartbeat timer, which updates its followers and retransmits its open proposals.
    fn send_heartbeats(&mut self) {
        for node in (0..NODE_COUNT).rev() {
            if self.is_leader(node) {
                self.run_command(&format!("fire n{} Heartbeat", node + 1));
            }
        }
    }

    fn is_leader(&self, node: usize) -> bool {
        self.view.nodes[node].leads.is_some()
    }

    fn nodes_on_side(&self, side: usize) -> Range<usize> {
        let left_size = self.left_size.expect("the network is split");
        if side == LEFT { 0..left_size } else { left_size..NODE_COUNT }
    }

    /// Returns the values that a node has learned, in slot order.
    fn learned_values(&self, node: usize) -> Vec<&str> {
        let slots = &self.view.table.as_ref().expect("a cluster has a table").columns;
        slots.iter().filter_map(|slot| slot.cells[node].learned.as_deref()).collect()
    }

    /// Whether the write of `value` has received a response.
    fn is_confirmed(&self, value: &str) -> bool {
        self.view.client.iter().flat_map(|client| &client.calls).any(|call| call.what == value && call.answer.is_some())
    }

    /// Cuts all links between the first `left_size` nodes and the rest, and returns the narration.
    fn split_network(&mut self, left_size: usize, strings: &StringTable) -> String {
        self.left_size = Some(left_size);
        for left_node in self.nodes_on_side(LEFT).map(|index| index + 1) {
            for right_node in self.nodes_on_side(RIGHT).map(|index| index + 1) {
                for command in [format!("cut n{left_node} n{right_node}"), format!("cut n{right_node} n{left_node}")] {
                    self.board.apply(&command).expect("the link works");
                }
            }
        }
        localise!(strings, "log-is-split")
    }

    /// Sends a client's write to the leader on its side, if there is one, and returns the narration.
    fn write(&mut self, side: usize, strings: &StringTable) -> String {
        let value = CLIENT_VALUES[side];
        let Some(leader) = self.nodes_on_side(side).find(|node| self.is_leader(*node)) else {
            self.clients[side] = ClientState::NoLeader;
            return localise!(strings, "log-no-leader", value);
        };

        self.clients[side] = ClientState::Waiting;
        self.run_command(&format!("request n{} propose {value}", leader + 1));

        let votes = self.count_votes(value);

        self.send_heartbeats();
        let node = node_id(leader);
        let key = if self.is_confirmed(value) { "log-confirmed" } else { "log-waits" };
        localise!(strings, key, node, value, votes)
    }

    /// Counts the table cells in which a node has voted for `value` or learned it.
    fn count_votes(&self, value: &str) -> usize {
        let slots = &self.view.table.as_ref().expect("a cluster has a table").columns;
        let has_voted = |cell: &paxos_board::Cell| {
            cell.learned.as_deref() == Some(value) || cell.vote.as_ref().is_some_and(|vote| vote.value == value)
        };
        slots.iter().flat_map(|slot| &slot.cells).filter(|cell| has_voted(cell)).count()
    }

    /// Lets the right side try to elect a leader, and returns the narration.
    fn hold_election(&mut self, strings: &StringTable) -> String {
        for node in self.nodes_on_side(RIGHT) {
            self.run_command(&format!("fire n{} Election", node + 1));
        }
        self.send_heartbeats();

        let Some(leader) = self.nodes_on_side(RIGHT).find(|node| self.is_leader(*node)) else {
            return localise!(strings, "log-no-election");
        };

        self.had_two_leaders = self.is_leader(INITIAL_LEADER);
        if self.clients[RIGHT] == ClientState::NoLeader {
            self.clients[RIGHT] = ClientState::Idle;
        }

        let node = node_id(leader);
        localise!(strings, "log-election", node)
    }

    /// Repairs the network, lets the nodes catch up, and returns the narration.
    fn heal(&mut self, strings: &StringTable) -> String {
        self.left_size = None;
        self.clients =
            self.clients.map(|client| if client == ClientState::NoLeader { ClientState::Idle } else { client });
        let was_left_client_waiting = self.clients[LEFT] == ClientState::Waiting;

        self.run_command("heal");
        // The first heartbeats reveal which entries a node is missing, and the later ones tell it that they are chosen.
        for _ in 0..3 {
            self.send_heartbeats();
        }

        let log = self.learned_values(0);
        assert!(
            (0..NODE_COUNT).all(|node| self.learned_values(node) == log),
            "the logs differ after {:?}",
            self.history
        );

        let mut sentences = Vec::new();
        if !self.is_leader(INITIAL_LEADER) {
            sentences.push(localise!(strings, "log-steps-down"));
        }
        if was_left_client_waiting {
            let key = if self.is_leader(INITIAL_LEADER) { "log-x-wins" } else { "log-x-loses" };
            sentences.push(localise!(strings, key));
        }
        let log = log.join(", ");
        sentences.push(localise!(strings, "log-is-equal", log));
        strings.paragraph(sentences)
    }

    /// Whether the reader has had two leaders at once, and a leader has proposed each client's write.
    fn is_solved(&self) -> bool {
        let has_written = |client: &ClientState| matches!(client, ClientState::Waiting | ClientState::Confirmed);
        self.had_two_leaders && self.clients.iter().all(has_written)
    }
}

fn node_id(index: usize) -> NodeId {
    NodeId(index as u8 + 1)
}

impl Game for LogGame {
    type Move = Move;
    type Key = Vec<Move>;

    fn key(&self) -> Vec<Move> {
        self.history.clone()
    }

    fn available_moves(&self) -> Vec<Move> {
        if self.history.is_empty() {
            return vec![Move::Split(2), Move::Split(3)];
        }
        // The network has healed, so the game is over.
        if self.left_size.is_none() {
            return Vec::new();
        }

        let idle_sides = [LEFT, RIGHT].into_iter().filter(|side| self.clients[*side] == ClientState::Idle);
        let mut moves: Vec<_> = idle_sides.map(Move::Write).collect();
        if !self.history.contains(&Move::TimeOut) {
            moves.push(Move::TimeOut);
        }
        moves.push(Move::Heal);
        moves
    }

    fn make_move(&mut self, next_move: Move, strings: &StringTable) -> Step {
        self.last_messages.clear();
        let (button_key, narration) = match next_move {
            Move::Elect => {
                self.run_command("request n1 campaign");
                ("label-elect-me", String::new())
            }
            Move::WriteFirst => {
                self.run_command("request n1 propose w");
                self.send_heartbeats();
                ("label-write-first", String::new())
            }
            Move::Split(left_size) => {
                let key = if left_size == 2 { "log-split-left" } else { "log-split-right" };
                (key, self.split_network(left_size, strings))
            }
            Move::Write(side) => (["log-write-left", "log-write-right"][side], self.write(side, strings)),
            Move::TimeOut => ("log-wait", self.hold_election(strings)),
            Move::Heal => ("log-heal", self.heal(strings)),
        };

        for side in [LEFT, RIGHT] {
            if self.is_confirmed(CLIENT_VALUES[side]) {
                self.clients[side] = ClientState::Confirmed;
            }
        }
        self.history.push(next_move);

        let violation = self.view.invariants.iter().find(|invariant| invariant.broken_by.is_some());
        assert!(
            violation.is_none() && !self.view.invariants.is_empty(),
            "an invariant is violated, or none is checked, after {:?}",
            self.history
        );

        Step {
            button_label: localise!(strings, button_key),
            narration,
            band: drawing::draw_band(self, next_move, strings),
            click_target: String::new(),
        }
    }

    fn verdict(&self, strings: &StringTable) -> Verdict {
        match self.history.last() {
            Some(Move::Heal) if self.is_solved() => Verdict::Won(localise!(strings, "log-holds")),
            Some(Move::Heal) => Verdict::Lost(localise!(strings, "missed")),
            Some(_) | None => Verdict::InProgress,
        }
    }

    fn draw_state(&self, strings: &StringTable) -> Drawing {
        drawing::draw_state(self, strings)
    }

    fn describe_state(&self, strings: &StringTable) -> String {
        let node_sentences = (0..NODE_COUNT).map(|index| {
            let node = node_id(index);
            let log = self.learned_values(index).join(", ");
            let log = if log.is_empty() { localise!(strings, "about-empty-log") } else { log };
            localise!(strings, if self.is_leader(index) { "about-leader" } else { "about-follower" }, node, log)
        });

        let client_sentences = [LEFT, RIGHT].into_iter().filter_map(|side| {
            let value = CLIENT_VALUES[side];
            match self.clients[side] {
                ClientState::Waiting => Some(localise!(strings, "about-unconfirmed", value)),
                ClientState::Confirmed => Some(localise!(strings, "about-confirmed", value)),
                ClientState::Idle | ClientState::NoLeader => None,
            }
        });

        let split_sentence = self.left_size.map(|left_size| {
            let one = node_id(left_size - 1);
            let other = node_id(left_size);
            localise!(strings, "about-split", one, other)
        });

        strings.paragraph(split_sentence.into_iter().chain(node_sentences).chain(client_sentences))
    }
}

const NODE_COUNT: usize = 5;
/// The index of n1, which is always on the left side.
const INITIAL_LEADER: usize = 0;
pub(super) const LEFT: usize = 0;
pub(super) const RIGHT: usize = 1;
/// The value that each side's client writes.
const CLIENT_VALUES: [&str; 2] = ["x", "y"];
