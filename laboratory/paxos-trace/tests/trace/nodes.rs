//! Tests replaying the recordings of real nodes, which each write their own file. The replay merges the files by
//! timestamp, but never delivers a message before it was sent.
//!
//! A simulated cluster stands in for the real nodes here. Its events are written to one file per node, just as real
//! nodes would write them, and two of the three clocks are set wrong.

use std::collections::BTreeMap;

use paxos_basic::Replica;
use paxos_messages::single::{Request, Timer};
use paxos_process::{Event, NodeId};
use paxos_sim::{Choice, Happening, Invariant, Watch, World};
use paxos_trace::{Recorder, Run, replay};

use crate::{basic_header, basic_world};

const N1: NodeId = NodeId(1);

/// One recorder for each of the three nodes.
struct NodeRecorders {
    by_node: BTreeMap<NodeId, Recorder<Vec<u8>>>,
}

impl NodeRecorders {
    fn new() -> Self {
        let new_recorder = |id| Recorder::of_node(Vec::new(), &basic_header(), id, 0, None);
        Self { by_node: (1..=3).map(NodeId).map(|id| (id, new_recorder(id))).collect() }
    }

    fn recorder(&mut self, id: NodeId) -> &mut Recorder<Vec<u8>> {
        self.by_node.get_mut(&id).expect("there are three nodes")
    }

    /// Ends a node's recording and returns the file's contents.
    fn finish(&mut self, id: NodeId) -> Vec<u8> {
        self.by_node.remove(&id).expect("there are three nodes").finish().unwrap()
    }

    /// Records that a killed node has restarted and found `records` records on its disk.
    fn restart(&mut self, id: NodeId, records: usize) {
        let file = self.finish(id);
        self.by_node.insert(id, Recorder::of_node(file, &basic_header(), id, records, None));
    }

    /// Parses the recordings, and sets two nodes' clocks back by several seconds.
    fn into_runs(self) -> Vec<Run> {
        let read = |recorder: Recorder<Vec<u8>>| Run::read(recorder.finish().unwrap().as_slice()).unwrap();
        let mut runs: Vec<Run> = self.by_node.into_values().map(read).collect();

        for (run, skew_nanos) in runs.iter_mut().zip([0, 9_000_000_000, 3_000_000_000]) {
            for input in &mut run.inputs {
                input.at = input.at.map(|at| at - skew_nanos);
            }
        }
        runs
    }
}

impl Watch<Replica<String>> for NodeRecorders {
    fn see(&mut self, happening: Happening<'_, Replica<String>>) {
        let id = match &happening {
            Happening::Delivered(packet) => packet.to,
            Happening::Asked(id, _) | Happening::Wrote(id, _) | Happening::Synced(id) | Happening::Told(id, _) => *id,
            _ => return,
        };
        self.recorder(id).see(happening);
    }
}

/// Records a run in which n1 and then n2 each propose a value.
fn record_two_proposals() -> NodeRecorders {
    let mut world = basic_world();
    let mut recorders = NodeRecorders::new();
    for (node, value) in [(1, "a"), (2, "b")] {
        world.apply(&Choice::Request(NodeId(node), Request::Propose(value.to_owned())), &mut recorders);
        world.stabilize(&mut recorders);
    }
    recorders
}

#[test]
fn three_nodes_recordings_merge_into_one_run() {
    let replayed =
        replay(&record_two_proposals().into_runs(), basic_world(), &mut ()).unwrap_or_else(|error| panic!("{error}"));
    assert!(replayed.world.history().learned().iter().count() > 0, "it was decided");
    assert_eq!(replayed.world.violated(&Invariant::ALL), None);
    assert!(replayed.choices.len() > 20);
}

#[test]
fn the_error_names_a_message_that_was_never_sent() {
    let mut recorders = record_two_proposals();
    recorders.finish(NodeId(2));
    let error = replay(&recorders.into_runs(), basic_world(), &mut ()).unwrap_err().to_string();
    assert!(error.contains("from n2, but n2 has not sent this message yet"), "{error}");

    let mut with_duplicate_node = record_two_proposals().into_runs();
    with_duplicate_node.push(with_duplicate_node[0].clone());
    let error = replay(&with_duplicate_node, basic_world(), &mut ()).unwrap_err().to_string();
    assert!(error.contains("each comes from a different node"), "{error}");
}

/// The moment at which n1 is killed. By then, it has opened a ballot, synced its disk and promised that ballot.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kill {
    /// Before it syncs the promise.
    BeforeSync,
    /// After it has synced the promise, while a checkpoint replaces its two records with one.
    DuringCheckpoint,
}

