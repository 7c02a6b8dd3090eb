//! The flags of `paxos sweep` and `paxos merge`.

use std::{fmt, path::PathBuf, str::FromStr, time::Duration};

use clap::{
    Args,
    builder::{PossibleValue, PossibleValuesParser},
};
use paxos_catalogue::{ENTRIES, Purpose};
use paxos_server::args;
use paxos_sim::timed::Kind;

use super::{
    names::{self, Mutant},
    trace::{NO_PAXOS, has_traces},
};

const EXAMPLES: &str = "\
Examples:
  cargo paxos sweep --protocol multi --seeds 0..1000       run a log a thousand times, on all cores
  cargo paxos sweep --protocol kv --seeds 0..1000          run a store, and check its answers
  cargo paxos sweep --protocol kv --seeds 7..8 --history h.ndjson --trace t.ndjson
                                                           save the client history and the trace
  cargo paxos sweep --protocol kv --seeds 0..1000 --spare 3
                                                           change the members during the faults
  cargo paxos sweep --protocol basic --seeds 42..43        repeat one run
  cargo paxos sweep --protocol multi --seeds 0..1000 --mutant L6
                                                           see how many runs it takes to find a bug
  cargo paxos sweep --protocol multi --seeds 0..1000 --faults lost,one-way
                                                           allow only these faults
  cargo paxos sweep --protocol multi --seeds 0..100000 --shard 0/4 --out 0.json
                                                           run a quarter of the seeds, for `merge`

The seed of a run selects its faults, and how often they happen: lost, duplicated and late messages, partitions of \
every shape, congested links, slow and paused nodes, clocks that drift, crashes between any two effects, incomplete \
writes and damaged disks. Then all faults end, and the cluster must make progress again in time.

The first violation ends the sweep. The command then looks for a smaller run with the same violation: first with fewer \
kinds of faults, then with fewer choices. It saves this run, and the last lines of the output show how to repeat it. \
Ctrl-C ends this search too, and the smallest run that was found is saved.

Exit code: 0 all checks passed in every run; 1 a check failed; 2 invalid arguments; 3 undecided: stopped before the \
last run, or a client history was too hard to check; 4 the command could not finish.";

/// Simulate many seeds on all cores, with faults in clocks, links and disks
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Sweep {
    /// Protocol to simulate
    #[arg(long, value_parser = protocols())]
    pub protocol: String,
    /// Seeds to run, from A to B - 1
    #[arg(long, value_name = "A..B", value_parser = seeds)]
    pub seeds: (u64, u64),
    /// Number of nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=26))]
    pub nodes: u8,
    /// Number of further nodes. An operator then adds, replaces and removes members during the faults. For multi, raft and kv
    #[arg(long, value_name = "NODES", default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=26))]
    pub spare: u8,
    /// Number of runs at the same time [default: one on each core]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    pub jobs: Option<u8>,
    /// Divide the seeds into N parts, and run only part I. The first part is 0
    #[arg(long, value_name = "I/N", value_parser = shard)]
    pub shard: Option<(u64, u64)>,
    /// Run a mutant, which has one wrong rule, instead of the protocol: see `cargo paxos mutants`
    #[arg(long)]
    pub mutant: Option<Mutant>,
    /// Allow only these kinds of faults, separated by commas, or `none` [default: all that the seed selects]
    #[arg(long, value_name = "FAULTS")]
    pub faults: Option<Faults>,
    /// How long faults happen, such as 500ms [default and maximum: 2s for basic and fast, 4s for other protocols]
    #[arg(long, value_name = "TIME", value_parser = args::duration)]
    pub failing: Option<Duration>,
    /// Write the client history to this file, in the format paxos-history/1. Only for kv, cas and epaxos
    #[arg(long, value_name = "FILE")]
    pub history: Option<PathBuf>,
    /// Write all promises, proposals, votes and learned values to this file, in the format paxos-trace/1
    #[arg(long, value_name = "FILE")]
    pub trace: Option<PathBuf>,
    /// Write the results to this file, for `cargo paxos merge`
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Save a run that fails to this file, as a script [default: PROTOCOL-SEED.script]
    #[arg(long, value_name = "FILE")]
    pub script: Option<PathBuf>,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
}

