//! The flags of `paxos bench`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use paxos_server::args::listed;

use super::names::{is_measured, name_of};

const EXAMPLES: &str = "\
Examples:
  cargo paxos bench list                       list the scenarios and the protocols
  cargo paxos bench run --quick                run all scenarios, with few runs. The report is
                                               paxos-bench/report.html
  cargo paxos bench compare --protocols multi,raft --scenario rate
  cargo paxos bench place rtt.csv              find the best place for the leader
  cargo paxos bench run outage                 how long clients wait when a machine fails
  cargo paxos bench reproduce partial > partial.svg     draw the same figure again

Exit code: 0 every run is valid, and all expected results appeared; 1 a run is void, or an expected result is missing; \
2 invalid arguments; 3 stopped before the end; 4 the command could not finish.";

const LIST: &str = "\
Examples:
  cargo paxos bench list
  cargo paxos bench list rate     show the settings of a scenario, which --set can change

Exit code: 0 the list was printed; 2 there is no such scenario.";

const RUN: &str = "\
Examples:
  cargo paxos bench run --quick               run all scenarios, with few runs
  cargo paxos bench run crash partial         two scenarios, with enough runs for reliable results
  cargo paxos bench run machine               compare real processes with the simulator

Exit code: 0 every run is valid, and all expected results appeared; 1 a run is void, or an expected result is missing; \
2 invalid arguments; 3 stopped before the end; 4 the command could not finish.";

const COMPARE: &str = "\
Examples:
  cargo paxos bench compare --protocols multi,raft --scenario rate
  cargo paxos bench compare --protocols multi,cas --scenario reads --on processes
  cargo paxos bench compare --protocols multi,forgetful --scenario rate
                                               a store that loses data gets no numbers
  cargo paxos bench compare --protocols multi --scenario crash --set workload.clients=10 --from-sending
                                               run this with and without --from-sending: the
                                               difference is what coordinated omission hides
  cargo paxos bench compare --protocols multi --scenario crash --set workload.payload=4000 --set timing.election=1s..2s
  cargo paxos bench compare --protocols multi,epaxos --set network=regions --set leader=best
                                               leader= takes a node, the name of a place, or best

Exit code: 0 every run is valid; 1 a run is void; 2 invalid arguments; 3 stopped before the end; 4 the command could \
not finish.";

const PLACE: &str = "\
The file is a table of round trips in milliseconds, or has a line such as `Oslo,Rome,42` for each pair:
  ,Oslo,Rome,Lima
  Oslo,0,42,205
  Rome,42,0,215
  Lima,205,215,0

Examples:
  cargo paxos bench place rtt.csv
  cargo paxos bench place rtt.csv --nodes-at Oslo,Oslo,Rome --clients-at Lima --out lima.svg

Exit code: 0 the places were ranked; 2 invalid arguments, or an invalid file; 4 the figure cannot be written.";

const REPORT: &str = "\
Examples:
  cargo paxos bench report paxos-bench

Exit code: 0 the report was written; 4 there is no report in the directory, or it cannot be written.";

const REPRODUCE: &str = "\
Examples:
  cargo paxos bench reproduce partial > partial.svg
  cargo paxos bench reproduce partial --same-as partial.svg   check that the file is identical

Exit code: 0 the figure was written, or it is identical to the file; 1 the figure differs from the file; 2 invalid \
arguments; 3 stopped before the end; 4 the command could not finish.";

/// Compare protocols: their throughput, latency, cost, and behaviour when something fails
///
/// All protocols run unchanged with the same store, clients and faults, in virtual time or as real processes. Each run
/// is checked: the client history must be linearizable, no slot may have two chosen values, and every acknowledged
/// write must still be there after all nodes have crashed. If a check fails, the run is void: it has no numbers.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Bench {
    #[command(subcommand)]
    pub command: Action,
}