/// Records and replays a run in which n1 is killed and finds `records_found` records when it restarts.
fn replay_kill_and_restart(kill: Kill, records_found: usize) -> Result<World<Replica<String>>, String> {
    let mut world = basic_world();
    let mut recorders = NodeRecorders::new();

    let propose = Choice::Request(N1, Request::Propose("a".to_owned()));
    for choice in [propose, Choice::Sync(N1), Choice::Deliver(0)] {
        world.apply(&choice, &mut recorders);
    }
    if kill == Kill::DuringCheckpoint {
        world.apply(&Choice::Sync(N1), &mut recorders);
        recorders.recorder(N1).checkpointing(N1, 1);
    }
    recorders.restart(N1, records_found);

    replay(&recorders.into_runs(), basic_world(), &mut ())
        .map(|replayed| replayed.world)
        .map_err(|error| error.to_string())
}

#[test]
fn replay_keeps_the_records_that_survive_a_kill() {
    let has_promised = |records_found| {
        let world = replay_kill_and_restart(Kill::BeforeSync, records_found).unwrap();
        world.process(N1).acceptor().promised().is_some()
    };
    assert!(!has_promised(1), "only the round was stable");
    assert!(has_promised(2), "the promise was on the disk before its sync");

    let error = replay_kill_and_restart(Kill::BeforeSync, 0).unwrap_err();
    assert!(error.contains("amnesia: n1 lost synced records in a restart (1 synced, 0 found)"), "{error}");
    let error = replay_kill_and_restart(Kill::BeforeSync, 3).unwrap_err();
    assert!(
        error.contains("n1 found more records after a restart than it had written (2 written, 3 found)"),
        "{error}"
    );
}

/// n1 opens one ballot before its sync starts and another during the sync, and is then killed.
#[test]
fn a_sync_covers_only_the_inputs_from_before_it_started() {
    let replay_succeeds = |sync_finished: bool, records_found| {
        let mut recorders = NodeRecorders::new();
        let propose = |value: &str| Event::Request(Request::Propose(value.to_owned()));

        recorders.recorder(N1).input::<Replica<String>>(N1, &propose("a"));
        recorders.recorder(N1).syncing(N1);
        recorders.recorder(N1).input::<Replica<String>>(N1, &Event::Timeout(Timer::Retry));
        if sync_finished {
            recorders.recorder(N1).synced(N1);
        }

        recorders.restart(N1, records_found);
        replay(&recorders.into_runs(), basic_world(), &mut ()).is_ok()
    };

    // Each ballot adds one record, and a finished sync guarantees only the first.
    let record_counts = [0, 1, 2, 3];
    let after_finished_sync = record_counts.map(|found| replay_succeeds(true, found));
    let after_unfinished_sync = record_counts.map(|found| replay_succeeds(false, found));
    assert_eq!(after_finished_sync, [false, true, true, false]);
    assert_eq!(after_unfinished_sync, [true, true, true, false]);
}

#[test]
fn a_node_killed_during_a_checkpoint_may_find_either_log() {
    let replay_succeeds = |records_found| replay_kill_and_restart(Kill::DuringCheckpoint, records_found).is_ok();
    assert_eq!([2, 1, 0].map(replay_succeeds), [true, true, false]);
}

/// The replay doesn't see a node's first start, so it accepts any output recorded for that start. It does check the
/// outputs of later starts, even if nothing happened in between.
#[test]
fn outputs_are_checked_after_a_restart_but_not_after_the_first_start() {
    let replay_with_output_after = |start_number: usize| {
        let mut recorders = NodeRecorders::new();
        if start_number == 2 {
            recorders.restart(N1, 0);
        }
        recorders.recorder(N1).told(N1, &"a");
        let run = Run::read(recorders.finish(N1).as_slice()).unwrap();
        replay(&[run], basic_world(), &mut ()).map_err(|error| error.to_string())
    };

    assert!(replay_with_output_after(1).is_ok());
    let error = replay_with_output_after(2).unwrap_err();
    assert!(error.contains("n1 reports \"a\" in the recording, but nothing in the replay"), "{error}");
}

#[test]
fn an_incomplete_line_is_accepted_only_at_the_end_or_before_a_restart() {
    let recording = record_two_proposals().finish(N1);
    let input_count = Run::read(recording.as_slice()).unwrap().inputs.len();
    let torn_recording = &recording[..recording.len() - 7];
    let torn_run = Run::read(torn_recording).unwrap();
    assert_eq!(torn_run.inputs.len(), input_count - 1);

    let mut restarted = torn_recording.to_vec();
    restarted.push(b'\n');
    let restarted = Recorder::of_node(restarted, &basic_header(), N1, 5, None).finish().unwrap();
    let restarted_run = Run::read(restarted.as_slice()).unwrap();
    assert_eq!(restarted_run.inputs.len(), input_count, "all but the torn line, and a start");

    let text = String::from_utf8(recording).unwrap();
    let mut lines: Vec<&str> = text.lines().collect();
    lines[4] = &lines[4][..9];
    let error = Run::read(lines.join("\n").as_bytes()).unwrap_err();
    assert!(error.to_string().starts_with("line 5: "));
}
