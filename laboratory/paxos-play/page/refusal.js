// Explains a request that led nowhere. A timed run hides the effects of single steps, so without this the student would
// see no reaction at all.

/** @import { Answer } from "./types.js" */

const OUTPUT_PREFIX = /^output\s+/;

/**
 * If the last command was a request that caused neither a message nor a write, says what the node did instead. Returns
 * an empty string otherwise.
 * @param {Answer} answer
 */
export function describeRefusal({ commands, at, view }) {
  const [verb, node, request] = (commands[at - 1] ?? "").split(" ");
  if (verb !== "request" || !view.effects.every((effect) => OUTPUT_PREFIX.test(effect))) return "";

  if (view.reasons.length > 0) return view.reasons.join(" ");
  if (view.summary.length > 0) return view.summary.map(describeOutput).join(" ");

  const isSingleDecree = view.client === null;
  if (isSingleDecree && request === "propose") {
    return `${node} is still trying to get an earlier value chosen, so it ignores this one.`;
  }
  return `${node} ignores this request.`;
}

/** @param {string} effect */
function describeOutput(effect) {
  const output = effect.replace(OUTPUT_PREFIX, "");

  // A node that hasn't exchanged any messages can only be repeating what it learned earlier.
  const [, node, value] = /^(\S+) learned (.*)$/.exec(output) ?? [];
  return node ? `${node} has already learned ${value}, so it doesn't propose anything.` : `${output}.`;
}
