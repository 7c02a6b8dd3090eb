//! Puts the store and the clerk on the service of `paxos-kv`.

use alloc::vec::Vec;
use core::ops::Range;

use paxos_kv::{Actions, Failure, Fold, Found, Operation, Outcome, Query, Reply, State, Timer};
use paxos_messages::{Ballot, Bytes};
use prost::Message as _;

use crate::{
    Answer, Call, Clerk, Error, Request, Store,
    api::LeaseResponse,
    call::MAX_COMMAND,
    envelope::{Label, encode, is_confirmation},
    halves::removal,
    saving::Saving,
};

/// A command is an encoded [`Request`], or a half of one. `envelope.rs` lists all forms.
impl State for Store {
    type Saving = Saving;
    type Part = Clerk;
    type Timer = Timer;

    const MAX_CUSTOM: usize = MAX_COMMAND;

    fn check(operation: &Operation<&[u8]>) -> Result<(), Failure> {
        match operation {
            Operation::Read(query) if is_confirmation(query) => Ok(()),
            Operation::Custom { command: bytes } | Operation::Read(Query::Custom { query: bytes }) => {
                checked(bytes).map(drop)
            }
            _ => Err(Failure::Unreadable),
        }
    }

    fn run(&mut self, operation: &Operation<&[u8]>) -> Outcome {
        self.run_on_node(operation, &mut Clerk::default(), &mut Actions::default())
    }

    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        if is_confirmation(query) { Ok(Found::Value(None)) } else { Err(Failure::Unreadable) }
    }

    fn summary(&self) -> [u64; 2] {
        let revisions = [self.revision, self.compacted, self.history.freed].map(i64::cast_unsigned);
        let numbers = [self.history.hash, self.grants, self.leases.len() as u64, self.leader.round];
        let fold =
            revisions.into_iter().chain(numbers).chain(self.halves.keys().copied()).fold(Fold::new(), Fold::word);
        [self.key_count() as u64, fold.finish()]
    }

    fn bytes(&self) -> usize {
        self.size()
    }

    fn save(&self) -> (Saving, usize) {
        let halves: usize = self.halves.values().map(|half| half.bytes.len()).sum();
        (Saving::new(self), self.size() + halves) // more than the snapshot has, so its bytes are never moved
    }

    fn write(saving: &mut Saving, out: &mut Vec<u8>, end: usize) -> bool {
        saving.write(out, end.saturating_sub(out.len()).max(1))
    }

    fn restore(_: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Option<Self> {
        Self::from_saved(&snapshot.as_slice()[core::mem::replace(unread, unread.end..unread.end)])
    }

    /// The outcome has only the error, because sessions store it. The node of the client gets the whole answer from its
    /// clerk.
    ///
    /// # Panics
    ///
    /// If this node cannot read the command. The leader could, so it has a newer program.
    fn run_on_node(&mut self, operation: &Operation<&[u8]>, clerk: &mut Clerk, out: &mut Actions<Timer>) -> Outcome {
        let Operation::Custom { command } = operation else { return Outcome::Found(Found::Value(None)) };
        let Label { id, half, step, .. } = Label::decode(*command).expect(NEWER);
        if let Some(step) = step {
            let refusal = self.take_step(step).err();
            clerk.follow_all(self);
            return Outcome::Found(refusal.map_or(Found::Value(None), |error| encode(Err(error))));
        }
        let joined = match half.map(|half| self.join(id, half)) {
            Some(None) => return Outcome::Found(Found::Value(None)),
            joined => joined.flatten(),
        };
        if joined.is_some() {
            clerk.lone.retain(|_, lone| *lone != id);
        }
        let (bytes, decoded) = (joined.as_deref().unwrap_or(command), clerk.decoded.remove(&id));
        let is_wanted = decoded.as_ref().is_some_and(|decoded| decoded.is_wanted);
        let call = match decoded {
            Some(decoded) if decoded.bytes.as_slice() == bytes => Ok(decoded.call),
            // The leader has seen only halves, so it could not check the call.
            _ if joined.is_some() => Request::checked(bytes).and_then(|request| request.call.ok_or(Error::Unreadable)),
            _ => Ok(Request::decode(bytes).ok().and_then(|request| request.call).expect(NEWER)),
        };
        let answer = call.and_then(|call| self.execute(call, is_wanted, clerk, out));
        let outcome = answer.as_ref().map_or_else(|error| encode(Err(*error)), |_| Found::Value(None));
        clerk.answers.extend(is_wanted.then_some((id, answer)));
        Outcome::Found(outcome)
    }

    /// Answers a question about the time of a lease that was sent straight to the service. After `Busy`, ask again.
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
            _ if self.why_closed().is_some() => None,
            Some(Call::KeepAlive(lease)) if is_confirmed => clerk.renew(lease.id, self),
            Some(Call::TimeToLive(lease)) if is_confirmed => clerk.time_to_live(lease.id),
            _ => return Some(Err(Failure::Unreadable)),
        };
        out.answers.push((token, seconds.map_or(Reply::Busy, about_lease)));
        None
    }

    fn leads(&self, ballot: Option<Ballot>, clerk: &mut Clerk, out: &mut Actions<Timer>) {
        propose(clerk.leads(ballot), out);
    }

    fn timeout(&self, _: Timer, clerk: &mut Clerk, out: &mut Actions<Timer>) {
        propose(clerk.tick(self), out);
        out.operations.extend(clerk.abandoned(self).map(|id| Operation::Custom { command: removal(id) }));
    }

    fn restored(&self, clerk: &mut Clerk, _: &mut Actions<Timer>) {
        clerk.follow_all(self);
    }
}

impl Store {
    /// Applies a call, and lets the clerk follow it.
    fn execute(&mut self, call: Call, is_wanted: bool, clerk: &mut Clerk, out: &mut Actions<Timer>) -> Answer {
        let (lease, is_free) = (call.lease(), matches!(call, Call::Free(_)));
        let concerns_all = matches!(call, Call::Lead(_) | Call::Load(_));
        let answer = self.apply(call, is_wanted);
        lease.into_iter().for_each(|id| clerk.follow_lease(id, self));
        if concerns_all {
            clerk.follow_all(self);
        }
        if is_free {
            propose(clerk.follow_free(self), out);
        }
        propose(clerk.trim(self), out);
        answer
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

/// Checks a command before it is proposed. Returns its request, which has no call if the command is a half or a step.
pub(crate) fn checked(command: &[u8]) -> Result<Request, Failure> {
    let request = match Label::decode(command).ok().filter(|_| command.len() <= MAX_COMMAND) {
        // An older program would execute a call beside them, instead of stopping.
        Some(Label { half: Some(_), .. } | Label { step: Some(_), .. }) => {
            Request::decode(command).ok().filter(|request| request.call.is_none())
        }
        label => label.and_then(|_| Request::checked(command).ok()),
    };
    request.ok_or(Failure::Unreadable)
}

/// The leader's reply to a question about the time of a lease.
pub(crate) fn about_lease(ttl: i64) -> Reply {
    Reply::Found(encode(Ok(LeaseResponse { ttl, ..Default::default() }.encode_to_vec())))
}

fn propose(commands: impl IntoIterator<Item = Call>, out: &mut Actions<Timer>) {
    let encoded = commands.into_iter().map(|call| Request::new(0, call).encode_to_vec());
    out.operations.extend(encoded.map(|command| Operation::Custom { command: command.into() }));
}

const NEWER: &str = "cannot decode a command of the coordination service. Upgrade this node to the newest version";
