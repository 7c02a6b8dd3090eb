//! Tests the coordination service. The tests form a single program so that a member's code is compiled only once.

mod errors;
mod member;
mod restore;
mod store;
mod turns;
