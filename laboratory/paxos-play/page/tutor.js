// Leads the student through a lesson: shows its goal, asks its questions and gives the verdict. `lessons.js` describes
// the three kinds of lesson, which are tasks, quizzes and trials. `task.js` shows the tasks.
//
// Only in a task does the student change the run. Everything else is a *replay*, so a verdict is always about the run
// that the lesson asked about. Verdicts aren't stored, but worked out from the run on display.

import { button, showBanner } from "./banner.js";
import { collapsible } from "./controls.js";
import { byId, el, inputById, selectById, setChildren } from "./dom.js";
import { measureProgress } from "./goals.js";
import { askQuestion, clearQuestion } from "./guide.js";
import { markFinished } from "./lesson-menu.js";
import { LESSONS, commandsOf, lessonNumber, scriptOf } from "./lessons.js";
import { isInBook } from "./program.js";
import { timestampOf } from "./script.js";
import { isSolution, showTask, solutionButton } from "./task.js";

/** @import { Clock } from "./clock.js" */
/** @import { Branch, Lesson, Quiz, Trial } from "./lessons.js" */
/** @import { OpenOptions, Run } from "./run.js" */
/** @import { Answer, Guide, Time, View } from "./types.js" */

/**
 * The parts of the page that the tutor controls.
 * @typedef {object} TutorPage
 * @property {(script: string, options: OpenOptions) => Promise<boolean>} openRun Returns whether the run has opened.
 * @property {() => void} togglePlayback
 * @property {() => void} redraw
 * @property {Clock} clock
 * @property {Run} run
 */

