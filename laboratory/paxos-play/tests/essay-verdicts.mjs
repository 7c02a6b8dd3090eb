// Plays every order of moves in every task of the essay, in both editions, and checks each sentence of the verdict
// against a separate statement of what it claims. It reads the generated pages as the reader sees them (the buttons'
// labels and the texts), and doesn't need a browser.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { Model } from "./essay-model.mjs";

/** @import { Design, Move } from "./essay-model.mjs" */

/** @typedef {{ key: string, text: string } & Record<string, string>} Sentence With its placeholders' values. */

/**
 * A finished game.
 * @typedef {object} Game
 * @property {(Sentence & { isRefused: boolean })[]} buttons
 * @property {Sentence[]} narration
 * @property {Sentence[]} picture The description of the final picture.
 * @property {Sentence[]} verdict
 * @property {boolean} isSolved
 */

/**
 * @typedef {object} Task
 * @property {(game: any) => boolean} goal Gets the `Game` with its `model` and, after a repair, `neededRepair`.
 * @property {Design} [design] Only for the tasks that three nodes play.
 * @property {number} [repair] The rule that the reader has just added, to stop the attack of the task `attack`.
 * @property {string} [attack]
 * @property {(game: any) => boolean} [moral] What the next screen says about the reader's own solution.
 */

const ALL_RULES = [1, 2, 3, 4, 5, 6, 7];
const upTo = (/** @type {number} */ rule) => ({ rules: ALL_RULES.slice(0, rule) });
const without = (/** @type {number} */ rule) => ({ rules: ALL_RULES.filter((it) => it !== rule) });

const find = (/** @type {Sentence[]} */ sentences, /** @type {string} */ key) =>
  sentences.filter((it) => it.key === key);
const has = (/** @type {Sentence[]} */ sentences, /** @type {string} */ key) => find(sentences, key).length > 0;

const hasTwoValues = ({ model }) => model.hasTwoValues;
const isBroken = ({ model }) => model.hasTwoValues || model.isStuck;
const holds = (game) => !isBroken(game);
const repairHolds = (game) => holds(game) && game.neededRepair;
const isChosen = ({ model }) => model.chosen.size === 1;
const isLearned = ({ model }) => [...model.nodes.values()].some((node) => node.learned);
const isLivelock = ({ model }) => model.refusedProposals === 3 && model.chosen.size === 0;
const isClientUnserved = ({ buttons }) => has(buttons.slice(0, -1), "move-crash");
const finalLogs = ({ picture }) => picture.filter((it) => it.log).map((it) => it.log.split(", "));

/** @type {Record<string, Task>} The tasks, in the order of the essay. */
const TASKS = {
  "one node": { goal: isClientUnserved },
  copies: { design: upTo(0), goal: hasTwoValues },
  "two pairs": { goal: ({ buttons }) => buttons.length === 2 },
  "rule 1": { design: upTo(1), goal: repairHolds, repair: 1, attack: "copies" },
  "a majority": {
    design: upTo(1),
    goal: ({ model }) => model.isStuck,
    moral: ({ model: { nodes } }) => !nodes.has("n2") && nodes.get("n1").vote.value !== nodes.get("n3").vote.value,
  },
  "rule 2": { design: upTo(2), goal: isChosen },
  "vote again": { design: upTo(2), goal: hasTwoValues },
  "rule 3": { design: upTo(3), goal: repairHolds, repair: 3, attack: "vote again" },
  "ask first": {
    design: upTo(3),
    goal: hasTwoValues,
    moral: ({ narration }) => find(narration, "reports-nothing").length === 2,
  },
  "rule 4": { design: upTo(5), goal: repairHolds, repair: 4, attack: "ask first" },
  "erased vote": {
    design: { ...upTo(7), hasErasableVotes: true },
    goal: hasTwoValues,
    moral: ({ narration }) => find(narration, "votes-again").some((it) => it.old === "green"),
  },
  promises: {
    design: upTo(5),
    goal: hasTwoValues,
    moral: ({ model }) => new Set(model.lastReports.map((vote) => vote.value)).size === 2,
  },
  "rule 6": { design: upTo(6), goal: repairHolds, repair: 6, attack: "promises" },
  "a restart": { design: upTo(6), goal: hasTwoValues, moral: ({ buttons }) => has(buttons, "move-restart") },
  "rule 7": { design: upTo(7), goal: repairHolds, repair: 7, attack: "a restart" },
  Paxos: { design: upTo(7), goal: holds },
  "the deadlock in Paxos": { design: upTo(7), goal: isChosen },
  "the duel": { design: upTo(7), goal: isLivelock },
  "a log": {
    goal: ({ narration }) =>
      has(narration, "log-election") && narration.filter((it) => it.key.match(/^log-(waits|confirmed)$/)).length === 2,
    moral: (game) => finalLogs(game).every((log) => log.join() === "w,y"),
  },
  "the playground": { design: upTo(7), goal: holds },
  ...Object.fromEntries(
    ALL_RULES.map((rule) => [`the playground without rule ${rule}`, { design: without(rule), goal: isBroken }]),
  ),
};

