// Leads the student through a lesson: shows its goal, asks its questions and gives the verdict. `lessons.js` describes
// the three kinds of lesson, which are tasks, quizzes and trials. `task.js` shows the tasks.

import { button, showBanner } from "./banner.js";
import { collapsible } from "./controls.js";
import { byId, el, inputById, selectById, setChildren, setEnabled } from "./dom.js";
import { askQuestion, clearQuestion, replaceIdleHint } from "./guide.js";
import { markFinished } from "./lesson-menu.js";
import { LESSONS, commandsOf, lessonNumber, scriptOf } from "./lessons.js";
import { isInBook } from "./program.js";
import { showTask, solutionButton } from "./task.js";

/** @import { Clock } from "./clock.js" */
/** @import { Branch, Lesson, Quiz, Trial } from "./lessons.js" */
/** @import { QuizPick, TrialVerdict } from "./progress.js" */
/** @import { OpenOptions, Run } from "./run.js" */
/** @import { Answer, Time, View } from "./types.js" */

/**
 * The parts of the page that the tutor controls.
 * @typedef {object} TutorPage
 * @property {(script: string, options: OpenOptions) => Promise<boolean>} openRun Returns whether the run has opened.
 * @property {() => void} togglePlayback
 * @property {(message: string) => void} showMessage
 * @property {Clock} clock
 * @property {Run} run
 */

export class Tutor {
  /** @type {string[] | null} The words in the lesson's `needs`, or `null` if the page shows all its controls. */
  neededControls = null;

  /** @param {TutorPage} page */
  constructor(page) {
    this.page = page;
  }

  /** The student's answers so far. They belong to the run, so they change only if the next run does open. */
  get progress() {
    return this.page.run.progress;
  }

  /** Whether a question is open, so that anything that would give away its answer is hidden. */
  get isAwaitingPick() {
    return "unseen" in document.body.dataset;
  }

  /**
   * Whether the current lesson shows the button for a command.
   * @param {string} command
   */
  offers(command) {
    const needed = this.neededControls;
    return needed === null || command.split(" ").some((word) => needed.includes(word));
  }

  /**
   * Starts a lesson from its first question.
   * @param {Lesson} lesson
   * @param {OpenOptions} [options]
   */
  startLesson(lesson, options) {
    this.prepareControls(lesson.title);
    return this.openScene(lesson, 0, options);
  }

  /**
   * Sets the controls that the lesson with this title relies on, if there is such a lesson.
   * @param {string | null | undefined} title
   */
  prepareControls(title) {
    const lesson = findLesson(title);
    if (!lesson) return;

    if ("questions" in lesson) inputById("quiet").checked = !lesson.isAboutHeartbeats;
    if ("predictions" in lesson) selectById("speed").value = lesson.speed;
  }

  /**
   * Opens the run that leads up to one of the lesson's questions.
   * @param {Lesson} lesson
   * @param {number} index The question's index in a quiz, or else 0.
   * @param {OpenOptions} [options]
   */
  async openScene(lesson, index, options) {
    const script = "questions" in lesson ? sceneScript(lesson, index) : lesson.script;
    const at = commandsOf(script).length;

    await this.page.openRun(script, { ...options, at, lesson: lesson.title, progress: { correctCount: index } });
    if (this.isAwaitingPick) focusQuestion();
  }

  /**
   * Shows the lesson with this title, or hides the lesson's elements if there is none.
   * @param {string | null} title
   * @param {Answer} answer
   * @param {boolean | null} guessResult Whether the student's guess at "Is a value chosen now?" was correct.
   * @returns {boolean} Whether the lesson has taken over the question area.
   */
  show(title, answer, guessResult) {
    const lesson = findLesson(title);
    this.updateControls(lesson);
    if (!answer.isPartial) setChildren(byId("help"), lesson && this.hintPanel(lesson));
    if (!lesson) return false;
    if (this.neededControls !== null) replaceIdleHint(answer, this.neededControls);

    if ("solution" in lesson) return showTask(this, lesson, answer, guessResult);

    clearQuestion();
    if ("predictions" in lesson) {
      this.showTrial(lesson, answer);
    } else if (this.progress.pick) {
      this.showPickResult(lesson, answer, this.progress.pick);
    } else {
      this.showQuizQuestion(lesson, answer);
    }
    return true;
  }

