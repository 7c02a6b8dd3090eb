//! Tests the single-decree proposer with every message in every stage, and checks the rule that selects the value
//! against every pair of votes that two promises can report.

use alloc::{vec, vec::Vec};

use paxos_messages::Phase;
use paxos_process::{Outgoing, TimerOp};

use super::*;
use crate::testing::{CURRENT_BALLOT, PROPOSER_ID, ballot, quorums, receive, step};

/// Four ballots in ascending order, of which the last is [`CURRENT_BALLOT`].
const BALLOTS: [Ballot; 4] = [ballot(1, 1), ballot(1, 2), ballot(2, 1), ballot(2, 2)];

/// A proposer that opened b1.2 (round 1 of node 2) before a restart and is now opening b2.2.
fn electing_proposer(request: Request<char>) -> Proposer<char> {
    let mut proposer = Proposer::new(PROPOSER_ID, quorums());
    proposer.replay(Record::Round(ballot(1, 2)));
    let out = step(&mut proposer, Event::Request(request));

    assert_eq!(out.records, [Record::Round(CURRENT_BALLOT)]);
    assert!(out.sends.is_empty(), "no message leaves before the ballot is stable");
    let message = Message::Prepare { ballot: CURRENT_BALLOT };
    assert_eq!(out.sends_after_sync, [Outgoing { to: NodeSet::first(3), message }]);
    assert_eq!(out.timers, [TimerOp::Set(Timer::Retry)]);

    proposer
}

/// A promise for [`CURRENT_BALLOT`] that reports the vote `accepted`.
fn promise(accepted: Option<Vote<char>>) -> Message<char> {
    Message::Promise { ballot: CURRENT_BALLOT, accepted }
}

/// Node 1 promises `ballot` and reports no vote. Then node 2 promises it and reports `accepted`.
fn elect(proposer: &mut Proposer<char>, ballot: Ballot, accepted: Option<Vote<char>>) -> Effects<char> {
    receive(proposer, 1, Message::Promise { ballot, accepted: None });
    receive(proposer, 2, Message::Promise { ballot, accepted })
}

/// A proposer in each stage: new, stopped, electing with and without a promise, proposing, and electing in order to
/// find out the chosen value.
fn all_stages() -> Vec<Proposer<char>> {
    let fresh = Proposer::new(PROPOSER_ID, quorums());
    let mut stopped = electing_proposer(Request::Propose('m'));
    receive(&mut stopped, 1, Message::Learn { value: 'z' });

    let without_promises = electing_proposer(Request::Propose('m'));
    let mut with_one_promise = without_promises.clone();
    receive(&mut with_one_promise, 1, promise(None));
    let mut proposing = with_one_promise.clone();
    receive(&mut proposing, 3, promise(None));

    vec![fresh, stopped, without_promises, with_one_promise, proposing, electing_proposer(Request::Learn)]
}

/// What an acceptor can report before it votes in [`CURRENT_BALLOT`]: no vote, or a vote in a lower ballot.
fn possible_reports() -> Vec<Option<Vote<char>>> {
    let votes = BALLOTS[..3].iter().flat_map(|ballot| ['a', 'b'].map(|value| Some(Vote { ballot: *ballot, value })));
    [None].into_iter().chain(votes).collect()
}

#[test]
fn proposes_the_value_of_the_highest_vote() {
    for first_report in possible_reports() {
        for second_report in possible_reports() {
            let mut proposer = electing_proposer(Request::Propose('m'));
            assert!(receive(&mut proposer, 1, promise(first_report.clone())).is_empty(), "one promise is not a quorum");
            let out = receive(&mut proposer, 3, promise(second_report.clone()));

            // This restates the rule by sorting. In a real run, equal ballots carry equal values, so either value is
            // correct.
            let mut votes: Vec<Vote<char>> = [first_report.clone(), second_report].into_iter().flatten().collect();
            votes.sort_by_key(|vote| vote.ballot);
            let highest = votes.last().map(|vote| vote.ballot);

            let [sent] = out.sends.as_slice() else { panic!("expected one Accept: {out:?}") };
            let Message::Accept { ballot: CURRENT_BALLOT, value } = sent.message else { panic!("{sent:?}") };
            let is_allowed = highest.map_or(value == 'm', |ballot| votes.contains(&Vote { ballot, value }));
            assert!(is_allowed, "{value} after {votes:?}");

            assert_eq!(sent.to, NodeSet::first(3));
            assert!(out.records.is_empty() && out.sends_after_sync.is_empty());
            assert_eq!(proposer.promised_by(), [NodeId(1), NodeId(3)].into_iter().collect());
        }
    }
}

