//! Pins the `Display` output of messages, records, timers, requests and outputs, because other code relies on it as a
//! stable format. Saved scripts select messages and timers by their text, and replaying a `paxos-run/1` recording
//! compares the text of records and outputs. The text of a `NodeSet` or `Quorums` is part of a node's identity, which
//! is stored on disk and sent to its peers.
//!
//! The expected strings are written out here because `UPDATE_GOLDEN=1` would hide a change in a golden file. To show
//! users different wording, change the code that presents the value and leave its `Display` output alone.
//!
//! In these strings, `n2` is a node, `s4` a slot and `t3` a Raft term. `b2.3` is the ballot of node 3 in round 2, and
//! `c5.1` is command number 5 of node 1.

use std::{
    fmt::{Debug, Display},
    str::FromStr,
    sync::Arc,
};

use paxos_cas::{Edit, Register};
use paxos_epaxos::{Content, Deps, Note, Page, Report};
use paxos_messages::{
    Ballot, CommandId, Phase, Slot, Vote,
    multi::{self, Entry, Proposals, Refusal, SnapshotPart, Until},
    single,
};
use paxos_process::{Effects, Event, NodeId, NodeSet, Process};
use paxos_quorums::{Quorums, Rule};
use paxos_raft::{Position, Term};

#[test]
fn node_set_quorum_and_phase_formats_are_stable() {
    assert_displays(NodeSet::first(3), "{n1,n2,n3}");

    for (rule, node_count, expected) in [
        ("majority", 3, "2 of 3"),
        ("flexible 3 2", 4, "phase 1: 3, phase 2: 2 of 4"),
        ("grid 2", 6, "grid of 2 columns of 6"),
        ("weighted 3 2:2,1,1", 3, "phase 1: 3, phase 2: 2 of weights 2,1,1"),
        ("fast", 5, "3 of 5, fast 4"),
        ("fast 4 4", 5, "4 of 5, fast 4"),
    ] {
        assert_round_trips::<Rule>(&[rule]);
        assert_displays(rule.parse::<Rule>().unwrap().of(NodeSet::first(node_count)).unwrap(), expected);
    }

    assert_eq!(Phase::ALL.map(|phase| phase.to_string()), ["elect", "propose", "decide", "learn"]);
}

#[test]
fn single_decree_paxos_formats_are_stable() {
    type Message = single::Message<char>;
    type Record = single::Record<char>;
    type Output = single::Output<char>;

    let ballot = BALLOT;
    let vote = Vote { ballot: LOWER_BALLOT, value: 'a' };

    assert_displays(Message::Prepare { ballot }, "Prepare b2.3");
    assert_displays(Message::Promise { ballot, accepted: None }, "Promise b2.3");
    assert_displays(Message::Promise { ballot, accepted: Some(vote) }, "Promise b2.3 voted a in b1.2");
    assert_displays(Message::Accept { ballot, value: 'a' }, "Accept b2.3 a");
    assert_displays(Message::Accepted { ballot, value: 'a' }, "Accepted b2.3 a");
    assert_displays(
        Message::Refused { ballot: LOWER_BALLOT, promised: ballot, phase: Phase::Elect },
        "Refused b1.2 for b2.3",
    );
    assert_displays(Message::Learn { value: 'a' }, "Learn a");

    assert_displays(Record::Round(ballot), "Round b2.3");
    assert_displays(Record::Promised(ballot), "Promised b2.3");
    assert_displays(Record::Accepted(Vote { ballot, value: 'a' }), "Accepted b2.3 a");

    assert_displays(single::Timer::Retry, "Retry");
    assert_round_trips::<single::Request<char>>(&["propose a", "learn"]);
    assert_displays(Output::Learned('a'), "learned a");
    assert_displays(Output::NothingChosen { below: ballot }, "nothing is chosen below b2.3");
}

