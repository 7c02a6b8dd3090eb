//! Replays the inputs of a run, as choices in a simulated cluster.
//!
//! The run of a simulated cluster is one list, which already has the right order. Each real node has its own list. The
//! replay merges these lists by the clocks of the nodes. The clocks can be wrong. So if a node receives a message, its
//! list also waits until this message is in flight.
//!
//! The replay stops if a received message was never sent, or if a record or an output differs from the recorded one.
//! Then the run comes from another program, or the list of a node is missing.
//!
//! Real disks can keep more than they must: after a process was killed, most of its unsynced records are still there.
//! The next start of the node reports how many records it has found, and the replay keeps exactly these.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    error::Error,
    fmt,
};

use paxos_process::NodeId;
use paxos_sim::{Choice, ChoiceOf, Happening, Loopback, Packet, Scriptable, Watch, World};
use serde::{Deserialize as _, de::DeserializeOwned};

use crate::{Does, Input, Run};

/// A replayed run.
#[derive(Clone, Debug)]
pub struct Replayed<P: Scriptable> {
    /// The simulated cluster at the end of the run.
    pub world: World<P>,
    /// All choices of the replay, in order.
    pub choices: Vec<ChoiceOf<P>>,
}

/// The reason why a run cannot be replayed: an event is not possible in the simulated cluster, or the runs cannot be
/// merged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplayError {
    /// The real node that has recorded the run, if there is one.
    pub node: Option<NodeId>,
    /// The line in the file of this run, counted from 1. 0 if the error concerns all runs together.
    pub line: usize,
    /// The reason.
    pub what: String,
}

impl fmt::Display for ReplayError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.node, self.line) {
            (_, 0) => f.write_str(&self.what),
            (Some(node), line) => write!(f, "{node}'s recording, line {line}: {}", self.what),
            (None, line) => write!(f, "line {line}: {}", self.what),
        }
    }
}

impl Error for ReplayError {}

/// Replays a run in `world`, and reports all events to `watch`. `world` must be new, and match the header of the run.
/// `runs` contains one run of a simulated cluster, or one run of each real node.
///
/// # Errors
///
/// - If the runs cannot be merged: there are none, they come from different clusters, or two of them come from the same
///   node.
/// - If the replay cannot continue: an event is not possible in `world`, or a record or an output differs from the
///   recorded one.
pub fn replay<P>(runs: &[Run], world: World<P>, watch: &mut dyn Watch<P>) -> Result<Replayed<P>, ReplayError>
where
    P: Scriptable<Message: DeserializeOwned>,
{
    replay_first(usize::MAX, runs, world, watch)
}

/// The same as [`replay`], but stops after the line with which the number of choices reaches `most`.
///
/// # Errors
///
/// The same as for [`replay`].
pub fn replay_first<P: Scriptable<Message: DeserializeOwned>>(
    most: usize,
    runs: &[Run],
    world: World<P>,
    watch: &mut dyn Watch<P>,
) -> Result<Replayed<P>, ReplayError> {
    check(runs)?;
    let source = |run| Source { run, passed: 0, packet: None, blocked: false };
    let mut sources: Vec<Source<'_, P>> = runs.iter().map(source).collect();
    let (choices, nodes, lost) = (Vec::new(), BTreeMap::new(), Vec::new());
    let mut cluster = Cluster { world, choices, nodes, lost, copied: None, clock: None };
    while cluster.choices.len() < most {
        for source in &mut sources {
            source.look(&cluster)?;
        }
        let heads = (0..sources.len()).filter(|position| sources[*position].next().is_some());
        let Some(first) = heads.min_by_key(|position| sources[*position].rank()) else { break };
        if sources[first].blocked {
            // All runs wait for a message. If the run of a sender has ended or is missing, its message can never
            // arrive. So the error names such a message if there is one.
            let speaks = |node: NodeId| {
                sources.iter().any(|source| source.run.node.is_none_or(|own| own == node) && source.next().is_some())
            };
            let deaf = |source: &&Source<'_, P>| source.packet.as_ref().is_some_and(|packet| !speaks(packet.from));
            let told = sources.iter().filter(|source| source.blocked).find(deaf).unwrap_or(&sources[first]);
            return Err(told.error(told.why_blocked(&cluster)));
        }
        let source = &mut sources[first];
        source.step(&mut cluster, watch).map_err(|what| source.error(what))?;
        source.passed += 1;
        source.packet = None;
    }
    Ok(Replayed { world: cluster.world, choices: cluster.choices })
}

