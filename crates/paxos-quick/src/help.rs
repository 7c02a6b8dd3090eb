//! Builds the top-level clap command and its `--help` page, which lists the subcommands in groups.

use std::fmt::Write as _;

use clap::{Command, Subcommand};
use paxos_server::tools::command_line::adapted;

use crate::{IntroCommand, Laboratory, LaboratoryCommand, StoreCommand, protocol, version::VERSION};

const OVERVIEW_HELP: &str = "\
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

/// Returns the clap definition of the `paxos` command line, including all subcommands. `laboratory` supplies the
/// heading for the testing and benchmarking commands.
#[must_use]
pub fn command(laboratory: &Laboratory) -> Command {
    let root = crate::Command::augment_subcommands(Command::new("paxos"))
        .bin_name("paxos")
        .about("Run, test and compare Paxos and related protocols")
        .version(VERSION)
        .propagate_version(true)
        .max_term_width(100)
        .subcommand_required(true)
        .arg_required_else_help(true)
        .after_help(OVERVIEW_HELP);

    // Use a custom template to list the subcommands under three headings.
    let sections = [
        format_section::<IntroCommand>("Start here"),
        format_section::<StoreCommand>("The replicated store"),
        format_section::<LaboratoryCommand>(laboratory.title),
    ];
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}\nOptions:\n{{options}}{{after-help}}",
        sections.concat()
    );

    let root = root.help_template(template).mut_subcommands(protocol::add_protocol_option);
    adapted(root) // applies the command-line conventions that the project's programs share
}

/// Formats one section of the help page: the title, followed by a line for each subcommand in `S`.
fn format_section<S: Subcommand>(title: &str) -> String {
    // clap can list subcommands only once they belong to a command, so add them to a throwaway one.
    let parent = S::augment_subcommands(Command::new("paxos"));
    let mut text = format!("{title}:\n");
    for command in parent.get_subcommands() {
        let summary = command.get_about().map(|summary| summary.ansi().to_string()).unwrap_or_default();
        let _ = writeln!(text, "  {:<10} {summary}", command.get_name());
    }
    text + "\n"
}
