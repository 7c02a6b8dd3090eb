//! Ordinary sequences that must work without further steps, or with the advice of the node.

use super::{
    actions::Slip,
    site::{Setup, Site},
};

impl Site {
    fn of(protocol: &'static str, founders: u8) -> Self {
        Self::found(0, Setup { protocol, founders, key: true, ..Setup::default() })
    }

    fn grow(&mut self, words: &str) {
        let id = self.new_machine();
        self.bring(words, id, Slip::Nothing);
    }

    pub(super) fn prints(&mut self, id: u8, words: &str) {
        self.until(words, |site| site.machines[&id].process.as_ref()?.output().contains(words).then_some(()));
    }
}

#[test]
fn a_first_member_starts_with_the_peers_of_today() {
    let mut site = Site::of("multi", 3);
    site.kill(1);
    site.grow("replace 3");
    site.machine(1).service = site.service_of_today(1);
    site.start(1);
    site.prints(1, "Removed: n3"); // as a follower, or as the next leader
    site.settle();

    site.erase(1);
    site.start(1);
    site.prints(1, "it votes again");

    // Now no peer can tell n1 the first members before it creates its log.
    [2, 4].into_iter().for_each(|id| site.kill(id));
    site.erase(1);
    site.start(1);
    site.prints(1, "is ready at");
    [2, 4].into_iter().for_each(|id| site.start(id));
    site.prints(1, "it votes again");
    site.write();
}

#[test]
fn a_removed_node_returns_after_all_its_peers_were_replaced() {
    let mut site = Site::of("raft", 3);
    site.kill(3);
    ["replace 3", "replace 2", "replace 1"].into_iter().for_each(|words| site.grow(words));
    [1, 2].into_iter().for_each(|id| site.kill(id));
    let first_service = site.machines[&3].service.clone();
    site.start(3);
    site.prints(3, "add a current member to --peers");
    site.settle();

    site.machine(3).service = first_service;
    let words = "n3 was removed from the cluster and has stopped";
    for earlier_owner in [1, 3] {
        let id = site.new_machine();
        site.machine(id).address = site.machines[&earlier_owner].address.clone();
        site.bring("add", id, Slip::Nothing);
        site.until(words, |site| site.run(&site.machines[&3].service.clone()).1.contains(words).then_some(()));
    }

    // Without its data, it cannot compare the cluster IDs.
    site.kill(8);
    site.erase(3);
    site.start(3);
    site.prints(3, "stop this node permanently");
}