/// Checks that there is only one run, or that the runs come from different nodes of one cluster.
fn check(runs: &[Run]) -> Result<(), ReplayError> {
    let nodes: BTreeSet<NodeId> = runs.iter().filter_map(|run| run.node).collect();
    let what = match runs {
        [] => "there are no runs to replay",
        [first, ..] if runs.iter().any(|run| run.header != first.header) => {
            "cannot merge the runs: their protocols, nodes or options differ"
        }
        [_, _, ..] if nodes.len() < runs.len() => {
            "cannot show these files as one run\nhelp: pass a single file, or recordings of one cluster where each \
             comes from a different node"
        }
        _ => return Ok(()),
    };
    Err(ReplayError { node: None, line: 0, what: what.to_owned() })
}

/// A run, and the number of lines that were already replayed.
struct Source<'a, P: Scriptable> {
    run: &'a Run,
    passed: usize,
    /// The message in the next line, if this line has one and it was already read.
    packet: Option<Packet<P::Message>>,
    /// Whether the next line must wait, because the node receives a message that is not in flight yet.
    blocked: bool,
}

/// The data about a node that the replay compares with its run.
#[derive(Default)]
struct Node {
    has_begun: bool,
    /// Whether nothing has happened since the first start of the node. The new cluster already contains this start, so
    /// the replay has not seen its outputs and cannot compare them.
    just_begun: bool,
    wrote: VecDeque<String>,
    told: VecDeque<String>,
    stable: u64,
    /// The number of records in the new log, while it replaces the old one. A node that crashes now can find either
    /// log.
    cutting: Option<u64>,
}

/// The simulated cluster, and the events that the replay has seen.
struct Cluster<P: Scriptable> {
    world: World<P>,
    choices: Vec<ChoiceOf<P>>,
    nodes: BTreeMap<NodeId, Node>,
    /// Messages that were lost without a choice, because their link was cut.
    lost: Vec<Packet<P::Message>>,
    /// The message that is received next, if a copy of it stays in flight.
    copied: Option<Packet<P::Message>>,
    clock: Option<u64>,
}

