//! The `Display` texts of messages, records, timers, requests and outputs are formats. Saved scripts select messages
//! and timers by their text, and replaying a `paxos-run/1` recording compares the texts of records and outputs. The
//! texts of `NodeSet` and `Quorums` are part of a node's identity, which is stored on disk and sent to its peers.
//!
//! The texts are spelled out here because `UPDATE_GOLDEN=1` would hide a change in a golden file. To show something in
//! other words, reword it where it is displayed.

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
fn nodes_quorums_and_phases() {
    check(NodeSet::first(3), "{n1,n2,n3}");
    for (rule, nodes, quorums) in [
        ("majority", 3, "2 of 3"),
        ("flexible 3 2", 4, "phase 1: 3, phase 2: 2 of 4"),
        ("grid 2", 6, "grid of 2 columns of 6"),
        ("weighted 3 2:2,1,1", 3, "phase 1: 3, phase 2: 2 of weights 2,1,1"),
        ("fast", 5, "3 of 5, fast 4"),
        ("fast 4 4", 5, "4 of 5, fast 4"),
    ] {
        round_trip::<Rule>(&[rule]);
        check(rule.parse::<Rule>().unwrap().of(NodeSet::first(nodes)).unwrap(), quorums);
    }
    assert_eq!(Phase::ALL.map(|phase| phase.to_string()), ["elect", "propose", "decide", "learn"]);
}

#[test]
fn single_decree_paxos() {
    type Message = single::Message<char>;
    type Record = single::Record<char>;
    type Output = single::Output<char>;
    let (ballot, vote) = (BALLOT, Vote { ballot: LOWER, value: 'a' });
    check(Message::Prepare { ballot }, "Prepare b2.3");
    check(Message::Promise { ballot, accepted: None }, "Promise b2.3");
    check(Message::Promise { ballot, accepted: Some(vote) }, "Promise b2.3 voted a in b1.2");
    check(Message::Accept { ballot, value: 'a' }, "Accept b2.3 a");
    check(Message::Accepted { ballot, value: 'a' }, "Accepted b2.3 a");
    check(Message::Refused { ballot: LOWER, promised: ballot, phase: Phase::Elect }, "Refused b1.2 for b2.3");
    check(Message::Learn { value: 'a' }, "Learn a");
    check(Record::Round(ballot), "Round b2.3");
    check(Record::Promised(ballot), "Promised b2.3");
    check(Record::Accepted(Vote { ballot, value: 'a' }), "Accepted b2.3 a");
    check(single::Timer::Retry, "Retry");
    round_trip::<single::Request<char>>(&["propose a", "learn"]);
    check(Output::Learned('a'), "learned a");
    check(Output::NothingChosen { below: ballot }, "nothing is chosen below b2.3");
}

#[test]
fn multi_paxos_messages() {
    type Message = multi::Message<char>;
    let (ballot, slot, from, chosen) = (BALLOT, Slot(4), Slot(4), Slot(2));
    let promise = |until, accepted| Message::Promise { ballot, from, until, chosen, accepted };
    check(Message::Probe { round: 7 }, "Probe 7");
    check(Message::Willing { round: 7, promised: Some(ballot) }, "Willing 7");
    check(Message::Campaign, "Campaign");
    check(Message::Prepare { ballot, from }, "Prepare b2.3 from s4");
    check(promise(Until::End, None), "Promise b2.3 s4.., chosen below s2");
    check(promise(Until::Ask(Slot(6)), None), "Promise b2.3 s4..s6?, chosen below s2");
    check(promise(Until::Next(Slot(6)), Some(VOTE)), "Promise b2.3 s4..s6 voted a in b1.2, chosen below s2");
    check(Message::Accept { ballot, slot, value: A, chosen }, "Accept b2.3 s4 a, chosen below s2");
    check(Message::Accepted { ballot, slot }, "Accepted b2.3 s4");
    check(Message::Refused { ballot: LOWER, promised: ballot, phase: Phase::Elect }, "Refused b1.2 for b2.3");
    check(
        Message::Heartbeat { ballot, round: 7, chosen, everywhere: Slot(1) },
        "Heartbeat b2.3 round 7, chosen below s2, everywhere s1",
    );
    check(Message::Alive { ballot, round: 7, learned: slot }, "Alive b2.3 round 7, learned s4");
    check(Message::Fetch { from, partial: None }, "Fetch from s4");
    check(Message::Fetch { from, partial: Some((Slot(9), 0)) }, "Fetch from s4, has the value of s9");
    check(Message::Fetch { from, partial: Some((Slot(9), 5)) }, "Fetch from s4, has 5 bytes of the snapshot to s9");
    check(Message::Learn { slot, value: Entry::Noop }, "Learn s4 no-op");
    check(Message::Snapshot(part()), "Snapshot to s9, bytes 1..3 of 5: xy");
    check(Message::Recall { life: 7 }, "Recall");
    check(Message::Remind { life: 7, highest: Some(ballot) }, "Remind b2.3");
    check(Message::Remind { life: 7, highest: None }, "Remind no ballot");
    check(Message::AcceptAll { proposals: proposals(), chosen }, "Accept b2.3 s4..s6 a no-op, chosen below s2");
    check(Message::AcceptedAll { ballot, from, until: Slot(6) }, "Accepted b2.3 s4..s6");
    check(Message::SnapshotAndMembers(part(), "members".into()), "Snapshot to s9, bytes 1..3 of 5: xy, members");
}

