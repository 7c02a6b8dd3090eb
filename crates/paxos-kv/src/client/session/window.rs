//! Flow control for a session: decides whether the client can start another operation.
//!
//! The store keeps all responses from the first unfinished operation onwards, and rejects a write if they are too many
//! or too large. The client can't know a response's size in advance, so it estimates the size from recent large
//! responses. If the estimate is too low, the store rejects some operations and the client resends them.

use std::collections::VecDeque;

use crate::{WINDOW, session::MAX_SESSION_RESPONSE_BYTES};

/// A sliding window over a session's operations, starting at the first unfinished one.
#[derive(Default)]
pub(super) struct Window {
    /// The sequence number of the first entry in `operations`.
    first_sequence: u64,
    operations: VecDeque<OperationState>,
    unfinished_count: usize,
    /// The total size of the unfinished operations' commands.
    command_bytes: usize,
    /// The total size of the finished operations' responses.
    response_bytes: usize,
    /// The estimated size of a response. It rises to match a larger response, and decays by an eighth with each smaller
    /// one.
    estimated_response_bytes: usize,
}

/// An operation in the window, with the size that it counts towards the limits.
enum OperationState {
    Unfinished { command_bytes: usize },
    Finished { response_bytes: usize },
}

/// How an operation finished.
#[derive(Clone, Copy)]
pub(super) enum Completion {
    /// The client received a response of this many bytes.
    Responded(usize),
    /// The store rejected the operation because it couldn't keep another response.
    Rejected,
    /// The caller gave up. The store may have a response that the client hasn't seen.
    Abandoned,
}

impl Window {
    /// Creates an empty window whose first operation gets `first_sequence`.
    pub(super) fn starting_at(first_sequence: u64) -> Self {
        Self { first_sequence, ..Self::default() }
    }

    /// Returns the sequence number of the first unfinished operation.
    pub(super) const fn first_sequence(&self) -> u64 {
        self.first_sequence
    }

    /// Starts an operation and returns its sequence number, or `None` if the window is full. An empty window accepts
    /// any operation.
    pub(super) fn try_start(&mut self, command_bytes: usize) -> Option<u64> {
        let position = self.operations.len() as u64;
        let projected_response_bytes = self.response_bytes + self.unfinished_count * self.estimated_response_bytes;
        let is_full = position >= WINDOW
            || projected_response_bytes > MAX_SESSION_RESPONSE_BYTES
            || self.command_bytes >= MAX_UNFINISHED_COMMAND_BYTES;
        if is_full {
            return None;
        }

        self.operations.push_back(OperationState::Unfinished { command_bytes });
        self.unfinished_count += 1;
        self.command_bytes += command_bytes;
        Some(self.first_sequence + position)
    }

    /// Finishes an operation. Returns false if `sequence` isn't an unfinished operation in this window.
    pub(super) fn finish(&mut self, sequence: u64, completion: Completion) -> bool {
        let position = sequence.checked_sub(self.first_sequence).and_then(|position| usize::try_from(position).ok());
        let Some(state) = position.and_then(|position| self.operations.get_mut(position)) else { return false };
        let OperationState::Unfinished { command_bytes } = *state else { return false };

        let response_bytes = match completion {
            Completion::Responded(bytes) => {
                let decayed_estimate = self.estimated_response_bytes - self.estimated_response_bytes.div_ceil(8);
                self.estimated_response_bytes = bytes.max(decayed_estimate);
                bytes
            }
            // The store stays full until the earlier responses are acknowledged. This size blocks all new operations
            // until then.
            Completion::Rejected => MAX_SESSION_RESPONSE_BYTES + 1,
            Completion::Abandoned => self.estimated_response_bytes,
        };

        *state = OperationState::Finished { response_bytes };
        self.unfinished_count -= 1;
        self.command_bytes -= command_bytes;
        self.response_bytes += response_bytes;

        // Slide the window past the finished operations at its front.
        while let Some(&OperationState::Finished { response_bytes }) = self.operations.front() {
            self.operations.pop_front();
            self.first_sequence += 1;
            self.response_bytes -= response_bytes;
        }
        true
    }
}

/// No new operation starts once the unfinished commands reach this size. It is the default size of a leader's queue, so
/// further commands would be rejected as busy and then retried in arbitrary order.
const MAX_UNFINISHED_COMMAND_BYTES: usize = 8 << 20;
