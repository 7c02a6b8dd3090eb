//! The choices that a user has left to a default: the leader, the way to read, and clients without a rate.
//!
//! Any of them can decide which row wins. So [`Results::try_without_limits`] also makes one short run with each other
//! choice, and this module compares these runs with the table.

use paxos_kv::MAX_SESSIONS;

use crate::{
    Arrivals, Cell, MILLISECOND, Measured, Reads, Results, Run, SECOND, Setting, Time, remarks::Remark,
    scope::Quantity, statistic,
};

/// The factor by which a figure of a user's question must change for a remark.
pub(crate) const TENTH: f64 = 1.1;

/// A run of a row with one change.
pub(crate) struct Trial {
    /// The position of the row.
    pub(crate) row: usize,
    /// The label of its cell is the change, as a user would type it.
    pub(crate) tried: Measured,
}

impl Results {
    /// The point with each choice that neither the user nor the scenario has made. The label of each cell is its
    /// change.
    pub(crate) fn other_choices(&self, point: &Measured) -> Vec<Cell> {
        let (cell @ Cell { contender, setting, .. }, typed) = (&point.cell, self.changed_keys());
        let is_free = |keys: [&str; 2], is_same: &dyn Fn(&Setting) -> bool| {
            !typed.iter().any(|key| keys.contains(key)) && self.points.iter().all(|it| is_same(&it.cell.setting))
        };
        let mut all = Vec::new();
        if contender.protocol.has_leader() && is_free(["leader"; 2], &|other| other.leader == setting.leader) {
            all.extend(self.with_other_leader(cell));
        }
        let (read, has_reads) = (setting.workload.read, 0.0 < setting.workload.reads && !cell.ignores("read"));
        if has_reads && is_free(["read", "workload.read"], &|other| other.workload.read == read) {
            let ways = [(Reads::Logged, "read=logged"), (Reads::Leased, "read=leased")];
            let ways = ways.into_iter().filter(|(way, _)| *way != read).filter_map(|(_, way)| changed(cell, way));
            // Clients next to a leader with a lease can make millions of reads while the others make a few.
            all.extend(ways.filter(|it| !it.ignores("read") && !it.setting.has_near_instant_reads()));
        }
        // Single clients cannot move in step, and the further clients of a rate would fill places that have none.
        let has_groups =
            !setting.is_open_loop() && !setting.is_counted() && setting.clients.len() < setting.workload.clients;
        if has_groups && is_free(["rate", "workload.arrivals"], &|it| !it.is_open_loop()) {
            all.extend(point.with_rate(1.0));
        }
        all.into_iter().map(|cell| point.shortened(cell)).collect()
    }

    /// The point with the best of the other nodes as its leader. `None` if that node is just like the present one.
    fn with_other_leader(&self, cell @ Cell { contender, setting, .. }: &Cell) -> Option<Cell> {
        let typed = self.changed_keys();
        // As with `--set leader=`, the faults of a scenario follow the leader. Those of the user come first, and stay.
        let slow = typed.iter().filter(|key| key.starts_with("slow-")).count();
        let own = if self.has_own_faults() { setting.faults.len() } else { slow.min(setting.faults.len()) };
        let leaders = setting.ranked_leaders(contender, &setting.faults[..own]);
        let (present, _) = leaders.iter().find(|(_, node)| *node == setting.leader)?;
        let (_, leader) = *leaders.iter().find(|(rank, _)| rank != present)?;
        let mut other = changed(cell, &format!("leader={leader}"))?;
        other.setting.faults[own..].iter_mut().for_each(|(_, fault)| fault.exchange(setting.leader, leader));
        if !typed.iter().any(|key| ["loss", "delay", "links"].contains(key)) {
            other.setting.links.iter_mut().for_each(|flaw| flaw.exchange(setting.leader, leader));
        }
        if 1 < setting.network.regions.len() {
            other.label =
                format!("leader={leader} in {}", setting.network.name_of(setting.nodes[usize::from(leader) - 1]));
        }
        Some(other)
    }

    /// If a row is faster with a rate, its clients may also have hidden how much the cluster can answer. This is the
    /// point with a higher rate.
    pub(crate) fn with_higher_rate(&self, trial: &Trial) -> Option<Cell> {
        let point = &self.points[trial.row];
        let is_faster =
            trial.key() == "rate" && point.setting().last_failure().is_none() && trial.is_faster_than(point);
        point.with_rate(HIGHER).filter(|_| is_faster).map(|cell| point.shortened(cell))
    }

