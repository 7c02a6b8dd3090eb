// The clusters with which the page opens. Their clock runs at once.

/** The name of these runs in the history of the browser, in place of the title of a lesson. */
export const LIVING = "A running cluster";

/** @param {string} protocol @param {number} nodes */
const head = (protocol, nodes) => `protocol ${protocol}\nnodes ${nodes}\ndisk at-once\nloopback at-once\n`;

/** A log whose leader n1 is elected. The last command only starts the clock. @param {string} protocol @param {number} nodes */
export const withLeader = (protocol, nodes) =>
  `${head(protocol, nodes)}\nrequest n1 campaign\nstabilize\nsync  # at 0 ms\n`;

const CRASH = "Crash the leader or partition the network.";

/** @type {{ name: string, script: string, says: string }[]} */
export const CLUSTERS = [
  ...[
    ["Multi-Paxos", "multi"],
    ["Raft", "raft"],
  ].flatMap(([name, protocol]) =>
    [3, 5].map((nodes) => ({ name: `${name}, ${nodes} nodes`, script: withLeader(protocol, nodes), says: CRASH })),
  ),
  {
    name: "Basic Paxos, 3 nodes",
    // Both proposals fail, and no node has a vote that the other proposer could find.
    script: `${head("basic", 3)}\ncrash n3\ncut n1 n2\ncut n2 n1\nrequest n1 propose blue  # at 0 ms\nrequest n2 propose red\n`,
    says: "n1 wants blue and n2 wants red, but their link is cut and n3 is down, so both keep trying. Restart n3 or heal the network, and watch which value is chosen.",
  },
];
