//! A conformance test for drivers, the code that performs a process's I/O. It checks the *sync barrier*: a vote or
//! promise may be sent only once all earlier records are durable.
//!
//! The test runs a minimal acceptor ([`Promiser`]) on a fake disk and network ([`Fragile`]).

use paxos_process::{EffectsOf, Environment, Event, EventOf, NodeId, NodeSet, Outgoing, Process, TimerOp};

/// A minimal acceptor whose only state is the highest number that it has received. It replies to each message by
/// promising that number. If the number hasn't changed, it sends the promise without writing a new record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Promiser(u64);

impl Process for Promiser {
    type Message = u64;
    type Record = u64;
    type Timer = ();
    type Request = ();
    type Output = ();

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let Self(promised) = self;
        if let Event::Receive { from, message } = event {
            if message > *promised {
                *promised = message;
                out.persist(message);
            }
            out.send_after_sync(NodeSet::only(from), *promised);
        }
    }

    fn replay(&mut self, record: u64) {
        self.0 = record;
    }

    fn checkpoint(&self) -> Vec<u64> {
        vec![self.0]
    }
}

/// A fake disk and network that panics if it is given a promise that the process would forget in a crash.
#[derive(Debug, Default)]
pub struct Fragile {
    /// The promises that have been written to disk since the last sync.
    unsynced_promises: Vec<u64>,
    /// The highest promise that has been synced.
    durable_promise: u64,
    promises_sent: usize,
}

impl Environment<Promiser> for Fragile {
    type Error = ();

    fn send(&mut self, messages: &mut Vec<Outgoing<u64>>) {
        for Outgoing { message, .. } in messages.drain(..) {
            assert!(message <= self.durable_promise, "promise {message} was sent before its record was synced");
            self.promises_sent += 1;
        }
    }

    fn deliver(&mut self, _: &mut Vec<()>) {}

    fn append(&mut self, records: &mut Vec<u64>) -> Result<(), ()> {
        self.unsynced_promises.append(records);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), ()> {
        self.durable_promise = self.unsynced_promises.drain(..).fold(self.durable_promise, u64::max);
        Ok(())
    }

    fn set_timers(&mut self, _: &mut Vec<TimerOp<()>>) {}
}

/// Checks that a driver doesn't send a promise until its record is durable, even if an earlier step wrote that record.
///
/// `turn` is the driver under test. It must pass the events to the process and perform the effects, as
/// [`paxos_process::turn()`] does. If your driver has its own event loop, call the parts of that loop from the closure:
///
/// ```
/// paxos_sim::conformance::a_driver_keeps_the_order(|process, events, out, environment| {
///     paxos_process::turn(process, events, out, environment).unwrap();
/// });
/// ```
///
/// # Panics
///
/// If the driver sends a promise too early or never sends it.
pub fn a_driver_keeps_the_order(
    mut turn: impl FnMut(&mut Promiser, Vec<EventOf<Promiser>>, &mut EffectsOf<Promiser>, &mut Fragile),
) {
    let mut process = Promiser::default();
    let mut out = EffectsOf::<Promiser>::new();
    let mut environment = Fragile::default();
    let receive_event = |message| Event::Receive { from: NodeId(2), message };

    // Each of these seven messages needs a reply. In the batch `[2, 2]`, the second reply has no record of its own, but
    // must still wait for the first one's.
    for batch in [vec![1], vec![1], vec![2, 2], vec![3, 1], vec![], vec![4]] {
        turn(&mut process, batch.into_iter().map(receive_event).collect(), &mut out, &mut environment);
    }

    assert_eq!(
        (environment.promises_sent, out.is_empty()),
        (7, true),
        "the driver must send all 7 promises and carry out every effect"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "promise 1 was sent before")]
    fn catches_a_driver_that_sends_before_syncing() {
        a_driver_keeps_the_order(|process, events, out, environment| {
            process.step_all(events, out);
            environment.send(&mut out.sends_after_sync);
            environment.append(&mut out.records).unwrap();
            environment.sync().unwrap();
        });
    }

    /// This driver syncs once per batch, but immediately sends any promise whose own step wrote no record.
    #[test]
    #[should_panic(expected = "promise 2 was sent before")]
    fn catches_a_driver_that_ignores_records_from_earlier_steps() {
        a_driver_keeps_the_order(|process, events, out, environment| {
            let mut held_promises = Vec::new();
            for event in events {
                process.step(event, out);
                if out.records.is_empty() {
                    environment.send(&mut out.sends_after_sync);
                }
                environment.append(&mut out.records).unwrap();
                held_promises.append(&mut out.sends_after_sync);
            }

            environment.sync().unwrap();
            environment.send(&mut held_promises);
        });
    }
}
