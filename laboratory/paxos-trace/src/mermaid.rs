//! Draws a run as a sequence diagram in the Mermaid language, which books, wikis and code hosts can show.
//!
//! Each arrow is a message, at the moment when it arrives or is lost. Arrows of the same phase that follow each other
//! have a common background. `autonumber` numbers the arrows, so that a text can refer to them.

use std::{
    fmt::{Display, Write as _},
    mem::take,
};

use paxos_messages::{Observed, Phase};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Happening, Packet, Watch};

/// Writes a sequence diagram while a run happens.
#[derive(Clone, Debug)]
pub struct Mermaid {
    text: String,
    open: Option<Phase>,
}

impl Mermaid {
    /// An empty diagram of `nodes`.
    #[must_use]
    pub fn new(nodes: NodeSet) -> Self {
        let mut text = String::from("sequenceDiagram\n    autonumber\n");
        for node in nodes {
            _ = writeln!(text, "    participant {node}");
        }
        Self { text, open: None }
    }

    /// The diagram. If it is too long for Mermaid, a comment at its beginning says so.
    #[must_use]
    pub fn finish(mut self) -> String {
        self.close();
        if Self::is_too_long(&self.text) {
            let first = "sequenceDiagram\n".len();
            self.text.insert_str(first, "    %% To render this diagram, raise `maxTextSize` in Mermaid above 50000\n");
        }
        self.text
    }

    /// Whether Mermaid shows an error instead of this diagram. Its limit is 50,000 characters, unless `maxTextSize` in
    /// its configuration is higher.
    #[must_use]
    pub fn is_too_long(diagram: &str) -> bool {
        // JavaScript counts UTF-16 code units.
        50_000 < diagram.encode_utf16().count()
    }

    /// Draws an arrow. The text begins with `label`, or with the name of the phase.
    fn arrow(&mut self, packet: &Packet<impl Display>, phase: Phase, arrow: &str, label: Option<&str>) {
        let Packet { from, to, message } = packet;
        if self.open != Some(phase) {
            self.close();
            self.open = Some(phase);
            _ = writeln!(self.text, "    rect {}", background(phase));
        }
        let text = format!("{}: {message}", label.unwrap_or(phase.name()));
        _ = writeln!(self.text, "        {from}{arrow}{to}: {}", plain(&text));
    }

    fn note(&mut self, node: NodeId, text: &str) {
        self.close();
        _ = writeln!(self.text, "    Note over {node}: {}", plain(text));
    }

    fn close(&mut self) {
        if take(&mut self.open).is_some() {
            self.text += "    end\n";
        }
    }
}

impl<P> Watch<P> for Mermaid
where
    P: Observed<Message: Display, Timer: Display, Request: Display, Output: Display>,
{
    fn see(&mut self, happening: Happening<'_, P>) {
        match happening {
            Happening::Delivered(packet) => self.arrow(packet, P::phase(&packet.message), "->>", None),
            Happening::Dropped(packet) => self.arrow(packet, P::phase(&packet.message), "--x", Some("lost")),
            Happening::Asked(node, request) => self.note(node, &format!("request: {request}")),
            Happening::Fired(node, timer) => self.note(node, &format!("{timer} timer fires")),
            Happening::Told(node, output) => self.note(node, &output.to_string()),
            Happening::Synced(node) => self.note(node, "synced"),
            Happening::Crashed(node, 0) => self.note(node, "crashes"),
            Happening::Crashed(node, 1) => self.note(node, "crashes, loses 1 unsynced record"),
            Happening::Crashed(node, lost) => self.note(node, &format!("crashes, loses {lost} unsynced records")),
            Happening::Lost(node) => self.note(node, "loses its disk"),
            Happening::Restarted(node, _) => self.note(node, "restarts"),
            Happening::Cut(from, to) => self.note(to, &format!("link from {from} cut")),
            Happening::Healed(from, to) => self.note(to, &format!("link from {from} works again")),
            Happening::Sent(_)
            | Happening::Duplicated(_)
            | Happening::TimerSet(..)
            | Happening::Wrote(..)
            | Happening::Fact(..) => {}
        }
    }
}

/// Escapes the characters that have a meaning in Mermaid, and replaces line breaks by spaces.
fn plain(text: &str) -> String {
    let mut plain = String::new();
    for character in text.chars() {
        match character {
            '#' | ';' | '<' | '>' | '&' => _ = write!(plain, "#{};", character as u32),
            '\n' | '\r' => plain.push(' '),
            _ => plain.push(character),
        }
    }
    plain
}

/// The background of a phase. The terminal diagrams of `paxos-sim` use the same colours.
const fn background(phase: Phase) -> &'static str {
    match phase {
        Phase::Elect => "rgba(0, 150, 170, 0.12)",
        Phase::Propose => "rgba(200, 140, 0, 0.14)",
        Phase::Decide => "rgba(160, 60, 170, 0.12)",
        Phase::Learn => "rgba(40, 150, 60, 0.12)",
    }
}
