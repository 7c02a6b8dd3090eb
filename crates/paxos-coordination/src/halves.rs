//! Splits a write that is too large for one network frame (1 MiB) into two commands, called *halves*, and joins them
//! again when they are applied.
//!
//! Each half has its own sequence number in the sender's client session, so it is applied at most once, whatever the
//! order and whichever leaders propose the halves. The half that is applied first waits in the store, and therefore
//! also in its snapshots. Applying the other half executes the whole write. If the other half never arrives because its
//! node has failed, the leader removes the waiting one (see `clerk.rs`).
//!
//! The store returns the same outcome for a waiting half as for an executed write, and older versions of the program
//! keep that outcome in their sessions. The leader therefore corrects its reply, so that a client never sees success
//! for a second half that wasn't joined with its first half.

use alloc::{vec, vec::Vec};

use paxos_messages::Bytes;
use prost::Message as _;

use crate::{
    Request, Store,
    call::MAX_COMMAND_BYTES,
    envelope::{Half, Label},
};

impl Request {
    /// Encodes this write as one command, or as two if it is too large for one.
    ///
    /// Send the commands in order. The reply to the last one carries the outcome, which is
    /// [`TimedOut`](crate::Error::TimedOut) if the leader hasn't seen the halves being joined.
    #[must_use]
    pub fn commands(&self) -> Vec<Bytes> {
        let bytes = self.encode_to_vec();
        if bytes.len() <= MAX_COMMAND_BYTES { vec![bytes.into()] } else { split_request(self.id, &bytes).into() }
    }
}

impl Store {
    /// Applies one half of the request with this ID. Returns the encoded request if both halves have now arrived. An
    /// empty half only removes the waiting one.
    pub(crate) fn apply_half(&mut self, id: u64, half: Half) -> Option<Vec<u8>> {
        match self.waiting_halves.remove(&id) {
            _ if half.bytes.is_empty() => None,
            Some(waiting) if waiting.is_second != half.is_second => {
                let parts = if half.is_second { [waiting.bytes, half.bytes] } else { [half.bytes, waiting.bytes] };
                Some(parts.concat())
            }
            _ => {
                self.waiting_halves.insert(id, half);
                None
            }
        }
    }
}

/// Splits an encoded request into two commands.
pub(crate) fn split_request(id: u64, request: &[u8]) -> [Bytes; 2] {
    let (first, second) = request.split_at(request.len() / 2);
    [(false, first), (true, second)]
        .map(|(is_second, bytes)| half_command(id, Half { is_second, bytes: bytes.to_vec().into() }))
}

/// Returns the command that removes a request's waiting half from the store.
pub(crate) fn remove_half_command(id: u64) -> Bytes {
    half_command(id, Half::default())
}

/// Returns the request ID if this command is a second half.
pub(crate) fn second_half_id(command: &[u8]) -> Option<u64> {
    let Label { id, half, .. } = Label::decode(command).ok()?;
    half?.is_second.then_some(id)
}

fn half_command(id: u64, half: Half) -> Bytes {
    Label { id, half: Some(half), ..Label::default() }.encode_to_vec().into()
}