impl<'a, P: Scriptable<Message: DeserializeOwned>> Source<'a, P> {
    fn next(&self) -> Option<&'a Input> {
        self.run.inputs.get(self.passed)
    }

    /// The order of the runs: first those that are not blocked, sorted by their clocks.
    fn rank(&self) -> (bool, Option<u64>, Option<NodeId>) {
        (self.blocked, self.next().and_then(|input| input.at), self.run.node)
    }

    fn error(&self, what: String) -> ReplayError {
        ReplayError { node: self.run.node, line: self.next().map_or(0, |input| input.line), what }
    }

    /// Reads the message in the next line, if this line has one, and checks whether the message is in flight.
    fn look(&mut self, cluster: &Cluster<P>) -> Result<(), ReplayError> {
        self.blocked = false;
        let Some(input) = self.next() else { return Ok(()) };
        let (from, message) = match &input.does {
            Does::Receive { from, .. } if *from == input.node && cluster.loops_back() => return Ok(()),
            Does::Receive { from, message } | Does::Dropped { from, message } | Does::Duplicated { from, message } => {
                (*from, message)
            }
            _ => return Ok(()),
        };
        if self.packet.is_none() {
            let message = P::Message::deserialize(message)
                .map_err(|error| self.error(format!("invalid message for this protocol: {error}")))?;
            self.packet = Some(Packet { from, to: input.node, message });
        }
        let flying = self.packet.as_ref().is_some_and(|packet| cluster.world.network().binary_search(packet).is_ok());
        self.blocked = !flying && matches!(input.does, Does::Receive { .. });
        Ok(())
    }

    fn why_blocked(&self, cluster: &Cluster<P>) -> String {
        let Some(Packet { from, to, message }) = &self.packet else { return "the replay cannot continue".to_owned() };
        let on_link = cluster.world.network().iter().filter(|packet| packet.from == *from && packet.to == *to);
        let near = on_link.filter(|packet| P::phase(&packet.message) == P::phase(message));
        let near: Vec<String> = near.rev().take(3).map(|packet| format!("`{}`", packet.message)).collect();
        let near = if near.is_empty() {
            String::new()
        } else {
            format!("\nnote: similar messages in flight include {}", near.join(", "))
        };
        format!(
            "{to} receives `{message}` from {from}, but {from} has not sent this message yet{near}\n\
             help: pass the recordings of all nodes together. They must come from this version of the program"
        )
    }

    fn step(&self, cluster: &mut Cluster<P>, watch: &mut dyn Watch<P>) -> Result<(), String> {
        let Some(Input { at, node, does, .. }) = self.next() else { return Ok(()) };
        let node = *node;
        if !cluster.world.setting().quorums.members().contains(node) {
            return Err(format!("there is no node {node}"));
        }
        if let Some(at) = at.filter(|at| cluster.clock < Some(*at)) {
            cluster.clock = Some(at);
            watch.at(std::time::Duration::from_nanos(at));
        }
        let packet = || self.packet.clone().ok_or_else(|| "`message` is missing".to_owned());
        match does {
            Does::Start { records } => return Self::start(node, *records, cluster, watch),
            Does::Receive { from, .. } if *from == node && cluster.loops_back() => {}
            Does::Receive { .. } => {
                let packet = packet()?;
                let index = cluster.find(&packet)?;
                let choice = match cluster.copied.take() {
                    None => Choice::Deliver(index),
                    Some(copied) if copied == packet => Choice::Duplicate(index),
                    Some(copied) => {
                        return Err(format!("`{}` was duplicated, but another message is received", copied.message));
                    }
                };
                cluster.apply(choice, watch)?;
            }
            Does::Duplicated { .. } => cluster.copied = Some(packet()?),
            Does::Dropped { .. } => {
                let packet = packet()?;
                match cluster.lost.iter().position(|lost| *lost == packet) {
                    Some(lost) => _ = cluster.lost.swap_remove(lost),
                    None => cluster.apply(Choice::Drop(cluster.find(&packet)?), watch)?,
                }
            }
            Does::Timeout { timer } => {
                let set = cluster.world.timers(node).iter().find(|set| set.to_string() == *timer).copied();
                let set = set.ok_or_else(|| format!("the timer {timer} fires, but {node} has not set it"))?;
                cluster.apply(Choice::Fire(node, set), watch)?;
            }
            Does::Request { request } => {
                let request = request.parse().map_err(|error| format!("cannot read the request: {error}"))?;
                cluster.apply(Choice::Request(node, request), watch)?;
            }
            // For a real node, `keep` may already have synced these records.
            Does::Synced if self.run.node.is_some() && !cluster.world.has_unsynced(node) => {}
            Does::Synced => cluster.apply(Choice::Sync(node), watch)?,
            Does::Checkpointing { records } => cluster.of(node).cutting = Some(*records),
            Does::Checkpoint { records } => {
                let of = cluster.of(node);
                (of.stable, of.cutting) = (*records, None);
            }
            Does::Crashed { forgets } => cluster.crash(node, *forgets, watch)?,
            Does::Lost => cluster.apply(Choice::Lose(node), watch)?,
            Does::Restart => cluster.apply(Choice::Restart(node), watch)?,
            Does::Cut { from } => cluster.apply(Choice::Cut(*from, node), watch)?,
            Does::Healed { from } => cluster.apply(Choice::Heal(*from, node), watch)?,
            Does::Wrote { .. } | Does::Told { .. } if cluster.of(node).just_begun => return Ok(()),
            Does::Wrote { text } => return same(node, text, "writes", &mut cluster.of(node).wrote),
            Does::Told { text } => return same(node, text, "reports", &mut cluster.of(node).told),
        }
        cluster.of(node).just_begun = false;
        self.keep(node, cluster, watch)
    }

    /// A node starts. The new cluster already contains its first start. Before each later start, the node has crashed.
    /// `records` shows how many records have survived the crash.
    fn start(node: NodeId, records: u64, cluster: &mut Cluster<P>, watch: &mut dyn Watch<P>) -> Result<(), String> {
        let of = cluster.of(node);
        if of.cutting.take() == Some(records) {
            of.stable = records;
        }
        of.just_begun = !std::mem::replace(&mut of.has_begun, true);
        let (just_begun, stable) = (of.just_begun, of.stable);
        let written = stable + cluster.world.unsynced(node) as u64;
        match (just_begun, records) {
            (true, 0) => Ok(()),
            (true, _) => Err(format!(
                "{node}'s disk was not empty when its recording started (records found: {records}). A replay needs a \
                 recording that goes back to the node's first start"
            )),
            _ if records < stable => {
                Err(format!("amnesia: {node} lost synced records in a restart ({stable} synced, {records} found)"))
            }
            _ if written < records => Err(format!(
                "{node} found more records after a restart than it had written ({written} written, {records} found)"
            )),
            _ => {
                // The unsynced records reach the disk in their order. So the node has found the first ones, and the
                // crash loses the others.
                cluster.crash(node, Some(written - records), watch)?;
                cluster.apply(Choice::Restart(node), watch)
            }
        }
    }

    /// A real node can be killed before its next sync. If its next start has still found all its records, the replay
    /// syncs them now.
    fn keep(&self, node: NodeId, cluster: &mut Cluster<P>, watch: &mut dyn Watch<P>) -> Result<(), String> {
        if self.run.node.is_none() || !cluster.world.has_unsynced(node) {
            return Ok(());
        }
        let later = self.run.inputs[self.passed + 1..].iter();
        let found = later.map(|input| &input.does).find_map(|does| match does {
            Does::Start { records } => Some(Some(*records)),
            Does::Checkpointing { .. } | Does::Synced | Does::Checkpoint { .. } => Some(None),
            _ => None,
        });
        let written = cluster.of(node).stable + cluster.world.unsynced(node) as u64;
        match found.flatten() {
            Some(found) if found == written => cluster.apply(Choice::Sync(node), watch),
            _ => Ok(()),
        }
    }
}

