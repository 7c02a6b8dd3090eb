// Leads the student through a lesson: shows its goal, asks its questions and gives the verdict. `lessons.js` describes
// the three kinds of lesson, which are tasks, quizzes and trials. `task.js` shows the tasks.

import { button, showBanner } from "./banner.js";
import { collapsible } from "./controls.js";
import { byId, el, inputById, selectById, setChildren, setEnabled } from "./dom.js";
import { askQuestion, clearQuestion } from "./guide.js";
import { LESSONS, commandsOf, lessonNumber, markFinished, scriptOf } from "./lessons.js";
import { isInBook } from "./program.js";
import { showTask, solutionButton } from "./task.js";

/** @import { Clock } from "./clock.js" */
/** @import { Branch, Lesson, Quiz, Trial } from "./lessons.js" */
/** @import { OpenOptions } from "./run.js" */
/** @import { Answer, Time, View } from "./types.js" */

/** @typedef {{ label: string, branch: Branch, outcome?: string }} QuizPick */
/** @typedef {{ isCorrect: boolean, grading: string, outcome: string, advice: string | null }} TrialVerdict */

/**
 * The parts of the page that the tutor controls.
 * @typedef {object} TutorPage
 * @property {(script: string, options: OpenOptions) => Promise<void>} openRun
 * @property {() => void} togglePlayback
 * @property {(message: string) => void} showMessage
 * @property {Clock} clock
 */

export class Tutor {
  /** @type {string[] | null} The words in the lesson's `needs`, or `null` if the page shows all its controls. */
  neededControls = null;

  /** @type {Map<Lesson, number>} How many questions of each quiz the student has answered correctly. */
  correctCounts = new Map();

  /** @type {QuizPick | null} The pick whose branch is on display. */
  currentPick = null;

  /** @type {number[]} The index of the student's pick for each prediction made in the current trial. */
  predictedPicks = [];

  /** @type {TrialVerdict | null} Set once the current trial has ended. */
  verdict = null;

  /** @param {TutorPage} page */
  constructor(page) {
    this.page = page;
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

  /** Forgets the picks and predictions when the student leaves the run that they were about. */
  clearPicks() {
    this.currentPick = null;
    this.predictedPicks = [];
    this.verdict = null;
  }

  /**
   * Starts a lesson from its first question.
   * @param {Lesson} lesson
   * @param {OpenOptions} [options]
   */
  startLesson(lesson, options) {
    this.correctCounts.delete(lesson);
    if ("questions" in lesson) inputById("quiet").checked = !lesson.isAboutHeartbeats;
    if ("predictions" in lesson) selectById("speed").value = lesson.speed;

    return this.openScene(lesson, options);
  }

  /**
   * Opens the run that leads up to the lesson's current question.
   * @param {Lesson} lesson
   * @param {OpenOptions} [options]
   */
  async openScene(lesson, options) {
    const script = "questions" in lesson ? this.sceneScript(lesson) : lesson.script;
    await this.page.openRun(script, { ...options, at: commandsOf(script).length, lesson: lesson.title });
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

    if ("solution" in lesson) return showTask(this, lesson, answer, guessResult);

    clearQuestion();
    if ("predictions" in lesson) {
      this.showTrial(lesson, answer);
    } else if (this.currentPick) {
      this.showPickResult(lesson, answer, this.currentPick);
    } else {
      this.showQuizQuestion(lesson, answer);
    }
    return true;
  }

  /** @param {Lesson | undefined} lesson */
  updateControls(lesson) {
    byId("lesson").hidden = !lesson;
    byId("everything").hidden = !lesson;
    byId("settings").toggleAttribute("disabled", this.predictedPicks.length > 0);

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
    markFinished(lesson);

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
      for (const [label, branch] of lesson.extraBranches ?? []) {
        if (branch === this.currentPick?.branch) continue;
        controls.push(button(label, () => this.playPick(lesson, { label, branch })));
      }
    }

    const next = LESSONS[LESSONS.indexOf(lesson) + 1];
    if (next) controls.push(button(`Next lesson: ${next.title}`, () => this.startLesson(next), "primary"));

    controls.push(chapterLink(lesson));
    if (lesson.lab) controls.push(labLink(lesson.lab));
    return controls;
  }

  // ---- Quizzes ----

  /** @param {Quiz} quiz */
  questionIndex(quiz) {
    return (this.correctCounts.get(quiz) ?? 0) % quiz.questions.length;
  }

