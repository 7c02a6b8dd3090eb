//! The profile of a search run: its nodes, its opening turns and the frequency of each fault. It also defines the
//! search's random number generator.
//!
//! In a *scatter* turn, a leader's proposals reach only a few nodes. In a *decide* turn, they reach a majority.
//!
//! Each run omits some kinds of fault, because one fault can hide a bug that another would expose (swarm testing; Groce
//! et al., ISSTA 2012).

use paxos_process::{NodeId, NodeSet};

use super::turn::Turn::{self, Decide, Scatter};
use crate::{
    Stage,
    plan::{Method, Plan},
    step::random,
};

/// The settings of one search run. Every chance is a percentage.
#[derive(Clone, Copy, Debug)]
pub(super) struct Profile {
    pub(super) nodes: NodeSet,
    /// The possible sequences of turns before the last decide turn.
    pub(super) openings: &'static [&'static [Turn]],
    /// The possible numbers of commands for the leader of a scatter turn.
    pub(super) command_counts: &'static [u64],
    /// The chance that none of that leader's proposals arrive.
    pub(super) isolation_chance: u64,
    /// The chance that only some of its proposals arrive, which leaves holes in the logs.
    pub(super) hole_chance: u64,
    /// The chance that an election avoids the nodes of the previous group.
    pub(super) different_voters_chance: u64,
    /// The chance that an old leader continues instead of a new one being elected.
    pub(super) old_leader_chance: u64,
    /// The chance that a leader's timers fire at the end of a turn.
    pub(super) base_heartbeat_chance: u64,
    /// The chance that only one kind of the leader's messages arrives at first, such as its proposals without its
    /// heartbeats.
    pub(super) one_kind_first_chance: u64,
    /// The chance that a message within a deciding majority is delayed.
    pub(super) delay_chance: u64,
    /// The chance that a message arrives a second time, either immediately or in a later turn.
    pub(super) duplication_chance: u64,
    /// The chance that messages from earlier turns arrive.
    pub(super) late_chance: u64,
    /// The chance that the messages within a group arrive in random order.
    pub(super) reorder_chance: u64,
    /// The chance that a client resends its command, so that the same value is proposed more than once.
    pub(super) retry_chance: u64,
    /// The chance that some nodes crash and restart in a turn.
    pub(super) crash_chance: u64,
    /// The chance that some disks stop syncing for the rest of a turn.
    pub(super) disk_stall_chance: u64,
    /// The chance that a candidate's disk doesn't sync during its turn.
    pub(super) candidate_stall_chance: u64,
    /// Whether a leader scatters its proposals to earlier leaders, one of which is the next candidate.
    pub(super) leaders_alternate: bool,
    /// Whether the candidate in a scatter turn reaches too few nodes to win.
    pub(super) loses_election: bool,
    /// Whether the candidate in a scatter turn times out while its messages are in flight.
    pub(super) times_out_early: bool,
    /// In a run with a long log, the number of commands that the first leader receives at once.
    pub(super) burst_size: Option<u64>,
    /// The number of commands that the first leader decides one at a time, before it receives any others.
    pub(super) sequential_commands: u64,
}

/// The numbers of commands in a long log. Each exceeds some of the limits that a design may place on a batch or a
/// number.
pub(super) const BURST_SIZES: [u64; 3] = [70, 270, 1_100];

impl Profile {
    /// Derives a plan's profile from its method and seed.
    pub(super) fn for_plan(plan: &Plan) -> Self {
        let mut random = Random::new(plan.seed);
        let baseline = Self::baseline(plan.stage, &mut random);

        match plan.method {
            Method::LongLogSearch => baseline.with_burst(BURST_SIZES[(plan.seed % BURST_SIZES.len() as u64) as usize]),
            Method::OldMessageSearch => baseline.with_old_messages(plan.stage, &mut random),
            Method::RoundSearch => Self {
                nodes: NodeSet::first(3),
                openings: &[&[], &[Scatter], &[Scatter], &[Scatter]],
                sequential_commands: BURST_SIZES[0],
                isolation_chance: 100,
                base_heartbeat_chance: random.one_of(&[0, 100, 100]),
                disk_stall_chance: 0,
                retry_chance: 0,
                ..baseline
            },
            Method::TimeoutSearch => Self {
                openings: &[&[Scatter]],
                times_out_early: true,
                old_leader_chance: 80,
                late_chance: 70,
                disk_stall_chance: 0,
                retry_chance: 0,
                ..baseline
            },
            _ => Self::pick_short_log_profile(baseline, plan.stage, &mut random),
        }
    }

