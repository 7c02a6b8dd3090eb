//! The two examples that run the model checker. Their searches need optimisation, and cargo can turn it on only for a whole
//! package. So this package compiles them, and the programs in `start` call them. All other examples build faster without it.

#[path = "../article_sketch/main.rs"]
pub mod article_sketch;
#[path = "../crash_before_sync.rs"]
pub mod crash_before_sync;
