//! A node that has missed a `Commit` fetches it from another node. The paper needs no such rule: its links lose
//! nothing.

use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};

use core::hash::{Hash, Hasher};

use paxos_messages::{CommandId, Tunable, Tuning, multi::Patience};
use paxos_process::{NodeId, NodeSet};

use crate::{Command, Content, Deps, Effects, Message, Replica, Timer};

/// The contents of the latest executed commands.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Kept<C> {
    contents: BTreeMap<CommandId, Content<C>>,
    /// Their IDs, the oldest first.
    order: VecDeque<CommandId>,
    bytes: usize,
    pub(crate) most: u64,
}

impl<C: Command> Kept<C> {
    pub(crate) const fn new() -> Self {
        Self { contents: BTreeMap::new(), order: VecDeque::new(), bytes: 0, most: 1 << 16 }
    }

    pub(crate) fn add(&mut self, id: CommandId, content: Content<C>) {
        self.bytes += bytes(&content);
        self.contents.insert(id, content);
        self.order.push_back(id);
        while (self.most < self.order.len() as u64 || KEPT_BYTES < self.bytes)
            && let Some(oldest) = self.order.pop_front().and_then(|id| self.contents.remove(&id))
        {
            self.bytes -= bytes(&oldest);
        }
    }

    pub(crate) fn clear(&mut self) {
        *self = Self { most: self.most, ..Self::new() };
    }
}

/// What the other nodes have, and the request for it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fetching {
    /// The commands that are committed at each node, by its last heartbeat.
    offers: BTreeMap<NodeId, Deps>,
    /// The node that was asked last, and whether its answer is still expected.
    asked: Option<(NodeId, bool)>,
    patience: Patience,
    /// See [`Replica::with_quick_fetches`].
    is_quick: bool,
    /// The commands of the last request, and the bytes of all answers since then.
    wanted: Vec<CommandId>,
    received: usize,
}

/// Without quick fetches, their fields add nothing, because saved searches contain such hashes.
impl Hash for Fetching {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.offers, self.asked, self.patience).hash(state);
        if self.is_quick {
            (&self.wanted, self.received).hash(state);
        }
    }
}

impl Fetching {
    /// Whether one of these nodes knows the content of a command.
    pub(crate) fn is_offered(&self, id: CommandId, nodes: NodeSet) -> bool {
        self.offers.iter().any(|(node, committed)| nodes.contains(*node) && committed.covers(id))
    }

    /// Forgets the request, and how long answers have taken. Patience only saves copies of large answers.
    fn begin_again(&mut self) {
        (self.asked, self.patience) = (None, Patience::default());
    }
}

impl<C: Command> Tunable for Replica<C> {
    fn tuned(self, tuning: Tuning) -> Self {
        self.with_quick_fetches(tuning.short_waits)
    }
}

impl<C: Command> Replica<C> {
    /// With `true`, a node waits long for the answer to a `Fetch` only while this answer may be large. Use this on a
    /// real network. Otherwise, the node doubles its wait after each lost request or answer, up to 64 heartbeats, and
    /// never shortens it. All commands that depend on the missed one wait as long. The default is `false`, so that
    /// earlier runs still replay.
    #[must_use]
    pub const fn with_quick_fetches(mut self, is_on: bool) -> Self {
        self.fetching.is_quick = is_on;
        self
    }

