//! Counts the events of the nodes, and checks the run.
//!
//! The check does not trust a node that reports a chosen value. It counts the votes that the nodes have sent, and
//! compares the values that clients and nodes have received.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use paxos_messages::{Phase, single::Output};
use paxos_process::NodeId;
use paxos_server::{Decree, args::node_id};
use serde_json::{Value, json};

use super::{NODES, Screen};
use crate::checks::Checks;

/// The events for which the demonstration waits.
#[derive(Default)]
pub(super) struct Progress {
    /// The started nodes, each with the number of its process.
    running: BTreeMap<NodeId, u32>,
    /// The nodes that are ready, each with the number of records that it has replayed.
    pub(super) ready: BTreeMap<NodeId, u64>,
    /// The connections between nodes, each as its sender and its receiver.
    pub(super) links: BTreeSet<(NodeId, String)>,
    /// The nodes whose promises have reached another node.
    pub(super) promised_by: BTreeSet<NodeId>,
    /// How many times each node has logged the chosen value.
    pub(super) reports: BTreeMap<NodeId, u32>,
    /// The answers to the clients that propose, by client.
    pub(super) answers: BTreeMap<usize, Output<Decree>>,
    /// The last answer to a client that asked for the chosen value.
    pub(super) learned: Option<Decree>,
}

/// The counted events, for the output and for the check at the end.
pub(super) struct Tally {
    pub(super) progress: Progress,
    started: Instant,
    /// The number of messages in each phase.
    messages: BTreeMap<String, u64>,
    /// The ballots in the order in which they were opened, each with the process number of its proposer.
    opened: Vec<(String, u32)>,
    /// The proposed values of each ballot. They are complete, and not shortened as in the output, because two values
    /// can have the same beginning.
    proposed: BTreeMap<String, BTreeSet<String>>,
    /// The nodes that have voted, by ballot and value.
    votes: BTreeMap<(String, String), BTreeSet<NodeId>>,
}

impl Tally {
    pub(super) fn new() -> Self {
        Self {
            progress: Progress::default(),
            started: Instant::now(),
            messages: Phase::ALL.iter().map(|phase| (phase.to_string(), 0)).collect(),
            opened: Vec::new(),
            proposed: BTreeMap::new(),
            votes: BTreeMap::new(),
        }
    }

    /// Counts the answer to a client that proposes, or with `None` to a client that asks for the chosen value.
    pub(super) fn answered(&mut self, client: Option<usize>, output: Output<Decree>) {
        match (client, output) {
            (Some(client), output) => drop(self.progress.answers.insert(client, output)),
            (None, Output::Learned(value)) => self.progress.learned = Some(value),
            (None, Output::NothingChosen { .. }) => {}
        }
    }

    /// Records that a node was started. It is neither ready nor connected yet, even if its earlier process was.
    pub(super) fn started(&mut self, node: NodeId, process: u32) {
        self.progress.running.insert(node, process);
        self.progress.ready.remove(&node);
        let name = node.to_string();
        self.progress.links.retain(|(from, to)| *from != node && *to != name);
    }

    /// Counts an event that a process of `node` has logged.
    pub(super) fn logged(&mut self, node: NodeId, process: u32, line: &Value) {
        let text = |field: &str| line[field].as_str().unwrap_or_default();
        let progress = &mut self.progress;
        let is_current = progress.running.get(&node) == Some(&process);
        match (text("target"), text("message")) {
            ("paxos::node" | "paxos::link" | "paxos::output", _) if !is_current => {}
            ("paxos::node", "ready") => drop(progress.ready.insert(node, line["records"].as_u64().unwrap_or(0))),
            ("paxos::link", "connected to a peer") => drop(progress.links.insert((node, text("to").to_owned()))),
            ("paxos::link", "disconnected from a peer") => drop(progress.links.remove(&(node, text("to").to_owned()))),
            ("paxos::output", output) if output.starts_with("learned ") => {
                *progress.reports.entry(node).or_default() += 1;
            }
            ("paxos::received", message) if message.starts_with("Promise ") => {
                progress.promised_by.extend(node_id(text("from")).ok().filter(|from| *from != node));
            }
            ("paxos::message", _) => {
                *self.messages.entry(text("phase").to_owned()).or_default() += 1;
                self.sent(node, process, text("kind"), text("ballot").to_owned(), text("value").to_owned());
            }
            _ => {}
        }
    }

    fn sent(&mut self, node: NodeId, process: u32, kind: &str, ballot: String, value: String) {
        match kind {
            "Prepare" => {
                let opened = (ballot, process);
                if !self.opened.contains(&opened) {
                    self.opened.push(opened);
                }
            }
            "Accept" => drop(self.proposed.entry(ballot).or_default().insert(value)),
            "Accepted" => drop(self.votes.entry((ballot, value)).or_default().insert(node)),
            _ => {}
        }
    }