  /** @param {Lesson | undefined} lesson */
  updateControls(lesson) {
    byId("lesson").hidden = !lesson;
    byId("everything").hidden = !lesson;
    byId("settings").toggleAttribute("disabled", this.progress.predictedPicks.length > 0);

    // The style sheet reads these attributes to decide what to hide.
    const { dataset } = document.body;
    delete dataset.unseen;
    if (lesson && !inputById("all").checked) {
      this.neededControls = lesson.needs.split(" ");
      dataset.needs = lesson.needs;
    } else {
      this.neededControls = null;
      delete dataset.needs;
    }
  }

  /** @param {Lesson} lesson */
  hintPanel(lesson) {
    return collapsible(
      `hint ${lesson.title}`,
      "Hint for this lesson",
      el("p", {}, lesson.hint),
      el("p", {}, chapterLink(lesson)),
      "solution" in lesson && solutionButton(this, lesson),
    );
  }

  /**
   * @param {Lesson} lesson
   * @param {string[]} explanation
   * @param {Node[]} [extraButtons]
   */
  showSuccess(lesson, explanation, extraButtons = []) {
    if (!this.progress.isCredited) {
      markFinished(lesson);
      this.page.run.updateProgress({ isCredited: true });
    }

    const title = lesson.title.endsWith("?") ? lesson.title : `${lesson.title}.`;
    showBanner([`✓ Goal reached: ${title}`, ...explanation], [...extraButtons, ...this.followUps(lesson)], "right");
  }

  /**
   * Returns the buttons and links that lead on from a finished lesson.
   * @param {Lesson} lesson
   */
  followUps(lesson) {
    const controls = [];
    if ("questions" in lesson) {
      for (const [label] of lesson.extraBranches ?? []) {
        if (label === this.progress.pick?.label) continue;
        controls.push(button(label, () => this.playPick(lesson, lesson.questions.length, label)));
      }
    }

    const next = LESSONS[LESSONS.indexOf(lesson) + 1];
    if (next) controls.push(button(`Next lesson: ${next.title}`, () => this.startLesson(next), "primary"));

    controls.push(chapterLink(lesson));
    if (lesson.lab) controls.push(labLink(lesson.lab));
    return controls;
  }

  // ---- Quizzes ----

  /**
   * @param {Quiz} quiz
   * @param {Answer} answer
   */
  showQuizQuestion(quiz, answer) {
    const index = this.progress.correctCount % quiz.questions.length;
    if (!isAtEndOf(sceneScript(quiz, index), answer)) {
      showPrompt(quiz, quiz.goal, [button("Back to the question", () => this.openScene(quiz, index))]);
      return;
    }

    showPrompt(quiz, quiz.goal, index > 0 ? [progressNote(quiz, index)] : []);
    hideSpoilers(quiz.hiddenNodes);

    const question = quiz.questions[index];
    const branches = new Map(question.picks);
    askQuestion(question.text, [...branches.keys()], (label) => {
      const isCorrect = branches.get(label) === null;
      const correctCount = isCorrect ? index + 1 : index;

      if (!isCorrect || correctCount === quiz.questions.length) {
        void this.playPick(quiz, correctCount, label, answer.at);
      } else if (isAtEndOf(sceneScript(quiz, correctCount), answer)) {
        this.page.run.updateProgress({ correctCount });
        this.showQuizQuestion(quiz, answer);
        focusQuestion();
      } else {
        void this.openScene(quiz, correctCount);
      }
    });
  }

  /**
   * Plays the run in which the nodes do what the student has picked.
   * @param {Quiz} quiz
   * @param {number} correctCount The number of correct answers, including this one.
   * @param {string} label
   * @param {number} [position] Where to start, unless the branch has its own script.
   */
  async playPick(quiz, correctCount, label, position = commandsOf(quiz.script).length) {
    const { openRun, run, togglePlayback } = this.page;
    const branch = branchFor(quiz, correctCount, label);
    const at = branch.script ? commandsOf(branch.script).length : position;
    const progress = { correctCount, pick: { label } };

    const isOpened = await openRun(scriptOf(quiz, branch), { at, lesson: quiz.title, progress });
    const hasMovedOn = run.pendingRequests > 0;
    if (isOpened && !hasMovedOn) togglePlayback();
  }