/** @type {Record<string, (game: any, sentence: Sentence) => boolean>} What each sentence of a verdict claims. */
const CLAIMS = {
  missed: (game) => !game.isSolved,
  broken: (game) => (game.model ? isBroken(game) : isClientUnserved(game)),
  decided: (game) => isChosen(game) && !game.model.nodes.has("n2"),
  duel: isLivelock,
  "pairs-share": ({ buttons }, { node }) => buttons.every(({ one, other }) => node === one || node === other),
  "repair-holds": repairHolds,
  "held-without-repair": (game) => holds(game) && !game.neededRepair && !game.isSolved,
  "paxos-holds": holds,
  "held-by-1": (game) => isChosen(game) && find(game.buttons, "move-propose").length === 2,
  "held-by-3": ({ model }) => model.appliedRules.has(3),
  "held-by-4": ({ model }) => model.appliedRules.has(4),
  "held-by-6": ({ model }) => model.appliedRules.has(6),
  "held-by-7": ({ model }) => model.appliedRules.has(7),
  "held-with-crash": (game, { node }) => isChosen(game) && isLearned(game) && !game.model.nodes.has(node),
  "held-unlearned": (game) => isChosen(game) && !isLearned(game) && learnsNext(game, [...game.model.chosen]),
  "held-undecided": (game) => game.model.chosen.size === 0 && learnsNext(game, ["blue", "green"]),
  "log-holds": (game) =>
    finalLogs(game).length === 5 &&
    find(game.narration, "log-confirmed").every(({ value }) => finalLogs(game).every((log) => log.includes(value))),
};

/** @type {Record<string, Move["kind"]>} */
const MOVE_KINDS = {
  "move-suggest-to": "propose",
  "move-propose": "propose",
  "move-news": "news",
  "move-ask": "ask",
  "move-ask-again": "ask",
  "move-proposal": "deliver",
  "move-crash": "crash",
  "move-restart": "restart",
};

/** @returns {Move[]} */
const movesOf = (/** @type {Game} */ { buttons }) =>
  buttons.map(({ key, node, from, to }) => ({ kind: MOVE_KINDS[key], from: node ?? from, to }));

/** Whether one more attempt can make a proposer learn one of `values`. */
function learnsNext(game, /** @type {string[]} */ values) {
  const running = [...game.model.nodes.keys()];
  const pairs = running.flatMap((from) => running.map((to) => ({ from, to })));

  return pairs.some(({ from, to }) => {
    if (from === to || from === "n2") return false;

    const model = new Model(game.model.design, [...movesOf(game), { kind: "ask", from, to }]);
    if (model.nodes.get(from).proposal) model.deliver(from, to);
    return values.includes(model.nodes.get(from).learned);
  });
}

/**
 * Whether `game` repeats an attack that broke the old design. It may leave the attack once the repaired design has
 * refused a request that the old one granted, or where it doesn't offer the attack's next move.
 * @param {Game} game
 * @param {Game[]} oldGames Every game on the old design.
 * @param {Game[]} newGames Every game on the repaired design.
 */
function repeatsAttack(game, oldGames, newGames) {
  // The designs name their moves differently, but a proposer always first starts an attempt and then delivers it.
  const step = ({ kind, from }) => `${{ ask: "propose", news: "deliver" }[kind] ?? kind} ${from}`;
  const sharedSteps = (/** @type {Game} */ attack, /** @type {Game} */ other) => {
    const steps = movesOf(other).map(step);
    return [...movesOf(attack).map(step), "the end"].findIndex((it, index) => it !== steps[index]);
  };

  const isRepeated = (/** @type {Game} */ attack) => {
    const length = sharedSteps(attack, game);
    const refusals = ({ buttons }) => buttons.slice(0, length).filter((button) => button.isRefused).length;
    return refusals(game) > refusals(attack) || newGames.every((other) => sharedSteps(attack, other) <= length);
  };
  return oldGames.some((attack) => attack.isSolved && isRepeated(attack));
}

/**
 * Returns a function that splits a text into the entries of a string table.
 * @param {string} table
 * @returns {(text: string, keys?: RegExp) => Sentence[]}
 */
function sentenceParser(table) {
  const templates = Object.fromEntries([...table.matchAll(/^([\w-]+) = (.*)$/gm)].map(([, key, text]) => [key, text]));
  const colours = { [templates.blue]: "blue", [templates.green]: "green" };
  const word = `[\\w-]+(?:\\.\\d)?(?:, \\w)*|${Object.keys(colours).join("|")}`;

  // Try long entries first, because a short one may be the start of another.
  const patterns = Object.entries(templates)
    .filter(([key]) => !/^(label-|page-|two-sentences)/.test(key))
    .sort(([, one], [, other]) => other.length - one.length)
    .map(([key, text]) => {
      const source = text.replace(/[.?()]/g, "\\$&").replace(/{(\w+)}(?!.*{\1})/g, `(?<$1>${word})`);
      return { key, pattern: new RegExp(`^${source.replace(/{\w+}/g, `(?:${word})`)} ?`) };
    });

  return function parse(text, keys = /./) {
    if (text === "") return [];

    const entry = patterns.find(({ key, pattern }) => keys.test(key) && pattern.test(text));
    assert.ok(entry, `the string table has no entry for "${text}"`);
    const match = text.match(entry.pattern);
    const values = Object.entries(match.groups ?? {}).map(([name, value]) => [name, colours[value] ?? value]);
    return [
      { ...Object.fromEntries(values), key: entry.key, text: match[0] },
      ...parse(text.slice(match[0].length), keys),
    ];
  };
}