/// A command of `paxos bench`.
#[derive(Subcommand)]
pub enum Action {
    /// List the scenarios and the protocols, or the settings of one scenario
    #[command(after_help = LIST)]
    List {
        /// Show the settings at the first point of this scenario, with the names that --set uses
        #[arg(value_name = "SCENARIO", value_parser = name_of("scenario"))]
        scenario: Option<String>,
        /// Print the list as one JSON object
        #[arg(long)]
        json: bool,
    },
    /// Run scenarios and write a report
    #[command(after_help = RUN)]
    Run(Run),
    /// Compare protocols in one scenario, and print a table
    #[command(after_help = COMPARE)]
    Compare {
        /// Protocols to compare, separated by commas
        #[arg(long, alias = "protocol", value_delimiter = ',', required = true, value_name = "NAMES")]
        #[arg(value_parser = listed(name_of("protocol")))]
        protocols: Vec<Option<String>>,
        /// Scenario to run. `custom` has no question of its own, only what you change with --set
        #[arg(long, default_value = "custom", value_name = "NAME", value_parser = name_of("scenario"))]
        scenario: String,
        /// Measure latency from the time when a request was sent, as many benchmarks do, and not from the time when it
        /// was due. This hides the requests that were due while no node answered (coordinated omission): try --scenario
        /// crash
        #[arg(long)]
        from_sending: bool,
        /// Also write a report into this directory, as `bench run` does
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
        #[command(flatten)]
        how: How,
    },
    /// Rank the places for a leader, from the round trip times between them
    #[command(after_help = PLACE)]
    Place(Place),
    /// Write a report again from its data, in the same directory
    #[command(after_help = REPORT)]
    Report {
        /// Directory of the report, as given to `bench run --out`
        #[arg(value_name = "DIR")]
        directory: PathBuf,
        /// Also write each figure without its title and notes, for a paper: figures/NAME-bare.svg
        #[arg(long)]
        bare: bool,
    },
    /// Draw one figure again, and write it to standard output as SVG
    #[command(after_help = REPRODUCE)]
    Reproduce {
        /// Name of the figure: its file name without .svg
        #[arg(value_name = "FIGURE", value_parser = name_of("figure"))]
        figure: String,
        /// Write nothing, and check that the figure is identical to this file
        #[arg(long = "same-as", alias = "check", value_name = "FILE")]
        check: Option<PathBuf>,
        /// Use fewer points and fewer runs, as `run --quick` does
        #[arg(long)]
        quick: bool,
        /// Draw the figure without its title and notes, for a paper
        #[arg(long, conflicts_with = "check")]
        bare: bool,
    },
}

/// The options of `paxos bench place`.
#[derive(Args)]
pub struct Place {
    /// File with the round trip times, as a person or a spreadsheet writes it
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Places with a node, separated by commas. Name a place twice for two nodes [default: all]
    #[arg(long = "nodes-at", alias = "nodes", value_delimiter = ',', value_name = "NAMES")]
    pub nodes: Vec<String>,
    /// Places with clients, separated by commas. Name a place twice to give it twice the weight [default: all that
    /// have a round trip to each node]
    #[arg(long = "clients-at", alias = "clients", value_delimiter = ',', value_name = "NAMES")]
    pub clients: Vec<String>,
    /// Protocol with a leader
    #[arg(long, default_value = "multi", value_name = "PROTOCOL", value_parser = name_of("protocol"))]
    pub protocol: String,
    /// File for the figure, which is in SVG
    #[arg(long = "out", alias = "figure", default_value = "place.svg", value_name = "FILE")]
    pub figure: PathBuf,
    /// Draw the figure without its title and notes, for a paper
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
    #[arg(value_name = "SCENARIO", value_parser = name_of("scenario"))]
    pub scenarios: Vec<String>,
    #[command(flatten)]
    pub how: How,
    /// Run only these protocols, separated by commas. The expected results are not checked then
    #[arg(long, alias = "protocol", value_delimiter = ',', value_name = "NAMES", value_parser = listed(name_of("protocol")))]
    pub protocols: Option<Vec<Option<String>>>,
    /// Directory for the report. It is created if it does not exist
    #[arg(long, default_value = "paxos-bench", value_name = "DIR")]
    pub out: PathBuf,
}

