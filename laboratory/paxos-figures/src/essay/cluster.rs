//! A simplified model of three nodes that choose one value by following the rules of a [`Design`]. The rule numbers in
//! this file refer to [`Rule`].
//!
//! A move is a complete exchange of a message and its reply. A proposer normally casts the first vote for its own
//! proposal. A test checks that, with all seven rules, each move has the same effect as on the replicas of
//! `paxos-basic`.

use std::{cmp::Reverse, collections::BTreeSet};

use paxos_messages::Ballot;
use paxos_process::{NodeId, NodeSet};

use super::{
    NO_OWNER,
    design::{Design, Flaw, Rule},
    strings::{Localise, StringTable, localise},
};

pub(super) const N1: NodeId = NodeId(1);
pub(super) const N2: NodeId = NodeId(2);
pub(super) const N3: NodeId = NodeId(3);
pub(super) const NODES: [NodeId; 3] = [N1, N2, N3];

/// One of the two values that the nodes choose between.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Colour {
    Blue,
    Green,
}

impl Colour {
    /// Returns the value that this node's client requests.
    pub(super) fn requested_by(node: NodeId) -> Self {
        if node == N3 { Self::Green } else { Self::Blue }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Blue => "blue",
            Self::Green => "green",
        }
    }
}

impl Localise for Colour {
    fn localised(&self, strings: &StringTable) -> String {
        localise!(strings, self.name())
    }
}

/// A value in a ballot, either as a node's vote or as the proposal that it votes for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Vote {
    pub(super) ballot: Ballot,
    pub(super) value: Colour,
}

/// One step of a run, which the reader or a script selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Move {
    /// The node proposes a value without a prepare phase.
    Propose(NodeId),
    /// The first node asks the second for its vote (phase 1), and proposes a value unless it is refused.
    Prepare(NodeId, NodeId),
    /// Like `Prepare`, but the proposal is sent only to the third node. The other copies are lost, including the one
    /// for the proposer's own vote.
    PrepareWithoutOwnVote(NodeId, NodeId),
    /// The first node's proposal reaches the second. In a design without votes, it reaches all the other running nodes.
    Deliver(NodeId, NodeId),
    /// Like `Deliver`, but the reply stays in flight.
    DeliverWithoutReply(NodeId, NodeId),
    /// The node crashes for good, and its proposal is lost.
    Crash(NodeId),
    /// The node crashes and restarts with whatever is on its disk.
    Restart(NodeId),
    /// A timer expires at the node. The effect depends on the design's flaw.
    Timeout(NodeId),
}

/// Something that happens during a move. The page describes and draws these events.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Event {
    /// `from` asked `to` for its vote. A successful `reply` contains that vote, if there is one.
    PrepareDelivered {
        from: NodeId,
        to: NodeId,
        ballot: Ballot,
        reply: Result<Option<Vote>, Refusal>,
    },
    /// `node` proposed a value. `reports` holds its own earlier vote, followed by that of the node that it asked.
    Proposed {
        node: NodeId,
        vote: Vote,
        reports: [Option<Vote>; 2],
    },
    /// A proposal reached `to`, which voted for it unless `reply` is a refusal.
    ProposalDelivered {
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

/// The reason why a node doesn't grant a request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Refusal {
    /// The node has promised this higher ballot.
    Promised(Ballot),
    /// The node has voted for this value and may not vote again.
    Voted(Colour),
    /// The node is locked for this other proposer.
    Locked(NodeId),
    /// The proposer doesn't hold the node's lock.
    NotLockHolder,
    /// The node doesn't reply at all.
    Silent,
}

/// What happens to the copy of a proposal that the proposer sends to itself.
#[derive(Clone, Copy, PartialEq)]
enum OwnVote {
    Cast,
    Lost,
}

/// The state of a node, which acts as proposer, acceptor and learner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Node {
    pub(super) is_down: bool,
    /// Whether the node is pausing after a restart ([`Flaw::PauseAfterRestart`]).
    is_silent: bool,
    pub(super) promise: Option<Ballot>,
    pub(super) vote: Option<Vote>,
    pub(super) learned: Option<Colour>,
    pub(super) lock_holder: Option<NodeId>,
    /// The node's own proposal, while it is in flight.
    pub(super) proposal: Option<Proposal>,
    /// The highest ballot that the node has used, or has seen in a refusal of one of its requests.
    pub(super) highest_ballot: Option<Ballot>,
    disk: DurableState,
}