    /// Checks the run. The clients have proposed the values `proposed`. The nodes have reported the chosen value before
    /// the restart (`learned`) and after it (`relearned`).
    pub(super) fn judge(&self, proposed: &[Decree], learned: &[Decree], relearned: &[Decree]) -> Verdict {
        let chosen = learned.first().cloned();
        let told = |values: &[Decree]| values.len() == NODES.len() && values.iter().all(|v| Some(v) == chosen.as_ref());
        let answers = &self.progress.answers;
        let agreed =
            |output: &Output<Decree>| matches!(output, Output::Learned(value) if Some(value) == chosen.as_ref());
        let elections: Vec<_> = self.votes.iter().filter(|(_, voters)| NODES.len() / 2 < voters.len()).collect();
        let decided: BTreeSet<_> = elections.iter().map(|((_, value), _)| value.as_str()).collect();
        let first = elections.first().map(|((ballot, _), voters)| {
            let mut voters: Vec<_> = voters.iter().map(NodeId::to_string).collect();
            let last = voters.pop().unwrap_or_default(); // a majority has at least two nodes
            format!(" ({} and {last} in {ballot})", voters.join(", "))
        });
        let ballots: BTreeSet<_> = self.opened.iter().map(|(ballot, _)| ballot).collect();
        let mut checks = Checks::default();
        checks.add(
            chosen.as_ref().is_some_and(|chosen| proposed.contains(chosen)),
            "the chosen value was proposed by a client (Validity)",
        );
        checks.add(
            decided.len() == 1 && decided.first().copied() == chosen.as_ref().map(Decree::as_str),
            format!(
                "a majority voted for this value in one ballot{}, and for no other value (Agreement)",
                first.unwrap_or_default()
            ),
        );
        checks.add(
            self.proposed.values().all(|values| values.len() == 1),
            "no ballot had two values (OneValuePerBallot)",
        );
        checks.add(ballots.len() == self.opened.len(), "no node reused a ballot after a restart");
        checks.add(
            answers.len() == proposed.len() && answers.values().all(agreed),
            format!("every client received this value ({} of {})", answers.len(), proposed.len()),
        );
        checks.add(told(learned), "all three nodes know this value, including the one that was killed");
        checks.add(
            told(relearned),
            "all three nodes report the same value after restarting from disk (ChosenStaysChosen)",
        );
        Verdict {
            chosen,
            proposed: proposed.to_vec(),
            checks,
            messages: self.messages.clone(),
            ballots: self.opened.iter().map(|(ballot, _)| ballot.clone()).collect(),
            took: self.started.elapsed(),
        }
    }
}

/// The results of the checks, and the numbers for the output.
pub(super) struct Verdict {
    chosen: Option<Decree>,
    proposed: Vec<Decree>,
    pub(super) checks: Checks,
    messages: BTreeMap<String, u64>,
    ballots: Vec<String>,
    took: Duration,
}

impl Verdict {
    pub(super) fn show(&self, screen: &mut Screen) -> anyhow::Result<()> {
        let chosen = self.chosen.as_ref().map(Decree::to_string);
        screen.verdict(&self.checks, &format!(". Chosen value: {:?}", chosen.unwrap_or_default()))?;
        let phases: Vec<_> =
            Phase::ALL.iter().map(|phase| format!("{phase} {}", self.messages[phase.name()])).collect();
        screen.line(&format!(
            "  Messages by phase: {}. Ballots started: {}.",
            phases.join(", "),
            self.ballots.join(", ")
        ))?;
        screen.line(&format!("  Total time: {:.1} s.", self.took.as_secs_f64()))
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "verdict": self.checks.word(),
            "chosen": self.chosen,
            "proposed": self.proposed,
            "checks": self.checks.to_json(),
            "messages": self.messages,
            "ballots": self.ballots,
            "seconds": self.took.as_secs_f64(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts a message that `node` has sent.
    fn sent(tally: &mut Tally, node: NodeId, kind: &str, value: &str) {
        let line = json!({
            "target": "paxos::message", "message": "", "phase": "decide", "kind": kind, "ballot": "b1.1", "value": value,
        });
        tally.logged(node, 1, &line);
    }

    /// Returns which of the first three checks fail. In the run, n1 proposes the values `asked`, and n1 and n2 vote for
    /// the values `voted`.
    fn failed(asked: [&str; 2], voted: [&str; 2], chosen: &str) -> Vec<String> {
        let mut tally = Tally::new();
        asked.iter().for_each(|value| sent(&mut tally, NODES[0], "Accept", value));
        voted.iter().zip(NODES).for_each(|(value, node)| sent(&mut tally, node, "Accepted", value));
        let chosen: Decree = chosen.parse().unwrap();
        let learned = vec![chosen.clone(); NODES.len()];
        let verdict = tally.judge(&[chosen], &learned, &learned);
        let failed = verdict.checks.to_json().into_iter().take(3).filter(|check| check["held"] == false);
        failed.map(|check| check["check"].as_str().unwrap().rsplit('(').next().unwrap().replace(')', "")).collect()
    }

    #[test]
    fn the_check_compares_whole_values() {
        let [a, b] = ["a", "b"].map(|end| "x".repeat(40) + end);
        let [a, b] = [a.as_str(), b.as_str()];
        let shown = |value: &str| value.parse::<Decree>().unwrap().to_string();
        assert_eq!(shown(a), shown(b), "both are shown in the same way");
        assert_eq!(failed([a, a], [a, a], a), Vec::<String>::new());
        assert_eq!(failed([a, b], [a, a], a), ["OneValuePerBallot"]);
        assert_eq!(failed([a, a], [a, b], a), ["Agreement"], "neither value has a majority");
        assert_eq!(failed([b, b], [b, b], a), ["Agreement"], "the majority voted for the other value");
    }
}
