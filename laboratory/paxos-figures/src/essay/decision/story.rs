//! Chooses the sentences for a move and for its events.

use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::Turn;
use crate::essay::{
    cluster::{Cluster, Colour, Event, Move, Refusal, Vote},
    design::{Design, Mistake, Rule},
    words::{Words, say},
};

impl Turn<'_> {
    pub(super) fn button(&self) -> String {
        let (words, has_votes) = (self.words, self.before.design.has_votes());
        match self.chosen {
            Move::Propose(node) => {
                let value = Colour::of(node);
                say!(words, if has_votes { "move-propose" } else { "move-suggest-to" }, node, value)
            }
            Move::Ask(from, to) if self.before.node(from).highest.is_some() => say!(words, "move-ask-again", from, to),
            Move::Ask(from, to) | Move::AskWithoutVote(from, to) => say!(words, "move-ask", from, to),
            Move::Arrive(from, to) | Move::ArriveUnanswered(from, to) => {
                say!(words, if has_votes { "move-proposal" } else { "move-news" }, from, to)
            }
            Move::Crash(node) => say!(words, "move-crash", node),
            Move::Restart(node) => say!(words, "move-restart", node),
            Move::Timeout(_) => say!(words, "move-timeout"),
        }
    }

    pub(super) fn story(&self) -> String {
        let words = self.words;
        let mut sentences: Vec<_> = self.events.iter().flat_map(|event| self.sentences(*event)).collect();
        match self.chosen {
            Move::ArriveUnanswered(node, _) => sentences.push(say!(words, "reply-is-late", node)),
            Move::Arrive(..) if self.before.design == Design::COPIES => sentences = vec![say!(words, "news-arrives")],
            Move::Arrive(node, _) if !self.before.design.has_votes() => {
                sentences.push(say!(words, "waits-for-all", node));
            }
            _ => {}
        }
        words.paragraph(sentences)
    }

    fn sentences(&self, event: Event) -> Vec<String> {
        let (words, design) = (self.words, self.before.design);
        let sentence = match event {
            Event::Asked { from, to, reply: Err(refusal), .. }
            | Event::Arrived { from, to, reply: Err(refusal), .. } => match refusal {
                Refusal::Promised(ballot) => say!(words, "refuses-promised", from, to, ballot),
                Refusal::Voted(value) => say!(words, "refuses-voted", to, value),
                Refusal::Locked(node) => say!(words, "refuses-locked", to, node),
                Refusal::NotHolder => say!(words, "refuses-not-holder", from, to),
                Refusal::Silent => say!(words, "stays-silent", from, to),
            },
            Event::Asked { from, to, ballot, reply: Ok(report) } => return self.reply(from, to, ballot, report),
            Event::Proposed { node, vote, reports } => return self.proposal(node, vote.value, reports),
            Event::Arrived { to, vote: Vote { value, .. }, .. } => match self.before.node(to).vote {
                _ if !design.has_votes() => say!(words, "confirms", to, value),
                Some(Vote { value: old, .. }) if old != value => say!(words, "votes-again", to, value, old),
                Some(_) | None => say!(words, "votes", to, value),
            },
            Event::Chosen(value) if self.before.chosen.is_empty() => say!(words, "is-chosen", value),
            Event::Chosen(value) if self.before.has_won(value) => say!(words, "stays-chosen", value),
            Event::Chosen(value) => say!(words, "is-chosen-too", value),
            Event::Learned(node, value) if matches!(self.chosen, Move::Arrive(..)) => {
                say!(words, "learns", node, value)
            }
            Event::Learned(node, value) => say!(words, "answers", node, value),
            Event::Crashed(node) if self.before.node(node).proposal.is_some() => {
                say!(words, "is-down-with-proposal", node)
            }
            Event::Crashed(node) => say!(words, "is-down", node),
            Event::Restarted(node) => {
                let key = match design.mistake {
                    _ if design.has(Rule::Disk) => "is-back",
                    Some(Mistake::WriteAfterSending) => "is-back-without-vote",
                    Some(Mistake::Pause) => "is-back-and-silent",
                    _ => "is-back-empty",
                };
                say!(words, key, node)
            }
            Event::TimedOut(node) => {
                let key = match design.mistake {
                    Some(Mistake::SkipSilent) => "skips-silent",
                    Some(Mistake::BlueWinsTies) => "sees-tie",
                    Some(Mistake::OneProposer) => "may-not-propose",
                    Some(Mistake::Lock | Mistake::HolderLock) => "lock-ends",
                    Some(Mistake::Pause) => "pause-ends",
                    _ => "still-waits",
                };
                say!(words, key, node)
            }
        };
        vec![sentence]
    }

    fn reply(&self, from: NodeId, to: NodeId, ballot: Ballot, report: Option<Vote>) -> Vec<String> {
        let (words, design) = (self.words, self.before.design);
        let promise = design.has(Rule::Promise).then(|| say!(words, "promises", to, ballot));
        let lock = design.has_locks().then(|| say!(words, "locks", from, to));
        let report = match report {
            Some(Vote { ballot, value }) if design.has_ballots() => say!(words, "reports-in", to, value, ballot),
            Some(Vote { value, .. }) => say!(words, "reports", to, value),
            None => say!(words, "reports-nothing", to),
        };
        promise.into_iter().chain(lock).chain([report]).collect()
    }

    fn proposal(&self, node: NodeId, value: Colour, reports: [Option<Vote>; 2]) -> Vec<String> {
        let (words, design, now) = (self.words, self.before.design, self.after.cluster.node(node));
        let mut sentences = Vec::new();
        match reports {
            _ if !design.has_votes() => return vec![say!(words, "sends-news", node, value)],
            [Some(Vote { ballot, value: own }), Some(other)] if own != other.value => {
                sentences.push(say!(words, "has-own-vote", node, own, ballot));
                let key = match design.mistake {
                    _ if design.has(Rule::Highest) => "takes-highest",
                    Some(Mistake::MostFrequent) => "takes-either",
                    Some(Mistake::Lowest) => "takes-lowest",
                    _ => "takes-first",
                };
                sentences.push(say!(words, key, node, value));
            }
            [Some(_), None] if value != Colour::of(node) => sentences.push(say!(words, "keeps-own-vote", node, value)),
            _ if value != Colour::of(node) => {
                let own = Colour::of(node);
                sentences.push(say!(words, "gives-up", node, own));
            }
            _ => {}
        }
        let key = match now.proposal {
            None => "votes-alone",
            Some(proposal) if now.vote == Some(proposal.vote) => "proposes",
            Some(_) if now.vote.is_some() => "proposes-without-second-vote",
            Some(_) => "proposes-before-vote",
        };
        sentences.push(say!(words, key, node, value));
        sentences
    }
}

/// The state of a node, for readers who cannot see the picture.
pub(super) fn about(cluster: &Cluster, node: NodeId, words: &Words) -> Vec<String> {
    let (design, state) = (cluster.design, cluster.node(node));
    if state.is_down {
        return vec![say!(words, "about-down", node)];
    }
    let promise = state.promise.map(|ballot| say!(words, "about-promise", node, ballot));
    let vote = match state.vote {
        Some(Vote { ballot, value }) if design.has_ballots() => say!(words, "about-vote-in", node, value, ballot),
        Some(Vote { value, .. }) => say!(words, "about-vote", node, value),
        None => say!(words, "about-no-vote", node),
    };
    match state.learned {
        Some(value) => vec![say!(words, if design.has_votes() { "about-learned" } else { "answers" }, node, value)],
        None if design.has_votes() => promise.into_iter().chain([vote]).collect(),
        None => vec![say!(words, "about-no-answer", node)],
    }
}
