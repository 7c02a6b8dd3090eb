//! The backends of a benchmark: the simulator, or real nodes on this machine.

use std::{fmt, sync::atomic::AtomicBool};

use paxos_catalogue::{Make, Options, StoreNode, Tuning, Visitor, enter};
use paxos_kv::Service;
use paxos_quorums::Quorums;
use serde::{Deserialize, Serialize};

use crate::{
    Cell, Contender, MILLISECOND, Outcome, Processes, Reads, Run, SECOND, Setting, Storage, contender::Kind, own::Host,
    real, sim::simulate, window::Given, wrong::Wrong,
};

/// Where the protocols run. The protocols, clients, faults and checks are the same everywhere.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Backend {
    /// The simulator, in virtual time. The same seed gives the same run.
    Simulator,
    /// Threads of this program, with loopback connections and without a disk.
    Threads,
    /// Processes as users run them, with loopback connections.
    Processes(Processes),
}

impl Backend {
    /// Whether the runs are in real time, so that no two runs are the same.
    pub const fn is_real(&self) -> bool {
        !matches!(self, Self::Simulator)
    }

    /// Adapts a setting to this backend. Real nodes need some time until their speed is stable, so a short warm-up or a
    /// short measurement becomes longer.
    pub(crate) fn fit(&self, setting: Setting) -> Setting {
        if !self.is_real() {
            return setting;
        }
        let (warm_up, length) = (setting.warm_up.max(300 * MILLISECOND), setting.length.max(SECOND));
        let given = Given { warm_up: true, length: true, ..Given::default() };
        Setting { warm_up, length, ..setting.clone() }.with_fitting_window(&setting, given)
    }

    /// Checks whether this point of a scenario can run here.
    ///
    /// # Errors
    ///
    /// When this number of nodes has no quorums, or when the backend does not support the protocol or the setting.
    pub fn can(&self, cell @ Cell { contender, setting, .. }: &Cell) -> Result<(), String> {
        contender.quorums_of(setting)?;
        // A row must not name a value that was not used.
        let fitted = self.fit(setting.clone());
        let replaced = [
            ("network=", self.is_real(), real::NO_DELAY),
            ("warm_up=", fitted.warm_up != setting.warm_up, "real nodes need a warm-up of at least 300ms"),
            ("length=", fitted.length != setting.length, "real nodes need a length of at least 1s"),
        ];
        let is_named = |key: &str| cell.label.contains(key) || cell.series.contains(key);
        if let Some((.., why)) = replaced.into_iter().find(|(key, is_replaced, _)| *is_replaced && is_named(key)) {
            return Err(why.into());
        }
        match self {
            Self::Simulator => Ok(()),
            Self::Threads if cfg!(feature = "threads") => real::check(contender, setting),
            Self::Threads => Err(NO_THREADS.into()),
            Self::Processes(_) => Processes::can(contender, setting),
        }
    }

    /// Runs this point of a scenario once.
    ///
    /// # Errors
    ///
    /// When it [cannot run here](Self::can), or when the real nodes fail: for example, they do not start, or a node
    /// ends unexpectedly.
    pub fn run(&self, cell: &Cell, seed: u64) -> Result<Run, String> {
        self.run_until_stopped(cell, seed, &AtomicBool::new(false))
    }

    /// Like [`run`](Self::run), but ends with an error when `stop` is set.
    pub(crate) fn run_until_stopped(&self, cell: &Cell, seed: u64, stop: &AtomicBool) -> Result<Run, String> {
        self.can(cell)?;
        let Cell { contender, setting, .. } = cell;
        let outcome = match self {
            Self::Simulator | Self::Threads => contender.run(setting, seed, self.is_real(), stop)?,
            Self::Processes(processes) => processes.run_until_stopped(contender, setting, seed, stop)?,
        };
        Ok(Run::new(setting, seed, &outcome))
    }
}

/// The sentences about the backend in every caption.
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
        let is_slow = matches!(self, Self::Processes(Processes { optimised: false, .. }));
        let warning = if is_slow { " Warning: the nodes are not optimised (build with --release)." } else { "" };
        write!(f, "Measured in real time: {text}{warning}")
    }
}

impl Contender {
    /// Runs it once in the simulator.
    ///
    /// # Panics
    ///
    /// When this number of nodes has no quorums.
    pub fn simulated(&self, setting: &Setting, seed: u64) -> Outcome {
        self.run(setting, seed, false, &AtomicBool::new(false)).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Runs it once on threads of this process.
    ///
    /// # Errors
    ///
    /// When threads do not support this setting, when this number of nodes has no quorums, or without the feature
    /// `threads`.
    pub fn on_threads(&self, setting: &Setting, seed: u64) -> Result<Outcome, String> {
        self.run(setting, seed, true, &AtomicBool::new(false))
    }

    fn run(&self, setting: &Setting, seed: u64, is_real: bool, stop: &AtomicBool) -> Result<Outcome, String> {
        let (quorums, mut setting) = (self.quorums_of(setting)?, setting.clone());
        if matches!(self.kind, Kind::Own { confirms_reads: false, .. }) && setting.workload.reads == 0.0 {
            setting.workload.read = Reads::Logged; // for the reads at the end of the run
        }
        let (setting, timing) = (&setting, setting.timing);
        let order = Order { contender: self, setting, quorums, seed, is_real, stop };
        // All logs and Egalitarian Paxos have the same limits for their batches.
        let Setting { pipeline, batch, .. } = *setting;
        let store = paxos_kv::Options { pipeline, batch_commands: batch, ..paxos_kv::Options::default() };
        let mut options =
            Options { thrifty: self.is_thrifty(), leases: setting.has_leases(), store, ..Options::default() };
        options.log.window = options.log.window.max(pipeline as u64);
        match self.kind {
            Kind::Catalogued => {
                enter(self.protocol.world(), &options, order).expect("the catalogue has a store on each protocol")
            }
            Kind::Wrong(mistake) => order.store(|id, quorums| {
                let replica = paxos_multi::Replica::new(id, quorums, options.log).leased(options.leases);
                Wrong::new(Service::new(replica, store), mistake)
            }),
            Kind::Own { start, .. } => order.store(|id, quorums| Host::new(start, id, quorums, timing, store)),
        }
    }
}

/// A run in this process.
struct Order<'a> {
    contender: &'a Contender,
    setting: &'a Setting,
    quorums: Quorums,
    seed: u64,
    /// Whether the nodes are threads. Otherwise they are simulated.
    is_real: bool,
    stop: &'a AtomicBool,
}

impl Visitor<String> for Order<'_> {
    type Output = Result<Outcome, String>;

    fn tuning(&self) -> Tuning {
        Tuning::SHIPPED
    }

    fn store<P: StoreNode>(self, make: impl Make<P>) -> Self::Output {
        let Self { contender, setting, quorums, seed, is_real, stop } = self;
        let make = |id| make(id, quorums);
        if !is_real {
            simulate(contender, setting, quorums, seed, stop, make)
        } else if cfg!(feature = "threads") {
            real::on_threads(contender, setting, seed, stop, make)
        } else {
            Err(NO_THREADS.into())
        }
    }
}

const NO_THREADS: &str = "this build can't run nodes as threads. Build it with the `threads` feature";
