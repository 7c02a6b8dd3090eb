//! Defines [`World`], the state of a simulated cluster. A [`Choice`] is one event that can happen next, such as the
//! arrival of a message or a crash. This file lists the possible choices, applies them, and checks the invariants
//! afterwards. The model checker *searches* all the worlds that these choices lead to.

mod commuting;
mod disks;
mod driver;
mod endless;
mod links;

use std::{
    hash::{Hash, Hasher},
    sync::Arc,
};

use paxos_members::Members;
use paxos_messages::{Observed, Slot};
use paxos_process::{Event, NodeId};

pub use commuting::Commute;
pub(crate) use endless::StepLimit;

use crate::{
    Choice, ChoiceOf, Happening, History, Invariant, Packet, Setting, Spent, Watch,
    bounds::BoundsOf,
    fingerprint::{CachedFingerprint, fingerprint},
    node::Node,
};

/// The state of a simulated cluster between two events. Cloning is cheap, because clones share their unchanged parts.
#[derive(Debug)]
pub struct World<P: Observed> {
    setting: Arc<Setting>,
    nodes: Vec<Arc<Node<P>>>,
    /// The messages in flight, sorted so that the order in which they were sent doesn't affect equality.
    network: Vec<Packet<P::Message>>,
    /// The promises, votes and outputs so far, against which the invariants are checked.
    history: Arc<History<P::Decree>>,
    /// How many requests, timeouts and faults the run has used.
    spent: Spent,
    /// The wrapping sum of the fingerprints of the messages in flight.
    network_fingerprint: u64,
    /// The inclusive range of slots that have had new messages since the invariants were last checked.
    unchecked_slots: Option<(Slot, Slot)>,
    /// The number of requests so far. The processes may have queued any of them.
    request_count: usize,
    /// Shortens each value before it enters the history, for long simulations with large values.
    pub(crate) abbreviate: Option<fn(&mut P::Decree)>,
}

impl<P: Observed + Clone + Hash> World<P> {
    /// Creates a cluster with the members in `setting` and starts all its nodes. `make_process` creates each node's
    /// process. If a log supports membership changes, its processes may start with fewer members and let the other
    /// nodes join later.
    pub fn new(setting: Setting, make_process: impl Fn(NodeId) -> P) -> Self {
        Self::new_dyn(setting, &make_process)
    }

    /// The body of [`new`](Self::new), which is compiled once per protocol rather than once per closure.
    #[inline(never)]
    fn new_dyn(setting: Setting, make_process: &dyn Fn(NodeId) -> P) -> Self {
        let nodes: Vec<_> =
            setting.quorums.members().iter().map(|id| Arc::new(Node::new(id, make_process(id)))).collect();

        let always_valid_values = P::implicit_values();
        let mut history = History::new(always_valid_values);
        let initial_members = nodes[0].process.initial_members().and_then(|text| text.parse::<Members>().ok());
        history.voters.initial_members =
            initial_members.filter(|members| members.voters() != setting.quorums.members());
        history.gives_up_votes = P::GIVES_UP_VOTES;
        history.promises_each_slot = P::PROMISES_EACH_SLOT;
        history.voters.slots_have_owners = P::HAS_OWNERS;

        let mut world = Self {
            setting: Arc::new(setting),
            nodes,
            network: Vec::new(),
            history: Arc::new(history),
            spent: Spent::default(),
            network_fingerprint: 0,
            unchecked_slots: None,
            request_count: 0,
            abbreviate: None,
        };
        for position in 0..world.nodes.len() {
            world.step(position, Event::Start, &mut ());
        }
        world
    }

    /// Returns the messages in flight, in sorted order.
    #[must_use]
    pub fn network(&self) -> &[Packet<P::Message>] {
        &self.network
    }

    /// Returns the history of the run, which holds all the messages and outputs that matter for safety.
    #[must_use]
    pub fn history(&self) -> &History<P::Decree> {
        &self.history
    }

    /// Returns this world's settings.
    #[must_use]
    pub fn setting(&self) -> &Setting {
        &self.setting
    }

