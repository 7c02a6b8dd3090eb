//! The catalogue: the single list of all protocols, with their names and the processes that implement them.
//!
//! **This crate is internal and makes no guarantees to programs that import it.** Use `paxos-protocols` or a
//! protocol's own crate instead.
//!
//! A protocol either makes a single decision, replicates a log, replicates registers or orders conflicting commands
//! (see [`Purpose`]). Each is implemented as a *process*, a state machine without I/O. A *store* is a process that runs
//! the key-value service on top of one of these protocols.
//!
//! [`enter`] looks up a protocol or store by name and passes a [`Visitor`] the function that creates its processes.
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
//! /// Counts the records in the checkpoint of a newly created log node.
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

pub use header::{acceptors, find, options_for, tuning};
pub use paxos::messages::{Tunable, Tuning};
pub use visitor::{Decision, Graph, Log, Make, Register, Registered, StoreNode, Subject, Visitor, Word};

/// A catalogue entry, which describes one protocol on its own, without a store on top of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The protocol's name in scripts, in recorded runs and on the command line.
    pub name: &'static str,
    /// A short description.
    pub about: &'static str,
    /// The kind of protocol.
    pub purpose: Purpose,
    /// The path of the protocol's replica type, as it would appear in a `use` declaration.
    pub replica: &'static str,
    /// The names of the protocol-specific options that a script can set. See also [`has_limits`](Self::has_limits).
    pub options: &'static [&'static str],
}

impl Entry {
    /// Checks that the protocol supports this quorum rule.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if the rule isn't supported.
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

    /// Whether the protocol is a log that supports the `window` and `retain` options.
    #[must_use]
    pub fn has_limits(&self) -> bool {
        self.is_log() && self.name != "small"
    }
}

/// The kinds of protocol, classified by what the nodes agree on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Single-decree consensus, which chooses one value.
    Decision,
    /// A replicated log in which a leader proposes the value for each slot.
    Log,
    /// A leaderless replicated log, in which every node proposes commands.
    LogWithoutLeader,
    /// Replicated registers that are updated in place.
    Registers,
    /// A dependency graph that orders only conflicting commands.
    Graph,
}

/// All protocols. [`Protocol`] lists those that the key-value store can run on.
pub const ENTRIES: &[Entry] = {
    use Purpose::{Decision, Graph, Log, LogWithoutLeader, Registers};
    const LOG_BASIC_REPLICA: &str = "paxos_instances::OfBasic as Replica";
    const LOG_FAST_REPLICA: &str = "paxos_instances::OfFast as Replica";

    &[
        new_entry("basic", "Basic Paxos: single-decree consensus", Decision, "paxos_basic::Replica", &[]),
        new_entry("fast", "Fast Paxos: single-decree consensus", Decision, "paxos_fast::Replica", &[]),
        new_entry(
            "multi",
            "Multi-Paxos: a replicated log",
            Log,
            "paxos_multi::Replica",
            &["thrifty", "leases", "members"],
        ),
        new_entry("raft", "Raft: a replicated log", Log, "paxos_raft::Replica", &["leases", "members"]),
        new_entry(
            "cas",
            "CASPaxos: replicated registers and their clients",
            Registers,
            "paxos_cas::{Edit, Replica}",
            &["acceptors"],
        ),
        new_entry(
            "epaxos",
            "Egalitarian Paxos: only conflicting commands are ordered",
            Graph,
            "paxos_epaxos::{Note, Replica}",
            &["retain"],
        ),
        new_entry("log-basic", "Basic Paxos for each slot of a log", LogWithoutLeader, LOG_BASIC_REPLICA, &[]),
        new_entry("log-fast", "Fast Paxos for each slot of a log", LogWithoutLeader, LOG_FAST_REPLICA, &[]),
        new_entry("small", "Multi-Paxos in one file: the book's log", Log, "paxos_small::{Reads, Replica}", &[]),
    ]
};

/// Creates an entry from positional arguments, which keeps the table above compact.
const fn new_entry(
    name: &'static str,
    about: &'static str,
    purpose: Purpose,
    replica: &'static str,
    options: &'static [&'static str],
) -> Entry {
    Entry { name, about, purpose, replica, options }
}

/// Looks up a protocol by name. Returns `None` if the name is unknown or refers to a store.
#[must_use]
pub fn entry(name: &str) -> Option<&'static Entry> {
    ENTRIES.iter().find(|entry| entry.name == name)
}

/// The protocol that the key-value store runs on. It is part of a node's identity, which is stored on the node's disk
/// and sent to its peers.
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

/// The strings that identify a [`Protocol`] in different places.
struct Names {
    name: &'static str,
    title: &'static str,
    format_id: &'static str,
    store_name: &'static str,
    entry_name: &'static str,
}

impl Protocol {
    /// All protocols that a store can run on.
    pub const ALL: [Self; 6] = [Self::Multi, Self::Raft, Self::Basic, Self::Fast, Self::Cas, Self::Epaxos];

