//! Lets a [`Recorder`], which logs a run's events as JSON, act as an observer ([`Watch`]) of a simulated run.

use std::{fmt::Display, io::Write, time::Duration};

use paxos_messages::Observed;
use paxos_process::Event;
use paxos_run::Recorder;
use serde::Serialize;
use serde_json::json;

use crate::{Happening, Watch};

impl<P, W: Write> Watch<P> for Recorder<W>
where
    P: Observed<Message: Display + Serialize, Record: Display, Timer: Display, Request: Display, Output: Display>,
{
    /// Writes an event to the recording. A message is recorded when it arrives, is duplicated or is lost, rather than
    /// when it is sent.
    fn see(&mut self, happening: Happening<'_, P>) {
        match happening {
            Happening::Delivered(packet) => self.message("receive", packet.from, packet.to, &packet.message),
            Happening::Dropped(packet) => self.message("dropped", packet.from, packet.to, &packet.message),
            Happening::Duplicated(packet) => self.message("duplicated", packet.from, packet.to, &packet.message),
            Happening::Asked(node, request) => self.input::<P>(node, &Event::Request(request.clone())),
            Happening::Fired(node, timer) => self.input::<P>(node, &Event::Timeout(timer)),
            Happening::Wrote(node, record) => self.wrote(node, record),
            Happening::Synced(node) => self.synced(node),
            Happening::Told(node, output) => self.told(node, output),
            Happening::Crashed(node, lost_records) => {
                self.event(node, json!({"ev": "crashed", "forgets": lost_records}));
            }
            // The node has lost its disk.
            Happening::Lost(node) => self.event(node, json!({"ev": "lost"})),
            Happening::Restarted(node, _) => self.event(node, json!({"ev": "restart"})),
            Happening::Cut(from, to) => self.event(to, json!({"ev": "cut", "from": from.to_string()})),
            Happening::Healed(from, to) => self.event(to, json!({"ev": "healed", "from": from.to_string()})),
            Happening::Sent(_) | Happening::TimerSet(..) | Happening::Fact(..) => {}
        }
    }

    /// Sets the timestamp of the events that follow.
    fn at(&mut self, now: Duration) {
        self.set_time(now);
    }
}
