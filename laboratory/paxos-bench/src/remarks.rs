//! What a reader must know to compare a row with the others: what it has ignored, what it really had, and what has
//! decided it.

use paxos_catalogue::Protocol;

use crate::{
    Backend, Cell, Fault, Measured, Metric, Reads, Results, Run, Setting, ignored::KEYS, median, run::Halves, statistic,
};

/// A sentence that can concern several rows, and the numbers of one row. These can be empty.
pub(crate) type Remark = (String, String);

/// Which remarks a reader wants.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    All,
    /// Those that can change which row is better. A row without a rival has all, because its numbers are the
    /// conclusion.
    Decisive,
}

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
            let whose = if has_regions { "a region's" } else { "the" };
            return Some(format!(
                "{new_keys:.0} % of {whose} operations were the first on their keys, and needed phase 1"
            ));
        }
        // Fast regions make most operations, so the halves of all operations can hide a slow region that still changes.
        let of_region = |(nth, region): (usize, &usize)| {
            let change = self.halves(|run| *run.places_halves.get(nth)?)?.change()?;
            Some(format!("in {}, {change}", network.regions[*region]))
        };
        let mut regions = clients.iter().enumerate().filter(|_| has_regions);
        self.halves(|run| run.halves)?.change().or_else(|| regions.find_map(of_region))
    }
}

impl Results {
    /// The remarks on a valid point.
    pub(crate) fn remarks(&self, point: &Measured, scope: Scope) -> Vec<Remark> {
        let Cell { contender, setting, .. } = &point.cell;
        let (workload, has_leader) = (&setting.workload, contender.protocol.has_leader());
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
            all.extend(point.cell.idle_faults().map(|it| (it, String::new())));
        }
        all.extend(self.remark_on_length(point));
        let mut remark =
            |is_so: bool, sentence: &str, numbers: String| all.extend(is_so.then(|| (sentence.into(), numbers)));

        // An overloaded row has a warning of its own.
        if let Some(why) = point.why_unsteady().filter(|_| !point.is_overloaded()) {
            remark(true, "No steady state, so the numbers depend on the length of the run (use a longer warm_up)", why);
        }
        let (conflicts, wanted) = (point.number(&median(Metric::Conflicts)), workload.conflict);
        remark(
            contender.orders_by_key() && workload.zipf == 0.0 && !workload.private && wanted + BY_CHANCE < conflicts,
            "More conflicts than workload.conflict says, because clients share other keys too (use workload.private=true)",
            format!("{conflicts:.0} % instead of {wanted}"),
        );
        remark(
            contender.orders_by_key() && conflicts < 0.1 * wanted - 1.0,
            "Hardly any conflicts, because a write to the shared key seldom meets another operation",
            format!("{conflicts:.0} % instead of {wanted}"),
        );
        remark(
            !has_leader
                && 1 < workload.clients.min(setting.nodes.len())
                && 99.0 < point.number(&median(Metric::MostAsked)),
            "All clients ask one node, although there is no leader",
            String::new(),
        );
        remark(
            !has_leader
                && setting.faults.iter().any(|(_, it)| matches!(it, Fault::CrashLeader | Fault::PowerOffLeader)),
            "There is no leader, so n1 fails instead",
            String::new(),
        );
        let room = setting.pipeline.saturating_mul(setting.batch);
        remark(
            (self.backend.is_real() || setting.pipeline == 1_024)
                && !point.cell.ignores("pipeline")
                && (room as f64) < point.in_progress(),
            "A limit of ours may have decided: more operations were in progress than pipeline and batch allow",
            format!("{:.0}, with room for {room}", point.in_progress()),
        );
        if let Some((place, share)) = busiest_place(point).filter(|_| !changed.is_empty()) {
            let sentence = "The fastest clients make most operations, so the throughput and the median are theirs (rank by regions)";
            remark(true, sentence, format!("{share:.0} % in {place}"));
        }
        for (is_so, sentence, numbers) in surprises(&point.cell, &changed) {
            remark(is_so, sentence, numbers);
        }
        for handicap in handicaps(point, &self.backend).filter(|_| !wins(point, &rivals)) {
            remark(true, &handicap, String::new());
        }
        let gains = point.gains.iter().flatten().map(String::as_str);
        let (nodes, limits): (Vec<_>, Vec<_>) = gains.partition(|gain| gain.contains("workload.ask"));
        remark(!limits.is_empty(), "A limit of ours has decided, and not the protocol", limits.join(", "));
        remark(!nodes.is_empty(), "The result depends on the nodes that clients ask", nodes.join(", "));
        for same in point.choices.chunk_by(|one, next| one.0 == next.0) {
            let numbers: Vec<&str> = same.iter().map(|(_, numbers)| numbers.as_str()).collect();
            remark(true, &same[0].0, numbers.join(", "));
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

/// Whether `point` has rivals, and is ahead of them in its throughput and in all latencies.
fn wins(point: &Measured, rivals: &[&Measured]) -> bool {
    let figures = if point.cell.setting.is_open() { &FIGURES[1..] } else { &FIGURES[..] };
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
    let is_skewed = !setting.is_open() && (1.5 * fair).max(0.5) < share;
    is_skewed.then(|| (&*setting.network.regions[*place], 100.0 * share))
}

/// The effects of the `changed` settings that their names do not suggest, and whether this point has them.
fn surprises(Cell { contender, setting, .. }: &Cell, changed: &[&str]) -> [(bool, &'static str, String); 5] {
    let Setting { network, nodes, workload, .. } = setting;
    let places: Vec<&str> = nodes.iter().filter_map(|node| network.regions.get(*node)).map(String::as_str).collect();
    let has_one_key = workload.private && workload.keys_of_a_client() == 1;
    [
        (
            changed.contains(&"network") && !changed.contains(&"nodes") && nodes.len() < network.regions.len(),
            "There are fewer nodes than places (set nodes)",
            format!("nodes in {}", places.join(", ")),
        ),
        (
            workload.clients < setting.clients.len(),
            "There are fewer clients than places, so only the first places count (set clients)",
            String::new(),
        ),
        (
            ["thrifty", "flexible"].contains(&contender.name) && setting.flaws().any(|flaw| flaw.link.is_some()),
            "A thrifty leader keeps the followers that answer, so the result depends on which link is bad",
            String::new(),
        ),
        (
            contender.protocol == Protocol::Epaxos && !workload.private && setting.flaws().any(|it| 0.0 < it.loss()),
            "With loss, even keys that clients seldom share can stop them (compare with workload.private=true)",
            String::new(),
        ),
        (
            contender.orders_by_key() && changed.contains(&"workload.keys") && has_one_key,
            "With workload.private, each client has one key of its own, even if workload.keys is lower",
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
            "batches only operations on the same key, but a log batches all (compare with batch=1)",
        ),
        (has_disk, "waits for three syncs in a row, and a leader for one"),
        (
            has_disk && 0 < costs.written && 1_000 <= workload.payload,
            "writes each value to each disk two or three times",
        ),
        (0 < costs.wire && (64..256).contains(&workload.payload), "sends a command of less than 256 bytes twice"),
        (0.0 < workload.reads && workload.read != Reads::Stale, "has no leases, so a read costs as much as a write"),
        (
            nodes.len() == 3 && BY_CHANCE < point.number(&median(Metric::Conflicts)),
            "asks both other nodes. That of the paper asks one, and then needs no second round in a conflict",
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
