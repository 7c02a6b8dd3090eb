//! Tries all options and disks of the small world, with each answer at each step, and checks the rules of safety.

use alloc::{collections::BTreeSet, string::String, vec};

use super::*;

#[test]
fn each_start_is_safe() {
    let mut seen = BTreeSet::new();
    for options in all_options() {
        for disk in all_disks(options.first) {
            let case = Case { options: options.clone(), disk, answers: Answers::default(), files: None };
            case.explore(&mut seen, 0);
        }
        // A contradiction discards all earlier answers, so it does not matter how the first run began.
        for role in ROLES {
            for is_log_removed in [false, true] {
                let mut case = Case { options: options.clone(), disk: EMPTY, answers: Answers::default(), files: None };
                case.answers.note_contradiction(peer(2, role), is_log_removed);
                case.explore(&mut seen, 0);
            }
        }
    }
    // Four kinds of runs, three reasons to wait, and all refusals except `NotNew`, which needs a run.
    assert_eq!(seen.len(), 4 + 3 + 13, "{seen:?}");
}

#[derive(Clone, Debug)]
struct Case {
    options: Options,
    disk: Disk,
    answers: Answers,
    /// The directory in which the log was opened.
    files: Option<Files>,
}

impl Case {
    /// Follows all ways on from here, and collects the names of their last steps.
    fn explore(&self, seen: &mut BTreeSet<String>, depth: usize) {
        assert!(depth < 12, "each start ends: {self:?}");
        let step = start(&self.options, &self.disk, &self.answers);
        self.check(&step);
        let name = |text: String| text.split('(').next().unwrap().into();
        seen.extend(match &step {
            Step::Refuse(why) => Some(name(format!("{why:?}"))),
            Step::Wait(why) => Some(name(format!("{why:?}"))),
            _ => run_of(&step).map(|_| name(format!("{step:?}"))),
        });
        self.successors(&step).iter().for_each(|next| next.explore(seen, depth + 1));
    }

    fn successors(&self, step: &Step) -> Vec<Self> {
        match step {
            Step::Restore => self.with_each([log_of(self.options.first)], |next, restored| {
                next.answers.note_restore(&next.disk);
                if next.disk.log == Log::Absent {
                    next.disk = Disk { members: next.disk.members, ..restored };
                }
            }),
            Step::AskPeers(_) => self.with_each(all_peers(), |next, peers| {
                next.answers.peers = peers;
                next.answers.has_all_peers = true;
            }),
            Step::AskLeader(question, _) => {
                self.with_each(self.leader_answers(*question), |next, answer| next.answers.leader.push(answer))
            }
            Step::Open(plan) => {
                let fits =
                    |files: &Files| self.disk.log != Log::Absent || (files.records == Records::None && !files.has_mark);
                self.with_each(all_files().into_iter().filter(fits), |next, files| {
                    next.files = Some(files);
                    next.answers.opened = Some(opened(plan.beginning, files));
                })
            }
            _ => Vec::new(),
        }
    }

    fn with_each<T>(&self, all: impl IntoIterator<Item = T>, change: impl Fn(&mut Self, T)) -> Vec<Self> {
        let changed = |one| {
            let mut next = self.clone();
            change(&mut next, one);
            next
        };
        all.into_iter().map(changed).collect()
    }

    fn leader_answers(&self, question: Question) -> Vec<LeaderAnswer> {
        let mut all = vec![LeaderAnswer::Fixed, LeaderAnswer::Failed("silence".into())];
        match question {
            Question::Members if self.answers.leader.is_empty() => {
                all.extend([Unknown, Learner].map(|role| report(members(role), Some(0))));
            }
            Question::Members => all.extend(
                ROLES.iter().flat_map(|role| [None, Some(0), Some(1)].map(|slots| report(members(*role), slots))),
            ),
            Question::Command => all.push(LeaderAnswer::Chosen),
            Question::Founding => {
                all.extend(["ours", "other"].map(|name| LeaderAnswer::Founding(nodes(2), name.into())));
            }
        }
        all
    }

