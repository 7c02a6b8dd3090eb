#!/usr/bin/env python3
"""Let TLC judge runs of paxos-epaxos by the TLA+ specification of EPaxos* (arXiv 2511.02743).

It is EPaxosCommitWithRecovery.tla by Alexandre Siret, in the version that cites the paper and has HandlePostWaiting.
See github.com/TerismanRashek/Spec-EPaxos for its history. Neither it nor TLC is part of this project.

What a node does becomes actions of the specification, and each must be enabled. The specification must have sent each
message that arrives, with the same content. After each event, the node must have the same promises, votes and commits
there, and Agreement, Visibility and TypeInv must hold. Execution and liveness are not judged.

The translation:
- The specification counts an answer as soon as it is sent. Here its messages are held back until ours arrive.
- Ballots get the numbers of the specification. The fast and the slow ballot of the owner are both 0.
- A promise after Refused is HandleRecover. A Commit of a higher ballot is HandleRecover and HandleCommit.
- A request that changes nothing is no action, and its answer counts only if it repeats an earlier one.

All commands must append to one key, with `disk at-once` and `loopback at-once`. The specification has no counterpart
of the events below. A script is judged until the first of them. A random run loses the message or omits the request.
- restart: a node restarts. second command: of one owner, also after a no-op. A dependency would stand for both.
- unseen: a node recovers a command that it has not seen. old commit: a Commit is below the promise of its receiver.
- ballot order: the numbers of the specification would put two ballots in another order, or make them equal.
- bare no-op: a node pre-accepts while it knows another command only as a no-op, which is no conflict for us.
- early report: a late RecoverOk ends a recovery before its validation is complete.
- own Waiting: a Waiting ends another recovery of its sender. The specification sends it only to the other nodes.
"""
import argparse
import json
import random
import re
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from pathlib import Path
from typing import Any

Event = dict[str, Any]
Content = tuple[int, int, int, set[int]]  # ballot, phase or kind of answer, command, dependencies or doubts
Step = tuple[str, int, int, int, Content]  # name, node, command, sender (0 is any node), content
NOTHING, NO_OP, WRONG, EMPTY = 0, 100, 101, (0, 0, 0, set[int]())
REQUESTS = ["PreAccept", "Accept", "Commit", "Recover", "Validate"]
ANSWERS = ["PreAcceptOK", "AcceptOK", "RecoverOK", "ValidateOK"]
MODULE = r"""---- MODULE Judge ----
EXTENDS EPaxosCommitWithRecovery
VARIABLES run, at, sent, arrived
Runs == %(runs)s
Content(m) == LET x == m.body  t == m.type IN
  CASE t = TypePreAccept -> <<0, 0, x.c, x.D>> [] t = TypePreAcceptOK -> <<0, 0, 0, x.Dq>>
  [] t \in {TypeAccept, TypeCommit, TypeValidate} -> <<x.b, 0, x.c, x.D>>
  [] t \in {TypeAcceptOK, TypeRecover} -> <<x.b, 0, 0, {}>> [] t = TypeWaiting -> <<0, x.k, 0, {}>>
  [] t = TypeValidateOK -> LET done == {y \in x.Iq : y[2] = CommittedPhase} IN
       IF done = {} THEN <<x.b, 0, 0, {y[1] : y \in x.Iq}>> ELSE <<x.b, 1, 0, {}>>
  [] t = TypeRecoverOK -> IF AcceptedPhase <= x.phaseq THEN <<x.b, 2 + x.abalq, x.cq, x.depq>>
       ELSE IF x.phaseq = PreAcceptedPhase /\ x.depq = x.initDepq THEN <<x.b, 1, x.cq, x.depq>> ELSE <<x.b, 0, 0, {}>>
Take(name, p, i, q, content) ==
  LET Fits(m) == m.body.id = i /\ p \in {0, m.to} /\ q \in {0, m.from} /\ Content(m) = content
      Arrive(t) == \E m \in sent : m.type = t /\ Fits(m) /\ arrived' = arrived \cup {m} /\ msgs' = arrived'
                   /\ UNCHANGED <<sent, %(others)s>>
      Note == sent' = sent \cup msgs' /\ arrived' = arrived \cap msgs'
      Check(holds) == holds = TRUE /\ UNCHANGED <<vars, sent, arrived>>
  IN CASE name = "Submit" -> Submit(p, i, i) /\ Note
  [] name = "state" -> Check(<<bal[p][i], phase[p][i], cmd[p][i], dep[p][i]>> = content)
  [] name = "invariants" -> Check(Agreement /\ Visibility /\ TypeInv)
  %(cases)s
JudgeInit == Init /\ run \in DOMAIN Runs /\ at = 1 /\ sent = {} /\ arrived = {}
JudgeNext == /\ at <= Len(Runs[run]) /\ LET s == Runs[run][at] IN Take(s[1], s[2], s[3], s[4], s[5])
             /\ at' = at + 1 /\ run' = run /\ PrintT(<<"done", run, at>>)
===="""


