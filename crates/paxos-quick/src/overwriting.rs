//! Keeps a command from writing to one of its own inputs, or from writing two outputs to the same file.
//!
//! The check works on the parsed arguments, before the command starts, so it covers every command.

use std::{
    fs,
    path::{Path, PathBuf},
};

use clap::{Arg, ArgMatches, Command};

/// The options that name a file to write. An option has the same meaning in every command.
const OUTPUT_OPTIONS: [&str; 7] = ["history", "out", "record", "save", "state-file", "trace", "update"];

/// Checks that no output file on the command line is also given for another argument.
pub(crate) fn check(command: &Command, matches: &ArgMatches) -> Result<(), String> {
    if let Some((name, matches)) = matches.subcommand() {
        return command.find_subcommand(name).map_or(Ok(()), |subcommand| check(subcommand, matches));
    }

    let mut paths = Vec::new();
    for arg in command.get_arguments() {
        if let Ok(Some(values)) = matches.try_get_many::<PathBuf>(arg.get_id().as_str()) {
            paths.extend(values.map(|path| (arg, path)));
        }
    }

    for &(output_arg, output) in &paths {
        let Some(option) = output_option(output_arg) else { continue };
        for &(other_arg, other) in paths.iter().filter(|(arg, _)| *arg != output_arg) {
            match output_option(other_arg) {
                Some(other_option) if is_same_file(output, other) => {
                    return Err(format!(
                        "--{option} and --{other_option} would both write to {}\nhelp: choose two different files",
                        output.display()
                    ));
                }
                Some(_) => {}
                None => check_not_input(option, output, other)?,
            }
        }
    }
    Ok(())
}

/// Checks that `output`, the value of `--option`, isn't the file `input`.
pub(crate) fn check_not_input(option: &str, output: &Path, input: &Path) -> Result<(), String> {
    if input.exists() && is_same_file(output, input) {
        return Err(format!(
            "--{option} would overwrite {}, which this command reads\nhelp: choose another file for --{option}",
            input.display()
        ));
    }
    Ok(())
}

/// Returns the option's name if it specifies a file to write. Some commands take a directory for the same option.
fn output_option(arg: &Arg) -> Option<&str> {
    let is_directory = arg.get_value_names().is_some_and(|names| names == ["DIR"]);
    arg.get_long().filter(|name| OUTPUT_OPTIONS.contains(name) && !is_directory)
}

/// Whether both paths lead to one regular file, or would once it is created. Devices and pipes can be shared.
fn is_same_file(first: &Path, second: &Path) -> bool {
    if first.exists() || second.exists() {
        // The comparison opens both files, which would block for a named pipe.
        return first.is_file() && second.is_file() && same_file::is_same_file(first, second).unwrap_or(false);
    }

    future_path(first).is_some_and(|path| Some(path) == future_path(second))
}

/// Returns the canonical path that a missing file will have, or `None` if its directory is missing too.
fn future_path(file: &Path) -> Option<PathBuf> {
    let directory = file.parent().filter(|directory| !directory.as_os_str().is_empty());
    let directory = fs::canonicalize(directory.unwrap_or(Path::new("."))).ok()?;
    Some(directory.join(file.file_name()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Laboratory;

    /// A new option that writes a file must be added to [`OUTPUT_OPTIONS`], or it would escape the check.
    #[test]
    fn every_file_option_is_a_known_output_or_input() {
        let inputs = "baseline cacert cert cert-file check client-key config from input key key-file peer-cert-file \
                      peer-key-file peer-trusted-ca-file same-as schedule trusted-ca-file";

        let mut commands = vec![crate::command(&Laboratory::NONE)];
        while let Some(command) = commands.pop() {
            let takes_file = |arg: &&Arg| arg.get_value_names().is_some_and(|names| names == ["FILE"]);
            for name in command.get_arguments().filter(takes_file).filter_map(Arg::get_long) {
                assert!(OUTPUT_OPTIONS.contains(&name) || inputs.split(' ').any(|input| input == name), "--{name}");
            }
            commands.extend(command.get_subcommands().cloned());
        }
    }
}
