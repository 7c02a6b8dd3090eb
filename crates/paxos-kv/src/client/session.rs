//! The session on the client's side. It numbers the operations, and lets their callers wait for room, in order.
//!
//! A caller that ends gives its room to the next ones, and wakes only these. So the cost of an operation does not
//! depend on the number of callers that wait.

mod window;

use std::{
    collections::BTreeMap,
    future::poll_fn,
    hash::{BuildHasher, RandomState},
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll, Waker},
    time::Duration,
    vec::Vec,
};

use paxos_host::belief::Era;
use tokio::{
    sync::Mutex as AsyncMutex,
    time::{Instant, timeout_at},
};

use self::window::{End, Window};
use super::{Error, leader::Leader};
use crate::{Ask, Command, Found, Operation, Outcome, Reply, SessionId, batch::max_encoded_len};

/// A session. It is opened for the first operation, and again when it has expired, or its cluster was replaced.
pub(super) struct Session {
    state: Mutex<State>,
    /// Held while a session is opened, so that only one is opened.
    opening: AsyncMutex<()>,
}

#[derive(Default)]
struct State {
    open: Option<(Name, Window)>,
    /// The number of callers so far. Each has its number as a ticket.
    tickets: u64,
    /// The callers without a place, by their tickets.
    waiting: BTreeMap<u64, Waiting>,
    /// The places of the other callers.
    places: BTreeMap<u64, Place>,
}

/// Each cluster counts its sessions from 1. So in another era, the same number belongs to another client.
type Name = (Era, SessionId);

struct Waiting {
    /// The size of the command.
    bytes: usize,
    waker: Option<Waker>,
}

/// A caller with one operation. It keeps its position in the queue if it must send the operation again. When it is
/// dropped, the operation is given up.
pub(super) struct Caller<'a> {
    of: &'a Session,
    ticket: u64,
    bytes: usize,
}

/// The place of one operation in a session.
#[derive(Clone, Copy)]
pub(super) struct Place {
    session: Name,
    sequence: u64,
    /// All operations below this number are finished.
    acknowledged: u64,
}

impl Session {
    pub(super) fn new() -> Self {
        Self { state: Mutex::default(), opening: AsyncMutex::new(()) }
    }

    /// Adds a caller at the end of the queue.
    pub(super) fn join(&self, operation: &Operation) -> Caller<'_> {
        let operation = operation.borrowed();
        let bytes = max_encoded_len(&Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation });
        let ticket = self.change(|state| {
            state.tickets += 1;
            state.enqueue(state.tickets, bytes);
            state.tickets
        });
        Caller { of: self, ticket, bytes }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is never poisoned")
    }

    /// Changes the state, and wakes the callers that can then go on.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.lock();
        let was_open = state.open.is_some();
        let result = change(&mut state);
        let wakers = if was_open && state.open.is_none() {
            // Any of them may be the only one that is left to open the next session.
            state.waiting.values_mut().filter_map(|waiting| waiting.waker.take()).collect()
        } else {
            state.admit()
        };
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
        result
    }

    async fn open(&self, leader: &Arc<Leader>, deadline: Instant) -> Result<(), Error> {
        let opening = timeout_at(deadline, self.opening.lock()).await;
        let _opening =
            opening.map_err(|_| Error::NotDone("timed out while waiting for a session to be opened".into()))?;
        if self.lock().open.is_some() {
            return Ok(()); // another caller has opened it
        }
        // If the answer is lost, a session stays open that no client uses. This does no harm. The caller's own
        // operation was not sent yet, so it was certainly not executed.
        let open = Ask::Execute(Command::Open { nonce: RandomState::new().hash_one(0) });
        let answered = leader.ask(&open, deadline).await.map_err(|error| match error {
            Error::Unknown(why) => Error::NotDone(why),
            error => error,
        })?;
        match answered.reply {
            Reply::Done(Outcome::Opened(session)) => {
                // A cluster that goes back to a copy of its data keeps its ID, and gives this session to another client
                // too. If each begins at a random number, neither gets a stored answer of the other.
                let window = Window::at(RandomState::new().hash_one(0) >> 1);
                self.change(|state| state.open = Some(((answered.link.era(), session), window)));
                Ok(())
            }
            _ => Err(Error::NotDone("the response does not match the request".into())),
        }
    }
}