/// The options that change how a scenario is run.
#[derive(Args, Default)]
pub struct How {
    /// Use fewer points and fewer runs: this takes seconds instead of minutes
    #[arg(long)]
    pub quick: bool,
    /// Number of runs for each point, each with different random numbers [default: as many as the scenario needs]
    #[arg(long = "runs", alias = "seeds", value_name = "RUNS", value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub seeds: Option<u64>,
    /// Seed of the first run. Runs with other seeds are added to those that the report already has
    #[arg(long = "seed", alias = "first-seed", value_name = "SEED", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=1 << 32))]
    pub first_seed: u64,
    /// Where the protocols run [default: sim; for the scenario `machine`: processes]
    #[arg(long, value_enum, value_name = "WHERE")]
    pub on: Option<On>,
    /// Keep the files of the processes in memory. Nothing is durable then, and every caption says so
    #[arg(long)]
    pub not_durable: bool,
    /// Change a setting at every point, such as network=10ms, loss=5 or delay=1-2:20ms. With several values, such as
    /// batch=1,16,256, each of them is measured. `bench list SCENARIO` shows the names. You can repeat this option
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = change)]
    pub changes: Vec<String>,
    /// File that says what fails at every point, and when. It has lines such as `500ms crash-leader`, `1s restart`,
    /// `1s power-off 2`, `1s cut 1 2`, `2s heal`, `2s slow 3 10`, `2s slow-disk 3 10`, `1s loss 1 2 5%`, `1s delay 1 2 20ms`
    #[arg(long = "schedule", alias = "faults", value_name = "FILE")]
    pub faults: Option<PathBuf>,
    /// Compare each point with the results in this directory of an earlier report
    #[arg(long, value_name = "DIR")]
    pub baseline: Option<PathBuf>,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
}

/// Where the protocols run.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum On {
    /// In the simulator, in virtual time
    Sim,
    /// On threads of this program, with loopback connections and without disks
    Threads,
    /// As processes on this machine, with loopback connections and files on disk
    Processes,
}

impl Bench {
    /// Whether the command has `--on threads`.
    #[must_use]
    pub fn is_on_threads(&self) -> bool {
        matches!(&self.command, Action::Run(Run { how, .. }) | Action::Compare { how, .. } if how.on == Some(On::Threads))
    }

    /// Checks that the flags can be combined.
    pub(super) fn check(&self) -> Result<(), String> {
        let (how, scenarios) = match &self.command {
            Action::Run(Run { how, scenarios, .. }) => (how, scenarios.as_slice()),
            Action::Compare { how, scenario, .. } => (how, std::slice::from_ref(scenario)),
            Action::Reproduce { figure, .. } if is_measured("figure", figure) => {
                return Err(format!(
                    "cannot reproduce {figure}: it shows measurements of real processes, which differ each time. To \
                     measure again, use `bench run machine`"
                ));
            }
            Action::Place(place) if place.figure.extension().is_some_and(|end| !end.eq_ignore_ascii_case("svg")) => {
                return Err("the figure is in SVG: the name after --out must end with .svg".to_owned());
            }
            Action::Place(place) => return super::is_there(&place.file),
            Action::List { .. } | Action::Report { .. } | Action::Reproduce { .. } => return Ok(()),
        };
        let are_measured = !scenarios.is_empty() && scenarios.iter().all(|name| is_measured("scenario", name));
        if how.not_durable && !how.on.map_or(are_measured, |on| on == On::Processes) {
            return Err("--not-durable works only with processes: add --on processes".to_owned());
        }
        how.faults.iter().chain(&how.baseline).try_for_each(|file| super::is_there(file))
    }
}

/// Checks that the argument has the form `KEY=VALUE`. Which keys are valid depends on the scenario.
fn change(text: &str) -> Result<String, String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok(format!("{}={value}", key.to_ascii_lowercase())),
        _ => Err("expected KEY=VALUE, such as workload.clients=10".to_owned()),
    }
}
