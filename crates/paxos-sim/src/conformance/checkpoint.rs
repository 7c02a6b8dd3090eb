//! Conformance tests for checkpoints. A checkpoint is a list of records that replaces a process's log on disk, and a
//! process that is restored from it must behave like the original.
//!
//! These tests compare behaviour rather than fields, so they also catch lost state that [`Observed::memory`] doesn't
//! expose.

use std::{collections::BTreeMap, ops::Range};

use paxos_messages::Observed;
use paxos_process::{Effects, Event, EventOf, NodeId, Process};

use crate::{
    Happening,
    timed::{System, simulate},
};

/// Checks that a process restored from a checkpoint of `original` behaves like `original`.
///
/// The checkpoint is replayed into `restored`, which must be a newly created process. Both processes then receive
/// [`Event::Start`] and `later_events`, and must produce the same messages, timers and outputs. Their records may
/// differ, because their logs differ.
///
/// A restart loses all volatile state, so `original` must not have any. Use a process that has just replayed its whole
/// log, or one whose entire state is durable, such as an acceptor.
///
/// # Panics
///
/// If the two processes respond differently to an event.
pub fn a_checkpoint_answers_like<P: Process>(
    mut original: P,
    mut restored: P,
    later_events: impl IntoIterator<Item = EventOf<P>>,
) {
    let checkpoint = original.checkpoint();
    for record in &checkpoint {
        restored.replay(record.clone());
    }

    for event in [Event::Start].into_iter().chain(later_events) {
        let [expected, actual] = [&mut original, &mut restored].map(|process| {
            let mut out = Effects::new();
            process.step(event.clone(), &mut out);
            out.records.clear();
            out
        });
        assert!(
            actual == expected,
            "a restored process responds to {event:?}\nwith {actual:?}\ninstead of {expected:?}\nnote: it was restored \
             from the checkpoint {checkpoint:?}"
        );
    }
}

/// Runs [`a_checkpoint_answers_like`] for each restart in the runs with these seeds. The original is a process that has
/// replayed the node's whole log, and the later events are those that the node receives until its next crash.
///
/// A checkpoint may omit two things that affect a node's behaviour without breaking any promise:
///
/// - Old commands that a node retains only for lagging nodes. If replaying the log restores them, configure `system` to
///   retain none.
/// - Data that the node can fetch again. `may_differ` should return true for an original that holds such data, which
///   skips that restart.
///
/// # Panics
///
/// If a restored process behaves differently, or if no restart was tested.
pub fn a_checkpoint_answers_like_the_log<S: System>(
    system: &S,
    seeds: Range<u64>,
    may_differ: fn(&S::Process) -> bool,
) {
    let mut tested_restarts = 0;
    for seed in seeds {
        let mut incarnation_log = IncarnationLog { by_node: BTreeMap::new() };
        simulate(system, seed, &mut |happening: Happening<'_, S::Process>| incarnation_log.observe(happening));

        for (id, incarnations) in incarnation_log.by_node {
            // Each pair of consecutive incarnations is one restart. `original` accumulates the log up to that point.
            let mut original = system.make(id);
            for pair in incarnations.windows(2) {
                let (previous, next) = (&pair[0], &pair[1]);
                for record in &previous.records {
                    original.replay(record.clone());
                }

                // A node that has lost its disk starts again with an empty log. A blank process has nothing to test.
                if previous.has_lost_disk {
                    original = system.make(id);
                } else if original != system.make(id) && !may_differ(&original) {
                    a_checkpoint_answers_like(original.clone(), system.make(id), next.events.iter().cloned());
                    tested_restarts += 1;
                }
            }
        }
    }

    assert!(tested_restarts > 0, "no run tested a restart. Use more seeds");
}

/// Splits a run's events into incarnations.
struct IncarnationLog<P: Process> {
    /// The incarnations of each node, oldest first.
    by_node: BTreeMap<NodeId, Vec<Incarnation<P>>>,
}

/// What happened on a node between one start and the next.
struct Incarnation<P: Process> {
    /// The messages, requests and timeouts that the process received.
    events: Vec<EventOf<P>>,
    /// The records written by this incarnation, minus those lost in its crash.
    records: Vec<P::Record>,
    /// Whether the node lost its disk before the next start.
    has_lost_disk: bool,
}

impl<P: Process> Incarnation<P> {
    const NEW: Self = Self { events: Vec::new(), records: Vec::new(), has_lost_disk: false };
}

impl<P: Observed> IncarnationLog<P> {
    /// Adds an event to the current incarnation of its node. A restart begins a new incarnation.
    fn observe(&mut self, happening: Happening<'_, P>) {
        match happening {
            Happening::Delivered(packet) => {
                self.current(packet.to)
                    .events
                    .push(Event::Receive { from: packet.from, message: packet.message.clone() });
            }
            Happening::Asked(id, request) => self.current(id).events.push(Event::Request(request.clone())),
            Happening::Fired(id, timer) => self.current(id).events.push(Event::Timeout(timer)),
            Happening::Wrote(id, record) => self.current(id).records.push(record.clone()),
            Happening::Crashed(id, lost_records) => {
                let records = &mut self.current(id).records;
                records.truncate(records.len().saturating_sub(lost_records));
            }
            Happening::Lost(id) => self.current(id).has_lost_disk = true,
            Happening::Restarted(id, _) => self.for_node(id).push(Incarnation::NEW),
            _ => {}
        }
    }

    /// Returns a node's incarnations, creating the first one if necessary.
    fn for_node(&mut self, id: NodeId) -> &mut Vec<Incarnation<P>> {
        self.by_node.entry(id).or_insert_with(|| vec![Incarnation::NEW])
    }

    fn current(&mut self, id: NodeId) -> &mut Incarnation<P> {
        self.for_node(id).last_mut().expect("each node has a first incarnation")
    }
}