    /// The remarks on the row at this position: the pairs of rows in which it moves up or down.
    pub(crate) fn reordered(&self, row: usize, trials: &[Trial]) -> Vec<Remark> {
        let (point, typed) = (&self.points[row], self.changed_keys());
        let mut remarks = Vec::new();
        for trial in trials.iter().filter(|it| it.row == row && it.counts() && !typed.contains(&it.key())) {
            let passed =
                self.points.iter().enumerate().filter(|(_, other)| other.holds()).filter_map(|(nth, other)| {
                    // A rate is the row's own, so it says nothing about the rows with another load.
                    let is_curve = other.cell.series == point.cell.series && ["leader", "read"].contains(&trial.key());
                    let is_place = other.cell.variation() == point.cell.variation()
                        && (&other.cell.panel, other.cell.x.to_bits()) == (&point.cell.panel, point.cell.x.to_bits());
                    let its = trials.iter().find(|it| it.row == nth && it.is_like(trial));
                    let then = if its.is_some() { &its.filter(|it| it.counts())?.tried } else { other };
                    let moves = |name: &&str| {
                        let [now, other_now, new, other_new] =
                            [point, other, &trial.tried, then].map(|it| it.figure(name));
                        let is_clear =
                            |one, two| point.spread(name).max(other.spread(name)).max(TIE) < factor(one, two);
                        // Of two rows that change places, the one that has changed more gets the remark.
                        (now < other_now) != (new < other_new)
                            && is_clear(now, other_now)
                            && is_clear(new, other_new)
                            && factor(other_now, other_new) <= factor(now, new)
                    };
                    let name = trial
                        .figures(point)
                        .into_iter()
                        .find(moves)
                        .filter(|_| nth != row && (is_curve || is_place))?;
                    let is_better = (trial.tried.figure(name) < then.figure(name)) != (name == "answered");
                    // A row with a higher rate has not lost by being slower.
                    let (rate, other_rate) = (trial.tried.offered(), then.offered());
                    if trial.key() == "rate"
                        && if is_better { TIE * rate < other_rate } else { TIE * other_rate < rate }
                    {
                        return None;
                    }
                    let moves =
                        if trial.tried.figure(name) < then.figure(name) { "falls below" } else { "rises above" };
                    Some(format!("{} {moves} that of {}", Quantity::of(name).name(), self.row_name(other)))
                });
            let passed = passed.collect::<Vec<_>>().join(" and ");
            if !passed.is_empty() {
                remarks.push((ORDER.to_owned(), format!("{passed} with {}", trial.tried.cell.label)));
            }
        }
        remarks
    }
}

impl Trial {
    /// The remark on `point`, if this choice changes one of its figures by more than a tenth, and by more than its runs
    /// differ.
    pub(crate) fn remark(&self, point: &Measured) -> Option<Remark> {
        let sentence = match self.key() {
            "leader" => "The result depends on which node is the leader",
            "read" => "The result depends on how reads are served",
            _ => "The result depends on the closed loop, in which clients can fall into lockstep",
        };
        let label = &self.tried.cell.label;
        if let Some(violation) = self.tried.violation() {
            return Some((sentence.to_owned(), violation));
        }
        let mut names = self.figures(point);
        if self.key() == "rate" && point.figure("answered") * TENTH < self.tried.offered() {
            names.insert(0, "answered");
        }
        let change = |name: &str| {
            let (now, new) = (point.figure(name), self.tried.figure(name));
            (TENTH.max(point.spread(name)) < factor(now, new)).then(|| Quantity::of(name).effect(new, now))
        };
        let changes: Vec<_> = names.into_iter().filter(|_| self.counts()).filter_map(change).collect();
        (!changes.is_empty()).then(|| (sentence.to_owned(), format!("{} with {label}", changes.join(" and "))))
    }

    /// Whether its latency is lower than that of `point` by more than a tenth.
    pub(crate) fn is_faster_than(&self, point: &Measured) -> bool {
        let name = point.setting().latency_column();
        self.counts() && TENTH * self.tried.figure(name) < point.figure(name)
    }

