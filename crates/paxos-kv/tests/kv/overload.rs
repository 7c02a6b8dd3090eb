//! Tests a client that has more concurrent callers than its session can hold. A session allows up to `WINDOW`
//! unacknowledged commands, and also limits the size of their stored responses. Beyond these limits, the node rejects
//! commands with `TooManyUnderWay`.
//!
//! The node is a real `Machine` on the test's own thread, and it responds only when the test tells it to, so the order
//! of events doesn't depend on timing.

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

/// A state machine that records the order in which the callers' commands are executed.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct ExecutionOrder(Vec<usize>);

impl StateMachine for ExecutionOrder {
    const NAME: &'static str = "order";
    /// The caller's number, the length of the response to return, and padding that enlarges the command.
    type Command = (usize, usize, String);
    type Query = ();
    type Answer = String;

    fn apply(&mut self, (caller, response_len, _): Self::Command) -> String {
        self.0.push(caller);
        "x".repeat(response_len)
    }

    fn read(&self, (): ()) -> String {
        String::new()
    }
}

/// A command from the client, and the channel for its response.
type Request = (Command, oneshot::Sender<Reply>);
/// A caller's task, which returns the length of its response.
type Call = JoinHandle<Result<usize, Error>>;

/// A client, and the fake node that it talks to.
struct Harness {
    client: Client,
    /// The requests that the client has sent and the test hasn't taken yet.
    requests: Arc<Mutex<VecDeque<Request>>>,
    machine: Machine<Custom<ExecutionOrder>>,
    /// How many times a command has failed with `TooManyUnderWay`.
    rejections: usize,
    /// How many times the callers' futures have been polled in total.
    polls: Arc<AtomicUsize>,
}

impl Harness {
    fn new() -> Self {
        Self::with_deadline(HOUR)
    }

    /// Creates a harness whose client gives up on a call after `deadline`.
    fn with_deadline(deadline: Duration) -> Self {
        let requests = Arc::<Mutex<VecDeque<Request>>>::default();
        let inbox = Arc::clone(&requests);
        let send_to_node: AskOwn = Arc::new(move |request| {
            let (sender, receiver) = oneshot::channel();
            if let Ask::Execute(command) = request {
                inbox.lock().unwrap().push_back((command, sender));
            }
            Ok(receiver)
        });

        // The client calls the fake node directly, so it never uses this address or retries on a timeout.
        let config = Config { deadline, attempt: HOUR, ..Config::new([].into(), "ours".into()) };
        let nodes = [(NodeId(1), std::net::SocketAddr::from(([127, 0, 0, 1], 0)).into())].into();
        let runtime = paxos_kv::client::Runtime::start("test".into()).unwrap();
        let client = Client::in_process(nodes, &config, NodeId(1), runtime, move || Some(Arc::clone(&send_to_node)));

        Self { client, requests, machine: Machine::with(Custom::default()), rejections: 0, polls: Arc::default() }
    }

    /// Spawns a caller that executes one command, which has `padding_len` bytes of padding and returns `response_len`
    /// bytes.
    fn spawn_caller(&self, caller: usize, response_len: usize, padding_len: usize) -> Call {
        let client = self.client.clone();
        let polls = Arc::clone(&self.polls);
        tokio::spawn(async move {
            let operation =
                Custom::<ExecutionOrder>::operation(&(caller, response_len, "x".repeat(padding_len))).unwrap();
            let mut call = pin!(client.execute(operation));
            let counted_call = poll_fn(|context| {
                polls.fetch_add(1, Relaxed);
                call.as_mut().poll(context)
            });

            let Outcome::Found(Found::Value(Some(response))) = counted_call.await? else {
                panic!("expected an answer")
            };
            Ok(paxos_codec::decode::<String>(response.as_slice()).unwrap().len())
        })
    }

    /// Lets the callers run until they are all blocked, and returns the requests that they have sent.
    async fn take_requests(&self) -> Vec<Request> {
        // The callers are all blocked once yielding to them no longer causes any polls.
        loop {
            let polls_before = self.polls.load(Relaxed);
            yield_now().await;
            yield_now().await;
            if self.polls.load(Relaxed) == polls_before {
                return self.requests.lock().unwrap().drain(..).collect();
            }
        }
    }

    /// Applies a command to the node's state machine, and counts it if it is rejected.
    fn execute(&mut self, command: Command) -> Outcome {
        let outcome = apply(&mut self.machine, &[command]).remove(0);
        self.rejections += usize::from(outcome == Outcome::Failed(Failure::TooManyUnderWay));
        outcome
    }

    /// Executes each request and sends its response.
    fn respond(&mut self, requests: impl IntoIterator<Item = Request>) {
        for (command, sender) in requests {
            let _ = sender.send(Reply::Done(self.execute(command))); // the caller may have been dropped
        }
    }

    /// Responds to the request that opens the session, and returns the requests that follow it.
    async fn open_session(&mut self) -> Vec<Request> {
        let open_request = self.take_requests().await;
        self.respond(open_request);
        self.take_requests().await
    }

    /// Passes all requests to `serve` until every call has finished, and returns the lengths of the responses.
    async fn run_to_completion(
        &mut self,
        calls: Vec<Call>,
        mut serve: impl FnMut(&mut Self, Vec<Request>),
    ) -> Vec<usize> {
        let deadline = Deadline::after(WAIT_LIMIT);
        let mut lengths = Vec::new();
        for call in calls {
            while !call.is_finished() {
                deadline.check("all callers end");
                let requests = self.take_requests().await;
                serve(self, requests);
            }
            lengths.push(call.await.unwrap().unwrap());
        }
        lengths
    }

