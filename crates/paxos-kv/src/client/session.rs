//! The client's side of a session. The session's *window* limits the operations in progress. Callers queue for it in
//! order of arrival, and each then gets a *permit* with its operation's sequence number.
//!
//! When a caller finishes, it passes the freed capacity on to the next callers and wakes only those. The cost of an
//! operation therefore doesn't depend on how many callers are waiting.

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

use paxos_host::trust::Era;
use tokio::{
    sync::Mutex as AsyncMutex,
    time::{Instant, timeout_at},
};

use self::window::{Completion, Window};
use super::{Error, leader::Router};
use crate::{Ask, Command, Found, Operation, Outcome, Reply, SessionId, batch::max_encoded_len};

/// A client's session. It is opened for the first operation, and reopened if it expires or its cluster is replaced.
pub(super) struct Session {
    state: Mutex<State>,
    /// Held while a session is being opened, so that concurrent callers open only one.
    open_lock: AsyncMutex<()>,
}

/// The open session and the callers that use it.
#[derive(Default)]
struct State {
    /// The open session, if any.
    open_session: Option<(SessionKey, Window)>,
    /// The most recently issued ticket. Tickets number the callers in order of arrival.
    last_ticket: u64,
    /// The callers that are waiting for a permit, by ticket.
    waiters: BTreeMap<u64, Waiter>,
    /// The permits of the callers that have been admitted, by ticket.
    permits: BTreeMap<u64, Permit>,
}

/// Identifies a session across clusters. Every cluster numbers its sessions from 1, so in a different era (after the
/// client has switched clusters) the same ID belongs to a different client.
#[derive(Clone, Copy, PartialEq, Eq)]
struct SessionKey {
    era: Era,
    id: SessionId,
}

/// A caller that is waiting for a permit.
struct Waiter {
    command_bytes: usize,
    waker: Option<Waker>,
}

/// A caller that is executing one operation. It keeps its position in the queue if it has to resend the operation.
/// Dropping it abandons the operation.
pub(super) struct Caller<'a> {
    session: &'a Session,
    ticket: u64,
    command_bytes: usize,
}

/// Permission to send one operation, with the session and sequence number to use.
#[derive(Clone, Copy)]
pub(super) struct Permit {
    session: SessionKey,
    sequence: u64,
    /// All operations with a lower sequence number than this have finished.
    acknowledged: u64,
}

impl Session {
    pub(super) fn new() -> Self {
        Self { state: Mutex::default(), open_lock: AsyncMutex::new(()) }
    }

    /// Adds a caller at the end of the queue.
    pub(super) fn join_queue(&self, operation: &Operation) -> Caller<'_> {
        let operation = operation.borrowed();
        let command_bytes =
            max_encoded_len(&Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation });

        let ticket = self.update(|state| {
            state.last_ticket += 1;
            state.enqueue(state.last_ticket, command_bytes);
            state.last_ticket
        });
        Caller { session: self, ticket, command_bytes }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is never poisoned")
    }

    /// Applies `mutation` to the state, then wakes the callers that can now continue.
    fn update<T>(&self, mutation: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.lock();
        let was_open = state.open_session.is_some();
        let result = mutation(&mut state);

        let wakers = if was_open && state.open_session.is_none() {
            // The session has just closed. Wake all waiters, because any of them may be the only one left to open the
            // next session.
            state.waiters.values_mut().filter_map(|waiter| waiter.waker.take()).collect()
        } else {
            state.admit_waiters()
        };

        drop(state);
        for waker in wakers {
            waker.wake();
        }
        result
    }

    /// Opens a session, unless another caller does so first.
    async fn open(&self, router: &Arc<Router>, deadline: Instant) -> Result<(), Error> {
        let lock_result = timeout_at(deadline, self.open_lock.lock()).await;
        let _guard =
            lock_result.map_err(|_| Error::NotDone("timed out while waiting for a session to be opened".into()))?;
        if self.lock().open_session.is_some() {
            return Ok(()); // another caller has just opened it
        }

        // If the response is lost, an unused session stays open, which is harmless. The caller's own operation hasn't
        // been sent yet, so report an unknown outcome as `NotDone`.
        let request = Ask::Execute(Command::Open { nonce: RandomState::new().hash_one(0) });
        let response = router.send(&request, deadline).await.map_err(|error| match error {
            Error::Unknown(reason) => Error::NotDone(reason),
            error => error,
        })?;

        match response.reply {
            Reply::Done(Outcome::Opened(session)) => {
                // A cluster that is rolled back to a copy of its data keeps its ID, and can give this session to
                // another client too. Starting at a random sequence number keeps the two clients from getting each
                // other's stored responses.
                let first_sequence = RandomState::new().hash_one(0) >> 1; // halved, so that counting up can't overflow
                let window = Window::starting_at(first_sequence);
                let key = SessionKey { era: response.link.era(), id: session };
                self.update(|state| state.open_session = Some((key, window)));
                Ok(())
            }
            _ => Err(Error::NotDone("the response does not match the request".into())),
        }
    }
}

