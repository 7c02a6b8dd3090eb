//! Lets the invariant checkers observe the service. It translates messages and outputs into *facts*, such as a vote or
//! a chosen value, mostly by forwarding to the underlying log replica.
//!
//! The `Validity` invariant requires every chosen value to have been requested. The chosen values are batches, so each
//! requested command counts as a batch that contains only that command. A batch of several commands would violate the
//! invariant, so set [`Options::batch_commands`](crate::Options) to 1 when checking it.

use alloc::{string::String, vec::Vec};

use paxos_members::Change;
use paxos_messages::{
    Fact, Memory, Observed, Phase, Slot,
    multi::{self, Entry},
};

use crate::{Ask, Batch, Output, Request, Service, State, service::Log};

impl<R: Log + Observed<Decree = Entry<Batch>>, S: State> Observed for Service<R, S> {
    /// The value that is chosen for a slot.
    type Decree = Entry<Batch>;

    const GIVES_UP_VOTES: bool = R::GIVES_UP_VOTES;
    const PROMISES_EACH_SLOT: bool = R::PROMISES_EACH_SLOT;

    /// Returns the fact that sending `message` establishes.
    fn said(&self, message: &Self::Message) -> Option<Fact<Self::Decree>> {
        self.replica().said(message)
    }

    /// Returns the fact that `output` reports to the application.
    fn told(&self, output: &Output) -> Option<Fact<Self::Decree>> {
        match output {
            Output::Applied { slot, entry } => {
                self.replica().told(&multi::Output::Chosen { slot: *slot, value: entry.clone() })
            }
            Output::Restored { upto } => Some(Fact::Installed { upto: *upto }),
            Output::Answer { .. } | Output::Leads { .. } | Output::Follows { .. } => None,
        }
    }

    /// Returns the value that `request` proposes, if any.
    fn wanted(request: &Request) -> Option<Self::Decree> {
        match request {
            Request::Client { ask: Ask::Execute(command), .. } => {
                Some(Entry::Command(Batch::of(core::slice::from_ref(command))))
            }
            Request::Client { ask: Ask::Change(members), .. } => {
                Some(Entry::Command(Batch::of_change(&Change::To((**members).clone()))))
            }
            Request::Client { .. }
            | Request::Campaign
            | Request::Transfer(_)
            | Request::Snapshot
            | Request::Suspend
            | Request::Resume
            | Request::Survey(_) => None,
        }
    }

    /// Returns the values that can be chosen without having been requested, such as a no-op.
    fn implicit_values() -> Vec<Self::Decree> {
        R::implicit_values()
    }

    /// Creates the node that replaces this one after it loses its disk.
    fn without_memory(&self, incarnation: u64) -> Option<Self> {
        Some(self.empty_with_same_settings(self.replica().without_memory(incarnation)?))
    }

    fn initial_members(&self) -> Option<String> {
        self.replica().initial_members()
    }

    fn membership_change(&self, value: &Self::Decree) -> Option<String> {
        self.replica().membership_change(value)
    }

    /// Returns the replica's acceptor state.
    fn memory(&self) -> Memory<Self::Decree> {
        self.replica().memory()
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Self::Decree> {
        self.replica().memory_of(first, last)
    }

    /// Returns whether the model checker or a random run may fire `timer`. This is true for any timer that doesn't
    /// belong to the replica.
    fn may_fire_in_search(timer: Self::Timer) -> bool {
        timer.try_into().map_or(true, R::may_fire_in_search)
    }

    fn phase(message: &Self::Message) -> Phase {
        R::phase(message)
    }
}