  /**
   * @param {Quiz} quiz
   * @param {Answer} answer
   * @param {QuizPick} pick
   */
  showPickResult(quiz, answer, pick) {
    const { label } = pick;
    const { correctCount } = this.progress;
    const branch = branchFor(quiz, correctCount, label);
    if (answer.at < answer.commands.length) {
      showPrompt(quiz, `You picked “${label}”. Watch what happens.`);
      return;
    }

    // Determine the outcome only once, because the student can take further steps.
    pick.outcome ??= branch.outcome?.(answer) ?? "";
    if (branch === quiz.correctBranch) {
      this.showSuccess(quiz, [pick.outcome, quiz.rule]);
      return;
    }

    const isFinished = correctCount === quiz.questions.length;
    const retry = button("Answer again", () => this.openScene(quiz, correctCount));
    const controls = isFinished ? this.followUps(quiz) : [retry];
    const headline = `${branch.isSafe ? "This is safe." : "✗"} ${pick.outcome}`;
    showBanner([headline, branch.why ?? ""], controls, branch.isSafe ? "safe" : "wrong");
  }

  // ---- Trials ----

  /**
   * Returns the simulated time at which the clock must stop, or `Infinity` unless a trial is being measured.
   * @param {string | null} title
   * @param {Answer | null} answer
   */
  endTime(title, answer) {
    const lesson = findLesson(title);
    const time = answer?.view.time;
    if (!lesson || !("predictions" in lesson) || !time) return Infinity;

    const { verdict, predictedPicks } = this.progress;
    const isMeasuring = !verdict && predictedPicks.length === lesson.predictions.length;
    return isMeasuring ? lesson.endTime(time) : Infinity;
  }

  /**
   * @param {Trial} trial
   * @param {Answer} answer
   */
  showTrial(trial, answer) {
    const { clock, run } = this.page;
    const { view } = answer;
    if (view.time && !clock.isRunning && clock.now >= this.endTime(trial.title, answer)) {
      run.updateProgress({ verdict: this.gradeTrial(trial, view.time, view) });
    }

    // Redrawing buttons while the clock runs would lose clicks.
    const canRedraw = !answer.isPartial;
    if (this.progress.verdict) {
      if (canRedraw) this.showVerdict(trial, this.progress.verdict);
      return;
    }

    if (this.progress.predictedPicks.length === trial.predictions.length) {
      const predictions = this.quotedPredictions(trial).join(" and ");
      showPrompt(trial, `You predict ${predictions}. Watch the timers around the nodes.`);
      return;
    }

    const isAtQuestion = isAtEndOf(trial.script, answer);
    if (canRedraw) showPrompt(trial, trial.goal, isAtQuestion ? [] : [this.retryButton(trial, "Back to the question")]);
    if (isAtQuestion) this.askPrediction(trial, answer);
  }

  /**
   * Asks for the next prediction, and starts the clock after the last one.
   * @param {Trial} trial
   * @param {Answer} answer
   */
  askPrediction({ title, predictions }, answer) {
    const { clock, run } = this.page;
    const index = this.progress.predictedPicks.length;
    const prediction = predictions[index];
    const labels = prediction.picks(clock.timing);

    hideSpoilers();
    askQuestion(`Question ${index + 1} of ${predictions.length}: ${prediction.text}`, labels, (label) => {
      run.updateProgress({ predictedPicks: [...this.progress.predictedPicks, labels.indexOf(label)] });
      this.show(title, answer, null);

      if (this.progress.predictedPicks.length < predictions.length) {
        focusQuestion();
      } else {
        setEnabled("run", true);
        byId("run").focus();
        clock.start();
      }
    });
  }

  /** @param {Trial} trial */
  quotedPredictions(trial) {
    const { timing } = this.page.clock;
    return this.progress.predictedPicks.map((pick, index) => `“${trial.predictions[index].picks(timing)[pick]}”`);
  }

  /**
   * @param {Trial} trial
   * @param {Time} time
   * @param {View} view
   * @returns {TrialVerdict}
   */
  gradeTrial(trial, time, view) {
    const results = this.progress.predictedPicks.map(
      (pick, index) => pick === trial.predictions[index].correctPick(time, view),
    );
    const labels = this.quotedPredictions(trial);
    const grades = results.map((isCorrect, index) => `${labels[index]} was ${isCorrect ? "right" : "wrong"}`);

    return {
      isCorrect: results.every(Boolean),
      grading: `Your prediction ${grades.join(", and ")}.`,
      outcome: trial.outcome(time, view),
      advice: trial.checkSettings(time),
    };
  }

