//! An operator who updates the nodes one by one during the faults, and sometimes undoes an update.

use std::{ops::RangeInclusive, time::Duration};

use paxos_kv::{Ask, Failure, Output, Program, Reply, Request, Survey, Timer, members::Changeable as _};
use paxos_models::simulated::CustomLoad;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{
    Happening, Invariant, Setting, World,
    timed::{Aim, Limits, Load, System},
};
use rand::{RngExt, seq::IteratorRandom};
use rand_chacha::ChaCha8Rng;

use super::{Counted, Digits, Node, Running};
use crate::{combination::stream, simulated::Clients};

/// The cluster `S` with this operator.
pub(crate) struct Updating<S>(pub(crate) S);

impl<S: System<Process = Node, Load = CustomLoad<Counted>>> System for Updating<S> {
    type Process = Node;
    type Load = Updater;

    fn load(&self, seed: u64) -> Updater {
        let (clients, rng) = (self.0.load(seed), stream(seed, 5));
        let programs = [Program::of::<Digits>(), Program::of::<Counted>()];
        Updater { clients, rng, programs, restarted: None, may_undo: true, updates: 0, refusals: 0 }
    }

    fn setting(&self) -> Setting {
        self.0.setting()
    }

    fn make(&self, id: NodeId) -> Node {
        self.0.make(id)
    }

    fn clock(&self, timer: Timer) -> RangeInclusive<Duration> {
        self.0.clock(timer)
    }

    fn clock_of(&self, node: NodeId, timer: Timer) -> RangeInclusive<Duration> {
        self.0.clock_of(node, timer)
    }

    fn invariants(&self) -> Vec<Invariant> {
        self.0.invariants()
    }

    fn limits(&self) -> Limits {
        self.0.limits()
    }

    fn aims(&self) -> &[Aim] {
        self.0.aims()
    }

    fn joins(&self) -> bool {
        self.0.joins()
    }
}

/// The clients and the operator of one run.
pub(crate) struct Updater {
    clients: CustomLoad<Counted>,
    rng: ChaCha8Rng,
    /// The old and the new program.
    programs: [Program; 2],
    restarted: Option<NodeId>,
    /// False as soon as a leader may have proposed the new version.
    may_undo: bool,
    updates: u64,
    refusals: u64,
}

impl Updater {
    /// What a real node would find out about its members. An old leader does nothing with it.
    fn survey(&mut self, id: NodeId, world: &World<Node>) -> Option<(NodeId, Request)> {
        let Running::New(service) = &world.process(id).running else { return None };
        let members = service.replica().configuration().filter(|_| service.machine().state().version() == 1)?.nodes();
        let program = |node| (node, self.programs[usize::from(is_updated(node, world))].clone());
        let answered = members.iter().filter(|node| world.is_up(*node)).collect();
        let survey = Survey::new(id, members.iter().map(program).collect(), answered);
        self.may_undo &= survey.oldest() == 1;
        Some((id, survey.request()))
    }

    fn install(&mut self, world: &World<Node>) {
        let nodes = world.setting().quorums.members();
        self.may_undo &= nodes.iter().any(|node| !is_updated(node, world));
        let undoes = self.may_undo && self.rng.random_bool(0.2);
        // A spare node keeps the new program, because it can join after the switch.
        let first = world.history().first_members().map_or(nodes, |first| first.quorums.members());
        self.restarted = first.iter().filter(|node| is_updated(*node, world) == undoes).choose(&mut self.rng);
        if let Some(node) = self.restarted {
            world.process(node).is_updated.0.set(!undoes);
            self.updates += 1;
        }
    }
}

fn is_updated(node: NodeId, world: &World<Node>) -> bool {
    world.process(node).is_updated.0.get()
}

impl Load<Node> for Updater {
    fn ask(&mut self, now: Duration, world: &World<Node>, requests: &mut Vec<(NodeId, Request)>) -> Option<Duration> {
        if self.rng.random_bool(0.05) {
            self.install(world);
        }
        let next = self.clients.ask(now, world, requests);
        let commands = requests.iter().filter(|(_, it)| matches!(it, Request::Client { ask: Ask::Execute(_), .. }));
        let surveys: Vec<_> = commands.filter_map(|(leader, _)| self.survey(*leader, world)).collect();
        requests.splice(..0, surveys);
        next
    }

    fn restarts(&mut self) -> Option<NodeId> {
        self.restarted.take()
    }

    fn hand_over(&self, successor: NodeId) -> Option<Request> {
        Some(Request::Transfer(successor))
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, Node>) {
        if let Happening::Told(_, Output::Answer { reply: Reply::Failed(Failure::Unreadable), .. }) = happening {
            self.refusals += 1;
        }
        self.clients.see(now, happening);
    }

    fn mended(&mut self, now: Duration) {
        self.may_undo = false;
        Load::<Node>::mended(&mut self.clients, now);
    }

    fn stopped(&self) -> NodeSet {
        Load::<Node>::stopped(&self.clients)
    }

    fn has_recovered(&self, nodes: NodeSet, world: &World<Node>) -> bool {
        let has_switched = |node| world.process(node).machine().version() == 2;
        let members = |node| world.process(node).replica().configuration().map_or(nodes, |now| now.nodes());
        let is_done = |node| has_switched(node) && members(node).intersection(nodes).iter().all(has_switched);
        self.clients.has_recovered(nodes, world) && nodes.iter().any(is_done)
    }

    fn complaint(&mut self, world: &World<Node>) -> Option<String> {
        self.clients.complaint(world)
    }
}

impl Clients for Updater {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        let own = [("programs replaced", self.updates), ("commands refused as too new", self.refusals)];
        self.clients.tally().into_iter().chain(own).collect()
    }
}
