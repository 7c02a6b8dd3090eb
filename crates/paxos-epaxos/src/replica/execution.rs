//! Executes committed commands in dependency order (Figure 1 of the EPaxos\* paper).
//!
//! In the dependency graph, each committed command has an edge to every conflicting command that its dependencies
//! cover. Any two conflicting commands have an edge in at least one direction and may have both, so the graph can
//! contain cycles. A node executes each strongly connected component after the components that it depends on, and
//! executes the commands within a component in ID order. Since all nodes have the same graph, they execute conflicting
//! commands in the same order.
//!
//! # Why execution makes progress
//!
//! A command can't execute until every command reachable from it is committed. If nodes kept proposing conflicting
//! commands, each command could depend on a newer one, and the first would wait forever. To prevent this, an *owner*
//! (the node that proposes a command) starts its next command on a key only after executing its previous one. By then,
//! the graph reachable from the previous command is complete and doesn't include the next. No path can therefore lead
//! from a command to a later one with the same owner and key, which makes every path finite.
//!
//! With pipelining, an owner has a few unexecuted commands on a key. Any of them that can reach a blocked command is
//! blocked too, and keeps its place in the pipeline. Once the pipelines are full, no new command can extend the paths,
//! so they are finite in this case as well.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::ops::RangeInclusive;

use paxos_messages::CommandId;
use paxos_process::NodeId;

use crate::{Command, Content, Effects, Output, Replica};

/// The condition that a blocked command is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum WaitCondition {
    /// The keys of this command and of its owner's earlier commands must be known, because a command with an unknown
    /// key might conflict.
    KeysKnown(CommandId),
    /// This command must be committed, so that its dependencies are known.
    Committed(CommandId),
}

/// The commands that are committed but not yet executed. A blocked command is searched again only once the condition
/// that it is waiting for is met.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ExecutionQueue {
    /// The condition that each blocked command is waiting for.
    conditions: BTreeMap<CommandId, WaitCondition>,
    /// The inverse of `conditions`: the commands that are waiting for each condition.
    ids_by_condition: BTreeMap<WaitCondition, BTreeSet<CommandId>>,
    /// The commands to search at the end of the current step.
    ready: BTreeSet<CommandId>,
}

impl ExecutionQueue {
    /// Marks a newly committed command as ready, along with the commands that were waiting for it.
    pub(crate) fn notify_committed(&mut self, id: CommandId) {
        self.ready.insert(id);
        self.wake(WaitCondition::Committed(id)..=WaitCondition::Committed(id));
    }

    /// Wakes the commands that were waiting for the keys of `owner`'s commands up to `number`.
    pub(crate) fn notify_keys_known(&mut self, owner: NodeId, number: u64) {
        let (first, last) = CommandId::upto(owner, number).into_inner();
        self.wake(WaitCondition::KeysKnown(first)..=WaitCondition::KeysKnown(last));
    }

    /// Wakes every blocked command. Used after a snapshot, which may have met any of the conditions.
    pub(crate) fn wake_all(&mut self) {
        self.ids_by_condition.clear();
        self.ready.extend(core::mem::take(&mut self.conditions).into_keys());
    }

    /// Moves the commands that are waiting for any of `met_conditions` to the ready set.
    fn wake(&mut self, met_conditions: RangeInclusive<WaitCondition>) {
        for id in self.ids_by_condition.extract_if(met_conditions, |_, _| true).flat_map(|(_, ids)| ids) {
            self.conditions.remove(&id);
            self.ready.insert(id);
        }
    }

    fn block(&mut self, id: CommandId, condition: WaitCondition) {
        self.conditions.insert(id, condition);
        self.ids_by_condition.entry(condition).or_default().insert(id);
    }
}

impl<C: Command> Replica<C> {
    /// Executes every committed command that is no longer blocked.
    pub(crate) fn execute_ready(&mut self, out: &mut Effects<C>) {
        while let Some(id) = self.execution_queue.ready.pop_first() {
            if !self.instances.executed.contains(id) {
                self.execute_reachable(id, out);
            }
        }
    }

