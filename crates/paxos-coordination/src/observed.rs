//! Implements the traits through which the checkers and the node program inspect a [`Member`]. Most methods delegate to
//! the wrapped service.

use alloc::{string::String, vec::Vec};

use paxos_kv::{Batch, Output, Request, Service};
use paxos_messages::{Fact, Memory, Observed, Phase, Slot, multi::Entry};
use paxos_multi::Replica;

use crate::{Hosted, Member, Message};

type InnerService<S> = Service<Replica<Batch>, S>;

/// Don't check the `Validity` invariant on members, because they build their own commands from their clients' requests.
impl<S: Hosted> Observed for Member<S> {
    type Decree = Entry<Batch>;

    fn said(&self, message: &Message) -> Option<Fact<Self::Decree>> {
        if let Message::Log(message) = message { self.service.said(message) } else { None }
    }

    fn told(&self, output: &Output) -> Option<Fact<Self::Decree>> {
        self.service.told(output)
    }

    fn wanted(request: &Request) -> Option<Self::Decree> {
        InnerService::<S>::wanted(request)
    }

    fn unasked() -> Vec<Self::Decree> {
        InnerService::<S>::unasked()
    }

    fn without_memory(&self, incarnation: u64) -> Option<Self> {
        Some(Self::from_service(self.service.without_memory(incarnation)?, self.settings))
    }

    fn first_members(&self) -> Option<String> {
        self.service.first_members()
    }

    fn change_of_members(&self, value: &Self::Decree) -> Option<String> {
        self.service.change_of_members(value)
    }

    fn memory(&self) -> Memory<Self::Decree> {
        self.service.memory()
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Self::Decree> {
        self.service.memory_of(first, last)
    }

    fn is_searched(timer: Self::Timer) -> bool {
        InnerService::<S>::is_searched(timer)
    }

    fn phase(message: &Message) -> Phase {
        match message {
            Message::Log(message) => InnerService::<S>::phase(message),
            Message::Ask(..) => Phase::Decide,
            Message::Reply(..) | Message::News(_) => Phase::Learn,
        }
    }
}

#[cfg(feature = "catalogue")]
mod catalogue {
    use paxos_catalogue::{StoreNode, Subject};
    use paxos_kv::members::{Configuration, Report};
    use paxos_messages::multi::SnapshotPart;

    use super::{Hosted, InnerService, Member, Message, Slot, String};

    impl<S: Hosted> Subject for Member<S> {}

    impl<S: Hosted> StoreNode for Member<S> {
        fn about(message: &Message) -> (Option<String>, Option<Slot>) {
            if let Message::Log(message) | Message::News(message) = message {
                InnerService::<S>::about(message)
            } else {
                (None, None)
            }
        }

        /// Returns the whole member, because the metrics also count its watches.
        fn state(&self) -> Option<&dyn core::any::Any> {
            Some(self)
        }

        fn counters(&self) -> Option<paxos_kv::Status> {
            Some(self.service.counters())
        }

        fn chosen_in(message: &Message) -> Option<Slot> {
            if let Message::Log(message) | Message::News(message) = message {
                InnerService::<S>::chosen_in(message)
            } else {
                None
            }
        }

        fn progress_in(message: &Message) -> Option<Slot> {
            if let Message::Log(message) = message { InnerService::<S>::progress_in(message) } else { None }
        }

        fn measured(mut self) -> Self {
            self.service = StoreNode::measured(self.service);
            self
        }

        fn unconfirmed(&self) -> u64 {
            self.service.unconfirmed()
        }

        fn comparable(&self) -> Option<&dyn paxos_kv::Comparable> {
            Some(self.service.machine())
        }

        fn after_slot(&mut self, observer: paxos_kv::AfterSlot) {
            self.service.after_slot(observer);
        }

        fn recovers(record: &Self::Record) -> Option<bool> {
            InnerService::<S>::recovers(record)
        }

        fn part(record: &Self::Record) -> Option<&SnapshotPart> {
            <InnerService<S> as StoreNode>::part(record)
        }

        fn configuration(&self) -> Option<&Configuration> {
            self.service.configuration()
        }

        fn report(&self) -> Option<Report> {
            self.service.report()
        }
    }
}
