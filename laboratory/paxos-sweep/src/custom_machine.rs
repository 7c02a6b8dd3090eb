//! The `own` service, which tests rolling upgrades of an application's own state machine. This file defines two
//! versions of a small state machine, and a node that can run either of them.

mod rolling_upgrade;

use std::{cell::Cell, rc::Rc};

use paxos_kv::{
    Batch, Comparable, Custom, DigestHasher, Options, Output, Request, Service, StateMachine, Timer, Upgrade,
    members::Opaque,
};
use paxos_messages::{Fact, Memory, Observed, Phase, Slot, Tunable};
use paxos_models::simulated::{Example, OwnNode};
use paxos_multi::Replica;
use paxos_process::{Awaited, BulkId, EffectsOf, Event, EventOf, MissingPast, NodeId, NodeSet, Past, Process, Wait};
use serde::{Deserialize, Serialize};

pub(crate) use rolling_upgrade::WithUpgrades;

/// Version 1 of the state machine. Its state depends on the order in which the commands are applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct DigitsV1(u64);

#[derive(Serialize, Deserialize)]
enum CommandV1 {
    Append(u64),
}

impl StateMachine for DigitsV1 {
    const NAME: &'static str = "digits/1";
    type Command = CommandV1;
    type Query = ();
    type Answer = u64;

    fn apply(&mut self, CommandV1::Append(digit): CommandV1) -> u64 {
        self.0 = self.0.wrapping_mul(11).wrapping_add(digit);
        self.0
    }

    fn read(&self, (): ()) -> u64 {
        self.0
    }
}

/// Version 2 of the state machine. It adds a field and a command, and changes what `Append` does.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct DigitsV2 {
    digits: u64,
    commands: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum CommandV2 {
    Append(u64),
    Rotate,
}

impl StateMachine for DigitsV2 {
    const NAME: &'static str = DigitsV1::NAME;
    const VERSION: u32 = 2;
    type Command = CommandV2;
    type Query = ();
    type Answer = u64;

    fn upgrade() -> Upgrade<Self> {
        Upgrade::with(|DigitsV1(digits)| Self { digits, commands: 0 })
    }

    fn apply(&mut self, command: CommandV2) -> u64 {
        self.commands += 1;
        self.digits = match command {
            CommandV2::Append(digit) => self.digits.wrapping_mul(13).wrapping_add(digit),
            CommandV2::Rotate => self.digits.rotate_left(1),
        };
        self.digits
    }

    fn read(&self, (): ()) -> u64 {
        self.digits
    }
}

impl Example for DigitsV2 {
    fn example(number: u64) -> CommandV2 {
        if number.is_multiple_of(7) { CommandV2::Rotate } else { CommandV2::Append(number % 11) }
    }

    fn query(_: u64) -> Option<()> {
        Some(())
    }
}

/// A node whose program can be replaced. It switches to the installed version the next time it starts.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct UpgradableNode {
    service: VersionedService,
    /// Whether the new version is installed. Clones share this flag, because an installed program survives crashes and
    /// lost disks. `Opaque` excludes the flag from comparisons and hashes.
    is_upgraded: Opaque<Rc<Cell<bool>>>,
}

type ServiceV1 = Service<Replica<Batch>, Custom<DigitsV1>>;

/// The service that a node is currently running.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum VersionedService {
    V1(ServiceV1),
    V2(Service<Replica<Batch>, Custom<DigitsV2>>),
}

/// Evaluates an expression on the running service, whichever version it is.
macro_rules! with_service {
    ($versioned:expr, $service:ident => $result:expr) => {
        match $versioned {
            VersionedService::V1($service) => $result,
            VersionedService::V2($service) => $result,
        }
    };
}

impl UpgradableNode {
    pub(crate) fn new(replica: Replica<Batch>, options: Options, is_upgraded: bool) -> Self {
        let tuning = replica.tuning();
        let service = VersionedService::V1(Service::of(replica, options).changeable().tuned(tuning));
        Self { service, is_upgraded: Opaque(Rc::new(Cell::new(is_upgraded))) }
    }

    const fn replica(&self) -> &Replica<Batch> {
        with_service!(&self.service, service => service.replica())
    }

    fn is_upgrade_installed(&self) -> bool {
        let Opaque(flag) = &self.is_upgraded;
        flag.get()
    }

