//! Handwritten sequences of ordinary operator actions on a [`Site`], a set of machines that run real nodes. Each
//! sequence must work either without further steps or by following the nodes' advice.

use super::{
    actions::Mistake,
    site::{Setup, Site},
};

impl Site {
    fn with_founders(protocol: &'static str, founders: u8) -> Self {
        Self::start_cluster(0, Setup { protocol, founders, uses_key: true, ..Setup::default() })
    }

    /// Makes a new machine a member with `paxos members SUBCOMMAND`, without any mistakes.
    fn add_new_member(&mut self, subcommand: &str) {
        let id = self.new_machine();
        self.add_member(subcommand, id, Mistake::Nothing);
    }

    /// Waits until node `id` has printed `expected_text`.
    pub(super) fn wait_for_log(&mut self, id: u8, expected_text: &str) {
        self.wait_for(expected_text, |site| {
            site.machines[&id].process.as_ref()?.output().contains(expected_text).then_some(())
        });
    }
}

#[test]
fn a_founder_can_start_with_the_current_members_as_its_peers() {
    let mut site = Site::with_founders("multi", 3);
    site.kill(1);
    site.add_new_member("replace 3");

    site.machine_mut(1).service_command = site.current_node_command(1);
    site.start(1);
    site.wait_for_log(1, "Removed: n3"); // either as a follower or as the next leader
    site.wait_until_settled();

    site.erase_data(1);
    site.start(1);
    site.wait_for_log(1, "it votes again");

    // This time, no peer is running that could tell n1 who the founding members were before it creates its log.
    for id in [2, 4] {
        site.kill(id);
    }
    site.erase_data(1);
    site.start(1);
    site.wait_for_log(1, "is ready at");

    for id in [2, 4] {
        site.start(id);
    }
    site.wait_for_log(1, "it votes again");
    site.write_and_verify();
}

#[test]
fn a_removed_node_returns_after_all_its_peers_were_replaced() {
    let mut site = Site::with_founders("raft", 3);
    site.kill(3);
    for subcommand in ["replace 3", "replace 2", "replace 1"] {
        site.add_new_member(subcommand);
    }
    for id in [1, 2] {
        site.kill(id);
    }

    let original_command = site.machines[&3].service_command.clone();
    site.start(3);
    site.wait_for_log(3, "add a current member to --peers");
    site.wait_until_settled();

    // With its original `--peers`, n3 learns of its removal once new members (n7, then n8) have taken over old
    // addresses.
    site.machine_mut(3).service_command = original_command;
    let removed_message = "n3 was removed from the cluster and has stopped";
    for previous_owner in [1, 3] {
        let id = site.new_machine();
        site.machine_mut(id).address = site.machines[&previous_owner].address.clone();
        site.add_member("add", id, Mistake::Nothing);

        site.wait_for(removed_message, |site| {
            let command = site.machines[&3].service_command.clone();
            let (_, output) = site.run(&command);
            output.contains(removed_message).then_some(())
        });
    }

    // Without its data, n3 can't compare cluster IDs. n8 is killed because it has n3's address.
    site.kill(8);
    site.erase_data(3);
    site.start(3);
    site.wait_for_log(3, "stop this node permanently");
}
