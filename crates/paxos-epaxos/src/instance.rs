//! What a node knows about the commands. All of this follows from its records.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use paxos_acceptor::single::Acceptor;
use paxos_messages::{Ballot, CommandId};
use paxos_process::{NodeId, Process as _};

use crate::{Access, Command, Content, Deps, Record};

/// A command that this node has not executed yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Instance<C> {
    /// The command and its first dependencies, as its owner has proposed them.
    pub(crate) first: Option<(C, Deps)>,
    /// The answer of this node to the `PreAccept`.
    pub(crate) answered: Option<Deps>,
    /// The promise and the vote of this node, by the rules of Basic Paxos.
    pub(crate) acceptor: Acceptor<Content<C>>,
    pub(crate) committed: Option<Content<C>>,
}

impl<C: Command> Instance<C> {
    const NEW: Self = Self { first: None, answered: None, acceptor: Acceptor::new(), committed: None };

    /// The command and its first dependencies, if this node has added nothing to them.
    pub(crate) fn matching(&self) -> Option<&(C, Deps)> {
        self.first.as_ref().filter(|(_, first)| self.answered.as_ref() == Some(first))
    }

    pub(crate) fn checkpoint(&self, id: CommandId) -> impl Iterator<Item = Record<C>> {
        let seen = |(command, first)| Record::Seen { id, command, first, answered: self.answered.clone() };
        let votes = self.acceptor.checkpoint().into_iter().map(move |record| Record::Of(id, record));
        let committed = self.committed.clone().map(|content| Record::Committed(id, content));
        self.first.clone().map(seen).into_iter().chain(votes).chain(committed)
    }
}

/// The ballot of the slow path. Only the owner uses round 0, and `Ballot::FAST` has node 0.
pub(crate) fn slow_ballot(owner: NodeId) -> Ballot {
    Ballot { round: 0, node: owner.max(NodeId(1)) }
}

/// All commands that this node has heard of.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Instances<C: Command> {
    pub(crate) open: BTreeMap<CommandId, Instance<C>>,
    /// What the open commands do, as far as this node knows, and their IDs by their keys.
    accesses: BTreeMap<CommandId, Access<C::Key>>,
    by_key: BTreeMap<Option<C::Key>, BTreeSet<CommandId>>,
    pub(crate) executed: Executed,
    /// The highest commands that any message has named. The node may lack earlier ones.
    pub(crate) known: Deps,
    /// For each owner, the commands until the first one whose key this node does not know.
    pub(crate) gapless: Deps,
    /// For each owner, the commands until the first one that is not committed here.
    pub(crate) committed: Deps,
}

impl<C: Command> Instances<C> {
    pub(crate) fn new() -> Self {
        let (open, accesses, by_key, executed, known, gapless, committed) = Default::default();
        Self { open, accesses, by_key, executed, known, gapless, committed }
    }

    /// The instance of a command that is not executed.
    pub(crate) fn entry(&mut self, id: CommandId) -> &mut Instance<C> {
        self.known.add(id);
        self.open.entry(id).or_insert(Instance::NEW)
    }

    pub(crate) fn promised(&self, id: CommandId) -> Option<Ballot> {
        self.open.get(&id)?.acceptor.promised()
    }

    /// The content of a command that is committed, but not executed.
    pub(crate) fn content(&self, id: CommandId) -> Option<&Content<C>> {
        self.open.get(&id)?.committed.as_ref()
    }

    pub(crate) fn is_committed(&self, id: CommandId) -> bool {
        self.executed.contains(id) || self.content(id).is_some()
    }

    /// Notes what an open command does.
    pub(crate) fn index(&mut self, id: CommandId, access: Access<C::Key>) {
        self.by_key.entry(access.key().cloned()).or_default().insert(id);
        self.accesses.insert(id, access);
    }

    /// The number of open commands of `owner` with this key.
    pub(crate) fn count_open(&self, key: &Option<C::Key>, owner: NodeId) -> usize {
        self.by_key.get(key).map_or(0, |ids| ids.range(CommandId::upto(owner, u64::MAX)).count())
    }

    /// The open commands in `among` that conflict with the command `id`.
    pub(crate) fn conflicts(&self, id: CommandId, access: &Access<C::Key>, among: &Deps) -> Vec<CommandId> {
        let sets: Vec<_> = match access.key() {
            Some(key) => [Some(key.clone()), None].iter().filter_map(|key| self.by_key.get(key)).collect(),
            None => self.by_key.values().collect(),
        };
        let mut found = Vec::new();
        for (ids, last) in sets.into_iter().flat_map(|ids| among.iter().map(move |last| (ids, last))) {
            let covered = ids.range(CommandId::upto(last.owner, last.number));
            found.extend(covered.filter(|other| **other != id && self.accesses[*other].conflicts(access)));
        }
        found
    }

    /// Removes an executed command. Returns its instance, and its key if this node has known it.
    pub(crate) fn close(&mut self, id: CommandId) -> (Option<Instance<C>>, Option<Option<C::Key>>) {
        self.executed.insert(id);
        let key = self.accesses.remove(&id).map(|access| access.key().cloned());
        if let Some((key, ids)) = key.as_ref().and_then(|key| Some((key, self.by_key.get_mut(key)?))) {
            ids.remove(&id);
            if ids.is_empty() {
                self.by_key.remove(key);
            }
        }
        (self.open.remove(&id), key)
    }

    /// Updates `gapless` and `committed`, after news about a command of this owner.
    pub(crate) fn advance(&mut self, owner: NodeId) {
        let Self { open, accesses, executed, gapless, committed, .. } = self;
        let is_committed = |id| executed.contains(id) || open.get(&id).is_some_and(|open| open.committed.is_some());
        gapless.advance(owner, |id| accesses.contains_key(&id) || is_committed(id));
        committed.advance(owner, is_committed);
    }

    /// The commands of this owner in `among` that are not committed here, the oldest first.
    pub(crate) fn missing(&self, among: &Deps, owner: NodeId) -> impl Iterator<Item = CommandId> {
        self.committed.until(among, owner).filter(|id| !self.is_committed(*id))
    }
}

/// The commands that a node has executed, with the no-ops. Commands that do not conflict are executed in any order, so
/// this set can have gaps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Executed {
    /// The commands of each owner until the first gap, and those after it.
    pub(crate) gapless: Deps,
    pub(crate) later: BTreeSet<CommandId>,
}

impl Executed {
    pub(crate) fn contains(&self, id: CommandId) -> bool {
        self.gapless.covers(id) || self.later.contains(&id)
    }

    pub(crate) fn len(&self) -> u64 {
        self.gapless.iter().fold(self.later.len() as u64, |sum, last| sum.saturating_add(last.number))
    }

    pub(crate) fn insert(&mut self, id: CommandId) {
        if !self.gapless.covers(id) {
            self.later.insert(id);
        }
        self.gapless.advance(id.owner, |next| self.later.remove(&next));
    }

    pub(crate) fn merge(&mut self, gapless: &Deps, later: impl Iterator<Item = CommandId>) {
        self.gapless.merge(gapless);
        core::mem::take(&mut self.later).into_iter().chain(later).for_each(|id| self.insert(id));
    }
}