    /// Installs version 2, or version 1 if `is_upgraded` is false. It takes effect when the node next starts.
    fn install_program(&self, is_upgraded: bool) {
        let Opaque(flag) = &self.is_upgraded;
        flag.set(is_upgraded);
    }

    fn machine(&self) -> &dyn Comparable {
        with_service!(&self.service, service => service.machine())
    }

    /// Creates the installed version of the service around `replica`. Until it starts, a service has no state apart
    /// from its replica's records.
    fn installed_service(&self, replica: Replica<Batch>) -> VersionedService {
        let options = with_service!(&self.service, service => service.options());
        let tuning = replica.tuning();
        if self.is_upgrade_installed() {
            VersionedService::V2(Service::of(replica, options).changeable().tuned(tuning))
        } else {
            VersionedService::V1(Service::of(replica, options).changeable().tuned(tuning))
        }
    }
}

impl OwnNode for UpgradableNode {
    type Machine = DigitsV2;

    fn applied(&self) -> Slot {
        self.machine().applied()
    }

    /// Combines the digests that real nodes compare, so that a false alarm about diverging replicas also fails the run.
    fn fingerprint(&self) -> u64 {
        let machine = self.machine();
        let content_hash = machine.content().and_then(|compute_hash| compute_hash()).expect("the state can be encoded");
        DigestHasher::new().word(machine.digest()).word(machine.version().into()).word(content_hash).finish()
    }
}

impl Process for UpgradableNode {
    type Message = <Replica<Batch> as Process>::Message;
    type Record = <Replica<Batch> as Process>::Record;
    type Timer = Timer;
    type Request = Request;
    type Output = Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        if matches!(event, Event::Start) {
            self.service = self.installed_service(self.replica().clone());
        }
        with_service!(&mut self.service, service => service.step(event, out));
    }

    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        with_service!(&mut self.service, service => service.step_all(events, out));
    }

    fn replay(&mut self, record: Self::Record) {
        with_service!(&mut self.service, service => service.replay(record));
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.replica().checkpoint()
    }

    fn bulk(message: &Self::Message) -> Option<BulkId> {
        ServiceV1::bulk(message)
    }

    fn awaited(&self, timer: Timer) -> Option<Awaited> {
        with_service!(&self.service, service => service.awaited(timer))
    }

    fn wait(&self, timer: Timer) -> Option<Wait> {
        with_service!(&self.service, service => service.wait(timer))
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.replica().is_quorum(nodes)
    }

    fn past(&self, node: NodeId) -> Past {
        self.replica().past(node)
    }

    fn past_in(message: &Self::Message) -> Past {
        ServiceV1::past_in(message)
    }

    fn missing_past(&self) -> Option<MissingPast> {
        self.replica().missing_past()
    }
}

/// Lets the invariants inspect the node, by forwarding to its replica or service.
impl Observed for UpgradableNode {
    type Decree = <Replica<Batch> as Observed>::Decree;

    const GIVES_UP_VOTES: bool = ServiceV1::GIVES_UP_VOTES;
    const PROMISES_EACH_SLOT: bool = ServiceV1::PROMISES_EACH_SLOT;

    fn said(&self, message: &Self::Message) -> Option<Fact<Self::Decree>> {
        self.replica().said(message)
    }

    fn told(&self, output: &Output) -> Option<Fact<Self::Decree>> {
        with_service!(&self.service, service => service.told(output))
    }

    fn wanted(request: &Request) -> Option<Self::Decree> {
        ServiceV1::wanted(request)
    }

    fn implicit_values() -> Vec<Self::Decree> {
        ServiceV1::implicit_values()
    }

    fn without_memory(&self, incarnation: u64) -> Option<Self> {
        Some(Self {
            service: self.installed_service(self.replica().without_memory(incarnation)?),
            is_upgraded: self.is_upgraded.clone(),
        })
    }

    fn initial_members(&self) -> Option<String> {
        self.replica().initial_members()
    }

    fn membership_change(&self, value: &Self::Decree) -> Option<String> {
        self.replica().membership_change(value)
    }

    fn memory(&self) -> Memory<Self::Decree> {
        self.replica().memory()
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Self::Decree> {
        self.replica().memory_of(first, last)
    }

    fn phase(message: &Self::Message) -> Phase {
        ServiceV1::phase(message)
    }
}
