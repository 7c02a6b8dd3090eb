//! The part of the state that belongs to this node: see `State::Part`.

use paxos_process::{EffectsOf, TimerOp};

use super::{Log, Service};
use crate::{Actions, Output, Query, Reply, State};

impl<R: Log, S: State> Service<R, S> {
    /// Answers a query, unless the part of this node does so later.
    pub(super) fn read(&mut self, token: u64, query: &Query, is_confirmed: bool, out: &mut EffectsOf<Self>) {
        let query = query.borrowed();
        let answer = query.check().map_or_else(
            |failure| Some(Err(failure)),
            |()| {
                self.with_part(out, |state, part, actions| {
                    state.read_on_node(&query, token, is_confirmed, part, actions)
                })
            },
        );
        if let Some(answer) = answer {
            out.emit(Output::Answer { token, reply: answer.map_or_else(Reply::Failed, Reply::Found) });
        }
    }

    /// Calls the part of this node, and carries out its actions.
    pub(super) fn with_part<T>(
        &mut self,
        out: &mut EffectsOf<Self>,
        call: impl FnOnce(&S, &mut S::Part, &mut Actions<S::Timer>) -> T,
    ) -> T {
        let mut actions = Actions::default();
        let result = call(&self.machine.state, &mut self.part, &mut actions);
        self.act(actions, out);
        result
    }

    pub(super) fn act(&mut self, actions: Actions<S::Timer>, out: &mut EffectsOf<Self>) {
        let Actions { operations, answers, timers } = actions;
        out.outputs.extend(answers.into_iter().map(|(token, reply)| Output::Answer { token, reply }));
        out.timers.extend(timers.into_iter().map(TimerOp::Set));
        if self.leads.is_some() {
            for operation in &operations {
                let operation = operation.borrowed();
                if self.machine.state.intercept(&operation, self.survey()).is_none() {
                    self.propose_own(operation);
                }
            }
        }
    }
}
