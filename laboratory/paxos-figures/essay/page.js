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

/** Replaces the content of an element. @param {string} id @param {Element[]} children */
function fill(id, children) {
  element(id).textContent = "";
  element(id).append(...children);
}

/** Uses a browser feature that the essay can do without. Previews and private windows refuse history and storage.
 * @template T @param {() => T} use @returns {T | undefined} */
function optional(use) {
  try {
    return use();
  } catch {
    return undefined;
  }
}

/** @type {{ width: number, labels: Record<string, string>, scenes: { id: string, title: string, screens: Screen[] }[], parts: any[] }} */
const { width, labels, scenes, parts } = JSON.parse(element("essay").textContent ?? "");

/** @param {number} position @returns {string} */
const textAt = (position) =>
  typeof parts[position] === "string" ? parts[position] : parts[position].map(textAt).join("");

/** @param {number} position @returns {State} */
function stateAt(position) {
  const [look, best, ...next] = parts[position];
  const [present, height, about, won] = parts[look];
  const moves = [];
  for (let at = 0; at < next.length; at += 2) {
    const [button, story, band, bandHeight, target] = parts[next[at]];
    moves.push({
      button: textAt(button),
      story: textAt(story),
      band: textAt(band),
      height: bandHeight,
      target: textAt(target),
      to: next[at + 1],
    });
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
  const known = progresses.get(of) ?? {
    path: of.runs[0]?.path.slice(0, of.runs[0].given) ?? [],
    picked: null,
    done: new Set(),
  };
  progresses.set(of, known);
  return known;
}

/** The run in which the reader makes moves on a screen, or watches a wrong repair. @returns {Run | undefined} */
function openRun({ hint, runs, repairs } = screen(), picked = progress().picked) {
  if (hint) return runs[picked ?? 0];
  return picked === null ? undefined : repairs[picked].result.runs[0];
}

/** The address of the current scene. It is absolute, because a preview may give the page a `<base>`. */
const address = () => `${location.href.split("#")[0]}#${scenes[scene].id}`;

/** @param {number} next */
function enter(next) {
  [scene, position] = [next, 0];
  progresses.delete(screen());
  if (location.href !== address()) optional(() => history.pushState(null, "", address()));
}

/** Starts a scene afresh. @param {number} next */
function restart(next) {
  scenes[next].screens.forEach((it) => progresses.delete(it));
  enter(next);
}

function followAddress() {
  scene = Math.max(
    scenes.findIndex(({ id }) => location.hash === `#${id}`),
    0,
  );
  if (location.href !== address()) optional(() => history.replaceState(null, "", address()));
  restart(scene);
  isFromAddress = true;
}

// The tab stores each screen for a reload. The browser saves a place for the next visit, but only when the reader goes on:
// looking back, or opening a bookmark, must not replace it.

/** A screen, and the progress on each screen of its scene. @typedef {{ scene: number, position: number, progresses: Progress[] }} Place */

const PLACE_KEY = `invent-paxos-${labels.language}`;
/** Whether a link, a bookmark or the browser's history has opened this screen, and the reader hasn't used a control since. */
let isFromAddress = false;

function placeAsText() {
  const { id, screens } = scenes[scene];
  const stored = screens.map((it) => ({ ...progress(it), done: [...progress(it).done] }));
  return JSON.stringify({ id, position, stored });
}

function savePlace() {
  if (scene + position > 0) optional(() => localStorage.setItem(PLACE_KEY, placeAsText()));
}

/** The stored place, unless it doesn't fit: another version of the essay may have written it.
 * @param {Storage} storage @returns {Place | undefined} */
function storedPlace(storage) {
  const { id, position, stored } = JSON.parse(storage.getItem(PLACE_KEY) ?? "{}");
  const scene = scenes.findIndex((it) => it.id === id);
  if (scene < 0) return undefined;
  const { screens } = scenes[scene];
  if (!Number.isInteger(position) || !screens[position] || stored?.length !== screens.length) return undefined;
  if (!screens.every((it, at) => optional(() => isPossible(it, stored[at])))) return undefined;
  return { scene, position, progresses: screens.map((_, at) => ({ ...stored[at], done: new Set(stored[at].done) })) };
}

/** Whether a reader can make this progress. It throws if a move doesn't exist. @param {Screen} of @param {Progress} progress */
function isPossible(of, { path, picked }) {
  const options = of.hint ? of.runs : of.repairs;
  if (!Array.isArray(path) || (picked !== null && !(Number.isInteger(picked) && options[picked]))) return false;
  const run = openRun(of, picked);
  return !run || play(run, path).made.length >= run.given + (of.hint ? 0 : 1);
}

/** @param {Place} place */
function returnTo(place) {
  enter(place.scene);
  position = place.position;
  scenes[scene].screens.forEach((it, at) => progresses.set(it, place.progresses[at]));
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

/** `name` is only for the reader, whose browser may translate it. The script recognises a control by its `key`.
 * @typedef {{ name: string, key?: string, action: () => void, kind?: string, target?: string }} Control */
/** @typedef {{ html: string, moves: Control[], controls: Control[] }} View */

const box = (/** @type {string} */ kind, /** @type {string} */ html) => `<div class="${kind}">${html}</div>`;
const labelled = (/** @type {string} */ key, /** @type {() => void} */ action) => ({ name: labels[key], key, action });
const next = (action = forward) => ({ ...labelled("next", action), kind: "primary" });
const SHOW_ME = labelled("show-me", showMe);

/** @returns {View} */
function prose() {
  const isLast = scene + 1 === scenes.length && position + 1 === scenes[scene].screens.length;
  return { html: screen().text, moves: [], controls: isLast ? [] : [next()] };
}

/** The title screen, and a screen that an address has opened, offer the saved place if it is another one. @returns {Control[]} */
function resume() {
  if (scene + position > 0 && !isFromAddress) return [];
  const place = optional(() =>
    localStorage.getItem(PLACE_KEY) === placeAsText() ? undefined : storedPlace(localStorage),
  );
  return place
    ? [{ name: `${labels.resume} ${scenes[place.scene].title}`, kind: "resume", action: () => returnTo(place) }]
    : [];
}

/** @param {Run} run @returns {View} */
function task(run) {
  const { path, picked, done } = progress();
  const { made, state } = play(run, path);
  const story =
    run.given < path.length
      ? `<p>${extra === "rewound" ? `${labels.rewound} ` : ""}${made[made.length - 1].story}</p>`
      : "";
  const hint = box("hint", screen().hint ?? "");
  const again = labelled("try-again", () => {
    path.splice(run.given);
  });
  const onward = isPlayground() ? [{ ...next(), kind: "" }] : [];
  if (state.won) {
    if (picked) done.add(picked);
    const unseen = screen().runs.findIndex((_, number) => number > 0 && !done.has(number));
    const more = [{ name: labels["another-rule"], action: () => pick(unseen), kind: "primary" }, ...onward];
    return {
      html: story + box("won", `<strong>✓</strong> ${state.won}`),
      moves: [],
      controls: unseen < 0 ? [again, next()] : more,
    };
  }
  if (state.moves.length === 0)
    return {
      html: `${story}<p>${labels.missed}</p>${hint}`,
      moves: [],
      controls: [{ ...again, kind: "primary" }, SHOW_ME, ...onward],
    };
  const goal = picked
    ? `${labels["rule-is-off"]} <s>${rule(picked)}</s>`
    : isPlayground() && story
      ? labels["all-rules"]
      : screen().text;
  const controls = [
    labelled("hint", () => {
      extra = "hint";
    }),
    SHOW_ME,
    ...onward,
  ];
  return {
    html: story + (extra === "hint" && !picked ? "" : box("task", goal)) + (extra === "hint" ? hint : ""),
    moves: controlsOf(state, path),
    controls,
  };
}

/** A control for each move, which adds it to `path`. @param {State} state @param {number[]} path @returns {Control[]} */
function controlsOf(state, path) {
  return state.moves.map(({ button, band, target }, move) => ({
    name: button,
    action: () => {
      path.push(move);
    },
    kind: band.includes("box bad") ? "fault" : "move",
    target,
  }));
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
    if (state.moves.length > 0)
      return {
        html: story + trial,
        moves: [],
        controls: [
          next(() => {
            path.push(0);
          }),
        ],
      };
    done.add(picked);
    const controls = [{ name: labels["choose-again"], action: () => pick(null), kind: "primary" }, SHOW_ME];
    return { html: story + box("wrong", `<strong>✗</strong> ${repairs[picked].result.text}`), moves: [], controls };
  }
  const moves = repairs.map(({ label }, repair) => {
    const sign = repair === picked ? "✓ " : done.has(repair) ? "✗ " : "";
    return {
      name: sign + label,
      action: () => pick(repair),
      kind: repair !== picked && (sign || picked !== null) ? "repair tried" : "repair",
    };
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
  const last = screens
    .slice(0, position + 1)
    .filter((it) => it.runs.length > 0)
    .pop();
  if (!last) return screens.flatMap((it) => it.runs).map((first) => ({ run: first, path: [] }))[0];
  const isOwn = last.hint && play(last.runs[0], progress(last).path).state.won;
  return {
    run: last.runs[0],
    path: isOwn ? progress(last).path : last.runs[0].path,
    caption: last.hint ? "" : last.caption,
  };
}

/** What stays fixed while the reader makes the moves of one run, so that the nodes stay in place: the scale of the picture, and the
 * height reserved for the buttons below it. @type {{ screen?: Screen, run?: Run, scale?: number, buttons?: number }} */
let layout = {};

/** Reserves room for the most buttons that the task needs, as far as the window allows. @param {Control[]} moves */
function reserveRoom(moves) {
  const [actions, run] = [element("actions"), openRun()];
  const heightWith = (/** @type {Control[]} */ controls) => {
    fill("moves", controls.map(button));
    return actions.offsetHeight;
  };
  actions.style.minHeight = "";
  if (!run || !screen().hint) return;
  if (layout.buttons === undefined) {
    const states = run.path.map((_, made) => play(run, run.path.slice(0, made)).state).slice(run.given);
    layout.buttons = Math.max(0, ...states.map((state) => heightWith(controlsOf(state, []))));
  }
  layout.buttons = Math.max(layout.buttons, heightWith(moves));
  actions.style.minHeight = `${layout.buttons}px`;
  const overflow = Math.max(0, document.documentElement.scrollHeight - innerHeight);
  actions.style.minHeight = `${Math.max(0, layout.buttons - overflow)}px`;
}

/** The space above and below the drawing. */
const MARGIN = 4;

/** The height of the picture at the end of a run. @param {Run} run */
function finalHeight(run) {
  const { made, state } = play(run, run.path);
  return made.reduce((sum, { height }) => sum + height, state.height + 2 * MARGIN);
}

/** Makes the picture as large as the frame allows for the whole run. A run that would become too small to read scrolls.
 * @param {Run} run @param {number} height */
function sizePicture(run, height) {
  const [picture, frame] = [element("picture"), element("frame")];
  // The opening has no moves, so its drawings need no room at their sides.
  const drawn = scene === 0 && picture instanceof SVGSVGElement ? picture.getBBox() : undefined;
  const left = drawn ? Math.max(0, Math.min(drawn.x, width - drawn.x - drawn.width) - 2 * MARGIN) : 0;
  const visible = width - 2 * left;
  const room = element("figure").clientHeight - element("caption").offsetHeight - 2 * frame.clientTop;
  const tallest = Math.max(...(isPlayground() ? screen().runs : [run]).map(finalHeight));
  const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
  const largest = Math.min(frame.clientWidth, 30 * rem) / visible;
  // While the reader plays, the labels grow with the page's text. A finished run may shrink further, to show more of it.
  const smallest = openRun() ? rem / 16 : 1;
  layout.scale = layout.scale || Math.min(largest, Math.max(smallest, room / tallest));
  picture.setAttribute("viewBox", `${left} ${-MARGIN} ${visible} ${height}`);
  picture.style.width = `${visible * layout.scale}px`;
  picture.style.height = `${height * layout.scale}px`;
  frame.style.setProperty("--drawing", `${Math.ceil(height * layout.scale) + 2 * frame.clientTop}px`);
}

/** @param {boolean} isAfterMove @param {Control[]} moves */
function drawPicture(isAfterMove, moves) {
  const [picture, frame, what] = [element("picture"), element("frame"), shown()];
  element("figure").hidden = !what;
  element("figure").parentElement?.classList.toggle("wide", !what);
  if (layout.screen !== screen() || layout.run !== what?.run) layout = { screen: screen(), run: what?.run };
  element("caption").textContent = what?.caption ?? "";
  reserveRoom(moves);
  if (!what) return fill("picture", []);
  const { made, state } = play(what.run, what.path);
  let [groups, top] = ["", 0];
  made.forEach(({ band, height }, at) => {
    const mark =
      at + 1 === what.run.decisive ? `<rect class="decisive" width="${width}" height="${height}"></rect>` : "";
    groups += `<g transform="translate(0 ${top})" class="${isAfterMove && at + 1 === made.length ? "new" : ""}">${mark}${band}</g>`;
    top += height;
  });
  picture.setAttribute("aria-label", state.about);
  picture.innerHTML = `${groups}<g transform="translate(0 ${top})">${state.present}</g>`;
  sizePicture(what.run, top + state.height + 2 * MARGIN);

  // The frame shows the end of the run. But a finished run keeps its decisive move in view.
  frame.scrollTop = frame.scrollHeight;
  const decisive = picture.querySelector(".decisive");
  if (decisive && !openRun())
    frame.scrollTop -= Math.max(0, frame.getBoundingClientRect().top - decisive.getBoundingClientRect().top);
}

/** @param {Control} control */
function button({ name, key = "", action, kind = "", target = "" }) {
  const control = Object.assign(document.createElement("button"), { textContent: name, className: kind });
  Object.assign(control.dataset, { key, target });
  control.addEventListener("click", () => {
    const [hadFocus, before, moves] = [control === document.activeElement, screen(), progress().path.length];
    [extra, isFromAddress] = [null, false];
    action();
    draw(before === screen() && moves < progress().path.length);
    if (action !== back) savePlace();
    if (before !== screen() || !target) scrollTo(0, 0);
    // The keyboard stays at the same control, or else goes to the most likely one.
    const controls = [...element("actions").querySelectorAll("button")];
    const same = controls.find((it) => key && it.dataset.key === key && !kind);
    const likely =
      controls.find((it) => it.className === "primary") ?? controls.find((it) => it.className) ?? controls[0];
    if (hadFocus) (same ?? likely)?.focus({ preventScroll: true });
  });
  return control;
}

function drawSwitches() {
  const { picked, done } = progress();
  fill(
    "switches",
    screen()
      .runs.slice(1)
      .map((_, at) => {
        const [number, key] = [at + 1, `rule-${at + 1}`];
        const name = `${done.has(number) ? "✓" : number} ${labels[key]}`;
        const control = button({ name, key, action: () => pick(number === picked ? null : number) });
        control.setAttribute("aria-pressed", String(number === picked));
        return Object.assign(control, { title: rule(number) });
      }),
  );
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
  const { id, title } = scenes[scene];
  document.title = scene ? `${labels.title}: ${title}` : labels.title;
  document.body.classList.toggle("opening", scene + position === 0);
  document.body.classList.toggle("still", scene === 0);
  // A screen reader announces the title whenever it is written.
  if (element("title").dataset.scene !== id) element("title").textContent = title;
  element("title").dataset.scene = id;
  [...element("scenes").children].forEach((link, at) => {
    if (at === scene) link.setAttribute("aria-current", "step");
    else link.removeAttribute("aria-current");
  });

  const run = openRun();
  const { html, moves: ownMoves, controls } = screen().repairs.length > 0 ? choice() : run ? task(run) : prose();
  const moves = [...ownMoves, ...resume()];
  element("text").innerHTML = html;
  for (const link of element("text").querySelectorAll("a")) {
    const chapter = link.dataset.chapter ?? "";
    if (isOnSite) link.href = chapter.replace(".md", ".html");
  }
  drawSwitches();
  fill("moves", moves.map(button));
  fill("controls", [...(scene + position ? [labelled("back", back)] : []), ...controls].map(button));
  drawPicture(isAfterMove, moves);
  offerShapes();
  optional(() => sessionStorage.setItem(PLACE_KEY, placeAsText()));
  if (!element("edition").hidden) element("edition").setAttribute("href", `${element("edition").dataset.file}#${id}`);
}

fill(
  "scenes",
  scenes.map(({ id, title }, at) => {
    const sign = at === 0 ? "⌂" : at + 1 === scenes.length ? "✓" : (id.match(/^\d+/)?.[0] ?? "★");
    const link = Object.assign(document.createElement("a"), { href: `#${id}`, textContent: sign, title });
    link.setAttribute("aria-label", title);
    // In a preview, following the link would replace the essay with the page around it.
    link.addEventListener("click", (event) => {
      if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      [extra, isFromAddress] = [null, false];
      restart(at);
      draw();
      savePlace();
    });
    return link;
  }),
);

addEventListener("hashchange", () => {
  extra = null;
  followAddress();
  draw();
});

// A phone changes its height whenever its address bar hides. A new drawing would then take the focus from the reader.
let drawnFor = innerWidth;
addEventListener("resize", () => {
  if (drawnFor === innerWidth) return;
  drawnFor = innerWidth;
  layout = {};
  draw();
});

// A presenter's remote sends Page Down and Page Up. In the picture, and while the page can scroll, these keys scroll.
addEventListener("keydown", (event) => {
  if (event.altKey || event.ctrlKey || event.metaKey || event.target === element("frame")) return;
  if (event.key === "PageUp" && 0 < scrollY) return;
  if (event.key === "PageDown" && scrollY + innerHeight + 1 < document.documentElement.scrollHeight) return;
  const named = (/** @type {string} */ key) => element("controls").querySelector(`[data-key="${key}"]`);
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

// Read the place first: a reload keeps the address, whereas opening the file again has none.
const reloaded = optional(() => storedPlace(sessionStorage));
const isReload = reloaded && location.hash === `#${scenes[reloaded.scene].id}`;
followAddress();
if (isReload) returnTo(reloaded);

element("preview").remove();
element("stage").hidden = false;
draw();
