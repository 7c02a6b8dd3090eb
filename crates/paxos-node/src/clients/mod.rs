//! Both ends of a client connection. A request passes through the modules in this order:
//!
//! 1. `client` sends one request at a time, whereas `connection` can have thousands in flight.
//! 2. `serve` receives a client's requests on the node.
//! 3. `mailbox` queues them for the process, together with the messages from peers. `limit` defines the maximum size of
//!    a request.
//! 4. `pending` tracks the requests that are awaiting a response, and `answers` translates between the clients' types
//!    and those of the process.
//! 5. `batch` collects the responses to one client and limits their size. `serve` then sends them back.

mod answers;
mod batch;
mod client;
mod connection;
mod limit;
mod mailbox;
mod pending;
mod serve;

pub use answers::{Answers, Matching, TokenCarrying};
pub use client::Client;
pub use connection::Connection;
pub use limit::{AskError, MAX_REQUEST};
pub use mailbox::{Inbox, MailboxSender, mailbox};

pub(crate) use batch::Answer;
#[cfg(test)]
pub(crate) use batch::ResponseBatch;
pub(crate) use limit::check_request_size;
pub(crate) use mailbox::{Input, QueuedInput, Reservation};
pub(crate) use pending::{ClientRequest, PendingRequests};
pub(crate) use serve::{ClientTimeouts, serve};
