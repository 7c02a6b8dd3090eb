//! Tallies the events that the nodes of `paxos demo basic` log, and checks the run at the end.
//!
//! The checks don't trust a node's claim that a value is chosen. They count the votes that the nodes actually sent, and
//! compare the values that the clients and nodes received.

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

/// What has happened so far. Each step of the demo waits for a condition on this state.
#[derive(Default)]
pub(super) struct Progress {
    /// The number that the supervisor gave each node's latest process. It changes when the node restarts.
    latest_processes: BTreeMap<NodeId, u32>,
    /// The nodes that are ready, with the number of records that each one replayed.
    pub(super) ready: BTreeMap<NodeId, u64>,
    /// The open connections between nodes, as the sender and the name of the receiver.
    pub(super) links: BTreeSet<(NodeId, String)>,
    /// The nodes whose promises have reached another node.
    pub(super) promised_by: BTreeSet<NodeId>,
    /// How many times each node has logged that it learned the chosen value.
    pub(super) learn_counts: BTreeMap<NodeId, u32>,
    /// The response to each proposal, by client index.
    pub(super) responses: BTreeMap<usize, Output<Decree>>,
    /// The latest response to a client that asked for the chosen value.
    pub(super) learned: Option<Decree>,
}

/// The events that the demo has observed, for its output and its final checks.
pub(super) struct Tally {
    pub(super) progress: Progress,
    start_time: Instant,
    /// The number of messages in each phase.
    message_counts: BTreeMap<String, u64>,
    /// The ballots in the order in which they were opened, each with its proposer's process number.
    opened_ballots: Vec<(String, u32)>,
    /// The values proposed in each ballot. Unlike on screen, they aren't truncated, because two values can share a
    /// prefix.
    values_by_ballot: BTreeMap<String, BTreeSet<String>>,
    /// The nodes that have voted for each pair of a ballot and a value.
    voters: BTreeMap<(String, String), BTreeSet<NodeId>>,
}

impl Tally {
    pub(super) fn new() -> Self {
        Self {
            progress: Progress::default(),
            start_time: Instant::now(),
            message_counts: Phase::ALL.iter().map(|phase| (phase.to_string(), 0)).collect(),
            opened_ballots: Vec::new(),
            values_by_ballot: BTreeMap::new(),
            voters: BTreeMap::new(),
        }
    }

    /// Records a client's response. `client` is `None` if the client only asked for the chosen value.
    pub(super) fn record_response(&mut self, client: Option<usize>, output: Output<Decree>) {
        match (client, output) {
            (Some(client), output) => drop(self.progress.responses.insert(client, output)),
            (None, Output::Learned(value)) => self.progress.learned = Some(value),
            (None, Output::NothingChosen { .. }) => {}
        }
    }

    /// Records that `node` has started as a new process, which is neither ready nor connected yet.
    pub(super) fn record_start(&mut self, node: NodeId, process: u32) {
        self.progress.latest_processes.insert(node, process);
        self.progress.ready.remove(&node);
        let name = node.to_string();
        self.progress.links.retain(|(from, to)| *from != node && *to != name);
    }

    /// Records an event from the log of one of `node`'s processes. The line's `target` is the category of the event.
    pub(super) fn record_log_line(&mut self, node: NodeId, process: u32, line: &Value) {
        let field_text = |field: &str| line[field].as_str().unwrap_or_default();
        let progress = &mut self.progress;
        let is_current = progress.latest_processes.get(&node) == Some(&process);

        match (field_text("target"), field_text("message")) {
            // Ignore late status lines from an earlier process. The messages that it sent still count.
            ("paxos::node" | "paxos::link" | "paxos::output", _) if !is_current => {}
            ("paxos::node", "ready") => drop(progress.ready.insert(node, line["records"].as_u64().unwrap_or(0))),
            ("paxos::link", "connected to a peer") => drop(progress.links.insert((node, field_text("to").to_owned()))),
            ("paxos::link", "disconnected from a peer") => {
                progress.links.remove(&(node, field_text("to").to_owned()));
            }
            ("paxos::output", output) if output.starts_with("learned ") => {
                *progress.learn_counts.entry(node).or_default() += 1;
            }
            ("paxos::received", message) if message.starts_with("Promise ") => {
                let sender = node_id(field_text("from")).ok();
                progress.promised_by.extend(sender.filter(|sender| *sender != node));
            }
            ("paxos::message", _) => {
                *self.message_counts.entry(field_text("phase").to_owned()).or_default() += 1;
                self.record_message(
                    node,
                    process,
                    field_text("kind"),
                    field_text("ballot").to_owned(),
                    field_text("value").to_owned(),
                );
            }
            _ => {}
        }
    }

