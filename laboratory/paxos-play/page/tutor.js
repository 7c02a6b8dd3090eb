// Shows a lesson: its goal, what is still missing, and what the student picks.

import { el, fill, get, label } from "./dom.js";
import { ask } from "./guide.js";
import { LESSONS, commandsOf, finish, scriptOf } from "./lessons.js";
import { isInBook } from "./program.js";

/** @import { Answer, Timing } from "./run.js" */
/** @import { Lesson, Quiz, Task, Trial, Way } from "./lessons.js" */
/** @typedef {{ label: string, way: Way, outcome?: string }} Picked */

export class Tutor {
  /** The run that the student has picked, if the page shows it. @type {Picked | null} */
  picked = null;
  /** How many questions of each lesson the student has answered correctly. @type {Map<Lesson, number>} */
  answered = new Map();

  /** The picks of the student in a trial, by their positions. @type {number[]} */
  predicted = [];
  /** What the page says about a trial that has ended. @type {(() => void) | null} */
  verdict = null;
  /** The words of the lesson's `needs`. `null` if the page shows everything. @type {string[] | null} */
  needs = null;

  /** `open` begins another run, `play` plays it, and `tell` shows a message.
   * @param {{ open: (script: string, how: { at: number, lesson: string, isLink?: boolean, timing?: Timing }) => Promise<void>, play: () => void,
   *   tell: (message: string) => void, clock: import("./clock.js").Clock }} page */
  constructor(page) {
    this.page = page;
  }

  /** The student has left the run of the pick. */
  forget() {
    this.picked = null;
    this.predicted = [];
    this.verdict = null;
  }

  /** When the clock must stop, because the run of a trial ends. @param {string | null} title @param {Answer | null} answer */
  end(title, answer) {
    const [lesson, time] = [LESSONS.find((it) => it.title === title), answer?.view.time];
    return lesson &&
      time &&
      !this.verdict &&
      "predictions" in lesson &&
      this.predicted.length === lesson.predictions.length
      ? lesson.end(time)
      : Infinity;
  }

  /** Shows the lesson with this title, or none. Returns whether it has questions of its own.
   * @param {string | null} title @param {Answer} answer
   * @param {boolean | null} isRight  The student's answer to "Is a value chosen now?". */
  show(title, answer, isRight) {
    const lesson = LESSONS.find((it) => it.title === title);
    get("lesson").hidden = !lesson;
    delete document.body.dataset.unseen;
    get("everything").hidden = !lesson;
    this.needs = lesson && !(/** @type {HTMLInputElement} */ (get("all")).checked) ? lesson.needs.split(" ") : null;
    if (this.needs) document.body.dataset.needs = this.needs.join(" ");
    else delete document.body.dataset.needs;
    /** @type {HTMLFieldSetElement} */ (get("settings")).disabled = this.predicted.length > 0;
    if (!answer.isGlance)
      fill(
        get("help"),
        lesson &&
          el(
            "details",
            { "data-key": `hint ${title}` },
            el("summary", {}, "Hint for this lesson"),
            el("p", {}, lesson.hint),
            el("p", {}, chapter(lesson)),
            "solution" in lesson && button("Show a solution", () => void this.solve(lesson)),
          ),
      );
    if (!lesson) return false;
    if ("predictions" in lesson) {
      this.showTrial(lesson, answer);
      return true;
    }
    if ("questions" in lesson) {
      ask("", [], () => {});
      if (this.picked) this.showPick(lesson, answer, this.picked);
      else this.showQuestion(lesson, answer);
      return true;
    }
    const lacks = missing(lesson, answer, isRight);
    if (lacks === null) this.showReached(lesson, [lesson.rule]);
    else say(`${title}: ${lesson.goal}`, [el("small", {}, lacks)]);
    if (lesson.isAsked || !this.needs) return false;
    ask("", [], () => {});
    return true;
  }

