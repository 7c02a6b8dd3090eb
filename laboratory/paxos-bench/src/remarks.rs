//! What a reader must know to compare a row with the others: what it has ignored, what it really had, and what has
//! decided it.

use paxos_catalogue::Protocol;

use crate::{
    Backend, Cell, Fault, Measured, Metric, Reads, Results, Run, Setting,
    ignored::KEYS,
    median,
    run::Halves,
    scope::{Quantity, Scope},
    statistic,
};

/// A sentence that can concern several rows, and the numbers of one row. These can be empty.
pub(crate) type Remark = (String, String);

impl Measured {
    /// The mean of the halves of its runs. `None` if they need not be alike, because of a fault or a counted load.
    fn halves(&self, of_run: impl Fn(&Run) -> Option<Halves>) -> Option<Halves> {
        let setting = &self.cell.setting;
        if !self.holds() || setting.is_counted() || setting.faults.iter().any(|(at, _)| 0 < *at) {
            return None;
        }
        let all: Vec<Halves> = self.runs.iter().map(of_run).collect::<Option<_>>()?;
        let count = all.len() as f64;
        let mean = |of: fn(&Halves) -> f64| all.iter().map(of).sum::<f64>() / count;
        let change = mean(|it| it.second - it.first);
        let squares: f64 = all.iter().map(|it| (it.second - it.first - change).powi(2)).sum();
        // The operations of a run can depend on each other. The runs then differ by more than their own variances say.
        let variance = mean(|it| it.variance).max(squares / (count - 1.0).max(1.0)) / count;
        Some(Halves { first: mean(|it| it.first), second: mean(|it| it.second), variance })
    }

    /// Whether its numbers would stay in a longer run. `None` if this is unknown.
    pub(crate) fn is_steady(&self) -> Option<bool> {
        if self.runs.is_empty() {
            return None;
        }
        if self.why_unsteady().is_some() { Some(false) } else { self.halves(|run| run.halves).map(|_| true) }
    }

    /// The sign that it has reached no steady state, with its numbers.
    fn why_unsteady(&self) -> Option<String> {
        let Setting { workload, clients, network, .. } = &self.cell.setting;
        let has_regions = 1 < clients.len();
        // If nearly all keys are new in both halves, these are alike.
        let new_keys = self.runs.iter().map(|run| run.new_keys).sum::<f64>() / self.runs.len() as f64;
        let has_own_keys =
            workload.private || workload.local && has_regions || 99.0 < self.number(&median(Metric::MostAsked));
        if self.cell.contender.protocol == Protocol::Cas && has_own_keys && NEW_KEYS < new_keys {
            let whose = if has_regions { "one region's " } else { "" };
            return Some(format!("{new_keys:.0}% of {whose}operations needed phase 1 for a new key"));
        }
        // Fast regions make most operations, so the halves of all operations can hide a slow region that still changes.
        let of_region = |(nth, region): (usize, &usize)| {
            let change = self.halves(|run| *run.places_halves.get(nth)?)?.describe_drift()?;
            Some(format!("in {}, {change}", network.name_of(*region)))
        };
        let mut regions = clients.iter().enumerate().filter(|_| has_regions);
        self.halves(|run| run.halves)?.describe_drift().or_else(|| regions.find_map(of_region))
    }
}

impl Results {
    /// The remarks on a valid point.
    pub(crate) fn remarks(&self, point: &Measured, scope: Scope<'_>) -> Vec<Remark> {
        let Cell { contender, setting, .. } = &point.cell;
        let has_leader = contender.protocol.has_leader();
        let changed = self.changed_keys();
        let rivals = if scope == Scope::All { Vec::new() } else { self.rivals(point) };
        // A comparison of protocols with and without a leader must choose the leader and the keys, although some rows
        // ignore them.
        let is_for_a_rival = |name: &str| {
            let is_used = rivals.iter().any(|rival| !rival.cell.ignores(name));
            (name == "leader" || KEYS.contains(&name)) && is_used && !self.varies(name)
        };
        let ignored = point.cell.ignoring(&changed, &is_for_a_rival);
        let mut all: Vec<Remark> = ignored.into_iter().map(|it| (it, String::new())).collect();
        if self.has_own_faults() {
            all.extend(point.cell.ineffective_fault_warnings().map(|it| (it, String::new())));
        }
        if scope.shows_speed(point) {
            all.extend(self.remarks_on_speed(point, &rivals));
        }

        let mut remark =
            |is_so: bool, sentence: &str, numbers: String| all.extend(is_so.then(|| (sentence.into(), numbers)));
        remark(
            !has_leader
                && 1 < setting.workload.clients.min(setting.nodes.len())
                && 99.0 < point.number(&median(Metric::MostAsked)),
            "All clients use the same node, although the protocol has no leader",
            String::new(),
        );
        remark(
            !has_leader
                && setting.faults.iter().any(|(_, it)| matches!(it, Fault::CrashLeader | Fault::PowerOffLeader)),
            "The protocol has no leader, so n1 fails instead",
            String::new(),
        );
        if let Some((place, share)) = busiest_place(point).filter(|_| !changed.is_empty()) {
            remark(
                scope.shows(&[Quantity::Throughput, Quantity::Median]),
                "The fastest clients issue most operations, so they dominate the throughput and the median (rank by \
                 the regional mean instead)",
                format!("{share:.0}% in {place}"),
            );
        }
        for (is_so, sentence, numbers) in surprises(&point.cell, &changed) {
            remark(is_so, sentence, numbers);
        }
        remark(
            point.lacks_trials,
            "Warnings may be missing, because the trial runs with other settings were interrupted (run the command \
             again)",
            String::new(),
        );
        all.extend(findings(point, scope));
        all
    }

