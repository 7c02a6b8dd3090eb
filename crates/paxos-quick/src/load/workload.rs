//! The workload of the load generator: either a fixed list of commands or an endless generated mix.

use std::{
    collections::{BTreeSet, VecDeque},
    str::FromStr,
    sync::{Mutex, MutexGuard},
};

use paxos_judge::{Action, Call, End, Generator, Kind};
use paxos_kv::{
    Found, Operation, Outcome, Query,
    client::{Client, Error},
    history::{answered, operation},
};
use paxos_text::{first_word, without_comment};

/// An operation for a client to execute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The key to operate on.
    pub key: String,
    /// What to do with the key.
    pub action: Action,
}

impl Step {
    /// Executes the operation, and returns its action with the store's response filled in.
    ///
    /// # Errors
    ///
    /// The same as for [`Client::execute`].
    pub async fn execute(&self, client: &Client) -> Result<Action, Error> {
        let outcome = match operation(&self.key, &self.action) {
            Operation::Read(Query::Get { key }) => Outcome::Found(Found::Value(client.get(key).await?)),
            operation => client.execute(operation).await?,
        };
        // `answered` fills the outcome into the action, and returns `None` if their kinds don't match.
        answered(&self.action, &outcome)
            .ok_or_else(|| Error::Unknown("the response does not match the request".to_owned()))
    }

    /// Converts the operation and its result into a call for the history.
    pub fn into_call(self, client: u64, result: Result<Action, Error>, invoked_at: u64, returned_at: u64) -> Call {
        let end = match &result {
            Ok(_) => End::Returned(returned_at),
            Err(Error::Unknown(_)) => End::Unknown,
            Err(Error::NotDone(_) | Error::Failed(_)) => End::Failed(returned_at),
        };
        Call { client, key: self.key, action: result.unwrap_or(self.action), invoke: invoked_at, end }
    }
}

/// Returns a read of every key in `history`. At the end of a run, these reads reveal any lost writes. A key is skipped
/// if every operation on it failed, because nothing was written to it.
pub fn final_reads(history: &[Call]) -> Vec<Step> {
    let possibly_executed = history.iter().filter(|call| !matches!(call.end, End::Failed(_)));
    let keys: BTreeSet<&String> = possibly_executed.map(|call| &call.key).collect();
    keys.into_iter().map(|key| Step { key: key.clone(), action: Action::get() }).collect()
}

/// Parses `put KEY VALUE`, `append KEY VALUE`, `cas KEY EXPECTED VALUE`, `delete KEY` or `get KEY`.
///
/// The value is the rest of the line, up to a comment that starts with ` # `. An expected value of `-` means that the
/// key must not have a value. Quotes around a whole key or value are removed, so a key can contain spaces and a value
/// can be empty.
impl FromStr for Step {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let parse_error = |problem: &str| {
            Err(format!(
                "invalid command {line:?}: {problem}. Expected put KEY VALUE, append KEY VALUE, \
                 cas KEY EXPECTED VALUE, delete KEY or get KEY"
            ))
        };

        let Some(verb) = first_word(without_comment(line)) else { return parse_error("it is empty") };
        let Some(key) = first_word(verb.rest) else { return parse_error("the key is missing") };
        let arguments = key.rest;
        let key = key.text.to_owned();

        let action = match verb.text {
            "put" | "append" | "cas" if arguments.is_empty() => return parse_error("the value is missing"),
            "put" => Action::put(parse_value(arguments)),
            "append" => Action::append(parse_value(arguments)),
            "cas" => {
                let Some(expected) = first_word(arguments).filter(|expected| !expected.rest.is_empty()) else {
                    return parse_error("cas requires an expected value and a new value");
                };
                let expects_no_value = expected.text == "-" && !expected.is_quoted;
                Action::compare_and_swap(
                    (!expects_no_value).then(|| expected.text.to_owned()),
                    parse_value(expected.rest),
                )
            }
            "delete" | "get" if !arguments.is_empty() => return parse_error("unexpected text after the key"),
            "delete" => Action::delete(),
            "get" => Action::get(),
            _ => return parse_error("unknown command"),
        };
        Ok(Self { key, action })
    }
}

