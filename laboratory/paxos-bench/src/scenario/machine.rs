//! Compares measurements on this machine with the predictions of the simulator.

use paxos_plot::{Axis, Bar, Bars, Series};

use crate::{
    Cell, Claim, Machine, Measured, Metric, Results, Run, Setting, Statistic, median,
    statistics::{estimate, statistic},
};

/// The panel of the loads from which the simulator learns.
const LOADS: &str = "loads";
/// The number of loads that the simulator learns from.
const LEARNED: usize = 3;
/// The largest expected factor between the messages or the syncs of simulated and of real nodes.
const FACTOR: f64 = 1.5;

/// The costs of the machine. `None` if the simulator could not learn: the measurement is incomplete, a load is missing,
/// or the system does not report the processor time of the processes.
pub(super) fn learned(results: &Results) -> Option<Machine> {
    // Calibrating and predicting take several seconds, which a user who has just pressed Ctrl-C shouldn't wait for.
    if results.is_incomplete || results.points.iter().any(Measured::is_unmeasured) {
        return None;
    }

    let loads = results.points.iter().filter(|measured| measured.cell.panel == LOADS).take(LEARNED);
    let learned: Vec<_> = loads.filter(|measured| measured.holds()).collect();
    let runs = learned.iter().flat_map(|measured| measured.runs.iter().map(|run| (&measured.cell.setting, run)));
    let runs: Vec<_> = runs.collect();
    let has_single = runs.iter().any(|(setting, _)| setting.workload.clients == 1);
    if !has_single || learned.len() < LEARNED || !runs.iter().all(|(_, run)| is_timed(run)) {
        return None;
    }
    Some(Machine::of_runs(learned[0].cell.contender, &runs))
}

fn is_timed(run: &Run) -> bool {
    run.did.asking.is_some() && run.did.traffic.iter().all(|node| node.busy.is_some_and(|busy| 0 < busy))
}

/// For each point of the protocols, whether simulated and real nodes need equally many messages and syncs for a write.
/// Each real run is simulated with its own costs.
pub(super) fn batches(results: &Results, machine: Option<&Machine>) -> Vec<Claim> {
    let Some(machine) = machine.filter(|_| results.whole && results.backend.is_real()) else { return Vec::new() };
    let claim = |measured: &Measured| {
        let Cell { contender, setting, series, .. } = &measured.cell;
        let short = Setting { warm_up: setting.warm_up / 2, length: setting.length / 2, ..setting.clone() };
        let again = |run: &Run| machine.with_costs_of(setting, run).predict(contender, &short, run.seed);
        let runs: Vec<Run> = measured.runs.iter().map(again).collect();
        let [messages, syncs] = [Metric::Messages, Metric::Syncs].map(|metric| {
            let [simulated, real] = [&runs, &measured.runs].map(|runs| estimate(runs, &median(metric)));
            let (ratio, name) = (simulated.divided_by(real), metric.name());
            let found = format!(
                "{name} per write {:.3} / {:.3} = {}",
                simulated.value,
                real.value,
                ratio.format(2, runs.len())
            );
            ((1.0 / FACTOR..=FACTOR).contains(&ratio.value), found)
        });
        let says = format!(
            "{series}, pipeline {}: simulated and real counts agree to within a factor of {FACTOR}",
            setting.pipeline
        );
        Claim::new(says, messages.0 && syncs.0, format!("simulated / real: {}, {}", messages.1, syncs.1))
            .after(runs.len())
    };
    let is_compared = |it: &&Measured| it.cell.panel != LOADS && it.holds() && it.runs.iter().all(is_timed);
    results.points.iter().filter(is_compared).map(claim).collect()
}

/// The prediction of the simulator for every measured cell.
pub(super) fn predictions<'a>(results: &'a Results, machine: Option<&Machine>) -> Vec<(&'a Measured, Run)> {
    let Some(machine) = machine else { return Vec::new() };
    let predict = |Cell { contender, setting, .. }: &Cell| machine.predict(contender, setting, 1);
    let valid = results.points.iter().filter(|measured| measured.holds());
    valid.map(|measured| (measured, predict(&measured.cell))).collect()
}

/// The prediction for this cell.
pub(super) fn predicted(predictions: &[(&Measured, Run)], cell: &Cell, of: Statistic<'_>) -> Option<f64> {
    let (_, run) = predictions.iter().find(|(measured, _)| measured.cell.name() == cell.name())?;
    Some(of(&[run]))
}

/// The prediction divided by the measurement, for each load that the simulator has not learned from.
pub(super) fn ratios(y: Axis, predictions: &[(&Measured, Run)]) -> Bars {
    let new: Vec<_> = predictions.iter().filter(|(measured, _)| is_new(&measured.cell)).collect();
    let name = |cell: &Cell| if cell.panel == LOADS { cell.label.clone() } else { cell.series.clone() };
    let metrics = [("operations per second", "answered"), ("median latency", "p50")];
    let series = (0..).zip(metrics).map(|(hue, (name, of))| {
        let metric: Statistic<'_> = &*statistic(of);
        let bar = |(measured, predicted): &&(&Measured, Run)| {
            let value = metric(&[predicted]) / measured.number(metric);
            Some(Bar { value, low: value, high: value, theory: Some(1.0) })
        };
        Series { name: name.into(), hue, bars: new.iter().map(bar).collect() }
    });
    let groups = new.iter().map(|(measured, _)| name(&measured.cell)).collect();
    Bars { y, groups, series: series.collect() }
}

/// Whether the simulator has not learned from this load. Multi-Paxos with 40 clients is in both panels. It is one of
/// the learned loads, so it is not new in the panel of the protocols either. The longer pipeline is left out.
pub(super) fn is_new(cell: &Cell) -> bool {
    if cell.panel == LOADS { LEARNED as f64 <= cell.x } else { cell.contender.name != "multi" && cell.x == 0.0 }
}
