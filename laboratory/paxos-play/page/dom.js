// Elements from plain data, and what the browser remembers. Text always becomes a text node, so what a student types never becomes part of the page.

/**
 * @typedef {string | Node | false | null | undefined} Child
 * @param {string} tag
 * @param {Record<string, string | boolean | ((event: Event) => void)>} properties  A function is a listener, true an
 *   attribute without a value, and false no attribute.
 * @param {...(Child | Child[])} children
 * @returns {HTMLElement}
 */
export function el(tag, properties = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(properties)) {
    if (typeof value === "function") element.addEventListener(name, value);
    else if (value !== false) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...present(children));
  return element;
}

/** An element of SVG. @param {string} tag @param {Record<string, string | number>} attributes @param {...Node} children */
export function shape(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...children);
  return element;
}

/** The children that are there. @param {(Child | Child[])[]} children @returns {(string | Node)[]} */
function present(children) {
  return children.flat().flatMap((child) => (child === false || child === null || child === undefined ? [] : [child]));
}

/** An element of the page. @param {string} id @returns {HTMLElement} */
export function get(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`cannot find the element #${id}`);
  return element;
}

/** The text last written into each element. The element itself can't tell, because a browser may have translated it.
 * @type {Map<string, string>} */
const written = new Map();

/** Writes a text, or the `children` that show it, unless the element already has it. Replacing a button's text between
 * press and release loses the click, and a screen reader announces every replacement.
 * @param {string} id @param {string} text @param {Child[]} [children] */
export function label(id, text, children = [text]) {
  if (written.get(id) === text) return;
  written.set(id, text);
  get(id).replaceChildren(...present(children.filter((child) => child !== "")));
}

/** The text that `label` last wrote into an element. @param {string} id */
export const labelOf = (id) => written.get(id) ?? "";

/** A number with its noun, such as “1 election” or “2 elections”. @param {number} count @param {string} what */
export const counted = (count, what) => `${count} ${what}${count === 1 ? "" : "s"}`;

/** Whether the student has asked for less motion. */
export const prefersStill = () => Boolean(window.matchMedia?.("(prefers-reduced-motion: reduce)").matches);

/** Calls `resized` when an element changes its size or, in a browser that can't report that, when the window does.
 * @param {string} id @param {() => void} resized */
export function onResize(id, resized) {
  if (typeof ResizeObserver === "function") new ResizeObserver(resized).observe(get(id));
  else addEventListener("resize", resized);
}

/** The list that the browser has stored under this key, if it can. @param {string} key @returns {string[]} */
export function recall(key) {
  try {
    const list = JSON.parse(localStorage.getItem(key) ?? "[]");
    return Array.isArray(list) ? list : [];
  } catch {
    return [];
  }
}

/** @param {string} key @param {string[]} list */
export function remember(key, list) {
  try {
    localStorage.setItem(key, JSON.stringify(list));
  } catch {
    // A file without an address of its own can store nothing.
  }
}

/** Replaces the content of `parent`. What a student has typed or opened there stays. The focus stays on the element with
 * the same `data-key`. If there is none, the focus moves to the next item of the list, or to the part around it.
 * @param {HTMLElement} parent @param {...(Child | Child[])} children */
export function fill(parent, ...children) {
  const focused = parent.contains(document.activeElement) ? document.activeElement : null;
  const near = [
    focused,
    focused?.closest("li")?.nextElementSibling?.querySelector("[data-key]"),
    focused?.closest("[tabindex]"),
  ];
  // A tap must not scroll the page.
  const preventScroll = !focused?.matches(":focus-visible");
  const old = keyed(parent);
  parent.replaceChildren(...present(children));
  const now = keyed(parent);
  for (const [key, element] of now) {
    const before = old.get(key);
    const isTyped = before instanceof HTMLInputElement && before.value !== before.defaultValue;
    if (element instanceof HTMLInputElement && isTyped) element.value = before.value;
    if (element instanceof HTMLDetailsElement && before instanceof HTMLDetailsElement) element.open = before.open;
  }
  if (!focused) return;
  const around = focused.matches("summary") ? now.get(focused.closest("details")?.dataset.key ?? "") : null;
  const again =
    around?.querySelector("summary") ??
    near.map((element) => element instanceof HTMLElement && now.get(element.dataset.key ?? "")).find(Boolean);
  (again || get("next")).focus({ preventScroll });
}

/** The elements with a `data-key`. @param {HTMLElement} parent @returns {Map<string, HTMLElement>} */
function keyed(parent) {
  const elements = /** @type {NodeListOf<HTMLElement>} */ (parent.querySelectorAll("[data-key]"));
  return new Map([...elements].map((element) => [element.dataset.key ?? "", element]));
}
