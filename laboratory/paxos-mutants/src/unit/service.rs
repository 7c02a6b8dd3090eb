//! Unit checks for the key-value service. The node is either the leader of three nodes or the only node in its cluster.

use paxos_kv::{Options, Output, Reply};
use paxos_messages::{
    Ballot, Phase, Slot,
    multi::{Message, Timer, Until},
};
use paxos_process::{Event, NodeId, Process};

use super::{Check, harness::Harness};
use crate::{Mutant, ScriptRequest, WrongService, scenario::parse_request};

fn append(token: u64, sequence: u64) -> ScriptRequest {
    parse_request(format_args!("{token} append k x as 1.{sequence}"))
}

pub(super) fn checks(bug: Option<Mutant>) -> Vec<Check> {
    let options = Options { batch_commands: 1, compact_after: 60, ..Options::default() };
    let make = |id, quorums| WrongService::new(bug, id, quorums, options);

    // The leader proposes a command, and then its ballot is refused.
    let mut leader = Harness::new(&make, 3);
    let ballot = Ballot { round: 1, node: NodeId(1) };
    let promise = Message::Promise { ballot, from: Slot(0), until: Until::End, chosen: Slot(0), accepted: None };
    leader.request(parse_request("campaign")).receive(2, promise);

    let promised = Ballot { round: 2, node: NodeId(2) };
    let refusal = Message::Refused { ballot, promised, phase: Phase::Decide };

    let is_done = |output: &Output| matches!(output, Output::Answer { reply: Reply::Done(_), .. });
    let acknowledges_early = leader.request(append(0, 0)).has_output(is_done);

    let is_not_leader = |output: &Output| matches!(output, Output::Answer { reply: Reply::NotLeader { .. }, .. });
    let reports_not_done = leader.receive(2, refusal).has_output(is_not_leader);

    // A lone node executes commands, takes a snapshot and restarts. A client then retries one of the commands.
    let mut lone_node = Harness::new(&make, 1);
    lone_node.fire(Timer::Election).request(parse_request("9 open"));
    for number in 0..8 {
        lone_node.request(append(number, number));
    }

    let mut restarted = Harness::new(&make, 1);
    for record in lone_node.node.checkpoint() {
        restarted.node.replay(record);
    }
    restarted.step(Event::Start).fire(Timer::Election);

    let bytes_before_retry = restarted.node.service().machine().bytes();
    restarted.request(append(10, 0));
    let deduplicates_retry = restarted.node.service().machine().bytes() == bytes_before_retry;

    vec![
        ("a_write_is_acknowledged_after_a_quorum_has_voted", !acknowledges_early),
        ("a_proposed_command_is_never_reported_as_not_done", !reports_not_done),
        ("a_snapshot_contains_the_answers_to_clients", deduplicates_retry),
    ]
}
