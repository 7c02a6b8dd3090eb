//! The world: a cluster between two events, and what each choice does to it.

mod carry_out;
mod commuting;
mod links;
mod steps;

use std::{
    hash::{Hash, Hasher},
    sync::Arc,
};

use paxos_members::Members;
use paxos_messages::{Observed, Slot};
use paxos_process::{Event, NodeId};

pub use commuting::Commute;

use crate::{
    Choice, ChoiceOf, Happening, History, Invariant, Packet, Setting, Spent, Watch,
    bounds::BoundsOf,
    fingerprint::{CachedFingerprint, fingerprint},
    node::Node,
};

/// A cluster between two events. It can be cloned cheaply, because unchanged parts are shared.
#[derive(Debug)]
pub struct World<P: Observed> {
    setting: Arc<Setting>,
    nodes: Vec<Arc<Node<P>>>,
    network: Vec<Packet<P::Message>>,
    history: Arc<History<P::Decree>>,
    spent: Spent,
    /// The sum of the fingerprints of the messages in flight.
    flying: u64,
    /// The first and the last slot with new messages since the last check of the invariants.
    unchecked: Option<(Slot, Slot)>,
}

impl<P: Observed + Clone + Hash> World<P> {
    /// Creates a cluster with the members of `setting`. `make` creates the process of each node, and all nodes are
    /// started. If the members of a log can change, its processes may begin with fewer: the others can join later.
    pub fn new(setting: Setting, make: impl Fn(NodeId) -> P) -> Self {
        Self::start(setting, &make)
    }

    #[inline(never)]
    fn start(setting: Setting, make: &dyn Fn(NodeId) -> P) -> Self {
        let nodes: Vec<_> = setting.quorums.members().iter().map(|id| Arc::new(Node::new(id, make(id)))).collect();
        let mut history = History::new(P::unasked());
        let first = nodes[0].process.first_members().and_then(|text| text.parse::<Members>().ok());
        history.voters.first = first.filter(|first| first.voters() != setting.quorums.members());
        (history.gives_up_votes, history.promises_each_slot) = (P::GIVES_UP_VOTES, P::PROMISES_EACH_SLOT);
        history.voters.have_owners = P::HAS_OWNERS;
        let (setting, network, history) = (Arc::new(setting), Vec::new(), Arc::new(history));
        let mut world = Self { setting, nodes, network, history, spent: Spent::default(), flying: 0, unchecked: None };
        for position in 0..world.nodes.len() {
            world.step(position, Event::Start, &mut ());
        }
        world
    }

    /// The messages in flight, sorted.
    #[must_use]
    pub fn network(&self) -> &[Packet<P::Message>] {
        &self.network
    }

    /// All messages and outputs of the run that matter for safety.
    #[must_use]
    pub fn history(&self) -> &History<P::Decree> {
        &self.history
    }

    /// The settings of this world.
    #[must_use]
    pub fn setting(&self) -> &Setting {
        &self.setting
    }

    /// The process of a node. If the node is down, this is the state that a restart would restore.
    ///
    /// # Panics
    ///
    /// If there is no such node.
    #[must_use]
    pub fn process(&self, id: NodeId) -> &P {
        &self.nodes[self.known(id)].process
    }

    /// Whether a node is running. Also false if there is no such node.
    #[must_use]
    pub fn is_up(&self, id: NodeId) -> bool {
        self.position(id).is_some_and(|position| self.nodes[position].up)
    }

    /// The timers of a node that are set.
    #[must_use]
    pub fn timers(&self, id: NodeId) -> &[P::Timer] {
        self.position(id).map_or(&[], |position| &self.nodes[position].timers)
    }

    /// Whether a node has written records that a crash would destroy.
    #[must_use]
    pub fn has_unsynced(&self, id: NodeId) -> bool {
        0 < self.unsynced(id)
    }

    /// The first of `invariants` that is violated.
    #[must_use]
    #[inline(never)]
    pub fn violated(&self, invariants: &[Invariant]) -> Option<Invariant> {
        invariants.iter().copied().find(|invariant| !invariant.holds(&self.history, &self.setting.quorums))
    }