#[test]
fn multi_paxos_message_formats_are_stable() {
    type Message = multi::Message<char>;

    let ballot = BALLOT;
    let slot = Slot(4);
    let first_slot = Slot(4);
    let chosen = Slot(2);
    let promise = |until, accepted| Message::Promise { ballot, from: first_slot, until, chosen, accepted };

    // Elections.
    assert_displays(Message::Probe { round: 7 }, "Probe 7");
    assert_displays(Message::Willing { round: 7, promised: Some(ballot) }, "Willing 7");
    assert_displays(Message::Campaign, "Campaign");
    assert_displays(Message::Prepare { ballot, from: first_slot }, "Prepare b2.3 from s4");
    assert_displays(promise(Until::End, None), "Promise b2.3 s4.., chosen below s2");
    assert_displays(promise(Until::Ask(Slot(6)), None), "Promise b2.3 s4..s6?, chosen below s2");
    assert_displays(promise(Until::Next(Slot(6)), Some(VOTE)), "Promise b2.3 s4..s6 voted a in b1.2, chosen below s2");

    // Proposals and votes.
    assert_displays(Message::Accept { ballot, slot, value: ENTRY_A, chosen }, "Accept b2.3 s4 a, chosen below s2");
    assert_displays(Message::Accepted { ballot, slot }, "Accepted b2.3 s4");
    assert_displays(
        Message::Refused { ballot: LOWER_BALLOT, promised: ballot, phase: Phase::Elect },
        "Refused b1.2 for b2.3",
    );

    // Heartbeats.
    assert_displays(
        Message::Heartbeat { ballot, round: 7, chosen, everywhere: Slot(1) },
        "Heartbeat b2.3 round 7, chosen below s2, everywhere s1",
    );
    assert_displays(Message::Alive { ballot, round: 7, learned: slot }, "Alive b2.3 round 7, learned s4");

    // Catching up.
    assert_displays(Message::Fetch { from: first_slot, partial: None }, "Fetch from s4");
    assert_displays(
        Message::Fetch { from: first_slot, partial: Some((Slot(9), 0)) },
        "Fetch from s4, has the value of s9",
    );
    assert_displays(
        Message::Fetch { from: first_slot, partial: Some((Slot(9), 5)) },
        "Fetch from s4, has 5 bytes of the snapshot to s9",
    );
    assert_displays(Message::Learn { slot, value: Entry::Noop }, "Learn s4 no-op");
    assert_displays(Message::Snapshot(snapshot_part()), "Snapshot to s9, bytes 1..3 of 5: xy");

    // Recovery from a lost disk.
    assert_displays(Message::Recall { incarnation: 7 }, "Recall");
    assert_displays(Message::Remind { incarnation: 7, highest: Some(ballot) }, "Remind b2.3");
    assert_displays(Message::Remind { incarnation: 7, highest: None }, "Remind no ballot");

    // Batches, and snapshots that carry the membership.
    assert_displays(
        Message::AcceptAll { proposals: proposals(), chosen },
        "Accept b2.3 s4..s6 a no-op, chosen below s2",
    );
    assert_displays(Message::AcceptedAll { ballot, from: first_slot, until: Slot(6) }, "Accepted b2.3 s4..s6");
    assert_displays(
        Message::SnapshotAndMembers(snapshot_part(), "members".into()),
        "Snapshot to s9, bytes 1..3 of 5: xy, members",
    );
}

#[test]
fn multi_paxos_record_formats_are_stable() {
    type Record = multi::Record<char>;

    assert_displays(Record::Round(BALLOT), "Round b2.3");
    assert_displays(Record::Promised(BALLOT), "Promised b2.3");
    assert_displays(Record::Accepted(Slot(4), VOTE), "Accepted b1.2 s4 a");
    assert_displays(Record::Chosen(BALLOT, Slot(4)), "Chosen to s4 by b2.3");
    assert_displays(Record::Learned(Slot(4), ENTRY_A), "Learned s4 a");
    assert_displays(Record::Snapshot(snapshot_part()), "Snapshot to s9, bytes 1..3 of 5: xy");

    assert_displays(Record::Forgotten(7), "Forgotten");
    assert_displays(Record::Recalled(Some(BALLOT), Slot(4)), "Recalled b2.3 from s4");
    assert_displays(Record::Recalled(None, Slot(4)), "Recalled nothing from s4");
    assert_displays(Record::AcceptedAll(proposals()), "Accepted b2.3 s4..s6 a no-op");
    assert_displays(
        Record::SnapshotAndMembers(snapshot_part(), "members".into()),
        "Snapshot to s9, bytes 1..3 of 5: xy, members",
    );
    assert_displays(Record::Settled(Slot(4)), "Settled below s4");
    assert_displays(Record::Identity("text".into()), "Identity text");
}

