// The JSON that the program sends to the page. Most types mirror those in `paxos-board/src/view.rs`, which documents
// every field. Only the type checker reads this file.
//
// A *position* is the number of script commands applied so far. Times are in simulated milliseconds.

/**
 * The program's response to a request to show a script.
 * @typedef {object} Answer
 * @property {string} head The script's header lines.
 * @property {string[]} commands
 * @property {string[]} comments The comment above each command, or an empty string.
 * @property {number} at The current position.
 * @property {string | null} problem Why a command could not be applied.
 * @property {boolean} is_pending Whether "Finish" has any work left to do.
 * @property {Guide} guide
 * @property {View} view
 * @property {boolean} [isPartial] Set by the page after a clock tick, whose view covers only the end of the run.
 */

/**
 * The program's response to a clock tick.
 * @typedef {object} TickResult
 * @property {number} at The new position.
 * @property {string[]} appended The commands that the clock has added.
 * @property {number | null} due When the next command is due.
 * @property {string | null} problem
 * @property {View} view
 */

/**
 * Advice on what to do next.
 * @typedef {object} Guide
 * @property {{ command: string, text: string, at: number | null } | null} next The suggested step.
 * @property {string} hint
 */

/**
 * Everything that the page shows about the cluster at one position.
 * @typedef {object} View
 * @property {string} protocol
 * @property {string} about A short description of the protocol.
 * @property {string | null} broken_rule The nodes' deliberate bug.
 * @property {Member[]} nodes
 * @property {Envelope[]} messages
 * @property {Action[]} links For each link, the command that cuts or heals it.
 * @property {Side[]} sides Empty unless the network is partitioned.
 * @property {Light[]} invariants
 * @property {Question | null} question
 * @property {Chosen[] | null} chosen
 * @property {RunEvent[]} events Empty in a partial answer.
 * @property {Moved[]} moved
 * @property {Cost | null} cost
 * @property {Cost | null} cost_until_chosen
 * @property {Cost | null} cost_until_learned
 * @property {{ earlier: number, columns: Column[] } | null} table `earlier` counts the omitted slots.
 * @property {Client | null} client
 * @property {string[]} reasons Explanations of the last step.
 * @property {string[]} effects The effects of the last step.
 * @property {string[]} summary The effects that matter to a student.
 * @property {Time | null} time
 * @property {string} drawing The space-time diagram, in SVG.
 * @property {number[]} ends For each command, the vertical offset in the diagram at which its effects end.
 */

/**
 * Something that happened at one node. `paxos-board/src/view/event.rs` explains each kind.
 * @typedef {object} RunEvent
 * @property {number} at The position of the command that caused it.
 * @property {string} node
 * @property {"asked" | "elected" | "proposed" | "voted" | "refused" | "chosen" | "learned" | "wrote_promise" | "synced"
 *   | "lost_promise" | "crashed" | "restarted"} kind
 * @property {string | null} value
 * @property {Ballot | null} ballot
 * @property {Ballot | null} promised For a refusal, the higher ballot that the node had promised.
 */

/**
 * A ballot. The fast ballot has no owner.
 * @typedef {{ round: number, owner: string | null }} Ballot
 */

/**
 * The state of one node.
 * @typedef {object} Member
 * @property {string} name
 * @property {boolean} up
 * @property {string | null} leads The ballot in which the node believes that it is the leader.
 * @property {boolean} is_taking_over
 * @property {string | null} text The application's state.
 * @property {boolean} is_text_wrong
 * @property {string | null} role For example `voter` or `spare`, if the membership can change.
 * @property {string[]} promised
 * @property {string[]} accepted
 * @property {string[]} learned
 * @property {{ text: string, synced: boolean }[]} disk
 * @property {string[]} waiting The messages that the node will send after its next sync.
 * @property {NodeRequest[]} requests
 * @property {Action[]} actions
 */

/**
 * A script command that the page offers.
 * @typedef {object} Action
 * @property {string} command
 * @property {string | null} why_not Why the command is impossible now.
 */

/**
 * A request that a node's application can make.
 * @typedef {object} NodeRequest
 * @property {string} name The button's text.
 * @property {string} asks The request as a sentence, without its value.
 * @property {string} command The script command, without its value.
 * @property {string | null} value The suggested value, if the request takes one.
 * @property {string | null} why_not
 */

/**
 * A message in flight.
 * @typedef {object} Envelope
 * @property {string} from
 * @property {string} to
 * @property {string} text
 * @property {string} says What the message means.
 * @property {boolean} is_routine Whether it is just a heartbeat or a reply to one.
 * @property {string} phase
 * @property {string} name How script commands refer to the message.
 * @property {string | null} why_not Why it can't be delivered now.
 */

