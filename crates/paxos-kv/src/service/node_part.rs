//! Calls into the state's node-local *part* and performs the actions that it requests. The part (`State::Part`) is
//! unreplicated data that can defer responses, set timers and propose operations.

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

    /// Sends the part's responses and sets its timers. Its operations are proposed only if this node is the leader and
    /// the members' program versions allow them. Otherwise they are dropped.
    pub(super) fn perform_actions(&mut self, actions: Actions<S::Timer>, out: &mut EffectsOf<Self>) {
        let Actions { operations, answers, timers } = actions;
        out.outputs.extend(answers.into_iter().map(|(token, reply)| Output::Answer { token, reply }));
        out.timers.extend(timers.into_iter().map(TimerOp::Set));

        if self.leading_ballot.is_some() {
            for operation in &operations {
                let operation = operation.borrowed();
                if self.machine.state.intercept(&operation, self.survey()).is_none() {
                    self.propose_internal(operation);
                }
            }
        }
    }
}
