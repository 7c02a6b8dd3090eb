//! The loop that runs a process on a real machine.
//!
//! The loop is synchronous and has its own thread. So its code can be read from top to bottom: step the process, send
//! the messages that need no sync, write the records, send the votes whose records are stable. The loop depends on no
//! protocol, and no process depends on the loop.
//!
//! `drive/writer.rs` keeps each vote until its records are stable. `drive/job.rs` is the slow work of the disk, and
//! `drive/thread.rs` does this work while the loop goes on.

mod job;
mod thread;
mod writer;

use paxos_host::writer::Activity;
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Outgoing, Past, Process};

use self::writer::Writer;
pub(crate) use self::{job::Desk, thread::DiskThread};
use crate::{Answers, Disk, Local, Observer, Outbox};

/// Runs `process` on node `id` until `local` is stopped, or until the process reports a
/// [missing past](Process::missing_past). First replays `recovered`, the records from before the restart.
///
/// If no message waits for a record, the loop syncs it later: together with other records, before it replaces the log,
/// when it is idle for a moment, or when it ends. Messages to the process itself follow the same rules as messages to
/// other nodes, and arrive in the next batch. Outputs do not wait for the disk, because no other node relies on them.
///
/// This function starts no thread, so the process waits for each sync. A [`Node`](crate::Node) runs the same loop with
/// a second thread for its disk.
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
    run(process, &Desk::new(disk), None, Around::new(id, net, local, observer))
}

/// The loop. With a `thread`, it goes on while a slow disk syncs.
pub(crate) fn run<P: Process, D: Disk<P::Record, Error: Into<E>>, E>(
    process: &mut P,
    desk: &Desk<'_, D, P::Record, E>,
    thread: Option<&DiskThread>,
    mut around: Around<'_, P, impl Outbox<P::Message>, impl Answers<P>, impl Observer<P>>,
) -> Result<(), E> {
    let (mut batch, mut out, mut writer) = (vec![Event::Start], Effects::new(), Writer::new(around.id, desk, thread));
    loop {
        let activity = if batch.is_empty() { Activity::Idle } else { Activity::Busy };
        batch.iter().for_each(|event| around.observer.stepping(event));
        if around.observer.is_replayed() {
            batch.drain(..).for_each(|event| process.step(event, &mut out));
        }
        process.step_all(batch.drain(..), &mut out);
        around.send(&mut out.sends); // these messages need not wait for the disk
        around.deliver(&mut out.outputs);
        writer.take(&mut out.records, &mut out.sends_after_sync);
        writer.work(activity, process, &mut around)?; // sends the votes whose records are stable
        out.timers.iter().for_each(|operation| around.observer.timing(*operation));
        if around.observer.stepped(process) {
            writer.raise_version(process, &mut around)?;
        }
        around.local.timers(&mut out.timers, process);

        if around.local.is_stopping() || process.missing_past().is_some() {
            return writer.work(Activity::Ending, process, &mut around);
        }
        std::mem::swap(&mut batch, &mut around.next);
        writer.advise(around.local, &mut batch);
        if batch.is_empty() {
            around.local.wait(&mut batch, writer.next_work(), process);
        } else {
            around.local.take(&mut batch, process);
        }
    }
}

/// Everything around the process, except its disk.
pub(crate) struct Around<'a, P: Process, N, A: Answers<P>, O> {
    id: NodeId,
    net: &'a mut N,
    local: &'a mut Local<P, A>,
    observer: &'a mut O,
    /// The messages of the process to itself. They are in the next batch.
    next: Vec<EventOf<P>>,
}

impl<'a, P: Process, N: Outbox<P::Message>, A: Answers<P>, O: Observer<P>> Around<'a, P, N, A, O> {
    pub(crate) const fn new(id: NodeId, net: &'a mut N, local: &'a mut Local<P, A>, observer: &'a mut O) -> Self {
        Self { id, net, local, observer, next: Vec::new() }
    }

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
