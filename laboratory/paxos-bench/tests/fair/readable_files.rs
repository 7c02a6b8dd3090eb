//! Tests that a report's files can be read in a browser and in a spreadsheet.

use std::{collections::BTreeSet, fs};

use paxos_bench::{Pulse, report, write};
use paxos_plot::Chart;

use crate::{run_first_point, run_with_trials};

#[test]
fn no_csv_field_starts_like_a_formula() {
    let mut experiment = run_first_point("custom", "multi", "length=100ms");
    let cell = &mut experiment.results.points[0].cell;
    cell.label = "@home, or elsewhere".into();
    cell.setting.network.regions[0] = "=1+1".into();

    let experiments = [experiment];
    let directory = tempfile::tempdir().unwrap();
    let pulse = Pulse::take(directory.path());
    write(directory.path(), &experiments, &report(&experiments, Vec::new(), &[]), (&pulse, &pulse)).unwrap();

    for name in ["points.csv", "runs.csv", "regions.csv", "nodes.csv", "timeline.csv"] {
        let bytes = fs::read(directory.path().join(name)).unwrap();
        let rows: Vec<_> = csv::Reader::from_reader(&bytes[..]).records().map(Result::unwrap).collect();
        assert!(rows[0].iter().any(|field| field == "'@home, or elsewhere"), "{name}: {:?}", rows[0]);
        assert!(!rows.iter().flatten().any(|field| field.starts_with(['=', '+', '-', '@'])), "{name}");
    }
}

#[test]
fn the_page_has_distinct_ids_and_links_its_data_files() {
    let html = report(&[run_first_point("custom", "multi", "length=100ms")], Vec::new(), &[]).html();
    let values_after = |start| html.split(start).skip(1).filter_map(|rest: &str| rest.split('"').next());

    let mut ids = BTreeSet::new();
    for id in values_after(" id=\"") {
        assert!(ids.insert(id), "{id} is used twice");
    }
    for target in values_after(" href=\"#") {
        assert!(ids.contains(target), "nothing has the id {target}");
    }

    assert!(html.contains(r#"<a href="points.csv">points.csv</a>, "#) && html.contains(r#"href="timeline.csv""#));
    assert!(html.contains(r#"class="scroll many-columns""#), "the measurements are printed in landscape");
}

#[test]
fn the_axis_of_a_sweep_has_its_unit() {
    for (sweep, unit) in [
        ("rate=500,1k", "ops/s"),
        ("workload.arrivals=constant:500,constant:1000", "ops/s"),
        ("value=100,1kB", "B"),
        ("reads=0,50", "%"),
        ("workload.conflict=0,10", "%"),
        ("costs.step=0,5us", "ms"),
        ("batch=1,2", ""),
    ] {
        let experiment = run_with_trials("custom", "multi", &format!("{sweep} clients=2 length=100ms"));
        let Chart::Curves(chart) = &experiment.shown.figures[0].chart else { panic!("{sweep} has no curves") };
        assert_eq!(chart.x.unit, unit, "{sweep}");
    }
}
