//! Performs a membership change for `paxos members`, and reports its progress and errors to the user.
//!
//! A [`Goal`] says which nodes should join and leave, and an [`Objection`] is a reason why a step is rejected or has to
//! wait. [`Target`] holds the flags that select the cluster, and its `description` is the path of `cluster.toml`.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    process::ExitCode,
    time::{Duration, Instant},
};

use paxos_kv::{
    client::{ChangeError, Config, Error},
    members::{Configuration, Goal, Objection, Report},
};
use paxos_node::{Address, ClientError, free_addresses};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_server::{
    Protocol,
    cluster::LocalCluster,
    inspect::{Operator, resolved},
    overview::Overview,
    tools::command_line::program_of,
    update_addresses, update_members,
};
use serde_json::json;

use super::{
    ChangeOptions, NewNode,
    advice::{print_warnings, suggest_remedy},
    show::HANDSHAKE_FAILS_MESSAGE,
};
use crate::{
    kv::{Purpose, Target, client},
    membership::{format_slots, names, overview_after_change, summary, to_json},
    output::{Reported, invalid, on_stderr, quoted, say},
};

/// Changes the membership to reach `goal`, adding `new_node` if there is one. If `must_be_member` is set, that node
/// must already be a member, as it is for a promotion.
pub(super) fn run(
    options: &ChangeOptions,
    goal: Goal,
    new_node: Option<NewNode>,
    must_be_member: bool,
) -> anyhow::Result<ExitCode> {
    let target = &options.target;
    let config = options.target.config()?;
    let runtime = crate::load::client_runtime()?;
    let client = client(config.clone()).pin_cluster(); // all requests must reach the same cluster

    // Fetch the members that the cluster was created with, and the current ones.
    let response = runtime.block_on(async { Ok((client.founding().await?, client.members().await?.configuration)) });
    let ((initial_members, protocol_identity), old_membership) =
        response.map_err(|error| report_first_request_error(&error, &client, target))?;

    // Reject requests that can't succeed.
    if let (Some(leaving_node), Some((node, _))) = (goal.leaves, &new_node)
        && old_membership.members.nodes().contains(leaving_node)
        && (leaving_node == *node || old_membership.members.voters().contains(*node))
    {
        let advice = target.advice(format!(
            "to remove {leaving_node} without replacing it, run `paxos members remove {}`",
            leaving_node.0
        ));
        return Err(invalid(format_args!(
            "{node} cannot replace {leaving_node}, because the new node needs a new ID\n\
             help: give the new node an ID that this cluster has never used\n\
             help: {advice}"
        ))
        .into());
    }
    if let Some((node, Some(address))) = &new_node
        && let Some(address_owner) = member_at(address, &old_membership, target).filter(|owner| owner != node)
    {
        let rejection = Objection::Address(address_owner, address.to_string());
        let joins = Some((*node, address.to_string()));
        return Err(report_failed_change(
            &ChangeError::Refused(rejection),
            &Goal { joins, ..goal },
            &old_membership,
            target,
        )
        .into());
    }

    // Complete the goal with the new node's address.
    let joins = match new_node {
        Some((node, _)) if must_be_member && !old_membership.members.nodes().contains(node) => {
            return Err(report_error(&ChangeError::Refused(Objection::Unknown(node)), target).into());
        }
        Some((node, Some(address))) => Some((node, address.to_string())),
        Some((node, None)) => Some((node, stored_or_free_address(node, &old_membership, target)?)),
        None => None,
    };
    let goal = Goal { joins, rule: options.quorums, ..goal };

    // If the user has corrected a learner's address, store the new address first.
    let corrected_address = corrected_learner_address(&goal, &old_membership, &config, target);
    if let Some(addresses) = &corrected_address {
        runtime.block_on(client.move_members(addresses, options.wait)).map_err(|error| report_error(&error, target))?;
        if let Some(Err(error)) = target.description().map(|file| update_addresses(&file, addresses)) {
            on_stderr(format_args!("warning: {error:#}\nhelp: correct the learner's address in that file"));
        }
    }

    // Perform the change, printing its progress.
    let mut reporter = ProgressReporter {
        target,
        config: config.clone(),
        protocol_identity,
        initial_quorums: initial_members.quorums,
        membership: old_membership.clone(),
        last_reminder: None,
    };
    let result = runtime.block_on(
        client.change_members(&goal, options.wait, |report, waiting_for| reporter.on_report(report, waiting_for)),
    );

    // Update `cluster.toml` even after an error, because part of the change may have taken effect.
    let membership = &reporter.membership;
    let mut is_file_stale = false;
    if let Some(file) = target.description()
        && let Err(error) = update_members(&file, &initial_members.quorums, membership)
    {
        on_stderr(format_args!(
            "warning: {error:#}\nhelp: run {} to retry the update",
            target.advice("`paxos members`")
        ));
        is_file_stale = true;
    }

    if let Err(error) = result {
        let error = match error {
            // The learner has already been moved, so it would be wrong to report that nothing has changed.
            ChangeError::Unanswered(Error::NotDone(reason)) if corrected_address.is_some() => {
                Error::Unknown(reason).into()
            }
            error => error,
        };
        return Err(report_failed_change(&error, &goal, membership, target).into());
    }

    let no_moved_nodes = BTreeMap::new();
    let has_leader = true;
    print_warnings(membership, &no_moved_nodes, has_leader, target);

    let has_changed = *membership != old_membership;
    let overview = overview_after_change(config, membership);
    reporter.print_result(&goal, has_changed, is_file_stale, &overview);
    Ok(ExitCode::SUCCESS)
}

