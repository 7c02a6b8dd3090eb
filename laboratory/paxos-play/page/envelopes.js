// Draws the messages in flight as envelopes. All the messages on one link form a single *pile*, so that the picture has
// room for any number of them.

import { attempt } from "./controls.js";
import { classNames, el, pluralise, svgEl } from "./dom.js";
import { pictureFontSize, placeEnvelopes, positionStyle } from "./layout.js";
import { actsOn, isNodeUp, linkOf } from "./view.js";

/** @import { ControlContext } from "./controls.js" */
/** @import { Layout, Point } from "./layout.js" */
/** @import { Envelope, View } from "./types.js" */

/** @typedef {{ link: string, top: Envelope, count: number }} Pile */

const MAX_DETAIL_LENGTH = 16;
/** With more piles than this, the envelopes are just icons. */
const MAX_LABELLED_PILES = 14;

// These lengths are in pixels.
const ICON_SIZE = { width: 28, height: 24 };
const MIN_LABEL_WIDTH = 56;
const LABEL_PADDING = 12;
const MAX_DISTANCE_FROM_PATH = 24;

/** The fields that an envelope leaves out, because a slot and a value tell the student more. */
const MINOR_FIELDS = [
  /^\S+ (?:behind \S+ )?(?=s\d+:? )/, // the ballot or term before a slot
  /^\S+ chosen (?=below )/, // the ballot before a mark
  / of t\d+$/, // a Raft entry's term
  / round \d+$/, // a heartbeat's number
  / s\d+\.\.$/, // an open range of slots
];
const ANY_MINOR_FIELD = new RegExp(MINOR_FIELDS.map((pattern) => pattern.source).join("|"), "g");

/** Captures each vote that a promise reports, such as "blue in b1.1". */
const REPORTED_VOTE = /(?:voted |\(s\d+ )(.+? in b[\d.]+)/g;

/** @type {CanvasRenderingContext2D | null} */
let measuringContext = null;

/**
 * Groups the messages to running nodes by link. The suggested message goes on top, or else the first that isn't held.
 * @param {View} view
 * @param {ControlContext} context
 * @returns {Pile[]}
 */
export function groupIntoPiles(view, context) {
  const links = new Set(view.messages.filter((message) => isNodeUp(view, message.to)).map(linkOf));

  return [...links].map((link) => {
    const messages = view.messages.filter((message) => linkOf(message) === link);
    const suggested = messages.find((message) => actsOn(context.suggestedCommand, message));
    const firstUnheld = messages.find((message) => !context.isHeld(message));
    return { link, top: suggested ?? firstUnheld ?? messages[0], count: messages.length };
  });
}

/**
 * Places the piles in the largest style that fits: with details, with only the kind of message, or without any text.
 * @param {Pile[]} piles
 * @param {Layout} layout
 */
export function fitPiles(piles, layout) {
  const paths = piles.map((pile) => layout.pathOf(pile.link));

  if (piles.length <= MAX_LABELLED_PILES) {
    const fontSize = pictureFontSize();
    const texts = piles.map((pile) => pile.top.text);
    const kindWidth = widthToFit(texts.map(messageKind), fontSize);
    const detailWidth = widthToFit(texts.map(messageDetail), fontSize);
    const twoLineHeight = 2.3 * fontSize + 8;
    const styles = [
      { className: "", size: { width: Math.max(kindWidth, detailWidth), height: twoLineHeight } },
      { className: "brief", size: { width: kindWidth, height: fontSize + LABEL_PADDING } },
    ];

    for (const style of styles) {
      const { positions, maxDistance } = placeEnvelopes(paths, style.size, layout);
      if (maxDistance <= MAX_DISTANCE_FROM_PATH) return { ...style, positions };
    }
  }

  const { positions } = placeEnvelopes(paths, ICON_SIZE, layout);
  return { className: "crowded", size: ICON_SIZE, positions };
}

/**
 * Builds the button for a pile. The first click selects it, and the second delivers its top message.
 * @param {Pile} pile
 * @param {Point} position
 * @param {ControlContext} context
 */
export function pileButton({ link, top, count }, position, context) {
  const isSelected = context.selected === link;
  const isHeld = context.isHeld(top);

  /** @param {Event} event */
  const click = (event) => {
    const command = `deliver ${top.name}`;
    if (isSelected && context.isOffered(command)) {
      attempt({ command, why_not: top.why_not }, context);
    } else {
      context.select(isSelected ? null : link, event);
    }
  };

  let accessibleName = `Envelope from ${top.from} to ${top.to}: ${top.text}`;
  if (count > 1) accessibleName += `, and ${count - 1} more`;
  if (isHeld) accessibleName += ", held";

  return el(
    "button",
    {
      type: "button",
      class: classNames("pile", top.phase, isHeld && "held", actsOn(context.suggestedCommand, top) && "next"),
      style: positionStyle(position),
      title: `${top.text}: ${top.says}`,
      "data-key": link,
      "aria-label": accessibleName,
      "aria-expanded": String(isSelected),
      "aria-controls": "selected",
      click,
    },
    el("b", {}, messageKind(top.text)),
    el("small", {}, isHeld ? "held" : messageDetail(top.text)),
    envelopeIcon(),
    count > 1 && el("i", {}, String(count)),
  );
}

export function envelopeIcon() {
  return svgEl("svg", { viewBox: "0 0 20 14" }, svgEl("path", { d: "M1 1h18v12H1zM1 1l9 7 9-7" }));
}

/**
 * Returns the kind of a message, such as "Prepare". Raft's long names are shortened.
 * @param {string} text
 */
export function messageKind(text) {
  return parseMessage(text).kind.replace("Entries", "").replace("RequestVote", "Vote?");
}

/**
 * Returns the most informative detail of a message that fits on an envelope.
 * @param {string} text
 */
function messageDetail(text) {
  const votes = [...text.matchAll(REPORTED_VOTE)].map((match) => match[1]);
  if (votes.length > 0) return firstThatFits([votes.join(), pluralise(votes.length, "vote")]);

  const { prefix, fields } = parseMessage(text);
  const detail = prefix + fields.replace(ANY_MINOR_FIELD, "");
  const [firstWord] = detail.split(/:? /);
  return firstThatFits([detail, firstWord]);
}

/** @param {string[]} details */
function firstThatFits(details) {
  return details.find((detail) => detail.length <= MAX_DETAIL_LENGTH) ?? "";
}

/**
 * Splits a message at its kind, which is its first capitalised word. The fields end at the next comma.
 * @param {string} text
 */
function parseMessage(text) {
  const match = /^(.*?)\b([A-Z]\w+) ?([^,]*)/.exec(text);
  if (!match) return { prefix: "", kind: text, fields: "" };

  const [, prefix, kind, fields] = match;
  return { prefix, kind, fields };
}

/**
 * Returns the width of an envelope that has room for any of the labels.
 * @param {string[]} labels
 * @param {number} fontSize
 */
function widthToFit(labels, fontSize) {
  return Math.max(MIN_LABEL_WIDTH, ...labels.map((label) => textWidth(label, fontSize))) + LABEL_PADDING;
}

/**
 * @param {string} text
 * @param {number} fontSize
 */
function textWidth(text, fontSize) {
  measuringContext ??= /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"));
  measuringContext.font = `bold ${fontSize}px system-ui, sans-serif`;
  return Math.ceil(measuringContext.measureText(text).width);
}
