// Keeps lists, such as the finished lessons, in the browser's local storage. The page also works without storage.

/**
 * Returns the list stored under `key`, or an empty list if it is missing or unreadable.
 * @param {string} key
 * @returns {string[]}
 */
export function loadList(key) {
  try {
    const list = JSON.parse(localStorage.getItem(key) ?? "[]");
    return Array.isArray(list) ? list : [];
  } catch {
    return [];
  }
}

/**
 * @param {string} key
 * @param {string[]} list
 */
export function saveList(key, list) {
  try {
    localStorage.setItem(key, JSON.stringify(list));
  } catch {
    // Browsers deny storage to a page without its own origin, such as a file in a preview.
  }
}
