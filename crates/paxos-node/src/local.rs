//! The local side of a process: its inbox, its clock, and the clients that wait for an answer.

use std::{
    collections::VecDeque,
    sync::mpsc::RecvTimeoutError,
    time::{Duration, Instant},
};

use paxos_process::{Event, EventOf, NodeSet, Overdue, Process, TimerOp};

use crate::{
    Answers, Clock, Inbox,
    clients::{ClientRequest, Input, PendingRequests, QueuedInput, Reservation},
    leases::Quarantine,
    network::Network,
};

/// The inbox, the timers and the waiting clients of one process.
pub struct Local<P: Process, A: Answers<P>> {
    inbox: Inbox<P, A>,
    /// Inputs that were taken from the inbox, but are not in a batch yet.
    arrived: VecDeque<QueuedInput<P, A>>,
    /// The events of the node itself that wait for an overdue timer, such as its messages to itself.
    own: Vec<EventOf<P>>,
    /// The last look at the clock, while inputs wait for the timers that were overdue then.
    looked: Option<Instant>,
    /// The places of the inputs in the current batch. They limit its size.
    taken: Vec<Reservation>,
    clock: Clock<P::Timer>,
    answers: A,
    pending: PendingRequests<A::Reply>,
    batch_limit: usize,
    stopping: bool,
    /// The nodes whose connections were closed after their last messages in the current batch.
    closed: NodeSet,
    /// Whether the current batch has messages of other nodes.
    has_heard: bool,
    /// The connections of a [`Node`](crate::Node), which the thread of the process serves.
    network: Option<Network>,
    seclusion: Quarantine<P>,
}

impl<P: Process, A: Answers<P>> Local<P, A> {
    /// Creates the local side of a process. A batch takes inputs from `inbox` in order, until it has `batch_limit`
    /// events. `answers` decides which output answers which client.
    ///
    /// # Panics
    ///
    /// If `batch_limit` is 0, because no event would ever be handled.
    #[must_use]
    pub fn new(inbox: Inbox<P, A>, clock: Clock<P::Timer>, answers: A, batch_limit: usize) -> Self {
        assert!(batch_limit > 0, "`batch_limit` must be at least 1");
        let (arrived, own, taken, pending) = (VecDeque::new(), Vec::new(), Vec::new(), PendingRequests::new());
        let (looked, stopping, closed, has_heard, network) = (None, false, NodeSet::EMPTY, false, None);
        Self {
            inbox,
            arrived,
            own,
            looked,
            taken,
            clock,
            answers,
            pending,
            batch_limit,
            stopping,
            closed,
            has_heard,
            network,
            seclusion: Quarantine::until(None),
        }
    }

    /// Serves `network` while the process waits for inputs.
    pub(crate) fn serving(self, network: Network) -> Self {
        Self { network: Some(network), ..self }
    }

    /// Passes no message to the process before the end of `seclusion`.
    pub(crate) fn secluded(self, seclusion: Quarantine<P>) -> Self {
        Self { seclusion, ..self }
    }

    /// Lets the connections write the messages that `pass` passes to them.
    pub(crate) fn write(&self, pass: &mut dyn FnMut()) {
        write(self.network.as_ref(), pass);
    }

    /// Whether the process must end, because a caller has stopped it, or because no caller is left that could send an
    /// input.
    pub(crate) const fn is_stopping(&self) -> bool {
        self.stopping
    }

    /// Sets and cancels timers for the process, which has handled a batch.
    pub(crate) fn timers(&mut self, operations: &mut Vec<TimerOp<P::Timer>>, process: &P) {
        if operations.is_empty() && self.closed.is_empty() && !self.has_heard {
            return;
        }
        let (now, awaited) = (Instant::now(), |timer| process.awaited(timer));
        for operation in operations.drain(..) {
            let is_late = self.seclusion.end().is_some()
                && matches!(operation, TimerOp::Set(timer) if process.wait(timer).is_some());
            self.clock.apply_for(operation, process, if is_late { self.seclusion.timer_start(now) } else { now });
        }
        if std::mem::take(&mut self.has_heard) {
            self.clock.hear(awaited, now);
        }
        std::mem::take(&mut self.closed).iter().for_each(|node| self.clock.hurry(node, awaited, now));
    }

