//! The bugs in how the service responds to its clients. The *mutant* S1 acknowledges a command as soon as it is
//! proposed, and S3 reports proposed commands as not executed when the leader steps down.

use std::collections::{BTreeMap, BTreeSet};

use paxos_kv::{Ask, Batch, Output, Reply, Request, Service};
use paxos_messages::{Fact, Observed, multi::Entry};
use paxos_process::{EffectsOf, Event, EventOf};

use super::{LogReplica, ScriptRequest, WrongService};
use crate::{Mutant, Rules};

/// State that only the broken rules use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct BugState {
    /// The commands that haven't been proposed yet, each with the token of its request.
    unproposed: BTreeMap<Batch, u64>,
    /// The tokens of the commands that have been proposed but haven't received a response.
    proposed: BTreeSet<u64>,
    /// The tokens of the requests that received a premature response. Any later responses to them are dropped.
    responded_early: BTreeSet<u64>,
}

impl<L: LogReplica> Rules<Service<L>> for WrongService<L> {
    type Request = ScriptRequest;

    /// Remembers each command that a client sends.
    fn alter_event(
        &mut self,
        event: EventOf<Service<L>>,
        _out: &mut EffectsOf<Service<L>>,
    ) -> Vec<EventOf<Service<L>>> {
        if let Event::Request(Request::Client { token, ask: Ask::Execute(command) }) = &event
            && self.bug.is_some()
        {
            self.bug_state.unproposed.insert(Batch::of(std::slice::from_ref(command)), *token);
            self.bug_state.responded_early.remove(token);
        }
        vec![event]
    }

    /// Changes which responses the clients receive, and when.
    fn alter_effects(&mut self, out: &mut EffectsOf<Service<L>>) {
        let proposals = self.track_proposals(out);
        match self.bug {
            Some(Mutant::S1) => {
                for (token, batch) in proposals {
                    let mut machine = self.replica.machine().clone(); // the command is not chosen yet
                    machine.apply(machine.applied(), &Entry::Command(batch), |outcome| {
                        out.outputs.push(Output::Answer { token, reply: Reply::Done(outcome) });
                    });
                    self.bug_state.responded_early.insert(token);
                }
            }
            Some(Mutant::S3) if out.outputs.iter().any(|output| matches!(output, Output::Follows { .. })) => {
                for token in std::mem::take(&mut self.bug_state.proposed) {
                    let reply = Reply::NotLeader { leader: self.replica.status().leader };
                    out.outputs.push(Output::Answer { token, reply }); // a new leader may still get the command chosen
                    self.bug_state.responded_early.insert(token);
                }
            }
            _ => {}
        }
    }

    fn after_disk_loss(&self, incarnation: u64) -> Option<Self> {
        Some(Self { replica: self.replica.without_memory(incarnation)?, bug_state: BugState::default(), ..*self })
    }
}

impl<L: LogReplica> WrongService<L> {
    /// Returns the commands that this step proposes, each with the token of its request. Also drops the responses to
    /// requests that have already received a premature one.
    fn track_proposals(&mut self, out: &mut EffectsOf<Service<L>>) -> Vec<(u64, Batch)> {
        out.outputs.retain(|output| match output {
            Output::Answer { token, .. } => {
                self.bug_state.proposed.remove(token);
                !self.bug_state.responded_early.contains(token)
            }
            _ => true,
        });

        let proposed_batch = |message: &L::Message| match self.replica.said(message) {
            Some(Fact::Proposed { value: Entry::Command(batch), .. }) => Some(batch),
            _ => None,
        };
        let batches: Vec<Batch> = out.sends.iter().filter_map(|sent| proposed_batch(&sent.message)).collect();

        let mut proposals = Vec::new();
        for batch in batches {
            if let Some(token) = self.bug_state.unproposed.remove(&batch) {
                self.bug_state.proposed.insert(token);
                proposals.push((token, batch));
            }
        }
        proposals
    }
}
