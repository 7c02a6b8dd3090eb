//! Runs the labs' replicated log as a real node. `paxos-node` provides the disk storage, TCP connections and timers, as
//! it does for the key-value store. `cargo paxos lab cluster` starts three of these processes using a student's rules.
//!
//! `service.rs` defines the client requests, and `examples/lab_node.rs` is the executable. `project.rs` and
//! `examples/project_node.rs` are their counterparts for lab 13.

mod service;

#[cfg(feature = "project")]
mod project;

use std::{
    collections::BTreeMap,
    error::Error,
    io::{self, stdin},
    net::SocketAddr,
    panic,
    process::{self, exit},
    thread,
    time::Duration,
};

use paxos_lab_log::{Cluster, Rules};
use paxos_messages::{Timed, Timeouts, multi::Timer};
use paxos_node::{Config, Durations, Identity, Node, Store, TokenCarrying};
use paxos_process::{NodeId, NodeSet, Process};
use serde::{Serialize, de::DeserializeOwned};

use self::service::Service;

const PANIC_EXIT_CODE: i32 = 1;
const IO_ERROR_EXIT_CODE: i32 = 74;

/// Runs a node until standard input is closed. The node keeps its data in a subdirectory of the current directory, such
/// as `n2`.
///
/// The first line of input must contain `new` (at the node's first start) or `restart`, followed by the cluster's name,
/// this node's ID and the addresses of all nodes. The process exits with code 1 if a rule panics, and with code 74 if
/// the node can't use its settings, its disk or its port.
pub fn run(rules: impl FnOnce() -> Rules + Send + 'static) -> ! {
    // The election timeout is long because a student's machine may be busy and its disk may be slow.
    let timeouts = Timeouts { election: Duration::from_millis(500)..=Duration::from_secs(1), ..Timeouts::default() };

    // Setting α makes the node call the lab 12 rules for every slot. With α = 3, no client has to wait for another.
    let new_log = |id, nodes| paxos_lab_log::Node::new(id, Cluster { nodes, first: nodes, alpha: Some(3) }, rules());
    run_service(|id, nodes| Service::new(new_log(id, nodes)), Box::new(move |timer| Timed::length(timer, &timeouts)))
}

/// Like [`run`], but for the node that a student writes in lab 13.
#[cfg(feature = "project")]
pub fn run_project(design: paxos_project::Design) -> ! {
    use paxos_project::Adapter;

    let durations = |timer| Adapter::length(timer).expect("a timer of the adapter");
    run_service(move |id, nodes| project::Service::new(Adapter::new(design, id, nodes)), Box::new(durations))
}

/// A process that serves the requests described in `service.rs`. Each request and its response carry the same `u64`
/// token, by which the driver matches them.
trait TextService:
    Process<
        Message: Serialize + DeserializeOwned + Send,
        Record: Serialize + DeserializeOwned + Send,
        Timer = Timer,
        Request = (u64, String),
        Output = (u64, Option<String>),
    > + Send
    + 'static
{
}

/// Reads the settings from standard input and runs the service on another thread, as described for [`run`].
fn run_service<P: TextService>(
    new_service: impl FnOnce(NodeId, NodeSet) -> P + Send + 'static,
    durations: Durations<Timer>,
) -> ! {
    panic::set_hook(Box::new(|info| {
        let location = match info.location() {
            Some(location) => format!(" at line {} of {}", location.line(), location.file()),
            None => String::new(),
        };
        let message = info.payload_as_str().unwrap_or_default().replace('\n', " ");
        // `paxos lab cluster` recognises this line by its first word.
        eprintln!("\npanicked with the message `{message}`{location}");
        exit(PANIC_EXIT_CODE);
    }));

    let settings = stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    thread::spawn(move || {
        if let Err(error) = serve(&settings, new_service, durations) {
            eprintln!("\n{error}");
        }
        exit(IO_ERROR_EXIT_CODE);
    });

    // This thread never calls a rule, so the node exits with its parent process even if a rule loops forever.
    _ = io::copy(&mut stdin(), &mut io::sink());
    exit(0)
}

/// Parses the `settings` line, opens the data directory and runs the node until it stops.
fn serve<P: TextService>(
    settings: &str,
    new_service: impl FnOnce(NodeId, NodeSet) -> P,
    durations: Durations<Timer>,
) -> Result<(), Box<dyn Error>> {
    let [start @ ("new" | "restart"), cluster_name, id, addresses @ ..] = &settings.split(' ').collect::<Vec<_>>()[..]
    else {
        return Err("expected `new` or `restart`, the cluster name, this node's ID and every node's address".into());
    };

    let id = NodeId(id.parse()?);
    let addresses = addresses.iter().map(|address| address.parse()).collect::<Result<Vec<SocketAddr>, _>>()?;
    let mut peers: BTreeMap<_, _> = (1..NodeId::LIMIT).map(NodeId).zip(addresses).collect();
    let nodes: NodeSet = peers.keys().copied().collect();

    let cluster = (*cluster_name).to_owned();
    let membership = nodes.to_string();
    let identity = Identity { node: id, cluster, membership, protocol: "lab/1".to_owned() };
    let (store, recovered) = if *start == "new" {
        (Store::create(id.to_string(), identity.clone())?, Vec::new())
    } else {
        Store::open(id.to_string(), identity.clone())?
    };

    let config = Config {
        identity,
        listen: peers.remove(&id).ok_or("no address was given for this node")?,
        peers,
        durations,
        answers: TokenCarrying::new(|token, request: String| (token, request), Some),
        key: None,
        seed: process::id().into(),
        delay: Duration::ZERO,
    };

    Ok(Node::start(config, new_service(id, nodes), recovered, store, ())?.join()?)
}
