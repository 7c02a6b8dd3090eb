//! The session on the client's side. It numbers the operations, and knows which of them are finished.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, RandomState},
    sync::{Arc, Mutex, MutexGuard},
};

use paxos_host::belief::Era;
use tokio::{
    sync::{Mutex as AsyncMutex, Notify},
    time::{Instant, timeout_at},
};

use super::{Error, leader::Leader};
use crate::{Ask, Command, Operation, Outcome, Reply, SessionId, WINDOW};

/// A session. It is opened for the first operation, and again when it has expired, or its cluster was replaced.
pub(super) struct Session {
    state: Mutex<State>,
    /// Held while a session is opened, so that only one is opened.
    opening: AsyncMutex<()>,
    /// Signals that an operation is finished, so that there may be room for another one.
    over: Notify,
}

#[derive(Default)]
struct State {
    /// Each cluster counts its sessions from 1. So in another era, the same number belongs to another client.
    open: Option<(Era, SessionId)>,
    next: u64,
    /// The numbers of unfinished operations.
    unfinished: BTreeSet<u64>,
}

/// The place of one operation in the session. When it is dropped, the operation is finished: answered or given up.
pub(super) struct Place<'a> {
    of: &'a Session,
    session: (Era, SessionId),
    sequence: u64,
    /// All operations below this number are finished.
    acknowledged: u64,
}

impl Session {
    pub(super) fn new() -> Self {
        Self { state: Mutex::default(), opening: AsyncMutex::new(()), over: Notify::new() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is never poisoned")
    }

    /// Returns a place for the next operation, as soon as the window of the session has room. The window has `WINDOW`
    /// operations, from the first unfinished one. Opens a session if there is none.
    pub(super) async fn place(&self, leader: &Arc<Leader>, deadline: Instant) -> Result<Place<'_>, Error> {
        loop {
            // Register before the check. Otherwise this caller could miss an operation that ends in between.
            let over = self.over.notified();
            let is_open = {
                let mut state = self.lock();
                if let Some(place) = state.take(self) {
                    return Ok(place);
                }
                state.open.is_some()
            };
            if !is_open {
                self.open(leader, deadline).await?;
            } else if timeout_at(deadline, over).await.is_err() {
                return Err(Error::NotDone("too many operations are in progress".into()));
            }
        }
    }

    async fn open(&self, leader: &Arc<Leader>, deadline: Instant) -> Result<(), Error> {
        let opening = timeout_at(deadline, self.opening.lock()).await;
        let _opening = opening.map_err(|_| Error::NotDone("the session was not opened in time".into()))?;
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
                // A cluster that goes back to a copy of its data keeps its ID, and gives this session to another client too.
                // If each begins at a random number, neither gets a stored answer of the other.
                let next = RandomState::new().hash_one(0) >> 1;
                *self.lock() = State { open: Some((answered.link.era(), session)), next, ..State::default() };
                Ok(())
            }
            _ => Err(Error::NotDone("the answer does not match the request".into())),
        }
    }
}

impl State {
    fn take<'a>(&mut self, of: &'a Session) -> Option<Place<'a>> {
        let session = self.open?;
        let sequence = self.next;
        let acknowledged = self.unfinished.first().copied().unwrap_or(self.next);
        if WINDOW <= sequence - acknowledged {
            return None;
        }
        self.next += 1;
        self.unfinished.insert(sequence);
        Some(Place { of, session, sequence, acknowledged })
    }
}

impl Place<'_> {
    /// The command that executes this operation once.
    pub(super) const fn command(&self, operation: Operation) -> Command {
        let Self { session: (_, session), sequence, acknowledged, .. } = *self;
        Command::Do { session, sequence, acknowledged, operation }
    }

    /// The era of the only cluster that may get this command.
    pub(super) const fn era(&self) -> Era {
        self.session.0
    }

    /// The store no longer has this session, or another store has replaced it. The next operation opens a new session,
    /// unless another caller has already done so.
    pub(super) fn has_expired(self) {
        let mut state = self.of.lock();
        if state.open == Some(self.session) {
            state.open = None;
        }
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut state = self.of.lock();
        if state.open == Some(self.session) {
            state.unfinished.remove(&self.sequence);
        }
        drop(state);
        self.of.over.notify_waiters();
    }
}