  /**
   * @param {Trial} trial
   * @param {TrialVerdict} verdict
   */
  showVerdict(trial, { isCorrect, grading, outcome, advice }) {
    const retry = this.retryButton(trial, isCorrect ? "Try other settings" : "Predict again");

    if (!isCorrect) {
      showBanner([`✗ ${grading}`, outcome, advice ?? trial.rule], [retry], "wrong");
    } else if (advice !== null) {
      showBanner([grading, outcome, advice], [retry], "safe");
    } else {
      this.showSuccess(trial, [outcome, trial.rule], [retry]);
    }
  }

  /**
   * Builds a button that restarts the trial with the current settings.
   * @param {Trial} trial
   * @param {string} text
   */
  retryButton(trial, text) {
    return button(text, () => this.openScene(trial, 0, { timing: this.page.clock.timing }));
  }
}

/** @param {string | null | undefined} title */
function findLesson(title) {
  return LESSONS.find((lesson) => lesson.title === title);
}

/**
 * Returns the script that leads up to the question at `index`.
 * @param {Quiz} quiz
 * @param {number} index
 */
function sceneScript(quiz, index) {
  const { scene } = quiz.questions[index];
  return scene ? `${quiz.script}${scene}\n` : quiz.script;
}

/**
 * Returns the branch that a pick leads to. Once all answers are correct, only the extra branches are left to pick.
 * @param {Quiz} quiz
 * @param {number} correctCount
 * @param {string} label
 * @returns {Branch}
 */
function branchFor(quiz, correctCount, label) {
  const picks = quiz.questions[correctCount]?.picks ?? quiz.extraBranches;
  return new Map(picks).get(label) ?? quiz.correctBranch;
}

/**
 * Whether the commands applied so far are exactly those of `script`.
 * @param {string} script
 * @param {Answer} answer
 */
function isAtEndOf(script, { commands, at }) {
  return commands.slice(0, at).join() === commandsOf(script).join();
}

/**
 * Hides and disables everything that would give away the answer to a question.
 * @param {string[]} [hiddenNodes] The nodes whose rows in the table are hidden too.
 */
function hideSpoilers(hiddenNodes = []) {
  document.body.dataset.unseen = hiddenNodes.join(" ");
  for (const id of ["next", "play", "finish", "run"]) {
    setEnabled(id, false);
  }
}

/**
 * Makes a screen reader announce the question and the progress so far. The focus goes to the group of options, because
 * a focus ring on one of them would look like a hint.
 */
function focusQuestion() {
  const options = /** @type {HTMLElement} */ (byId("question").querySelector("[role=group]"));
  if (document.getElementById("progress")) options.setAttribute("aria-labelledby", "progress asked");
  options.focus();
}

/**
 * Confirms the previous answer, and introduces the question at `index`.
 * @param {Quiz} quiz
 * @param {number} index
 */
function progressNote({ questions }, index) {
  const [label] = questions[index - 1].picks.find(([, branch]) => branch === null) ?? [];
  return el("small", { id: "progress" }, `✓ “${label}” was right. Question ${index + 1} of ${questions.length}:`);
}

/**
 * Shows an instruction under the lesson's number. The title is withheld, because it often states the answer.
 * @param {Lesson} lesson
 * @param {string} text
 * @param {Node[]} [footer]
 */
function showPrompt(lesson, text, footer = []) {
  showBanner([`Lesson ${lessonNumber(lesson)}: ${text}`], footer);
}

/**
 * Links to the lesson's chapter. `cargo paxos play` doesn't serve the book, so there it names the file instead.
 * @param {Lesson} lesson
 */
function chapterLink({ page }) {
  if (isInBook) return el("a", { href: `${page}.html` }, "Read the chapter");
  return el("small", {}, `The chapter is docs/src/${page}.md.`);
}

/** @param {string} lab */
function labLink(lab) {
  if (isInBook) return el("a", { href: "labs.html" }, `Implement it in the labs: “${lab}”`);
  return el("small", {}, `To implement it in the labs, run \`cargo paxos lab next ${lab}\`.`);
}
