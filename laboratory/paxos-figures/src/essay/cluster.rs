//! Three nodes that make one decision, by the rules of a [`Design`].
//!
//! A move is a whole exchange: a message, and its reply. A proposer is its own first voter. With all seven rules, a
//! test compares each move with the replicas of `paxos-basic`.

use std::cmp::Reverse;

use paxos_messages::Ballot;
use paxos_process::{NodeId, NodeSet};

use super::{
    design::{Design, Mistake, Rule},
    words::{Spoken, Words, say},
};

pub(super) const N1: NodeId = NodeId(1);
pub(super) const N2: NodeId = NodeId(2);
pub(super) const N3: NodeId = NodeId(3);
pub(super) const NODES: [NodeId; 3] = [N1, N2, N3];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Colour {
    Blue,
    Green,
}

impl Colour {
    /// What the client of this node wants.
    pub(super) fn of(node: NodeId) -> Self {
        if node == N3 { Self::Green } else { Self::Blue }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Blue => "blue",
            Self::Green => "green",
        }
    }
}

impl Spoken for Colour {
    fn spoken(&self, words: &Words) -> String {
        say!(words, self.name())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Vote {
    pub(super) ballot: Ballot,
    pub(super) value: Colour,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Move {
    /// A node proposes without asking another one.
    Propose(NodeId),
    /// The first node asks the second, and proposes if it gets a reply.
    Ask(NodeId, NodeId),
    /// The same, but the proposal goes only to the third node. Its other copies, also that for its own vote, are lost.
    AskWithoutVote(NodeId, NodeId),
    /// The proposal of the first node reaches the second. Without votes, the news reaches all other nodes.
    Arrive(NodeId, NodeId),
    /// The same, but the reply is still on its way.
    ArriveUnanswered(NodeId, NodeId),
    /// The node stays down, and its proposal is lost.
    Crash(NodeId),
    Restart(NodeId),
    Timeout(NodeId),
}

/// What happens during a move.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Event {
    Asked {
        from: NodeId,
        to: NodeId,
        ballot: Ballot,
        reply: Result<Option<Vote>, Refusal>,
    },
    /// `reports` are the earlier votes of the proposer and of the node that it has asked.
    Proposed {
        node: NodeId,
        vote: Vote,
        reports: [Option<Vote>; 2],
    },
    Arrived {
        from: NodeId,
        to: NodeId,
        vote: Vote,
        reply: Result<(), Refusal>,
    },
    Chosen(Colour),
    Learned(NodeId, Colour),
    Crashed(NodeId),
    Restarted(NodeId),
    TimedOut(NodeId),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Refusal {
    Promised(Ballot),
    Voted(Colour),
    Locked(NodeId),
    /// The proposer does not hold the lock.
    NotHolder,
    /// The node does not reply at all.
    Silent,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Node {
    pub(super) is_down: bool,
    /// It has restarted, and its pause is not over.
    is_silent: bool,
    pub(super) promise: Option<Ballot>,
    pub(super) vote: Option<Vote>,
    pub(super) learned: Option<Colour>,
    pub(super) lock: Option<NodeId>,
    /// Its proposal, while this is on the way.
    pub(super) proposal: Option<Proposal>,
    /// The highest ballot that it has used, or that has refused it.
    pub(super) highest: Option<Ballot>,
    /// The promise and the vote that a restart finds.
    disk: (Option<Ballot>, Option<Vote>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Proposal {
    pub(super) vote: Vote,
    pub(super) reached: NodeSet,
    voters: NodeSet,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Cluster {
    pub(super) design: Design,
    nodes: [Node; 3],
    /// The proposals that have got the votes of a majority, in this order. No node can see them.
    pub(super) chosen: Vec<Vote>,
}

impl Cluster {
    pub(super) fn new(design: Design) -> Self {
        Self { design, nodes: [Node::default(); 3], chosen: Vec::new() }
    }

    pub(super) const fn node(&self, id: NodeId) -> &Node {
        &self.nodes[id.0 as usize - 1]
    }

    const fn node_mut(&mut self, id: NodeId) -> &mut Node {
        &mut self.nodes[id.0 as usize - 1]
    }

    /// The running nodes other than `id`.
    pub(super) fn peers(&self, id: NodeId) -> NodeSet {
        NODES.into_iter().filter(|other| *other != id && !self.node(*other).is_down).collect()
    }

    /// Whether this value is chosen, or a node has given it to its client.
    pub(super) fn has_won(&self, value: Colour) -> bool {
        self.chosen.iter().any(|vote| vote.value == value) || self.nodes.iter().any(|node| node.learned == Some(value))
    }

    pub(super) fn make(&mut self, chosen: Move) -> Vec<Event> {
        let mut events = Vec::new();
        match chosen {
            Move::Propose(id) => {
                let ballot = self.open_ballot(id);
                self.propose(id, ballot, None, true, &mut events);
            }
            Move::Ask(from, to) => self.ask(from, to, true, &mut events),
            Move::AskWithoutVote(from, to) => {
                self.ask(from, to, false, &mut events);
                self.node_mut(from).proposal.iter_mut().for_each(|proposal| _ = proposal.reached.insert(to));
            }
            Move::Arrive(from, _) if !self.design.has_votes() => {
                self.peers(from).iter().for_each(|to| self.arrive(from, to, &mut events));
                self.count(from, &mut events);
            }
            Move::Arrive(from, to) => {
                self.arrive(from, to, &mut events);
                self.count(from, &mut events);
            }
            Move::ArriveUnanswered(from, to) => {
                self.arrive(from, to, &mut events);
                self.node_mut(from).proposal = None;
            }
            Move::Crash(id) => {
                *self.node_mut(id) = Node { is_down: true, ..Node::default() };
                events.push(Event::Crashed(id));
            }
            Move::Restart(id) => {
                let disk @ (promise, vote) = self.node(id).disk;
                let is_silent = self.design.makes(Mistake::Pause);
                *self.node_mut(id) = Node { is_silent, promise, vote, disk, ..Node::default() };
                events.push(Event::Restarted(id));
            }
            Move::Timeout(id) => self.time_out(id, &mut events),
        }
        events
    }

    fn open_ballot(&mut self, id: NodeId) -> Ballot {
        let name = if self.design.has_ballots() && !self.design.has(Rule::OwnBallot) { NodeId(0) } else { id };
        let node = self.node_mut(id);
        let ballot = Ballot::above(node.highest.max(node.promise), name).expect("a run has few ballots");
        (node.highest, node.proposal) = (Some(ballot), None);
        ballot
    }

    fn ask(&mut self, from: NodeId, to: NodeId, votes_now: bool, events: &mut Vec<Event>) {
        let ballot = self.open_ballot(from);
        self.promise(from, ballot);
        let reply = self.check(from, to, ballot).map(|()| self.node(to).vote);
        events.push(Event::Asked { from, to, ballot, reply });
        match reply {
            Ok(report) => {
                self.promise(to, ballot);
                self.node_mut(to).lock = self.design.has_locks().then_some(from);
                self.propose(from, ballot, report, votes_now, events);
            }
            Err(refusal) => self.give_up(from, refusal),
        }
    }

    /// Rules 3 and 6.
    fn propose(&mut self, id: NodeId, ballot: Ballot, report: Option<Vote>, votes_now: bool, events: &mut Vec<Event>) {
        let own = self.node(id).vote.filter(|_| self.design.has(Rule::AskFirst) || !self.design.has_votes());
        let mut votes = own.into_iter().chain(report);
        let taken = if self.design.has(Rule::Highest) {
            votes.max_by_key(|vote| vote.ballot)
        } else if self.design.makes(Mistake::Lowest) {
            votes.min_by_key(|vote| vote.ballot)
        } else if self.design.makes(Mistake::MostFrequent) {
            let all = votes.clone();
            votes.min_by_key(|vote| Reverse(all.clone().filter(|other| other.value == vote.value).count()))
        } else {
            votes.next()
        };
        let vote = Vote { ballot, value: taken.map_or(Colour::of(id), |vote| vote.value) };
        let has_voted = votes_now && self.vote(id, id, vote).is_ok();
        let voters = if has_voted { NodeSet::only(id) } else { NodeSet::EMPTY };
        self.node_mut(id).proposal = Some(Proposal { vote, reached: NodeSet::only(id), voters });
        events.push(Event::Proposed { node: id, vote, reports: [own, report] });
        self.count(id, events);
    }

    fn arrive(&mut self, from: NodeId, to: NodeId, events: &mut Vec<Event>) {
        let mut proposal = self.node(from).proposal.expect("a proposal is on the way");
        let (vote, reply) = (proposal.vote, self.vote(from, to, proposal.vote));
        events.push(Event::Arrived { from, to, vote, reply });
        proposal.reached.insert(to);
        if reply.is_ok() {
            proposal.voters.insert(to);
        }
        self.node_mut(from).proposal = Some(proposal);
        match reply {
            Ok(()) if self.design == Design::COPIES => self.learn(to, vote.value, events),
            Ok(()) if self.design.has_votes() && proposal.voters.len() == 2 => {
                self.chosen.push(vote);
                events.push(Event::Chosen(vote.value));
            }
            Ok(()) => {}
            Err(refusal) => self.give_up(from, refusal),
        }
    }

    /// Rule 4: whether `to` refuses a question or a proposal of `from`.
    fn check(&self, from: NodeId, to: NodeId, ballot: Ballot) -> Result<(), Refusal> {
        match *self.node(to) {
            Node { is_silent: true, .. } => Err(Refusal::Silent),
            Node { promise: Some(promise), .. } if ballot < promise => Err(Refusal::Promised(promise)),
            Node { lock: Some(holder), .. } if holder != from => Err(Refusal::Locked(holder)),
            _ => Ok(()),
        }
    }

    fn promise(&mut self, id: NodeId, ballot: Ballot) {
        if self.design.has(Rule::Promise) {
            self.change(id, |node| node.promise = Some(ballot));
        }
    }

    /// Rule 2, and the second half of rule 5.
    fn vote(&mut self, from: NodeId, to: NodeId, vote: Vote) -> Result<(), Refusal> {
        self.check(from, to, vote.ballot)?;
        let (design, node) = (self.design, self.node(to));
        if design.makes(Mistake::HolderLock) && from != to && node.lock != Some(from) {
            return Err(Refusal::NotHolder);
        }
        let is_final = !design.has(Rule::VoteAgain) || design.makes(Mistake::RefuseIfLearned) && node.learned.is_some();
        if let Some(cast) = node.vote.filter(|_| is_final) {
            return Err(Refusal::Voted(cast.value));
        }
        let is_promise = design.has(Rule::OwnBallot) && !design.makes(Mistake::VoteIsNoPromise);
        self.change(to, |node| {
            (node.vote, node.lock) = (Some(vote), None);
            if is_promise {
                node.promise = Some(vote.ballot);
            }
        });
        Ok(())
    }

    /// Rule 7.
    fn change(&mut self, id: NodeId, change: impl FnOnce(&mut Node)) {
        let design = self.design;
        let node = self.node_mut(id);
        if design.makes(Mistake::WriteAfterSending) {
            node.disk = (node.promise, node.vote); // the disk is one reply behind
        }
        change(node);
        if design.has(Rule::Disk) {
            node.disk = (node.promise, node.vote);
        }
    }

    /// A higher promise ends an attempt. After another refusal, the third node can still vote.
    fn give_up(&mut self, id: NodeId, refusal: Refusal) {
        if let Refusal::Promised(promise) = refusal {
            let node = self.node_mut(id);
            (node.highest, node.proposal) = (node.highest.max(Some(promise)), None);
        }
    }

    /// Rule 1. Without votes, the news stays on the way after the answer.
    fn count(&mut self, id: NodeId, events: &mut Vec<Event>) {
        let Some(Proposal { vote, reached, voters }) = self.node(id).proposal else { return };
        let is_enough = self.design.votes_for_an_answer() <= voters.len();
        if is_enough {
            self.learn(id, vote.value, events);
        }
        if is_enough && self.design.has_votes() || self.peers(id).is_subset(reached) {
            self.node_mut(id).proposal = None;
        }
    }

    fn learn(&mut self, id: NodeId, value: Colour, events: &mut Vec<Event>) {
        if self.node(id).learned.is_none() {
            self.node_mut(id).learned = Some(value);
            events.push(Event::Learned(id, value));
        }
    }

    fn time_out(&mut self, id: NodeId, events: &mut Vec<Event>) {
        events.push(Event::TimedOut(id));
        match self.design.mistake {
            Some(Mistake::SkipSilent) => self.learn(id, Colour::of(id), events),
            Some(Mistake::BlueWinsTies) => self.learn(id, Colour::Blue, events),
            Some(Mistake::Pause) => self.node_mut(id).is_silent = false,
            _ => self.node_mut(id).lock = None,
        }
    }
}
