//! Tests of a state machine with several versions, on one node.

use paxos_kv::{
    Ask, Batch, Command, Custom, Failure, Machine, Map, NodePart, Options, PartEffects, Program, Reply, SessionId,
    State, StateMachine, Survey, Upgrade,
};
use paxos_messages::multi::{Entry, Output};
use paxos_process::{Event, NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use crate::scripted::{BALLOT, TestNode};

#[derive(Serialize, Deserialize)]
enum Old {
    Add,
}

#[derive(Serialize, Deserialize)]
enum New {
    Add,
    More,
}

/// Notes the version that has executed each command, and each upgrade. Each command is a part of the snapshot.
macro_rules! machine {
    ($name:ident, $version:literal, $requests:ty $(, $old:ty)?) => {
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        struct $name(Map<usize, String>, [u8; $version]);

        impl StateMachine for $name {
            const NAME: &'static str = "notes";
            const VERSION: u32 = $version;
            type Command = $requests;
            type Query = $requests;
            type Answer = ();

            $(fn upgrade() -> Upgrade<Self> {
                Upgrade::with(|mut old: $old| {
                    old.0.insert(old.0.len(), format!("to {}", $version));
                    Self(old.0, [0; $version])
                })
            })?

            fn apply(&mut self, _: $requests) {
                self.0.insert(self.0.len(), format!("by {}", $version));
            }

            fn read(&self, _: $requests) {}

            fn part(&self, after: Option<&Self>) -> Option<Self> {
                Some(Self(self.0.part(after.map(|after| &after.0), 1)?, self.1))
            }

            fn join(&mut self, part: Self) {
                self.0.append(part.0);
            }
        }
    };
}

machine!(First, 1, Old);
machine!(Second, 2, New, First);
machine!(Third, 3, New, Second);
machine!(OnlyThird, 3, New);
machine!(OtherThird, 3, u8);
machine!(Shrunk, 3, Old, Second);

fn leader<S: State>() -> TestNode<S> {
    let mut node = TestNode::of(Options::default());
    node.emit(Output::Leads { ballot: BALLOT });
    node
}

fn add<S: State>(node: &mut TestNode<S>) {
    let operation = Custom::<First>::operation(&Old::Add).unwrap();
    let command = Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation };
    node.choose(Entry::Command(Batch::of(&[command])));
}

/// Reports that the third node has this program, and that this many nodes have answered. Returns the proposals.
fn survey<S: State>(node: &mut TestNode<S>, third: Program, answered: u8) -> Vec<Batch> {
    let programs = (1..).map(NodeId).zip([Program::of::<Third>(), Program::of::<Third>(), third]);
    node.step(Event::Request(Survey::new(NodeId(1), programs.collect(), NodeSet::first(answered)).request()));
    node.proposed()
}

fn switch<S: State>(node: &mut TestNode<S>, third: Program) {
    let [switch] = &survey(node, third, 3)[..] else { panic!("expected one proposal") };
    (0..2).for_each(|_| node.choose(Entry::Command(switch.clone())));
}

fn notes(node: &TestNode<Custom<Third>>) -> String {
    let machine = node.service.machine();
    assert_eq!(Machine::of_snapshot(&machine.snapshot()).as_ref(), Ok(machine));
    machine.state().view().0.iter().map(|(_, note)| note.as_str()).collect::<Vec<_>>().join(", ")
}

#[test]
fn an_updated_node_writes_the_snapshots_of_an_old_one_until_the_switch() {
    let (mut old, mut new) = (leader::<Custom<First>>(), leader::<Custom<Third>>());
    for _ in 0..3 {
        let snapshot = old.service.machine().snapshot();
        assert_eq!(new.service.machine().snapshot(), snapshot);
        assert_eq!(Machine::of_snapshot(&snapshot).as_ref(), Ok(new.service.machine()));
        add(&mut old);
        add(&mut new);
    }
    switch(&mut new, Program::of::<Third>());
    add(&mut new);
    assert_eq!(notes(&new), "by 1, by 1, by 1, to 2, to 3, by 3");
    let snapshot = new.service.machine().snapshot();
    assert!(Machine::<Custom<Second>>::of_snapshot(&snapshot).is_err());
    assert!(Machine::<Custom<OnlyThird>>::of_snapshot(&snapshot).is_ok());
}

#[test]
fn the_oldest_program_decides_when_all_have_answered() {
    let mut node = leader::<Custom<Third>>();
    let late = survey(&mut node, Program::of::<Third>(), 2).remove(0);
    add(&mut node);
    node.choose(Entry::Command(late)); // it was only meant for a new log
    assert_eq!(survey(&mut node, Program::of::<Third>(), 2), []);
    assert_eq!(survey(&mut node, Program::default(), 3), []);
    node.ask(1, Ask::ReadStale(Custom::<Third>::query(&New::More).unwrap()));
    assert_eq!(node.answers(), [(1, Reply::Failed(Failure::Unreadable))]);
    switch(&mut node, Program::of::<Second>());
    add(&mut node);
    assert_eq!(notes(&node), "by 1, to 2, by 2, to 3");
}

#[test]
fn a_version_waits_until_all_members_have_the_same_types_for_it() {
    let mut node = leader::<Custom<Third>>();
    add(&mut node);
    assert_eq!(survey(&mut node, Program::of::<OtherThird>(), 3), []);
    switch(&mut node, Program::of::<Third>());
}

#[test]
fn a_new_log_needs_no_earlier_versions() {
    let mut node = leader::<Custom<OnlyThird>>();
    node.ask(1, Ask::Execute(crate::command(0, Custom::<OnlyThird>::operation(&New::More).unwrap())));
    assert_eq!(node.answers(), [(1, Reply::Busy)]);
    let switch = node.proposed().remove(0);
    node.choose(Entry::Command(switch));
    add(&mut node);
    assert_eq!(node.service.machine().state().version(), 3);
}

#[test]
#[should_panic(expected = "the data was written by version 1 of notes, but this program has version 3. Keep the type")]
fn an_old_log_needs_its_version() {
    add(&mut leader::<Custom<OnlyThird>>());
}

#[test]
fn a_version_keeps_the_commands_of_the_previous_one() {
    assert_eq!(Program::of::<Third>().mistake(), None);
    assert!(Program::of::<Shrunk>().mistake().unwrap().contains("`More` was removed"));
}

/// Counts the notes, and proposes the new command.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Eager(usize);

impl NodePart<Third> for Eager {
    fn applied(&mut self, (): &(), machine: &Third, out: &mut PartEffects<'_, Third>) {
        self.0 = machine.0.len();
        out.propose(&New::More);
    }
}

#[test]
fn a_part_sees_the_upgraded_state_and_its_new_commands_wait_for_the_switch() {
    let mut node = leader::<Custom<Third, Eager>>();
    add(&mut node);
    assert_eq!((node.proposed(), node.service.part()), (vec![], &Eager(3)));
    switch(&mut node, Program::of::<Third>());
    add(&mut node);
    assert_eq!(node.proposed().len(), 1);
}