#[test]
fn log_timer_request_and_output_formats_are_stable() {
    type Output = multi::Output<char>;

    assert_displays(multi::Timer::Heartbeat, "Heartbeat");
    assert_displays(multi::Timer::Election, "Election");
    assert_displays(multi::Timer::Suspicion, "Suspicion");
    assert_displays(multi::Timer::Lease(7), "Lease7");

    assert_round_trips::<multi::Request<char>>(&["propose a", "read 7", "compact s4 xy", "campaign", "transfer n2"]);

    assert_displays(Output::Chosen { slot: Slot(4), value: ENTRY_A }, "s4 is a");
    assert_displays(Output::Installed { upto: Slot(4), state: "xy".into() }, "state to s4 is xy");
    assert_displays(Output::Installed { upto: Slot(4), state: "\n\n".into() }, "state to s4 is <2 bytes>");
    assert_displays(Output::Leads { ballot: BALLOT }, "leads in b2.3");
    assert_displays(Output::Follows { leader: Some(N2) }, "follows n2");
    assert_displays(Output::Follows { leader: None }, "knows no leader");
    assert_displays(Output::Refused { value: 'a', why: Refusal::Busy }, "refuses a: busy, try again");
    assert_displays(Output::Refused { value: 'a', why: Refusal::NotLeader(Some(N2)) }, "refuses a: n2 leads");
    assert_displays(Output::Readable(7), "may answer read 7");
    assert_displays(
        Output::Unreadable { read: 7, why: Refusal::NotLeader(None) },
        "may not answer read 7: no leader is known",
    );
}

#[test]
fn paxos_small_formats_are_stable() {
    type Message = paxos_small::Message<char>;
    type Record = paxos_small::Record<char>;

    let ballot = BALLOT;
    let slot = Slot(4);

    assert_displays(Message::Prepare { ballot, first: slot }, "Prepare b2.3 from s4");
    assert_displays(Message::Promise { ballot, votes: [(slot, VOTE)].into() }, "Promise b2.3 (s4 a in b1.2)");
    assert_displays(Message::Accept { ballot, slot, value: ENTRY_A }, "Accept b2.3 s4 a");
    assert_displays(Message::Accepted { ballot, slot }, "Accepted b2.3 s4");
    assert_displays(Message::Refused { promised: ballot }, "Refused for b2.3");
    assert_displays(Message::Heartbeat { ballot, chosen_below: slot }, "Heartbeat b2.3 chosen below s4");
    assert_displays(Message::Alive { missing: slot }, "Alive learned below s4");
    assert_displays(Message::Learn { slot, value: ENTRY_A }, "Learn s4 a");

    assert_displays(Record::Promised(ballot), "Promised b2.3");
    assert_displays(Record::Accepted(slot, VOTE), "Accepted b1.2 s4 a");
    assert_displays(Record::Learned(slot, ENTRY_A), "Learned s4 a");
}

#[test]
fn leaderless_log_formats_are_stable() {
    type Message = paxos_instances::Message<char>;
    type Record = paxos_instances::Record<char>;

    let slot = Slot(4);
    let end_slot = Slot(9);

    assert_displays(Message::Instance(slot, single::Message::Learn { value: ENTRY_A }), "s4 Learn a");
    assert_displays(Message::Ask { incarnation: 1, question: 7 }, "Ask 7");
    assert_displays(Message::Heard { incarnation: 1, question: 7, upto: end_slot }, "Heard 7 to s9");
    assert_displays(Message::Learned { upto: end_slot }, "Learned to s9");
    assert_displays(Message::Fetch { from: slot, partial: None }, "Fetch from s4");
    assert_displays(Message::Fetch { from: slot, partial: Some((end_slot, 0)) }, "Fetch from s4, has the value of s9");
    assert_displays(
        Message::Fetch { from: slot, partial: Some((end_slot, 5)) },
        "Fetch from s4, has 5 bytes of the snapshot to s9",
    );
    assert_displays(Message::Snapshot(snapshot_part()), "Snapshot to s9, bytes 1..3 of 5: xy");

    assert_displays(Record::Instance(slot, single::Record::Promised(BALLOT)), "s4 Promised b2.3");
    assert_displays(Record::Chosen(end_slot), "Chosen to s9");
    assert_displays(Record::Learned(slot, ENTRY_A), "Learned s4 a");
    assert_displays(Record::Snapshot(snapshot_part()), "Snapshot to s9, bytes 1..3 of 5: xy");
    assert_displays(Record::Incarnation(7), "Life 7");
}