/// The promise and vote that survive a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct DurableState {
    promise: Option<Ballot>,
    vote: Option<Vote>,
}

/// A proposal in flight, and its progress so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Proposal {
    pub(super) vote: Vote,
    /// The nodes that the proposal can no longer be delivered to, because it has reached them or their copy is lost.
    pub(super) reached: NodeSet,
    voters: NodeSet,
}

/// The state of all three nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Cluster {
    pub(super) design: Design,
    nodes: [Node; 3],
    /// The proposals that a majority has voted for, oldest first. The reader can see this, but the nodes can't.
    pub(super) chosen: Vec<Vote>,
    /// The values that nodes have returned to their clients. A client keeps its answer even if the node crashes.
    answers: BTreeSet<Colour>,
}

impl Cluster {
    pub(super) fn new(design: Design) -> Self {
        Self { design, nodes: [Node::default(); 3], chosen: Vec::new(), answers: BTreeSet::new() }
    }

    pub(super) const fn node(&self, id: NodeId) -> &Node {
        &self.nodes[id.0 as usize - 1]
    }

    const fn node_mut(&mut self, id: NodeId) -> &mut Node {
        &mut self.nodes[id.0 as usize - 1]
    }

    /// Returns the running nodes other than `id`.
    pub(super) fn running_peers(&self, id: NodeId) -> NodeSet {
        NODES.into_iter().filter(|other| *other != id && !self.node(*other).is_down).collect()
    }

    /// Whether `value` is chosen, or a node has returned it to its client.
    pub(super) fn has_won(&self, value: Colour) -> bool {
        self.chosen.iter().any(|vote| vote.value == value) || self.answers.contains(&value)
    }

    /// Applies a move, and returns the events that it causes.
    pub(super) fn apply(&mut self, next_move: Move) -> Vec<Event> {
        let mut events = Vec::new();
        match next_move {
            Move::Propose(id) => {
                let ballot = self.open_ballot(id);
                self.propose(id, ballot, None, OwnVote::Cast, &mut events);
            }
            Move::Prepare(from, to) => self.prepare(from, to, OwnVote::Cast, &mut events),
            Move::PrepareWithoutOwnVote(from, to) => {
                self.prepare(from, to, OwnVote::Lost, &mut events);
                if let Some(proposal) = &mut self.node_mut(from).proposal {
                    proposal.reached.insert(to);
                }
            }
            Move::Deliver(from, _) if !self.design.has_votes() => {
                for to in self.running_peers(from).iter() {
                    self.deliver_proposal(from, to, &mut events);
                }
                self.count_votes(from, &mut events);
            }
            Move::Deliver(from, to) => {
                self.deliver_proposal(from, to, &mut events);
                self.count_votes(from, &mut events);
            }
            Move::DeliverWithoutReply(from, to) => {
                self.deliver_proposal(from, to, &mut events);
                self.node_mut(from).proposal = None;
            }
            Move::Crash(id) => {
                *self.node_mut(id) = Node { is_down: true, ..Node::default() };
                events.push(Event::Crashed(id));
            }
            Move::Restart(id) => {
                let disk @ DurableState { promise, vote } = self.node(id).disk;
                let is_silent = self.design.has_flaw(Flaw::PauseAfterRestart);
                *self.node_mut(id) = Node { is_silent, promise, vote, disk, ..Node::default() };
                events.push(Event::Restarted(id));
            }
            Move::Timeout(id) => self.on_timeout(id, &mut events),
        }
        events
    }

    /// Starts a new attempt at node `id`, with a ballot above all those that the node knows of.
    fn open_ballot(&mut self, id: NodeId) -> Ballot {
        // Without rule 5, a ballot doesn't identify its proposer, so two attempts can share it.
        let are_ballots_shared = self.design.has_ballots() && !self.design.has_rule(Rule::OwnBallot);
        let owner = if are_ballots_shared { NO_OWNER } else { id };

        let node = self.node_mut(id);
        let ballot = Ballot::above(node.highest_ballot.max(node.promise), owner).expect("a run has few ballots");

        node.highest_ballot = Some(ballot);
        node.proposal = None;
        ballot
    }

