//! The flags of `paxos lab`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use paxos_server::args::seconds;

use super::play::Page;

const EXAMPLES: &str = "\
Examples:
  cargo paxos lab                    list the labs, and show how far you are
  cargo paxos lab next               begin the next lab: copy its starter into your folder
  cargo paxos lab next choose        begin a certain lab
  cargo paxos lab check              search for a run that breaks your rule
  cargo paxos lab play               play the run that breaks it, and any other run, with your rule
  cargo paxos lab watch              check again each time you save the file
  cargo paxos lab hint               the first of three hints; the next call prints the next one
  cargo paxos lab solution vote      print a solution with its explanation
  cargo paxos lab reset promise      begin again; a copy of your file stays in the folder `old`
  cargo paxos lab cluster            run your own log as three real processes, and kill its leader
  cargo paxos lab replay             lab 13: repeat the run that has failed, with your prints
  cargo paxos lab compare            lab 13: compare your node with Multi-Paxos and Raft
  cargo paxos lab grade answers --json
                                     grade a folder of answers

In the labs 1 to 4, you write one rule of Paxos. In lab 5, you write how the parts of a node work together. The model \
checker searches for the shortest run that breaks your answer. In lab 6, you write tests. In the labs 7 to 12, you \
write the rules of a log: Multi-Paxos. In lab 13, the project, you write a whole node. Your files are in the folder \
`paxos-labs` in the current directory. Inside a cargo workspace, this folder is beside the workspace, so that your files \
and those of the workspace do not meet.

Exit code: 0 the rule has passed; 1 the rule is broken, or does not compile; 2 invalid arguments; 4 the command failed.";

/// Write a rule of Paxos, and let the model checker try to break it
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Lab {
    /// Folder with your files [default: paxos-labs, outside any cargo workspace]
    #[arg(long, global = true, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// What to do [default: list the labs]
    #[command(subcommand)]
    pub task: Option<Task>,
}

const NEXT: &str = "\
Examples:
  cargo paxos lab next               begin the first lab that you have not begun
  cargo paxos lab next choose        begin this lab

Exit code: 0 done; 2 invalid arguments; 4 the command failed.";

const CHECK: &str = "\
Examples:
  cargo paxos lab check              judge the lab whose file you saved last
  cargo paxos lab check promise
  cargo paxos lab check project --seed 4711
                                     lab 13: all runs of a teacher who grades with this seed

The first check builds the judge, which takes about half a minute. In the lab `decide`, the conformance suite is built when \
your answer passes the search for the first time. This takes about a minute more. So does the first check of one of the \
labs 7 to 12, and that of lab 13. The run that breaks your rule is saved in the folder `runs`.

The judge reads only the file of this lab, and uses the solutions of all other labs. `grade` does the same, so your teacher \
gets the same verdict.

Exit code: 0 the rule has passed; 1 the rule is broken, or does not compile; 2 invalid arguments; 4 the command failed.";

const PLAY: &str = "\
Examples:
  cargo paxos lab play               play with the rule that you saved last
  cargo paxos lab play vote --json   print the address, and open no browser

The page first shows the run that breaks your rule. Then you can play any other run: each node follows your rule. The first \
use builds the page, which takes about half a minute. After each change of your rule, run the command again.

Exit code: 0 stopped with Ctrl-C; 1 the rule does not compile; 2 invalid arguments; 4 the command failed.";

const HINT: &str = "\
Examples:
  cargo paxos lab hint               the first hint is a question, and the third one is nearly the answer
  cargo paxos lab hint vote

Exit code: 0 done; 2 invalid arguments; 4 the command failed.";

const WATCH: &str = "\
Examples:
  cargo paxos lab watch              Ctrl-C ends it

Exit code: 0 the rule has passed; 2 invalid arguments; 4 the command failed.";

const SOLUTION: &str = "\
Examples:
  cargo paxos lab solution
  cargo paxos lab solution count     also before you have begun this lab

Exit code: 0 done; 2 invalid arguments; 4 the command failed.";

const RESET: &str = "\
Examples:
  cargo paxos lab reset promise      your answer is then in `old/promise-1.rs`, and one that has passed before is in
                                     `old/promise-1-passed.rs`

Exit code: 0 done; 2 invalid arguments; 4 the command failed.";

