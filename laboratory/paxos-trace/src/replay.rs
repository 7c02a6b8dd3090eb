//! Replays a recorded run by turning its inputs into *choices*, the steps that a simulated cluster (a [`World`]) can
//! take, such as delivering a message or firing a timer.
//!
//! A simulated cluster produces a single recording that is already in the right order. Real nodes each produce their
//! own, so the replay merges them by timestamp. Because the nodes' clocks can be wrong, a recording whose next event
//! receives a message also waits until that message is in flight.
//!
//! The replay fails if a received message was never sent, or if a record or an output differs from the recorded one.
//! This means that the run comes from a different program, or that a node's recording is missing.
//!
//! Real disks can keep more than they guarantee: after a node is killed, most of its unsynced records are still there.
//! When the node next starts, it records how many it found, and the replay keeps exactly that many.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    error::Error,
    fmt,
};

use paxos_process::NodeId;
use paxos_sim::{Choice, ChoiceOf, Happening, Loopback, Packet, Scriptable, Watch, World};
use paxos_text::json_problem;
use serde::{Deserialize, de::DeserializeOwned};

use crate::{Input, InputKind, ReadError, Run, RunReader};

/// The result of a successful replay.
#[derive(Clone, Debug)]
pub struct Replayed<P: Scriptable> {
    /// The simulated cluster at the end of the run.
    pub world: World<P>,
    /// All the choices that the replay made, in order.
    pub choices: Vec<ChoiceOf<P>>,
}

/// The error returned when a run can't be replayed, either because an event is impossible in the simulated cluster or
/// because the recordings can't be merged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplayError {
    /// The real node whose recording caused the error, if any.
    pub node: Option<NodeId>,
    /// The line number in that recording, starting at 1. It is 0 if the error concerns the recordings as a whole.
    pub line: usize,
    /// A description of the problem.
    pub what: String,
    /// If the problem is a line that can't be read or parsed, the index of its recording.
    pub unreadable_run: Option<usize>,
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

/// Replays a run in `world` and reports every event to `watch`. `world` must be newly created and match the run's
/// header. `runs` contains either a single recording of a simulated cluster, or one recording from each real node.
///
/// # Errors
///
/// - The recordings can't be merged, because there are none, they come from different clusters, or two come from the
///   same node.
/// - The replay can't continue, because an event is impossible in `world`, or a record or an output differs from the
///   recorded one.
pub fn replay<P>(runs: &[Run], world: World<P>, watch: &mut dyn Watch<P>) -> Result<Replayed<P>, ReplayError>
where
    P: Scriptable<Message: DeserializeOwned>,
{
    replay_first(usize::MAX, runs.iter().map(Run::reader).collect(), world, watch)
}

/// Like [`replay`], but stops after the line that brings the number of choices to at least `max_choices`. The rest
/// of the recordings isn't read, except for a short way ahead in those of real nodes.
///
/// # Errors
///
/// Fails in the same cases as [`replay`], and if the replay reaches a line that is invalid.
pub fn replay_first<P: Scriptable<Message: DeserializeOwned>>(
    max_choices: usize,
    runs: Vec<RunReader<'_>>,
    world: World<P>,
    watch: &mut dyn Watch<P>,
) -> Result<Replayed<P>, ReplayError> {
    check_mergeable(&runs)?;

    let mut cursors: Vec<Cursor<'_, P>> = runs.into_iter().map(Cursor::new).collect();
    let mut cluster = Cluster {
        world,
        choices: Vec::new(),
        nodes: BTreeMap::new(),
        lost_on_cut_links: Vec::new(),
        pending_duplicate: None,
        latest_timestamp: None,
    };

    while cluster.choices.len() < max_choices {
        for (index, cursor) in cursors.iter_mut().enumerate() {
            if let Err(ReadError { line, what }) = cursor.read_ahead() {
                return Err(ReplayError { node: cursor.run.node, line, what, unreadable_run: Some(index) });
            }
            cursor.prepare_next_input(&cluster)?;
        }
        let unfinished_indices = (0..cursors.len()).filter(|index| cursors[*index].peek().is_some());
        let Some(earliest) = unfinished_indices.min_by_key(|index| cursors[*index].merge_key()) else { break };

        if cursors[earliest].is_blocked {
            // Unblocked recordings sort first, so every recording is waiting for a message.
            let culprit = find_permanently_blocked(&cursors).unwrap_or(&cursors[earliest]);
            return Err(culprit.error(culprit.blocked_reason(&cluster)));
        }

        let cursor = &mut cursors[earliest];
        cursor.replay_next_input(&mut cluster, watch).map_err(|reason| cursor.error(reason))?;
        cursor.upcoming.pop_front();
        cursor.next_packet = None;
    }

    Ok(Replayed { world: cluster.world, choices: cluster.choices })
}

