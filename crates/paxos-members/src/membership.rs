//! Lets a replica recognise the membership changes in its log and keep track of the resulting configurations.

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

/// A replica whose membership can change.
#[doc(alias = "reconfiguration")]
pub trait Changeable {
    /// Returns this node's view of the membership, based only on chosen changes. `None` if the replica was created with
    /// a fixed membership.
    fn report(&self) -> Option<Report>;

    /// Returns the newest configuration that this node uses, which in Raft may not be chosen yet. The node needs a
    /// connection to each of the configuration's [nodes](Configuration::nodes). `None` if the replica was created with
    /// a fixed membership.
    fn configuration(&self) -> Option<&Configuration>;
}

/// Converts between membership changes and an application's commands, which have type `V`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Commands<V> {
    decode: Opaque<fn(&V) -> Option<Change>>,
    encode: Opaque<fn(&Change) -> V>,
}

impl<V> Commands<V> {
    /// Creates the conversion from two functions, which must be the same on all nodes of a log.
    ///
    /// `decode` returns the membership change that a command represents, or `None` for any other command. It is called
    /// for every command, so it should be fast. `encode` creates the command for a change.
    #[must_use]
    pub const fn new(decode: fn(&V) -> Option<Change>, encode: fn(&Change) -> V) -> Self {
        Self { decode: Opaque(decode), encode: Opaque(encode) }
    }
}

impl<V: fmt::Display + FromStr> Commands<V> {
    /// Represents each change by its text, such as `members 1: n1 n2 n4`. This suits commands that can hold any text,
    /// as in scripts. If `V` can't be parsed from such a text, the replica panics when it has to create a command.
    #[must_use]
    pub fn text() -> Self {
        let decode = |command: &V| command.to_string().parse().ok();
        let encode = |change: &Change| {
            let parsed = change.to_string().parse();
            parsed.unwrap_or_else(|_| panic!("cannot parse the membership change `{change}` as a command"))
        };
        Self::new(decode, encode)
    }
}

/// Wraps a function that is part of a process's state. Comparisons and hashes ignore the function, because it never
/// changes and its address differs from run to run.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub struct Opaque<F>(pub F);

impl<F> PartialEq for Opaque<F> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<F> Eq for Opaque<F> {}

impl<F> PartialOrd for Opaque<F> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<F> Ord for Opaque<F> {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}

impl<F> Hash for Opaque<F> {
    fn hash<H: Hasher>(&self, _: &mut H) {
        let Self(_) = self;
    }
}

impl<F> fmt::Debug for Opaque<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Function")
    }
}

/// One node's history of its log's configurations.
///
/// The node needs the earlier configurations to take snapshots and, in Raft, to roll back when a leader truncates its
/// log. The history needs no records of its own, because the changes are in the log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(bound = ""))]
pub struct Membership<V> {
    #[cfg_attr(feature = "serde", serde(skip))]
    commands: Commands<V>,
    /// The configurations in slot order, each paired with the slot from which it is valid: the one after its change, or
    /// the end of its snapshot. The initial configuration is never removed.
    configurations: Vec<(Slot, Configuration)>,
}

impl<V> Membership<V> {
    /// Creates the history of a log that contains no membership changes yet.
    #[must_use]
    pub fn new(initial: Configuration, commands: Commands<V>) -> Self {
        Self { commands, configurations: vec![(Slot(0), initial)] }
    }

    /// Returns the conversion between changes and commands.
    #[must_use]
    pub const fn commands(&self) -> &Commands<V> {
        &self.commands
    }

    /// Returns the membership change that `command` represents, if any.
    pub fn parse_change(&self, command: &V) -> Option<Change> {
        let Opaque(decode) = self.commands.decode;
        decode(command)
    }

    /// Returns the membership change that `entry` holds, if any.
    pub fn change(&self, entry: &Entry<V>) -> Option<Change> {
        if let Entry::Command(command) = entry { self.parse_change(command) } else { None }
    }

    /// Returns the command that represents `change`.
    #[must_use]
    pub fn command(&self, change: &Change) -> V {
        let Opaque(encode) = self.commands.encode;
        encode(change)
    }

    /// Returns the log's initial configuration.
    #[must_use]
    pub fn first(&self) -> &Configuration {
        let (_, initial) = &self.configurations[0];
        initial
    }

    /// Returns the configuration that results from all changes so far.
    #[must_use]
    pub fn newest(&self) -> &Configuration {
        self.at(Slot(u64::MAX))
    }

    /// Returns the configuration that results from the slots below `upto`.
    #[must_use]
    pub fn at(&self, upto: Slot) -> &Configuration {
        // The initial configuration is valid from slot 0, so the count is at least 1.
        let count = self.configurations.partition_point(|(valid_from, _)| *valid_from <= upto);
        let (_, configuration) = &self.configurations[count - 1];
        configuration
    }

    /// Applies the change in `slot`, which must come after all earlier changes. Returns whether the change had an
    /// effect.
    pub fn apply(&mut self, slot: Slot, change: &Change) -> bool {
        let Some(next) = self.newest().after(slot, change) else { return false };
        self.configurations.push((slot.next(), next));
        true
    }

    /// Checks that a leader could have proposed `change` as the next change in this history.
    ///
    /// A leader proposes only changes that have an effect, and one of them loses its effect only if another change with
    /// the same number comes first. If a change with a new number has none, this node's configuration therefore differs
    /// from the leader's, although both have applied the same log.
    ///
    /// # Panics
    ///
    /// Panics in that case, because the node was created with the wrong initial members or quorums.
    pub fn assert_follows(&self, change: &Change) {
        let Change::To(members) = change else { return };
        let newest = self.newest();
        assert!(
            members.number <= newest.members.number || newest.allows(members).is_ok(),
            "the log contains the change `{change}`, which cannot follow from this replica's initial `{}`\n\
             help: create every replica with the cluster's initial members and quorums, even if it joins later\n\
             help: to restart this node with the correct ones, keep all of its records except any `Identity`",
            self.first().members
        );
    }

    /// Rolls back the changes from `slot` onwards, after a Raft leader has truncated their entries.
    pub fn forget_from(&mut self, slot: Slot) {
        self.configurations.retain(|(valid_from, _)| *valid_from <= slot);
    }

    /// Encodes the configuration for a snapshot of the slots below `upto`. The snapshot must carry the configuration
    /// because it replaces the changes in those slots. Returns `None` if those slots contain no changes, so that the
    /// snapshot keeps the format that earlier versions can read.
    #[must_use]
    pub fn for_snapshot(&self, upto: Slot) -> Option<Bytes> {
        let configuration = self.at(upto);
        if configuration.members.number == 0 {
            return None;
        }
        Some(configuration.to_string().as_bytes().into())
    }

    /// Decodes the result of [`for_snapshot`](Self::for_snapshot). Returns `None` if the bytes aren't a valid
    /// configuration.
    #[must_use]
    pub fn of_snapshot(bytes: &Bytes) -> Option<Configuration> {
        String::from_utf8_lossy(bytes.as_slice()).parse().ok()
    }

    /// Records that a snapshot of the slots below `upto` has been installed. `configuration` is the result of the
    /// changes in those slots.
    pub fn install(&mut self, upto: Slot, configuration: Configuration) {
        let index = self.configurations.partition_point(|(valid_from, _)| *valid_from <= upto);
        self.configurations.insert(index, (upto, configuration));
    }
}
