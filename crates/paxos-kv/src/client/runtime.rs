//! A tokio runtime with a thread of its own.
//!
//! A connection works only while its runtime runs. So a client that is used from several runtimes, or from none, needs
//! one that always runs.

use std::{
    future::poll_fn,
    io,
    panic::resume_unwind,
    pin::pin,
    string::String,
    sync::{Arc, mpsc},
    thread,
};

use tokio::{
    runtime::{Builder, Handle},
    sync::oneshot,
    task::JoinHandle,
};

/// For `paxos-server`: a runtime that runs until its last clone is dropped.
#[doc(hidden)]
#[derive(Clone)]
pub struct Runtime {
    pub(super) handle: Handle,
    _running: Arc<oneshot::Sender<()>>,
}

impl Runtime {
    /// Starts a thread with this name.
    ///
    /// # Errors
    ///
    /// If the system refuses the thread, or what it needs to wait for connections.
    pub fn start(name: String) -> io::Result<Self> {
        let (running, stopped) = oneshot::channel();
        let (built, handle) = mpsc::channel();
        // The thread builds the runtime. The caller may be asynchronous, so it could not drop one after an error.
        thread::Builder::new().name(name).spawn(move || {
            match Builder::new_current_thread().enable_all().build() {
                Ok(runtime) => {
                    let _ = built.send(Ok(runtime.handle().clone())); // the caller waits for it
                    let _ = runtime.block_on(stopped);
                }
                Err(error) => drop(built.send(Err(error))),
            }
        })?;
        let handle = handle.recv().map_err(io::Error::other)??;
        Ok(Self { handle, _running: Arc::new(running) })
    }

    /// Polls `future` on the thread of the caller, but gives its connections, timers and tasks to this runtime.
    pub async fn enter<F: Future>(&self, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|context| {
            let _entered = self.handle.enter();
            future.as_mut().poll(context)
        })
        .await
    }

    /// Runs `future` on this runtime, until it ends or the caller drops this call. A future that holds a lock or a
    /// place in a queue needs this: if the runtime of its caller became idle, it would block all other callers.
    pub async fn run<T: Send + 'static>(&self, future: impl Future<Output = T> + Send + 'static) -> T {
        let mut task = Task(self.handle.spawn(future));
        // The task is not cancelled, because this call keeps both the task and its runtime.
        (&mut task.0).await.unwrap_or_else(|error| resume_unwind(error.into_panic()))
    }
}

/// A task that ends when this value is dropped.
struct Task<T>(JoinHandle<T>);

impl<T> Drop for Task<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
