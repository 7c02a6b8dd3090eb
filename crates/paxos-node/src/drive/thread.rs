//! A node's disk thread, which blocks on slow disk operations so that the event loop doesn't have to.
//!
//! The thread runs one *job*, such as a sync, at a time. This file only signals when a job should start and when it has
//! finished. The job itself and its result are passed through [`SharedDisk`](super::SharedDisk).

use std::{
    io, mem,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{Arc, Condvar, Mutex, MutexGuard},
    thread::{self, Scope},
    time::Duration,
};

use paxos_process::NodeId;

/// A handle to a thread that runs a disk job on request. Dropping the handle stops the thread.
pub(crate) struct DiskThread {
    shared: Arc<Shared>,
}

/// The state that the event loop shares with the disk thread.
#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    /// Signalled when a job is requested, when an awaited job finishes, and when the thread should stop.
    state_changed: Condvar,
}

#[derive(Default)]
struct State {
    is_job_requested: bool,
    /// Whether the last job returned or panicked. The event loop takes this value when it finds that the job has
    /// finished.
    outcome: Option<thread::Result<()>>,
    /// Whether the event loop is blocked waiting for the job. If not, it may be blocked waiting for an input instead.
    is_loop_waiting: bool,
    should_stop: bool,
}

impl DiskThread {
    /// Starts the disk thread for node `id`. The thread calls `run_job` once per request. If the job finishes while the
    /// event loop isn't waiting for it, the thread then calls `wake_loop`.
    pub(crate) fn start<'scope>(
        id: NodeId,
        scope: &'scope Scope<'scope, '_>,
        run_job: &'scope (dyn Fn() + Sync),
        wake_loop: &'scope (dyn Fn() + Sync),
    ) -> io::Result<Self> {
        let shared = Arc::<Shared>::default();
        let thread_shared = Arc::clone(&shared);

        thread::Builder::new().name(format!("{id} disk")).spawn_scoped(scope, move || {
            while thread_shared.wait_for_request() {
                // Catch a panic so that `wait_for_job` can resume it on the event loop's thread.
                let outcome = catch_unwind(AssertUnwindSafe(run_job));

                let mut state = thread_shared.lock();
                state.outcome = Some(outcome);
                let is_loop_waiting = state.is_loop_waiting;
                drop(state);

                if is_loop_waiting { thread_shared.state_changed.notify_one() } else { wake_loop() }
            }
        })?;
        Ok(Self { shared })
    }

    /// Asks the thread to run a job, without waiting for it to finish.
    pub(super) fn start_job(&self) {
        self.shared.lock().is_job_requested = true;
        self.shared.state_changed.notify_one();
    }

    /// Waits up to `timeout` for the job to finish, or indefinitely if it is `None`, and returns whether the job has
    /// finished. If the job panicked, the panic resumes on the calling thread.
    pub(super) fn wait_for_job(&self, timeout: Option<Duration>) -> bool {
        let mut state = self.shared.lock();
        let state_changed = &self.shared.state_changed;
        let is_running = |state: &mut State| state.outcome.is_none();

        state.is_loop_waiting = true;
        state = match timeout {
            Some(Duration::ZERO) => state,
            Some(timeout) => {
                let (state, _timed_out) =
                    state_changed.wait_timeout_while(state, timeout, is_running).expect(NOT_POISONED_MESSAGE);
                state
            }
            None => state_changed.wait_while(state, is_running).expect(NOT_POISONED_MESSAGE),
        };
        state.is_loop_waiting = false;

        let outcome = state.outcome.take();
        drop(state);

        match outcome {
            Some(Ok(())) => true,
            Some(Err(panic)) => resume_unwind(panic),
            None => false,
        }
    }
}

impl Drop for DiskThread {
    fn drop(&mut self) {
        self.shared.lock().should_stop = true;
        self.shared.state_changed.notify_one();
    }
}

impl Shared {
    /// Blocks until a job is requested, and clears that request. Returns false if the thread should stop instead.
    fn wait_for_request(&self) -> bool {
        let is_idle = |state: &mut State| !state.is_job_requested && !state.should_stop;
        let mut state = self.state_changed.wait_while(self.lock(), is_idle).expect(NOT_POISONED_MESSAGE);
        mem::take(&mut state.is_job_requested)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect(NOT_POISONED_MESSAGE)
    }
}

const NOT_POISONED_MESSAGE: &str = "the lock is never poisoned";
