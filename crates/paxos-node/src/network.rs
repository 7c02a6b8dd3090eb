//! Runs a node's connection tasks on the same thread as its *process*, the protocol's state machine. To *serve* the
//! connections means to run these tasks.
//!
//! Waking another thread takes longer than reading a request and sending its proposal. The process's thread therefore
//! serves the connections itself, while it waits for input and after it has sent something. As a result, a write wakes
//! only one thread on each node.
//!
//! The process can be busy for a long time, for example if its disk hangs, and peers and clients must not mistake this
//! for a broken connection. A second thread, the *relief thread*, therefore serves the connections until the process's
//! thread returns.

use std::{
    cell::RefCell,
    io,
    panic::resume_unwind,
    pin::{Pin, pin},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    thread::{self, JoinHandle, Thread},
    time::Duration,
};

use tokio::{
    runtime::{Builder, Runtime},
    select,
    sync::Notify,
    task::{JoinError, yield_now},
    time::{Instant, Sleep, sleep},
};

/// Runs the tasks of all connections. Dropping it stops the relief thread and closes the connections.
pub(crate) struct Network {
    shared: Arc<SharedState>,
    relief_thread: Thread,
    /// The timer for `serve_for`. It is reused because creating a timer for each wait would need a system call.
    timer: RefCell<Pin<Box<Sleep>>>,
}

/// The state shared by the process's thread and the relief thread.
struct SharedState {
    /// Either thread can run the runtime's tasks, but only one at a time.
    runtime: Runtime,
    /// Incremented whenever the process's thread starts or stops serving, so it is odd while that thread is serving.
    transition_count: AtomicU64,
    /// Notifies the relief thread that the process's thread wants the runtime back.
    process_returned: Notify,
    /// Held by the relief thread while it serves.
    relief_lock: Mutex<()>,
}

impl Network {
    /// Spawns `task` and a relief thread called `thread_name`. The thread exits once the returned network is dropped,
    /// and propagates any panic from `task`.
    pub(crate) fn start(
        thread_name: String,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<(Self, JoinHandle<()>)> {
        let runtime =
            Builder::new_current_thread().enable_io().enable_time().event_interval(MAX_TASKS_PER_TICK).build()?;
        let task = runtime.spawn(task);
        let timer = {
            let _runtime_guard = runtime.enter();
            RefCell::new(Box::pin(sleep(Duration::ZERO)))
        };
        let shared = Arc::new(SharedState {
            runtime,
            transition_count: AtomicU64::new(0),
            process_returned: Notify::new(),
            relief_lock: Mutex::new(()),
        });

        let relief_state = Arc::clone(&shared);
        let relief_handle = thread::Builder::new().name(thread_name).spawn(move || {
            relief_state.run_relief_loop();
            // The network has been dropped. Cancel the task, and propagate its panic if it had one.
            task.abort();
            if let Err(Ok(panic)) = relief_state.runtime.block_on(task).map_err(JoinError::try_into_panic) {
                resume_unwind(panic);
            }
        })?;
        Ok((Self { shared, relief_thread: relief_handle.thread().clone(), timer }, relief_handle))
    }

    /// Serves the connections until `future` completes, and returns its output.
    pub(crate) fn serve_until<T>(&self, future: impl Future<Output = T>) -> T {
        let mut result = None;
        self.serve(pin!(async { result = Some(future.await) }));
        result.expect("the future is ready")
    }

    /// Serves the connections until `future` completes. It takes a trait object because tokio's scheduler would
    /// otherwise be compiled again for each type of future.
    fn serve(&self, future: Pin<&mut dyn Future<Output = ()>>) {
        let SharedState { runtime, transition_count: transitions, process_returned, relief_lock } = &*self.shared;
        transitions.fetch_add(1, SeqCst);
        process_returned.notify_one();

        // Wait until the relief thread has released the runtime, or yielding here wouldn't run any tasks.
        drop(relief_lock.lock());
        runtime.block_on(future);

        transitions.fetch_add(1, SeqCst);
        self.relief_thread.unpark();
    }

    /// Serves the connections until `future` completes, or returns `None` after `timeout`.
    pub(crate) fn serve_for<T>(&self, timeout: Duration, future: impl Future<Output = T>) -> Option<T> {
        let mut timer = self.timer.borrow_mut();
        self.serve_until(async {
            timer.as_mut().reset(Instant::now() + timeout);
            select! {
                biased;
                result = future => Some(result),
                () = timer.as_mut() => None,
            }
        })
    }

    /// Calls `enqueue` to hand data to the tasks, and then lets them write it without waiting for any socket. `enqueue`
    /// runs inside the runtime, where it can wake a task without a system call.
    pub(crate) fn write_outgoing(&self, enqueue: &mut dyn FnMut()) {
        self.serve_until(async {
            enqueue();
            yield_now().await;
        });
    }

    /// Lets the tasks read whatever has arrived. The first yield finds the readable sockets, and the second runs their
    /// tasks.
    pub(crate) fn read_incoming(&self) {
        self.serve_until(async {
            yield_now().await;
            yield_now().await;
        });
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.shared.transition_count.store(STOPPED, SeqCst);
        self.shared.process_returned.notify_one();
        self.relief_thread.unpark();
    }
}

impl SharedState {
    /// The relief thread's main loop. It serves the connections whenever the process's thread has been away for too
    /// long, and returns once the network is dropped.
    fn run_relief_loop(&self) {
        let current_count = || self.transition_count.load(SeqCst);
        loop {
            let count_before_sleep = current_count();
            if count_before_sleep == STOPPED {
                return;
            }

            // Poll, because otherwise the process's thread would have to signal this one before each disk sync, and so
            // wake it for every write.
            thread::sleep(RELIEF_POLL_INTERVAL);
            let relief_guard = self.relief_lock.lock();
            match current_count() {
                // The process's thread has started or stopped serving in the meantime, so it isn't stuck.
                current if current != count_before_sleep => {}
                // It has been serving the whole time, so the node is idle. Sleep until it stops serving.
                current if current % 2 == 1 => {
                    drop(relief_guard);
                    thread::park();
                }
                // It has been away the whole time, so take over until it returns.
                _ => self.runtime.block_on(async {
                    while current_count() == count_before_sleep {
                        self.process_returned.notified().await;
                    }
                }),
            }
        }
    }
}

/// How often the relief thread polls. It takes over once the process's thread has been away for one to two intervals.
const RELIEF_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How many tasks may run before the process receives their inputs. Each connection has one task.
const MAX_TASKS_PER_TICK: u32 = 8192;
/// The special value of `transition_count` which means that the network has been dropped.
const STOPPED: u64 = u64::MAX;

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use tokio::sync::mpsc::unbounded_channel;

