//! The cases of lab 5: short lists of events, and what a node must do in each ballot and with each value.

use paxos_messages::Ballot;
use paxos_process::Process as _;

use crate::{
    Rules,
    decide::{Effects, Event, Message, NodeId, Output, Record, Request, Timer, Vote},
    far,
    node::Node,
    notes::{Cases, only},
    site::Options,
    story::Story,
};

/// Passes every short list of events to a new node, and every record before each event. There can be several correct
/// ways to handle an event, so the searches decide which answers are wrong.
pub(crate) fn cases(rules: &'static Rules, cases: &mut Cases) {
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
    let arrive = |from| messages.clone().map(|message| Event::Receive { from: NodeId(from), message });
    let asked = [Event::Request(Request::Propose('a')), Event::Timeout(Timer::Retry)];
    let events: Vec<Event> = asked.into_iter().chain(arrive(2)).chain(arrive(3)).collect();
    let records =
        [None, Some(Record::Round(low)), Some(Record::Promised(high)), Some(Record::Accepted(vote(low, 'c')))];
    // Without an event, only the record can cause a panic.
    let mut lists = vec![Vec::new()];
    for (first, second) in events.iter().flat_map(|first| events.iter().map(move |second| (first, second))) {
        lists.extend(events.iter().map(|third| vec![first, second, third]));
    }
    for (record, list) in records.iter().flat_map(|record| lists.iter().map(move |list| (record.as_ref(), list))) {
        let run = || {
            let (mut node, mut out) = (Node::new(rules, NodeId(1), 3, Options::NONE), Effects::new());
            record.into_iter().for_each(|record| node.replay(record.clone()));
            list.iter().for_each(|event| node.step((*event).clone(), &mut out));
            format!("{node:?} {out:?}")
        };
        cases.ask(|| describe(record, list), run, |_| Vec::new(), |_| Vec::new());
    }
    let late = (2..=12).map(|round| far::ballot(round, 1)).chain(far::BALLOTS[5..].iter().copied());
    late.flat_map(|ballot| ['a', 'c', 'z'].map(|value| vote(ballot, value)))
        .for_each(|vote| duties(rules, &vote, cases));
}

/// What each correct node does, however it connects its parts. The searches see only the first rounds and two values.
fn duties(rules: &'static Rules, vote: &Vote, cases: &mut Cases) {
    let Vote { ballot, value } = *vote;
    let arrives = |message| Event::Receive { from: NodeId(2), message };
    let (higher, lower) = (far::ballot(ballot.round, 2), far::ballot(ballot.round - 1, 2));
    let mut ask = |record: Option<Record>,
                   event: Event,
                   is_done: &dyn Fn(&[&Message], &Effects) -> bool,
                   [did, harm]: [&'static str; 2]| {
        let run = || {
            let (mut node, mut out) = (Node::new(rules, NodeId(1), 3, Options::NONE), Effects::new());
            record.iter().for_each(|record| node.replay(record.clone()));
            node.step(event.clone(), &mut out);
            is_done(&out.sends.iter().chain(&out.sends_after_sync).map(|sent| &sent.message).collect::<Vec<_>>(), &out)
        };
        let faults = |is_done: &bool| only((!is_done).then(|| format!("n1 {did}")));
        let story = |_: &bool| vec![Story::of_node(ballot, value, !matches!(record, Some(Record::Round(_))), harm)];
        cases.ask(|| describe(record.as_ref(), &[&event]), run, faults, story);
    };
    let (propose, accepted) = (Event::Request(Request::Propose(value)), Some(vote.clone()));
    let opens = |sent: &[&Message], _: &Effects| {
        sent.iter().any(|it| matches!(it, Message::Prepare { ballot: new } if ballot < *new))
    };
    ask(
        Some(Record::Round(ballot)),
        propose,
        &opens,
        [
            "did not start a ballot higher than its last one",
            "As a result, two values can be proposed in one ballot, or the client never gets a response.",
        ],
    );
    let refuses = |sent: &[&Message], _: &Effects| !sent.contains(&&Message::Accepted { ballot: lower, value });
    ask(
        Some(Record::Promised(ballot)),
        arrives(Message::Accept { ballot: lower, value }),
        &refuses,
        ["broke the promise on its disk", "As a result, a lower ballot can still get a different value chosen."],
    );
    let promise = Message::Promise { ballot: higher, accepted };
    ask(
        Some(Record::Accepted(vote.clone())),
        arrives(Message::Prepare { ballot: higher }),
        &|sent, _| sent.contains(&&promise),
        [
            "did not send a promise reporting the vote on its disk",
            "As a result, a proposer keeps waiting or misses a chosen value.",
        ],
    );
    ask(
        None,
        arrives(Message::Accept { ballot, value }),
        &|sent, _| sent.contains(&&Message::Accepted { ballot, value }),
        ["did not vote", "As a result, a proposer that needs this vote can't get its value chosen."],
    );
    ask(
        None,
        arrives(Message::Learn { value }),
        &|_, out| out.outputs.contains(&Output::Learned(value)),
        ["did not learn the value", "As a result, a node never learns the chosen value even after receiving it."],
    );
}

/// What happens to the node, in words.
fn describe(record: Option<&Record>, events: &[&Event]) -> String {
    let disk = record.map_or_else(|| "an empty disk".to_owned(), |record| format!("`{record}` on its disk"));
    let name = |event: &&Event| match event {
        Event::Start => "`Event::Start`".to_owned(),
        Event::Request(request) => format!("the request `{request}`"),
        Event::Timeout(timer) => format!("the `{timer}` timer"),
        Event::Receive { from, message } => format!("`{message}` from {from}"),
    };
    let names: Vec<String> = events.iter().map(name).collect();
    let then = if names.is_empty() { "" } else { " and then handles " };
    format!("n1 starts with {disk}{then}{}", names.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_case_names_its_record_and_its_events() {
        let ballot = Ballot { round: 1, node: NodeId(1) };
        assert_eq!(describe(Some(&Record::Round(ballot)), &[]), "n1 starts with `Round b1.1` on its disk");
        let [asked, fired] = [Event::Request(Request::Propose('a')), Event::Timeout(Timer::Retry)];
        let expected = "n1 starts with an empty disk and then handles the request `propose a`, the `Retry` timer";
        assert_eq!(describe(None, &[&asked, &fired]), expected);
    }
}
