//! A tokio runtime that runs on a dedicated thread.
//!
//! A connection only makes progress while its runtime is running. A client that is used from several runtimes, or from
//! none, therefore needs a runtime that is always running.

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

/// A runtime that keeps running until its last clone is dropped. It is public for use by `paxos-server`.
#[doc(hidden)]
#[derive(Clone)]
pub struct Runtime {
    pub(super) handle: Handle,
    /// Dropping the last clone of this sender stops the runtime's thread.
    _shutdown_sender: Arc<oneshot::Sender<()>>,
}

impl Runtime {
    /// Starts the runtime on a new thread with the given name.
    ///
    /// # Errors
    ///
    /// If the operating system can't provide the thread, or the resources that the runtime needs for I/O.
    pub fn start(name: String) -> io::Result<Self> {
        let (shutdown_sender, shutdown_receiver) = oneshot::channel();
        let (handle_sender, handle_receiver) = mpsc::channel();

        // Build the runtime on the new thread. Otherwise the caller would have to drop it if spawning the thread
        // failed, which isn't allowed in async code.
        thread::Builder::new().name(name).spawn(move || {
            match Builder::new_current_thread().enable_all().build() {
                Ok(runtime) => {
                    let _ = handle_sender.send(Ok(runtime.handle().clone())); // the caller is waiting for this
                    let _ = runtime.block_on(shutdown_receiver);
                }
                Err(error) => drop(handle_sender.send(Err(error))),
            }
        })?;

        let handle = handle_receiver.recv().map_err(io::Error::other)??;
        Ok(Self { handle, _shutdown_sender: Arc::new(shutdown_sender) })
    }

    /// Polls `future` on the caller's thread, but registers its connections, timers and tasks with this runtime.
    pub async fn enter<F: Future>(&self, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|context| {
            let _entered = self.handle.enter();
            future.as_mut().poll(context)
        })
        .await
    }

    /// Runs `future` on this runtime until it completes or the caller drops the returned future. Use this for a future
    /// that holds a lock or a position in a queue, because it would block all other callers if its own caller's runtime
    /// became idle.
    pub async fn run<T: Send + 'static>(&self, future: impl Future<Output = T> + Send + 'static) -> T {
        let mut task = AbortOnDrop(self.handle.spawn(future));
        // The task can't have been cancelled, because this call keeps both the task and its runtime alive.
        (&mut task.0).await.unwrap_or_else(|error| resume_unwind(error.into_panic()))
    }
}

/// Aborts a task when dropped.
struct AbortOnDrop<T>(JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
