//! The story of a run. The operator creates a cluster, and takes random steps: faults, slips and changes of members.
//! Then the faults end, and the operator repairs the cluster as the manual says.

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
    clock::{Task, ms},
    judge::Cluster,
    life,
    node::{Addresses, Flags, MembersFile, Node, list},
    tools::{Change, Tool},
    world::World,
};

/// The whole work of the operator.
pub(crate) async fn work(world: Rc<World>) {
    let mut operator = Operator::new(&world);
    operator.create_cluster();
    for number in 1.. {
        // Each step has its own random numbers, so that a run with fewer kinds of faults keeps its other steps.
        operator.rng = stream(world.setup.seed, number);
        let longest = *[ms(30), ms(500), ms(2_000), ms(2_000)].choose(&mut operator.rng).expect("there are pauses");
        world.clock.sleep(operator.rng.random_range(ms(0)..longest)).await;
        if world.setup.failing <= world.now() {
            break;
        }
        operator.step().await;
    }
    operator.finish().await;
}

struct Operator {
    world: Rc<World>,
    rng: ChaCha8Rng,
    /// The cluster that the operator cares for.
    cluster: Cluster,
    /// The addresses with which this cluster was created.
    first: Addresses,
    /// All nodes that were ever set up for it.
    nodes: BTreeMap<NodeId, Installation>,
    /// The nodes of other clusters, each with its machine.
    strangers: Vec<(String, Rc<Node>)>,
    machines: usize,
    /// The commands that change the members, and the changes that have not ended yet.
    commands: Vec<Task>,
    open: Rc<RefCell<Vec<Change>>>,
    /// When the network was last cut.
    last_cut: Duration,
}

/// A node on its machine.
struct Installation {
    node: Rc<Node>,
    /// The options in its service file.
    flags: Flags,
    /// Whether it was last started with other options.
    has_slipped: bool,
    /// Whether it never runs again.
    is_dead: bool,
    /// An earlier `members.toml`.
    old_members: Option<MembersFile>,
}

#[derive(Clone, Copy)]
enum Step {
    Fault(Kind),
    Heal,
    StartStopped,
    WrongOptions,
    OldMembers,
    OldCopy,
    Change,
    Move,
    CreateAgain,
    SecondCluster,
    Backup,
    TryTolerance,
}

/// Each step with its share.
const STEPS: [(Step, u32); 18] = [
    (Step::Fault(Kind::Crashed), 12),
    (Step::Fault(Kind::AllCrashed), 3),
    (Step::Fault(Kind::Replaced), 10),
    (Step::Fault(Kind::Paused), 3),
    (Step::Fault(Kind::Isolated), 3),
    (Step::Fault(Kind::OneWay), 3),
    (Step::Fault(Kind::Halves), 2),
    (Step::Heal, 14),
    (Step::StartStopped, 16),
    (Step::WrongOptions, 10),
    (Step::OldMembers, 4),
    (Step::OldCopy, 4),
    (Step::Change, 16),
    (Step::Move, 2),
    (Step::CreateAgain, 2),
    (Step::SecondCluster, 4),
    (Step::Backup, 8),
    (Step::TryTolerance, 6),
];

impl Operator {
    fn new(world: &Rc<World>) -> Self {
        let mut rng = stream(world.setup.seed, 0);
        let grows_from_one = rng.random_bool(0.1) && 0 < world.setup.spare;
        let founders = if grows_from_one { NodeSet::first(1) } else { world.setup.first.members() };
        let first: Addresses = founders.iter().map(|node| (node, format!("m{}", node.0))).collect();
        Self {
            world: Rc::clone(world),
            rng,
            cluster: Cluster(0),
            machines: first.len(),
            first,
            nodes: BTreeMap::new(),
            strangers: Vec::new(),
            commands: Vec::new(),
            open: Rc::default(),
            last_cut: Duration::ZERO,
        }
    }

