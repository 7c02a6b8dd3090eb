//! Integration tests for `paxos-sim`: worlds, file formats, minimisation and the outage check. They form a single
//! binary so that the code for a world is compiled only once.

mod formats;
mod minimise;
mod outage;
mod world;
