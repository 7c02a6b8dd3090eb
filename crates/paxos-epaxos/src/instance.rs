//! The consensus instances of a node, one per command. All of this state can be rebuilt from the node's records.
//!
//! A command is identified by its *owner*, the node that proposed it, and a sequence number. A [`Deps`] holds one
//! number per owner, which stands for all of that owner's commands up to it.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use paxos_acceptor::single::Acceptor;
use paxos_messages::{Ballot, CommandId};
use paxos_process::{NodeId, Process as _};

use crate::{Access, Command, Content, Deps, Record};

/// A node's state for an *open* command, which is one that it hasn't executed yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Instance<C> {
    /// The command and its initial dependencies, as proposed by its owner.
    pub(crate) proposal: Option<(C, Deps)>,
    /// The dependencies that this node sent in reply to the `PreAccept`.
    pub(crate) replied_deps: Option<Deps>,
    /// The Basic Paxos acceptor that holds this node's promise and vote.
    pub(crate) acceptor: Acceptor<Content<C>>,
    /// The chosen content, once this node has learned it.
    pub(crate) committed: Option<Content<C>>,
}

impl<C: Command> Instance<C> {
    const EMPTY: Self = Self { proposal: None, replied_deps: None, acceptor: Acceptor::new(), committed: None };

    /// Returns the owner's proposal if this node pre-accepted it without adding any dependencies.
    pub(crate) fn matching_proposal(&self) -> Option<&(C, Deps)> {
        self.proposal.as_ref().filter(|(_, initial_deps)| self.replied_deps.as_ref() == Some(initial_deps))
    }

    /// Returns the records that recreate this instance when they are replayed.
    pub(crate) fn checkpoint(&self, id: CommandId) -> impl Iterator<Item = Record<C>> {
        let to_seen_record = |(command, initial_deps)| Record::Seen {
            id,
            command,
            first: initial_deps,
            answered: self.replied_deps.clone(),
        };
        let acceptor_records = self.acceptor.checkpoint().into_iter().map(move |record| Record::Of(id, record));
        let commit_record = self.committed.clone().map(|content| Record::Committed(id, content));
        self.proposal.clone().map(to_seen_record).into_iter().chain(acceptor_records).chain(commit_record)
    }
}

/// Returns the ballot that `owner` uses on the slow path. It is in round 0, which is reserved for the owner. The
/// ballot's node is at least 1, so that it differs from `Ballot::FAST`, which uses node 0.
pub(crate) fn slow_ballot(owner: NodeId) -> Ballot {
    Ballot { round: 0, node: owner.max(NodeId(1)) }
}

/// All the commands that this node has heard of, both open and executed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Instances<C: Command> {
    /// The commands that haven't been executed yet.
    pub(crate) open: BTreeMap<CommandId, Instance<C>>,
    /// How each open command accesses the keys, if this node has seen the command.
    accesses: BTreeMap<CommandId, Access<C::Key>>,
    /// The IDs in `accesses`, indexed by key. Commands that read all keys are listed under `None`.
    ids_by_key: BTreeMap<Option<C::Key>, BTreeSet<CommandId>>,
    pub(crate) executed: ExecutedSet,
    /// The highest command of each owner that any message has mentioned. The node may be missing earlier ones.
    pub(crate) highest_known: Deps,
    /// Each owner's commands up to the first gap, where a gap is a command whose key this node doesn't know.
    pub(crate) indexed_prefix: Deps,
    /// Each owner's commands up to the first one that is not committed at this node.
    pub(crate) committed_prefix: Deps,
}

impl<C: Command> Instances<C> {
    pub(crate) fn new() -> Self {
        Self {
            open: BTreeMap::new(),
            accesses: BTreeMap::new(),
            ids_by_key: BTreeMap::new(),
            executed: ExecutedSet::default(),
            highest_known: Deps::default(),
            indexed_prefix: Deps::default(),
            committed_prefix: Deps::default(),
        }
    }

    /// Returns the instance of an unexecuted command, creating it if necessary.
    pub(crate) fn entry(&mut self, id: CommandId) -> &mut Instance<C> {
        self.highest_known.add(id);
        self.open.entry(id).or_insert(Instance::EMPTY)
    }

    /// Returns the highest ballot that this node has promised for an open command.
    pub(crate) fn promised(&self, id: CommandId) -> Option<Ballot> {
        self.open.get(&id)?.acceptor.promised()
    }

    /// Returns the content of a command that is committed but not yet executed.
    pub(crate) fn committed_content(&self, id: CommandId) -> Option<&Content<C>> {
        self.open.get(&id)?.committed.as_ref()
    }

