//! Flags for `paxos bench`, which measures and compares the protocols' performance.
//!
//! A *scenario* is a named experiment, and a *data point* is one combination of its settings. The doc comments on the
//! flags are their `--help` text.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, ValueEnum};
use paxos_server::args::listed;

use super::names::{name_parser, uses_real_processes};

const BENCH_HELP: &str = "\
Examples:
  cargo paxos bench list                       list the scenarios and the protocols
  cargo paxos bench run --quick                run each scenario a few times. The report is
                                               paxos-bench/report.html
  cargo paxos bench compare --protocols multi,raft --scenario rate
  cargo paxos bench place rtt.csv              find the best location for the leader
  cargo paxos bench run outage                 how long clients wait when a machine fails
  cargo paxos bench reproduce partial > partial.svg     regenerate the same figure

Exit code: 0 every run is valid and all expected results appeared; 1 a run is void (it failed a check), or an \
expected result is missing; 2 invalid arguments; 3 stopped early; 4 the command could not finish.";

const LIST_HELP: &str = "\
Examples:
  cargo paxos bench list
  cargo paxos bench list rate     show the settings of a scenario, which --set can change

Exit code: 0 the list was printed; 2 there is no such scenario.";

const RUN_HELP: &str = "\
Examples:
  cargo paxos bench run --quick               run each scenario a few times
  cargo paxos bench run crash partial         two scenarios, with enough runs for reliable results
  cargo paxos bench run machine               compare real processes with the simulator

Exit code: 0 every run is valid and all expected results appeared; 1 a run is void (it failed a check), or an \
expected result is missing; 2 invalid arguments; 3 stopped early; 4 the command could not finish.";

const COMPARE_HELP: &str = "\
Examples:
  cargo paxos bench compare --protocols multi,raft --scenario rate
  cargo paxos bench compare --protocols multi,cas --scenario reads --on processes
  cargo paxos bench compare --protocols multi,forgetful --scenario rate
                                               a store that loses data gets no measurements
  cargo paxos bench compare --protocols multi --scenario crash --set clients=10 --from-sending
                                               run this with and without --from-sending: the
                                               difference is what coordinated omission hides
  cargo paxos bench compare --protocols multi --scenario crash --set timing.election=1s..2s
  cargo paxos bench compare --protocols multi,epaxos --set network=regions --set leader=best
                                               leader= takes a node, a location name or best

Exit code: 0 every run is valid; 1 a run is void (it failed a check); 2 invalid arguments; 3 stopped early; 4 the \
command could not finish.";

const PLACE_HELP: &str = "\
The file gives round-trip times in milliseconds, either as one line per pair of locations, such as `Oslo,Rome,42`, or \
as a table:
  ,Oslo,Rome,Lima
  Oslo,0,42,205
  Rome,42,0,215
  Lima,205,215,0

Examples:
  cargo paxos bench place rtt.csv
  cargo paxos bench place rtt.csv --nodes-at Oslo,Oslo,Rome --clients-at Lima --out lima.svg

Exit code: 0 the locations were ranked; 2 invalid arguments or an invalid file; 4 the figure could not be written.";

const REPORT_HELP: &str = "\
Examples:
  cargo paxos bench report paxos-bench

Exit code: 0 the report was written; 2 it would replace a file that `bench` didn't write; 4 the directory contains no \
report, or the report could not be written.";

const REPRODUCE_HELP: &str = "\
Examples:
  cargo paxos bench reproduce partial > partial.svg
  cargo paxos bench reproduce partial --same-as partial.svg   check that the file is identical

Exit code: 0 the figure was written, or is identical to the file; 1 the figure differs from the file; 2 invalid \
arguments; 3 stopped early; 4 the command could not finish.";

/// Compare the throughput, latency and cost of protocols, and how they handle failures
///
/// Every protocol runs unmodified with the same store, clients and faults, either in virtual time or as real processes.
/// Each run is also checked for correctness: the client history must be linearizable, no slot may have two chosen
/// values, and every acknowledged write must survive a crash of all nodes. A run that fails a check is void, and no
/// measurements are reported for it.
#[derive(Args)]
#[command(after_help = BENCH_HELP)]
pub struct Bench {
    #[command(subcommand)]
    pub command: BenchCommand,
}