    /// Runs phase 1 between `from` and `to`. If it succeeds, `from` proposes a value.
    fn prepare(&mut self, from: NodeId, to: NodeId, own_vote: OwnVote, events: &mut Vec<Event>) {
        let ballot = self.open_ballot(from);
        self.promise(from, ballot);
        let reply = self.check_request(from, to, ballot).map(|()| self.node(to).vote);
        events.push(Event::PrepareDelivered { from, to, ballot, reply });

        match reply {
            Ok(report) => {
                self.promise(to, ballot);
                self.node_mut(to).lock_holder = self.design.has_locks().then_some(from);
                self.propose(from, ballot, report, own_vote, events);
            }
            Err(refusal) => self.on_refusal(from, refusal),
        }
    }

    /// Proposes a value in `ballot`. `peer_report` is the vote that the other node reported in phase 1.
    fn propose(
        &mut self,
        id: NodeId,
        ballot: Ballot,
        peer_report: Option<Vote>,
        own_vote: OwnVote,
        events: &mut Vec<Event>,
    ) {
        // Without rule 3, a proposer ignores even its own earlier vote. A node that only copies values keeps its first.
        let considers_own_vote = self.design.has_rule(Rule::AskFirst) || !self.design.has_votes();
        let own_report = if considers_own_vote { self.node(id).vote } else { None };
        let reports = [own_report, peer_report];
        let value = self.select_report(reports).map_or(Colour::requested_by(id), |report| report.value);

        let vote = Vote { ballot, value };
        let has_voted = own_vote == OwnVote::Cast && self.cast_vote(id, id, vote).is_ok();
        let voters = if has_voted { NodeSet::only(id) } else { NodeSet::EMPTY };
        self.node_mut(id).proposal = Some(Proposal { vote, reached: NodeSet::only(id), voters });

        events.push(Event::Proposed { node: id, vote, reports });

        // Without rule 5, a proposer can adopt a vote from its own ballot, and so cast the second vote in that ballot.
        if has_voted && peer_report == Some(vote) {
            self.chosen.push(vote);
            events.push(Event::Chosen(value));
        }
        self.count_votes(id, events);
    }

    /// Selects the reported vote whose value the proposer adopts (rules 3 and 6).
    fn select_report(&self, reports: [Option<Vote>; 2]) -> Option<Vote> {
        let mut votes = reports.into_iter().flatten();
        if self.design.has_rule(Rule::HighestBallot) {
            votes.max_by_key(|vote| vote.ballot)
        } else if self.design.has_flaw(Flaw::LowestBallot) {
            votes.min_by_key(|vote| vote.ballot)
        } else if self.design.has_flaw(Flaw::MostFrequent) {
            // Unlike `max_by_key`, `min_by_key` returns the first vote in a tie.
            let frequency = |value| reports.iter().flatten().filter(|vote| vote.value == value).count();
            votes.min_by_key(|vote| Reverse(frequency(vote.value)))
        } else {
            votes.next()
        }
    }

    /// Delivers the proposal of `from` to `to`, and records the reply at the proposer.
    fn deliver_proposal(&mut self, from: NodeId, to: NodeId, events: &mut Vec<Event>) {
        let mut proposal = self.node(from).proposal.expect("a proposal is on the way");
        let vote = proposal.vote;
        let reply = self.cast_vote(from, to, proposal.vote);
        events.push(Event::ProposalDelivered { from, to, vote, reply });

        proposal.reached.insert(to);
        if reply.is_ok() {
            proposal.voters.insert(to);
        }
        self.node_mut(from).proposal = Some(proposal);

        match reply {
            Ok(()) if self.design == Design::COPIES => self.learn(to, vote.value, events),
            // The second of three votes completes a majority.
            Ok(()) if self.design.has_votes() && proposal.voters.len() == 2 => {
                self.chosen.push(vote);
                events.push(Event::Chosen(vote.value));
            }
            Ok(()) => {}
            Err(refusal) => self.on_refusal(from, refusal),
        }
    }

