//! The nodes of a searched run, and how frequent each fault is in it.
//!
//! Each run leaves out some kinds of faults, because one fault can hide what another one would show (swarm testing;
//! Groce and others, ISSTA 2012).

use paxos_process::{NodeId, NodeSet};

use super::turn::Turn::{self, Decide, Scatter};
use crate::{
    Stage,
    plan::{Method, Plan},
    step::random,
};

/// Frequencies are in percent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Style {
    pub(super) nodes: NodeSet,
    /// The turns before the last decision and its probe.
    pub(super) openings: &'static [&'static [Turn]],
    /// The numbers of commands for a leader that scatters its proposals.
    pub(super) commands: &'static [u64],
    /// None of the proposals of such a leader arrive, or only some of them.
    pub(super) isolated_leader: u64,
    pub(super) holes: u64,
    /// An election avoids the nodes that have talked last.
    pub(super) other_voters: u64,
    /// An old leader goes on, in place of an election.
    pub(super) old_leader_returns: u64,
    /// The timers of a leader fire at the end of a turn.
    pub(super) heartbeats: u64,
    /// Only one kind of the messages of a leader arrives at first, such as its proposals without its heartbeats.
    pub(super) one_kind_first: u64,
    /// A message of a deciding majority stays in flight.
    pub(super) delayed: u64,
    /// A message arrives, and its copy does too, at once or in a later turn.
    pub(super) repeated: u64,
    /// Messages of earlier turns arrive.
    pub(super) late: u64,
    /// The messages within a group arrive in any order.
    pub(super) reordered: u64,
    /// A client sends its command again, so that equal values meet.
    pub(super) retried: u64,
    pub(super) crashes: u64,
    /// Disks do not sync for the rest of a turn.
    pub(super) slow_disks: u64,
    /// The disk of a candidate does not sync in its turn.
    pub(super) slow_candidate: u64,
    /// A leader scatters its proposals to earlier leaders, and one of these is the next candidate.
    pub(super) leaders_alternate: bool,
    /// In place of a leader that scatters, a candidate talks with too few nodes.
    pub(super) loses_election: bool,
    /// In place of a leader that scatters, the timers of a candidate fire while its messages are in flight.
    pub(super) times_out_early: bool,
    /// The commands for the first leader, in a run with a long log.
    pub(super) burst: Option<u64>,
    /// Before these, the first leader gets this many commands, each after the last one is delivered.
    pub(super) rounds: u64,
}

/// The lengths of long logs. Each is above some limits that a design may have for a batch or a number.
pub(super) const BURSTS: [u64; 3] = [70, 270, 1_100];

impl Style {
    /// The style of a plan with this seed.
    pub(super) fn of(plan: &Plan) -> Self {
        let mut random = Random::new(plan.seed);
        let calm = Self::calm(plan.stage, &mut random);
        if plan.method == Method::LongSearch {
            let burst = BURSTS[(plan.seed % BURSTS.len() as u64) as usize];
            // The longer logs have only a few runs, so these are simple.
            let openings: &[&[Turn]] = match burst == BURSTS[0] {
                true => &[&[], &[Scatter], &[Scatter; 2], &[Scatter; 2], &[Scatter; 2]],
                false => &[&[], &[], &[], &[Scatter; 2]],
            };
            return Self { openings, burst: Some(burst), isolated_leader: 90, slow_disks: 0, ..calm };
        }
        if plan.method == Method::PastSearch {
            return calm.past(plan.stage, &mut random);
        }
        let three = Self { nodes: NodeSet::first(3), slow_disks: 0, retried: 0, ..calm };
        if plan.method == Method::RoundSearch {
            let openings: &[&[Turn]] = &[&[], &[Scatter], &[Scatter], &[Scatter]];
            let heartbeats = random.one_of(&[0, 100, 100]);
            return Self { openings, rounds: BURSTS[0], isolated_leader: 100, heartbeats, ..three };
        }
        if plan.method == Method::TimeoutSearch {
            let nodes = calm.nodes;
            return Self {
                nodes,
                openings: &[&[Scatter]],
                times_out_early: true,
                old_leader_returns: 80,
                late: 70,
                ..three
            };
        }
        let five = NodeSet::first(5);
        match random.below(if plan.stage == Stage::Restart { 6 } else { 5 }) {
            // Leaders replace each other, and none of them gets an answer.
            0 => Self {
                openings: &[&[Scatter; 2], &[Scatter; 3], &[Scatter; 4], &[Scatter; 4]],
                isolated_leader: 100,
                ..calm
            },
            // Proposals are lost, so logs have holes.
            1 => Self {
                openings: &[&[Scatter], &[Scatter], &[Scatter; 2]],
                commands: &[2, 2, 2, 3],
                holes: 100,
                delayed: random.one_of(&[0, 40]),
                ..calm
            },
            // An old leader keeps a minority, and old messages cross the border.
            2 => Self {
                nodes: five,
                openings: &[&[Scatter], &[Decide, Scatter], &[Decide, Scatter]],
                heartbeats: 80,
                late: 70,
                crashes: calm.crashes / 4,
                slow_disks: 0,
                ..calm
            },
            // A node leads again, and gets the answers to its earlier attempt.
            3 => Self {
                nodes: five,
                openings: &[&[Scatter], &[Scatter; 2], &[Scatter; 2], &[Scatter, Decide]],
                commands: &[1, 1, 1, 4],
                isolated_leader: 15,
                other_voters: random.one_of(&[40, 90]),
                late: 60,
                ..calm
            },
            4 => calm.mixed(&mut random),
            // A node crashes with unsynced records, and tries the same again.
            _ => Self {
                openings: &[&[Scatter], &[Scatter], &[Scatter; 2]],
                other_voters: 20,
                repeated: 50,
                late: random.one_of(&[0, 90]),
                slow_candidate: 80,
                crashes: 20,
                slow_disks: 0,
                ..calm
            },
        }
    }

