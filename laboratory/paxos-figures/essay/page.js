// Shows the essay. Rust has played all orders of the moves, so this script only looks up what follows a move, and draws it.

/** `path` has the positions of the moves of the still picture, and the first `given` of them are made before the reader's.
 * @typedef {{ start: number, path: number[], given: number, decisive: number | null }} Run */
/** A screen with a hint is a task, and one with repairs is a choice. The playground has a run with all rules, and one without each.
 * @typedef {{ text: string, hint: string | null, caption: string, runs: Run[], repairs: { label: string, result: Screen }[] }} Screen */
/** @typedef {{ button: string, story: string, band: string, height: number, target: string, to: number }} Move */
/** `won` is empty unless the task is done. `best` is the position of the first move of a shortest solution, or -1.
 * @typedef {{ present: string, height: number, about: string, won: string, best: number, moves: Move[] }} State */
/** What the reader has done on a screen. `picked` is the repair that is shown, or the rule that is off. `done` are those that
 * were played to their end.
 * @typedef {{ path: number[], picked: number | null, done: Set<number> }} Progress */

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @type {{ width: number, labels: Record<string, string>, scenes: { id: string, title: string, screens: Screen[] }[], parts: any[] }} */
const { width, labels, scenes, parts } = JSON.parse(element("essay").textContent ?? "");

/** @param {number} position @returns {string} */
const textAt = (position) => (typeof parts[position] === "string" ? parts[position] : parts[position].map(textAt).join(""));

/** @param {number} position @returns {State} */
function stateAt(position) {
  const [look, best, ...next] = parts[position];
  const [present, height, about, won] = parts[look];
  const moves = [];
  for (let at = 0; at < next.length; at += 2) {
    const [button, story, band, bandHeight, target] = parts[next[at]];
    moves.push({ button: textAt(button), story: textAt(story), band: textAt(band), height: bandHeight, target: textAt(target), to: next[at + 1] });
  }
  return { present: textAt(present), height, about: textAt(about), won: textAt(won), best: best - 1, moves };
}

/** The moves along `path`, and the state after them. @param {Run} run @param {number[]} path */
function play(run, path) {
  let state = stateAt(run.start);
  const made = path.map((position) => {
    const move = state.moves[position];
    state = stateAt(move.to);
    return move;
  });
  return { made, state };
}

// Where the reader is.

let scene = 0;
let position = 0;
/** @type {Map<Screen, Progress>} */
const progresses = new Map();
/** What the last click has added to the text. @type {"hint" | "rewound" | null} */
let extra = null;
/** On the site, the chapters and the other edition lie beside this file. */
const isOnSite = Boolean(document.querySelector("meta[property='og:image']"));

const screen = () => scenes[scene].screens[position];
const isPlayground = () => screen().runs.length > 1;

function progress(of = screen()) {
  const known = progresses.get(of) ?? { path: of.runs[0]?.path.slice(0, of.runs[0].given) ?? [], picked: null, done: new Set() };
  progresses.set(of, known);
  return known;
}

/** The run in which the reader makes moves on this screen, or watches a wrong repair. @returns {Run | undefined} */
function openRun() {
  const [{ hint, runs, repairs }, { picked }] = [screen(), progress()];
  if (hint) return runs[picked ?? 0];
  return picked === null ? undefined : repairs[picked].result.runs[0];
}

/** @param {number} next */
function enter(next) {
  [scene, position] = [next, 0];
  progresses.delete(screen());
  if (location.hash !== `#${scenes[scene].id}`) history.pushState(null, "", `#${scenes[scene].id}`);
}

function followAddress() {
  const found = scenes.findIndex(({ id }) => location.hash === `#${id}`);
  if (found < 0) history.replaceState(null, "", `#${scenes[0].id}`);
  scenes[Math.max(found, 0)].screens.forEach((it) => progresses.delete(it));
  enter(Math.max(found, 0));
}

function forward() {
  if (position + 1 < scenes[scene].screens.length) position += 1;
  else enter(scene + 1);
}

