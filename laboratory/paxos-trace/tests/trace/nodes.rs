//! Runs of real nodes: each node has its own file. The replay merges the files by their clocks, but lets no message
//! arrive before it was sent. Here, a simulated cluster takes the place of the real nodes. Its events are written to
//! one file for each node, as a real node would write them. Two of the three clocks are wrong.

use std::collections::BTreeMap;

use paxos_basic::Replica;
use paxos_messages::single::{Request, Timer};
use paxos_process::{Event, NodeId};
use paxos_sim::{Choice, Happening, Invariant, Watch, World};
use paxos_trace::{Recorder, Run, replay};

use crate::{fresh, header};

const N1: NodeId = NodeId(1);

/// The recording of each node.
struct Nodes(BTreeMap<NodeId, Recorder<Vec<u8>>>);

impl Nodes {
    fn new() -> Self {
        Self((1..=3).map(NodeId).map(|id| (id, Recorder::of_node(Vec::new(), &header(), id, 0))).collect())
    }

    fn of(&mut self, id: NodeId) -> &mut Recorder<Vec<u8>> {
        self.0.get_mut(&id).expect("there are three nodes")
    }

    /// Ends the recording of a node, and returns its file.
    fn finish(&mut self, id: NodeId) -> Vec<u8> {
        self.0.remove(&id).expect("there are three nodes").finish().unwrap()
    }

    /// A node that was killed starts again, and finds this number of records.
    fn restart(&mut self, id: NodeId, records: usize) {
        let file = self.finish(id);
        self.0.insert(id, Recorder::of_node(file, &header(), id, records));
    }

    /// Reads the files, and sets the clocks of two nodes wrong by several seconds.
    fn runs(self) -> Vec<Run> {
        let read = |recorder: Recorder<Vec<u8>>| Run::read(recorder.finish().unwrap().as_slice()).unwrap();
        let mut runs: Vec<Run> = self.0.into_values().map(read).collect();
        for (run, wrong) in runs.iter_mut().zip([0, 9_000_000_000, 3_000_000_000]) {
            run.inputs.iter_mut().for_each(|input| input.at = input.at.map(|at| at - wrong));
        }
        runs
    }
}

impl Watch<Replica<String>> for Nodes {
    fn see(&mut self, happening: Happening<'_, Replica<String>>) {
        let id = match &happening {
            Happening::Delivered(packet) => packet.to,
            Happening::Asked(id, _) | Happening::Wrote(id, _) | Happening::Synced(id) | Happening::Told(id, _) => *id,
            _ => return,
        };
        self.of(id).see(happening);
    }
}

fn decided() -> Nodes {
    let (mut world, mut nodes) = (fresh(), Nodes::new());
    for (node, value) in [(1, "a"), (2, "b")] {
        world.apply(&Choice::Request(NodeId(node), Request::Propose(value.to_owned())), &mut nodes);
        world.stabilize(&mut nodes);
    }
    nodes
}

#[test]
fn files_of_three_nodes_are_one_run() {
    let replayed = replay(&decided().runs(), fresh(), &mut ()).unwrap_or_else(|error| panic!("{error}"));
    assert!(replayed.world.history().learned().iter().count() > 0, "it was decided");
    assert_eq!(replayed.world.violated(&Invariant::ALL), None);
    assert!(20 < replayed.choices.len());
}

#[test]
fn the_error_names_a_message_that_was_never_sent() {
    let mut nodes = decided();
    nodes.finish(NodeId(2));
    let error = replay(&nodes.runs(), fresh(), &mut ()).unwrap_err().to_string();
    assert!(error.contains("from n2, but n2 has not sent this message yet"), "{error}");

    let mut twice = decided().runs();
    twice.push(twice[0].clone());
    let error = replay(&twice, fresh(), &mut ()).unwrap_err().to_string();
    assert!(error.contains("each comes from a different node"), "{error}");
}

