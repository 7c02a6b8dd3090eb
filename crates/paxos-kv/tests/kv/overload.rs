//! Tests of a client with more callers than its session has room for. The node is a real `Machine` in the same thread,
//! which answers only when the test says so. So nothing depends on time.

use std::{
    collections::VecDeque,
    future::{Future, poll_fn},
    pin::pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use paxos_kv::{
    Ask, Command, Custom, Failure, Found, MAX_SESSIONS, Machine, Outcome, Reply, StateMachine, WINDOW,
    client::{AskOwn, Client, Config, Error},
};
use paxos_process::NodeId;
use paxos_testbed::{Deadline, WAIT_LIMIT};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::oneshot,
    task::{JoinHandle, yield_now},
};

use crate::apply;

/// The callers whose commands were executed, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Order(Vec<usize>);

impl StateMachine for Order {
    const NAME: &'static str = "order";
    /// The caller, the length of the answer, and padding.
    type Command = (usize, usize, String);
    type Query = ();
    type Answer = String;

    fn apply(&mut self, (caller, length, _): Self::Command) -> String {
        self.0.push(caller);
        "x".repeat(length)
    }

    fn read(&self, (): ()) -> String {
        String::new()
    }
}

type Request = (Command, oneshot::Sender<Reply>);
type Call = JoinHandle<Result<usize, Error>>;

struct Bench {
    client: Client,
    requests: Arc<Mutex<VecDeque<Request>>>,
    machine: Machine<Custom<Order>>,
    refusals: usize,
    /// How often the futures of all callers were polled.
    polls: Arc<AtomicUsize>,
}

impl Bench {
    fn new() -> Self {
        Self::with_deadline(HOUR)
    }

    fn with_deadline(deadline: Duration) -> Self {
        let requests = Arc::<Mutex<VecDeque<Request>>>::default();
        let inbox = Arc::clone(&requests);
        let node: AskOwn = Arc::new(move |ask| {
            let (reply, answer) = oneshot::channel();
            if let Ask::Execute(command) = ask {
                inbox.lock().unwrap().push_back((command, reply));
            }
            Ok(answer)
        });
        let config = Config { deadline, attempt: HOUR, ..Config::new([].into(), "ours".into()) };
        let nodes = [(NodeId(1), std::net::SocketAddr::from(([127, 0, 0, 1], 0)).into())].into();
        let runtime = paxos_kv::client::Runtime::start("test".into()).unwrap();
        let client = Client::beside(nodes, &config, NodeId(1), runtime, move || Some(Arc::clone(&node)));
        Self { client, requests, machine: Machine::with(Custom::default()), refusals: 0, polls: Arc::default() }
    }

    /// Starts a caller. Its result is the length of its answer.
    fn call(&self, caller: usize, answer: usize, padding: usize) -> Call {
        let (client, polls) = (self.client.clone(), Arc::clone(&self.polls));
        tokio::spawn(async move {
            let operation = Custom::<Order>::operation(&(caller, answer, "x".repeat(padding))).unwrap();
            let mut call = pin!(client.execute(operation));
            let counted = poll_fn(|context| {
                polls.fetch_add(1, Relaxed);
                call.as_mut().poll(context)
            });
            let Outcome::Found(Found::Value(Some(answer))) = counted.await? else { panic!("expected an answer") };
            Ok(paxos_codec::decode::<String>(answer.as_slice()).unwrap().len())
        })
    }

    /// Lets the callers run until all of them wait, and returns their requests.
    async fn take(&self) -> Vec<Request> {
        loop {
            let before = self.polls.load(Relaxed);
            yield_now().await;
            yield_now().await;
            if self.polls.load(Relaxed) == before {
                return self.requests.lock().unwrap().drain(..).collect();
            }
        }
    }

    fn execute(&mut self, command: Command) -> Outcome {
        let outcome = apply(&mut self.machine, &[command]).remove(0);
        self.refusals += usize::from(outcome == Outcome::Failed(Failure::TooManyUnderWay));
        outcome
    }

    fn answer(&mut self, requests: impl IntoIterator<Item = Request>) {
        for (command, reply) in requests {
            let _ = reply.send(Reply::Done(self.execute(command))); // the caller may be gone
        }
    }

    /// Answers the request for a session, and returns the requests that follow.
    async fn open(&mut self) -> Vec<Request> {
        let open = self.take().await;
        self.answer(open);
        self.take().await
    }

    /// Passes all requests to `serve` until the calls have ended, and returns their results.
    async fn finish(&mut self, calls: Vec<Call>, mut serve: impl FnMut(&mut Self, Vec<Request>)) -> Vec<usize> {
        let (deadline, mut lengths) = (Deadline::after(WAIT_LIMIT), Vec::new());
        for call in calls {
            while !call.is_finished() {
                deadline.check("all callers end");
                let requests = self.take().await;
                serve(self, requests);
            }
            lengths.push(call.await.unwrap().unwrap());
        }
        lengths
    }