    /// The remarks on what has made the operations of a point faster or slower.
    fn remarks_on_speed(&self, point: &Measured, rivals: &[&Measured]) -> Vec<Remark> {
        let Cell { contender, setting: setting @ Setting { workload, .. }, .. } = &point.cell;
        let mut all: Vec<Remark> = self.remark_on_length(point).into_iter().collect();
        let mut remark =
            |is_so: bool, sentence: &str, numbers: String| all.extend(is_so.then(|| (sentence.into(), numbers)));

        // An overloaded row has a warning of its own.
        if let Some(why) = point.why_unsteady().filter(|_| !point.is_overloaded()) {
            remark(true, "No steady state, so the results depend on the run length (increase warm_up)", why);
        }

        let (conflicts, wanted) = (point.number(&median(Metric::Conflicts)), workload.conflict);
        remark(
            contender.orders_by_key() && workload.zipf == 0.0 && !workload.private && wanted + BY_CHANCE < conflicts,
            "More conflicts than workload.conflict specifies, because clients also share other keys (use \
             workload.private=true)",
            format!("{conflicts:.0}% instead of {wanted}%"),
        );
        remark(
            contender.orders_by_key() && conflicts < 0.1 * wanted - 1.0,
            "Hardly any conflicts, because writes to the shared key rarely overlap with another operation",
            format!("{conflicts:.0}% instead of {wanted}%"),
        );

        let room = setting.pipeline.saturating_mul(setting.batch);
        remark(
            (self.backend.is_real() || setting.pipeline == 1_024)
                && !point.cell.ignores("pipeline")
                && (room as f64) < point.in_progress(),
            "Possibly limited by a benchmark setting, because more operations were in progress than pipeline and batch \
             allow",
            format!("{:.0} in progress, limit {room}", point.in_progress()),
        );
        for handicap in handicaps(point, &self.backend).filter(|_| !wins(point, rivals)) {
            remark(true, &handicap, String::new());
        }
        all
    }

    /// The valid rows of other protocols with the same settings as `point`.
    fn rivals(&self, Measured { cell, .. }: &Measured) -> Vec<&Measured> {
        let is_beside =
            |other: &Cell| other.panel == cell.panel && other.x == cell.x && other.variation() == cell.variation();
        let is_rival = |other: &&Measured| other.holds() && other.cell.series != cell.series && is_beside(&other.cell);
        self.points.iter().filter(is_rival).collect()
    }

    /// Whether the names of the rows have values of this setting.
    fn varies(&self, name: &str) -> bool {
        self.points.iter().any(|point| point.name().contains(&format!("{name}=")))
    }
}

/// The remarks on what the trial runs of `point` have found.
fn findings(point: &Measured, scope: Scope<'_>) -> Vec<Remark> {
    let of_limits = point.gains.iter().flatten().map(|gain| {
        let sentence = if gain.contains("workload.ask") {
            "The result depends on which nodes the clients contact"
        } else {
            "Limited by a benchmark setting rather than by the protocol"
        };
        (sentence, gain)
    });
    let of_choices = point.choices.iter().map(|(sentence, finding)| (sentence.as_str(), finding));

    let mut all: Vec<Remark> = Vec::new();
    for (sentence, finding) in of_limits.chain(of_choices) {
        let Some(finding) = scope.finding(finding, point) else { continue };
        match all.iter_mut().find(|(known, _)| known == sentence) {
            Some((_, findings)) => findings.extend([", ", &finding]),
            None => all.push((sentence.to_owned(), finding)),
        }
    }
    all
}