    /// Returns a profile in which the first leader receives `burst_size` commands at once.
    fn with_burst(self, burst_size: u64) -> Self {
        // The longer logs get only a few runs, so keep those runs simple.
        let openings: &[&[Turn]] = if burst_size == BURST_SIZES[0] {
            &[&[], &[Scatter], &[Scatter; 2], &[Scatter; 2], &[Scatter; 2]]
        } else {
            &[&[], &[], &[], &[Scatter; 2]]
        };
        Self { openings, burst_size: Some(burst_size), isolation_chance: 90, disk_stall_chance: 0, ..self }
    }

    /// Picks one of the profiles of an ordinary search run. The last one needs restarts, so only stage 4 uses it.
    fn pick_short_log_profile(baseline: Self, stage: Stage, random: &mut Random) -> Self {
        let five_nodes = NodeSet::first(5);
        let profile_count = if stage == Stage::Restart { 6 } else { 5 };

        match random.below(profile_count) {
            // Leaders replace each other, and none of them gets a reply.
            0 => Self {
                openings: &[&[Scatter; 2], &[Scatter; 3], &[Scatter; 4], &[Scatter; 4]],
                isolation_chance: 100,
                ..baseline
            },
            // Proposals are lost, which leaves holes in the logs.
            1 => Self {
                openings: &[&[Scatter], &[Scatter], &[Scatter; 2]],
                command_counts: &[2, 2, 2, 3],
                hole_chance: 100,
                delay_chance: random.one_of(&[0, 40]),
                ..baseline
            },
            // An old leader keeps a minority, and late messages cross the partition.
            2 => Self {
                nodes: five_nodes,
                openings: &[&[Scatter], &[Decide, Scatter], &[Decide, Scatter]],
                base_heartbeat_chance: 80,
                late_chance: 70,
                crash_chance: baseline.crash_chance / 4,
                disk_stall_chance: 0,
                ..baseline
            },
            // A node leads again and receives the replies to its earlier attempt.
            3 => Self {
                nodes: five_nodes,
                openings: &[&[Scatter], &[Scatter; 2], &[Scatter; 2], &[Scatter, Decide]],
                command_counts: &[1, 1, 1, 4],
                isolation_chance: 15,
                different_voters_chance: random.one_of(&[40, 90]),
                late_chance: 60,
                ..baseline
            },
            4 => baseline.with_mixed_faults(random),
            // A node crashes with unsynced records and then repeats its attempt.
            _ => Self {
                openings: &[&[Scatter], &[Scatter], &[Scatter; 2]],
                different_voters_chance: 20,
                duplication_chance: 50,
                late_chance: random.one_of(&[0, 90]),
                candidate_stall_chance: 80,
                crash_chance: 20,
                disk_stall_chance: 0,
                ..baseline
            },
        }
    }

    /// The chance that a second node campaigns at the same time.
    pub(super) const fn rival_campaign_chance(&self) -> u64 {
        self.late_chance / 3
    }

    /// The chance that a campaign ends before its first replies arrive.
    pub(super) const fn abandoned_campaign_chance(&self) -> u64 {
        self.late_chance / 5
    }

    /// The chance that late messages reach a candidate before each hop of its campaign.
    pub(super) const fn late_chance_in_election(&self) -> u64 {
        self.late_chance / 2
    }

    /// The chance that late messages arrive at the end of a turn. It is lower after a scatter turn, where they would
    /// make the logs converge again.
    pub(super) const fn late_chance_after(&self, turn: Turn) -> u64 {
        if matches!(turn, Scatter) { self.late_chance / 6 } else { self.late_chance }
    }

    /// The chance that a leader sends heartbeats. It is lower for a scattering leader, whose heartbeats would spread
    /// its proposals.
    pub(super) const fn heartbeat_chance(&self, is_scattering: bool) -> u64 {
        if is_scattering { self.base_heartbeat_chance / 8 } else { self.base_heartbeat_chance }
    }