    const fn names(self) -> Names {
        let [name, title, format_id, store_name, entry_name] = match self {
            Self::Multi => ["multi", "Multi-Paxos", "paxos-log/1", "kv", "multi"],
            Self::Raft => ["raft", "Raft", "raft-log/1", "kv-raft", "raft"],
            Self::Basic => ["basic", "Basic Paxos for each slot", "basic-log/1", "kv-basic", "log-basic"],
            Self::Fast => ["fast", "Fast Paxos for each slot", "fast-log/1", "kv-fast", "log-fast"],
            Self::Cas => ["cas", "CASPaxos", "cas-registers/1", "kv-cas", "cas"],
            Self::Epaxos => ["epaxos", "Egalitarian Paxos", "epaxos-keys/1", "kv-epaxos", "epaxos"],
        };
        Names { name, title, format_id, store_name, entry_name }
    }

    /// The protocol's name on the command line and in files.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.names().name
    }

    /// The human-readable name, for messages to users.
    #[must_use]
    pub const fn title(self) -> &'static str {
        self.names().title
    }

    /// The format identifier of a node's records and messages, such as `paxos-log/1`. The version number increases
    /// whenever the format of the protocol, or of the `paxos-kv` commands that it carries, changes.
    #[must_use]
    pub const fn format_id(self) -> &'static str {
        self.names().format_id
    }

    /// The name that scripts and recorded runs use for a store on this protocol, such as `kv-raft`.
    #[must_use]
    pub const fn script_name(self) -> &'static str {
        self.names().store_name
    }

    /// The catalogue entry for the underlying protocol.
    #[must_use]
    pub fn entry(self) -> &'static Entry {
        entry(self.names().entry_name).expect("the catalogue has this entry")
    }

    /// Whether the protocol can recover a node that has lost its data. If it can't, such a node must not be restarted.
    #[must_use]
    pub const fn recovers_lost_disk(self) -> bool {
        matches!(self, Self::Multi)
    }

    /// The default quorum rule for a cluster that runs this protocol.
    #[must_use]
    pub const fn quorums(self) -> Rule {
        if matches!(self, Self::Fast) { Rule::Fast } else { Rule::Majority }
    }

    /// Whether the protocol has a leader. In a leaderless protocol, every node serves clients.
    #[must_use]
    pub const fn has_leader(self) -> bool {
        matches!(self, Self::Multi | Self::Raft)
    }

    /// Whether the protocol keeps a log, which it needs in order to run a custom state machine.
    #[must_use]
    pub const fn has_log(self) -> bool {
        !matches!(self, Self::Cas | Self::Epaxos)
    }

    /// Whether all nodes converge to the same state once clients stop sending requests. CASPaxos doesn't guarantee
    /// this.
    #[must_use]
    pub const fn converges(self) -> bool {
        !matches!(self, Self::Cas)
    }
}

/// Options for creating processes. Each protocol ignores the options that don't apply to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The options that all logs share.
    pub log: multi::Options,
    /// Whether a Multi-Paxos leader sends its proposals only to as many nodes as it needs for a quorum.
    pub thrifty: bool,
    /// Whether leaders use leases.
    pub leases: bool,
    /// The options of a log-based store. The Egalitarian Paxos store uses only `pipeline` and `batch_commands`. If
    /// `pipeline` is 0, that store keeps the defaults of [`Egalitarian::new`], as it does in scripts and recorded runs
    /// that don't specify a pipeline.
    pub store: paxos_kv::Options,
    /// The maximum number of client responses that each of a store's registers keeps. `None` selects the default.
    pub answers: Option<usize>,
}

/// Looks up a protocol by name and passes `visitor` the function that creates its processes.
///
/// `name` is either the name of an [`Entry`] or that of a store, as [`Protocol::script_name`] returns it. `V` is the
/// type of the values that the protocol chooses, except for registers and stores, which have their own value types.
/// Returns `None` if the name is unknown.
pub fn enter<V: Word, W: Visitor<V>>(name: &str, options: &Options, visitor: W) -> Option<W::Output> {
    let Options { log: log_options, thrifty, leases, store: store_options, answers: max_responses } = *options;
    let tuning = visitor.tuning();
    let store_tuning = visitor.tuning();

    Some(match name {
        "basic" => visitor.decision(basic::Replica::<V>::new),
        "fast" => visitor.decision(fast::Replica::<V>::new),
        "multi" => visitor.log(move |id, quorums| {
            multi::Replica::<V>::new(id, quorums, log_options).thrifty(thrifty).leased(leases).tuned(tuning)
        }),
        "small" => visitor.log(|id, quorums| small::Reads::new(small::Replica::<V>::new(id, quorums))),
        "raft" => visitor
            .log(move |id, quorums| raft::Replica::<V>::new(id, quorums, log_options).leased(leases).tuned(tuning)),
        "cas" => visitor.registers(cas::Replica::<char, cas::Edit, Vec<cas::Edit>>::new),
        "epaxos" => visitor
            .graph(move |id, quorums| epaxos::Replica::new(id, quorums).retaining(log_options.retain).tuned(tuning)),
        "log-basic" => {
            visitor.log_without_leader(move |id, quorums| OfBasic::<V>::new(id, quorums, log_options).tuned(tuning))
        }
        "log-fast" => {
            visitor.log_without_leader(move |id, quorums| OfFast::<V>::new(id, quorums, log_options).tuned(tuning))
        }
        "kv-cas" => visitor.store(move |id, quorums| match max_responses {
            None => Registers::new(id, quorums),
            Some(limit) => Registers::new(id, quorums).with_max_responses(limit),
        }),
        "kv-epaxos" => visitor.store(move |id, quorums| {
            let mut store = Egalitarian::new(id, quorums).retaining(log_options.retain).tuned(store_tuning);
            if store_options.pipeline > 0 {
                store = store
                    .pipelining(store_options.pipeline, store_options.batch_commands)
                    .sending_once(Egalitarian::LONG);
            }
            if let Some(limit) = max_responses { store.with_max_responses(limit) } else { store }
        }),
        _ => return enter_with::<Store, V, W>(name, options, visitor),
    })
}

