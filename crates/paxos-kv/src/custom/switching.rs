//! Decides when a state machine switches to a new version, and which commands the leader rejects until then.
//!
//! A *switch* is the log command that puts a version into effect on all nodes. The leader bases its decisions on a
//! *survey*, an encoded report on the versions that the members' programs contain.

use alloc::borrow::Cow;

use paxos_messages::Bytes;

use super::{
    Custom, StateMachine,
    encoding::{RejectionQuery, Switch, encode_value, strip_name_hash},
    panics::catch_panic,
    survey::{Outdated, Survey},
    versioned::Versioned,
};
use crate::{Failure, Found, Operation, Query, Reply};

impl<M: StateMachine, P> Custom<M, P> {
    /// Whether the log's first version is still open: the log is empty, and this program could start it with a version
    /// above 1.
    pub(super) const fn is_version_undecided(&self) -> bool {
        M::VERSION > 1 && self.is_log_empty()
    }

    /// Whether the log has had neither a command nor a switch.
    const fn is_log_empty(&self) -> bool {
        self.history_hash == 0 && self.state.version == 1
    }

    /// Returns the state as all nodes see it. A log without a switch has version 1.
    pub(super) fn agreed_state(&self) -> Cow<'_, Versioned<M>> {
        if self.is_version_undecided() { Cow::Owned(Versioned::initial(1)) } else { Cow::Borrowed(&self.state) }
    }

    /// Returns the switch that the leader should propose now, if any. Without a survey, only an empty log is switched,
    /// to this program's version.
    pub(super) fn due_switch(&self, survey: &[u8]) -> Option<Switch> {
        let switch = match Survey::decode(survey) {
            Some(survey) => survey.allowed_switch(self.is_log_empty()),
            None => self.is_log_empty().then_some(Switch { version: M::VERSION, only_if_empty: true }),
        };
        switch.filter(|switch| switch.version > self.state.version)
    }

    /// Executes a chosen switch, unless it is a duplicate or has come too late.
    ///
    /// # Panics
    ///
    /// If this program doesn't contain the new version.
    pub(super) fn apply_switch(&mut self, Switch { version, only_if_empty }: Switch) {
        if self.is_log_empty() {
            self.state = Versioned::initial(version);
        } else if version > self.state.version && !only_if_empty {
            self.state.upgrade_to(version);
        }
        // Stop the node now if it can't run the version that is in effect.
        self.state.in_effect_mut().unwrap_or_else(|problem| panic!("{problem}"));
    }

    /// Returns the response to a command that the leader must not propose now, or `None` if it may be proposed. A
    /// switch can still be chosen before the command's slot. This is harmless, because each version supports all
    /// earlier commands.
    pub(super) fn rejection_for(&self, command: &[u8], survey: &[u8]) -> Option<Reply> {
        let version = self.state.version;

        // If the log can start with a version above 1, the command has to wait for that first switch.
        if self.is_version_undecided() && Survey::decode(survey).is_none_or(|survey| survey.oldest() > 1) {
            return Some(Reply::Busy);
        }

        // Reject a command that the version in effect doesn't support. If a switch is due, the client only has to wait.
        if version < M::VERSION
            && !self.agreed_state().in_effect().is_some_and(|machine| machine.can_decode_command(command))
        {
            return Some(if self.due_switch(survey).is_some() {
                Reply::Busy
            } else {
                Reply::Failed(Failure::Unreadable)
            });
        }

        // Every member must decode the command in the same way.
        if Survey::is_uniform(survey) {
            return None;
        }
        let misreaders = Survey::decode(survey)?.nodes_misreading(version, strip_name_hash(command));
        if misreaders.is_empty() { None } else { Some(Reply::Failed(Failure::Unreadable)) }
    }

    /// Tells a client which nodes caused its operation to be rejected. The response contains an `Option<Outdated>`.
    pub(super) fn explain_rejection(&self, query: &RejectionQuery, survey: &[u8]) -> Reply {
        let active_version = self.state.version;
        let client_version = query.version;
        if active_version < client_version && self.due_switch(survey).is_some() {
            return Reply::Busy;
        }

        let outdated_nodes = Survey::decode(survey).and_then(|survey| match query.operation.borrowed() {
            // A query that the active version can decode isn't held up by any node.
            Operation::Read(read) if self.can_decode_query(&read) => None,
            _ if active_version < client_version => Some(survey.nodes_blocking(client_version)),
            Operation::Custom { command } => Some(survey.nodes_misreading(active_version, strip_name_hash(command))),
            _ => None,
        });

        let outdated = outdated_nodes.filter(|nodes| !nodes.is_empty()).map(|nodes| Outdated {
            nodes,
            in_effect: active_version,
            wanted: client_version,
        });
        Reply::Found(Found::Value(encode_value(&outdated).ok()))
    }

    /// Whether the version in effect can decode `query` without panicking.
    pub(super) fn can_decode_query(&self, query: &Query<&[u8]>) -> bool {
        catch_panic(|| self.state.current().can_decode_query(query)) == Ok(true)
    }

    /// Executes a command on the earlier version that is in effect, and returns the encoded response.
    ///
    /// # Panics
    ///
    /// If this program doesn't contain that version.
    pub(super) fn execute_on_earlier_version(&mut self, command: &[u8]) -> Option<Bytes> {
        if self.is_version_undecided() {
            self.state = Versioned::initial(1);
        }
        self.state.in_effect_mut().unwrap_or_else(|problem| panic!("{problem}")).execute(command)
    }
}
