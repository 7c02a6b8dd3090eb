//! Selects where a benchmark runs, either in the simulator or on real nodes on this machine, and starts a run there.

use std::{fmt, sync::atomic::AtomicBool};

use paxos_catalogue::{Make, Options, StoreNode, Tuning, Visitor, enter};
use paxos_kv::{Service, Tunable as _};
use paxos_quorums::Quorums;
use serde::{Deserialize, Serialize};

use crate::{
    Cell, Contender, MILLISECOND, Outcome, Processes, Reads, Run, SECOND, Setting, Storage, Time, buggy::BuggyNode,
    contender::Kind, own::OwnLogStore, real, sim::simulate, window::ExplicitSettings,
};

/// Where the protocols run. Every backend uses the same protocols, clients, faults and checks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Backend {
    /// The simulator, which runs in virtual time. The same seed always produces the same run.
    Simulator,
    /// Threads in this process, connected over loopback and without a disk.
    Threads,
    /// Separate processes, started the way users start them and connected over loopback.
    Processes(Processes),
}

impl Backend {
    /// Whether runs happen in real time, in which case no two runs are the same.
    pub const fn is_real(&self) -> bool {
        !matches!(self, Self::Simulator)
    }

    /// Adapts a setting to this backend. Real nodes take some time to reach a steady speed, so a short warm-up or
    /// measurement is extended.
    pub(crate) fn adapt(&self, setting: Setting) -> Setting {
        if !self.is_real() {
            return setting;
        }

        let warm_up = setting.warm_up.max(MIN_REAL_WARM_UP);
        let length = setting.length.max(MIN_REAL_LENGTH);
        let explicit = ExplicitSettings { warm_up: true, length: true, ..ExplicitSettings::default() };
        Setting { warm_up, length, ..setting.clone() }.with_scaled_window(&setting, explicit)
    }

    /// Checks whether this backend can run `cell`, one data point of a scenario.
    ///
    /// # Errors
    ///
    /// If no quorums exist for this number of nodes, or the backend doesn't support the protocol or the setting.
    pub fn can(&self, cell @ Cell { contender, setting, .. }: &Cell) -> Result<(), String> {
        contender.initial_quorums(setting)?;

        // Reject a table row whose name mentions a value that this backend would override.
        let adapted = self.adapt(setting.clone());
        let overrides = [
            ("network=", self.is_real(), real::NO_DELAY_ERROR),
            ("warm_up=", adapted.warm_up != setting.warm_up, "real nodes need a warm-up of at least 300ms"),
            ("length=", adapted.length != setting.length, "real nodes need a length of at least 1s"),
        ];
        let is_in_row_name = |key: &str| cell.label.contains(key) || cell.series.contains(key);
        for (key, is_overridden, reason) in overrides {
            if is_overridden && is_in_row_name(key) {
                return Err(reason.into());
            }
        }

        match self {
            Self::Simulator => Ok(()),
            Self::Threads if cfg!(feature = "threads") => real::check_supported(contender, setting),
            Self::Threads => Err(NO_THREADS_ERROR.into()),
            Self::Processes(_) => Processes::can(contender, setting),
        }
    }

    /// Runs one data point of a scenario once.
    ///
    /// # Errors
    ///
    /// If the backend [can't run it](Self::can), or if real nodes fail, for example by not starting or by exiting
    /// unexpectedly.
    pub fn run(&self, cell: &Cell, seed: u64) -> Result<Run, String> {
        self.run_until_stopped(cell, seed, &AtomicBool::new(false))
    }

    /// Like [`run`](Self::run), but aborts with an error once `stop` is set.
    pub(crate) fn run_until_stopped(&self, cell: &Cell, seed: u64, stop: &AtomicBool) -> Result<Run, String> {
        self.can(cell)?;
        let Cell { contender, setting, .. } = cell;
        let outcome = match self {
            Self::Simulator | Self::Threads => contender.run_in_process(setting, seed, self.is_real(), stop)?,
            Self::Processes(processes) => processes.run_until_stopped(contender, setting, seed, stop)?,
        };
        Ok(Run::new(setting, seed, &outcome))
    }
}

