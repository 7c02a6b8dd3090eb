//! `paxos kv status` and `paxos kv transfer`: show the state of the nodes, and change the leader.

use std::{
    process::ExitCode,
    time::{Duration, Instant},
};

use paxos_kv::{Inspection, client::Config, members::Configuration};
use paxos_node::Mismatch;
use paxos_node::{Address, ClientError};
use paxos_process::NodeId;
use paxos_server::{
    args,
    inspect::{Inspected, TransferError, inspect_members, is_leaderless, leader, silent_leader, transfer},
    overview::Overview,
    states::{Comparison, compare},
    tools::{command_line::protocols, target::each_inspected},
    versions::versions,
};
use serde_json::{Value, json};

use super::{Named, Purpose, Target};
use crate::{
    output::{Reported, invalid, on_stderr, say, tell},
    voters::{self, both},
};

mod behind;

mod table;

mod versions;
mod warnings;

use behind::{Behind, behind};
use table::table;
use warnings::{Warning, alarm, not_compared, warnings};

/// Show which node is the leader, and the state of each node's log, queues and disk
#[derive(clap::Args)]
#[command(after_help = format!("Examples:
  cargo paxos kv status
  cargo paxos kv status --json | jq '.nodes[].applied'

Columns:
  node     A star marks the leader. A question mark means that no node replied at this address.
  chosen   The first slot that is not known to be chosen.
  applied  The first slot that has not been applied.
  queue    Waiting commands + batches in flight + waiting reads.
  sync     The average and maximum duration of a disk sync (fsync).
  digest   Nodes with equal digests at the same slot have the same state. With your own state machine, the
           digest comes from the last comparison, and is followed by its slot if that differs.

With {}, there is no leader. With cas, there is no log, and therefore no slots or digests. With epaxos, chosen and \
applied count executed commands, and a node has a digest only while all nodes are running and idle.

The last lines list the nodes that currently can't vote, and how much longer those that are catching up will take. If \
there is no leader, they show how stale each node's state may be. They also list any nodes that have lost their data \
and tell you what to do. Nodes with different states at the same slot raise an alarm; while writes are in progress, \
the states are compared at a recent slot. With your own state machine, one line shows the version in effect and the \
nodes that still need upgrading.

Exit code: 0 a leader serves clients, or the store needs no leader and most nodes reply; 1 neither is true, or nodes \
have different states; 2 invalid arguments; 4 the command failed: it does not know the cluster's nodes.", protocols(|protocol| !protocol.has_leader())))]
pub(super) struct StatusCommand {
    #[command(flatten)]
    target: Target,
}

/// Transfer leadership to another node
#[derive(clap::Args)]
#[command(after_help = "Examples:
  cargo paxos kv transfer 2

The transfer is rejected immediately if the node can't lead because it is a learner, is down or is catching up.

Exit code: 0 the node is the leader; 2 invalid arguments; 4 the command failed: another node is the leader, or there \
is no leader.")]
pub(super) struct Transfer {
    /// ID of the new leader
    #[arg(value_parser = args::node_id)]
    node: NodeId,
    #[command(flatten)]
    target: Target,
}

