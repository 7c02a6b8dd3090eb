//! A replicated store as its clients see it, while all kinds of faults happen.

use std::{collections::BTreeMap, ops::Range};

use paxos_judge::{Action, Before, Call, End, Explanation, Verdict, judge};
use paxos_kv::{Ask, Batch, Command, Found, Operation, Options, Outcome, Output, Query, Reply, Request, Written};
use paxos_messages::Observed;
use paxos_models::simulated;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Choice, Happening, Random, Setting, World, timed};

use super::first;
use crate::{
    Asked, Keeper, Mutant, WrongCas, WrongEpaxos, WrongLog, WrongRaft, WrongService, pushed, scenario::parse_request,
};

/// The first of `seeds` in which clients of a store get wrong answers, or in which a node stops at an assertion.
/// `wrong` selects the wrong rule, either in the service or in the log that `protocol` keeps. If the protocol keeps no
/// log, the clients use registers.
pub(crate) fn serve(protocol: &str, wrong: Option<Mutant>, seeds: Range<u64>) -> Option<(u64, String)> {
    match protocol {
        "cas" => {
            // The clients of a store never remove a key from all nodes, but some mutants of CASPaxos make their mistake
            // only then. So registers have their own clients, the same as in `cargo paxos sweep --protocol cas`. No
            // invariant is checked, because it would end a run before a client gets a wrong answer. Short runs allow
            // more seeds, and their histories are checked quickly.
            let registers = simulated::cas(3, |id, quorums| WrongCas::new(wrong, id, quorums));
            let registers = registers.without_invariants(1_000);
            first(seeds, |seed| timed::simulate(&registers, seed, &mut ()).load.history())
        }
        "epaxos" => first(seeds, |seed| {
            let graph = simulated::graph(3 + 2 * (seed % 2) as u8, |id, quorums| WrongEpaxos::new(wrong, id, quorums));
            timed::simulate(&graph.without_invariants(1_500), seed, &mut ()).load.history()
        }),
        "raft" => first(seeds, |seed| run::<WrongRaft<Batch>>(seed, wrong).1.calls()),
        _ => first(seeds, |seed| run::<WrongLog<Batch>>(seed, wrong).1.calls()),
    }
}

/// The first of `seeds` after which two nodes have applied the same slots, but have different states.
pub(crate) fn differ(wrong: Option<Mutant>, mut seeds: Range<u64>) -> Option<u64> {
    seeds.find(|seed| {
        let (world, _) = run::<WrongLog<Batch>>(*seed, wrong);
        let mut states = BTreeMap::new();
        nodes(*seed).iter().any(|id| {
            let machine = world.process(id).service().machine();
            *states.entry(machine.applied()).or_insert(machine.digest()) != machine.digest()
        })
    })
}

/// The requests and answers of the clients, recorded from the events of the simulation.
#[derive(Clone, Debug, Default)]
pub struct History {
    time: u64,
    /// The operations without an answer, each with its request and the time of the first attempt.
    asked: BTreeMap<u64, (u64, Ask)>,
    /// The operations with an answer. If a client sends one of them again, this is still the same operation, so the
    /// history does not record it again.
    over: BTreeMap<u64, Ask>,
    calls: Vec<Call>,
}

impl History {
    /// Records an event.
    pub fn see<P: Observed<Request = Asked, Output = Output>>(&mut self, happening: &Happening<'_, P>) {
        self.time += 1;
        match happening {
            Happening::Asked(_, Asked(Request::Client { token, ask }))
                if self.over.get(&operation(*token)) != Some(ask) =>
            {
                self.asked.entry(operation(*token)).or_insert((self.time, ask.clone()));
            }
            Happening::Told(_, Output::Answer { token, reply }) => self.answered(operation(*token), reply),
            _ => {}
        }
    }

