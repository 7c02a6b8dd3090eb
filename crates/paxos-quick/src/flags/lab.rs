//! Flags for `paxos lab`, which students use to work through the exercises and teachers use to grade them.
//!
//! A *lab* is one exercise, and an *answer* is the file that a student writes for it, usually one rule of Paxos. Lab
//! 13, in which the student writes a whole node, is also called the *project*. The doc comments on the flags are their
//! `--help` text.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use paxos_server::args::seconds;

use super::{SECONDS_PER_DAY, play::PageOptions};

const LAB_HELP: &str = "\
Examples:
  cargo paxos lab                    list the labs and show your progress
  cargo paxos lab next               start the next lab: copy its starter file to your folder
  cargo paxos lab next choose        start a specific lab
  cargo paxos lab check              search for a run that breaks your rule
  cargo paxos lab play               play that run, or any other, with your rule
  cargo paxos lab watch              check again each time you save the file
  cargo paxos lab hint               print the first of three hints; repeat for the next one
  cargo paxos lab solution vote      print a solution with its explanation
  cargo paxos lab reset promise      start again, keeping a copy of your file in `old`
  cargo paxos lab cluster            run your own log as three real processes and kill its leader
  cargo paxos lab replay             lab 13: replay the failed run with your debug output
  cargo paxos lab compare            lab 13: compare your node with Multi-Paxos and Raft
  cargo paxos lab grade answers --json
                                     grade a folder of answers

In each of labs 1 to 4, you write one rule of Paxos, and in lab 5 you connect the parts of a node. The model checker \
searches for the shortest run that breaks your answer. In lab 6 you write tests, and in labs 7 to 12 you write the \
rules of a Multi-Paxos replicated log. Lab 13 is the project, in which you write a complete node.

Your files are kept in the `paxos-labs` folder in the current directory. If you are inside a cargo workspace, the \
folder is placed next to the workspace to keep your files separate from it.

Exit code: 0 the rule passed; 1 the rule is broken or does not compile; 2 invalid arguments; 4 the command failed.";

/// Write a Paxos rule and let the model checker try to break it
#[derive(Args)]
#[command(after_help = LAB_HELP)]
pub struct Lab {
    /// Folder containing your files [default: paxos-labs, outside any cargo workspace]
    #[arg(long, global = true, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// What to do [default: list the labs]
    #[command(subcommand)]
    pub task: Option<LabCommand>,
}

const NEXT_HELP: &str = "\
Examples:
  cargo paxos lab next               start the first lab that you haven't started yet
  cargo paxos lab next choose        start this lab

Exit code: 0 done; 2 invalid arguments; 4 the command failed.";

const CHECK_HELP: &str = "\
Examples:
  cargo paxos lab check              check the lab whose file you saved last
  cargo paxos lab check promise
  cargo paxos lab check project --seed 4711
                                     lab 13: include the runs a teacher gets with this seed

The first check builds the grader, which takes about half a minute. In the `decide` lab, the conformance suite is \
built the first time your answer passes the search, which takes about another minute. So does your first check of any \
of labs 7 to 12, and your first check of lab 13. If a run breaks your rule, it is saved in the `runs` folder.

The grader reads only this lab's file and uses the reference solutions for all other labs. `grade` does the same, so \
your teacher gets the same verdict as you, unless your code relies on other files, processes, environment variables or \
the network, which `grade` blocks.

Exit code: 0 the rule passed; 1 the rule is broken or does not compile; 2 invalid arguments; 4 the command failed.";

const PLAY_HELP: &str = "\
Examples:
  cargo paxos lab play               play with the rule that you saved last
  cargo paxos lab play vote --json   print the address without opening a browser

The page starts by showing the run that breaks your rule. You can then play any other run, with every node following \
your rule. The page is built on first use, which takes about half a minute. Run the command again whenever you change \
your rule.

Exit code: 0 stopped with Ctrl-C; 1 the rule does not compile; 2 invalid arguments; 4 the command failed.";

const HINT_HELP: &str = "\
Examples:
  cargo paxos lab hint               the first hint is a question; the third is almost the answer
  cargo paxos lab hint vote

Exit code: 0 done; 2 invalid arguments; 4 the command failed.";

const WATCH_HELP: &str = "\
Examples:
  cargo paxos lab watch              press Ctrl-C to stop

Exit code: 0 the rule passed; 2 invalid arguments; 4 the command failed.";

const SOLUTION_HELP: &str = "\
Examples:
  cargo paxos lab solution
  cargo paxos lab solution count     works even before you start this lab

Exit code: 0 done; 2 invalid arguments; 4 the command failed.";

const RESET_HELP: &str = "\
Examples:
  cargo paxos lab reset promise      saves your answer as `old/promise-1.rs`, and one that passed
                                     earlier as `old/promise-1-passed.rs`

Exit code: 0 done; 2 invalid arguments; 4 the command failed.";

