//! Tests of worlds and of shortened runs. They are one program, so that they share the compiled code of a world.

mod minimise;
mod world;