    /// A second node campaigns at the same time.
    pub(super) const fn rival_campaigns(&self) -> u64 {
        self.late / 3
    }

    /// A campaign ends before its first answers arrive.
    pub(super) const fn abandoned_campaigns(&self) -> u64 {
        self.late / 5
    }

    /// Old messages reach a candidate, before each hop of its campaign.
    pub(super) const fn late_during_elections(&self) -> u64 {
        self.late / 2
    }

    /// Old messages arrive at the end of a turn. After a leader has scattered, they would make the logs equal again.
    pub(super) const fn late_after(&self, turn: Turn) -> u64 {
        if matches!(turn, Scatter) { self.late / 6 } else { self.late }
    }

    /// Heartbeats would spread what a leader has scattered.
    pub(super) const fn heartbeats_of(&self, is_scattering: bool) -> u64 {
        if is_scattering { self.heartbeats / 8 } else { self.heartbeats }
    }

    fn calm(stage: Stage, random: &mut Random) -> Self {
        let has_crashes = stage == Stage::Restart;
        Self {
            nodes: NodeSet::first(random.one_of(&[3, 3, 3, 3, 5])),
            openings: &[&[], &[Scatter], &[Scatter], &[Decide], &[Scatter; 2], &[Decide, Scatter], &[Scatter; 3]],
            commands: &[1],
            isolated_leader: 0,
            holes: 0,
            other_voters: 90,
            old_leader_returns: 0,
            heartbeats: 0,
            one_kind_first: 50,
            delayed: 0,
            repeated: 0,
            late: 0,
            reordered: random.one_of(&[0, 50]),
            retried: random.one_of(&[0, 0, 0, 50]),
            crashes: if has_crashes { random.one_of(&[20, 50, 80]) } else { 0 },
            slow_disks: if has_crashes { random.one_of(&[0, 0, 15, 30]) } else { 0 },
            slow_candidate: 0,
            leaders_alternate: false,
            loses_election: false,
            times_out_early: false,
            burst: None,
            rounds: 0,
        }
    }

    /// What a node has heard or said long ago meets a node that has changed since.
    fn past(self, stage: Stage, random: &mut Random) -> Self {
        let five = Self { nodes: NodeSet::first(5), late: 100, slow_disks: 0, retried: 0, ..self };
        match (stage, random.below(4)) {
            // Its disk was slow while messages arrived twice, and it has restarted. Then the old leaders go on.
            (Stage::Restart, 0) => Self {
                nodes: NodeSet::first(3),
                openings: &[&[Scatter; 2]],
                isolated_leader: 100,
                old_leader_returns: 90,
                repeated: 70,
                slow_disks: 40,
                ..self
            },
            // It has restarted.
            (Stage::Restart, _) => {
                Self { openings: &[&[Scatter]], isolated_leader: 100, one_kind_first: 80, crashes: 100, ..five }
            }
            // It has lost an election, and tries again.
            (_, 0) => Self { openings: &[&[Scatter]], loses_election: true, other_voters: 0, late: 0, ..five },
            // It has led, has followed another leader, and leads again.
            _ => Self {
                openings: &[&[Scatter; 2]],
                commands: &[1, 2, 3],
                leaders_alternate: true,
                late: random.one_of(&[30, 100]),
                ..five
            },
        }
    }

    /// Any mixture of faults.
    fn mixed(self, random: &mut Random) -> Self {
        Self {
            nodes: NodeSet::first(random.one_of(&[3, 3, 5])),
            commands: random.one_of::<&[u64]>(&[&[1], &[0, 1, 1], &[0, 1, 2, 2]]),
            isolated_leader: random.one_of(&[20, 60]),
            holes: random.one_of(&[0, 50]),
            other_voters: 50,
            old_leader_returns: random.one_of(&[0, 50]),
            heartbeats: random.one_of(&[0, 50]),
            delayed: random.one_of(&[0, 0, 30]),
            repeated: random.one_of(&[0, 40]),
            late: random.one_of(&[0, 20, 50]),
            ..self
        }
    }
}

/// A sequence of random numbers. Each move has its own, so the judge can remove one move without changing the others.
#[derive(Clone, Debug)]
pub(super) struct Random {
    last: u64,
}

impl Random {
    pub(super) const fn new(seed: u64) -> Self {
        Self { last: seed }
    }

    pub(super) fn below(&mut self, end: u64) -> u64 {
        self.last = random(&[self.last]);
        self.last % end
    }

    pub(super) fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub(super) fn position(&mut self, length: usize) -> usize {
        self.below(length as u64) as usize
    }

    pub(super) fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.position(all.len())]
    }

    /// `None` if the set is empty.
    pub(super) fn node(&mut self, nodes: NodeSet) -> Option<NodeId> {
        nodes.iter().nth(self.position(nodes.len().max(1)))
    }

    pub(super) fn shuffle<T>(&mut self, all: &mut [T]) {
        for end in 1..all.len() {
            all.swap(end, self.position(end + 1));
        }
    }
}
