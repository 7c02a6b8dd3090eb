//! Tests which edits to a state machine's types are detected when two programs are compared.

use std::{
    collections::BTreeMap, fmt::Debug, hash::Hash, marker::PhantomData, net::IpAddr, num::NonZeroU32, time::Duration,
};

use paxos_codec::{decode, encode_long};
use paxos_kv::{Program, StateMachine};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// Declares types that can be part of a state machine.
macro_rules! types {
    ($($item:item)*) => {$(
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        $item
    )*};
}

types! {
    /// A state machine whose command is a `C`.
    struct Commands<C>(PhantomData<C>);

    /// Like a URL, this rejects every value that is made up for it.
    #[serde(try_from = "String")]
    struct Validated(String);

    struct Transfer<First, Amount> { first: First, from: String, to: String, amount: Amount }
    struct Swapped<First, Amount> { first: First, to: String, from: String, amount: Amount }
    struct Renamed<First, Amount> { first: First, payer: String, to: String, sum: Amount }
    struct SwappedAndRenamed<First, Amount> { first: First, payee: String, from: String, amount: Amount }
    struct Aliased<First, Amount> { first: First, #[serde(alias = "from")] payer: String, to: String, amount: Amount }
    struct AliasedAndSwapped<First, Amount> {
        first: First, to: String, #[serde(alias = "from")] payer: String, amount: Amount
    }
    struct Grouped<First, Amount> { first: First, accounts: Accounts, amount: Amount }
    struct Accounts { from: String, to: String }

    struct Payer(String);
    struct Payee(String);

    enum Switch { On, #[serde(alias = "Down")] Off }
    enum SwappedSwitch { #[serde(alias = "Down")] Off, On }
    enum Link { Web(Validated), Missing }
    enum Tree { Branch(Box<Self>, Box<Self>), Leaf }
}

impl TryFrom<String> for Validated {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if text.contains("://") { Ok(Self(text)) } else { Err("not a URL") }
    }
}

trait Data: Clone + Debug + Ord + Hash + Serialize + DeserializeOwned + Send + Sync + 'static {}
impl<T: Clone + Debug + Ord + Hash + Serialize + DeserializeOwned + Send + Sync + 'static> Data for T {}

impl<C> Default for Commands<C> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<C: Data> StateMachine for Commands<C> {
    const NAME: &'static str = "layouts";
    type Command = C;
    type Query = ();
    type Answer = ();

    fn apply(&mut self, _: C) {}

    fn read(&self, (): ()) {}
}

/// Returns the program with the command `C`, as it is read back from a file or a peer.
fn program<C: Data>() -> Program {
    decode(&encode_long(&Program::of::<Commands<C>>()).unwrap()).unwrap()
}

#[track_caller]
fn assert_compatible<Old: Data, New: Data>() {
    assert_eq!(program::<New>().conflict(&program::<Old>()), None);
    assert_eq!(program::<Old>().conflict(&program::<New>()), None);
}

#[track_caller]
fn assert_conflict<Old: Data, New: Data>(expected: &str) {
    let conflict = program::<New>().conflict(&program::<Old>()).expect("the edit is detected");
    assert!(conflict.contains(expected), "{conflict}");
    assert!(program::<Old>().conflict(&program::<New>()).is_some());
}

/// Checks the edits to a struct whose first field is a `First`.
fn assert_later_fields_are_checked<First: Data>() {
    assert_compatible::<Transfer<First, u32>, Transfer<First, u32>>();
    assert_compatible::<Transfer<First, u32>, Renamed<First, u32>>();
    assert_compatible::<Transfer<First, u32>, Aliased<First, u32>>();
    assert_compatible::<Transfer<First, u32>, Grouped<First, u32>>();

    assert_conflict::<Transfer<First, u32>, Swapped<First, u32>>("`from` has moved");
    assert_conflict::<Transfer<First, u32>, SwappedAndRenamed<First, u32>>("`from` has moved");
    assert_conflict::<Aliased<First, u32>, AliasedAndSwapped<First, u32>>("has moved");
    assert_conflict::<Transfer<First, u32>, Transfer<First, i32>>("the type of `amount` has changed");
    assert_conflict::<Transfer<First, u32>, Transfer<First, (u16, u16)>>("a field was added or removed");
}

#[test]
fn fields_can_be_renamed_but_not_moved_or_changed() {
    assert_later_fields_are_checked::<()>();
    assert_later_fields_are_checked::<(IpAddr, Duration, NonZeroU32)>();
}

#[test]
fn no_type_hides_the_later_fields_of_a_struct() {
    assert_later_fields_are_checked::<char>();
    assert_later_fields_are_checked::<Validated>();
    assert_later_fields_are_checked::<(Validated, u8)>();
    assert_later_fields_are_checked::<Tree>();
}

#[test]
fn a_rejected_value_does_not_hide_what_follows_its_collection_or_enum() {
    assert_conflict::<BTreeMap<Validated, u8>, BTreeMap<Validated, i8>>("has changed");
    assert_conflict::<(Vec<Validated>, u8), (Vec<Validated>, i8)>("has changed");
    assert_conflict::<(Option<Validated>, u8), (Option<Validated>, i8)>("has changed");
    assert_conflict::<(Link, u8), (Link, i8)>("has changed");
    assert_conflict::<(Validated, u8), (Validated, u8, u8)>("a field was added");
}

#[test]
fn numbers_keep_their_kind() {
    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(from = "f64")]
    struct Rounded(u64);

    impl From<f64> for Rounded {
        fn from(number: f64) -> Self {
            Self(number as u64)
        }
    }

    assert_conflict::<u64, i64>("has changed");
    assert_conflict::<u64, Rounded>("has changed");
    assert_conflict::<bool, u8>("has changed");
    assert_conflict::<char, u32>("has changed");
    assert_compatible::<u64, usize>();
}

#[test]
fn swaps_are_found_at_any_depth() {
    type Nested<T> = BTreeMap<char, Result<Option<Vec<T>>, String>>;

    assert_conflict::<Nested<Transfer<(), u8>>, Nested<Swapped<(), u8>>>("in `Ok`, `from` has moved");
    assert_conflict::<Nested<Switch>, Nested<SwappedSwitch>>("has taken the place of `On`");
    assert_conflict::<Nested<(Payer, Payee)>, Nested<(Payee, Payer)>>("`Payer` has moved");
}

/// The encoding of a program up to release 0.12.2, which existing data and older nodes use.
mod released {
    use super::{BTreeMap, Deserialize, Serialize};

    types! {
        pub(super) struct Layout { pub(super) fields: Vec<Field>, pub(super) is_whole: bool }
        pub(super) enum Field { Number(u8), Counted(u8, Layout), Enum(Vec<(String, bool, Layout)>) }
    }

    /// The layouts of the state, commands, queries and answers, by version.
    pub(super) type Program = BTreeMap<u32, [Layout; 4]>;
}

#[test]
fn earlier_releases_and_this_one_read_each_others_programs() {
    use released::{Field, Layout};
    type Command = (u32, Option<i8>, char, u64);

    let unit = || Layout { fields: vec![], is_whole: true };
    let option = Field::Counted(1, Layout { fields: vec![Field::Number(1)], is_whole: true });
    let commands = Layout { fields: vec![Field::Number(4), option], is_whole: false }; // it ends at the `char`
    let released_types = [unit(), commands, unit(), unit()];

    let sent: released::Program = decode(&encode_long(&program::<Command>()).unwrap()).unwrap();
    assert_eq!(sent.last_key_value(), Some((&1, &released_types)));
    assert_eq!(encode_long(&Program::default()).unwrap(), encode_long(&released::Program::new()).unwrap());

    let stored: Program = decode(&encode_long(&released::Program::from([(1, released_types)])).unwrap()).unwrap();
    assert_eq!(program::<Command>().conflict(&stored), None);
    assert!(program::<(u64, Option<i8>, char, u64)>().conflict(&stored).is_some());
}
