//! The queue of the leader: commands that wait to be proposed, and proposed batches without a result.
//!
//! If fewer than `pipeline` batches are in progress, a command is proposed at once. Otherwise it joins a waiting batch,
//! which is proposed when an earlier batch is chosen. So batches are small under low load, and grow when the log is
//! slow. No command waits for a batch to be full.

use alloc::{collections::VecDeque, vec, vec::Vec};

use crate::{
    Batch, Command, MAX_COMMAND, Options,
    batch::{Draft, most_bytes},
};

/// The waiting commands and the proposed batches. Each batch has the tokens of its client requests, in the order of its
/// commands.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Queue {
    waiting: VecDeque<Waiting>,
    waiting_bytes: usize,
    /// A change of members that waits, and its token. It is proposed before the commands.
    alone: Option<(Batch, u64)>,
    inflight: VecDeque<Inflight>,
    /// The number of batches in `inflight` that this node has proposed since it last became the leader. Only these
    /// batches occupy places in the pipeline.
    led: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Waiting {
    draft: Draft,
    tokens: Vec<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Inflight {
    batch: Batch,
    tokens: Vec<u64>,
    /// `None` if this node has led without interruption since it proposed the batch. Otherwise the batch is an
    /// *orphan*. It can still be chosen, so its clients wait until this number is 0. Each heartbeat of a leader and
    /// each timeout of this node's replica reduces the number by 1. At 0, the clients get the answer that the outcome
    /// is unknown.
    patience: Option<u8>,
}

impl Queue {
    pub(crate) const fn new() -> Self {
        Self { waiting: VecDeque::new(), waiting_bytes: 0, alone: None, inflight: VecDeque::new(), led: 0 }
    }

    /// Adds the command of the client request `token`. Returns false if there is no room.
    pub(crate) fn push(&mut self, options: &Options, token: u64, command: &Command<&[u8]>) -> bool {
        let Options { batch_bytes, batch_commands, queue_bytes, .. } = *options;
        let (size, batch_bytes) = (most_bytes(command), batch_bytes.min(MAX_COMMAND));
        if queue_bytes < self.waiting_bytes + size {
            return false;
        }
        let fits = |last: &Waiting| last.draft.len() + size <= batch_bytes && last.tokens.len() < batch_commands;
        if !self.waiting.back().is_some_and(fits) {
            self.waiting.push_back(Waiting::default());
        }
        if let Some(Waiting { draft, tokens }) = self.waiting.back_mut() {
            let before = draft.len();
            draft.push(command);
            tokens.push(token);
            self.waiting_bytes += draft.len() - before;
        }
        true
    }

    /// Adds a batch that no command can join. Returns false if another such batch waits.
    pub(crate) fn push_alone(&mut self, token: u64, batch: Batch) -> bool {
        let is_free = self.alone.is_none();
        self.alone.get_or_insert((batch, token));
        is_free
    }

    /// Returns the next batch to propose, if there is one and the pipeline has room for it. The batch is then in
    /// progress.
    pub(crate) fn propose(&mut self, pipeline: usize) -> Option<Batch> {
        if pipeline <= self.led {
            return None;
        }
        let (batch, tokens) = if let Some((batch, token)) = self.alone.take() {
            (batch, vec![token])
        } else {
            let Waiting { draft, tokens } = self.waiting.pop_front()?;
            self.waiting_bytes -= draft.len();
            (draft.finish(), tokens)
        };
        self.led += 1;
        self.inflight.push_back(Inflight { batch: batch.clone(), tokens, patience: None });
        Some(batch)
    }

    /// Removes a batch that was chosen, or that the log has refused. Returns the tokens of the clients that wait for
    /// its commands, in the order of the commands. The result is empty if no client of this node waits for the batch.
    ///
    /// Batches are compared by their bytes. Two equal batches contain the same operations of the same sessions. So it
    /// does not matter which of them was chosen: the outcome of one is the answer to the other. (Requests to open a
    /// session contain different numbers for this purpose.) Numbers for the batches would not work: after a restart,
    /// they would begin at 0 again, and clients could get the answers to an older batch.
    ///
    /// If a client has repeated a request, this node can wait for several equal batches. Then each result removes the
    /// newest of them. There are two reasons:
    ///
    /// - If one of them was refused, it is the newest, because the log refuses a batch at once or never.
    /// - If any of them occupies a place in the pipeline, the newest one does, because batches from an earlier
    ///   leadership are older. If an older one were removed instead, the place could stay occupied.
    ///
    /// The clients of an older copy get the same answer if that copy is chosen too. Otherwise their outcome is unknown.
    /// This matters little: the same command was requested again, so the clients probably no longer wait for the answer
    /// to the first request.
    pub(crate) fn settle(&mut self, batch: &Batch) -> Vec<u64> {
        let found = self.inflight.iter().rposition(|inflight| inflight.batch == *batch);
        let Some(settled) = found.and_then(|position| self.inflight.remove(position)) else { return Vec::new() };
        self.led -= usize::from(settled.patience.is_none());
        settled.tokens
    }

    /// This node no longer leads. Returns the tokens of the commands that it has not proposed, and will not propose.
    pub(crate) fn stop_leading(&mut self, patience: u8) -> impl Iterator<Item = u64> {
        for inflight in self.inflight.iter_mut().filter(|inflight| inflight.patience.is_none()) {
            inflight.patience = Some(patience);
        }
        (self.led, self.waiting_bytes) = (0, 0);
        let alone = self.alone.take().map(|(_, token)| token);
        core::mem::take(&mut self.waiting).into_iter().flat_map(|waiting| waiting.tokens).chain(alone)
    }

    /// A leader has sent a heartbeat, or a timer of this node's replica has fired, so time has passed. Removes the
    /// orphans that have waited long enough, and returns the tokens of their commands.
    pub(crate) fn expire(&mut self) -> Vec<u64> {
        let mut lost = Vec::new();
        self.inflight.retain_mut(|inflight| {
            let Some(patience) = &mut inflight.patience else { return true };
            *patience = patience.saturating_sub(1);
            if *patience == 0 {
                lost.append(&mut inflight.tokens);
            }
            0 < *patience
        });
        lost
    }

    pub(crate) fn inflight(&self) -> usize {
        self.inflight.len()
    }

    pub(crate) fn queued(&self) -> usize {
        self.waiting.iter().map(|waiting| waiting.tokens.len()).sum()
    }
}
