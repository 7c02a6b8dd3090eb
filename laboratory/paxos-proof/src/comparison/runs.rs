//! Seeded random runs of three compiled replicas, with lost and repeated messages and restarts.

use std::collections::BTreeMap;
use std::fmt::Debug;

use paxos_process::{Effects, EffectsOf, Event, NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

use super::tree::Tree;
use crate::finite::Finite;
use crate::trusted::machine::EffectKind;
use crate::trusted::term::Sort;

/// One call of a compiled replica.
pub(super) struct Sample {
    pub(super) text: String,
    pub(super) before: Tree,
    pub(super) method: Method,
    pub(super) after: Tree,
    pub(super) effects: Vec<(EffectKind, Tree)>,
}

pub(super) enum Method {
    Step(Tree),
    Replay(Tree),
    /// With its result.
    Checkpoint(Tree),
    /// A function of `probes.rs`.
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
        let tree = |value: &dyn Debug| Tree::parse(&format!("{value:?}"));
        let mut effects = Vec::new();
        effects.extend(out.sends.iter().map(|sent| (EffectKind::Send, tree(&sent.message))));
        effects.extend(out.records.iter().map(|record| (EffectKind::Persist, tree(record))));
        effects.extend(out.sends_after_sync.iter().map(|sent| (EffectKind::SendAfterSync, tree(&sent.message))));
        effects.extend(out.outputs.iter().map(|output| (EffectKind::Emit, tree(output))));
        let text = format!("{argument}\nin {before:?}\ngives {after:?}\nand {out:?}");
        Self { text, before: tree(before), method, after: tree(after), effects }
    }

    /// A cluster that has all ballots and slots of this call.
    pub(super) fn finite(&self) -> Finite {
        let argument = match &self.method {
            Method::Step(argument) | Method::Replay(argument) | Method::Checkpoint(argument) => argument,
            Method::Probe(_) => &self.before,
        };
        let highest =
            |sort| [&self.before, argument, &self.after].map(|it| it.highest(sort)).into_iter().fold(1, u64::max);
        Finite {
            ballots: (1..=highest(Sort::Ballot)).collect(),
            slots: (0..=highest(Sort::Slot)).collect(),
            values: vec![0, 1, 2, 3],
            has_majorities: true,
        }
    }
}

/// Some calls of each kind that the runs have. `PAXOS_FULL` gives more of them.
pub(super) fn samples<P: Process + Clone + Debug>(
    new: fn(NodeId, Quorums) -> P,
    requests: &[P::Request],
    timers: &[P::Timer],
    has_checkpoints: bool,
    of_each_kind: usize,
) -> Vec<Sample> {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let of_each_kind = if std::env::var_os("PAXOS_FULL").is_some() { 5 * of_each_kind } else { of_each_kind };
    let mut samples = Samples { by_kind: BTreeMap::new(), of_each_kind };
    for seed in 0..300 {
        let mut random = Random(seed);
        let mut nodes = [1, 2, 3].map(|id| (new(NodeId(id), quorums), Vec::<P::Record>::new()));
        let mut network: Vec<(usize, NodeId, P::Message)> = Vec::new();
        for _ in 0..150 {
            let (index, event) = match random.below(40) {
                0..4 => (random.below(3), Event::Timeout(timers[random.below(timers.len())])),
                4 => (random.below(3), Event::Start),
                kind if kind < 12 || network.is_empty() => {
                    (random.below(3), Event::Request(requests[random.below(requests.len())].clone()))
                }
                kind => {
                    // The seed decides how many messages can overtake each other.
                    let recent = network.len().min(4 << (seed % 4));
                    let position = network.len() - 1 - random.below(recent);
                    let (to, from, message) =
                        if kind < 14 { network[position].clone() } else { network.remove(position) };
                    if 35 < kind {
                        continue;
                    }
                    (to, Event::Receive { from, message })
                }
            };
            let id = NodeId(index as u8 + 1);
            let (node, disk) = &mut nodes[index];
            if event == Event::Start {
                if has_checkpoints {
                    samples.add(node, Method::Checkpoint, format!("{:?}", node.checkpoint()), |_, _| {});
                }
                *node = new(id, quorums);
                for record in disk.iter() {
                    samples.add(node, Method::Replay, format!("{record:?}"), |node, _| node.replay(record.clone()));
                }
            }
            let out = samples.add(node, Method::Step, format!("{event:?}"), |node, out| node.step(event, out));
            disk.extend(out.records);
            for sent in out.sends.into_iter().chain(out.sends_after_sync) {
                network.extend(sent.to.iter().map(|to| (usize::from(to.0) - 1, id, sent.message.clone())));
            }
        }
    }
    samples.by_kind.into_values().flatten().collect()
}

/// Most calls are alike, and the interesting ones are rare. The kind of a call is its argument and its effects without
/// their numbers.
struct Samples {
    by_kind: BTreeMap<String, Vec<Sample>>,
    of_each_kind: usize,
}

impl Samples {
    fn add<P: Process + Clone + Debug>(
        &mut self,
        node: &mut P,
        method: fn(Tree) -> Method,
        argument: String,
        call: impl FnOnce(&mut P, &mut EffectsOf<P>),
    ) -> EffectsOf<P> {
        let before = node.clone();
        let mut out = Effects::new();
        call(node, &mut out);
        let messages: Vec<_> = out.sends.iter().chain(&out.sends_after_sync).map(|sent| &sent.message).collect();
        let kind = format!("{argument} {messages:?} {:?} {:?}", out.records, out.outputs).replace(char::is_numeric, "");
        let alike = self.by_kind.entry(kind).or_default();
        if alike.len() < self.of_each_kind {
            alike.push(Sample::new(&argument, &before, method(Tree::parse(&argument)), node, &out));
        }
        out
    }
}

/// A linear congruential generator with the constants of Knuth's MMIX. It is good enough to select events.
pub(super) struct Random(pub(super) u64);

impl Random {
    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % limit
    }
}