impl State {
    fn enqueue(&mut self, ticket: u64, bytes: usize) {
        self.waiting.insert(ticket, Waiting { bytes, waker: None });
    }

    /// Gives places to the first callers, as long as there is room. Returns their wakers.
    fn admit(&mut self) -> Vec<Waker> {
        let mut wakers = Vec::new();
        while let Some((session, window)) = &mut self.open
            && let Some(first) = self.waiting.first_entry()
            && let Some(sequence) = window.begin(first.get().bytes)
        {
            let (ticket, waiting) = first.remove_entry();
            self.places.insert(ticket, Place { session: *session, sequence, acknowledged: window.first() });
            wakers.extend(waiting.waker);
        }
        wakers
    }

    /// Frees the place of a caller, if it has one. Returns whether the place was in the open session.
    fn free(&mut self, ticket: u64, end: End) -> bool {
        let (Some(place), Some((session, window))) = (self.places.remove(&ticket), &mut self.open) else {
            return false;
        };
        place.session == *session && window.end(place.sequence, end)
    }
}

impl Caller<'_> {
    /// Waits until all earlier callers have had a place, and there is room for this one. Opens a session if there is
    /// none.
    ///
    /// The caller has `time` in all, up to `deadline`, but stops waiting when a quarter is left. Under lasting
    /// overload, each caller would otherwise get its place just before its deadline, and end with an unknown outcome.
    pub(super) async fn place(&self, leader: &Arc<Leader>, time: Duration, deadline: Instant) -> Result<Place, Error> {
        let end_of_wait = deadline - time / 4;
        loop {
            let mut latest = deadline;
            let place = poll_fn(|context| {
                let place = self.poll_place(context);
                if place.is_pending() {
                    latest = end_of_wait;
                }
                place
            });
            match timeout_at(end_of_wait, place).await {
                Ok(None) => self.of.open(leader, deadline).await?,
                Ok(Some(place)) if Instant::now() < latest => return Ok(place),
                Ok(Some(_)) | Err(_) => return Err(Error::NotDone("too many operations are in progress".into())),
            }
        }
    }

    /// The result is `None` if a session must be opened first.
    fn poll_place(&self, context: &Context<'_>) -> Poll<Option<Place>> {
        let state = &mut *self.of.lock();
        match state.waiting.get_mut(&self.ticket) {
            Some(waiting) if state.open.is_some() => {
                waiting.waker = Some(context.waker().clone());
                Poll::Pending
            }
            _ => Poll::Ready(state.places.get(&self.ticket).copied()),
        }
    }

    /// The operation was executed, with this outcome.
    pub(super) fn has_outcome(self, outcome: &Outcome) {
        let bytes = if let Outcome::Found(Found::Value(Some(answer))) = outcome { answer.len() } else { 0 };
        self.of.change(|state| state.free(self.ticket, End::Answered(bytes)));
    }

    /// The store had no room for another answer. The caller waits for a new place.
    pub(super) fn was_refused(&self) {
        self.of.change(|state| {
            state.free(self.ticket, End::Refused);
            state.enqueue(self.ticket, self.bytes);
        });
    }

    /// The store no longer has the session of this caller, or another store has replaced it. The caller waits for a
    /// place in a new session.
    pub(super) fn has_expired(&self) {
        self.of.change(|state| {
            if state.free(self.ticket, End::GivenUp) {
                state.open = None;
            }
            state.enqueue(self.ticket, self.bytes);
        });
    }
}

impl Drop for Caller<'_> {
    fn drop(&mut self) {
        self.of.change(|state| {
            state.waiting.remove(&self.ticket);
            state.free(self.ticket, End::GivenUp);
        });
    }
}

impl Place {
    /// The command that executes this operation once.
    pub(super) const fn command(&self, operation: Operation) -> Command {
        let Self { session: (_, session), sequence, acknowledged } = *self;
        Command::Do { session, sequence, acknowledged, operation }
    }

    /// The era of the only cluster that may get this command.
    pub(super) const fn era(&self) -> Era {
        self.session.0
    }
}
