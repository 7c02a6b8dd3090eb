//! Tests every message in every stage of a small proposer, and checks the rule that selects each slot's value against
//! every pair of replies.

mod receivers;

use alloc::{vec, vec::Vec};

use paxos_messages::{
    Phase, Vote,
    multi::{Entry, Refusal, Until},
};
use paxos_process::Outgoing;

use super::{lead::AGAIN, *};
use crate::testing::{CURRENT, ME, ballot, quorums, receive, step};

const LOWER: [Ballot; 2] = [ballot(1, 1), ballot(1, 3)];
const WINDOW: u64 = 64;

const fn command(value: char) -> Entry<char> {
    Entry::Command(value)
}

fn receive_all(proposer: &mut Proposer<char>, from: u8, messages: Vec<Message<char>>) -> Vec<Message<char>> {
    messages.into_iter().flat_map(|message| receive(proposer, from, message).sends).map(|sent| sent.message).collect()
}

fn propose(proposer: &mut Proposer<char>) -> Effects<char> {
    step(proposer, Event::Request(Request::Propose('m')))
}

/// Tells the proposer that its own proposals below `slot` are chosen, and returns the messages that it sends.
fn learned(proposer: &mut Proposer<char>, slot: u64) -> Vec<Message<char>> {
    let (mut out, before) = (Effects::new(), proposer.clone());
    proposer.learned(Slot(slot), |slot| before.proposed(slot), &mut out);
    out.sends.into_iter().map(|sent| sent.message).collect()
}

/// A proposer that opened b1.2 (round 1 of node 2) before a restart and is now opening b2.2.
fn electing(window: u64) -> Proposer<char> {
    let mut proposer = Proposer::new(ME, quorums(), window);
    proposer.replay(Record::Round(ballot(1, 2)));
    let out = step(&mut proposer, Event::Request(Request::Campaign));
    assert_eq!(out.records, [Record::Round(CURRENT)]);
    assert!(out.sends.is_empty(), "no message leaves before the ballot is stable");
    let message = Message::Prepare { ballot: CURRENT, from: Slot(0) };
    assert_eq!(out.sends_after_sync, [Outgoing { to: NodeSet::first(3), message }]);
    proposer
}

/// A proposer in b2.2 that has received a promise, with no votes, from node 1.
fn with_one_promise(window: u64) -> Proposer<char> {
    let mut proposer = electing(window);
    assert_eq!(receive_all(&mut proposer, 1, answer(&[], 0)), []);
    proposer
}

/// A leader that has no values to recover.
fn leading(window: u64) -> Proposer<char> {
    let mut proposer = with_one_promise(window);
    assert_eq!(receive_all(&mut proposer, 3, answer(&[], 0)), []);
    assert_eq!(proposer.leads(), Some(CURRENT));
    proposer
}

/// One page of a reply from an acceptor that doesn't know of any chosen slots.
const fn page(from: Slot, until: Until, accepted: Option<Vote<Entry<char>>>) -> Message<char> {
    Message::Promise { ballot: CURRENT, from, until, chosen: Slot(0), accepted }
}

/// The slots and values of these messages, which must be proposals in the current ballot.
fn proposals(sent: impl IntoIterator<Item = Message<char>>) -> Vec<(u64, Entry<char>)> {
    let proposal = |message| match message {
        Message::Accept { ballot: CURRENT, slot, value, .. } => (slot.0, value),
        other => panic!("{other:?}"),
    };
    sent.into_iter().map(proposal).collect()
}

type Votes = Vec<(Slot, Vote<Entry<char>>)>;

/// The reply of an acceptor that has cast `votes` and knows that all slots below `chosen` are chosen.
fn answer(votes: &[(Slot, Vote<Entry<char>>)], chosen: u64) -> Vec<Message<char>> {
    let mut begins: Vec<_> = votes.iter().map(|(slot, vote)| (*slot, Some(vote.clone()))).collect();
    if begins.first().is_none_or(|(first, _)| *first != Slot(0)) {
        begins.insert(0, (Slot(0), None));
    }
    let page = |index: usize| {
        let (from, accepted) = begins[index].clone();
        let until = begins.get(index + 1).map_or(Until::End, |(next, _)| Until::Next(*next));
        Message::Promise { ballot: CURRENT, from, until, chosen: Slot(chosen), accepted }
    };
    (0..begins.len()).map(page).collect()
}