    fn order(&self) -> Vec<usize> {
        self.machine.state().machine().0.clone()
    }
}

#[tokio::test]
async fn callers_with_long_answers_wait_in_order() {
    let mut bench = Bench::new();
    let lengths: Vec<_> = (0..1_200).map(|caller| if caller % 4 == 3 { 0 } else { 64_000 }).collect();
    let calls = lengths.iter().enumerate().map(|(caller, length)| bench.call(caller, *length, 0)).collect();
    assert_eq!(bench.finish(calls, Bench::answer).await, lengths);
    assert_eq!(bench.order(), Vec::from_iter(0..1_200));
    assert!((1..lengths.len()).contains(&bench.refusals), "{}: the client must learn the length", bench.refusals);
}

/// The first answer to each command is lost, and the client repeats it. All copies arrive again later, in reverse
/// order.
#[tokio::test]
async fn a_refused_command_is_executed_once() {
    let mut bench = Bench::new();
    let calls = (0..40).map(|caller| bench.call(caller, 200_000, 0)).collect();
    let mut copies = Vec::new();
    let serve = |bench: &mut Bench, requests: Vec<Request>| {
        for (command, reply) in requests {
            let outcome = bench.execute(command.clone());
            let is_first = !copies.contains(&command);
            reply.send(if is_first { Reply::Unknown } else { Reply::Done(outcome) }).unwrap();
            if is_first {
                copies.push(command);
                copies.iter().rev().for_each(|copy| _ = bench.execute(copy.clone()));
            }
        }
    };
    bench.finish(calls, serve).await;
    let mut order = bench.order();
    order.sort_unstable();
    assert!(0 < bench.refusals);
    assert_eq!(order, Vec::from_iter(0..40));
}

#[tokio::test]
async fn a_burst_costs_no_more_for_each_caller_than_a_few_callers() {
    let mut costs = Vec::new();
    for callers in [500, 10_000] {
        let mut bench = Bench::new();
        let calls = (0..callers).map(|caller| bench.call(caller, 0, 0)).collect();
        bench.finish(calls, Bench::answer).await;
        assert_eq!(bench.order(), Vec::from_iter(0..callers));
        costs.push(bench.polls.load(Relaxed) * (10_000 / callers));
    }
    assert!(2 * costs[1] <= 3 * costs[0], "polls for 10,000 commands: {costs:?}");
}

#[tokio::test]
async fn long_commands_wait_in_the_client() {
    let mut bench = Bench::new();
    let calls = (0..50).map(|caller| bench.call(caller, 0, 250_000)).collect();
    let first = bench.open().await;
    assert_eq!(first.len(), (8_usize << 20).div_ceil(250_000));
    bench.answer(first);
    bench.finish(calls, Bench::answer).await;
    assert_eq!(bench.order(), Vec::from_iter(0..50));
}

#[tokio::test]
async fn dropped_callers_block_no_others() {
    let (mut bench, window) = (Bench::new(), WINDOW as usize);
    let mut calls: Vec<_> = (0..3 * window).map(|caller| bench.call(caller, 0, 0)).collect();
    assert_eq!(bench.open().await.len(), window, "these requests get no answer");
    // Half of them have a place. The others wait, or get a place and do not see it any more.
    calls.drain(..2 * window).for_each(|call| call.abort());
    bench.finish(calls, Bench::answer).await;
    assert_eq!(bench.order(), Vec::from_iter(2 * window..3 * window));
}

#[tokio::test]
async fn callers_keep_their_order_when_the_session_expires() {
    let mut bench = Bench::new();
    let calls = (0..1_500).map(|caller| bench.call(caller, 0, 0)).collect();
    let first = bench.open().await;
    apply(&mut bench.machine, &vec![Command::Open { nonce: 0 }; MAX_SESSIONS]);
    bench.answer(first);
    bench.finish(calls, Bench::answer).await;
    assert_eq!(bench.order(), Vec::from_iter(0..1_500));
}

/// Room becomes free when a quarter of the time is left, or later. On a slow machine, the deadline can end at any step.
#[tokio::test]
async fn a_caller_that_gets_no_room_in_time_is_not_sent() {
    let mut bench = Bench::with_deadline(Duration::from_secs(1));
    let mut calls: Vec<_> = (0..WINDOW as usize + 100).map(|caller| bench.call(caller, 0, 0)).collect();
    let first = bench.open().await;
    std::thread::sleep(Duration::from_millis(750));
    bench.answer(first);
    for call in calls.split_off(WINDOW as usize) {
        let result = call.await.unwrap();
        assert!(matches!(result, Err(Error::NotDone(_))), "{result:?}");
    }
}

const HOUR: Duration = Duration::from_secs(3_600);
