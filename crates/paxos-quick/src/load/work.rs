//! The operations of clients: given or generated commands.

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

/// One operation that a client has not executed yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The key.
    pub key: String,
    /// The operation on this key.
    pub action: Action,
}

impl Step {
    /// Executes the operation. Returns it with its answer.
    ///
    /// # Errors
    ///
    /// The same as for [`Client::execute`].
    pub async fn execute(&self, client: &Client) -> Result<Action, Error> {
        let outcome = match operation(&self.key, &self.action) {
            Operation::Read(Query::Get { key }) => Outcome::Found(Found::Value(client.get(key).await?)),
            operation => client.execute(operation).await?,
        };
        answered(&self.action, &outcome)
            .ok_or_else(|| Error::Unknown("the response does not match the request".to_owned()))
    }

    /// The operation and its result as a call of a history.
    pub fn call(self, client: u64, result: Result<Action, Error>, invoke: u64, returned: u64) -> Call {
        let end = match &result {
            Ok(_) => End::Returned(returned),
            Err(Error::Unknown(_)) => End::Unknown,
            Err(Error::NotDone(_) | Error::Failed(_)) => End::Failed(returned),
        };
        Call { client, key: self.key, action: result.unwrap_or(self.action), invoke, end }
    }
}

/// Reads of all keys in a history. At the end of a run, they show whether a write is lost. A key is left out if all
/// operations on it have failed, because no value was written to it.
pub fn reads(history: &[Call]) -> Vec<Step> {
    let done = history.iter().filter(|call| !matches!(call.end, End::Failed(_)));
    let keys: BTreeSet<&String> = done.map(|call| &call.key).collect();
    keys.into_iter().map(|key| Step { key: key.clone(), action: Action::get() }).collect()
}

/// Parses `put KEY VALUE`, `append KEY VALUE`, `cas KEY EXPECTED VALUE`, `delete KEY` and `get KEY`. The value is the
/// rest of the line, up to a comment. A comment begins with ` # `. With `-` as the expected value of `cas`, the key
/// must have no value. Quotes around a whole key or value are not a part of it, so that a key can have spaces, and a
/// value can be empty.
impl FromStr for Step {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let wrong = |what: &str| {
            Err(format!(
                "invalid command {line:?}: {what}. Expected put KEY VALUE, append KEY VALUE, cas KEY EXPECTED VALUE, \
                 delete KEY or get KEY"
            ))
        };
        let Some(verb) = first_word(without_comment(line)) else { return wrong("it is empty") };
        let Some(key) = first_word(verb.rest) else { return wrong("the key is missing") };
        let (verb, rest, key) = (verb.text, key.rest, key.text.to_owned());
        let action = match verb {
            "put" | "append" | "cas" if rest.is_empty() => return wrong("the value is missing"),
            "put" => Action::put(value(rest)),
            "append" => Action::append(value(rest)),
            "cas" => {
                let Some(expect) = first_word(rest).filter(|expect| !expect.rest.is_empty()) else {
                    return wrong("cas requires an expected value and a new value");
                };
                let is_absent = expect.text == "-" && !expect.is_quoted;
                Action::compare_and_swap((!is_absent).then(|| expect.text.to_owned()), value(expect.rest))
            }
            "delete" | "get" if !rest.is_empty() => return wrong("unexpected text after the key"),
            "delete" => Action::delete(),
            "get" => Action::get(),
            _ => return wrong("unknown command"),
        };
        Ok(Self { key, action })
    }
}

/// The value at the end of a command. Quotes around the whole value are not a part of it.
fn value(rest: &str) -> String {
    match first_word(rest) {
        Some(word) if word.is_quoted && word.rest.is_empty() => word.text.to_owned(),
        _ => rest.to_owned(),
    }
}

/// The operations that the clients share: the next free client takes the next one. They are given in their order, or
/// generated until the clients are stopped.
pub struct Work(Mutex<Queue>);

enum Queue {
    Given(VecDeque<Step>),
    Generated(Generated),
}

/// The generated operations. They use a few keys, which all clients share. Each write has a different value.
pub struct Mix {
    /// The beginning of all keys.
    pub prefix: String,
    /// Number of keys.
    pub keys: u64,
    /// Size of a value, in bytes.
    pub value_size: usize,
    /// Percentage of the operations that write.
    pub writes: u64,
    /// The kinds of writes. A kind that occurs several times in this list is selected more often.
    pub kinds: &'static [Kind],
    /// Number of operations on a key before it gets a new name. After a few operations with an unknown outcome, all
    /// keys get new names. So the history of each key stays short, and can be checked in seconds. With `None`, keys
    /// keep their names.
    pub retire: Option<u64>,
}

impl Mix {
    /// A mix in which 75 % of the operations write, with every kind of write.
    pub const fn of_every_kind(keys: u64, value_size: usize) -> Self {
        Self { prefix: String::new(), keys, value_size, writes: 75, kinds: EVERY_KIND, retire: None }
    }
}

struct Generated {
    mix: Mix,
    generator: Generator,
    next: u64,
    /// The number of operations with an unknown outcome.
    unknown: u64,
}