/// n1 opens a ballot and syncs its disk. Then it promises this ballot, but is killed before the next sync. At its next
/// start, it finds `found` records. With `replaces`, it syncs the promise too, and is killed while it replaces its two
/// records by one.
fn killed(replaces: bool, found: usize) -> Result<World<Replica<String>>, String> {
    let (mut world, mut nodes) = (fresh(), Nodes::new());
    let propose = Choice::Request(N1, Request::Propose("a".to_owned()));
    for choice in [propose, Choice::Sync(N1), Choice::Deliver(0)] {
        world.apply(&choice, &mut nodes);
    }
    if replaces {
        world.apply(&Choice::Sync(N1), &mut nodes);
        nodes.of(N1).checkpointing(N1, 1);
    }
    nodes.restart(N1, found);
    replay(&nodes.runs(), fresh(), &mut ()).map(|replayed| replayed.world).map_err(|error| error.to_string())
}

#[test]
fn the_replay_keeps_the_records_that_a_killed_node_finds_again() {
    let promised = |found| killed(false, found).unwrap().process(N1).acceptor().promised().is_some();
    assert!(!promised(1), "only the round was stable");
    assert!(promised(2), "the promise was on the disk before its sync");
    let error = killed(false, 0).unwrap_err();
    assert!(error.contains("amnesia: n1 lost synced records in a restart (1 synced, 0 found)"), "{error}");
    let error = killed(false, 3).unwrap_err();
    assert!(
        error.contains("n1 found more records after a restart than it had written (2 written, 3 found)"),
        "{error}"
    );
}

/// n1 opens one ballot before its sync begins, and another one during the sync. Then it is killed.
#[test]
fn a_sync_covers_only_the_inputs_before_its_beginning() {
    let replays = |has_ended: bool, found| {
        let (mut nodes, propose) = (Nodes::new(), |value: &str| Event::Request(Request::Propose(value.to_owned())));
        nodes.of(N1).input::<Replica<String>>(N1, &propose("a"));
        nodes.of(N1).syncing(N1);
        nodes.of(N1).input::<Replica<String>>(N1, &Event::Timeout(Timer::Retry));
        if has_ended {
            nodes.of(N1).synced(N1);
        }
        nodes.restart(N1, found);
        replay(&nodes.runs(), fresh(), &mut ()).is_ok()
    };
    assert_eq!([0, 1, 2, 3].map(|found| replays(true, found)), [false, true, true, false]);
    assert_eq!([0, 1, 2, 3].map(|found| replays(false, found)), [true, true, true, false]);
}

#[test]
fn a_node_that_is_killed_while_it_replaces_its_log_finds_either_log() {
    assert_eq!([2, 1, 0].map(|found| killed(true, found).is_ok()), [true, true, false]);
}

/// The replay does not see the first start of a node, so it accepts every recorded output of this start. It checks the
/// outputs of all later starts.
#[test]
fn outputs_of_a_second_start_are_checked_although_nothing_happened_after_the_first() {
    let replay_with_output_after = |start: usize| {
        let mut nodes = Nodes::new();
        if start == 2 {
            nodes.restart(N1, 0);
        }
        nodes.of(N1).told(N1, &"a");
        let run = Run::read(nodes.finish(N1).as_slice()).unwrap();
        replay(&[run], fresh(), &mut ()).map_err(|error| error.to_string())
    };
    assert!(replay_with_output_after(1).is_ok());
    let error = replay_with_output_after(2).unwrap_err();
    assert!(error.contains("n1 reports \"a\" in the recording, but nothing in the replay"), "{error}");
}

#[test]
fn an_incomplete_line_is_accepted_only_at_the_end() {
    let whole = decided().finish(N1);
    let lines = Run::read(whole.as_slice()).unwrap().inputs.len();
    let torn = Run::read(&whole[..whole.len() - 7]).unwrap();
    assert_eq!(torn.inputs.len(), lines - 1);

    let mut restarted = whole[..whole.len() - 7].to_vec();
    restarted.push(b'\n');
    let restarted = Recorder::of_node(restarted, &header(), N1, 5).finish().unwrap();
    let again = Run::read(restarted.as_slice()).unwrap();
    assert_eq!(again.inputs.len(), lines, "all but the torn line, and a start");

    let text = String::from_utf8(whole).unwrap();
    let middle: Vec<&str> =
        text.lines().enumerate().map(|(at, line)| if at == 4 { &line[..9] } else { line }).collect();
    assert!(Run::read(middle.join("\n").as_bytes()).unwrap_err().to_string().starts_with("line 5: "));
}