/**
 * Returns every finished game of each task in an edition. `essay/data.js` explains the format of the page's data.
 * @param {string} file
 * @param {string} tableFile
 * @returns {Game[][]}
 */
function readGames(file, tableFile) {
  const read = (/** @type {string} */ path) => readFileSync(new URL(path, import.meta.url), "utf8");
  const { scenes, parts } = JSON.parse(read(`../../../docs/${file}`).split(`id="essay">`)[1].split("</script>")[0]);
  const parse = sentenceParser(read(`../../paxos-figures/essay/${tableFile}`));

  const textAt = (index) => (typeof parts[index] === "string" ? parts[index] : parts[index].map(textAt).join(""));
  const cache = new Map();
  const sentencesAt = (index, keys) => {
    const id = `${index} ${keys}`;
    if (!cache.has(id)) cache.set(id, parse(textAt(index).replace(/<.*?>/g, ""), keys));
    return cache.get(id);
  };

  function* gamesFrom(state, buttons, narration) {
    const [appearance, , ...transitions] = parts[state];
    const [, , description, verdict, isSolved] = parts[appearance];
    if (transitions.length === 0) {
      yield { buttons, narration, picture: sentencesAt(description), verdict: sentencesAt(verdict), isSolved };
    } else {
      assert.deepEqual([textAt(verdict), isSolved], ["", false], "a verdict comes before the last move");
    }

    for (let offset = 0; offset < transitions.length; offset += 2) {
      const [label, story] = parts[transitions[offset]];
      const isRefused = has(sentencesAt(story), "refuses-promised");
      const button = { ...sentencesAt(label, /^(move|log)-/)[0], isRefused };
      yield* gamesFrom(transitions[offset + 1], [...buttons, button], [...narration, ...sentencesAt(story)]);
    }
  }

  const runs = scenes.flatMap((scene) => scene.screens).flatMap((screen) => (screen.hint ? screen.runs : []));
  return runs.map(({ start }) => [...gamesFrom(start, [], [])]);
}

/**
 * Returns what is wrong with the end of a game.
 * @param {Game} game
 * @param {Task} task
 * @param {boolean} neededRepair
 */
function faultsOf(game, { design, goal, repair, moral }, neededRepair) {
  const model = design && new Model(design, movesOf(game));
  const facts = { ...game, model, neededRepair };

  const faults = game.verdict.filter((it) => !CLAIMS[it.key](facts, it)).map(({ key }) => `"${key}" is false`);
  if (game.verdict.length === 0) faults.push("there is no verdict");
  if (game.isSolved !== goal(facts)) faults.push(game.isSolved ? "it gets a tick" : "it gets no tick");
  if (game.isSolved && repair && !has(game.verdict, `held-by-${repair}`)) faults.push("the repair isn't credited");
  if (game.isSolved && moral && !moral(facts)) faults.push("the next screen describes another run");

  const shownAsChosen = find(game.picture, "about-chosen").map(({ value }) => value);
  if (model && shownAsChosen.join() !== [...model.chosen].sort().join()) faults.push("the picture shows other values");
  return faults;
}

for (const [file, tableFile] of Object.entries({ "invent.html": "en.txt", "invent.zh.html": "zh.txt" })) {
  const names = Object.keys(TASKS);
  const allGames = readGames(file, tableFile);
  const gamesOf = (/** @type {string} */ name) => allGames[names.indexOf(name)];

  test(`every task of ${file} has a goal here, and every claim occurs in it`, () => {
    assert.equal(allGames.length, names.length);
    const keys = new Set(allGames.flat().flatMap((game) => game.verdict.map(({ key }) => key)));
    assert.deepEqual([...keys].sort(), Object.keys(CLAIMS).sort());
  });

  for (const [name, task] of Object.entries(TASKS)) {
    test(`in ${file}, the verdict of "${name}" is true after every order of moves`, () => {
      // One example of each fault is enough, and there may be thousands.
      const examples = {};
      for (const game of gamesOf(name)) {
        const neededRepair = Boolean(task.attack) && repeatsAttack(game, gamesOf(task.attack), gamesOf(name));
        for (const fault of faultsOf(game, task, neededRepair)) {
          examples[fault] ??= game.buttons.map(({ text }) => text).join("; ");
        }
      }
      assert.deepEqual(examples, {});
    });
  }
}