impl Sweep {
    /// Checks that the flags can be combined.
    pub(super) fn check(&self) -> Result<(), String> {
        names::check_protocol(self.mutant, &self.protocol)?;
        if self.history.is_some() && !["kv", "cas", "epaxos"].contains(&self.protocol.as_str()) {
            return Err("--history needs clients: use it with --protocol kv, cas or epaxos".to_owned());
        }
        if 0 < self.spare && !["multi", "raft", "kv", "etcd"].contains(&self.protocol.as_str()) {
            return Err(
                "only the members of a log with a leader can change: use --protocol multi, raft, kv or etcd".to_owned()
            );
        }
        if 0 < self.spare && self.trace.is_some() {
            return Err("a trace has one set of voters: leave out --trace or --spare".to_owned());
        }
        if 0 < self.spare && self.nodes < 3 {
            return Err("--spare needs --nodes 3 or more, because a node may lose its disk".to_owned());
        }
        if self.trace.is_some() && !has_traces(&self.protocol) {
            return Err(NO_PAXOS.to_owned());
        }
        Ok(())
    }
}

/// The names of the protocols that can be simulated, with their descriptions. `kv` is a store on Multi-Paxos. `epaxos`
/// is a store too, but its mutants have only the commands of scripts.
fn protocols() -> PossibleValuesParser {
    let entries = ENTRIES.iter().filter(|entry| entry.purpose != Purpose::LogWithoutLeader);
    let names = entries.map(|entry| PossibleValue::new(entry.name).help(entry.about));
    let store = PossibleValue::new("kv").help("A key-value store on Multi-Paxos, and its clients");
    let etcd = PossibleValue::new("etcd").help("The coordination service, and clients with watches and leases");
    PossibleValuesParser::new(names.chain([store, etcd]).collect::<Vec<_>>())
}

/// Kinds of faults, with the names that the command line uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Faults(pub Vec<Kind>);

impl FromStr for Faults {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.trim() == "none" {
            return Ok(Self(Vec::new()));
        }
        let names = text.split(',').map(str::trim).filter(|name| !name.is_empty());
        let kinds: Vec<Kind> = names.map(str::parse).collect::<Result<_, _>>()?;
        // An empty list would mean a sweep without faults, but the user must write `none` for that.
        if kinds.is_empty() { Err("expected kinds of faults, or `none`".to_owned()) } else { Ok(Self(kinds)) }
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("none");
        }
        let words: Vec<String> = self.0.iter().map(|kind| kind.word()).collect();
        f.write_str(&words.join(","))
    }
}

/// Parses `A..B`. The range contains A, but not B.
fn seeds(text: &str) -> Result<(u64, u64), String> {
    match text.split_once("..").map(|(first, end)| (first.parse(), end.parse())) {
        Some((Ok(first), Ok(end))) if first < end => Ok((first, end)),
        _ => Err("expected A..B with A smaller than B, such as 0..1000 for the seeds 0 to 999".to_owned()),
    }
}

/// Parses `I/N`. The first part is 0.
fn shard(text: &str) -> Result<(u64, u64), String> {
    match text.split_once('/').map(|(part, parts)| (part.parse(), parts.parse())) {
        Some((Ok(part), Ok(parts))) if part < parts => Ok((part, parts)),
        _ => Err("expected I/N with I smaller than N, such as 0/4 for the first of four parts".to_owned()),
    }
}

const MERGE_EXAMPLES: &str = "\
Examples:
  cargo paxos merge 0.json 1.json 2.json 3.json
  cargo paxos merge *.json --out all.json --json

All files must come from the same protocol, version and commit. Otherwise one seed can mean different runs.

Exit code: 0 all checks passed in every run; 1 a check failed; 2 invalid arguments, or the files do not belong \
together; 3 undecided: seeds are missing; 4 the command could not finish.";

/// Combine the results of several sweeps, and list the seeds that are missing or were run twice
#[derive(Args)]
#[command(after_help = MERGE_EXAMPLES)]
pub struct Merge {
    /// Files that `cargo paxos sweep --out` has written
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
    fn lists_can_have_spaces_and_end_with_a_comma() {
        let list: Faults = "lost,one-way".parse().expect("two kinds");
        assert_eq!(list.0.len(), 2);
        assert_eq!(" lost, one-way,".parse(), Ok(list));
        assert_eq!("none".parse(), Ok(Faults(Vec::new())));
        assert!(",".parse::<Faults>().is_err());
    }

    #[test]
    fn seeds_and_shards_are_checked() {
        assert_eq!((seeds("3..9"), shard("1/4")), (Ok((3, 9)), Ok((1, 4))));
        for wrong in ["", "3", "9..3", "3..3", "a..b"] {
            assert!(seeds(wrong).is_err(), "{wrong}");
        }
        for wrong in ["", "4", "4/4", "0/0", "a/b"] {
            assert!(shard(wrong).is_err(), "{wrong}");
        }
    }
}
