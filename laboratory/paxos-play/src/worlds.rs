//! Creates the simulated cluster of a script or a recorded run, also for mutants.

use paxos_catalogue::{Options, acceptors};
use paxos_lab_log::{Cluster, Node, PROTOCOL, Rules};
pub use paxos_mutants::visit;
use paxos_mutants::{Mutant, store_world};
use paxos_quick::{
    output::called,
    worlds::{self, ProcessSpec, TaskRunner, WorldTask},
};
use paxos_sim::{Header, World};

use crate::lab;

/// Runs the operation `what` in the simulated cluster that `header` describes. `header` can name a mutant. With
/// `correct`, this mutant follows all rules.
///
/// # Errors
///
/// If there is no such protocol or mutant, if it does not have one of the options, or if the mutant cannot run in a
/// simulated cluster.
pub fn enter<W: WorldTask>(header: &Header, correct: bool, what: W) -> Result<W::Output, String> {
    if header.protocol == PROTOCOL {
        let (cluster, (named, _)) = (Cluster::of(header)?, lab::rules(header)?);
        let rules = if correct { Rules::correct() } else { named };
        let world = World::new(header.setting(), |id| Node::new(id, cluster, rules.clone()));
        return Ok(what.run(|| world.clone(), &of_lab(header, correct)?));
    }
    let Some(mutant) = header.mutant.as_deref().map(str::parse::<Mutant>).transpose()? else {
        return worlds::run_in_world(header, what);
    };
    let (protocol, setting) = (header.protocol.as_str(), header.setting());
    if mutant.protocol() != protocol {
        return Err(format!("{mutant} is a mutant of protocol {}, not {protocol}", mutant.protocol()));
    }
    let options = Options::of(header)?;
    let wrong = Some(mutant).filter(|_| !correct);
    let rule = wrong.map_or_else(|| "None::<Mutant>".to_owned(), |mutant| format!("Some(Mutant::{mutant})"));
    if mutant.changes_members() {
        let (quorums, log) = (acceptors(header)?, options.log);
        let first = format!("quorums.rule().of(NodeSet::first({})).expect(\"quorums\")", quorums.members().len());
        let make = format!("WrongLog::with_options({rule}, id, {first}, {log:?}).with_changes()");
        let uses = vec!["paxos_multi::Options", "paxos_mutants::{Mutant, Subject, WrongLog}"];
        let kind = if protocol == "raft" {
            let make = format!("WrongRaft::new({rule}, id, {first}).with_changes()");
            ProcessSpec::new(vec!["paxos_mutants::{Mutant, Subject, WrongRaft}"], "WrongRaft<String>", make)
        } else {
            ProcessSpec::new(uses, "WrongLog<String>", make)
        };
        return Ok(visit(protocol, wrong, &options, TaskRunner::new(header, what, quorums, kind)));
    }
    if let Some((uses, process)) = paxos_mutants::rust_imports_and_type(protocol) {
        let make = format!("{}::new({rule}, id, quorums)", process.trim_end_matches("<String>"));
        let kind = ProcessSpec::new(uses.to_vec(), process, make);
        return Ok(paxos_mutants::visit_wrong_replica(
            protocol,
            wrong,
            TaskRunner::new(header, what, setting.quorums, kind),
        ));
    }
    if protocol != "kv" {
        return Err(format!("cannot run {mutant} in a simulated cluster\nhelp: see `{} mutants {mutant}`", called()));
    }
    let options = "Options { pipeline: 2, batch_commands: 1, compact_after: 60, ..Options::default() }";
    let make = format!("WrongService::new({rule}, id, quorums, {options})");
    let uses = vec!["paxos_kv::Options", "paxos_mutants::{Mutant, WrongService}"];
    Ok(what.run(|| store_world(wrong, setting, true), &ProcessSpec::new(uses, "WrongService", make)))
}

/// The Rust code for a node of the log of the labs.
fn of_lab(header: &Header, correct: bool) -> Result<ProcessSpec, String> {
    let Cluster { first, alpha, .. } = Cluster::of(header)?;
    let first = format!("NodeSet::first({})", first.len());
    let rules = match &header.mutant {
        Some(mutant) if !correct => format!("Rules::named({mutant:?}).expect(\"a mutant\").0"),
        _ => "Rules::correct()".to_owned(),
    };
    let make =
        format!("Node::new(id, Cluster {{ nodes: quorums.members(), first: {first}, alpha: {alpha:?} }}, {rules})");
    Ok(ProcessSpec::new(vec!["paxos_lab_log::{Cluster, Node, Rules}"], "Node", make))
}
