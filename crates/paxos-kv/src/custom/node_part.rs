//! What the nodes of a state machine do besides the log.

use core::{marker::PhantomData, time::Duration};

use paxos_messages::Ballot;
use paxos_process::Value;

use super::{Custom, catch_panic, encoded};
use crate::{Actions, Failure, Found, Reply, StateMachine, Timer};

/// What a [`StateMachine`] `M` does on one node, besides the log: it keeps requests waiting, measures time, and
/// proposes commands.
///
/// The state machine itself cannot do this, because it must be the same on all nodes. The part is not in the log and
/// not in snapshots. After a restart it is empty. All methods are as deterministic as those of the state machine, so a
/// simulation can repeat each run. By default, a part only answers queries.
///
/// The chapter *Your own state machine* of the book explains how to build client leases and watches with it, and the
/// example `client_lease` does so.
pub trait NodePart<M: StateMachine>: Value + Default + Send + Sync + 'static {
    /// This node begins to lead in this ballot, or stops leading.
    fn leads(&mut self, _ballot: Option<Ballot>, _machine: &M, _out: &mut PartEffects<'_, M>) {}

    /// A timer that this part has set has fired.
    fn timeout(&mut self, _length: Duration, _machine: &M, _out: &mut PartEffects<'_, M>) {}

    /// This node has applied a command, with this answer. Every node calls this for every command. So the answer shows
    /// whether a request on this node has waited for the command.
    fn applied(&mut self, _answer: &M::Answer, _machine: &M, _out: &mut PartEffects<'_, M>) {}

    /// A snapshot or an upgrade has replaced the state machine. After a snapshot, this node has missed some commands.
    fn restored(&mut self, _machine: &M, _out: &mut PartEffects<'_, M>) {}

    /// A client asks. Answer the request now, or keep its token and answer later. Let no request wait for long, because
    /// a client that has gone leaves its token here.
    ///
    /// If the query `is_confirmed`, this node leads, and the state machine contains all commands that were answered
    /// before the query arrived. Otherwise the client has asked this node for its own, perhaps old state.
    ///
    /// If this method panics, only the query fails, and the part keeps the changes that it has made. A panic in another
    /// method stops the node. So use [`PartEffects::answer_with`] for a query that has waited.
    fn asked(&mut self, token: u64, query: M::Query, _is_confirmed: bool, machine: &M, out: &mut PartEffects<'_, M>) {
        out.answer(token, &machine.read(query));
    }
}

/// The part of a state machine that needs none.
impl<M: StateMachine> NodePart<M> for () {}

/// The effects of a [`NodePart`].
#[derive(Debug)]
pub struct PartEffects<'a, M>(&'a mut Actions<Timer>, PhantomData<fn(M)>);

impl<'a, M: StateMachine> PartEffects<'a, M> {
    pub(super) const fn new(actions: &'a mut Actions<Timer>) -> Self {
        Self(actions, PhantomData)
    }

    /// Proposes a command, if this node leads. It can get lost, also later, or be applied by a later leader. So repeat
    /// it until the state machine shows it, and let `apply` ignore a late one.
    ///
    /// # Panics
    ///
    /// If the command has more than 256 KiB, or cannot be encoded.
    pub fn propose(&mut self, command: &M::Command) {
        let operation = Custom::<M>::operation(command);
        self.0.operations.push(operation.unwrap_or_else(|error| panic!("cannot propose this command: {error}")));
    }

    /// Answers the request with this token.
    pub fn answer(&mut self, token: u64, answer: &M::Answer) {
        self.0.answers.push((token, Reply::Found(Found::Value(encoded(answer).ok()))));
    }

    /// Answers the request with this token with the result of `read`. If `read` panics, only this request fails.
    pub fn answer_with(&mut self, token: u64, read: impl FnOnce() -> M::Answer) {
        if catch_panic(|| self.answer(token, &read())).is_err() {
            self.0.answers.push((token, Reply::Failed(Failure::Unreadable)));
        }
    }

    /// Calls [`NodePart::timeout`] after this time. If a timer of the same length is set, it starts again. So if each
    /// waiting request sets the timer, a steady flow of requests keeps it from firing: set it only for the first one.
    pub fn wake_after(&mut self, length: Duration) {
        self.0.timers.push(Timer::Own(length));
    }
}
