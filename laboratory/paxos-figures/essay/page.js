// The essay's entry point. It renders the current screen, and renders it again after each of the reader's actions.

import { currentContent } from "./content.js";
import { LABELS, SCENES, ruleText } from "./data.js";
import { byId, setChildren } from "./dom.js";
import { currentProgress, currentScene, currentScreen, isOnTitleScreen, reader } from "./navigation.js";
import { enterScene, followUrl, goBack, pick } from "./navigation.js";
import { renderPicture, resetLayout } from "./picture.js";
import { placeBeforeReload, restorePlace, restoreSavedPlaces, saveForNextVisit, saveForReload } from "./storage.js";

/** @import { Control } from "./content.js" */
/** @import { Scene } from "./data.js" */

/** Whether this copy is part of the book's site, where the chapters and the other edition are next to it. */
const isOnSite = Boolean(document.querySelector("meta[property='og:image']"));

/** Whether this copy is in the `docs` folder of a clone or an archive, which has the chapters as Markdown. */
let isInClone = false;

start();

function start() {
  setChildren("scenes", SCENES.map(createSceneLink));
  detectClone();
  renderOnWidthChange();
  addEventListener("keydown", handleKey);
  addEventListener("click", ignoreSecondClick, { capture: true });
  addEventListener("hashchange", () => {
    followUrl();
    render();
  });
  addEventListener("storage", restoreSavedPlaces);

  // Check for a reload first, because `followUrl` may rewrite the URL.
  const place = placeBeforeReload();
  restoreSavedPlaces();
  followUrl();
  if (place) restorePlace(place);

  byId("preview").remove();
  byId("stage").hidden = false;
  render();
}

function render({ animatesLastMove = false } = {}) {
  const { html, options, controls } = currentContent();

  renderHeader();
  renderText(html);
  renderRuleSwitches();
  renderOptions(options);
  setChildren("controls", controls.map(createButton));
  renderPicture(options, renderOptions, animatesLastMove);
  makePictureClickable();

  saveForReload();
}

function renderHeader() {
  const { id, title } = currentScene();
  const isOpeningScene = reader.sceneIndex === 0;
  document.title = isOpeningScene ? LABELS.title : `${LABELS.title}: ${title}`;
  document.body.classList.toggle("opening", isOnTitleScreen());
  document.body.classList.toggle("still", isOpeningScene);

  // A screen reader announces the heading whenever it is written, so write it only for a new scene.
  const heading = byId("title");
  if (heading.dataset.scene !== id) {
    heading.textContent = title;
    heading.dataset.scene = id;
  }

  const sceneLinks = byId("scenes");
  sceneLinks.querySelector("[aria-current]")?.removeAttribute("aria-current");
  sceneLinks.children[reader.sceneIndex].setAttribute("aria-current", "step");

  const editionLink = byId("edition");
  editionLink.hidden = !isOnSite && !isInClone;
  if (!editionLink.hidden) editionLink.setAttribute("href", `${editionLink.dataset.file}#${id}`);
}

/** @param {string} html */
function renderText(html) {
  byId("text").innerHTML = html;
  if (!isOnSite && !isInClone) return;

  for (const link of byId("text").querySelectorAll("a")) {
    const chapter = link.dataset.chapter ?? "";
    link.href = isOnSite ? chapter.replace(".md", ".html") : `src/${chapter}`;
  }
}

/** @param {Control[]} options */
function renderOptions(options) {
  setChildren("moves", options.map(createButton));
}

/** In the playground, shows a button for each rule that the reader can turn off. */
function renderRuleSwitches() {
  const { picked, done } = currentProgress();

  const switches = [];
  for (let rule = 1; rule < currentScreen().runs.length; rule += 1) {
    const key = `rule-${rule}`;
    const label = `${done.has(rule) ? "✓" : rule} ${LABELS[key]}`;
    const isOff = rule === picked;

    const button = createButton({ label, key, action: () => pick(isOff ? null : rule) });
    button.setAttribute("aria-pressed", String(isOff));
    button.title = ruleText(rule);
    switches.push(button);
  }
  setChildren("switches", switches);
}

/** Lets a click on a node or an envelope make its move. If it has several moves, the click highlights their buttons. */
function makePictureClickable() {
  const buttons = [...byId("moves").querySelectorAll("button")];

  for (const shape of byId("picture").querySelectorAll("[data-target]")) {
    const matches = buttons.filter((button) => button.dataset.target === shape.getAttribute("data-target"));
    if (matches.length === 0) continue;

    shape.classList.add("can");
    shape.addEventListener("click", () => {
      if (matches.length === 1) {
        matches[0].click();
        return;
      }

      for (const button of buttons) {
        button.classList.toggle("meant", matches.includes(button));
      }
      matches[0].focus();
    });
  }
}

