//! How a node answers the requests about a command that is not committed here. Every answer waits for the disk.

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
    pub(crate) fn pre_accept(&mut self, from: NodeId, id: CommandId, command: C, first: Deps, out: &mut Effects<C>) {
        if let Some(promised) = self.instances.promised(id) {
            return out.send(NodeSet::only(from), Message::Refused { id, promised });
        }
        // A duplicate request must get the same reply.
        let deps = self.instances.entry(id).answered.clone().unwrap_or_else(|| {
            let mut deps = self.keys.conflicts(&command.access(), |numbers| &numbers.seen);
            deps.merge(&first);
            self.write(Record::Seen { id, command, first, answered: Some(deps.clone()) }, out);
            deps
        });
        out.send_after_sync(NodeSet::only(from), Message::PreAcceptOk { id, deps });
    }
    // ANCHOR_END: pre_accept

    /// Phase 2b of Basic Paxos (lines 26–33).
    pub(crate) fn vote(
        &mut self,
        from: NodeId,
        id: CommandId,
        ballot: Ballot,
        value: Content<C>,
        out: &mut Effects<C>,
    ) {
        if self.ask_acceptor(from, id, single::Message::Accept { ballot, value }, out) {
            out.send_after_sync(NodeSet::only(from), Message::AcceptOk { id, ballot });
        }
    }

    /// Phase 1b of Basic Paxos (lines 46–49). A node without a vote reports whether it has supported the fast path.
    pub(crate) fn promise(&mut self, from: NodeId, id: CommandId, ballot: Ballot, out: &mut Effects<C>) {
        if self.ask_acceptor(from, id, single::Message::Prepare { ballot }, out) {
            let instance = self.instances.entry(id);
            let report = match (instance.acceptor.accepted(), instance.matching()) {
                (Some(vote), _) => Report::Voted(vote.clone()),
                (None, Some((command, first))) => Report::Matching(command.clone(), first.clone()),
                (None, None) => Report::Nothing,
            };
            out.send_after_sync(NodeSet::only(from), Message::RecoverOk { id, ballot, report });
        }
    }

    /// Passes a request to the acceptor of Basic Paxos. Returns whether it has promised or voted.
    fn ask_acceptor(
        &mut self,
        from: NodeId,
        id: CommandId,
        message: single::Message<Content<C>>,
        out: &mut Effects<C>,
    ) -> bool {
        // A copy decides, and its record then changes the node in the same way as after a restart.
        let (mut acceptor, mut answer) = (self.instances.entry(id).acceptor.clone(), single::Effects::new());
        acceptor.step(Event::Receive { from, message }, &mut answer);
        answer.records.into_iter().for_each(|record| self.write(Record::Of(id, record), out));
        if let Some(promised) = acceptor.promised() {
            self.give_way(id, promised);
            if !answer.sends.is_empty() {
                out.send(NodeSet::only(from), Message::Refused { id, promised });
            }
        }
        !answer.sends_after_sync.is_empty()
    }

    /// Stores a command that may have been committed, and reports what contradicts this (lines 81–87). From now on, new
    /// commands depend on it here, so no further contradiction can arise at this node.
    pub(crate) fn validate(
        &mut self,
        from: NodeId,
        id: CommandId,
        ballot: Ballot,
        first: (C, Deps),
        out: &mut Effects<C>,
    ) {
        let instance = self.instances.entry(id);
        // After the vote in this ballot, this request is a late copy.
        if instance.acceptor.promised() != Some(ballot) || instance.acceptor.accepted().is_some() {
            return;
        }
        if instance.first.is_none() {
            let (command, first) = first.clone();
            self.write(Record::Seen { id, command, first, answered: None }, out);
        }
        let (is_refuted, doubts) = self.contradictions(id, &first);
        out.send_after_sync(NodeSet::only(from), Message::ValidateOk { id, ballot, is_refuted, doubts });
    }

    // ANCHOR: contradictions
    /// Looks for conflicting commands that neither depend on `id` nor are among its initial dependencies. Returns
    /// whether any such command is committed, along with those that aren't committed yet.
    pub(crate) fn contradictions(&self, id: CommandId, (command, first): &(C, Deps)) -> (bool, Vec<CommandId>) {
        let access = command.access();
        // An executed command can't depend on `id`, or it would have waited for `id` to execute.
        let executed = self.keys.conflicts(&access, |numbers| &numbers.executed);
        let (mut is_refuted, mut doubts) = (executed.iter().any(|other| !first.covers(other)), Vec::new());
        for other in self.instances.conflicts(id, &access, &self.instances.known) {
            let instance = &self.instances.open[&other];
            match (&instance.committed, &instance.first) {
                _ if first.covers(other) => {}
                (Some(Content::Command(_, deps)), _) => is_refuted |= !deps.covers(id),
                (None, Some((_, deps))) if !deps.covers(id) => doubts.push(other),
                (Some(Content::Noop) | None, _) => {}
            }
        }
        (is_refuted, doubts)
    }
    // ANCHOR_END: contradictions
}
