//! The names and derives with which a call or an operator could mean something else to rustc than to the interpreter.

use syn::punctuated::Punctuated;

use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::syntax::{Name, text_of};
use crate::trusted::value::is_ordered;

/// The interpreter copies and orders values in the way of the derived traits. Returns whether `==` is derived too.
pub(super) fn check_derives(name: &str, attributes: &[syn::Attribute]) -> Outcome<bool> {
    let lists = attributes.iter().filter(|attribute| attribute.path().is_ident("derive")).map(names_in);
    let derived = lists.collect::<Outcome<Vec<_>>>()?.concat();
    let is_derived = |wanted: &str| derived.iter().any(|name| &**name == wanted);
    let needed: &[&str] = if is_ordered(name) { &["Clone", "PartialEq", "PartialOrd", "Ord"] } else { &["Clone"] };
    match needed.iter().find(|needed| !is_derived(needed)) {
        Some(missing) => unknown(format!("`{name}` without `derive({missing})`")),
        None => Ok(is_derived("PartialEq")),
    }
}

/// The paths in `#[attribute(a, B::c)]`.
pub(super) fn names_in(attribute: &syn::Attribute) -> Outcome<Vec<Name>> {
    match attribute.parse_args_with(Punctuated::<syn::Path, syn::Token![,]>::parse_terminated) {
        Ok(names) => Ok(names.iter().map(|name| text_of(name).into()).collect()),
        Err(_) => unknown(format!("`{}`", text_of(attribute))),
    }
}

/// With one of these names, rustc could call another function than the interpreter does.
pub(super) fn check_name(name: &syn::Ident, may_be_process: bool) -> Outcome<()> {
    let name = name.to_string();
    let is_of_process = may_be_process && has(OF_PROCESS, &name);
    if name.starts_with(char::is_uppercase) || is_taken(&name) || is_of_process {
        return unknown(format!("a function with the name `{name}`, which could be confused with another item"));
    }
    Ok(())
}

/// A pattern takes a name with a small letter for a variable.
pub(super) fn is_name_of_constant(name: &str) -> bool {
    name.starts_with(char::is_uppercase) && !name.contains(char::is_lowercase) && !is_taken(name)
}

pub(super) fn is_taken(name: &str) -> bool {
    has(TAKEN, name) || has(OTHER_IMPORTS, name)
}

pub(super) fn is_harmless_import(name: &str) -> bool {
    has(OTHER_IMPORTS, name)
}

fn has(list: &str, name: &str) -> bool {
    list.split_whitespace().any(|word| word == name)
}

/// Four traits, and the names that only messages of panics and functions outside the proof use.
const OTHER_IMPORTS: &str = "Process Value Hash Hasher Memory Past Slot OUT_OF_ORDER PART PARTS next_parts";

/// The functions of the prelude, the methods of the known traits and of numbers, and the functions of the claims.
const TAKEN: &str =
    "drop size_of size_of_val align_of align_of_val clone clone_from eq ne cmp partial_cmp lt le gt ge max min
    clamp into try_into as_ref as_mut into_iter hash saturating_add saturating_sub
    all exists implies ever SLOT any note votes_from value_in";

const OF_PROCESS: &str = "step replay checkpoint step_all parts record_parts bulk awaited wait is_quorum past past_in
    missing_past times_shrunk";