  /** @param {Trial} trial @param {Answer} answer */
  showTrial(trial, answer) {
    const { predictions, script, title, goal } = trial;
    const { clock } = this.page;
    const {
      view,
      view: { time },
    } = answer;
    const again = (/** @type {string} */ text) => button(text, () => this.begin(trial, false, clock.timing));
    const picks = this.predicted.map((pick, index) => predictions[index].picks(clock.timing)[pick]);
    const next = predictions[picks.length];
    ask("", [], () => {});
    if (time && !clock.isRunning && this.end(title, answer) <= clock.now) {
      const isRight = predictions.map(({ result }, index) => result(time, view) === this.predicted[index]);
      const marks = `Your prediction ${picks.map((pick, index) => `“${pick}” was ${isRight[index] ? "right" : "wrong"}`).join(", and ")}.`;
      const [outcome, lacks] = [trial.outcome(time, view), trial.lacks(time)];
      this.verdict = () => {
        if (isRight.includes(false))
          say([`✗ ${marks}`, outcome, lacks ?? trial.rule], [again("Predict again")], "wrong");
        else if (lacks === null) this.showReached(trial, [outcome, trial.rule], [again("Try other settings")]);
        else say([marks, outcome, lacks], [again("Try other settings")], "safe");
      };
    }
    // Buttons that are drawn again while the clock runs would lose clicks.
    if (this.verdict) return answer.isGlance ? undefined : this.verdict();
    if (!next)
      return say(`${numbered(trial)}: You predict “${picks.join("” and “")}”. Watch the timers around the nodes.`, []);
    const isThere = isAtEnd(answer, script);
    if (!answer.isGlance) say(`${numbered(trial)}: ${goal}`, isThere ? [] : [again("Back to the question")]);
    if (!isThere) return;
    document.body.dataset.unseen = "";
    for (const id of ["next", "play", "finish", "run"]) get(id).setAttribute("aria-disabled", "true");
    const labels = next.picks(clock.timing);
    ask(`Question ${picks.length + 1} of ${predictions.length}: ${next.text}`, labels, (label) => {
      this.predicted.push(labels.indexOf(label));
      this.show(title, answer, null);
      if (this.predicted.length < predictions.length) return focusQuestion();
      get("run").setAttribute("aria-disabled", "false");
      get("run").focus();
      clock.start();
    });
  }

  /** @param {Quiz} quiz @param {Answer} answer */
  showQuestion(quiz, answer) {
    const { goal, questions } = quiz;
    const title = numbered(quiz);
    const isThere = isAtEnd(answer, this.sceneOf(quiz));
    say(`${title}: ${goal}`, isThere ? [] : [button("Back to the question", () => this.begin(quiz))]);
    if (!isThere) return;
    // The style sheet hides these rows of the table, and all parts of the page that would give the answer away.
    document.body.dataset.unseen = quiz.unseen?.join(" ") ?? "";
    for (const id of ["next", "play", "finish", "run"]) get(id).setAttribute("aria-disabled", "true");
    const index = (this.answered.get(quiz) ?? 0) % questions.length;
    const picks = new Map(questions[index].picks);
    const before = questions[index - 1]?.picks.find(([, way]) => way === null);
    if (before)
      say(`${title}: ${goal}`, [
        el("small", { id: "progress" }, `✓ “${before[0]}” was right. Question ${index + 1} of ${questions.length}:`),
      ]);
    ask(questions[index].text, [...picks.keys()], (label) => {
      const way = picks.get(label);
      this.answered.set(quiz, way ? index : index + 1);
      if (way || index + 1 === questions.length) return void this.follow(quiz, label, way ?? quiz.right, answer.at);
      if (!isAtEnd(answer, this.sceneOf(quiz))) return void this.begin(quiz);
      this.showQuestion(quiz, answer);
      focusQuestion();
    });
  }

  /** @param {Quiz} quiz @param {Answer} answer @param {Picked} picked */
  showPick(quiz, answer, picked) {
    const { label, way } = picked;
    const after =
      this.answered.get(quiz) === quiz.questions.length
        ? this.onward(quiz)
        : [button("Answer again", () => this.begin(quiz))];
    if (answer.at < answer.commands.length)
      return say(`${numbered(quiz)}: You picked “${label}”. Watch what happens.`, []);
    // The outcome is read only once, because the student can take further steps.
    const outcome = (picked.outcome ??= way.outcome?.(answer) ?? "");
    if (way === quiz.right) this.showReached(quiz, [outcome, quiz.rule]);
    else say([`${way.isSafe ? "This is safe." : "✗"} ${outcome}`, way.why ?? ""], after, way.isSafe ? "safe" : "wrong");
  }

  /** @param {Lesson} lesson @param {string[]} lines @param {Node[]} [more] */
  showReached(lesson, lines, more = []) {
    finish(lesson);
    say(
      [`✓ Goal reached: ${lesson.title}${lesson.title.endsWith("?") ? "" : "."}`, ...lines],
      [...more, ...this.onward(lesson)],
      "right",
    );
  }

