//! Changes the members, and tells the user what happens.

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
    How, New,
    advice::{advise, remedy},
    show::REFUSES,
};
use crate::{
    kv::{Purpose, Target, client},
    output::{Reported, invalid, on_stderr, quoted, say},
    voters::{after_change, names, slots, summary, to_json},
};

/// Reaches `goal`, with the node `new` as a member. With `is_member`, this node must be a member already.
pub(super) fn run(how: &How, goal: Goal, new: Option<New>, is_member: bool) -> anyhow::Result<ExitCode> {
    let (target, config, runtime) = (&how.target, how.target.config()?, crate::load::runtime()?);
    let client = client(config.clone()).stay();
    let asked = runtime.block_on(async { Ok((client.founding().await?, client.members().await?.configuration)) });
    let ((first, protocol), before) = asked.map_err(|error| unreached(&error, &client, target))?;
    if let (Some(old), Some((node, _))) = (goal.leaves, &new)
        && before.members.nodes().contains(old)
        && (old == *node || before.members.voters().contains(*node))
    {
        let advice =
            target.advice(format!("to remove {old} without replacing it, run `paxos members remove {}`", old.0));
        return Err(invalid(format_args!(
            "{node} cannot replace {old}, because the new node needs a new ID\n\
             help: give the new node an ID that this cluster has never used\n\
             help: {advice}"
        ))
        .into());
    }
    if let Some((node, Some(address))) = &new
        && let Some(other) = member_at(address, &before, target).filter(|other| other != node)
    {
        let (objection, joins) = (Objection::Address(other, address.to_string()), Some((*node, address.to_string())));
        return Err(failed_at(&ChangeError::Refused(objection), &Goal { joins, ..goal }, &before, target).into());
    }
    let joins = match new {
        Some((node, _)) if is_member && !before.members.nodes().contains(node) => {
            return Err(failed(&ChangeError::Refused(Objection::Unknown(node)), target).into());
        }
        Some((node, Some(address))) => Some((node, address.to_string())),
        Some((node, None)) => Some((node, address_of(node, &before, target)?)),
        None => None,
    };
    let goal = Goal { joins, rule: how.quorums, ..goal };
    let moved = moved_learner(&goal, &before, &config, target);
    if let Some(addresses) = &moved {
        runtime.block_on(client.move_members(addresses, how.wait)).map_err(|error| failed(&error, target))?;
        if let Some(Err(error)) = target.description().map(|file| update_addresses(&file, addresses)) {
            on_stderr(format_args!("warning: {error:#}\nhelp: correct the learner's address in that file"));
        }
    }
    let (first, last, told) = (first.quorums, before.clone(), None);
    let mut steps = Steps { target, config: config.clone(), protocol, first, last, told };
    let reached = runtime.block_on(client.change_members(&goal, how.wait, |report, waits| steps.see(report, waits)));
    let now = &steps.last;
    let is_stale = target.description().is_some_and(|file| {
        let updated = update_members(&file, &first, now);
        updated
            .map_err(|error| {
                on_stderr(format_args!(
                    "warning: {error:#}\nhelp: run {} to retry the update",
                    target.advice("`paxos members`")
                ));
            })
            .is_err()
    });
    if let Err(error) = reached {
        let error = match error {
            ChangeError::Unanswered(Error::NotDone(why)) if moved.is_some() => Error::Unknown(why).into(),
            error => error,
        };
        return Err(failed_at(&error, &goal, now, target).into());
    }
    advise(now, &[].into(), true, target);
    let (is_changed, overview) = (*now != before, after_change(config, now));
    steps.conclude(&goal, is_changed, is_stale, &overview);
    Ok(ExitCode::SUCCESS)
}

/// The new address of a learner, if the user repeats the command with the right one. The leader checks that the learner
/// itself answers there.
fn moved_learner(
    goal: &Goal,
    now: &Configuration,
    config: &Config,
    target: &Target,
) -> Option<BTreeMap<NodeId, String>> {
    let (node, address) = goal.joins.clone().filter(|_| goal.check(now).is_ok())?;
    let differs = now.members.learners.contains(node) && now.members.addresses.get(&node) != Some(&address);
    (differs && answers_at(node, &address, config, target)).then(|| [(node, address)].into())
}

fn answers_at(node: NodeId, address: &str, config: &Config, target: &Target) -> bool {
    let connect = |at, until| Operator::operate(at, &config.cluster, config.key.as_ref(), until);
    address.parse::<Address>().is_ok_and(|at| at.reach(target.deadline(), connect).is_ok_and(|it| it.node() == node))
}

