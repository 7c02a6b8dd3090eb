//! A layer between the log and the application, which executes each command only once.
//!
//! A client that gets no answer sends its command again, so the log can contain it twice. Each client therefore numbers
//! its commands, and sends the next one only when it has the answer to the last (Ongaro's dissertation, §6.3).

use alloc::collections::BTreeMap;

/// The state `S` of an application, with the last answer `A` to each client.
///
/// *Every* node applies the delivered commands through this layer, because any node can be the leader when the copy
/// arrives. For the same reason, a snapshot must contain this whole value, and not only the state.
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
    /// For each client, the number of its last command and the answer.
    last: BTreeMap<u64, (u64, A)>,
}

impl<S, A: Clone> Once<S, A> {
    /// Begins with the state of an empty log.
    #[must_use]
    pub const fn new(state: S) -> Self {
        Self { state, last: BTreeMap::new() }
    }

    /// The state after all commands so far.
    #[must_use]
    pub const fn state(&self) -> &S {
        &self.state
    }

    /// Executes a delivered command unless it is a copy, and returns its answer. Returns `None` for a late copy, whose
    /// client has already sent a further command.
    pub fn apply(&mut self, client: u64, number: u64, execute: impl FnOnce(&mut S) -> A) -> Option<A> {
        match self.last.get(&client) {
            Some((last, _)) if number < *last => None,
            Some((last, answer)) if number == *last => Some(answer.clone()),
            _ => {
                let answer = execute(&mut self.state);
                self.last.insert(client, (number, answer.clone()));
                Some(answer)
            }
        }
    }
}
