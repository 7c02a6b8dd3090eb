//! The overview of all commands, in groups, and the name of the program in its help texts.

use std::fmt::Write as _;

use clap::{Command, Subcommand};
use paxos_server::args;

use crate::{First, Laboratory, Lens, Store, output::called};

const EXAMPLES: &str = "\
Examples:
  cargo paxos demo                        kill the leader of a replicated store: no write is lost
  cargo paxos demo basic                  choose one value with three processes, and kill one
  cargo paxos play                        play Paxos in the browser: you decide when each message arrives
  cargo paxos lab next                    write a rule of Paxos, and let the checker try to break it
  cargo paxos run crates/paxos-basic/tests/scripts/refused_and_retry.script
  cargo paxos cluster                     run three nodes on this machine
  cargo paxos kv put --cluster paxos-cluster colour blue
  cargo paxos members add --cluster paxos-cluster 4
  cargo paxos etcd --data here            run three nodes for etcdctl and the clients of etcd
  cargo paxos check basic                 search every run of three acceptors and two proposers
  cargo paxos mutants M2                  break one rule of Paxos, and see what goes wrong
  cargo paxos bench run --quick           compare the protocols, and write a report

To see the options and examples of a command, add --help to it.

Exit code: 0 all checks passed; 1 a check failed, or the answer is no; 2 invalid arguments; 3 undecided: a search was \
stopped or reached a limit, or the outcome of a write is unknown; 4 the command could not finish, for example because \
a file cannot be written or too few nodes run.";

/// The command line, with all subcommands.
pub(crate) fn command(laboratory: &Laboratory) -> Command {
    let command = crate::Command::augment_subcommands(Command::new("paxos"))
        .bin_name("paxos")
        .about("Run, test and compare Paxos and related protocols")
        .version(env!("CARGO_PKG_VERSION"))
        .propagate_version(true)
        .max_term_width(100)
        .subcommand_required(true)
        .arg_required_else_help(true)
        .after_help(EXAMPLES);
    let overview =
        [floor::<First>("Start here"), floor::<Store>("The replicated store"), floor::<Lens>(laboratory.title)];
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}\nOptions:\n{{options}}{{after-help}}",
        overview.concat()
    );
    let command = command.help_template(template);
    let command = forgiving(command);
    if called() == "paxos" { rename(command) } else { command }
}

/// Changes all commands: an empty environment variable counts as not set, and names such as those of protocols can be
/// written in upper or lower case.
fn forgiving(command: Command) -> Command {
    command.mut_subcommands(forgiving).mut_args(|argument| {
        let has_value = argument.get_action().takes_values();
        args::without_empty_variable(argument).ignore_case(has_value)
    })
}

/// A group of the overview: its title, and a line for each command.
fn floor<S: Subcommand>(title: &str) -> String {
    let commands = S::augment_subcommands(Command::new("paxos"));
    let mut text = format!("{title}:\n");
    for command in commands.get_subcommands() {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let _ = writeln!(text, "  {:<10} {about}", command.get_name());
    }
    text + "\n"
}

/// Replaces `cargo paxos` with `paxos` in all help texts. This is the name of the program after `cargo install`.
fn rename(command: Command) -> Command {
    let after_help = command.get_after_help().map(|text| text.to_string().replace("cargo paxos", "paxos"));
    let command = match after_help {
        Some(text) => command.after_help(text),
        None => command,
    };
    command.mut_subcommands(rename).mut_args(|argument| {
        let help = argument.get_help().map(|text| text.to_string().replace("cargo paxos", "paxos"));
        match help {
            Some(text) => argument.help(text),
            None => argument,
        }
    })
}