#[test]
fn multi_paxos_records() {
    type Record = multi::Record<char>;
    check(Record::Round(BALLOT), "Round b2.3");
    check(Record::Promised(BALLOT), "Promised b2.3");
    check(Record::Accepted(Slot(4), VOTE), "Accepted b1.2 s4 a");
    check(Record::Chosen(BALLOT, Slot(4)), "Chosen to s4 by b2.3");
    check(Record::Learned(Slot(4), A), "Learned s4 a");
    check(Record::Snapshot(part()), "Snapshot to s9, bytes 1..3 of 5: xy");
    check(Record::Forgotten(7), "Forgotten");
    check(Record::Recalled(Some(BALLOT), Slot(4)), "Recalled b2.3 from s4");
    check(Record::Recalled(None, Slot(4)), "Recalled nothing from s4");
    check(Record::AcceptedAll(proposals()), "Accepted b2.3 s4..s6 a no-op");
    check(Record::SnapshotAndMembers(part(), "members".into()), "Snapshot to s9, bytes 1..3 of 5: xy, members");
    check(Record::Settled(Slot(4)), "Settled below s4");
}

#[test]
fn timers_requests_and_outputs_of_all_logs() {
    type Output = multi::Output<char>;
    check(multi::Timer::Heartbeat, "Heartbeat");
    check(multi::Timer::Election, "Election");
    check(multi::Timer::Suspicion, "Suspicion");
    check(multi::Timer::Lease(7), "Lease7");
    round_trip::<multi::Request<char>>(&["propose a", "read 7", "compact s4 xy", "campaign", "transfer n2"]);
    check(Output::Chosen { slot: Slot(4), value: A }, "s4 is a");
    check(Output::Installed { upto: Slot(4), state: "xy".into() }, "state to s4 is xy");
    check(Output::Installed { upto: Slot(4), state: "\n\n".into() }, "state to s4 is <2 bytes>");
    check(Output::Leads { ballot: BALLOT }, "leads in b2.3");
    check(Output::Follows { leader: Some(N2) }, "follows n2");
    check(Output::Follows { leader: None }, "knows no leader");
    check(Output::Refused { value: 'a', why: Refusal::Busy }, "refuses a: busy, try again");
    check(Output::Refused { value: 'a', why: Refusal::NotLeader(Some(N2)) }, "refuses a: n2 leads");
    check(Output::Readable(7), "may answer read 7");
    check(Output::Unreadable { read: 7, why: Refusal::NotLeader(None) }, "may not answer read 7: no leader is known");
}

#[test]
fn the_small_log() {
    type Message = paxos_small::Message<char>;
    type Record = paxos_small::Record<char>;
    let (ballot, slot) = (BALLOT, Slot(4));
    check(Message::Prepare { ballot, first: slot }, "Prepare b2.3 from s4");
    check(Message::Promise { ballot, votes: [(slot, VOTE)].into() }, "Promise b2.3 (s4 a in b1.2)");
    check(Message::Accept { ballot, slot, value: A }, "Accept b2.3 s4 a");
    check(Message::Accepted { ballot, slot }, "Accepted b2.3 s4");
    check(Message::Refused { promised: ballot }, "Refused for b2.3");
    check(Message::Heartbeat { ballot, chosen_below: slot }, "Heartbeat b2.3 chosen below s4");
    check(Message::Alive { missing: slot }, "Alive learned below s4");
    check(Message::Learn { slot, value: A }, "Learn s4 a");
    check(Record::Promised(ballot), "Promised b2.3");
    check(Record::Accepted(slot, VOTE), "Accepted b1.2 s4 a");
    check(Record::Learned(slot, A), "Learned s4 a");
}

