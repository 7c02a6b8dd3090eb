//! A figure is copied without its table, so it has the warnings of its points, and no text that contradicts its run.

use paxos_bench::{Backend, Effort, Experiment, Results, scenarios};
use paxos_plot::Chart;

use crate::asked;

fn notes(experiment: &Experiment, name: &str) -> String {
    experiment.shown.figures.iter().find(|figure| figure.name == name).unwrap().notes.join("\n")
}

#[test]
fn each_figure_has_the_warnings_of_the_table_instead_of_its_settings() {
    let experiment = asked("custom", "multi,cas", "network=regions clients=3 workload.private=true length=5s");
    let table = experiment.table(false);
    let warnings: Vec<_> = experiment.warnings().into_iter().filter(|warning| table.contains(warning)).collect();
    assert!(warnings.concat().contains("No steady state") && warnings.concat().contains("which node"), "{table}");
    for figure in &experiment.shown.figures {
        assert!(warnings.iter().all(|warning| figure.notes.contains(&format!("{warning}."))), "{:#?}", figure.notes);
        assert!(!figure.notes.concat().contains("Nodes: ") && figure.command.contains("--set 'clients=3'"));
    }
}

/// Only in the second panel do too few nodes remain.
#[test]
fn a_figure_has_no_warnings_about_points_that_it_does_not_draw() {
    let experiment = asked("zones", "flexible", "");
    let gone = notes(&experiment, "zones-gone");
    assert!(gone.contains("it is longer than the gap: Flexible Paxos, two nodes choose.\n"), "{gone}");
    assert!(!notes(&experiment, "zones-latency").contains("An outage lasted"));
}

#[test]
fn a_prepared_caption_stands_only_above_the_run_that_it_describes() {
    let says = |changes| asked("outage", "raft", changes).shown.figures.pop().unwrap().says;
    assert!(says("").contains("after one second"));
    assert_eq!(says("network=50ms rate=20"), "The scenario outage with other settings.");
}

/// Titles and axes stay if a user changes the number of nodes, or lets clients read.
#[test]
fn no_title_has_a_setting() {
    for scenario in scenarios().iter().filter(|scenario| !scenario.for_real) {
        let results = Results::new(scenario.cells(Effort::Full), Backend::Simulator, 1, false, "");
        for figure in scenario.shows(&results).figures {
            let axis = match &figure.chart {
                Chart::Curves(curves) => &curves.y,
                Chart::Bars(bars) => &bars.y,
            };
            let text = format!("{} {}", figure.title, axis.label).to_lowercase();
            let is_setting = |word| ["two", "three", "five", "eight", "writes"].contains(&word);
            assert!(!text.split(' ').any(is_setting), "{text}");
        }
    }
}
