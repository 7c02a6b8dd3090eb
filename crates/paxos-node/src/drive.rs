//! The event loop, or *driver*, that runs a process (a protocol state machine) on a real machine.
//!
//! The loop is synchronous and runs on its own thread, so you can read it from top to bottom. Each iteration steps the
//! process, sends the messages that don't depend on a sync, writes the records, and then sends the votes whose records
//! are durable. The loop works with any protocol, and processes know nothing about it.
//!
//! A *vote* is any message that may be sent only after all earlier records are durable. `drive/writer.rs` holds back
//! each vote until then. `drive/job.rs` defines the slow disk operations, and `drive/thread.rs` runs them in the
//! background while the loop continues.

mod job;
mod thread;
mod writer;

use paxos_host::writer::Activity;
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Outgoing, Past, Process};

use self::writer::Writer;
pub(crate) use self::{job::SharedDisk, thread::DiskThread};
use crate::{Answers, Disk, Local, Observer, Outbox};

/// Runs the event loop for `process` on node `id`, after replaying the `recovered` records from before the restart.
/// Returns when `local` is stopped or the process reports that it is [missing earlier records](Process::missing_past).
///
/// A record that no message is waiting for is synced later: along with other records, before the log is replaced, when
/// the loop has been idle for a moment, or when it stops. Messages that the process sends to itself follow the same
/// rules as any others, and arrive in the next batch. Outputs don't wait for the disk, because no other node relies on
/// them.
///
/// This function doesn't start any threads, so every sync blocks the process. A [`Node`](crate::Node) runs the same
/// loop with a separate disk thread.
///
/// # Errors
///
/// If the disk fails. The loop then stops without retrying the write, and never sends the votes that were waiting for
/// it.
///
/// # Panics
///
/// If the process panics, either because `recovered` contains another process's records or because an invariant has
/// been violated.
pub fn drive<P: Process, D: Disk<P::Record>, A: Answers<P>>(
    id: NodeId,
    process: &mut P,
    recovered: Vec<P::Record>,
    disk: &mut D,
    outbox: &mut impl Outbox<P::Message>,
    local: &mut Local<P, A>,
    observer: &mut impl Observer<P>,
) -> Result<(), D::Error> {
    for record in recovered {
        process.replay(record);
    }
    run_event_loop(process, &SharedDisk::new(disk), None, DriverContext::new(id, outbox, local, observer))
}

/// Runs the event loop. Given a `disk_thread`, the loop keeps handling events while a slow disk syncs.
pub(crate) fn run_event_loop<P: Process, D: Disk<P::Record, Error: Into<E>>, E>(
    process: &mut P,
    disk: &SharedDisk<'_, D, P::Record, E>,
    disk_thread: Option<&DiskThread>,
    mut context: DriverContext<'_, P, impl Outbox<P::Message>, impl Answers<P>, impl Observer<P>>,
) -> Result<(), E> {
    let mut batch = vec![Event::Start];
    let mut out = Effects::new();
    let mut writer = Writer::new(context.id, disk, disk_thread);

    loop {
        // Step the process. If the observer will replay the events one at a time, handle them that way now too, which
        // leaves nothing for `step_all`.
        let activity = if batch.is_empty() { Activity::Idle } else { Activity::Busy };
        for event in &batch {
            context.observer.stepping(event);
        }
        if context.observer.is_replayed() {
            for event in batch.drain(..) {
                process.step(event, &mut out);
            }
        }
        process.step_all(batch.drain(..), &mut out);

        // Outputs and ordinary messages don't have to wait for the disk.
        context.send_messages(&mut out.sends);
        context.deliver_outputs(&mut out.outputs);

        // Write the records, and send the votes whose records are durable.
        writer.enqueue(&mut out.records, &mut out.sends_after_sync);
        writer.advance(activity, process, &mut context)?;

        // Apply the timer operations. After a membership change, also make the log unreadable to older versions.
        for operation in &out.timers {
            context.observer.timing(*operation);
        }
        let has_membership_changed = context.observer.stepped(process);
        if has_membership_changed {
            writer.raise_version(process, &mut context)?;
        }
        context.local.update_timers(&mut out.timers, process);

        // Stop on request, or if the process has found that its log is missing records that it once stored.
        if context.local.is_stopping() || process.missing_past().is_some() {
            writer.advance(Activity::Stopping, process, &mut context)?;
            context.observer.stopped(process);
            return Ok(());
        }

        // Build the next batch, starting with the process's messages to itself. Block only if there is nothing to do.
        std::mem::swap(&mut batch, &mut context.messages_to_self);
        writer.apply_disk_advice(context.local, &mut batch);
        if batch.is_empty() {
            context.local.wait_and_fill_batch(&mut batch, writer.time_until_next_action(), process);
        } else {
            context.local.fill_batch(&mut batch, process);
        }
    }
}