class Outside(Exception):
    """An event without a counterpart in the specification."""


def exclude(reason: str, applies: bool) -> None:
    if applies:
        raise Outside(reason)


class Run:
    """The steps of the specification for a recorded run. A command has the number of its owner."""

    def __init__(self, name: str, events: list[Event]) -> None:
        if [events[0].get(key) for key in ("protocol", "disk", "loopback")] != ["epaxos", "at-once", "at-once"]:
            raise ValueError(f"{name} needs `protocol epaxos`, `disk at-once` and `loopback at-once`")
        self.name, self.nodes, self.outside, self.effects = name, len(events[0]["members"]), "", ""
        self.steps: list[tuple[Step, int]] = []  # each with the number of its event
        self.commands: dict[int, str] = {}
        self.ballots: dict[int, dict[tuple[int, int], int]] = defaultdict(dict)
        self.state: dict[tuple[int, int], Any] = defaultdict(lambda: (0, 1, NOTHING, set()))
        self.last: dict[tuple[int, int], str] = {}  # what each recovery has last sent to its own node
        self.facts: set[tuple[Any, ...]] = set()  # the answers given, the commands seen, the ballots of commits
        self.heard = {(e["from"], *e["text"].split()[:3]) for e in events if e["ev"] == "receive"}
        groups: list[list[Event]] = []
        for e in events[1 + self.nodes:]:
            if e["ev"] == "wrote" or e["ev"] == "receive" and e["from"] == e["node"]:
                groups[-1].append(e)
            elif e["ev"] in ("receive", "request", "timeout", "start"):
                groups.append([e])
        self.lines = [f"deliver {e['from']} {e['node']} {e['text']}" if e["ev"] == "receive" else
                      f"{e['ev']} {e['node']} {e.get('request') or e.get('timer', '')}" for e, *_ in groups]
        for self.judged, (e, *effects) in enumerate(groups):
            try:
                self.steps += [(step, self.judged) for step in self.translate(e, [x["text"] for x in effects])]
                self.effects += "".join(x["text"] + "\n" for x in effects)
            except Outside as reason:
                self.outside = str(reason)
                break

    def parse(self, text: str) -> tuple[str, int, Content]:
        """The kind of a message or record, its command, and its content."""
        ids = [int(owner) for owner in re.findall(r"\bc\d+\.(\d+)", text)] or [0]
        i, kind = ids[0], re.findall(r"[A-Z]\w+", text)[0].replace("Ok", "OK")
        b = [self.ballots[i].get((int(r), int(p)), 0) for r, p in re.findall(r"\bb(\d+)\.(\d+)", text)] or [0]
        named = i if f" {self.commands.get(i)} after " in text else WRONG
        detail = 2 + b[1] if b[1:] else int(" pre-accepted " in text or text.endswith(" refuted"))
        command = named if " append " in text else NO_OP if " no-op" in text else NOTHING
        return kind, i, (b[0], int(text.split()[3]) if kind == "Waiting" else detail, command, set(ids[1:]))

    def handle(self, kind: str, p: int, i: int, q: int, content: Content) -> list[Step]:
        """A request from `q` arrives at `p`, which handles it."""
        self.facts.add((kind + "OK", p, i, content[0]))
        return [(kind, p, i, q, content), ("Handle" + kind, p, i, q, content)]

    def translate(self, event: Event, effects: list[str]) -> list[Step]:
        """The steps for one event at a node. `effects` are its records, and its messages to itself."""
        p, q, request = int(event["node"][1:]), int(event.get("from", "n0")[1:]), event.get("request", "recover")
        state, facts, ids, steps = self.state, self.facts, range(1, self.nodes + 1), list[Step]()
        exclude("restart", event["ev"] == "start")
        if not request.startswith(("recover", "compact")):
            if any(other.split()[:2] != [request[0], "append"] for other in [request, *self.commands.values()]):
                raise ValueError(f"{self.name}: all commands must append to one key")
            exclude("second command", p in self.commands)
            self.commands[p] = request
        exclude("second command", any(re.search(r"\bc(?!1\.)\d+\.", text) for text in effects))
        for owner, number in re.findall(r"^RecoverOk c1\.(\d+) b(\d+)", "\n".join(effects), re.M):
            i, ours = int(owner), (int(number), p)
            exclude("unseen", state[p, i][2] == NOTHING and not any(i in state[p, j][3] for j in ids))
            b = state[p, i][0] + self.nodes if state[p, i][0] else p
            exclude("ballot order", any(b == n or (b < n) != (ours < other) for other, n in self.ballots[i].items()))
            self.ballots[i][ours] = b
            steps.append(("StartRecover", p, i, 0, EMPTY))
        kind, i, content = self.parse(event.get("text", "None"))
        # The fast ballot has no AcceptOK in the specification.
        parsed = [self.parse(text) for text in effects if not re.match(r"AcceptOk .* b0\.0", text)]
        did = {name for name, j, _ in parsed if j == i}
        if kind == "Waiting" or (kind, q, i, content[0]) in facts:
            steps.append((kind, p, i, q, content))
        if kind == "Validate" and ("ValidateOK", p, i, content[0]) not in facts:
            did |= {"Validated"} if (f"n{p}", "ValidateOk", *event["text"].split()[1:3]) in self.heard else set()
        if kind in REQUESTS and did - {"Committed"} or kind == "Refused" and did:
            steps += self.handle(kind.replace("Refused", "Recover"), p, i, 0 if kind == "Refused" else q, content)
        elif kind in ANSWERS and did:
            exclude("early report", kind == "RecoverOK" and self.last.get((p, i)) == "ValidateOK")
            is_late = kind == "RecoverOK" and self.last.get((p, i)) == "Waiting"
            steps.append(("HandlePostWaiting" if is_late else "Handle" + kind, p, i, 0, EMPTY))
        return steps + self.compare(p, i, kind, parsed) if effects or did else steps

    def compare(self, p: int, i: int, kind: str, effects: list[tuple[str, int, Content]]) -> list[Step]:
        """The steps that follow from the effects of a message about `i` at node `p`, and the checks after them."""
        state, facts, steps = self.state, self.facts, list[Step]()
        ids, waits = self.commands, any(name == "Waiting" for name, *_ in effects)
        for name, j, (b, _, command, deps) in effects:
            promised, phase = state[p, j][:2]
            if name == "PreAccepted":
                exclude("bare no-op", any(state[p, k][2] == NO_OP and ("seen", p, k) not in facts for k in ids))
                if j == p:
                    steps += [("Submit", p, j, 0, EMPTY), ("PreAcceptOK", p, j, p, (0, 0, 0, deps))]
                state[p, j] = (0, 2, command, deps)
            elif name == "Promised":
                state[p, j] = (b, *state[p, j][1:])
            elif name == "Validated":
                state[p, j] = (promised, phase, command, state[p, j][3])
            elif name == "Accepted":
                exclude("own Waiting", j != i and waits)
                if j != i or waits or kind == "Waiting":
                    steps.append(("HandlePostWaiting", p, j, 0, EMPTY))
                state[p, j] = (b, 3, command, deps)
            elif name == "Committed":
                if kind not in ANSWERS:
                    chosen = [fact[2] for fact in facts if fact[:2] == ("chosen", j) and promised <= fact[2]]
                    exclude("old commit", not chosen)
                    if promised < min(chosen):
                        steps += self.handle("Recover", p, j, 0, (promised := min(chosen), 0, 0, set()))
                    steps += self.handle("Commit", p, j, 0, (promised, 0, command, deps))
                facts.add(("chosen", j, promised))
                state[p, j] = (promised, 4, command, deps)
            if command not in (NOTHING, NO_OP):
                facts.add(("seen", p, j))
        for name, j, content in effects:
            if name in (*ANSWERS, "Waiting"):
                steps.append((name, 0 if name == "Waiting" else p, j, p, content))
                self.last[p, j] = name
        return [*steps, *(("state", p, j, 0, state[p, j]) for j in ids), ("invariants", 0, 0, 0, EMPTY)]