function back() {
  const [run, now] = [openRun(), progress()];
  if (run && now.path.length > run.given + (screen().hint ? 0 : 1)) {
    now.path.pop();
  } else if (now.picked !== null) {
    pick(null);
  } else if (position > 0) {
    position -= 1;
  } else {
    enter(scene - 1);
    position = scenes[scene].screens.length - 1;
  }
}

/** Picks a repair, or a rule of the playground. A wrong repair makes its first move at once. @param {number | null} picked */
function pick(picked) {
  Object.assign(progress(), { picked, path: [] });
  const run = openRun();
  if (run && !screen().hint) progress().path = run.path.slice(0, run.given + 1);
}

/** Makes the next move of a solution. If there is none from here, it first takes moves back. At a choice, it tries the next repair. */
function showMe() {
  const [run, { path, done }] = [openRun(), progress()];
  if (!screen().hint || !run) return pick(screen().repairs.findIndex((_, repair) => !done.has(repair)));
  while (play(run, path).state.best < 0) {
    extra = "rewound";
    path.pop();
  }
  const isOnPath = path.every((move, at) => move === run.path[at]);
  path.push(isOnPath ? run.path[path.length] : play(run, path).state.best);
}

// What the screen shows.

/** @typedef {{ name: string, action: () => void, kind?: string, target?: string }} Control */
/** @typedef {{ html: string, moves: Control[], controls: Control[] }} View */

const box = (/** @type {string} */ kind, /** @type {string} */ html) => `<div class="${kind}">${html}</div>`;
const next = (action = forward) => ({ name: labels.next, action, kind: "primary" });
const SHOW_ME = { name: labels["show-me"], action: showMe };

/** @returns {View} */
function prose() {
  const isLast = scene + 1 === scenes.length && position + 1 === scenes[scene].screens.length;
  return { html: screen().text, moves: [], controls: isLast ? [] : [next()] };
}

/** @param {Run} run @returns {View} */
function task(run) {
  const { path, picked, done } = progress();
  const { made, state } = play(run, path);
  const story = run.given < path.length ? `<p>${extra === "rewound" ? `${labels.rewound} ` : ""}${made[made.length - 1].story}</p>` : "";
  const hint = box("hint", screen().hint ?? "");
  const again = { name: labels["try-again"], action: () => { path.splice(run.given); } };
  const onward = isPlayground() ? [{ ...next(), kind: "" }] : [];
  if (state.won) {
    if (picked) done.add(picked);
    const unseen = screen().runs.findIndex((_, number) => number > 0 && !done.has(number));
    const more = [{ name: labels["another-rule"], action: () => pick(unseen), kind: "primary" }, ...onward];
    return { html: story + box("won", `<strong>✓</strong> ${state.won}`), moves: [], controls: unseen < 0 ? [again, next()] : more };
  }
  if (state.moves.length === 0) return { html: `${story}<p>${labels.missed}</p>${hint}`, moves: [], controls: [{ ...again, kind: "primary" }, SHOW_ME, ...onward] };
  const moves = state.moves.map(({ button, band, target }, move) =>
    ({ name: button, action: () => { path.push(move); }, kind: band.includes("box bad") ? "fault" : "move", target }));
  const goal = picked ? `${labels["rule-is-off"]} <s>${rule(picked)}</s>` : isPlayground() && story ? labels["all-rules"] : screen().text;
  const controls = [{ name: labels.hint, action: () => { extra = "hint"; } }, SHOW_ME, ...onward];
  return { html: story + (extra === "hint" && !picked ? "" : box("task", goal)) + (extra === "hint" ? hint : ""), moves, controls };
}

/** The words of a rule, from the card of all rules. @param {number} number */
function rule(number) {
  const card = scenes.flatMap(({ screens }) => screens).find(({ text }) => text.includes("<ol>"));
  return card?.text.split("<li>")[number].split("</li>")[0];
}