    /// Whether this node has executed all commands that it knows, and all other nodes have reported exactly these
    /// commands. Two nodes at rest with the same number of [executed](Self::executed) commands have the same state.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        let (known, offers) = (&self.instances.known, &self.fetching.offers);
        self.instances.executed.gapless == *known && self.others().iter().all(|node| offers.get(&node) == Some(known))
    }

    pub(crate) fn heartbeat(&mut self, out: &mut Effects<C>) {
        out.set_timer(Timer::Heartbeat);
        let (known, committed) = (self.instances.known.clone(), self.instances.committed.clone());
        // After a restart, the node must still have what it has offered.
        out.send_after_sync(self.others(), Message::Heartbeat { known, committed });
        if let Fetching { asked: Some((_, is_expected @ true)), patience, .. } = &mut self.fetching {
            *is_expected = !patience.is_over(false);
        }
        self.repeat_transfer(out);
        self.short.on_heartbeat(out);
    }

    /// Asks for the commands that the sender of a heartbeat had already at its last one. Newer ones may be on their
    /// way.
    pub(crate) fn compare(&mut self, from: NodeId, known: &Deps, committed: Deps, out: &mut Effects<C>) {
        self.instances.known.merge(known);
        let offered = self.fetching.offers.insert(from, committed).unwrap_or_default();
        if self.fetching.is_quick && !self.lacks_an_offer() {
            self.fetching.begin_again();
        }
        match self.fetching.asked {
            Some((_, true)) => {}
            // This node has not answered, so another one gets its turn.
            Some((node, false)) if node == from => self.fetching.asked = None,
            _ if self.transfers.is_receiving() => {}
            _ => self.fetch(from, &offered, out),
        }
    }

    fn lacks_an_offer(&self) -> bool {
        self.fetching.offers.values().flat_map(Deps::iter).any(|last| !self.instances.committed.covers(last))
    }

    fn fetch(&mut self, from: NodeId, offered: &Deps, out: &mut Effects<C>) {
        let missing = |owner| self.instances.missing(offered, owner).take(FETCHED);
        let ids: Vec<_> = self.quorums.members().iter().flat_map(missing).collect();
        if !ids.is_empty() {
            self.fetching.asked = Some((from, true));
            if self.fetching.is_quick {
                (self.fetching.wanted, self.fetching.received) = (ids.clone(), 0);
            }
            out.send(NodeSet::only(from), Message::Fetch { ids });
        }
    }

    /// Answers a request about a command that is committed here.
    pub(crate) fn remind(&self, to: NodeId, id: CommandId, out: &mut Effects<C>) {
        let commit = |content: &Content<C>| Message::Commit { id, content: content.clone() };
        out.send(NodeSet::only(to), self.content(id).map_or(Message::Gone { id }, commit));
    }

    fn content(&self, id: CommandId) -> Option<&Content<C>> {
        self.instances.content(id).or_else(|| self.kept.contents.get(&id))
    }

    pub(crate) fn send_commits(&self, to: NodeId, ids: &[CommandId], out: &mut Effects<C>) {
        if let Some(id) = ids.iter().find(|id| self.is_committed(**id) && self.content(**id).is_none()) {
            return self.remind(to, *id, out);
        }
        let contents = ids.iter().filter_map(|id| Some((*id, self.content(*id)?.clone())));
        for contents in chunks(contents, |(_, content)| bytes(content)).take(CHUNKS) {
            out.send(NodeSet::only(to), Message::Commits { contents });
        }
    }

    pub(crate) fn fetched(&mut self, contents: Vec<(CommandId, Content<C>)>, out: &mut Effects<C>) {
        let size: usize = contents.iter().map(|(_, content)| bytes(content)).sum();
        for (id, content) in contents {
            if !self.is_committed(id) {
                self.commit(id, content, out);
                self.fetching.asked = None;
                self.fetching.patience.is_over(true);
            }
        }
        if self.fetching.is_quick {
            self.fetching.received = self.fetching.received.saturating_add(size);
            if self.fetching.received < SMALL && self.fetching.wanted.iter().all(|id| self.is_committed(*id)) {
                self.fetching.begin_again();
            }
        }
    }
}

fn bytes<C: Command>(content: &Content<C>) -> usize {
    AROUND + content.command().map_or(0, C::bytes)
}

/// Groups items, so that each group fits into a message. A long item is a group of its own.
pub(crate) fn chunks<T>(items: impl Iterator<Item = T>, bytes: impl Fn(&T) -> usize) -> impl Iterator<Item = Vec<T>> {
    let mut items = items.peekable();
    core::iter::from_fn(move || {
        let first = items.next()?;
        let (mut size, mut chunk) = (bytes(&first), Vec::from([first]));
        while let Some(item) = items.next_if(|item| size + bytes(item) <= CHUNK) {
            size += bytes(&item);
            chunk.push(item);
        }
        Some(chunk)
    })
}

/// About the size of the numbers that belong to a command or a key, in bytes.
pub(crate) const AROUND: usize = 256;
/// The size of a message with old commands or with keys, in bytes, and the number of such answers to one `Fetch`.
const CHUNK: usize = 256 << 10;
const CHUNKS: usize = 16;
/// A copy of an answer with fewer bytes costs little.
const SMALL: usize = CHUNK / 8;
/// The maximum number of commands of one owner in a `Fetch`.
const FETCHED: usize = 1_024;
const KEPT_BYTES: usize = 32 << 20;
