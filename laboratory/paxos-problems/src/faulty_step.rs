//! Generates the problem "Which step of this run breaks a rule?"
//!
//! The run has three overlapping ballots and exactly one faulty step. All the others show what the real role does given
//! the earlier steps, so they are correct even if they build on the faulty one.

use paxos_messages::{Ballot, Vote};
use paxos_process::{NodeId, NodeSet};

use crate::{
    Problem,
    random::ProblemRng,
    roles::{CastVote, Cluster, NOOP, Promise, Protocol, Report, Value, nth_ballot},
    run::highest_reported_vote,
    text::{self, in_slot, join_with_and, markdown_table},
};

const ACCEPTOR_COUNT: u8 = 3;
const MAJORITY: usize = 2;

/// Generates the problem, sampling runs until one offers an opportunity for a randomly chosen violation.
pub(crate) fn generate(rng: &mut ProblemRng, protocol: Protocol) -> Problem {
    let violation =
        rng.pick(&[Violation::HiddenVote, Violation::WrongValue, Violation::LateVote, Violation::EarlyLearning]);

    rng.sample_until(|rng| {
        let cluster = Cluster::new(protocol, ACCEPTOR_COUNT);
        let min_correct_steps = 5 + rng.below(10);
        let mut builder = RunBuilder { cluster, steps: Vec::new(), violation, min_correct_steps, answer: None };
        let client_values = rng.client_values(if protocol == Protocol::Log { 2 } else { 1 });

        // For each ballot, the promises that its proposer has received and the values that it has proposed.
        let mut proposers = [(); 3].map(|()| (Vec::new(), Vec::new()));
        for (ballot_number, action) in random_schedule(rng, client_values[0].len()) {
            let index = usize::from(ballot_number - 1);
            let ballot = nth_ballot(ballot_number);
            let (promises, values) = &mut proposers[index];
            match action {
                Action::Prepare(node) => promises.extend(builder.prepare(node, ballot)),
                Action::Propose => *values = builder.propose(ballot, promises, &client_values[index]),
                _ if values.is_empty() => {} // the proposer didn't get a majority of promises
                Action::Accept(node, slots) => builder.accept(node, ballot, &slots, values),
                Action::Learn(slot) => builder.learn(slot, values[slot]),
            }
        }

        // Discard the run unless the violation happened and every ballot made a proposal.
        let answer = builder.answer.filter(|_| proposers.iter().all(|(_, values)| !values.is_empty()))?;
        let rows = builder.steps.into_iter().zip(1..).map(|(step, number)| vec![format!("{number}"), step]);
        let question = format!(
            "The table shows every step of a run with three acceptors. Exactly one step breaks a rule. The others are \
             correct, given what each node has received.\nWhich step is it, and what should have happened?\n\n{}",
            markdown_table(["step", "what happens"], rows)
        );
        Some(Problem { question, answer, runs: Vec::new() })
    })
}

/// The ways in which the faulty step can break a rule.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Violation {
    /// A promise doesn't report the acceptor's highest vote.
    HiddenVote,
    /// A proposer doesn't propose the value of the highest reported vote.
    WrongValue,
    /// An acceptor votes after promising a higher ballot.
    LateVote,
    /// A learner learns a value that a majority has voted for, but not in the same ballot.
    EarlyLearning,
}

/// One step of a ballot.
enum Action {
    /// This acceptor receives the `Prepare`.
    Prepare(NodeId),
    /// The proposer picks its values.
    Propose,
    /// This acceptor receives the `Accept` messages for these slots.
    Accept(NodeId, Vec<usize>),
    /// A learner tries to learn this slot.
    Learn(usize),
}

