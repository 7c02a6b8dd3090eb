//! Plugs the [`Store`] into the `paxos-kv` service by implementing its [`State`] trait.
//!
//! The service replicates the store, and keeps a [`Clerk`] next to it on each node. The clerk is the unreplicated part
//! of the state: the leader's lease timers, and the writes that this node's clients are waiting for.

use alloc::{collections::BTreeMap, string::String, vec::Vec};
use core::ops::Range;

use paxos_kv::{Actions, DigestHasher, Failure, Found, Operation, Outcome, Query, Reply, State, Timer};
use paxos_messages::{Ballot, Bytes};
use prost::Message as _;

use crate::{
    Answer, Call, Clerk, Error, Request, Store,
    api::LeaseResponse,
    call::MAX_COMMAND_BYTES,
    envelope::{Label, encode_response, is_confirmation},
    halves::remove_half_command,
    snapshot::Saving,
};

/// A command is an encoded [`Request`], one half of a large request, or a restore step. `envelope.rs` lists all the
/// encodings.
impl State for Store {
    type Saving = Saving;
    type Part = Clerk;
    type Timer = Timer;

    const MAX_CUSTOM: usize = MAX_COMMAND_BYTES;

    /// Validates an operation before the leader proposes or serves it.
    fn check(operation: &Operation<&[u8]>) -> Result<(), Failure> {
        match operation {
            Operation::Read(query) if is_confirmation(query) => Ok(()),
            Operation::Custom { command: bytes } | Operation::Read(Query::Custom { query: bytes }) => {
                validate_command(bytes).map(drop)
            }
            _ => Err(Failure::Unreadable),
        }
    }

    fn run(&mut self, operation: &Operation<&[u8]>) -> Outcome {
        self.run_on_node(operation, &mut Clerk::default(), &mut Actions::default())
    }

    /// Serves the only query that needs no clerk: the empty one with which the leader confirms its leadership.
    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        if is_confirmation(query) { Ok(Found::Value(None)) } else { Err(Failure::Unreadable) }
    }

    /// Returns the number of keys and a hash of the state, for comparing nodes.
    fn summary(&self) -> [u64; 2] {
        let revisions = [self.revision, self.compacted, self.history.freed_below].map(i64::cast_unsigned);
        let counters = [self.history.hash, self.grant_count, self.leases.len() as u64, self.leader.round];
        let hasher = revisions
            .into_iter()
            .chain(counters)
            .chain(self.waiting_halves.keys().copied())
            .fold(DigestHasher::new(), DigestHasher::word);
        [self.key_count() as u64, hasher.finish()]
    }

    fn bytes(&self) -> usize {
        self.size()
    }

    /// Starts a snapshot, and estimates its length.
    fn save(&self) -> (Saving, usize) {
        let half_bytes: usize = self.waiting_halves.values().map(|half| half.bytes.len()).sum();
        // The size is an overestimate, so the snapshot's buffer never has to be reallocated.
        (Saving::new(self), self.size() + half_bytes)
    }

    /// Appends the next chunk of a snapshot, until `out` is about `target_len` bytes long. It always makes progress.
    fn write(saving: &mut Saving, out: &mut Vec<u8>, target_len: usize) -> bool {
        saving.write(out, target_len.saturating_sub(out.len()).max(1))
    }

    /// Reads a store from the `unread` range of a snapshot, and consumes the whole range.
    fn restore(_: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Result<Self, Option<String>> {
        let saved_range = core::mem::replace(unread, unread.end..unread.end);
        Self::from_snapshot(&snapshot.as_slice()[saved_range]).ok_or(None)
    }

    /// Keeps only the current version of each key, because a restore doesn't use the others. The waiting halves of
    /// large writes are discarded too.
    fn without_history(self) -> Self {
        let history = self.history.current_versions(self.revision);
        Self { history, compacted: self.revision, waiting_halves: BTreeMap::new(), ..self }
    }

    /// Applies a command. The outcome contains only the error, if any, because sessions store outcomes. The client's
    /// node gets the full response from its clerk.
    ///
    /// # Panics
    ///
    /// Panics if this node can't decode the command. The leader could decode it, so the leader runs a newer version.
    fn run_on_node(&mut self, operation: &Operation<&[u8]>, clerk: &mut Clerk, out: &mut Actions<Timer>) -> Outcome {
        let Operation::Custom { command } = operation else { return Outcome::Found(Found::Value(None)) };
        let Label { id, half, step, .. } = Label::decode(*command).expect(UPGRADE_NEEDED_MESSAGE);
        if let Some(step) = step {
            let rejection = self.apply_restore_step(step).err();
            clerk.update_all_deadlines(self);
            return Outcome::Found(rejection.map_or(Found::Value(None), |error| encode_response(Err(error))));
        }

        // If the command is a half, `joined` becomes the whole request once both halves have been applied.
        let joined = match half.map(|half| self.apply_half(id, half)) {
            Some(None) => return Outcome::Found(Found::Value(None)), // the other half hasn't arrived
            joined => joined.flatten(),
        };
        if joined.is_some() {
            clerk.unmatched_halves.retain(|_, half_id| *half_id != id);
        }

        // Reuse the decoded call if this node already has it.
        let bytes = joined.as_deref().unwrap_or(command);
        let decoded = clerk.decoded_writes.remove(&id);
        let needs_response = decoded.as_ref().is_some_and(|decoded| decoded.needs_response);
        let call = match decoded {
            Some(decoded) if decoded.bytes.as_slice() == bytes => Ok(decoded.call),
            // The leader saw only the halves, so it couldn't validate the call.
            _ if joined.is_some() => {
                Request::decode_and_validate(bytes).and_then(|request| request.call.ok_or(Error::Unreadable))
            }
            _ => Ok(Request::decode(bytes).ok().and_then(|request| request.call).expect(UPGRADE_NEEDED_MESSAGE)),
        };

        let result = call.and_then(|call| self.execute(call, needs_response, clerk, out));
        let outcome = match &result {
            Ok(_) => Found::Value(None),
            Err(error) => encode_response(Err(*error)),
        };
        if needs_response {
            clerk.responses.push((id, result));
        }
        Outcome::Found(outcome)
    }

    /// Serves a lease renewal or TTL query that was sent directly to the service. If the reply is `Busy`, the client
    /// must retry.
    fn read_on_node(
        &self,
        query: &Query<&[u8]>,
        token: u64,
        is_confirmed: bool,
        clerk: &mut Clerk,
        out: &mut Actions<Timer>,
    ) -> Option<Result<Found, Failure>> {
        let Query::Custom { query } = query else { return Some(State::read(self, query)) };
        let ttl = match Request::decode(*query).ok().and_then(|request| request.call) {
            _ if self.closed_reason().is_some() => None,
            Some(Call::KeepAlive(lease)) if is_confirmed => clerk.renew(lease.id, self),
            Some(Call::TimeToLive(lease)) if is_confirmed => clerk.time_to_live(lease.id),
            _ => return Some(Err(Failure::Unreadable)),
        };
        out.answers.push((token, ttl.map_or(Reply::Busy, lease_ttl_reply)));
        None
    }

    /// Called when this node becomes the leader in `ballot`, or with `None` when it stops leading.
    fn leads(&self, ballot: Option<Ballot>, clerk: &mut Clerk, out: &mut Actions<Timer>) {
        propose(clerk.on_leadership_change(ballot), out);
    }

    /// Called at every tick. Proposes the commands that the clerk's timers have made due.
    fn timeout(&self, _: Timer, clerk: &mut Clerk, out: &mut Actions<Timer>) {
        propose(clerk.tick(self), out);
        out.operations.extend(clerk.tick_halves(self).map(|id| Operation::Custom { command: remove_half_command(id) }));
    }

    /// Called after a snapshot has replaced the store.
    fn restored(&self, clerk: &mut Clerk, _: &mut Actions<Timer>) {
        clerk.update_all_deadlines(self);
    }
}