/// In every stage, the proposer ignores messages from non-members, for other roles or for other ballots.
#[test]
fn ignores_irrelevant_messages_in_every_stage() {
    let refused = |ballot, phase| Message::Refused { ballot, promised: self::ballot(9, 1), phase };
    // Each message is paired with its sender. Node 9 isn't a member.
    let mut messages = vec![
        (9, promise(None)),
        (9, refused(CURRENT_BALLOT, Phase::Elect)),
        (9, Message::Learn { value: 'z' }),
        (1, Message::Prepare { ballot: ballot(9, 1) }),
        (1, Message::Accept { ballot: ballot(9, 1), value: 'z' }),
        (1, Message::Accepted { ballot: CURRENT_BALLOT, value: 'z' }),
    ];
    for other_ballot in [ballot(1, 1), ballot(1, 2), ballot(2, 1), ballot(2, 3), ballot(3, 2)] {
        let accepted = Some(Vote { ballot: ballot(1, 1), value: 'a' });
        messages.push((3, Message::Promise { ballot: other_ballot, accepted }));
        messages.extend([Phase::Elect, Phase::Decide].map(|phase| (3, refused(other_ballot, phase))));
    }

    let events = messages.into_iter().map(|(from, message)| Event::Receive { from: NodeId(from), message });
    for event in events.chain([Event::Start]) {
        for before in all_stages() {
            let mut after = before.clone();
            assert!(step(&mut after, event.clone()).is_empty() && after == before, "{before:?} {event:?}");
        }
    }
}

#[test]
fn counts_each_acceptors_promise_once() {
    let mut proposer = electing_proposer(Request::Propose('m'));
    assert!((0..5).all(|_| receive(&mut proposer, 1, promise(None)).is_empty()));
    assert_eq!(receive(&mut proposer, 2, promise(None)).sends.len(), 1);
    assert!(receive(&mut proposer, 3, promise(None)).is_empty(), "a late promise changes nothing");
}

#[test]
fn refusal_raises_only_the_next_ballot() {
    for before in all_stages() {
        for promised in [ballot(1, 1), CURRENT_BALLOT, ballot(2, 3), ballot(7, 1), ballot(7, 3)] {
            for phase in [Phase::Elect, Phase::Decide] {
                let mut after = before.clone();
                let out = receive(&mut after, 1, Message::Refused { ballot: CURRENT_BALLOT, promised, phase });

                let is_outbid = before.stage != Stage::Idle && promised > CURRENT_BALLOT;
                assert_eq!(out.timers, if is_outbid { vec![TimerOp::Set(Timer::Retry)] } else { vec![] });
                assert!(out.sends.is_empty() && out.records.is_empty() && out.sends_after_sync.is_empty());
                assert_eq!((&after.stage, after.opened), (&before.stage, before.opened));

                let out = step(&mut after, Event::Timeout(Timer::Retry));
                if before.stage == Stage::Idle {
                    assert!(out.is_empty(), "there is no ballot to repeat");
                } else {
                    let next_ballot = Ballot::above(Some(promised.max(CURRENT_BALLOT)), PROPOSER_ID).unwrap();
                    assert_eq!(out.records, [Record::Round(next_ballot)]);
                    assert_eq!(after.promised_by(), NodeSet::EMPTY, "old promises do not count");
                }
            }
        }
    }
}

#[test]
fn learn_request_proposes_only_a_reported_value() {
    let mut proposer = electing_proposer(Request::Learn);
    let out = elect(&mut proposer, CURRENT_BALLOT, None);
    assert_eq!(out.outputs, [Output::NothingChosen { below: CURRENT_BALLOT }]);
    assert_eq!(out.timers, [TimerOp::Cancel(Timer::Retry)]);
    assert!(out.sends.is_empty());
    assert_eq!(proposer.stage, Stage::Idle);

    let out =
        elect(&mut electing_proposer(Request::Learn), CURRENT_BALLOT, Some(Vote { ballot: ballot(1, 1), value: 'a' }));
    assert_eq!(out.sends[0].message, Message::Accept { ballot: CURRENT_BALLOT, value: 'a' });
}

#[test]
fn learn_request_needs_promises_made_after_it_arrived() {
    let mut proposer = electing_proposer(Request::Learn);
    receive(&mut proposer, 1, promise(None));

    // The other nodes may have chosen a value between the first promise and this request.
    assert!(step(&mut proposer, Event::Request(Request::Learn)).is_empty());
    let out = receive(&mut proposer, 2, promise(None));
    assert_eq!((out.outputs, out.records), (vec![], vec![Record::Round(ballot(3, 2))]), "the next ballot is open");

    let out = elect(&mut proposer, ballot(3, 2), Some(Vote { ballot: ballot(2, 3), value: 'z' }));
    assert_eq!(out.sends[0].message, Message::Accept { ballot: ballot(3, 2), value: 'z' });

    // A retry also asks all acceptors again, so one more ballot is enough.
    let mut proposer = electing_proposer(Request::Learn);
    step(&mut proposer, Event::Request(Request::Learn));
    step(&mut proposer, Event::Timeout(Timer::Retry));
    assert_eq!(elect(&mut proposer, ballot(3, 2), None).outputs, [Output::NothingChosen { below: ballot(3, 2) }]);
}