/// Returns a random interleaving of the actions of three ballots, each paired with its ballot's number.
fn random_schedule(rng: &mut ProblemRng, slot_count: usize) -> Vec<(u8, Action)> {
    let mut timeline = Vec::new();
    let nodes = NodeSet::first(ACCEPTOR_COUNT);

    for ballot_number in 1..=3 {
        let mut actions: Vec<_> = rng.shuffled(nodes).into_iter().take(MAJORITY).map(Action::Prepare).collect();
        actions.push(Action::Propose);

        let acceptors = rng.shuffled(nodes);
        let voter_count = rng.pick(&[1, 2, 2]);
        for node in acceptors.into_iter().take(voter_count) {
            // In a log, half of the time the `Accept` for one of the slots is lost.
            let lost_slot = rng.below(2 * slot_count);
            let delivered_slots = (0..slot_count).filter(|slot| slot_count == 1 || *slot != lost_slot).collect();
            actions.push(Action::Accept(node, delivered_slots));
        }
        actions.push(Action::Learn(rng.below(slot_count)));

        // Stagger the ballots' start times so that they partly overlap.
        let mut time = 7 * usize::from(ballot_number);
        for action in actions {
            time += rng.pick(&[1, 1, 1, 2, 2, 5]);
            timeline.push((time, ballot_number, action));
        }
    }

    timeline.sort_by_key(|(time, ..)| *time);
    timeline.into_iter().map(|(_, ballot_number, action)| (ballot_number, action)).collect()
}

/// Executes a run step by step, describing each step and injecting one violation.
struct RunBuilder {
    cluster: Cluster,
    steps: Vec<String>,
    /// The violation happens at the first opportunity after `min_correct_steps` steps.
    violation: Violation,
    min_correct_steps: usize,
    /// The explanation of the faulty step, once it has happened.
    answer: Option<String>,
}

impl RunBuilder {
    /// Delivers a `Prepare` to `node` and returns its promise, or `None` if it refuses.
    fn prepare(&mut self, node: NodeId, ballot: Ballot) -> Option<Promise> {
        let mut report = self.cluster.report(node, ballot)?; // a refusal is treated as a lost `Prepare`

        if self.should_inject(Violation::HiddenVote)
            && let Some((slot, hidden_vote)) = report.pop_last()
        {
            // Report the acceptor's second highest vote instead, if it has one.
            let node_votes = self.cluster.votes.iter().filter(|cast| (cast.node, cast.slot) == (node, slot));
            if let Some(older) = node_votes.map(|cast| cast.vote.clone()).filter(|vote| *vote < hidden_vote).max() {
                report.insert(slot, older);
            }
            let slot_phrase = self.in_slot(slot);
            let hidden = text::format_vote(&hidden_vote);
            self.mark_next_step_faulty(&format!(
                "A promise must report the acceptor's highest vote{slot_phrase}. For {node}, that is {hidden}."
            ));
        }

        self.cluster.promised.push((node, ballot));
        self.steps.push(format!("{node} promises {ballot} and reports {}", self.format_report(&report)));
        Some((node, report))
    }

    /// Returns the values that the proposer of `ballot` proposes, by slot.
    fn propose(&mut self, ballot: Ballot, promises: &[Promise], client_values: &[Value]) -> Vec<Value> {
        let (mut values, _) = self.cluster.proposals(ballot, promises, client_values);

        // The last slot in which a reported vote dictates the value.
        let constrained_slot =
            (0..values.len()).rev().find_map(|slot| Some((slot, highest_reported_vote(promises, slot, values[slot])?)));
        if let Some((slot, highest)) = constrained_slot
            && self.should_inject(Violation::WrongValue)
        {
            // Prefer another reported value. Failing that, act as if no vote had been reported.
            let reported_values = promises.iter().filter_map(|(_, report)| Some(report.get(&slot)?.value));
            let value_without_votes = if slot + 1 < values.len() { NOOP } else { client_values[slot] };
            let wrong_value = reported_values.chain([value_without_votes]).find(|value| *value != highest.value);
            values[slot] = wrong_value.unwrap_or(client_values[slot]);

            let slot_phrase = self.in_slot(slot);
            let vote = text::format_vote(highest);
            let value = highest.value;
            self.mark_next_step_faulty(&format!(
                "The highest vote that the promises report{slot_phrase} is {vote}, so the proposer must propose \
                 {value}."
            ));
        }

        let proposals = self.format_values(values.iter().copied().enumerate());
        self.steps.push(format!("the proposer of {ballot} proposes {proposals}"));
        values
    }