/// Returns the new address of a learner if the user has rerun the command with a corrected one. The address is returned
/// only if the learner itself responds there, which the leader also checks.
fn corrected_learner_address(
    goal: &Goal,
    membership: &Configuration,
    config: &Config,
    target: &Target,
) -> Option<BTreeMap<NodeId, String>> {
    let (node, address) = goal.joins.clone().filter(|_| goal.check(membership).is_ok())?;
    let has_moved =
        membership.members.learners.contains(node) && membership.members.addresses.get(&node) != Some(&address);
    (has_moved && responds_at(node, &address, config, target)).then(|| [(node, address)].into())
}

/// Returns whether `node` completes a handshake at `address`.
fn responds_at(node: NodeId, address: &str, config: &Config, target: &Target) -> bool {
    let connect = |socket, deadline| Operator::operate(socket, &config.cluster, config.key.as_ref(), deadline);
    let Ok(address) = address.parse::<Address>() else { return false };
    address.reach(target.deadline(), connect).is_ok_and(|operator| operator.node() == node)
}

/// Returns the member whose address resolves to the same socket address as `address`, ignoring nodes that are already
/// leaving. The leader only compares addresses as text, so it would miss another name for the same host.
fn member_at(address: &Address, membership: &Configuration, target: &Target) -> Option<NodeId> {
    let candidates = address.resolve(target.deadline()).ok()?;
    let leaving_nodes = membership.nodes().difference(membership.members.nodes());
    resolved(membership, leaving_nodes, target.deadline())
        .into_iter()
        .find(|(_, member_address)| candidates.contains(member_address))
        .map(|(node, _)| node)
}

/// Returns the stored address of `node`, or picks a free port if it is a new node in a cluster on this machine.
fn stored_or_free_address(node: NodeId, membership: &Configuration, target: &Target) -> anyhow::Result<String> {
    if let Some(address) = membership.members.addresses.get(&node) {
        return Ok(address.clone());
    }

    let local_cluster = target.directory().and_then(|directory| LocalCluster::open(directory).ok());
    let is_all_local =
        local_cluster.is_some_and(|cluster| cluster.members.values().all(|address| address.ip().is_loopback()));
    if !is_all_local {
        return Err(invalid(format_args!("{node} needs an address\nhelp: specify it as {}=HOST:PORT", node.0)).into());
    }

    // A member's port is free while that member is down, so request one more candidate than there are members.
    let mut candidates =
        free_addresses(membership.nodes().with(node))?.into_values().map(|address| address.to_string());
    let unused = candidates.find(|candidate| !membership.members.addresses.values().any(|used| used == candidate));
    unused.ok_or_else(|| anyhow::anyhow!("cannot find a free port for {node}"))
}

/// Reports an error that occurred on the way to `goal`, and tells the user how to continue or abandon the change.
pub(super) fn report_failed_change(
    error: &ChangeError,
    goal: &Goal,
    membership: &Configuration,
    target: &Target,
) -> Reported {
    let reported = report_error(error, target);
    if let ChangeError::Refused(rejection) = error
        && let Some(remedy) = suggest_remedy(rejection, goal, membership)
    {
        on_stderr(format_args!("help: {}", target.advice(remedy)));
    }

    // If the new node is left as a learner, explain how to fix its address or remove it.
    let remains_learner =
        |node| membership.members.learners.contains(node) && *error != ChangeError::Refused(Objection::Votes(node));
    if let Some((node, address)) = goal.joins.as_ref().filter(|(node, _)| remains_learner(*node)) {
        let id = node.0;
        if matches!(error, ChangeError::Unanswered(_)) {
            on_stderr(
                target.advice(format!("help: if {node} is not at {address}, run `paxos members move {id}=HOST:PORT`")),
            );
        }
        on_stderr(
            target.advice(format!(
                "help: {node} remains a learner; to abandon the change, run `paxos members remove {id}`"
            )),
        );
    }
    reported
}

