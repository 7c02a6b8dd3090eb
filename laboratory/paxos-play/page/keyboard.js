// Lets the student use the page with a keyboard. No shortcut is a letter, because voice control can type letters by
// accident.

import { byId, isVisible } from "./dom.js";

/** The ID of the button that each shortcut clicks. */
const SHORTCUTS = new Map([
  ["ArrowLeft", "back"],
  ["ArrowRight", "next"],
  ["Shift+ArrowRight", "play"],
  ["Shift+ArrowDown", "finish"],
]);

/** The elements that need the arrow keys themselves, for editing or scrolling. */
const ARROW_KEY_USERS = "input, select, textarea, #paper, #slots";

/** Where the focus goes when its element disappears, in order of preference. */
const FOCUS_FALLBACKS = ["[data-unseen] #question [role=group]", "[data-timed] #run", "#next", "#lessons"];

/** @param {HTMLDialogElement} dialog The shortcuts are off while this dialog is open. */
export function setUpKeyboard(dialog) {
  document.addEventListener("keydown", (event) => {
    if (dialog.open || event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.target instanceof HTMLElement && event.target.closest(ARROW_KEY_USERS)) return;

    const buttonId = SHORTCUTS.get(event.shiftKey ? `Shift+${event.key}` : event.key);
    if (!buttonId || byId(buttonId).hidden) return;

    event.preventDefault();
    byId(buttonId).click();
  });

  // Browsers don't scroll to a focused control that is only partly hidden by the toolbar.
  document.addEventListener("keyup", (event) => {
    if (event.key === "Tab") document.querySelector("main :focus")?.scrollIntoView({ block: "nearest" });
  });
}

/**
 * Calls `redraw`. If that hides or removes the focused element, it moves the focus to the main control on display.
 * Otherwise the browser would drop the focus, and the student would have to tab from the top of the page again.
 * @param {() => void} redraw
 */
export function keepingFocus(redraw) {
  const hadFocus = document.activeElement !== document.body;
  redraw();

  const focused = document.activeElement;
  if (!hadFocus || (focused !== document.body && isVisible(focused))) return;

  const fallback = FOCUS_FALLBACKS.map((selector) => document.querySelector(selector)).find(isVisible);
  if (fallback instanceof HTMLElement) fallback.focus({ preventScroll: true });
}