impl Store {
    /// Applies a call and updates the clerk's timers to match.
    fn execute(&mut self, call: Call, needs_response: bool, clerk: &mut Clerk, out: &mut Actions<Timer>) -> Answer {
        let lease_id = call.affected_lease();
        let may_affect_all_leases = matches!(call, Call::Lead(_) | Call::Load(_));
        let is_free = matches!(call, Call::Free(_));
        let result = self.apply(call, needs_response);

        if let Some(id) = lease_id {
            clerk.update_deadline(id, self);
        }
        if may_affect_all_leases {
            clerk.update_all_deadlines(self);
        }
        if is_free {
            propose(clerk.next_free_command(self), out);
        }
        propose(clerk.trim_history(self), out);
        result
    }
}

impl Call {
    /// Returns the ID of the lease that this command may grant or end.
    const fn affected_lease(&self) -> Option<i64> {
        match self {
            Self::Grant(lease) => Some(lease.id),
            Self::Revoke(lease) => Some(lease.id),
            Self::Expire(lease) => Some(lease.id),
            _ => None,
        }
    }
}

/// Validates a command before it is proposed. Returns its request, which has no call if the command is a half or a
/// restore step.
pub(crate) fn validate_command(command: &[u8]) -> Result<Request, Failure> {
    let request = match Label::decode(command).ok().filter(|_| command.len() <= MAX_COMMAND_BYTES) {
        // These must not come with a call, which an older version would execute instead of stopping.
        Some(Label { half: Some(_), .. } | Label { step: Some(_), .. }) => {
            Request::decode(command).ok().filter(|request| request.call.is_none())
        }
        label => label.and_then(|_| Request::decode_and_validate(command).ok()),
    };
    request.ok_or(Failure::Unreadable)
}

/// Builds the leader's reply to a lease renewal or TTL query.
pub(crate) fn lease_ttl_reply(ttl: i64) -> Reply {
    Reply::Found(encode_response(Ok(LeaseResponse { ttl, ..Default::default() }.encode_to_vec())))
}

/// Queues the leader's own commands for proposing. No client waits for them, so their request ID is 0.
fn propose(commands: impl IntoIterator<Item = Call>, out: &mut Actions<Timer>) {
    let encoded = commands.into_iter().map(|call| Request::new(0, call).encode_to_vec());
    out.operations.extend(encoded.map(|command| Operation::Custom { command: command.into() }));
}

const UPGRADE_NEEDED_MESSAGE: &str =
    "cannot decode a command of the coordination service. Upgrade this node to the newest version";
