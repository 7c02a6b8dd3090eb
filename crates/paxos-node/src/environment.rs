//! The interfaces between the loop and its environment: a disk, a way to send messages, and an observer.
//!
//! Real nodes and tests implement them differently. A test can record every call, or let the disk fail.

use paxos_process::{BulkId, EventOf, NodeSet, Past, Process, TimerOp};

/// Stable storage for records.
pub trait Disk<R> {
    /// The error of this storage.
    type Error;

    /// Appends `record`. The record need not be stable when this returns.
    ///
    /// # Errors
    ///
    /// If the record cannot be written. Do not use the disk after an error.
    fn append(&mut self, record: &R) -> Result<(), Self::Error>;

    /// Whether [`append`](Self::append) accepts `record`, which joins several others. If not, its
    /// [parts](Process::record_parts) are appended. The default is false.
    fn accepts_joined(&self, record: &R) -> bool {
        let _ = record;
        false
    }

    /// The size of `record` in bytes, about. A node uses it to limit the records that wait for a sync. The default does
    /// not count what the record has on the heap.
    #[must_use]
    fn bytes_of(record: &R) -> u64
    where
        Self: Sized,
    {
        size_of_val(record) as u64
    }

    /// Makes all appended records stable.
    ///
    /// # Errors
    ///
    /// If it is not certain that the records are stable. Do not try again: after a failed fsync, the operating system
    /// may have dropped the data, and may still report success the next time (Rebello et al., *Can Applications Recover
    /// from fsync Failures?*, USENIX ATC 2020).
    fn sync(&mut self) -> Result<(), Self::Error>;

    /// Whether the log is so long that it should be replaced by a checkpoint.
    fn is_long(&self) -> bool;

    /// Whether the application should make a snapshot now, so that a checkpoint is shorter. The default is false.
    fn wants_snapshot(&mut self) -> bool {
        false
    }

    /// The checkpoint of the process has become much shorter, so the log may be [long](Self::is_long) without having
    /// grown. The default does nothing.
    fn expect_shorter_checkpoint(&mut self) {}

    /// Makes sure that programs which cannot read changes of members refuse this log from now on. Further calls do
    /// nothing, and so does the default.
    ///
    /// # Errors
    ///
    /// The same as for [`sync`](Self::sync).
    fn raise_version(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// The length of the log in bytes, including records that are not stable yet. Only used for statistics. The default
    /// is 0.
    fn len_bytes(&self) -> u64 {
        0
    }

    /// Replaces all records by `records`, and makes them stable. After a crash, the log contains either all old records
    /// or all new ones. Only called when all earlier records are stable.
    ///
    /// # Errors
    ///
    /// If it is not certain that the log was replaced. Do not use the disk after an error.
    fn checkpoint(&mut self, records: Vec<R>) -> Result<(), Self::Error>;

    /// Begins a checkpoint that is written in pieces, so that the process does not wait for all of it. If the disk
    /// cannot do this, returns `records`: then use [`checkpoint`](Self::checkpoint). The default always returns
    /// `records`.
    ///
    /// # Errors
    ///
    /// The same as for [`checkpoint`](Self::checkpoint).
    fn begin_checkpoint(&mut self, records: Vec<R>) -> Result<Option<Vec<R>>, Self::Error> {
        Ok(Some(records))
    }

    /// Whether the checkpoint that was begun last is still being written. It is not if the disk has given it up. The
    /// default is true.
    fn has_checkpoint(&self) -> bool {
        true
    }

    /// Writes the next piece of the checkpoint, if there is one. When all is written, returns the number of records
    /// that will replace the log. These include the records that were appended since the checkpoint began.
    ///
    /// # Errors
    ///
    /// The same as for [`checkpoint`](Self::checkpoint).
    fn continue_checkpoint(&mut self) -> Result<Option<usize>, Self::Error> {
        Ok(None)
    }

    /// Replaces the log by the checkpoint that was written. Only called after
    /// [`continue_checkpoint`](Self::continue_checkpoint) has returned a number.
    ///
    /// # Errors
    ///
    /// The same as for [`checkpoint`](Self::checkpoint).
    fn end_checkpoint(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }
}

/// Sends messages to the other nodes.
pub trait Outbox<M> {
    /// Sends `message` to every node in `to`, which never contains the sender. This neither waits nor fails. A message
    /// that cannot be sent is lost, and a process tolerates that.
    fn send(&mut self, to: NodeSet, message: &M);

    /// The nodes in `to` that can receive `message`, which joins several others. All other nodes receive its
    /// [parts](Process::parts). The default is no node, because a node with an earlier version does not know joined
    /// messages.
    fn accept_joined(&mut self, to: NodeSet, message: &M) -> NodeSet {
        let _ = (to, message);
        NodeSet::EMPTY
    }

    /// The same as [`send`](Self::send), for a message that is [bulk](Process::bulk): it may wait behind all others.
    fn send_bulk(&mut self, to: NodeSet, message: &M, data: BulkId) {
        let _ = data;
        self.send(to, message);
    }

    /// The next messages prove that the sender has stored `past`: see [`Process::past_in`]. This includes its messages
    /// to itself. The default does nothing.
    fn proves(&mut self, past: Past) {
        let _ = past;
    }

    /// Sends all messages since the last call. Messages that leave together can share a frame. Called after each of the
    /// two message lists of a batch. The default does nothing, which is right if `send` does not collect messages.
    fn flush(&mut self) {}
}

/// Observes everything that a process does, without changing it. The default of each method does nothing.
pub trait Observer<P: Process> {
    /// Whether the events will be replayed with [`Process::step`]. The process then gets them in the same way, because
    /// [`Process::step_all`] can send other messages. The default is false.
    fn is_replayed(&self) -> bool {
        false
    }
    /// The process will now handle this event.
    fn stepping(&mut self, event: &EventOf<P>) {
        let _ = event;
    }
    /// The process has handled a batch of events, and now has this state. Its records may not be stable yet. Returns
    /// whether its members have ever changed. The loop then calls [`Disk::raise_version`].
    fn stepped(&mut self, process: &P) -> bool {
        let _ = process;
        false
    }
    /// A message is sent. The receivers can include the sender. Votes are reported after their sync.
    fn sending(&mut self, to: NodeSet, message: &P::Message) {
        let _ = (to, message);
    }
    /// A record was appended. It is not stable yet.
    fn appended(&mut self, record: &P::Record) {
        let _ = record;
    }
    /// A sync of the records of all steps so far has begun, and the process goes on. The records of its next steps are
    /// appended only after [`synced`](Self::synced).
    fn syncing(&mut self) {}
    /// All appended records are now stable.
    fn synced(&mut self) {}
    /// The log will now be replaced by this many records. If the node ends before `checkpointed` is called, it is
    /// unknown whether the log was replaced.
    fn checkpointing(&mut self, records: usize) {
        let _ = records;
    }
    /// The log was replaced: this many records now contain the state of all earlier ones.
    fn checkpointed(&mut self, records: usize) {
        let _ = records;
    }
    /// A timer is set or cancelled.
    fn timing(&mut self, operation: TimerOp<P::Timer>) {
        let _ = operation;
    }
    /// An output is delivered to the application.
    fn telling(&mut self, output: &P::Output) {
        let _ = output;
    }
}

/// An observer that does nothing.
impl<P: Process> Observer<P> for () {}
