//! Explores every combination of options, disk and responses that the fixtures allow, and checks the safety rules at
//! each step.

use alloc::{collections::BTreeSet, string::String, vec};

use super::*;

/// The number of steps at which a start counts as endless.
const MAX_DEPTH: usize = 12;

#[test]
fn every_start_is_safe() {
    let mut outcomes = BTreeSet::new();
    for options in all_options() {
        for disk in all_disks(options.initial_members) {
            let state = StartupState { options: options.clone(), disk, results: StepResults::default(), files: None };
            state.explore(&mut outcomes, 0);
        }

        let joiner = Options { initial_members: majority_of(2), ..options.clone() };
        let state =
            StartupState { options: joiner, disk: unfinished_join(), results: StepResults::default(), files: None };
        state.explore(&mut outcomes, 0);

        // A contradiction (a peer that shows the initial members to be wrong) discards all earlier results, so it
        // doesn't matter how the first run started.
        for role in ROLES {
            for is_log_removed in [false, true] {
                let mut state = StartupState {
                    options: options.clone(),
                    disk: EMPTY_DISK,
                    results: StepResults::default(),
                    files: None,
                };
                state.results.note_contradiction(peer_status(2, role), is_log_removed);
                state.explore(&mut outcomes, 0);
            }
        }
    }

    // Four ways to run, three reasons to wait, and every refusal except `NotNew`, which only occurs after a run.
    assert_eq!(outcomes.len(), 4 + 3 + 13, "{outcomes:?}");
}

/// One state in the search: a node partway through its startup.
#[derive(Clone, Debug)]
struct StartupState {
    options: Options,
    disk: DiskState,
    results: StepResults,
    /// The state of the directory when the log was opened.
    files: Option<Files>,
}

impl StartupState {
    /// Follows every path from this state, and adds the name of each path's final step to `outcomes`.
    fn explore(&self, outcomes: &mut BTreeSet<String>, depth: usize) {
        assert!(depth < MAX_DEPTH, "each start ends: {self:?}");

        let step = next_step(&self.options, &self.disk, &self.results);
        self.check_safety(&step);

        let variant_name = |text: String| text.split('(').next().unwrap().into();
        outcomes.extend(match &step {
            Step::Refuse(refusal) => Some(variant_name(format!("{refusal:?}"))),
            Step::Wait(reason) => Some(variant_name(format!("{reason:?}"))),
            _ => run_plan_of(&step).map(|_| variant_name(format!("{step:?}"))),
        });

        for next in self.successors(&step) {
            next.explore(outcomes, depth + 1);
        }
    }

    /// The states that can result from performing `step`.
    fn successors(&self, step: &Step) -> Vec<Self> {
        match step {
            Step::Restore => self.branch([disk_with_log(self.options.initial_members)], |next, restored_disk| {
                next.results.note_restore(&next.disk);
                if next.disk.log == LogState::Absent {
                    next.disk = DiskState { members: next.disk.members, ..restored_disk };
                }
            }),
            Step::QueryPeers(_) => self.branch(all_peer_responses(), |next, peers| {
                next.results.peers = peers;
                next.results.is_peer_query_done = true;
            }),
            Step::QueryLeader(request, _) => self.branch(self.possible_leader_responses(*request), |next, response| {
                next.results.leader_responses.push(response);
            }),
            Step::Open(plan) => {
                // Without a log, there are no records and no founding marker.
                let matches_disk = |files: &Files| match self.disk.log {
                    LogState::Absent => files.records == Records::None && !files.has_mark,
                    _ => !self.disk.is_first_start_unfinished || Files { has_mark: false, ..*files } == NO_FILES,
                };
                self.branch(all_directory_states().into_iter().filter(matches_disk), |next, files| {
                    next.files = Some(files);
                    next.results.opened = Some(open_data(plan.startup_mode, files));
                })
            }
            _ => Vec::new(),
        }
    }

    /// Returns one copy of this state for each of `choices`, modified by `apply`.
    fn branch<T>(&self, choices: impl IntoIterator<Item = T>, apply: impl Fn(&mut Self, T)) -> Vec<Self> {
        let successor = |choice| {
            let mut next = self.clone();
            apply(&mut next, choice);
            next
        };
        choices.into_iter().map(successor).collect()
    }

    /// The responses that the leader can give to `request`. For the first report, it only matters whether n3 is listed.
    fn possible_leader_responses(&self, request: LeaderRequest) -> Vec<LeaderResponse> {
        let mut responses = vec![LeaderResponse::FixedMembership, LeaderResponse::Failed("silence".into())];
        match request {
            LeaderRequest::Members if self.results.leader_responses.is_empty() => {
                responses.extend([NonMember, Learner].map(|role| leader_report(configuration_with(role), Some(0))));
            }
            LeaderRequest::Members => responses.extend(ROLES.iter().flat_map(|role| {
                [None, Some(0), Some(1)].map(|slot_count| leader_report(configuration_with(*role), slot_count))
            })),
            LeaderRequest::AnyCommand => responses.push(LeaderResponse::Chosen),
            LeaderRequest::InitialMembers => {
                responses
                    .extend(["ours", "other"].map(|name| LeaderResponse::InitialMembers(majority_of(2), name.into())));
            }
        }
        responses
    }

