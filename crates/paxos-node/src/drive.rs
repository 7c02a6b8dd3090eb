//! The loop that runs a process on a real machine.
//!
//! The loop is synchronous and has its own thread. So its code can be read from top to bottom: step the process, send
//! the messages that need no sync, write the records, sync them, send the votes. The loop depends on no protocol, and
//! no process depends on the loop.

use std::time::Instant;

use paxos_process::{
    Effects, Environment, Event, EventOf, NodeId, NodeSet, Outgoing, Past, Process, QUIET, TimerOp, turn,
};

use crate::{Answers, Disk, Local, Observer, Outbox};

// ANCHOR: drive
/// Runs `process` on node `id` until `local` is stopped, or until the process reports a
/// [missing past](Process::missing_past). First replays `recovered`, the records from before the restart.
///
/// If no message waits for a record, the loop syncs it later: together with other records, before it replaces the log,
/// when it is idle for a moment, or when it ends. Messages to the process itself follow the same rules as messages to
/// other nodes, and arrive in the next batch. Outputs do not wait for the disk, because no other node relies on them.
///
/// # Errors
///
/// If the disk fails. The loop then ends. It does not repeat the write, and it never sends the votes that waited for
/// it.
///
/// # Panics
///
/// If the process panics, because `recovered` contains records of another process, or because an invariant is violated.
pub fn drive<P: Process, D: Disk<P::Record>, A: Answers<P>>(
    id: NodeId,
    process: &mut P,
    recovered: Vec<P::Record>,
    disk: &mut D,
    net: &mut impl Outbox<P::Message>,
    local: &mut Local<P, A>,
    observer: &mut impl Observer<P>,
) -> Result<(), D::Error> {
    recovered.into_iter().for_each(|record| process.replay(record));
    let (mut batch, mut out) = (vec![Event::Start], Effects::new());
    let mut around = Around { id, disk, net, local, observer, next: Vec::new(), timers: Vec::new(), unsynced: None };
    loop {
        batch.iter().for_each(|event| around.observer.stepping(event));
        if around.observer.is_replayed() {
            batch.drain(..).for_each(|event| process.step(event, &mut out));
        }
        turn(process, batch.drain(..), &mut out, &mut around)?;
        if around.observer.stepped(process) {
            around.disk.raise_version()?;
        }
        around.replace_log(process)?;
        std::mem::swap(&mut batch, &mut around.next);
        if around.disk.wants_snapshot() {
            around.local.snapshot(&mut batch);
        }
        around.local.timers(&mut around.timers, process);

        if around.local.is_stopping() || process.missing_past().is_some() {
            return around.sync(); // also sync the records that no vote waits for
        }
        if batch.is_empty() {
            // A sync that no vote needs would delay the next request, so it waits for a quiet moment.
            let quiet = around.unsynced.map(|since: Instant| QUIET.saturating_sub(since.elapsed()));
            around.local.wait(&mut batch, quiet, process);
            if batch.is_empty() && around.unsynced.is_some_and(|since| QUIET <= since.elapsed()) {
                around.sync()?;
            }
        } else {
            around.local.take(&mut batch, process);
        }
    }
}
// ANCHOR_END: drive

/// Everything around the process.
struct Around<'a, P: Process, D, N, A: Answers<P>, O> {
    id: NodeId,
    disk: &'a mut D,
    net: &'a mut N,
    local: &'a mut Local<P, A>,
    observer: &'a mut O,
    /// The messages of the process to itself. They are in the next batch.
    next: Vec<EventOf<P>>,
    /// Timers begin after the log was replaced, because this can take long.
    timers: Vec<TimerOp<P::Timer>>,
    /// The time of the first record that is not synced yet.
    unsynced: Option<Instant>,
}

impl<P, D, N, A, O> Environment<P> for Around<'_, P, D, N, A, O>
where
    P: Process,
    D: Disk<P::Record>,
    N: Outbox<P::Message>,
    A: Answers<P>,
    O: Observer<P>,
{
    type Error = D::Error;

    fn send(&mut self, messages: &mut Vec<Outgoing<P::Message>>) {
        if let Some(past) = messages.iter().map(|sent| P::past_in(&sent.message)).reduce(Past::merge) {
            self.net.proves(past);
        }
        let mut has_sent = false;
        for Outgoing { to, message } in messages.drain(..) {
            self.observer.sending(to, &message);
            let others = to.without(self.id);
            if !others.is_empty() {
                pass::<P>(others, &message, self.net);
                has_sent = true;
            }
            if to.contains(self.id) {
                self.next.push(Event::Receive { from: self.id, message });
            }
        }
        if has_sent {
            self.local.write(&mut || self.net.flush());
        } else {
            self.net.flush();
        }
    }

    fn deliver(&mut self, outputs: &mut Vec<P::Output>) {
        outputs.iter().for_each(|output| self.observer.telling(output));
        self.local.outputs(outputs);
    }

    fn append(&mut self, records: &mut Vec<P::Record>) -> Result<(), D::Error> {
        records.drain(..).try_for_each(|record| self.write(&record))
    }

    /// Syncs the disk, if records were appended since the last sync.
    fn sync(&mut self) -> Result<(), D::Error> {
        if self.unsynced.is_some() {
            self.disk.sync()?;
            self.unsynced = None;
            self.observer.synced();
        }
        Ok(())
    }

    fn set_timers(&mut self, timers: &mut Vec<TimerOp<P::Timer>>) {
        timers.iter().for_each(|operation| self.observer.timing(*operation));
        self.timers.append(timers);
    }
}

impl<P, D, N, A, O> Around<'_, P, D, N, A, O>
where
    P: Process,
    D: Disk<P::Record>,
    N: Outbox<P::Message>,
    A: Answers<P>,
    O: Observer<P>,
{
    /// Appends a record. If the record joins others and is too long for the disk, appends its parts instead.
    fn write(&mut self, record: &P::Record) -> Result<(), D::Error> {
        if let Some(mut parts) = P::record_parts(record)
            && !self.disk.accepts_joined(record)
        {
            return parts.try_for_each(|part| self.write(&part));
        }
        self.unsynced.get_or_insert_with(Instant::now);
        self.disk.append(record)?;
        self.observer.appended(record);
        Ok(())
    }

    /// Replaces a long log by a checkpoint. If the disk can write the checkpoint in pieces, each call writes one piece, so
    /// that no request waits for long.
    fn replace_log(&mut self, process: &P) -> Result<(), D::Error> {
        if self.disk.is_long() {
            self.sync()?;
            if let Some(records) = self.disk.begin_checkpoint(process.checkpoint())? {
                let count = records.len();
                self.observer.checkpointing(count);
                self.disk.checkpoint(records)?;
                self.observer.checkpointed(count);
            }
        }
        if let Some(count) = self.disk.continue_checkpoint()? {
            self.sync()?;
            self.observer.checkpointing(count);
            self.disk.end_checkpoint()?;
            self.observer.checkpointed(count);
        }
        Ok(())
    }
}

/// Passes a message to the network. Nodes that cannot receive a joined message get its parts.
fn pass<P: Process>(to: NodeSet, message: &P::Message, net: &mut impl Outbox<P::Message>) {
    let mut whole = to;
    if let Some(parts) = P::parts(message) {
        whole = net.accept_joined(to, message);
        let others = to.difference(whole);
        if !others.is_empty() {
            parts.for_each(|part| pass::<P>(others, &part, net));
        }
    }
    match P::bulk(message) {
        _ if whole.is_empty() => {}
        Some(data) => net.send_bulk(whole, message, data),
        None => net.send(whole, message),
    }
}

#[cfg(test)]
mod tests;
