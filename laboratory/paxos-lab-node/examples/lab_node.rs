//! A node that runs the solutions to labs 7 to 12.
//!
//! `cargo paxos lab cluster` copies this file next to a student's answers and removes the `path` attributes, so that
//! the modules refer to those answers instead.

#![forbid(unsafe_code)]
#![allow(unreachable_pub, reason = "students write `pub`")]

#[path = "../../paxos-lab-log/labs/9-deliver/solution.rs"]
mod deliver;
#[path = "../../paxos-lab-log/labs/12-members/solution.rs"]
mod members;
#[path = "../../paxos-lab-log/labs/10-once/solution.rs"]
mod once;
#[path = "../../paxos-lab-log/labs/11-read/solution.rs"]
mod read;
#[path = "../../paxos-lab-log/labs/7-slots/solution.rs"]
mod slots;
#[path = "../../paxos-lab-log/labs/8-takeover/solution.rs"]
mod takeover;

fn main() {
    paxos_lab_node::run(|| {
        paxos_lab_log::Rules::correct()
            .slots(Default::default(), slots::prepare, slots::accept)
            .takeover(takeover::take_over)
            .deliver(deliver::on_mark, deliver::next_command)
            .once(Default::default(), once::apply, once::snapshot)
            .read(Default::default(), read::on_read, read::on_confirm)
            .members(members::voters, members::may_propose)
    })
}
