//! When the version of a state machine changes, and which commands a leader refuses until then.

use alloc::borrow::Cow;

use paxos_messages::Bytes;

use super::{
    Custom, StateMachine,
    encoding::{Refused, Switch, encoded, without_name},
    panics::catch_panic,
    survey::{Outdated, Survey},
    versioned::Versioned,
};
use crate::{Failure, Found, Operation, Query, Reply};

impl<M: StateMachine, P> Custom<M, P> {
    /// Whether the log has had neither a command nor a switch, and this program could begin it with a version above 1.
    pub(super) const fn is_undecided(&self) -> bool {
        1 < M::VERSION && self.is_empty()
    }

    const fn is_empty(&self) -> bool {
        self.history == 0 && self.state.version == 1
    }

    /// The state as all nodes see it: a log without a switch has version 1.
    pub(super) fn decided(&self) -> Cow<'_, Versioned<M>> {
        if self.is_undecided() { Cow::Owned(Versioned::begin(1)) } else { Cow::Borrowed(&self.state) }
    }

    /// The switch that a leader should propose now.
    pub(super) fn due_switch(&self, survey: &[u8]) -> Option<Switch> {
        let switch = match Survey::read(survey) {
            Some(survey) => survey.switch(self.is_empty()),
            None => self.is_empty().then_some(Switch { version: M::VERSION, only_if_empty: true }),
        };
        switch.filter(|switch| self.state.version < switch.version)
    }

    /// Executes a chosen switch, unless it is a repeated or a late one.
    ///
    /// # Panics
    ///
    /// If this program does not have the version.
    pub(super) fn switch(&mut self, Switch { version, only_if_empty }: Switch) {
        if self.is_empty() {
            self.state = Versioned::begin(version);
        } else if self.state.version < version && !only_if_empty {
            self.state.raise(version);
        }
        self.state.in_effect_mut().unwrap_or_else(|problem| panic!("{problem}"));
    }

    /// The reply to a command that a leader must not propose now. A switch can still come before the slot of the
    /// command. That does no harm, because each version knows all earlier commands.
    pub(super) fn refusal(&self, command: &[u8], survey: &[u8]) -> Option<Reply> {
        let version = self.state.version;
        if self.is_undecided() && Survey::read(survey).is_none_or(|survey| 1 < survey.oldest()) {
            return Some(Reply::Busy);
        }
        if version < M::VERSION && !self.decided().in_effect().is_some_and(|machine| machine.knows(command)) {
            return Some(self.due_switch(survey).map_or(Reply::Failed(Failure::Unreadable), |_| Reply::Busy));
        }
        if Survey::is_uniform(survey) {
            return None;
        }
        let misreading = Survey::read(survey)?.misreading(version, without_name(command));
        (!misreading.is_empty()).then_some(Reply::Failed(Failure::Unreadable))
    }

    /// Tells a client which nodes are the reason for a refusal. The answer is an `Option<Outdated>`.
    pub(super) fn explain(&self, Refused { version: wanted, operation }: &Refused, survey: &[u8]) -> Reply {
        let (in_effect, wanted) = (self.state.version, *wanted);
        if in_effect < wanted && self.due_switch(survey).is_some() {
            return Reply::Busy;
        }
        let nodes = Survey::read(survey).and_then(|survey| match operation.borrowed() {
            Operation::Read(query) if self.knows_query(&query) => None,
            _ if in_effect < wanted => Some(survey.below(wanted)),
            Operation::Custom { command } => Some(survey.misreading(in_effect, without_name(command))),
            _ => None,
        });
        let outdated = nodes.filter(|nodes| !nodes.is_empty()).map(|nodes| Outdated { nodes, in_effect, wanted });
        Reply::Found(Found::Value(encoded(&outdated).ok()))
    }

    pub(super) fn knows_query(&self, query: &Query<&[u8]>) -> bool {
        catch_panic(|| self.state.current().knows_query(query)) == Ok(true)
    }

    /// Executes a command with an earlier version, and returns its answer.
    ///
    /// # Panics
    ///
    /// If this program does not have the version.
    pub(super) fn execute_earlier(&mut self, command: &[u8]) -> Option<Bytes> {
        if self.is_undecided() {
            self.state = Versioned::begin(1);
        }
        self.state.in_effect_mut().unwrap_or_else(|problem| panic!("{problem}")).execute(command)
    }
}
