//! A test for drivers: does a vote wait for all earlier records?

use paxos_process::{EffectsOf, Environment, Event, EventOf, NodeId, NodeSet, Outgoing, Process, TimerOp};

/// Promises the highest number that it has received. It repeats its promise, so some promises need no new record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Promiser(u64);

impl Process for Promiser {
    type Message = u64;
    type Record = u64;
    type Timer = ();
    type Request = ();
    type Output = ();

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        if let Event::Receive { from, message } = event {
            if self.0 < message {
                self.0 = message;
                out.persist(message);
            }
            out.send_after_sync(NodeSet::only(from), self.0);
        }
    }

    fn replay(&mut self, record: u64) {
        self.0 = record;
    }

    fn checkpoint(&self) -> Vec<u64> {
        vec![self.0]
    }
}

/// A disk and a network. It checks that no promise leaves that a crash would make the process forget.
#[derive(Debug, Default)]
pub struct Fragile {
    written: Vec<u64>,
    stable: u64,
    promises: usize,
}

impl Environment<Promiser> for Fragile {
    type Error = ();

    fn send(&mut self, messages: &mut Vec<Outgoing<u64>>) {
        for Outgoing { message, .. } in messages.drain(..) {
            assert!(message <= self.stable, "promise {message} was sent before its record was synced");
            self.promises += 1;
        }
    }

    fn deliver(&mut self, _: &mut Vec<()>) {}

    fn append(&mut self, records: &mut Vec<u64>) -> Result<(), ()> {
        self.written.append(records);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), ()> {
        self.stable = self.written.drain(..).fold(self.stable, u64::max);
        Ok(())
    }

    fn set_timers(&mut self, _: &mut Vec<TimerOp<()>>) {}
}

/// A driver sends no promise before its record is stable, also if the record was written in an earlier step.
///
/// `turn` is the driver: it passes the events to the process, and carries out the effects. The test passes if it does
/// both with [`paxos_process::turn()`]. If your driver has a loop of its own, call its parts here:
///
/// ```
/// paxos_sim::conformance::a_driver_keeps_the_order(|process, events, out, environment| {
///     paxos_process::turn(process, events, out, environment).unwrap();
/// });
/// ```
///
/// # Panics
///
/// If the driver sends a promise too early, or not at all.
pub fn a_driver_keeps_the_order(
    mut turn: impl FnMut(&mut Promiser, Vec<EventOf<Promiser>>, &mut EffectsOf<Promiser>, &mut Fragile),
) {
    let (mut process, mut out, mut fragile) = (Promiser::default(), EffectsOf::<Promiser>::new(), Fragile::default());
    let received = |message| Event::Receive { from: NodeId(2), message };
    for batch in [vec![1], vec![1], vec![2, 2], vec![3, 1], vec![], vec![4]] {
        turn(&mut process, batch.into_iter().map(received).collect(), &mut out, &mut fragile);
    }
    assert_eq!(
        (fragile.promises, out.is_empty()),
        (7, true),
        "the driver must send all 7 promises and carry out every effect"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "promise 1 was sent before")]
    fn a_driver_that_sends_first_is_found() {
        a_driver_keeps_the_order(|process, events, out, environment| {
            process.step_all(events, out);
            environment.send(&mut out.sends_after_sync);
            environment.append(&mut out.records).unwrap();
            environment.sync().unwrap();
        });
    }

    /// It syncs once for several steps. But a promise without a record of its own leaves at once.
    #[test]
    #[should_panic(expected = "promise 2 was sent before")]
    fn a_driver_that_waits_only_for_the_records_of_the_same_step_is_found() {
        a_driver_keeps_the_order(|process, events, out, environment| {
            let mut waiting = Vec::new();
            for event in events {
                process.step(event, out);
                if out.records.is_empty() {
                    environment.send(&mut out.sends_after_sync);
                }
                environment.append(&mut out.records).unwrap();
                waiting.append(&mut out.sends_after_sync);
            }
            environment.sync().unwrap();
            environment.send(&mut waiting);
        });
    }
}
