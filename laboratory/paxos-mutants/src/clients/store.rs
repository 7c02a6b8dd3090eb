//! Runs a replicated key-value store under all kinds of faults, and records the history that its clients see.

use std::{collections::BTreeMap, ops::Range};

use paxos_judge::{Action, Before, Call, End, Explanation, Verdict, judge};
use paxos_kv::{Ask, Batch, Command, Found, Operation, Options, Outcome, Output, Query, Reply, Request, Written};
use paxos_messages::Observed;
use paxos_models::simulated;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Choice, Happening, Random, Setting, World, timed};

use super::first_failing_seed;
use crate::{
    LogReplica, Mutant, RunFailure, ScriptRequest, WrongCas, WrongEpaxos, WrongLog, WrongRaft, WrongService,
    scenario::parse_request, targeted_events,
};

/// Finds the first of `seeds` in which a store's clients receive incorrect responses, or in which a node panics. `bug`
/// selects the rule to break, either in the service or in the log that `protocol` implements. If the protocol has no
/// log, the clients use registers.
pub(crate) fn check_store_histories(
    protocol: &str,
    bug: Option<Mutant>,
    seeds: Range<u64>,
) -> Option<(u64, RunFailure)> {
    match protocol {
        "cas" => {
            // Some CASPaxos bugs appear only when a key is removed from all nodes, which the store's clients never
            // request. We therefore use the register clients from `cargo paxos sweep --protocol cas`. Invariants are
            // disabled because they would end the run before a client received an incorrect response. Short runs let us
            // try more seeds, and their histories are fast to check.
            let registers = simulated::cas(3, |id, quorums| WrongCas::new(bug, id, quorums));
            let max_choices = 1_000;
            let registers = registers.without_invariants(max_choices);
            first_failing_seed(seeds, |seed| timed::simulate(&registers, seed, &mut ()).load.history())
        }
        "epaxos" => first_failing_seed(seeds, |seed| {
            let node_count = if seed.is_multiple_of(2) { 3 } else { 5 };
            let max_choices = 1_500;
            let system = simulated::epaxos(node_count, |id, quorums| WrongEpaxos::new(bug, id, quorums));
            timed::simulate(&system.without_invariants(max_choices), seed, &mut ()).load.history()
        }),
        "raft" => first_failing_seed(seeds, |seed| {
            let (_, history) = run_store::<WrongRaft<Batch>>(seed, bug);
            history.into_calls()
        }),
        _ => first_failing_seed(seeds, |seed| {
            let (_, history) = run_store::<WrongLog<Batch>>(seed, bug);
            history.into_calls()
        }),
    }
}

/// Finds the first of `seeds` that leaves two nodes with different states although they have applied the same slots.
pub(crate) fn find_diverging_states(bug: Option<Mutant>, mut seeds: Range<u64>) -> Option<u64> {
    seeds.find(|seed| {
        let (world, _) = run_store::<WrongLog<Batch>>(*seed, bug);
        let mut digest_by_applied_slot = BTreeMap::new();
        cluster_nodes(*seed).iter().any(|id| {
            let machine = world.process(id).service().machine();
            let first_digest = *digest_by_applied_slot.entry(machine.applied()).or_insert(machine.digest());
            first_digest != machine.digest()
        })
    })
}

/// A client history: the requests and responses, recorded from the events of a simulation.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// A logical clock that counts the recorded events.
    time: u64,
    /// The operations that are waiting for a response, each with the time of its first attempt and its request.
    pending: BTreeMap<u64, (u64, Ask)>,
    /// The operations that have received a response. A retry of one of these is still the same operation, so it isn't
    /// recorded a second time.
    completed: BTreeMap<u64, Ask>,
    calls: Vec<Call>,
}

impl History {
    /// Records an event of the simulation. Only client requests and their responses become part of the history.
    pub fn record<P: Observed<Request = ScriptRequest, Output = Output>>(&mut self, happening: &Happening<'_, P>) {
        self.time += 1;
        match happening {
            Happening::Asked(_, ScriptRequest(Request::Client { token, ask: request }))
                if self.completed.get(&operation_id(*token)) != Some(request) =>
            {
                self.pending.entry(operation_id(*token)).or_insert((self.time, request.clone()));
            }
            Happening::Told(_, Output::Answer { token, reply }) => self.record_response(operation_id(*token), reply),
            _ => {}
        }
    }

