// The dialog for a new run: the protocol, the nodes, the disk, and a rule to break.

import { el, fill } from "./dom.js";

/** @typedef {{ mutant: string, protocol: string, rule: string, head: string[], script: string | null }} Rule */
/** @typedef {{ script: string, protocols: { name: string, about: string }[], rules: Rule[] }} Start */

/** The protocols whose members can change. */
const CHANGING = ["multi", "raft", "lab"];

/** The first lines of a script. @param {FormData} form */
function head(form) {
  const value = (/** @type {string} */ name) => String(form.get(name) ?? "");
  const lines = [`protocol ${value("protocol")}`, `nodes ${value("nodes")}`];
  if (value("protocol").endsWith("fast")) lines.push("quorums fast");
  if (value("quorums") === "flexible") lines.push(`quorums flexible ${Number(value("nodes")) - 1} 2`);
  lines.push(`disk ${value("disk")}`, `loopback ${value("loopback")}`);
  if (value("members") !== "") lines.push(...value("members").split(", "));
  if (value("mutant") !== "") lines.push(`mutant ${value("mutant")}`);
  return lines.join("\n") + "\n";
}

/** Opens the dialog. `begin` gets the new script.
 * @param {HTMLDialogElement} dialog @param {Start} start @param {(script: string) => void} begin */
export function choose(dialog, { protocols, rules }, begin) {
  const option = (/** @type {string} */ value, /** @type {string} */ text) => el("option", { value }, text);
  const select = (
    /** @type {string} */ name,
    /** @type {Node[]} */ options,
    /** @type {() => void} */ change = () => {},
  ) => /** @type {HTMLSelectElement} */ (el("select", { name, change }, options));
  const protocol = select(
    "protocol",
    protocols.map(({ name, about }) => option(name, about)),
    () => offer(),
  );
  const nodes = select(
    "nodes",
    ["3", "4", "5", "6", "7"].map((count) => option(count, count)),
  );
  const quorums = select("quorums", [
    option("", "majorities"),
    option("flexible", "flexible: all but one node must promise, and two must vote"),
  ]);
  const disk = select("disk", [
    option("manual", "you decide when a disk syncs"),
    option("at-once", "every write is synced immediately"),
  ]);
  const changing = option("", "can change: n1, n2 and n3 start as voters, and the others are spares");
  const members = select("members", [option("", "are fixed"), changing], () => {
    if (members.value !== "" && nodes.value === "3") nodes.value = "4";
  });
  const loopback = /** @type {HTMLInputElement} */ (
    el("input", { type: "hidden", name: "loopback", value: "at-once" })
  );
  const settings = /** @type {HTMLFieldSetElement} */ (
    el(
      "fieldset",
      {},
      el("label", {}, "Nodes ", nodes),
      rules.length > 0 && el("label", {}, "Quorums ", quorums),
      protocols.some(({ name }) => CHANGING.includes(name)) && el("label", {}, "Members ", members),
      el("label", {}, "Disks ", disk),
    )
  );
  const broken = select("mutant", [], () => prepare());
  const chosen = () => rules.find(({ mutant }) => mutant === broken.value);
  const named = (/** @type {Rule} */ { mutant, rule }) => option(mutant, rule);

  /** Offers the rules of the protocol. Fast Paxos and Egalitarian Paxos have their own quorums. */
  const offer = () => {
    fill(
      broken,
      option("", "none: the protocol is correct"),
      rules.filter((rule) => rule.script === null && rule.protocol === protocol.value).map(named),
      el(
        "optgroup",
        { label: "Stored runs: bugs in the key-value store, disk storage or leader leases" },
        rules.filter((rule) => rule.script !== null && rule.protocol !== "lab").map(named),
      ),
      el(
        "optgroup",
        { label: "Stored runs: incorrect solutions to labs 7 to 12" },
        rules.filter((rule) => rule.protocol === "lab").map(named),
      ),
    );
    quorums.disabled = protocol.value.endsWith("fast") || protocol.value === "epaxos";
    prepare();
  };
  /** Selects a cluster in which the broken rule can do harm. */
  const prepare = () => {
    const rule = chosen();
    const value = (/** @type {string} */ name) =>
      rule?.head.find((line) => line.startsWith(`${name} `))?.slice(name.length + 1);
    settings.disabled = Boolean(rule?.script);
    loopback.value = rule ? (value("loopback") ?? "in-flight") : "at-once";
    const options = rule?.head.filter((line) => line.startsWith("option ")).join(", ") ?? "";
    const isAboutMembers = options.includes("option members ");
    // With a small window, a change fills only a few slots with no-ops.
    changing.setAttribute(
      "value",
      isAboutMembers ? options : `option members 3${protocol.value === "raft" ? "" : ", option window 2"}`,
    );
    members.disabled = !CHANGING.includes(protocol.value);
    if (!rule) return;
    members.selectedIndex = Number(isAboutMembers);
    nodes.value = value("nodes") ?? "3";
    quorums.value = "";
    disk.value = value("disk") ?? "manual";
  };
  const submit = (/** @type {Event} */ event) => {
    const { submitter, target } = /** @type {SubmitEvent} */ (event);
    if (submitter?.getAttribute("value") === "begin")
      begin(chosen()?.script ?? head(new FormData(/** @type {HTMLFormElement} */ (target))));
  };
  offer();
  fill(
    dialog,
    el(
      "form",
      { method: "dialog", submit },
      el("h2", { id: "dialog-title" }, "New run"),
      el("label", {}, "Protocol ", protocol),
      rules.length > 0 && el("label", {}, "Bug ", broken),
      settings,
      loopback,
      el(
        "p",
        {},
        el("button", { value: "begin", class: "primary" }, "Start"),
        " ",
        el("button", { value: "cancel" }, "Cancel"),
      ),
    ),
  );
  dialog.showModal();
}
