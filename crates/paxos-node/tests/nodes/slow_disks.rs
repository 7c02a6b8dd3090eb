//! Real nodes of Multi-Paxos on slow disks. Each vote is compared with what a power cut would leave of the disk.

use std::{
    collections::BTreeSet,
    convert::Infallible,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use paxos_messages::{
    Slot, Timed, Timeouts,
    multi::{Message, Output, Record, Request},
};
use paxos_multi::{Options, Replica};
use paxos_node::{Disk, Matching, Node, Observer};
use paxos_process::{Event, EventOf, NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_testbed::eventually;

use crate::Places;

type Log = Replica<String>;

/// A disk that knows only the slots of its votes. It also observes its node.
#[derive(Clone, Default)]
struct Slow {
    /// The mutant, as a wrapper between the real loop and its disk: the end of each sync releases the votes of the next
    /// one. This is the typical mistake of a driver that goes on during a sync.
    is_one_sync_ahead: bool,
    seen: Arc<Mutex<Seen>>,
}

#[derive(Default)]
struct Seen {
    appended: Vec<Slot>,
    /// What the mutant has reported as synced.
    reported: Vec<Slot>,
    stable: BTreeSet<Slot>,
    is_syncing: bool,
    /// The proposals that the node has handled during a sync.
    late_proposals: usize,
    /// The votes that have left before they were stable.
    early_votes: usize,
    /// The commands that the node has delivered during a sync, and that its own disk lacked.
    unstable_commands: usize,
}

impl Disk<Record<String>> for Slow {
    type Error = Infallible;

    fn append(&mut self, record: &Record<String>) -> Result<(), Infallible> {
        if let Record::Accepted(slot, _) = record {
            self.seen.lock().unwrap().appended.push(*slot);
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        self.seen.lock().unwrap().is_syncing = true;
        thread::sleep(Duration::from_millis(20));
        let seen = &mut *self.seen.lock().unwrap();
        let mut group = std::mem::take(&mut seen.appended);
        if self.is_one_sync_ahead {
            std::mem::swap(&mut group, &mut seen.reported);
        }
        seen.stable.extend(group);
        seen.is_syncing = false;
        Ok(())
    }

    fn is_long(&self) -> bool {
        false
    }

    fn checkpoint(&mut self, _: Vec<Record<String>>) -> Result<(), Infallible> {
        unreachable!("the log is never long")
    }
}

impl Observer<Log> for Slow {
    fn stepping(&mut self, event: &EventOf<Log>) {
        let seen = &mut *self.seen.lock().unwrap();
        let is_proposal = matches!(event, Event::Receive { message: Message::Accept { .. }, .. });
        seen.late_proposals += usize::from(is_proposal && seen.is_syncing);
    }

    fn sending(&mut self, _: NodeSet, message: &Message<String>) {
        let seen = &mut *self.seen.lock().unwrap();
        for message in message.parts().map_or_else(|| vec![message.clone()], Iterator::collect) {
            if let Message::Accepted { slot, .. } = message {
                seen.early_votes += usize::from(!seen.stable.contains(&slot));
            }
        }
    }

    fn telling(&mut self, output: &Output<String>) {
        let seen = &mut *self.seen.lock().unwrap();
        if let Output::Chosen { slot, .. } = output {
            seen.unstable_commands += usize::from(seen.is_syncing && !seen.stable.contains(slot));
        }
    }
}

/// Proposes commands until the nodes have often voted during their syncs. Returns the number of early votes.
fn early_votes(is_one_sync_ahead: bool) -> usize {
    let (places, members) = (Places::new(), NodeSet::first(3));
    let start = |id: NodeId| {
        let disk = Slow { is_one_sync_ahead, ..Slow::default() };
        let log = Log::new(id, Quorums::majority(members).unwrap(), Options::default());
        let durations = Box::new(|timer| Timed::length(timer, &Timeouts::default()));
        let config = places.config(id, durations, Matching::<Log>::new(|_, _| true));
        (Node::start(config, log, Vec::new(), disk.clone(), disk.clone()).unwrap(), disk.seen)
    };
    let (nodes, seen): (Vec<_>, Vec<_>) = members.iter().map(start).unzip();
    let sum = |count: fn(&Seen) -> usize| seen.iter().map(|seen| count(&seen.lock().unwrap())).sum::<usize>();
    eventually("nodes deliver commands that their disks lack", || {
        for node in nodes.iter().cycle().take(30) {
            drop(node.handle().ask(Request::Propose("blue".into())));
            thread::sleep(Duration::from_millis(1)); // spreads the commands over a sync
        }
        30 < sum(|seen| seen.late_proposals) && 0 < sum(|seen| seen.unstable_commands)
    });
    nodes.iter().for_each(|node| node.handle().stop());
    nodes.into_iter().for_each(|node| node.join().unwrap());
    sum(|seen| seen.early_votes)
}

#[test]
fn nodes_work_during_their_syncs_and_no_vote_leaves_early() {
    assert_eq!(early_votes(false), 0);
}

#[test]
fn a_node_whose_votes_leave_one_sync_early_is_found() {
    assert!(0 < early_votes(true));
}