    /// Returns a node's process. If the node is down, this is the state that a restart would restore.
    ///
    /// # Panics
    ///
    /// If there is no such node.
    #[must_use]
    pub fn process(&self, id: NodeId) -> &P {
        &self.nodes[self.expect_position(id)].process
    }

    /// Whether a node is running. Returns false if there is no such node.
    #[must_use]
    pub fn is_up(&self, id: NodeId) -> bool {
        self.position(id).is_some_and(|position| self.nodes[position].is_up)
    }

    /// Returns a node's pending timers, or none if there is no such node.
    #[must_use]
    pub fn timers(&self, id: NodeId) -> &[P::Timer] {
        self.position(id).map_or(&[], |position| &self.nodes[position].timers)
    }

    /// Whether a node has unsynced records, which a crash would lose.
    #[must_use]
    pub fn has_unsynced(&self, id: NodeId) -> bool {
        self.unsynced(id) > 0
    }

    /// Returns the first of `invariants` that is violated, if any.
    #[must_use]
    #[inline(never)]
    pub fn violated(&self, invariants: &[Invariant]) -> Option<Invariant> {
        invariants.iter().copied().find(|invariant| !invariant.holds(&self.history, &self.setting.quorums))
    }

    /// Like [`violated`](Self::violated), but checks only the slots that have had new messages since the last call. Use
    /// this when checking after every choice, because a log has hundreds of slots and a choice affects only a few.
    #[must_use]
    #[inline(never)]
    pub fn newly_violated(&mut self, invariants: &[Invariant]) -> Option<Invariant> {
        self.all_newly_violated(invariants).next()
    }

    /// Like [`newly_violated`](Self::newly_violated), but returns all the violated invariants.
    pub(crate) fn all_newly_violated(&mut self, invariants: &[Invariant]) -> impl Iterator<Item = Invariant> {
        if let Some(slots) = self.unchecked_slots
            && self.history.needs_pruning(slots)
        {
            Arc::make_mut(&mut self.history).prune(slots, &self.setting.quorums);
        }

        let view = self.history.view(self.unchecked_slots.take());
        let quorums = &self.setting.quorums;
        invariants.iter().copied().filter(move |invariant| !invariant.holds_in_view(&view, quorums))
    }

    /// Returns the reason why `choice` is impossible in the current state, or `None` if it is possible.
    #[must_use]
    #[inline(never)]
    pub fn obstacle(&self, choice: &ChoiceOf<P>) -> Option<String> {
        let require_state = |should_be_up: bool, id: &NodeId| match self.position(*id) {
            None => Some(format!("there is no node {id}")),
            Some(position) if self.nodes[position].is_up == should_be_up => None,
            Some(_) => Some(format!("{id} {}", if should_be_up { "is down" } else { "hasn't crashed" })),
        };
        let require_up = |id: &NodeId| require_state(true, id);
        let require_down = |id: &NodeId| require_state(false, id);

        match choice {
            Choice::Deliver(index) | Choice::Duplicate(index) | Choice::Drop(index) => match self.network.get(*index) {
                None => Some(no_such_message_error(*index, self.network.len())),
                Some(_) if matches!(choice, Choice::Drop(_)) => None,
                Some(Packet { from, to, .. }) if self.is_cut(*from, *to) => {
                    Some(format!("the link {from} → {to} is cut"))
                }
                Some(packet) => require_up(&packet.to),
            },
            Choice::Fire(id, timer) => require_up(id).or_else(|| {
                (!self.timers(*id).contains(timer)).then(|| format!("{id} has not set the timer {timer:?}"))
            }),
            Choice::Sync(id) => {
                require_up(id).or_else(|| (!self.has_unsynced(*id)).then(|| format!("{id} has nothing to sync")))
            }
            Choice::Request(id, _) | Choice::Hold(id, _) | Choice::Crash(id) => require_up(id),
            Choice::CrashKeeping(id, kept_records) => require_up(id).or_else(|| {
                let unsynced = self.unsynced(*id);
                (*kept_records > unsynced)
                    .then(|| format!("{id} doesn't have that many unsynced records (it has {unsynced})"))
            }),
            Choice::Restart(id) => require_down(id),
            Choice::Lose(id) => require_down(id).or_else(|| {
                // A protocol without a recovery procedure has no process to replace this one. The incarnation number is
                // irrelevant here.
                let replacement = self.disk(*id).without_memory(0);
                replacement.is_none().then(|| "this protocol can't recover from a lost disk".to_owned())
            }),
            Choice::Cut(from, to) | Choice::Heal(from, to) => self.link_obstacle(choice, *from, *to),
            Choice::Copy(id) => self.position(*id).is_none().then(|| format!("there is no node {id}")),
            Choice::Restore(id) => require_down(id).or_else(|| {
                let has_no_copy = self.disk_copy(*id).is_none();
                has_no_copy.then(|| format!("there is no copy of {id}'s disk\nhelp: make one earlier with `copy {id}`"))
            }),
            Choice::Checkpoint(id) => require_up(id).or_else(|| {
                self.has_unsynced(*id)
                    .then(|| format!("{id} has unsynced records\nhelp: add `sync {id}` before this line"))
            }),
            Choice::BeginSync(id) => self.obstacle(&Choice::Sync(*id)).or_else(|| {
                let sync_in_progress = self.nodes[self.expect_position(*id)].sync_in_progress;
                sync_in_progress
                    .map(|_| format!("{id} is already syncing\nhelp: finish that sync with `sync {id}` first"))
            }),
        }
    }