/// Reports an error from the command's first request, which can also fail because the nodes reject the client.
pub(super) fn report_first_request_error(
    error: &ChangeError,
    client: &paxos_kv::client::Client,
    target: &Target,
) -> Reported {
    match error {
        ChangeError::Unanswered(error) => target.unanswered_for(Purpose::Change, error, client.mismatch()),
        ChangeError::Refused(_) => report_error(error, target),
    }
}

/// Reports an error, with advice on what to do about it.
fn report_error(error: &ChangeError, target: &Target) -> Reported {
    match error {
        ChangeError::Refused(rejection) => {
            let advice = if matches!(rejection, Objection::Quorums(_)) {
                "\nhelp: specify a different quorum system with --quorums"
            } else {
                ""
            };
            report_rejection(&target.advice(rejection), advice, target)
        }
        ChangeError::Unanswered(error) => target.unanswered_for(Purpose::Change, error, None),
    }
}

/// Reports that the change was rejected, which gives exit code 1.
pub(super) fn report_rejection(reason: &str, advice: &str, target: &Target) -> Reported {
    on_stderr(format_args!("error: the change was rejected: {reason}{advice}"));
    if target.json() {
        say(json!({ "error": reason, "outcome": "refused" }));
    }
    Reported(ExitCode::from(1))
}

/// Tells the user how a membership change is progressing.
struct ProgressReporter<'a> {
    target: &'a Target,
    config: Config,
    /// The protocol's version as it appears in the nodes' identity, followed by the name of the state machine unless
    /// that is the key-value store.
    protocol_identity: String,
    /// The quorums of the cluster's initial members.
    initial_quorums: Quorums,
    /// The latest membership that has been reported to the user.
    membership: Configuration,
    /// When the user was last told that a learner has to catch up.
    last_reminder: Option<Instant>,
}

