//! The acceptor's rules: how a node replies to requests about a command that it hasn't committed.
//!
//! Every reply except `Refused` waits until the node's records are durable.
//!
//! A command's *initial dependencies* are the conflicts that its *owner*, the node that proposed it, knew of. Line
//! numbers refer to the pseudocode in the EPaxos\* paper, which the crate's documentation cites.

use alloc::vec::Vec;

use paxos_messages::{Ballot, CommandId, single};
use paxos_process::{Event, NodeId, NodeSet, Process as _};

use crate::{Command, Content, Deps, Effects, Message, Record, Replica, Report};

impl<C: Command> Replica<C> {
    // ANCHOR: pre_accept
    /// Adds the conflicts that this node knows about to those that the owner reported (lines 11–18).
    ///
    /// Any two quorums share a node. That node sees one of two conflicting commands first and adds it to the
    /// dependencies of the other.
    pub(crate) fn on_pre_accept(&mut self, from: NodeId, id: CommandId, command: C, deps: Deps, out: &mut Effects<C>) {
        if let Some(promised) = self.instances.promised(id) {
            return out.send(NodeSet::only(from), Message::Refused { id, promised });
        }

        // A duplicate request must get the same reply.
        let reply_deps = self.instances.entry(id).replied_deps.clone().unwrap_or_else(|| {
            let mut merged_deps = self.keys.conflicts(&command.access(), |counters| &counters.seen);
            merged_deps.merge(&deps);
            let record = Record::Seen { id, command, first: deps, answered: Some(merged_deps.clone()) };
            self.persist_and_apply(record, out);
            merged_deps
        });
        out.send_after_sync(NodeSet::only(from), Message::PreAcceptOk { id, deps: reply_deps });
    }
    // ANCHOR_END: pre_accept

    /// Basic Paxos phase 2b (lines 26–33). Votes for `content` unless this node has promised a higher ballot.
    pub(crate) fn on_accept(
        &mut self,
        from: NodeId,
        id: CommandId,
        ballot: Ballot,
        content: Content<C>,
        out: &mut Effects<C>,
    ) {
        if self.step_acceptor(from, id, single::Message::Accept { ballot, value: content }, out) {
            out.send_after_sync(NodeSet::only(from), Message::AcceptOk { id, ballot });
        }
    }

    /// Basic Paxos phase 1b (lines 46–49). Promises `ballot` and reports this node's vote. A node that hasn't voted
    /// reports whether it supported the fast path.
    pub(crate) fn on_recover(&mut self, from: NodeId, id: CommandId, ballot: Ballot, out: &mut Effects<C>) {
        if self.step_acceptor(from, id, single::Message::Prepare { ballot }, out) {
            let instance = self.instances.entry(id);
            let report = match (instance.acceptor.accepted(), instance.matching_proposal()) {
                (Some(vote), _) => Report::Voted(vote.clone()),
                (None, Some((command, initial_deps))) => Report::Matching(command.clone(), initial_deps.clone()),
                (None, None) => Report::Nothing,
            };
            out.send_after_sync(NodeSet::only(from), Message::RecoverOk { id, ballot, report });
        }
    }

    /// Passes a request to the command's Basic Paxos acceptor, and sends `Refused` if the acceptor rejects it. Returns
    /// whether the acceptor promised or voted.
    fn step_acceptor(
        &mut self,
        from: NodeId,
        id: CommandId,
        message: single::Message<Content<C>>,
        out: &mut Effects<C>,
    ) -> bool {
        // Step a copy, so that the real acceptor changes only by applying records, as it does after a restart.
        let mut acceptor = self.instances.entry(id).acceptor.clone();
        let mut effects = single::Effects::new();
        acceptor.step(Event::Receive { from, message }, &mut effects);
        for record in effects.records {
            self.persist_and_apply(Record::Of(id, record), out);
        }

        // The acceptor sends a refusal immediately, but a promise or a vote only after a sync.
        let is_refused = !effects.sends.is_empty();
        let is_granted = !effects.sends_after_sync.is_empty();
        if let Some(promised) = acceptor.promised() {
            self.abandon_if_outbid(id, promised);
            if is_refused {
                out.send(NodeSet::only(from), Message::Refused { id, promised });
            }
        }

        is_granted
    }

    /// Stores a proposal that may have been committed on the fast path, and reports the commands that contradict it
    /// (lines 81–87). This node adds the command to the dependencies of later conflicting commands, so no further
    /// contradiction can arise here.
    pub(crate) fn on_validate(
        &mut self,
        from: NodeId,
        id: CommandId,
        ballot: Ballot,
        proposal: (C, Deps),
        out: &mut Effects<C>,
    ) {
        let instance = self.instances.entry(id);
        // Ignore a request from another ballot, and a delayed duplicate that arrives after this node has voted.
        if instance.acceptor.promised() != Some(ballot) || instance.acceptor.accepted().is_some() {
            return;
        }

        if instance.proposal.is_none() {
            let (command, initial_deps) = proposal.clone();
            self.persist_and_apply(Record::Seen { id, command, first: initial_deps, answered: None }, out);
        }

        let (is_refuted, doubts) = self.find_contradictions(id, &proposal);
        out.send_after_sync(NodeSet::only(from), Message::ValidateOk { id, ballot, is_refuted, doubts });
    }

    // ANCHOR: contradictions
    /// Looks for conflicting commands that neither depend on `id` nor are among its initial dependencies. Returns
    /// whether any such command is committed, along with those that aren't committed yet.
    pub(crate) fn find_contradictions(
        &self,
        id: CommandId,
        (command, initial_deps): &(C, Deps),
    ) -> (bool, Vec<CommandId>) {
        let access = command.access();

        // An executed command can't depend on `id`, or it would have waited for `id` to execute.
        let executed = self.keys.conflicts(&access, |counters| &counters.executed);
        let mut is_refuted = executed.iter().any(|other| !initial_deps.covers(other));

        let mut doubts = Vec::new();
        for other in self.instances.conflicts(id, &access, &self.instances.highest_known) {
            let instance = &self.instances.open[&other];
            match (&instance.committed, &instance.proposal) {
                _ if initial_deps.covers(other) => {}
                (Some(Content::Command(_, deps)), _) => is_refuted |= !deps.covers(id),
                (None, Some((_, deps))) if !deps.covers(id) => doubts.push(other),
                (Some(Content::Noop) | None, _) => {}
            }
        }
        (is_refuted, doubts)
    }
    // ANCHOR_END: contradictions
}
