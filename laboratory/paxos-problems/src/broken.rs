//! "Which step of this run breaks a rule?"
//!
//! Three ballots overlap. Each step is what the real role does after the steps before it, except for one step. So the
//! later steps are right, even if they build on the mistake.

use paxos_messages::{Ballot, Vote};
use paxos_process::{NodeId, NodeSet};

use crate::{
    Problem,
    draw::Draw,
    roles::{Cast, Cluster, NOOP, Promise, Protocol, Report, Value, ballot},
    run::cause,
    text::{self, in_slot, list, table},
};

pub(crate) fn problem(draw: &mut Draw, protocol: Protocol) -> Problem {
    let mistake = draw.one_of(&[Mistake::HiddenVote, Mistake::WrongValue, Mistake::LateVote, Mistake::EarlyLearning]);
    draw.until(|draw| {
        let (cluster, earliest) = (Cluster::new(protocol, 3), 5 + draw.below(10));
        let mut story = Story { cluster, steps: Vec::new(), mistake, earliest, answer: None };
        let wanted = draw.values(if protocol == Protocol::Log { 2 } else { 1 });
        let mut ballots = [(); 3].map(|()| (Vec::new(), Vec::new()));
        for (number, action) in schedule(draw, wanted[0].len()) {
            let index = usize::from(number - 1);
            let (ballot, (promises, values)) = (ballot(number), &mut ballots[index]);
            match action {
                Action::Prepare(node) => promises.extend(story.prepare(node, ballot)),
                Action::Propose => *values = story.propose(ballot, promises, &wanted[index]),
                _ if values.is_empty() => {} // the ballot has no majority
                Action::Accept(node, slots) => story.accept(node, ballot, &slots, values),
                Action::Learn(slot) => story.learn(slot, values[slot]),
            }
        }
        let answer = story.answer.filter(|_| ballots.iter().all(|(_, values)| !values.is_empty()))?;
        let rows = story.steps.into_iter().zip(1..).map(|(step, number)| vec![format!("{number}"), step]);
        let question = format!(
            "The table shows every step of a run with three acceptors. Exactly one step breaks a rule. The others are \
             correct, given what each node has received.\nWhich step is it, and what should have happened?\n\n{}",
            table(["step", "what happens"], rows)
        );
        Some(Problem { question, answer, runs: Vec::new() })
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mistake {
    HiddenVote,
    WrongValue,
    LateVote,
    EarlyLearning,
}

enum Action {
    Prepare(NodeId),
    Propose,
    Accept(NodeId, Vec<usize>),
    Learn(usize),
}

/// The actions of the three ballots, in the order in which they happen.
fn schedule(draw: &mut Draw, slots: usize) -> Vec<(u8, Action)> {
    let (mut all, nodes) = (Vec::new(), NodeSet::first(3));
    for number in 1..=3 {
        let mut actions: Vec<_> = draw.shuffled(nodes).into_iter().take(2).map(Action::Prepare).collect();
        actions.push(Action::Propose);
        for node in draw.shuffled(nodes).into_iter().take(draw.one_of(&[1, 2, 2])) {
            let lost = draw.below(2 * slots);
            actions.push(Action::Accept(node, (0..slots).filter(|slot| slots == 1 || *slot != lost).collect()));
        }
        actions.push(Action::Learn(draw.below(slots)));
        let mut time = 7 * usize::from(number);
        for action in actions {
            time += draw.one_of(&[1, 1, 1, 2, 2, 5]);
            all.push((time, number, action));
        }
    }
    all.sort_by_key(|(time, ..)| *time);
    all.into_iter().map(|(_, number, action)| (number, action)).collect()
}

/// A run while it is written.
struct Story {
    cluster: Cluster,
    steps: Vec<String>,
    /// The mistake happens at its first opportunity after `earliest` steps.
    mistake: Mistake,
    earliest: usize,
    answer: Option<String>,
}

impl Story {
    fn prepare(&mut self, node: NodeId, ballot: Ballot) -> Option<Promise> {
        let mut report = self.cluster.report(node, ballot)?; // a refusal is not shown: it is like a lost `Prepare`
        if self.is_due(Mistake::HiddenVote)
            && let Some((slot, hidden)) = report.pop_last()
        {
            let own = self.cluster.votes.iter().filter(|cast| (cast.node, cast.slot) == (node, slot));
            report
                .extend(own.map(|cast| cast.vote.clone()).filter(|vote| *vote < hidden).max().map(|vote| (slot, vote)));
            let (place, hidden) = (self.in_slot(slot), text::vote(&hidden));
            self.blame(&format!(
                "A promise must report the acceptor's highest vote{place}. For {node}, that is {hidden}."
            ));
        }
        self.cluster.promised.push((node, ballot));
        self.steps.push(format!("{node} promises {ballot} and reports {}", self.reported(&report)));
        Some((node, report))
    }

    fn propose(&mut self, ballot: Ballot, promises: &[Promise], wanted: &[Value]) -> Vec<Value> {
        let (mut values, _) = self.cluster.proposals(ballot, promises, wanted);
        let bound = (0..values.len()).rev().find_map(|slot| Some((slot, cause(promises, slot, values[slot])?)));
        if let Some((slot, highest)) = bound.filter(|_| self.is_due(Mistake::WrongValue)) {
            let reported = promises.iter().filter_map(|(_, report)| Some(report.get(&slot)?.value));
            let unreported = if slot + 1 < values.len() { NOOP } else { wanted[slot] };
            values[slot] = reported.chain([unreported]).find(|value| *value != highest.value).unwrap_or(wanted[slot]);
            let (place, vote, value) = (self.in_slot(slot), text::vote(highest), highest.value);
            self.blame(&format!(
                "The highest vote that the promises report{place} is {vote}, so the proposer must propose {value}."
            ));
        }
        let proposals = self.placed(values.iter().copied().enumerate());
        self.steps.push(format!("the proposer of {ballot} proposes {proposals}"));
        values
    }

    fn accept(&mut self, node: NodeId, ballot: Ballot, slots: &[usize], values: &[Value]) {
        let cast = |slot: &usize| Cast { slot: *slot, vote: Vote { ballot, value: values[*slot] }, node };
        let votes: Vec<Cast> = slots.iter().map(cast).collect();
        let what = self.placed(slots.iter().map(|slot| (*slot, values[*slot])));
        if !votes.iter().all(|cast| self.cluster.accepts(cast)) {
            let higher = self.cluster.promised.iter().rfind(|(by, promised)| *by == node && ballot < *promised);
            // After a vote in a higher ballot, it would not be clear which vote the acceptor keeps.
            let has_higher_vote = self.cluster.votes.iter().any(|cast| cast.node == node && ballot < cast.vote.ballot);
            let Some((_, promised)) = higher.filter(|_| !has_higher_vote && self.is_due(Mistake::LateVote)) else {
                return self.steps.push(format!("{node} refuses to vote in {ballot}"));
            };
            self.blame(&format!(
                "{node} has promised {promised}, so it must refuse to vote in the lower ballot {ballot}."
            ));
        }
        self.cluster.votes.extend(votes);
        self.steps.push(format!("{node} votes in {ballot} for {what}"));
    }

    fn learn(&mut self, slot: usize, value: Value) {
        let what = self.placed([(slot, value)]);
        let step = format!("a learner learns {what}");
        if self.steps.contains(&step) {
            return;
        }
        if !self.cluster.is_chosen(slot, value) {
            let votes: Vec<_> = self.cluster.votes_for(slot, value).collect();
            if !self.is_due(Mistake::EarlyLearning) || votes.iter().map(|cast| cast.node).collect::<NodeSet>().len() < 2
            {
                return;
            }
            let votes = list(votes.iter().map(|cast| format!("{} in {}", cast.node, cast.vote.ballot)));
            self.blame(&format!(
                "A value is chosen only when a majority has voted for it in the same ballot. So far, {what} has \
                 votes only from {votes}. The learner must wait."
            ));
        }
        self.steps.push(step);
    }

    fn is_due(&self, mistake: Mistake) -> bool {
        self.mistake == mistake && self.answer.is_none() && self.earliest <= self.steps.len()
    }

    /// The next step is the wrong one.
    fn blame(&mut self, reason: &str) {
        self.answer = Some(format!("**Step {}.** {reason}", self.steps.len() + 1));
    }

    fn reported(&self, report: &Report) -> String {
        let one = |(slot, vote): (&usize, &Vote<Value>)| {
            format!("{}{} from {}", vote.value, self.in_slot(*slot), vote.ballot)
        };
        if report.is_empty() { "no vote".to_owned() } else { list(report.iter().map(one)) }
    }

    /// `red in s0 and blue in s1`.
    fn placed(&self, values: impl IntoIterator<Item = (usize, Value)>) -> String {
        list(values.into_iter().map(|(slot, value)| format!("{value}{}", self.in_slot(slot))))
    }

    fn in_slot(&self, slot: usize) -> String {
        in_slot(self.cluster.protocol, slot)
    }
}
