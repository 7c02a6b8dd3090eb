// A second model of the essay's three nodes, written from the rules as the chapter states them. It shares no code with
// the generator, so `essay-verdicts.mjs` can use it to tell what a sequence of moves has really achieved.

/** @typedef {{ kind: "propose" | "ask" | "deliver" | "news" | "crash" | "restart", from: string, to?: string }} Move */

/** @typedef {{ ballot: number, value: string }} Vote A ballot is its round times 10, plus its owner's number. */

/**
 * @typedef {object} Node
 * @property {number} promise
 * @property {number} highestBallot The highest that the node has used, or has been refused for.
 * @property {Vote} [vote]
 * @property {Vote & { voters: Set<string> }} [proposal]
 * @property {string} [learned]
 * @property {boolean} [hasRestarted]
 */

/**
 * @typedef {object} Design
 * @property {number[]} rules The numbers of the rules that the nodes follow.
 * @property {boolean} [hasErasableVotes] The end of scene 5: a vote isn't a promise, and n1 loses its first own vote.
 */

const WISHES = { n1: "blue", n3: "green" };

export class Model {
  /** @type {Map<string, Node>} The running nodes. */
  nodes = new Map(["n1", "n2", "n3"].map((id) => [id, { promise: 0, highestBallot: 0 }]));

  chosen = new Set();
  /** @type {Map<string, Set<string>>} For each value and ballot, the nodes that have ever voted for it. */
  votersByVote = new Map();
  /** The values that clients have been given. */
  answers = new Set();
  refusedProposals = 0;
  /** The rules whose effect the reader has seen, as the verdicts describe it. */
  appliedRules = new Set();
  /** @type {Vote[]} The votes that the latest proposer heard of. */
  lastReports = [];

  /**
   * @param {Design} design
   * @param {Move[]} moves
   */
  constructor(design, moves) {
    this.design = design;
    for (const move of moves) this.play(move);
  }

  /** @param {Move} move */
  play({ kind, from, to }) {
    this[kind](from, to);
  }

  get hasTwoValues() {
    return new Set([...this.chosen, ...this.answers]).size === 2;
  }

  /** Whether nothing can ever be chosen. Unless nodes may vote again, that depends on the votes that are left. */
  get isStuck() {
    if (this.follows(2) || this.chosen.size + this.answers.size > 0) return false;

    const running = [...this.nodes.values()];
    const undecided = running.filter((node) => !node.vote);
    const canFinish = ({ proposal }) =>
      proposal?.voters.size === 1 && undecided.some((node) => node.promise <= proposal.ballot);
    return undecided.length < 2 && !running.some(canFinish);
  }

  /** @param {number} rule */
  follows(rule) {
    return this.design.rules.includes(rule);
  }

  propose(id) {
    const keepsFirstValue = this.design.rules.length === 0;
    const value = (keepsFirstValue && this.nodes.get(id).learned) || WISHES[id];
    this.sendProposal(id, { ballot: this.newBallot(id), value });
  }

  news(id) {
    for (const node of this.nodes.values()) node.learned ??= this.nodes.get(id).learned;
  }

  ask(from, to) {
    const proposer = this.nodes.get(from);
    const acceptor = this.nodes.get(to);
    const ballot = this.newBallot(from);
    if (this.follows(4)) proposer.promise = ballot;
    if (this.refuses(acceptor, proposer, ballot)) return;
    if (this.follows(4)) acceptor.promise = ballot;

    const reports = this.follows(3) ? [proposer.vote, acceptor.vote].filter(Boolean) : [];
    const first = reports[0];
    const highest = reports.length === 2 && reports[1].ballot >= first.ballot ? reports[1] : first;
    const value = (this.follows(6) ? highest : first)?.value ?? WISHES[from];

    this.lastReports = reports;
    if (value !== WISHES[from]) this.appliedRules.add(3);
    if (first && value !== first.value) this.appliedRules.add(6);
    if (acceptor.hasRestarted && acceptor.vote) this.appliedRules.add(7);
    this.sendProposal(from, { ballot, value });
  }

  deliver(from, to) {
    const proposer = this.nodes.get(from);
    if (!proposer.proposal) return;

    if (this.refuses(this.nodes.get(to), proposer, proposer.proposal.ballot)) {
      this.refusedProposals += 1;
    } else {
      this.vote(to, proposer);
    }
  }

  crash(id) {
    this.nodes.delete(id);
  }

  restart(id) {
    const disk = this.follows(7) ? this.nodes.get(id) : { promise: 0, highestBallot: 0 };
    this.nodes.set(id, { ...disk, hasRestarted: true });
  }

  newBallot(id) {
    const node = this.nodes.get(id);
    const owner = this.follows(5) ? Number(id[1]) : 0;
    const round = Math.floor(Math.max(node.promise, node.highestBallot) / 10) + 1;
    node.highestBallot = 10 * round + owner;
    node.proposal = undefined;
    return node.highestBallot;
  }

  sendProposal(id, vote) {
    const proposer = this.nodes.get(id);
    proposer.proposal = { ...vote, voters: new Set() };

    const isOwnVoteLost = this.design.hasErasableVotes && vote.ballot === 11;
    if (!isOwnVoteLost) this.vote(id, proposer);
  }

  /** Ends the proposer's attempt, and returns true, if the acceptor has promised a higher ballot. */
  refuses(acceptor, proposer, ballot) {
    if (ballot >= acceptor.promise) return false;

    proposer.highestBallot = Math.max(proposer.highestBallot, acceptor.promise);
    proposer.proposal = undefined;
    this.appliedRules.add(4);
    if (acceptor.hasRestarted) this.appliedRules.add(7);
    return true;
  }

  vote(id, proposer) {
    const acceptor = this.nodes.get(id);
    const { ballot, value, voters } = proposer.proposal;
    if (this.follows(2) || !acceptor.vote) {
      acceptor.vote = { ballot, value };
      if (this.follows(5) && !this.design.hasErasableVotes) acceptor.promise = ballot;
      voters.add(id);

      // Without rule 5, two attempts can share a ballot. Before rule 4, only the attempt tells votes apart.
      const key = `${value} ${ballot}`;
      this.votersByVote.set(key, new Set(this.votersByVote.get(key)).add(id));
      if (voters.size === 2 || (this.follows(4) && this.votersByVote.get(key).size === 2)) this.chosen.add(value);
    }

    if (voters.size === 2 || !this.follows(1)) {
      proposer.learned ??= value;
      proposer.proposal = undefined;
      this.answers.add(proposer.learned);
    }
  }
}