    /// Whether it has numbers that do not depend on the length of its run.
    fn counts(&self) -> bool {
        let is_valid = self.tried.runs.first().is_some_and(|run| run.verdict.holds() && !run.latency.is_empty());
        is_valid
            && !(self.tried.setting().is_open_loop()
                && self.tried.setting().last_failure().is_none()
                && self.tried.waits_for_clients())
    }

    /// The columns of the table in which one run can be compared with `point`.
    fn figures(&self, point: &Measured) -> Vec<&'static str> {
        let setting = point.setting();
        match (setting.last_failure().is_some(), self.key() == "rate") {
            // One outage decides the throughput and the mean. Clients that wait hide it from the percentiles.
            (true, true) => vec!["p50", "p99"],
            (true, false) => vec!["p50"],
            (false, false) if !setting.is_open_loop() => vec!["answered", setting.latency_column()],
            (false, _) => vec![setting.latency_column()],
        }
    }

    fn key(&self) -> &str {
        self.tried.cell.label.split('=').next().unwrap_or_default()
    }

    /// Whether both make the same choice. Each row has its own best leader, rate and pipeline.
    fn is_like(&self, other: &Self) -> bool {
        let is_exact = ["read", "workload.ask"].contains(&self.key());
        self.key() == other.key() && (!is_exact || self.tried.cell.label == other.tried.cell.label)
    }
}

impl Measured {
    const fn setting(&self) -> &Setting {
        &self.cell.setting
    }

    fn figure(&self, name: &str) -> f64 {
        self.number(&statistic(name))
    }

    /// The rate of its clients, or 0 if they have none.
    fn offered(&self) -> f64 {
        if let Arrivals::Poisson(rate) = self.setting().workload.arrivals { rate } else { 0.0 }
    }

    /// The factor between the highest and the lowest value of a figure in its runs.
    fn spread(&self, name: &str) -> f64 {
        let values = || self.runs.iter().map(|run: &Run| statistic(name)(&[run]));
        values().fold(0.0, f64::max) / values().fold(f64::INFINITY, f64::min)
    }

    /// The point with clients that ask at random times, at this multiple of its throughput.
    fn with_rate(&self, times: f64) -> Option<Cell> {
        let rate = Some((times * self.figure("answered")) as u64).filter(|rate| 0 < *rate)?;
        let rate = rate - rate % 10_u64.pow(rate.ilog10().saturating_sub(1));
        // At the same rate and latency, as many clients as before would all be busy.
        let clients = (2 * self.setting().workload.clients + 10).min(MAX_SESSIONS);
        changed(&self.cell, &format!("rate={rate} clients={clients}"))
    }

    /// A trial of this point with a run that is just long enough. Faults and loss need the whole run.
    pub(crate) fn shortened(&self, mut trial: Cell) -> Cell {
        let setting = &mut trial.setting;
        let is_calm = setting.faults.iter().all(|(at, _)| *at == 0) && setting.flaws().all(|flaw| flaw.loss() == 0.0);
        if is_calm && !setting.is_counted() {
            let slow = (self.figure("p99").max(self.figure("mean")) * MILLISECOND as f64) as Time;
            let enough = (OPERATIONS / self.figure("answered") * SECOND as f64) as Time;
            setting.warm_up = setting.warm_up.min(slow.saturating_mul(LATENCIES / 2));
            setting.length = setting.length.min(slow.saturating_mul(LATENCIES).max(enough));
        }
        trial
    }
}

/// The point with these changes, which become its label.
fn changed(cell: &Cell, changes: &str) -> Option<Cell> {
    Some(Cell { setting: cell.setting.with_all(changes).ok()?, label: changes.to_owned(), ..cell.clone() })
}

/// The larger of two numbers, divided by the smaller one.
fn factor(one: f64, other: f64) -> f64 {
    (one / other).max(other / one)
}

const ORDER: &str = "The order of the rows depends on a setting that you didn't specify";
/// Two rows have no order if they differ by less than this factor.
const TIE: f64 = 1.03;
/// The second rate, as a multiple of the throughput.
const HIGHER: f64 = 1.3;
/// A trial is long enough with this many slow operations of one client in a row, and this many operations in all.
const LATENCIES: Time = 30;
const OPERATIONS: f64 = 2_000.0;
