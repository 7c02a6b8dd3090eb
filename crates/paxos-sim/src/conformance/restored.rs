//! A process that is restored from its checkpoint answers like the original.
//!
//! The test compares no fields. So it also finds a loss of state that [`Observed::memory`] does not show.

use std::{collections::BTreeMap, ops::Range};

use paxos_messages::Observed;
use paxos_process::{Effects, Event, EventOf, NodeId, Process};

use crate::{
    Happening,
    timed::{System, simulate},
};

/// Restores the `new` process from a checkpoint of `original`. Then both get [`Event::Start`] and the `later` events,
/// and must have the same messages, timers and outputs. Their records may differ, because their logs differ.
///
/// A restart loses all state that is not durable. So `original` must not have such state: use a process that has just
/// replayed its whole log, or one whose whole state is durable, such as an acceptor.
///
/// # Panics
///
/// If the two processes answer an event differently.
pub fn a_checkpoint_answers_like<P: Process>(mut original: P, mut new: P, later: impl IntoIterator<Item = EventOf<P>>) {
    let checkpoint = original.checkpoint();
    checkpoint.iter().cloned().for_each(|record| new.replay(record));
    for event in [Event::Start].into_iter().chain(later) {
        let [expected, found] = [&mut original, &mut new].map(|process| {
            let mut out = Effects::new();
            process.step(event.clone(), &mut out);
            out.records.clear();
            out
        });
        assert!(
            found == expected,
            "a restored process responds to {event:?}\nwith {found:?}\ninstead of {expected:?}\nnote: it was restored \
             from the checkpoint {checkpoint:?}"
        );
    }
}

/// Calls [`a_checkpoint_answers_like`] for each restart in the runs of these seeds. The original has replayed the whole
/// log of the node, and the later events are those that the node gets until its next crash.
///
/// A checkpoint may leave out two things, which change the answers but break no promise:
///
/// - Old commands that a node keeps only for slow nodes. If the log restores them, let `system` keep none.
/// - Data that the node can fetch again. `may_differ` returns true for an original with such data, which is then not
///   tested.
///
/// # Panics
///
/// If a restored process answers differently, or if no restart was tested.
pub fn a_checkpoint_answers_like_the_log<S: System>(
    system: &S,
    seeds: Range<u64>,
    may_differ: fn(&S::Process) -> bool,
) {
    let mut restarts = 0;
    for seed in seeds {
        let mut lives = Lives(BTreeMap::new());
        simulate(system, seed, &mut |happening: Happening<'_, S::Process>| lives.see(happening));
        for (id, lives) in lives.0 {
            let mut replayed = system.make(id);
            for pair in lives.windows(2) {
                let (ended, next) = (&pair[0], &pair[1]);
                ended.records.iter().cloned().for_each(|record| replayed.replay(record));
                if ended.has_lost_disk {
                    replayed = system.make(id);
                } else if replayed != system.make(id) && !may_differ(&replayed) {
                    a_checkpoint_answers_like(replayed.clone(), system.make(id), next.events.iter().cloned());
                    restarts += 1;
                }
            }
        }
    }
    assert!(0 < restarts, "no run tested a restart. Use more seeds");
}

/// The lives of each node, in order.
struct Lives<P: Process>(BTreeMap<NodeId, Vec<Life<P>>>);

/// What has happened on a node from one start to the next.
struct Life<P: Process> {
    events: Vec<EventOf<P>>,
    /// The new records that have survived the crash.
    records: Vec<P::Record>,
    has_lost_disk: bool,
}

impl<P: Process> Life<P> {
    const NEW: Self = Self { events: Vec::new(), records: Vec::new(), has_lost_disk: false };
}

impl<P: Observed> Lives<P> {
    fn see(&mut self, happening: Happening<'_, P>) {
        match happening {
            Happening::Delivered(packet) => {
                self.current(packet.to)
                    .events
                    .push(Event::Receive { from: packet.from, message: packet.message.clone() });
            }
            Happening::Asked(id, request) => self.current(id).events.push(Event::Request(request.clone())),
            Happening::Fired(id, timer) => self.current(id).events.push(Event::Timeout(timer)),
            Happening::Wrote(id, record) => self.current(id).records.push(record.clone()),
            Happening::Crashed(id, lost) => {
                let records = &mut self.current(id).records;
                records.truncate(records.len().saturating_sub(lost));
            }
            Happening::Lost(id) => self.current(id).has_lost_disk = true,
            Happening::Restarted(id, _) => self.of(id).push(Life::NEW),
            _ => {}
        }
    }

    fn of(&mut self, id: NodeId) -> &mut Vec<Life<P>> {
        self.0.entry(id).or_insert_with(|| vec![Life::NEW])
    }

    fn current(&mut self, id: NodeId) -> &mut Life<P> {
        self.of(id).last_mut().expect("each node has a first life")
    }
}