/// Like [`enter`], but creates a service with the state `S` in place of the key-value store. Returns `None` if `name`
/// isn't the name of a log-based store, as [`Protocol::script_name`] returns it.
pub fn enter_with<S: State, V: Word, W: Visitor<V>>(name: &str, options: &Options, visitor: W) -> Option<W::Output> {
    let Options { log: log_options, thrifty, leases, store: store_options, .. } = *options;
    let tuning = visitor.tuning();

    Some(match name {
        "kv" => visitor.store(move |id, quorums| {
            let replica = multi::Replica::new(id, quorums, log_options)
                .thrifty(thrifty)
                .leased(leases)
                .with_equal_snapshots(true);
            Service::<_, S>::of(replica.changeable(Batch::CHANGES), store_options).changeable().tuned(tuning)
        }),
        "kv-raft" => visitor.store(move |id, quorums| {
            let replica = raft::Replica::new(id, quorums, log_options).leased(leases).with_equal_snapshots(true);
            Service::<_, S>::of(replica.changeable(Batch::CHANGES), store_options).changeable().tuned(tuning)
        }),
        "kv-basic" => visitor.store(move |id, quorums| {
            Service::<_, S>::of(OfBasic::new(id, quorums, log_options).with_equal_snapshots(true), store_options)
                .tuned(tuning)
        }),
        "kv-fast" => visitor.store(move |id, quorums| {
            Service::<_, S>::of(OfFast::new(id, quorums, log_options).with_equal_snapshots(true), store_options)
                .tuned(tuning)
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

    /// A visitor that reports whether a store's node can recover after losing its data.
    struct CanRecover {
        /// Identifies the node's first run after the data loss.
        incarnation: u64,
    }

    impl Visitor<String> for CanRecover {
        type Output = bool;

        fn store<P: StoreNode>(self, make: impl Make<P>) -> bool {
            let quorums = Quorums::fast(NodeSet::first(3)).unwrap();
            make(NodeId(1), quorums).without_memory(self.incarnation).is_some()
        }
    }

    #[test]
    fn recovers_lost_disk_is_true_only_for_protocols_that_can_recover() {
        for protocol in Protocol::ALL {
            let can_recover = enter(protocol.script_name(), &Options::default(), CanRecover { incarnation: 1 });
            assert_eq!(can_recover, Some(protocol.recovers_lost_disk()), "{protocol:?}");
        }
    }

    #[test]
    fn a_header_records_every_shipped_tuning_option() {
        let node_tuning = Tuning::SHIPPED.with_measured_lag();
        for (protocol, unsupported_option) in [(Protocol::Raft.script_name(), "asks_again"), ("kv", "early_answers")] {
            let mut header = paxos_run::Header::<()>::new(protocol, 3).unwrap();
            header.options.extend(options_for(protocol, node_tuning));

            let unsupported_options = [unsupported_option, "cumulative_replies"];
            let expected = node_tuning.names().filter(|name| !unsupported_options.contains(name));
            assert!(tuning(&header).names().eq(expected), "{protocol}");
            assert_eq!(Options::of(&header), Ok(Options::default()));
        }

        for protocol in ["log-basic", "log-fast", "kv-basic", "kv-fast"] {
            let is_recorded = options_for(protocol, Tuning::SHIPPED).any(|(name, _)| name == "cumulative_replies");
            assert!(is_recorded, "{protocol}");
        }
    }

    /// A visitor that reports which kind of protocol it was called with. It doesn't support stores.
    struct DetectPurpose;

    impl Visitor<String> for DetectPurpose {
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
    fn every_entry_creates_a_process_that_matches_its_purpose() {
        for entry in ENTRIES {
            assert_eq!(enter(entry.name, &Options::default(), DetectPurpose), Some(entry.purpose), "{entry:?}");
        }

        assert!(Protocol::ALL.iter().all(|protocol| ENTRIES.contains(protocol.entry())));
        assert_eq!(enter("none", &Options::default(), DetectPurpose), None);
    }
}
