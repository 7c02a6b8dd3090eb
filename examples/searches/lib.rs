//! Compiles examples 5 and 6, which run the model checker. Their searches need an optimised build, and cargo can enable
//! optimisation only for a whole package. The examples are therefore modules of this library, and the programs in
//! `start` call them. This lets all the other examples build faster, without optimisation.

#![cfg(feature = "numbered")]

#[path = "../article_sketch/main.rs"]
pub mod article_sketch;
#[path = "../crash_before_sync.rs"]
pub mod crash_before_sync;