#[test]
fn logs_with_one_instance_per_slot() {
    type Message = paxos_instances::Message<char>;
    type Record = paxos_instances::Record<char>;
    let (from, upto) = (Slot(4), Slot(9));
    check(Message::Instance(from, single::Message::Learn { value: A }), "s4 Learn a");
    check(Message::Ask { life: 1, question: 7 }, "Ask 7");
    check(Message::Heard { life: 1, question: 7, upto }, "Heard 7 to s9");
    check(Message::Learned { upto }, "Learned to s9");
    check(Message::Fetch { from, partial: None }, "Fetch from s4");
    check(Message::Fetch { from, partial: Some((upto, 0)) }, "Fetch from s4, has the value of s9");
    check(Message::Fetch { from, partial: Some((upto, 5)) }, "Fetch from s4, has 5 bytes of the snapshot to s9");
    check(Message::Snapshot(part()), "Snapshot to s9, bytes 1..3 of 5: xy");
    check(Record::Instance(from, single::Record::Promised(BALLOT)), "s4 Promised b2.3");
    check(Record::Chosen(upto), "Chosen to s9");
    check(Record::Learned(from, A), "Learned s4 a");
    check(Record::Snapshot(part()), "Snapshot to s9, bytes 1..3 of 5: xy");
    check(Record::Life(7), "Life 7");
}

#[test]
fn raft() {
    type Message = paxos_raft::Message<char>;
    type Record = paxos_raft::Record<char>;
    let (term, old, chosen, everywhere, round) = (Term(3), Term(2), Slot(2), Slot(1), 7);
    let before = Position { term: old, end: Slot(4) };
    let entries = || Arc::new(vec![(old, A), (term, Entry::Noop)]);
    let append = |entry| Message::AppendEntries { term, before, entry, chosen, everywhere, round };
    check(Message::PreVote { round, last: before }, "PreVote 7, log t2 s4");
    check(Message::Willing { round, term }, "Willing 7");
    check(Message::RequestVote { term, last: before }, "RequestVote t3, log t2 s4");
    check(Message::Vote { term }, "Vote t3");
    check(Message::Refused { term, phase: Phase::Elect }, "Refused for t3");
    check(append(Some((old, A))), "AppendEntries t3 behind t2 s4: a of t2, chosen below s2");
    check(append(None), "AppendEntries t3 behind t2 s4: nothing, chosen below s2, everywhere s1, round 7");
    check(
        Message::AppendAll { term, before, entries: entries(), chosen, everywhere, round },
        "AppendEntries t3 behind t2 s4: a of t2, no-op of t3, chosen below s2",
    );
    check(Message::Appended { term, matched: Slot(5), round }, "Appended t3 to s5, round 7");
    check(Message::Behind { term, refused: Slot(5), hint: before, round }, "Behind t3 at s5, perhaps t2 s4");
    check(
        Message::InstallSnapshot { term, last: old, part: part() },
        "InstallSnapshot t3 of t2 to s9, bytes 1..3 of 5: xy",
    );
    check(
        Message::InstallSnapshotAndMembers { term, last: old, part: part(), members: "members".into() },
        "InstallSnapshot t3 of t2 to s9, bytes 1..3 of 5: xy, members",
    );
    check(Message::Received { term, upto: Slot(9), bytes: 3 }, "Received t3 3 bytes of the snapshot to s9");
    check(Message::TimeoutNow { term }, "TimeoutNow t3");
    check(Record::Term(term), "Term t3");
    check(Record::Voted(term, N2), "Voted t3 for n2");
    check(Record::Appended(Slot(4), term, A), "Appended s4 a of t3");
    check(Record::AppendedAll(Slot(4), entries()), "Appended s4 a of t2 no-op of t3");
    check(Record::Snapshot(old, part()), "Snapshot of t2 to s9, bytes 1..3 of 5: xy");
    check(
        Record::SnapshotAndMembers(old, part(), "members".into()),
        "Snapshot of t2 to s9, bytes 1..3 of 5: xy, members",
    );
}

