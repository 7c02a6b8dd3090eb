//! Counters for each kind of event. They show whether a sweep has reached the rare states, because a fault that never
//! happened hasn't been tested.

use std::{fmt, str::FromStr};

use super::Aim;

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
                camel_case.chars().fold(String::new(), |word, letter| {
                    let dash = if letter.is_uppercase() && !word.is_empty() { "-" } else { "" };
                    format!("{word}{dash}{}", letter.to_lowercase())
                })
            }
        }
    };
}

kinds! {
    Lost, "messages lost", "A message was lost.";
    Copied, "messages twice", "A message arrived and a copy stayed in flight.";
    Late, "messages very late", "A message took much longer than others, so later messages overtook it.";
    Isolated, "one node cut off", "All links of a node were cut.";
    OneWay, "one direction cut", "A node could send messages and not receive any, or receive messages and not send any.";
    Halves, "two sides", "The cluster was split into two parts.";
    Bridge, "two sides and a bridge", "The cluster was split into two parts, but one node could still reach both.";
    Chain, "a chain", "Each node could only reach its neighbours in a line.";
    Ring, "a ring", "Each node could only reach its neighbours in a ring. With three nodes, only in one direction.";
    Flapped, "flapping links", "A link was cut and restored many times.";
    Clogged, "clogged links", "The messages on a link waited, and then all of them arrived.";
    Swizzled, "swizzle-clogs", "The links of some nodes were blocked one after the other, and restored in another order.";
    Paused, "pauses", "A node was paused for a while, without noticing it.";
    Slowed, "slow nodes", "Each step of a node took a long time for a while.";
    Drifted, "clocks that drift", "A node's clock ran too fast or too slow in a run.";
    TimerLate, "timers late", "A timer fired late.";
    Crashed, "crashes", "A node crashed.";
    AtBoundary, "crashes between effects", "A node crashed right after a step: its questions have left, its records are not stable, and its votes wait.";
    AllCrashed, "all crashed at once", "All nodes crashed at once.";
    Looped, "restart loops", "A node crashed again soon after its restart.";
    SyncFailed, "failed syncs", "A sync failed, and the process ended.";
    DiskFull, "full disks", "The disk was full, and the process ended.";
    Kept, "unsynced records kept", "A crash found unsynced records on the disk.";
    Torn, "torn writes", "A crash interrupted a write inside a record.";
    Zeroed, "zero-filled tails", "A crash left zeros in the place of unsynced records.";
    Hole, "holes in a write", "After a crash, a later part of a write was on disk, but not an earlier one.";
    Flipped, "flipped bits", "A bit of a synced record changed on disk.";
    Misdirected, "misdirected blocks", "A block was written in the place of another one.";
    Truncated, "logs cut to nothing", "A log lost nearly all of its bytes.";
    CutShort, "logs cut short", "A log lost its end, including records that its note covers.";
    Refused, "logs refused", "A log could not be opened when its node restarted.";
    Replaced, "disks replaced", "A node restarted with an empty disk, and knew this.";
    Recovered, "recoveries", "A log was opened again, and its records were read.";
    Checkpoint, "checkpoints", "A log was replaced by a shorter one.";
    Opened, "ballots opened", "A proposer opened a ballot.";
    Promised, "promises", "An acceptor promised a ballot.";
    Proposed, "proposals", "An elected proposer proposed a value.";
    Voted, "votes", "An acceptor voted.";
    Learned, "values learned", "A learner reported a chosen value.";
    Installed, "snapshots taken over", "A learner installed a snapshot.";
    Answered, "reads answered", "A node reported that a read may be answered.";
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
    by_kind: [u64; Kind::ALL.len()],
    by_aim: [u64; Aim::ALL.len()],
    /// The number of choices made.
    pub choices: u64,
    /// The number of messages delivered.
    pub delivered: u64,
}

impl Counts {
    /// Creates a set of counters that are all zero.
    #[must_use]
    pub const fn new() -> Self {
        Self { by_kind: [0; Kind::ALL.len()], by_aim: [0; Aim::ALL.len()], choices: 0, delivered: 0 }
    }

    pub(super) const fn increment(&mut self, kind: Kind) {
        self.by_kind[kind as usize] += 1;
    }

    /// The number of events of this kind.
    #[must_use]
    pub const fn of(&self, kind: Kind) -> u64 {
        self.by_kind[kind as usize]
    }

    pub(super) const fn increment_aim(&mut self, aim: Aim) {
        self.by_aim[aim as usize] += 1;
    }

    /// The number of targeted faults of this kind.
    #[must_use]
    pub const fn of_aim(&self, aim: Aim) -> u64 {
        self.by_aim[aim as usize]
    }

    /// Adds another run's counts to these.
    pub fn merge(&mut self, other: &Self) {
        for kind in Kind::ALL {
            self.by_kind[kind as usize] += other.of(kind);
        }
        for aim in Aim::ALL {
            self.by_aim[*aim as usize] += other.of_aim(*aim);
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
