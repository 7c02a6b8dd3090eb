//! Extends the simulated clients for [`Simulation`](crate::Simulation): upgrades the nodes' program during a run, and
//! checks every response and every state.
//!
//! A node applies many commands in one step and responds only to its own clients, so it doesn't expose every state and
//! response. The checks therefore use a separate *shadow* copy of the state machine, which applies the chosen commands
//! one at a time.
//!
//! A *program* is a build of the application, which contains one or more versions of the state machine. The cluster
//! moves to a newer version after a *survey* has told the leader that every member runs a program that contains it.

use std::{any::type_name, panic::RefUnwindSafe, sync::Arc, time::Duration};

use paxos_codec::decode;
use paxos_kv::{
    Ask, Batch, Command, Custom, Failure, Found, Machine, NodePart, Operation, Outcome, Output, Program, Reply,
    Request, SessionId, StateMachine, Survey, round_trip_error,
};
use paxos_messages::{Bytes, Slot, multi::Entry};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Happening, World, timed::Load};
use serde::{Serialize, de::DeserializeOwned};

use crate::clients::{CustomLoad, Node};

/// An invariant of the user's state machine: its name, and a predicate that returns whether it holds in a state.
pub(crate) type Invariant<M> = (String, Arc<dyn Fn(&M) -> bool + Send + Sync + RefUnwindSafe>);

/// The workload for one run, which combines the clients with upgrades and checks.
pub(crate) struct ApplicationLoad<M: StateMachine> {
    clients: CustomLoad<M>,
    /// The programs that the nodes will report, newest first. The last one is currently installed, and each upgrade
    /// pops it.
    programs: Vec<Program>,
    /// Whether the run starts on an earlier version, which rejects requests that it doesn't recognise.
    has_upgrades: bool,
    /// The nodes on which the newest version is in effect, and which therefore recognise all requests.
    upgraded_nodes: NodeSet,
    /// The number of client commands after which the next upgrade is due.
    commands_per_version: u32,
    /// The number of client commands chosen since a program was last installed or the version last changed.
    commands_since_upgrade: u32,
    /// The number of requests rejected since a program was last installed.
    rejections_since_install: u32,
    invariants: Vec<Invariant<M>>,
    shadow: Machine<Custom<M>>,
    /// The first slot that the shadow hasn't applied.
    next_slot: Slot,
    /// The first failure that the checks detected.
    pub(crate) failure: Option<String>,
}

impl<M: StateMachine> ApplicationLoad<M> {
    /// Creates the workload. `programs` must be sorted by version, newest first.
    pub(crate) fn new(
        clients: CustomLoad<M>,
        programs: Vec<Program>,
        commands_per_version: u32,
        invariants: Vec<Invariant<M>>,
    ) -> Self {
        Self {
            clients,
            has_upgrades: programs.len() > 1,
            upgraded_nodes: NodeSet::EMPTY,
            programs,
            commands_per_version,
            commands_since_upgrade: 0,
            rejections_since_install: 0,
            invariants,
            shadow: Machine::with(Custom::default()),
            next_slot: Slot(0),
            failure: None,
        }
    }

    /// Builds a request that tells `leader` that all members run the installed program. Returns `None` once the newest
    /// version is in effect.
    fn survey_request(&self, leader: NodeId, members: NodeSet) -> Option<(NodeId, Request)> {
        if self.version() >= M::VERSION {
            return None;
        }

        let program = self.programs.last()?;
        let programs = members.iter().map(|node| (node, program.clone())).collect();
        Some((leader, Survey::new(leader, programs, members).request()))
    }

    /// The version that is in effect on the shadow.
    fn version(&self) -> u32 {
        self.shadow.state().version()
    }

    /// Applies a chosen command to the shadow, then checks its response and the new state.
    fn apply_and_check(&mut self, command: Command<&[u8]>) -> Result<(), String> {
        // Copy the borrowed command, so that it can be put into a batch of its own.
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

        let is_from_client = matches!(command, Command::Do { session, .. } if session != SessionId::NONE);

        let previous_version = self.version();
        let mut outcome = None;
        let entry = Entry::Command(Batch::of(&[command]));
        self.shadow.apply(self.shadow.applied(), &entry, |result| outcome = Some(result));

        if self.version() > previous_version {
            self.commands_since_upgrade = 0;
        } else if is_from_client {
            self.commands_since_upgrade += 1;
        }

        if let Some(Outcome::Found(Found::Value(response))) = outcome.filter(|_| is_from_client) {
            check_response::<M>(response.as_ref(), "command")?;
        }
        self.check_state()
    }

    /// Checks the invariants on the shadow. An upgrade can follow any command, so the state of an earlier version is
    /// checked as it would be after upgrading.
    fn check_state(&self) -> Result<(), String> {
        let name = M::NAME;
        let slot = self.next_slot;
        let state = self.shadow.state().view();
        let is_old_version = self.version() < M::VERSION;

        // Each call to `view` upgrades the old state again, so a difference means that `upgrade` isn't deterministic.
        if is_old_version && state != self.shadow.state().view() {
            return Err(format!(
                "`upgrade` of {name} must depend only on the old state, but gave two different results for the same \
                 state"
            ));
        }

        let Some((invariant, _)) = self.invariants.iter().find(|(_, holds)| !holds(&state)) else { return Ok(()) };
        let cause = if is_old_version && self.has_upgrades { "an upgrade in" } else { "a command in" };
        Err(format!("the invariant \"{invariant}\" does not hold after {cause} slot {slot}. The state is {state:?}"))
    }

