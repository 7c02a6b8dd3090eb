//! Compares measurements on this machine with the predictions of the simulator.

use paxos_plot::{Axis, Bar, Bars, Series};

use crate::{Cell, Machine, Measured, Results, Run, Statistic, statistics::statistic};

/// The panel of the loads from which the simulator learns.
const LOADS: &str = "loads";
/// The number of loads that the simulator learns from.
const LEARNED: usize = 3;

/// The prediction of the simulator for every measured cell. Empty if the simulator could not learn: a load is missing,
/// or the system does not report the processor time of the processes.
pub(super) fn predictions(results: &Results) -> Vec<(&Measured, Run)> {
    let loads = results.points.iter().filter(|measured| measured.cell.panel == LOADS).take(LEARNED);
    let learned: Vec<_> = loads.filter(|measured| measured.holds()).collect();
    let runs = learned.iter().flat_map(|measured| measured.runs.iter().map(|run| (&measured.cell.setting, run)));
    let runs: Vec<_> = runs.collect();
    let is_timed = |run: &Run| {
        run.did.asking.is_some() && run.did.traffic.iter().all(|node| node.busy.is_some_and(|busy| 0 < busy))
    };
    let has_single = runs.iter().any(|(setting, _)| setting.workload.clients == 1);
    if !has_single || learned.len() < LEARNED || !runs.iter().all(|(_, run)| is_timed(run)) {
        return Vec::new();
    }
    let machine = Machine::of_runs(learned[0].cell.contender, &runs);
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
/// the learned loads, so it is not new in the panel of the protocols either.
fn is_new(cell: &Cell) -> bool {
    if cell.panel == LOADS { LEARNED as f64 <= cell.x } else { cell.contender.name != "multi" }
}
