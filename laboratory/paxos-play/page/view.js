// Queries about the cluster's state that several parts of the page share.
//
// A link is identified by its sender and its receiver, as in `n1 n2`.

/** @import { Envelope, Member, View } from "./types.js" */

/**
 * Whether the page must use Raft's words. Raft has terms, and neither ballots nor promises.
 * @param {string} protocol
 */
export function isRaft(protocol) {
  return protocol.endsWith("raft");
}

/**
 * Returns the label for a node's `promised` field, which holds the current term in Raft.
 * @param {View} view
 */
export function promisedLabel(view) {
  return isRaft(view.protocol) ? "Term" : "Promised";
}

/** @param {View} view */
export function nodeNames(view) {
  return view.nodes.map((node) => node.name);
}

/**
 * @param {View} view
 * @param {string} name
 */
export function isNodeUp(view, name) {
  return view.nodes.some((node) => node.name === name && node.up);
}

/**
 * Whether the node is running and believes that it is the leader.
 * @param {Member} node
 */
export function isLeader(node) {
  return node.up && node.leads !== null;
}

/**
 * Whether the node's single-decree proposer is working on a request.
 * @param {Member} node
 */
export function isProposing({ name, actions }) {
  return actions.some(({ command }) => command === `fire ${name} Retry`);
}

/**
 * Describes a node in a few words, such as "voter, leader in b1.1".
 * @param {Member} node
 */
export function describeNode(node) {
  let activity = node.up ? "running" : "down";
  if (isLeader(node)) {
    activity = node.is_taking_over ? `elected in ${node.leads}, still taking over the log` : `leader in ${node.leads}`;
  }
  return node.role === null ? activity : `${node.role}, ${activity}`;
}

/** @param {{ from: string, to: string }} message */
export function linkOf({ from, to }) {
  return `${from} ${to}`;
}

/**
 * Returns the links that are cut, which are those that the program offers to heal.
 * @param {View} view
 */
export function cutLinks(view) {
  return view.links
    .filter(({ command }) => command.startsWith("heal "))
    .map(({ command }) => command.slice("heal ".length));
}

/**
 * Returns the key that identifies a held message. Duplicates of a message have the same key.
 * @param {Envelope} message
 */
export function holdKey({ from, to, text }) {
  return `${from} ${to} ${text}`;
}

/**
 * Whether `command` delivers, duplicates or drops the message.
 * @param {string | null} command
 * @param {Envelope} message
 */
export function actsOn(command, message) {
  return ["deliver", "duplicate", "drop"].some((verb) => command === `${verb} ${message.name}`);
}

/** @param {View} view */
export function violatedInvariants(view) {
  return view.invariants.filter((invariant) => invariant.broken_by !== null);
}

/** @param {View} view */
export function allInvariantsHold(view) {
  return violatedInvariants(view).length === 0;
}