    /// Sends each output to the clients whose requests it answers.
    pub(crate) fn outputs(&mut self, outputs: &mut Vec<P::Output>) {
        let Self { answers, pending, network, .. } = self;
        for output in outputs.drain(..) {
            answers.answered(output, &mut |token, reply| pending.respond(token, reply));
        }
        if pending.has_responses() {
            write(network.as_ref(), &mut || pending.flush());
        }
    }

    /// Adds the request for a snapshot to `batch`, if the process can make one.
    pub(crate) fn snapshot(&self, batch: &mut Vec<EventOf<P>>) {
        batch.extend(self.answers.snapshot().map(Event::Request));
    }

    /// Adds the request to hand over to `batch`, if the process leads and another node can do so.
    pub(crate) fn hand_over(&mut self, batch: &mut Vec<EventOf<P>>) {
        batch.extend(self.answers.hand_over().map(Event::Request));
    }

    /// Adds the waiting inputs to `batch`, up to its limit. Does not wait for more.
    ///
    /// Timers that are due come first, and inputs can have to wait for them: see [`Overdue`]. This includes the events
    /// that `batch` already has.
    pub(crate) fn take(&mut self, batch: &mut Vec<EventOf<P>>, process: &P) {
        self.take_after(Some(Duration::ZERO), batch, process);
    }

    /// Waits for an input or a timer, but not longer than `limit`. Then adds events to `batch`, like `take`. If the
    /// process is stopping, this returns at once.
    pub(crate) fn wait(&mut self, batch: &mut Vec<EventOf<P>>, limit: Option<Duration>, process: &P) {
        let timer = self.clock.next_deadline().map(|deadline| deadline.saturating_duration_since(Instant::now()));
        self.take_after([timer, limit].into_iter().flatten().min(), batch, process);
    }

    fn take_after(&mut self, limit: Option<Duration>, batch: &mut Vec<EventOf<P>>, process: &P) {
        if self.stopping {
            return;
        }
        if batch.is_empty() {
            self.taken.clear();
        }
        let limit = self.seclude(batch, limit);
        let now = self.looked.take().unwrap_or_else(|| self.collect(limit));
        let Overdue { first, admits_messages, admits_requests, .. } = Overdue::of(process, self.clock.overdue(now));
        if admits_messages {
            batch.splice(..0, self.own.drain(..));
        } else {
            self.own.append(batch);
        }
        if let Some(timer) = first {
            self.clock.fire(timer, process);
            batch.insert(0, Event::Timeout(timer));
        }
        let mut waiting = VecDeque::new();
        while admits_messages && !self.stopping && batch.len() < self.batch_limit {
            match self.arrived.pop_front() {
                Some(posted)
                    if !admits_requests
                        && !matches!(posted.input, Input::Messages { .. } | Input::PeerDisconnected { .. }) =>
                {
                    waiting.push_back(posted);
                }
                Some(QueuedInput { input, reservation: place }) => {
                    self.taken.push(place);
                    self.admit(input, batch, process);
                }
                None => break,
            }
        }
        waiting.append(&mut self.arrived);
        self.arrived = waiting;
        // Inputs also wait if the timer has taken their place in the batch.
        self.looked = Some(now).filter(|_| !admits_requests || first.is_some() && !self.arrived.is_empty());
        let Self { pending, answers, .. } = self;
        pending.remove_abandoned(|token| answers.forget(token));
    }

