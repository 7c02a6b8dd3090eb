//! Upgrades the state to a new version. The driver, which runs the service, sends it a *survey* of the program versions
//! that the members run. The state uses the survey to decide when to upgrade and which requests to reject.

use paxos_messages::Bytes;

use super::{INTERNAL_TOKEN, Log, Service};
use crate::{Ask, Command, Operation, Reply, SessionId, State};

impl<R: Log, S: State> Service<R, S> {
    /// Stores the latest survey, which may make an upgrade due.
    pub(super) fn on_survey(&mut self, survey: Bytes) {
        self.survey = Some(survey);
        self.propose_upgrade_if_due();
    }

    /// Returns an immediate response if this node is the leader and the members' program versions prevent it from
    /// serving the request.
    pub(super) fn intercept(&mut self, ask: &Ask) -> Option<Reply> {
        self.leading_ballot?; // only the leader intercepts requests

        let operation = match ask {
            Ask::Execute(Command::Do { operation: operation @ Operation::Custom { .. }, .. }) => operation.borrowed(),
            Ask::Read(query) => Operation::Read(query.borrowed()),
            _ => return None,
        };

        let reply = self.machine.state.intercept(&operation, self.survey())?;
        self.propose_upgrade_if_due();
        Some(reply)
    }

    /// Proposes the operation that upgrades the state, if this node is the leader and an upgrade is due.
    fn propose_upgrade_if_due(&mut self) {
        if self.leading_ballot.is_some()
            && let Some(upgrade) = self.machine.state.next_version(self.survey())
        {
            self.propose_internal(upgrade.borrowed());
        }
    }

    /// Proposes an operation that doesn't come from a client. If the queue is full, the operation is dropped and the
    /// caller has to propose it again later.
    pub(super) fn propose_internal(&mut self, operation: Operation<&[u8]>) {
        let command = Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation };
        self.queue.push(&self.options, INTERNAL_TOKEN, &command);
    }

    /// Returns the latest encoded survey, or an empty slice if none has arrived.
    pub(super) fn survey(&self) -> &[u8] {
        self.survey.as_ref().map_or(&[], Bytes::as_slice)
    }
}
