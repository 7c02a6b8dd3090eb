//! How long the client in each region waits.

use paxos_catalogue::Protocol;
use paxos_plot::{Axis, Bars, Curve, Line, Point, Series};
use paxos_quorums::Egalitarian;

use crate::{Cell, MILLISECOND, Measured, Results, Setting, mean_of, statistics::statistic};

/// The latency that follows from the distances. It consists of two round trips: from the client to the node that
/// answers it, and from this node to the farthest node of its nearest quorum. `None` for protocols in which commands
/// can collide.
fn theory(cell: &Cell, client: usize) -> Option<f64> {
    let Setting { network, nodes, clients, leader, .. } = &cell.setting;
    let client = *clients.get(client)?;
    let asked = match cell.contender.name {
        "cas" | "epaxos" => (0..nodes.len()).min_by_key(|node| network.way(client, nodes[*node]))?,
        _ if cell.contender.protocol.has_leader() => usize::from(*leader) - 1,
        _ => return None,
    };
    let others = (0..nodes.len()).filter(|node| *node != asked);
    let mut ways: Vec<_> = others.map(|node| network.way(nodes[asked], nodes[node])).collect();
    ways.sort_unstable();
    let needed = match cell.contender.protocol {
        Protocol::Epaxos => {
            ways.len()
                - usize::from(Egalitarian::of(&cell.contender.initial_quorums(&cell.setting).ok()?).outside_fast())
        }
        _ => cell.contender.phase2_quorum.map_or(nodes.len() / 2, |few| usize::from(few) - 1),
    };
    let farthest = needed.checked_sub(1).map_or(0, |last| ways[last]);
    Some(2.0 * (network.way(client, nodes[asked]) + farthest) as f64 / MILLISECOND as f64)
}

/// For Egalitarian Paxos: the time until a command is committed, and the mean latency of the fast path by the
/// distances.
pub(super) fn paths(results: &Results) -> Vec<Curve> {
    let Some(Measured { cell, .. }) = results.points.iter().find(|it| it.cell.contender.protocol == Protocol::Epaxos)
    else {
        return Vec::new();
    };
    let committed = results.curves(&*statistic("committed")).into_iter().filter(|curve| curve.name == cell.series);
    let committed = committed.map(|curve| Curve {
        name: format!("{}, until committed", cell.contender.display_title()),
        hue: 2,
        ..curve
    });
    let regions = cell.setting.clients.len();
    let fast = (0..regions).filter_map(|client| theory(cell, client)).sum::<f64>() / regions as f64;
    let points = results.places().into_iter().map(|(x, _)| Point::exact(x, fast)).collect();
    committed.chain([Curve { name: "theoretical fast path".into(), hue: 9, line: Line::Theory, points }]).collect()
}

/// A bar for each region, with the latency that follows from the distances.
pub(super) fn bars(y: Axis, results: &Results) -> Bars {
    let Setting { network, clients, .. } = &results.points[0].cell.setting;
    let series = |measured: &Measured| {
        let of_region = |client: usize| {
            measured.runs.first().filter(|run| run.places.get(client).is_some_and(|times| !times.is_empty()))?;
            let found = measured.estimate(&mean_of(|run| &run.places[client]))?;
            Some(found.to_bar(theory(&measured.cell, client)))
        };
        Series {
            name: measured.cell.series.clone(),
            hue: measured.cell.hue,
            bars: (0..clients.len()).map(of_region).collect(),
        }
    };
    let groups = clients.iter().map(|region| network.name_of(*region).to_owned()).collect();
    Bars { y, groups, series: results.points.iter().map(series).collect() }
}
