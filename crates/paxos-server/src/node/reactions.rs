//! Updates the rest of a node after each step of its process: members, bookmark, disk format, recovery and readiness.
//!
//! The driver calls this through [`Observer`]. The process does not change, but files and connections do.

use std::sync::Arc;

use paxos_catalogue::StoreNode;
use paxos_kv::{Output, Request};
use paxos_node::Observer;
use paxos_process::{Event, NodeSet};

use crate::{
    data::bookmark::BookmarkFile,
    node::{event_log::EventLog, membership::Membership, monitor::Monitor, owner::Owner, recovery::Recovery},
};

/// The parts of a node that react to its process.
pub(crate) struct Reactions {
    pub(crate) log: EventLog,
    pub(crate) recovery: Recovery,
    /// `None` if the members cannot change.
    pub(crate) members: Option<Membership>,
    pub(crate) owner: Arc<dyn Owner>,
    pub(crate) monitor: Monitor,
    pub(crate) bookmark: BookmarkFile,
}

impl<R: StoreNode> Observer<R> for Reactions {
    fn stepping(&mut self, event: &Event<R::Message, R::Timer, Request>) {
        Observer::<R>::stepping(&mut self.monitor, event);
        Observer::<R>::stepping(&mut self.log, event);
    }

    /// Returns whether the members have ever changed. The driver then raises the disk format, so that a version with
    /// fixed members cannot open the log.
    fn stepped(&mut self, process: &R) -> bool {
        self.monitor.stepped(process);
        process.bookmark().into_iter().for_each(|bookmark| self.bookmark.note(bookmark));
        self.members.as_ref().is_some_and(|members| members.update(process))
    }

    fn sending(&mut self, to: NodeSet, message: &R::Message) {
        Observer::<R>::sending(&mut self.monitor, to, message);
        Observer::<R>::sending(&mut self.log, to, message);
    }

    fn appended(&mut self, record: &R::Record) {
        self.recovery.see::<R>(record);
        Observer::<R>::appended(&mut self.monitor, record);
        Observer::<R>::appended(&mut self.log, record);
    }

    fn synced(&mut self) {
        Observer::<R>::synced(&mut self.log);
    }

    fn telling(&mut self, output: &Output) {
        Observer::<R>::telling(&mut self.monitor, output);
        self.owner.told(output);
        Observer::<R>::telling(&mut self.log, output);
    }
}
