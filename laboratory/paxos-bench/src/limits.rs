//! Finds the rows that a limit of ours has decided, and not the protocol.
//!
//! A full pipeline alone proves nothing, because it also makes batches large. So the simulator repeats the first run of a row
//! without each limit that the row may have reached, and compares the two runs.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use paxos_catalogue::Protocol;
use paxos_kv::MAX_SESSIONS;

use crate::{Cell, Measured, Metric, Results, Run, Setting, Time, median, percentile_of, statistic, window::shown};

impl Results {
    /// Simulates the valid points again without our limits, until `stop` is set. The [warnings](crate::Experiment::warnings)
    /// then name the points that gain much. Real runs differ too much for such a comparison.
    pub fn try_without_limits(&mut self, stop: &AtomicBool) {
        let Some(seed) = self.runs().map(|run| run.seed).min().filter(|_| !self.backend.is_real()) else { return };
        let is_open = |point: &&mut Measured| point.holds() && point.gains.is_none();
        let open: Vec<_> = self.points.iter_mut().filter(is_open).map(|point| (point.trials(), point)).collect();
        let cells = open.iter().flat_map(|(trials, _)| trials.iter().cloned()).collect();
        let mut tried = Self::new(cells, self.backend.clone(), 1, false, "");
        tried.measure(seed..seed + 1, stop, &|| {});
        let mut tried = tried.points.iter();
        for (trials, point) in open.into_iter().filter(|_| !stop.load(Relaxed)) {
            point.gains = Some(tried.by_ref().take(trials.len()).filter_map(|trial| point.gain(trial)).collect());
        }
    }
}

impl Measured {
    /// About how many operations were in progress at the node that the clients asked most, by Little's law.
    pub(crate) fn in_progress(&self) -> f64 {
        let seconds = self.number(&percentile_of(50.0, |run| &run.from_sending)) / 1_000.0;
        seconds * self.number(&median(Metric::Answered)) * self.number(&median(Metric::MostAsked)) / 100.0
    }

    /// The point without each limit that it may have reached. The label of each cell is its change.
    fn trials(&self) -> Vec<Cell> {
        let Cell { contender, setting: setting @ Setting { pipeline, workload, timing, .. }, .. } = &self.cell;
        let protocol = contender.protocol;
        let has_conflicts = 0.5 < self.number(&median(Metric::Conflicts));
        // In Egalitarian Paxos, each key has a pipeline, and all keys together have as much room as a leader.
        let room =
            pipeline.saturating_mul(if protocol == Protocol::Epaxos && !has_conflicts { setting.batch } else { 1 });
        let fills_pipeline = !self.cell.ignores("pipeline") && (room as f64) < 1.5 * self.in_progress();
        let lacks_clients = setting.is_open() && setting.last_failure().is_none() && self.waits_for_clients();
        let pauses = protocol == Protocol::Cas && has_conflicts;
        let collides = matches!(protocol, Protocol::Basic | Protocol::Fast) || pauses;
        let changes = [
            (fills_pipeline, format!("pipeline={}", (16 * pipeline).min(1_024))),
            (lacks_clients, format!("clients={}", (4 * workload.clients).min(MAX_SESSIONS))),
            (pauses, format!("timing.retry={}..{}", shown(timing.retry.0 / 10), shown(timing.retry.1 / 10))),
            (collides && workload.ask.is_none() && setting.faults.is_empty(), "workload.ask=1".to_owned()),
            (!protocol.has_leader(), "workload.ask=null".to_owned()),
        ];
        let trial = |(is_reached, label): (bool, String)| {
            let mut changed = setting.with(&label).ok().filter(|changed| is_reached && changed != setting)?;
            // A faster cluster answers more operations in the same time, and all of them must fit into the memory.
            if setting.faults.is_empty() && !setting.is_open() && !setting.is_counted() {
                let faster: Time = (setting.pace() / changed.pace().max(1) / 2).max(1);
                (changed.warm_up, changed.length) = (changed.warm_up / faster, changed.length / faster);
            }
            Some(Cell { setting: changed, label, ..self.cell.clone() })
        };
        changes.into_iter().filter_map(trial).collect()
    }

    /// Whether many operations have waited for a free client.
    pub(crate) fn waits_for_clients(&self) -> bool {
        let served = self.number(&percentile_of(90.0, |run| &run.from_sending));
        1.5 * served < self.number(&percentile_of(90.0, |run| &run.latency))
    }

    /// What the change of `trial` gains, if it is much.
    fn gain(&self, trial: &Self) -> Option<String> {
        // A measurement that is too short for a row is still long enough to show a large gain.
        let runs: [&Run; 2] = [self.runs.first()?, trial.runs.first().filter(|run| !run.latency.is_empty())?];
        if !runs[1].verdict.holds() {
            let is_unsafe = [runs[1].verdict.linearizable, runs[1].verdict.digests].contains(&Some(false));
            return is_unsafe.then(|| format!("with {}, {}", trial.cell.label, trial.why_in_short()));
        }
        let (both, change) = (|name| runs.map(|run| statistic(name)(&[run])), &trial.cell.label);
        // One outage decides the mean.
        let (name, what) =
            if self.cell.setting.last_failure().is_some() { ("p50", "median") } else { ("mean", "mean") };
        let ([answered, more], [latency, less]) = (both("answered"), both(name));
        if MUCH * answered < more {
            return Some(format!("{more:.0}/s instead of {answered:.0} with {change}"));
        }
        // In an overloaded cluster, a few more answers shorten the queue by much.
        let is_faster = MUCH * less < latency
            && !trial.waits_for_clients()
            && !(self.waits_for_clients() && more < 1.05 * answered);
        is_faster.then(|| format!("a {what} of {less:.2} ms instead of {latency:.2} with {change}"))
    }
}

/// A limit has decided a row if the row is better by this factor without it.
const MUCH: f64 = 1.2;
