//! `paxos check`: searches all runs within given limits.

use std::process::ExitCode;

use paxos_catalogue::Options;
use paxos_messages::multi;
use paxos_models::claims::competing_proposals;
use paxos_process::NodeId;
use paxos_quick::flags::{
    check::{Basic, Check, CheckCommand, Multi},
    names,
};
use paxos_sim::Bounds;
use serde_json::json;

use paxos_play::{mutants::mutant, worlds::visit};

mod epaxos;

mod exhaustive;

mod known;

use exhaustive::Searching;
use known::{claims, lamport, members};

pub(crate) fn run(check: &Check) -> anyhow::Result<ExitCode> {
    match &check.what {
        CheckCommand::Basic(basic) => decision(basic, "basic"),
        CheckCommand::Fast(fast) => decision(fast, "fast"),
        CheckCommand::Multi(flags) => log(flags, "multi"),
        CheckCommand::Small(flags) => log(flags, "small"),
        CheckCommand::Raft(flags) => log(flags, "raft"),
        CheckCommand::Epaxos(flags) => epaxos::run(flags),
        CheckCommand::Lamport(flags) => Ok(lamport(flags)),
        CheckCommand::Members(flags) => Ok(members(flags)),
        CheckCommand::Claims(flags) => claims(flags),
    }
}

fn decision(flags: &Basic, name: &'static str) -> anyhow::Result<ExitCode> {
    let setting = flags.setting(name).map_err(anyhow::Error::msg)?;
    let bounds = Bounds { fires: flags.retries.into(), ..competing_proposals(flags.proposers) };
    let about = json!({
        "acceptors": flags.acceptors, "proposers": flags.proposers, "retries": flags.retries,
        "mutant": flags.mutant.map(names::Mutant::name),
    });
    let (search, mutant) = (&flags.search, mutant(flags.mutant));
    visit(name, mutant, &Options::default(), Searching { search, name, mutant, about, setting, bounds, from: None })
}

fn log(flags: &Multi, name: &'static str) -> anyhow::Result<ExitCode> {
    let setting = flags.setting(name).map_err(anyhow::Error::msg)?;
    let asked = |id: u8| {
        let command = move |number| (NodeId(id), multi::Request::Propose(format!("{id}.{number}")));
        [(NodeId(id), multi::Request::Campaign)].into_iter().chain((1..=flags.commands).map(command))
    };
    let requests: Vec<_> = (1..=flags.leaders).flat_map(asked).collect();
    let bounds = Bounds { fires: flags.timeouts.into(), losses: flags.losses.into(), ..Bounds::requests(requests) };
    let about = json!({
        "nodes": flags.nodes, "leaders": flags.leaders, "commands": flags.commands, "timeouts": flags.timeouts,
        "losses": flags.losses, "mutant": flags.mutant.map(names::Mutant::name),
    });
    let (search, mutant) = (&flags.search, mutant(flags.mutant));
    visit(name, mutant, &Options::default(), Searching { search, name, mutant, about, setting, bounds, from: None })
}