/// Every possible vote in a lower ballot, including no vote at all.
fn reports() -> Vec<Option<Vote<Entry<char>>>> {
    let votes = LOWER.iter().flat_map(|ballot| ['a', 'b'].map(|value| (*ballot, command(value))));
    core::iter::once(None).chain(votes.map(|(ballot, value)| Some(Vote { ballot, value }))).collect()
}

/// All reports about slots 1 and 2. Slot 0 has no vote, and slot 1 can be a gap before a vote in slot 2.
fn answers() -> Vec<Votes> {
    let in_slot = |slot| reports().into_iter().map(move |vote| vote.map(|vote| (Slot(slot), vote)));
    in_slot(1).flat_map(|one| in_slot(2).map(move |two| one.clone().into_iter().chain(two).collect())).collect()
}

#[test]
fn a_leader_proposes_the_highest_vote_or_a_noop_in_each_slot() {
    for (one, two) in answers().iter().flat_map(|one| answers().into_iter().map(move |two| (one.clone(), two))) {
        for (chosen_one, chosen_two) in (0..4).flat_map(|one| (0..4).map(move |two| (one, two))) {
            let mut proposer = electing(WINDOW);
            assert_eq!(receive_all(&mut proposer, 1, answer(&one, chosen_one)), [], "one promise is not a quorum");
            let sent = receive_all(&mut proposer, 3, answer(&two, chosen_two));
            // This restates the rule in a different form. In a real run, equal ballots carry equal values, so either
            // value is correct.
            let first = Slot(chosen_one.max(chosen_two));
            let votes = || one.iter().chain(&two).filter(|(slot, _)| first <= *slot);
            let end = votes().map(|(slot, _)| slot.next()).max().unwrap_or(first);
            assert_eq!((proposer.serves_from(), proposer.known_chosen()), (Some(end), first));
            assert_eq!(sent.len() as u64, end.0 - first.0, "{one:?} {two:?}: one proposal for each slot");
            for (message, at) in sent.into_iter().zip(first.0..) {
                let Message::Accept { ballot: CURRENT, slot, value, chosen: Slot(0) } = message else {
                    panic!("{message:?}")
                };
                assert_eq!(slot, Slot(at), "slot order, without a gap");
                let here = || votes().filter(|(of, _)| *of == slot).map(|(_, vote)| vote);
                let highest = here().map(|vote| vote.ballot).max();
                let mut allowed = here().filter(|vote| Some(vote.ballot) == highest).map(|vote| vote.value.clone());
                let fits = if highest.is_none() { value == Entry::Noop } else { allowed.any(|of| of == value) };
                assert!(fits, "{slot} {value:?} after {one:?} {two:?}");
            }
        }
    }
}

/// A promise counts only once all of its pages have arrived, regardless of their order and of duplicates.
#[test]
fn a_proposer_counts_only_complete_answers() {
    let vote = |ballot, value| Vote { ballot, value: command(value) };
    let votes = [(Slot(1), vote(LOWER[0], 'a')), (Slot(2), vote(LOWER[1], 'b')), (Slot(5), vote(LOWER[0], 'c'))];
    let pages = answer(&votes, 0);
    assert_eq!(pages.len(), 4);
    for order in 0..4_usize.pow(5) {
        let order: Vec<usize> = (0..5_u32).map(|digit| order / 4_usize.pow(digit) % 4).collect();
        let mut proposer = with_one_promise(WINDOW);
        let mut sent = Vec::new();
        for (index, page) in order.iter().enumerate() {
            let whole = (0..4).all(|page| order[..=index].contains(&page));
            sent.extend(receive_all(&mut proposer, 3, vec![pages[*page].clone(), pages[*page].clone()]));
            assert_eq!(proposer.leads().is_some(), whole, "{order:?} after {index}");
        }
        let slots = if proposer.leads().is_some() { 6 } else { 0 };
        assert_eq!(sent.len(), slots, "{order:?}: the leader proposes each value once");
    }
}

