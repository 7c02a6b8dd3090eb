//! Restrictions on names and derives, which ensure that calls and operators mean the same to the interpreter as to
//! rustc.

use syn::punctuated::Punctuated;

use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::syntax::{Name, compact_text};
use crate::trusted::value::is_ordered_struct;

/// Checks that a type derives `Clone` and, if it is ordered, the comparison traits, because the interpreter models only
/// the derived implementations. Returns whether the type derives `PartialEq`.
pub(super) fn check_derives(name: &str, attributes: &[syn::Attribute]) -> Outcome<bool> {
    let derive_lists =
        attributes.iter().filter(|attribute| attribute.path().is_ident("derive")).map(attribute_arguments);
    let derived_traits = derive_lists.collect::<Outcome<Vec<_>>>()?.concat();
    let is_derived = |trait_name: &str| derived_traits.iter().any(|name| &**name == trait_name);

    let required_traits: &[&str] =
        if is_ordered_struct(name) { &["Clone", "PartialEq", "PartialOrd", "Ord"] } else { &["Clone"] };
    match required_traits.iter().find(|trait_name| !is_derived(trait_name)) {
        Some(missing_trait) => unsupported(format!("`{name}` without `derive({missing_trait})`")),
        None => Ok(is_derived("PartialEq")),
    }
}

/// Returns the paths in an attribute of the form `#[attribute(a, B::c)]`.
pub(super) fn attribute_arguments(attribute: &syn::Attribute) -> Outcome<Vec<Name>> {
    match attribute.parse_args_with(Punctuated::<syn::Path, syn::Token![,]>::parse_terminated) {
        Ok(names) => Ok(names.iter().map(|name| compact_text(name).into()).collect()),
        Err(_) => unsupported(format!("`{}`", compact_text(attribute))),
    }
}

/// Rejects a function name that could make rustc and the interpreter resolve a call differently.
pub(super) fn check_function_name(name: &syn::Ident, owner_may_be_process: bool) -> Outcome<()> {
    let name = name.to_string();
    let shadows_process_method = owner_may_be_process && list_contains(PROCESS_METHODS, &name);
    if name.starts_with(char::is_uppercase) || is_reserved(&name) || shadows_process_method {
        return unsupported(format!("a function with the name `{name}`, which could be confused with another item"));
    }
    Ok(())
}

/// Returns whether a constant's name is unreserved and in upper case. The interpreter treats a lower-case name in a
/// pattern as a variable.
pub(super) fn is_valid_constant_name(name: &str) -> bool {
    name.starts_with(char::is_uppercase) && !name.contains(char::is_lowercase) && !is_reserved(name)
}

pub(super) fn is_reserved(name: &str) -> bool {
    list_contains(RESERVED_NAMES, name) || list_contains(HARMLESS_IMPORTS, name)
}

pub(super) fn is_harmless_import(name: &str) -> bool {
    list_contains(HARMLESS_IMPORTS, name)
}

fn list_contains(list: &str, name: &str) -> bool {
    list.split_whitespace().any(|word| word == name)
}

/// The names other than known types that may be imported from outside the proof: four traits, and names used only in
/// panic messages and unproved functions.
const HARMLESS_IMPORTS: &str =
    "Process Value Hash Hasher Memory Past Slot Wait OUT_OF_ORDER MAX_PART_BYTES PARTS_PER_FETCH next_parts";

/// The prelude's functions, the methods of numbers and of the known traits, and the claims' built-in functions.
const RESERVED_NAMES: &str =
    "drop size_of size_of_val align_of align_of_val clone clone_from eq ne cmp partial_cmp lt le gt ge max min
    clamp into try_into as_ref as_mut into_iter hash saturating_add saturating_sub
    all exists implies ever SLOT any note votes_from value_in";

const PROCESS_METHODS: &str =
    "step replay checkpoint step_all parts record_parts bulk awaited wait is_quorum is_late_reply past past_in
    missing_past shrink_count";
