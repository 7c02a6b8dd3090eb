//! The simulated world that all tasks in a run share: the clock, the checker, the random number generator and the
//! network.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    rc::Rc,
    time::Duration,
};

use paxos_kv::{Ask, Reply};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::{
    checker::Checker,
    clock::Clock,
    node::{Input, Node, Server},
    setup::Setup,
};

/// The shared state of one run.
pub(crate) struct World {
    pub(crate) setup: Setup,
    pub(crate) clock: Rc<Clock>,
    pub(crate) checker: Checker,
    /// The server that is listening at each address.
    pub(crate) servers: RefCell<BTreeMap<String, Rc<Server>>>,
    /// The links that drop all traffic, as `(from, to)` addresses.
    pub(crate) cut_links: RefCell<BTreeSet<(String, String)>>,
    /// The machines that are currently hung.
    pub(crate) paused_machines: RefCell<BTreeSet<String>>,
    rng: RefCell<ChaCha8Rng>,
    /// The maximum network delay of a message in this run.
    max_delay: Duration,
}

/// Why a connection attempt fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConnectError {
    /// No node is listening at the address. The caller finds out without waiting for its timeout.
    Refused,
    /// The traffic is dropped, so the caller waits until its timeout expires.
    TimedOut,
}

/// The machine on which the users and the operator's tools run.
pub(crate) const CLIENT_MACHINE: &str = "desk";

impl World {
    pub(crate) fn new(setup: Setup) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(setup.seed);
        let max_delay_micros = [200, 2_000, 20_000][rng.random_range(0..3)];
        let clock = Rc::<Clock>::default();

        Self {
            setup,
            checker: Checker::new(Rc::clone(&clock)),
            clock,
            servers: RefCell::default(),
            cut_links: RefCell::default(),
            paused_machines: RefCell::default(),
            max_delay: Duration::from_micros(max_delay_micros),
            rng: rng.into(),
        }
    }

    pub(crate) fn now(&self) -> Duration {
        self.clock.now()
    }

    pub(crate) fn random(&self) -> u64 {
        self.rng.borrow_mut().random()
    }

    pub(crate) fn random_duration(&self, range: RangeInclusive<Duration>) -> Duration {
        self.rng.borrow_mut().random_range(range)
    }

    /// Picks a random network delay for one message.
    pub(crate) fn random_delay(&self) -> Duration {
        self.random_duration(self.max_delay / 4..=self.max_delay)
    }

    pub(crate) fn is_cut(&self, from: &str, to: &str) -> bool {
        self.cut_links.borrow().iter().any(|(source, target)| source == from && target == to)
    }

    /// Whether traffic from `from` to `to` is lost, because the link is cut or either machine is paused.
    pub(crate) fn drops_traffic(&self, from: &str, to: &str) -> bool {
        self.is_cut(from, to) || [from, to].iter().any(|machine| self.paused_machines.borrow().contains(*machine))
    }

    /// Returns the server that a connection attempt would reach right now, without taking any virtual time.
    pub(crate) fn try_reach(&self, from: &str, to: &str) -> Result<Rc<Server>, ConnectError> {
        if self.drops_traffic(from, to) {
            Err(ConnectError::TimedOut)
        } else {
            self.servers.borrow().get(to).cloned().ok_or(ConnectError::Refused)
        }
    }

    /// Like [`try_reach`](Self::try_reach), but first waits for two round trips, or for `timeout` if the traffic is
    /// dropped.
    pub(crate) async fn connect(&self, from: &str, to: &str, timeout: Duration) -> Result<Rc<Server>, ConnectError> {
        self.clock.sleep(if self.drops_traffic(from, to) { timeout } else { 4 * self.random_delay() }).await;
        self.try_reach(from, to)
    }

    /// Sends one request and waits for the reply. Returns `None` if the connection closes or no reply arrives within
    /// `timeout`.
    pub(crate) async fn send_request(
        &self,
        from: &str,
        server: &Server,
        request: Ask,
        timeout: Duration,
    ) -> Option<Reply> {
        let response_mailbox = self.clock.new_mailbox();
        if !self.is_cut(from, &server.address) {
            let arrival = self.now() + self.random_delay();
            self.clock.post(&server.inbox, arrival, Input::Request(request, Rc::clone(&response_mailbox)));
        }

        self.clock.receive(&response_mailbox, self.now() + timeout).await?
    }

    /// Returns the node's server, if it is currently listening.
    pub(crate) fn server_of(&self, node: &Rc<Node>) -> Option<Rc<Server>> {
        self.servers.borrow().values().find(|server| Rc::ptr_eq(&server.node, node)).cloned()
    }
}
