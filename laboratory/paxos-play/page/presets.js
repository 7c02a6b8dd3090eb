// The ready-made clusters behind "Running cluster". Their clock starts immediately, and the page opens with the first.

/**
 * @typedef {object} Preset
 * @property {string} name
 * @property {string} script
 * @property {string} invitation Suggests what the student can try.
 */

/** @type {Preset[]} */
export const PRESETS = [
  logPreset("Multi-Paxos", "multi", 3),
  logPreset("Multi-Paxos", "multi", 5),
  logPreset("Raft", "raft", 3),
  logPreset("Raft", "raft", 5),
  {
    name: "Basic Paxos, 3 nodes",
    // Both proposals fail, and neither leaves a vote that the other proposer could find.
    script: `${scriptHeader("basic", 3)}
crash n3
cut n1 n2
cut n2 n1
request n1 propose blue  # at 0 ms
request n2 propose red
`,
    invitation:
      "n1 wants blue and n2 wants red, but their link is cut and n3 is down, so both keep trying. " +
      "Restart n3 or heal the network, and watch which value is chosen.",
  },
];

/**
 * Returns a script that elects n1. Its last command only serves to start the clock.
 * @param {string} protocol
 * @param {number} nodeCount
 */
export function timedScriptWithLeader(protocol, nodeCount) {
  return `${scriptHeader(protocol, nodeCount)}
request n1 campaign
stabilize
sync  # at 0 ms
`;
}

/**
 * @param {string} displayName
 * @param {string} protocol
 * @param {number} nodeCount
 * @returns {Preset}
 */
function logPreset(displayName, protocol, nodeCount) {
  return {
    name: `${displayName}, ${nodeCount} nodes`,
    script: timedScriptWithLeader(protocol, nodeCount),
    invitation: "Crash the leader or partition the network.",
  };
}

/**
 * @param {string} protocol
 * @param {number} nodeCount
 */
function scriptHeader(protocol, nodeCount) {
  // Real nodes use receipts. Without them, a Raft leader can take dozens of heartbeats to resume after a partition.
  const options = protocol === "raft" ? "option receipts 1\n" : "";
  return `protocol ${protocol}\nnodes ${nodeCount}\ndisk at-once\nloopback at-once\n${options}`;
}