    fn record_response(&mut self, operation: u64, reply: &Reply) {
        let end = match reply {
            Reply::Done(_) | Reply::Found(_) => End::Returned(self.time),
            // The node reports that the command hasn't been executed and never will be. This response is final only for
            // a command that was sent once, because a retried command may still be executed through another node.
            Reply::NotLeader { .. } | Reply::Busy if operation >= FIRST_SINGLE_ATTEMPT_ID => End::Failed(self.time),
            Reply::NotLeader { .. }
            | Reply::Busy
            | Reply::Unknown
            | Reply::Failed(_)
            | Reply::Status(_)
            | Reply::Inspected(_)
            | Reply::Recovery { .. }
            | Reply::Progress { .. }
            | Reply::Members(_)
            | Reply::Founding { .. }
            | Reply::Objection(_) => return,
        };

        if let Some((invoked_at, request)) = self.pending.remove(&operation) {
            self.calls.extend(to_call(operation, &request, Some(reply), invoked_at, end));
            self.completed.insert(operation, request);
        }
    }

    /// Explains why no single store could have given these responses, or returns `None` if the history is linearizable.
    #[must_use]
    pub fn linearizability_violation(&self) -> Option<Explanation> {
        match judge(&self.clone().into_calls()) {
            Ok(Verdict::NotLinearizable(explanation)) => Some(explanation),
            _ => None,
        }
    }

    /// Returns all calls, including those that haven't received a response.
    #[must_use]
    pub fn into_calls(mut self) -> Vec<Call> {
        for (operation, (invoked_at, request)) in self.pending {
            self.calls.extend(to_call(operation, &request, None, invoked_at, End::Unknown));
        }
        self.calls
    }
}

/// A token identifies one request. Tokens that differ by a multiple of this number are retries of the same operation.
const RETRY_TOKEN_STEP: u64 = 100;
/// Commands with this operation ID or a higher one are sent only once, to one node.
const FIRST_SINGLE_ATTEMPT_ID: u64 = 50;

/// The number of turns in a run. A turn consists of random choices, which may be followed by a targeted event.
const TURNS: usize = 12;
const CHOICES_PER_TURN: usize = 50;
/// The maximum number of choices for electing a leader once the faults stop, and again for the final read.
const MAX_HEALING_CHOICES: usize = 2_000;

const fn operation_id(token: u64) -> u64 {
    token % RETRY_TOKEN_STEP
}

/// Converts an append or a completed read into a call for the linearizability checker. Returns `None` for anything
/// else.
fn to_call(client: u64, request: &Ask, reply: Option<&Reply>, invoked_at: u64, end: End) -> Option<Call> {
    let (key, action) = match (request, reply) {
        (Ask::Execute(Command::Do { operation: Operation::Append { key, suffix }, .. }), reply) => {
            let existed = match reply {
                Some(Reply::Done(Outcome::Wrote(Written::Appended { length }))) => Some(suffix.len() as u64 != *length),
                _ => None,
            };
            (key, Action::Append { suffix: suffix.to_string(), before: Before { existed, value: None } })
        }
        (Ask::Read(Query::Get { key }), Some(Reply::Found(Found::Value(value)))) => {
            (key, Action::Get { result: value.as_ref().map(ToString::to_string) })
        }
        _ => return None,
    };
    Some(Call { client, key: key.to_string(), action, invoke: invoked_at, end })
}

