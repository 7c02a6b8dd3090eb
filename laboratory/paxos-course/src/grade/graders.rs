//! Builds the graders before any answer is graded, and decides whether the answers can be confined.

use std::sync::{Arc, atomic::AtomicBool};

use anyhow::{Context as _, ensure};
use paxos_quick::{
    flags::lab::Grade as Flags,
    output::{invalid, on_stderr},
};

use crate::{
    course::Lab,
    folder::LabFolder,
    sandbox,
    verdict::{ConfinedCompiler, Program, Verdict, grade_answer},
};

/// The graders for the labs that a class has answered.
pub(super) struct Graders<'a> {
    folder: &'a LabFolder,
    stop: &'a Arc<AtomicBool>,
    seed: u64,
    /// `None` if the answers can't be confined, and the teacher has accepted that.
    compiler: Option<Arc<ConfinedCompiler>>,
}

impl<'a> Graders<'a> {
    /// Builds the grader for each of `labs`, so that these builds don't count against the answers' time limits. Also
    /// checks that each grader accepts its reference solution.
    ///
    /// # Errors
    ///
    /// Fails if a grader doesn't work, or if the answers can't be confined and `flags` don't allow that.
    pub(super) fn build(
        labs: &[&Lab],
        flags: &Flags,
        folder: &'a LabFolder,
        stop: &'a Arc<AtomicBool>,
    ) -> anyhow::Result<Self> {
        folder.update_generated_files()?;
        let unconfined = Self { folder, stop, seed: flags.seed, compiler: None };

        if let Err(reason) = sandbox::check_support() {
            accept_unconfined(flags, &format!("{reason:#}"))?;
            unconfined.check_solutions(labs)?;
            return Ok(unconfined);
        }

        let mut compiler = ConfinedCompiler::default();
        for lab in labs {
            compiler.prepare(&unconfined.write_program(lab, lab.solution)?)?;
        }
        let confined = Self { compiler: Some(Arc::new(compiler)), ..unconfined };
        if confined.check_solutions(labs).is_ok() {
            return Ok(confined);
        }

        // The sandbox is to blame only if the solutions pass without it, and then fail in it again. A single failure
        // may be a timeout on a busy machine.
        unconfined.check_solutions(labs)?;
        let Err(error) = confined.check_solutions(labs) else { return Ok(confined) };
        let reason = format!(
            "the sandbox doesn't work in {}: {error:#}\n\
             help: the folder's file system may be the cause, as with a Windows drive under WSL or a network share. \
             Choose a folder on another file system, as in `--dir ~/paxos-grader`\n\
             note: if the sandbox fails there too, this machine's compiler or linker probably doesn't work in it",
            folder.path.display()
        );
        accept_unconfined(flags, &reason)?;
        Ok(unconfined)
    }

    /// Whether the answers are compiled and run in the sandbox.
    pub(super) const fn is_confined(&self) -> bool {
        self.compiler.is_some()
    }

    /// Grades a student's answer to one of the labs that the graders were built for.
    pub(super) fn grade(&self, lab: &Lab, answer: &str) -> anyhow::Result<Verdict> {
        let program = self.write_program(lab, answer)?.with_seed(self.seed);
        grade_answer(&Program { is_submission: true, ..program })
    }

    fn check_solutions(&self, labs: &[&Lab]) -> anyhow::Result<()> {
        for lab in labs {
            let context = || format!("cannot grade the lab `{}`", lab.name);
            let verdict = grade_answer(&self.write_program(lab, lab.solution)?).with_context(context)?;
            let has_passed = matches!(verdict, Verdict::Passed { .. });
            ensure!(has_passed, "{}: the grader rejects its own reference solution", context());
        }
        Ok(())
    }

    fn write_program(&self, lab: &Lab, answer: &str) -> anyhow::Result<Program> {
        let program = self.folder.write_program(lab, answer.as_bytes(), self.stop)?;
        Ok(Program { confined_compiler: self.compiler.clone(), ..program })
    }
}

/// Fails unless the teacher allows grading without the sandbox, which is unavailable because of `reason`.
fn accept_unconfined(flags: &Flags, reason: &str) -> anyhow::Result<()> {
    // Gradescope already gives each submission a container of its own.
    if !flags.allow_unconfined && flags.gradescope.is_empty() {
        let message = format!(
            "cannot confine the answers, so none was graded: {reason}\n\
             help: grade them on another Linux machine, or pass --allow-unconfined in a container or virtual machine \
             that holds no secrets"
        );
        return Err(invalid(message).into());
    }

    on_stderr(format_args!(
        "warning: the answers are not confined, so they can read your files and access the network: {reason}"
    ));
    Ok(())
}