/** The parts of the program's hints that invite a step of the student's own. A task gives its own advice instead. */
const IDLE_INVITATIONS = /\b(You can|Try to get|Fire its|Restart n|Crash n|n\d doesn't know the result).*/;
const STEP_INVITATIONS = /, or pick another one first| You can also do something else\.| You decide what.*/;

export class Tutor {
  /** @type {Lesson | undefined} */
  shownLesson;

  /** @param {TutorPage} page */
  constructor(page) {
    this.page = page;
  }

  /** The student's answers so far. They belong to the run, so they change only if the next run does open. */
  get state() {
    return this.page.run.state;
  }

  /** The lesson that the run belongs to. A link that was edited or cut short may name a lesson but lack its run. */
  get lesson() {
    const { answer } = this.page.run;
    const lesson = LESSONS[this.state.lesson - 1];
    if (!lesson || !answer) return undefined;

    const { correctCount, pick } = this.state;
    let { script } = lesson;
    if ("questions" in lesson) {
      script = pick ? scriptOf(lesson, branchFor(lesson, correctCount, pick)) : sceneScript(lesson, correctCount);
    }

    const hasSetup = answer.head === script.split("\n\n")[0].trim();
    const hasCommands = commandsOf(script).every((command, index) => command === answer.commands[index]);
    return hasSetup && hasCommands ? lesson : undefined;
  }

  /** Whether the student only watches the run, and can't add steps to it. */
  get isReplay() {
    const { lesson } = this;
    return lesson !== undefined && (!("solution" in lesson) || isSolution(this.page.run.answer));
  }

  /** Whether a question is open, so that anything that would give away its answer is hidden. */
  get isAsking() {
    const { lesson, state } = this;
    if (!lesson || "solution" in lesson) return false;
    return "questions" in lesson ? state.pick === "" : state.predictions.length < lesson.predictions.length;
  }

  /** Whether the run on display belongs to a task, and can no longer reach its goal. */
  get isGoalLost() {
    const { lesson } = this;
    const { answer } = this.page.run;
    if (!lesson || !answer || !("solution" in lesson)) return false;
    return measureProgress(lesson.checklist, answer.view.events, answer.at).loss !== null;
  }

  /**
   * Whether the page shows the button for a command.
   * @param {string} command
   */
  offers(command) {
    const { lesson } = this;
    const { answer } = this.page.run;
    if (!lesson || !answer) return true;
    if (this.isReplay) return command === this.guide(answer).next?.command;
    return command.split(" ").some((word) => lesson.needs.split(" ").includes(word));
  }

  /**
   * Returns the program's advice without anything that the lesson doesn't allow.
   * @param {Answer} answer
   * @returns {Guide}
   */
  guide({ guide, view, at }) {
    const { lesson } = this;
    if (!lesson) return guide;

    // The program suggests a request for whichever node leads, but a task's goal may need another leader.
    const { isAtEnd } = this.page.run;
    const request = isAtEnd && at > 0 && guide.next?.command.startsWith("request") && guide.next.command;
    if (request && "solution" in lesson && !lesson.solution.includes(request)) return { next: null, hint: "" };

    if (!this.isReplay) return guide.next ? guide : { next: null, hint: guide.hint.replace(IDLE_INVITATIONS, "") };
    if (!isAtEnd) return { ...guide, hint: guide.hint.replace(STEP_INVITATIONS, "") };

    const explainsViolation = view.invariants.some((light) => light.broken_by === at);
    return { next: null, hint: explainsViolation ? guide.hint : "" };
  }

  /**
   * Opens the run that leads up to one of the lesson's questions, by default the first.
   * @param {Lesson} lesson
   * @param {OpenOptions} [options]
   */
  async startLesson(lesson, options, correctCount = 0) {
    const script = "questions" in lesson ? sceneScript(lesson, correctCount) : lesson.script;

    await this.page.openRun(script, { ...options, at: null, state: { lesson: lessonNumber(lesson), correctCount } });
    if (this.isAsking) focusQuestion();
  }

  /**
   * @param {Answer} answer
   * @param {boolean | null} guessResult Whether the student's guess at "Is a value chosen now?" was correct.
   * @returns {boolean} Whether a lesson has taken over the question area.
   */
  show(answer, guessResult) {
    const { lesson } = this;
    if (!answer.isPartial) setChildren(byId("help"), lesson && this.hintPanel(lesson));
    if (!lesson) return false;

    const hidesGuess = !("solution" in lesson) || !(lesson.requiresGuess || inputById("all").checked);
    if (hidesGuess) clearQuestion();

    if ("solution" in lesson) {
      showTask(this, lesson, answer, guessResult);
    } else if ("predictions" in lesson) {
      this.showTrial(lesson, answer);
    } else if (this.isAsking) {
      this.showQuizQuestion(lesson, answer);
    } else {
      this.showPickResult(lesson, answer);
    }
    return hidesGuess;
  }

  /** Shows only the controls and panels that the lesson needs, or all of them if there is no lesson. */
  updateControls() {
    const { lesson } = this;
    const isTrial = lesson !== undefined && "predictions" in lesson;
    if (lesson !== this.shownLesson) selectSpeed(lesson?.speed);
    this.shownLesson = lesson;

    byId("lesson").hidden = !lesson;
    byId("everything").hidden = !lesson;
    byId("by-hand").hidden = this.isReplay;
    byId("speed").hidden = lesson !== undefined && !this.isReplay && !inputById("all").checked;
    // A trial's run has later steps only if the student has gone back from its verdict.
    const isMeasuring = isTrial && this.page.run.isAtEnd && !this.isMeasured;
    for (const id of ["next", "back"]) byId(id).hidden = isMeasuring;
    byId("settings").toggleAttribute("disabled", isTrial && this.state.predictions.length > 0);

    // The style sheet reads these attributes to decide what to hide.
    const { dataset } = document.body;
    delete dataset.unseen;
    delete dataset.needs;
    if (lesson && this.isAsking) dataset.unseen = "questions" in lesson ? (lesson.hiddenNodes ?? []).join(" ") : "";
    if (lesson && !inputById("all").checked) dataset.needs = lesson.needs;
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
    if (!this.state.isCredited) {
      markFinished(lesson);
      this.page.run.update({ isCredited: true });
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
        if (label === this.state.pick) continue;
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
    const index = this.state.correctCount % quiz.questions.length;
    showPrompt(quiz, quiz.goal, index > 0 ? [progressNote(quiz, index)] : []);

    const question = quiz.questions[index];
    const branches = new Map(question.picks);
    askQuestion(question.text, [...branches.keys()], (label) => {
      const isCorrect = branches.get(label) === null;
      const correctCount = isCorrect ? index + 1 : index;

      if (!isCorrect || correctCount === quiz.questions.length) {
        void this.playPick(quiz, correctCount, label, answer.at);
      } else if (sceneScript(quiz, correctCount) === sceneScript(quiz, index)) {
        this.page.run.update({ correctCount });
        this.showQuizQuestion(quiz, answer);
        focusQuestion();
      } else {
        void this.startLesson(quiz, {}, correctCount);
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
    const state = { lesson: lessonNumber(quiz), correctCount, pick: label };

    const isOpened = await openRun(scriptOf(quiz, branch), { at, state });
    const hasMovedOn = run.pendingRequests > 0;
    if (isOpened && !hasMovedOn) togglePlayback();
  }

  /**
   * @param {Quiz} quiz
   * @param {Answer} answer
   */
  showPickResult(quiz, answer) {
    const { correctCount, pick: label } = this.state;
    const branch = branchFor(quiz, correctCount, label);
    if (answer.at < answer.commands.length) {
      showPrompt(quiz, `You picked “${label}”. Watch what happens.`);
      return;
    }

    const outcome = branch.outcome?.(answer) ?? "";
    if (branch === quiz.correctBranch) {
      this.showSuccess(quiz, [outcome, quiz.rule]);
      return;
    }

    const isFinished = correctCount === quiz.questions.length;
    const retry = button("Answer again", () => this.startLesson(quiz, {}, correctCount));
    const controls = isFinished ? this.followUps(quiz) : [retry];
    const headline = `${branch.isSafe ? "This is safe." : "✗"} ${outcome}`;
    showBanner([headline, branch.why ?? ""], controls, branch.isSafe ? "safe" : "wrong");
  }

  // ---- Trials ----

  /** The simulated time at which the clock must stop, which is `Infinity` except in a trial. */
  get endTime() {
    const { lesson } = this;
    const time = this.page.run.answer?.view.time;
    return lesson && "predictions" in lesson && time ? lesson.endTime(time) : Infinity;
  }

  /** Whether the run on display has reached the end of a trial. A partial answer doesn't say what is due next. */
  get isMeasured() {
    const { answer, isAtEnd } = this.page.run;
    if (!answer || answer.isPartial) return false;

    const nextDue = isAtEnd ? (answer.guide.next?.at ?? Infinity) : (timestampOf(answer.commands[answer.at]) ?? 0);
    return nextDue > this.endTime;
  }

  /**
   * @param {Trial} trial
   * @param {Answer} answer
   */
  showTrial(trial, { view }) {
    if (this.isAsking) {
      showPrompt(trial, trial.goal);
      this.askPrediction(trial);
    } else if (view.time && this.isMeasured) {
      this.showVerdict(trial, view.time, view);
    } else {
      const predictions = this.state.predictions.map((label) => `“${label}”`).join(" and ");
      showPrompt(trial, `You predict ${predictions}. Watch the timers around the nodes.`);
    }
  }

  /**
   * Asks for the next prediction, and starts the clock after the last one.
   * @param {Trial} trial
   */
  askPrediction({ predictions }) {
    const { clock, redraw, run, togglePlayback } = this.page;
    const index = this.state.predictions.length;
    const { text, picks } = predictions[index];

    askQuestion(`Question ${index + 1} of ${predictions.length}: ${text}`, picks(clock.timing), (label) => {
      run.update({ predictions: [...this.state.predictions, label] });
      redraw();

      if (this.isAsking) {
        focusQuestion();
      } else {
        byId("run").focus();
        togglePlayback();
      }
    });
  }

  /**
   * @param {Trial} trial
   * @param {Time} time
   * @param {View} view
   */
  showVerdict(trial, time, view) {
    const { timing } = time;
    const labels = this.state.predictions;
    const results = trial.predictions.map(
      ({ picks, correctPick }, index) => labels[index] === picks(timing)[correctPick(time, view)],
    );
    const grades = results.map((isCorrect, index) => `“${labels[index]}” was ${isCorrect ? "right" : "wrong"}`);
    const grading = `Your prediction ${grades.join(", and ")}.`;

    const isCorrect = results.every(Boolean);
    const outcome = trial.outcome(time, view);
    const advice = trial.checkSettings(time);
    const explanation = trial.explainException?.(time) ?? trial.rule;
    const retry = button(isCorrect ? "Try other settings" : "Predict again", () => this.startLesson(trial, { timing }));

    if (!isCorrect) {
      showBanner([`✗ ${grading}`, outcome, advice ?? explanation], [retry], "wrong");
    } else if (advice !== null) {
      showBanner([grading, outcome, advice], [retry], "safe");
    } else {
      this.showSuccess(trial, [outcome, explanation], [retry]);
    }
  }
}

/** @param {string} [speed] A value in the speed menu. Defaults to normal speed. */
function selectSpeed(speed) {
  for (const option of selectById("speed").options) {
    if (speed ? option.value === speed : option.defaultSelected) option.selected = true;
  }
}

/**
 * Returns the script that leads up to the question at `index`.
 * @param {Quiz} quiz
 * @param {number} index
 */
function sceneScript(quiz, index) {
  const { scene } = quiz.questions[index % quiz.questions.length];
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