    /// The same as [`violated`](Self::violated), but checks only slots with new messages since the last call. Use it
    /// after every choice: a log has hundreds of slots, and a choice concerns only a few.
    #[must_use]
    #[inline(never)]
    pub fn newly_violated(&mut self, invariants: &[Invariant]) -> Option<Invariant> {
        self.all_newly_violated(invariants).next()
    }

    /// The same as [`newly_violated`](Self::newly_violated), but returns all violated invariants.
    pub(crate) fn all_newly_violated(&mut self, invariants: &[Invariant]) -> impl Iterator<Item = Invariant> {
        if let Some(slots) = self.unchecked.filter(|slots| self.history.is_crowded(*slots)) {
            Arc::make_mut(&mut self.history).thin_out(slots, &self.setting.quorums);
        }
        let (part, quorums) = (self.history.part_of(self.unchecked.take()), &self.setting.quorums);
        invariants.iter().copied().filter(move |invariant| !invariant.holds_for(&part, quorums))
    }

    /// The reason why `choice` is not possible now. `None` if it is possible.
    #[must_use]
    #[inline(never)]
    pub fn obstacle(&self, choice: &ChoiceOf<P>) -> Option<String> {
        let must_be = |up: bool, id: &NodeId| match self.position(*id) {
            None => Some(format!("there is no node {id}")),
            Some(position) if self.nodes[position].up == up => None,
            Some(_) => Some(format!("{id} {}", if up { "is down" } else { "hasn't crashed" })),
        };
        match choice {
            Choice::Deliver(index) | Choice::Duplicate(index) | Choice::Drop(index) => match self.network.get(*index) {
                None => Some(no_such_message(*index, self.network.len())),
                Some(_) if matches!(choice, Choice::Drop(_)) => None,
                Some(Packet { from, to, .. }) if self.is_cut(*from, *to) => {
                    Some(format!("the link {from} → {to} is cut"))
                }
                Some(packet) => must_be(true, &packet.to),
            },
            Choice::Fire(id, timer) => must_be(true, id).or_else(|| {
                (!self.timers(*id).contains(timer)).then(|| format!("{id} has not set the timer {timer:?}"))
            }),
            Choice::Sync(id) => {
                must_be(true, id).or_else(|| (!self.has_unsynced(*id)).then(|| format!("{id} has nothing to sync")))
            }
            Choice::Request(id, _) | Choice::Crash(id) => must_be(true, id),
            Choice::CrashKeeping(id, kept) => must_be(true, id).or_else(|| {
                let unsynced = self.unsynced(*id);
                (unsynced < *kept).then(|| format!("{id} doesn't have that many unsynced records (it has {unsynced})"))
            }),
            Choice::Restart(id) => must_be(false, id),
            Choice::Lose(id) => must_be(false, id).or_else(|| {
                let rule = self.disk(*id).without_memory(0);
                rule.is_none().then(|| "this protocol can't recover from a lost disk".to_owned())
            }),
            Choice::Cut(from, to) | Choice::Heal(from, to) => self.link_obstacle(choice, *from, *to),
        }
    }

