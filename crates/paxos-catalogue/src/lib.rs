//! The catalogue: the single list of all protocols, with their names and the processes that implement them.
//!
//! A protocol either makes a single decision, replicates a log, replicates registers or orders conflicting commands
//! (see [`Purpose`]). Each is implemented as a *process*, a state machine without I/O, and so is a store built on a
//! protocol. [`enter`] looks up a protocol by name and passes a [`Visitor`] the function that creates its processes.
//! This lets scripts, simulations, the model checker and real nodes work with every protocol without keeping their own
//! lists.
//!
//! The `clap` feature lets you use [`Protocol`] as a command-line option. This example doesn't need it:
//!
//! ```toml
//! [dependencies]
//! paxos-catalogue = { git = "URL", rev = "COMMIT" }
//! paxos = { package = "paxos-protocols", git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos::{process::{NodeId, NodeSet}, quorums::Quorums};
//! use paxos_catalogue::{Log, Make, Options, Visitor, enter};
//!
//! /// Counts the records that a new node of a log would write into a checkpoint.
//! struct Records(Quorums);
//!
//! impl Visitor<String> for Records {
//!     type Output = usize;
//!
//!     fn log<P: Log<String>>(self, make: impl Make<P>) -> usize {
//!         make(NodeId(1), self.0).checkpoint().len()
//!     }
//! }
//!
//! let quorums = Quorums::majority(NodeSet::first(3))?;
//! for name in ["multi", "raft"] {
//!     assert_eq!(enter(name, &Options::default(), Records(quorums)), Some(0));
//! }
//! # Ok::<(), paxos::quorums::QuorumError>(())
//! ```
//!
//! `CONTRIBUTING.md` explains how to add a protocol.

mod header;
mod processes;
mod visitor;

use paxos::{
    basic, cas, epaxos, fast,
    instances::{OfBasic, OfFast},
    multi,
    quorums::Rule,
    raft, small,
};
use paxos_kv::{Batch, Service, State, Store};
use paxos_registers::{Egalitarian, Registers};
use serde::Deserialize;

pub use header::{acceptors, find, has_early_answers, has_receipts, has_short_waits, options_for, tuning};
pub use paxos::messages::{Tunable, Tuning};
pub use visitor::{Decision, Graph, Log, Make, Register, Registered, StoreNode, Subject, Visitor, Word};

/// A protocol without a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its name in scripts, in recorded runs and on the command line.
    pub name: &'static str,
    /// A short description.
    pub about: &'static str,
    /// The kind of the protocol.
    pub purpose: Purpose,
    /// The type of its replicas, as Rust programs import it.
    pub replica: &'static str,
    /// The names of the options that this protocol has in scripts. See also [`has_limits`](Self::has_limits).
    pub options: &'static [&'static str],
}

impl Entry {
    /// Checks that the protocol can use quorums with this rule.
    ///
    /// # Errors
    ///
    /// If it cannot. The error is for the user.
    pub const fn allows(&self, rule: Rule) -> Result<(), &'static str> {
        match (self.purpose, rule) {
            (Purpose::Graph, rule) if !matches!(rule, Rule::Majority) => {
                Err("Egalitarian Paxos derives its quorums from the number of nodes, so you can't specify them")
            }
            _ => Ok(()),
        }
    }

    /// Whether the protocol keeps a log.
    #[must_use]
    pub const fn is_log(&self) -> bool {
        matches!(self.purpose, Purpose::Log | Purpose::LogWithoutLeader)
    }

    /// Whether the protocol is a log with the options `window` and `retain`.
    #[must_use]
    pub fn has_limits(&self) -> bool {
        self.is_log() && self.name != "small"
    }
}

/// The kinds of protocols.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// It chooses one value.
    Decision,
    /// It chooses a value for each slot of a log, and has a leader.
    Log,
    /// It chooses a value for each slot of a log, and every node proposes commands.
    LogWithoutLeader,
    /// It changes registers in place.
    Registers,
    /// It orders only commands that conflict, by a graph of dependencies.
    Graph,
}

