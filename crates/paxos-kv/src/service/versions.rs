//! Versions of the state. The driver reports which programs the members run, and the state decides what follows from
//! it.

use paxos_messages::Bytes;

use super::{Log, OWN, Service};
use crate::{Ask, Command, Operation, Reply, SessionId, State};

impl<R: Log, S: State> Service<R, S> {
    pub(super) fn on_survey(&mut self, survey: Bytes) {
        self.survey = Some(survey);
        self.propose_switch();
    }

    /// The reply to a request that this leader must not pass on, because of the programs of the members.
    pub(super) fn intercept(&mut self, ask: &Ask) -> Option<Reply> {
        self.leads?;
        let operation = match ask {
            Ask::Execute(Command::Do { operation: operation @ Operation::Custom { .. }, .. }) => operation.borrowed(),
            Ask::Read(query) => Operation::Read(query.borrowed()),
            _ => return None,
        };
        let reply = self.machine.state.intercept(&operation, self.survey())?;
        self.propose_switch();
        Some(reply)
    }

    fn propose_switch(&mut self) {
        if let Some(switch) = self.leads.and_then(|_| self.machine.state.next_version(self.survey())) {
            self.propose_own(switch.borrowed());
        }
    }

    /// Proposes an operation without a client. If there is no room, the caller proposes it again later.
    pub(super) fn propose_own(&mut self, operation: Operation<&[u8]>) {
        let command = Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation };
        self.queue.push(&self.options, OWN, &command);
    }

    pub(super) fn survey(&self) -> &[u8] {
        self.survey.as_ref().map_or(&[], Bytes::as_slice)
    }
}