/// Finds a recording that waits for a message that can never arrive, because its sender's recording has ended or is
/// missing.
fn find_permanently_blocked<'a, 'run, P: Scriptable<Message: DeserializeOwned>>(
    cursors: &'a [Cursor<'run, P>],
) -> Option<&'a Cursor<'run, P>> {
    let has_more_inputs = |node: NodeId| {
        cursors.iter().any(|cursor| cursor.run.node.is_none_or(|id| id == node) && cursor.peek().is_some())
    };
    cursors.iter().find(|cursor| {
        cursor.is_blocked && cursor.next_packet.as_ref().is_some_and(|packet| !has_more_inputs(packet.from))
    })
}

/// Checks that there is either a single recording, or several from different nodes of the same cluster.
fn check_mergeable(runs: &[RunReader<'_>]) -> Result<(), ReplayError> {
    let nodes: BTreeSet<NodeId> = runs.iter().filter_map(|run| run.node).collect();
    let reason = match runs {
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
    Err(ReplayError { node: None, line: 0, what: reason.to_owned(), unreadable_run: None })
}

/// A recording, and how far it has been replayed.
struct Cursor<'a, P: Scriptable> {
    run: RunReader<'a>,
    /// The inputs that have been read but not replayed yet. See [`read_ahead`](Self::read_ahead).
    upcoming: VecDeque<Input>,
    /// How the recording ends after `upcoming`, or `None` if it may have more inputs.
    end: Option<Result<(), ReadError>>,
    /// The message in the next input, if it has one, once it has been decoded.
    next_packet: Option<Packet<P::Message>>,
    /// Whether the next input has to wait, because it receives a message that isn't in flight yet.
    is_blocked: bool,
}

/// The maximum number of a real node's inputs that are read before they are replayed.
const MAX_UPCOMING_INPUTS: usize = 10_000;

/// The part of a line that depends on the protocol.
#[derive(Deserialize)]
struct MessageLine<M> {
    message: M,
}

/// What the replay tracks about a node in order to compare it with the recording.
#[derive(Default)]
struct NodeState {
    has_started: bool,
    /// Whether nothing has happened since the node's first start. A new world has already performed that start, so the
    /// replay never sees its outputs and can't compare them.
    is_in_first_start: bool,
    /// The records that the node wrote in the replay and that haven't been compared with the recording yet.
    unmatched_records: VecDeque<String>,
    /// The outputs that the node produced in the replay and that haven't been compared with the recording yet.
    unmatched_outputs: VecDeque<String>,
    durable_records: u64,
    /// The number of records in a checkpoint that is currently replacing the log. If the node crashes now, it may find
    /// either the old log or the new one.
    pending_checkpoint: Option<u64>,
}

/// The simulated cluster, together with the replay's bookkeeping.
struct Cluster<P: Scriptable> {
    world: World<P>,
    choices: Vec<ChoiceOf<P>>,
    nodes: BTreeMap<NodeId, NodeState>,
    /// Messages that the world dropped by itself because their link was cut, so that no choice is needed to drop them.
    lost_on_cut_links: Vec<Packet<P::Message>>,
    /// The message to be received next, if it is being duplicated so that a copy stays in flight.
    pending_duplicate: Option<Packet<P::Message>>,
    /// The latest timestamp so far, in nanoseconds, or `None` if no input has had one.
    latest_timestamp: Option<u64>,
}

impl<'a, P: Scriptable<Message: DeserializeOwned>> Cursor<'a, P> {
    const fn new(run: RunReader<'a>) -> Self {
        Self { run, upcoming: VecDeque::new(), end: None, next_packet: None, is_blocked: false }
    }

    fn peek(&self) -> Option<&Input> {
        self.upcoming.front()
    }

    /// Reads the next input. For a real node, it also reads on to the following start, sync or checkpoint, which
    /// [`sync_surviving_records`](Self::sync_surviving_records) needs. An invalid line is an error only once all the
    /// inputs before it have been replayed.
    fn read_ahead(&mut self) -> Result<(), ReadError> {
        let max_inputs = if self.run.node.is_some() { MAX_UPCOMING_INPUTS } else { 1 };
        while self.end.is_none() && self.upcoming.len() < max_inputs && self.following_disk_event().is_none() {
            match self.run.inputs.next() {
                Some(Ok(input)) => self.upcoming.push_back(input),
                Some(Err(error)) => self.end = Some(Err(error)),
                None => self.end = Some(Ok(())),
            }
        }

        match &self.end {
            Some(Err(error)) if self.upcoming.is_empty() => Err(error.clone()),
            _ => Ok(()),
        }
    }

    /// Returns the first start, sync or checkpoint after the next input, if it has been read. Reading stops at such an
    /// event, so only the last input can be one.
    fn following_disk_event(&self) -> Option<&InputKind> {
        let kind = &self.upcoming.back()?.kind;
        let is_disk_event = matches!(
            kind,
            InputKind::Start { .. }
                | InputKind::Synced
                | InputKind::Checkpointing { .. }
                | InputKind::Checkpoint { .. }
        );
        (is_disk_event && self.upcoming.len() > 1).then_some(kind)
    }

    /// The key that decides which recording goes next: unblocked ones come first, ordered by their next timestamp.
    fn merge_key(&self) -> (bool, Option<u64>, Option<NodeId>) {
        (self.is_blocked, self.peek().and_then(|input| input.at), self.run.node)
    }

    fn error(&self, reason: String) -> ReplayError {
        let line = self.peek().map_or(0, |input| input.line);
        ReplayError { node: self.run.node, line, what: reason, unreadable_run: None }
    }

    /// Decodes the message in the next input, if there is one, and updates `is_blocked` according to whether that
    /// message is in flight.
    fn prepare_next_input(&mut self, cluster: &Cluster<P>) -> Result<(), ReplayError> {
        self.is_blocked = false;
        let Some(input) = self.upcoming.front() else { return Ok(()) };
        let (from, json) = match &input.kind {
            InputKind::Receive { from, .. } if *from == input.node && cluster.has_immediate_loopback() => return Ok(()),
            InputKind::Receive { from, json }
            | InputKind::Dropped { from, json }
            | InputKind::Duplicated { from, json } => (*from, json),
            _ => return Ok(()),
        };

        if self.next_packet.is_none() {
            let MessageLine { message } = serde_json::from_slice(json).map_err(|error| {
                self.error(format!("invalid message for this protocol: {}", json_problem(json, error)))
            })?;
            self.next_packet = Some(Packet { from, to: input.node, message });
        }

        let is_in_flight =
            self.next_packet.as_ref().is_some_and(|packet| cluster.world.network().binary_search(packet).is_ok());
        self.is_blocked = !is_in_flight && matches!(input.kind, InputKind::Receive { .. });
        Ok(())
    }

    /// Explains which message this recording is waiting for, and lists up to three similar ones that are in flight.
    fn blocked_reason(&self, cluster: &Cluster<P>) -> String {
        let Some(Packet { from, to, message }) = &self.next_packet else {
            return "the replay cannot continue".to_owned();
        };

        let packets_on_link = cluster.world.network().iter().filter(|packet| packet.from == *from && packet.to == *to);
        let similar_packets = packets_on_link.filter(|packet| P::phase(&packet.message) == P::phase(message));
        let examples: Vec<String> =
            similar_packets.rev().take(3).map(|packet| format!("`{}`", packet.message)).collect();
        let note = if examples.is_empty() {
            String::new()
        } else {
            format!("\nnote: similar messages in flight include {}", examples.join(", "))
        };

        format!(
            "{to} receives `{message}` from {from}, but {from} has not sent this message yet{note}\n\
             help: pass the recordings of all nodes together. They must come from this version of the program\n\
             note: if {from} has run without recording, for example after it lost its data, this run can't be replayed"
        )
    }

    /// Applies the next input to the cluster. A recorded write or output is compared with the replay's instead.
    fn replay_next_input(&self, cluster: &mut Cluster<P>, watch: &mut dyn Watch<P>) -> Result<(), String> {
        let Some(Input { at, node, kind, .. }) = self.peek() else { return Ok(()) };
        let node = *node;
        if !cluster.world.setting().quorums.members().contains(node) {
            return Err(format!("there is no node {node}"));
        }

        if let Some(timestamp) = *at
            && Some(timestamp) > cluster.latest_timestamp
        {
            cluster.latest_timestamp = Some(timestamp);
            watch.at(std::time::Duration::from_nanos(timestamp));
        }

        let packet = || self.next_packet.clone().ok_or_else(|| "`message` is missing".to_owned());
        match kind {
            InputKind::Start { records } => return Self::replay_start(node, *records, cluster, watch),
            // The world has already delivered this message by itself.
            InputKind::Receive { from, .. } if *from == node && cluster.has_immediate_loopback() => {}
            InputKind::Receive { .. } => {
                let packet = packet()?;
                let index = cluster.index_in_flight(&packet)?;
                let choice = match cluster.pending_duplicate.take() {
                    None => Choice::Deliver(index),
                    Some(duplicate) if duplicate == packet => Choice::Duplicate(index),
                    Some(duplicate) => {
                        return Err(format!("`{}` was duplicated, but another message is received", duplicate.message));
                    }
                };
                cluster.apply(choice, watch)?;
            }
            InputKind::Duplicated { .. } => cluster.pending_duplicate = Some(packet()?),
            InputKind::Dropped { .. } => {
                let packet = packet()?;
                match cluster.lost_on_cut_links.iter().position(|lost_packet| *lost_packet == packet) {
                    Some(index) => _ = cluster.lost_on_cut_links.swap_remove(index),
                    None => cluster.apply(Choice::Drop(cluster.index_in_flight(&packet)?), watch)?,
                }
            }
            InputKind::Timeout { timer } => {
                let is_recorded_timer = |candidate: &&P::Timer| candidate.to_string() == *timer;
                let pending_timer = cluster.world.timers(node).iter().find(is_recorded_timer).copied();
                let pending_timer =
                    pending_timer.ok_or_else(|| format!("the timer {timer} fires, but {node} has not set it"))?;
                cluster.apply(Choice::Fire(node, pending_timer), watch)?;
            }
            InputKind::Request { request } => {
                let request = request.parse().map_err(|error| format!("cannot read the request: {error}"))?;
                cluster.apply(Choice::Request(node, request), watch)?;
            }
            // For a real node, `sync_surviving_records` may already have synced these records.
            InputKind::Synced if self.run.node.is_some() && !cluster.world.has_unsynced(node) => {}
            InputKind::Synced => cluster.apply(Choice::Sync(node), watch)?,
            InputKind::Checkpointing { records } => cluster.node_state(node).pending_checkpoint = Some(*records),
            InputKind::Checkpoint { records } => {
                let state = cluster.node_state(node);
                state.durable_records = *records;
                state.pending_checkpoint = None;
            }
            InputKind::Crashed { forgets: lost_records } => cluster.crash(node, *lost_records, watch)?,
            InputKind::Lost => cluster.apply(Choice::Lose(node), watch)?,
            InputKind::Restart => cluster.apply(Choice::Restart(node), watch)?,
            InputKind::Cut { from } => cluster.apply(Choice::Cut(*from, node), watch)?,
            InputKind::Healed { from } => cluster.apply(Choice::Heal(*from, node), watch)?,
            InputKind::Wrote { .. } | InputKind::Told { .. } if cluster.node_state(node).is_in_first_start => {
                return Ok(());
            }
            InputKind::Wrote { text } => {
                return check_matches_recording(node, text, "writes", &mut cluster.node_state(node).unmatched_records);
            }
            InputKind::Told { text } => {
                return check_matches_recording(node, text, "reports", &mut cluster.node_state(node).unmatched_outputs);
            }
        }

        cluster.node_state(node).is_in_first_start = false;
        self.sync_surviving_records(node, cluster, watch)
    }

    /// Replays a node's start, at which it found `records` records on its disk. A new world has already performed the
    /// first start. Any later start implies a crash, and `records` shows how many records survived it.
    fn replay_start(
        node: NodeId,
        records: u64,
        cluster: &mut Cluster<P>,
        watch: &mut dyn Watch<P>,
    ) -> Result<(), String> {
        let state = cluster.node_state(node);
        if state.pending_checkpoint.take() == Some(records) {
            state.durable_records = records;
        }

        let is_first_start = !state.has_started;
        state.has_started = true;
        state.is_in_first_start = is_first_start;

        let durable = state.durable_records;
        let written = durable + cluster.world.unsynced(node) as u64;
        match (is_first_start, records) {
            (true, 0) => Ok(()),
            (true, _) => Err(format!(
                "{node}'s disk was not empty when its recording started (records found: {records}). A replay needs a \
                 recording that goes back to the node's first start"
            )),
            _ if records < durable => {
                Err(format!("amnesia: {node} lost synced records in a restart ({durable} synced, {records} found)"))
            }
            _ if records > written => Err(format!(
                "{node} found more records after a restart than it had written ({written} written, {records} found)"
            )),
            _ => {
                // Unsynced records reach the disk in order, so the node found the earlier ones and the crash lost the
                // rest.
                cluster.crash(node, Some(written - records), watch)?;
                cluster.apply(Choice::Restart(node), watch)
            }
        }
    }

    /// Syncs a real node's records now if it is killed before its next sync but still finds all of them when it
    /// restarts.
    fn sync_surviving_records(
        &self,
        node: NodeId,
        cluster: &mut Cluster<P>,
        watch: &mut dyn Watch<P>,
    ) -> Result<(), String> {
        if self.run.node.is_none() || !cluster.world.has_unsynced(node) {
            return Ok(());
        }

        let written = cluster.node_state(node).durable_records + cluster.world.unsynced(node) as u64;
        if self.following_disk_event() == Some(&InputKind::Start { records: written }) {
            cluster.apply(Choice::Sync(node), watch)?;
        }
        Ok(())
    }
}

impl<P: Scriptable> Cluster<P> {
    /// Whether nodes receive their own messages immediately, without a choice.
    fn has_immediate_loopback(&self) -> bool {
        self.world.setting().loopback == Loopback::AtOnce
    }

    fn node_state(&mut self, node: NodeId) -> &mut NodeState {
        self.nodes.entry(node).or_default()
    }

    /// Returns the index of `packet` among the messages in flight. If there are several equal copies, any of them will
    /// do.
    fn index_in_flight(&self, packet: &Packet<P::Message>) -> Result<usize, String> {
        let index = self.world.network().partition_point(|other| other < packet);
        if self.world.network().get(index) == Some(packet) {
            Ok(index)
        } else {
            Err(format!("the message `{}` is not in flight from {} to {}", packet.message, packet.from, packet.to))
        }
    }

    /// Crashes a node, which loses its last `lost_records` records, or all its unsynced records if that is `None`.
    fn crash(&mut self, node: NodeId, lost_records: Option<u64>, watch: &mut dyn Watch<P>) -> Result<(), String> {
        let unsynced = self.world.unsynced(node) as u64;
        let kept_records = unsynced.saturating_sub(lost_records.unwrap_or(unsynced));
        match usize::try_from(kept_records) {
            Ok(kept) if kept > 0 => self.apply(Choice::CrashKeeping(node, kept), watch)?,
            _ => self.apply(Choice::Crash(node), watch)?,
        }

        let state = self.node_state(node);
        state.durable_records += kept_records;
        state.unmatched_records.clear();
        state.unmatched_outputs.clear();
        Ok(())
    }

    /// Applies `choice` to the world, and collects the resulting records, outputs and lost messages for later
    /// comparison.
    fn apply(&mut self, choice: ChoiceOf<P>, watch: &mut dyn Watch<P>) -> Result<(), String> {
        let Self { world, nodes, lost_on_cut_links, .. } = self;
        let is_explicit_drop = matches!(choice, Choice::Drop(_));
        if let Choice::Sync(node) = choice {
            nodes.entry(node).or_default().durable_records += world.unsynced(node) as u64;
        }

        let tracking_watch: &mut dyn Watch<P> = &mut |happening: Happening<'_, P>| {
            match &happening {
                Happening::Wrote(node, record) => {
                    nodes.entry(*node).or_default().unmatched_records.push_back(record.to_string());
                }
                Happening::Told(node, output) => {
                    nodes.entry(*node).or_default().unmatched_outputs.push_back(output.to_string());
                }
                Happening::Dropped(packet) if !is_explicit_drop => lost_on_cut_links.push((*packet).clone()),
                _ => {}
            }
            watch.see(happening);
        };

        world.try_apply(&choice, tracking_watch)?;
        self.choices.push(choice);
        Ok(())
    }
}

/// Checks that a node's next record or output in the replay matches the `recorded` text.
fn check_matches_recording(
    node: NodeId,
    recorded: &str,
    verb: &str,
    unmatched: &mut VecDeque<String>,
) -> Result<(), String> {
    match unmatched.pop_front() {
        Some(replayed_text) if replayed_text == recorded => Ok(()),
        Some(other) => Err(format!("{node} {verb} {recorded:?} in the recording, but {other:?} in the replay")),
        None => Err(format!("{node} {verb} {recorded:?} in the recording, but nothing in the replay")),
    }
}
