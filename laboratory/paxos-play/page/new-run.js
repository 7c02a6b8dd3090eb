// The "New run" dialog, in which the student chooses a protocol, a cluster and optionally a bug. The choices become the
// header of a new script.

import { el, setChildren } from "./dom.js";
import { isRaft } from "./view.js";

/** @import { Catalogue, Rule } from "./types.js" */

/** @typedef {ReturnType<typeof createFields>} Fields */

/** The protocols that support membership changes. */
const RECONFIGURABLE_PROTOCOLS = ["multi", "raft", "lab"];
const NODE_COUNTS = ["3", "4", "5", "6", "7"];

// The indices of the options in the "Members" menu.
const FIXED_MEMBERS = 0;
const CHANGING_MEMBERS = 1;

/** The index of the flexible quorums in the "Quorums" menu. */
const FLEXIBLE_QUORUMS = 1;

/**
 * @param {HTMLDialogElement} dialog
 * @param {Catalogue} catalogue
 * @param {(script: string) => void} onStart
 */
export function openNewRunDialog(dialog, { protocols, rules: bugs }, onStart) {
  const fields = createFields(protocols);
  const offersBugs = bugs.length > 0;
  const offersMembers = protocols.some(({ name }) => RECONFIGURABLE_PROTOCOLS.includes(name));

  const clusterSettings = el(
    "fieldset",
    {},
    el("label", {}, "Nodes ", fields.nodes),
    offersBugs && el("label", {}, "Quorums ", fields.quorums),
    offersMembers && el("label", {}, "Members ", fields.members),
    el("label", {}, "Disks ", fields.disk),
  );
  const startButton = el("button", { value: "begin", class: "primary" }, "Start");
  const form = el(
    "form",
    { method: "dialog" },
    el("h2", { id: "dialog-title" }, "New run"),
    el("label", {}, "Protocol ", fields.protocol),
    offersBugs && el("label", {}, "Bug ", fields.bug),
    clusterSettings,
    fields.loopback,
    el("p", {}, startButton, " ", el("button", { value: "cancel" }, "Cancel")),
  );

  const selectedBug = () => bugs.find(({ mutant }) => mutant === fields.bug.value);
  const onBugChange = () => {
    // A stored run brings its own cluster.
    clusterSettings.disabled = Boolean(selectedBug()?.script);
    adaptToBug(fields, selectedBug());
  };
  const onProtocolChange = () => {
    adaptToProtocol(fields, bugs);
    onBugChange();
  };

  fields.protocol.addEventListener("change", onProtocolChange);
  fields.bug.addEventListener("change", onBugChange);
  fields.members.addEventListener("change", () => {
    // Make sure that there is a spare node to add.
    if (fields.members.value !== "" && fields.nodes.value === "3") fields.nodes.value = "4";
  });
  form.addEventListener("submit", (event) => {
    if (event.submitter === startButton) onStart(selectedBug()?.script ?? scriptHeader(new FormData(form)));
  });

  onProtocolChange();
  setChildren(dialog, form);
  dialog.showModal();
}

/** @param {Catalogue["protocols"]} protocols */
function createFields(protocols) {
  const protocolOptions = protocols.map(({ name, about }) => option(name, about));
  const nodeOptions = NODE_COUNTS.map((count) => option(count, count));

  return {
    protocol: el("select", { name: "protocol" }, protocolOptions),
    bug: el("select", { name: "mutant" }),
    nodes: el("select", { name: "nodes" }, nodeOptions),
    quorums: el("select", { name: "quorums" }, [option("", "majorities"), option("flexible", "flexible")]),
    members: el("select", { name: "members" }, [
      option("", "are fixed"),
      option("", "can change: n1, n2 and n3 start as voters, and the others are spares"),
    ]),
    disk: el("select", { name: "disk" }, [
      option("manual", "you decide when a disk syncs"),
      option("at-once", "every write is synced immediately"),
    ]),
    loopback: el("input", { type: "hidden", name: "loopback", value: "at-once" }),
  };
}

/**
 * Offers the bugs and settings that apply to the selected protocol.
 * @param {Fields} fields
 * @param {Rule[]} bugs
 */
function adaptToProtocol(fields, bugs) {
  const protocol = fields.protocol.value;
  const protocolBugs = bugs.filter((bug) => bug.script === null && bug.protocol === protocol);
  const storedBugs = bugs.filter((bug) => bug.script !== null && bug.protocol !== "lab");
  const labBugs = bugs.filter((bug) => bug.protocol === "lab");

  setChildren(
    fields.bug,
    option("", "none: the protocol is correct"),
    protocolBugs.map(bugOption),
    el(
      "optgroup",
      { label: "Stored runs: bugs in the key-value store, disk storage or leader leases" },
      storedBugs.map(bugOption),
    ),
    el("optgroup", { label: "Stored runs: incorrect solutions to labs 7 to 12" }, labBugs.map(bugOption)),
  );

  fields.quorums.options[FLEXIBLE_QUORUMS].text = isRaft(protocol)
    ? "flexible: all but one node must vote, and two must store an entry"
    : "flexible: all but one node must promise, and two must vote";

  // Fast Paxos and EPaxos have their own quorums.
  fields.quorums.disabled = protocol.endsWith("fast") || protocol === "epaxos";
  fields.members.disabled = !RECONFIGURABLE_PROTOCOLS.includes(protocol);
}

/**
 * Selects a cluster in which the bug can do harm.
 * @param {Fields} fields
 * @param {Rule | undefined} bug
 */
function adaptToBug(fields, bug) {
  // With a small window, a membership change fills only a few slots with no-ops.
  const defaultOptions = fields.protocol.value === "raft" ? "option members 3" : "option members 3, option window 2";
  const bugOptions = bug?.head.filter((line) => line.startsWith("option ")).join(", ") ?? "";
  const isMembershipBug = bugOptions.includes("option members ");
  fields.members.options[CHANGING_MEMBERS].value = isMembershipBug ? bugOptions : defaultOptions;

  if (!bug) {
    fields.loopback.value = "at-once";
    return;
  }

  /** @param {string} name */
  const headerValue = (name) => bug.head.find((line) => line.startsWith(`${name} `))?.slice(name.length + 1);

  fields.members.selectedIndex = isMembershipBug ? CHANGING_MEMBERS : FIXED_MEMBERS;
  fields.nodes.value = headerValue("nodes") ?? "3";
  fields.quorums.value = "";
  fields.disk.value = headerValue("disk") ?? "manual";
  fields.loopback.value = headerValue("loopback") ?? "in-flight";
}

/** @param {FormData} form */
function scriptHeader(form) {
  /** @param {string} name */
  const value = (name) => String(form.get(name) ?? "");

  const lines = [`protocol ${value("protocol")}`, `nodes ${value("nodes")}`];
  if (value("protocol").endsWith("fast")) lines.push("quorums fast");
  if (value("quorums") === "flexible") lines.push(`quorums flexible ${Number(value("nodes")) - 1} 2`);

  lines.push(`disk ${value("disk")}`, `loopback ${value("loopback")}`);
  if (value("members") !== "") lines.push(...value("members").split(", "));
  if (value("mutant") !== "") lines.push(`mutant ${value("mutant")}`);

  return `${lines.join("\n")}\n`;
}

/** @param {Rule} bug */
function bugOption(bug) {
  return option(bug.mutant, bug.rule);
}

/**
 * @param {string} value
 * @param {string} text
 */
function option(value, text) {
  return el("option", { value }, text);
}
