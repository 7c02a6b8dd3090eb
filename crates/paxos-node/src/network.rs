//! Runs the tasks of a node's connections on the thread of its process.
//!
//! To wake another thread takes longer than to read a request and to send its proposal. So the thread of the process
//! serves the connections itself: while it waits for an input, and after it has sent something. A write then wakes only
//! one thread on each node.
//!
//! The process can be busy for a long time, for example if its disk hangs. Peers and clients must not take this for a
//! broken connection. So a second thread, the *relief*, serves the connections until the first one is back.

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

/// The tasks of all connections. Dropping this value ends the relief, and closes the connections.
pub(crate) struct Network {
    shared: Arc<Shared>,
    relief: Thread,
    /// The end of a wait. A new timer for each wait would need a system call.
    alarm: RefCell<Pin<Box<Sleep>>>,
}

struct Shared {
    /// Any thread can run its tasks, but only one at a time.
    runtime: Runtime,
    /// Counts how often the thread of the process has begun or ended to serve. So the number is odd while it serves.
    changes: AtomicU64,
    /// Tells the relief that the thread of the process is back.
    is_back: Notify,
    /// Locked while the relief serves.
    relieving: Mutex<()>,
}

impl Network {
    /// Starts `task`, and the relief with this name. The relief ends after the returned network was dropped, and
    /// panics if `task` has.
    pub(crate) fn start(
        name: String,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<(Self, JoinHandle<()>)> {
        let runtime = Builder::new_current_thread().enable_io().enable_time().event_interval(TASKS).build()?;
        let task = runtime.spawn(task);
        let alarm = {
            let _inside = runtime.enter();
            RefCell::new(Box::pin(sleep(Duration::ZERO)))
        };
        let (changes, is_back, relieving) = Default::default();
        let shared = Arc::new(Shared { runtime, changes, is_back, relieving });
        let of_relief = Arc::clone(&shared);
        let relief = thread::Builder::new().name(name).spawn(move || {
            of_relief.relieve();
            task.abort();
            if let Err(Ok(panic)) = of_relief.runtime.block_on(task).map_err(JoinError::try_into_panic) {
                resume_unwind(panic);
            }
        })?;
        Ok((Self { shared, relief: relief.thread().clone(), alarm }, relief))
    }

    /// Serves the connections until `done` is ready.
    pub(crate) fn serve_until<T>(&self, done: impl Future<Output = T>) -> T {
        let mut result = None;
        self.serve(pin!(async { result = Some(done.await) }));
        result.expect("the future is ready")
    }

    /// Takes a trait object, because the scheduler of tokio is compiled again for each type of future.
    fn serve(&self, done: Pin<&mut dyn Future<Output = ()>>) {
        let Shared { runtime, changes, is_back, relieving } = &*self.shared;
        changes.fetch_add(1, SeqCst);
        is_back.notify_one();
        drop(relieving.lock()); // while the relief has the runtime, a pause of this thread would run no task
        runtime.block_on(done);
        changes.fetch_add(1, SeqCst);
        self.relief.unpark();
    }

    /// Serves the connections until `done` is ready, but not longer than `limit`.
    pub(crate) fn serve_for<T>(&self, limit: Duration, done: impl Future<Output = T>) -> Option<T> {
        let mut alarm = self.alarm.borrow_mut();
        self.serve_until(async {
            alarm.as_mut().reset(Instant::now() + limit);
            select! {
                biased;
                result = done => Some(result),
                () = alarm.as_mut() => None,
            }
        })
    }

    /// Lets the tasks write what `pass` passes to them. Does not wait for a socket. `pass` runs in the runtime, where
    /// it can wake a task without a system call.
    pub(crate) fn write(&self, pass: &mut dyn FnMut()) {
        self.serve_until(async {
            pass();
            yield_now().await;
        });
    }

    /// Lets the tasks read what has arrived. The first pause finds the sockets with data, and their tasks run in the
    /// second.
    pub(crate) fn read(&self) {
        self.serve_until(async {
            yield_now().await;
            yield_now().await;
        });
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.shared.changes.store(ENDED, SeqCst);
        self.shared.is_back.notify_one();
        self.relief.unpark();
    }
}

impl Shared {
    fn relieve(&self) {
        let changes = || self.changes.load(SeqCst);
        while let Some(seen) = Some(changes()).filter(|seen| *seen != ENDED) {
            // The relief polls, because a signal before each sync would wake it for every write.
            thread::sleep(AWAY);
            let relieving = self.relieving.lock();
            match changes() {
                now if now != seen => {}
                now if now % 2 == 1 => {
                    drop(relieving);
                    thread::park(); // the node is idle
                }
                _ => self.runtime.block_on(async {
                    while changes() == seen {
                        self.is_back.notified().await;
                    }
                }),
            }
        }
    }
}

/// The relief takes over when the thread of the process has not served the connections for once or twice this time.
const AWAY: Duration = Duration::from_millis(10);
/// The number of tasks that can run before the process gets their inputs. Each connection has one.
const TASKS: u32 = 8192;
/// In place of the number of changes: the process has ended.
const ENDED: u64 = u64::MAX;

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use tokio::sync::mpsc::unbounded_channel;

    use super::*;

    #[test]
    fn the_relief_serves_only_while_the_process_is_busy() {
        let ((ask, mut asked), (answer, answers)) = (unbounded_channel(), channel());
        let task = async move {
            while asked.recv().await == Some(()) {
                answer.send(thread::current().id()).unwrap();
            }
        };
        let (network, relief) = Network::start("relief".into(), task).unwrap();
        let answered = || answers.recv_timeout(Duration::from_secs(20));
        for _ in 0..2 {
            ask.send(()).unwrap();
            assert_eq!(answered(), Ok(relief.thread().id()));
            network.write(&mut || ask.send(()).unwrap());
            assert!(answers.try_recv().is_ok(), "the task has run, also if the relief has just served");
            let served = network.serve_until(async {
                ask.send(()).unwrap();
                sleep(3 * AWAY).await; // lets the relief park
                answered()
            });
            assert_eq!(served, Ok(thread::current().id()));
        }
        for limit in [AWAY, Duration::ZERO, AWAY] {
            assert_eq!(network.serve_for(Duration::from_secs(1_000), yield_now()), Some(()));
            let start = Instant::now();
            assert_eq!(
                network.serve_for(limit, async { sleep(Duration::from_secs(20)).await }),
                None,
                "the alarm can move to an earlier time"
            );
            assert!(limit <= start.elapsed());
        }
        drop(network);
        relief.join().unwrap();
        assert!(ask.is_closed(), "the tasks have ended");
    }
}
