//! Tests the coordination service. The tests form a single program so that the code for `Member` is compiled only once.

mod digests;
mod errors;
mod member;
mod restore;
mod scheduling;
mod store;
