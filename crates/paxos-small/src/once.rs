//! A layer between the log and the application that executes each command only once.
//!
//! A client that gets no reply retries its command, so the log can contain the same command twice. To make duplicates
//! recognisable, each client numbers its commands and sends the next one only after it has received the reply to the
//! previous one (Ongaro's dissertation, §6.3).

use alloc::collections::BTreeMap;

/// An application's state `S`, together with the latest reply `A` to each client.
///
/// *Every* node applies the delivered commands through this layer, because any node may be the leader by the time a
/// duplicate arrives. For the same reason, a snapshot must contain this whole value, including the replies.
///
/// ```
/// let mut text = paxos_small::Once::new(String::new());
/// for (client, number, letter) in [(7, 1, 'x'), (7, 1, 'x'), (8, 1, 'y')] {
///     text.apply(client, number, |text| text.push(letter));
/// }
/// assert_eq!(text.state(), "xy");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Once<S, A> {
    state: S,
    /// For each client, the number of its latest command and the reply to it.
    last: BTreeMap<u64, (u64, A)>,
}

impl<S, A: Clone> Once<S, A> {
    /// Wraps `state`, the application's state when the log is empty.
    #[must_use]
    pub const fn new(state: S) -> Self {
        Self { state, last: BTreeMap::new() }
    }

    /// The state after applying all commands so far.
    #[must_use]
    pub const fn state(&self) -> &S {
        &self.state
    }

    /// Executes a delivered command unless it is a duplicate, and returns its reply. `number` is the command's position
    /// in the sequence of `client`'s commands.
    ///
    /// A duplicate of the client's latest command gets the stored reply. An older one returns `None`, because its
    /// client has already moved on.
    pub fn apply(&mut self, client: u64, number: u64, execute: impl FnOnce(&mut S) -> A) -> Option<A> {
        match self.last.get(&client) {
            Some((latest_number, _)) if number < *latest_number => None,
            Some((latest_number, reply)) if number == *latest_number => Some(reply.clone()),
            _ => {
                let reply = execute(&mut self.state);
                self.last.insert(client, (number, reply.clone()));
                Some(reply)
            }
        }
    }
}