/// All protocols. [`Protocol`] lists the stores on them.
pub const ENTRIES: &[Entry] = {
    use Purpose::{Decision, Graph, Log, LogWithoutLeader, Registers};
    const OF_BASIC: &str = "paxos_instances::OfBasic as Replica";
    const OF_FAST: &str = "paxos_instances::OfFast as Replica";
    &[
        entry_of("basic", "Basic Paxos: single-decree consensus", Decision, "paxos_basic::Replica", &[]),
        entry_of("fast", "Fast Paxos: single-decree consensus", Decision, "paxos_fast::Replica", &[]),
        entry_of(
            "multi",
            "Multi-Paxos: a replicated log",
            Log,
            "paxos_multi::Replica",
            &["thrifty", "leases", "members"],
        ),
        entry_of("raft", "Raft: a replicated log", Log, "paxos_raft::Replica", &["leases", "members"]),
        entry_of(
            "cas",
            "CASPaxos: replicated registers and their clients",
            Registers,
            "paxos_cas::{Edit, Replica}",
            &["acceptors"],
        ),
        entry_of(
            "epaxos",
            "Egalitarian Paxos: only conflicting commands are ordered",
            Graph,
            "paxos_epaxos::{Note, Replica}",
            &["retain"],
        ),
        entry_of("log-basic", "Basic Paxos for each slot of a log", LogWithoutLeader, OF_BASIC, &[]),
        entry_of("log-fast", "Fast Paxos for each slot of a log", LogWithoutLeader, OF_FAST, &[]),
        entry_of("small", "Multi-Paxos in one file: the book's log", Log, "paxos_small::{Reads, Replica}", &[]),
    ]
};

const fn entry_of(
    name: &'static str,
    about: &'static str,
    purpose: Purpose,
    replica: &'static str,
    options: &'static [&'static str],
) -> Entry {
    Entry { name, about, purpose, replica, options }
}

/// The protocol with this name. `None` if there is none, or if it is the name of a store.
#[must_use]
pub fn entry(name: &str) -> Option<&'static Entry> {
    ENTRIES.iter().find(|entry| entry.name == name)
}

/// The protocol of the store. It is part of the identity of a node, on its disk and for the other nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// Multi-Paxos
    #[default]
    Multi,
    /// Raft
    Raft,
    /// Basic Paxos for each slot, without a leader
    Basic,
    /// Fast Paxos for each slot, without a leader
    Fast,
    /// CASPaxos: replicated registers without a log. Range queries are not supported
    Cas,
    /// Egalitarian Paxos: leaderless, and orders commands only if they use the same key
    Epaxos,
}

impl Protocol {
    /// All protocols of the store.
    pub const ALL: [Self; 6] = [Self::Multi, Self::Raft, Self::Basic, Self::Fast, Self::Cas, Self::Epaxos];

    /// The results of `name`, `title`, `words`, `world` and `entry`.
    const fn names(self) -> [&'static str; 5] {
        match self {
            Self::Multi => ["multi", "Multi-Paxos", "paxos-log/1", "kv", "multi"],
            Self::Raft => ["raft", "Raft", "raft-log/1", "kv-raft", "raft"],
            Self::Basic => ["basic", "Basic Paxos for each slot", "basic-log/1", "kv-basic", "log-basic"],
            Self::Fast => ["fast", "Fast Paxos for each slot", "fast-log/1", "kv-fast", "log-fast"],
            Self::Cas => ["cas", "CASPaxos", "cas-registers/1", "kv-cas", "cas"],
            Self::Epaxos => ["epaxos", "Egalitarian Paxos", "epaxos-keys/1", "kv-epaxos", "epaxos"],
        }
    }