/// Node 1 has replied up to slot 7, node 3 in full, and node 2 not at all. The proposer asks for the rest.
#[test]
fn a_proposer_asks_for_the_rest_of_an_answer() {
    let mut proposer = electing(WINDOW);
    let vote = Some(Vote { ballot: LOWER[0], value: command('a') });
    let first = page(Slot(0), Until::Ask(Slot(7)), vote.clone());
    receive_all(&mut proposer, 3, answer(&[], 0));
    let prepare = |from| Message::Prepare { ballot: CURRENT, from: Slot(from) };
    let asks = |node, from| Outgoing { to: NodeSet::only(NodeId(node)), message: prepare(from) };
    assert_eq!(receive(&mut proposer, 1, first.clone()).sends, [asks(1, 7)]);
    assert!(receive(&mut proposer, 1, first).is_empty(), "a repeated message has no effect");
    assert!(proposer.is_electing(), "the answer is incomplete");
    let mut out = Effects::new();
    proposer.ask_again(&mut out);
    assert_eq!(out.sends_after_sync, [asks(1, 7), asks(2, 0)]);
    receive_all(&mut proposer, 1, vec![page(Slot(7), Until::End, vote)]);
    assert_eq!((proposer.leads(), proposer.serves_from()), (Some(CURRENT), Some(Slot(8))));
}

/// The acceptor has replied twice, and forgot its votes below slot 5 in between. The second reply contains no votes for
/// those slots, so they must count as chosen even if a page from the first reply arrives later.
#[test]
fn the_highest_chosen_slot_of_all_pages_counts() {
    let vote = Some(Vote { ballot: LOWER[0], value: command('a') });
    let (from, until) = (Slot(0), Until::Next(Slot(5)));
    let newer = Message::Promise { ballot: CURRENT, from, until, chosen: Slot(5), accepted: None };
    let older = page(Slot(5), Until::End, vote);
    for pages in [vec![newer.clone(), older.clone()], vec![older, newer]] {
        assert_eq!(proposals(receive_all(&mut with_one_promise(WINDOW), 3, pages)), [(5, command('a'))]);
    }
}

#[test]
fn a_leader_knows_the_slots_for_which_it_has_not_asked_to_be_chosen() {
    let mut proposer = Proposer::new(ME, quorums(), WINDOW);
    proposer.replay(Record::Round(ballot(1, 2)));
    learned(&mut proposer, 4);
    step(&mut proposer, Event::Request(Request::Campaign));
    [1, 3].into_iter().for_each(|node| _ = receive(&mut proposer, node, page(Slot(4), Until::End, None)));
    assert_eq!((proposer.known_chosen(), proposer.serves_from()), (Slot(4), Some(Slot(4))));
}

/// In every stage, a reply counts only if it comes from a member and is for the current ballot.
#[test]
fn a_proposer_counts_only_answers_of_members_to_its_ballot() {
    let stages = [Proposer::new(ME, quorums(), WINDOW), electing(WINDOW), leading(WINDOW)];
    let ballots = [ballot(1, 1), ballot(1, 2), CURRENT, ballot(2, 3), ballot(3, 1)];
    for before in &stages {
        for (ballot, promised) in ballots.iter().flat_map(|one| ballots.iter().map(move |two| (*one, *two))) {
            for (from, phase) in [(1, Phase::Elect), (1, Phase::Decide), (1, Phase::Learn), (9, Phase::Elect)] {
                let mut after = before.clone();
                assert!(receive(&mut after, from, Message::Refused { ballot, promised, phase }).is_empty());
                let counts = Some(ballot) == before.opened && from == 1;
                let deposed = counts && before.leads().is_some() && CURRENT < promised;
                let outbid = if counts { before.outbid.max(Some(promised)) } else { before.outbid };
                let stage = if deposed { Stage::Idle } else { before.stage.clone() };
                assert_eq!(after, Proposer { outbid, stage, ..before.clone() }, "{ballot} {promised} {from}");
            }
        }
        for (ballot, from) in ballots.into_iter().flat_map(|ballot| [(ballot, 1), (ballot, 9)]) {
            let counts = Some(ballot) == before.opened && from == 1 && before.is_electing();
            let mut after = before.clone();
            let (slot, until) = (Slot(0), Until::End);
            receive(&mut after, from, Message::Promise { ballot, from: slot, until, chosen: slot, accepted: None });
            assert_eq!(after == *before, !counts, "{ballot} {from}: {after:?}");
        }
    }
}

