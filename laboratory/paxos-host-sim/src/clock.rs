//! A single-threaded async executor that runs in virtual time.
//!
//! Each thread of a real node, client or operator becomes an async task here, so that its code reads from top to
//! bottom. Only one task runs at a time, in the order of the scheduled wake-ups, so a seed always produces the same
//! run.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    future::poll_fn,
    pin::Pin,
    rc::Rc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use paxos_sim::timed::EventQueue;

/// The virtual time and the tasks of one run.
#[derive(Default)]
pub(crate) struct Clock {
    now: Cell<Duration>,
    /// The scheduled wake-ups, ordered by time.
    event_queue: RefCell<EventQueue<TaskId>>,
    /// The future of each task, or `None` if the task has finished or is currently being polled.
    tasks: RefCell<Vec<Option<TaskFuture>>>,
    current_task: Cell<TaskId>,
}

type TaskFuture = Pin<Box<dyn Future<Output = ()>>>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TaskId {
    index: usize,
}

impl Clock {
    pub(crate) fn now(&self) -> Duration {
        self.now.get()
    }

    pub(crate) fn spawn(&self, future: impl Future<Output = ()> + 'static) -> TaskId {
        let task = TaskId { index: self.tasks.borrow().len() };
        self.tasks.borrow_mut().push(Some(Box::pin(future)));
        self.schedule_wake_up(task, self.now());
        task
    }

    /// Cancels a task other than the current one, at the point where it is waiting.
    pub(crate) fn cancel(&self, task: TaskId) {
        self.tasks.borrow_mut()[task.index] = None;
    }

    /// Cancels all tasks. They hold references to the world that owns this clock, so without this call its memory would
    /// leak.
    pub(crate) fn cancel_all(&self) {
        self.tasks.take();
    }

    /// Whether a task other than the current one is still running.
    pub(crate) fn is_running(&self, task: TaskId) -> bool {
        self.tasks.borrow()[task.index].is_some()
    }

    /// Advances the time to the next wake-up, and runs that task until it waits again.
    pub(crate) fn step(&self) {
        let (wake_nanos, task) =
            self.event_queue.borrow_mut().next_before(u64::MAX).expect("every waiting task has a deadline");
        self.now.set(Duration::from_nanos(wake_nanos));
        self.current_task.set(task);

        // Take the future out while it is polled, because it may spawn or cancel other tasks.
        let Some(mut future) = self.tasks.borrow_mut()[task.index].take() else { return };
        if future.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
            self.tasks.borrow_mut()[task.index] = Some(future);
        }
    }

    pub(crate) async fn sleep(&self, duration: Duration) {
        self.wait_for(self.now() + duration, || None::<()>).await;
    }

    /// Creates a mailbox for the current task to read.
    pub(crate) fn new_mailbox<T>(&self) -> Rc<Mailbox<T>> {
        Rc::new(Mailbox { reader: self.current_task.get(), items: RefCell::default() })
    }

    /// Schedules `item` to arrive in `mailbox` at the time `arrival`.
    pub(crate) fn post<T>(&self, mailbox: &Mailbox<T>, arrival: Duration, item: T) {
        let mut items = mailbox.items.borrow_mut();
        let position = items.partition_point(|(other_arrival, _)| *other_arrival <= arrival);
        items.insert(position, (arrival, item));
        self.schedule_wake_up(mailbox.reader, arrival);
    }

    /// Returns the next item that has already arrived, without waiting.
    pub(crate) fn try_receive<T>(&self, mailbox: &Mailbox<T>) -> Option<T> {
        mailbox.items.borrow_mut().pop_front_if(|(arrival, _)| *arrival <= self.now()).map(|(_, item)| item)
    }

    /// Waits for the next item, or returns `None` at `deadline`.
    pub(crate) async fn receive<T>(&self, mailbox: &Mailbox<T>, deadline: Duration) -> Option<T> {
        self.wait_for(deadline, || self.try_receive(mailbox)).await
    }

    /// Suspends the current task until `poll` returns a value or `deadline` passes.
    async fn wait_for<T>(&self, deadline: Duration, mut poll: impl FnMut() -> Option<T>) -> Option<T> {
        self.schedule_wake_up(self.current_task.get(), deadline);
        poll_fn(|_| match poll() {
            None if self.now() < deadline => Poll::Pending,
            result => Poll::Ready(result),
        })
        .await
    }

    fn schedule_wake_up(&self, task: TaskId, time: Duration) {
        let wake_nanos = time.max(self.now()).as_nanos() as u64;
        self.event_queue.borrow_mut().enter(wake_nanos, task);
    }
}

/// A queue of items that are in flight to a task, ordered by their arrival times.
pub(crate) struct Mailbox<T> {
    reader: TaskId,
    items: RefCell<VecDeque<(Duration, T)>>,
}

pub(crate) const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}
