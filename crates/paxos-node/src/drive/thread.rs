//! The second thread of a node, which waits for the disk in place of the first one.

use std::{
    io, mem,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{Arc, Condvar, Mutex, MutexGuard},
    thread::{self, Scope},
    time::Duration,
};

use paxos_process::NodeId;

/// A thread that runs one function whenever it is asked to. It ends when this value is dropped.
pub(crate) struct DiskThread(Arc<Shared>);

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    has_changed: Condvar,
}

#[derive(Default)]
struct State {
    is_asked: bool,
    /// How the function has ended, until the first thread has seen this.
    end: Option<thread::Result<()>>,
    /// Whether the first thread waits for the end. If not, it may wait for an input instead.
    is_awaited: bool,
    is_dropped: bool,
}

impl DiskThread {
    /// Starts the thread of node `id`. It calls `wake` if `work` has ended while the node did something else.
    pub(crate) fn start<'scope>(
        id: NodeId,
        scope: &'scope Scope<'scope, '_>,
        work: &'scope (dyn Fn() + Sync),
        wake: &'scope (dyn Fn() + Sync),
    ) -> io::Result<Self> {
        let shared = Arc::<Shared>::default();
        let theirs = Arc::clone(&shared);
        thread::Builder::new().name(format!("{id} disk")).spawn_scoped(scope, move || {
            while theirs.next_request() {
                let end = catch_unwind(AssertUnwindSafe(work));
                let mut state = theirs.lock();
                state.end = Some(end);
                let is_awaited = state.is_awaited;
                drop(state);
                if is_awaited { theirs.has_changed.notify_one() } else { wake() }
            }
        })?;
        Ok(Self(shared))
    }

    /// Lets the thread run its function.
    pub(super) fn ask(&self) {
        self.0.lock().is_asked = true;
        self.0.has_changed.notify_one();
    }

    /// Whether the function has ended. Waits for this as long as `patience`, or without a limit. If the function has
    /// panicked, this thread panics too.
    pub(super) fn has_ended(&self, patience: Option<Duration>) -> bool {
        let (mut state, has_changed) = (self.0.lock(), &self.0.has_changed);
        let works = |state: &mut State| state.end.is_none();
        state.is_awaited = true;
        state = match patience {
            Some(Duration::ZERO) => state,
            Some(patience) => has_changed.wait_timeout_while(state, patience, works).expect(UNPOISONED).0,
            None => has_changed.wait_while(state, works).expect(UNPOISONED),
        };
        state.is_awaited = false;
        let end = state.end.take();
        drop(state);
        end.map(|end| end.unwrap_or_else(|panic| resume_unwind(panic))).is_some()
    }
}

impl Drop for DiskThread {
    fn drop(&mut self) {
        self.0.lock().is_dropped = true;
        self.0.has_changed.notify_one();
    }
}

impl Shared {
    /// Waits until the thread is asked to work. Returns false if it must end instead.
    fn next_request(&self) -> bool {
        let is_idle = |state: &mut State| !state.is_asked && !state.is_dropped;
        mem::take(&mut self.has_changed.wait_while(self.lock(), is_idle).expect(UNPOISONED).is_asked)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect(UNPOISONED)
    }
}

const UNPOISONED: &str = "the lock is never poisoned";
