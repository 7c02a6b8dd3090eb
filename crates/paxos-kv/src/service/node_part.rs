//! Calls into the state's node-local *part* and performs the actions that it requests. The part (`State::Part`) is
//! unreplicated data that can defer responses, set timers and propose operations.

use paxos_messages::Ballot;
use paxos_process::{EffectsOf, TimerOp};

use super::{Log, Service};
use crate::{Actions, Output, Query, Reply, State};

impl<R: Log, S: State> Service<R, S> {
    /// Responds to a query, unless the node-local part takes over the response. `is_confirmed` is true for a
    /// linearizable read, whose leader has been confirmed, and false for a stale one.
    pub(super) fn serve_read(&mut self, token: u64, query: &Query, is_confirmed: bool, out: &mut EffectsOf<Self>) {
        let query = query.borrowed();
        if let Err(failure) = query.check() {
            return out.emit(Output::Answer { token, reply: Reply::Failed(failure) });
        }

        let result =
            self.with_part(out, |state, part, actions| state.read_on_node(&query, token, is_confirmed, part, actions));
        if let Some(result) = result {
            out.emit(Output::Answer { token, reply: result.map_or_else(Reply::Failed, Reply::Found) });
        }
    }

    /// Starts or ends a suspension, which a leader's part sees as losing or regaining leadership.
    pub(super) fn set_suspended(&mut self, is_suspended: bool, out: &mut EffectsOf<Self>) {
        let previous_ballot = self.part_ballot();
        self.is_suspended = is_suspended;
        if self.part_ballot() != previous_ballot {
            self.report_leadership_to_part(out);
        }
    }

    /// Tells the part whether it may act as the leader's.
    pub(super) fn report_leadership_to_part(&mut self, out: &mut EffectsOf<Self>) {
        let ballot = self.part_ballot();
        self.with_part(out, |state, part, actions| state.leads(ballot, part, actions));
    }

    /// Returns the ballot in which the part may propose. A suspended leader's part has none, because it would base its
    /// decisions on a state that may be wrong, and on the silence of clients that the node rejects.
    fn part_ballot(&self) -> Option<Ballot> {
        self.leading_ballot.filter(|_| !self.is_suspended)
    }

    /// Runs `call` with the state and the node-local part, then performs the resulting actions.
    pub(super) fn with_part<T>(
        &mut self,
        out: &mut EffectsOf<Self>,
        call: impl FnOnce(&S, &mut S::Part, &mut Actions<S::Timer>) -> T,
    ) -> T {
        let mut actions = Actions::default();
        let result = call(&self.machine.state, &mut self.part, &mut actions);
        self.perform_actions(actions, out);
        result
    }

    /// Sends the part's responses and sets its timers. Its operations are proposed only if this node is the leader, it
    /// isn't suspended, and the members' program versions allow them. Otherwise they are dropped.
    pub(super) fn perform_actions(&mut self, actions: Actions<S::Timer>, out: &mut EffectsOf<Self>) {
        let Actions { operations, answers, timers } = actions;
        out.outputs.extend(answers.into_iter().map(|(token, reply)| Output::Answer { token, reply }));
        out.timers.extend(timers.into_iter().map(TimerOp::Set));

        if self.part_ballot().is_some() {
            for operation in &operations {
                let operation = operation.borrowed();
                if self.machine.state.intercept(&operation, self.survey()).is_none() {
                    self.propose_internal(operation);
                }
            }
        }
    }
}
