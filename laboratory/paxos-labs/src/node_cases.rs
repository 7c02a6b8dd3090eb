//! The test cases for lab 5, in which the student writes a complete node. They feed the node short sequences of events,
//! and check its basic requirements with many ballots and values.

use paxos_messages::Ballot;
use paxos_process::Process as _;

use crate::{
    Rules,
    config::Options,
    decide::{Effects, Event, Message, NodeId, Output, Record, Request, Timer, Vote},
    diagnostics::{CaseResults, fault_if_any},
    large_cases,
    node::Node,
    scenario::Scenario,
};

/// Runs every sequence of three events on a new node, which starts with an empty disk or with one record.
///
/// There can be several correct ways to handle an event, so these sequences don't report faults, and leave that to the
/// searches. They catch panics and nondeterminism, and identify equivalent rules. The requirements are checked last.
pub(crate) fn run_cases(rules: &'static Rules, results: &mut CaseResults) {
    let [low, high] = [1, 2].map(|node| Ballot { round: 1, node: NodeId(node) });
    let vote = |ballot, value| Vote { ballot, value };
    let messages = [
        Message::Prepare { ballot: high },
        Message::Promise { ballot: low, accepted: None },
        Message::Accept { ballot: high, value: 'b' },
        Message::Accepted { ballot: low, value: 'a' },
        Message::Refused { ballot: low, promised: high, phase: paxos_messages::Phase::Elect },
        Message::Learn { value: 'b' },
    ];

    let messages_from = |from| messages.clone().map(|message| Event::Receive { from: NodeId(from), message });
    let local_events = [Event::Request(Request::Propose('a')), Event::Timeout(Timer::Retry)];
    let events: Vec<Event> = local_events.into_iter().chain(messages_from(2)).chain(messages_from(3)).collect();
    let records =
        [None, Some(Record::Round(low)), Some(Record::Promised(high)), Some(Record::Accepted(vote(low, 'c')))];

    // The empty sequence comes first, so that a panic caused by the record alone is reported without any events.
    let mut event_lists = vec![Vec::new()];
    for first in &events {
        for second in &events {
            event_lists.extend(events.iter().map(|third| vec![first, second, third]));
        }
    }

    for record in records.iter().map(Option::as_ref) {
        for event_list in &event_lists {
            let run = || {
                let (node, out) = run_node(rules, record, event_list);
                format!("{node:?} {out:?}")
            };
            results.run_case(|| describe_case(record, event_list), run, |_| Vec::new(), |_| Vec::new());
        }
    }

    // Rounds 2 to 12, followed by n1's large ballots from round 256 on.
    let later_ballots =
        (2..=12).map(|round| large_cases::ballot(round, 1)).chain(large_cases::BALLOTS[5..].iter().copied());
    for ballot in later_ballots {
        for value in ['a', 'c', 'z'] {
            check_requirements(rules, &vote(ballot, value), results);
        }
    }
}

/// Starts n1 with `record` on its disk and passes it `events`. Returns the node and all its effects.
fn run_node(rules: &'static Rules, record: Option<&Record>, events: &[&Event]) -> (Node, Effects) {
    let mut node = Node::new(rules, NodeId(1), 3, Options::NONE);
    if let Some(record) = record {
        node.replay(record.clone());
    }

    let mut out = Effects::new();
    for event in events {
        node.step((*event).clone(), &mut out);
    }
    (node, out)
}