    /// The name on the command line and in files.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.names()[0]
    }

    /// The name in texts for users.
    #[must_use]
    pub const fn title(self) -> &'static str {
        self.names()[1]
    }

    /// The version of the node's records and messages. The number grows when the format of the protocol changes, or the
    /// format of the `paxos-kv` commands in it.
    #[must_use]
    pub const fn words(self) -> &'static str {
        self.names()[2]
    }

    /// The name of a store on this protocol in recorded runs and scripts.
    #[must_use]
    pub const fn world(self) -> &'static str {
        self.names()[3]
    }

    /// The protocol without its store.
    #[must_use]
    pub fn entry(self) -> &'static Entry {
        entry(self.names()[4]).expect("the catalogue has this entry")
    }

    /// Whether the protocol can recover a node that has lost its data. If not, such a node must not be started again.
    #[must_use]
    pub const fn recalls(self) -> bool {
        matches!(self, Self::Multi)
    }

    /// The default quorums of a cluster.
    #[must_use]
    pub const fn quorums(self) -> Rule {
        if matches!(self, Self::Fast) { Rule::Fast } else { Rule::Majority }
    }

    /// Whether one node leads the others. Without a leader, every node answers clients.
    #[must_use]
    pub const fn has_leader(self) -> bool {
        matches!(self, Self::Multi | Self::Raft)
    }

    /// Whether the protocol keeps a log. Only then can it run a state machine of your own.
    #[must_use]
    pub const fn has_log(self) -> bool {
        !matches!(self, Self::Cas | Self::Epaxos)
    }

    /// Whether all nodes come to the same state when no client sends requests. Registers need not.
    #[must_use]
    pub const fn converges(self) -> bool {
        !matches!(self, Self::Cas)
    }
}

/// The options of the processes. Each protocol uses those that it has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The options of every log.
    pub log: multi::Options,
    /// Whether a leader of Multi-Paxos sends its proposals only to as many nodes as it needs.
    pub thrifty: bool,
    /// Whether leaders have leases.
    pub leases: bool,
    /// The options of a store on a log. The store on Egalitarian Paxos has `pipeline` and `batch_commands`. With a
    /// `pipeline` of 0, it is the plain [`Egalitarian::new`], as in the scripts and recorded runs that name no
    /// pipeline.
    pub store: paxos_kv::Options,
    /// The number of answers to clients that each register of a store keeps. `None` for the default number.
    pub answers: Option<usize>,
}

/// Gives `visitor` the function that creates the processes of a protocol. `name` is that of an [`Entry`], or the
/// [`world`](Protocol::world) of a store. The protocols decide about values of type `V`; registers and stores have
/// their own values. Returns `None` if there is no such protocol.
pub fn enter<V: Word, W: Visitor<V>>(name: &str, options: &Options, visitor: W) -> Option<W::Output> {
    let Options { log, thrifty, leases, store: limits, answers } = *options;
    let (tuning, of_store) = (visitor.tuning(), visitor::tuning_of_store(&visitor));
    Some(match name {
        "basic" => visitor.decision(basic::Replica::<V>::new),
        "fast" => visitor.decision(fast::Replica::<V>::new),
        "multi" => visitor.log(move |id, quorums| {
            multi::Replica::<V>::new(id, quorums, log).thrifty(thrifty).leased(leases).tuned(tuning)
        }),
        "small" => visitor.log(|id, quorums| small::Reads::new(small::Replica::<V>::new(id, quorums))),
        "raft" => {
            visitor.log(move |id, quorums| raft::Replica::<V>::new(id, quorums, log).leased(leases).tuned(tuning))
        }
        "cas" => visitor.registers(cas::Replica::<char, cas::Edit, Vec<cas::Edit>>::new),
        "epaxos" => {
            visitor.graph(move |id, quorums| epaxos::Replica::new(id, quorums).retaining(log.retain).tuned(tuning))
        }
        "log-basic" => visitor.log_without_leader(move |id, quorums| OfBasic::<V>::new(id, quorums, log)),
        "log-fast" => visitor.log_without_leader(move |id, quorums| OfFast::<V>::new(id, quorums, log)),
        "kv-cas" => visitor.store(move |id, quorums| match answers {
            None => Registers::new(id, quorums),
            Some(answers) => Registers::new(id, quorums).remembering(answers),
        }),
        "kv-epaxos" => visitor.store(move |id, quorums| {
            let mut store = Egalitarian::new(id, quorums).retaining(log.retain).tuned(of_store);
            if 0 < limits.pipeline {
                store = store.pipelining(limits.pipeline, limits.batch_commands).sending_once(Egalitarian::LONG);
            }
            if let Some(answers) = answers { store.remembering(answers) } else { store }
        }),
        _ => return enter_with::<Store, V, W>(name, options, visitor),
    })
}

