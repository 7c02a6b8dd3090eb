// Encodes a run in the URL fragment. `#12:` followed by a script shows that script after 12 commands.
//
// Some mail programs truncate long links. To detect this, the encoded script starts with a comment that gives its
// number of lines. Anything else that reads the script ignores the comment.

/**
 * @typedef {object} LinkedRun
 * @property {string} script
 * @property {number} at The number of commands to apply.
 * @property {string | null} damage A warning for the student if the link is incomplete.
 */

const LINE_COUNT_COMMENT = /^# (\d+) lines\n/;
const ENCODED_NEWLINE = "%0A";
const ADVICE =
  "Some mail programs truncate long links. Ask the sender to use “Copy script” and send you the run as a file.";

export const TRUNCATED = `This link was cut short, so the end of its run is missing. ${ADVICE}`;
export const POSSIBLY_TRUNCATED = `This link seems to be cut short, so the end of its run may be missing. ${ADVICE}`;

/**
 * @param {string} script
 * @param {number} position
 */
export function formatHash(script, position) {
  const countedScript = `# ${countLines(script)} lines\n${script}`;
  return `#${position}:${encodeURIComponent(countedScript)}`;
}

/**
 * Reads as much of a run as the fragment contains. Returns `null` if the URL has no fragment.
 * @param {string} hash
 * @returns {LinkedRun | null}
 */
export function parseHash(hash) {
  if (hash === "") return null;

  const match = /^#(\d+):(.*)$/s.exec(hash);
  if (!match) return { script: "", at: 0, damage: POSSIBLY_TRUNCATED };

  const at = Number(match[1]);
  const text = tryDecode(match[2]);
  const completeLines = decodeCompleteLines(match[2]);
  const [comment, lineCount] = LINE_COUNT_COMMENT.exec(completeLines) ?? [""];
  const hasLineCount = lineCount !== undefined;

  // Drop a partial last line, which could be a different command: `cut n1 n2` might have become `cut n1`.
  const completeScript = completeLines.slice(comment.length);
  if (text === null || (hasLineCount && countLines(completeScript) < Number(lineCount))) {
    return { script: completeScript, at, damage: TRUNCATED };
  }

  // Older links have no line count, but their scripts always end with a newline.
  const isIntact = hasLineCount || text.endsWith("\n");
  return { script: text.slice(comment.length), at, damage: isIntact ? null : POSSIBLY_TRUNCATED };
}

/** @param {string} text */
function countLines(text) {
  return text.split("\n").length - 1;
}

/**
 * Decodes everything up to and including the last newline.
 * @param {string} encoded
 */
function decodeCompleteLines(encoded) {
  const lastNewline = encoded.toUpperCase().lastIndexOf(ENCODED_NEWLINE);
  if (lastNewline < 0) return "";

  return tryDecode(encoded.slice(0, lastNewline + ENCODED_NEWLINE.length)) ?? "";
}

/**
 * Returns `null` if the encoding is invalid, for example because it ends in the middle of a character.
 * @param {string} encoded
 */
function tryDecode(encoded) {
  try {
    return decodeURIComponent(encoded);
  } catch {
    return null;
  }
}