    /// Takes a random step. `None` if the run does not allow it, or if it is impossible now.
    async fn step(&mut self) -> Option<()> {
        let setup = &self.world.setup;
        match STEPS.choose_weighted(&mut self.rng, |(_, share)| *share).expect("there are steps").0 {
            Step::Fault(kind) if setup.faults.contains(&kind) => self.fault(kind)?,
            Step::Heal => self.heal(),
            Step::StartStopped => self.start_stopped(),
            Step::WrongOptions if setup.has_slips => {
                let node = self.pick(self.living())?;
                self.start_wrongly(node);
            }
            Step::OldMembers if setup.has_slips => self.swap_members_file()?,
            Step::OldCopy if setup.has_old_copies => self.start_old_copy().await?,
            Step::Change if 0 < setup.spare => self.change_members()?,
            Step::Move if 0 < setup.spare => self.move_member()?,
            Step::CreateAgain if setup.has_other_clusters => self.create_again(),
            Step::SecondCluster if setup.has_other_clusters => self.create_second_cluster()?,
            Step::Backup => {
                let tool = self.any_tool();
                self.tell(format_args!("backup --to {}", list(&tool.given)));
                tool.backup().await?;
            }
            Step::TryTolerance => self.try_tolerance().await?,
            _ => return None,
        }
        Some(())
    }

    fn tell(&self, step: impl Display) {
        self.world.judge.tell(step);
    }

    fn pick(&mut self, nodes: NodeSet) -> Option<NodeId> {
        nodes.iter().choose(&mut self.rng)
    }

    fn members(&self) -> Configuration {
        self.world.judge.members(self.cluster)
    }

    fn installation(&mut self, node: NodeId) -> &mut Installation {
        self.nodes.get_mut(&node).expect("the operator has set up this node")
    }

    fn those(&self, condition: impl Fn(&Installation) -> bool) -> NodeSet {
        self.nodes.values().filter(|it| condition(it)).map(|it| it.node.id).collect()
    }

    /// The nodes that can still be started, also removed ones.
    fn living(&self) -> NodeSet {
        self.those(|it| !it.is_dead)
    }

    fn running(&self) -> NodeSet {
        self.those(|it| it.node.life.get().is_some())
    }

    /// The nodes that are dead, or lack some of their data.
    fn damaged(&self) -> NodeSet {
        self.those(|it| {
            let history = it.node.disk.borrow().history;
            it.is_dead || history.replaces_lost || history.old_past.is_some()
        })
    }

    fn address(&self, node: NodeId) -> String {
        self.nodes[&node].flags.peers[&node].clone()
    }

    fn addresses(&self, nodes: NodeSet) -> Addresses {
        nodes.iter().map(|node| (node, self.address(node))).collect()
    }

    fn new_machine(&mut self) -> String {
        self.machines += 1;
        format!("m{}", self.machines)
    }

    /// A tool with the addresses of the living members.
    fn tool(&self) -> Tool {
        let given = self.addresses(self.members().nodes().intersection(self.living()));
        Tool {
            world: Rc::clone(&self.world),
            cluster: self.cluster,
            given: if given.is_empty() { self.first.clone() } else { given },
        }
    }

    /// A tool whose addresses may be outdated.
    fn any_tool(&mut self) -> Tool {
        let given = if self.rng.random_bool(0.2) { self.first.clone() } else { self.addresses(self.members().nodes()) };
        Tool { given, ..self.tool() }
    }

    fn stop(&self, node: NodeId) {
        let node = &self.nodes[&node].node;
        if node.life.get().is_some() {
            self.tell(format_args!("kill {node}"));
            life::kill(&self.world, node);
        }
    }

    /// Starts or restarts a node with its service file.
    fn start(&mut self, node: NodeId) {
        self.start_with(node, self.nodes[&node].flags.clone());
    }

    fn start_with(&mut self, id: NodeId, flags: Flags) {
        self.installation(id).has_slipped = flags != self.nodes[&id].flags;
        let node = &self.nodes[&id].node;
        let note = if self.nodes[&id].has_slipped { "   # differs from its service file" } else { "" };
        self.tell(format_args!("{} {node} {flags}{note}", if node.life.get().is_some() { "restart" } else { "start" }));
        life::kill(&self.world, node);
        life::launch(&self.world, node, flags);
    }

    /// Starts all nodes that are down, unless they know that they were removed.
    fn start_stopped(&mut self) {
        let ended = self.those(|it| it.node.exit.borrow().is_some()).intersection(self.members().may_stop());
        self.living().difference(self.running()).difference(ended).iter().for_each(|node| self.start(node));
    }
}

impl Installation {
    fn new(cluster: Cluster, id: NodeId, flags: Flags) -> Self {
        let node = Rc::new(Node { cluster, id, disk: RefCell::default(), life: None.into(), exit: None.into() });
        Self { node, flags, has_slipped: false, is_dead: false, old_members: None }
    }
}

/// The world and `paxos-sweep` use the streams below 100.
fn stream(seed: u64, step: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(100 + step);
    rng
}
