//! What the steps that are no choices do to a world.

use std::{hash::Hash, sync::Arc};

use paxos_messages::Observed;
use paxos_process::NodeId;

use super::World;
use crate::{Choice, Happening, Step, StepOf, Watch};

impl<P: Observed + Clone + Hash> World<P> {
    /// The reason why `step` is not possible now. `None` if it is possible.
    #[must_use]
    pub fn obstacle_of_step(&self, step: &StepOf<P>) -> Option<String> {
        match step {
            Step::Choose(choice) => self.obstacle(choice),
            Step::Hold(id, _) => self.obstacle(&Choice::Crash(*id)), // both need a running node
            Step::Copy(id) => self.position(*id).is_none().then(|| format!("there is no node {id}")),
            Step::Restore(id) => self.obstacle(&Choice::Restart(*id)).or_else(|| {
                let is_missing = self.nodes[self.known(*id)].copy.is_none();
                is_missing.then(|| format!("there is no copy of {id}'s disk\nhelp: make one earlier with `copy {id}`"))
            }),
            Step::Checkpoint(id) => self.obstacle(&Choice::Crash(*id)).or_else(|| {
                self.has_unsynced(*id)
                    .then(|| format!("{id} has unsynced records\nhelp: add `sync {id}` before this line"))
            }),
            Step::BeginSync(id) => self.obstacle(&Choice::Sync(*id)).or_else(|| {
                let syncing = self.nodes[self.known(*id)].syncing;
                syncing.map(|_| format!("{id} is already syncing\nhelp: finish that sync with `sync {id}` first"))
            }),
        }
    }

    /// Applies `step`.
    ///
    /// # Panics
    ///
    /// If there is an [obstacle](Self::obstacle_of_step).
    pub fn take_step(&mut self, step: &StepOf<P>, watch: &mut (impl Watch<P> + ?Sized)) {
        self.carry_out_step(step, &mut |happening: Happening<'_, P>| watch.see(happening));
    }

    #[inline(never)]
    pub(crate) fn carry_out_step(&mut self, step: &StepOf<P>, watch: &mut dyn Watch<P>) {
        match step {
            Step::Choose(choice) => self.carry_out(choice, watch),
            Step::Hold(id, request) => {
                self.note_request(*id, request, watch);
                self.node(self.known(*id)).requests.push(request.clone());
            }
            Step::Copy(id) => {
                let node = self.node(self.known(*id));
                node.copy = Some(Arc::new(node.disk.clone()));
            }
            Step::Restore(id) => {
                let copy = self.copy(*id).expect("there is a copy").clone();
                self.replace_disk(self.known(*id), copy);
            }
            Step::BeginSync(id) => {
                let node = self.node(self.known(*id));
                node.syncing = Some((node.unsynced.len(), node.held.len()));
            }
            Step::Checkpoint(id) => {
                let node = self.node(self.known(*id));
                node.disk = P::clone(&node.blank);
                node.process.checkpoint().into_iter().for_each(|record| node.disk.replay(record));
            }
        }
    }

    /// The process that a replay of the last copy of a node's disk gives.
    pub(crate) fn copy(&self, id: NodeId) -> Option<&P> {
        self.nodes[self.known(id)].copy.as_deref()
    }
}