    /// Records a protocol message that `node` has sent: a `Prepare` opens a ballot, an `Accept` proposes a value, and
    /// an `Accepted` is a vote.
    fn record_message(&mut self, node: NodeId, process: u32, kind: &str, ballot: String, value: String) {
        match kind {
            "Prepare" => {
                let opened = (ballot, process);
                if !self.opened_ballots.contains(&opened) {
                    self.opened_ballots.push(opened);
                }
            }
            "Accept" => drop(self.values_by_ballot.entry(ballot).or_default().insert(value)),
            "Accepted" => drop(self.voters.entry((ballot, value)).or_default().insert(node)),
            _ => {}
        }
    }

    /// Checks the run. `proposed` holds the clients' values, and `learned` and `relearned` hold the values that the
    /// nodes reported as chosen before and after the restart.
    pub(super) fn check(&self, proposed: &[Decree], learned: &[Decree], relearned: &[Decree]) -> Verdict {
        let chosen = learned.first().cloned();
        let all_nodes_agree = |values: &[Decree]| {
            values.len() == NODES.len() && values.iter().all(|value| Some(value) == chosen.as_ref())
        };
        let responses = &self.progress.responses;
        let reports_chosen =
            |output: &Output<Decree>| matches!(output, Output::Learned(value) if Some(value) == chosen.as_ref());

        // Work out from the votes which values were really chosen.
        let majorities: Vec<_> = self.voters.iter().filter(|(_, voters)| voters.len() > NODES.len() / 2).collect();
        let majority_values: BTreeSet<_> = majorities.iter().map(|((_, value), _)| value.as_str()).collect();
        let majority_note = majorities.first().map(|((ballot, _), voters)| {
            let mut voters: Vec<_> = voters.iter().map(NodeId::to_string).collect();
            let last = voters.pop().unwrap_or_default(); // a majority has at least two nodes
            format!(" ({} and {last} in {ballot})", voters.join(", "))
        });
        // A ballot appears twice in `opened_ballots` only if two different processes have opened it.
        let distinct_ballots: BTreeSet<_> = self.opened_ballots.iter().map(|(ballot, _)| ballot).collect();

        let mut checks = Checks::default();
        checks.add(
            chosen.as_ref().is_some_and(|chosen| proposed.contains(chosen)),
            "the chosen value was proposed by a client (Validity)",
        );
        checks.add(
            majority_values.len() == 1 && majority_values.first().copied() == chosen.as_ref().map(Decree::as_str),
            format!(
                "a majority voted for this value in one ballot{}, and for no other value (Agreement)",
                majority_note.unwrap_or_default()
            ),
        );
        checks.add(
            self.values_by_ballot.values().all(|values| values.len() == 1),
            "no ballot had two values (OneValuePerBallot)",
        );
        checks.add(distinct_ballots.len() == self.opened_ballots.len(), "no node reused a ballot after a restart");
        checks.add(
            responses.len() == proposed.len() && responses.values().all(reports_chosen),
            format!("every client received this value ({} of {})", responses.len(), proposed.len()),
        );
        checks.add(all_nodes_agree(learned), "all three nodes know this value, including the one that was killed");
        checks.add(
            all_nodes_agree(relearned),
            "all three nodes report the same value after restarting from disk (ChosenStaysChosen)",
        );

        Verdict {
            chosen,
            proposed: proposed.to_vec(),
            checks,
            message_counts: self.message_counts.clone(),
            ballots: self.opened_ballots.iter().map(|(ballot, _)| ballot.clone()).collect(),
            elapsed: self.start_time.elapsed(),
        }
    }
}

