//! Builds a run one script command at a time.

use paxos_sim::{Invariant, Script, ScriptError, Scriptable, Watch, World};

use crate::{finding::is_harmful, protocol::Protocol};

/// A simulated cluster, and the script that leads to its current state.
pub(crate) struct Run<P: Scriptable> {
    pub(crate) world: World<P>,
    pub(crate) script: String,
    /// Whether the run has done harm or a node has panicked. No more commands are executed after that.
    pub(crate) has_failed: bool,
    /// The script up to the first command that violated any invariant, including a lemma.
    pub(crate) first_violation: Option<String>,
    header: String,
}

impl<P: Scriptable> Run<P> {
    /// Starts the cluster that the script lines in `header` describe.
    pub(crate) fn new(protocol: &Protocol<P>, header: &str) -> Result<Self, ScriptError> {
        let world = protocol.new_world(&Script::parse(header)?.header);
        let script = header.to_owned();
        Ok(Self { world, script, has_failed: false, first_violation: None, header: header.to_owned() })
    }

    /// Executes the commands in `lines`, which are separated by semicolons.
    pub(crate) fn execute_all(&mut self, lines: &[&str], watch: &mut dyn Watch<P>) -> Result<(), ScriptError> {
        lines.iter().flat_map(|line| line.split(';')).try_for_each(|command| self.execute(command.trim(), watch))
    }

    /// Executes one command and adds it to the script. Skips a timeout if an edited role hasn't set that timer.
    fn execute(&mut self, command: &str, watch: &mut dyn Watch<P>) -> Result<(), ScriptError> {
        if self.has_failed {
            return Ok(());
        }

        let script = Script::parse(&format!("{}{command}", self.header))?;
        let (replayed, panic) = match script.replay_until_panic(self.world.clone(), &Invariant::ALL, watch) {
            Ok(result) => result,
            Err(_) if command.starts_with("fire ") => return Ok(()),
            Err(error) => {
                return Err(ScriptError { line: 0, what: format!("cannot execute `{command}`: {}", error.what) });
            }
        };

        self.world = replayed.world;
        self.script += &format!("{command}\n");
        self.has_failed = panic.is_some() || replayed.violated.iter().any(|(invariant, _)| is_harmful(*invariant));
        if self.first_violation.is_none() && !replayed.violated.is_empty() {
            self.first_violation = Some(self.script.clone());
        }
        Ok(())
    }
}