/// Checks what every correct node must do with the ballot and value of `vote`, however it connects its parts. The
/// searches only cover the first rounds and two values.
fn check_requirements(rules: &'static Rules, vote: &Vote, results: &mut CaseResults) {
    let Vote { ballot, value } = *vote;
    let from_n2 = |message| Event::Receive { from: NodeId(2), message };
    let higher_ballot = large_cases::ballot(ballot.round, 2);
    let lower_ballot = large_cases::ballot(ballot.round - 1, 2);

    // Runs one test case, in which `is_correct` checks the messages that n1 sends and its other effects.
    let mut require = |record: Option<Record>,
                       event: Event,
                       is_correct: &dyn Fn(&[&Message], &Effects) -> bool,
                       [mistake, consequence]: [&'static str; 2]| {
        let run = || {
            let (_, out) = run_node(rules, record.as_ref(), &[&event]);
            let sent: Vec<_> = out.sends.iter().chain(&out.sends_after_sync).map(|send| &send.message).collect();
            is_correct(&sent, &out)
        };

        let find_faults = |passed: &bool| fault_if_any((!passed).then(|| format!("n1 {mistake}")));
        let is_first_value_chosen = !matches!(record, Some(Record::Round(_)));
        let build_scenarios = |_: &bool| vec![Scenario::for_node(ballot, value, is_first_value_chosen, consequence)];
        results.run_case(|| describe_case(record.as_ref(), &[&event]), run, find_faults, build_scenarios);
    };

    let propose = Event::Request(Request::Propose(value));
    let starts_higher_ballot = |sent: &[&Message], _: &Effects| {
        sent.iter().any(|message| matches!(message, Message::Prepare { ballot: new_ballot } if *new_ballot > ballot))
    };
    require(
        Some(Record::Round(ballot)),
        propose,
        &starts_higher_ballot,
        [
            "did not start a ballot higher than its last one",
            "As a result, two values can be proposed in one ballot, or the client never gets a response.",
        ],
    );

    let keeps_promise =
        |sent: &[&Message], _: &Effects| !sent.contains(&&Message::Accepted { ballot: lower_ballot, value });
    require(
        Some(Record::Promised(ballot)),
        from_n2(Message::Accept { ballot: lower_ballot, value }),
        &keeps_promise,
        ["broke the promise on its disk", "As a result, a lower ballot can still get a different value chosen."],
    );

    let promise = Message::Promise { ballot: higher_ballot, accepted: Some(vote.clone()) };
    require(
        Some(Record::Accepted(vote.clone())),
        from_n2(Message::Prepare { ballot: higher_ballot }),
        &|sent, _| sent.contains(&&promise),
        [
            "did not send a promise reporting the vote on its disk",
            "As a result, a proposer keeps waiting or misses a chosen value.",
        ],
    );

    require(
        None,
        from_n2(Message::Accept { ballot, value }),
        &|sent, _| sent.contains(&&Message::Accepted { ballot, value }),
        ["did not vote", "As a result, a proposer that needs this vote can't get its value chosen."],
    );

    require(
        None,
        from_n2(Message::Learn { value }),
        &|_, out| out.outputs.contains(&Output::Learned(value)),
        ["did not learn the value", "As a result, a node never learns the chosen value even after receiving it."],
    );
}

/// Describes a test case: the record that n1 starts with, and the events that it then handles.
fn describe_case(record: Option<&Record>, events: &[&Event]) -> String {
    let disk = record.map_or_else(|| "an empty disk".to_owned(), |record| format!("`{record}` on its disk"));
    let format_event = |event: &&Event| match event {
        Event::Start => "`Event::Start`".to_owned(),
        Event::Request(request) => format!("the request `{request}`"),
        Event::Timeout(timer) => format!("the `{timer}` timer"),
        Event::Receive { from, message } => format!("`{message}` from {from}"),
    };

    let event_texts: Vec<String> = events.iter().map(format_event).collect();
    let connective = if event_texts.is_empty() { "" } else { " and then handles " };
    format!("n1 starts with {disk}{connective}{}", event_texts.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn description_lists_the_record_and_the_events() {
        let ballot = Ballot { round: 1, node: NodeId(1) };
        assert_eq!(describe_case(Some(&Record::Round(ballot)), &[]), "n1 starts with `Round b1.1` on its disk");

        let [request, timeout] = [Event::Request(Request::Propose('a')), Event::Timeout(Timer::Retry)];
        let expected = "n1 starts with an empty disk and then handles the request `propose a`, the `Retry` timer";
        assert_eq!(describe_case(None, &[&request, &timeout]), expected);
    }
}
