//! Measures the cost of a decision in the units that the papers use: messages, message delays and disk syncs.
//!
//! The protocol runs in a [timed](paxos_sim::timed) simulation in which each message takes one second, each disk sync
//! takes one millisecond and processing takes no time. A request's latency therefore encodes both counts: its seconds
//! are the message delays, and its milliseconds are the syncs.
//!
//! ```
//! use paxos_messages::{multi::{Output, Request}};
//! use paxos_models::theory::{Price, price};
//! use paxos_multi::{Options, Replica, Tunable, Tuning};
//! use paxos_process::{NodeId, NodeSet};
//! use paxos_quorums::Quorums;
//!
//! let (quorums, leader) = (Quorums::majority(NodeSet::first(5))?, NodeId(1));
//! let before = [(leader, Request::Campaign)];
//! let asked = (leader, Request::Propose('a'));
//! let is_answer = |output: &Output<char>| matches!(output, Output::Chosen { .. });
//! let new_replica = |id| Replica::new(id, quorums, Options::default()).tuned(Tuning::NONE);
//! let found = price(quorums, new_replica, &before, asked, is_answer);
//! assert_eq!(found, Some(Price { messages: 10, delays: 4, syncs: 1, all_syncs: 5 }));
//! # Ok::<(), paxos_quorums::QuorumError>(())
//! ```

use std::{hash::Hash, time::Duration};

use paxos_messages::Observed;
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_sim::timed::{Conditions, simulate_under};
use serde::{Serialize, de::DeserializeOwned};

use crate::simulated::Schedule;

/// The cost of one decision with no faults and no competing requests. The client doesn't run on a node, so its request
/// and the response each add one message and one message delay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Price {
    /// The number of messages between nodes, including those that the client doesn't wait for, plus the client's
    /// request and response. Messages from a node to itself don't count.
    pub messages: u32,
    /// The number of message delays that the client waits for.
    pub delays: u32,
    /// The number of consecutive syncs that the client waits for.
    pub syncs: u32,
    /// The total number of syncs on all disks, including those that the client doesn't wait for.
    pub all_syncs: u32,
}

/// Measures the cost of `measured_request`, or returns `None` if it receives no response.
///
/// The `setup_requests` are made first, and all their effects finish before the measurement starts. The response is the
/// first output that satisfies `is_response` on the node that received the request.
pub fn price<P>(
    quorums: Quorums,
    make: impl Fn(NodeId) -> P,
    setup_requests: &[(NodeId, P::Request)],
    measured_request: (NodeId, P::Request),
    is_response: impl Fn(&P::Output) -> bool + Clone,
) -> Option<Price>
where
    P: Observed<Record: Serialize + DeserializeOwned> + Clone + Eq + Hash,
{
    let (node, _) = measured_request;
    let request_time = REQUEST_INTERVAL * u32::try_from(setup_requests.len()).expect("a few requests");
    let all_requests = setup_requests.iter().cloned().chain([measured_request]);
    let timed_requests = all_requests.zip(0..).map(|((id, request), index)| (REQUEST_INTERVAL * index, id, request));

    let schedule = Schedule::<P, _> {
        quorums,
        make: |id, _| make(id),
        clock: |_, _| UNREACHABLE_TIMEOUT..=UNREACHABLE_TIMEOUT,
        requests: timed_requests.collect(),
        cuts: Vec::new(),
        end: request_time + REQUEST_INTERVAL,
    };

    let mut conditions = Conditions::calm(quorums.members().len());
    for latency in conditions.latency.iter_mut().flatten() {
        *latency = MESSAGE_DELAY.as_nanos() as u64;
    }
    let sync_nanos = SYNC_DELAY.as_nanos() as u64;
    conditions.costs.sync = (sync_nanos, sync_nanos);

    let seed = 0;
    let load = simulate_under(&schedule, conditions, seed, &mut ()).load;
    let (response_time, ..) = load.outputs.iter().find(|(_, id, output)| *id == node && is_response(output))?;
    let elapsed = *response_time - request_time;

    // The client's request and the response add 2 messages and 2 delays.
    Some(Price {
        messages: 2 + load.messages,
        delays: 2 + elapsed.as_secs() as u32,
        syncs: elapsed.subsec_millis(),
        all_syncs: load.syncs,
    })
}

/// The time that a message takes to arrive.
const MESSAGE_DELAY: Duration = Duration::from_secs(1);
/// The time that a disk sync takes.
const SYNC_DELAY: Duration = Duration::from_millis(1);
/// The time between requests. It is long enough for all of a request's effects to finish.
const REQUEST_INTERVAL: Duration = Duration::from_secs(1_000);
/// The duration of every timer. It is longer than any measurement, so no timer fires.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(1_000_000);
