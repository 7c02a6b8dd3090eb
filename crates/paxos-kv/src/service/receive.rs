//! Messages for which the replica has a handler outside `step`.

use paxos_process::{EffectsOf, Event, NodeId};

use super::{Log, Service};
use crate::State;

impl<R: Log, S: State> Service<R, S> {
    /// Handles a message like `step`, but passes it to `handler`: a method of the replica, such as
    /// `on_early_heartbeat`.
    pub fn receive_with(
        &mut self,
        handler: fn(&mut R, NodeId, R::Message, &mut EffectsOf<R>),
        from: NodeId,
        message: R::Message,
        out: &mut EffectsOf<Self>,
    ) {
        self.note_time(&Event::Receive { from, message: message.clone() }, out);
        let outputs = out.inside_with_timers(|out| handler(&mut self.replica, from, message, out));
        outputs.into_iter().for_each(|output| self.on_output(output, out));
        if let Some(request) = self.next_request() {
            self.drive(Event::Request(request), out);
        }
    }
}
