//! Snapshots: the state of all keys, for a checkpoint, and for a node that lacks forgotten commands.
//!
//! In a log, a newer snapshot contains everything that an older state contains. Here, two nodes can each have executed
//! commands that the other one lacks. If a node replaced its state, it would lose commands (mutant E9). If it refused
//! the snapshot, both could wait for each other for ever. So a node takes the later state of each key. The result is
//! the state after the commands of both nodes, because each has executed a command only together with those before it.

use alloc::{boxed::Box, vec::Vec};

use paxos_messages::{CommandId, multi::Patience};
use paxos_process::{NodeId, NodeSet};

use super::catch_up::{AROUND, chunks};
use crate::{Cell, Command, Effects, Message, Numbers, Output, Page, Record, Replica, instance::Executed};

type PageOf<C> = Page<<C as Command>::Key, <C as Command>::State>;

/// The snapshots that a node sends and receives.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Transfers<C: Command> {
    /// The commands in the snapshot that other nodes read, its pages, and the periods since the last request.
    outgoing: Option<(Executed, Vec<PageOf<C>>, u8)>,
    incoming: Option<Incoming<C>>,
    /// The pages of a snapshot in the log, until its last one.
    written: Vec<PageOf<C>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Incoming<C: Command> {
    from: NodeId,
    /// The command for which this node needs the snapshot.
    id: CommandId,
    pages: Vec<PageOf<C>>,
    has_progressed: bool,
    patience: Patience,
    /// The periods since the last page.
    silent: u8,
}

impl<C: Command> Incoming<C> {
    fn ask(&self, out: &mut Effects<C>) {
        let (snapshot, index) = self.pages.last().map_or((0, 0), |last| (last.snapshot, last.index + 1));
        out.send(NodeSet::only(self.from), Message::FetchPage { id: self.id, snapshot, index });
    }
}

impl<C: Command> Transfers<C> {
    pub(crate) const fn new() -> Self {
        Self { outgoing: None, incoming: None, written: Vec::new() }
    }

    pub(crate) const fn is_receiving(&self) -> bool {
        self.incoming.is_some()
    }

    /// Ends the transfers whose other side has stopped, or does not hear this node.
    pub(crate) fn end_unused(&mut self, running: NodeSet) {
        self.incoming.take_if(|incoming| {
            incoming.silent += 1;
            UNUSED < incoming.silent || !running.contains(incoming.from)
        });
        self.outgoing.take_if(|(.., unused)| {
            *unused += 1;
            UNUSED < *unused
        });
    }
}

impl<C: Command> Replica<C> {
    /// The state of this node. `numbers` selects what the pages say about the commands of each key.
    pub(crate) fn pages(&self, numbers: fn(&Numbers) -> Numbers) -> Vec<PageOf<C>> {
        let Executed { gapless, later } = &self.instances.executed;
        let cells = self.keys.cells.iter().map(|(key, cell)| {
            (key.clone(), Cell { state: cell.state.clone(), version: cell.version, numbers: numbers(&cell.numbers) })
        });
        let cells = cells.filter(|(_, cell)| cell.numbers != Numbers::default() || 0 < cell.version);
        let mut keys = chunks(cells, |(key, cell)| AROUND + C::bytes_of(key, &cell.state)).peekable();
        let mut later = chunks(later.iter().copied(), size_of_val).peekable();
        let (snapshot, mut pages) = (self.executed(), Vec::<PageOf<C>>::new());
        while pages.last().is_none_or(|last| last.end.is_none()) {
            let (index, parts) =
                (pages.len() as u32, (keys.next().unwrap_or_default(), later.next().unwrap_or_default()));
            let end =
                (keys.peek().is_none() && later.peek().is_none()).then(|| (gapless.clone(), numbers(&self.keys.all)));
            pages.push(Page { snapshot, index, keys: parts.0, later: parts.1, end });
        }
        pages
    }

    pub(crate) fn begin_transfer(&mut self, from: NodeId, id: CommandId, out: &mut Effects<C>) {
        if !self.transfers.is_receiving() {
            let incoming = Incoming {
                from,
                id,
                pages: Vec::new(),
                has_progressed: true,
                patience: Patience::default(),
                silent: 0,
            };
            self.transfers.incoming.insert(incoming).ask(out);
        }
    }