/// The member that has `address`, also under another name. The leader compares only the texts.
fn member_at(address: &Address, now: &Configuration, target: &Target) -> Option<NodeId> {
    let (found, others) = (address.resolve(target.deadline()).ok()?, now.nodes().difference(now.members.nodes()));
    resolved(now, others, target.deadline()).into_iter().find(|(_, at)| found.contains(at)).map(|(node, _)| node)
}

/// The address of a member, or a free one for a new node of a cluster on this machine.
fn address_of(node: NodeId, now: &Configuration, target: &Target) -> anyhow::Result<String> {
    if let Some(address) = now.members.addresses.get(&node) {
        return Ok(address.clone());
    }
    let local = target.directory().and_then(|directory| LocalCluster::open(directory).ok());
    if !local.is_some_and(|local| local.members.values().all(|address| address.ip().is_loopback())) {
        return Err(invalid(format_args!("{node} needs an address\nhelp: specify it as {}=HOST:PORT", node.0)).into());
    }
    // The port of a member is free while it is down. So there is one more candidate than there are members.
    let free = free_addresses(now.nodes().with(node))?.into_values().map(|address| address.to_string());
    let free = free.into_iter().find(|free| !now.members.addresses.values().any(|used| used == free));
    free.ok_or_else(|| anyhow::anyhow!("cannot find a free port for {node}"))
}