def replay(paxos: str, script: Path, name: str, *options: str) -> Run:
    """Runs a script on our implementation. Exit code 1 only says that our own invariants are violated."""
    done = subprocess.run([paxos, "trace", script, "--format", "run", *options], capture_output=True, text=True)
    if done.returncode not in (0, 1) or not done.stdout:
        raise ValueError(f"cannot replay {name}: {done.stderr.strip()}")
    return Run(name, [json.loads(line) for line in done.stdout.splitlines()])


def random_run(paxos: str, folder: Path, nodes: int, seed: int, avoided: Counter[str]) -> Run:
    """Guesses choices, of which `--correct` omits the impossible ones. Slow owners make recoveries validate."""
    rng, names, script = random.Random(seed), range(1, nodes + 1), folder / "random.script"
    owners, slowness = rng.sample(names, rng.choice([2, 2, 3])), rng.choice([1, 0.1, 0.01])
    lines = [f"request n{p} x append v{p}" for p in owners]
    witnesses = [(p, q) for p in owners for q in rng.sample(names, rng.randint(1, 2)) if p != q]
    if rng.random() < 0.5:  # A recovery waits most often if each other node has seen just one of the commands.
        witnesses = [(rng.choice(owners), q) for q in names if q not in owners]
    lines += [f"deliver n{p} n{q} PreAccept c" for p, q in rng.sample(witnesses, len(witnesses))]
    lines += [f"drop n{p} n{q} PreAccept c" for p in owners for q in names if p != q and slowness < rng.random()]
    weights = [slowness if p in owners and rng.random() < 0.8 else 1 for p in names]
    for _ in range(60 * nodes**2):
        p, q = rng.choices(names, weights, k=2)
        lines += [f"{'drop' if rng.random() < 0.03 else 'deliver'} n{p} n{q} {rng.choice(REQUESTS + ['Waiting'])}"]
    for p, q in witnesses + [(rng.choice(owners), rng.choice(names)) for _ in range(rng.randint(0, 3))]:
        lines.insert(len(owners) + len(witnesses) + int(len(lines) * rng.random()**4), f"request n{q} recover c1.{p}")
    lines.insert(int(len(lines) * rng.random()**3), lines.pop(0))
    while True:
        script.write_text(f"protocol epaxos\nnodes {nodes}\ndisk at-once\nloopback at-once\n" + "\n".join(lines))
        run = replay(paxos, script, f"seed {seed}", "--correct")
        if not run.outside:
            return run
        avoided[run.outside] += 1
        lines = run.lines[:run.judged] + run.lines[run.judged + 1:] + [f"cut n{p}" for p in names]