    /// Checks one output of `node`. The shadow applies each slot when the first node reports it.
    fn check_output(&mut self, node: NodeId, output: &Output) -> Result<(), String> {
        match output {
            Output::Applied { slot, entry } if *slot == self.next_slot => {
                let result = match entry {
                    Entry::Command(batch) => {
                        batch.commands().flatten().try_for_each(|command| self.apply_and_check(command))
                    }
                    Entry::Noop => Ok(()),
                };
                self.next_slot = slot.next();
                result
            }
            Output::Answer { reply: Reply::Found(Found::Value(response)), .. } => {
                check_response::<M>(response.as_ref(), "query")
            }
            // An old version rejects a request that it doesn't recognise. On the newest version, the same failure means
            // that a query panicked.
            Output::Answer { reply: Reply::Failed(Failure::Unreadable), .. } => {
                self.rejections_since_install += 1;
                if self.has_upgrades && !self.upgraded_nodes.contains(node) {
                    Ok(())
                } else {
                    Err(format!("a query of {} panicked", M::NAME))
                }
            }
            _ => Ok(()),
        }
    }
}

impl<M: StateMachine, P: NodePart<M>> Load<Node<M, P>> for ApplicationLoad<M> {
    /// Installs the next program if an upgrade is due, and adds the clients' requests. Returns the time of the next
    /// call.
    fn ask(
        &mut self,
        now: Duration,
        world: &World<Node<M, P>>,
        requests: &mut Vec<(NodeId, Request)>,
    ) -> Option<Duration> {
        let is_upgrade_due = self.commands_since_upgrade >= self.commands_per_version
            || self.rejections_since_install >= MAX_REJECTIONS_PER_VERSION;
        if self.programs.len() > 1 && is_upgrade_due {
            self.programs.pop();
            self.commands_since_upgrade = 0;
            self.rejections_since_install = 0;
        }

        let next_request_time = self.clients.ask(now, world, requests);
        let members = world.setting().quorums.members();
        self.upgraded_nodes = members.iter().filter(|node| runs_newest_version(world.process(*node))).collect();

        // A node forgets the survey when it crashes, so send one before every command.
        let commands =
            requests.iter().filter(|(_, request)| matches!(request, Request::Client { ask: Ask::Execute(_), .. }));
        let surveys: Vec<_> = commands.filter_map(|(leader, _)| self.survey_request(*leader, members)).collect();
        requests.splice(..0, surveys);
        next_request_time
    }

    /// Observes an event in the simulation, and checks it if it is a node's output.
    fn see(&mut self, now: Duration, happening: &Happening<'_, Node<M, P>>) {
        self.clients.see(now, happening);
        match *happening {
            Happening::Told(node, output) if self.failure.is_none() => {
                self.failure = self.check_output(node, output).err();
            }
            // The node may restart with the state of an earlier version.
            Happening::Crashed(node, _) | Happening::Lost(node) => {
                self.upgraded_nodes = self.upgraded_nodes.without(node);
            }
            _ => {}
        }
    }

    /// Called when all faults have ended.
    fn on_faults_end(&mut self, now: Duration) {
        self.commands_per_version = 1; // the remaining upgrades must all fit into the recovery period
        Load::<Node<M, P>>::on_faults_end(&mut self.clients, now);
    }

    /// Whether the run may end, because a check has failed or the cluster has recovered on the newest version.
    fn has_recovered(&self, nodes: NodeSet, world: &World<Node<M, P>>) -> bool {
        let is_newest_version_tested = nodes.iter().all(|node| runs_newest_version(world.process(node)))
            && self.commands_since_upgrade >= MIN_COMMANDS_ON_NEWEST_VERSION;
        self.failure.is_some() || (is_newest_version_tested && self.clients.has_recovered(nodes, world))
    }

    /// Returns the problem that the clients found, if any.
    fn failure(&mut self, world: &World<Node<M, P>>) -> Option<String> {
        self.clients.failure(world)
    }
}

fn runs_newest_version<M: StateMachine, P: NodePart<M>>(node: &Node<M, P>) -> bool {
    node.machine().state().version() == M::VERSION
}

/// Returns `request`, a command or query generated from `number`, after checking that a node could decode it.
///
/// # Panics
///
/// Panics if the request doesn't survive encoding and decoding.
pub(crate) fn assert_decodable<T: Serialize + DeserializeOwned>(request: T, request_kind: &str, number: u64) -> T {
    if let Some(error) = round_trip_error(&request) {
        panic!("the {request_kind} generated from the number {number} is invalid: {error}");
    }
    request
}

/// Checks that the response to a command or query was encoded successfully and can be decoded.
fn check_response<M: StateMachine>(response: Option<&Bytes>, request_kind: &str) -> Result<(), String> {
    let name = type_name::<M::Answer>();
    let response = response
        .ok_or_else(|| format!("the answer to a {request_kind} is longer than 256 KiB or cannot be encoded"))?;
    let decoded = decode::<M::Answer>(response.as_slice());
    decoded.map(drop).map_err(|error| {
        format!("the answer to a {request_kind} cannot be decoded as {name}: {error}. {ENCODING_HELP}")
    })
}

const ENCODING_HELP: &str = "The encoding doesn't store field or type names, so it can't support \
                             `skip_serializing_if`, `flatten`, untagged or internally tagged enums, or \
                             `serde_json::Value`";

/// After this many rejections, the next upgrade is due anyway, because a version may not recognise any of the commands.
const MAX_REJECTIONS_PER_VERSION: u32 = 100;

/// A run continues until the newest version has applied this many commands.
const MIN_COMMANDS_ON_NEWEST_VERSION: u32 = 20;
