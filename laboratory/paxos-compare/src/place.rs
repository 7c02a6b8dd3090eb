//! The `paxos bench place` command, which reads the round-trip times between locations and ranks those locations by the
//! write latency that clients would see if the leader were there.

use std::{fs, path::Path, process::ExitCode};

use anyhow::Context as _;
use paxos_bench::{
    Placement, Region, RoundTrips, Selection, check_replaceable, format_option, placement_figure, placements,
    rerun_name,
};
use paxos_quick::{
    checks::counted,
    flags::bench::Place,
    output::{called, invalid, on_stderr, say},
};
use paxos_server::args::quoted;
use paxos_text::{MAX_TEXT, read_file};
use serde_json::json;

use super::{NAMES_ARE_VALIDATED, write_error};

/// Ranks the leader's possible locations, writes the figure, and prints the ranking as a table or as JSON.
pub(super) fn run(flags: &Place) -> anyhow::Result<ExitCode> {
    let file = flags.file.display();
    let contender = paxos_bench::contender(&flags.protocol).expect(NAMES_ARE_VALIDATED);

    let text = read_file(&flags.file, MAX_TEXT).map_err(|error| invalid(format!("cannot read {file}: {error}")))?;
    let round_trips = RoundTrips::read(&text).map_err(|error| invalid(format!("{file}: {error}")))?;
    let Selection { network, nodes, clients, warnings, .. } = select_locations(&round_trips, flags)?;

    if nodes.len() > MAX_NODES {
        let message = format!(
            "cannot place {} nodes: a cluster can have at most {MAX_NODES}\n\
             help: list up to {MAX_NODES} locations with --nodes-at",
            nodes.len()
        );
        return Err(invalid(message).into());
    }

    let figure_file = flags.figure.as_deref().unwrap_or(Path::new(DEFAULT_FIGURE_FILE));
    let overwrites_input =
        figure_file.canonicalize().is_ok_and(|output| flags.file.canonicalize().is_ok_and(|input| input == output));
    if overwrites_input {
        let message =
            format!("the figure would overwrite the input file {file}\nhelp: specify another file with --out");
        return Err(invalid(message).into());
    }

    if flags.figure.is_none() {
        check_replaceable(figure_file).map_err(|error| write_error(figure_file, error))?;
    }

    for warning in &warnings {
        on_stderr(format_args!("warning: {file}: {warning}"));
    }

    let ranking = placements(contender, &network, &nodes, &clients).map_err(invalid)?;
    let region_names = |regions: &[Region]| regions.iter().map(|region| &*network.regions[*region]).collect::<Vec<_>>();

    let mut figure = placement_figure(contender, &ranking);
    figure.command = command_to_reproduce(flags, contender.name);

    let svg = if flags.bare { figure.bare_svg() } else { figure.svg() };
    fs::write(figure_file, svg).with_context(|| format!("cannot write {}", figure_file.display()))?;

    if flags.json {
        let figure = figure_file.display().to_string();
        let nodes = region_names(&nodes);
        let clients = region_names(&clients);
        say(json!({
            "protocol": contender.name,
            "nodes": nodes,
            "clients": clients,
            "ranking": ranking,
            "figure": figure,
            "warnings": warnings,
        }));
    } else {
        say(format!(
            "Write latency in ms for {} on {}, counting only network delays.\nEach row is a location for the leader. \
             Each named column is a location for the clients.\n",
            contender.display_title(),
            counted(nodes.len(), "node")
        ));
        print_ranking(&ranking, &region_names(&clients));
        say(format!(
            "\nMean latency is lowest with the leader in {}. Wrote the figure to {}.",
            ranking[0].leader,
            figure_file.display()
        ));
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the command that draws the same figure in a file of its own.
fn command_to_reproduce(flags: &Place, protocol: &str) -> String {
    let file = flags.file.to_string_lossy();
    let prefix = if file.starts_with('-') { "./" } else { "" };

    let mut arguments = quoted(&format!("{prefix}{file}")) + &format_option("--protocol", protocol);
    for (flag, locations) in [("--nodes-at", &flags.nodes), ("--clients-at", &flags.clients)] {
        if !locations.is_empty() {
            arguments += &format_option(flag, &locations.join(","));
        }
    }
    format!("{} bench place {arguments} --out {}.svg", called(), rerun_name("place", &arguments))
}

/// Selects the locations of the nodes and the clients that the flags list.
fn select_locations(round_trips: &RoundTrips, flags: &Place) -> anyhow::Result<Selection> {
    let file = flags.file.display();
    round_trips.select(&flags.nodes, &flags.clients).map_err(|error| {
        // Selecting fewer nodes can't help if the error comes from --clients-at.
        let is_about_nodes =
            flags.nodes.is_empty() && round_trips.select(&[], &[]).is_err_and(|other_error| other_error == error);
        let advice = if is_about_nodes { "\nhelp: correct the file, or select locations with --nodes-at" } else { "" };
        invalid(format!("{file}: {error}{advice}")).into()
    })
}

/// Prints one row for each leader location, with its mean and highest latency and the latency at each client location.
fn print_ranking(ranking: &[Placement], client_locations: &[&str]) {
    let headings = [&["mean", "slowest"], client_locations].concat();
    let column_widths = || headings.iter().map(|heading| heading.chars().count().max(7) + 2);
    let leader_width = ranking.iter().map(|placement| placement.leader.chars().count()).fold(9, usize::max);

    let header: String =
        headings.iter().zip(column_widths()).map(|(heading, width)| format!("{heading:>width$}")).collect();
    say(format!("    {:leader_width$}{header}", "leader in"));

    for (rank, Placement { leader, mean, slowest, latencies }) in (1..).zip(ranking) {
        let numbers = [mean, slowest].into_iter().chain(latencies).zip(column_widths());
        let row: String = numbers.map(|(number, width)| format!("{number:>width$.1}")).collect();
        say(format!("{rank:>2}. {leader:leader_width$}{row}"));
    }
}

const MAX_NODES: usize = 15;
const DEFAULT_FIGURE_FILE: &str = "place.svg";
