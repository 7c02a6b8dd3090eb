//! Counters for each kind of event in a simulation. They show whether a series of runs has reached the rare states,
//! because a fault that never happened hasn't been tested.

use std::{fmt, str::FromStr};

use super::TargetedFault;

/// Defines [`Kind`] from a table of variants, report names and descriptions.
macro_rules! kinds {
    ($($kind:ident, $name:literal, $description:literal;)*) => {
        /// A kind of event in a simulation.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $(#[doc = $description] $kind,)*
        }

        impl Kind {
            /// All kinds, starting with the faults and their consequences and ending with the normal events.
            pub const ALL: [Self; [$(Self::$kind),*].len()] = [$(Self::$kind),*];

            /// The name used in reports. It must not change, because it is also the JSON key by which `paxos merge`
            /// adds up saved results.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$kind => $name,)* }
            }

            /// The name used on the command line, in kebab case, such as `one-way`.
            #[must_use]
            pub fn word(self) -> String {
                let camel_case = match self { $(Self::$kind => stringify!($kind),)* };
                camel_case.chars().fold(String::new(), |kebab_case, letter| {
                    let dash = if letter.is_uppercase() && !kebab_case.is_empty() { "-" } else { "" };
                    format!("{kebab_case}{dash}{}", letter.to_lowercase())
                })
            }
        }
    };
}

kinds! {
    Lost, "messages lost", "A message was lost.";
    Copied, "messages twice", "A message was duplicated: it was delivered, and a copy stayed in flight.";
    Late, "messages very late", "A message was delayed for much longer than usual, so later messages overtook it.";
    Isolated, "one node cut off", "A node was isolated by cutting all its links.";
    OneWay, "one direction cut", "A node could send messages but not receive them, or the other way round.";
    Halves, "two sides", "The cluster was partitioned into two sides.";
    Bridge, "two sides and a bridge",
        "The cluster was partitioned into two sides, but one node could still reach both.";
    Chain, "a chain", "The nodes formed a chain in which each could reach only its neighbours.";
    Ring, "a ring",
        "The nodes formed a ring in which each could reach only its neighbours. A ring of three is one-way.";
    Flapped, "flapping links", "A link was repeatedly cut and restored.";
    Clogged, "clogged links", "Links held their messages back for a while, and then delivered them all at once.";
    Swizzled, "swizzle-clogs", "Some nodes' links were clogged one after another and unclogged in a different order.";
    Paused, "pauses", "A node was paused for a while without noticing.";
    Slowed, "slow nodes", "A node took longer over each step for a while.";
    Drifted, "clocks that drift", "The nodes' clocks ran too fast or too slow. This is counted once per run.";
    TimerLate, "timers late", "A timer fired late.";
    Crashed, "crashes", "A node crashed.";
    AtBoundary, "crashes between effects",
        "A node crashed right after a step, once its requests had been sent but before its records were durable. \
         The votes that were waiting for those records were lost.";
    AllCrashed, "all crashed at once", "All nodes crashed at once.";
    Looped, "restart loops", "A node crashed again soon after restarting.";
    SyncFailed, "failed syncs", "A sync failed, which terminated the process.";
    DiskFull, "full disks", "A disk ran out of space, which terminated the process.";
    Kept, "unsynced records kept", "Some unsynced records survived a crash.";
    Torn, "torn writes", "A crash interrupted a write in the middle of a record.";
    Zeroed, "zero-filled tails", "A crash left zeros in place of unsynced records.";
    Hole, "holes in a write", "A crash left the later part of a write on disk, but not an earlier part.";
    Flipped, "flipped bits", "A bit of synced data was flipped on disk.";
    Misdirected, "misdirected blocks", "A block of the log was overwritten with another one.";
    Truncated, "logs cut to nothing", "A log was truncated to a few bytes.";
    CutShort, "logs cut short",
        "A log was truncated, losing records that it contained when it was last opened or replaced.";
    Refused, "logs refused", "Recovery rejected a damaged log, so its node couldn't restart from it.";
    Replaced, "disks replaced", "A node restarted with an empty disk, knowing that it had lost its data.";
    Recovered, "recoveries", "A log was reopened after a crash, and its records were read back.";
    Checkpoint, "checkpoints", "A log was replaced with a checkpoint.";
    Opened, "ballots opened", "A proposer opened a ballot.";
    Promised, "promises", "An acceptor promised a ballot.";
    Proposed, "proposals", "An elected proposer proposed a value.";
    Voted, "votes", "An acceptor voted.";
    Learned, "values learned", "A learner reported a chosen value.";
    Installed, "snapshots taken over", "A learner installed a snapshot.";
    Answered, "reads answered", "A node reported that a read may be served.";
}

