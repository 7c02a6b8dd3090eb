// Connects the parts of the page: the run, the controls and the keyboard.

import { inAddress } from "./address.js";
import { Clock } from "./clock.js";
import { Cluster } from "./cluster.js";
import { el, fill, get, label, labelOf } from "./dom.js";
import { draw } from "./drawing.js";
import { ask, askWhetherChosen, comment } from "./guide.js";
import { LESSONS, QUICK, lessons, linked } from "./lessons.js";
import { CLUSTERS, LIVING } from "./living.js";
import { offerPanels } from "./panels.js";
import { Run } from "./run.js";
import { find } from "./search.js";
import { Splitter } from "./splitter.js";
import { choose } from "./start.js";
import { truth } from "./truth.js";
import { Tutor } from "./tutor.js";

/** @import { Answer, Timing } from "./run.js" */

const MOST_REASONS = 4;

const position = /** @type {HTMLInputElement} */ (get("position"));
const dialog = /** @type {HTMLDialogElement} */ (get("dialog"));
const run = new Run(show, tell);
const quiet = /** @type {HTMLInputElement} */ (get("quiet"));
const clusters = /** @type {HTMLSelectElement} */ (get("clusters"));
/** @type {Clock} */
const clock = new Clock(run, {
  isBusy: () => cluster.hands.selected !== null || dialog.open,
  end: () => tutor.end(run.lesson, run.answer),
  changed: again,
  go,
});
/** @type {Tutor} */
const tutor = new Tutor({ open, play, tell, clock });
/** @type {Cluster} */
const cluster = new Cluster(
  {
    act,
    held: run.held,
    hold: (/** @type {string} */ message) => void run.hold(message),
    explain: (/** @type {string} */ why) => tell(`Not possible now: ${why}.`),
    needs: (/** @type {string} */ command) =>
      tutor.needs === null || command.split(" ").some((word) => tutor.needs?.includes(word)),
  },
  () => clock.paint(),
);
const splitter = new Splitter(fault);
/** Whether the student's last answer to "Is a value chosen now?" was right, and what the page showed at this moment.
 * @type {{ about: Answer | null, isRight: boolean }} */
let guess = { about: null, isRight: false };
/** @type {number | undefined} */
let playing;
/** The commands of the two buttons for faults. */
let faults = { crash: "", restart: "" };
/** What the page can offer. @type {import("./start.js").Start} */
const start = await run.program.ask("start").catch((error) => {
  label("hint", error.message);
  throw error;
});
/** Whether the nodes have the rule of a student, as with `cargo paxos lab play`. Then there are no lessons and no mutants. */
const isOwn = start.rules.length === 0;
for (const id of ["lessons", "living"]) get(id).hidden = isOwn;

/** Whether the student's answer about this moment was right. `null` if there is none. */
const guessed = () => (guess.about === run.answer ? guess.isRight : null);

/** Shows a message in place of what the last step did. @param {string} message */
function tell(message) {
  label("problem", ""); // a screen reader also announces a repeated message
  label("problem", message);
}

/** A clock that runs goes on after the command. @param {string} command */
function act(command) {
  tutor.forget();
  if (clock.isRunning) return fault([command]);
  stop();
  void run.act(clock.stamped(command), quiet.checked && !run.isTimed);
}

/** Adds commands, and lets the clock show what follows from them. @param {string[]} commands */
function fault(commands) {
  cluster.select(null);
  clock.add(commands);
}

/** Opens one of the clusters whose clock runs. @param {string} script */
async function live(script, isLink = false) {
  await open(script, { at: null, lesson: LIVING, isLink });
  if (run.lesson === LIVING) clock.start();
}

/** Begins another run. @param {string} script @param {{ at?: number | null, lesson?: string | null, isLink?: boolean, timing?: Timing }} [how] */
function open(script, how) {
  leave(how?.timing ?? null);
  return run.open(script, how);
}

/** Prepares the page for another run. @param {Timing | null} timing */
function leave(timing) {
  stop();
  clock.reset(timing);
  tutor.forget();
  cluster.select(null);
  scrollTo({ top: 0 });
}

/** @param {number} at */
function go(at) {
  stop();
  void run.go(at);
}

/** Draws the last answer again. */
function again() {
  if (run.answer) show(run.answer);
}

