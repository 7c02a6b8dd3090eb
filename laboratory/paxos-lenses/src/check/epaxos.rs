//! `paxos check epaxos`: the requests of the search, and the script after which it begins.

use std::{path::Path, process::ExitCode};

use paxos_catalogue::{Options, acceptors};
use paxos_epaxos::{CommandId, Note, Request};
use paxos_mutants::Mutant;
use paxos_play::{mutants::mutant, worlds::visit};
use paxos_process::NodeId;
use paxos_quick::{flags::check::Epaxos, output::invalid};
use paxos_sim::{Bounds, Script};
use serde_json::json;

use super::Searching;

pub(super) fn run(flags: &Epaxos) -> anyhow::Result<ExitCode> {
    let (mut setting, mut mutant, mut options) =
        (flags.setting().map_err(invalid)?, mutant(flags.mutant), Options::default());
    let (mut requests, mut from) = (Vec::new(), None);
    if let Some(file) = &flags.from {
        let script;
        (script, mutant, options) = read(file).map_err(|error| invalid(format_args!("{}: {error}", file.display())))?;
        (setting, from) = (script.header.setting(), Some(script));
    } else {
        let append = |id| (NodeId(id), Request::Propose(Note::Append('x', char::from(b'a' + id - 1).to_string())));
        let recover = |id| (NodeId(id % flags.nodes + 1), Request::Recover(CommandId { owner: NodeId(id), number: 1 }));
        requests.extend((1..=flags.commands).map(append).chain((1..=flags.recoveries).map(recover)));
    }
    for (id, words) in &flags.requests {
        let request = words.parse().map_err(|error| invalid(format_args!("--request: {error}")))?;
        let owner = if let Request::Recover(command) = &request { command.owner } else { *id };
        if let Some(node) = [*id, owner].into_iter().find(|node| !setting.quorums.members().contains(*node)) {
            let note = "in a command ID, the node comes last, so c2.1 is n1's second command";
            return Err(invalid(format_args!("--request: there is no node {node}\nnote: {note}")).into());
        }
        requests.push((*id, request));
    }
    let texts: Vec<_> = requests.iter().map(|(id, request)| format!("{id} {request}")).collect();
    let about = json!({
        "nodes": setting.quorums.members().len(), "requests": texts, "timeouts": flags.timeouts,
        "mutant": mutant.map(Mutant::name),
    });
    let (search, bounds) = (&flags.search, Bounds { fires: flags.timeouts.into(), ..Bounds::requests(requests) });
    visit("epaxos", mutant, &options, Searching { search, name: "epaxos", mutant, about, setting, bounds, from })
}

fn read(file: &Path) -> Result<(Script, Option<Mutant>, Options), String> {
    let text = paxos_text::read_file(file, 16 << 20).map_err(|error| error.to_string())?;
    // The violation of a mutant's script may be still to come.
    let script = Script::parse(&text).map_err(|error| error.to_string())?.before(usize::MAX);
    let mutant = script.header.mutant.as_deref().map(str::parse::<Mutant>).transpose()?;
    if script.header.protocol != "epaxos" || mutant.is_some_and(|mutant| mutant.protocol() != "epaxos") {
        return Err("the script must use `protocol epaxos`, and any mutant must be an EPaxos mutant".to_owned());
    }
    let options = acceptors(&script.header).and_then(|_| Options::of(&script.header))?;
    Ok((script, mutant, options))
}