/// Describes the backend for the caption of every result.
impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Simulator => return f.write_str("Simulated. Each node syncs its disk before it sends a vote."),
            Self::Threads => "the nodes are threads in one process. Writes are not durable, because there is no disk.",
            Self::Processes(processes) if processes.storage() == Storage::Memory => {
                "the nodes are processes on one machine, connected over loopback. Writes are not durable, because the \
                 data files are in memory."
            }
            Self::Processes(_) => {
                "the nodes are processes on one machine, connected over loopback. Each node syncs its disk before it \
                 sends a vote."
            }
        };

        let is_unoptimised = matches!(self, Self::Processes(Processes { optimised: false, .. }));
        let warning = if is_unoptimised { " Warning: the nodes are not optimised (build with --release)." } else { "" };
        write!(f, "Measured in real time: {text}{warning}")
    }
}

impl Contender {
    /// Runs this protocol once in the simulator.
    ///
    /// # Panics
    ///
    /// If no quorums exist for this number of nodes.
    pub fn simulated(&self, setting: &Setting, seed: u64) -> Outcome {
        let use_threads = false;
        let outcome = self.run_in_process(setting, seed, use_threads, &AtomicBool::new(false));
        outcome.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Runs this protocol once, with its nodes as threads in this process.
    ///
    /// # Errors
    ///
    /// If the thread backend doesn't support this setting, if no quorums exist for this number of nodes, or if the
    /// `threads` feature is disabled.
    pub fn on_threads(&self, setting: &Setting, seed: u64) -> Result<Outcome, String> {
        let use_threads = true;
        self.run_in_process(setting, seed, use_threads, &AtomicBool::new(false))
    }

    /// Builds this protocol's nodes and runs them once, on threads or in the simulator.
    fn run_in_process(
        &self,
        setting: &Setting,
        seed: u64,
        use_threads: bool,
        stop: &AtomicBool,
    ) -> Result<Outcome, String> {
        let quorums = self.initial_quorums(setting)?;

        let mut setting = setting.clone();
        // Every run ends with reads, even if its workload has none. If the log can't confirm reads, log them.
        if matches!(self.kind, Kind::Own { confirms_reads: false, .. }) && setting.workload.reads == 0.0 {
            setting.workload.read = Reads::Logged;
        }

        let setting = &setting;
        let timing = setting.timing;
        let launcher = Launcher { contender: self, setting, quorums, seed, use_threads, stop };

        // All the replicated logs and Egalitarian Paxos use the same batch limits.
        let Setting { pipeline, batch, .. } = *setting;
        let store_options = paxos_kv::Options { pipeline, batch_commands: batch, ..paxos_kv::Options::default() };
        let mut options = Options {
            thrifty: self.is_thrifty(),
            leases: setting.has_leases(),
            store: store_options,
            ..Options::default()
        };
        options.log.window = options.log.window.max(pipeline as u64);

        match self.kind {
            Kind::Catalogued => enter(self.protocol.script_name(), &options, launcher)
                .expect("the catalogue has a store on each protocol"),
            Kind::Buggy(bug) => launcher.store(|id, quorums| {
                let replica = paxos_multi::Replica::new(id, quorums, options.log).leased(options.leases);
                BuggyNode::new(Service::new(replica, store_options).tuned(Tuning::NONE), bug)
            }),
            Kind::Own { start, .. } => {
                launcher.store(|id, quorums| OwnLogStore::new(start, id, quorums, timing, store_options))
            }
        }
    }
}

/// Starts a run in this process. `paxos-catalogue` calls it with a constructor for the protocol's nodes.
struct Launcher<'a> {
    contender: &'a Contender,
    setting: &'a Setting,
    quorums: Quorums,
    seed: u64,
    /// Whether the nodes run as real threads instead of in the simulator.
    use_threads: bool,
    stop: &'a AtomicBool,
}

impl Visitor<String> for Launcher<'_> {
    type Output = Result<Outcome, String>;

    /// The tuning of a real node. The service's own estimate of the lag would reject a distant node in a busy cluster,
    /// which a real node accepts.
    fn tuning(&self) -> Tuning {
        Tuning::SHIPPED.with_measured_lag()
    }

    fn store<P: StoreNode>(self, make: impl Make<P>) -> Self::Output {
        let Self { contender, setting, quorums, seed, use_threads, stop } = self;
        let make_node = |id| make(id, quorums);

        if !use_threads {
            simulate(contender, setting, quorums, seed, stop, make_node)
        } else if cfg!(feature = "threads") {
            real::run_on_threads(contender, setting, seed, stop, make_node)
        } else {
            Err(NO_THREADS_ERROR.into())
        }
    }
}

const MIN_REAL_WARM_UP: Time = 300 * MILLISECOND;
const MIN_REAL_LENGTH: Time = SECOND;

const NO_THREADS_ERROR: &str = "this build can't run nodes as threads. Build it with the `threads` feature";