impl<P: Scriptable> Cluster<P> {
    fn loops_back(&self) -> bool {
        self.world.setting().loopback == Loopback::AtOnce
    }

    fn of(&mut self, node: NodeId) -> &mut Node {
        self.nodes.entry(node).or_default()
    }

    /// The position of a message in flight. It makes no difference which of several equal messages is used.
    fn find(&self, packet: &Packet<P::Message>) -> Result<usize, String> {
        let first = self.world.network().partition_point(|other| other < packet);
        let found = self.world.network().get(first).filter(|found| *found == packet).map(|_| first);
        found.ok_or_else(|| {
            format!("the message `{}` is not in flight from {} to {}", packet.message, packet.from, packet.to)
        })
    }

    /// A node crashes and loses the last `forgets` records, or all unsynced records if this is `None`.
    fn crash(&mut self, node: NodeId, forgets: Option<u64>, watch: &mut dyn Watch<P>) -> Result<(), String> {
        let unsynced = self.world.unsynced(node) as u64;
        let kept = unsynced.saturating_sub(forgets.unwrap_or(unsynced));
        match usize::try_from(kept) {
            Ok(kept) if 0 < kept => self.apply(Choice::CrashKeeping(node, kept), watch)?,
            _ => self.apply(Choice::Crash(node), watch)?,
        }
        let of = self.of(node);
        of.stable += kept;
        of.wrote.clear();
        of.told.clear();
        Ok(())
    }

    fn apply(&mut self, choice: ChoiceOf<P>, watch: &mut dyn Watch<P>) -> Result<(), String> {
        let Self { world, nodes, lost, .. } = self;
        let dropping = matches!(choice, Choice::Drop(_));
        if let Choice::Sync(node) = choice {
            nodes.entry(node).or_default().stable += world.unsynced(node) as u64;
        }
        let both: &mut dyn Watch<P> = &mut |happening: Happening<'_, P>| {
            match &happening {
                Happening::Wrote(node, record) => nodes.entry(*node).or_default().wrote.push_back(record.to_string()),
                Happening::Told(node, output) => nodes.entry(*node).or_default().told.push_back(output.to_string()),
                Happening::Dropped(packet) if !dropping => lost.push((*packet).clone()),
                _ => {}
            }
            watch.see(happening);
        };
        world.try_apply(&choice, both)?;
        self.choices.push(choice);
        Ok(())
    }
}

/// Checks that the next record or output of a node in the replay is the same as in the run.
fn same(node: NodeId, text: &str, does: &str, replayed: &mut VecDeque<String>) -> Result<(), String> {
    match replayed.pop_front() {
        Some(same) if same == text => Ok(()),
        Some(other) => Err(format!("{node} {does} {text:?} in the recording, but {other:?} in the replay")),
        None => Err(format!("{node} {does} {text:?} in the recording, but nothing in the replay")),
    }
}