#[test]
fn a_proposer_opens_a_ballot_above_all_known_ones() {
    for known in [None, Some(ballot(1, 1)), Some(CURRENT), Some(ballot(2, 3)), Some(ballot(7, 1))] {
        let mut proposer = electing(WINDOW);
        proposer.heard_of(known);
        proposer.heard_of(Some(LOWER[0])); // a late report
        let out = step(&mut proposer, Event::Request(Request::Campaign));
        let opened = proposer.opened().expect("the proposer has opened a ballot");
        assert!(CURRENT < opened && known < Some(opened) && opened.node == ME, "{opened} after {known:?}");
        assert_eq!(out.records, [Record::Round(opened)]);
    }
    let mut proposer = electing(WINDOW);
    proposer.heard_of(Some(ballot(u64::MAX, 3)));
    assert!(step(&mut proposer, Event::Request(Request::Campaign)).is_empty(), "there is no higher round");
    assert!(!proposer.is_electing() && proposer.leads().is_none());
}

#[test]
fn a_proposer_waits_for_the_promise_of_a_needed_node() {
    let mut proposer = Proposer::<char>::new(ME, quorums(), WINDOW);
    proposer.replay(Record::Round(ballot(1, 2)));
    proposer.open(NodeSet::only(NodeId(1)), &mut Effects::new());
    receive_all(&mut proposer, 2, answer(&[], 0));
    receive_all(&mut proposer, 3, answer(&[], 0));
    assert!(proposer.is_electing(), "the promise of the needed node is missing");
    receive_all(&mut proposer, 1, answer(&[], 0));
    assert_eq!(proposer.promised_by(), NodeSet::first(3));
}

/// A leader accepts commands until its window is full and then rejects them. Learning that slots are chosen frees up
/// room in the window.
#[test]
fn a_leader_refuses_commands_when_its_window_is_full() {
    for window in 1..5 {
        let mut proposer = leading(window);
        let mut next = 0;
        for learnt in [0, 0, 1, 3, 3, 9] {
            assert_eq!(learned(&mut proposer, learnt), []);
            next = learnt.max(next);
            for _ in 0..window + 1 {
                let out = propose(&mut proposer);
                if next < learnt + window {
                    let (slot, value, chosen) = (Slot(next), command('m'), Slot(learnt));
                    let message = Message::Accept { ballot: CURRENT, slot, value, chosen };
                    assert_eq!(out.sends, [Outgoing { to: NodeSet::first(3), message }]);
                    next += 1;
                } else {
                    assert!(out.sends.is_empty());
                    assert_eq!(out.outputs, [Output::Refused { value: 'm', why: Refusal::Busy }]);
                }
            }
        }
    }
}

/// A leader proposes the recovered values first, within the same window, and doesn't accept commands until they are
/// chosen.
#[test]
fn a_leader_proposes_recovered_values_first() {
    for window in 1..6 {
        let mut proposer = with_one_promise(window);
        let last = (Slot(3), Vote { ballot: LOWER[0], value: command('a') });
        let mut sent = receive_all(&mut proposer, 3, answer(&[last], 0));
        for learnt in 0..4 {
            sent.extend(learned(&mut proposer, learnt));
            assert_eq!(sent.len() as u64, (learnt + window).min(4), "window {window}, learned {learnt}");
            let out = propose(&mut proposer);
            assert_eq!(out.outputs, [Output::Refused { value: 'm', why: Refusal::Busy }]);
        }
        assert_eq!(proposals(sent), [(0, Entry::Noop), (1, Entry::Noop), (2, Entry::Noop), (3, command('a'))]);
        assert_eq!(learned(&mut proposer, 4), []);
        assert_eq!(propose(&mut proposer).sends.len(), 1);
    }
}

#[test]
fn a_leader_does_not_propose_learned_slots_again() {
    let mut proposer = with_one_promise(1);
    let votes: Votes = (0..4).map(|slot| (Slot(slot), Vote { ballot: LOWER[0], value: command('a') })).collect();
    assert_eq!(receive_all(&mut proposer, 3, answer(&votes, 0)).len(), 1, "s0: the window is 1");
    assert_eq!(proposals(learned(&mut proposer, 3)), [(3, command('a'))], "s1 and s2 are already learned");
}