  /** @param {Quiz} quiz */
  sceneScript(quiz) {
    const { scene } = quiz.questions[this.questionIndex(quiz)];
    return scene ? `${quiz.script}${scene}\n` : quiz.script;
  }

  /**
   * @param {Quiz} quiz
   * @param {Answer} answer
   */
  showQuizQuestion(quiz, answer) {
    if (!isAtEndOf(this.sceneScript(quiz), answer)) {
      showPrompt(quiz, quiz.goal, [button("Back to the question", () => this.openScene(quiz))]);
      return;
    }

    const index = this.questionIndex(quiz);
    showPrompt(quiz, quiz.goal, index > 0 ? [progressNote(quiz, index)] : []);
    hideSpoilers(quiz.hiddenNodes);

    const question = quiz.questions[index];
    const branches = new Map(question.picks);
    askQuestion(question.text, [...branches.keys()], (label) => {
      const wrongBranch = branches.get(label);
      const isLastQuestion = index === quiz.questions.length - 1;
      this.correctCounts.set(quiz, wrongBranch ? index : index + 1);

      if (wrongBranch || isLastQuestion) {
        void this.playPick(quiz, { label, branch: wrongBranch ?? quiz.correctBranch }, answer.at);
      } else if (isAtEndOf(this.sceneScript(quiz), answer)) {
        this.showQuizQuestion(quiz, answer);
        focusQuestion();
      } else {
        void this.openScene(quiz);
      }
    });
  }

  /**
   * Plays the run in which the nodes do what the student has picked.
   * @param {Quiz} quiz
   * @param {QuizPick} pick
   * @param {number} [position] Where to start, unless the branch has its own script.
   */
  async playPick(quiz, pick, position = commandsOf(quiz.script).length) {
    const { branch } = pick;
    const at = branch.script ? commandsOf(branch.script).length : position;

    // Opening a run clears the current pick, so set it afterwards, but before the run is drawn.
    const opened = this.page.openRun(scriptOf(quiz, branch), { at, lesson: quiz.title });
    this.currentPick = pick;
    await opened;

    if (this.currentPick === pick) this.page.togglePlayback();
  }

  /**
   * @param {Quiz} quiz
   * @param {Answer} answer
   * @param {QuizPick} pick
   */
  showPickResult(quiz, answer, pick) {
    const { label, branch } = pick;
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

    const isFinished = this.correctCounts.get(quiz) === quiz.questions.length;
    const controls = isFinished ? this.followUps(quiz) : [button("Answer again", () => this.openScene(quiz))];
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

    const isMeasuring = !this.verdict && this.predictedPicks.length === lesson.predictions.length;
    return isMeasuring ? lesson.endTime(time) : Infinity;
  }

  /**
   * @param {Trial} trial
   * @param {Answer} answer
   */
  showTrial(trial, answer) {
    const { clock } = this.page;
    const { view } = answer;
    if (view.time && !clock.isRunning && clock.now >= this.endTime(trial.title, answer)) {
      this.verdict = this.gradeTrial(trial, view.time, view);
    }

    // Redrawing buttons while the clock runs would lose clicks.
    const canRedraw = !answer.isPartial;
    if (this.verdict) {
      if (canRedraw) this.showVerdict(trial, this.verdict);
      return;
    }

    if (this.predictedPicks.length === trial.predictions.length) {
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
    const { clock } = this.page;
    const index = this.predictedPicks.length;
    const prediction = predictions[index];
    const labels = prediction.picks(clock.timing);

    hideSpoilers();
    askQuestion(`Question ${index + 1} of ${predictions.length}: ${prediction.text}`, labels, (label) => {
      this.predictedPicks.push(labels.indexOf(label));
      this.show(title, answer, null);

      if (this.predictedPicks.length < predictions.length) {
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
    return this.predictedPicks.map((pick, index) => `“${trial.predictions[index].picks(timing)[pick]}”`);
  }

  /**
   * @param {Trial} trial
   * @param {Time} time
   * @param {View} view
   * @returns {TrialVerdict}
   */
  gradeTrial(trial, time, view) {
    const results = this.predictedPicks.map((pick, index) => pick === trial.predictions[index].correctPick(time, view));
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
    return button(text, () => this.openScene(trial, { timing: this.page.clock.timing }));
  }
}

/** @param {string | null} title */
function findLesson(title) {
  return LESSONS.find((lesson) => lesson.title === title);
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