/// A command of `paxos bench`.
#[derive(Subcommand)]
pub enum BenchCommand {
    /// List the scenarios and the protocols, or the settings of one scenario
    #[command(after_help = LIST_HELP)]
    List {
        /// Show the settings for this scenario's first data point, under the names that --set accepts
        #[arg(value_name = "SCENARIO", value_parser = name_parser("scenario"))]
        scenario: Option<String>,
        /// Print the list as one JSON object
        #[arg(long)]
        json: bool,
    },
    /// Run scenarios and write a report
    #[command(after_help = RUN_HELP)]
    Run(Run),
    /// Compare protocols in one scenario and print a table
    #[command(after_help = COMPARE_HELP)]
    Compare {
        /// Protocols to compare, separated by commas
        // An element is `None` if it was left empty, as after a trailing comma.
        #[arg(long, alias = "protocol", value_delimiter = ',', required = true, value_name = "NAMES")]
        #[arg(value_parser = listed(name_parser("protocol")))]
        protocols: Vec<Option<String>>,
        /// Scenario to run. `custom` has no experiment of its own and measures only what you configure with --set
        #[arg(long, default_value = "custom", value_name = "NAME", value_parser = name_parser("scenario"))]
        scenario: String,
        /// Measure latency from when a request was sent, as many benchmarks do, instead of from when it was due. This
        /// hides the requests that fell due while no node was responding (coordinated omission). To see the effect,
        /// try --scenario crash. Reports and baselines always measure from when a request was due, so this can't be
        /// combined with --out or --baseline
        #[arg(long)]
        from_sending: bool,
        /// Also write a report to this directory, as `bench run` does
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
        #[command(flatten)]
        how: ScenarioOptions,
    },
    /// Rank possible leader locations using the round-trip times between them
    #[command(after_help = PLACE_HELP)]
    Place(Place),
    /// Regenerate a report from its data, in the same directory
    #[command(after_help = REPORT_HELP)]
    Report {
        /// Report directory, as given to `bench run --out`
        #[arg(value_name = "DIR")]
        directory: PathBuf,
        /// Also write each figure without its title and notes to figures/NAME-bare.svg, for use in a paper
        #[arg(long)]
        bare: bool,
    },
    /// Regenerate one figure and write it to standard output as SVG
    #[command(after_help = REPRODUCE_HELP)]
    Reproduce {
        /// Name of the figure: its file name without .svg
        #[arg(value_name = "FIGURE", value_parser = name_parser("figure"))]
        figure: String,
        /// Check that the figure is identical to this file instead of writing it
        #[arg(long = "same-as", value_name = "FILE")]
        check: Option<PathBuf>,
        /// Use fewer data points and fewer runs, as `run --quick` does
        #[arg(long)]
        quick: bool,
        /// Draw the figure without its title and notes, for use in a paper
        #[arg(long, conflicts_with = "check")]
        bare: bool,
    },
}

/// The options of `paxos bench place`.
#[derive(Args)]
pub struct Place {
    /// File of round-trip times, written by hand or exported from a spreadsheet
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Locations of the nodes, separated by commas. List a location twice to put two nodes there [default: all]
    #[arg(long = "nodes-at", value_delimiter = ',', value_name = "NAMES")]
    pub nodes: Vec<String>,
    /// Locations of the clients, separated by commas. List a location twice to double its weight [default: all that
    /// have a round-trip time to every node]
    #[arg(long = "clients-at", value_delimiter = ',', value_name = "NAMES")]
    pub clients: Vec<String>,
    /// Leader-based protocol to use
    #[arg(long, default_value = "multi", value_name = "PROTOCOL", value_parser = name_parser("protocol"))]
    pub protocol: String,
    /// File to write the SVG figure to [default: place.svg, unless it holds something other than an earlier figure]
    #[arg(long = "out", value_name = "FILE")]
    pub figure: Option<PathBuf>,
    /// Draw the figure without its title and notes, for use in a paper
    #[arg(long)]
    pub bare: bool,
    /// Print the ranking as one JSON object
    #[arg(long)]
    pub json: bool,
}

/// The options of `paxos bench run`.
#[derive(Args)]
pub struct Run {
    /// Scenarios to run [default: all]
    #[arg(value_name = "SCENARIO", value_parser = name_parser("scenario"))]
    pub scenarios: Vec<String>,
    #[command(flatten)]
    pub how: ScenarioOptions,
    /// Run only these protocols, separated by commas. This skips the check for expected results
    // An element is `None` if it was left empty, as after a trailing comma.
    #[arg(long, alias = "protocol", value_delimiter = ',', value_name = "NAMES", value_parser = listed(name_parser("protocol")))]
    pub protocols: Option<Vec<Option<String>>>,
    /// Directory for the report. It is created if it does not exist. Files that `bench` didn't write are never
    /// replaced
    #[arg(long, default_value = "paxos-bench", value_name = "DIR")]
    pub out: PathBuf,
}

