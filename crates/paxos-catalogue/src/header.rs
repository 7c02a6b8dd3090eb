//! Reads the process options, tuning and quorums from the *header* of a script or recorded run.
//!
//! The header names the protocol, gives the cluster's quorums, and lists options as pairs of a name and a number. A
//! flag is enabled if its number isn't 0. `kv` and the names that start with `kv-` refer to the key-value store on top
//! of a protocol.

use paxos::{
    messages::Tuning,
    process::NodeSet,
    quorums::{Quorums, Rule},
};
use paxos_run::Header;

use crate::{Entry, Options, Protocol, entry};

impl Options {
    /// Reads the options from `header`. Omitted options have the same defaults as in `paxos node`, except that the
    /// Egalitarian Paxos store has a [pipeline](Self::store) only if the header specifies one.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if the protocol doesn't support one of the options, or if a value is invalid.
    pub fn of<I>(header: &Header<I>) -> Result<Self, String> {
        let is_egalitarian = header.protocol == Protocol::Epaxos.script_name();
        let mut supported = match find(&header.protocol) {
            Some((entry, _)) if is_egalitarian => [entry.options, &["pipeline", "batch_commands"]].concat(),
            Some((entry, is_store)) if is_store && entry.is_log() => {
                [LOG_OPTIONS, STORE_OPTIONS, entry.options].concat()
            }
            Some((entry, is_store)) if !is_store && entry.has_limits() => [LOG_OPTIONS, entry.options].concat(),
            Some((entry, is_store)) if !is_store => entry.options.to_vec(),
            _ => Vec::new(),
        };
        supported.extend(tuning_options(&header.protocol));
        if let Some(name) = header.options.keys().find(|name| !supported.contains(&name.as_str())) {
            let supported_list =
                if supported.is_empty() { "no options".to_owned() } else { format!("only {}", supported.join(", ")) };
            return Err(format!("unknown option `{name}`: protocol {} accepts {supported_list}", header.protocol));
        }

        let defaults = Self::default();
        let option_or = |name: &str, default: u64| header.options.get(name).copied().unwrap_or(default);
        let usize_option_or =
            |name: &str, default: usize| usize::try_from(option_or(name, default as u64)).unwrap_or(usize::MAX);

        if option_or("window", 1) == 0 {
            return Err("invalid value for option `window`: expected at least 1".to_owned());
        }
        let has_batch_limit = header.options.contains_key("batch_commands");
        if is_egalitarian && has_batch_limit && option_or("pipeline", 0).min(option_or("batch_commands", 0)) == 0 {
            return Err("option `batch_commands` must be at least 1 and requires a `pipeline` of at least 1".to_owned());
        }

        Ok(Self {
            log: paxos::multi::Options {
                window: option_or("window", defaults.log.window),
                retain: option_or("retain", defaults.log.retain),
            },
            thrifty: option_or("thrifty", 0) != 0,
            leases: option_or("leases", 0) != 0,
            store: paxos_kv::Options {
                pipeline: usize_option_or("pipeline", if is_egalitarian { 0 } else { defaults.store.pipeline }),
                batch_bytes: usize_option_or("batch_bytes", defaults.store.batch_bytes),
                batch_commands: usize_option_or("batch_commands", defaults.store.batch_commands),
                queue_bytes: usize_option_or("queue_bytes", defaults.store.queue_bytes),
                compact_after: option_or("compact_after", defaults.store.compact_after),
            },
            answers: None,
        })
    }
}

/// Looks up a protocol by its own name or by the name of the store that runs on it. Returns its entry and whether
/// `name` refers to the store, or `None` if the name is unknown.
#[must_use]
pub fn find(name: &str) -> Option<(&'static Entry, bool)> {
    match Protocol::ALL.into_iter().find(|protocol| protocol.script_name() == name) {
        Some(protocol) => Some((protocol.entry(), true)),
        None => Some((entry(name)?, false)),
    }
}

