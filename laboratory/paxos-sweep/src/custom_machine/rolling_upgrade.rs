//! A simulated operator who upgrades the nodes one at a time while faults are being injected, and sometimes rolls an
//! upgrade back.

use std::{ops::RangeInclusive, time::Duration};

use paxos_kv::{Ask, Failure, Output, Program, Reply, Request, Survey, Timer, members::Changeable as _};
use paxos_models::simulated::CustomLoad;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{
    Happening, Invariant, Setting, World,
    timed::{Limits, Load, System, TargetedFault},
};
use rand::{RngExt, seq::IteratorRandom};
use rand_chacha::ChaCha8Rng;

use super::{DigitsV1, DigitsV2, UpgradableNode, VersionedService};
use crate::{
    combination::{RandomPart, rng_stream},
    simulated::LoadResults,
};

/// Wraps the simulated cluster `S` to add this operator to its workload.
pub(crate) struct WithUpgrades<S>(pub(crate) S);

impl<S: System<Process = UpgradableNode, Load = CustomLoad<DigitsV2>>> System for WithUpgrades<S> {
    type Process = UpgradableNode;
    type Load = UpgradeLoad;

    fn load(&self, seed: u64) -> UpgradeLoad {
        let clients = self.0.load(seed);
        let rng = rng_stream(seed, RandomPart::UpgradeOperator);
        let programs = [Program::of::<DigitsV1>(), Program::of::<DigitsV2>()];
        UpgradeLoad {
            clients,
            rng,
            programs,
            pending_restart: None,
            can_roll_back: true,
            programs_replaced: 0,
            commands_rejected: 0,
        }
    }

    fn setting(&self) -> Setting {
        self.0.setting()
    }

    fn make(&self, id: NodeId) -> UpgradableNode {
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

    fn targeted_faults(&self) -> &[TargetedFault] {
        self.0.targeted_faults()
    }

    fn joins(&self) -> bool {
        self.0.joins()
    }
}

/// The workload of one run: the clients, and the operator who upgrades the nodes.
pub(crate) struct UpgradeLoad {
    clients: CustomLoad<DigitsV2>,
    rng: ChaCha8Rng,
    /// Versions 1 and 2 of the program, in that order.
    programs: [Program; 2],
    /// The node whose program has just been replaced, and which the simulator has yet to restart.
    pending_restart: Option<NodeId>,
    /// Becomes false as soon as a leader may have proposed switching to the new version.
    can_roll_back: bool,
    programs_replaced: u64,
    /// The number of commands that were rejected as too new.
    commands_rejected: u64,
}

impl UpgradeLoad {
    /// Builds a *survey*, the request that tells node `id` which version each member runs. A real node would find this
    /// out for itself. Returns `None` if the node runs the old program, which would ignore the request, or has already
    /// switched to version 2.
    fn survey_request(&mut self, id: NodeId, world: &World<UpgradableNode>) -> Option<(NodeId, Request)> {
        let VersionedService::V2(service) = &world.process(id).service else { return None };
        let members = service.replica().configuration().filter(|_| service.machine().state().version() == 1)?.nodes();

        let program_of = |node| (node, self.programs[usize::from(is_upgraded(node, world))].clone());
        let responders = members.iter().filter(|node| world.is_up(*node)).collect();
        let survey = Survey::new(id, members.iter().map(program_of).collect(), responders);

        self.can_roll_back &= survey.oldest() == 1;
        Some((id, survey.request()))
    }

    /// Upgrades a random node or, occasionally, rolls one back. The node is restarted afterwards.
    fn replace_one_program(&mut self, world: &World<UpgradableNode>) {
        let nodes = world.setting().quorums.members();
        // Once every node has the new program, the switch may happen at any time.
        self.can_roll_back &= nodes.iter().any(|node| !is_upgraded(node, world));
        let is_rollback = self.can_roll_back && self.rng.random_bool(0.2);

        // Only initial members are candidates. A spare node keeps the new program, because it may join after the
        // switch.
        let initial_members = world.history().initial_members().map_or(nodes, |members| members.quorums.members());
        let candidates = initial_members.iter().filter(|node| is_upgraded(*node, world) == is_rollback);
        self.pending_restart = candidates.choose(&mut self.rng);

        if let Some(node) = self.pending_restart {
            world.process(node).install_program(!is_rollback);
            self.programs_replaced += 1;
        }
    }
}

fn is_upgraded(node: NodeId, world: &World<UpgradableNode>) -> bool {
    world.process(node).is_upgrade_installed()
}

impl Load<UpgradableNode> for UpgradeLoad {
    fn ask(
        &mut self,
        now: Duration,
        world: &World<UpgradableNode>,
        requests: &mut Vec<(NodeId, Request)>,
    ) -> Option<Duration> {
        if self.rng.random_bool(0.05) {
            self.replace_one_program(world);
        }

        let next_poll_at = self.clients.ask(now, world, requests);

        // Send a survey ahead of each command, so that its recipient knows which versions the members run.
        let commands =
            requests.iter().filter(|(_, request)| matches!(request, Request::Client { ask: Ask::Execute(_), .. }));
        let surveys: Vec<_> = commands.filter_map(|(leader, _)| self.survey_request(*leader, world)).collect();
        requests.splice(..0, surveys);

        next_poll_at
    }

    fn restarts(&mut self) -> Option<NodeId> {
        self.pending_restart.take()
    }

    fn transfer_request(&self, successor: NodeId) -> Option<Request> {
        Some(Request::Transfer(successor))
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, UpgradableNode>) {
        if let Happening::Told(_, Output::Answer { reply: Reply::Failed(Failure::Unreadable), .. }) = happening {
            self.commands_rejected += 1;
        }
        self.clients.see(now, happening);
    }

    fn on_faults_end(&mut self, now: Duration) {
        self.can_roll_back = false;
        Load::<UpgradableNode>::on_faults_end(&mut self.clients, now);
    }

    fn stopped(&self) -> NodeSet {
        Load::<UpgradableNode>::stopped(&self.clients)
    }

    /// Also requires that some node, and all the running members that it knows of, have switched to version 2.
    fn has_recovered(&self, nodes: NodeSet, world: &World<UpgradableNode>) -> bool {
        let has_switched = |node| world.process(node).machine().version() == 2;
        let members_known_to =
            |node| world.process(node).replica().configuration().map_or(nodes, |configuration| configuration.nodes());
        let is_upgrade_complete =
            |node| has_switched(node) && members_known_to(node).intersection(nodes).iter().all(has_switched);

        self.clients.has_recovered(nodes, world) && nodes.iter().any(is_upgrade_complete)
    }

    fn failure(&mut self, world: &World<UpgradableNode>) -> Option<String> {
        self.clients.failure(world)
    }
}

impl LoadResults for UpgradeLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        let upgrade_counts =
            [("programs replaced", self.programs_replaced), ("commands refused as too new", self.commands_rejected)];
        self.clients.tally().into_iter().chain(upgrade_counts).collect()
    }
}
