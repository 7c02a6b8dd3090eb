//! How a replica finds the changes in its log, and remembers their results.

use alloc::{
    string::{String, ToString},
    vec,
    vec::Vec,
};
use core::{
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    str::FromStr,
};

use paxos_messages::{Bytes, Slot, multi::Entry};

use crate::{Change, Configuration, Report};

/// A replica whose members can change.
pub trait Changeable {
    /// What this node knows about the members, as far as their changes are chosen. `None` if the replica was created
    /// with fixed members.
    fn report(&self) -> Option<Report>;

    /// The newest configuration that this node uses. A driver needs connections to its [nodes](Configuration::nodes).
    /// In Raft, it may not be chosen yet. `None` if the replica was created with fixed members.
    fn configuration(&self) -> Option<&Configuration>;
}

/// How the commands of an application, of type `V`, represent changes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Commands<V> {
    read: Function<fn(&V) -> Option<Change>>,
    write: Function<fn(&Change) -> V>,
}

impl<V> Commands<V> {
    /// `read` returns the change that a command is, or `None` for all other commands. It is called for each command, so
    /// it should be quick. `write` creates the command for a change. All nodes of a log need the same functions.
    #[must_use]
    pub const fn new(read: fn(&V) -> Option<Change>, write: fn(&Change) -> V) -> Self {
        Self { read: Function(read), write: Function(write) }
    }
}

impl<V: fmt::Display + FromStr> Commands<V> {
    /// For commands that can be any text, as in scripts: a change is its text, such as `members 1: n1 n2 n4`. The
    /// replica panics when it must create a command, if `V` cannot be such a text.
    #[must_use]
    pub fn text() -> Self {
        Self::new(
            |command| command.to_string().parse().ok(),
            |change| {
                change
                    .to_string()
                    .parse()
                    .unwrap_or_else(|_| panic!("cannot parse the membership change `{change}` as a command"))
            },
        )
    }
}

/// A function in the state of a process. It never changes, and its address differs between runs. So comparisons and
/// hashes ignore it.
#[derive(Clone, Copy)]
pub struct Function<F>(pub F);

impl<F> PartialEq for Function<F> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<F> Eq for Function<F> {}

impl<F> PartialOrd for Function<F> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<F> Ord for Function<F> {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}

impl<F> Hash for Function<F> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<F> fmt::Debug for Function<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Function")
    }
}

/// The configurations of a log on one node. The node needs the earlier ones for its snapshots, and in Raft when a
/// leader removes entries. They need no records, because the log contains the changes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(bound = ""))]
pub struct Membership<V> {
    #[cfg_attr(feature = "serde", serde(skip))]
    commands: Commands<V>,
    /// Each configuration, with the slot after its change, in slot order. The first members are never removed.
    configurations: Vec<(Slot, Configuration)>,
}

impl<V> Membership<V> {
    /// Creates the membership of a log without changes.
    #[must_use]
    pub fn new(first: Configuration, commands: Commands<V>) -> Self {
        Self { commands, configurations: vec![(Slot(0), first)] }
    }

    /// How commands represent changes.
    #[must_use]
    pub const fn commands(&self) -> &Commands<V> {
        &self.commands
    }

    /// The change that `command` is, if it is one.
    pub fn recognise(&self, command: &V) -> Option<Change> {
        self.commands.read.0(command)
    }

    /// The change that `entry` is, if it is one.
    pub fn change(&self, entry: &Entry<V>) -> Option<Change> {
        if let Entry::Command(command) = entry { self.recognise(command) } else { None }
    }

    /// The command for `change`.
    #[must_use]
    pub fn command(&self, change: &Change) -> V {
        self.commands.write.0(change)
    }

    /// The configuration with which the log has begun.
    #[must_use]
    pub fn first(&self) -> &Configuration {
        &self.configurations[0].1
    }

    /// The configuration after all changes so far.
    #[must_use]
    pub fn newest(&self) -> &Configuration {
        self.at(Slot(u64::MAX))
    }

    /// The configuration after all slots below `upto`.
    #[must_use]
    pub fn at(&self, upto: Slot) -> &Configuration {
        &self.configurations[self.configurations.partition_point(|(end, _)| *end <= upto) - 1].1
    }

    /// Applies the change in `slot`, which is after all earlier changes. Returns whether it has an effect.
    pub fn apply(&mut self, slot: Slot, change: &Change) -> bool {
        self.newest().after(slot, change).map(|next| self.configurations.push((slot.next(), next))).is_some()
    }

    /// Takes back the changes from `slot` on, because a leader of Raft has removed their entries.
    pub fn forget_from(&mut self, slot: Slot) {
        self.configurations.retain(|(end, _)| *end <= slot);
    }

    /// What a snapshot of the slots below `upto` must carry, because it replaces their changes. Returns `None` if they
    /// contain no change: the snapshot then has the form that earlier versions can read.
    #[must_use]
    pub fn for_snapshot(&self, upto: Slot) -> Option<Bytes> {
        let text = Some(self.at(upto)).filter(|at| 0 < at.members.number)?.to_string();
        Some(text.as_bytes().into())
    }

    /// Reads the result of [`for_snapshot`](Self::for_snapshot). Returns `None` if the bytes are no configuration.
    #[must_use]
    pub fn of_snapshot(bytes: &Bytes) -> Option<Configuration> {
        String::from_utf8_lossy(bytes.as_slice()).parse().ok()
    }

    /// A snapshot of the slots below `upto` was installed, and `configuration` is the result of their changes.
    pub fn install(&mut self, upto: Slot, configuration: Configuration) {
        let place = self.configurations.partition_point(|(end, _)| *end <= upto);
        self.configurations.insert(place, (upto, configuration));
    }
}