    /// Applies `choice`.
    ///
    /// # Panics
    ///
    /// If there is an [obstacle](Self::obstacle).
    pub fn apply(&mut self, choice: &ChoiceOf<P>, watch: &mut (impl Watch<P> + ?Sized)) {
        self.carry_out(choice, &mut |happening: Happening<'_, P>| watch.see(happening));
    }

    #[inline(never)]
    fn carry_out(&mut self, choice: &ChoiceOf<P>, watch: &mut dyn Watch<P>) {
        match choice {
            Choice::Deliver(index) => {
                let packet = self.take(*index);
                self.deliver(packet, watch);
            }
            Choice::Duplicate(index) => {
                self.spent.duplicates = self.spent.duplicates.saturating_add(1);
                let packet = self.network[*index].clone();
                watch.see(Happening::Duplicated(&packet));
                self.deliver(packet, watch);
            }
            Choice::Drop(index) => {
                self.spent.drops = self.spent.drops.saturating_add(1);
                watch.see(Happening::Dropped(&self.take(*index)));
            }
            Choice::Fire(id, timer) => {
                self.spent.fires = self.spent.fires.saturating_add(1);
                watch.see(Happening::Fired(*id, *timer));
                let position = self.known(*id);
                self.node(position).unset(*timer);
                self.step(position, Event::Timeout(*timer), watch);
            }
            Choice::Request(id, request) => {
                self.note_request(*id, request, watch);
                self.step(self.known(*id), Event::Request(request.clone()), watch);
            }
            Choice::Sync(id) => self.sync(self.known(*id), watch),
            Choice::Crash(id) => self.crash(self.known(*id), 0, watch),
            Choice::CrashKeeping(id, kept) => self.crash(self.known(*id), *kept, watch),
            Choice::Restart(id) => self.restart(self.known(*id), watch),
            Choice::Lose(id) => self.lose(self.known(*id), watch),
            Choice::Cut(from, to) => self.cut(*from, *to, watch),
            Choice::Heal(from, to) => self.heal(*from, *to, watch),
        }
    }

    /// Applies `choice` if it is possible.
    ///
    /// # Errors
    ///
    /// The [obstacle](Self::obstacle), if there is one. Then nothing changes.
    pub fn try_apply(&mut self, choice: &ChoiceOf<P>, watch: &mut (impl Watch<P> + ?Sized)) -> Result<(), String> {
        self.obstacle(choice).map_or(Ok(()), Err)?;
        self.apply(choice, watch);
        Ok(())
    }

    /// Syncs all disks and delivers all messages, in order, until nothing more happens. No message is lost and no timer
    /// fires. Messages to crashed nodes and on cut links stay in flight.
    pub fn stabilize(&mut self, watch: &mut (impl Watch<P> + ?Sized)) {
        while let Some(choice) = self.next_delivery() {
            self.apply(&choice, watch);
        }
    }

    /// The next choice of [`stabilize`](Self::stabilize).
    pub(crate) fn next_delivery(&self) -> Option<ChoiceOf<P>> {
        let sync = self.nodes.iter().find(|node| !node.unsynced.is_empty()).map(|node| Choice::Sync(node.id));
        sync.or_else(|| self.network.iter().position(|packet| self.arrives(packet)).map(Choice::Deliver))
    }

    /// Appends the choices that are possible next within `bounds` to `choices`. `CrashKeeping` is never one of them.
    ///
    /// If no more crashes are possible, a node with unsynced records must sync first. This loses nothing, because a
    /// late sync is then the same as a late message.
    pub fn choices(&self, bounds: &BoundsOf<P>, choices: &mut Vec<ChoiceOf<P>>) {
        let may_crash = self.spent.crashes < bounds.crashes;
        if let Some(node) = self.nodes.iter().find(|node| !may_crash && !node.unsynced.is_empty()) {
            return choices.push(Choice::Sync(node.id));
        }
        for (index, packet) in self.network.iter().enumerate() {
            let repeated = index > 0 && self.network[index - 1] == *packet;
            let ignores = |node: &Arc<Node<P>>| node.id == packet.to && node.process.ignores(&packet.message);
            if repeated || !self.arrives(packet) || self.nodes.iter().any(ignores) {
                continue;
            }
            choices.push(Choice::Deliver(index));
            if self.spent.duplicates < bounds.duplicates {
                choices.push(Choice::Duplicate(index));
            }
            if self.spent.drops < bounds.drops {
                choices.push(Choice::Drop(index));
            }
        }
        for position in bounds.window(&self.spent) {
            let (id, request) = &bounds.requests[position];
            if !self.spent.asked(position) && self.is_up(*id) {
                choices.push(Choice::Request(*id, request.clone()));
            }
        }
        for node in &self.nodes {
            if !node.up {
                choices.push(Choice::Restart(node.id));
                if self.spent.losses < bounds.losses && bounds.may_crash.contains(node.id) {
                    choices.push(Choice::Lose(node.id));
                }
                continue;
            }
            if !node.unsynced.is_empty() {
                choices.push(Choice::Sync(node.id));
            }
            if self.spent.fires < bounds.fires && bounds.may_fire.contains(node.id) {
                choices.extend(node.searched().map(|timer| Choice::Fire(node.id, timer)));
            }
            if may_crash && bounds.may_crash.contains(node.id) {
                choices.push(Choice::Crash(node.id));
            }
        }
        self.link_choices(bounds, choices);
    }

    /// The same as [`apply`](Self::apply), but also counts the choice against `bounds`, so that each request is made
    /// only once.
    pub fn apply_within(&mut self, bounds: &BoundsOf<P>, choice: &ChoiceOf<P>, watch: &mut (impl Watch<P> + ?Sized)) {
        if let Choice::Request(id, request) = choice {
            let fresh = |position: &usize| {
                let (node, asked) = &bounds.requests[*position];
                node == id && asked == request && !self.spent.asked(*position)
            };
            if let Some(position) = bounds.window(&self.spent).find(fresh) {
                self.spent.ask(position);
            }
        }
        self.apply(choice, watch);
    }

    /// The same world as the beginning of a search: earlier choices no longer count against the bounds. Cut links stay
    /// cut, unless the search may cut one itself.
    #[must_use]
    pub fn with_nothing_spent(self) -> Self {
        Self { spent: Spent { losses: self.spent.losses, ..Spent::default() }, ..self }
    }

    fn position(&self, id: NodeId) -> Option<usize> {
        self.nodes.iter().position(|node| node.id == id)
    }

    /// The position of a node that must be in this cluster.
    fn known(&self, id: NodeId) -> usize {
        self.position(id).expect("the node is in this cluster")
    }

    #[inline(never)]
    fn node(&mut self, position: usize) -> &mut Node<P> {
        let node = Arc::make_mut(&mut self.nodes[position]);
        node.fingerprint = CachedFingerprint::default();
        node
    }

    /// A hash of this world. Two different worlds have the same hash with a probability of 1 in 2^64.
    #[must_use]
    #[inline(never)]
    pub fn fingerprint(&self) -> u64 {
        // A choice changes one node. The fingerprints of the other nodes are still valid.
        let nodes = self.nodes.iter().fold(0u64, |sum, node| sum.wrapping_add(node.fingerprint.of(&**node)));
        fingerprint(&(nodes, self.flying, &*self.history, self.spent))
    }
}

fn no_such_message(index: usize, in_flight: usize) -> String {
    let why = match in_flight {
        0 => "no messages are in flight".to_owned(),
        1 => "only message 0 is in flight".to_owned(),
        _ => format!("the messages in flight are numbered 0 to {}", in_flight - 1),
    };
    format!("there is no message {index}: {why}")
}

impl<P: Observed> Clone for World<P> {
    /// Also reserves memory for the messages that the next choice will probably send.
    fn clone(&self) -> Self {
        let mut network = Vec::with_capacity(self.network.len() + self.nodes.len());
        network.extend_from_slice(&self.network);
        Self {
            setting: Arc::clone(&self.setting),
            nodes: self.nodes.clone(),
            network,
            history: Arc::clone(&self.history),
            spent: self.spent,
            flying: self.flying,
            unchecked: self.unchecked,
        }
    }

