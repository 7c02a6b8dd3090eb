//! Builds the batches of events for the event loop, and routes the process's outputs back to its clients.
//!
//! The *process* is the protocol's state machine. Its events come from two sources: the inbox, which holds peers'
//! messages and clients' requests, and its timers. Each pending request is identified by a *token*, which [`Answers`]
//! hands back along with the response.
//!
//! Overdue timers take precedence over inputs, so that a leader never serves a read after its lease has expired.

use std::{
    collections::VecDeque,
    sync::mpsc::RecvTimeoutError,
    time::{Duration, Instant},
};

use paxos_process::{BatchOrder, Event, EventOf, NodeSet, Process, TimerOp};

use crate::{
    Answers, Clock, Inbox,
    clients::{ClientRequest, Input, PendingRequests, QueuedInput, Reservation},
    leases::Quarantine,
    network::Network,
};

/// The node-local state around a process: its inbox, its timers and the clients that are waiting for a response.
pub struct Local<P: Process, A: Answers<P>> {
    inbox: Inbox<P, A>,
    /// Inputs that have been taken from the inbox but not yet added to a batch.
    queued_inputs: VecDeque<QueuedInput<P, A>>,
    /// Events from this node, such as its messages to itself, that have to wait until an overdue timer has fired.
    deferred_events: Vec<EventOf<P>>,
    /// The last clock reading, kept for as long as inputs are waiting for the timers that were overdue at that time.
    saved_clock_reading: Option<Instant>,
    /// The inbox capacity that the current batch's inputs occupy. Holding on to it limits the size of the batch.
    inbox_reservations: Vec<Reservation>,
    clock: Clock<P::Timer>,
    /// Translates client requests into the process's requests, and its outputs into responses.
    answers: A,
    pending_requests: PendingRequests<A::Reply>,
    /// The number of events at which a batch stops taking inputs.
    batch_limit: usize,
    is_stopping: bool,
    /// The peers whose connections closed after their last message in the current batch.
    disconnected_peers: NodeSet,
    /// Whether the current batch contains messages from other nodes.
    has_peer_messages: bool,
    /// A [`Node`](crate::Node)'s connections, whose I/O runs on the process's thread.
    network: Option<Network>,
    /// Withholds messages after a restart, for as long as a lease that this node confirmed earlier may still be valid.
    quarantine: Quarantine<P>,
}

impl<P: Process, A: Answers<P>> Local<P, A> {
    /// Creates the local state for a process. Each batch takes inputs from `inbox`, in order, until it holds
    /// `batch_limit` events. `answers` matches the process's outputs to client requests.
    ///
    /// # Panics
    ///
    /// If `batch_limit` is 0, because no event would ever be handled.
    #[must_use]
    pub fn new(inbox: Inbox<P, A>, clock: Clock<P::Timer>, answers: A, batch_limit: usize) -> Self {
        assert!(batch_limit > 0, "`batch_limit` must be at least 1");

        Self {
            inbox,
            queued_inputs: VecDeque::new(),
            deferred_events: Vec::new(),
            saved_clock_reading: None,
            inbox_reservations: Vec::new(),
            clock,
            answers,
            pending_requests: PendingRequests::new(),
            batch_limit,
            is_stopping: false,
            disconnected_peers: NodeSet::EMPTY,
            has_peer_messages: false,
            network: None,
            quarantine: Quarantine::until(None),
        }
    }

    /// Attaches the node's connections, so that their I/O runs while the process waits for inputs.
    pub(crate) fn with_network(self, network: Network) -> Self {
        Self { network: Some(network), ..self }
    }

    /// Withholds all messages from the process until `quarantine` is over.
    pub(crate) fn with_quarantine(self, quarantine: Quarantine<P>) -> Self {
        Self { quarantine, ..self }
    }

    /// Calls `enqueue`, which passes messages to the connections, and then lets the connections write them.
    pub(crate) fn write_to_network(&self, enqueue: &mut dyn FnMut()) {
        write_to_network(self.network.as_ref(), enqueue);
    }

    /// Returns whether the process must stop, either because that was requested or because no sender is left that could
    /// supply an input.
    pub(crate) const fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    /// Forgets the measured gaps between peers' messages, because this node has been paused.
    pub(crate) fn forget_silences(&mut self) {
        self.clock.forget_silences();
    }

    /// Applies the timer operations from the batch that `process` has just handled, and adapts the running timers to
    /// the messages and disconnections in that batch.
    pub(crate) fn update_timers(&mut self, operations: &mut Vec<TimerOp<P::Timer>>, process: &P) {
        if operations.is_empty() && self.disconnected_peers.is_empty() && !self.has_peer_messages {
            return;
        }

        let now = Instant::now();
        let awaited_senders = |timer| process.awaited(timer);
        for operation in operations.drain(..) {
            // A timer that waits for messages must not start running until the quarantine is over.
            let is_postponed = self.quarantine.end().is_some()
                && matches!(operation, TimerOp::Set(timer) if process.wait(timer).is_some());
            let start = if is_postponed { self.quarantine.timer_start(now) } else { now };
            self.clock.apply_with_pacing(operation, process, start);
        }

        if std::mem::take(&mut self.has_peer_messages) {
            // Recording the arrival lets the clock extend its timeouts for slow peers.
            self.clock.on_message(awaited_senders, now);
        }
        // A peer that has disconnected has probably crashed, so shorten the timers that wait for it.
        for peer in std::mem::take(&mut self.disconnected_peers).iter() {
            self.clock.on_disconnect(peer, awaited_senders, now);
        }
    }

