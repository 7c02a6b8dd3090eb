//! The simulated operator, who drives a run.
//!
//! The operator creates a cluster and then takes random steps: injecting faults, making mistakes and changing the
//! membership. When the fault period is over, the operator repairs the cluster by following the documentation.

mod changes;
mod clusters;
mod faults;
mod repairs;
mod tolerance;

use std::{cell::RefCell, collections::BTreeMap, fmt::Display, rc::Rc, time::Duration};

use paxos_members::Configuration;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::timed::Kind;
use rand::{
    RngExt, SeedableRng,
    seq::{IndexedRandom, IteratorRandom},
};
use rand_chacha::ChaCha8Rng;

use crate::{
    checker::Cluster,
    clock::{TaskId, ms},
    lifecycle,
    node::{Addresses, Flags, MembersFile, Node, format_addresses},
    tools::{Change, Tool},
    world::World,
};

/// Plays the operator from the start of a run to its end.
pub(crate) async fn run(world: Rc<World>) {
    let mut operator = Operator::new(&world);
    operator.create_cluster();

    for step_number in 1.. {
        // Each step has its own random stream, so that disabling one kind of fault doesn't change the other steps.
        operator.rng = step_rng(world.setup.seed, step_number);

        let max_delay = *[ms(30), ms(500), ms(2_000), ms(2_000)].choose(&mut operator.rng).expect("there are pauses");
        world.clock.sleep(operator.rng.random_range(ms(0)..max_delay)).await;
        if world.now() >= world.setup.fault_period {
            break;
        }

        operator.take_random_step().await;
    }

    operator.finish_run().await;
}

/// The operator's state: the nodes that have been set up, and the commands that are in progress.
struct Operator {
    world: Rc<World>,
    rng: ChaCha8Rng,
    /// The cluster that the operator currently maintains.
    cluster: Cluster,
    /// The addresses with which this cluster was created.
    initial_addresses: Addresses,
    /// All nodes that have ever been set up for this cluster.
    installations: BTreeMap<NodeId, Installation>,
    /// The nodes of other clusters, each with the name of its machine.
    foreign_nodes: Vec<(String, Rc<Node>)>,
    machine_count: usize,
    /// The tasks that run membership commands in the background.
    command_tasks: Vec<TaskId>,
    /// The membership changes that have been neither made nor permanently rejected.
    pending_changes: Rc<RefCell<Vec<Change>>>,
    /// When a network link was last cut.
    last_cut_at: Duration,
}

/// A node as it is installed on its machine.
struct Installation {
    node: Rc<Node>,
    /// The options in the node's service file, with which it is normally started.
    flags: Flags,
    /// Whether the node was last started with options that differ from its service file.
    has_wrong_flags: bool,
    /// Whether the node is permanently down.
    is_dead: bool,
    /// An earlier version of the node's `members.toml`, which the operator may restore by mistake.
    old_members_file: Option<MembersFile>,
}

/// A step that the operator can take during the fault period, the first phase of a run.
#[derive(Clone, Copy)]
enum Step {
    Fault(Kind),
    Heal,
    StartStoppedNodes,
    StartWithWrongFlags,
    RestoreOldMembersFile,
    StartFromOldCopy,
    ChangeMembers,
    MoveMember,
    RecreateCluster,
    CreateSecondCluster,
    Backup,
    CheckTolerance,
}

/// The steps, each with its relative probability.
const STEP_WEIGHTS: [(Step, u32); 18] = [
    (Step::Fault(Kind::Crashed), 12),
    (Step::Fault(Kind::AllCrashed), 3),
    (Step::Fault(Kind::Replaced), 10),
    (Step::Fault(Kind::Paused), 3),
    (Step::Fault(Kind::Isolated), 3),
    (Step::Fault(Kind::OneWay), 3),
    (Step::Fault(Kind::Halves), 2),
    (Step::Heal, 14),
    (Step::StartStoppedNodes, 16),
    (Step::StartWithWrongFlags, 10),
    (Step::RestoreOldMembersFile, 4),
    (Step::StartFromOldCopy, 4),
    (Step::ChangeMembers, 16),
    (Step::MoveMember, 2),
    (Step::RecreateCluster, 2),
    (Step::CreateSecondCluster, 4),
    (Step::Backup, 8),
    (Step::CheckTolerance, 6),
];

impl Operator {
    fn new(world: &Rc<World>) -> Self {
        let mut rng = step_rng(world.setup.seed, 0);
        // One in ten runs with membership changes starts from a single node.
        let grows_from_one = rng.random_bool(0.1) && world.setup.spare_members > 0;
        let founders = if grows_from_one { NodeSet::first(1) } else { world.setup.initial_members.members() };
        let initial_addresses: Addresses = founders.iter().map(|node| (node, format!("m{}", node.0))).collect();

        Self {
            world: Rc::clone(world),
            rng,
            cluster: Cluster { index: 0 },
            machine_count: initial_addresses.len(),
            initial_addresses,
            installations: BTreeMap::new(),
            foreign_nodes: Vec::new(),
            command_tasks: Vec::new(),
            pending_changes: Rc::default(),
            last_cut_at: Duration::ZERO,
        }
    }

