// Creates and updates DOM elements. Strings always become text nodes, so a student's input is never parsed as HTML.

/**
 * `false`, `null` and `undefined` are skipped, so an optional child can be written as `condition && el(...)`.
 * @typedef {string | Node | false | null | undefined} Child
 */

/**
 * The text that `setText` last wrote, by element ID. It can't be read from the DOM, which the browser may translate.
 * @type {Map<string, string>}
 */
const writtenTexts = new Map();

/**
 * Creates an HTML element.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, string | boolean | ((event: Event) => void)>} attributes A function becomes an event listener.
 *   `true` sets an attribute without a value, and `false` omits the attribute.
 * @param {...(Child | Child[])} children
 */
export function el(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") {
      element.addEventListener(name, value);
    } else if (value !== false) {
      element.setAttribute(name, value === true ? "" : value);
    }
  }

  element.append(...flattenChildren(children));
  return element;
}

/**
 * Creates an SVG element.
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {...Node} children
 */
export function svgEl(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) {
    element.setAttribute(name, String(value));
  }

  element.append(...children);
  return element;
}

/**
 * Joins CSS class names, skipping any that are `false`.
 * @param {...(string | false)} names
 */
export function classNames(...names) {
  return names.filter(Boolean).join(" ");
}

/**
 * Returns the element with this ID, and throws if there is none.
 * @param {string} id
 */
export function byId(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`cannot find the element #${id}`);
  return element;
}

/** @param {string} id */
export function inputById(id) {
  return /** @type {HTMLInputElement} */ (byId(id));
}

/** @param {string} id */
export function selectById(id) {
  return /** @type {HTMLSelectElement} */ (byId(id));
}

/**
 * Marks a button as enabled or disabled. Unlike `disabled`, `aria-disabled` lets it keep the keyboard focus.
 * @param {string} id
 * @param {boolean} isEnabled
 */
export function setEnabled(id, isEnabled) {
  byId(id).setAttribute("aria-disabled", String(!isEnabled));
}

/**
 * Sets an element's text, but only if it has changed. Replacing a button's text between press and release loses the
 * click, and a screen reader announces every replacement.
 * @param {string} id
 * @param {string} text
 * @param {Child[]} [children] The same text with markup.
 */
export function setText(id, text, children = [text]) {
  if (writtenTexts.get(id) === text) return;

  writtenTexts.set(id, text);
  byId(id).replaceChildren(...flattenChildren(children.filter((child) => child !== "")));
}

/**
 * Returns the text that `setText` last wrote into an element.
 * @param {string} id
 */
export function textOf(id) {
  return writtenTexts.get(id) ?? "";
}

/**
 * Replaces the children of `parent`, preserving typed text, open `<details>` and the focus. Old and new elements are
 * matched by their `data-key` attribute.
 * @param {HTMLElement} parent
 * @param {...(Child | Child[])} children
 */
export function setChildren(parent, ...children) {
  const restoreFocus = saveFocus(parent);
  const oldElements = elementsByKey(parent);

  parent.replaceChildren(...flattenChildren(children));

  const newElements = elementsByKey(parent);
  for (const [key, element] of newElements) {
    copyUserState(oldElements.get(key), element);
  }
  restoreFocus?.(newElements);
}

/**
 * Formats a count with its noun, such as "1 election" or "2 elections".
 * @param {number} count
 * @param {string} noun
 */
export function pluralise(count, noun) {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** @param {Element | null | undefined} element */
export function isVisible(element) {
  return Boolean(element?.getClientRects().length);
}

export function prefersReducedMotion() {
  return Boolean(window.matchMedia?.("(prefers-reduced-motion: reduce)").matches);
}

/**
 * Calls `listener` when an element is resized. Older browsers report only that the window is resized.
 * @param {string} id
 * @param {() => void} listener
 */
export function onResize(id, listener) {
  if (typeof ResizeObserver === "function") {
    new ResizeObserver(listener).observe(byId(id));
  } else {
    addEventListener("resize", listener);
  }
}

/** @param {(Child | Child[])[]} children */
function flattenChildren(children) {
  return children.flat().filter((child) => child !== false && child !== null && child !== undefined);
}

/** @param {HTMLElement} parent */
function elementsByKey(parent) {
  const elements = /** @type {NodeListOf<HTMLElement>} */ (parent.querySelectorAll("[data-key]"));
  return new Map([...elements].map((element) => [element.dataset.key ?? "", element]));
}

/**
 * Copies what the student has typed or opened from an element to its replacement.
 * @param {HTMLElement | undefined} from
 * @param {HTMLElement} to
 */
function copyUserState(from, to) {
  if (from instanceof HTMLInputElement && to instanceof HTMLInputElement && from.value !== from.defaultValue) {
    to.value = from.value;
  }
  if (from instanceof HTMLDetailsElement && to instanceof HTMLDetailsElement) {
    to.open = from.open;
  }
}

/**
 * If the focus is inside `parent`, returns a function that restores it among the new children. If the focused element
 * is gone or hidden, the focus moves to the next list item, the surrounding panel or the "Next step" button.
 * @param {HTMLElement} parent
 * @returns {((newElements: Map<string, HTMLElement>) => void) | null}
 */
function saveFocus(parent) {
  const focused = document.activeElement;
  if (!focused || !parent.contains(focused)) return null;

  const nextItem = focused.closest("li")?.nextElementSibling?.querySelector("[data-key]");
  const candidates = [focused, nextItem, focused.closest("[tabindex]")];
  const details = focused.matches("summary") ? focused.closest("details") : null;
  // Scroll only for keyboard users, because a tap must not move the page.
  const preventScroll = !focused.matches(":focus-visible");

  return (newElements) => {
    /** @param {Element | null | undefined} element */
    const replacementOf = (element) => newElements.get(element?.getAttribute("data-key") ?? "");

    const summary = replacementOf(details)?.querySelector("summary");
    const target = summary ?? candidates.map(replacementOf).find(isVisible) ?? byId("next");
    target.focus({ preventScroll });
  };
}