#[test]
fn keeps_the_first_requested_value() {
    for (first_request, expected_value) in [(Request::Propose('m'), 'm'), (Request::Learn, 'n')] {
        let mut proposer = electing_proposer(first_request);
        for request in [Request::Propose('n'), Request::Learn] {
            assert!(step(&mut proposer, Event::Request(request)).is_empty(), "the ballot is already open");
        }

        assert_eq!(
            elect(&mut proposer, CURRENT_BALLOT, None).sends[0].message,
            Message::Accept { ballot: CURRENT_BALLOT, value: expected_value }
        );
    }
}

#[test]
fn stops_once_the_value_is_learned() {
    for before in all_stages() {
        let mut after = before.clone();
        let out = receive(&mut after, 1, Message::Learn { value: 'z' });

        let was_active = before.stage != Stage::Idle;
        assert_eq!(out.timers, if was_active { vec![TimerOp::Cancel(Timer::Retry)] } else { vec![] });
        assert!(after.stage == Stage::Idle && after.pending == PendingRequest::Nothing, "{after:?}");
        assert_eq!(after.opened, before.opened);
        assert!(receive(&mut after, 3, promise(None)).is_empty());
    }
}

#[test]
fn no_ballot_is_used_twice_across_restarts() {
    let mut proposer = electing_proposer(Request::Propose('m'));
    assert_eq!(proposer.opened(), Some(CURRENT_BALLOT));
    step(&mut proposer, Event::Timeout(Timer::Retry));

    let mut restarted = Proposer::<char>::new(PROPOSER_ID, quorums());
    assert_eq!(restarted.opened(), None);
    for record in proposer.checkpoint() {
        restarted.replay(record);
    }
    assert_eq!(restarted.opened(), proposer.opened());

    let out = step(&mut restarted, Event::Request(Request::Propose('m')));
    assert_eq!(out.records, [Record::Round(ballot(4, 2))]);
}

#[test]
fn does_not_panic_when_rounds_run_out() {
    let mut proposer = electing_proposer(Request::Propose('m'));
    let promised = ballot(u64::MAX, 3);
    receive(&mut proposer, 1, Message::Refused { ballot: CURRENT_BALLOT, promised, phase: Phase::Elect });
    assert!(step(&mut proposer, Event::Timeout(Timer::Retry)).is_empty());
}

#[test]
#[should_panic(expected = "a ballot of another node")]
fn replay_panics_on_another_nodes_ballot() {
    Proposer::<char>::new(PROPOSER_ID, quorums()).replay(Record::Round(ballot(1, 1)));
}

#[test]
#[should_panic(expected = "ballots must increase")]
fn replay_panics_on_a_duplicate_ballot() {
    electing_proposer(Request::Learn).replay(Record::Round(CURRENT_BALLOT));
}

#[test]
fn the_retry_timer_waits_for_the_quorums_of_both_phases() {
    for (promises, votes) in [(3, 1), (1, 3)] {
        let quorums = Quorums::flexible(NodeSet::first(3), promises, votes).unwrap();
        let proposer = Proposer::<char>::new(PROPOSER_ID, quorums);

        assert_eq!(proposer.wait(Timer::Retry), Some(Wait::Decision));
        assert!(proposer.is_quorum(NodeSet::first(3)) && !proposer.is_quorum(NodeSet::first(2)));
    }
}

#[test]
fn only_replies_to_an_earlier_own_ballot_are_late() {
    let refusal = |refused| Message::Refused { ballot: refused, promised: ballot(9, 1), phase: Phase::Elect };
    let lateness = |proposer: &Proposer<char>, ballot| {
        let replies =
            [Message::Promise { ballot, accepted: None }, Message::Accepted { ballot, value: 'a' }, refusal(ballot)];
        replies.map(|reply| proposer.is_late_reply(&reply))
    };

    let mut proposer = electing_proposer(Request::Propose('a'));
    assert_eq!(lateness(&proposer, CURRENT_BALLOT), [false; 3]);
    assert_eq!(lateness(&proposer, ballot(2, 1)), [false; 3]);
    assert_eq!(lateness(&proposer, ballot(1, 2)), [true; 3]);

    // Once the current ballot has been refused, a late refusal no longer counts.
    receive(&mut proposer, 1, refusal(CURRENT_BALLOT));
    assert_eq!(lateness(&proposer, ballot(1, 2)), [true, true, false]);
}