    /// Use this to create many copies of one world, one after the other. It keeps the shared parts and the allocated
    /// memory.
    fn clone_from(&mut self, source: &Self) {
        // Most parts are already shared. To count them again would make the threads of a search wait for each other.
        fn share<T>(part: &mut Arc<T>, source: &Arc<T>) {
            if !Arc::ptr_eq(part, source) {
                *part = Arc::clone(source);
            }
        }
        share(&mut self.setting, &source.setting);
        if self.nodes.len() != source.nodes.len() {
            self.nodes.clone_from(&source.nodes);
        }
        self.nodes.iter_mut().zip(&source.nodes).for_each(|(node, source)| share(node, source));
        self.network.clone_from(&source.network);
        share(&mut self.history, &source.history);
        (self.spent, self.flying, self.unchecked) = (source.spent, source.flying, source.unchecked);
    }
}

/// Two worlds are equal if the same things can happen next, and if their histories are equal. The settings are not
/// compared.
impl<P: Observed + Eq> PartialEq for World<P> {
    fn eq(&self, other: &Self) -> bool {
        (&self.nodes, &self.network, &self.history, self.spent)
            == (&other.nodes, &other.network, &other.history, other.spent)
    }
}

impl<P: Observed + Eq> Eq for World<P> {}

impl<P: Observed + Clone + Hash> Hash for World<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.fingerprint());
    }
}