  /** Where a student can go after a lesson. @param {Lesson} lesson */
  onward(lesson) {
    const { lab } = lesson;
    const next = LESSONS[LESSONS.indexOf(lesson) + 1];
    const others =
      "questions" in lesson
        ? (lesson.others ?? [])
            .filter(([, way]) => way !== this.picked?.way)
            .map(([label, way]) => button(label, () => void this.follow(lesson, label, way)))
        : [];
    return [
      ...others,
      ...(next ? [button(`Next lesson: ${next.title}`, () => this.learn(next), "primary")] : []),
      chapter(lesson),
      ...(lab
        ? [
            leads(
              "labs",
              `Implement it in the labs: “${lab}”`,
              `To implement it in the labs, run \`cargo paxos lab next ${lab}\`.`,
            ),
          ]
        : []),
    ];
  }

  /** Begins a lesson with its first question. @param {Lesson} lesson */
  learn(lesson, isLink = false) {
    this.answered.delete(lesson);
    if ("questions" in lesson) /** @type {HTMLInputElement} */ (get("quiet")).checked = !lesson.isAboutHeartbeats;
    if ("predictions" in lesson) /** @type {HTMLSelectElement} */ (get("speed")).value = lesson.speed;
    return this.begin(lesson, isLink);
  }

  /** The script up to the next question. @param {Lesson} lesson */
  sceneOf(lesson) {
    const scene =
      "questions" in lesson && lesson.questions[(this.answered.get(lesson) ?? 0) % lesson.questions.length].scene;
    return scene ? `${lesson.script}${scene}\n` : lesson.script;
  }

  /** @param {Lesson} lesson @param {Timing} [timing] */
  async begin(lesson, isLink = false, timing = undefined) {
    const [script, { title }] = [this.sceneOf(lesson), lesson];
    await this.page.open(script, { at: commandsOf(script).length, lesson: title, isLink, timing });
    if ("unseen" in document.body.dataset) focusQuestion();
  }

  /** @param {Task} task */
  async solve({ script, solution, title }) {
    await this.page.open(script + solution, { at: 0, lesson: title });
    this.page.tell("One possible solution is loaded. Step through it, or press Play.");
  }

  /** Plays the run in which the nodes do what the student has picked, from the position `at`.
   * @param {Quiz} quiz @param {string} label @param {Way} way */
  async follow(quiz, label, way, at = commandsOf(quiz.script).length) {
    const opened = this.page.open(scriptOf(quiz, way), {
      at: way.script ? commandsOf(way.script).length : at,
      lesson: quiz.title,
    });
    const picked = (this.picked = { label, way });
    await opened;
    if (this.picked === picked) this.page.play();
  }
}

/** A screen reader then reads the question, and whether the last answer was right. The focus is on no answer, because its ring
 * would look like a hint. */
function focusQuestion() {
  const answers = /** @type {HTMLElement} */ (get("question").querySelector("[role=group]"));
  if (document.getElementById("progress")) answers.setAttribute("aria-labelledby", "progress asked");
  answers.focus();
}

/** Whether the page shows the end of this script. @param {Answer} answer @param {string} script */
const isAtEnd = (answer, script) => answer.commands.slice(0, answer.at).join() === commandsOf(script).join();

/** The title of a quiz often states its rule, so the page shows it only at the end. @param {Lesson} quiz */
const numbered = (quiz) => `Lesson ${LESSONS.indexOf(quiz) + 1}`;

/** What the student still has to do. `null` if the goal is reached. @param {Task} task @param {Answer} answer @param {boolean | null} isRight */
function missing({ isAsked, missing, script }, answer, isRight) {
  if (answer.head !== script.trim()) return "This run doesn't start from the lesson's setup. Select the lesson again.";
  if (isAsked && isRight === null) return "Answer the question when you think that a value is chosen.";
  if (isAsked && !isRight) return "Your answer was not right. Step forwards or back, then answer again.";
  return missing(answer);
}

/** A verdict has several lines: the result, what has happened, and why.
 * @param {string | string[]} text @param {Node[]} after @param {"right" | "wrong" | "safe" | ""} [result] */
function say(text, after, result = "") {
  const lines = [text].flat().filter((line) => line !== "");
  get("lesson").dataset.result = result;
  // A screen reader announces a change of this element, but not a new element.
  label(
    "goal",
    lines.join(" "),
    lines.flatMap((line, index) => [index > 0 && " ", el("span", {}, line)]),
  );
  fill(get("after"), after);
}

/** @param {string} text @param {() => void} click */
const button = (text, click, look = "") => el("button", { type: "button", class: look, click, "data-key": text }, text);

/** @param {Lesson} lesson */
const chapter = ({ page }) => leads(page, "Read the chapter", `The chapter is docs/src/${page}.md.`);

/** A link to a page of the book. The server of `cargo paxos play` has no book, so there it is a text.
 * @param {string} page @param {string} link @param {string} text */
const leads = (page, link, text) => (isInBook ? el("a", { href: `${page}.html` }, link) : el("small", {}, text));
