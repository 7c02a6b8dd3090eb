//! `paxos members move`: stores other addresses for members.

use std::{collections::BTreeMap, process::ExitCode};

use paxos_kv::{
    client::ChangeError,
    members::{Goal, Objection},
};
use paxos_server::{args::Member, update_addresses, update_members};
use serde_json::json;

use super::{
    How,
    change::{FIRST_CHANGE, failed_at, refused, unreached},
};
use crate::{
    kv::client,
    output::{invalid, on_stderr, say},
    voters::find,
};

pub(super) fn run(how: &How, members: &[Member]) -> anyhow::Result<ExitCode> {
    let addresses: BTreeMap<_, _> = members.iter().map(|member| (member.id, member.address.to_string())).collect();
    if addresses.len() < members.len() {
        return Err(invalid("a member is listed more than once").into());
    } else if how.quorums.is_some() {
        return Err(
            invalid("--quorums cannot be used with `move`\nhelp: change the quorums in a separate command").into()
        );
    }
    let (target, runtime) = (&how.target, crate::load::runtime()?);
    let mut config = target.config()?;
    find(&mut config); // the leader can be one of the nodes that have moved
    let client = client(config).stay();
    let asked = runtime.block_on(async { Ok((client.founding().await?.0, client.members().await?.configuration)) });
    let (first, before) = asked.map_err(|error| unreached(&error, &client, target))?;
    let moved = runtime.block_on(client.move_members(&addresses, how.wait));
    let now = moved
        .map_err(|error| match error {
            ChangeError::Refused(Objection::Address(other, address)) => refused(
                &format!("{other} already has the address {address}"),
                "\nhelp: choose another address, or move both nodes in one command",
                target,
            ),
            error => failed_at(&error, &Goal::default(), &before, target),
        })?
        .configuration;
    let is_stale = target.description().is_some_and(|file| {
        let updated = update_members(&file, &first.quorums, &now).and_then(|()| update_addresses(&file, &addresses));
        updated.map_err(|error| on_stderr(format_args!("warning: {error:#}\nhelp: run this command again"))).is_err()
    });
    let tell = |text: &str| if target.json() { on_stderr(text) } else { say(text) };
    if before.members.number == 0 {
        tell(FIRST_CHANGE);
    }
    for (node, address) in &addresses {
        let runs = runtime.block_on(client.status(*node)).is_ok();
        let start = if runs { "" } else { " It isn't responding, so start it with this address in its --peers." };
        tell(&format!("Done. {node}'s address is now {address}.{start}"));
        if now.members.learners.contains(*node) {
            tell(&format!(
                "{node} is still a learner. To make it a voter, run your `add` or `replace` command again with \
                 {}={address}.",
                node.0
            ));
        }
    }
    if target.json() {
        let all = now.members.addresses.iter().filter(|(node, _)| now.nodes().contains(**node));
        let all: BTreeMap<_, _> = all.map(|(node, at)| (node.to_string(), at)).collect();
        say(json!({ "changes": now.members.number, "addresses": all, "file_is_stale": is_stale }));
    }
    Ok(ExitCode::SUCCESS)
}