/// `paxos-server` recognises a disagreement by the first words of this panic, and then protects the node's data.
#[test]
#[should_panic(expected = "Election Safety: ")]
fn the_panic_about_two_raft_leaders() {
    let mut node = paxos_raft::Replica::<char>::shipped(NodeId(1), Quorums::majority(NodeSet::first(3)).unwrap());
    let (term, before, chosen) = (Term(1), Position::ORIGIN, Slot(0));
    let vote = |from| Event::Receive { from, message: paxos_raft::Message::Vote { term } };
    let entry = Some((term, A));
    let message = paxos_raft::Message::AppendEntries { term, before, entry, chosen, everywhere: chosen, round: 0 };
    let rival = Event::Receive { from: NodeId(3), message };
    for event in [Event::Start, Event::Request(multi::Request::Campaign), vote(NodeId(1)), vote(N2), rival] {
        node.step(event, &mut Effects::new());
    }
}

#[test]
fn caspaxos() {
    type Message = paxos_cas::Message<char, char>;
    type Record = paxos_cas::Record<char, char>;
    type Output = paxos_cas::Output<char, Edit, char, char>;
    let (key, ballot, register, members) = ('x', BALLOT, 'a', NodeSet::first(2));
    let promise = |accepted, forgotten| Message::Promise { key, ballot, accepted, forgotten };
    check(Register::<char>::empty(None), "nothing");
    check(Message::Prepare { key, ballot }, "Prepare x b2.3");
    check(promise(Some(Vote { ballot: LOWER, value: register }), None), "Promise x b2.3 voted a in b1.2");
    check(promise(None, Some(LOWER)), "Promise x b2.3 forgotten to b1.2");
    check(Message::Accept { key, ballot, register, next: None }, "Accept x b2.3 a");
    check(Message::Accept { key, ballot: LOWER, register, next: Some(ballot) }, "Accept x b1.2 a, next b2.3");
    check(Message::Accepted { key, ballot }, "Accepted x b2.3");
    check(Message::Refused { key, ballot: LOWER, promised: ballot, phase: Phase::Elect }, "Refused x b1.2 for b2.3");
    check(Message::Forget { key, ballot }, "Forget x b2.3");
    check(Message::Settled { members }, "Settled {n1,n2}");
    check(
        Message::AcceptEmpty { key, ballot, register, members },
        "AcceptEmpty x b2.3 a, if the acceptors are {n1,n2}",
    );
    check(Record::Of(key, single::Record::Promised(ballot)), "x Promised b2.3");
    check(Record::Forgotten(ballot), "Forgotten b2.3");
    check(Record::Removed(key), "x Removed");
    check(Record::Members(members), "Members {n1,n2}");
    check(paxos_cas::Timer::Retry, "Retry");
    let requests = ["x get", "x put a", "x swap a b", "x append a", "x delete", "collect x", "members n1 n2"];
    round_trip::<paxos_cas::Request<char, Edit>>(&requests);
    check(Output::Changed { key, change: Edit::Get, before: Some('a'), register }, "x get: a, was a");
    check(Output::Unknown { key, change: Edit::Delete }, "x delete: unknown");
    check(Output::Collected(key), "x is collected");
    check(Output::Kept(key), "x is kept");
    check(Output::Members(members), "the acceptors are {n1,n2}");
    check(Output::Refused(members), "the acceptors do not become {n1,n2}");
}