#[test]
fn raft_formats_are_stable() {
    type Message = paxos_raft::Message<char>;
    type Record = paxos_raft::Record<char>;

    let term = Term(3);
    let old_term = Term(2);
    let chosen = Slot(2);
    let everywhere = Slot(1);
    let round = 7;
    let previous_position = Position { term: old_term, end: Slot(4) };
    let entries = || Arc::new(vec![(old_term, ENTRY_A), (term, Entry::Noop)]);
    let append = |entry| Message::AppendEntries { term, before: previous_position, entry, chosen, everywhere, round };

    // Elections.
    assert_displays(Message::PreVote { round, last: previous_position }, "PreVote 7, log t2 s4");
    assert_displays(Message::Willing { round, term }, "Willing 7");
    assert_displays(Message::RequestVote { term, last: previous_position }, "RequestVote t3, log t2 s4");
    assert_displays(Message::Vote { term }, "Vote t3");
    assert_displays(Message::Refused { term, phase: Phase::Elect }, "Refused for t3");

    // Log replication.
    assert_displays(append(Some((old_term, ENTRY_A))), "AppendEntries t3 behind t2 s4: a of t2, chosen below s2");
    assert_displays(append(None), "AppendEntries t3 behind t2 s4: nothing, chosen below s2, everywhere s1, round 7");
    assert_displays(
        Message::AppendAll { term, before: previous_position, entries: entries(), chosen, everywhere, round },
        "AppendEntries t3 behind t2 s4: a of t2, no-op of t3, chosen below s2",
    );
    assert_displays(Message::Appended { term, matched: Slot(5), round }, "Appended t3 to s5, round 7");
    assert_displays(
        Message::Behind { term, refused: Slot(5), hint: previous_position, round },
        "Behind t3 at s5, perhaps t2 s4",
    );

    // Snapshots and leadership transfer.
    assert_displays(
        Message::InstallSnapshot { term, last: old_term, part: snapshot_part() },
        "InstallSnapshot t3 of t2 to s9, bytes 1..3 of 5: xy",
    );
    assert_displays(
        Message::InstallSnapshotAndMembers { term, last: old_term, part: snapshot_part(), members: "members".into() },
        "InstallSnapshot t3 of t2 to s9, bytes 1..3 of 5: xy, members",
    );
    assert_displays(Message::Received { term, upto: Slot(9), bytes: 3 }, "Received t3 3 bytes of the snapshot to s9");
    assert_displays(Message::TimeoutNow { term }, "TimeoutNow t3");

    assert_displays(Record::Term(term), "Term t3");
    assert_displays(Record::Voted(term, N2), "Voted t3 for n2");
    assert_displays(Record::Appended(Slot(4), term, ENTRY_A), "Appended s4 a of t3");
    assert_displays(Record::AppendedAll(Slot(4), entries()), "Appended s4 a of t2 no-op of t3");
    assert_displays(Record::Snapshot(old_term, snapshot_part()), "Snapshot of t2 to s9, bytes 1..3 of 5: xy");
    assert_displays(
        Record::SnapshotAndMembers(old_term, snapshot_part(), "members".into()),
        "Snapshot of t2 to s9, bytes 1..3 of 5: xy, members",
    );
    assert_displays(Record::Identity("text".into()), "Identity text");
}

/// `paxos-server` uses the start of this panic message to recognise that the replicas disagree, and then protects the
/// node's data.
#[test]
#[should_panic(expected = "Election Safety: ")]
fn two_raft_leaders_in_one_term_panic_with_a_stable_prefix() {
    let mut node = paxos_raft::Replica::<char>::shipped(NodeId(1), Quorums::majority(NodeSet::first(3)).unwrap());

    let term = Term(1);
    let before = Position::ORIGIN;
    let chosen = Slot(0);
    let vote_from = |from| Event::Receive { from, message: paxos_raft::Message::Vote { term } };
    let entry = Some((term, ENTRY_A));
    let message = paxos_raft::Message::AppendEntries { term, before, entry, chosen, everywhere: chosen, round: 0 };
    let append_from_rival = Event::Receive { from: NodeId(3), message };

    // n1 wins term 1 and then receives an entry from another leader of the same term.
    for event in
        [Event::Start, Event::Request(multi::Request::Campaign), vote_from(NodeId(1)), vote_from(N2), append_from_rival]
    {
        node.step(event, &mut Effects::new());
    }
}