    /// Applies the seclusion to the events of the node itself. Returns how long the node may wait for further inputs.
    fn seclude(&mut self, batch: &mut Vec<EventOf<P>>, limit: Option<Duration>) -> Option<Duration> {
        let Some(end) = self.seclusion.end() else { return limit };
        let now = Instant::now();
        self.seclusion.filter(batch, now);
        limit.into_iter().chain([end.saturating_duration_since(now)]).min()
    }

    /// Takes inputs from the inbox, and then returns the time. Waits for the first one, but not longer than `limit`.
    fn collect(&mut self, limit: Option<Duration>) -> Instant {
        if self.arrived.is_empty() {
            match self.receive(limit) {
                Ok(posted) => self.arrived.push_back(posted),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => self.stopping = true,
            }
        } else {
            self.network.iter().for_each(Network::read_incoming);
        }
        let room = self.batch_limit.saturating_sub(self.arrived.len());
        self.arrived.extend(self.inbox.0.try_iter().take(room));
        Instant::now()
    }

    /// Waits for the next input, but not longer than `limit`.
    fn receive(&self, limit: Option<Duration>) -> Result<QueuedInput<P, A>, RecvTimeoutError> {
        let inbox = &self.inbox;
        match (&self.network, limit) {
            (None, None) => Ok(inbox.0.recv()?),
            (None, Some(limit)) => inbox.0.recv_timeout(limit),
            (Some(network), Some(Duration::ZERO)) => {
                network.read_incoming();
                inbox.0.try_recv().map_err(|_| RecvTimeoutError::Timeout)
            }
            // Inputs of this program can arrive without a pause, and the connections must be read nevertheless.
            (Some(network), _) if let Ok(posted) = inbox.0.try_recv() => {
                network.read_incoming();
                Ok(posted)
            }
            (Some(network), None) => Ok(network.serve_until(inbox.next())),
            (Some(network), Some(limit)) => network.serve_for(limit, inbox.next()).ok_or(RecvTimeoutError::Timeout),
        }
    }

    fn admit(&mut self, input: Input<P, A>, batch: &mut Vec<EventOf<P>>, process: &P) {
        match input {
            Input::PeerDisconnected { from } => _ = self.closed.insert(from),
            Input::Messages { from, messages } => {
                (self.closed, self.has_heard) = (self.closed.without(from), true);
                batch.extend(messages.into_iter().map(|message| Event::Receive { from, message }));
            }
            Input::Requests { connection, requests } => {
                for ClientRequest { id, request, bytes } in requests {
                    if self.pending.is_operator(connection) && !self.answers.concerns_node(&request) {
                        self.pending.reject_operator_request(connection, id);
                    } else if let Some(token) = self.pending.add(connection, id, bytes) {
                        self.request(token, request, batch, process);
                    }
                }
            }
            Input::Local { request, reply } if reply.is_closed() && self.answers.ends_with_caller(&request) => {}
            Input::Local { request, reply } => {
                if let Some(token) = self.pending.add_local(reply) {
                    self.request(token, request, batch, process);
                }
            }
            Input::Connected { connection, is_operator, responses: answers } => {
                self.pending.add_client(connection, is_operator, answers);
            }
            Input::Disconnected { connection } => self.pending.remove_client(connection),
            Input::Inspect(visit) => visit(process),
            Input::DiskJobFinished => {} // it only ends the wait for an input
            Input::Stop => self.stopping = true,
        }
    }

    /// Answers a request at once, or adds it to `batch`.
    fn request(&mut self, token: u64, ask: A::Ask, batch: &mut Vec<EventOf<P>>, process: &P) {
        match self.answers.at_once(&ask, process) {
            Some(reply) => {
                self.pending.respond(token, reply);
                write(self.network.as_ref(), &mut || self.pending.flush());
            }
            None => batch.push(Event::Request(self.answers.ask(token, ask))),
        }
    }
}

fn write(network: Option<&Network>, pass: &mut dyn FnMut()) {
    match network {
        Some(network) => network.write_outgoing(pass),
        None => pass(),
    }
}
