//! The Basic Paxos types as the labs use them, with a single letter (`char`) as the value.

/// A vote: a ballot and the letter voted for.
pub type Vote = paxos_messages::Vote<char>;
/// An input to a node, such as a message, a client request or a timeout.
pub type Event = paxos_messages::single::Event<char>;
/// What a node does in response to an event: the messages, disk records, timers and outputs that it produces.
pub type Effects = paxos_messages::single::Effects<char>;
/// A record on a node's disk.
pub type Record = paxos_messages::single::Record<char>;
/// A message between two nodes.
pub type Message = paxos_messages::single::Message<char>;