/// Runs one seed. Three clients append and read under all kinds of faults. The faults then stop, and a client performs
/// a final read.
fn run_store<L: LogReplica>(seed: u64, bug: Option<Mutant>) -> (World<WrongService<L>>, History) {
    let setting = Setting::new(Quorums::majority(cluster_nodes(seed)).expect("the cluster has nodes"));
    let takes_snapshots = !seed.is_multiple_of(4);
    let mut world = store_world_with_log(bug, setting, takes_snapshots);
    let mut history = History::default();
    let mut watch = |happening: Happening<'_, WrongService<L>>| history.record(&happening);
    let mut random = Random::new(seed).ticking();

    // Elect node 1 and open one session per client.
    for request in ["campaign", "0 open", "1 open", "2 open"] {
        world.apply(&Choice::Request(NodeId(1), parse_request(request)), &mut ());
        world.stabilize(&mut ());
    }

    let find_leader = |world: &World<WrongService<L>>| {
        cluster_nodes(seed).iter().find(|id| world.is_up(*id) && world.process(*id).service().status().leads)
    };
    // Only a protocol with a recovery rule survives the loss of a disk.
    let losses = world.process(NodeId(1)).without_memory(1).is_some().into();
    let full_bounds = Bounds { losses, ..faults_and_requests(seed) };

    for turn in 1..=TURNS {
        // Spread the requests over the whole run.
        let request_count = full_bounds.requests.len() * turn / TURNS;
        let bounds = Bounds { requests: full_bounds.requests[..request_count].to_vec(), ..full_bounds };
        random.run(&mut world, &bounds, &[], CHOICES_PER_TURN, &mut Vec::new(), &mut watch);

        let leader = find_leader(&world);
        targeted_events::inject_log_events((seed, turn), &mut world, leader, &mut watch);
    }

    let has_leader = |world: &World<WrongService<L>>| find_leader(world).is_some();
    random.heal(&mut world, has_leader, &[], MAX_HEALING_CHOICES, &mut Vec::new(), &mut watch);

    if let Some(id) = find_leader(&world) {
        let unused_token = RETRY_TOKEN_STEP - 1;
        world.apply(&Choice::Request(id, parse_request(format_args!("{} get k", unused_token))), &mut watch);
        let has_no_pending_reads = |world: &World<WrongService<L>>| world.process(id).service().status().reads == 0;
        random.heal(&mut world, has_no_pending_reads, &[], MAX_HEALING_CHOICES, &mut Vec::new(), &mut watch);
    }
    (world, history)
}

/// Returns three nodes for most seeds and five for the rest. With five, the leader and a follower can be in the
/// minority together.
const fn cluster_nodes(seed: u64) -> NodeSet {
    NodeSet::first(if seed % 10 == 3 { 5 } else { 3 })
}

/// Creates a simulated cluster that runs the key-value store, with one command per batch. `bug` selects the rule to
/// break. The nodes take snapshots early if `takes_snapshots` is true, and never otherwise.
#[must_use]
pub fn store_world(bug: Option<Mutant>, setting: Setting, takes_snapshots: bool) -> World<WrongService> {
    store_world_with_log(bug, setting, takes_snapshots)
}

fn store_world_with_log<L: LogReplica>(
    bug: Option<Mutant>,
    setting: Setting,
    takes_snapshots: bool,
) -> World<WrongService<L>> {
    let compact_after = if takes_snapshots { 60 } else { u64::MAX };
    let options = Options { pipeline: 2, batch_commands: 1, compact_after, ..Options::default() };
    World::new(setting, |id| WrongService::with_log(bug, id, setting.quorums, options))
}

/// Returns the fault limits for a run, together with its requests:
///
/// - elections
/// - six commands that are each sent to three nodes
/// - six commands that are each sent to one node
/// - reads
///
/// Clients never acknowledge a response, because responses can be lost in these runs.
fn faults_and_requests(seed: u64) -> Bounds<ScriptRequest> {
    let pick_node = |offset: u64| NodeId(((seed + offset) % 3 + 1) as u8);
    let mut requests: Vec<_> = (1..=3).map(|node| (NodeId(node), parse_request("campaign"))).collect();
    let mut add_request = |node_offset, text: String| requests.push((pick_node(node_offset), parse_request(text)));

    for command_index in 0..6 {
        let session = command_index % 3 + 1;
        let sequence = command_index / 3;
        let single_attempt_token = FIRST_SINGLE_ATTEMPT_ID + command_index;
        let first_read_token = 6 + 2 * command_index;

        for attempt in 0..3 {
            let token = command_index + RETRY_TOKEN_STEP * attempt;
            add_request(command_index + attempt, format!("{token} append k {command_index}. as {session}.{sequence}"));
        }
        add_request(
            command_index,
            format!("{single_attempt_token} append k {single_attempt_token}. as {session}.{}", 2 + sequence),
        );
        for token in [first_read_token, first_read_token + 1] {
            add_request(token, format!("{token} get k"));
        }
    }

    Bounds {
        fires: 60,
        duplicates: 10,
        drops: 10,
        crashes: 3,
        may_crash: cluster_nodes(seed),
        cuts: 12,
        ..Bounds::requests(requests)
    }
}