/** @returns {View} */
function choice() {
  const [{ text, repairs }, { path, picked, done }, run] = [screen(), progress(), openRun()];
  if (picked !== null && run) {
    const { made, state } = play(run, path);
    const story = `<p>${made[made.length - 1].story}</p>`;
    const trial = box("task", `${labels.watch} <strong>${repairs[picked].label}</strong>`);
    if (state.moves.length > 0) return { html: story + trial, moves: [], controls: [next(() => { path.push(0); })] };
    done.add(picked);
    const controls = [{ name: labels["choose-again"], action: () => pick(null), kind: "primary" }, SHOW_ME];
    return { html: story + box("wrong", `<strong>✗</strong> ${repairs[picked].result.text}`), moves: [], controls };
  }
  const moves = repairs.map(({ label }, repair) => {
    const sign = repair === picked ? "✓ " : done.has(repair) ? "✗ " : "";
    return { name: sign + label, action: () => pick(repair), kind: repair !== picked && (sign || picked !== null) ? "repair tried" : "repair" };
  });
  if (picked === null) return { html: box("task", text), moves, controls: [SHOW_ME] };
  return { html: box("won", `<strong>✓</strong> ${repairs[picked].result.text}`), moves, controls: [next()] };
}

/** The run that the picture shows, and its moves. A screen without a run of its own keeps the last picture. At the beginning of a
 * scene, it shows the start of the task. @returns {{ run: Run, path: number[], caption?: string } | undefined} */
function shown() {
  const { screens } = scenes[scene];
  const run = openRun();
  if (run) return { run, path: progress().path };
  if (screen().text.includes("<ol>")) return undefined;
  const last = screens.slice(0, position + 1).findLast((it) => it.runs.length > 0);
  if (!last) return screens.flatMap((it) => it.runs).map((first) => ({ run: first, path: [] }))[0];
  const isOwn = last.hint && play(last.runs[0], progress(last).path).state.won;
  return { run: last.runs[0], path: isOwn ? progress(last).path : last.runs[0].path, caption: last.hint ? "" : last.caption };
}

/** @param {boolean} isAfterMove */
function drawPicture(isAfterMove) {
  const [picture, frame, what] = [element("picture"), element("frame"), shown()];
  element("figure").hidden = !what;
  element("figure").parentElement?.classList.toggle("wide", !what);
  if (!what) return picture.replaceChildren();
  const { made, state } = play(what.run, what.path);
  let [groups, top] = ["", 0];
  made.forEach(({ band, height }, at) => {
    const mark = at + 1 === what.run.decisive ? `<rect class="decisive" width="${width}" height="${height}"></rect>` : "";
    groups += `<g transform="translate(0 ${top})" class="${isAfterMove && at + 1 === made.length ? "new" : ""}">${mark}${band}</g>`;
    top += height;
  });
  const height = top + state.height + 4;
  picture.setAttribute("viewBox", `0 -4 ${width} ${height}`);
  picture.style.minHeight = `${height * Math.min(1, frame.clientWidth / width)}px`; // a long run shrinks as long as it can be read
  picture.setAttribute("aria-label", state.about);
  picture.innerHTML = `${groups}<g transform="translate(0 ${top})">${state.present}</g>`;
  element("caption").textContent = what.caption ?? "";

  // The frame shows the end of the run. But a finished run keeps its decisive move in view.
  frame.scrollTop = frame.scrollHeight;
  const decisive = picture.querySelector(".decisive");
  if (decisive && !openRun()) frame.scrollTop -= Math.max(0, frame.getBoundingClientRect().top - decisive.getBoundingClientRect().top);
}

/** @param {Control} control */
function button({ name, action, kind = "", target = "" }) {
  const control = Object.assign(document.createElement("button"), { textContent: name, className: kind });
  control.dataset.target = target;
  control.addEventListener("click", () => {
    const [hadFocus, before, moves] = [control === document.activeElement, screen(), progress().path.length];
    extra = null;
    action();
    draw(before === screen() && moves < progress().path.length);
    if (before !== screen() || !target) scrollTo(0, 0);
    // The keyboard stays at the same control, or else goes to the most likely one.
    const controls = [...element("actions").querySelectorAll("button")];
    const same = controls.find((it) => it.textContent === name && !kind);
    const likely = controls.find((it) => it.className === "primary") ?? controls.find((it) => it.className) ?? controls[0];
    if (hadFocus) (same ?? likely)?.focus({ preventScroll: true });
  });
  return control;
}

