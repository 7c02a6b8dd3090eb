// Adds a link to each script and each lesson that the book names. The link opens the page of `paxos play`, which is a part of the book.

for (const code of document.querySelectorAll("pre > code")) {
  const script = code.textContent ?? "";
  if (!/^protocol [a-z-]+$/m.test(script)) continue;
  const link = document.createElement("a");
  // The page notices a link that was cut short by the count of its lines.
  const whole = `${script.trimEnd()}\n`;
  link.href = `play.html#0:${encodeURIComponent(`# ${whole.split("\n").length - 1} lines\n${whole}`)}`;
  link.textContent = "Play this run";
  (code.closest("details") ?? code.parentElement)?.before(link);
}

for (const paragraph of document.querySelectorAll("main p")) {
  const [, number] = /^Try it: in lesson (\d+)/.exec(paragraph.textContent ?? "") ?? [];
  if (!number) continue;
  const link = document.createElement("a");
  link.href = `play.html#lesson-${number}`;
  link.textContent = `Open lesson ${number}`;
  paragraph.append(" ", link);
}