    fn accept(&mut self, node: NodeId, ballot: Ballot, slots: &[usize], values: &[Value]) {
        let to_vote = |slot: &usize| CastVote { slot: *slot, vote: Vote { ballot, value: values[*slot] }, node };
        let votes: Vec<CastVote> = slots.iter().map(to_vote).collect();
        let description = self.format_values(slots.iter().map(|slot| (*slot, values[*slot])));

        if !votes.iter().all(|cast| self.cluster.would_accept(cast)) {
            let higher_promise =
                self.cluster.promised.iter().rfind(|(acceptor, promised)| *acceptor == node && *promised > ballot);
            // If the acceptor had already voted in a higher ballot, it would be unclear which vote it keeps.
            let has_higher_vote = self.cluster.votes.iter().any(|cast| cast.node == node && cast.vote.ballot > ballot);
            let should_vote_late = !has_higher_vote && self.should_inject(Violation::LateVote);
            let Some((_, promised)) = higher_promise.filter(|_| should_vote_late) else {
                return self.steps.push(format!("{node} refuses to vote in {ballot}"));
            };
            self.mark_next_step_faulty(&format!(
                "{node} has promised {promised}, so it must refuse to vote in the lower ballot {ballot}."
            ));
        }

        self.cluster.votes.extend(votes);
        self.steps.push(format!("{node} votes in {ballot} for {description}"));
    }

    fn learn(&mut self, slot: usize, value: Value) {
        let description = self.format_values([(slot, value)]);
        let step = format!("a learner learns {description}");
        if self.steps.contains(&step) {
            return;
        }

        if !self.cluster.is_chosen(slot, value) {
            let votes: Vec<_> = self.cluster.votes_for(slot, value).collect();
            let voters: NodeSet = votes.iter().map(|cast| cast.node).collect();
            if !self.should_inject(Violation::EarlyLearning) || voters.len() < MAJORITY {
                return;
            }
            let votes = join_with_and(votes.iter().map(|cast| format!("{} in {}", cast.node, cast.vote.ballot)));
            self.mark_next_step_faulty(&format!(
                "A value is chosen only when a majority has voted for it in the same ballot. So far, {description} has \
                 votes only from {votes}. The learner must wait."
            ));
        }

        self.steps.push(step);
    }

    /// Whether the next step should commit this violation.
    fn should_inject(&self, violation: Violation) -> bool {
        self.violation == violation && self.answer.is_none() && self.steps.len() >= self.min_correct_steps
    }

    /// Records that the next step is the faulty one, and why.
    fn mark_next_step_faulty(&mut self, reason: &str) {
        self.answer = Some(format!("**Step {}.** {reason}", self.steps.len() + 1));
    }

    fn format_report(&self, report: &Report) -> String {
        let format_entry = |(slot, vote): (&usize, &Vote<Value>)| {
            format!("{}{} from {}", vote.value, self.in_slot(*slot), vote.ballot)
        };
        if report.is_empty() { "no vote".to_owned() } else { join_with_and(report.iter().map(format_entry)) }
    }

    /// Formats values with their slots, such as `red in s0 and blue in s1`.
    fn format_values(&self, values: impl IntoIterator<Item = (usize, Value)>) -> String {
        join_with_and(values.into_iter().map(|(slot, value)| format!("{value}{}", self.in_slot(slot))))
    }

    fn in_slot(&self, slot: usize) -> String {
        in_slot(self.cluster.protocol, slot)
    }
}
