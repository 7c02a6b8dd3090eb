//! Creates the *world* (simulated cluster) that the header of a script or a recorded run describes.
//!
//! This extends `paxos_quick::worlds` with the mutants, which are protocols with one deliberate bug, and with the
//! replicated log from the labs. Each world comes with a [`ProcessSpec`], the Rust source code that creates its nodes,
//! so that a run can be exported as a test.

use paxos_catalogue::{Options, Tuning, acceptors, options_for, tuning};
use paxos_lab_log::{Cluster, Node, PROTOCOL as LAB_PROTOCOL, Rules};
pub use paxos_mutants::visit;
use paxos_mutants::{Mutant, store_world};
use paxos_quick::{
    output::called,
    worlds::{self, ProcessSpec, TaskRunner, WorldTask},
};
use paxos_sim::{Header, World};

use crate::lab;

/// Runs `task` on the simulated cluster that `header` describes. If the header names a mutant, `use_correct_rules`
/// turns its bug off.
///
/// # Errors
///
/// Fails if the protocol or the mutant is unknown, if the protocol doesn't support one of the header's options, or if
/// the mutant can't run in a simulated cluster.
pub fn run_in_world<W: WorldTask>(header: &Header, use_correct_rules: bool, task: W) -> Result<W::Output, String> {
    if header.protocol == LAB_PROTOCOL {
        let cluster = Cluster::of(header)?;
        let (header_rules, _bug_description) = lab::rules(header)?;
        let rules = if use_correct_rules { Rules::correct() } else { header_rules };
        let world = World::new(header.setting(), |id| Node::new(id, cluster, rules.clone()));
        return Ok(task.run(|| world.clone(), &lab_process_spec(header, use_correct_rules)?));
    }

    let Some(mutant) = header.mutant.as_deref().map(str::parse::<Mutant>).transpose()? else {
        return worlds::run_in_world(header, task);
    };

    let protocol = header.protocol.as_str();
    let setting = header.setting();
    if mutant.protocol() != protocol {
        return Err(format!("{mutant} is a mutant of protocol {}, not {protocol}", mutant.protocol()));
    }

    let options = Options::of(header)?;
    let active_mutant = if use_correct_rules { None } else { Some(mutant) };
    let mutant_code = match active_mutant {
        Some(mutant) => format!("Some(Mutant::{mutant})"),
        None => "None::<Mutant>".to_owned(),
    };
    let header = &with_mutant_tuning(header, active_mutant);

    // Mutants of membership changes.
    if mutant.changes_members() {
        let quorums = acceptors(header)?;
        let spec = membership_process_spec(protocol, &mutant_code, quorums.members().len(), &options);
        return Ok(visit(protocol, active_mutant, &options, TaskRunner::new(header, task, quorums, spec)));
    }

    // The other mutants of the protocols themselves.
    if let Some((imports, process_type)) = paxos_mutants::rust_imports_and_type(protocol) {
        let constructor = format!("{}::new({mutant_code}, id, quorums)", process_type.trim_end_matches("<String>"));
        let spec = ProcessSpec::new(imports.to_vec(), process_type, constructor);
        let runner = TaskRunner::new(header, task, setting.quorums, spec);
        return Ok(paxos_mutants::visit_wrong_replica(protocol, active_mutant, runner));
    }

    if protocol != "kv" {
        return Err(format!("cannot run {mutant} in a simulated cluster\nhelp: see `{} mutants {mutant}`", called()));
    }

    // Mutants of the key-value store.
    let options_code = "Options { pipeline: 2, batch_commands: 1, compact_after: 60, ..Options::default() }";
    let constructor = format!("WrongService::new({mutant_code}, id, quorums, {options_code}).tuned(Tuning::NONE)");
    let imports = vec!["paxos_kv::Options", "paxos_mutants::{Mutant, WrongService}", "paxos_sim::{Tunable, Tuning}"];
    let spec = ProcessSpec::new(imports, "WrongService", constructor);

    let takes_snapshots = true;
    Ok(task.run(|| store_world(active_mutant, setting, takes_snapshots), &spec))
}

/// Returns a copy of `header` that lists the tuning options that the nodes run with. If it has none of its own, these
/// are the ones that `mutant` needs.
fn with_mutant_tuning(header: &Header, mutant: Option<Mutant>) -> Header {
    let mut header = header.clone();
    if let Some(mutant) = mutant
        && tuning(&header) == Tuning::NONE
    {
        header.options.extend(options_for(&header.protocol, mutant.tuning()));
    }
    header
}

/// Returns the Rust source code that creates a Raft or Multi-Paxos node with membership changes.
fn membership_process_spec(protocol: &str, mutant_code: &str, member_count: usize, options: &Options) -> ProcessSpec {
    let quorums_code = format!("quorums.rule().of(NodeSet::first({})).expect(\"quorums\")", member_count);
    if protocol == "raft" {
        let constructor = format!("WrongRaft::new({mutant_code}, id, {quorums_code}).with_changes()");
        let imports = vec!["paxos_mutants::{Mutant, Subject, WrongRaft}"];
        return ProcessSpec::new(imports, "WrongRaft<String>", constructor);
    }

    let log_options = options.log;
    let constructor =
        format!("WrongLog::with_options({mutant_code}, id, {quorums_code}, {log_options:?}).with_changes()");
    let imports = vec!["paxos_multi::Options", "paxos_mutants::{Mutant, Subject, WrongLog}"];
    ProcessSpec::new(imports, "WrongLog<String>", constructor)
}

/// Returns the Rust source code that creates a node of the log from the labs.
fn lab_process_spec(header: &Header, use_correct_rules: bool) -> Result<ProcessSpec, String> {
    let Cluster { first: initial_members, alpha, .. } = Cluster::of(header)?;
    let members_code = format!("NodeSet::first({})", initial_members.len());
    let rules_code = match &header.mutant {
        Some(mutant) if !use_correct_rules => format!("Rules::named({mutant:?}).expect(\"a mutant\").0"),
        _ => "Rules::correct()".to_owned(),
    };

    let constructor = format!(
        "Node::new(id, Cluster {{ nodes: quorums.members(), first: {members_code}, alpha: {alpha:?} }}, {rules_code})"
    );
    Ok(ProcessSpec::new(vec!["paxos_lab_log::{Cluster, Node, Rules}"], "Node", constructor))
}
