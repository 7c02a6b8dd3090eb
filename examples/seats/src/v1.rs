//! The first version of the state machine.

use std::collections::BTreeMap;

use paxos_server::StateMachine;
use serde::{Deserialize, Serialize};

/// The guest who holds each reserved seat.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Seats {
    pub owners: BTreeMap<u32, String>,
}

impl StateMachine for Seats {
    const NAME: &'static str = "seats";
    /// A seat and the guest who wants it.
    type Command = (u32, String);
    type Query = u32;
    /// Whether the seat was free.
    type Answer = bool;

    fn apply(&mut self, (seat, guest): (u32, String)) -> bool {
        let is_free = self.read(seat);
        self.owners.entry(seat).or_insert(guest);
        is_free
    }

    fn read(&self, seat: u32) -> bool {
        !self.owners.contains_key(&seat)
    }
}
