//! Composes Multi-Paxos from its proposer, acceptor and learner roles, and demonstrates a failover.
//!
//! ```text
//! cargo run --example multi_from_roles
//! ```
//!
//! Read `basic_from_roles.rs` first. A Multi-Paxos node has three more jobs: it sends heartbeats while it leads,
//! fetches the values that it has missed, and campaigns when its election timer fires. The driver in this file has no
//! clock, so `main` triggers the heartbeats and elections by hand.
//!
//! Unlike in `paxos-multi`, a leader here never checks that a quorum is still replying. If it can send but not receive,
//! its heartbeats keep the other nodes from replacing it.
//!
//! A copy of this file needs these crates. `URL` is this repository, and `COMMIT` is the hash of a commit.
//!
//! ```toml
//! [dependencies]
//! paxos-acceptor = { git = "URL", rev = "COMMIT" }
//! paxos-learner = { git = "URL", rev = "COMMIT" }
//! paxos-messages = { git = "URL", rev = "COMMIT" }
//! paxos-process = { git = "URL", rev = "COMMIT" }
//! paxos-proposer = { git = "URL", rev = "COMMIT" }
//! paxos-quorums = { git = "URL", rev = "COMMIT" }
//! ```

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use paxos_acceptor::multi::Acceptor;
use paxos_learner::multi::Learner;
use paxos_messages::Slot;
use paxos_messages::multi::{Effects, Entry, Event, Message, Request, Timer};
use paxos_process::{NodeId, NodeSet, Outgoing, Process};
use paxos_proposer::multi::Proposer;
use paxos_quorums::Quorums;

type Colour = &'static str;

fn main() {
    let all_nodes @ [n1, n2, n3] = [1, 2, 3].map(NodeId);
    let mut nodes = BTreeMap::from(all_nodes.map(|id| (id, Node::new(id))));
    let propose = |colour| Event::Request(Request::Propose(colour));

    println!("n1 is elected once for all slots, and red is chosen in s0. n3 misses all these messages.");
    run(&mut nodes, n1, Event::Request(Request::Campaign), &[n1, n2]);
    run(&mut nodes, n1, propose("red"), &[n1, n2]);

    println!("Only n1 knows that red is chosen. n2 learns it from the next heartbeat, and n3 has to fetch it.");
    run(&mut nodes, n1, Event::Timeout(Timer::Heartbeat), &all_nodes);
    assert!(nodes.values().all(|node| node.learner.learned() == Slot(1)));

    println!("Only n1 votes for green in s1. In s2, blue is chosen, but it can't be delivered before s1.");
    run(&mut nodes, n1, propose("green"), &[n1]);
    run(&mut nodes, n1, propose("blue"), &[n1, n2]);
    assert_eq!(nodes[&n1].learner.learned(), Slot(1));

    println!(
        "n1 is cut off, and n3 takes over. n3 recovers blue from a promise and fills the hole in s1 with a no-op."
    );
    run(&mut nodes, n3, Event::Request(Request::Campaign), &[n2, n3]);

    println!("The client retries green, which was never chosen. The new leader doesn't need another Prepare.");
    run(&mut nodes, n3, propose("green"), &[n2, n3]);
    run(&mut nodes, n3, Event::Timeout(Timer::Heartbeat), &[n2, n3]);

    println!("n1 reconnects and is elected again. The other nodes' promises report the chosen slots without");
    println!("including their votes, so n1 has to fetch those values.");
    run(&mut nodes, n1, Event::Request(Request::Campaign), &all_nodes);
    run(&mut nodes, n1, Event::Timeout(Timer::Heartbeat), &all_nodes);

    for node in nodes.values() {
        let log: Vec<_> = (0..).map_while(|slot| node.learner.chosen(Slot(slot)).cloned()).collect();
        assert_eq!(log, [Entry::Command("red"), Entry::Noop, Entry::Command("blue"), Entry::Command("green")]);
    }
    println!("All nodes have the same log: red, no-op, blue, green.");
}

/// A node that combines the three Multi-Paxos roles.
pub(crate) struct Node {
    proposer: Proposer<Colour>,
    acceptor: Acceptor<Colour>,
    learner: Learner<Colour>,
    /// The first slot that this leader had not learned at its last heartbeat.
    learned_at_last_heartbeat: Slot,
    /// The number of heartbeats for which this leader has been waiting for a missing value.
    stalled_heartbeats: u32,
    /// The sender and first slot of each `Prepare` and `Promise` received in the promised ballot. A long promise is
    /// split into several messages, called pages.
    pages_seen: BTreeSet<(NodeId, Slot)>,
}

/// A leader starts another election if a missing value hasn't arrived after this many heartbeats.
const MAX_STALLED_HEARTBEATS: u32 = 5;

impl Node {
    pub(crate) fn new(id: NodeId) -> Self {
        let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes have majorities");
        let window = 8; // how many slots may be in flight
        let retain = 0; // how many slots are kept after a snapshot
        let proposer = Proposer::new(id, quorums, window);
        // Without loss detection, every lost value would stall the learner until a timeout.
        let learner = Learner::new(quorums, retain).with_loss_detection(true);

        Self {
            proposer,
            acceptor: Acceptor::new(),
            learner,
            learned_at_last_heartbeat: Slot(0),
            stalled_heartbeats: 0,
            pages_seen: BTreeSet::new(),
        }
    }

