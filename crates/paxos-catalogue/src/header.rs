//! What the header of a script says about the processes.

use paxos::{
    messages::Tuning,
    process::NodeSet,
    quorums::{Quorums, Rule},
};
use paxos_run::Header;

use crate::{Entry, Options, Protocol, entry};

impl Options {
    /// The options that `header` sets. The others have the same values as in `paxos node`, except that the store on
    /// Egalitarian Paxos has a [pipeline](Self::store) only if the header names one.
    ///
    /// # Errors
    ///
    /// If the protocol does not have one of these options.
    pub fn of<I>(header: &Header<I>) -> Result<Self, String> {
        let is_egalitarian = header.protocol == Protocol::Epaxos.world();
        let mut known = match find(&header.protocol) {
            Some((entry, _)) if is_egalitarian => [entry.options, &["pipeline", "batch_commands"]].concat(),
            Some((entry, true)) if entry.is_log() => [LOG, STORE, entry.options].concat(),
            Some((entry, false)) if entry.has_limits() => [LOG, entry.options].concat(),
            Some((entry, false)) => entry.options.to_vec(),
            _ => Vec::new(),
        };
        known.extend(switches(&header.protocol));
        if let Some(name) = header.options.keys().find(|name| !known.contains(&name.as_str())) {
            let known = if known.is_empty() { "no options".to_owned() } else { format!("only {}", known.join(", ")) };
            return Err(format!("unknown option `{name}`: protocol {} accepts {known}", header.protocol));
        }
        let default = Self::default();
        let option = |name: &str, otherwise: u64| header.options.get(name).copied().unwrap_or(otherwise);
        let size = |name: &str, otherwise: usize| usize::try_from(option(name, otherwise as u64)).unwrap_or(usize::MAX);
        if option("window", 1) == 0 {
            return Err("invalid value for option `window`: expected at least 1".to_owned());
        }
        let has_batch = header.options.contains_key("batch_commands");
        if is_egalitarian && has_batch && option("pipeline", 0).min(option("batch_commands", 0)) == 0 {
            return Err("option `batch_commands` must be at least 1 and requires a `pipeline` of at least 1".to_owned());
        }
        Ok(Self {
            log: paxos::multi::Options {
                window: option("window", default.log.window),
                retain: option("retain", default.log.retain),
            },
            thrifty: option("thrifty", 0) != 0,
            leases: option("leases", 0) != 0,
            store: paxos_kv::Options {
                pipeline: size("pipeline", if is_egalitarian { 0 } else { default.store.pipeline }),
                batch_bytes: size("batch_bytes", default.store.batch_bytes),
                batch_commands: size("batch_commands", default.store.batch_commands),
                queue_bytes: size("queue_bytes", default.store.queue_bytes),
                compact_after: option("compact_after", default.store.compact_after),
            },
            answers: None,
        })
    }
}

/// The protocol with this name, and whether it is the name of a store on this protocol.
#[must_use]
pub fn find(name: &str) -> Option<(&'static Entry, bool)> {
    let store = Protocol::ALL.into_iter().find(|protocol| protocol.world() == name);
    store.map(|store| (store.entry(), true)).or_else(|| Some((entry(name)?, false)))
}

/// The switches that `header` names.
#[must_use]
pub fn tuning<I>(header: &Header<I>) -> Tuning {
    let set = header.options.iter().filter(|(_, value)| **value != 0);
    Tuning::named(&set.map(|(name, _)| name.as_str()).collect::<Vec<_>>())
}

/// The options with which the header of a run of `protocol` records `tuning`. It names each switch, so that the run
/// still replays when [`Tuning::SHIPPED`] has more.
pub fn options_for(protocol: &str, tuning: Tuning) -> impl Iterator<Item = (String, u64)> {
    tuning.names().filter(|name| switches(protocol).contains(name)).map(|name| (name.to_owned(), 1))
}

/// The switches that the processes of a protocol have.
fn switches(protocol: &str) -> &'static [&'static str] {
    match protocol {
        "multi" => {
            &["receipts", "short_waits", "measured", "catch_up_first", "backs_off", "asks_again", "detects_loss"]
        }
        "kv" => &[
            "receipts",
            "short_waits",
            "measured",
            "shrinking",
            "catch_up_first",
            "backs_off",
            "asks_again",
            "detects_loss",
        ],
        "raft" => &["receipts", "early_answers", "short_waits", "catch_up_first", "backs_off", "detects_loss"],
        "kv-raft" => &[
            "receipts",
            "early_answers",
            "short_waits",
            "measured",
            "shrinking",
            "catch_up_first",
            "backs_off",
            "detects_loss",
        ],
        "kv-basic" | "kv-fast" => &["short_waits", "shrinking"],
        "epaxos" | "kv-epaxos" => &["short_waits"],
        _ => &[],
    }
}

/// Whether the [`tuning`] of this cluster has [`Tuning::receipts`].
#[must_use]
pub fn has_receipts<I>(header: &Header<I>) -> bool {
    tuning(header).receipts
}

/// Whether the [`tuning`] of this cluster has [`Tuning::early_answers`].
#[must_use]
pub fn has_early_answers<I>(header: &Header<I>) -> bool {
    tuning(header).early_answers
}

/// Whether the [`tuning`] of this cluster has [`Tuning::short_waits`].
#[must_use]
pub fn has_short_waits<I>(header: &Header<I>) -> bool {
    tuning(header).short_waits
}

/// The quorums of the acceptors. The registers of `cas` can have fewer acceptors than nodes. So can a log with the
/// option `members`, which is the number of its first members: the other nodes can join later.
///
/// # Errors
///
/// If there are no acceptors, or more than nodes, or if the protocol cannot use the quorums.
pub fn acceptors<I>(header: &Header<I>) -> Result<Quorums, String> {
    find(&header.protocol).map_or(Ok(()), |(entry, _)| entry.allows(header.quorums.rule()))?;
    let Some(first) = header.options.get("acceptors").or(header.options.get("members")) else {
        return Ok(header.quorums);
    };
    let count = u8::try_from(*first).ok().filter(|count| usize::from(*count) <= header.quorums.members().len());
    let rule = if header.options.contains_key("members") { header.quorums.rule() } else { Rule::Majority };
    let few = count.map(NodeSet::first).and_then(|few| rule.of(few).or_else(|_| Quorums::majority(few)).ok());
    let option = if header.options.contains_key("acceptors") { "acceptors" } else { "members" };
    let nodes = header.quorums.members().len();
    few.ok_or_else(|| {
        format!("invalid value {first} for option `{option}`: expected 1 to {nodes} (the number of nodes)")
    })
}

/// The options of every log.
const LOG: &[&str] = &["window", "retain"];
/// The options of every store on a log.
const STORE: &[&str] = &["pipeline", "batch_bytes", "batch_commands", "queue_bytes", "compact_after"];