#[test]
fn caspaxos_formats_are_stable() {
    type Message = paxos_cas::Message<char, char>;
    type Record = paxos_cas::Record<char, char>;
    type Output = paxos_cas::Output<char, Edit, char, char>;

    let key = 'x';
    let ballot = BALLOT;
    let register = 'a';
    let members = NodeSet::first(2);
    let promise = |accepted, forgotten| Message::Promise { key, ballot, accepted, forgotten };

    assert_displays(Register::<char>::empty(None), "nothing");

    assert_displays(Message::Prepare { key, ballot }, "Prepare x b2.3");
    assert_displays(
        promise(Some(Vote { ballot: LOWER_BALLOT, value: register }), None),
        "Promise x b2.3 voted a in b1.2",
    );
    assert_displays(promise(None, Some(LOWER_BALLOT)), "Promise x b2.3 forgotten to b1.2");
    assert_displays(Message::Accept { key, ballot, register, next: None }, "Accept x b2.3 a");
    assert_displays(
        Message::Accept { key, ballot: LOWER_BALLOT, register, next: Some(ballot) },
        "Accept x b1.2 a, next b2.3",
    );
    assert_displays(Message::Accepted { key, ballot }, "Accepted x b2.3");
    assert_displays(
        Message::Refused { key, ballot: LOWER_BALLOT, promised: ballot, phase: Phase::Elect },
        "Refused x b1.2 for b2.3",
    );
    assert_displays(Message::Forget { key, ballot }, "Forget x b2.3");
    assert_displays(Message::Settled { members }, "Settled {n1,n2}");
    assert_displays(
        Message::AcceptEmpty { key, ballot, register, members },
        "AcceptEmpty x b2.3 a, if the acceptors are {n1,n2}",
    );

    assert_displays(Record::Of(key, single::Record::Promised(ballot)), "x Promised b2.3");
    assert_displays(Record::Forgotten(ballot), "Forgotten b2.3");
    assert_displays(Record::Removed(key), "x Removed");
    assert_displays(Record::Members(members), "Members {n1,n2}");

    assert_displays(paxos_cas::Timer::Retry, "Retry");
    let requests = ["x get", "x put a", "x swap a b", "x append a", "x delete", "collect x", "members n1 n2"];
    assert_round_trips::<paxos_cas::Request<char, Edit>>(&requests);

    assert_displays(Output::Changed { key, change: Edit::Get, before: Some('a'), register }, "x get: a, was a");
    assert_displays(Output::Unknown { key, change: Edit::Delete }, "x delete: unknown");
    assert_displays(Output::Collected(key), "x is collected");
    assert_displays(Output::Kept(key), "x is kept");
    assert_displays(Output::Members(members), "the acceptors are {n1,n2}");
    assert_displays(Output::Refused(members), "the acceptors do not become {n1,n2}");
}

