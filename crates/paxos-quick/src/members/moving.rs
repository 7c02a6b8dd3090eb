//! `paxos members move`: changes the addresses that the cluster has stored for its members, and updates the local
//! `cluster.toml` to match.

use std::{collections::BTreeMap, process::ExitCode};

use paxos_kv::{
    client::ChangeError,
    members::{Goal, Objection},
};
use paxos_server::{args::Member, update_addresses, update_members};
use serde_json::json;

use super::{
    ChangeOptions,
    change::{report_failed_change, report_first_request_error, report_rejection},
};
use crate::{
    kv::client,
    membership::discover,
    output::{invalid, on_stderr, say},
};

/// Moves each of the `members` to its new address in a single change, and updates `cluster.toml`.
pub(super) fn run(options: &ChangeOptions, members: &[Member]) -> anyhow::Result<ExitCode> {
    let addresses: BTreeMap<_, _> = members.iter().map(|member| (member.id, member.address.to_string())).collect();
    if addresses.len() < members.len() {
        return Err(invalid("a member is listed more than once").into());
    } else if options.quorums.is_some() {
        return Err(
            invalid("--quorums cannot be used with `move`\nhelp: change the quorums in a separate command").into()
        );
    }

    // Fetch the members that the cluster was created with, and the current ones.
    let target = &options.target;
    let runtime = crate::load::client_runtime()?;
    let mut config = target.config()?;
    discover(&mut config); // the leader may be one of the nodes that have moved
    let client = client(config).pin_cluster(); // all requests must reach the same cluster
    let response = runtime.block_on(async {
        let (initial_members, _protocol) = client.founding().await?;
        Ok((initial_members, client.members().await?.configuration))
    });
    let (initial_members, old_membership) =
        response.map_err(|error| report_first_request_error(&error, &client, target))?;

    // Store the new addresses in the cluster.
    let result = runtime.block_on(client.move_members(&addresses, options.wait));
    let membership = result
        .map_err(|error| match error {
            ChangeError::Refused(Objection::Address(address_owner, address)) => report_rejection(
                &format!("{address_owner} already has the address {address}"),
                "\nhelp: choose another address, or move both nodes in one command",
                target,
            ),
            error => report_failed_change(&error, &Goal::default(), &old_membership, target),
        })?
        .configuration;

    // Update `cluster.toml`, if there is one. The move has already succeeded, so an error is only a warning.
    let mut is_file_stale = false;
    if let Some(config_file) = target.description()
        && let Err(error) = update_members(&config_file, &initial_members.quorums, &membership)
            .and_then(|()| update_addresses(&config_file, &addresses))
    {
        on_stderr(format_args!("warning: {error:#}\nhelp: run this command again"));
        is_file_stale = true;
    }

    // Report the result. With `--json`, stdout is reserved for the final object.
    let print_progress = |text: &str| if target.json() { on_stderr(text) } else { say(text) };
    for (node, address) in &addresses {
        let is_running = runtime.block_on(client.status(*node)).is_ok();
        let hint = if is_running { "" } else { " It isn't responding, so start it with this address in its --peers." };
        print_progress(&format!("Done. {node}'s address is now {address}.{hint}"));
        if membership.members.learners.contains(*node) {
            print_progress(&format!(
                "{node} is still a learner. To make it a voter, run your `add` or `replace` command again with \
                 {}={address}.",
                node.0
            ));
        }
    }

    if target.json() {
        let member_addresses =
            membership.members.addresses.iter().filter(|(node, _)| membership.nodes().contains(**node));
        let all_addresses: BTreeMap<_, _> =
            member_addresses.map(|(node, address)| (node.to_string(), address)).collect();
        say(
            json!({ "changes": membership.members.number, "addresses": all_addresses, "file_is_stale": is_file_stale }),
        );
    }
    Ok(ExitCode::SUCCESS)
}