/// Parses the value at the end of a command, removing any quotes that enclose all of it.
fn parse_value(rest: &str) -> String {
    match first_word(rest) {
        Some(word) if word.is_quoted && word.rest.is_empty() => word.text.to_owned(),
        _ => rest.to_owned(),
    }
}

/// A queue of operations that the clients share. Whichever client is free takes the next one.
///
/// The operations either come from a fixed list, in order, or are generated until the clients are stopped.
pub struct Workload(Mutex<Source>);

/// Where a workload's operations come from.
enum Source {
    Fixed(VecDeque<Step>),
    Generated(MixGenerator),
}

/// The parameters of a generated workload. All clients share the same few keys, and every write has a unique value.
pub struct Mix {
    /// The prefix of every key.
    pub key_prefix: String,
    /// The number of keys.
    pub keys: u64,
    /// The size of a value, in bytes.
    pub value_size: usize,
    /// The percentage of operations that are writes.
    pub write_percent: u64,
    /// The kinds of write to pick from. Listing a kind several times makes it more likely.
    pub write_kinds: &'static [Kind],
    /// The number of operations after which a key is retired and replaced by one with a new name. All keys are also
    /// replaced after every few operations with an unknown outcome. This keeps each key's history short enough to check
    /// in seconds. With `None`, keys are never replaced.
    pub retire_after: Option<u64>,
}

impl Mix {
    /// Creates a mix in which 75% of the operations are writes, of all kinds.
    pub const fn with_all_write_kinds(keys: u64, value_size: usize) -> Self {
        Self {
            key_prefix: String::new(),
            keys,
            value_size,
            write_percent: 75,
            write_kinds: ALL_WRITE_KINDS,
            retire_after: None,
        }
    }
}

/// The state of a generated workload.
struct MixGenerator {
    mix: Mix,
    /// Gives each write a unique value, and renames keys as they are retired.
    generator: Generator,
    /// The sequence number of the next operation.
    next_index: u64,
    unknown_outcomes: u64,
}

impl Workload {
    /// Creates a workload that consists of exactly these operations.
    pub fn fixed(steps: Vec<Step>) -> Self {
        Self(Mutex::new(Source::Fixed(steps.into())))
    }

    /// Creates an endless workload of generated operations.
    pub fn generated(mix: Mix) -> Self {
        let generator = Generator::new(mix.value_size, mix.retire_after);
        Self(Mutex::new(Source::Generated(MixGenerator { mix, generator, next_index: 0, unknown_outcomes: 0 })))
    }

    fn lock(&self) -> MutexGuard<'_, Source> {
        self.0.lock().expect("no thread panics while it holds the lock")
    }

    /// Takes the next operation, if there is one.
    pub fn next_step(&self) -> Option<Step> {
        match &mut *self.lock() {
            Source::Fixed(steps) => steps.pop_front(),
            Source::Generated(generated) => Some(generated.next_step()),
        }
    }

    /// Records that an operation had an unknown outcome. A generated workload may then replace its keys, as described
    /// for [`Mix::retire_after`].
    pub(super) fn record_unknown_outcome(&self) {
        if let Source::Generated(generated) = &mut *self.lock() {
            generated.unknown_outcomes += 1;
            if generated.unknown_outcomes.is_multiple_of(UNKNOWN_OUTCOMES_PER_RENAME) {
                generated.generator.rename_keys();
            }
        }
    }
}

impl MixGenerator {
    /// Generates the next operation. Its kind and its choice of key are derived from its sequence number.
    fn next_step(&mut self) -> Step {
        let Mix { key_prefix, keys, write_percent, write_kinds, .. } = &self.mix;
        let index = self.next_index;
        let random_bits = scramble(self.next_index);
        self.next_index += 1;

        // Different parts of the random number pick the kind of write, whether to write at all, and the key.
        let write_kind = write_kinds[(random_bits >> 16) as usize % write_kinds.len()];
        let kind = if random_bits % 100 < *write_percent { write_kind } else { Kind::Get };
        // Appends use their own keys, which no other write overwrites.
        let key_group = if kind == Kind::Append { "log" } else { "key" };
        let key = format!("{key_prefix}{key_group}-{:03}", (random_bits >> 32) % keys);

        let (key, action) = self.generator.next(&key, kind, index);
        Step { key, action }
    }
}

