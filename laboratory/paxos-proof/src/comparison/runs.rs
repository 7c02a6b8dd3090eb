//! Collects sample steps from the compiled code, for comparison with the interpreter. The samples come from seeded
//! random runs of three replicas, in which nodes restart and messages are lost, duplicated and reordered.

use std::collections::BTreeMap;
use std::fmt::Debug;

use paxos_process::{Effects, EffectsOf, Event, EventOf, NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use super::tree::DebugTree;
use crate::finite::FiniteCluster;
use crate::trusted::machine::EffectKind;
use crate::trusted::term::Sort;

const RUN_COUNT: u64 = 300;
const STEPS_PER_RUN: usize = 150;
const NODE_COUNT: usize = 3;

/// A recorded call to the compiled code, with the state before and after it and the effects that it produced.
pub(super) struct Sample {
    /// A description of the call, for failure messages.
    pub(super) description: String,
    pub(super) before: DebugTree,
    pub(super) method: Method,
    pub(super) after: DebugTree,
    pub(super) effects: Vec<(EffectKind, DebugTree)>,
}

/// The method that a sample called.
pub(super) enum Method {
    /// `step`, with its event.
    Step(DebugTree),
    /// `replay`, with its record.
    Replay(DebugTree),
    /// `checkpoint`, with the records that it returned.
    Checkpoint(DebugTree),
    /// The function in `probes.rs` with this name.
    Probe(&'static str),
}

impl Sample {
    pub(super) fn new<M: Debug, R: Debug, T: Debug, O: Debug>(
        argument: &str,
        before: &dyn Debug,
        method: Method,
        after: &dyn Debug,
        out: &Effects<M, R, T, O>,
    ) -> Self {
        let to_tree = |value: &dyn Debug| DebugTree::parse(&format!("{value:?}"));
        let mut effects = Vec::new();
        effects.extend(out.sends.iter().map(|send| (EffectKind::Send, to_tree(&send.message))));
        effects.extend(out.records.iter().map(|record| (EffectKind::Persist, to_tree(record))));
        effects.extend(out.sends_after_sync.iter().map(|send| (EffectKind::SendAfterSync, to_tree(&send.message))));
        effects.extend(out.outputs.iter().map(|output| (EffectKind::Emit, to_tree(output))));

        let description = format!("{argument}\nin {before:?}\ngives {after:?}\nand {out:?}");
        Self { description, before: to_tree(before), method, after: to_tree(after), effects }
    }

    /// Returns a finite cluster that is large enough for all the ballots and slots in this sample.
    pub(super) fn finite_cluster(&self) -> FiniteCluster {
        let argument = match &self.method {
            Method::Step(argument) | Method::Replay(argument) | Method::Checkpoint(argument) => argument,
            Method::Probe(_) => &self.before,
        };
        let trees = [&self.before, argument, &self.after];
        let highest = |sort| trees.iter().map(|tree| tree.highest(sort)).fold(1, u64::max);

        FiniteCluster {
            ballots: (1..=highest(Sort::Ballot)).collect(),
            slots: (0..=highest(Sort::Slot)).collect(),
            values: vec![0, 1, 2, 3],
            has_majorities: true,
        }
    }
}

/// Simulates random runs and returns up to `max_per_kind` samples of each kind of call, or five times as many if
/// `PAXOS_FULL` is set.
pub(super) fn collect_samples<P: Process + Clone + Debug>(
    new_replica: fn(NodeId, Quorums) -> P,
    requests: &[P::Request],
    timers: &[P::Timer],
    has_checkpoints: bool,
    max_per_kind: usize,
) -> Vec<Sample> {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let max_per_kind = if std::env::var_os("PAXOS_FULL").is_some() { 5 * max_per_kind } else { max_per_kind };
    let mut recorder = SampleRecorder { by_kind: BTreeMap::new(), max_per_kind };

    for seed in 0..RUN_COUNT {
        let mut random = Random { state: seed };
        let reorder_limit = 4 << (seed % 4);

        // Each node is a replica and the records on its disk.
        let mut nodes = [1, 2, 3].map(|id| (new_replica(NodeId(id), quorums), Vec::<P::Record>::new()));
        let mut network: Vec<InFlight<P::Message>> = Vec::new();

        for _ in 0..STEPS_PER_RUN {
            let Some((index, event)) = pick_event::<P>(&mut random, &mut network, reorder_limit, requests, timers)
            else {
                continue;
            };

            let id = NodeId(index as u8 + 1);
            let (replica, disk) = &mut nodes[index];

            // On a restart, a new replica replays the disk before it handles `Start`.
            if event == Event::Start {
                if has_checkpoints {
                    recorder.record_call(replica, Method::Checkpoint, format!("{:?}", replica.checkpoint()), |_, _| {});
                }
                *replica = new_replica(id, quorums);
                for record in disk.iter() {
                    recorder.record_call(replica, Method::Replay, format!("{record:?}"), |node, _| {
                        node.replay(record.clone());
                    });
                }
            }

            let out =
                recorder.record_call(replica, Method::Step, format!("{event:?}"), |node, out| node.step(event, out));
            disk.extend(out.records);
            for send in out.sends.into_iter().chain(out.sends_after_sync) {
                for to in send.to.iter() {
                    let recipient_index = usize::from(to.0) - 1;
                    network.push(InFlight { recipient_index, from: id, message: send.message.clone() });
                }
            }
        }
    }

    recorder.by_kind.into_values().flatten().collect()
}

#[derive(Clone)]
struct InFlight<M> {
    recipient_index: usize,
    from: NodeId,
    message: M,
}

/// Picks the next event and the index of the node that handles it, or returns `None` if a message is lost. Only the
/// newest `reorder_limit` messages can be picked.
fn pick_event<P: Process>(
    random: &mut Random,
    network: &mut Vec<InFlight<P::Message>>,
    reorder_limit: usize,
    requests: &[P::Request],
    timers: &[P::Timer],
) -> Option<(usize, EventOf<P>)> {
    // Out of 40 rolls, 4 fire a timer, 1 restarts a node and 7 submit a request. The rest pick a message, which is
    // duplicated in 2 cases, lost in 4, and otherwise delivered once.
    match random.below(40) {
        0..4 => Some((random.below(NODE_COUNT), Event::Timeout(timers[random.below(timers.len())]))),
        4 => Some((random.below(NODE_COUNT), Event::Start)),
        roll if roll < 12 || network.is_empty() => {
            Some((random.below(NODE_COUNT), Event::Request(requests[random.below(requests.len())].clone())))
        }
        roll => {
            let is_duplicated = roll < 14;
            let is_lost = roll > 35;

            let position = network.len() - 1 - random.below(network.len().min(reorder_limit));
            let InFlight { recipient_index, from, message } =
                if is_duplicated { network[position].clone() } else { network.remove(position) };
            if is_lost { None } else { Some((recipient_index, Event::Receive { from, message })) }
        }
    }
}

/// Keeps a limited number of samples of each kind, because most calls are alike and the interesting ones are rare. Two
/// calls are of the same kind if their arguments and effects differ only in their numbers.
struct SampleRecorder {
    by_kind: BTreeMap<String, Vec<Sample>>,
    max_per_kind: usize,
}

impl SampleRecorder {
    /// Runs `call` on the node and returns its effects. Keeps the call as a sample unless there are enough of its kind.
    fn record_call<P: Process + Clone + Debug>(
        &mut self,
        node: &mut P,
        method: fn(DebugTree) -> Method,
        argument: String,
        call: impl FnOnce(&mut P, &mut EffectsOf<P>),
    ) -> EffectsOf<P> {
        let before = node.clone();
        let mut out = Effects::new();
        call(node, &mut out);

        let messages: Vec<_> = out.sends.iter().chain(&out.sends_after_sync).map(|send| &send.message).collect();
        let kind = format!("{argument} {messages:?} {:?} {:?}", out.records, out.outputs).replace(char::is_numeric, "");
        let similar_samples = self.by_kind.entry(kind).or_default();
        if similar_samples.len() < self.max_per_kind {
            similar_samples.push(Sample::new(&argument, &before, method(DebugTree::parse(&argument)), node, &out));
        }

        out
    }
}

/// A linear congruential generator with the constants from Knuth's MMIX, which is good enough for picking events.
pub(super) struct Random {
    pub(super) state: u64,
}

impl Random {
    /// Returns a random number in `0..limit`.
    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.state = self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.state >> 33) as usize % limit
    }
}