/** @param {Control} control */
function createButton(control) {
  const button = document.createElement("button");
  button.textContent = control.label;
  button.className = control.className ?? "";
  button.dataset.key = control.key ?? "";
  button.dataset.target = control.target ?? "";

  button.addEventListener("click", () => {
    const hadFocus = button === document.activeElement;
    activate(control);
    if (hadFocus) restoreFocus(control);
  });
  return button;
}

/** @param {Control} control */
function activate({ action, target }) {
  const previousScreen = currentScreen();
  const previousMoveCount = currentProgress().path.length;
  dismissNotices();
  action();

  const isSameScreen = currentScreen() === previousScreen;
  render({ animatesLastMove: isSameScreen && currentProgress().path.length > previousMoveCount });

  if (action !== goBack) saveForNextVisit(previousScreen);
  if (!isSameScreen || !target) scrollTo(0, 0);
}

/**
 * The first half of a double click replaces the buttons, so the second would press one that the reader hasn't seen.
 * @param {MouseEvent} event
 */
function ignoreSecondClick(event) {
  if (event.detail !== 2) return;

  event.preventDefault();
  event.stopPropagation();
}

/** Clears the hint and the offers to resume or restart, which last only until the reader's next action. */
function dismissNotices() {
  reader.notice = null;
  reader.cameFromUrl = false;
}

/**
 * Keeps the focus on a plain control such as "Back". After any other, it goes to the most likely next button.
 * @param {Control} control The control that had the focus before the buttons were replaced.
 */
function restoreFocus({ key, className }) {
  const buttons = [...byId("actions").querySelectorAll("button")];
  const sameButton = key && !className ? buttons.find((button) => button.dataset.key === key) : undefined;
  const primaryButton = buttons.find((button) => button.className === "primary");
  const firstOption = buttons.find((button) => button.className !== "");

  const target = sameButton ?? primaryButton ?? firstOption ?? buttons[0];
  target?.focus({ preventScroll: true });
}

/**
 * @param {Scene} scene
 * @param {number} index
 */
function createSceneLink({ id, title }, index) {
  const link = document.createElement("a");
  link.href = `#${id}`;
  link.textContent = sceneSymbol(index);
  link.title = title;
  link.setAttribute("aria-label", title);

  link.addEventListener("click", (event) => {
    if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;

    // In a preview, following the link would replace the essay with the page around it.
    event.preventDefault();
    dismissNotices();
    enterScene(index);
    render();
  });
  return link;
}

/** @param {number} index */
function sceneSymbol(index) {
  if (index === 0) return "⌂";
  if (index === SCENES.length - 1) return "✓";
  return SCENES[index].id.match(/^\d+/)?.[0] ?? "★";
}

/** Turns on the links to the chapters and the other edition in a clone. A file that is shared alone has no links. */
function detectClone() {
  const isInDocsFolder = location.protocol === "file:" && /\/docs\/[^/]*$/.test(location.pathname);
  if (!isInDocsFolder) return;

  // If one of the book's pictures loads, the book's other files are there too.
  const probe = new Image();
  probe.addEventListener("load", () => {
    isInClone = true;
    render();
  });
  probe.src = "src/figures/invent/1.svg";
}

/** Ignores the height, which changes whenever a phone hides its address bar. Rendering then would lose the focus. */
function renderOnWidthChange() {
  let renderedWidth = innerWidth;
  addEventListener("resize", () => {
    if (innerWidth === renderedWidth) return;

    renderedWidth = innerWidth;
    resetLayout();
    render();
  });
}

/** @param {KeyboardEvent} event */
function handleKey(event) {
  // Inside the picture's frame, the keys scroll as usual.
  if (event.altKey || event.ctrlKey || event.metaKey || event.target === byId("frame")) return;

  const button = buttonForKey(event.key);
  if (!(button instanceof HTMLElement)) return;

  event.preventDefault();
  button.focus({ preventScroll: true });
  button.click();
}

/**
 * A presenter's remote sends Page Down and Page Up. These act like the arrow keys once the page can't scroll further.
 * @param {string} key
 */
function buttonForKey(key) {
  const isAtTop = scrollY <= 0;
  const isAtBottom = scrollY + innerHeight + 1 >= document.documentElement.scrollHeight;
  /** @param {string} name */
  const findControl = (name) => byId("controls").querySelector(`[data-key="${name}"]`);

  if (key === "ArrowRight" || (key === "PageDown" && isAtBottom)) return findControl("next") ?? findControl("show-me");
  if (key === "ArrowLeft" || (key === "PageUp" && isAtTop)) return findControl("back");
  return null;
}
