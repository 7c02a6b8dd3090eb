//! Applies [`Step`]s to a simulated cluster. Besides the [`Choice`]s that the model checker explores, steps include
//! queued requests, disk backups, checkpoints and syncs that run in the background.

use std::{hash::Hash, sync::Arc};

use paxos_messages::Observed;
use paxos_process::NodeId;

use super::World;
use crate::{Choice, Happening, Step, StepOf, Watch, node::SyncCoverage};

impl<P: Observed + Clone + Hash> World<P> {
    /// Returns the reason why `step` is impossible in the current state, or `None` if it is possible.
    #[must_use]
    pub fn obstacle_of_step(&self, step: &StepOf<P>) -> Option<String> {
        // Most steps have the same precondition as some choice: `Crash` needs a running node, `Restart` a crashed one,
        // and `Sync` a node with unsynced records.
        match step {
            Step::Choose(choice) => self.obstacle(choice),
            Step::Hold(id, _) => self.obstacle(&Choice::Crash(*id)),
            Step::Copy(id) => self.position(*id).is_none().then(|| format!("there is no node {id}")),
            Step::Restore(id) => self.obstacle(&Choice::Restart(*id)).or_else(|| {
                let has_no_copy = self.nodes[self.expect_position(*id)].disk_copy.is_none();
                has_no_copy.then(|| format!("there is no copy of {id}'s disk\nhelp: make one earlier with `copy {id}`"))
            }),
            Step::Checkpoint(id) => self.obstacle(&Choice::Crash(*id)).or_else(|| {
                self.has_unsynced(*id)
                    .then(|| format!("{id} has unsynced records\nhelp: add `sync {id}` before this line"))
            }),
            Step::BeginSync(id) => self.obstacle(&Choice::Sync(*id)).or_else(|| {
                let sync_in_progress = self.nodes[self.expect_position(*id)].sync_in_progress;
                sync_in_progress
                    .map(|_| format!("{id} is already syncing\nhelp: finish that sync with `sync {id}` first"))
            }),
        }
    }

    /// Applies `step` and reports the resulting events to `watch`.
    ///
    /// # Panics
    ///
    /// If there is an [obstacle](Self::obstacle_of_step).
    pub fn take_step(&mut self, step: &StepOf<P>, watch: &mut (impl Watch<P> + ?Sized)) {
        self.take_step_dyn(step, &mut |happening: Happening<'_, P>| watch.see(happening));
    }

    /// The body of [`take_step`](Self::take_step), which is compiled once per protocol rather than once per observer.
    #[inline(never)]
    pub(crate) fn take_step_dyn(&mut self, step: &StepOf<P>, watch: &mut dyn Watch<P>) {
        match step {
            Step::Choose(choice) => self.apply_dyn(choice, watch),
            Step::Hold(id, request) => {
                self.record_request(*id, request, watch);
                self.node_mut(self.expect_position(*id)).held_requests.push(request.clone());
            }
            Step::Copy(id) => {
                let node = self.node_mut(self.expect_position(*id));
                node.disk_copy = Some(Arc::new(node.disk.clone()));
            }
            Step::Restore(id) => {
                let copy = self.disk_copy(*id).expect("there is a copy").clone();
                self.replace_disk(self.expect_position(*id), copy);
            }
            Step::BeginSync(id) => {
                let node = self.node_mut(self.expect_position(*id));
                node.sync_in_progress =
                    Some(SyncCoverage { record_count: node.unsynced.len(), message_count: node.held_messages.len() });
            }
            Step::Checkpoint(id) => {
                // A disk is represented as the process that its records restore, so rebuild it from the checkpoint.
                let node = self.node_mut(self.expect_position(*id));
                node.disk = P::clone(&node.blank_process);
                for record in node.process.checkpoint() {
                    node.disk.replay(record);
                }
            }
        }
    }

    /// Returns the process that replaying the latest copy of a node's disk would produce, if there is a copy.
    pub(crate) fn disk_copy(&self, id: NodeId) -> Option<&P> {
        self.nodes[self.expect_position(id)].disk_copy.as_deref()
    }
}