/// The options that change how a scenario is run.
#[derive(Args, Default)]
pub struct ScenarioOptions {
    /// Use fewer data points and fewer runs. Most scenarios then take seconds, and all of them a few minutes
    #[arg(long)]
    pub quick: bool,
    /// Number of runs per data point, each with a different random seed [default: as many as the scenario needs]
    #[arg(long = "runs", value_name = "RUNS", value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub seeds: Option<u64>,
    /// Seed for the first run. Runs with new seeds are added to those already in the report
    #[arg(long = "seed", value_name = "SEED", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=1 << 32))]
    pub first_seed: u64,
    /// Where to run the protocols [default: sim, or processes for the `machine` scenario]
    #[arg(long, value_enum, value_name = "WHERE")]
    pub on: Option<Environment>,
    /// Keep the processes' files in memory. This gives up durability, and every caption says so
    #[arg(long)]
    pub not_durable: bool,
    /// Override a setting at every data point, such as network=10ms, loss=5 or delay=1-2:20ms. If you give several
    /// values, such as batch=1,16,256, each one is measured. `bench list SCENARIO` lists the settings. You can repeat
    /// this option
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_override)]
    pub changes: Vec<String>,
    /// Fault schedule to apply at every data point. The file says what fails and when, in lines such as
    /// `500ms crash-leader`, `1s restart`, `1s power-off 2`, `1s cut 1 2`, `2s heal`, `2s slow 3 10`,
    /// `2s slow-disk 3 10`, `1s loss 1 2 5%`, `1s delay 1 2 20ms`
    #[arg(long = "schedule", value_name = "FILE")]
    pub faults: Option<PathBuf>,
    /// Compare each data point with the earlier report in this directory, which must differ from the one for --out
    #[arg(long, value_name = "DIR")]
    pub baseline: Option<PathBuf>,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
}

/// Where the protocols run.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Environment {
    /// In the simulator, in virtual time
    Sim,
    /// As threads in this process, with loopback connections and no disks
    Threads,
    /// As processes on this machine, with loopback connections and files on disk
    Processes,
}

impl Bench {
    /// Returns true if the user passed `--on threads`.
    #[must_use]
    pub fn runs_on_threads(&self) -> bool {
        match &self.command {
            BenchCommand::Run(Run { how: options, .. }) | BenchCommand::Compare { how: options, .. } => {
                options.on == Some(Environment::Threads)
            }
            _ => false,
        }
    }

    /// Checks that the flags are compatible and that any input files exist.
    pub(super) fn check(&self) -> Result<(), String> {
        // Only `run` and `compare` have scenario options. The other subcommands are checked on the spot.
        let (options, scenarios) = match &self.command {
            BenchCommand::Run(Run { how: options, scenarios, .. }) => (options, scenarios.as_slice()),
            BenchCommand::Compare { from_sending: true, out, how, .. } if out.is_some() || how.baseline.is_some() => {
                let (option, output) = if out.is_some() { ("--out", "a report") } else { ("--baseline", "a baseline") };
                return Err(format!(
                    "cannot combine --from-sending with {option}: {output} measures latency from when a request was due\n\
                     help: remove one of the two. A report's runs.csv has both latencies, such as p99 and from_sending_p99"
                ));
            }
            BenchCommand::Compare { how: options, scenario, .. } => (options, std::slice::from_ref(scenario)),
            BenchCommand::Reproduce { figure, .. } if uses_real_processes("figure", figure) => {
                return Err(format!(
                    "cannot reproduce {figure}: it shows measurements of real processes, which differ each time\n\
                     help: to take new measurements, use `bench run machine`"
                ));
            }
            BenchCommand::Place(place)
                if place
                    .figure
                    .as_deref()
                    .and_then(Path::extension)
                    .is_some_and(|extension| !extension.eq_ignore_ascii_case("svg")) =>
            {
                return Err("the figure is written as SVG, so the file name given to --out must end in .svg".to_owned());
            }
            BenchCommand::Place(place) => return super::check_exists(&place.file),
            BenchCommand::List { .. } | BenchCommand::Report { .. } | BenchCommand::Reproduce { .. } => return Ok(()),
        };

        // Without `--on`, the scenarios decide where they run.
        let defaults_to_processes =
            !scenarios.is_empty() && scenarios.iter().all(|name| uses_real_processes("scenario", name));
        let runs_on_processes =
            options.on.map_or(defaults_to_processes, |environment| environment == Environment::Processes);
        if options.not_durable && !runs_on_processes {
            return Err("--not-durable applies only to real processes\nhelp: add --on processes".to_owned());
        }

        let mut input_paths = options.faults.iter().chain(&options.baseline);
        input_paths.try_for_each(|path| super::check_exists(path))
    }
}

/// Parses a `--set` argument of the form `KEY=VALUE` and converts the key to lower case. The key itself is validated
/// later, because the valid keys depend on the scenario.
fn parse_override(text: &str) -> Result<String, String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok(format!("{}={value}", key.to_ascii_lowercase())),
        _ => Err("expected KEY=VALUE, such as workload.clients=10".to_owned()),
    }
}