/** @param {Answer} answer */
function show(answer) {
  const { view } = answer;
  const isTimed = clock.isRunning || run.isTimed;
  document.body.toggleAttribute("data-timed", isTimed);
  // A tick that was under way at a pause has no more than a glance.
  document.body.toggleAttribute("data-running", clock.isRunning || answer.isGlance === true);
  document.body.toggleAttribute(
    "data-calm",
    isTimed && !("running" in document.body.dataset) && (run.lesson === null || run.lesson === LIVING),
  );
  const living =
    run.lesson === LIVING ? CLUSTERS.find(({ script }) => script.startsWith(`${answer.head}\n`)) : undefined;
  get("intro").hidden = !living;
  if (living && clusters.value !== living.script) clusters.value = living.script;
  label("invite", living?.says ?? "");
  label("run", clock.isRunning ? "Pause" : "Run the clock");
  get("run").setAttribute("aria-disabled", "false");
  get("run").hidden = view.table === null;
  const leader = view.nodes.find(({ name, up, leads }) => up && leads !== null && name === view.client?.node);
  const down = view.nodes.find(({ up }) => !up);
  faults = { crash: `crash ${leader?.name}`, restart: `restart ${down?.name}` };
  get("hearts").hidden = view.client === null;
  get("crash").hidden = !isTimed || view.client === null;
  get("crash").setAttribute("aria-disabled", String(!leader));
  get("restart").hidden = !isTimed || !down;
  label("restart", `Restart ${down?.name ?? ""}`);
  clock.show(answer);
  if (clock.isRunning || answer.isGlance) {
    if (!tutor.show(run.lesson, answer, null)) ask("", [], () => {});
    cluster.glance(answer);
  } else showAll(answer);
  // A lesson shows only its own buttons.
  splitter.show(isTimed && tutor.needs === null && 1 < view.nodes.length ? view : null, leader?.name);
  clock.paint();
}

/** Draws all that a student needs to act by hand. @param {Answer} answer */
function showAll(answer) {
  const {
    view,
    at,
    commands,
    is_pending,
    guide: { next, hint },
  } = answer;
  get("about").textContent =
    view.broken_rule === null ? `${view.about}.` : `${view.about}. These nodes have a bug: ${view.broken_rule}.`;
  get("about").classList.toggle("wrong", view.broken_rule !== null);
  label("hint", hint);
  label("move", hint);
  position.max = String(commands.length);
  position.value = String(at);
  get("where").textContent = `${at} of ${commands.length}`;
  const possible = {
    back: at > 0,
    next: next !== null,
    play: next !== null,
    finish: is_pending || at < commands.length,
  };
  for (const [id, isPossible] of Object.entries(possible)) get(id).setAttribute("aria-disabled", String(!isPossible));
  label("next", next?.text ?? "Next step");
  for (const id of ["reasons", "hint", "effects"])
    get(id).setAttribute("aria-live", playing === undefined ? "polite" : "off");
  fill(get("comment"), comment(answer));
  fill(get("effects"), effects(answer));
  showReasons(view.reasons);
  get("heartbeats").hidden = view.client === null || run.isTimed;
  judge(answer);
  cluster.show(
    answer,
    (guessed() !== null && view.chosen?.at(-1)?.voters) || [],
    "unseen" in document.body.dataset,
    seen(answer) === Infinity,
  );
  // The focus must not leave the page's bar before the browser can see the part that the student works on.
  document.documentElement.style.scrollPaddingTop = `${get("now").offsetHeight + 6}px`;
  // The drawing of a long run is slow, so the browser shows the rest first.
  requestAnimationFrame(() => setTimeout(() => answer === run.answer && draw(get("paper"), answer, seen(answer), go)));
}

/** One step can have many reasons. The last ones say how it has ended. @param {string[]} reasons */
function showReasons(reasons) {
  const [earlier, last] = [reasons.slice(0, -MOST_REASONS), reasons.slice(-MOST_REASONS)].map((some) =>
    some.map((reason) => el("li", {}, reason)),
  );
  label("reasons", reasons.slice(-MOST_REASONS).join(""), last);
  fill(
    get("earlier"),
    earlier.length > 0 &&
      el(
        "details",
        {},
        el(
          "summary",
          {},
          `${earlier.length} earlier ${earlier.length === 1 ? "explanation" : "explanations"} for this step`,
        ),
        el("ul", {}, earlier),
      ),
  );
}