    pub(crate) fn is_committed(&self, id: CommandId) -> bool {
        self.executed.contains(id) || self.committed_content(id).is_some()
    }

    /// Indexes an open command by the key that it accesses.
    pub(crate) fn index(&mut self, id: CommandId, access: Access<C::Key>) {
        self.ids_by_key.entry(access.key().cloned()).or_default().insert(id);
        self.accesses.insert(id, access);
    }

    /// Returns the number of open commands that `owner` has on `key`. `None` stands for the commands that read all
    /// keys.
    pub(crate) fn count_open(&self, key: &Option<C::Key>, owner: NodeId) -> usize {
        self.ids_by_key.get(key).map_or(0, |ids| ids.range(CommandId::upto(owner, u64::MAX)).count())
    }

    /// Returns the open commands in `candidates` that conflict with command `id`, whose access is `access`.
    pub(crate) fn conflicts(&self, id: CommandId, access: &Access<C::Key>, candidates: &Deps) -> Vec<CommandId> {
        // A command on one key can only conflict with the commands on that key and those that read all keys.
        let id_sets: Vec<_> = match access.key() {
            Some(key) => [Some(key.clone()), None].iter().filter_map(|key| self.ids_by_key.get(key)).collect(),
            None => self.ids_by_key.values().collect(),
        };

        let mut conflicting = Vec::new();
        for ids in id_sets {
            for highest in candidates.iter() {
                let covered = ids.range(CommandId::upto(highest.owner, highest.number));
                conflicting.extend(covered.filter(|other| **other != id && self.accesses[*other].conflicts(access)));
            }
        }
        conflicting
    }

    /// Marks a command as executed and removes it from the open commands. Returns its instance and, if the command had
    /// been indexed, its key in `ids_by_key`. That key is `None` for a command that reads all keys.
    pub(crate) fn close(&mut self, id: CommandId) -> (Option<Instance<C>>, Option<Option<C::Key>>) {
        self.executed.insert(id);

        let key = self.accesses.remove(&id).map(|access| access.key().cloned());
        if let Some(key) = &key
            && let Some(ids) = self.ids_by_key.get_mut(key)
        {
            ids.remove(&id);
            if ids.is_empty() {
                self.ids_by_key.remove(key);
            }
        }

        (self.open.remove(&id), key)
    }

    /// Extends `indexed_prefix` and `committed_prefix` after this node has learned more about a command of `owner`.
    pub(crate) fn advance_prefixes(&mut self, owner: NodeId) {
        let Self { open, accesses, executed, indexed_prefix, committed_prefix, .. } = self;
        let is_committed =
            |id| executed.contains(id) || open.get(&id).is_some_and(|instance| instance.committed.is_some());
        indexed_prefix.extend_while(owner, |id| accesses.contains_key(&id) || is_committed(id));
        committed_prefix.extend_while(owner, is_committed);
    }

    /// Iterates over the commands of `owner` in `candidates` that are not committed at this node, oldest first.
    pub(crate) fn uncommitted(&self, candidates: &Deps, owner: NodeId) -> impl Iterator<Item = CommandId> {
        self.committed_prefix.gap_to(candidates, owner).filter(|id| !self.is_committed(*id))
    }
}

/// The commands that a node has executed, including no-ops. Commands that don't conflict can execute in any order, so
/// the set can have gaps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ExecutedSet {
    /// Each owner's executed commands up to the first gap.
    pub(crate) prefix: Deps,
    /// The executed commands that come after a gap.
    pub(crate) after_gap: BTreeSet<CommandId>,
}

impl ExecutedSet {
    pub(crate) fn contains(&self, id: CommandId) -> bool {
        self.prefix.covers(id) || self.after_gap.contains(&id)
    }

    /// Returns the number of executed commands. Numbers start at 1, so each number in `prefix` is also a count.
    pub(crate) fn len(&self) -> u64 {
        self.prefix.iter().fold(self.after_gap.len() as u64, |sum, highest| sum.saturating_add(highest.number))
    }

    pub(crate) fn insert(&mut self, id: CommandId) {
        if !self.prefix.covers(id) {
            self.after_gap.insert(id);
        }
        // If this command closes a gap, move the commands that follow it into the prefix.
        self.prefix.extend_while(id.owner, |next| self.after_gap.remove(&next));
    }

    /// Adds the commands of another set, given as its `prefix` and its commands `after_gap`.
    pub(crate) fn merge(&mut self, prefix: &Deps, after_gap: impl Iterator<Item = CommandId>) {
        self.prefix.merge(prefix);
        // The longer prefix may have closed gaps, so insert this set's own commands again as well.
        for id in core::mem::take(&mut self.after_gap).into_iter().chain(after_gap) {
            self.insert(id);
        }
    }
}
