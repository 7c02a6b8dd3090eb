//! Snapshots of the state of all keys. They are used for checkpoints, and to catch up a node that has missed commands
//! that its peers have discarded.
//!
//! With a log, a newer snapshot includes everything in an older state. In EPaxos, two nodes can each have executed
//! commands that the other hasn't. A node that replaced its state with a snapshot would lose commands (the bug that
//! script E9 in `paxos-mutants` demonstrates), and if it rejected the snapshot, the two nodes could wait for each other
//! forever. It therefore merges the snapshot, keeping the newer state of each key. The result reflects the commands of
//! both nodes, because a node executes a command only together with all those that precede it.
//!
//! A snapshot is split into *pages* that each fit in a message, and the receiver requests them one at a time. Idle
//! transfers expire after a number of *suspicion periods*, which are the intervals of the failure detector's timer.

use alloc::{boxed::Box, vec::Vec};

use paxos_messages::{CommandId, multi::RetryBackoff};
use paxos_process::{NodeId, NodeSet};

use super::catch_up::{METADATA_BYTES, chunks};
use crate::{Cell, Command, Effects, KeyCounters, Message, Output, Page, Record, Replica, instance::ExecutedSet};

type PageOf<C> = Page<<C as Command>::Key, <C as Command>::State>;

/// The snapshot transfers that a node has in progress, in both directions.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SnapshotTransfers<C: Command> {
    outgoing: Option<OutgoingSnapshot<C>>,
    incoming: Option<IncomingSnapshot<C>>,
    /// The pages that have been applied from records, held back until the last page of their snapshot follows.
    pending_pages: Vec<PageOf<C>>,
}

/// A snapshot that this node is serving to its peers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct OutgoingSnapshot<C: Command> {
    /// The commands that the snapshot includes.
    executed: ExecutedSet,
    pages: Vec<PageOf<C>>,
    /// The number of suspicion periods since a page was last requested.
    idle_periods: u8,
}

/// A snapshot that this node is downloading from a peer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct IncomingSnapshot<C: Command> {
    peer: NodeId,
    /// The missing command that made this node request the snapshot.
    needed_command: CommandId,
    pages: Vec<PageOf<C>>,
    /// Whether the transfer has started or received a page since the last heartbeat.
    has_progressed: bool,
    /// Counts heartbeats to decide when to retransmit the page request.
    backoff: RetryBackoff,
    /// The number of suspicion periods since the last page arrived.
    idle_periods: u8,
}

impl<C: Command> IncomingSnapshot<C> {
    fn request_next_page(&self, out: &mut Effects<C>) {
        let (snapshot, index) = self.pages.last().map_or((0, 0), |last| (last.snapshot, last.index + 1));
        out.send(NodeSet::only(self.peer), Message::FetchPage { id: self.needed_command, snapshot, index });
    }
}

impl<C: Command> SnapshotTransfers<C> {
    pub(crate) const fn new() -> Self {
        Self { outgoing: None, incoming: None, pending_pages: Vec::new() }
    }

    pub(crate) const fn is_receiving(&self) -> bool {
        self.incoming.is_some()
    }

    /// Drops a transfer that has been idle for too long, and a download from a peer that isn't in `live_nodes`. The
    /// peer has probably stopped or is no longer receiving this node's messages. Called once per suspicion period.
    pub(crate) fn drop_idle(&mut self, live_nodes: NodeSet) {
        self.incoming.take_if(|incoming| {
            incoming.idle_periods += 1;
            incoming.idle_periods > MAX_IDLE_PERIODS || !live_nodes.contains(incoming.peer)
        });

        self.outgoing.take_if(|outgoing| {
            outgoing.idle_periods += 1;
            outgoing.idle_periods > MAX_IDLE_PERIODS
        });
    }
}

impl<C: Command> Replica<C> {
    /// Splits this node's state into snapshot pages. `copy_counters` decides which of each key's command IDs they
    /// include.
    pub(crate) fn snapshot_pages(&self, copy_counters: fn(&KeyCounters) -> KeyCounters) -> Vec<PageOf<C>> {
        let ExecutedSet { prefix, after_gap } = &self.instances.executed;
        let copy_cell = |cell: &Cell<C::State>| Cell {
            state: cell.state.clone(),
            version: cell.version,
            counters: copy_counters(&cell.counters),
        };
        let cells = self.keys.cells.iter().map(|(key, cell)| (key.clone(), copy_cell(cell)));
        // Skip the keys whose copy holds nothing.
        let cells = cells.filter(|(_, cell)| cell.counters != KeyCounters::default() || cell.version > 0);

        let mut key_chunks = chunks(cells, |(key, cell)| METADATA_BYTES + C::bytes_of(key, &cell.state)).peekable();
        let mut id_chunks = chunks(after_gap.iter().copied(), size_of_val).peekable();

        // A snapshot is identified by its number of executed commands. Even an empty one has a last page.
        let snapshot_id = self.executed();
        let mut pages = Vec::<PageOf<C>>::new();
        while pages.last().is_none_or(|last| last.end.is_none()) {
            let index = pages.len() as u32;
            let page_keys = key_chunks.next().unwrap_or_default();
            let page_ids = id_chunks.next().unwrap_or_default();
            let is_last = key_chunks.peek().is_none() && id_chunks.peek().is_none();
            let end = is_last.then(|| (prefix.clone(), copy_counters(&self.keys.all_keys)));
            pages.push(Page { snapshot: snapshot_id, index, keys: page_keys, later: page_ids, end });
        }
        pages
    }