/// Everything that the event loop needs apart from the process and its disk.
pub(crate) struct DriverContext<'a, P: Process, N, A: Answers<P>, O> {
    id: NodeId,
    outbox: &'a mut N,
    local: &'a mut Local<P, A>,
    observer: &'a mut O,
    /// Messages that the process has sent to itself. They are delivered in the next batch.
    messages_to_self: Vec<EventOf<P>>,
}

impl<'a, P: Process, N: Outbox<P::Message>, A: Answers<P>, O: Observer<P>> DriverContext<'a, P, N, A, O> {
    pub(crate) const fn new(id: NodeId, outbox: &'a mut N, local: &'a mut Local<P, A>, observer: &'a mut O) -> Self {
        Self { id, outbox, local, observer, messages_to_self: Vec::new() }
    }

    /// Drains `messages` and sends each one. A message addressed to this node is queued for the next batch.
    fn send_messages(&mut self, messages: &mut Vec<Outgoing<P::Message>>) {
        // Messages reveal how much their sender has stored, its `Past`. The outbox tracks this so that a node that
        // restarts from an old copy of its data can be detected.
        let revealed_past = messages.iter().map(|outgoing| P::past_in(&outgoing.message)).reduce(Past::merge);
        if let Some(past) = revealed_past {
            self.outbox.note_sender_state(past);
        }

        let mut has_sent_to_peers = false;
        for Outgoing { to, message } in messages.drain(..) {
            if self.local.withholds(&message) {
                continue;
            }

            self.observer.sending(to, &message);
            let peers = to.without(self.id);
            if !peers.is_empty() {
                send_to_peers::<P>(peers, &message, self.outbox);
                has_sent_to_peers = true;
            }
            if to.contains(self.id) {
                self.messages_to_self.push(Event::Receive { from: self.id, message });
            }
        }

        // Run the connections' I/O only if they have something new to write.
        if has_sent_to_peers {
            self.local.write_to_network(&mut || self.outbox.flush());
        } else {
            self.outbox.flush();
        }
    }

    /// Drains `outputs`, showing them to the observer and responding to the clients that are waiting for them.
    fn deliver_outputs(&mut self, outputs: &mut Vec<P::Output>) {
        for output in outputs.iter() {
            self.observer.on_output(output);
        }
        self.local.deliver_outputs(outputs);
    }
}

/// Passes a message to the outbox. If it is a joined message, which combines several others, then peers that cannot
/// receive it are sent its parts instead.
fn send_to_peers<P: Process>(to: NodeSet, message: &P::Message, outbox: &mut impl Outbox<P::Message>) {
    let mut unsplit_recipients = to;
    if let Some(parts) = P::parts(message) {
        unsplit_recipients = outbox.accept_joined(to, message);
        let part_recipients = to.difference(unsplit_recipients);
        if !part_recipients.is_empty() {
            for part in parts {
                send_to_peers::<P>(part_recipients, &part, outbox);
            }
        }
    }

    // A bulk message carries catch-up data, such as part of a snapshot, and other messages may overtake it.
    match P::bulk(message) {
        _ if unsplit_recipients.is_empty() => {}
        Some(bulk_id) => outbox.send_bulk(unsplit_recipients, message, bulk_id),
        None => outbox.send(unsplit_recipients, message),
    }
}

#[cfg(test)]
mod tests;
