// Builds the sequences of script commands that several lessons share.

/**
 * Returns the start of a script in which `leader` has been elected. The nodes run the log from the labs.
 * @param {string} leader
 * @param {string} [clusterHeader] The header lines that describe the cluster.
 */
export function clusterLedBy(leader, clusterHeader = "nodes 3") {
  return `protocol lab
${clusterHeader}
disk at-once
loopback at-once

request ${leader} campaign
stabilize`;
}

/**
 * Elects `candidate` with its own promise and that of `voter`.
 * @param {string} candidate
 * @param {string} voter
 */
export function elect(candidate, voter) {
  return `request ${candidate} campaign
deliver ${candidate} ${voter} Prepare
deliver ${voter} ${candidate} Promise`;
}

/**
 * Has `voter` vote for a proposal, and `leader` count that vote.
 * @param {string} leader
 * @param {string} voter
 * @param {string} proposal The ballot and the slot, such as "b1.2 s0".
 */
export function vote(leader, voter, proposal) {
  return `deliver ${leader} ${voter} Accept ${proposal}
deliver ${voter} ${leader} Accepted ${proposal}`;
}

/**
 * Delivers all messages, followed by a heartbeat that tells the followers what is chosen.
 * @param {string} leader
 */
export function settle(leader) {
  return `stabilize
fire ${leader} Heartbeat
stabilize`;
}

/**
 * Lists the commands that cut every link between two sides, in both directions.
 * @param {string[]} side
 * @param {string[]} otherSide
 */
export function cutBetween(side, otherSide) {
  return side.flatMap((node) => otherSide.flatMap((peer) => [`cut ${node} ${peer}`, `cut ${peer} ${node}`]));
}
