//! With all rules, the nodes of the essay do exactly what the replicas of `paxos-basic` do.

use std::collections::HashSet;

use paxos_basic::Replica;
use paxos_messages::single::{Effects, Event, Message, Record, Request, Timer};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use crate::essay::{
    cluster::{Colour, Move, NODES},
    decision::Decision,
    runs::{playground, task},
    tree::Play,
};

#[derive(Clone)]
struct Machine {
    replica: Replica<Colour>,
    disk: Vec<Record<Colour>>,
    /// Its last question or proposal for the other nodes.
    sent: Option<Message<Colour>>,
}

#[derive(Clone)]
struct Real([Machine; 3]);

fn replica(id: NodeId) -> Replica<Colour> {
    Replica::new(id, Quorums::majority(NodeSet::first(3)).unwrap())
}

impl Real {
    fn machine(&mut self, id: NodeId) -> &mut Machine {
        &mut self.0[usize::from(id.0) - 1]
    }

    /// Handles an event. Replies, and the messages of a node to itself, arrive at once. `Learn` is lost.
    fn step(&mut self, id: NodeId, event: Event<Colour>) {
        let (machine, mut out) = (self.machine(id), Effects::new());
        machine.replica.step(event, &mut out);
        machine.disk.append(&mut out.records);
        for sent in out.sends.into_iter().chain(out.sends_after_sync) {
            let to = match sent.message {
                Message::Prepare { .. } | Message::Accept { .. } => {
                    self.machine(id).sent = Some(sent.message.clone());
                    id
                }
                Message::Learn { .. } => continue,
                _ => sent.to.iter().next().unwrap(),
            };
            self.step(to, Event::Receive { from: id, message: sent.message });
        }
    }

    fn deliver(&mut self, from: NodeId, to: NodeId) {
        let message = self.machine(from).sent.clone().unwrap();
        self.step(to, Event::Receive { from, message });
    }

    fn make(&mut self, chosen: Move) {
        match chosen {
            Move::Ask(from, to) => {
                let is_first = self.machine(from).replica.proposer().opened().is_none();
                let request = Event::Request(Request::Propose(Colour::of(from)));
                self.step(from, if is_first { request } else { Event::Timeout(Timer::Retry) });
                // The nodes of the essay skip a ballot that their own acceptor would refuse.
                if self.machine(from).replica.proposer().promised_by().is_empty() {
                    self.step(from, Event::Timeout(Timer::Retry));
                }
                self.deliver(from, to);
            }
            Move::Arrive(from, to) => self.deliver(from, to),
            Move::Crash(id) => self.machine(id).replica = replica(id),
            Move::Restart(id) => {
                let machine = self.machine(id);
                machine.replica = replica(id);
                machine.disk.iter().for_each(|record| machine.replica.replay(record.clone()));
            }
            _ => panic!("{chosen:?} is no move of Paxos"),
        }
    }
}

fn compare(play: &Decision, real: &Real, seen: &mut HashSet<Decision>) {
    for (id, Machine { replica, .. }) in NODES.into_iter().zip(&real.0) {
        let (node, acceptor) = (play.cluster.node(id), replica.acceptor());
        let vote = acceptor.accepted().map(|vote| (vote.ballot, vote.value));
        let state = (node.promise, node.vote.map(|vote| (vote.ballot, vote.value)), node.learned);
        assert_eq!(state, (acceptor.promised(), vote, replica.learner().learned().copied()), "{id} in {play:?}");
    }
    if seen.insert(play.clone()) {
        for chosen in play.moves() {
            let (mut play, mut real) = (play.clone(), real.clone());
            play.apply(chosen);
            real.make(chosen);
            compare(&play, &real, seen);
        }
    }
}

#[test]
fn each_move_of_paxos_has_the_same_effect_on_real_replicas() {
    for play in [playground(None), task("8").unwrap().0, task("duel").unwrap().0] {
        let real = Real(NODES.map(|id| Machine { replica: replica(id), disk: Vec::new(), sent: None }));
        let mut seen = HashSet::new();
        compare(&play, &real, &mut seen);
        assert!(100 < seen.len(), "only {} states", seen.len());
    }
}