function drawSwitches() {
  const { picked, done } = progress();
  element("switches").replaceChildren(...screen().runs.slice(1).map((_, at) => {
    const number = at + 1;
    const control = button({ name: `${done.has(number) ? "✓" : number} ${labels[`rule-${number}`]}`, action: () => pick(number === picked ? null : number) });
    return Object.assign(control, { ariaPressed: String(number === picked), title: rule(number) });
  }));
}

/** A click on an envelope or a node makes its move. If it has several, their buttons are marked. */
function offerShapes() {
  const moves = [...element("moves").querySelectorAll("button")];
  for (const shape of element("picture").querySelectorAll("[data-target]")) {
    const own = moves.filter((move) => move.dataset.target === shape.getAttribute("data-target"));
    if (own.length === 0) continue;
    shape.classList.add("can");
    shape.addEventListener("click", () => {
      if (own.length === 1) return own[0].click();
      moves.forEach((move) => move.classList.toggle("meant", own.includes(move)));
      return own[0].focus();
    });
  }
}

function draw(isAfterMove = false) {
  const { title } = scenes[scene];
  document.title = scene ? `${labels.title}: ${title}` : labels.title;
  document.body.classList.toggle("opening", scene + position === 0);
  if (element("title").textContent !== title) element("title").textContent = title;
  [...element("scenes").children].forEach((link, at) => { link.ariaCurrent = at === scene ? "step" : null; });

  const run = openRun();
  const { html, moves, controls } = screen().repairs.length > 0 ? choice() : run ? task(run) : prose();
  element("text").innerHTML = html;
  for (const link of element("text").querySelectorAll("a")) {
    const chapter = link.dataset.chapter ?? "";
    if (isOnSite) link.href = chapter.replace(".md", ".html");
  }
  drawSwitches();
  element("moves").replaceChildren(...moves.map(button));
  element("controls").replaceChildren(...[...(scene + position ? [{ name: labels.back, action: back }] : []), ...controls].map(button));
  drawPicture(isAfterMove);
  offerShapes();
  if (!element("edition").hidden) element("edition").setAttribute("href", `${element("edition").dataset.file}#${scenes[scene].id}`);
}

element("scenes").replaceChildren(...scenes.map(({ id, title }, at) => {
  const sign = at === 0 ? "⌂" : at + 1 === scenes.length ? "✓" : id.match(/^\d+/)?.[0] ?? "★";
  return Object.assign(document.createElement("a"), { href: `#${id}`, textContent: sign, title, ariaLabel: title });
}));

addEventListener("hashchange", () => {
  extra = null;
  followAddress();
  draw();
});

// A phone changes its height whenever its address bar hides. A new drawing would then take the focus from the reader.
let drawnFor = innerWidth;
addEventListener("resize", () => {
  if (drawnFor !== innerWidth) draw();
  drawnFor = innerWidth;
});

// A presenter's remote sends Page Down and Page Up. In the picture, and while the page can scroll, these keys scroll.
addEventListener("keydown", (event) => {
  if (event.altKey || event.ctrlKey || event.metaKey || event.target === element("frame")) return;
  if (event.key === "PageUp" && 0 < scrollY) return;
  if (event.key === "PageDown" && scrollY + innerHeight + 1 < document.documentElement.scrollHeight) return;
  const named = (/** @type {string} */ key) => [...element("controls").children].find((it) => it.textContent === labels[key]);
  let control;
  if (["ArrowRight", "PageDown"].includes(event.key)) control = named("next") ?? named("show-me");
  if (["ArrowLeft", "PageUp"].includes(event.key)) control = named("back");
  if (!(control instanceof HTMLElement)) return;
  event.preventDefault();
  control.focus({ preventScroll: true });
  control.click();
});

// A file that was sent alone must not link to the other edition. A clone and an archive have both, beside the pictures of the book.
element("edition").hidden = !isOnSite;
if (location.protocol === "file:" && /\/docs\/[^/]*$/.test(location.pathname)) {
  Object.assign(new Image(), { src: "src/figures/invent/1.svg" }).addEventListener("load", () => {
    element("edition").hidden = false;
    draw();
  });
}

followAddress();
draw();
