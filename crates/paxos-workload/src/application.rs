//! What [`Simulation`](crate::Simulation) adds to the clients: it updates the program, and checks each answer and each
//! state.
//!
//! A node applies many commands in one step, and answers only its own clients. So the checks use one more copy of the
//! state machine, which gets the chosen commands one by one.

use std::{any::type_name, panic::RefUnwindSafe, sync::Arc, time::Duration};

use paxos_codec::decode;
use paxos_kv::{
    Ask, Batch, Command, Custom, Failure, Found, Machine, NodePart, Operation, Outcome, Output, Program, Reply,
    Request, SessionId, StateMachine, Survey, encoding_mistake,
};
use paxos_messages::{Bytes, Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Happening, World, timed::Load};
use serde::{Serialize, de::DeserializeOwned};

use crate::custom::{CustomLoad, Node};

/// The name of an invariant of the application, and whether it holds in a state.
pub(crate) type Invariant<M> = (String, Arc<dyn Fn(&M) -> bool + Send + Sync + RefUnwindSafe>);

/// The clients, the updates and the checks of one run.
pub(crate) struct Application<M: StateMachine> {
    clients: CustomLoad<M>,
    /// The programs that the nodes report. The last one is installed, and each update removes it.
    programs: Vec<Program>,
    /// Whether the run begins with an earlier version, which refuses the requests that it does not know.
    is_updated: bool,
    /// The nodes that know all requests, because the last version is in effect there.
    newest: NodeSet,
    /// The number of client commands after which the next update is due.
    commands_per_version: u32,
    /// The client commands that were chosen, and the refused requests, since the last update or change of the version.
    commands: u32,
    refusals: u32,
    invariants: Vec<Invariant<M>>,
    copy: Machine<Custom<M>>,
    /// The first slot of the log that the copy has not seen.
    next: Slot,
    /// The first problem.
    pub(crate) wrong: Option<String>,
}

impl<M: StateMachine> Application<M> {
    /// `programs` are in descending order of their versions.
    pub(crate) fn new(
        clients: CustomLoad<M>,
        programs: Vec<Program>,
        commands_per_version: u32,
        invariants: Vec<Invariant<M>>,
    ) -> Self {
        Self {
            clients,
            is_updated: 1 < programs.len(),
            newest: NodeSet::EMPTY,
            programs,
            commands_per_version,
            commands: 0,
            refusals: 0,
            invariants,
            copy: Machine::with(Custom::default()),
            next: Slot(0),
            wrong: None,
        }
    }

    /// Tells a leader that all nodes have the installed program.
    fn survey(&self, leader: NodeId, members: NodeSet) -> Option<(NodeId, Request)> {
        let program = self.programs.last().filter(|_| self.version() < M::VERSION)?;
        let programs = members.iter().map(|node| (node, program.clone())).collect();
        Some((leader, Survey::new(leader, programs, members).request()))
    }

    fn version(&self) -> u32 {
        self.copy.state().version()
    }

    fn apply(&mut self, command: Command<&[u8]>) -> Result<(), String> {
        let command = match command {
            Command::Open { nonce } => Command::Open { nonce },
            Command::Do { session, sequence, acknowledged, operation: Operation::Custom { command } } => Command::Do {
                session,
                sequence,
                acknowledged,
                operation: Operation::Custom { command: command.into() },
            },
            Command::Do { .. } => unreachable!("the clients and the nodes propose only custom commands"),
        };
        let has_client = matches!(command, Command::Do { session, .. } if session != SessionId::NONE);
        let (version, mut outcome) = (self.version(), None);
        self.copy.apply(self.copy.applied(), &Entry::Command(Batch::of(&[command])), |it| outcome = Some(it));
        self.commands = if version < self.version() { 0 } else { self.commands + u32::from(has_client) };
        if let Some(Outcome::Found(Found::Value(answer))) = outcome.filter(|_| has_client) {
            check_answer::<M>(answer.as_ref(), "command")?;
        }
        self.check_state()
    }

    /// The version can change after any command. So an earlier state is checked as it would be after its upgrade.
    fn check_state(&self) -> Result<(), String> {
        let (name, slot, state) = (M::NAME, self.next, self.copy.state().view());
        let is_earlier = self.version() < M::VERSION;
        if is_earlier && state != self.copy.state().view() {
            return Err(format!(
                "`upgrade` of {name} must depend only on the old state, but gave two different results for the same \
                 state"
            ));
        }
        let Some((invariant, _)) = self.invariants.iter().find(|(_, holds)| !holds(&state)) else { return Ok(()) };
        let after = if is_earlier && self.is_updated { "an upgrade in" } else { "a command in" };
        Err(format!("the invariant \"{invariant}\" does not hold after {after} slot {slot}. The state is {state:?}"))
    }