/// Returns the tuning options that `header` enables.
#[must_use]
pub fn tuning<I>(header: &Header<I>) -> Tuning {
    let enabled = header.options.iter().filter(|(_, value)| **value != 0);
    Tuning::named(&enabled.map(|(name, _)| name.as_str()).collect::<Vec<_>>())
}

/// Converts `tuning` to header options for a run of `protocol`, omitting those that the protocol doesn't support. Each
/// enabled option is listed separately, so that the run still replays after more options are added to
/// [`Tuning::SHIPPED`].
pub fn options_for(protocol: &str, tuning: Tuning) -> impl Iterator<Item = (String, u64)> {
    tuning.names().filter(|name| tuning_options(protocol).contains(name)).map(|name| (name.to_owned(), 1))
}

/// The names of the [`Tuning`] options that a protocol supports.
fn tuning_options(protocol: &str) -> &'static [&'static str] {
    match protocol {
        "multi" => &[
            "receipts",
            "short_waits",
            "measured",
            "catch_up_first",
            "backs_off",
            "asks_again",
            "detects_loss",
            "tolerates_delays",
        ],
        "kv" => &[
            "receipts",
            "short_waits",
            "measured",
            "shrinking",
            "catch_up_first",
            "backs_off",
            "asks_again",
            "detects_loss",
            "tolerates_delays",
        ],
        "raft" => &[
            "receipts",
            "early_answers",
            "short_waits",
            "catch_up_first",
            "backs_off",
            "detects_loss",
            "tolerates_delays",
        ],
        "kv-raft" => &[
            "receipts",
            "early_answers",
            "short_waits",
            "measured",
            "shrinking",
            "catch_up_first",
            "backs_off",
            "detects_loss",
            "tolerates_delays",
        ],
        "kv-basic" | "kv-fast" => &["short_waits", "shrinking", "cumulative_replies"],
        "log-basic" | "log-fast" => &["cumulative_replies"],
        "epaxos" | "kv-epaxos" => &["short_waits"],
        _ => &[],
    }
}

/// Returns the quorums of the nodes that act as acceptors.
///
/// Not every node has to be an acceptor. For `cas`, the `acceptors` option limits their number, and they use
/// majorities. For a log, the `members` option gives the number of initial members, and the other nodes can join later.
/// These members use the header's quorum rule, or majorities if that rule doesn't fit their number.
///
/// # Errors
///
/// Returns a message for the user if the number of acceptors is zero or exceeds the number of nodes, or if the protocol
/// doesn't support the header's quorums.
pub fn acceptors<I>(header: &Header<I>) -> Result<Quorums, String> {
    if let Some((entry, _)) = find(&header.protocol) {
        entry.allows(header.quorums.rule())?;
    }
    let Some(requested) = header.options.get("acceptors").or(header.options.get("members")) else {
        return Ok(header.quorums);
    };

    let acceptor_count = u8::try_from(*requested)
        .ok()
        .filter(|acceptor_count| usize::from(*acceptor_count) <= header.quorums.members().len());
    let rule = if header.options.contains_key("members") { header.quorums.rule() } else { Rule::Majority };
    let acceptors = acceptor_count.map(NodeSet::first);
    let quorums = acceptors.and_then(|nodes| rule.of(nodes).or_else(|_| Quorums::majority(nodes)).ok());

    let option_name = if header.options.contains_key("acceptors") { "acceptors" } else { "members" };
    let node_count = header.quorums.members().len();
    quorums.ok_or_else(|| {
        format!(
            "invalid value {requested} for option `{option_name}`: expected 1 to {node_count} (the number of nodes)"
        )
    })
}

/// The options that logs share.
const LOG_OPTIONS: &[&str] = &["window", "retain"];
/// The options that all log-based stores share.
const STORE_OPTIONS: &[&str] = &["pipeline", "batch_bytes", "batch_commands", "queue_bytes", "compact_after"];