impl State {
    fn enqueue(&mut self, ticket: u64, command_bytes: usize) {
        self.waiters.insert(ticket, Waiter { command_bytes, waker: None });
    }

    /// Gives permits to the callers at the front of the queue while the window has capacity. Returns their wakers.
    fn admit_waiters(&mut self) -> Vec<Waker> {
        let mut wakers = Vec::new();
        while let Some((session, window)) = &mut self.open_session
            && let Some(first) = self.waiters.first_entry()
            && let Some(sequence) = window.try_start(first.get().command_bytes)
        {
            let (ticket, waiter) = first.remove_entry();
            self.permits.insert(ticket, Permit { session: *session, sequence, acknowledged: window.first_sequence() });
            wakers.extend(waiter.waker);
        }
        wakers
    }

    /// Releases a caller's permit, if it has one. Returns whether the permit belonged to the open session.
    fn release_permit(&mut self, ticket: u64, completion: Completion) -> bool {
        let (Some(permit), Some((session, window))) = (self.permits.remove(&ticket), &mut self.open_session) else {
            return false;
        };
        permit.session == *session && window.finish(permit.sequence, completion)
    }
}

impl Caller<'_> {
    /// Waits until all earlier callers have been admitted and the window has capacity for this one. Opens a session if
    /// none is open.
    ///
    /// The whole operation may take `timeout` and must finish by `deadline`, but the caller stops waiting when a
    /// quarter of that time is left. Otherwise, under sustained overload, every caller would get its permit just before
    /// its deadline and fail with an unknown outcome.
    pub(super) async fn acquire_permit(
        &self,
        router: &Arc<Router>,
        timeout: Duration,
        deadline: Instant,
    ) -> Result<Permit, Error> {
        let wait_deadline = deadline - timeout / 4;

        loop {
            // The earlier deadline applies only if the caller actually has to wait.
            let mut permit_deadline = deadline;
            let wait_for_permit = poll_fn(|context| {
                let poll = self.poll_permit(context);
                if poll.is_pending() {
                    permit_deadline = wait_deadline;
                }
                poll
            });

            match timeout_at(wait_deadline, wait_for_permit).await {
                Ok(None) => self.session.open(router, deadline).await?,
                Ok(Some(permit)) if Instant::now() < permit_deadline => return Ok(permit),
                Ok(Some(_)) | Err(_) => return Err(Error::NotDone("too many operations are in progress".into())),
            }
        }
    }

    /// Polls for this caller's permit. Yields `None` if a session must be opened first.
    fn poll_permit(&self, context: &Context<'_>) -> Poll<Option<Permit>> {
        let state = &mut *self.session.lock();
        match state.waiters.get_mut(&self.ticket) {
            Some(waiter) if state.open_session.is_some() => {
                waiter.waker = Some(context.waker().clone());
                Poll::Pending
            }
            _ => Poll::Ready(state.permits.get(&self.ticket).copied()),
        }
    }

    /// Releases the permit of an operation that was executed with `outcome`.
    pub(super) fn on_outcome(self, outcome: &Outcome) {
        let response_bytes =
            if let Outcome::Found(Found::Value(Some(response))) = outcome { response.len() } else { 0 };
        self.session.update(|state| state.release_permit(self.ticket, Completion::Responded(response_bytes)));
    }

    /// Requeues the caller after the store rejected its operation because it couldn't keep another response.
    pub(super) fn on_rejected(&self) {
        self.session.update(|state| {
            state.release_permit(self.ticket, Completion::Rejected);
            state.enqueue(self.ticket, self.command_bytes);
        });
    }

    /// Requeues the caller for a new session, because the store no longer has the old one or has been replaced by
    /// another store.
    pub(super) fn on_session_expired(&self) {
        self.session.update(|state| {
            if state.release_permit(self.ticket, Completion::Abandoned) {
                state.open_session = None;
            }
            state.enqueue(self.ticket, self.command_bytes);
        });
    }
}

impl Drop for Caller<'_> {
    fn drop(&mut self) {
        self.session.update(|state| {
            state.waiters.remove(&self.ticket);
            state.release_permit(self.ticket, Completion::Abandoned);
        });
    }
}

impl Permit {
    /// Wraps `operation` in a command that the store executes at most once.
    pub(super) const fn command(&self, operation: Operation) -> Command {
        let Self { session: SessionKey { id: session, .. }, sequence, acknowledged } = *self;
        Command::Do { session, sequence, acknowledged, operation }
    }

    /// Returns the era of the only cluster that this permit's command may be sent to.
    pub(super) const fn era(&self) -> Era {
        self.session.era
    }
}
