//! The leader's queue, which groups commands into batches and tracks each proposed batch until its result is known.
//!
//! While fewer than `pipeline` batches are in flight, a command is proposed immediately. Otherwise it joins a pending
//! batch, which is proposed once an earlier batch is chosen. Batches are therefore small under light load and grow when
//! the log is slow. A command never waits for its batch to fill up.
//!
//! Each command comes with a *token*, which identifies the client request to respond to.

use alloc::{collections::VecDeque, vec, vec::Vec};

use crate::{
    Batch, Command, MAX_COMMAND, Options,
    batch::{BatchBuilder, max_encoded_len},
};

/// The pending and in-flight batches. Each batch carries the tokens of its client requests, in the same order as its
/// commands.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Queue {
    /// The batches that are waiting to be proposed, oldest first. New commands join the last one.
    pending: VecDeque<PendingBatch>,
    pending_bytes: usize,
    /// A pending membership change and its token. It is proposed ahead of the pending commands.
    pending_change: Option<(Batch, u64)>,
    /// The proposed batches, oldest first.
    inflight: VecDeque<InflightBatch>,
    /// The number of batches in `inflight` that this node has proposed since it last became the leader. Only these
    /// count towards the pipeline limit.
    pipeline_len: usize,
}

/// A batch that has not been proposed yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct PendingBatch {
    builder: BatchBuilder,
    tokens: Vec<u64>,
}

/// A batch that has been proposed, but has no result yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct InflightBatch {
    batch: Batch,
    tokens: Vec<u64>,
    /// `None` if this node has been the leader ever since it proposed the batch. Otherwise the batch is an *orphan*,
    /// which may still be chosen, so its clients keep waiting. Every heartbeat from a leader and every timeout of this
    /// node's replica decrements the count. When it reaches 0, the clients are told that the outcome is unknown.
    orphan_ticks_left: Option<u8>,
}

impl Queue {
    pub(crate) const fn new() -> Self {
        Self {
            pending: VecDeque::new(),
            pending_bytes: 0,
            pending_change: None,
            inflight: VecDeque::new(),
            pipeline_len: 0,
        }
    }

    /// Queues the command of the client request identified by `token`. Returns false if the queue is full.
    pub(crate) fn push(&mut self, options: &Options, token: u64, command: &Command<&[u8]>) -> bool {
        let Options { batch_bytes, batch_commands, queue_bytes, .. } = *options;
        let size = max_encoded_len(command);
        if self.pending_bytes + size > queue_bytes {
            return false;
        }

        let max_batch_bytes = batch_bytes.min(MAX_COMMAND);
        let has_space =
            |batch: &PendingBatch| batch.builder.len() + size <= max_batch_bytes && batch.tokens.len() < batch_commands;
        if !self.pending.back().is_some_and(has_space) {
            self.pending.push_back(PendingBatch::default());
        }

        if let Some(PendingBatch { builder, tokens }) = self.pending.back_mut() {
            let len_before = builder.len();
            builder.push(command);
            tokens.push(token);
            self.pending_bytes += builder.len() - len_before;
        }
        true
    }

    /// Queues a membership change, which forms a batch of its own. Returns false if another change is already pending.
    pub(crate) fn push_change(&mut self, token: u64, batch: Batch) -> bool {
        if self.pending_change.is_some() {
            return false;
        }
        self.pending_change = Some((batch, token));
        true
    }

    /// Returns the next batch to propose and marks it as in flight. Returns `None` if nothing is pending or the
    /// pipeline is full.
    pub(crate) fn next_proposal(&mut self, max_inflight: usize) -> Option<Batch> {
        if self.pipeline_len >= max_inflight {
            return None;
        }

        let (batch, tokens) = if let Some((batch, token)) = self.pending_change.take() {
            (batch, vec![token])
        } else {
            let PendingBatch { builder, tokens } = self.pending.pop_front()?;
            self.pending_bytes -= builder.len();
            (builder.finish(), tokens)
        };

        self.pipeline_len += 1;
        self.inflight.push_back(InflightBatch { batch: batch.clone(), tokens, orphan_ticks_left: None });
        Some(batch)
    }

    /// Removes a batch that the log has chosen or rejected, and returns the tokens of the clients waiting for it, in
    /// command order. The result is empty if none of this node's clients is waiting for the batch.
    ///
    /// Batches are matched by their bytes. Equal batches contain the same operations from the same sessions, so it
    /// doesn't matter which copy was chosen: its outcomes are valid for both. (This is why requests to open a session
    /// carry a unique nonce.) Numbering the batches wouldn't work, because the numbers would start from 0 again after a
    /// restart, and clients could get the responses to an older batch.
    ///
    /// If a client has retried a request, several equal batches may be in flight. Each result then removes the newest
    /// copy, for two reasons:
    ///
    /// - If one of the copies was rejected, it must be the newest, because the log rejects a batch either immediately
    ///   or not at all.
    /// - If any copy counts towards the pipeline limit, the newest one does, because orphans are always older. Removing
    ///   an older copy instead could leave that pipeline capacity in use.
    ///
    /// The clients of an older copy get the same response if that copy is also chosen, and otherwise their outcome is
    /// unknown. This rarely matters: the command was retried, so its client is probably no longer waiting for the first
    /// attempt.
    pub(crate) fn settle(&mut self, batch: &Batch) -> Vec<u64> {
        let position = self.inflight.iter().rposition(|inflight| inflight.batch == *batch);
        let Some(settled) = position.and_then(|position| self.inflight.remove(position)) else { return Vec::new() };
        let was_in_pipeline = settled.orphan_ticks_left.is_none();
        self.pipeline_len -= usize::from(was_in_pipeline);
        settled.tokens
    }

    /// Turns the in-flight batches into orphans that expire after `orphan_ticks` ticks, because this node is no longer
    /// the leader. Discards everything that hasn't been proposed and returns its tokens.
    pub(crate) fn stop_leading(&mut self, orphan_ticks: u8) -> impl Iterator<Item = u64> {
        for inflight in self.inflight.iter_mut().filter(|inflight| inflight.orphan_ticks_left.is_none()) {
            inflight.orphan_ticks_left = Some(orphan_ticks);
        }

        self.pipeline_len = 0;
        self.pending_bytes = 0;
        let change_token = self.pending_change.take().map(|(_, token)| token);
        core::mem::take(&mut self.pending).into_iter().flat_map(|batch| batch.tokens).chain(change_token)
    }

    /// Counts one tick, which is a heartbeat from a leader or a timeout of this node's replica. Removes the orphans
    /// that have waited long enough and returns the tokens of their commands.
    pub(crate) fn expire_orphans(&mut self) -> Vec<u64> {
        let mut expired_tokens = Vec::new();
        self.inflight.retain_mut(|inflight| {
            let Some(ticks_left) = &mut inflight.orphan_ticks_left else { return true };
            *ticks_left = ticks_left.saturating_sub(1);
            if *ticks_left == 0 {
                expired_tokens.append(&mut inflight.tokens);
            }
            *ticks_left > 0
        });
        expired_tokens
    }

    pub(crate) fn inflight_batches(&self) -> usize {
        self.inflight.len()
    }

    pub(crate) fn pending_commands(&self) -> usize {
        self.pending.iter().map(|batch| batch.tokens.len()).sum()
    }
}