    /// Asserts the safety rules for `step`, which the node takes in this state.
    fn check_safety(&self, step: &Step) {
        let Self { options, disk, results, files } = self;
        let require = |holds: bool, rule: &str| assert!(holds, "{rule}: {step:?} in {self:?}");

        let is_removed = disk.members.is_some_and(|stored| stored.removed.contains(N3));
        let has_conflicting_log = matches!(results.contradiction, Some(Contradiction { is_log_removed: false, .. }));
        if is_removed || has_conflicting_log || disk.disagreement.is_some() || disk.second_cluster.is_some() {
            require(matches!(step, Step::Refuse(_)), "a banned node does nothing");
        }

        let has_no_data = disk.log == LogState::Absent || disk.is_first_start_unfinished;
        match step {
            Step::Restore | Step::Open(_) => {
                require(!options.expects_data || disk.log != LogState::Absent, "expected data are never created");
            }
            Step::QueryLeader(..) => require(has_no_data, "a node with data needs no leader"),
            Step::Refuse(Refusal::Removed) => {
                require(is_removed || has_no_data, "no answer makes a node give up its data");
                require(disk.disagreement.is_none(), "the evidence of a disagreement stays");
            }
            Step::Refuse(Refusal::NoData) => {
                require(!disk.is_empty || *files != Some(NO_FILES), "a refusal leaves nothing behind");
            }
            Step::FoundCluster(run) => {
                require(options.intent == NewCluster && disk.members.is_none(), "only a new cluster has founders");
                require(
                    results.contradiction.is_none() && results.leader_responses.is_empty(),
                    "a node that joins founds nothing",
                );
                let is_foreign =
                    |peer: &PeerStatus| peer.has_chosen_slot && peer.initial_members != run.initial_members;
                require(
                    disk.log != LogState::Absent || !results.peers.iter().any(is_foreign),
                    "no cluster begins among another",
                );
            }
            Step::Join(run) => {
                require(self.is_new_learner() && run.origin == Origin::Lost, "only a confirmed learner is new");
            }
            Step::Recover(_) => require(options.can_recover, "a recovery needs a rule"),
            Step::Resume(_) => require(results.leader_responses.is_empty(), "a node that joins has nothing to resume"),
            _ => {}
        }

        if let Step::Open(plan) = step
            && !results.leader_responses.is_empty()
        {
            require(plan.report.is_some(), "a node that joins stores the current members");
        }

        // The remaining rules apply to the steps that run the node.
        let Some(run) = run_plan_of(step) else { return };
        if files.unwrap().records == Records::Used {
            require(matches!(step, Step::Resume(_)) && !run.is_unused, "votes are kept");
            require(
                !run.founds_alone || results.is_log_from_backup,
                "no caller stops a node with votes of an earlier run",
            );
        }
        if let [.., LeaderResponse::InitialMembers(initial_members, protocol), LeaderResponse::Members(report)] =
            &results.leader_responses[..]
        {
            require(
                run.initial_members == *initial_members && *protocol == options.protocol,
                "a node has the identity of its cluster",
            );
            require(!report.configuration.may_stop().contains(N3), "a removed node stays down");
        }

        // If the run then ends with a proved data loss, the node must restart in recovery.
        let mut after_loss = results.clone();
        after_loss.note_loss();
        let Step::Open(plan) = next_step(options, disk, &after_loss) else {
            panic!("a loss opens the log again: {self:?}")
        };
        require(plan.report.is_none(), "an old report is not stored again");
        let restarts_as_lost = plan.startup_mode == Beginning::Lost && plan.initial_members == run.initial_members;
        require(restarts_as_lost, "after a loss, the same node starts as a lost one");
    }

    /// Whether the leader reported n3 as a learner without any slots, after a command had been chosen.
    fn is_new_learner(&self) -> bool {
        self.results.leader_responses.contains(&LeaderResponse::Chosen)
            && self.results.leader_responses.last() == Some(&leader_report(configuration_with(Learner), Some(0)))
    }
}

/// Returns the plan if `step` runs the node.
pub(super) const fn run_plan_of(step: &Step) -> Option<RunPlan> {
    match step {
        Step::FoundCluster(run) | Step::Resume(run) | Step::Join(run) | Step::Recover(run) => Some(*run),
        _ => None,
    }
}

/// Every intent for every kind of protocol, with and without other nodes and `--expect-data`.
fn all_options() -> impl Iterator<Item = Options> {
    let base_options = [Member, NewCluster, Join, FromBackup]
        .into_iter()
        .flat_map(|intent| [multi_paxos(intent), raft(intent), leaderless(intent)]);
    base_options
        .flat_map(|options| [single_node(options.clone()), options])
        .flat_map(|options| [Options { expects_data: true, ..options.clone() }, options])
}

/// Every combination of log, marker files and members file.
fn all_disks(initial_members: Quorums) -> impl Iterator<Item = DiskState> {
    let logs =
        [LogState::Absent, LogState::Unreadable, disk_with_log(initial_members).log, disk_with_log(majority_of(2)).log];
    let members_files = [None, Some(NodeSet::EMPTY), Some(NodeSet::only(N3))]
        .map(|removed_nodes| removed_nodes.map(|removed| StoredMembers { initial_members, removed }));

    logs.into_iter()
        .map(|log| DiskState { is_empty: false, log, ..EMPTY_DISK })
        .flat_map(|disk| [DiskState { disagreement: Some("why".into()), ..disk.clone() }, disk])
        .flat_map(|disk| [DiskState { second_cluster: Some("why".into()), ..disk.clone() }, disk])
        .chain([EMPTY_DISK])
        .flat_map(move |disk| members_files.map(|members| DiskState { members, ..disk.clone() }))
}

/// Every possible result of querying at most one peer. `scenarios.rs` covers the choice between several peers.
fn all_peer_responses() -> impl Iterator<Item = Vec<PeerStatus>> {
    let statuses = ROLES.into_iter().flat_map(|role| [peer_status(2, role), peer_status(3, role)]);
    statuses
        .flat_map(|status| [vec![PeerStatus { has_chosen_slot: false, ..status.clone() }], vec![status]])
        .chain([Vec::new()])
}