/** The height of the drawing down to which it can show which values are chosen. In a lesson, this is a part of the task.
 * @param {Answer} answer */
function seen({ view }) {
  if (guessed() !== null || run.isTimed || tutor.picked !== null || !view.question?.is_open) return Infinity;
  return run.lesson === null ? (view.ends[(view.question.since ?? view.ends.length) - 2] ?? 0) : 0;
}

/** Shows what the student still has to do, and the facts about the whole cluster. @param {Answer} answer */
function judge(answer) {
  const { view } = answer;
  if (!tutor.show(run.lesson, answer, guessed())) {
    if (view.question?.is_open && !run.isTimed) {
      askWhetherChosen(view.question, guessed(), (isRight) => {
        guess = { about: answer, isRight };
        show(answer);
      });
    } else ask("", [], () => {});
  }
  const search = () => {
    stop();
    void find(dialog, answer, (script) => void open(script).then(play));
  };
  // The searches for the log of the labs are in their judge, which the page does not contain.
  const canSearch = !isOwn && view.protocol !== "lab";
  fill(
    get("truth"),
    truth(view, guessed() !== null || run.isTimed || !view.question?.is_open, go, canSearch ? search : null),
  );
}

/** What the last step did, in a few lines. The drawing shows the rest. @param {Answer} answer */
function effects({ view, at, commands }) {
  const most = 4;
  const isBroken = (/** @type {string} */ effect) => Number(effect.startsWith("violates"));
  const all = view.summary.length > 0 ? view.summary : view.effects;
  const lines = [...all]
    .sort((one, other) => isBroken(other) - isBroken(one))
    .slice(0, most)
    .map((effect) => {
      const [kind, text] = effect.split(/\s+(.*)/s);
      return el("li", { class: kind }, isBroken(effect) ? `✗ ${text} is violated` : text);
    });
  return [
    at > 0 && el("li", {}, el("code", {}, commands[at - 1])),
    ...lines,
    all.length > most && el("li", {}, `and ${all.length - most} more`),
  ];
}

function nextStep() {
  if (run.waiting > 0 || !run.answer) return;
  const {
    at,
    commands,
    guide: { next },
  } = run.answer;
  if (!next) return stop();
  void (at < commands.length
    ? run.go(at + 1)
    : run.act(clock.stamped(next.command, next.at), quiet.checked && !run.isTimed));
}

/** The caller shows another answer afterwards. */
function stop() {
  clock.halt();
  clearTimeout(playing);
  playing = undefined;
  get("play").setAttribute("aria-pressed", "false");
}

function toggleClock() {
  if (clock.isRunning) return clock.pause();
  stop();
  cluster.select(null);
  clock.start();
}

function play() {
  if (run.isTimed) return toggleClock();
  if (playing !== undefined) return stop();
  const { at, commands } = run.answer ?? { at: 0, commands: [] };
  // A run that has a future is played to its end. Otherwise the next steps are the suggested ones.
  const isReplay = at < commands.length;
  const step = () => {
    playing = window.setTimeout(step, Number(/** @type {HTMLSelectElement} */ (get("speed")).value));
    if (isReplay && run.answer?.at === run.answer?.commands.length) stop();
    else nextStep();
  };
  get("play").setAttribute("aria-pressed", "true");
  step();
}

/** @param {string} text @param {string} what @param {string} [note] */
async function copy(text, what, note = "") {
  try {
    await navigator.clipboard.writeText(text);
    tell(`${what} has been copied to the clipboard. ${note}`);
  } catch {
    const field = /** @type {HTMLTextAreaElement} */ (
      el("textarea", { readonly: true, rows: "12", "aria-labelledby": "dialog-title" }, text)
    );
    fill(
      dialog,
      el("h2", { id: "dialog-title" }, what),
      el("p", {}, `This browser doesn't let the page use the clipboard, so copy the text below by hand. ${note}`),
      field,
      el("button", { type: "button", click: () => dialog.close() }, "Close"),
    );
    dialog.showModal();
    field.select();
  }
}