    fn answered(&mut self, operation: u64, reply: &Reply) {
        let end = match reply {
            Reply::Done(_) | Reply::Found(_) => End::Returned(self.time),
            // The node reports that the command is not done and never will be. But a client may also have sent the
            // command to other nodes. So this answer is final only for a client that has sent its command once.
            Reply::NotLeader { .. } | Reply::Busy if ONCE <= operation => End::Failed(self.time),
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
        if let Some((invoke, ask)) = self.asked.remove(&operation) {
            self.calls.extend(call(operation, &ask, Some(reply), invoke, end));
            self.over.insert(operation, ask);
        }
    }

    /// Why no single store could have given these answers. `None` if one could.
    #[must_use]
    pub fn misfit(&self) -> Option<Explanation> {
        match judge(&self.clone().calls()) {
            Ok(Verdict::NotLinearizable(why)) => Some(why),
            _ => None,
        }
    }

    /// All calls, including those without an answer.
    #[must_use]
    pub fn calls(mut self) -> Vec<Call> {
        for (operation, (invoke, ask)) in self.asked {
            self.calls.extend(call(operation, &ask, None, invoke, End::Unknown));
        }
        self.calls
    }
}

/// Tokens that differ by a multiple of this number belong to the same operation, which was sent again.
const AGAIN: u64 = 100;
/// Commands from this number on are sent only once, to one node.
const ONCE: u64 = 50;

/// A run consists of this many turns. After the random choices of each turn, a targeted event can happen.
const TURNS: usize = 12;
/// The number of random choices in each turn.
const STEPS: usize = 50;

const fn operation(token: u64) -> u64 {
    token % AGAIN
}

fn call(client: u64, ask: &Ask, reply: Option<&Reply>, invoke: u64, end: End) -> Option<Call> {
    let (key, action) = match (ask, reply) {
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
    Some(Call { client, key: key.to_string(), action, invoke, end })
}

/// Three clients append and read, while all kinds of faults happen. Then all faults end, and a client reads.
fn run<L: Keeper>(seed: u64, wrong: Option<Mutant>) -> (World<WrongService<L>>, History) {
    let setting = Setting::new(Quorums::majority(nodes(seed)).expect("the cluster has nodes"));
    let mut world = world_on(wrong, setting, !seed.is_multiple_of(4));
    let mut history = History::default();
    let mut watch = |happening: Happening<'_, WrongService<L>>| history.see(&happening);
    let mut random = Random::new(seed).ticking();
    for request in ["campaign", "0 open", "1 open", "2 open"] {
        world.apply(&Choice::Request(NodeId(1), parse_request(request)), &mut ());
        world.stabilize(&mut ());
    }
    let leader = |world: &World<WrongService<L>>| {
        nodes(seed).iter().find(|id| world.is_up(*id) && world.process(*id).service().status().leads)
    };
    // Only a protocol with a recovery rule survives the loss of a disk.
    let losses = world.process(NodeId(1)).without_memory(1).is_some().into();
    let all = Bounds { losses, ..bounds(seed) };
    for turn in 1..=TURNS {
        // The requests are spread over the whole run.
        let requests = all.requests[..all.requests.len() * turn / TURNS].to_vec();
        random.run(&mut world, &Bounds { requests, ..all }, &[], STEPS, &mut Vec::new(), &mut watch);
        let leader = leader(&world);
        pushed::log((seed, turn), &mut world, leader, &mut watch);
    }
    random.heal(&mut world, |world| leader(world).is_some(), &[], 2_000, &mut Vec::new(), &mut watch);
    if let Some(id) = leader(&world) {
        world.apply(&Choice::Request(id, parse_request(format_args!("{} get k", AGAIN - 1))), &mut watch);
        let rests = |world: &World<WrongService<L>>| world.process(id).service().status().reads == 0;
        random.heal(&mut world, rests, &[], 2_000, &mut Vec::new(), &mut watch);
    }
    (world, history)
}

/// Three nodes, but five in some seeds. With five nodes, the leader and a follower can be in the minority together.
const fn nodes(seed: u64) -> NodeSet {
    NodeSet::first(if seed % 10 == 3 { 5 } else { 3 })
}

/// Creates a cluster of the store. `wrong` selects the wrong rule. If `snapshots` is true, the nodes make snapshots
/// early, and otherwise never. Each batch contains one command.
#[must_use]
pub fn store_world(wrong: Option<Mutant>, setting: Setting, snapshots: bool) -> World<WrongService> {
    world_on(wrong, setting, snapshots)
}

fn world_on<L: Keeper>(wrong: Option<Mutant>, setting: Setting, snapshots: bool) -> World<WrongService<L>> {
    let compact_after = if snapshots { 60 } else { u64::MAX };
    let options = Options { pipeline: 2, batch_commands: 1, compact_after, ..Options::default() };
    World::new(setting, |id| WrongService::on(wrong, id, setting.quorums, options))
}

/// The limits for the faults, and the requests:
///
/// - elections
/// - six commands that are each sent to three nodes
/// - six commands that are each sent to one node
/// - reads
///
/// Clients never acknowledge an answer, because answers can be lost here.
fn bounds(seed: u64) -> Bounds<Asked> {
    let node = |number: u64| NodeId(((seed + number) % 3 + 1) as u8);
    let mut requests: Vec<_> = (1..=3).map(|node| (NodeId(node), parse_request("campaign"))).collect();
    let mut request = |to, text: String| requests.push((node(to), parse_request(text)));
    for number in 0..6 {
        let (session, sequence, once, read) = (number % 3 + 1, number / 3, ONCE + number, 6 + 2 * number);
        for attempt in 0..3 {
            let token = number + AGAIN * attempt;
            request(number + attempt, format!("{token} append k {number}. as {session}.{sequence}"));
        }
        request(number, format!("{once} append k {once}. as {session}.{}", 2 + sequence));
        [read, read + 1].into_iter().for_each(|read| request(read, format!("{read} get k")));
    }
    let (fires, duplicates, drops, crashes, cuts) = (60, 10, 10, 3, 12);
    let may_crash = nodes(seed);
    Bounds { fires, duplicates, drops, crashes, may_crash, cuts, ..Bounds::requests(requests) }
}
