//! `paxos bench place`: ranks the places of a leader.

use std::{fs, process::ExitCode};

use anyhow::Context as _;
use paxos_bench::{Placement, Region, RoundTrips, Selection, placement_figure, placements};
use paxos_quick::{
    checks::counted,
    flags::bench::Place,
    output::{called, invalid, on_stderr, say},
};
use paxos_text::{MAX_TEXT, read_file};
use serde_json::json;

use super::KNOWN;

pub(super) fn run(flags: &Place) -> anyhow::Result<ExitCode> {
    let (file, contender) = (flags.file.display(), paxos_bench::contender(&flags.protocol).expect(KNOWN));
    let text = read_file(&flags.file, MAX_TEXT).map_err(|error| invalid(format!("cannot read {file}: {error}")))?;
    let trips = RoundTrips::read(&text).map_err(|why| invalid(format!("{file}: {why}")))?;
    let Selection { network, nodes, clients, warnings, .. } =
        trips.select(&flags.nodes, &flags.clients).map_err(|why| {
            // Selecting fewer nodes can't help if the error comes from --clients-at.
            let is_about_nodes = flags.nodes.is_empty() && trips.select(&[], &[]).is_err_and(|other| other == why);
            let advice =
                if is_about_nodes { "\nhelp: correct the file, or select locations with --nodes-at" } else { "" };
            invalid(format!("{file}: {why}{advice}"))
        })?;
    if MOST_NODES < nodes.len() {
        let problem = format!(
            "cannot place {} nodes: a cluster can have at most {MOST_NODES}\n\
             help: list up to {MOST_NODES} locations with --nodes-at",
            nodes.len()
        );
        return Err(invalid(problem).into());
    }
    if flags.figure.canonicalize().is_ok_and(|figure| flags.file.canonicalize().is_ok_and(|file| file == figure)) {
        let problem =
            format!("the figure would overwrite the input file {file}\nhelp: specify another file with --out");
        return Err(invalid(problem).into());
    }
    for warning in &warnings {
        on_stderr(format_args!("warning: {file}: {warning}"));
    }
    let all = placements(contender, &network, &nodes, &clients).map_err(invalid)?;
    let names = |regions: &[Region]| regions.iter().map(|region| &*network.regions[*region]).collect::<Vec<_>>();

    let mut figure = placement_figure(contender, &all);
    figure.command = format!("{} bench place {file} --protocol {}", called(), contender.name);
    for (flag, named) in [("--nodes-at", &flags.nodes), ("--clients-at", &flags.clients)] {
        figure.command.extend((!named.is_empty()).then(|| format!(" {flag} '{}'", named.join(","))));
    }
    let svg = if flags.bare { figure.bare_svg() } else { figure.svg() };
    fs::write(&flags.figure, svg).with_context(|| format!("cannot write {}", flags.figure.display()))?;
    if flags.json {
        let (figure, nodes, clients) = (flags.figure.display().to_string(), names(&nodes), names(&clients));
        say(json!({ "protocol": contender.name, "nodes": nodes, "clients": clients, "ranking": all, "figure": figure,
                "warnings": warnings }));
    } else {
        say(format!(
            "Write latency in ms for {} on {}, counting only network delays.\nEach row is a location for the leader. \
             Each named column is a location for the clients.\n",
            contender.display_title(),
            counted(nodes.len(), "node")
        ));
        table(&all, &names(&clients));
        say(format!(
            "\nMean latency is lowest with the leader in {}. Wrote the figure to {}.",
            all[0].leader,
            flags.figure.display()
        ));
    }
    Ok(ExitCode::SUCCESS)
}

fn table(all: &[Placement], clients: &[&str]) {
    let heads = [&["mean", "slowest"], clients].concat();
    let widths = || heads.iter().map(|head| head.chars().count().max(7) + 2);
    let first = all.iter().map(|placement| placement.leader.chars().count()).fold(9, usize::max);
    let head: String = heads.iter().zip(widths()).map(|(head, width)| format!("{head:>width$}")).collect();
    say(format!("    {:first$}{head}", "leader in"));
    for (rank, Placement { leader, mean, slowest, latencies }) in (1..).zip(all) {
        let numbers = [mean, slowest].into_iter().chain(latencies).zip(widths());
        let row: String = numbers.map(|(number, width)| format!("{number:>width$.1}")).collect();
        say(format!("{rank:>2}. {leader:first$}{row}"));
    }
}

const MOST_NODES: usize = 15;
