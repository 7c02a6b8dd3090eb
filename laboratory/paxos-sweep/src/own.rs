//! The service `own`: a state machine in two versions, and a node that can run either program.

mod updating;

use std::{cell::Cell, rc::Rc};

use paxos_kv::{
    Batch, Comparable, Custom, Fold, Options, Output, Request, Service, StateMachine, Timer, Upgrade, members::Function,
};
use paxos_messages::{Fact, Memory, Observed, Phase, Slot, Tunable};
use paxos_models::simulated::{Example, OwnNode};
use paxos_multi::Replica;
use paxos_process::{Awaited, BulkId, EffectsOf, Event, EventOf, MissingPast, NodeId, NodeSet, Past, Process, Wait};
use serde::{Deserialize, Serialize};

pub(crate) use updating::Updating;

/// Version 1. Its state depends on the order of the commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Digits(u64);

#[derive(Serialize, Deserialize)]
enum OldCommand {
    Append(u64),
}

impl StateMachine for Digits {
    const NAME: &'static str = "digits/1";
    type Command = OldCommand;
    type Query = ();
    type Answer = u64;

    fn apply(&mut self, OldCommand::Append(digit): OldCommand) -> u64 {
        self.0 = self.0.wrapping_mul(11).wrapping_add(digit);
        self.0
    }

    fn read(&self, (): ()) -> u64 {
        self.0
    }
}

/// Version 2 has a new field, a new command, and a new meaning of the old one.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Counted {
    digits: u64,
    commands: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Append(u64),
    Rotate,
}

impl StateMachine for Counted {
    const NAME: &'static str = Digits::NAME;
    const VERSION: u32 = 2;
    type Command = Command;
    type Query = ();
    type Answer = u64;

    fn upgrade() -> Upgrade<Self> {
        Upgrade::with(|Digits(digits)| Self { digits, commands: 0 })
    }

    fn apply(&mut self, command: Command) -> u64 {
        self.commands += 1;
        self.digits = match command {
            Command::Append(digit) => self.digits.wrapping_mul(13).wrapping_add(digit),
            Command::Rotate => self.digits.rotate_left(1),
        };
        self.digits
    }

    fn read(&self, (): ()) -> u64 {
        self.digits
    }
}

impl Example for Counted {
    fn example(number: u64) -> Command {
        if number.is_multiple_of(7) { Command::Rotate } else { Command::Append(number % 11) }
    }

    fn query(_: u64) -> Option<()> {
        Some(())
    }
}

/// A node that runs the installed program from its next start on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Node {
    running: Running,
    /// Whether the new program is installed. Clones share this, because a program outlives crashes and lost disks.
    is_updated: Function<Rc<Cell<bool>>>,
}

type Old = Service<Replica<Batch>, Custom<Digits>>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Running {
    Old(Old),
    New(Service<Replica<Batch>, Custom<Counted>>),
}

/// Evaluates an expression with the service of either program.
macro_rules! either {
    ($running:expr, $service:ident => $result:expr) => {
        match $running {
            Running::Old($service) => $result,
            Running::New($service) => $result,
        }
    };
}

impl Node {
    pub(crate) fn new(replica: Replica<Batch>, options: Options, is_updated: bool) -> Self {
        let running = Running::Old(Service::of(replica, options).changeable());
        Self { running, is_updated: Function(Rc::new(Cell::new(is_updated))) }
    }

    const fn replica(&self) -> &Replica<Batch> {
        either!(&self.running, it => it.replica())
    }

    fn machine(&self) -> &dyn Comparable {
        either!(&self.running, it => it.machine())
    }

    /// The installed program with the records of `replica`. A service has no other state before its start.
    fn installed(&self, replica: Replica<Batch>) -> Running {
        let options = either!(&self.running, it => it.options());
        let tuning = replica.tuning();
        if self.is_updated.0.get() {
            Running::New(Service::of(replica, options).changeable().tuned(tuning))
        } else {
            Running::Old(Service::of(replica, options).changeable().tuned(tuning))
        }
    }
}

impl OwnNode for Node {
    type Machine = Counted;

    fn applied(&self) -> Slot {
        self.machine().applied()
    }

    /// This has the digests that real nodes compare, so a run also fails at a false alarm.
    fn fingerprint(&self) -> u64 {
        let machine = self.machine();
        let content = machine.content().and_then(|hash| hash()).expect("the state can be encoded");
        Fold::new().word(machine.digest()).word(machine.version().into()).word(content).finish()
    }
}

impl Process for Node {
    type Message = <Replica<Batch> as Process>::Message;
    type Record = <Replica<Batch> as Process>::Record;
    type Timer = Timer;
    type Request = Request;
    type Output = Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        if matches!(event, Event::Start) {
            self.running = self.installed(self.replica().clone());
        }
        either!(&mut self.running, it => it.step(event, out));
    }

    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        either!(&mut self.running, it => it.step_all(events, out));
    }

    fn replay(&mut self, record: Self::Record) {
        either!(&mut self.running, it => it.replay(record));
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.replica().checkpoint()
    }

    fn bulk(message: &Self::Message) -> Option<BulkId> {
        Old::bulk(message)
    }

    fn awaited(&self, timer: Timer) -> Option<Awaited> {
        either!(&self.running, it => it.awaited(timer))
    }

    fn wait(&self, timer: Timer) -> Option<Wait> {
        either!(&self.running, it => it.wait(timer))
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.replica().is_quorum(nodes)
    }

    fn past(&self, node: NodeId) -> Past {
        self.replica().past(node)
    }

    fn past_in(message: &Self::Message) -> Past {
        Old::past_in(message)
    }

    fn missing_past(&self) -> Option<MissingPast> {
        self.replica().missing_past()
    }
}

impl Observed for Node {
    type Decree = <Replica<Batch> as Observed>::Decree;

    const GIVES_UP_VOTES: bool = Old::GIVES_UP_VOTES;
    const PROMISES_EACH_SLOT: bool = Old::PROMISES_EACH_SLOT;

    fn said(&self, message: &Self::Message) -> Option<Fact<Self::Decree>> {
        self.replica().said(message)
    }

    fn told(&self, output: &Output) -> Option<Fact<Self::Decree>> {
        either!(&self.running, it => it.told(output))
    }

    fn wanted(request: &Request) -> Option<Self::Decree> {
        Old::wanted(request)
    }

    fn unasked() -> Vec<Self::Decree> {
        Old::unasked()
    }

    fn without_memory(&self, life: u64) -> Option<Self> {
        Some(Self {
            running: self.installed(self.replica().without_memory(life)?),
            is_updated: self.is_updated.clone(),
        })
    }

    fn first_members(&self) -> Option<String> {
        self.replica().first_members()
    }

    fn change_of_members(&self, value: &Self::Decree) -> Option<String> {
        self.replica().change_of_members(value)
    }

    fn memory(&self) -> Memory<Self::Decree> {
        self.replica().memory()
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Self::Decree> {
        self.replica().memory_of(first, last)
    }

    fn phase(message: &Self::Message) -> Phase {
        Old::phase(message)
    }
}