impl StatusCommand {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let (mut named, deadline) = (self.target.find()?, self.target.deadline());
        let (mut inspected, members) = inspect_members(&mut named.config, deadline);
        name_silent_nodes(&mut named, &mut inspected);
        let config = &named.config;
        let running = inspected.iter().filter(|(_, found)| found.is_ok()).map(|(node, _)| *node).collect();
        // A silent node can use up a deadline. The others would then seem silent too, so each round gets its own.
        let deadline = self.target.deadline();
        let ((overview, mut warnings), (states, versions)) = both(
            || both(|| Overview::of(config, &inspected), || warnings(&named, &inspected, members.as_ref(), deadline)),
            || both(|| compare(config, &inspected, deadline), || versions(config, running, deadline)),
        );
        let members = members.map(|chosen| voters::in_use(chosen, &overview));
        let behind = behind(config, &mut inspected, &overview, self.target.deadline());
        let leader = leader(&inspected);
        warnings.splice(..0, alarm(&inspected, &states));
        if self.target.json() {
            let silent = |(address, why)| json!({ "node": null, "address": address, "error": why });
            let known = inspected.iter().map(|(node, found)| {
                let mut fields = voters::with_vote(to_json(*node, config, found, &states), *node, &overview);
                if let Some(it) = versions.get(node) {
                    fields["version"] = json!({ "program": it.program, "in_effect": it.in_effect });
                }
                fields
            });
            let nodes: Vec<_> = known.chain(named.silent.iter().map(silent)).collect();
            say(json!({
                "cluster": config.cluster, "leader": leader.map(|leader| leader.to_string()), "nodes": nodes,
                "members": members.as_ref().map(|now| voters::to_json(now, &overview)),
                "behind": behind.iter().map(Behind::to_json).collect::<Vec<_>>(),
                "warnings": warnings.iter().map(Warning::to_json).collect::<Vec<_>>(),
            }));
        } else {
            show(&named, &inspected, &states, leader, &warnings);
            let is_news =
                |now: &&Configuration| 0 < now.members.number || overview.can_vote(now.nodes()) != now.nodes();
            members.iter().filter(is_news).for_each(|now| say(voters::summary(now, &overview)));
            show_obstacles(&overview, &warnings);
            versions::summary(inspected.keys().copied().collect(), &versions).into_iter().for_each(say);
            behind.iter().for_each(|behind| say(format_args!("{behind}.")));
        }
        let serves = leader.is_some() || is_leaderless(&inspected);
        if !serves && !self.target.json() {
            self.target.remedies(Purpose::Other, config, &inspected, members.as_ref()).into_iter().for_each(on_stderr);
        }
        Ok(ExitCode::from(u8::from(!serves || warnings.iter().any(|warning| warning.is_alarm))))
    }
}

/// An address of the user that turns out to be that of a member needs no line of its own. The first look at it has the
/// better words for a refusal.
fn name_silent_nodes(named: &mut Named, inspected: &mut Inspected) {
    for (node, found) in inspected {
        let address = named.config.nodes[node];
        for name in [address.to_string(), Address::behind(address).to_string()] {
            if let (Some(first), Err(ClientError::Refused(why))) = (named.silent.remove(&name), &mut *found) {
                // `first` is a displayed error, and displaying `why` adds the same prefix again.
                let prefix = ClientError::Refused(String::new()).to_string();
                *why = first.strip_prefix(&prefix).unwrap_or(&first).to_owned();
            }
        }
    }
}

fn show(named: &Named, inspected: &Inspected, states: &Comparison, leader: Option<NodeId>, warnings: &[Warning]) {
    table(named, inspected, states, leader).into_iter().for_each(say);
    if inspected.values().any(Result::is_ok) {
        let has_slots = inspected.values().flatten().any(|found| !found.status.leaderless);
        let slots =
            if has_slots { "chosen, applied: number of log slots; " } else { "ballot, chosen, applied: not used; " };
        say(format_args!("({slots}queue: waiting commands + batches in flight + waiting reads;"));
        say(" sync: average / longest fsync; log: size on disk; digest: hash of the node's state)");
    }
    match leader {
        Some(leader) => say(format_args!("{leader} is the leader.")),
        None if inspected.values().all(Result::is_err) => say("No node reported its status."),
        None if is_leaderless(inspected) => say("This store has no leader: every node serves clients."),
        None if inspected.values().flatten().any(|found| found.status.leaderless) => {
            say("Too few nodes responded. More than half of all nodes must be running, and you must specify all of \
                 them.");
        }
        None if let Some(silent) = silent_leader(inspected) => say(format_args!("{silent}.")),
        None => say("None of the nodes that responded is the leader."),
    }
    not_compared(inspected, states).into_iter().for_each(say);
    warnings.iter().for_each(|warning| say(format_args!("{}.", warning.text)));
}

/// Names the running nodes that cannot vote. Without a leader, also says how old their lines in the table may be.
fn show_obstacles(overview: &Overview, warnings: &[Warning]) {
    for (node, knows) in &overview.nodes {
        let has_lost_data = warnings.iter().any(|warning| !warning.is_alarm && warning.nodes.contains(node));
        match overview.obstacle(*node) {
            // A warning has already said why this node can't vote.
            Some(_) if has_lost_data => {
                say(format_args!("{node}'s row may be out of date, because it has lost its data."));
            }
            Some(_) if overview.leader.is_none() => say(knows),
            Some(obstacle) => say(format_args!("{node} cannot vote now because it {obstacle}.")),
            None => {}
        }
    }
}