/// Reports an error on the way to `goal`, and how the user can continue or give up.
pub(super) fn failed_at(error: &ChangeError, goal: &Goal, now: &Configuration, target: &Target) -> Reported {
    let reported = failed(error, target);
    if let ChangeError::Refused(objection) = error {
        remedy(objection, goal, now)
            .into_iter()
            .for_each(|text| on_stderr(format_args!("help: {}", target.advice(text))));
    }
    let stays = |node| now.members.learners.contains(node) && *error != ChangeError::Refused(Objection::Votes(node));
    if let Some((node, address)) = goal.joins.as_ref().filter(|(node, _)| stays(*node)) {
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

/// Reports an error of the first request, at which the nodes may have refused the client.
pub(super) fn unreached(error: &ChangeError, client: &paxos_kv::client::Client, target: &Target) -> Reported {
    match error {
        ChangeError::Unanswered(error) => target.unanswered_for(Purpose::Change, error, client.mismatch()),
        ChangeError::Refused(_) => failed(error, target),
    }
}

/// Reports an error, and what the user can do.
fn failed(error: &ChangeError, target: &Target) -> Reported {
    match error {
        ChangeError::Refused(objection) => {
            let advice = if matches!(objection, Objection::Quorums(_)) {
                "\nhelp: specify a different quorum system with --quorums"
            } else {
                ""
            };
            refused(&target.advice(objection), advice, target)
        }
        ChangeError::Unanswered(error) => target.unanswered_for(Purpose::Change, error, None),
    }
}

pub(super) fn refused(why: &str, advice: &str, target: &Target) -> Reported {
    on_stderr(format_args!("error: the change was rejected: {why}{advice}"));
    if target.json() {
        say(json!({ "error": why, "outcome": "refused" }));
    }
    Reported(ExitCode::from(1))
}

/// Tells the user about the steps of a change.
struct Steps<'a> {
    target: &'a Target,
    config: Config,
    /// The protocol in the identity of the nodes.
    protocol: String,
    first: Quorums,
    /// The configuration that the user knows.
    last: Configuration,
    /// When the user was last told that a learner must catch up.
    told: Option<Instant>,
}

impl Steps<'_> {
    fn see(&mut self, report: &Report, waits: Option<&Objection>) {
        let now = &report.configuration;
        let before = std::mem::replace(&mut self.last, now.clone());
        if before.members.number == 0 && 0 < now.members.number {
            self.tell(FIRST_CHANGE);
        }
        if let Some(file) = self.target.description().filter(|_| *now != before) {
            let _ = update_members(&file, &self.first, now); // the last call reports errors
        }
        for node in now.members.learners.difference(before.members.nodes()) {
            self.tell(&format!("{node} has been added as a learner. {}", self.start(node, now)));
            self.told = Some(Instant::now());
        }
        if let Some(old) = now.old.filter(|_| before.members.number != now.members.number) {
            let leaving = old.members().difference(now.members.voters());
            let needed = if leaving.is_empty() {
                String::new()
            } else {
                format!(" Don't stop {} until the change is complete.", names(leaving))
            };
            self.tell(&format!("Changing the voters to {}.{needed}", names(now.members.voters())));
        }
        if let Some(&Objection::Behind(node)) = waits.filter(|_| self.told.is_none_or(|told| AGAIN <= told.elapsed())) {
            let is_first = self.told.replace(Instant::now()).is_none();
            if let Some(why) = self.refusal(node, now) {
                return self.tell(&format!("Waiting for {node}, which {REFUSES}: {why}."));
            }
            self.tell(&match report.progress.get(&node).filter(|slot| 0 < slot.0) {
                Some(_) => format!("Waiting for {node}, which is {} behind.", slots(report.lag(node))),
                None if is_first => format!("Waiting for {node}. {}", self.start(node, now)),
                None => format!(
                    "Waiting for {node}, which has not started, is receiving a snapshot, or cannot be reached at {}.",
                    now.members.addresses.get(&node).map_or("?", String::as_str)
                ),
            });
        }
    }

    /// Reports the members after `goal` has been reached. `is_stale` says that `cluster.toml` could not be updated.
    fn conclude(&self, goal: &Goal, is_changed: bool, is_stale: bool, overview: &Overview) {
        let now = &self.last;
        // An interrupted command may have added the learner without saying how it is started.
        if let Some((node, _)) =
            goal.joins.as_ref().filter(|(node, _)| !is_changed && !overview.nodes.contains_key(node))
            && now.members.learners.contains(*node)
        {
            self.tell(&format!("{node} is a learner, but isn't responding. {}", self.start(*node, now)));
        }
        if self.target.json() {
            let mut fields = to_json(now, overview);
            (fields["changed"], fields["file_is_stale"]) = (is_changed.into(), is_stale.into());
            return say(fields);
        }
        let outcome = if is_changed { "Done." } else { "Nothing to do: the membership is already as requested." };
        say(format_args!("{outcome} {}", summary(now, overview)));
        if let Some(node) = goal.leaves {
            say(format_args!("{node} is no longer needed. If it is running, it will stop by itself."));
        }
    }

    /// Why the handshake with `node` fails, if a node runs at its address.
    fn refusal(&self, node: NodeId, now: &Configuration) -> Option<String> {
        let address: Address = now.members.addresses.get(&node)?.parse().ok()?;
        let connect = |at, until| Operator::operate(at, &self.config.cluster, self.config.key.as_ref(), until);
        match address.reach(Instant::now() + self.config.attempt, connect) {
            Err(ClientError::Refused(why)) => Some(why),
            _ => None,
        }
    }

    /// Says how a new node is started.
    fn start(&self, node: NodeId, now: &Configuration) -> String {
        let (words, machine) = self.protocol.split_once(' ').unwrap_or((&self.protocol, ""));
        let program = program_of(Some(machine).filter(|name| !name.is_empty()));
        let mut command = format!("{program} node --id {}", node.0);
        if let Some((directory, file)) = self.target.directory().zip(self.target.description()) {
            if LocalCluster::open(directory).is_ok_and(|local| local.members.contains_key(&node) && local.is_running())
            {
                return "The running cluster will start it.".into();
            }
            let file = quoted(&file.display().to_string());
            return format!(
                "Start it on its machine, with copies of this configuration file and the cluster key:\n  {command} \
                 --config {file}"
            );
        }
        let nodes: NodeSet = now.members.nodes();
        let peers = now.members.addresses.iter().filter(|(node, _)| nodes.contains(**node));
        let peers: Vec<_> = peers.map(|(node, address)| format!("{}={address}", node.0)).collect();
        _ = write!(
            command,
            " --join --data {node} --name {} --peers {}",
            quoted(&self.config.cluster),
            quoted(&peers.join(","))
        );
        let protocol = Protocol::ALL.into_iter().find(|protocol| protocol.words() == words);
        protocol.iter().for_each(|protocol| _ = write!(command, " --protocol {}", protocol.name()));
        self.target.key().iter().for_each(|key| _ = write!(command, " --key {}", quoted(&key.display().to_string())));
        if !self.target.tls_flags().is_empty() {
            let peer = if machine == paxos_server::etcd::MACHINE { "peer-" } else { "" };
            return format!(
                "Start it on its machine, in a directory that contains its own certificate, and add any options that \
                 the other nodes use, such as --leases:\n  {command} --{peer}cert-file node.pem --{peer}key-file \
                 node.key --{peer}trusted-ca-file ca.pem"
            );
        }
        format!("Start it on its machine, and add any options that the other nodes use, such as --leases:\n  {command}")
    }

    fn tell(&self, text: &str) {
        if self.target.json() { on_stderr(text) } else { say(text) }
    }
}

pub(super) const FIRST_CHANGE: &str = "note: now that the membership has changed, you can't downgrade the nodes to \
                                       version 0.2.0 or earlier";
/// The time between two lines about a learner that must catch up.
const AGAIN: Duration = Duration::from_secs(5);
