//! The start of a node, from its options to a running process. [`paxos_host::start`] decides, and these files act.

mod life;

mod facts;
mod leader;
mod listen_address;
mod log;
mod refusal;
mod restore;
mod scout;

mod companions;
pub(crate) mod host;
mod run;