    use super::*;

    #[test]
    fn the_relief_thread_serves_only_while_the_process_is_busy() {
        // The task responds to each request with the ID of the thread that is running it.
        let (request_sender, mut requests) = unbounded_channel();
        let (response_sender, responses) = channel();
        let task = async move {
            while requests.recv().await == Some(()) {
                response_sender.send(thread::current().id()).unwrap();
            }
        };
        let (network, relief_handle) = Network::start("relief".into(), task).unwrap();
        let next_response = || responses.recv_timeout(Duration::from_secs(20));

        for _ in 0..2 {
            request_sender.send(()).unwrap();
            assert_eq!(next_response(), Ok(relief_handle.thread().id()));

            network.write_outgoing(&mut || request_sender.send(()).unwrap());
            assert!(responses.try_recv().is_ok(), "the task has run, also if the relief has just served");

            let serving_thread = network.serve_until(async {
                request_sender.send(()).unwrap();
                sleep(3 * RELIEF_POLL_INTERVAL).await; // lets the relief thread park
                next_response()
            });
            assert_eq!(serving_thread, Ok(thread::current().id()));
        }

        // `serve_for` reuses one timer, which must work for both later and earlier deadlines.
        for timeout in [RELIEF_POLL_INTERVAL, Duration::ZERO, RELIEF_POLL_INTERVAL] {
            assert_eq!(network.serve_for(Duration::from_secs(1_000), yield_now()), Some(()));
            let start = Instant::now();
            assert_eq!(
                network.serve_for(timeout, async { sleep(Duration::from_secs(20)).await }),
                None,
                "the alarm can move to an earlier time"
            );
            assert!(start.elapsed() >= timeout);
        }

        drop(network);
        relief_handle.join().unwrap();
        assert!(request_sender.is_closed(), "the tasks have ended");
    }
}
