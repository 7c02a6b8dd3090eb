//! Whether a session has room for another operation.
//!
//! The store keeps the answers from the first unfinished operation on, and refuses a write if they are too many or too
//! long. The client cannot know the length of an answer in advance, so it expects that of the latest long ones. If this
//! guess is too low, the store refuses some operations, and the client sends them again.

use std::collections::VecDeque;

use crate::{WINDOW, session::MAX_SESSION_RESPONSE_BYTES};

/// The operations of a session, from the first unfinished one on.
#[derive(Default)]
pub(super) struct Window {
    /// The number of the first of `operations`.
    first: u64,
    operations: VecDeque<Stage>,
    /// The number of unfinished operations, and the bytes of their commands.
    unfinished: usize,
    commands: usize,
    /// The bytes of the answers to the finished operations.
    answers: usize,
    /// The expected bytes of an answer.
    expected: usize,
}

enum Stage {
    Unfinished { command: usize },
    Finished { answer: usize },
}

/// How an operation ends.
#[derive(Clone, Copy)]
pub(super) enum End {
    /// Its answer has this many bytes.
    Answered(usize),
    /// The store had no room for its answer.
    Refused,
    /// It may have an answer that the client has not seen.
    GivenUp,
}

impl Window {
    /// An empty window. Its first operation gets this number.
    pub(super) fn at(first: u64) -> Self {
        Self { first, ..Self::default() }
    }

    /// The number of the first unfinished operation.
    pub(super) const fn first(&self) -> u64 {
        self.first
    }

    /// Returns the number for an operation whose command has this many bytes, if there is room. An empty window always
    /// has.
    pub(super) fn begin(&mut self, command: usize) -> Option<u64> {
        let position = self.operations.len() as u64;
        let is_full = WINDOW <= position
            || MAX_SESSION_RESPONSE_BYTES < self.answers + self.unfinished * self.expected
            || MAX_COMMANDS <= self.commands;
        if is_full {
            return None;
        }
        self.operations.push_back(Stage::Unfinished { command });
        self.unfinished += 1;
        self.commands += command;
        Some(self.first + position)
    }

    /// Finishes an operation. Returns false if it is not an unfinished one of this window.
    pub(super) fn end(&mut self, sequence: u64, end: End) -> bool {
        let position = sequence.checked_sub(self.first).and_then(|position| usize::try_from(position).ok());
        let Some(stage) = position.and_then(|position| self.operations.get_mut(position)) else { return false };
        let Stage::Unfinished { command } = *stage else { return false };
        let answer = match end {
            End::Answered(bytes) => {
                self.expected = bytes.max(self.expected - self.expected.div_ceil(8));
                bytes
            }
            // The store stays full until the earlier answers are acknowledged. So no operation begins before that.
            End::Refused => MAX_SESSION_RESPONSE_BYTES + 1,
            End::GivenUp => self.expected,
        };
        *stage = Stage::Finished { answer };
        self.unfinished -= 1;
        self.commands -= command;
        self.answers += answer;
        while let Some(&Stage::Finished { answer }) = self.operations.front() {
            self.operations.pop_front();
            self.first += 1;
            self.answers -= answer;
        }
        true
    }
}

/// No operation begins while the unfinished commands have this many bytes. It is the default size of a leader's queue,
/// so more commands would be refused as busy, and repeated in no order.
const MAX_COMMANDS: usize = 8 << 20;
