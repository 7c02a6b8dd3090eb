// Defines what a task's goal is, measures a run's progress towards it, and advises a student who is stuck.
//
// A goal is an ordered list of conditions on the run's events. The page shows the same list as a checklist, so the
// student can see everything that is checked.

import { isProposing } from "./view.js";

/** @import { Answer, RunEvent, View } from "./types.js" */

/**
 * @typedef {object} Goal
 * @property {Condition[]} conditions
 * @property {(event: RunEvent, past: RunEvent[]) => string | false} [lostBy] If `event` puts the goal out of reach
 *   whatever the student does next, says why. `past` ends with `event`.
 * @property {number} [maxSteps]
 * @property {string[]} [moves] The commands that can end a standstill, best first. The lesson must offer them.
 */

/**
 * @typedef {object} Condition
 * @property {string} text The item in the checklist.
 * @property {(event: RunEvent, since: RunEvent[], past: RunEvent[]) => boolean} isMetBy `since` starts with the event
 *   that met the previous condition, and `past` with the run's first event. Both end with `event`.
 * @property {(event: RunEvent) => boolean} [isUndoneBy] The student must then meet this condition and the later ones
 *   again.
 * @property {(view: View) => Obstacle | false} [obstacle] Finds what keeps this condition from being met.
 * @property {string[]} [moves] Replaces the goal's `moves` while the student is working on this condition.
 * @property {boolean} [isCrash] Whether a crash meets it. For other conditions, a crash helps only because it makes a
 *   node forget.
 * @property {(past: RunEvent[]) => string | false} [remark] Explains why an earlier step hasn't counted.
 */

/** @typedef {{ why: string, moves: string[] }} Obstacle `moves` are the commands that help, best first. */

/**
 * @typedef {object} Progress
 * @property {number} metCount How many of the conditions are met.
 * @property {string | null} loss Why the student has to go back, or `null` if the goal is reached or may still be.
 */

/**
 * Follows a run until it reaches or loses the goal. Later events change nothing, so the student can play on.
 * @param {Goal} goal
 * @param {RunEvent[]} events
 * @param {number} position The number of steps taken.
 * @returns {Progress}
 */
export function measureProgress({ conditions, lostBy, maxSteps = Infinity }, events, position) {
  /** @type {number[]} For each condition that is met, the index of the event that met it. */
  const metAt = [];
  /** @type {RunEvent[]} */
  const past = [];

  for (const event of events.filter(({ at }) => at <= maxSteps)) {
    past.push(event);

    const undone = conditions.slice(0, metAt.length).findIndex(({ isUndoneBy }) => isUndoneBy?.(event));
    if (undone >= 0) metAt.length = undone;

    // One event can meet several conditions in a row.
    while (conditions[metAt.length].isMetBy(event, past.slice(metAt.at(-1)), past)) {
      metAt.push(past.length - 1);
      if (metAt.length === conditions.length) return { metCount: metAt.length, loss: null };
    }

    const loss = lostBy?.(event, past);
    if (loss) return { metCount: metAt.length, loss };
  }

  return { metCount: metAt.length, loss: position >= maxSteps ? `All ${maxSteps} steps are used up.` : null };
}

/**
 * Advises a student who hasn't reached or lost the goal. Returns an empty string if they can simply carry on.
 * @param {Goal} goal
 * @param {number} metCount
 * @param {Answer} answer
 */
export function advise(goal, metCount, answer) {
  const condition = goal.conditions[metCount];
  const sentences = [condition.remark?.(answer.view.events)];

  const obstacle = findObstacle(goal, metCount, answer);
  if (obstacle) {
    const move = obstacle.moves.map((command) => possibleMove(command, condition, answer.view)).find(Boolean);
    sentences.push(obstacle.why, move ? `You can ${move}.` : "Go back and take a different step.");
  }

  if (goal.maxSteps) sentences.push(`Steps left: ${goal.maxSteps - answer.at}.`);
  return sentences.filter(Boolean).join(" ");
}

/**
 * @param {Goal} goal
 * @param {number} metCount
 * @param {Answer} answer
 * @returns {Obstacle | false}
 */
function findObstacle(goal, metCount, { view, guide }) {
  const downNodes = view.nodes.filter((node) => !node.up);
  if (2 * downNodes.length >= view.nodes.length) {
    // Restart n1 last, because some goals need it to stay down.
    const moves = downNodes.map(({ name }) => `restart ${name}`).reverse();
    return { why: `With ${downNodes.length} of ${view.nodes.length} nodes down, no majority is left.`, moves };
  }

  const { obstacle, moves = goal.moves ?? [] } = goal.conditions[metCount];
  return obstacle?.(view) || (guide.next === null && { why: "Nothing more will happen on its own.", moves });
}

/**
 * Describes a command, or the restart that has to come first. Returns `false` if the node would refuse or ignore it.
 * @param {string} command
 * @param {Condition} condition The condition that the command should help to meet.
 * @param {View} view
 */
function possibleMove(command, condition, { nodes, client }) {
  const [verb, name, request, value] = command.split(" ");
  const node = nodes.find((candidate) => candidate.name === name);
  if (!node?.up) return `restart ${name}`;

  if (verb === "fire") return isProposing(node) && `fire ${name}'s Retry timer`;
  if (verb === "crash" && condition.isCrash) return `${command}, as the goal requires`;
  if (verb === "crash") return client || !node.learned.length ? command : `${command}, so that it forgets the result`;
  if (request === "campaign") return node.leads === null && `ask ${name} to lead`;

  const isReady = client
    ? node.leads !== null && !node.is_taking_over
    : !isProposing(node) && node.learned.length === 0;
  return isReady && `ask ${name} to propose ${value}`;
}