/// What `paxos lab` does.
#[derive(Subcommand)]
pub enum Task {
    /// Begin the next lab: copy its starter into your folder
    #[command(after_help = NEXT)]
    Next(Name),
    /// Judge your rule, and show the shortest run that breaks it
    #[command(after_help = CHECK)]
    Check(Check),
    /// Play a run in the browser, with your rule in each node
    #[command(after_help = PLAY)]
    Play(Play),
    /// Print the next of three hints
    #[command(after_help = HINT)]
    Hint(Name),
    /// Judge your rule each time you save it
    #[command(after_help = WATCH)]
    Watch(Name),
    /// Print a solution with its explanation
    #[command(after_help = SOLUTION)]
    Solution(Name),
    /// Replace your file with the starter. A copy of your file stays in the folder `old`
    #[command(after_help = RESET)]
    Reset(Name),
    /// Run your log as three real processes, and kill the leader
    Cluster(Cluster),
    /// Repeat a saved run of lab 13, with your prints or in a debugger
    Replay(Replay),
    /// Compare your node of lab 13 with Multi-Paxos and Raft, in the simulator
    Compare(Compare),
    /// Grade a folder of answers
    Grade(Grade),
}

/// The name of a lab.
#[derive(Args)]
pub struct Name {
    /// Name or number of the lab [default: the next one, or the one whose file you saved last]
    pub lab: Option<String>,
}

/// Judge the answer to a lab.
#[derive(Args)]
pub struct Check {
    #[command(flatten)]
    pub name: Name,
    /// Seed that adds runs to lab 13, as with `grade`
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
}

/// Play with the rule of a lab.
#[derive(Args)]
pub struct Play {
    #[command(flatten)]
    pub name: Name,
    #[command(flatten)]
    pub page: Page,
}

const CLUSTER: &str = "\
Examples:
  cargo paxos lab cluster              with your six answers
  cargo paxos lab cluster --solutions  before you have begun all six labs
  cargo paxos lab cluster --project    with your node of lab 13
  cargo paxos lab cluster --json

Each node is a process with its own log on disk and a TCP port on 127.0.0.1. Three clients append letters to a text, and read \
it. The command kills the leader during the writes and restarts it, and later does the same with all nodes. Each acknowledged \
letter must be in the text exactly once, and the history of the clients must be linearizable. The history and the disks stay \
in `runs/cluster` in your folder, until the next run.

The first use builds the node, which takes about half a minute. This is only one run, without snapshots and changes of voters. \
So a wrong answer can pass here, although `lab check` finds its mistake.

Exit code: 0 your log has passed; 1 it has given a wrong answer, has stopped, or does not compile; 2 invalid arguments, or a lab \
is not begun; 4 the command failed, or Ctrl-C has stopped it.";

/// Run the log of a student as a real cluster.
#[derive(Args)]
#[command(after_help = CLUSTER)]
pub struct Cluster {
    /// Use the solution of each lab that you have not begun
    #[arg(long)]
    pub solutions: bool,
    /// Run your node of lab 13, instead of your answers to the labs 7 to 12 [default: if you have begun only lab 13]
    #[arg(long)]
    pub project: bool,
    /// Time after which a request without an answer ends the run
    #[arg(long = "deadline", alias = "patience", value_name = "TIME", default_value = "20s", value_parser = seconds(1..=86_400))]
    pub patience: u64,
    /// Print the result as one JSON object
    #[arg(long)]
    pub json: bool,
}

const REPLAY: &str = "\
Examples:
  cargo paxos lab replay                 the run that `check` has shown last
  cargo paxos lab replay > run.txt
  cargo paxos lab replay project.run     a run from your teacher

The run has the same commands and faults as before, and the node in your file `project.rs`. Each event is printed before your \
node handles it, so your own prints follow it. The command also prints how to start the same run in a debugger. Ctrl-C ends a \
step that has no end.

Exit code: 0 the run has no mistake; 1 it fails, or your node does not compile; 2 invalid arguments; 4 the command failed.";

/// Repeat a saved run of the project.
#[derive(Args)]
#[command(after_help = REPLAY)]
pub struct Replay {
    /// File of the run [default: runs/project.run in your folder]
    pub file: Option<PathBuf>,
}