#[test]
fn epaxos_formats_are_stable() {
    type Message = paxos_epaxos::Message<Note>;
    type Record = paxos_epaxos::Record<Note>;
    type Output = paxos_epaxos::Output<Note>;

    const GET: Note = Note::Get('x');
    let id = CommandId { owner: NodeId(1), number: 5 };
    let other_id = CommandId { owner: N2, number: 1 };
    let ballot = BALLOT;
    let deps = || Deps::from_iter([other_id]);
    let page = || Box::new(Page { snapshot: 9, index: 1, keys: Vec::new(), later: Vec::new(), end: None });
    let recover_ok = |report| Message::RecoverOk { id, ballot, report };
    let validate_ok = |is_refuted| Message::ValidateOk { id, ballot, is_refuted, doubts: vec![other_id, id] };
    let seen_record = |answered| Record::Seen { id, command: GET, first: Deps::default(), answered };
    let vote_report = Report::Voted(Vote { ballot: LOWER_BALLOT, value: Content::Noop });

    // The normal case.
    assert_displays(Message::PreAccept { id, command: GET, deps: deps() }, "PreAccept c5.1 x get after {c1.2}");
    assert_displays(Message::PreAcceptOk { id, deps: deps() }, "PreAcceptOk c5.1 after {c1.2}");
    assert_displays(Message::Accept { id, ballot, content: Content::Noop }, "Accept c5.1 b2.3 no-op");
    assert_displays(Message::AcceptOk { id, ballot }, "AcceptOk c5.1 b2.3");
    assert_displays(Message::Commit { id, content: Content::Command(GET, deps()) }, "Commit c5.1 x get after {c1.2}");

    // Recovery of an unfinished command.
    assert_displays(Message::Recover { id, ballot }, "Recover c5.1 b2.3");
    assert_displays(recover_ok(Report::Nothing), "RecoverOk c5.1 b2.3");
    assert_displays(recover_ok(Report::Matching(GET, deps())), "RecoverOk c5.1 b2.3 pre-accepted x get after {c1.2}");
    assert_displays(recover_ok(vote_report), "RecoverOk c5.1 b2.3 voted no-op in b1.2");
    assert_displays(
        Message::Validate { id, ballot, command: GET, deps: deps() },
        "Validate c5.1 b2.3 x get after {c1.2}",
    );
    assert_displays(validate_ok(true), "ValidateOk c5.1 b2.3 refuted");
    assert_displays(validate_ok(false), "ValidateOk c5.1 b2.3 doubts {c1.2 c5.1}");
    assert_displays(Message::Waiting { id, matching: 2 }, "Waiting c5.1 with 2 matching");
    assert_displays(Message::Refused { id, promised: ballot }, "Refused c5.1 for b2.3");

    // Heartbeats and catching up.
    assert_displays(
        Message::Heartbeat { known: deps(), committed: Deps::default() },
        "Heartbeat known {c1.2}, committed {}",
    );
    assert_displays(Message::Fetch { ids: vec![id] }, "Fetch {c5.1}");
    assert_displays(Message::Commits { contents: vec![(id, Content::Noop)] }, "Commits {c5.1}");
    assert_displays(Message::Gone { id }, "Gone c5.1");
    assert_displays(Message::FetchPage { id, snapshot: 9, index: 1 }, "FetchPage 1 for c5.1");
    assert_displays(Message::Page(page()), "Page 1 of the snapshot with 9 commands");

    assert_displays(seen_record(Some(deps())), "PreAccepted c5.1 x get after {c1.2}");
    assert_displays(seen_record(None), "Validated c5.1 x get after {}");
    assert_displays(Record::Of(id, single::Record::Promised(ballot)), "c5.1 Promised b2.3");
    assert_displays(Record::Committed(id, Content::Noop), "Committed c5.1 no-op");
    assert_displays(Record::Page(page()), "Page 1 of the snapshot with 9 commands");

    assert_displays(paxos_epaxos::Timer::Heartbeat, "Heartbeat");
    assert_displays(paxos_epaxos::Timer::Retry, "Retry");
    assert_displays(paxos_epaxos::Timer::Suspicion, "Suspicion");
    assert_round_trips::<paxos_epaxos::Request<Note>>(&["x append a", "x get", "all get", "recover c5.1", "compact"]);

    assert_displays(Output::Committed(id, Content::Noop), "committed c5.1 no-op");
    assert_displays(
        Output::Executed { id, command: GET, answer: "a".to_owned(), is_asked: true },
        "executed c5.1 x get: \"a\"",
    );
    assert_displays(Output::Installed, "installed a snapshot");
    assert_displays(Output::Unknown(GET), "does not know the outcome of x get");
}

#[track_caller]
fn assert_displays(value: impl Display, expected: &str) {
    assert_eq!(value.to_string(), expected);
}

/// Checks that parsing each text and displaying the result gives the same text.
#[track_caller]
fn assert_round_trips<T: Display + FromStr<Err: Debug>>(texts: &[&str]) {
    for text in texts {
        assert_displays(text.parse::<T>().unwrap(), text);
    }
}

fn snapshot_part() -> SnapshotPart {
    SnapshotPart { upto: Slot(9), total: 5, offset: 1, part: "xy".into() }
}

fn proposals() -> Proposals<char> {
    Proposals::new(Slot(4), BALLOT, [ENTRY_A, Entry::Noop]).unwrap()
}

const N2: NodeId = NodeId(2);
const BALLOT: Ballot = Ballot { round: 2, node: NodeId(3) };
const LOWER_BALLOT: Ballot = Ballot { round: 1, node: N2 };
const ENTRY_A: Entry<char> = Entry::Command('a');
const VOTE: Vote<Entry<char>> = Vote { ballot: LOWER_BALLOT, value: ENTRY_A };
