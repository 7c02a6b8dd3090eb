// Access to the browser. The essay also has to work in older browsers and in file previews.

/** @param {string} id */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * Replaces an element's children, without relying on `replaceChildren`.
 * @param {string} id
 * @param {Element[]} children
 */
export function setChildren(id, children) {
  const parent = byId(id);
  parent.textContent = "";
  parent.append(...children);
}

/**
 * Runs an action that the essay can do without. For example, previews and private windows deny history and storage.
 * @template T
 * @param {() => T} action
 * @returns {T | undefined} Undefined if the action throws.
 */
export function ignoreErrors(action) {
  try {
    return action();
  } catch {
    return undefined;
  }
}