    fn execution_order(&self) -> Vec<usize> {
        self.machine.state().machine().0.clone()
    }
}

#[tokio::test]
async fn callers_with_large_responses_are_executed_in_order() {
    let mut harness = Harness::new();
    let lengths: Vec<_> = (0..1_200).map(|caller| if caller % 4 == 3 { 0 } else { 64_000 }).collect();
    let calls = lengths.iter().enumerate().map(|(caller, length)| harness.spawn_caller(caller, *length, 0)).collect();

    assert_eq!(harness.run_to_completion(calls, Harness::respond).await, lengths);
    assert_eq!(harness.execution_order(), Vec::from_iter(0..1_200));
    assert!(
        (1..lengths.len()).contains(&harness.rejections),
        "{}: the client must learn the length",
        harness.rejections
    );
}

/// The first response to each command is lost, so the client retries. Duplicates of all the commands so far also keep
/// arriving, in reverse order.
#[tokio::test]
async fn a_rejected_and_retried_command_is_executed_only_once() {
    let mut harness = Harness::new();
    let calls = (0..40).map(|caller| harness.spawn_caller(caller, 200_000, 0)).collect();

    let mut seen_commands = Vec::new();
    let serve = |harness: &mut Harness, requests: Vec<Request>| {
        for (command, sender) in requests {
            let outcome = harness.execute(command.clone());
            let is_first_attempt = !seen_commands.contains(&command);
            sender.send(if is_first_attempt { Reply::Unknown } else { Reply::Done(outcome) }).unwrap();
            if is_first_attempt {
                seen_commands.push(command);
                for duplicate in seen_commands.iter().rev() {
                    harness.execute(duplicate.clone());
                }
            }
        }
    };
    harness.run_to_completion(calls, serve).await;

    let mut order = harness.execution_order();
    order.sort_unstable();
    assert!(harness.rejections > 0);
    assert_eq!(order, Vec::from_iter(0..40));
}

#[tokio::test]
async fn polls_per_caller_stay_about_constant_in_a_large_burst() {
    let mut polls_per_10k_commands = Vec::new();
    for caller_count in [500, 10_000] {
        let mut harness = Harness::new();
        let calls = (0..caller_count).map(|caller| harness.spawn_caller(caller, 0, 0)).collect();
        harness.run_to_completion(calls, Harness::respond).await;
        assert_eq!(harness.execution_order(), Vec::from_iter(0..caller_count));
        polls_per_10k_commands.push(harness.polls.load(Relaxed) * (10_000 / caller_count));
    }

    // The large burst may need at most 50% more polls per command than the small one.
    let [small_burst, large_burst] = polls_per_10k_commands[..] else { unreachable!() };
    assert!(2 * large_burst <= 3 * small_burst, "polls for 10,000 commands: {polls_per_10k_commands:?}");
}

#[tokio::test]
async fn large_commands_are_queued_in_the_client() {
    let mut harness = Harness::new();
    let calls = (0..50).map(|caller| harness.spawn_caller(caller, 0, 250_000)).collect();

    // The client sends only about 8 MiB of commands at a time.
    let first_requests = harness.open_session().await;
    assert_eq!(first_requests.len(), (8_usize << 20).div_ceil(250_000));

    harness.respond(first_requests);
    harness.run_to_completion(calls, Harness::respond).await;
    assert_eq!(harness.execution_order(), Vec::from_iter(0..50));
}

#[tokio::test]
async fn dropped_callers_do_not_block_the_others() {
    let mut harness = Harness::new();
    let window = WINDOW as usize;
    let mut calls: Vec<_> = (0..3 * window).map(|caller| harness.spawn_caller(caller, 0, 0)).collect();
    assert_eq!(harness.open_session().await.len(), window, "these requests get no answer");

    // Half of the aborted callers hold a permit, which is a place in the window. The other half are still waiting for
    // one, or are granted one after they have been aborted.
    for call in calls.drain(..2 * window) {
        call.abort();
    }

    harness.run_to_completion(calls, Harness::respond).await;
    assert_eq!(harness.execution_order(), Vec::from_iter(2 * window..3 * window));
}

#[tokio::test]
async fn callers_keep_their_order_when_the_session_expires() {
    let mut harness = Harness::new();
    let calls = (0..1_500).map(|caller| harness.spawn_caller(caller, 0, 0)).collect();
    let first_requests = harness.open_session().await;

    // Evict the client's session before its first requests are executed.
    apply(&mut harness.machine, &vec![Command::Open { nonce: 0 }; MAX_SESSIONS]);
    harness.respond(first_requests);

    harness.run_to_completion(calls, Harness::respond).await;
    assert_eq!(harness.execution_order(), Vec::from_iter(0..1_500));
}

/// A queued caller stops waiting once only a quarter of its time is left. This test frees the window just then, so
/// those callers must fail without sending their commands. On a slow machine, the deadline may expire at any step.
#[tokio::test]
async fn a_command_that_is_queued_for_too_long_is_never_sent() {
    let mut harness = Harness::with_deadline(Duration::from_secs(1));
    let mut calls: Vec<_> = (0..WINDOW as usize + 100).map(|caller| harness.spawn_caller(caller, 0, 0)).collect();
    let first_requests = harness.open_session().await;

    std::thread::sleep(Duration::from_millis(750));
    harness.respond(first_requests);

    for call in calls.split_off(WINDOW as usize) {
        let result = call.await.unwrap();
        assert!(matches!(result, Err(Error::NotDone(_))), "{result:?}");
    }
}

/// A timeout that never expires during a test.
const HOUR: Duration = Duration::from_secs(3_600);