    /// Returns the unexecuted commands that `id` has an edge to, or the condition that must be met before they are
    /// known.
    ///
    /// The list is reversed so that the search, which pops from the end, visits the oldest command first. This keeps
    /// its path short.
    fn outgoing_edges(&self, id: CommandId) -> Result<Vec<CommandId>, WaitCondition> {
        if let Some(condition) = self.execution_queue.conditions.get(&id) {
            return Err(*condition);
        }

        let content = self.instances.committed_content(id).ok_or(WaitCondition::Committed(id))?;
        let Content::Command(command, deps) = content else { return Ok(Vec::new()) };

        match deps.iter().find(|dep| !self.instances.indexed_prefix.covers(*dep)) {
            Some(dep) => Err(WaitCondition::KeysKnown(dep)),
            None => Ok(self.instances.conflicts(id, &command.access(), deps).into_iter().rev().collect()),
        }
    }

    /// Executes the strongly connected components reachable from `start`, stopping at the first that is blocked.
    ///
    /// This is the path-based depth-first search of Gabow (2000). It avoids recursion, because the path can be very
    /// long on a node that is catching up.
    fn execute_reachable(&mut self, start: CommandId, out: &mut Effects<C>) {
        // The visited commands whose component is still incomplete.
        let mut stack = Vec::new();
        // The position of each visited command in `stack`.
        let mut positions = BTreeMap::new();
        // The positions in `stack` at which a component starts.
        let mut component_starts = Vec::new();
        // The current path from `start`, with each command's position and the edges that remain to be followed.
        let mut path = Vec::<(usize, Vec<CommandId>)>::new();
        // The command to visit next, or `None` to backtrack.
        let mut next_id = Some(start);

        loop {
            match next_id.map(|id| (id, positions.get(&id).copied())) {
                Some((id, _)) if self.instances.executed.contains(id) => {}
                // The edge closes a cycle, so every command visited since its target belongs to the target's component.
                Some((_, Some(position))) => {
                    while component_starts.pop_if(|component_start| *component_start > position).is_some() {}
                }
                // This is the first visit to the command, so extend the path with it.
                Some((id, None)) => match self.outgoing_edges(id) {
                    Ok(edges) => {
                        positions.insert(id, stack.len());
                        component_starts.push(stack.len());
                        path.push((stack.len(), edges));
                        stack.push(id);
                    }
                    // Every command on the stack can reach this one, so they are all blocked by the same condition.
                    Err(condition) => {
                        if self.instances.is_committed(id) {
                            stack.push(id);
                        }
                        for id in stack {
                            self.execution_queue.block(id, condition);
                        }
                        return;
                    }
                },
                // The last command on the path has no edges left. If it starts a component, that component is complete.
                None => {
                    if let Some((position, _)) = path.pop()
                        && let Some(component_start) = component_starts.pop_if(|candidate| *candidate == position)
                    {
                        let mut component = stack.split_off(component_start);
                        component.sort_unstable();
                        for id in component {
                            self.execute_command(id, out);
                        }
                    }
                }
            }

            let Some((_, edges)) = path.last_mut() else { return };
            next_id = edges.pop();
        }
    }

    /// Executes one command. If a local command was replaced by a no-op, it is queued to be proposed again.
    fn execute_command(&mut self, id: CommandId, out: &mut Effects<C>) {
        let content = self.close_instance(id);
        let local_command = self.local_commands.in_flight.remove(&id);
        let content = content.expect("only committed commands are searched");

        match (&content, local_command) {
            (Content::Command(command, _), local_command) => {
                let answer = self.keys.execute(id, command);
                out.emit(Output::Executed { id, command: command.clone(), answer, is_asked: local_command.is_some() });
            }
            (Content::Noop, Some(command)) => self.local_commands.requeue(command),
            (Content::Noop, None) => {}
        }

        self.retained.add(id, content);
    }

    /// Marks a command as executed, which frees its place in the pipeline if this node owns it. Returns the content if
    /// this node had committed it.
    pub(crate) fn close_instance(&mut self, id: CommandId) -> Option<Content<C>> {
        let (instance, key) = self.instances.close(id);
        if let Some(key) = key
            && id.owner == self.id
        {
            self.local_commands.release(key);
        }
        instance?.committed
    }
}
