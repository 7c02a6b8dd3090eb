//! Flags for `paxos sweep`, which simulates many seeds in parallel, and for `paxos merge`, which combines the results
//! of several sweeps.
//!
//! A sweep can simulate a bare protocol, a key-value store or a service such as `etcd`. In the help text, the *host*
//! is the service that simulates whole nodes, including their startup.

use std::{path::PathBuf, str::FromStr, time::Duration};

use clap::Args;
use paxos_catalogue::{ENTRIES, Protocol, Purpose, entry};
use paxos_server::{
    args,
    tools::command_line::{any_case, either, one_of},
};
use paxos_sim::timed::{Kind, TargetedFault};

use super::{
    names::{self, Mutant},
    trace::{NO_TRACES_ERROR, supports_traces},
};

const SWEEP_HELP: &str = "\
Examples:
  cargo paxos sweep --seeds 0..1000                        each seed picks a service, features and faults
  cargo paxos sweep --protocol multi --seeds 0..1000       run a log a thousand times, on all cores
  cargo paxos sweep --protocol kv --seeds 0..1000          run a store and check its replies
  cargo paxos sweep --protocol kv --seeds 7..8 --history h.ndjson --trace t.ndjson
                                                           save the client history and the trace
  cargo paxos sweep --protocol kv --seeds 0..1000 --with leases,members
                                                           use exactly these features in every run
  cargo paxos sweep --protocol host --seeds 0..1000        run whole nodes, with operator errors
  cargo paxos sweep --protocol basic --seeds 42..43        reproduce one run
  cargo paxos sweep --protocol multi --seeds 0..1000 --mutant L6
                                                           see how many runs it takes to find a bug
  cargo paxos sweep --protocol multi --seeds 0..1000 --faults lost,one-way
                                                           allow only these faults
  cargo paxos sweep --protocol multi --seeds 0..100000 --shard 0/4 --out 0.json
                                                           run a quarter of the seeds, for `merge`

Each run's seed selects everything that you haven't fixed with an option: the service, the number of nodes, the \
features and the faults. The random faults are lost, duplicated and delayed messages, partitions of every shape, \
congested links, slow and paused nodes, clock drift, crashes between any two effects, incomplete writes, and \
corrupted or lost disks.

Seven more faults target rare situations: a node that is absent during a membership change (away), a leader that \
pauses for longer than its lease (stall), nodes that pause at the same time (freeze), a restart from an old copy of a \
disk (old-copy), a power cut while the leader's disk is lagging (power-cut), replies that reach a leader after the \
next election (held-answers), and disks that stall at the same time (disk-stall).

Whenever no fault is active, a leader-based log must resume deciding within the time of an ordinary election. At the \
end, all faults stop, and the whole cluster must make progress again within a time limit.

The sweep stops at the first violation and prints the combination that the seed selected. It then shrinks the failure \
by looking for a smaller run with the same violation, first with fewer features and kinds of fault, then with fewer \
steps. It saves that run, and the last lines of output show how to reproduce it. You can also interrupt the \
shrinking with Ctrl-C, which saves the smallest run found so far.

Exit code: 0 all checks passed in every run; 1 a check failed; 2 invalid arguments; 3 undecided: stopped before the \
last run, none of the --faults occurred, no run exposed the --mutant, all runs of the host ended early, or a client \
history was too hard to check; 4 the command could not finish.";

