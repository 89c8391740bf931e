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

// The same for the sentence of a conclusion, such as "`…` is 42".
export function reasonWithoutStatement(reason, subject) {
  const [quote, quoted] = reason.match(/`([^`]+)`/) ?? [];
  const [statement] = subject?.statement_count === 1 ? subject.statements : [];
  if (!quote || !(quoted.endsWith("…") ? statement?.includes(quoted.slice(0, -1)) : statement?.endsWith(quoted))) return reason;
  if (reason === quote) return "";
  return reason.startsWith(`${quote} is `) ? reason.slice(`${quote} is `.length) : reason.replace(quote, "this statement");
}