/** Who cannot open a link to this page. */
const isOnlyHere = location.protocol === "file:" || /^(localhost|127\..*|\[::1\])$/.test(location.hostname);
const file = /** @type {HTMLInputElement} */ (get("file"));
file.addEventListener("change", async () => {
  const script = await file.files?.[0]?.text();
  file.value = ""; // the same file can be opened again
  if (script !== undefined) void open(script);
});

const buttons = {
  back: () => {
    if (clock.isRunning) return clock.pause();
    stop();
    void run.back();
  },
  next: () => {
    if (clock.isRunning) return clock.pause();
    stop();
    nextStep();
  },
  play,
  run: toggleClock,
  crash: () => fault([faults.crash]),
  restart: () => {
    get("run").focus(); // this button is about to disappear
    fault([faults.restart]);
  },
  first: () => void tutor.learn(LESSONS[0]),
  living: () => void live(CLUSTERS[0].script),
  finish: () => {
    if (run.isTimed) return;
    stop();
    void run.finish();
  },
  lessons: () => lessons(dialog, (lesson) => tutor.learn(lesson)),
  open: () => file.click(),
  new: () => choose(dialog, start, (script) => void open(script)),
  copy: () => void copy(run.text, "The script"),
  test: () =>
    void run.program.ask({ test: { script: run.text } }).then(
      (text) => copy(text, "The script with the effects of each step"),
      (error) => tell(error.message),
    ),
  link: () =>
    void copy(
      new URL(run.hash, location.href).href,
      "The link",
      isOnlyHere
        ? "It opens only on this machine. To share the run, use “Copy script” and send the script instead."
        : "",
    ),
};
for (const [id, click] of Object.entries(buttons)) {
  get(id).addEventListener("click", () => get(id).getAttribute("aria-disabled") !== "true" && click());
}
// The browser does not scroll to a control that is only partly behind the bar.
document.addEventListener(
  "keyup",
  ({ key }) => key === "Tab" && document.querySelector("main :focus")?.scrollIntoView({ block: "nearest" }),
);
get("all").addEventListener("change", again);
offerPanels(again);
fill(
  clusters,
  CLUSTERS.map(({ name, script }) => el("option", { value: script }, name)),
);
clusters.addEventListener("change", () => void live(clusters.value));
// The menu closes after each click, also after one on its buttons.
document.addEventListener(
  "click",
  ({ target }) => target !== get("share").firstElementChild && get("share").removeAttribute("open"),
);
position.addEventListener("input", () => go(Number(position.value)));
window.addEventListener("hashchange", () => {
  const [lesson, wanted] = [!isOwn && linked(location.hash), inAddress(location.hash)];
  if (lesson) void tutor.learn(lesson, true);
  else if (wanted) {
    leave(null);
    void run.follow(wanted, history.state?.lesson ?? null);
  } else clock.pause();
});

// No key is a letter: a student who controls the browser by voice could press letters by mistake.
const keys = new Map([
  ["ArrowLeft", "back"],
  ["ArrowRight", "next"],
  ["Shift+ArrowRight", "play"],
  ["Shift+ArrowDown", "finish"],
]);
document.addEventListener("keydown", (event) => {
  const isOther =
    event.target instanceof HTMLElement && event.target.closest("input, select, textarea, #paper, #slots");
  const pressed = keys.get(`${event.shiftKey ? "Shift+" : ""}${event.key}`);
  if (!pressed || isOther || dialog.open || event.ctrlKey || event.metaKey || event.altKey) return;
  event.preventDefault();
  get(pressed).click();
});

const wanted = inAddress(location.hash) ?? { script: start.script, at: 0, damage: null };
const first = location.hash === "" && !isOwn && start.script === LESSONS[0].script ? LESSONS[0].title : null;
const lesson = !isOwn && linked(location.hash);
if (lesson) await tutor.learn(lesson, true);
else if (wanted.script === "" && location.hash === "") await live(CLUSTERS[0].script, true);
else await run.follow(wanted, history.state?.lesson ?? first);
if (run.lesson === LIVING) clock.start(); // after a reload
// A damaged link shows its problem, and an empty board.
if (!run.answer) {
  const problem = labelOf("problem");
  await run.open(start.script || QUICK, { isLink: true });
  tell(problem);
}