impl ProgressReporter<'_> {
    /// Handles a `report` from the leader, and prints what has changed since the previous one. `waiting_for` is the
    /// reason why the next step has to wait.
    fn on_report(&mut self, report: &Report, waiting_for: Option<&Objection>) {
        let membership = &report.configuration;
        let previous = std::mem::replace(&mut self.membership, membership.clone());

        if let Some(file) = self.target.description()
            && *membership != previous
        {
            let _ = update_members(&file, &self.initial_quorums, membership); // `run` reports errors at the end
        }

        for node in membership.members.learners.difference(previous.members.nodes()) {
            self.print_progress(&format!(
                "{node} has been added as a learner. {}",
                self.start_instructions(node, membership)
            ));
            self.last_reminder = Some(Instant::now());
        }

        // Announce a new change of voters. `old` holds the previous voters until the change is complete.
        if let Some(old_quorums) = membership.old
            && previous.members.number != membership.members.number
        {
            let leaving = old_quorums.members().difference(membership.members.voters());
            let warning = if leaving.is_empty() {
                String::new()
            } else {
                format!(" Don't stop {} until the change is complete.", names(leaving))
            };
            self.print_progress(&format!("Changing the voters to {}.{warning}", names(membership.members.voters())));
        }

        // While a learner is catching up, periodically say what the command is waiting for.
        if let Some(&Objection::Behind(node)) = waiting_for
            && self.last_reminder.is_none_or(|time| time.elapsed() >= REMINDER_INTERVAL)
        {
            let is_first_reminder = self.last_reminder.replace(Instant::now()).is_none();
            if let Some(reason) = self.handshake_error(node, membership) {
                return self.print_progress(&format!("Waiting for {node}, which {HANDSHAKE_FAILS_MESSAGE}: {reason}."));
            }
            self.print_progress(&match report.progress.get(&node).filter(|slot| slot.0 > 0) {
                Some(_) => format!("Waiting for {node}, which is {} behind.", format_slots(report.lag(node))),
                None if is_first_reminder => {
                    format!("Waiting for {node}. {}", self.start_instructions(node, membership))
                }
                None => format!(
                    "Waiting for {node}, which has not started, is receiving a snapshot, or cannot be reached at {}.",
                    membership.members.addresses.get(&node).map_or("?", String::as_str)
                ),
            });
        }
    }

    /// Prints the membership once `goal` has been reached. `is_file_stale` means that `cluster.toml` couldn't be
    /// updated.
    fn print_result(&self, goal: &Goal, has_changed: bool, is_file_stale: bool, overview: &Overview) {
        let membership = &self.membership;

        // An interrupted command may have added the learner without explaining how to start it.
        if let Some((node, _)) = &goal.joins
            && !has_changed
            && !overview.nodes.contains_key(node)
            && membership.members.learners.contains(*node)
        {
            self.print_progress(&format!(
                "{node} is a learner, but isn't responding. {}",
                self.start_instructions(*node, membership)
            ));
        }

        if self.target.json() {
            let mut fields = to_json(membership, overview);
            fields["changed"] = has_changed.into();
            fields["file_is_stale"] = is_file_stale.into();
            return say(fields);
        }

        let outcome = if has_changed { "Done." } else { "Nothing to do: the membership is already as requested." };
        say(format_args!("{outcome} {}", summary(membership, overview)));
        if let Some(node) = goal.leaves {
            say(format_args!("{node} is no longer needed. If it is running, it will stop by itself."));
        }
    }

    /// Returns the reason why the handshake with `node` fails, if a node is running at its address.
    fn handshake_error(&self, node: NodeId, membership: &Configuration) -> Option<String> {
        let address: Address = membership.members.addresses.get(&node)?.parse().ok()?;
        let connect =
            |socket, deadline| Operator::operate(socket, &self.config.cluster, self.config.key.as_ref(), deadline);
        match address.reach(Instant::now() + self.config.attempt, connect) {
            Err(ClientError::Refused(reason)) => Some(reason),
            _ => None,
        }
    }

    /// Returns instructions for starting the new node.
    fn start_instructions(&self, node: NodeId, membership: &Configuration) -> String {
        let (protocol_version, state_machine) =
            self.protocol_identity.split_once(' ').unwrap_or((&self.protocol_identity, ""));
        let program = program_of(Some(state_machine).filter(|name| !name.is_empty()));
        let mut command = format!("{program} node --id {}", node.0);

        // With a cluster directory, the node can read its settings from the configuration file.
        if let Some((directory, file)) = self.target.directory().zip(self.target.description()) {
            if LocalCluster::open(directory)
                .is_ok_and(|cluster| cluster.members.contains_key(&node) && cluster.is_running())
            {
                return "The running cluster will start it.".into();
            }
            let file = quoted(&file.display().to_string());
            return format!(
                "Start it on its machine, with copies of this configuration file and the cluster key:\n  {command} \
                 --config {file}"
            );
        }

        // Otherwise every setting has to be on the command line.
        let nodes: NodeSet = membership.members.nodes();
        let peers = membership.members.addresses.iter().filter(|(node, _)| nodes.contains(**node));
        let peers: Vec<_> = peers.map(|(node, address)| format!("{}={address}", node.0)).collect();
        _ = write!(
            command,
            " --join --data {node} --name {} --peers {}",
            quoted(&self.config.cluster),
            quoted(&peers.join(","))
        );
        if let Some(protocol) = Protocol::ALL.into_iter().find(|protocol| protocol.format_id() == protocol_version) {
            _ = write!(command, " --protocol {}", protocol.name());
        }
        if let Some(key) = self.target.key() {
            _ = write!(command, " --key {}", quoted(&key.display().to_string()));
        }

        if !self.target.tls_flags().is_empty() {
            // An etcd node has separate TLS flags for its connections to other nodes.
            let prefix = if state_machine == paxos_server::etcd::MACHINE { "peer-" } else { "" };
            return format!(
                "Start it on its machine, in a directory that contains its own certificate, and add any options that \
                 the other nodes use, such as --leases:\n  {command} --{prefix}cert-file node.pem --{prefix}key-file \
                 node.key --{prefix}trusted-ca-file ca.pem"
            );
        }
        format!("Start it on its machine, and add any options that the other nodes use, such as --leases:\n  {command}")
    }

    /// Prints a progress message. With `--json` it goes to stderr, because stdout is reserved for the result.
    fn print_progress(&self, text: &str) {
        if self.target.json() { on_stderr(text) } else { say(text) }
    }
}

/// How often to remind the user that a learner still has to catch up.
const REMINDER_INTERVAL: Duration = Duration::from_secs(5);