/// What `paxos lab` does.
#[derive(Subcommand)]
pub enum LabCommand {
    /// Start the next lab by copying its starter file into your folder
    #[command(after_help = NEXT_HELP)]
    Next(LabName),
    /// Check your rule and show the shortest run that breaks it
    #[command(after_help = CHECK_HELP)]
    Check(Check),
    /// Play a run in the browser, with every node following your rule
    #[command(after_help = PLAY_HELP)]
    Play(Play),
    /// Print the next of three hints
    #[command(after_help = HINT_HELP)]
    Hint(LabName),
    /// Check your rule each time you save it
    #[command(after_help = WATCH_HELP)]
    Watch(LabName),
    /// Print a solution with its explanation
    #[command(after_help = SOLUTION_HELP)]
    Solution(LabName),
    /// Replace your file with the starter file, keeping a copy of yours in the `old` folder
    #[command(after_help = RESET_HELP)]
    Reset(LabName),
    /// Run your log as three real processes and kill the leader
    Cluster(Cluster),
    /// Replay a saved run of lab 13, with your debug output or in a debugger
    Replay(Replay),
    /// Compare your lab 13 node with Multi-Paxos and Raft in the simulator
    Compare(Compare),
    /// Grade a folder of answers
    Grade(Grade),
}

/// The name of a lab.
#[derive(Args)]
pub struct LabName {
    /// Name or number of the lab [default: the next one, or the one whose file you saved last]
    pub lab: Option<String>,
}

/// Grade the answer to a lab.
#[derive(Args)]
pub struct Check {
    #[command(flatten)]
    pub name: LabName,
    /// Seed for additional runs in lab 13, as with `grade`
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
}

/// Play with the rule of a lab.
#[derive(Args)]
pub struct Play {
    #[command(flatten)]
    pub name: LabName,
    #[command(flatten)]
    pub page: PageOptions,
}

const CLUSTER_HELP: &str = "\
Examples:
  cargo paxos lab cluster              with your six answers
  cargo paxos lab cluster --solutions  if you haven't started all six labs
  cargo paxos lab cluster --project    with your lab 13 node
  cargo paxos lab cluster --json

Each node is a process with its own log on disk and a TCP port on 127.0.0.1. Three clients append letters to a string \
and read it back. While they write, the command kills and restarts the leader, and later all the nodes. Each \
acknowledged letter must appear in the string exactly once, and the client history must be linearizable. The history \
and the disks are kept under `runs/cluster` in your folder until the next run.

The node is built on first use, which takes about half a minute. This is a single run without snapshots or membership \
changes, so an incorrect answer can pass here even though `lab check` finds its bug.

Exit code: 0 your log passed; 1 it returned a wrong result, stopped or does not compile; 2 invalid arguments, or you \
haven't started one of the labs; 4 the command failed or was stopped with Ctrl-C.";

/// Run the log of a student as a real cluster.
#[derive(Args)]
#[command(after_help = CLUSTER_HELP)]
pub struct Cluster {
    /// Use the reference solution for each lab that you haven't started
    #[arg(long)]
    pub solutions: bool,
    /// Run your lab 13 node instead of your answers to labs 7 to 12 [default: on if you have started only lab 13]
    #[arg(long)]
    pub project: bool,
    /// End the run if a request gets no reply within this time
    #[arg(long, value_name = "TIME", default_value = "20s", value_parser = seconds(1..=SECONDS_PER_DAY))]
    pub deadline: u64, // in seconds
    /// Print the result as one JSON object
    #[arg(long)]
    pub json: bool,
}

const REPLAY_HELP: &str = "\
Examples:
  cargo paxos lab replay                 the run that `check` showed last
  cargo paxos lab replay > run.txt
  cargo paxos lab replay project.run     a run from your teacher

The replay applies the same commands and faults as before to the node in your `project.rs`. Each event is printed \
before your node handles it, so your own debug output appears after the event. The command also prints how to start \
the same run in a debugger. If a step never finishes, press Ctrl-C.

Exit code: 0 the run passed; 1 it failed, or your node does not compile; 2 invalid arguments; 4 the command failed.";

/// Replay a saved run of the project.
#[derive(Args)]
#[command(after_help = REPLAY_HELP)]
pub struct Replay {
    /// Saved run to replay [default: runs/project.run in your folder]
    pub file: Option<PathBuf>,
}

const COMPARE_HELP: &str = "\
Examples:
  cargo paxos lab compare                                   clients that write as fast as they can
  cargo paxos lab compare crash --out report                the leader crashes; also write report/report.html
  cargo paxos lab compare --set nodes=3,5

All three logs run with the same store, clients and faults, and each run is checked for correctness. Scenarios use \
only a few data points, as with `bench compare --quick`. Your timers keep the durations that you gave them. Scenarios \
that include reads require `--set read=logged`.

