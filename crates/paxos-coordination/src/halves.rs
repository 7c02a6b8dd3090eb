//! A write that is too long for a frame is two commands, each with a half of its bytes.
//!
//! The halves have their own numbers in the session, so each is applied at most once, in any order and under any
//! leaders. The one that comes first waits in the store, and therefore in its snapshots. The other one executes the
//! whole write. If it never comes, because its node has failed, the leader removes the waiting half: see `clerk.rs`.
//!
//! The store has the same outcome for a half that waits as for an executed write, and older programs store this outcome
//! in their sessions. So the leader corrects its reply: a client gets no success for a second half that has not met its
//! first.
//!
//! An older program stops at a half, in the log or in a snapshot. So nodes send none before all members are updated.

use alloc::{vec, vec::Vec};

use paxos_messages::Bytes;
use prost::Message as _;

use crate::{
    Request, Store,
    call::MAX_COMMAND,
    envelope::{Half, Label},
};

impl Request {
    /// The commands that execute this write: one, or two if it is too long for that. Send them in order: the last one
    /// has the outcome. It is [`TimedOut`](crate::Error::TimedOut) if the leader has not seen the halves meet. The
    /// leader refuses a half with `Failure::ValueTooLong` while a member is [outdated](Store::outdated).
    #[must_use]
    pub fn commands(&self) -> Vec<Bytes> {
        let bytes = self.encode_to_vec();
        if bytes.len() <= MAX_COMMAND { vec![bytes.into()] } else { halves(self.id, &bytes).into() }
    }
}

impl Store {
    /// Applies a half of the request with this ID. Returns the encoded request, if it is complete now.
    pub(crate) fn join(&mut self, id: u64, half: Half) -> Option<Vec<u8>> {
        match self.halves.remove(&id) {
            _ if half.bytes.is_empty() => None,
            Some(other) if other.is_second != half.is_second => {
                Some(if half.is_second { [other.bytes, half.bytes] } else { [half.bytes, other.bytes] }.concat())
            }
            _ => {
                self.halves.insert(id, half);
                None
            }
        }
    }
}

/// The two commands for an encoded request.
pub(crate) fn halves(id: u64, request: &[u8]) -> [Bytes; 2] {
    let (first, second) = request.split_at(request.len() / 2);
    [(false, first), (true, second)]
        .map(|(is_second, bytes)| command(id, Half { is_second, bytes: bytes.to_vec().into() }))
}

/// The command that removes the waiting half of a request.
pub(crate) fn removal(id: u64) -> Bytes {
    command(id, Half::default())
}

pub(crate) fn is_half(command: &[u8]) -> bool {
    Label::decode(command).is_ok_and(|label| label.half.is_some())
}

/// The ID of the request, if this command is its second half.
pub(crate) fn second_half(command: &[u8]) -> Option<u64> {
    let Label { id, half, .. } = Label::decode(command).ok()?;
    half?.is_second.then_some(id)
}

fn command(id: u64, half: Half) -> Bytes {
    Label { id, half: Some(half), ..Label::default() }.encode_to_vec().into()
}