    pub(crate) fn repeat_transfer(&mut self, out: &mut Effects<C>) {
        self.transfers.incoming.take_if(|incoming| self.instances.is_committed(incoming.id));
        if let Some(incoming) = &mut self.transfers.incoming
            && incoming.patience.is_over(core::mem::take(&mut incoming.has_progressed))
        {
            incoming.ask(out);
        }
    }

    pub(crate) fn send_page(&mut self, to: NodeId, id: CommandId, snapshot: u64, index: u32, out: &mut Effects<C>) {
        let outgoing = self.transfers.outgoing.take().filter(|(executed, ..)| executed.contains(id));
        let (executed, pages, _) =
            outgoing.unwrap_or_else(|| (self.instances.executed.clone(), self.pages(Numbers::of_executed), 0));
        let page = pages.get(index as usize).filter(|page| page.snapshot == snapshot).unwrap_or(&pages[0]);
        // With the commands on the disk, the number of this snapshot means the same after a restart.
        out.send_after_sync(NodeSet::only(to), Message::Page(Box::new(page.clone())));
        self.transfers.outgoing = Some((executed, pages, 0));
    }

    pub(crate) fn receive_page(&mut self, from: NodeId, page: PageOf<C>, out: &mut Effects<C>) {
        let Some(incoming) = self.transfers.incoming.as_mut().filter(|incoming| incoming.from == from) else { return };
        let is_same = incoming.pages.last().is_some_and(|last| last.snapshot == page.snapshot);
        let expected = if is_same { incoming.pages.len() } else { 0 };
        if page.index as usize != expected {
            return;
        }
        let is_last = page.end.is_some();
        incoming.pages.truncate(expected);
        incoming.pages.push(page);
        (incoming.has_progressed, incoming.silent) = (true, 0);
        if !is_last {
            return incoming.ask(out);
        }
        let pages = self.transfers.incoming.take().into_iter().flat_map(|incoming| incoming.pages);
        pages.for_each(|page| self.write(Record::Page(Box::new(page)), out));
    }

    /// Merges a snapshot into the state when its last page is there. A crash can leave the first pages alone in the
    /// log.
    pub(crate) fn apply_page(&mut self, mut page: PageOf<C>, out: &mut Effects<C>) {
        let end = page.end.take();
        self.transfers.written.truncate(page.index as usize);
        self.transfers.written.push(page);
        let Some((gapless, all)) = end else { return };
        let cells = self.transfers.written.iter().flat_map(|page| &page.keys).map(|(_, cell)| &cell.numbers);
        cells.chain([&all]).flat_map(|numbers| numbers.seen.both()).for_each(|seen| self.keys.seen.merge(seen));
        self.keys.all.merge(&all);
        let mut executed = Vec::new();
        for Page { keys, later, .. } in core::mem::take(&mut self.transfers.written) {
            executed.extend(later);
            for (key, Cell { state, version, numbers }) in keys {
                self.keys.change(&key, |own| {
                    own.numbers.merge(&numbers);
                    if own.version < version {
                        (own.state, own.version) = (state, version);
                    }
                });
            }
        }
        let instances = &mut self.instances;
        gapless.iter().chain(executed.iter().copied()).for_each(|id| instances.known.add(id));
        instances.gapless.merge(&gapless);
        instances.committed.merge(&gapless);
        instances.executed.merge(&gapless, executed.into_iter());
        self.quorums.members().iter().for_each(|owner| instances.advance(owner));
        for id in instances.open.keys().copied().filter(|id| instances.executed.contains(*id)).collect::<Vec<_>>() {
            self.close(id);
            self.attempts.remove(&id);
            out.outputs.extend(self.own.asked.remove(&id).map(Output::Unknown));
        }
        self.blocked.wake_all();
        out.emit(Output::Installed);
    }
}

/// A transfer ends after this many periods of suspicion without a request or a page.
const UNUSED: u8 = 16;