/// Simulate many seeds on all cores, injecting clock, network and disk faults
#[derive(Args)]
#[command(after_help = SWEEP_HELP)]
pub struct Sweep {
    /// Protocol or service to simulate [default: the mutant's protocol, otherwise each seed picks one]
    #[arg(long, value_parser = one_of(protocol_choices()))]
    pub protocol: Option<String>,
    /// Seeds to run, from A to B - 1
    #[arg(long, value_name = "A..B", value_parser = parse_seed_range)]
    pub seeds: (u64, u64),
    /// Number of nodes [default: each seed picks 3, 4 or 5, or as few as possible if you use --with]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=26))]
    pub nodes: Option<u8>,
    /// Number of spare nodes, which a simulated operator uses to add, replace and remove members during the faults.
    /// Applies to leader-based logs and their services [default: each seed picks 0, 2 or 3]
    #[arg(long, value_name = "NODES", value_parser = clap::value_parser!(u8).range(0..=26))]
    pub spare: Option<u8>,
    /// Use exactly these features, separated by commas, or `none`: leases, members, quorums (other than majorities),
    /// thrifty, joined (combined messages), snapshots, uneven (election timeouts), updates (state machine upgrades),
    /// slips (wrong options and old files), clusters (other clusters at the same addresses), untuned (replicas without
    /// the settings that a real node uses), unlike (snapshots whose bytes differ between nodes) [default: each seed
    /// picks some]
    #[arg(long, value_name = "FEATURES", value_parser = any_case::<Features>)]
    pub with: Option<Features>,
    /// Number of runs to simulate in parallel [default: one per core]
    #[arg(long = "threads", value_name = "N", value_parser = clap::value_parser!(u8).range(1..))]
    pub jobs: Option<u8>,
    /// Split the seeds into N shards and run only shard I, counting from 0
    #[arg(long, value_name = "I/N", value_parser = parse_shard)]
    pub shard: Option<(u64, u64)>,
    /// Run a mutant (a variant with one deliberate bug) instead of the correct protocol: see `cargo paxos mutants`.
    /// Some are available only in a sweep, including X1 (leases and members), X2 (an overdue lease), X3 (an old copy),
    /// X4 to X6 (the host), X7 (a delayed election), and X8 and X9 (mixed parts of different snapshots)
    #[arg(long, value_parser = Mutant::parse_for_sweep)]
    pub mutant: Option<Mutant>,
    /// Allow only these kinds of fault, separated by commas, or `none` [default: all that the seed selects]
    #[arg(long, value_name = "FAULTS", value_parser = any_case::<Faults>)]
    pub faults: Option<Faults>,
    /// How long to inject faults, such as 500ms [default and maximum: 2s for single-decree protocols, 8s for etcd, up
    /// to 20s for the host, 4s for all others]
    #[arg(long, value_name = "TIME", value_parser = args::duration)]
    pub failing: Option<Duration>, // the length of the fault injection period
    #[arg(help = format!("Write the client history to this file, in the paxos-history/1 format. Only for {}", list_protocols_where(records_history)))]
    #[arg(long, value_name = "FILE")]
    pub history: Option<PathBuf>,
    /// Write all promises, proposals, votes and learned values to this file, in the paxos-trace/1 format
    #[arg(long, value_name = "FILE")]
    pub trace: Option<PathBuf>,
    /// Write the results to this file, for `cargo paxos merge`
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Save a failing run to this file as a script [default: PROTOCOL-SEED.script]. For the host, the file lists the
    /// operator's steps instead, and there is no default
    #[arg(long = "save", value_name = "FILE")]
    pub script: Option<PathBuf>,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
}

impl Sweep {
    /// Returns the protocol that every run uses, or `None` if each seed picks its own.
    #[must_use]
    pub fn protocol(&self) -> Option<&str> {
        self.protocol.as_deref().or(self.mutant.map(Mutant::protocol))
    }

    /// Returns the half-open range of seeds to run, which is only a part of `--seeds` if `--shard` is given.
    #[must_use]
    pub fn shard_seeds(&self) -> (u64, u64) {
        shard_range(self.seeds, self.shard)
    }

    /// Checks that the flags are compatible.
    pub(super) fn check(&self) -> Result<(), String> {
        let protocol = self.protocol().unwrap_or_default(); // empty if each seed picks its own
        let has_spare_nodes = self.spare.is_some_and(|spare| spare > 0);

        names::check_mutant_protocol(self.mutant, protocol)?;
        if let Some(mutant) = self.mutant
            && !protocol_choices().iter().any(|(name, _)| *name == protocol)
        {
            return Err(format!(
                "cannot use --mutant {mutant}: a sweep can't simulate `{protocol}`\n\
                 help: to see the tests that catch it, run `{} mutants {mutant}`",
                args::called()
            ));
        }

        let (first_seed, end_seed) = self.shard_seeds();
        if first_seed == end_seed {
            return Err("this shard has no seeds, because there are more shards than seeds\n\
                        help: use fewer shards or more seeds"
                .to_owned());
        }

        if self.history.is_some() && !records_history(protocol) {
            return Err(format!(
                "--history requires a protocol that records a client history\nhelp: use --protocol {}",
                list_protocols_where(records_history)
            ));
        }

        // Spare nodes exist only to take part in membership changes, which not every run supports.
        if has_spare_nodes && !protocol.is_empty() && !is_leader_based(protocol) {
            return Err(format!(
                "cannot use --spare with {protocol}: spare nodes are for membership changes, which this protocol \
                 doesn't support\nhelp: omit --spare, or use --protocol {}",
                list_protocols_where(is_leader_based)
            ));
        }
        if has_spare_nodes && protocol == "kv" && self.mutant.is_some() {
            return Err(
                "cannot use --spare with a mutant of the store: these mutants don't support membership changes"
                    .to_owned(),
            );
        }
        if has_spare_nodes && self.trace.is_some() {
            return Err("cannot use --spare with --trace: a trace can't represent membership changes".to_owned());
        }
        if has_spare_nodes && self.nodes.is_some_and(|nodes| nodes < 3) {
            return Err("--spare requires at least 3 nodes, because a node may lose its disk".to_owned());
        }

        match protocol {
            "" if self.trace.is_some() => Err(format!(
                "--trace requires all runs to use the same protocol\nhelp: add --protocol {}",
                list_protocols_where(supports_traces)
            )),
            _ if self.trace.is_some() && !supports_traces(protocol) => Err(NO_TRACES_ERROR.to_owned()),
            _ => Ok(()),
        }
    }
}

