//! Where to put the leader: the latency of the clients in each place, for each place of the leader.

mod columns;
pub(crate) mod fields;
mod read;
mod scale;
mod select;
#[cfg(test)]
mod tests;

use paxos_plot::{Axis, Bar, Bars, Chart, Figure, Series};
use serde::Serialize;

use crate::{Arrivals, Backend, Cell, Contender, MILLISECOND, Network, Region, SECOND, Setting, Time, Workload};

pub use read::RoundTrips;
pub use select::Selection;

/// The latencies with the leader in one place, in milliseconds.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Placement {
    /// The place of the leader.
    pub leader: String,
    /// The mean over all places with clients.
    pub mean: f64,
    /// The latency of the slowest of these places.
    pub slowest: f64,
    /// The latency of each place with clients, in their given order.
    pub latencies: Vec<f64>,
}

/// Simulates writes with the leader in each of the places `nodes`. Only the network takes time. Returns the placements,
/// the one with the lowest mean first.
///
/// # Errors
///
/// When these nodes or clients are not possible, or when the protocol has no leader. The error is for the user.
pub fn placements(
    contender: &'static Contender,
    network: &Network,
    nodes: &[Region],
    clients: &[Region],
) -> Result<Vec<Placement>, String> {
    if !contender.protocol.has_leader() {
        return Err(format!("{} has no leader\nhelp: use multi, raft, thrifty or flexible", contender.display_title()));
    }
    let (network, nodes, clients) = (network.clone(), nodes.to_vec(), clients.to_vec());
    let mut setting = Setting { network, nodes, clients, pipeline: 64, ..Setting::default() };
    // The clients take turns, so that no write waits for another one. The first ones find the leader.
    let pace = setting.estimated_latency().max(MILLISECOND);
    let (round, places) = (2 * pace * setting.clients.len().div_ceil(32) as Time, setting.clients.len());
    let arrivals = Arrivals::Constant(places as f64 * SECOND as f64 / round as f64);
    setting.workload = Workload { arrivals, clients: places, ..Workload::default() };
    (setting.timing, setting.warm_up, setting.length) =
        (setting.scaled_timing(&Setting::default()), 3 * round, 3 * round);
    let setting = setting.validated()?;
    let placement = |(leader, place): (u8, &Region)| {
        let (name, setting) = (setting.network.regions[*place].clone(), Setting { leader, ..setting.clone() });
        let cell =
            Cell { contender, panel: String::new(), series: String::new(), hue: 0, x: 0.0, label: name, setting };
        Backend::Simulator.can(&cell)?;
        let outcome = contender.simulated(&cell.setting, 0);
        if !outcome.verdict.holds() {
            return Err(format!(
                "the run with the leader in {} is void: {}",
                cell.label,
                outcome.verdict.why.join("; ")
            ));
        }
        let latency = |place: &Region| {
            let here = outcome.measured_operations().filter(|operation| operation.place == *place);
            let all: Vec<Time> = here.filter_map(|operation| operation.latency()).collect();
            all.iter().sum::<Time>() as f64 / all.len() as f64 / MILLISECOND as f64
        };
        let latencies: Vec<f64> = cell.setting.clients.iter().map(latency).collect();
        let (mean, slowest) =
            (latencies.iter().sum::<f64>() / places as f64, latencies.iter().copied().fold(0.0, f64::max));
        Ok(Placement { leader: cell.label, mean, slowest, latencies })
    };
    let mut all = (1..).zip(&setting.nodes).map(placement).collect::<Result<Vec<_>, _>>()?;
    all.sort_by(|one, other| one.mean.total_cmp(&other.mean).then(one.slowest.total_cmp(&other.slowest)));
    Ok(all)
}

/// The figure of these placements, without its command.
pub fn placement_figure(contender: &Contender, all: &[Placement]) -> Figure {
    let series = |name: &str, hue, of: fn(&Placement) -> f64| {
        let bar = |value| Some(Bar { value, low: value, high: value, theory: None });
        Series { name: name.into(), hue, bars: all.iter().map(of).map(bar).collect() }
    };
    let chart = Chart::Bars(Bars {
        y: Axis::new("write latency", "ms", false),
        groups: all.iter().map(|placement| placement.leader.clone()).collect(),
        series: vec![series("mean across locations", 0, |it| it.mean), series("slowest location", 1, |it| it.slowest)],
    });
    let says = format!(
        "{}, simulated. Only network delays are counted. The best location is listed first.",
        contender.display_title()
    );
    Figure::new("place", "Latency by leader location", &says, chart)
}