/// A leader steps down if a slot's chosen value is unknown or differs from its own proposal, because a leader with a
/// higher ballot has then replaced it.
#[test]
fn a_replaced_leader_stops() {
    let cases = [(1, 0, true), (2, 0, true), (2, 1, true), (1, 1, false), (2, 2, false), (0, 0, false)];
    for (upto, other, stops) in cases {
        for chosen in [Some(command('z')), Some(Entry::Noop), None] {
            let mut proposer = leading(WINDOW);
            for _ in 0..3 {
                propose(&mut proposer);
            }
            let (mut out, mine) = (Effects::new(), command('m'));
            let learned = |slot| if slot == Slot(other) { chosen.as_ref() } else { Some(&mine) };
            proposer.learned(Slot(upto), learned, &mut out);
            assert_eq!(proposer.leads().is_none(), stops, "learned to {upto}, s{other} is {chosen:?}");
            assert!(out.is_empty());
        }
    }
}

#[test]
fn a_proposer_that_does_not_lead_refuses_commands() {
    for mut proposer in [Proposer::new(ME, quorums(), WINDOW), electing(WINDOW)] {
        let out = propose(&mut proposer);
        assert_eq!(out.outputs, [Output::Refused { value: 'm', why: Refusal::NotLeader(None) }]);
        assert!(step(&mut proposer, Event::Timeout(Timer::Heartbeat)).is_empty());
    }
}

/// A proposal is retransmitted only to acceptors that haven't voted for it, and not at all if they all have.
#[test]
fn a_leader_repeats_a_proposal_to_acceptors_without_a_vote() {
    let mut proposer = leading(WINDOW);
    for value in ['m', 'n', 'o'] {
        step(&mut proposer, Event::Request(Request::Propose(value)));
    }
    step(&mut proposer, Event::Timeout(Timer::Heartbeat));
    let members = quorums().members();
    let voted = |slot: Slot| [NodeSet::EMPTY, members.without(NodeId(3)), members][slot.0 as usize];
    let mut out = Effects::new();
    proposer.again(voted, &mut out);
    let receivers: Vec<_> = out.sends.iter().map(|sent| sent.to).collect();
    assert_eq!(receivers, [members, NodeSet::only(NodeId(3))]);
}

/// A proposal is retransmitted only if it was already in flight at the previous heartbeat and no slot has been learned
/// for some time. On a slow link, the votes may still be on their way.
#[test]
fn a_leader_repeats_proposals_after_two_heartbeats() {
    let heartbeat = |proposer: &mut Proposer<char>| {
        proposals(step(proposer, Event::Timeout(Timer::Heartbeat)).sends.into_iter().map(|sent| sent.message))
    };
    let both = |slots: [u64; 2]| slots.map(|slot| (slot, command('m'))).to_vec();
    let mut proposer = leading(WINDOW);
    propose(&mut proposer);
    propose(&mut proposer);
    assert_eq!(heartbeat(&mut proposer), [], "the proposals are new");
    propose(&mut proposer);
    assert_eq!(heartbeat(&mut proposer), both([0, 1]));
    learned(&mut proposer, 1);
    assert_eq!([1, 2, 3].map(|_| heartbeat(&mut proposer)), [vec![], vec![], both([1, 2])]);
    for _ in 0..WINDOW {
        propose(&mut proposer);
    }
    let most = (0..8).map(|_| heartbeat(&mut proposer).len()).max();
    assert_eq!(most, Some(AGAIN), "the number of repeated proposals is limited");
}

/// A member that reports wrong slots can keep this leader from accepting commands, but can't do any other harm.
#[test]
fn a_proposer_survives_a_wrong_acceptor() {
    let far = [Slot(0), Slot(1 << 40), Slot(u64::MAX - 1), Slot(u64::MAX)];
    for (slot, chosen) in far.iter().flat_map(|slot| far.iter().map(move |chosen| (*slot, *chosen))) {
        for until in far.iter().flat_map(|slot| [Until::Next(*slot), Until::Ask(*slot), Until::End]) {
            let mut proposer = with_one_promise(WINDOW);
            let vote = Some(Vote { ballot: LOWER[0], value: command('a') });
            let page = |from, until, accepted| Message::Promise { ballot: CURRENT, from, until, chosen, accepted };
            let pages = vec![page(Slot(0), until, vote.clone()), page(slot, until, vote), page(slot, Until::End, None)];
            let mut sent = receive_all(&mut proposer, 3, pages).len();
            sent += propose(&mut proposer).sends.len();
            sent += learned(&mut proposer, 5).len();
            sent += step(&mut proposer, Event::Timeout(Timer::Heartbeat)).sends.len();
            assert!(sent <= 4 + 2 * WINDOW as usize + AGAIN, "{slot} {chosen} {until:?}: {sent}");
        }
    }
}