    fn check(&self, step: &Step) {
        let Self { options, disk, answers, files } = self;
        let rule = |holds: bool, rule: &str| assert!(holds, "{rule}: {step:?} in {self:?}");
        let is_removed = disk.members.is_some_and(|stored| stored.removed.contains(NODE));
        let keeps_log = matches!(answers.contradiction, Some((_, false)));
        if is_removed || keeps_log || disk.disagreement.is_some() || disk.second_cluster.is_some() {
            rule(matches!(step, Step::Refuse(_)), "a banned node does nothing");
        }
        match step {
            Step::Restore | Step::Open(_) => {
                rule(!options.expects_data || disk.log != Log::Absent, "expected data are never created");
            }
            Step::AskLeader(..) => rule(disk.log == Log::Absent, "a node with data needs no leader"),
            Step::Refuse(Refusal::Removed) => {
                rule(is_removed || disk.log == Log::Absent, "no answer makes a node give up its data");
                rule(disk.disagreement.is_none(), "the evidence of a disagreement stays");
            }
            Step::Refuse(Refusal::NoData) => {
                rule(!disk.is_empty || *files != Some(NO_FILES), "a refusal leaves nothing behind");
            }
            Step::Found(run) => {
                rule(options.intent == NewCluster && disk.members.is_none(), "only a new cluster has founders");
                rule(answers.contradiction.is_none() && answers.leader.is_empty(), "a node that joins founds nothing");
                let is_other = |peer: &Sighting| peer.has_begun && peer.first != run.first;
                rule(disk.log != Log::Absent || !answers.peers.iter().any(is_other), "no cluster begins among another");
            }
            Step::Join(run) => {
                rule(self.is_new_learner() && run.origin == Origin::Lost, "only a confirmed learner is new");
            }
            Step::Recover(_) => rule(options.recovers, "a recovery needs a rule"),
            _ => {}
        }
        let Some(run) = run_of(step) else { return };
        if files.unwrap().records == Records::Used {
            rule(matches!(step, Step::Resume(_)) && !run.is_unused, "votes are kept");
            rule(
                !run.founds_alone || answers.is_log_from_backup,
                "no caller stops a node with votes of an earlier run",
            );
        }
        if let [.., LeaderAnswer::Founding(first, protocol), LeaderAnswer::Members(last)] = &answers.leader[..] {
            rule(run.first == *first && *protocol == options.protocol, "a node has the identity of its cluster");
            rule(!last.configuration.may_stop().contains(NODE), "a removed node stays down");
        }
        let mut again = answers.clone();
        again.note_loss();
        let Step::Open(plan) = start(options, disk, &again) else { panic!("a loss opens the log again: {self:?}") };
        rule(plan.report.is_none(), "an old report is not stored again");
        let recovers = plan.beginning == Beginning::Lost && plan.first == run.first;
        rule(recovers, "after a loss, the same node starts as a lost one");
    }

    /// Whether the leader has reported a learner without slots, after a command was chosen.
    fn is_new_learner(&self) -> bool {
        self.answers.leader.contains(&LeaderAnswer::Chosen)
            && self.answers.leader.last() == Some(&report(members(Learner), Some(0)))
    }
}

pub(super) const fn run_of(step: &Step) -> Option<Run> {
    match step {
        Step::Found(run) | Step::Resume(run) | Step::Join(run) | Step::Recover(run) => Some(*run),
        _ => None,
    }
}

fn all_options() -> impl Iterator<Item = Options> {
    let all = [Member, NewCluster, Join, FromBackup].into_iter().flat_map(|it| [multi(it), raft(it), leaderless(it)]);
    all.flat_map(|it| [alone(it.clone()), it]).flat_map(|it| [Options { expects_data: true, ..it.clone() }, it])
}

fn all_disks(first: Quorums) -> impl Iterator<Item = Disk> {
    let logs = [Log::Absent, Log::Unreadable, log_of(first).log, log_of(nodes(2)).log];
    let files = [None, Some(NodeSet::EMPTY), Some(NodeSet::only(NODE))]
        .map(|it| it.map(|removed| StoredMembers { first, removed }));
    logs.into_iter()
        .map(|log| Disk { is_empty: false, log, ..EMPTY })
        .flat_map(|it| [Disk { disagreement: Some("why".into()), ..it.clone() }, it])
        .flat_map(|it| [Disk { second_cluster: Some("why".into()), ..it.clone() }, it])
        .chain([EMPTY])
        .flat_map(move |it| files.map(|members| Disk { members, ..it.clone() }))
}

/// No peer, or one. The table has the choice between several.
fn all_peers() -> impl Iterator<Item = Vec<Sighting>> {
    let all = ROLES.into_iter().flat_map(|role| [peer(2, role), peer(3, role)]);
    all.flat_map(|it| [vec![Sighting { has_begun: false, ..it.clone() }], vec![it]]).chain([Vec::new()])
}
