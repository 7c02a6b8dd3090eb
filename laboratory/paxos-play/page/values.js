// Chooses the colour and the short name of a value in the table of slots. Equal values get equal colours, so that a
// column with two different values stands out.

/** The hues, in degrees, of the values that name a colour. */
const NAMED_HUES = new Map([
  ["blue", 255],
  ["red", 25],
  ["green", 150],
  ["yellow", 90],
]);

const GREY_VALUE = /^(no-op|white|black|grey|members \d.*|settled below .*)$/;
const CLIENT_COMMAND = /^([A-Z])(\d{1,9}):/;
const MEMBERSHIP_CHANGE = /^members \d+: ([^,]*)(?:, learners ([^,]*))?/;

// During a partition, client A competes with another client for the same slots. To tell them apart, A's commands get
// warm hues and all others get cool ones.
const FIRST_WARM_HUE = 40;
const FIRST_COOL_HUE = 215;
const CLIENT_HUE_RANGE = 110;

/**
 * Returns the CSS variables from which the style sheet builds the value's colour.
 * @param {string} value
 */
export function colourStyle(value) {
  if (GREY_VALUE.test(value)) return "--hue: 255; --chroma: 0.02";
  return `--hue: ${NAMED_HUES.get(value) ?? hashToHue(value)}; --chroma: 0.13`;
}

/**
 * Shortens the commands of a membership change, which are too long for a cell.
 * @param {string} value
 */
export function abbreviate(value) {
  if (value.startsWith("settled below ")) return "settled";

  const change = MEMBERSHIP_CHANGE.exec(value);
  if (!change) return value;

  const [, voters, learners] = change;
  return learners ? `→ ${voters} (${learners})` : `→ ${voters}`;
}

/**
 * The multipliers in these hashes give similar values, such as consecutive commands, clearly different hues.
 * @param {string} value
 */
function hashToHue(value) {
  const command = CLIENT_COMMAND.exec(value);
  if (command) {
    const [, client, sequenceNumber] = command;
    const hash = 67 * Number(sequenceNumber) + 23 * client.charCodeAt(0) + 103;
    const firstHue = client === "A" ? FIRST_WARM_HUE : FIRST_COOL_HUE;
    return firstHue + (hash % CLIENT_HUE_RANGE);
  }

  let hash = 0;
  for (const character of value) {
    hash = (2 * hash + character.charCodeAt(0)) % 360;
  }
  return (hash * 101 + 15) % 360;
}