    /// Drains `outputs` and responds to the client requests that they complete.
    pub(crate) fn deliver_outputs(&mut self, outputs: &mut Vec<P::Output>) {
        let Self { answers, pending_requests, network, .. } = self;
        for output in outputs.drain(..) {
            answers.answered(output, &mut |token, response| pending_requests.respond(token, response));
        }
        if pending_requests.has_responses() {
            write_to_network(network.as_ref(), &mut || pending_requests.flush());
        }
    }

    /// Returns whether to drop `message` instead of sending it. See [`Answers::withholds`].
    pub(crate) fn withholds(&mut self, message: &P::Message) -> bool {
        self.answers.withholds(message)
    }

    /// Adds a snapshot request to `batch`, if the process can take snapshots.
    pub(crate) fn request_snapshot(&self, batch: &mut Vec<EventOf<P>>) {
        batch.extend(self.answers.snapshot().map(Event::Request));
    }

    /// Adds a leadership transfer request to `batch`, if this node is the leader and another node can take over.
    pub(crate) fn request_leadership_transfer(&mut self, batch: &mut Vec<EventOf<P>>) {
        batch.extend(self.answers.transfer_request().map(Event::Request));
    }

    /// Adds the inputs that have already arrived to `batch`, up to the batch limit, without blocking.
    ///
    /// Overdue timers fire first, and inputs may have to wait for them (see [`BatchOrder`]). The same applies to the
    /// events that are already in `batch`.
    pub(crate) fn fill_batch(&mut self, batch: &mut Vec<EventOf<P>>, process: &P) {
        self.fill_batch_with_timeout(Some(Duration::ZERO), batch, process);
    }

    /// Like [`fill_batch`](Self::fill_batch), but first waits up to `timeout` for an input to arrive or a timer to
    /// expire. Returns immediately if the process is stopping.
    pub(crate) fn wait_and_fill_batch(&mut self, batch: &mut Vec<EventOf<P>>, timeout: Option<Duration>, process: &P) {
        let until_next_timer =
            self.clock.next_deadline().map(|deadline| deadline.saturating_duration_since(Instant::now()));
        self.fill_batch_with_timeout([until_next_timer, timeout].into_iter().flatten().min(), batch, process);
    }

    /// Waits up to `timeout` for an input, or indefinitely if it is `None`, and then fills `batch` according to the
    /// rules in [`BatchOrder`].
    fn fill_batch_with_timeout(&mut self, timeout: Option<Duration>, batch: &mut Vec<EventOf<P>>, process: &P) {
        if self.is_stopping {
            return;
        }
        if batch.is_empty() {
            self.inbox_reservations.clear();
        }

        let timeout = self.apply_quarantine(batch, timeout);
        // Read the clock and collect new inputs, unless earlier inputs are still waiting for overdue timers.
        let now = self.saved_clock_reading.take().unwrap_or_else(|| self.collect_inputs(timeout));
        let BatchOrder { first: first_timer, admits_messages, admits_requests, .. } =
            BatchOrder::of(process, self.clock.overdue_timers(now));

        // The earliest overdue timer goes first. The node's own events follow it, unless they must wait for more
        // timers.
        if admits_messages {
            batch.splice(..0, self.deferred_events.drain(..));
        } else {
            self.deferred_events.append(batch);
        }
        if let Some(timer) = first_timer {
            self.clock.mark_fired(timer, process);
            batch.insert(0, Event::Timeout(timer));
        }

        // Add the queued inputs. Those that must wait for a timer keep their place at the front of the queue.
        let mut deferred_inputs = VecDeque::new();
        while admits_messages && !self.is_stopping && batch.len() < self.batch_limit {
            let Some(queued) = self.queued_inputs.pop_front() else { break };
            let is_from_peer = matches!(queued.input, Input::Messages { .. } | Input::PeerDisconnected { .. });
            if admits_requests || is_from_peer {
                let QueuedInput { input, reservation } = queued;
                self.inbox_reservations.push(reservation);
                self.handle_input(input, batch, process);
            } else {
                deferred_inputs.push_back(queued);
            }
        }
        deferred_inputs.append(&mut self.queued_inputs);
        self.queued_inputs = deferred_inputs;

        // Keep this clock reading while inputs are waiting, so that newly expired timers cannot starve them. Inputs
        // also wait if the timer has taken their place in the batch.
        let are_inputs_waiting = !admits_requests || (first_timer.is_some() && !self.queued_inputs.is_empty());
        self.saved_clock_reading = are_inputs_waiting.then_some(now);

        // Forget the requests whose clients have stopped waiting.
        let Self { pending_requests, answers, .. } = self;
        pending_requests.remove_abandoned(|token| answers.forget(token));
    }

