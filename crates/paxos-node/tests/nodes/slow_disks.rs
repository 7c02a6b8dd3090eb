//! Runs real Multi-Paxos nodes on slow disks, and checks that every vote they send would survive a power cut.

use std::{
    collections::BTreeSet,
    convert::Infallible,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use paxos_messages::{
    Slot, Timed, Timeouts, Tunable as _, Tuning,
    multi::{Message, Output, Record, Request},
};
use paxos_multi::{Options, Replica};
use paxos_node::{Disk, Matching, Node, Observer};
use paxos_process::{Event, EventOf, NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_testbed::eventually;

use crate::ClusterLayout;

type MultiReplica = Replica<String>;

/// A slow disk that stores only the slots of its node's votes. It also acts as the node's observer.
#[derive(Clone, Default)]
struct SlowDisk {
    /// Enables a deliberate bug, in which each finished sync releases votes that only the next sync makes durable. This
    /// is the typical bug in an event loop that keeps running during a sync, and the tests must be able to detect it.
    releases_votes_early: bool,
    state: Arc<Mutex<DiskState>>,
}

/// The contents of a [`SlowDisk`], and counts of what its node has done.
#[derive(Default)]
struct DiskState {
    /// Slots whose votes have been appended since the last sync.
    appended_slots: Vec<Slot>,
    /// Slots that the deliberate bug has reported as synced, although they aren't durable yet.
    falsely_synced_slots: Vec<Slot>,
    durable_slots: BTreeSet<Slot>,
    is_syncing: bool,
    /// The number of proposals that the node handled during a sync.
    proposals_during_sync: usize,
    /// The number of votes that were sent before they were durable.
    early_votes: usize,
    /// The number of commands that the node delivered during a sync, before they were durable on its own disk.
    unsynced_deliveries: usize,
}

impl Disk<Record<String>> for SlowDisk {
    type Error = Infallible;

    fn append(&mut self, record: &Record<String>) -> Result<(), Infallible> {
        if let Record::Accepted(slot, _) = record {
            self.state.lock().unwrap().appended_slots.push(*slot);
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        self.state.lock().unwrap().is_syncing = true;
        thread::sleep(Duration::from_millis(20));

        let state = &mut *self.state.lock().unwrap();
        let mut synced_slots = std::mem::take(&mut state.appended_slots);
        if self.releases_votes_early {
            // Hold these slots back until the next sync, and make only the previous sync's slots durable.
            std::mem::swap(&mut synced_slots, &mut state.falsely_synced_slots);
        }
        state.durable_slots.extend(synced_slots);
        state.is_syncing = false;
        Ok(())
    }

    fn is_long(&self) -> bool {
        false
    }

    fn checkpoint(&mut self, _: Vec<Record<String>>) -> Result<(), Infallible> {
        unreachable!("the log is never long")
    }
}

impl Observer<MultiReplica> for SlowDisk {
    /// Counts the proposals that the node handles during a sync.
    fn stepping(&mut self, event: &EventOf<MultiReplica>) {
        let state = &mut *self.state.lock().unwrap();
        let is_proposal = matches!(event, Event::Receive { message: Message::Accept { .. }, .. });
        state.proposals_during_sync += usize::from(is_proposal && state.is_syncing);
    }

    /// Counts the votes that are sent before they are durable.
    fn sending(&mut self, _: NodeSet, message: &Message<String>) {
        let state = &mut *self.state.lock().unwrap();
        // A message may combine several others, so check each of its parts.
        let parts = message.parts().map_or_else(|| vec![message.clone()], Iterator::collect);
        for part in parts {
            if let Message::Accepted { slot, .. } = part {
                state.early_votes += usize::from(!state.durable_slots.contains(&slot));
            }
        }
    }

    /// Counts the commands that are delivered during a sync, before they are durable on this disk.
    fn on_output(&mut self, output: &Output<String>) {
        let state = &mut *self.state.lock().unwrap();
        if let Output::Chosen { slot, .. } = output {
            state.unsynced_deliveries += usize::from(state.is_syncing && !state.durable_slots.contains(slot));
        }
    }
}

/// Proposes commands until the nodes have handled plenty of proposals during their syncs. Returns the number of votes
/// that were sent before they were durable.
fn count_early_votes(releases_votes_early: bool) -> usize {
    let layout = ClusterLayout::new();
    let members = NodeSet::first(3);
    let start_node = |id: NodeId| {
        let disk = SlowDisk { releases_votes_early, ..SlowDisk::default() };
        let replica =
            MultiReplica::new(id, Quorums::majority(members).unwrap(), Options::default()).tuned(Tuning::NONE);
        let durations = Box::new(|timer| Timed::length(timer, &Timeouts::default()));
        let config = layout.config(id, durations, Matching::<MultiReplica>::new(|_, _| true));
        (Node::start(config, replica, Vec::new(), disk.clone(), disk.clone()).unwrap(), disk.state)
    };
    let (nodes, disk_states): (Vec<_>, Vec<_>) = members.iter().map(start_node).unzip();
    let sum_over_disks =
        |count: fn(&DiskState) -> usize| disk_states.iter().map(|state| count(&state.lock().unwrap())).sum::<usize>();

    eventually("nodes deliver commands that their disks lack", || {
        for node in nodes.iter().cycle().take(30) {
            drop(node.handle().ask(Request::Propose("blue".into())));
            thread::sleep(Duration::from_millis(1)); // spreads the commands over the duration of a sync
        }
        sum_over_disks(|state| state.proposals_during_sync) > 30
            && sum_over_disks(|state| state.unsynced_deliveries) > 0
    });

    for node in &nodes {
        node.handle().stop();
    }
    for node in nodes {
        node.join().unwrap();
    }
    sum_over_disks(|state| state.early_votes)
}

#[test]
fn nodes_keep_working_during_syncs_without_sending_votes_early() {
    let releases_votes_early = false;
    assert_eq!(count_early_votes(releases_votes_early), 0);
}

#[test]
fn sending_votes_one_sync_early_is_detected() {
    let releases_votes_early = true;
    assert!(count_early_votes(releases_votes_early) > 0);
}
