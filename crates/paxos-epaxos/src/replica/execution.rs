//! The order of execution (Figure 1).
//!
//! Each committed command points to the conflicting commands that its dependencies cover. Of two conflicting commands,
//! at least one points to the other, but both can. So the graph has cycles. A node executes its strongly connected
//! components, each after those to which it points, and the commands of one component in the order of their IDs. All
//! nodes have the same graph, so they execute conflicting commands in the same order.
//!
//! # Why execution continues
//!
//! A command waits until all commands that it can reach are committed. If owners proposed conflicting commands without
//! a pause, each could depend on a newer one, and the first would wait for ever. So an owner begins its next command on
//! a key only when it has executed the last one. Then the graph from the last one is complete, and does not contain the
//! next one. So no path leads from a command to a later one of the same owner and key, and every path ends.
//!
//! With a pipeline, an owner has a few open commands on a key. Those that reach a waiting command wait too, and keep
//! their places. So the pipelines fill, no new command extends the paths, and they end as well.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::ops::RangeInclusive;

use paxos_messages::CommandId;
use paxos_process::NodeId;

use crate::{Command, Content, Effects, Output, Replica};

/// What a committed command waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Need {
    /// The keys of this command and of all earlier ones of its owner. A command whose key is unknown may conflict.
    Known(CommandId),
    /// The dependencies of this command.
    Committed(CommandId),
}

/// The committed commands that are not executed. Each is searched again only when its need is met.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Blocked {
    needs: BTreeMap<CommandId, Need>,
    by_need: BTreeMap<Need, BTreeSet<CommandId>>,
    /// Those that the end of this step searches.
    ready: BTreeSet<CommandId>,
}

impl Blocked {
    pub(crate) fn is_committed(&mut self, id: CommandId) {
        self.ready.insert(id);
        self.wake(Need::Committed(id)..=Need::Committed(id));
    }

    /// The keys of all commands of `owner` up to this number are known.
    pub(crate) fn is_known(&mut self, owner: NodeId, number: u64) {
        let (first, last) = CommandId::upto(owner, number).into_inner();
        self.wake(Need::Known(first)..=Need::Known(last));
    }

    /// Any need may be met.
    pub(crate) fn wake_all(&mut self) {
        self.by_need.clear();
        self.ready.extend(core::mem::take(&mut self.needs).into_keys());
    }

    fn wake(&mut self, needs: RangeInclusive<Need>) {
        for id in self.by_need.extract_if(needs, |_, _| true).flat_map(|(_, ids)| ids) {
            self.needs.remove(&id);
            self.ready.insert(id);
        }
    }

    fn block(&mut self, id: CommandId, need: Need) {
        self.needs.insert(id, need);
        self.by_need.entry(need).or_default().insert(id);
    }
}

impl<C: Command> Replica<C> {
    /// Executes all commands that no longer wait.
    pub(crate) fn execute(&mut self, out: &mut Effects<C>) {
        while let Some(id) = self.blocked.ready.pop_first() {
            if !self.instances.executed.contains(id) {
                self.search(id, out);
            }
        }
    }

    /// The commands that `id` points to, without those that are executed. The search takes the last one first. This is
    /// the oldest, so its path stays short.
    fn edges(&self, id: CommandId) -> Result<Vec<CommandId>, Need> {
        self.blocked.needs.get(&id).map_or(Ok(()), |need| Err(*need))?;
        let Content::Command(command, deps) = self.instances.content(id).ok_or(Need::Committed(id))? else {
            return Ok(Vec::new());
        };
        match deps.iter().find(|last| !self.instances.gapless.covers(*last)) {
            Some(last) => Err(Need::Known(last)),
            None => Ok(self.instances.conflicts(id, &command.access(), deps).into_iter().rev().collect()),
        }
    }

    /// Executes the components that `start` can reach, until one of them must wait. This is the path-based depth-first
    /// search (Gabow, 2000), without recursion: a node that catches up can have a very long path.
    fn search(&mut self, start: CommandId, out: &mut Effects<C>) {
        // The commands whose component is not complete, their positions in this list, and where each component begins.
        let (mut visited, mut positions, mut beginnings) = (Vec::new(), BTreeMap::new(), Vec::new());
        // The path from `start`: the position of each command, and the edges that the search has not followed yet.
        let (mut path, mut next) = (Vec::<(usize, Vec<CommandId>)>::new(), Some(start));
        loop {
            match next.map(|id| (id, positions.get(&id).copied())) {
                Some((id, _)) if self.instances.executed.contains(id) => {}
                // A cycle: all commands since this one are in its component.
                Some((_, Some(position))) => while beginnings.pop_if(|beginning| position < *beginning).is_some() {},
                Some((id, None)) => match self.edges(id) {
                    Ok(edges) => {
                        positions.insert(id, visited.len());
                        beginnings.push(visited.len());
                        path.push((visited.len(), edges));
                        visited.push(id);
                    }
                    // All visited commands reach this one, so they wait too.
                    Err(need) => {
                        visited.extend(self.instances.is_committed(id).then_some(id));
                        return visited.into_iter().for_each(|id| self.blocked.block(id, need));
                    }
                },
                None => {
                    if let Some(beginning) =
                        path.pop().and_then(|(position, _)| beginnings.pop_if(|last| *last == position))
                    {
                        let mut component = visited.split_off(beginning);
                        component.sort_unstable();
                        component.into_iter().for_each(|id| self.execute_one(id, out));
                    }
                }
            }
            let Some((_, edges)) = path.last_mut() else { return };
            next = edges.pop();
        }
    }

    fn execute_one(&mut self, id: CommandId, out: &mut Effects<C>) {
        let (content, asked) = (self.close(id), self.own.asked.remove(&id));
        let content = content.expect("only committed commands are searched");
        match (&content, asked) {
            (Content::Command(command, _), asked) => {
                let answer = self.keys.execute(id, command);
                out.emit(Output::Executed { id, command: command.clone(), answer, is_asked: asked.is_some() });
            }
            (Content::Noop, Some(command)) => self.own.repeat(command),
            (Content::Noop, None) => {}
        }
        self.kept.add(id, content);
    }

    /// Removes an executed command, and returns its content if it was committed here.
    pub(crate) fn close(&mut self, id: CommandId) -> Option<Content<C>> {
        let (instance, key) = self.instances.close(id);
        key.filter(|_| id.owner == self.id).into_iter().for_each(|key| self.own.release(key));
        instance?.committed
    }
}