    /// Withholds the node's messages to itself during the quarantine, and releases them afterwards. Returns `timeout`,
    /// capped so that the event loop wakes up when the quarantine ends.
    fn apply_quarantine(&mut self, batch: &mut Vec<EventOf<P>>, timeout: Option<Duration>) -> Option<Duration> {
        let Some(quarantine_end) = self.quarantine.end() else { return timeout };
        let now = Instant::now();
        self.quarantine.filter(batch, now);
        timeout.into_iter().chain([quarantine_end.saturating_duration_since(now)]).min()
    }

    /// Moves inputs from the inbox to `queued_inputs`, waiting up to `timeout` if there are none. Returns the time
    /// after doing so, because [`BatchOrder`] requires the clock to be read after the inputs have been collected.
    fn collect_inputs(&mut self, timeout: Option<Duration>) -> Instant {
        if self.queued_inputs.is_empty() {
            match self.receive_input(timeout) {
                Ok(input) => self.queued_inputs.push_back(input),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => self.is_stopping = true,
            }
        } else if let Some(network) = &self.network {
            network.read_incoming();
        }

        let free_capacity = self.batch_limit.saturating_sub(self.queued_inputs.len());
        let receiver = &self.inbox.0;
        self.queued_inputs.extend(receiver.try_iter().take(free_capacity));
        Instant::now()
    }

    /// Waits up to `timeout` for the next input, running the connections' I/O in the meantime.
    fn receive_input(&self, timeout: Option<Duration>) -> Result<QueuedInput<P, A>, RecvTimeoutError> {
        let inbox = &self.inbox;
        let receiver = &inbox.0;
        match (&self.network, timeout) {
            (None, None) => Ok(receiver.recv()?),
            (None, Some(timeout)) => receiver.recv_timeout(timeout),
            (Some(network), Some(Duration::ZERO)) => {
                network.read_incoming();
                receiver.try_recv().map_err(|_| RecvTimeoutError::Timeout)
            }
            // Local callers can keep the inbox permanently non-empty, but the connections still have to be read.
            (Some(network), _) if let Ok(input) = receiver.try_recv() => {
                network.read_incoming();
                Ok(input)
            }
            (Some(network), None) => Ok(network.serve_until(inbox.next())),
            (Some(network), Some(timeout)) => network.serve_for(timeout, inbox.next()).ok_or(RecvTimeoutError::Timeout),
        }
    }

    /// Handles one input, adding any resulting events to `batch`.
    fn handle_input(&mut self, input: Input<P, A>, batch: &mut Vec<EventOf<P>>, process: &P) {
        match input {
            Input::PeerDisconnected { from } => _ = self.disconnected_peers.insert(from),
            Input::Messages { from, messages } => {
                self.disconnected_peers = self.disconnected_peers.without(from);
                self.has_peer_messages = true;
                batch.extend(messages.into_iter().map(|message| Event::Receive { from, message }));
            }
            Input::Requests { connection, requests } => {
                for ClientRequest { id, request, bytes } in requests {
                    // An operator is a client that may only query the node itself.
                    if self.pending_requests.is_operator(connection) && !self.answers.concerns_node(&request) {
                        let reason = "an operator connection can only ask about the node itself";
                        self.pending_requests.reject(connection, id, reason.into());
                    } else if let Some(reason) = self.answers.rejection(&request) {
                        self.pending_requests.reject(connection, id, reason);
                        write_to_network(self.network.as_ref(), &mut || self.pending_requests.flush());
                    } else if let Some(token) = self.pending_requests.add(connection, id, bytes) {
                        self.handle_request(token, request, batch, process);
                    }
                }
            }
            // The caller has stopped waiting, so the request is dropped.
            Input::Local { request, reply } if reply.is_closed() && self.answers.ends_with_caller(&request) => {}
            Input::Local { request, reply } => {
                if let Some(token) = self.pending_requests.add_local(reply) {
                    self.handle_request(token, request, batch, process);
                }
            }
            Input::Connected { connection, is_operator, responses } => {
                self.pending_requests.add_client(connection, is_operator, responses);
            }
            Input::Disconnected { connection } => self.pending_requests.remove_client(connection),
            Input::Inspect(inspect) => inspect(process),
            Input::DiskJobFinished => {} // sent only to wake the event loop
            Input::Stop => self.is_stopping = true,
        }
    }

    /// Responds to a request immediately if that is possible without a step, and otherwise adds it to `batch`.
    fn handle_request(&mut self, token: u64, request: A::Ask, batch: &mut Vec<EventOf<P>>, process: &P) {
        match self.answers.at_once(&request, process) {
            Some(response) => {
                self.pending_requests.respond(token, response);
                write_to_network(self.network.as_ref(), &mut || self.pending_requests.flush());
            }
            None => batch.push(Event::Request(self.answers.ask(token, request))),
        }
    }
}

/// Calls `enqueue` and lets the connections, if there are any, write what it has passed to them.
fn write_to_network(network: Option<&Network>, enqueue: &mut dyn FnMut()) {
    match network {
        Some(network) => network.write_outgoing(enqueue),
        None => enqueue(),
    }
}
