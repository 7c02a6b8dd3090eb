//! Virtual time, and the tasks that wait in it.
//!
//! Each thread of a real node, client or operator is a task here, so that its code reads from top to bottom. Only one
//! task runs at a time, in the order of the agenda. So a seed always gives the same run.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    future::poll_fn,
    pin::Pin,
    rc::Rc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use paxos_sim::timed::Agenda;

/// The time and the tasks of one run.
#[derive(Default)]
pub(crate) struct Clock {
    now: Cell<Duration>,
    agenda: RefCell<Agenda<Task>>,
    /// A task that has ended, or that runs now, is `None`.
    tasks: RefCell<Vec<Option<Work>>>,
    current: Cell<Task>,
}

type Work = Pin<Box<dyn Future<Output = ()>>>;

/// The name of a task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Task(usize);

impl Clock {
    pub(crate) fn now(&self) -> Duration {
        self.now.get()
    }

    pub(crate) fn spawn(&self, work: impl Future<Output = ()> + 'static) -> Task {
        let task = Task(self.tasks.borrow().len());
        self.tasks.borrow_mut().push(Some(Box::pin(work)));
        self.wake(task, self.now());
        task
    }

    /// Ends another task where it waits.
    pub(crate) fn cancel(&self, task: Task) {
        self.tasks.borrow_mut()[task.0] = None;
    }

    /// Ends all tasks. They refer to their world, so its memory is not freed without this call.
    pub(crate) fn cancel_all(&self) {
        self.tasks.take();
    }

    /// Whether another task still runs.
    pub(crate) fn runs(&self, task: Task) -> bool {
        self.tasks.borrow()[task.0].is_some()
    }

    /// Runs the next task until it waits again.
    pub(crate) fn step(&self) {
        let (at, task) = self.agenda.borrow_mut().next_before(u64::MAX).expect("every waiting task has a deadline");
        self.now.set(Duration::from_nanos(at));
        self.current.set(task);
        let Some(mut work) = self.tasks.borrow_mut()[task.0].take() else { return };
        if work.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
            self.tasks.borrow_mut()[task.0] = Some(work);
        }
    }

    pub(crate) async fn sleep(&self, time: Duration) {
        self.wait(self.now() + time, || None::<()>).await;
    }

    /// A mailbox that the current task reads.
    pub(crate) fn mailbox<T>(&self) -> Rc<Mailbox<T>> {
        Rc::new(Mailbox { reader: self.current.get(), items: RefCell::default() })
    }

    /// Lets `item` arrive at the time `at`.
    pub(crate) fn post<T>(&self, to: &Mailbox<T>, at: Duration, item: T) {
        let mut items = to.items.borrow_mut();
        let place = items.partition_point(|(other, _)| *other <= at);
        items.insert(place, (at, item));
        self.wake(to.reader, at);
    }

    /// The next item that has arrived.
    pub(crate) fn take<T>(&self, from: &Mailbox<T>) -> Option<T> {
        from.items.borrow_mut().pop_front_if(|(at, _)| *at <= self.now()).map(|(_, item)| item)
    }

    /// Waits for the next item, but not beyond `deadline`.
    pub(crate) async fn receive<T>(&self, from: &Mailbox<T>, deadline: Duration) -> Option<T> {
        self.wait(deadline, || self.take(from)).await
    }

    async fn wait<T>(&self, deadline: Duration, mut result: impl FnMut() -> Option<T>) -> Option<T> {
        self.wake(self.current.get(), deadline);
        poll_fn(|_| match result() {
            None if self.now() < deadline => Poll::Pending,
            result => Poll::Ready(result),
        })
        .await
    }

    fn wake(&self, task: Task, at: Duration) {
        self.agenda.borrow_mut().enter(at.max(self.now()).as_nanos() as u64, task);
    }
}

/// Items on their way to a task, each with the time of its arrival.
pub(crate) struct Mailbox<T> {
    reader: Task,
    items: RefCell<VecDeque<(Duration, T)>>,
}

pub(crate) const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}
