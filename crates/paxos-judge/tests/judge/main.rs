//! Tests the linearizability checker on histories with known verdicts, and compares it with a brute-force search on
//! small random ones. This file holds the shorthand for building histories.

mod brute_force;
mod format;
mod known_verdicts;
mod long_histories;
mod many_clients;
mod random_histories;
mod revisions;

use paxos_judge::{Action, Before, Call, End};

/// A call on the key `k`.
fn call(client: u64, start_time: u64, end: End, action: Action) -> Call {
    Call { client, key: "k".into(), action, invoke: start_time, end }
}

/// A call on the key `k` that returned successfully.
fn ok(client: u64, start_time: u64, return_time: u64, action: Action) -> Call {
    call(client, start_time, End::Returned(return_time), action)
}

/// A read that returned `result`, where `None` means that the key was absent.
fn get(result: Option<&str>) -> Action {
    Action::Get { result: result.map(str::to_owned) }
}

fn put(value: &str) -> Action {
    Action::put(value)
}

fn append(suffix: &str) -> Action {
    Action::append(suffix)
}

/// A compare-and-swap that expects `expect`, where `None` means an absent key. `swapped` is its result.
fn cas(expect: Option<&str>, value: &str, swapped: bool) -> Action {
    let expect = expect.map(str::to_owned);
    Action::CompareAndSwap { expect, value: value.into(), swapped, before: Before::default() }
}