/// Whether `point` has rivals, and is ahead of them in its throughput and in all latencies.
fn wins(point: &Measured, rivals: &[&Measured]) -> bool {
    let figures = if point.cell.setting.is_open_loop() { &FIGURES[1..] } else { &FIGURES[..] };
    !rivals.is_empty() && rivals.iter().all(|rival| figures.iter().all(|name| is_ahead(point, rival, name)))
}

fn is_ahead(point: &Measured, rival: &Measured, name: &str) -> bool {
    let [own, other] = [point, rival].map(|row| row.number(&*statistic(name)));
    if name == "answered" { other < own } else { own < other }
}

/// The place that has made most operations of a closed loop, and far more than its share, with their percentage.
fn busiest_place(Measured { cell, runs, .. }: &Measured) -> Option<(&str, f64)> {
    let (setting, places) = (&cell.setting, &runs.first()?.places);
    let (place, most) = setting.clients.iter().zip(places).max_by_key(|(_, times)| times.len())?;
    let share = most.len() as f64 / places.iter().map(|times| times.len()).sum::<u64>() as f64;
    let fair = 1.0 / places.len().min(setting.workload.clients) as f64;
    let is_skewed = !setting.is_open_loop() && (1.5 * fair).max(0.5) < share;
    is_skewed.then(|| (setting.network.name_of(*place), 100.0 * share))
}

/// The effects of the `changed` settings that their names do not suggest, and whether this point has them.
fn surprises(Cell { contender, setting, .. }: &Cell, changed: &[&str]) -> [(bool, &'static str, String); 5] {
    let Setting { network, nodes, workload, .. } = setting;
    let places: Vec<&str> = nodes.iter().map(|node| network.name_of(*node)).collect();
    let has_one_key = workload.private && workload.keys_per_client() == 1;
    [
        (
            changed.contains(&"network") && !changed.contains(&"nodes") && nodes.len() < network.regions.len(),
            "There are fewer nodes than regions (use --set nodes=N to add more)",
            format!("nodes in {}", places.join(", ")),
        ),
        (
            workload.clients < setting.clients.len(),
            "There are fewer clients than regions, so only the first regions are measured (use --set clients=N to add more)",
            String::new(),
        ),
        (
            ["thrifty", "flexible"].contains(&contender.name) && setting.flaws().any(|flaw| flaw.link.is_some()),
            "A thrifty leader keeps using the followers that reply, so the result depends on which link is bad",
            String::new(),
        ),
        (
            contender.protocol == Protocol::Epaxos && !workload.private && setting.flaws().any(|it| 0.0 < it.loss()),
            "When messages are lost, even rarely shared keys can stall clients (compare with workload.private=true)",
            String::new(),
        ),
        (
            contender.orders_by_key() && changed.contains(&"workload.keys") && has_one_key,
            "With workload.private, each client gets one key of its own, even if that exceeds workload.keys",
            String::new(),
        ),
    ]
}

/// What slows down this point, although the paper of Egalitarian Paxos does not need it. `docs/src/epaxos.md` has the
/// reasons.
fn handicaps(point: &Measured, backend: &Backend) -> impl Iterator<Item = String> {
    let Cell { contender, setting: Setting { nodes, workload, costs, batch, .. }, .. } = &point.cell;
    let has_disk = 0 < costs.sync.1 && *backend != Backend::Threads;
    let could_batch = 1 < *batch && workload.conflict < 100.0 && 2.0 < point.in_progress();
    let all = [
        (
            could_batch && 0 < costs.step + costs.send,
            "batches only operations on the same key, whereas a log can batch any operations (compare with batch=1)",
        ),
        (has_disk, "waits for three syncs in a row, whereas a leader waits for one"),
        (
            has_disk && 0 < costs.written && 1_000 <= workload.payload,
            "writes each value to each disk two or three times",
        ),
        (0 < costs.wire && (64..256).contains(&workload.payload), "sends commands smaller than 256 bytes twice"),
        (0.0 < workload.reads && workload.read != Reads::Stale, "has no leases, so a read costs as much as a write"),
        (
            nodes.len() == 3 && BY_CHANCE < point.number(&median(Metric::Conflicts)),
            "contacts both other nodes, whereas the paper's version contacts only one and so avoids a second round after a conflict",
        ),
    ];
    all.into_iter()
        .filter(|(is_so, _)| *is_so && contender.protocol == Protocol::Epaxos)
        .map(|(_, handicap)| format!("Our Egalitarian Paxos {handicap}"))
}

/// The columns by which a reader ranks rows. With a rate, all rows have the same throughput.
const FIGURES: [&str; 4] = ["answered", "mean", "p50", "p99"];
/// A row of CASPaxos is not steady if more than this percentage of its operations use a new key.
const NEW_KEYS: f64 = 10.0;
/// So many percent of the operations may meet on a key by chance, without a remark.
const BY_CHANCE: f64 = 2.0;
