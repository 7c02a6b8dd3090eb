//! Delivers messages that the replica handles through a dedicated method instead of `step`.

use paxos_process::{EffectsOf, Event, NodeId};

use super::{Log, Service};
use crate::State;

impl<R: Log, S: State> Service<R, S> {
    /// Handles a message as `step` would, but delivers it to the replica through `handler`, which is a method such as
    /// `on_early_heartbeat`.
    pub fn receive_with(
        &mut self,
        handler: fn(&mut R, NodeId, R::Message, &mut EffectsOf<R>),
        from: NodeId,
        message: R::Message,
        out: &mut EffectsOf<Self>,
    ) {
        self.track_time(&Event::Receive { from, message: message.clone() }, out);

        let outputs = out.nested_with_timers(|out| handler(&mut self.replica, from, message, out));
        for output in outputs {
            self.on_replica_output(output, out);
        }

        if let Some(request) = self.next_replica_request() {
            self.drive_replica(Event::Request(request), out);
        }
    }
}