/**
 * A message that the last step delivered or lost.
 * @typedef {{ from: string, to: string, text: string, phase: string, is_lost: boolean }} Moved
 */

/**
 * The status of an invariant.
 * @typedef {object} Light
 * @property {string} name
 * @property {string} says The invariant in one sentence.
 * @property {number | null} broken_by The position of the command that violated it.
 * @property {{ text: string, nodes: string[], at: number }[]} facts The evidence for the violation.
 */

/**
 * The question whether a value is chosen.
 * @typedef {object} Question
 * @property {string} text
 * @property {boolean} is_so Whether the answer is yes.
 * @property {boolean} is_open Whether the question is worth asking.
 * @property {number | null} since The position at which the answer became yes.
 * @property {string} why
 */

/**
 * A chosen value, with the nodes that voted for it.
 * @typedef {{ slot: string | null, value: string, ballot: string, voters: string[], since: number }} Chosen
 */

/**
 * The cost of a run.
 * @typedef {{ messages: number, delays: number, syncs: number }} Cost
 */

/**
 * One slot in the table.
 * @typedef {object} Column
 * @property {string | null} slot
 * @property {string[] | null} voters
 * @property {boolean} may_change Whether an earlier slot could still change the voters.
 * @property {boolean} is_pinned Whether the slot stays in view as the log grows.
 * @property {Cell[]} cells A cell for each node.
 */

/**
 * One node's state in one slot.
 * @typedef {object} Cell
 * @property {{ value: string, ballot: string, is_synced: boolean } | null} vote
 * @property {string | null} learned
 * @property {boolean} is_delivered
 * @property {boolean} is_in_snapshot
 */

/**
 * The contents of the client panel.
 * @typedef {object} Client
 * @property {string} node The suggested receiver.
 * @property {string} next The prefix of the next command, such as `A2:`.
 * @property {string} letter The suggested letter to append.
 * @property {string | null} again The last command, for a retry.
 * @property {number} read The number of the next read.
 * @property {Call[]} calls
 * @property {Caller[]} callers
 */

/**
 * A client in the picture. `next`, `letter` and `again` have the same meaning as in `Client`.
 * @typedef {object} Caller
 * @property {string} name
 * @property {string[]} side The nodes that it can reach.
 * @property {string | null} node The node that it last contacted.
 * @property {string} state
 * @property {string} says A short description of its state.
 * @property {string} next
 * @property {string} letter
 * @property {string | null} again
 */

/**
 * A command or read that a client has sent.
 * @typedef {object} Call
 * @property {string} what
 * @property {boolean} is_read
 * @property {string} node
 * @property {number} at
 * @property {string | null} answer The response.
 * @property {string | null} failure Why there will be no response.
 * @property {string | null} harm What is wrong with the response.
 */

/**
 * One side of a network partition.
 * @typedef {{ nodes: string[], count: string, has_quorum: boolean, verdict: string | null }} Side
 */

/**
 * The state of the clock.
 * @typedef {object} Time
 * @property {number} now
 * @property {Timing} timing
 * @property {{ since: number, due: number }[]} trips The send and arrival times of each message in flight.
 * @property {{ node: string, due: number, longest: number }[]} countdowns The running timers.
 * @property {Moment[]} moments
 * @property {string} status
 * @property {Outage[]} outages
 * @property {number} elections
 * @property {number} needless How many elections a longer timeout would have avoided.
 */

/**
 * The minimum election timeout and the one-way network delay.
 * @typedef {{ timeout: number, delay: number }} Timing
 */

/**
 * An entry in the timeline. `times` counts its occurrences, and `again` lists when it recurred.
 * @typedef {{ at: number, step: number, kind: string, text: string, times: number, again: number[] }} Moment
 */

/**
 * A period in which no client gets a response.
 * @typedef {object} Outage
 * @property {number} since
 * @property {number | null} noticed
 * @property {number | null} elected
 * @property {number} elections How many elections had started during the outage by the time `elected`.
 * @property {number | null} ended
 */

/**
 * The initial script, and the protocols and bugs that the program offers.
 * @typedef {{ script: string, protocols: { name: string, about: string }[], rules: Rule[] }} Catalogue
 */

/**
 * A bug that the student can select.
 * @typedef {object} Rule
 * @property {string} mutant
 * @property {string} protocol
 * @property {string} rule A description of the bug.
 * @property {string[]} head The header lines of a script in which the bug can appear.
 * @property {string | null} script A stored run, if only that run can show the bug.
 */
