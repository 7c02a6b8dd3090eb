//! Tests worlds and the shortening of runs. The tests form a single program so that a world's code is compiled only
//! once.

mod formats;
mod minimise;
mod outage;
mod world;
