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
use paxos_node::{Carried, Config, Durations, Identity, Node, Store};
use paxos_process::{NodeId, NodeSet, Process};
use serde::{Serialize, de::DeserializeOwned};

use self::service::Service;

/// Runs a node until the standard input ends. Its data are in a folder in the current directory, such as `n2`.
///
/// The first line of the input has the name of the cluster, the number of this node, and the addresses of all nodes.
/// The exit code is 1 if a rule has panicked, and 74 if the node cannot use its settings, its disk or its port.
pub fn run(rules: impl FnOnce() -> Rules + Send + 'static) -> ! {
    // The machine of a student can be busy, and its disk can be slow.
    let timeouts = Timeouts { election: Duration::from_millis(500)..=Duration::from_secs(1), ..Timeouts::default() };
    // With an α, the node asks the rules of lab 12 for the voters of each slot. With 3, no client waits for another
    // one.
    let log = |id, nodes| paxos_lab_log::Node::new(id, Cluster { nodes, first: nodes, alpha: Some(3) }, rules());
    run_service(|id, nodes| Service::new(log(id, nodes)), Box::new(move |timer| Timed::length(timer, &timeouts)))
}

/// The same as [`run`], for the node of lab 13.
#[cfg(feature = "project")]
pub fn run_project(design: paxos_project::Design) -> ! {
    use paxos_project::Adapter;

    let lengths = |timer| Adapter::length(timer).expect("a timer of the adapter");
    run_service(move |id, nodes| project::Service::new(Adapter::new(design, id, nodes)), Box::new(lengths))
}

/// A process that answers the requests of `service.rs`.
trait Answering:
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

fn run_service<P: Answering>(
    new: impl FnOnce(NodeId, NodeSet) -> P + Send + 'static,
    durations: Durations<Timer>,
) -> ! {
    panic::set_hook(Box::new(|about| {
        let place = about.location().map(|at| format!(" at line {} of {}", at.line(), at.file())).unwrap_or_default();
        let message = about.payload_as_str().unwrap_or_default().replace('\n', " ");
        // `paxos lab cluster` recognises this line by its first word.
        eprintln!("\npanicked with the message `{message}`{place}");
        exit(1);
    }));
    let settings = stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    thread::spawn(move || {
        if let Err(error) = serve(&settings, new, durations) {
            eprintln!("\n{error}");
        }
        exit(74);
    });
    // This thread calls no rule. So the node ends with the program that has started it, even if a rule never returns.
    _ = io::copy(&mut stdin(), &mut io::sink());
    exit(0)
}

fn serve<P: Answering>(
    settings: &str,
    new: impl FnOnce(NodeId, NodeSet) -> P,
    durations: Durations<Timer>,
) -> Result<(), Box<dyn Error>> {
    let [cluster, id, addresses @ ..] = &settings.split(' ').collect::<Vec<_>>()[..] else {
        return Err("expected a line with the cluster name, this node's ID and every node's address".into());
    };
    let id = NodeId(id.parse()?);
    let addresses = addresses.iter().map(|address| address.parse()).collect::<Result<Vec<SocketAddr>, _>>()?;
    let mut peers: BTreeMap<_, _> = (1..NodeId::LIMIT).map(NodeId).zip(addresses).collect();
    let nodes: NodeSet = peers.keys().copied().collect();
    let (cluster, membership) = ((*cluster).to_owned(), nodes.to_string());
    let identity = Identity { node: id, cluster, membership, protocol: "lab/1".to_owned() };
    let (store, recovered) = Store::open(std::path::Path::new(&id.to_string()), identity.clone())?;
    let config = Config {
        identity,
        listen: peers.remove(&id).ok_or("no address was given for this node")?,
        peers,
        durations,
        answers: Carried::new(|token, request: String| (token, request), Some),
        key: None,
        seed: process::id().into(),
        delay: Duration::ZERO,
    };
    Ok(Node::start(config, new(id, nodes), recovered, store, ())?.join()?)
}