    /// Checks whether `to` may grant a request from `from` in `ballot`. This enforces promises (rule 4), locks and
    /// pauses.
    fn check_request(&self, from: NodeId, to: NodeId, ballot: Ballot) -> Result<(), Refusal> {
        match *self.node(to) {
            Node { is_silent: true, .. } => Err(Refusal::Silent),
            Node { promise: Some(promise), .. } if ballot < promise => Err(Refusal::Promised(promise)),
            Node { lock_holder: Some(holder), .. } if holder != from => Err(Refusal::Locked(holder)),
            _ => Ok(()),
        }
    }

    /// Makes node `id` promise `ballot`, if the design has promises.
    fn promise(&mut self, id: NodeId, ballot: Ballot) {
        if self.design.has_rule(Rule::Promise) {
            self.update_node(id, |node| node.promise = Some(ballot));
        }
    }

    /// Makes `to` vote for a proposal unless it has to refuse. This implements rule 2 and the second half of rule 5.
    fn cast_vote(&mut self, from: NodeId, to: NodeId, vote: Vote) -> Result<(), Refusal> {
        self.check_request(from, to, vote.ballot)?;

        let design = self.design;
        let node = self.node(to);
        if design.has_flaw(Flaw::HolderLock) && from != to && node.lock_holder != Some(from) {
            return Err(Refusal::NotLockHolder);
        }

        let is_vote_final =
            !design.has_rule(Rule::VoteAgain) || (design.has_flaw(Flaw::RefuseIfLearned) && node.learned.is_some());
        if is_vote_final && let Some(earlier_vote) = node.vote {
            return Err(Refusal::Voted(earlier_vote.value));
        }

        let is_vote_a_promise = design.has_rule(Rule::OwnBallot) && !design.has_flaw(Flaw::VoteIsNoPromise);
        self.update_node(to, |node| {
            node.vote = Some(vote);
            node.lock_holder = None;
            if is_vote_a_promise {
                node.promise = Some(vote.ballot);
            }
        });
        Ok(())
    }

    /// Changes a node's promise or vote, and writes the result to disk if the design requires it (rule 7).
    fn update_node(&mut self, id: NodeId, update: impl FnOnce(&mut Node)) {
        let design = self.design;
        let node = self.node_mut(id);

        if design.has_flaw(Flaw::WriteAfterSending) {
            node.disk = DurableState { promise: node.promise, vote: node.vote }; // the disk lags one reply behind
        }
        update(node);
        if design.has_rule(Rule::Disk) {
            node.disk = DurableState { promise: node.promise, vote: node.vote };
        }
    }

    /// Abandons the attempt of node `id` if it was refused because of a higher promise. After any other refusal, the
    /// attempt continues, because the third node may still vote.
    fn on_refusal(&mut self, id: NodeId, refusal: Refusal) {
        if let Refusal::Promised(promise) = refusal {
            let node = self.node_mut(id);
            node.highest_ballot = node.highest_ballot.max(Some(promise));
            node.proposal = None;
        }
    }

    /// Lets a proposer learn its value once it has enough votes (rule 1), and discards the proposal when it is
    /// finished. In a design without votes, the proposal stays in flight even after the client has its response.
    fn count_votes(&mut self, id: NodeId, events: &mut Vec<Event>) {
        let Some(Proposal { vote, reached, voters }) = self.node(id).proposal else { return };
        let has_enough_votes = voters.len() >= self.design.required_votes();
        if has_enough_votes {
            self.learn(id, vote.value, events);
        }

        let has_reached_all_peers = self.running_peers(id).is_subset(reached);
        if (has_enough_votes && self.design.has_votes()) || has_reached_all_peers {
            self.node_mut(id).proposal = None;
        }
    }

    fn learn(&mut self, id: NodeId, value: Colour, events: &mut Vec<Event>) {
        if self.node(id).learned.is_none() {
            self.node_mut(id).learned = Some(value);
            self.answers.insert(value);
            events.push(Event::Learned(id, value));
        }
    }

    fn on_timeout(&mut self, id: NodeId, events: &mut Vec<Event>) {
        events.push(Event::TimedOut(id));
        match self.design.flaw {
            Some(Flaw::SkipSilent) => self.learn(id, Colour::requested_by(id), events),
            Some(Flaw::BlueWinsTies) => self.learn(id, Colour::Blue, events),
            Some(Flaw::PauseAfterRestart) => self.node_mut(id).is_silent = false,
            _ => self.node_mut(id).lock_holder = None,
        }
    }
}
