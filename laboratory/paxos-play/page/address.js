// The end of the page's address: `#12:` and a script show the run after 12 commands.

/** Mail programs break long links. So the first line of a link counts the other lines. It is a comment, as all readers of
 * scripts know it. */
const COUNT = /^# (\d+) lines\n/;

export const CUT_SHORT =
  "This link was cut short, so the end of its run is missing. Some mail programs truncate long links. Ask the sender to use “Copy script” and send you the run as a file.";
export const MAY_BE_CUT = CUT_SHORT.replace(
  "was cut short, so the end of its run is",
  "seems to be cut short, so the end of its run may be",
);

/** @param {string} text */
const linesOf = (text) => text.split("\n").length - 1;

/** @param {string} script @param {number} at */
export const address = (script, at) => `#${at}:${encodeURIComponent(`# ${linesOf(script)} lines\n${script}`)}`;

/** The script and the position in the address of the page. `null` if there is none. `damage` says what is wrong with the link.
 * @param {string} hash @returns {{ script: string, at: number, damage: string | null } | null} */
export function inAddress(hash) {
  if (hash === "") return null;
  const [, at = "0", encoded] = /^#(\d+):(.*)$/s.exec(hash) ?? [];
  if (encoded === undefined) return { script: "", at: 0, damage: MAY_BE_CUT };
  const text = decoded(encoded);
  // The last line of a link that was cut can be another command than it was: `cut n1 n2` becomes `cut n1`.
  const whole = decoded(encoded.slice(0, encoded.toUpperCase().lastIndexOf("%0A") + 1).replace(/%$/, "%0A")) ?? "";
  const [first, count] = COUNT.exec(whole) ?? [""];
  if (text === null || linesOf(whole) <= Number(count))
    return { script: whole.slice(first.length), at: Number(at), damage: CUT_SHORT };
  // Older links have no count, but their scripts end with a whole line.
  return { script: text.slice(first.length), at: Number(at), damage: count || text.endsWith("\n") ? null : MAY_BE_CUT };
}

/** `null` if the text ends within a character. @param {string} encoded */
function decoded(encoded) {
  try {
    return decodeURIComponent(encoded);
  } catch {
    return null;
  }
}
