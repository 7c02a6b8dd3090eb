//! Finds the rows that a limit of ours has decided, and not the protocol.
//!
//! A full pipeline alone proves nothing, because it also makes batches large. So the simulator repeats the first run of
//! a row without each limit that the row may have reached, and compares the two runs.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use paxos_catalogue::Protocol;
use paxos_kv::MAX_SESSIONS;

use crate::{
    Cell, Measured, Metric, Results, Run, Setting, Time,
    choices::{TENTH, Trial},
    median, percentile_of,
    scope::Quantity,
    statistic,
    window::format_time,
};

impl Results {
    /// Simulates the valid points again without our limits, until `stop` is set. If the user has changed the scenario,
    /// it also tries the choices that the user has not made. The [warnings](crate::Experiment::warnings) then name the
    /// points that change much. Real runs differ too much for such a comparison.
    pub fn try_without_limits(&mut self, stop: &AtomicBool) {
        let Some(seed) = self.runs().map(|run| run.seed).min().filter(|_| !self.backend.is_real()) else { return };
        let is_question = !self.changed().is_empty();
        // The order of the rows needs the trials of all rows, also of those that an earlier command has measured.
        let is_open = |row: &usize| self.points[*row].holds() && (is_question || self.points[*row].gains.is_none());
        let open: Vec<usize> = (0..self.points.len()).filter(is_open).collect();
        let of_rows = |cells: &dyn Fn(&Measured) -> Vec<Cell>| {
            open.iter().flat_map(|row| cells(&self.points[*row]).into_iter().map(|cell| (*row, cell))).collect()
        };
        let without_limits = |point: &Measured| {
            point.trials().into_iter().map(|cell| if is_question { point.shortened(cell) } else { cell }).collect()
        };
        let mut trials = self.simulate(of_rows(&without_limits), seed, stop);
        let limits = trials.len();
        let mut timeouts = Vec::new();
        if is_question {
            timeouts = self.simulate(of_rows(&|point| self.shorter_timeouts(point)), seed, stop);
            trials.extend(self.simulate(of_rows(&|point| self.other_choices(point)), seed, stop));
        }
        let higher = trials.iter().filter_map(|trial| Some((trial.row, self.with_higher_rate(trial)?))).collect();
        let mut higher = self.simulate(higher, seed, stop);
        higher.retain(|trial| trial.is_faster_than(&self.points[trial.row]));
        if stop.load(Relaxed) {
            // A point keeps any findings that an earlier command has saved.
            for Trial { row, .. } in trials.iter().chain(&timeouts) {
                let point = &mut self.points[*row];
                point.lacks_trials = point.gains.is_none();
            }
            return;
        }
        for row in open {
            let (point, much) = (&self.points[row], if is_question { TENTH } else { MUCH });
            let is_own = |trial: &&Trial| trial.row == row;
            let gains = trials[..limits].iter().filter(is_own).filter_map(|it| point.gain(&it.tried, much)).collect();
            let others = trials[limits..].iter().chain(&higher).filter(is_own).filter_map(|trial| trial.remark(point));
            let timeouts = timeouts.iter().filter(is_own).filter_map(|trial| point.remark_on_timeout(&trial.tried));
            let order = self.reordered(row, &trials).into_iter().filter(|_| is_question);
            let choices = others.chain(timeouts).chain(order).collect();
            (self.points[row].gains, self.points[row].choices) = (Some(gains), choices);
            self.points[row].lacks_trials = false;
        }
    }

    /// Runs each cell once. Each comes with the position of its row.
    fn simulate(&self, cells: Vec<(usize, Cell)>, seed: u64, stop: &AtomicBool) -> Vec<Trial> {
        let (rows, cells): (Vec<_>, Vec<_>) = cells.into_iter().unzip();
        let mut tried = Self::new(cells, self.backend.clone(), 1, false, "");
        tried.measure(seed..seed + 1, stop, &|| {});
        rows.into_iter().zip(tried.points).map(|(row, tried)| Trial { row, tried }).collect()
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
        let lacks_clients = setting.is_open_loop() && setting.last_failure().is_none() && self.waits_for_clients();
        let pauses = protocol == Protocol::Cas && has_conflicts;
        let collides = matches!(protocol, Protocol::Basic | Protocol::Fast) || pauses;
        let changes = [
            (fills_pipeline, format!("pipeline={}", (16 * pipeline).min(1_024))),
            (lacks_clients, format!("clients={}", (4 * workload.clients).min(MAX_SESSIONS))),
            (
                pauses,
                format!("timing.retry={}..{}", format_time(timing.retry.0 / 10), format_time(timing.retry.1 / 10)),
            ),
            (collides && workload.ask.is_none() && setting.faults.is_empty(), "workload.ask=1".to_owned()),
            (!protocol.has_leader(), "workload.ask=null".to_owned()),
        ];
        let trial = |(is_reached, label): (bool, String)| {
            let mut changed = setting.with(&label).ok().filter(|changed| is_reached && changed != setting)?;
            // A faster cluster answers more operations in the same time, and all of them must fit into the memory.
            if setting.faults.is_empty() && !setting.is_open_loop() && !setting.is_counted() {
                let faster: Time = (setting.estimated_latency() / changed.estimated_latency().max(1) / 2).max(1);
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

    /// What went wrong in this trial, if it was not only slow but unsafe.
    pub(crate) fn violation(&self) -> Option<String> {
        let verdict = &self.runs.first()?.verdict;
        let is_unsafe = [verdict.linearizable, verdict.digests].contains(&Some(false));
        is_unsafe.then(|| format!("with {}, {}", self.cell.label, self.why_in_short()))
    }

    /// What the change of `trial` gains, if it is more than the factor `much`.
    fn gain(&self, trial: &Self, much: f64) -> Option<String> {
        // A measurement that is too short for a row is still long enough to show a large gain.
        let runs: [&Run; 2] = [self.runs.first()?, trial.runs.first().filter(|run| !run.latency.is_empty())?];
        if !runs[1].verdict.holds() {
            return trial.violation();
        }
        let (both, change) = (|name| runs.map(|run| statistic(name)(&[run])), &trial.cell.label);
        // One outage decides the mean.
        let name = if self.cell.setting.last_failure().is_some() { "p50" } else { "mean" };
        let ([answered, more], [latency, less]) = (both("answered"), both(name));
        if much * answered < more {
            return Some(format!("{} with {change}", Quantity::Throughput.effect(more, answered)));
        }
        // In an overloaded cluster, a few more answers shorten the queue by much.
        let is_faster = much * less < latency
            && !trial.waits_for_clients()
            && !(self.waits_for_clients() && more < 1.05 * answered);
        is_faster.then(|| format!("{} with {change}", Quantity::of(name).effect(less, latency)))
    }
}

/// A limit has decided a row of a prepared scenario if the row is better by this factor without it.
pub(crate) const MUCH: f64 = 1.2;