impl Work {
    /// Only the given operations.
    pub fn given(steps: Vec<Step>) -> Self {
        Self(Mutex::new(Queue::Given(steps.into())))
    }

    /// An endless sequence of generated operations.
    pub fn generated(mix: Mix) -> Self {
        let generator = Generator::new(mix.value_size, mix.retire);
        Self(Mutex::new(Queue::Generated(Generated { mix, generator, next: 0, unknown: 0 })))
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.0.lock().expect("no thread panics while it holds the lock")
    }

    /// The next operation, if there is one.
    pub fn next(&self) -> Option<Step> {
        match &mut *self.lock() {
            Queue::Given(steps) => steps.pop_front(),
            Queue::Generated(generated) => Some(generated.next()),
        }
    }

    /// Counts an operation with an unknown outcome.
    pub(super) fn is_unknown(&self) {
        if let Queue::Generated(generated) = &mut *self.lock() {
            generated.unknown += 1;
            if generated.unknown.is_multiple_of(UNKNOWN) {
                generated.generator.rename_keys();
            }
        }
    }
}

impl Generated {
    fn next(&mut self) -> Step {
        let Mix { prefix, keys, writes, kinds, .. } = &self.mix;
        let (number, random) = (self.next, scramble(self.next));
        self.next += 1;
        let write = kinds[(random >> 16) as usize % kinds.len()];
        let kind = if random % 100 < *writes { write } else { Kind::Get };
        let group = if kind == Kind::Append { "log" } else { "key" };
        let key = format!("{prefix}{group}-{:03}", (random >> 32) % keys);
        let (key, action) = self.generator.next(&key, kind, number);
        Step { key, action }
    }
}

/// Every kind of write. Most of them are puts.
pub const EVERY_KIND: &[Kind] = &{
    let mut kinds = [Kind::Put; 20];
    (kinds[0], kinds[1], kinds[2], kinds[3]) = (Kind::Delete, Kind::CompareAndSwap, Kind::Append, Kind::Append);
    kinds
};

/// Each time after this many operations with an unknown outcome, all keys get new names, unless `retire` is `None`.
const UNKNOWN: u64 = 5;

/// A number that looks random. The same input always gives the same result: SplitMix64 (Steele, Lea, Flood, 2014).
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
    fn plain_writes_are_puts_of_one_size_and_other_writes_are_of_every_kind() {
        let steps = |kinds| {
            let mix = Mix { prefix: "mine-".into(), keys: 10, value_size: 256, writes: 100, kinds, retire: None };
            let work = Work::generated(mix);
            (0..1_000).map(|_| work.next().unwrap()).collect::<Vec<_>>()
        };
        let is_plain: fn(&Step) -> bool =
            |step| matches!(&step.action, Action::Put { value, .. } if value.len() == 256);
        assert!(steps(&[Kind::Put]).iter().all(is_plain));
        let is_swap: fn(&Step) -> bool = |step| matches!(step.action, Action::CompareAndSwap { .. });
        for kind in [is_plain, is_swap, |step| matches!(step.action, Action::Append { .. })] {
            assert!(steps(EVERY_KIND).iter().any(kind));
        }
        assert!(steps(EVERY_KIND).iter().all(|step| step.key.starts_with("mine-")));
    }

    #[test]
    fn keys_get_new_names_after_some_uses_or_a_few_unknown_outcomes() {
        let work = Work::generated(Mix { retire: Some(50), kinds: &[Kind::Put], ..Mix::of_every_kind(1, 8) });
        let next = || work.next().unwrap().key;
        (1..50).for_each(|_| assert_eq!(next(), "key-000.0"));
        assert_eq!(next(), "key-000.1");
        (0..UNKNOWN).for_each(|_| work.is_unknown());
        assert_eq!(next(), "key-000.2");
    }

    #[test]
    fn commands_are_parsed_with_quotes_and_comments() {
        let check = |line: &str, key: &str, action: Action| {
            assert_eq!(line.parse(), Ok(Step { key: key.to_owned(), action }), "{line}");
        };
        let cas = |expect: Option<&str>| Action::compare_and_swap(expect.map(str::to_owned), "v w");
        check("put k v w", "k", Action::put("v w"));
        check(" append  k  v w ", "k", Action::append("v w"));
        check("cas k a v w", "k", cas(Some("a")));
        check("cas k - v w", "k", cas(None));
        check("put colour \"light blue\"", "colour", Action::put("light blue"));
        check("put size 5   # in metres", "size", Action::put("5"));
        check("put\tshape\tround", "shape", Action::put("round"));
        check("put 'my key' \"\"", "my key", Action::put(""));
        check("put k \"a\" and \"b\"", "k", Action::put("\"a\" and \"b\""));
        check("put k \"a # b\" # c", "k", Action::put("a # b"));
        check("put k don't", "k", Action::put("don't"));
        check("cas k \"old value\" 'v w'", "k", cas(Some("old value")));
        check("cas k '-' v w", "k", cas(Some("-")));
        check("delete k", "k", Action::delete());
        check("get k", "k", Action::get());
        for wrong in ["", "put", "put k", "cas k v", "get", "get k v", "delete k v", "pot k v", "put k # v"] {
            assert!(wrong.parse::<Step>().is_err(), "{wrong}");
        }
    }
}
