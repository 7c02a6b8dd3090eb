//! Tests upgrades between the versions of a user-defined state machine, on a single node.
//!
//! A node that runs a newer *program* keeps executing the old version until a *version switch* is chosen in the log.
//! The leader proposes the switch when a *survey* of the members' programs shows that all of them support the new
//! version.

use paxos_kv::{
    Ask, Batch, Command, Custom, Failure, Machine, Map, NodePart, Options, PartEffects, Program, Reply, SessionId,
    State, StateMachine, Survey, Upgrade,
};
use paxos_messages::multi::{Entry, Output};
use paxos_process::{Event, NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use crate::scripted::{BALLOT, TestNode};

/// The requests that version 1 supports.
#[derive(Serialize, Deserialize)]
enum OldRequest {
    Add,
}

/// The requests of later versions, which add `More`.
#[derive(Serialize, Deserialize)]
enum NewRequest {
    Add,
    More,
}

/// Defines one version of a state machine that keeps a list of notes: which version executed each command (`by 1`), and
/// each upgrade (`to 2`). Every note is a separate part of the snapshot. The array field only gives each version a
/// different layout. `$old` is the version to upgrade from, if any.
macro_rules! define_version {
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

define_version!(V1, 1, OldRequest);
define_version!(V2, 2, NewRequest, V1);
define_version!(V3, 3, NewRequest, V2);
define_version!(V3WithoutUpgrade, 3, NewRequest);
define_version!(V3WithOtherTypes, 3, u8);
define_version!(V3WithoutMore, 3, OldRequest, V2);

fn new_leader<S: State>() -> TestNode<S> {
    let mut node = TestNode::with_state(Options::default());
    node.emit(Output::Leads { ballot: BALLOT });
    node
}

/// Applies an `Add` command, which every version understands.
fn apply_add<S: State>(node: &mut TestNode<S>) {
    let operation = Custom::<V1>::operation(&OldRequest::Add).unwrap();
    let command = Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation };
    node.choose(Entry::Command(Batch::of(&[command])));
}

/// Gives the leader a survey in which n1 and n2 run version 3, n3 runs `n3_program`, and the first `reply_count` nodes
/// have replied. Returns the batches that the leader proposes as a result.
fn report_survey<S: State>(node: &mut TestNode<S>, n3_program: Program, reply_count: u8) -> Vec<Batch> {
    let programs = (1..).map(NodeId).zip([Program::of::<V3>(), Program::of::<V3>(), n3_program]);
    node.step(Event::Request(Survey::new(NodeId(1), programs.collect(), NodeSet::first(reply_count)).request()));
    node.take_proposals()
}

/// Makes the leader propose a version switch, and applies the switch twice, as if it had been duplicated in the log.
fn switch_version<S: State>(node: &mut TestNode<S>, n3_program: Program) {
    let [proposal] = &report_survey(node, n3_program, 3)[..] else { panic!("expected one proposal") };
    for _ in 0..2 {
        node.choose(Entry::Command(proposal.clone()));
    }
}

/// Returns the notes as version 3 sees them, which includes any upgrades that the log hasn't switched to yet. Also
/// checks that the state survives a snapshot.
fn notes(node: &TestNode<Custom<V3>>) -> String {
    let machine = node.service.machine();
    assert_eq!(Machine::of_snapshot(&machine.snapshot()).as_ref(), Ok(machine));
    machine.state().view().0.iter().map(|(_, note)| note.as_str()).collect::<Vec<_>>().join(", ")
}

#[test]
fn an_upgraded_node_writes_old_snapshots_until_the_version_switch() {
    let mut old_node = new_leader::<Custom<V1>>();
    let mut new_node = new_leader::<Custom<V3>>();
    for _ in 0..3 {
        let snapshot = old_node.service.machine().snapshot();
        assert_eq!(new_node.service.machine().snapshot(), snapshot);
        assert_eq!(Machine::of_snapshot(&snapshot).as_ref(), Ok(new_node.service.machine()));
        apply_add(&mut old_node);
        apply_add(&mut new_node);
    }

    switch_version(&mut new_node, Program::of::<V3>());
    apply_add(&mut new_node);
    assert_eq!(notes(&new_node), "by 1, by 1, by 1, to 2, to 3, by 3");

    let snapshot = new_node.service.machine().snapshot();
    assert!(Machine::<Custom<V2>>::of_snapshot(&snapshot).is_err());
    assert!(Machine::<Custom<V3WithoutUpgrade>>::of_snapshot(&snapshot).is_ok());
}

#[test]
fn the_cluster_switches_to_its_oldest_version_once_all_nodes_have_replied() {
    let mut node = new_leader::<Custom<V3>>();
    // While the log is empty, replies from a majority are enough to propose a switch.
    let stale_switch = report_survey(&mut node, Program::of::<V3>(), 2).remove(0);
    apply_add(&mut node);
    node.choose(Entry::Command(stale_switch)); // no effect, because it applies only to an empty log

    // A silent member, or one that still runs version 1, blocks the switch, so `More` isn't available yet.
    assert_eq!(report_survey(&mut node, Program::of::<V3>(), 2), []);
    assert_eq!(report_survey(&mut node, Program::default(), 3), []);
    node.client_request(1, Ask::ReadStale(Custom::<V3>::query(&NewRequest::More).unwrap()));
    assert_eq!(node.take_responses(), [(1, Reply::Failed(Failure::Unreadable))]);

    // Once n3 runs version 2, the cluster switches to that version.
    switch_version(&mut node, Program::of::<V2>());
    apply_add(&mut node);
    assert_eq!(notes(&node), "by 1, to 2, by 2, to 3");
}

#[test]
fn a_switch_waits_until_all_members_have_the_same_types() {
    let mut node = new_leader::<Custom<V3>>();
    apply_add(&mut node);
    assert_eq!(report_survey(&mut node, Program::of::<V3WithOtherTypes>(), 3), []);
    switch_version(&mut node, Program::of::<V3>());
}

#[test]
fn a_new_log_does_not_need_earlier_versions() {
    let mut node = new_leader::<Custom<V3WithoutUpgrade>>();
    // The first command is rejected as busy, and makes the leader propose a switch to its own version.
    node.client_request(
        1,
        Ask::Execute(crate::command(0, Custom::<V3WithoutUpgrade>::operation(&NewRequest::More).unwrap())),
    );
    assert_eq!(node.take_responses(), [(1, Reply::Busy)]);

    let version_switch = node.take_proposals().remove(0);
    node.choose(Entry::Command(version_switch));
    apply_add(&mut node);
    assert_eq!(node.service.machine().state().version(), 3);
}

#[test]
#[should_panic(expected = "the data was written by version 1 of notes, but this program has version 3. Keep the type")]
fn an_old_log_needs_the_version_that_wrote_it() {
    apply_add(&mut new_leader::<Custom<V3WithoutUpgrade>>());
}

#[test]
fn a_version_must_keep_the_commands_of_the_previous_one() {
    assert_eq!(Program::of::<V3>().incompatibility(), None);
    assert!(Program::of::<V3WithoutMore>().incompatibility().unwrap().contains("`More` was removed"));
}

/// A node part (the unreplicated companion of a state machine) that counts the notes and proposes the new `More`
/// command whenever a command is applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct EagerProposer(usize);

impl NodePart<V3> for EagerProposer {
    fn applied(&mut self, (): &(), machine: &V3, out: &mut PartEffects<'_, V3>) {
        self.0 = machine.0.len();
        out.propose(&NewRequest::More);
    }
}

#[test]
fn a_node_part_sees_the_upgraded_state_but_cannot_use_new_commands_before_the_switch() {
    let mut node = new_leader::<Custom<V3, EagerProposer>>();
    apply_add(&mut node);
    assert_eq!((node.take_proposals(), node.service.part()), (vec![], &EagerProposer(3)));

    switch_version(&mut node, Program::of::<V3>());
    apply_add(&mut node);
    assert_eq!(node.take_proposals().len(), 1);
}