impl Kind {
    /// The kinds of faults that can be disabled in a run. Every other kind is either a consequence of a fault or a
    /// normal event. Here, `Flipped` stands for any corruption of synced data.
    pub const FAULTS: [Self; 27] = {
        use Kind::*;
        [
            Lost, Copied, Late, Isolated, OneWay, Halves, Bridge, Chain, Ring, Flapped, Clogged, Swizzled, Paused,
            Slowed, Drifted, TimerLate, Crashed, AtBoundary, AllCrashed, Looped, SyncFailed, DiskFull, Torn, Zeroed,
            Hole, Flipped, Replaced,
        ]
    };
}

impl FromStr for Kind {
    type Err = String;

    /// Parses one of the [`FAULTS`](Self::FAULTS) from its [command-line name](Self::word).
    fn from_str(text: &str) -> Result<Self, String> {
        Self::FAULTS.into_iter().find(|kind| kind.word() == text).ok_or_else(|| {
            let valid_names: Vec<String> = Self::FAULTS.into_iter().map(Self::word).collect();
            format!("invalid fault {text:?}: expected one of {}", valid_names.join(", "))
        })
    }
}

/// The number of events of each kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counts {
    /// The count of each [`Kind`], indexed by its discriminant.
    by_kind: [u64; Kind::ALL.len()],
    /// The count of each kind of targeted fault ([`TargetedFault`]), indexed by its discriminant.
    by_targeted_fault: [u64; TargetedFault::ALL.len()],
    /// The number of choices made.
    pub choices: u64,
    /// The number of messages delivered.
    pub delivered: u64,
}

impl Counts {
    /// Creates a set of counters that are all zero.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            by_kind: [0; Kind::ALL.len()],
            by_targeted_fault: [0; TargetedFault::ALL.len()],
            choices: 0,
            delivered: 0,
        }
    }

    pub(super) const fn increment(&mut self, kind: Kind) {
        self.by_kind[kind as usize] += 1;
    }

    /// The number of events of this kind.
    #[must_use]
    pub const fn of(&self, kind: Kind) -> u64 {
        self.by_kind[kind as usize]
    }

    pub(super) const fn increment_targeted(&mut self, fault: TargetedFault) {
        self.by_targeted_fault[fault as usize] += 1;
    }

    /// The number of targeted faults of this kind.
    #[must_use]
    pub const fn of_targeted(&self, fault: TargetedFault) -> u64 {
        self.by_targeted_fault[fault as usize]
    }

    /// Adds another run's counts to these.
    pub fn merge(&mut self, other: &Self) {
        for kind in Kind::ALL {
            self.by_kind[kind as usize] += other.of(kind);
        }
        for fault in TargetedFault::ALL {
            self.by_targeted_fault[*fault as usize] += other.of_targeted(*fault);
        }
        self.choices += other.choices;
        self.delivered += other.delivered;
    }

    /// Iterates over all kinds and their counts.
    pub fn iter(&self) -> impl Iterator<Item = (Kind, u64)> {
        Kind::ALL.into_iter().map(|kind| (kind, self.of(kind)))
    }
}

impl Default for Counts {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