def judge(runs: list[Run], spec: Path, jar: Path, folder: Path) -> list[int]:
    """How many steps of each run TLC can take. All runs have the same number of nodes."""
    n, text = runs[0].nodes, spec.read_text()
    f, names = (n - 1) // 2, set(range(1, n + 1))
    cases = [f'[] name = "{kind}" -> Arrive(Type{kind})' for kind in REQUESTS + ANSWERS + ["Waiting"]]
    cases += [f'[] name = "Handle{k}" -> \\E m \\in msgs : m.type = Type{k} /\\ Fits(m) /\\ Handle{k}(m) /\\ Note'
              for k in REQUESTS]
    cases += [f'[] name = "{name}" -> {name}(p, i) /\\ Note'
              for name in ["StartRecover", "HandlePostWaiting", *("Handle" + kind for kind in ANSWERS)]]
    steps = ",\n".join("[" + ",\n".join(str(step) for step, _ in run.steps) + "]" for run in runs)
    steps = re.sub(r"[])]", ">>", re.sub(r"[\[(]", "<<", f"[{steps}]".replace("set()", "{}"))).replace("'", '"')
    others = [name for name in re.findall(r"\w+", text.partition("vars ==")[2].partition(">>")[0]) if name != "msgs"]
    files = {
        "EPaxosCommitWithRecovery.tla": text,
        "ExtraConfiguration.tla": f"---- MODULE ExtraConfiguration ----\nConflictPairs == {names} \\X {names}\n====",
        "Judge.tla": MODULE % {"runs": steps, "others": ", ".join(others), "cases": "\n  ".join(cases)},
        "Judge.cfg": f"INIT JudgeInit NEXT JudgeNext CONSTANTS Proc = {names} Id = {names} Cmd = {names} F = {f} "
        f"E = {min(f, (n - f + 1) // 2)} Nop = {NO_OP} Bottom = {NOTHING} NoProc = 0 NumberOfRecoveryAttempts = 99"}
    for name, content in files.items():
        (folder / name).write_text(content + "\n")
    command = ["java", "-XX:+UseSerialGC", "-Xmx1g", "-cp", str(jar.resolve()), "tlc2.TLC", "-deadlock", "Judge"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    if "No error has been found" not in done.stdout:
        raise ValueError(f"TLC has failed:\n{done.stdout[-2000:]}{done.stderr}")
    taken = {int(run): int(at) for run, at in re.findall(r'<<"done", (\d+), (\d+)>>', done.stdout)}
    return [taken.get(run + 1, 0) for run in range(len(runs))]


def main() -> int:
    example = "Example: %(prog)s --spec EPaxosCommitWithRecovery.tla --jar tla2tools.jar --paxos paxos --random 20"
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog=example + "\nExit code: 0 accepted; 1 a run is refused; 2 bad input.")
    parser.add_argument("scripts", nargs="*", type=Path, help="scripts for `paxos run`")
    parser.add_argument("--spec", required=True, type=Path, metavar="FILE", help="the specification")
    parser.add_argument("--jar", required=True, type=Path, metavar="FILE", help="tla2tools.jar")
    parser.add_argument("--paxos", required=True, metavar="PROGRAM", help="the program `paxos`")
    parser.add_argument("--random", type=int, default=0, metavar="RUNS", help="number of random runs")
    parser.add_argument("--seed", type=int, default=1, help="seed of the first random run (default: 1)")
    parser.add_argument("--nodes", type=int, default=5, choices=range(3, 8), help="in a random run (default: 5)")
    args, avoided, actions, refused = parser.parse_args(), Counter[str](), Counter[str](), 0
    if not args.scripts and args.random <= 0:
        parser.error("give scripts, or --random RUNS")
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        runs = [replay(args.paxos, script, str(script)) for script in args.scripts]
        runs += [random_run(args.paxos, folder, args.nodes, args.seed + k, avoided) for k in range(args.random)]
        for nodes in sorted({run.nodes for run in runs}):
            batch = [run for run in runs if run.nodes == nodes]
            for run, taken in zip(batch, judge(batch, args.spec, args.jar, folder)):
                actions.update(step[0] for step, _ in run.steps[:taken] if re.match("Handle|S", step[0]))
                if taken < len(run.steps):
                    refused, (step, event) = refused + 1, run.steps[taken]
                    print(f"REFUSED {run.name}: no step {step} after:", *run.lines[:event + 1], sep="\n    ")
                elif run.outside:
                    print(f"{run.name}: only {run.judged} of {len(run.lines)} events are judged ({run.outside})")
    print(f"{len(runs)} runs, {refused} refused, {sum(actions.values())} actions: {dict(sorted(actions.items()))}")
    cases = {"fast path": r"Accepted b0\.0", "slow path": r"Accepted b0\.[1-9]", "validation": "ValidateOk",
             "waiting": "Waiting", "no-op": "Committed .* no-op"}
    print("runs with", {case: sum(bool(re.search(sign, run.effects)) for run in runs) for case, sign in cases.items()})
    print(f"events omitted from random runs: {dict(sorted(avoided.items()))}")
    return 1 if refused else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, ValueError) as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(2)
