//! The script of the book for a sweep on a cluster with Slurm.

use crate::local::transcript::follow;

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_repeated_part_has_the_same_seeds() {
    follow("slurm");
}