    pub(crate) fn step(&mut self, event: Event<Colour>, out: &mut Effects<Colour>) {
        let promised_before = self.acceptor.promised();

        // Each role ignores the events that are not meant for it.
        if event != Event::Timeout(Timer::Heartbeat) {
            self.proposer.step(event.clone(), out); // requests, Promise, Refused; the heartbeat timer is handled below
        }
        self.acceptor.step(event.clone(), out); // Prepare, Accept
        self.learner.step(event.clone(), out); // Accept, Accepted, Heartbeat, Fetch, Learn

        // The proposer doesn't count votes, so pass it the chosen values. This frees space in its window, or stops it
        // if another value was chosen.
        self.proposer.learned(self.learner.learned(), |slot| self.learner.chosen(slot), out);

        // Without this call, the acceptor would keep all its votes.
        self.acceptor.forget_below(self.learner.learned());

        if self.acceptor.promised() != promised_before {
            self.pages_seen.clear();
        }

        match event {
            Event::Start => {
                self.learner.tell(out); // after a restart, delivers the replayed values to the application again
                out.set_timer(Timer::Election);
                out.set_timer(Timer::Heartbeat);
            }
            Event::Timeout(Timer::Election) => {
                if self.proposer.leads().is_none() {
                    self.proposer.step(Event::Request(Request::Campaign), out);
                }
                out.set_timer(Timer::Election);
            }
            Event::Timeout(Timer::Heartbeat) => {
                self.proposer.ask_again(out); // during an election, requests the pages that are still missing
                self.perform_leader_duties(out);
                out.set_timer(Timer::Heartbeat);
            }
            Event::Receive { from, message: Message::Heartbeat { ballot, .. } } => {
                if self.proposer.opened() < Some(ballot) {
                    self.proposer.stop(); // otherwise a candidate that has lost would keep asking for pages
                }
                self.learner.fetch_again(NodeSet::only(from), out); // does nothing unless values are missing
                out.set_timer(Timer::Election);
            }
            // An election can take many round trips, and a new ballot would start again from the first page. Postpone
            // the next election for as long as the current one, whether this node's or another's, reaches new pages. A
            // first or retransmitted `Prepare` doesn't count, because its sender may be unable to receive the replies.
            Event::Receive {
                from,
                message: Message::Prepare { ballot, from: slot } | Message::Promise { ballot, from: slot, .. },
            } if self.acceptor.promised() == Some(ballot) => {
                let is_first_page = self.pages_seen.is_empty();
                if self.pages_seen.insert((from, slot)) && !is_first_page {
                    out.set_timer(Timer::Election);
                }
            }
            // After `forget_below`, the acceptor no longer votes in slots that this node has learned, so send the
            // leader the value instead.
            Event::Receive { from, message: Message::Accept { slot, .. } } => {
                if let Some(value) = self.learner.chosen(slot) {
                    out.send(NodeSet::only(from), Message::Learn { slot, value: value.clone() });
                }
            }
            _ => {}
        }
    }

    /// Does the leader's periodic work: it retransmits proposals, sends heartbeats and fetches missing values.
    fn perform_leader_duties(&mut self, out: &mut Effects<Colour>) {
        let Some(ballot) = self.proposer.leads() else { return };
        let followers = NodeSet::first(3).without(ballot.node);
        let chosen = self.learner.learned();

        // A proposal is probably lost if the learner has counted votes for later ones, so retransmit it.
        self.proposer.retransmit_lost(|slot| self.learner.voters(slot, Some(ballot)), out);

        // None of the roles sends heartbeats. Without them, the followers would never learn the last command.
        out.send(followers, Message::Heartbeat { ballot, chosen, round: 0, everywhere: Slot(0) });

        // After `forget_below`, a promise only reports that a slot is chosen. A new leader stalls until it has the
        // value.
        self.learner.note_chosen_below(self.proposer.known_chosen());
        self.learner.fetch_again(followers, out);

        // The only node that has the value may have failed. In that case the others still have their votes, and a new
        // election will find them.
        let is_stalled = chosen < self.proposer.known_chosen() && chosen == self.learned_at_last_heartbeat;
        self.learned_at_last_heartbeat = chosen;
        self.stalled_heartbeats = if is_stalled { self.stalled_heartbeats + 1 } else { 0 };
        if self.stalled_heartbeats == MAX_STALLED_HEARTBEATS {
            self.stalled_heartbeats = 0;
            self.proposer.step(Event::Request(Request::Campaign), out);
        }
    }
}

/// The driver: passes an event to the node `target` and delivers all the resulting messages. Messages to nodes that
/// aren't `reachable` are lost.
fn run(nodes: &mut BTreeMap<NodeId, Node>, target: NodeId, event: Event<Colour>, reachable: &[NodeId]) {
    let mut events = VecDeque::from([(target, event)]);
    while let Some((id, event)) = events.pop_front() {
        if let Event::Receive { from, message } = &event {
            println!("    {:<8} {from} → {id}  {message}", message.phase().name());
        }

        let node = nodes.get_mut(&id).expect("the node exists");
        let mut out = Effects::new();
        node.step(event, &mut out);

        // No node restarts in this run. A real driver must sync `out.records` before it sends `out.sends_after_sync`.
        for Outgoing { to, message } in out.sends.into_iter().chain(out.sends_after_sync) {
            for receiver in to.iter().filter(|receiver| reachable.contains(receiver)) {
                events.push_back((receiver, Event::Receive { from: id, message: message.clone() }));
            }
        }

        for output in out.outputs {
            println!("    output   {id} {output}");
        }
    }
}