/// Returns the range of seeds for `shard`, which is given as (index, number of shards). Together, the shards contain
/// each seed exactly once.
fn shard_range((first, end): (u64, u64), shard: Option<(u64, u64)>) -> (u64, u64) {
    let Some((index, shard_count)) = shard else { return (first, end) };
    let shard_start =
        |index: u64| first + (u128::from(end - first) * u128::from(index) / u128::from(shard_count)) as u64;
    (shard_start(index), shard_start(index + 1))
}

/// Returns the name and description of everything that `--protocol` accepts: protocols (except the leaderless logs),
/// stores and services.
///
/// The store on Egalitarian Paxos isn't listed separately, because `epaxos` already selects it. With a mutant, however,
/// `epaxos` runs the bare protocol, which has only the commands that scripts use.
fn protocol_choices() -> Vec<(&'static str, String)> {
    let protocols = ENTRIES.iter().filter(|entry| entry.purpose != Purpose::LogWithoutLeader);
    let protocols = protocols.map(|entry| (entry.name, entry.about.into()));

    // A store's name in scripts looks like `kv-raft`. `Purpose::Graph` is Egalitarian Paxos.
    let stores = Protocol::ALL.into_iter().filter(|store| store.entry().purpose != Purpose::Graph);
    let stores = stores.map(|store| (store.script_name(), format!("A key-value store on {}", store.title())));

    let services = SERVICES.map(|(name, description)| (name, description.into()));
    protocols.chain(stores).chain(services).collect()
}

/// The name and description of each service that a sweep can simulate.
const SERVICES: [(&str, &str); 4] = [
    ("etcd", "The coordination service, with clients that use watches and leases"),
    ("own", "An application's own state machine on Multi-Paxos"),
    ("host", "Whole Multi-Paxos nodes, including startup, handshakes and operator errors"),
    ("host-raft", "Like host, but with Raft"),
];

/// Lists the protocols whose names satisfy `predicate`, in the form `a, b or c`.
fn list_protocols_where(predicate: fn(&str) -> bool) -> String {
    let matching: Vec<_> = protocol_choices().iter().map(|(name, _)| *name).filter(|name| predicate(name)).collect();
    either(&matching)
}

/// Returns true if `name` selects a key-value store or a protocol without a log, whose runs record a client history.
fn records_history(name: &str) -> bool {
    Protocol::ALL.iter().any(|store| store.script_name() == name || (!store.has_log() && store.name() == name))
}

/// Returns true if `name` selects a leader-based log, or a store or service that runs on one.
fn is_leader_based(name: &str) -> bool {
    entry(name).is_some_and(|entry| entry.purpose == Purpose::Log)
        || Protocol::ALL.iter().any(|store| store.script_name() == name && store.has_leader())
        || SERVICES.iter().any(|(service, _)| *service == name)
}

/// The value of `--with`: the names of the features that every run uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Features(pub Vec<String>);

impl FromStr for Features {
    type Err = String;

    /// Parses a comma-separated list of known features, or `none`.
    fn from_str(text: &str) -> Result<Self, String> {
        let parse_feature = names::name_parser("feature");
        let features = split_list(text, "features")?.into_iter().map(parse_feature).collect::<Result<_, _>>()?;
        Ok(Self(features))
    }
}

/// The value of `--faults`: the random faults to allow ([`Kind`]), and the faults that target rare situations
/// ([`TargetedFault`]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Faults(pub Vec<Kind>, pub Vec<TargetedFault>);

impl FromStr for Faults {
    type Err = String;

