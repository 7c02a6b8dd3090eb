//! `paxos check epaxos`: model-checks Egalitarian Paxos (EPaxos), starting either from a new cluster or from the state
//! at the end of a script (`--from`).

use std::{path::Path, process::ExitCode};

use paxos_catalogue::{Options, acceptors};
use paxos_epaxos::{CommandId, Note, Request};
use paxos_mutants::{Mutant, visit};
use paxos_process::NodeId;
use paxos_quick::{flags::check::Epaxos, output::invalid};
use paxos_sim::{Bounds, Script};
use serde_json::json;

use super::{ExhaustiveSearch, mutant_from_flag};

/// Builds the cluster's configuration and its requests from the flags, and runs the search.
pub(super) fn run(flags: &Epaxos) -> anyhow::Result<ExitCode> {
    let mut setting = flags.setting().map_err(invalid)?;
    let mut mutant = mutant_from_flag(flags.mutant);
    let mut options = Options::default();
    let mut requests = Vec::new();
    let mut start_script = None;

    if let Some(file) = &flags.from {
        // The script's header determines the cluster, the mutant (a deliberate bug) and the options.
        let script;
        (script, mutant, options) =
            read_start_script(file).map_err(|error| invalid(format_args!("{}: {error}", file.display())))?;
        setting = script.header.setting();
        start_script = Some(script);
    } else {
        // Each proposer appends its own letter to the same key.
        for id in 1..=flags.commands {
            let letter = char::from(b'a' + id - 1);
            requests.push((NodeId(id), Request::Propose(Note::Append('x', letter.to_string()))));
        }
        // The node after a command's owner is asked to recover that command.
        for id in 1..=flags.recoveries {
            let next_node = NodeId(id % flags.nodes + 1);
            requests.push((next_node, Request::Recover(CommandId { owner: NodeId(id), number: 1 })));
        }
    }

    // Add the requests from `--request`, which may refer only to members of the cluster.
    for (id, request_text) in &flags.requests {
        let request = request_text.parse().map_err(|error| invalid(format_args!("--request: {error}")))?;
        let owner = if let Request::Recover(command) = &request { command.owner } else { *id };
        if let Some(node) = [*id, owner].into_iter().find(|node| !setting.quorums.members().contains(*node)) {
            let note = "in a command ID, the node comes last, so c2.1 is n1's second command";
            return Err(invalid(format_args!("--request: there is no node {node}\nnote: {note}")).into());
        }
        requests.push((*id, request));
    }

    let request_texts: Vec<_> = requests.iter().map(|(id, request)| format!("{id} {request}")).collect();
    let json_fields = json!({
        "nodes": setting.quorums.members().len(), "requests": request_texts, "timeouts": flags.timeouts,
        "mutant": mutant.map(Mutant::name),
    });

    let search_options = &flags.search;
    let bounds = Bounds { fires: flags.timeouts.into(), ..Bounds::requests(requests) };
    let protocol = "epaxos";
    let search = ExhaustiveSearch { search_options, protocol, mutant, json_fields, setting, bounds, start_script };
    visit("epaxos", mutant, &options, search)
}

/// Reads the `--from` script, of at most 16 MiB, along with the mutant and the options that its header specifies.
fn read_start_script(file: &Path) -> Result<(Script, Option<Mutant>, Options), String> {
    let text = paxos_text::read_file(file, 16 << 20).map_err(|error| error.to_string())?;
    // `before` keeps every command but drops the expected violation, which a mutant's script may not have reached yet.
    let script = Script::parse(&text).map_err(|error| error.to_string())?.before(usize::MAX);

    let mutant = script.header.mutant.as_deref().map(str::parse::<Mutant>).transpose()?;
    if script.header.protocol != "epaxos" || mutant.is_some_and(|mutant| mutant.protocol() != "epaxos") {
        return Err("the script must use `protocol epaxos`, and any mutant must be an EPaxos mutant".to_owned());
    }

    let options = acceptors(&script.header).and_then(|_| Options::of(&script.header))?;
    Ok((script, mutant, options))
}
