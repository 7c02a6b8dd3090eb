//! What all tasks of a run share: the clock, the judge, the random numbers and the network.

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
    clock::Clock,
    judge::Judge,
    node::{Input, Node, Server},
    setup::Setup,
};

pub(crate) struct World {
    pub(crate) setup: Setup,
    pub(crate) clock: Rc<Clock>,
    pub(crate) judge: Judge,
    /// The node that listens at each address.
    pub(crate) servers: RefCell<BTreeMap<String, Rc<Server>>>,
    /// Connections from the first address to the second one deliver nothing.
    pub(crate) cuts: RefCell<BTreeSet<(String, String)>>,
    /// The machines that hang.
    pub(crate) paused: RefCell<BTreeSet<String>>,
    rng: RefCell<ChaCha8Rng>,
    /// The longest delay of a message.
    slowest: Duration,
}

/// Why there is no connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Miss {
    /// No node listens. The caller learns this at once.
    Refused,
    /// The caller waits until its time is over.
    Silent,
}

/// The machine of the clients and of the operator.
pub(crate) const DESK: &str = "desk";

impl World {
    pub(crate) fn new(setup: Setup) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(setup.seed);
        let clock = Rc::<Clock>::default();
        Self {
            setup,
            judge: Judge::new(Rc::clone(&clock)),
            clock,
            servers: RefCell::default(),
            cuts: RefCell::default(),
            paused: RefCell::default(),
            slowest: Duration::from_micros([200, 2_000, 20_000][rng.random_range(0..3)]),
            rng: rng.into(),
        }
    }

    pub(crate) fn now(&self) -> Duration {
        self.clock.now()
    }

    pub(crate) fn random(&self) -> u64 {
        self.rng.borrow_mut().random()
    }

    pub(crate) fn some_time(&self, range: RangeInclusive<Duration>) -> Duration {
        self.rng.borrow_mut().random_range(range)
    }

    /// The time that the next message needs.
    pub(crate) fn delay(&self) -> Duration {
        self.some_time(self.slowest / 4..=self.slowest)
    }

    pub(crate) fn is_cut(&self, from: &str, to: &str) -> bool {
        self.cuts.borrow().iter().any(|cut| cut.0 == from && cut.1 == to)
    }

    pub(crate) fn is_silent(&self, from: &str, to: &str) -> bool {
        self.is_cut(from, to) || [from, to].iter().any(|machine| self.paused.borrow().contains(*machine))
    }

    /// The node that a call would reach now.
    pub(crate) fn reach(&self, from: &str, to: &str) -> Result<Rc<Server>, Miss> {
        if self.is_silent(from, to) {
            Err(Miss::Silent)
        } else {
            self.servers.borrow().get(to).cloned().ok_or(Miss::Refused)
        }
    }

    /// The same, with the time that it takes.
    pub(crate) async fn call(&self, from: &str, to: &str, limit: Duration) -> Result<Rc<Server>, Miss> {
        self.clock.sleep(if self.is_silent(from, to) { limit } else { 4 * self.delay() }).await;
        self.reach(from, to)
    }

    /// Sends one request. `None` if there is no answer within `limit`.
    pub(crate) async fn ask(&self, from: &str, server: &Server, ask: Ask, limit: Duration) -> Option<Reply> {
        let caller = self.clock.mailbox();
        if !self.is_cut(from, &server.address) {
            self.clock.post(&server.inbox, self.now() + self.delay(), Input::Ask(ask, Rc::clone(&caller)));
        }
        self.clock.receive(&caller, self.now() + limit).await?
    }

    pub(crate) fn server_of(&self, node: &Rc<Node>) -> Option<Rc<Server>> {
        self.servers.borrow().values().find(|server| Rc::ptr_eq(&server.node, node)).cloned()
    }
}