#[test]
fn a_proposer_survives_the_lowest_round_and_the_last_slot() {
    let mut proposer = Proposer::<char>::new(ME, quorums(), WINDOW);
    proposer.heard_of(Some(ballot(0, 1)));
    assert_eq!(proposer.checkpoint(), []);
    let mut proposer = leading(WINDOW);
    learned(&mut proposer, u64::MAX - 1);
    assert!(!proposer.has_room());
}

#[test]
fn a_restarted_proposer_opens_a_higher_ballot() {
    let mut original = electing(WINDOW);
    step(&mut original, Event::Request(Request::Campaign));
    let mut replayed = Proposer::<char>::new(ME, quorums(), WINDOW);
    for records in [original.checkpoint(), vec![Record::Recalled(Some(ballot(9, 1)), Slot(3))]] {
        records.into_iter().for_each(|record| replayed.replay(record));
        assert_eq!(replayed.opened(), original.opened());
    }
    assert_eq!(replayed.checkpoint(), [Record::Round(ballot(8, 2))], "the ballot before the next one");
    step(&mut replayed, Event::Request(Request::Campaign));
    assert_eq!(replayed.opened(), Some(ballot(9, 2)), "the next ballot is above the recovered one");
}

#[test]
#[should_panic(expected = "ballots must increase")]
fn a_proposer_refuses_a_log_with_a_repeated_ballot() {
    electing(WINDOW).replay(Record::Round(CURRENT));
}

#[test]
#[should_panic(expected = "a ballot of another node")]
fn a_proposer_refuses_the_log_of_another_node() {
    electing(WINDOW).replay(Record::Round(ballot(3, 1)));
}

/// If an acceptor reports two votes for a slot, the higher one counts, whichever arrives first. A correct acceptor
/// never does this, because after its promise it no longer votes in lower ballots.
#[test]
fn a_proposer_counts_the_higher_of_two_votes_in_a_slot() {
    let vote = |round, value| Some(Vote { ballot: ballot(round, 1), value: command(value) });
    for pages in [[('o', 0), ('n', 1)], [('n', 1), ('o', 0)]] {
        let mut proposer = electing(WINDOW);
        for ((value, round), until) in pages.into_iter().zip([5, 9]) {
            receive(&mut proposer, 1, page(Slot(0), Until::Next(Slot(until)), vote(round, value)));
        }
        receive(&mut proposer, 1, page(Slot(5), Until::End, None));
        assert_eq!(proposals(receive_all(&mut proposer, 3, answer(&[], 0))), [(0, command('n'))], "{pages:?}");
    }
}

/// Backs up the documentation, which says that the node must send heartbeats and must not put `known_chosen` in them.
#[test]
fn a_leader_sends_no_heartbeat_and_known_chosen_stays_as_at_its_election() {
    let (mut proposer, mut out) = (Proposer::new(ME, Quorums::majority(NodeSet::only(ME)).unwrap(), 1), Effects::new());
    proposer.open(NodeSet::EMPTY, &mut out);
    let ballot = proposer.opened().unwrap();
    let message = Message::Promise { ballot, from: Slot(0), until: Until::End, chosen: Slot(0), accepted: None };
    proposer.step(Event::Receive { from: ME, message }, &mut out);
    proposer.step(Event::Request(Request::Propose('a')), &mut out);
    proposer.learned(Slot(1), |_| Some(&Entry::Command('a')), &mut out);
    assert_eq!((proposer.leads(), proposer.known_chosen()), (Some(ballot), Slot(0)));
    assert!(step(&mut proposer, Event::Timeout(Timer::Heartbeat)).is_empty());
}

#[test]
#[should_panic(expected = "at least one slot")]
fn a_proposer_refuses_an_empty_window() {
    _ = Proposer::<char>::new(ME, quorums(), 0);
}
