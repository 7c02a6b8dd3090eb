// Links the scripts and lessons in a chapter to `play.html`, the book's copy of the `paxos play` page.

addScriptLinks();
addLessonLinks();

/** Adds a link above each code block that contains a script. */
function addScriptLinks() {
  for (const code of document.querySelectorAll("pre > code")) {
    const text = code.textContent ?? "";
    const isScript = /^protocol [a-z-]+$/m.test(text);
    if (!isScript) continue;

    // The line count lets the page detect a truncated link. See `address.js` in `paxos-play`.
    const script = text.trimEnd();
    const lineCount = script.split("\n").length;
    const encodedScript = encodeURIComponent(`# ${lineCount} lines\n${script}\n`);

    const block = code.closest("details") ?? code.parentElement;
    block?.before(createPlayLink("Play this run", `0:${encodedScript}`));
  }
}

/** Adds a link to each paragraph that recommends a lesson. */
function addLessonLinks() {
  for (const paragraph of document.querySelectorAll("main p")) {
    const number = /^Try it: in lesson (\d+)/.exec(paragraph.textContent ?? "")?.[1];
    if (number) paragraph.append(" ", createPlayLink(`Open lesson ${number}`, `lesson-${number}`));
  }
}

/**
 * @param {string} text
 * @param {string} fragment
 */
function createPlayLink(text, fragment) {
  const link = document.createElement("a");
  link.href = `play.html#${fragment}`;
  link.textContent = text;
  return link;
}