    fn check(&mut self, node: NodeId, output: &Output) -> Result<(), String> {
        match output {
            Output::Applied { slot, entry } if *slot == self.next => {
                let result = match entry {
                    Entry::Command(batch) => batch.commands().flatten().try_for_each(|command| self.apply(command)),
                    Entry::Noop => Ok(()),
                };
                self.next = slot.next();
                result
            }
            Output::Answer { reply: Reply::Found(Found::Value(answer)), .. } => {
                check_answer::<M>(answer.as_ref(), "query")
            }
            Output::Answer { reply: Reply::Failed(Failure::Unreadable), .. } => {
                self.refusals += 1;
                if self.is_updated && !self.newest.contains(node) {
                    Ok(())
                } else {
                    Err(format!("a query of {} panicked", M::NAME))
                }
            }
            _ => Ok(()),
        }
    }
}

impl<M: StateMachine, P: NodePart<M>> Load<Node<M, P>> for Application<M> {
    fn ask(
        &mut self,
        now: Duration,
        world: &World<Node<M, P>>,
        requests: &mut Vec<(NodeId, Request)>,
    ) -> Option<Duration> {
        if 1 < self.programs.len() && (self.commands_per_version <= self.commands || REFUSALS <= self.refusals) {
            self.programs.pop();
            (self.commands, self.refusals) = (0, 0);
        }
        let next = self.clients.ask(now, world, requests);
        // A node forgets the survey when it crashes, so one comes before each command.
        let commands = requests.iter().filter(|(_, it)| matches!(it, Request::Client { ask: Ask::Execute(_), .. }));
        let members = world.setting().quorums.members();
        self.newest = members.iter().filter(|node| is_newest(world.process(*node))).collect();
        let surveys: Vec<_> = commands.filter_map(|(leader, _)| self.survey(*leader, members)).collect();
        requests.splice(..0, surveys);
        next
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, Node<M, P>>) {
        self.clients.see(now, happening);
        match *happening {
            Happening::Told(node, output) if self.wrong.is_none() => self.wrong = self.check(node, output).err(),
            // The node may return with an earlier state.
            Happening::Crashed(node, _) | Happening::Lost(node) => self.newest = self.newest.without(node),
            _ => {}
        }
    }

    fn mended(&mut self, now: Duration) {
        self.commands_per_version = 1; // all remaining versions must fit into the time for healing
        Load::<Node<M, P>>::mended(&mut self.clients, now);
    }

    fn has_recovered(&self, nodes: NodeSet, world: &World<Node<M, P>>) -> bool {
        let has_worked = nodes.iter().all(|node| is_newest(world.process(node))) && LAST_COMMANDS <= self.commands;
        self.wrong.is_some() || has_worked && self.clients.has_recovered(nodes, world)
    }

    fn complaint(&mut self, world: &World<Node<M, P>>) -> Option<String> {
        self.clients.complaint(world)
    }
}

fn is_newest<M: StateMachine, P: NodePart<M>>(node: &Node<M, P>) -> bool {
    node.machine().state().version() == M::VERSION
}

/// Returns a command or a query that was made from `number`.
///
/// # Panics
///
/// If a node could not decode it.
pub(crate) fn readable<T: Serialize + DeserializeOwned>(request: T, what: &str, number: u64) -> T {
    if let Some(mistake) = encoding_mistake(&request) {
        panic!("the {what} generated from the number {number} is invalid: {mistake}");
    }
    request
}

fn check_answer<M: StateMachine>(answer: Option<&Bytes>, what: &str) -> Result<(), String> {
    let name = type_name::<M::Answer>();
    let answer = answer.ok_or_else(|| format!("the answer to a {what} is longer than 256 KiB or cannot be encoded"))?;
    let decoded = decode::<M::Answer>(answer.as_slice());
    decoded.map(drop).map_err(|error| format!("the answer to a {what} cannot be decoded as {name}: {error}. {ADVICE}"))
}

const ADVICE: &str = "The encoding doesn't store field or type names, so it can't support `skip_serializing_if`, \
                      `flatten`, untagged or internally tagged enums, or `serde_json::Value`";
/// After this many refusals, the next update is due, because a version may know none of the commands.
const REFUSALS: u32 = 100;
/// A run lasts until the newest version has had this many commands.
const LAST_COMMANDS: u32 = 20;