    /// Returns the profile with few faults on which all the others are based.
    fn baseline(stage: Stage, random: &mut Random) -> Self {
        let has_crashes = stage == Stage::Restart;
        Self {
            nodes: NodeSet::first(random.one_of(&[3, 3, 3, 3, 5])),
            openings: &[&[], &[Scatter], &[Scatter], &[Decide], &[Scatter; 2], &[Decide, Scatter], &[Scatter; 3]],
            command_counts: &[1],
            isolation_chance: 0,
            hole_chance: 0,
            different_voters_chance: 90,
            old_leader_chance: 0,
            base_heartbeat_chance: 0,
            one_kind_first_chance: 50,
            delay_chance: 0,
            duplication_chance: 0,
            late_chance: 0,
            reorder_chance: random.one_of(&[0, 50]),
            retry_chance: random.one_of(&[0, 0, 0, 50]),
            crash_chance: if has_crashes { random.one_of(&[20, 50, 80]) } else { 0 },
            disk_stall_chance: if has_crashes { random.one_of(&[0, 0, 15, 30]) } else { 0 },
            candidate_stall_chance: 0,
            leaders_alternate: false,
            loses_election: false,
            times_out_early: false,
            burst_size: None,
            sequential_commands: 0,
        }
    }

    /// Returns a profile that confronts a node with messages that it sent or received long ago, before its state
    /// changed.
    fn with_old_messages(self, stage: Stage, random: &mut Random) -> Self {
        let five_nodes =
            Self { nodes: NodeSet::first(5), late_chance: 100, disk_stall_chance: 0, retry_chance: 0, ..self };
        match (stage, random.below(4)) {
            // The node's disk stalled while messages were duplicated, and it restarted. Then the old leaders continue.
            (Stage::Restart, 0) => Self {
                nodes: NodeSet::first(3),
                openings: &[&[Scatter; 2]],
                isolation_chance: 100,
                old_leader_chance: 90,
                duplication_chance: 70,
                disk_stall_chance: 40,
                ..self
            },
            // The node has restarted.
            (Stage::Restart, _) => Self {
                openings: &[&[Scatter]],
                isolation_chance: 100,
                one_kind_first_chance: 80,
                crash_chance: 100,
                ..five_nodes
            },
            // The node lost an election and tries again.
            (_, 0) => Self {
                openings: &[&[Scatter]],
                loses_election: true,
                different_voters_chance: 0,
                late_chance: 0,
                ..five_nodes
            },
            // The node led, followed another leader, and now leads again.
            _ => Self {
                openings: &[&[Scatter; 2]],
                command_counts: &[1, 2, 3],
                leaders_alternate: true,
                late_chance: random.one_of(&[30, 100]),
                ..five_nodes
            },
        }
    }

    /// Returns a profile with a random mix of faults.
    fn with_mixed_faults(self, random: &mut Random) -> Self {
        Self {
            nodes: NodeSet::first(random.one_of(&[3, 3, 5])),
            command_counts: random.one_of::<&[u64]>(&[&[1], &[0, 1, 1], &[0, 1, 2, 2]]),
            isolation_chance: random.one_of(&[20, 60]),
            hole_chance: random.one_of(&[0, 50]),
            different_voters_chance: 50,
            old_leader_chance: random.one_of(&[0, 50]),
            base_heartbeat_chance: random.one_of(&[0, 50]),
            delay_chance: random.one_of(&[0, 0, 30]),
            duplication_chance: random.one_of(&[0, 40]),
            late_chance: random.one_of(&[0, 20, 50]),
            ..self
        }
    }
}

/// A random number generator. Each move has its own, so the grader can remove one move without affecting the others.
#[derive(Clone, Debug)]
pub(super) struct Random {
    state: u64,
}

impl Random {
    pub(super) const fn new(seed: u64) -> Self {
        Self { state: seed }
    }

    pub(super) fn below(&mut self, end: u64) -> u64 {
        self.state = random(&[self.state]);
        self.state % end
    }

    /// Returns true with a probability of `percent` in 100.
    pub(super) fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub(super) fn index(&mut self, len: usize) -> usize {
        self.below(len as u64) as usize
    }

    pub(super) fn one_of<T: Copy>(&mut self, options: &[T]) -> T {
        options[self.index(options.len())]
    }

    /// Picks a node, or returns `None` if the set is empty.
    pub(super) fn node(&mut self, nodes: NodeSet) -> Option<NodeId> {
        nodes.iter().nth(self.index(nodes.len().max(1)))
    }

    pub(super) fn shuffle<T>(&mut self, items: &mut [T]) {
        for end in 1..items.len() {
            items.swap(end, self.index(end + 1));
        }
    }
}