On first use, the comparison is built from this program's repository, which takes a few minutes.

Exit code: 0 every run is valid; 1 a run is void (it failed a check), or your node does not compile; 2 invalid \
arguments; 4 the command failed.";

/// Compare the node of the project with other logs.
#[derive(Args)]
#[command(after_help = COMPARE_HELP)]
pub struct Compare {
    /// Scenario to run: see `paxos bench list`
    #[arg(default_value = "custom")]
    pub scenario: String,
    /// Override a setting, as with `paxos bench compare`. You can repeat this option
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub changes: Vec<String>,
    /// Also write a report with figures and CSV files to this directory
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
}

const GRADE_HELP: &str = "\
Examples:
  cargo paxos lab grade answers
  cargo paxos lab grade answers --json > grades.json
  cargo paxos lab grade answers --csv > grades.csv
  cargo paxos lab grade answers --seed 4711     lab 13: add runs the students haven't seen
  cargo paxos lab grade submission --gradescope promise,vote > results.json

A file's name identifies the lab it answers: either `promise.rs` in a student's folder, or `NAME-promise.rs`. Capital \
letters, an upload number and the extension `.rs.txt` are accepted. If a file has any other name, its imports \
identify the lab. When there are several uploads, the one with the highest number is graded, and the `note` field \
says so.

Files can be encoded in UTF-8, or in UTF-16 with a byte order mark. Latin-1 also works if only comments and strings \
use its accented letters. Files can be nested up to four folders deep. A student can also submit the whole `cargo \
paxos lab` folder, in which case only its `src` is read. An answer is a single file, so it can't include its own \
manifest or build script. Hidden files and `__MACOSX` are ignored. Archives and symbolic links are not read, and the \
student's result gives this as the reason.

If a run breaks an answer, it is saved under `graded` in the grader's folder. That folder, which you set with --dir, \
must be separate from the answers. A student can reproduce a lab 13 run with `cargo paxos lab replay FILE`. The \
`copied` field flags a copy of the reference solution or, in lab 13, a call to `paxos-small`.

A lab is reported as missing only if another student has answered it. Labs 1 to 6 count as a group: if there is an \
answer to one of them, all six are expected. Lab 13 is reported as missing only if most students have answered it. It \
awards one point for each of its five stages that passes, but stage 4 counts only if stage 3 passes too, and stage 5 \
only if stage 2 does. Its `suspicious` field lists words suggesting that an answer may bypass the simulated disk or \
network, or use another file. Its grader only samples runs, so passing is no proof that a node is correct.

An answer fails if a call never returns or, on Linux, if it needs more than 2 GiB of memory. In labs 1 to 12, it also \
fails after 120 seconds of CPU time on Unix. An answer is reported as not graded if a stage of lab 13 reaches that \
CPU limit, if compilation takes 300 seconds or a run takes 600, if the machine kills the compiler or the run, or if \
no file can be read as the answer. In these cases, `judged` and `passed` are false and no points are awarded. The \
compiler's memory is not limited.

With --gradescope, each lab or stage is a test worth one point, and a lab without a readable answer scores nothing. \
If the machine is unable to grade an answer, the command fails without printing results, because they would show a \
score of 0. To avoid this, give the container more than 2 GiB of memory, and have its setup step grade a solution to \
each lab, which builds the grader.

Each answer is compiled and run in a sandbox. It can read the system's libraries and use an empty temporary folder. It \
can't read or change your files, other answers or the grader, and it can't see your environment variables, use the \
network, start a process or send a signal to one. It can still find out whether a path exists and possibly a file's \
size and times, and its disk space is not limited. docs/src/teaching.md in the repository has the details.

The sandbox needs Linux 5.13 or later with Landlock enabled, on x86-64 or AArch64. Elsewhere, the command refuses to \
grade unless you pass --allow-unconfined or --gradescope. Neither option turns off a sandbox that works. With --json, \
the `isolated` field says whether the sandbox was used.

Exit code: 0 every answer passed; 1 an answer failed or was not graded; 2 invalid arguments, no answers, or the \
answers can't be confined; 4 the command failed.";

/// Grade a folder of answers.
#[derive(Args)]
#[command(after_help = GRADE_HELP)]
pub struct Grade {
    /// Folder containing the answers
    pub answers: PathBuf,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
    /// Print the results as a table for a spreadsheet
    #[arg(long, conflicts_with = "json")]
    pub csv: bool,
    /// Print Gradescope's results.json for these labs. The folder must contain one student's files
    #[arg(long, value_name = "LABS", value_delimiter = ',', conflicts_with_all = ["json", "csv"])]
    pub gradescope: Vec<String>,
    /// Grade even if this machine can't confine the answers. They can then read your files and access the network
    #[arg(long)]
    pub allow_unconfined: bool,
    /// Seed for additional runs in stages 3 and 4 of lab 13. The runs for seed 0 always count
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
}
