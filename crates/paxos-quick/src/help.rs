//! The overview of all commands, in groups.

use std::fmt::Write as _;

use clap::{Command, Subcommand};
use paxos_server::tools::command_line::adapted;

use crate::{First, Laboratory, Lens, Store, protocol, version::VERSION};

const EXAMPLES: &str = "\
Examples:
  cargo paxos demo                        kill a store's leader without losing a write
  cargo paxos demo basic                  choose one value while one of three nodes is killed
  cargo paxos play                        in the browser, crash the leader or deliver each message
  cargo paxos lab next                    write a Paxos rule and let the checker try to break it
  cargo paxos run crates/paxos-basic/tests/scripts/refused_and_retry.script
  cargo paxos cluster                     run three nodes on this machine
  cargo paxos kv put colour blue
  cargo paxos members add 4
  cargo paxos etcd                        run three nodes for etcdctl and other etcd clients
  cargo paxos check basic                 check every run of three acceptors and two proposers
  cargo paxos mutants M2                  break one Paxos rule and see what goes wrong
  cargo paxos bench run --quick           compare the protocols and write a report

Add --help to any command to see its options and examples.

Exit code: 0 all checks passed; 1 a check failed, or the answer is no; 2 invalid arguments; 3 undecided: a search was \
stopped or reached a limit, or the outcome of a write is unknown; 4 the command could not finish, for example because \
a file cannot be written or too few nodes are running.";

/// The command line, with all subcommands.
#[must_use]
pub fn command(laboratory: &Laboratory) -> Command {
    let command = crate::Command::augment_subcommands(Command::new("paxos"))
        .bin_name("paxos")
        .about("Run, test and compare Paxos and related protocols")
        .version(VERSION)
        .propagate_version(true)
        .max_term_width(100)
        .subcommand_required(true)
        .arg_required_else_help(true)
        .after_help(EXAMPLES);
    let overview =
        [group::<First>("Start here"), group::<Store>("The replicated store"), group::<Lens>(laboratory.title)];
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}\nOptions:\n{{options}}{{after-help}}",
        overview.concat()
    );
    adapted(command.help_template(template).mut_subcommands(protocol::with_option))
}

/// A group of the overview: its title, and a line for each command.
fn group<S: Subcommand>(title: &str) -> String {
    let commands = S::augment_subcommands(Command::new("paxos"));
    let mut text = format!("{title}:\n");
    for command in commands.get_subcommands() {
        let about = command.get_about().map(|about| about.ansi().to_string()).unwrap_or_default();
        let _ = writeln!(text, "  {:<10} {about}", command.get_name());
    }
    text + "\n"
}