    /// Applies `choice` and reports the resulting events to `watch`.
    ///
    /// # Panics
    ///
    /// If there is an [obstacle](Self::obstacle), or if a node with [`Loopback::AtOnce`](crate::Loopback::AtOnce) never
    /// stops sending messages to itself.
    pub fn apply(&mut self, choice: &ChoiceOf<P>, watch: &mut (impl Watch<P> + ?Sized)) {
        self.apply_dyn(choice, &mut |happening: Happening<'_, P>| watch.see(happening));
    }

    /// The body of [`apply`](Self::apply), which is compiled once per protocol rather than once per observer.
    #[inline(never)]
    pub(crate) fn apply_dyn(&mut self, choice: &ChoiceOf<P>, watch: &mut dyn Watch<P>) {
        match choice {
            Choice::Deliver(index) => {
                let packet = self.remove_packet(*index);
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
                watch.see(Happening::Dropped(&self.remove_packet(*index)));
            }
            Choice::Fire(id, timer) => {
                self.spent.fires = self.spent.fires.saturating_add(1);
                watch.see(Happening::Fired(*id, *timer));
                let position = self.expect_position(*id);
                self.node_mut(position).cancel_timer(*timer);
                self.step(position, Event::Timeout(*timer), watch);
            }
            Choice::Request(id, request) => {
                self.record_request(*id, request, watch);
                self.step(self.expect_position(*id), Event::Request(request.clone()), watch);
            }
            Choice::Sync(id) => self.sync(self.expect_position(*id), watch),
            Choice::Crash(id) => self.crash(self.expect_position(*id), 0, watch),
            Choice::CrashKeeping(id, kept_records) => self.crash(self.expect_position(*id), *kept_records, watch),
            Choice::Restart(id) => self.restart(self.expect_position(*id), watch),
            Choice::Lose(id) => self.lose_disk(self.expect_position(*id), watch),
            Choice::Cut(from, to) => self.cut_link(*from, *to, watch),
            Choice::Heal(from, to) => self.heal_link(*from, *to, watch),
            Choice::Hold(id, request) => {
                self.record_request(*id, request, watch);
                self.node_mut(self.expect_position(*id)).held_requests.push(request.clone());
            }
            Choice::Copy(id) => self.copy_disk(self.expect_position(*id)),
            Choice::Restore(id) => self.restore_disk(self.expect_position(*id)),
            Choice::Checkpoint(id) => self.write_checkpoint(self.expect_position(*id)),
            Choice::BeginSync(id) => self.begin_sync(self.expect_position(*id)),
        }
    }

    /// Applies `choice` if it is possible.
    ///
    /// # Errors
    ///
    /// Returns the [obstacle](Self::obstacle) if there is one, and leaves the world unchanged.
    pub fn try_apply(&mut self, choice: &ChoiceOf<P>, watch: &mut (impl Watch<P> + ?Sized)) -> Result<(), String> {
        if let Some(obstacle) = self.obstacle(choice) {
            return Err(obstacle);
        }
        self.apply(choice, watch);
        Ok(())
    }

    /// Syncs all disks and delivers all messages in order until nothing more happens. No messages are dropped and no
    /// timers fire. Messages to crashed nodes and messages on cut links stay in flight.
    ///
    /// # Panics
    ///
    /// If the nodes never stop sending messages. They get at least a million steps.
    pub fn stabilize(&mut self, watch: &mut (impl Watch<P> + ?Sized)) {
        let mut limit = StepLimit::of(self).for_own_workload();
        while let Some(choice) = self.next_sync_or_delivery() {
            limit.count_step();
            self.apply(&choice, watch);
        }
    }

    /// Returns the choice that [`stabilize`](Self::stabilize) makes next. Syncs come before deliveries.
    pub(crate) fn next_sync_or_delivery(&self) -> Option<ChoiceOf<P>> {
        let sync = self.nodes.iter().find(|node| !node.unsynced.is_empty()).map(|node| Choice::Sync(node.id));
        sync.or_else(|| self.network.iter().position(|packet| self.can_deliver(packet)).map(Choice::Deliver))
    }

    /// Appends to `choices` every choice that is possible next within `bounds`. These never include `CrashKeeping`
    /// or the variants that follow it.
    ///
    /// Once no more crashes are allowed, a node with unsynced records must sync before anything else happens. This
    /// doesn't hide any behaviour, because without crashes a late sync is equivalent to a late message.
    pub fn choices(&self, bounds: &BoundsOf<P>, choices: &mut Vec<ChoiceOf<P>>) {
        let may_crash = self.spent.crashes < bounds.crashes;
        if let Some(node) = self.nodes.iter().find(|node| !may_crash && !node.unsynced.is_empty()) {
            return choices.push(Choice::Sync(node.id));
        }

        for (index, packet) in self.network.iter().enumerate() {
            // Offer identical messages only once. The network is sorted, so they are adjacent.
            let is_same_as_previous = index > 0 && self.network[index - 1] == *packet;
            let ignores_packet = |node: &Arc<Node<P>>| node.id == packet.to && node.process.ignores(&packet.message);
            if is_same_as_previous || !self.can_deliver(packet) || self.nodes.iter().any(ignores_packet) {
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

        for position in bounds.request_window(&self.spent) {
            let (id, request) = &bounds.requests[position];
            if !self.spent.is_requested(position) && self.is_up(*id) {
                choices.push(Choice::Request(*id, request.clone()));
            }
        }

        for node in &self.nodes {
            if !node.is_up {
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
                choices.extend(node.explorable_timers().map(|timer| Choice::Fire(node.id, timer)));
            }
            if may_crash && bounds.may_crash.contains(node.id) {
                choices.push(Choice::Crash(node.id));
            }
        }

        self.append_link_choices(bounds, choices);
    }

    /// Like [`apply`](Self::apply), but also counts the choice against `bounds`, so that each request is made only
    /// once.
    pub fn apply_within(&mut self, bounds: &BoundsOf<P>, choice: &ChoiceOf<P>, watch: &mut (impl Watch<P> + ?Sized)) {
        // Equal requests may be listed more than once, so use up the first one that hasn't been made.
        if let Choice::Request(id, request) = choice {
            let is_unused_match = |position: &usize| {
                let (target, candidate) = &bounds.requests[*position];
                target == id && candidate == request && !self.spent.is_requested(*position)
            };
            if let Some(position) = bounds.request_window(&self.spent).find(is_unused_match) {
                self.spent.mark_requested(position);
            }
        }

        self.apply(choice, watch);
    }

    /// Resets the counts that [`Bounds`](crate::Bounds) limit, so that this world can be the starting point of a
    /// search. Only lost disks still count. Cut links stay cut, unless the search is allowed to cut a link itself.
    #[must_use]
    pub fn with_nothing_spent(self) -> Self {
        Self { spent: Spent { losses: self.spent.losses, ..Spent::default() }, ..self }
    }

    /// Returns the index of a node in `nodes`, or `None` if it isn't in this cluster.
    fn position(&self, id: NodeId) -> Option<usize> {
        self.nodes.iter().position(|node| node.id == id)
    }

    /// Returns the position of a node, and panics if it isn't in this cluster.
    fn expect_position(&self, id: NodeId) -> usize {
        self.position(id).expect("the node is in this cluster")
    }

    /// Returns a node for modification. Copies it first if another world shares it, and clears its cached fingerprint.
    #[inline(never)]
    fn node_mut(&mut self, position: usize) -> &mut Node<P> {
        let node = Arc::make_mut(&mut self.nodes[position]);
        node.fingerprint = CachedFingerprint::default();
        node
    }

    /// Returns a 64-bit hash of this world. Two different worlds collide with a probability of 1 in 2^64.
    #[must_use]
    #[inline(never)]
    pub fn fingerprint(&self) -> u64 {
        // The setting never changes, and `network_fingerprint` stands for the network.
        let Self {
            setting: _,
            nodes,
            network: _,
            history,
            spent,
            network_fingerprint,
            unchecked_slots: _,
            request_count: _,
            abbreviate: _,
        } = self;

        // A choice changes only one node, so the other nodes' cached fingerprints are still valid.
        let nodes_fingerprint =
            nodes.iter().fold(0u64, |sum, node| sum.wrapping_add(node.fingerprint.get_or_compute(&**node)));
        fingerprint(&(nodes_fingerprint, network_fingerprint, &**history, spent))
    }
}

fn no_such_message_error(index: usize, in_flight_count: usize) -> String {
    let reason = match in_flight_count {
        0 => "no messages are in flight".to_owned(),
        1 => "only message 0 is in flight".to_owned(),
        _ => format!("the messages in flight are numbered 0 to {}", in_flight_count - 1),
    };
    format!("there is no message {index}: {reason}")
}

impl<P: Observed> Clone for World<P> {
    /// Clones the world, reserving capacity for the messages that the next choice is likely to send.
    fn clone(&self) -> Self {
        let mut network = Vec::with_capacity(self.network.len() + self.nodes.len());
        network.extend_from_slice(&self.network);
        Self {
            setting: Arc::clone(&self.setting),
            nodes: self.nodes.clone(),
            network,
            history: Arc::clone(&self.history),
            spent: self.spent,
            network_fingerprint: self.network_fingerprint,
            unchecked_slots: self.unchecked_slots,
            request_count: self.request_count,
            abbreviate: self.abbreviate,
        }
    }

    /// Overwrites this world with `source`, reusing the shared parts and the allocated memory. Prefer this to `clone`
    /// when making many copies of one world in succession.
    fn clone_from(&mut self, source: &Self) {
        // Most parts are already shared, and updating their reference counts anyway would cause contention between a
        // search's threads.
        fn share<T>(part: &mut Arc<T>, source: &Arc<T>) {
            if !Arc::ptr_eq(part, source) {
                *part = Arc::clone(source);
            }
        }

        share(&mut self.setting, &source.setting);
        if self.nodes.len() != source.nodes.len() {
            self.nodes.clone_from(&source.nodes);
        }
        for (node, source_node) in self.nodes.iter_mut().zip(&source.nodes) {
            share(node, source_node);
        }
        self.network.clone_from(&source.network);
        share(&mut self.history, &source.history);

        self.spent = source.spent;
        self.network_fingerprint = source.network_fingerprint;
        self.unchecked_slots = source.unchecked_slots;
        self.request_count = source.request_count;
        self.abbreviate = source.abbreviate;
    }
}

/// Two worlds are equal if they have the same possible futures and the same history. Their settings aren't compared.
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
