//! The second version of the state machine, which puts a guest on a waiting list if the seat is already taken.

use std::collections::BTreeMap;

use paxos_server::{StateMachine, Upgrade};
use serde::{Deserialize, Serialize};

use crate::v1;

/// The guest who holds each reserved seat, and the guests who asked for a seat that was already taken.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Seats {
    owners: BTreeMap<u32, String>,
    waiting: Vec<String>,
}

impl StateMachine for Seats {
    const NAME: &'static str = "seats";
    const VERSION: u32 = 2;
    type Command = (u32, String);
    type Query = u32;
    type Answer = bool;

    fn upgrade() -> Upgrade<Self> {
        Upgrade::with(|old: v1::Seats| Self { owners: old.owners, waiting: Vec::new() })
    }

    fn apply(&mut self, (seat, guest): (u32, String)) -> bool {
        let is_free = self.read(seat);
        if is_free {
            self.owners.insert(seat, guest);
        } else {
            self.waiting.push(guest);
        }
        is_free
    }

    fn read(&self, seat: u32) -> bool {
        !self.owners.contains_key(&seat)
    }
}
