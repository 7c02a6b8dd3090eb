//! Checks that, with all seven rules, the essay's simplified nodes behave exactly like the real replicas of
//! `paxos-basic`.

use std::collections::HashSet;

use paxos_basic::Replica;
use paxos_messages::single::{Effects, Event, Message, Record, Request, Timer};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use super::task_game;
use crate::essay::{
    cluster::{Colour, Move, NODES},
    decision::DecisionGame,
    runs::playground,
    tree::Game,
};

/// A real replica and its disk.
#[derive(Clone)]
struct RealNode {
    replica: Replica<Colour>,
    disk: Vec<Record<Colour>>,
    /// The last `Prepare` or `Accept` that the node sent. A later move can deliver it to another node.
    last_request: Option<Message<Colour>>,
}

/// Three real replicas, driven by the essay's moves.
#[derive(Clone)]
struct RealCluster {
    nodes: [RealNode; 3],
}

fn new_replica(id: NodeId) -> Replica<Colour> {
    Replica::new(id, Quorums::majority(NodeSet::first(3)).unwrap())
}

impl RealCluster {
    fn node_mut(&mut self, id: NodeId) -> &mut RealNode {
        &mut self.nodes[usize::from(id.0) - 1]
    }

    /// Passes an event to a replica. Replies and the node's messages to itself are delivered immediately, and `Learn`
    /// messages are dropped.
    fn step(&mut self, id: NodeId, event: Event<Colour>) {
        let node = self.node_mut(id);
        let mut out = Effects::new();
        node.replica.step(event, &mut out);
        node.disk.append(&mut out.records);

        for send in out.sends.into_iter().chain(out.sends_after_sync) {
            let receiver = match send.message {
                // A request reaches only its sender's own acceptor for now.
                Message::Prepare { .. } | Message::Accept { .. } => {
                    self.node_mut(id).last_request = Some(send.message.clone());
                    id
                }
                Message::Learn { .. } => continue,
                _ => send.to.iter().next().unwrap(),
            };
            self.step(receiver, Event::Receive { from: id, message: send.message });
        }
    }

    /// Delivers the last request of `from` to `to`.
    fn deliver(&mut self, from: NodeId, to: NodeId) {
        let message = self.node_mut(from).last_request.clone().unwrap();
        self.step(to, Event::Receive { from, message });
    }

    /// Performs the real equivalent of one of the essay's moves.
    fn apply(&mut self, next_move: Move) {
        match next_move {
            Move::Prepare(from, to) => {
                let is_first_attempt = self.node_mut(from).replica.proposer().opened().is_none();
                let request = Event::Request(Request::Propose(Colour::requested_by(from)));
                self.step(from, if is_first_attempt { request } else { Event::Timeout(Timer::Retry) });
                // The essay's nodes skip a ballot that their own acceptor would refuse, whereas a real one needs a
                // retry.
                if self.node_mut(from).replica.proposer().promised_by().is_empty() {
                    self.step(from, Event::Timeout(Timer::Retry));
                }

                self.deliver(from, to);
            }
            Move::Deliver(from, to) => self.deliver(from, to),
            Move::Crash(id) => self.node_mut(id).replica = new_replica(id),
            Move::Restart(id) => {
                let node = self.node_mut(id);
                node.replica = new_replica(id);
                for record in &node.disk {
                    node.replica.replay(record.clone());
                }
            }
            _ => panic!("{next_move:?} is no move of Paxos"),
        }
    }
}

/// Asserts that the two clusters have the same promises, votes and learned values, both now and after every possible
/// sequence of moves.
fn assert_equivalent(game: &DecisionGame, real_cluster: &RealCluster, visited: &mut HashSet<DecisionGame>) {
    for (id, RealNode { replica, .. }) in NODES.into_iter().zip(&real_cluster.nodes) {
        let model = game.cluster.node(id);
        let model_state = (model.promise, model.vote.map(|vote| (vote.ballot, vote.value)), model.learned);

        let acceptor = replica.acceptor();
        let real_vote = acceptor.accepted().map(|vote| (vote.ballot, vote.value));
        let real_state = (acceptor.promised(), real_vote, replica.learner().learned().copied());
        assert_eq!(model_state, real_state, "{id} in {game:?}");
    }

    if !visited.insert(game.clone()) {
        return;
    }

    for next_move in game.available_moves() {
        let mut next_game = game.clone();
        let mut next_cluster = real_cluster.clone();
        next_game.apply(next_move);
        next_cluster.apply(next_move);
        assert_equivalent(&next_game, &next_cluster, visited);
    }
}

#[test]
fn every_move_has_the_same_effect_on_real_replicas() {
    for game in [playground(None), task_game("8"), task_game("duel")] {
        let nodes = NODES.map(|id| RealNode { replica: new_replica(id), disk: Vec::new(), last_request: None });
        let real_cluster = RealCluster { nodes };

        let mut visited = HashSet::new();
        assert_equivalent(&game, &real_cluster, &mut visited);
        assert!(visited.len() > 100, "only {} states", visited.len());
    }
}
