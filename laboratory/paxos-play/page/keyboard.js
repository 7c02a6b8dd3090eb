// Keyboard shortcuts for the toolbar. None of them is a letter, because voice control can type letters by accident.

import { byId } from "./dom.js";

/** The ID of the button that each shortcut clicks. */
const SHORTCUTS = new Map([
  ["ArrowLeft", "back"],
  ["ArrowRight", "next"],
  ["Shift+ArrowRight", "play"],
  ["Shift+ArrowDown", "finish"],
]);

/** The elements that need the arrow keys themselves, for editing or scrolling. */
const ARROW_KEY_USERS = "input, select, textarea, #paper, #slots";

/** @param {HTMLDialogElement} dialog The shortcuts are off while this dialog is open. */
export function setUpKeyboard(dialog) {
  document.addEventListener("keydown", (event) => {
    if (dialog.open || event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.target instanceof HTMLElement && event.target.closest(ARROW_KEY_USERS)) return;

    const buttonId = SHORTCUTS.get(event.shiftKey ? `Shift+${event.key}` : event.key);
    if (!buttonId) return;

    event.preventDefault();
    byId(buttonId).click();
  });

  // Browsers don't scroll to a focused control that is only partly hidden by the toolbar.
  document.addEventListener("keyup", (event) => {
    if (event.key === "Tab") document.querySelector("main :focus")?.scrollIntoView({ block: "nearest" });
  });
}