/// Like [`enter`], for a service with the state `S` instead of the key-value store. Returns `None` if `name` is not the
/// [`world`](Protocol::world) of a store on a log.
pub fn enter_with<S: State, V: Word, W: Visitor<V>>(name: &str, options: &Options, visitor: W) -> Option<W::Output> {
    let Options { log, thrifty, leases, store, .. } = *options;
    let tuning = visitor::tuning_of_store(&visitor);
    Some(match name {
        "kv" => visitor.store(move |id, quorums| {
            let replica =
                multi::Replica::new(id, quorums, log).thrifty(thrifty).leased(leases).with_equal_snapshots(true);
            Service::<_, S>::of(replica.changeable(Batch::CHANGES), store).changeable().tuned(tuning)
        }),
        "kv-raft" => visitor.store(move |id, quorums| {
            let replica = raft::Replica::new(id, quorums, log).leased(leases).with_equal_snapshots(true);
            Service::<_, S>::of(replica.changeable(Batch::CHANGES), store).changeable().tuned(tuning)
        }),
        "kv-basic" => visitor.store(move |id, quorums| {
            Service::<_, S>::of(OfBasic::new(id, quorums, log).with_equal_snapshots(true), store).tuned(tuning)
        }),
        "kv-fast" => visitor.store(move |id, quorums| {
            Service::<_, S>::of(OfFast::new(id, quorums, log).with_equal_snapshots(true), store).tuned(tuning)
        }),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use paxos::{
        process::{NodeId, NodeSet},
        quorums::Quorums,
    };

    use super::*;

    /// Whether a node that has lost its data can recover. `life` is the number of its start.
    struct Recovers {
        life: u64,
    }

    impl Visitor<String> for Recovers {
        type Output = bool;

        fn store<P: StoreNode>(self, make: impl Make<P>) -> bool {
            let quorums = Quorums::fast(NodeSet::first(3)).unwrap();
            make(NodeId(1), quorums).without_memory(self.life).is_some()
        }
    }

    #[test]
    fn protocols_with_a_recovery_rule_are_marked() {
        for protocol in Protocol::ALL {
            let recovers = enter(protocol.world(), &Options::default(), Recovers { life: 1 });
            assert_eq!(recovers, Some(protocol.recalls()), "{protocol:?}");
        }
    }

    #[test]
    fn a_header_records_each_switch_of_a_real_node() {
        for (protocol, unused) in [(Protocol::Raft.world(), "asks_again"), ("kv", "early_answers")] {
            let mut header = paxos_run::Header::<()>::new(protocol, 3).unwrap();
            header.options.extend(options_for(protocol, Tuning::SHIPPED));
            assert!(tuning(&header).names().eq(Tuning::SHIPPED.names().filter(|name| *name != unused)), "{protocol}");
            assert_eq!(Options::of(&header), Ok(Options::default()));
        }
    }

    /// Returns the kind of a protocol without a store.
    struct Exists;

    impl Visitor<String> for Exists {
        type Output = Purpose;

        fn decision<P: Decision<String>>(self, _: impl Make<P>) -> Purpose {
            Purpose::Decision
        }

        fn log<P: Log<String>>(self, _: impl Make<P>) -> Purpose {
            Purpose::Log
        }

        fn log_without_leader<P: Log<String>>(self, _: impl Make<P>) -> Purpose {
            Purpose::LogWithoutLeader
        }

        fn registers<P: Registered>(self, _: impl Make<P>) -> Purpose {
            Purpose::Registers
        }

        fn graph<P: Graph>(self, _: impl Make<P>) -> Purpose {
            Purpose::Graph
        }
    }

    #[test]
    fn every_entry_has_a_process_of_its_kind() {
        for entry in ENTRIES {
            assert_eq!(enter(entry.name, &Options::default(), Exists), Some(entry.purpose), "{entry:?}");
        }
        assert!(Protocol::ALL.iter().all(|protocol| ENTRIES.contains(protocol.entry())));
        assert_eq!(enter("none", &Options::default(), Exists), None);
    }
}