const COMPARE: &str = "\
Examples:
  cargo paxos lab compare                                   clients that write as fast as they can
  cargo paxos lab compare crash --out report                the leader crashes; also write report/report.html
  cargo paxos lab compare --set nodes=3,5

All three logs get the same store, clients and faults, and each run is checked. The scenarios run with few points, as with \
`bench compare --quick`. Your timers keep their own lengths. A scenario with reads needs `--set read=logged`.

The first use builds the comparison from the repository of this program, which takes a few minutes.

Exit code: 0 every run is valid; 1 a run is void, or your node does not compile; 2 invalid arguments; 4 the command failed.";

/// Compare the node of the project with other logs.
#[derive(Args)]
#[command(after_help = COMPARE)]
pub struct Compare {
    /// Scenario to run: see `paxos bench list`
    #[arg(default_value = "custom")]
    pub scenario: String,
    /// Change a setting, as with `paxos bench compare`. You can repeat this option
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub changes: Vec<String>,
    /// Also write a report with figures and CSV files into this directory
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
}

const GRADE: &str = "\
Examples:
  cargo paxos lab grade answers
  cargo paxos lab grade answers --json > grades.json
  cargo paxos lab grade answers --csv > grades.csv
  cargo paxos lab grade answers --seed 4711     lab 13: also with runs that the students have not seen
  cargo paxos lab grade submission --gradescope promise,vote > results.json

The name of a file says which lab it answers: `promise.rs` in the folder of a student, or `NAME-promise.rs`. Capital letters, \
the number of an upload and `.rs.txt` are accepted. With another name, the imports of the file show its lab. Of several \
uploads, the one with the highest number is graded, and the field `note` says so. Files can be in UTF-8, UTF-16 or Latin-1, \
and in up to four nested folders. A student can also hand in the whole folder of `cargo paxos lab`: only its `src` is read. \
An answer is one file, so it cannot bring its own manifest or build script. Hidden files and `__MACOSX` are ignored. Archives \
and symbolic links are not read: the result of their student names the cause.

The run that breaks an answer is saved in the folder `graded` of the judge. The judge must be in another folder than the \
answers: --dir sets its folder. A student repeats a run of lab 13 with `cargo paxos lab replay FILE`. The field `copied` marks \
a copy of the solution, and in lab 13 a call of `paxos-small`.

A lab counts as missing only if another student has answered it. The labs 1 to 6 count together: with an answer to one of \
them, all six are expected. Lab 13 is missing only if most students have answered it. It gives one point for each of its \
five stages that passes, but for stage 4 only together with stage 3, and for stage 5 only together with stage 2. Its field \
`suspicious` lists words with which an answer may avoid the simulated disk or network, or use another file.

An answer fails if a call does not end, or if it needs more than 2 GiB of memory on Linux. In the labs 1 to 12, it also fails \
after 120 seconds of processor time on Unix. It is not judged if a stage of lab 13 needs this time, if the compiler takes 300 \
seconds or a run 600, or if the machine ends one of them. The same holds if no file can be read as the answer. Then `judged` \
and `passed` are false, and there are no points. The memory of the compiler is not limited.

With --gradescope, each lab or stage is a test with one point. A lab without a readable answer gets none. If the machine \
cannot judge an answer, the command fails and prints no results, because their score would be 0. So give the \
container more than 2 GiB of memory, and let its setup grade a solution of each lab: this builds the judge.

An answer is a program that runs as your user. It cannot use `unsafe`, but it can read your files and use the network, also \
while it is compiled. If you do not trust the answers, run this command in a container or on a machine without secrets.

Exit code: 0 every answer has passed; 1 an answer has failed, or is not judged; 2 invalid arguments; 4 the command failed.";

/// Grade a folder of answers.
#[derive(Args)]
#[command(after_help = GRADE)]
pub struct Grade {
    /// Folder with the answers
    pub answers: PathBuf,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
    /// Print the results as a table for a spreadsheet
    #[arg(long, conflicts_with = "json")]
    pub csv: bool,
    /// Print Gradescope's results.json for these labs. The folder has the files of one student
    #[arg(long, value_name = "LABS", value_delimiter = ',', conflicts_with_all = ["json", "csv"])]
    pub gradescope: Vec<String>,
    /// Seed that adds runs to the stages 3 and 4 of lab 13. The runs of the seed 0 always count
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
}
