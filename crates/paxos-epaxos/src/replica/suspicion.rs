//! When a node recovers a command. The paper assumes a failure detector.
//!
//! A wrong suspicion is safe, but it can turn a command into a no-op, which its owner must propose again. And two nodes
//! that recover the same command interrupt each other. So the nodes take turns, and are patient with an owner that
//! runs.

use alloc::{collections::BTreeMap, vec::Vec};
use core::mem;

use paxos_messages::{Ballot, CommandId};
use paxos_process::{NodeId, NodeSet};

use crate::{Command, Deps, Effects, Replica, Timer};

/// What a node has noticed in the current *period*, which is the time between two timeouts.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Suspicion {
    /// The senders of messages in this period, and in the last one.
    heard: NodeSet,
    heard_before: NodeSet,
    /// The owners of the commands that were committed in this period.
    advanced: NodeSet,
    /// The commands that were known when this period began.
    due: Deps,
    /// For how many periods each command has been in its highest ballot.
    ages: BTreeMap<CommandId, (Option<Ballot>, u64)>,
    /// How many commands of each owner have become no-ops since its last real one.
    no_ops: BTreeMap<NodeId, u8>,
}

impl Suspicion {
    pub(crate) fn new(members: NodeSet) -> Self {
        let (advanced, due, ages, no_ops) = Default::default();
        Self { heard: members, heard_before: members, advanced, due, ages, no_ops }
    }

    pub(crate) const fn hear(&mut self, from: NodeId) {
        self.heard.insert(from);
    }

    pub(crate) fn committed(&mut self, id: CommandId, is_no_op: bool) {
        self.advanced.insert(id.owner);
        if let Some(count) = self.no_ops.remove(&id.owner).or(Some(0)).filter(|_| is_no_op) {
            self.no_ops.insert(id.owner, MOST_DOUBLINGS.min(count + 1));
        }
    }

    /// The nodes that seem to run.
    pub(crate) const fn running(&self, me: NodeId) -> NodeSet {
        self.heard.union(self.heard_before).with(me)
    }
}

impl<C: Command> Replica<C> {
    /// A period ends.
    pub(crate) fn suspect(&mut self, out: &mut Effects<C>) {
        out.set_timer(Timer::Suspicion);
        let Suspicion { heard, heard_before, advanced, due, ages, .. } = &mut self.suspicion;
        *heard_before = mem::take(heard);
        let (due, ages, advanced) =
            (mem::replace(due, self.instances.known.clone()), mem::take(ages), mem::take(advanced));
        let (running, grace) = (self.suspicion.running(self.id), self.grace());
        for owner in self.quorums.members() {
            // An owner that commits has a quorum, so it finishes its other commands itself.
            if owner != self.id && running.contains(owner) && advanced.contains(owner) {
                continue;
            }
            for id in self.instances.missing(&due, owner).take(AT_ONCE).collect::<Vec<_>>() {
                let promised = self.instances.promised(id);
                let age = ages.get(&id).filter(|(ballot, _)| *ballot == promised).map_or(1, |(_, age)| age + 1);
                self.suspicion.ages.insert(id, (promised, age));
                // The owner repeats the requests of round 0 without end. A node without a majority would only
                // interrupt.
                if self.turn(id, promised, running, grace) <= age
                    && self.attempts.get(&id).is_none_or(|attempt| 0 < attempt.ballot.round)
                    && self.quorums.is_majority(running)
                {
                    self.recover(id, out);
                }
            }
        }
        self.transfers.end_unused(running);
    }

    /// After how many periods in the ballot `promised` this node recovers the command. The turns go round, from the
    /// node that has tried last, so that a node with bad links cannot take all of them. Each ballot gets more time.
    fn turn(&self, id: CommandId, promised: Option<Ballot>, running: NodeSet, grace: u8) -> u64 {
        let recovery = promised.filter(|ballot| 0 < ballot.round);
        let (round, last) = recovery.map_or((0, id.owner), |ballot| (ballot.round, ballot.node));
        let in_turn = running.iter().filter(|node| last <= *node).chain(running);
        let before = in_turn.take_while(|node| *node != self.id).count();
        let before = if last == self.id && 0 < round { running.len() } else { before } as u64;
        let no_ops = self.suspicion.no_ops.get(&id.owner).copied().unwrap_or(0);
        let turn = 1 + if running.contains(id.owner) { (4 * before) << no_ops } else { 2 * before };
        let turn = turn + if running.contains(last) { u64::from(grace) } else { 0 };
        round.saturating_add(turn + if self.fetching.is_offered(id, running) { FOR_FETCHING } else { 0 })
    }
}

/// The additional periods for a command that this node can fetch. The node that offers it may never answer.
const FOR_FETCHING: u64 = 8;
/// The maximum number of commands of one owner that a node begins to recover in one period.
const AT_ONCE: usize = 1_024;
/// Each no-op doubles the patience with a running owner, but only this often.
const MOST_DOUBLINGS: u8 = 3;
