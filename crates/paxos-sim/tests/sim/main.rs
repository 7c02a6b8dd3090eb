//! Integration tests for `paxos-sim`: simulated clusters (worlds), file formats, the minimisation of counterexamples,
//! and the check for long outages. They form a single binary so that the generic code for a world is compiled only
//! once.

mod endless;
mod formats;
mod minimise;
mod outage;
mod world;