/// All kinds of write, weighted as 80% puts, 10% appends, 5% deletes and 5% compare-and-swaps.
pub const ALL_WRITE_KINDS: &[Kind] = &{
    let mut kinds = [Kind::Put; 20];
    kinds[0] = Kind::Delete;
    kinds[1] = Kind::CompareAndSwap;
    kinds[2] = Kind::Append;
    kinds[3] = Kind::Append;
    kinds
};

/// All keys are replaced after this many operations with an unknown outcome, unless `retire_after` is `None`.
const UNKNOWN_OUTCOMES_PER_RENAME: u64 = 5;

/// Deterministically maps a number to one that looks random, using SplitMix64 (Steele, Lea, Flood, 2014).
const fn scramble(number: u64) -> u64 {
    let mut mixed = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_writes_follow_the_mix() {
        let generate = |write_kinds| {
            let mix = Mix {
                key_prefix: "mine-".into(),
                keys: 10,
                value_size: 256,
                write_percent: 100,
                write_kinds,
                retire_after: None,
            };
            let workload = Workload::generated(mix);
            (0..1_000).map(|_| workload.next_step().unwrap()).collect::<Vec<_>>()
        };

        let is_full_size_put: fn(&Step) -> bool =
            |step| matches!(&step.action, Action::Put { value, .. } if value.len() == 256);
        assert!(generate(&[Kind::Put]).iter().all(is_full_size_put));

        let is_swap: fn(&Step) -> bool = |step| matches!(step.action, Action::CompareAndSwap { .. });
        for is_of_kind in [is_full_size_put, is_swap, |step| matches!(step.action, Action::Append { .. })] {
            assert!(generate(ALL_WRITE_KINDS).iter().any(is_of_kind));
        }

        assert!(generate(ALL_WRITE_KINDS).iter().all(|step| step.key.starts_with("mine-")));
    }

    #[test]
    fn keys_are_retired_after_enough_uses_or_unknown_outcomes() {
        let workload = Workload::generated(Mix {
            retire_after: Some(50),
            write_kinds: &[Kind::Put],
            ..Mix::with_all_write_kinds(1, 8)
        });
        let next_key = || workload.next_step().unwrap().key;

        // The number after the dot counts how often the key has been replaced.
        for _ in 1..50 {
            assert_eq!(next_key(), "key-000.0");
        }
        assert_eq!(next_key(), "key-000.1");

        for _ in 0..UNKNOWN_OUTCOMES_PER_RENAME {
            workload.record_unknown_outcome();
        }
        assert_eq!(next_key(), "key-000.2");
    }

    #[test]
    fn commands_are_parsed_with_quotes_and_comments() {
        let assert_parses = |line: &str, key: &str, action: Action| {
            assert_eq!(line.parse(), Ok(Step { key: key.to_owned(), action }), "{line}");
        };
        let cas = |expected: Option<&str>| Action::compare_and_swap(expected.map(str::to_owned), "v w");

        assert_parses("put k v w", "k", Action::put("v w"));
        assert_parses(" append  k  v w ", "k", Action::append("v w"));
        assert_parses("cas k a v w", "k", cas(Some("a")));
        assert_parses("cas k - v w", "k", cas(None));
        assert_parses("put colour \"light blue\"", "colour", Action::put("light blue"));
        assert_parses("put size 5   # in metres", "size", Action::put("5"));
        assert_parses("put\tshape\tround", "shape", Action::put("round"));
        assert_parses("put 'my key' \"\"", "my key", Action::put(""));
        assert_parses("put k \"a\" and \"b\"", "k", Action::put("\"a\" and \"b\""));
        assert_parses("put k \"a # b\" # c", "k", Action::put("a # b"));
        assert_parses("put k don't", "k", Action::put("don't"));
        assert_parses("cas k \"old value\" 'v w'", "k", cas(Some("old value")));
        assert_parses("cas k '-' v w", "k", cas(Some("-")));
        assert_parses("delete k", "k", Action::delete());
        assert_parses("get k", "k", Action::get());

        for invalid_line in ["", "put", "put k", "cas k v", "get", "get k v", "delete k v", "pot k v", "put k # v"] {
            assert!(invalid_line.parse::<Step>().is_err(), "{invalid_line}");
        }
    }
}