#[test]
fn egalitarian_paxos() {
    type Message = paxos_epaxos::Message<Note>;
    type Record = paxos_epaxos::Record<Note>;
    type Output = paxos_epaxos::Output<Note>;
    const GET: Note = Note::Get('x');
    let (id, other, ballot) = (CommandId { owner: NodeId(1), number: 5 }, CommandId { owner: N2, number: 1 }, BALLOT);
    let deps = || Deps::from_iter([other]);
    let page = || Box::new(Page { snapshot: 9, index: 1, keys: Vec::new(), later: Vec::new(), end: None });
    let recovered = |report| Message::RecoverOk { id, ballot, report };
    let validated = |is_refuted| Message::ValidateOk { id, ballot, is_refuted, doubts: vec![other, id] };
    let seen = |answered| Record::Seen { id, command: GET, first: Deps::default(), answered };
    let voted = Report::Voted(Vote { ballot: LOWER, value: Content::Noop });
    check(Message::PreAccept { id, command: GET, deps: deps() }, "PreAccept c5.1 x get after {c1.2}");
    check(Message::PreAcceptOk { id, deps: deps() }, "PreAcceptOk c5.1 after {c1.2}");
    check(Message::Accept { id, ballot, content: Content::Noop }, "Accept c5.1 b2.3 no-op");
    check(Message::AcceptOk { id, ballot }, "AcceptOk c5.1 b2.3");
    check(Message::Commit { id, content: Content::Command(GET, deps()) }, "Commit c5.1 x get after {c1.2}");
    check(Message::Recover { id, ballot }, "Recover c5.1 b2.3");
    check(recovered(Report::Nothing), "RecoverOk c5.1 b2.3");
    check(recovered(Report::Matching(GET, deps())), "RecoverOk c5.1 b2.3 pre-accepted x get after {c1.2}");
    check(recovered(voted), "RecoverOk c5.1 b2.3 voted no-op in b1.2");
    check(Message::Validate { id, ballot, command: GET, deps: deps() }, "Validate c5.1 b2.3 x get after {c1.2}");
    check(validated(true), "ValidateOk c5.1 b2.3 refuted");
    check(validated(false), "ValidateOk c5.1 b2.3 doubts {c1.2 c5.1}");
    check(Message::Waiting { id, matching: 2 }, "Waiting c5.1 with 2 matching");
    check(Message::Refused { id, promised: ballot }, "Refused c5.1 for b2.3");
    check(Message::Heartbeat { known: deps(), committed: Deps::default() }, "Heartbeat known {c1.2}, committed {}");
    check(Message::Fetch { ids: vec![id] }, "Fetch {c5.1}");
    check(Message::Commits { contents: vec![(id, Content::Noop)] }, "Commits {c5.1}");
    check(Message::Gone { id }, "Gone c5.1");
    check(Message::FetchPage { id, snapshot: 9, index: 1 }, "FetchPage 1 for c5.1");
    check(Message::Page(page()), "Page 1 of the snapshot with 9 commands");
    check(seen(Some(deps())), "PreAccepted c5.1 x get after {c1.2}");
    check(seen(None), "Validated c5.1 x get after {}");
    check(Record::Of(id, single::Record::Promised(ballot)), "c5.1 Promised b2.3");
    check(Record::Committed(id, Content::Noop), "Committed c5.1 no-op");
    check(Record::Page(page()), "Page 1 of the snapshot with 9 commands");
    check(paxos_epaxos::Timer::Heartbeat, "Heartbeat");
    check(paxos_epaxos::Timer::Retry, "Retry");
    check(paxos_epaxos::Timer::Suspicion, "Suspicion");
    round_trip::<paxos_epaxos::Request<Note>>(&["x append a", "x get", "all get", "recover c5.1", "compact"]);
    check(Output::Committed(id, Content::Noop), "committed c5.1 no-op");
    check(Output::Executed { id, command: GET, answer: "a".to_owned(), is_asked: true }, "executed c5.1 x get: \"a\"");
    check(Output::Installed, "installed a snapshot");
    check(Output::Unknown(GET), "does not know the outcome of x get");
}

#[track_caller]
fn check(value: impl Display, text: &str) {
    assert_eq!(value.to_string(), text);
}

/// Checks that each text can be parsed and is displayed unchanged.
#[track_caller]
fn round_trip<T: Display + FromStr<Err: Debug>>(texts: &[&str]) {
    for text in texts {
        check(text.parse::<T>().unwrap(), text);
    }
}

fn part() -> SnapshotPart {
    SnapshotPart { upto: Slot(9), total: 5, offset: 1, part: "xy".into() }
}

fn proposals() -> Proposals<char> {
    Proposals::new(Slot(4), BALLOT, [A, Entry::Noop]).unwrap()
}

const N2: NodeId = NodeId(2);
const BALLOT: Ballot = Ballot { round: 2, node: NodeId(3) };
const LOWER: Ballot = Ballot { round: 1, node: N2 };
const A: Entry<char> = Entry::Command('a');
const VOTE: Vote<Entry<char>> = Vote { ballot: LOWER, value: A };