fn mean_sync(inspection: &Inspection) -> Duration {
    inspection.sync_time.div_f64((inspection.syncs as f64).max(1.0))
}

fn to_json(node: NodeId, config: &Config, found: &Result<Inspection, ClientError>, states: &Comparison) -> Value {
    let (name, address) = (node.to_string(), config.nodes[&node]);
    let inspection = match found {
        Ok(inspection) => inspection,
        Err(error) => return json!({ "node": name, "address": address, "error": error.to_string() }),
    };
    let status = &inspection.status;
    let compared = states.compared.get(&node);
    let compared = compared.map(|(slot, digest)| json!({ "slot": slot.0, "digest": format!("{digest:016x}") }));
    let peers = inspection.peers.iter().map(|peer| {
        json!({
            "node": peer.node.to_string(), "connected": peer.connected, "queued_bytes": peer.queued_bytes,
            "sent": peer.sent, "bytes_sent": peer.bytes_sent, "received": peer.received,
            "bytes_received": peer.bytes_received,
        })
    });
    json!({
        "node": name, "address": address, "leaderless": status.leaderless, "leads": status.leads,
        "leader": status.leader.map(|leader| leader.to_string()),
        "ballot": status.ballot.map(|ballot| ballot.to_string()),
        "chosen": status.chosen.0, "applied": status.applied.0, "digest": format!("{:016x}", status.digest),
        "keys": status.keys, "bytes": status.bytes, "sessions": status.sessions, "compared": compared,
        "queued": status.queued, "under_way": status.under_way, "reads": status.reads,
        "records": inspection.records, "bytes_appended": inspection.bytes_appended, "log_bytes": inspection.log_bytes,
        "syncs": inspection.syncs, "mean_sync_ms": mean_sync(inspection).as_secs_f64() * 1e3,
        "longest_sync_ms": inspection.longest_sync.as_secs_f64() * 1e3, "checkpoints": inspection.checkpoints,
        "checkpoint_seconds": inspection.checkpoint_time.as_secs_f64(), "dropped": inspection.dropped,
        "clients": inspection.clients, "strangers_refused": inspection.strangers_refused,
        "peers": peers.collect::<Vec<_>>(),
    })
}

impl Transfer {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let (mut named, of_silent) = self.target.find_with_mismatch()?;
        let deadline = self.target.deadline();
        let (inspected, members) = inspect_members(&mut named.config, deadline);
        let mismatch = inspected.values().find_map(|found| found.as_ref().err()?.mismatch());
        let config = &named.config;
        if !config.nodes.contains_key(&self.node) {
            return Err(self.no_such_node(&named, of_silent, members.as_ref()).into());
        }
        if deadline <= Instant::now() {
            let (node, each) = (self.node, each_inspected(&inspected));
            let problem = format!("leadership was not transferred to {node} before the deadline: {each}");
            return Err(self.target.unavailable(Purpose::Transfer(node), problem, mismatch).into());
        }
        let from = transfer(config, self.node, deadline).map_err(|error| match error {
            TransferError::Leaderless => invalid(error),
            TransferError::Failed(_) => {
                self.target.unavailable(Purpose::Transfer(self.node), self.target.advice(error), mismatch)
            }
        })?;
        let fields = json!({ "leader": self.node.to_string(), "from": from.map(|from| from.to_string()) });
        tell(self.target.json(), &fields, format_args!("{} leads", self.node));
        Ok(ExitCode::SUCCESS)
    }

    fn no_such_node(&self, named: &Named, mismatch: Option<Mismatch>, members: Option<&Configuration>) -> Reported {
        let node = self.node;
        if let Some(address) =
            members.filter(|now| now.nodes().contains(node)).and_then(|now| now.members.addresses.get(&node))
        {
            return self.target.failed(format_args!("cannot resolve {address}, the address of {node}"), false);
        } else if members.is_some() || (!named.by_address && named.silent.is_empty()) {
            return invalid(format_args!("{node} is not a member of this cluster"));
        }
        let missing = format!("none of the nodes at --to is {node}");
        if named.silent.is_empty() {
            return invalid(missing);
        }
        let problem = format!("leadership was not transferred, because none of the nodes that responded is {node}");
        self.target.unavailable(Purpose::Transfer(node), problem, mismatch)
    }
}
