//! The interfaces to a state machine of any version. A trait cannot give an associated type a default, so the type of
//! the previous version is hidden behind them.

use alloc::{boxed::Box, string::String, vec::Vec};
use core::{
    any::Any,
    cmp::Ordering,
    fmt::Debug,
    hash::{Hash, Hasher},
};

use paxos_messages::Bytes;
use paxos_process::Value;

use super::program::Types;
use crate::{Failure, Found, Query, wire::Reader};

/// The previous version of the state machine `M`, and the function that converts its state: see
/// [`StateMachine::upgrade`](crate::StateMachine::upgrade).
#[derive(Debug)]
pub struct Upgrade<M>(pub(super) Option<Box<dyn Earlier<M>>>);

/// A state machine that takes and returns bytes.
pub(super) trait AnyMachine {
    fn knows(&self, command: &[u8]) -> bool;
    fn knows_query(&self, query: &Query<&[u8]>) -> bool;
    fn execute(&mut self, command: &[u8]) -> Option<Bytes>;
    fn answer(&self, query: &Query<&[u8]>) -> Result<Found, Failure>;
    fn save(&self, head: Vec<u8>) -> (Box<dyn AnySaving>, usize);
    fn restore(&mut self, parts: &mut Reader<'_>) -> Result<(), String>;
    fn content(&self) -> Option<u64>;
    fn types(&self) -> Types;
}

/// The state of `M` while an earlier version is in effect. `Versioned` explains the methods.
pub(super) trait Earlier<M>: AnyValue {
    fn in_effect(&self) -> Option<&dyn AnyMachine>;
    fn in_effect_mut(&mut self) -> Option<&mut dyn AnyMachine>;
    fn begin(&mut self, version: u32);
    fn raise(&mut self, version: u32);
    fn upgraded(self: Box<Self>) -> M;
    fn cloned(&self) -> Box<dyn Earlier<M>>;
}

/// A state that is being saved.
pub trait AnySaving: AnyValue {
    /// See `State::write`.
    fn write(&mut self, out: &mut Vec<u8>, end: usize) -> bool;
    /// A clone.
    fn cloned(&self) -> Box<dyn AnySaving>;
}

/// A [`Value`] of any type.
pub trait AnyValue: Debug + Send + Sync {
    /// This value, for `compare`.
    fn as_any(&self) -> &dyn Any;
    /// See `Ord`.
    fn compare(&self, other: &dyn Any) -> Ordering;
    /// See `Hash`.
    fn hash_into(&self, hasher: &mut dyn Hasher);
}

impl<T: Value + Send + Sync + 'static> AnyValue for T {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn compare(&self, other: &dyn Any) -> Ordering {
        other.downcast_ref().map_or_else(|| self.type_id().cmp(&other.type_id()), |other| self.cmp(other))
    }

    fn hash_into(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

/// Makes a box with this trait a [`Value`].
macro_rules! value {
    ($name:ident $(<$m:ident>)?) => {
        impl$(<$m>)? Clone for Box<dyn $name$(<$m>)?> {
            fn clone(&self) -> Self {
                $name::cloned(&**self)
            }
        }

        impl$(<$m>)? Ord for dyn $name$(<$m>)? {
            fn cmp(&self, other: &Self) -> Ordering {
                self.compare(other.as_any())
            }
        }

        impl$(<$m>)? PartialOrd for dyn $name$(<$m>)? {
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl$(<$m>)? PartialEq for dyn $name$(<$m>)? {
            fn eq(&self, other: &Self) -> bool {
                self.cmp(other).is_eq()
            }
        }

        impl$(<$m>)? Eq for dyn $name$(<$m>)? {}

        impl$(<$m>)? Hash for dyn $name$(<$m>)? {
            fn hash<H: Hasher>(&self, hasher: &mut H) {
                self.hash_into(hasher);
            }
        }
    };
}

value!(Earlier<M>);
value!(AnySaving);