    /// Parses a comma-separated list that mixes both sorts of fault, or `none`.
    fn from_str(text: &str) -> Result<Self, String> {
        let mut random_faults = Vec::new();
        let mut targeted_faults = Vec::new();

        // The error from parsing a `Kind` lists only the random faults, so add the targeted ones.
        let append_targeted_names =
            |error| TargetedFault::ALL.iter().fold(error, |error: String, fault| format!("{error}, {}", fault.word()));
        for fault_name in split_list(text, "fault types")? {
            match TargetedFault::ALL.iter().find(|fault| fault.word() == fault_name) {
                Some(fault) => targeted_faults.push(*fault),
                None => random_faults.push(fault_name.parse().map_err(append_targeted_names)?),
            }
        }

        Ok(Self(random_faults, targeted_faults))
    }
}

/// Splits a comma-separated list. An empty list must be written as `none`. `description` names the items in the error
/// message.
fn split_list<'a>(text: &'a str, description: &str) -> Result<Vec<&'a str>, String> {
    let items: Vec<_> = text.split(',').map(str::trim).filter(|item| !item.is_empty()).collect();
    match items[..] {
        [] => Err(format!("expected a comma-separated list of {description}, or `none`")),
        ["none"] => Ok(Vec::new()),
        _ => Ok(items),
    }
}

/// Parses a non-empty range of seeds, `A..B`, which includes A and excludes B.
fn parse_seed_range(text: &str) -> Result<(u64, u64), String> {
    match text.split_once("..").map(|(first, end)| (first.parse(), end.parse())) {
        Some((Ok(first), Ok(end))) if first < end => Ok((first, end)),
        _ => Err("expected A..B with A smaller than B, such as 0..1000 for the seeds 0 to 999".to_owned()),
    }
}

/// Parses `I/N`, which selects shard I of N, counting from 0.
fn parse_shard(text: &str) -> Result<(u64, u64), String> {
    match text.split_once('/').map(|(index, count)| (index.parse(), count.parse())) {
        Some((Ok(index), Ok(count))) if index < count => Ok((index, count)),
        _ => Err("expected I/N with I smaller than N, such as 0/4 for the first of four shards".to_owned()),
    }
}

const MERGE_HELP: &str = "\
Examples:
  cargo paxos merge 0.json 1.json 2.json 3.json
  cargo paxos merge *.json --out all.json --json

All files must come from the same protocol, version and commit, because otherwise the same seed can produce different \
runs.

Exit code: 0 all checks passed in every run; 1 a check failed; 2 invalid arguments, or the files do not belong \
together; 3 undecided: seeds are missing, or the whole sweep is undecided; 4 the command could not finish.";

/// Merge the results of several sweeps and list any missing or duplicate seeds
#[derive(Args)]
#[command(after_help = MERGE_HELP)]
pub struct Merge {
    /// Files written by `cargo paxos sweep --out`
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
    /// Write the combined results to this file
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Print the combined results as one JSON object
    #[arg(long)]
    pub json: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_allow_spaces_and_a_trailing_comma() {
        let faults: Faults = "lost,one-way".parse().expect("two kinds");
        let Faults(random_faults, _) = &faults;
        assert_eq!(random_faults.len(), 2);
        assert_eq!(" lost, one-way,".parse(), Ok(faults));

        assert_eq!("none".parse(), Ok(Faults(Vec::new(), Vec::new())));
        assert!(",".parse::<Faults>().is_err());
    }

    #[test]
    fn shards_cover_every_seed_exactly_once() {
        for (end, shard_count) in [(10, 3), (10, 10), (3, 5), (u64::MAX, 7)] {
            let ranges: Vec<_> =
                (0..shard_count).map(|index| shard_range((1, end), Some((index, shard_count)))).collect();

            let (starts, ends): (Vec<_>, Vec<_>) = ranges.iter().copied().unzip();
            assert_eq!((starts[0], ends[ends.len() - 1]), (1, end));
            assert!(starts[1..] == ends[..ends.len() - 1], "{ranges:?}");
        }
    }

    #[test]
    fn only_valid_seed_ranges_and_shards_parse() {
        assert_eq!(parse_seed_range("3..9"), Ok((3, 9)));
        assert_eq!(parse_shard("1/4"), Ok((1, 4)));

        for invalid_range in ["", "3", "9..3", "3..3", "a..b"] {
            assert!(parse_seed_range(invalid_range).is_err(), "{invalid_range}");
        }
        for invalid_shard in ["", "4", "4/4", "0/0", "a/b"] {
            assert!(parse_shard(invalid_shard).is_err(), "{invalid_shard}");
        }
    }
}