    /// Takes a random step. Returns `None` if the setup disables that step or it isn't currently possible.
    async fn take_random_step(&mut self) -> Option<()> {
        let setup = &self.world.setup;
        let &(step, _) = STEP_WEIGHTS.choose_weighted(&mut self.rng, |(_, weight)| *weight).expect("there are steps");

        match step {
            Step::Fault(kind) if setup.faults.contains(&kind) => self.inject_fault(kind)?,
            Step::Heal => self.heal(),
            Step::StartStoppedNodes => self.start_stopped_nodes(),
            Step::StartWithWrongFlags if setup.has_operator_mistakes => {
                let node = self.pick_node(self.surviving_nodes())?;
                self.start_with_wrong_flags(node);
            }
            Step::RestoreOldMembersFile if setup.has_operator_mistakes => self.restore_old_members_file()?,
            Step::StartFromOldCopy if setup.has_old_copies => self.start_from_old_copy().await?,
            Step::ChangeMembers if setup.spare_members > 0 => self.change_members()?,
            Step::MoveMember if setup.spare_members > 0 => self.move_member()?,
            Step::RecreateCluster if setup.has_other_clusters => self.recreate_cluster(),
            Step::CreateSecondCluster if setup.has_other_clusters => self.create_second_cluster()?,
            Step::Backup => {
                let tool = self.possibly_outdated_tool();
                self.log(format_args!("backup --to {}", format_addresses(&tool.addresses)));
                tool.backup().await?;
            }
            Step::CheckTolerance => self.check_tolerance().await?,
            _ => return None,
        }
        Some(())
    }

    fn log(&self, line: impl Display) {
        self.world.checker.log(line);
    }

    fn pick_node(&mut self, nodes: NodeSet) -> Option<NodeId> {
        nodes.iter().choose(&mut self.rng)
    }

    /// Returns the cluster's latest chosen configuration.
    fn configuration(&self) -> Configuration {
        self.world.checker.configuration(self.cluster)
    }

    fn installation_mut(&mut self, node: NodeId) -> &mut Installation {
        self.installations.get_mut(&node).expect("the operator has set up this node")
    }

    fn nodes_where(&self, predicate: impl Fn(&Installation) -> bool) -> NodeSet {
        let matching = self.installations.values().filter(|installation| predicate(installation));
        matching.map(|installation| installation.node.id).collect()
    }

    /// Returns the nodes that aren't permanently down, including any that have been removed from the cluster.
    fn surviving_nodes(&self) -> NodeSet {
        self.nodes_where(|installation| !installation.is_dead)
    }

    fn running_nodes(&self) -> NodeSet {
        self.nodes_where(|installation| installation.node.task.get().is_some())
    }

    /// Returns the nodes that are permanently down or are missing some of their data.
    fn damaged_nodes(&self) -> NodeSet {
        self.nodes_where(|installation| {
            let history = installation.node.disk.borrow().history;
            installation.is_dead || history.replaces_lost_disk || history.old_copy_past.is_some()
        })
    }

    fn address(&self, node: NodeId) -> String {
        self.installations[&node].flags.peers[&node].clone()
    }

    fn addresses(&self, nodes: NodeSet) -> Addresses {
        nodes.iter().map(|node| (node, self.address(node))).collect()
    }

    /// Returns the name of an unused machine, which also serves as its address.
    fn new_machine(&mut self) -> String {
        self.machine_count += 1;
        format!("m{}", self.machine_count)
    }

    /// Returns a command-line tool that is configured with the addresses of the surviving members.
    fn tool(&self) -> Tool {
        let addresses = self.addresses(self.configuration().nodes().intersection(self.surviving_nodes()));
        Tool {
            world: Rc::clone(&self.world),
            cluster: self.cluster,
            addresses: if addresses.is_empty() { self.initial_addresses.clone() } else { addresses },
        }
    }

    /// Returns a tool whose addresses may be outdated.
    fn possibly_outdated_tool(&mut self) -> Tool {
        let addresses = if self.rng.random_bool(0.2) {
            self.initial_addresses.clone()
        } else {
            self.addresses(self.configuration().nodes())
        };
        Tool { addresses, ..self.tool() }
    }

    fn kill(&self, id: NodeId) {
        let node = &self.installations[&id].node;
        if node.task.get().is_some() {
            self.log(format_args!("kill {node}"));
            lifecycle::kill(&self.world, node);
        }
    }

    /// Starts or restarts a node with the options in its service file.
    fn start(&mut self, node: NodeId) {
        self.start_with_flags(node, self.installations[&node].flags.clone());
    }

    fn start_with_flags(&mut self, id: NodeId, flags: Flags) {
        let has_wrong_flags = flags != self.installations[&id].flags;
        self.installation_mut(id).has_wrong_flags = has_wrong_flags;

        let node = &self.installations[&id].node;
        let verb = if node.task.get().is_some() { "restart" } else { "start" };
        let note = if has_wrong_flags { "   # differs from its service file" } else { "" };
        self.log(format_args!("{verb} {node} {flags}{note}"));

        lifecycle::kill(&self.world, node);
        lifecycle::launch(&self.world, node, flags);
    }

    /// Starts all surviving nodes that are down, except removed nodes that have exited by themselves.
    fn start_stopped_nodes(&mut self) {
        let exited_nodes = self.nodes_where(|installation| installation.node.exit_reason.borrow().is_some());
        let retired_nodes = exited_nodes.intersection(self.configuration().may_stop());
        let stopped_nodes = self.surviving_nodes().difference(self.running_nodes());

        for node in stopped_nodes.difference(retired_nodes) {
            self.start(node);
        }
    }
}

impl Installation {
    fn new(cluster: Cluster, id: NodeId, flags: Flags) -> Self {
        let node = Rc::new(Node { cluster, id, disk: RefCell::default(), task: None.into(), exit_reason: None.into() });
        Self { node, flags, has_wrong_flags: false, is_dead: false, old_members_file: None }
    }
}

/// Creates the random number generator for one step. The world and `paxos-sweep` use the streams below 100.
fn step_rng(seed: u64, step_number: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(100 + step_number);
    rng
}
