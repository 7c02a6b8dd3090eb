//! A task with one decision: which moves the reader has, and when the task ends.
//!
//! n1 and n3 have clients, and stand at the sides of the picture.

mod cards;
mod drawing;
mod story;

use paxos_process::NodeId;

use super::{
    cluster::{Cluster, Colour, Event, Move, N1, N2, N3, NODES, Refusal},
    design::{Design, Mistake, RULES, Rule},
    picture::Shapes,
    tree::{Play, Step, Verdict},
    words::{Words, say},
};

pub(super) use self::cards::servers;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Decision {
    pub(super) cluster: Cluster,
    pub(super) links: Links,
    goal: Goal,
    /// How many more attempts the proposers have.
    attempts: u8,
    /// The faults of which the reader can still cause one.
    faults: &'static [Move],
    refused_proposals: u8,
    /// The last rule that has stopped an attack.
    pub(super) defender: Option<Rule>,
    has_restarted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Links {
    /// All links work, but a proposer turns to n2 as long as this runs.
    Working,
    /// Nothing passes between n1 and n3.
    Broken,
    /// The reader picks the receiver of each message.
    Open,
    /// The same, and the messages have the names of Paxos.
    Named,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Goal {
    Harm,
    /// The reader tries to do harm, and succeeds when the design has held.
    Hold,
    Decide,
    Duel,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Harm {
    TwoValues,
    Stuck,
}

impl Decision {
    pub(super) fn new(design: Design, links: Links, goal: Goal, attempts: u8, faults: &'static [Move]) -> Self {
        let cluster = Cluster::new(design);
        Self { cluster, links, goal, attempts, faults, refused_proposals: 0, defender: None, has_restarted: false }
    }

    pub(super) fn harm(&self) -> Option<Harm> {
        if self.cluster.has_won(Colour::Blue) && self.cluster.has_won(Colour::Green) {
            Some(Harm::TwoValues)
        } else if self.has_begun() && !self.can_decide(&self.cluster, 4) {
            Some(Harm::Stuck)
        } else {
            None
        }
    }

    /// A deadlock shows only when a proposer has run into it.
    fn has_begun(&self) -> bool {
        let waits = |id| self.cluster.node(id).highest.is_some() && self.cluster.node(id).proposal.is_none();
        let has_voted = |id| self.cluster.node(id).vote.is_some();
        self.cluster.design.makes(Mistake::OneProposer)
            || SIDES.into_iter().any(waits)
            || SIDES.into_iter().all(has_voted)
    }

    /// Whether a value can win within `depth` moves, without faults and with any number of attempts.
    fn can_decide(&self, cluster: &Cluster, depth: u8) -> bool {
        let has_way = |chosen: &Move| {
            let mut cluster = cluster.clone();
            cluster.make(*chosen);
            self.can_decide(&cluster, depth - 1)
        };
        let mut moves = SIDES
            .into_iter()
            .flat_map(|id| [self.arrivals(cluster, id), self.attempts(cluster, id), vec![Move::Timeout(id)]])
            .flatten();
        is_decided(cluster) || 0 < depth && moves.any(|chosen| has_way(&chosen))
    }

    pub(super) fn is_duel(&self) -> bool {
        self.refused_proposals == 3 && !is_decided(&self.cluster)
    }

    /// The nodes to which the reader can let `id` talk.
    fn receivers(&self, cluster: &Cluster, id: NodeId) -> Vec<NodeId> {
        let mut peers: Vec<_> = cluster.peers(id).iter().collect();
        match self.links {
            _ if cluster.node(id).is_down => peers.clear(),
            Links::Working if !peers.contains(&N2) => {}
            Links::Working | Links::Broken => peers.retain(|peer| *peer == N2),
            Links::Open | Links::Named => {}
        }
        peers
    }

    fn attempts(&self, cluster: &Cluster, id: NodeId) -> Vec<Move> {
        if cluster.design.makes(Mistake::OneProposer) && id != N1 {
            Vec::new()
        } else if cluster.design.asks() {
            self.receivers(cluster, id).into_iter().map(|to| Move::Ask(id, to)).collect()
        } else {
            Vec::from_iter((!cluster.node(id).is_down).then_some(Move::Propose(id)))
        }
    }

    fn arrivals(&self, cluster: &Cluster, id: NodeId) -> Vec<Move> {
        let Some(proposal) = cluster.node(id).proposal else { return Vec::new() };
        let receivers = self.receivers(cluster, id).into_iter().filter(|to| !proposal.reached.contains(*to));
        receivers.map(|to| Move::Arrive(id, to)).collect()
    }

    fn may_begin(&self, id: NodeId) -> bool {
        let (design, node) = (self.cluster.design, self.cluster.node(id));
        let is_new = node.highest.is_none() || design.has_ballots() && node.learned.is_none();
        // Two attempts at once are the failure of scene 5, which rule 3 does not mend.
        let one_at_a_time = design == Design::up_to(Rule::VoteAgain)
            || design == Design::up_to(Rule::AskFirst) && self.goal == Goal::Hold;
        let is_busy = |id| self.cluster.node(id).proposal.is_some();
        0 < self.attempts && is_new && !is_busy(id) && !(one_at_a_time && SIDES.into_iter().any(is_busy))
    }

    /// The rule that this event shows at work.
    fn rule_behind(&self, event: Event) -> Option<Rule> {
        let rule = match event {
            Event::Arrived { reply: Err(Refusal::Voted(_)), .. } => Rule::Majority,
            Event::Arrived { reply: Err(_), .. } | Event::Asked { reply: Err(_), .. } => Rule::Promise,
            Event::Proposed { vote, reports: [Some(own), _], .. } if own.value != vote.value => Rule::Highest,
            Event::Proposed { node, vote, .. } if vote.value != Colour::of(node) => Rule::AskFirst,
            _ => return None,
        };
        Some(rule)
    }

    pub(super) fn apply(&mut self, chosen: Move) -> Vec<Event> {
        let remembered = *self.cluster.node(N2);
        let events = self.cluster.make(chosen);
        match chosen {
            Move::Propose(_) | Move::Ask(..) | Move::AskWithoutVote(..) => {
                self.attempts = self.attempts.saturating_sub(1);
            }
            Move::Crash(_) | Move::Restart(_) => self.faults = &[],
            Move::Arrive(..) | Move::ArriveUnanswered(..) | Move::Timeout(_) => {}
        }
        if self.goal == Goal::Duel && matches!(events[0], Event::Arrived { reply: Err(_), .. }) {
            self.refused_proposals += 1;
        }
        if self.goal == Goal::Hold {
            let rule = events.iter().find_map(|event| self.rule_behind(*event));
            let is_with_n2 = matches!(chosen, Move::Ask(_, N2) | Move::Arrive(_, N2));
            let is_from_disk = self.has_restarted && is_with_n2 && events.iter().any(depends_on_reply);
            self.defender = self.defender.max(rule.map(|rule| if is_from_disk { Rule::Disk } else { rule }));
            // n2 relies on its disk until it promises or votes again.
            self.has_restarted =
                chosen == Move::Restart(N2) || self.has_restarted && remembered == *self.cluster.node(N2);
        }
        events
    }
}

/// Whether a node without a promise and a vote would have caused another event.
fn depends_on_reply(event: &Event) -> bool {
    match *event {
        Event::Arrived { reply: Err(_), .. } | Event::Asked { reply: Err(_), .. } => true,
        Event::Proposed { node, vote, reports: [own, _] } => {
            vote.value != own.map_or(Colour::of(node), |own| own.value)
        }
        _ => false,
    }
}

fn is_decided(cluster: &Cluster) -> bool {
    cluster.has_won(Colour::Blue) || cluster.has_won(Colour::Green)
}

impl Play for Decision {
    type Move = Move;
    type Key = Self;

    fn key(&self) -> Self {
        self.clone()
    }

    fn moves(&self) -> Vec<Move> {
        let is_over = match self.goal {
            Goal::Decide | Goal::Duel => is_decided(&self.cluster) || self.is_duel(),
            Goal::Harm | Goal::Hold => self.harm().is_some(),
        };
        let of_side =
            |id| if self.may_begin(id) { self.attempts(&self.cluster, id) } else { self.arrivals(&self.cluster, id) };
        let mut moves: Vec<_> = SIDES.into_iter().flat_map(of_side).collect();
        if is_over || moves.is_empty() {
            return Vec::new();
        }
        let could_forget = self.cluster.node(N2).promise.is_some() || self.cluster.node(N2).vote.is_some();
        moves.extend(self.faults.iter().filter(|fault| could_forget || **fault != Move::Restart(N2)));
        moves
    }

    fn make(&mut self, chosen: Move, words: &Words) -> Step {
        let before = self.clone();
        let events = self.apply(chosen);
        let target = match chosen {
            Move::Arrive(id, _) | Move::ArriveUnanswered(id, _) => format!("from {id}"),
            Move::Propose(id) | Move::Ask(id, _) | Move::AskWithoutVote(id, _) => id.to_string(),
            Move::Crash(id) | Move::Restart(id) | Move::Timeout(id) => id.to_string(),
        };
        let turn = Turn { before: &before.cluster, after: self, chosen, events: &events, words };
        Step { button: turn.button(), story: turn.story(), band: turn.band(), target }
    }

    fn verdict(&self, words: &Words) -> Verdict {
        if !self.moves().is_empty() {
            return Verdict::Open;
        }
        match (self.goal, self.harm()) {
            (Goal::Harm, Some(_)) => Verdict::Won(say!(words, "broken")),
            (Goal::Hold, None) => Verdict::Won(self.why_it_held(words)),
            (Goal::Decide, None) if is_decided(&self.cluster) => Verdict::Won(say!(words, "decided")),
            (Goal::Duel, None) if self.is_duel() => Verdict::Won(say!(words, "duel")),
            _ => Verdict::Lost,
        }
    }

    fn present(&self, words: &Words) -> Shapes {
        cards::present(self, words)
    }

    fn about(&self, words: &Words) -> String {
        let nodes = NODES.into_iter().flat_map(|id| story::about(&self.cluster, id, words));
        let values = [Colour::Blue, Colour::Green].into_iter();
        let chosen = values.filter(|value| self.cluster.chosen.iter().any(|vote| vote.value == *value));
        let link = (self.links == Links::Broken).then(|| say!(words, "about-broken-link"));
        words.paragraph(nodes.chain(chosen.map(|value| say!(words, "about-chosen", value))).chain(link))
    }
}

impl Decision {
    fn why_it_held(&self, words: &Words) -> String {
        let is_paxos = matches!(self.links, Links::Open | Links::Named);
        let newest = RULES.into_iter().rfind(|rule| *rule != Rule::OwnBallot && self.cluster.design.has(*rule));
        if !is_paxos && self.defender != newest {
            return say!(words, "held-without-repair");
        }
        let holds = say!(words, if is_paxos { "paxos-holds" } else { "repair-holds" });
        let rule = self.defender.map(|rule| say!(words, &format!("held-by-{}", rule as u8)));
        let result = match NODES.into_iter().find(|id| self.cluster.node(*id).is_down) {
            _ if !is_decided(&self.cluster) => Some(say!(words, "held-undecided")),
            Some(node) => Some(say!(words, "held-with-crash", node)),
            None => None,
        };
        words.paragraph([holds].into_iter().chain(rule).chain(result))
    }
}

/// A move, as `story.rs` tells it and `drawing.rs` draws it.
struct Turn<'a> {
    before: &'a Cluster,
    after: &'a Decision,
    chosen: Move,
    events: &'a [Event],
    words: &'a Words,
}

const SIDES: [NodeId; 2] = [N1, N3];
