// Shows what a job asks. Its statement stands once, so the descriptions of its tasks do not repeat it.

import { element } from "./elements.js";
import { counted } from "./words.js";

// Returns an element for each of the first `shownMax` statements, and one for the rest.
export function drawStatements({ statements, statement_count }, shownMax = Infinity) {
  const shown = statements.slice(0, shownMax);
  const more = statement_count - shown.length;
  return [
    ...shown.map((statement) => element("p", { class: "statement" }, element("code", {}, statement))),
    ...more > 0 ? [element("p", { class: "quiet" }, `and ${counted(more, "more expression")}`)] : [],
  ];
}

// Takes the statement out of a text such as "n = 1 to 500 of `…`", if the job has no other.
export const withoutStatement = (text, subject) => subject?.statement_count === 1 ? text.replace(/(?: of|:) `.*`/, "") : text;
