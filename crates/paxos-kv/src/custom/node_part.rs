//! The unreplicated component that runs next to a custom state machine on each node.

use core::{marker::PhantomData, time::Duration};

use paxos_messages::Ballot;
use paxos_process::Value;

use super::{Custom, catch_panic, encode_value};
use crate::{Actions, Failure, Found, Reply, StateMachine, Timer};

/// A component that runs next to the [`StateMachine`] `M` on each node, but isn't replicated. It can defer responses,
/// set timers and propose commands.
///
/// The state machine can't do these things itself, because it must be identical on all nodes. The part isn't stored in
/// the log or in snapshots, so it starts empty after a restart. Its methods must be deterministic, like the state
/// machine's, so that a simulation can reproduce every run. By default, a part only responds to queries.
///
/// The book's chapter *Replicating your own state machine* explains how to build client leases and watches with a part,
/// and the `client_lease` example implements them.
pub trait NodePart<M: StateMachine>: Value + Default + Send + Sync + 'static {
    /// Called when this node becomes the leader in a ballot, or with `None` when it stops leading.
    ///
    /// A leader that is suspended because its state has diverged counts as not leading, and its proposals are dropped.
    /// If it resumes, this is called again with the same ballot.
    fn leads(&mut self, _ballot: Option<Ballot>, _machine: &M, _out: &mut PartEffects<'_, M>) {}

    /// Called when a timer that this part set fires. The duration identifies the timer.
    fn timeout(&mut self, _duration: Duration, _machine: &M, _out: &mut PartEffects<'_, M>) {}

    /// Called with a command's response after this node has applied the command. Every node calls this for every
    /// command, so use the response to find out whether a local request was waiting for it.
    fn applied(&mut self, _answer: &M::Answer, _machine: &M, _out: &mut PartEffects<'_, M>) {}

    /// Called when a snapshot or an upgrade has replaced the state machine. After a snapshot, this node has missed some
    /// commands.
    fn restored(&mut self, _machine: &M, _out: &mut PartEffects<'_, M>) {}

    /// Called when a client sends a query. Respond now, or keep `token` and respond later. Don't keep a query waiting
    /// for long, because its token stays here even if the client has gone.
    ///
    /// If the query `is_confirmed`, this node is the leader and the state machine reflects every command that completed
    /// before the query arrived. Otherwise the client has asked for this node's own state, which may be stale.
    ///
    /// If this method panics, only the query fails, and the part keeps any changes that it made. A panic in any other
    /// method stops the node, so use [`PartEffects::answer_with`] to respond to a deferred query.
    fn asked(&mut self, token: u64, query: M::Query, _is_confirmed: bool, machine: &M, out: &mut PartEffects<'_, M>) {
        out.answer(token, &machine.read(query));
    }
}

/// The default part, for state machines that don't need one.
impl<M: StateMachine> NodePart<M> for () {}

/// Collects the proposals, responses and timers of a [`NodePart`].
#[derive(Debug)]
pub struct PartEffects<'a, M>(&'a mut Actions<Timer>, PhantomData<fn(M)>);

impl<'a, M: StateMachine> PartEffects<'a, M> {
    pub(super) const fn new(actions: &'a mut Actions<Timer>) -> Self {
        Self(actions, PhantomData)
    }

    /// Proposes a command if this node is the leader. The proposal can be lost at any point, or be applied under a
    /// later leader. Keep proposing it until the state machine shows its effect, and make `apply` ignore a proposal
    /// that arrives late.
    ///
    /// # Panics
    ///
    /// If the command is longer than 256 KiB or can't be encoded.
    pub fn propose(&mut self, command: &M::Command) {
        let operation = Custom::<M>::operation(command);
        self.0.operations.push(operation.unwrap_or_else(|error| panic!("cannot propose this command: {error}")));
    }

    /// Responds to the query that `token` identifies. If the response is longer than 256 KiB or can't be encoded, the
    /// client gets an error instead.
    pub fn answer(&mut self, token: u64, answer: &M::Answer) {
        let encoded_answer = encode_value(answer).ok();
        self.0.answers.push((token, Reply::Found(Found::Value(encoded_answer))));
    }

    /// Responds to the query that `token` identifies with the result of `read`. If `read` panics, only this query
    /// fails.
    pub fn answer_with(&mut self, token: u64, read: impl FnOnce() -> M::Answer) {
        if catch_panic(|| self.answer(token, &read())).is_err() {
            self.0.answers.push((token, Reply::Failed(Failure::Unreadable)));
        }
    }

    /// Sets a timer that calls [`NodePart::timeout`] after `duration`. If a timer with the same duration is already
    /// running, it restarts. Set the timer only for the first waiting request, because a steady stream of requests
    /// would otherwise keep it from ever firing.
    pub fn wake_after(&mut self, duration: Duration) {
        self.0.timers.push(Timer::Own(duration));
    }
}
