//! Tests of the coordination service. They are one program, so that they share the compiled code of a member.

mod member;
mod restore;
mod store;
mod turns;