/// The results of the checks, and statistics about the run.
pub(super) struct Verdict {
    chosen: Option<Decree>,
    proposed: Vec<Decree>,
    pub(super) checks: Checks,
    message_counts: BTreeMap<String, u64>,
    /// The ballots in the order in which they were opened.
    ballots: Vec<String>,
    elapsed: Duration,
}

impl Verdict {
    /// Prints the verdict, the result of each check and the statistics.
    pub(super) fn show(&self, screen: &mut Screen) -> anyhow::Result<()> {
        let chosen = self.chosen.as_ref().map(Decree::to_string);
        screen.print_verdict(&self.checks, &format!(". Chosen value: {:?}", chosen.unwrap_or_default()))?;

        let phases: Vec<_> =
            Phase::ALL.iter().map(|phase| format!("{phase} {}", self.message_counts[phase.name()])).collect();
        screen.print_line(&format!(
            "  Messages by phase: {}. Ballots started: {}.",
            phases.join(", "),
            self.ballots.join(", ")
        ))?;
        screen.print_line(&format!("  Total time: {:.1} s.", self.elapsed.as_secs_f64()))
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "verdict": self.checks.verdict(),
            "chosen": self.chosen,
            "proposed": self.proposed,
            "checks": self.checks.to_json(),
            "messages": self.message_counts,
            "ballots": self.ballots,
            "seconds": self.elapsed.as_secs_f64(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records that `node` has sent a message in ballot b1.1.
    fn record_sent(tally: &mut Tally, node: NodeId, kind: &str, value: &str) {
        let line = json!({
            "target": "paxos::message", "message": "", "phase": "decide",
            "kind": kind, "ballot": "b1.1", "value": value,
        });
        tally.record_log_line(node, 1, &line);
    }

    /// Returns the violated invariants, out of Validity, Agreement and OneValuePerBallot. In the run, n1 proposes both
    /// `proposals` in one ballot, n1 and n2 cast one of the `votes` each, and all nodes report `chosen`.
    fn violated_invariants(proposals: [&str; 2], votes: [&str; 2], chosen: &str) -> Vec<String> {
        let mut tally = Tally::new();
        for value in proposals {
            record_sent(&mut tally, NODES[0], "Accept", value);
        }
        for (value, node) in votes.iter().zip(NODES) {
            record_sent(&mut tally, node, "Accepted", value);
        }

        let chosen: Decree = chosen.parse().unwrap();
        let learned = vec![chosen.clone(); NODES.len()];
        let verdict = tally.check(&[chosen], &learned, &learned);

        // Each description ends with the invariant's name in parentheses.
        let failed = verdict.checks.to_json().into_iter().take(3).filter(|check| check["held"] == false);
        let invariant_name = |description: &str| description.rsplit('(').next().unwrap().replace(')', "");
        failed.map(|check| invariant_name(check["check"].as_str().unwrap())).collect()
    }

    #[test]
    fn checks_distinguish_values_that_look_the_same_on_screen() {
        // Two values that differ only after the point at which the screen truncates them.
        let [a, b] = ["a", "b"].map(|suffix| "x".repeat(40) + suffix);
        let [a, b] = [a.as_str(), b.as_str()];
        let display = |value: &str| value.parse::<Decree>().unwrap().to_string();
        assert_eq!(display(a), display(b), "both are shown in the same way");

        assert_eq!(violated_invariants([a, a], [a, a], a), Vec::<String>::new());
        assert_eq!(violated_invariants([a, b], [a, a], a), ["OneValuePerBallot"]);
        assert_eq!(violated_invariants([a, a], [a, b], a), ["Agreement"], "neither value has a majority");
        assert_eq!(violated_invariants([b, b], [b, b], a), ["Agreement"], "the majority voted for the other value");
    }
}