    /// Starts downloading a snapshot from a peer that has discarded command `id`, unless a download is already running.
    pub(crate) fn on_gone(&mut self, from: NodeId, id: CommandId, out: &mut Effects<C>) {
        if !self.transfers.is_receiving() {
            let incoming = IncomingSnapshot {
                peer: from,
                needed_command: id,
                pages: Vec::new(),
                has_progressed: true,
                backoff: RetryBackoff::default(),
                idle_periods: 0,
            };
            self.transfers.incoming.insert(incoming).request_next_page(out);
        }
    }

    /// Called at each heartbeat. Cancels the download if the missing command has been committed in the meantime, and
    /// otherwise retransmits the page request if it has timed out.
    pub(crate) fn retry_snapshot_download(&mut self, out: &mut Effects<C>) {
        self.transfers.incoming.take_if(|incoming| self.instances.is_committed(incoming.needed_command));
        if let Some(incoming) = &mut self.transfers.incoming
            && incoming.backoff.should_retry(core::mem::take(&mut incoming.has_progressed))
        {
            incoming.request_next_page(out);
        }
    }

    /// Sends the requested page, or the first page if the request is for a different snapshot. Takes a new snapshot if
    /// the current one doesn't include command `id`.
    pub(crate) fn on_fetch_page(
        &mut self,
        from: NodeId,
        id: CommandId,
        snapshot: u64,
        index: u32,
        out: &mut Effects<C>,
    ) {
        let reusable_snapshot = self.transfers.outgoing.take().filter(|outgoing| outgoing.executed.contains(id));
        let outgoing = reusable_snapshot.unwrap_or_else(|| OutgoingSnapshot {
            executed: self.instances.executed.clone(),
            pages: self.snapshot_pages(KeyCounters::of_executed),
            idle_periods: 0,
        });

        let requested_page = outgoing.pages.get(index as usize).filter(|page| page.snapshot == snapshot);
        let page = requested_page.unwrap_or(&outgoing.pages[0]);
        // Wait for the sync. Once the commands are durable, this snapshot's number means the same after a restart.
        out.send_after_sync(NodeSet::only(from), Message::Page(Box::new(page.clone())));
        self.transfers.outgoing = Some(OutgoingSnapshot { idle_periods: 0, ..outgoing });
    }

    /// Stores a downloaded page and requests the next one. After the last page, records and applies the whole snapshot.
    pub(crate) fn on_page(&mut self, from: NodeId, page: PageOf<C>, out: &mut Effects<C>) {
        let Some(incoming) = self.transfers.incoming.as_mut().filter(|incoming| incoming.peer == from) else { return };
        // Accept only the next page of the current snapshot, or the first page of another, which restarts the download.
        let is_same_snapshot = incoming.pages.last().is_some_and(|last| last.snapshot == page.snapshot);
        let expected_index = if is_same_snapshot { incoming.pages.len() } else { 0 };
        if page.index as usize != expected_index {
            return;
        }

        let is_last = page.end.is_some();
        incoming.pages.truncate(expected_index);
        incoming.pages.push(page);
        incoming.has_progressed = true;
        incoming.idle_periods = 0;
        if !is_last {
            return incoming.request_next_page(out);
        }

        let pages = self.transfers.incoming.take().into_iter().flat_map(|incoming| incoming.pages);
        for page in pages {
            self.persist_and_apply(Record::Page(Box::new(page)), out);
        }
    }

    /// Applies a page record. The snapshot is merged into the state only at its last page, because a crash can leave an
    /// incomplete snapshot in the log.
    pub(crate) fn apply_page(&mut self, mut page: PageOf<C>, out: &mut Effects<C>) {
        let end = page.end.take();
        // A first page discards whatever is left of an incomplete snapshot.
        self.transfers.pending_pages.truncate(page.index as usize);
        self.transfers.pending_pages.push(page);
        let Some((executed_prefix, global_counters)) = end else { return };

        // The commands that the snapshot lists as seen now count as seen here too.
        let pages = self.transfers.pending_pages.iter();
        let key_counters = pages.flat_map(|page| &page.keys).map(|(_, cell)| &cell.counters);
        for deps in key_counters.chain([&global_counters]).flat_map(|counters| counters.seen.reads_and_writes()) {
            self.keys.highest_seen.merge(deps);
        }
        self.keys.all_keys.merge(&global_counters);

        // Keep the newer state of each key.
        let mut executed_after_gap = Vec::new();
        for Page { keys, later: ids_after_gap, .. } in core::mem::take(&mut self.transfers.pending_pages) {
            executed_after_gap.extend(ids_after_gap);
            for (key, Cell { state, version, counters }) in keys {
                self.keys.update_cell(&key, |local_cell| {
                    local_cell.counters.merge(&counters);
                    if version > local_cell.version {
                        local_cell.state = state;
                        local_cell.version = version;
                    }
                });
            }
        }

        // Mark the snapshot's commands as executed.
        let instances = &mut self.instances;
        for id in executed_prefix.iter().chain(executed_after_gap.iter().copied()) {
            instances.highest_known.add(id);
        }
        instances.indexed_prefix.merge(&executed_prefix);
        instances.committed_prefix.merge(&executed_prefix);
        instances.executed.merge(&executed_prefix, executed_after_gap.into_iter());
        for owner in self.quorums.members() {
            instances.advance_prefixes(owner);
        }

        // Close the open instances that the snapshot includes.
        let included_ids: Vec<_> =
            instances.open.keys().copied().filter(|id| instances.executed.contains(*id)).collect();
        for id in included_ids {
            self.close_instance(id);
            self.attempts.remove(&id);
            out.outputs.extend(self.local_commands.in_flight.remove(&id).map(Output::Unknown));
        }

        self.execution_queue.wake_all();
        out.emit(Output::Installed);
    }
}

/// A transfer is dropped after this many suspicion periods without a request or a page.
const MAX_IDLE_PERIODS: u8 = 16;
