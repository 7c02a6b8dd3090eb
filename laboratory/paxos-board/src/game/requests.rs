//! The request buttons on each node, such as Propose and Lead, and the request that the page suggests trying first.

use paxos_process::NodeId;

use super::{Decree, ExtraButton, Game};
use crate::{Decides, Kind, Request, Step};

impl<V: Decree> Game<V> {
    /// Adds a button called `name` to every node, for a `request` that is specific to this protocol. `description`
    /// completes the sentence "Ask n1 to …".
    #[must_use]
    pub fn with_button(self, name: &'static str, description: &'static str, request: String) -> Self {
        Self { extra_button: Some(ExtraButton { name, description, arguments: request }), ..self }
    }

    /// Returns the requests that a student can make to the node `id`, acting as its application.
    pub(super) fn requests(&self, id: NodeId) -> Vec<Request> {
        let obstacle = (!self.cluster.is_up(id)).then(|| format!("{id} is down"));
        let request = |name, description: &str, arguments: &str, value: Option<&str>| Request {
            name,
            asks: format!("Ask {id} to {description}"),
            command: format!("request {id} {arguments}"),
            value: value.map(str::to_owned),
            why_not: obstacle.clone(),
        };

        let request_number = self.observer.highest_request_number.saturating_add(1);
        let mut requests = match self.kind {
            Kind { is_store: true, broken_rule, .. } => {
                // A mutant (a deliberately broken version) of the key-value store uses a shorter request syntax.
                // Session 1 is the first session that a client opens.
                let [open, append, get] = if broken_rule.is_some() {
                    ["open".to_owned(), format!("append k {request_number}. as 1.{request_number}"), "get k".to_owned()]
                } else {
                    [
                        format!("open {request_number}"),
                        format!("do 1.{request_number}.0 append k {request_number}."),
                        "read get k".to_owned(),
                    ]
                };

                let numbered_request = |name, description: &str, arguments| {
                    request(name, description, &format!("{request_number} {arguments}"), None)
                };
                vec![
                    numbered_request("Open a session", "open a session", open),
                    numbered_request("Append to k", &format!("append “{request_number}.” to the value of k"), append),
                    numbered_request("Get k", "get the value of k", get),
                ]
            }
            Kind { decides: Decides::Registers, .. } => vec![
                request("Set x", "set x to", "x put", Some(self.kind.suggested_value(id))),
                request("Read x", "read x", "x get", None),
                request("Delete x", "delete x", "x delete", None),
                request("Collect x", "remove the deleted x from all nodes", "collect x", None),
            ],
            Kind { decides: Decides::Graph, .. } => {
                // Suggest recovering the oldest command that this node has seen but doesn't know to be committed.
                let uncommitted =
                    self.cluster.memory(id).promises.first().map(|(slot, _)| self.observer.voters.name(*slot));
                let command_id = uncommitted.as_deref().unwrap_or("c1.1");

                vec![
                    request("Append to x", "append to x", "x append", Some(self.kind.suggested_value(id))),
                    request("Append to y", "append to y", "y append", Some(self.kind.suggested_value(id))),
                    request("Read x", "read x", "x get", None),
                    request("Recover", "recover the command", "recover", Some(command_id)),
                    request("Forget", "forget its executed commands", "compact", None),
                ]
            }
            _ => vec![request("Propose", "propose", "propose", Some(self.kind.suggested_value(id)))],
        };

        if self.kind.has_leader() {
            requests.push(request(LEAD_REQUEST_NAME, "lead", "campaign", None));
        }
        if self.kind.keeps_log() && !self.kind.is_store {
            requests.push(request("Read", "read the log", &format!("read {request_number}"), None));
        }
        if let Some(ExtraButton { name, description, arguments }) = &self.extra_button {
            requests.push(request(name, description, arguments, None));
        }
        requests.extend(self.membership_requests(id));
        requests
    }

    /// Returns the request that the page suggests to get a run started, or `None` if the protocol is already at work.
    pub(super) fn suggested_request(&self) -> Option<Step> {
        let has_leader = self.kind.has_leader();
        let is_leader = |node: &NodeId| self.cluster.is_up(*node) && self.cluster.leader_ballot(*node).is_some();
        let members = self.cluster.setting().quorums.members();

        // If a leader hasn't been given a value yet, suggest one. At the very start, suggest an election if the
        // protocol needs a leader, and otherwise the first node's first request.
        let (node, should_campaign) = match members.iter().find(is_leader) {
            Some(leader) if has_leader && self.cluster.has_no_requests() => (leader, false),
            _ if self.position() == 0 => (members.iter().next()?, has_leader),
            _ => return None,
        };

        let request =
            self.requests(node).into_iter().find(|request| (request.name == LEAD_REQUEST_NAME) == should_campaign)?;

        let with_value = |text: String| match &request.value {
            Some(value) => text + &format!(" {value}"),
            None => text,
        };
        Some(Step { command: with_value(request.command), text: with_value(request.asks), at: None })
    }
}

/// The name of the request that starts an election.
const LEAD_REQUEST_NAME: &str = "Lead";
