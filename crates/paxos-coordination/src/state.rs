//! Puts the store and the clerk on the service of `paxos-kv`.

use alloc::vec::Vec;
use core::ops::Range;

use paxos_kv::{Actions, Failure, Fold, Found, Operation, Outcome, Query, Reply, State, Timer};
use paxos_messages::{Ballot, Bytes};
use prost::Message as _;

use crate::{
    Call, Clerk, Request, Store,
    api::LeaseResponse,
    call::{MAX_COMMAND, encode},
    saving::Saving,
};

/// A command is an encoded [`Request`]. The query for the empty key has no result: it only lets the leader confirm that it
/// still leads.
impl State for Store {
    type Saving = Saving;
    type Part = Clerk;
    type Timer = Timer;

    const MAX_CUSTOM: usize = MAX_COMMAND;

    fn check(operation: &Operation<&[u8]>) -> Result<(), Failure> {
        match operation {
            Operation::Read(Query::Get { key: [] }) => Ok(()),
            Operation::Custom { command: bytes } | Operation::Read(Query::Custom { query: bytes }) => {
                Request::checked(bytes).map(drop).map_err(|_| Failure::Unreadable)
            }
            _ => Err(Failure::Unreadable),
        }
    }

    fn run(&mut self, operation: &Operation<&[u8]>) -> Outcome {
        self.run_on_node(operation, &mut Clerk::default(), &mut Actions::default())
    }

    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        if let Query::Get { key: [] } = query { Ok(Found::Value(None)) } else { Err(Failure::Unreadable) }
    }

    fn summary(&self) -> [u64; 2] {
        let revisions = [self.revision, self.compacted, self.history.freed].map(i64::cast_unsigned);
        let numbers = [self.history.hash, self.grants, self.leases.len() as u64, self.leader.round];
        let fold = revisions.into_iter().chain(numbers).fold(Fold::new(), Fold::word);
        [self.history.current.len() as u64, fold.finish()]
    }

    fn bytes(&self) -> usize {
        self.size()
    }

    fn save(&self) -> (Saving, usize) {
        (Saving::new(self), self.size()) // more than the snapshot has, so its bytes are never moved
    }

    fn write(saving: &mut Saving, out: &mut Vec<u8>, end: usize) -> bool {
        saving.write(out, end.saturating_sub(out.len()).max(1))
    }

    fn restore(_: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Option<Self> {
        Self::from_saved(&snapshot.as_slice()[core::mem::replace(unread, unread.end..unread.end)])
    }

    /// The outcome has only the error, because sessions store it. The node of the client gets the whole answer from its clerk.
    ///
    /// # Panics
    ///
    /// If this node cannot read the command. The leader could, so it has a newer program.
    fn run_on_node(&mut self, operation: &Operation<&[u8]>, clerk: &mut Clerk, out: &mut Actions<Timer>) -> Outcome {
        let Operation::Custom { command } = operation else { return Outcome::Found(Found::Value(None)) };
        let Ok(Request { call: Some(call), id, .. }) = Request::decode(*command) else {
            panic!("cannot read a command of the coordination service. Start this node with the newest program")
        };
        let (lease, is_free) = (call.lease(), matches!(call, Call::Free(_)));
        let concerns_all = matches!(call, Call::Lead(_) | Call::Load(_));
        let is_wanted = clerk.wanted.remove(&id);
        let answer = self.apply(call, is_wanted);
        lease.into_iter().for_each(|id| clerk.follow_lease(id, self));
        if concerns_all {
            clerk.follow_all(self);
        }
        if is_free {
            propose(clerk.follow_free(self), out);
        }
        let outcome = answer.as_ref().map_or_else(|error| encode(Err(*error)), |_| Found::Value(None));
        clerk.answers.extend(is_wanted.then_some((id, answer)));
        Outcome::Found(outcome)
    }

    /// Answers the questions about the time of a lease. `Busy` makes the asking node repeat the question.
    fn read_on_node(
        &self,
        query: &Query<&[u8]>,
        token: u64,
        is_confirmed: bool,
        clerk: &mut Clerk,
        out: &mut Actions<Timer>,
    ) -> Option<Result<Found, Failure>> {
        let Query::Custom { query } = query else { return Some(State::read(self, query)) };
        let seconds = match Request::decode(*query).ok().and_then(|request| request.call) {
            Some(Call::KeepAlive(lease)) if is_confirmed => clerk.renew(lease.id, self),
            Some(Call::TimeToLive(lease)) if is_confirmed => clerk.time_to_live(lease.id),
            _ => return Some(Err(Failure::Unreadable)),
        };
        let found = |ttl| Reply::Found(encode(Ok(LeaseResponse { ttl, ..Default::default() }.encode_to_vec())));
        out.answers.push((token, seconds.map_or(Reply::Busy, found)));
        None
    }

    fn leads(&self, ballot: Option<Ballot>, clerk: &mut Clerk, out: &mut Actions<Timer>) {
        propose(clerk.leads(ballot), out);
    }

    fn timeout(&self, _: Timer, clerk: &mut Clerk, out: &mut Actions<Timer>) {
        propose(clerk.tick(self), out);
    }

    fn restored(&self, clerk: &mut Clerk, _: &mut Actions<Timer>) {
        clerk.follow_all(self);
    }
}

impl Call {
    /// The lease that this command may begin or end.
    const fn lease(&self) -> Option<i64> {
        match self {
            Self::Grant(lease) => Some(lease.id),
            Self::Revoke(lease) => Some(lease.id),
            Self::Expire(lease) => Some(lease.id),
            _ => None,
        }
    }
}

fn propose(commands: impl IntoIterator<Item = Call>, out: &mut Actions<Timer>) {
    let encoded = commands.into_iter().map(|call| Request::new(0, call).encode_to_vec());
    out.operations.extend(encoded.map(|command| Operation::Custom { command: command.into() }));
}
