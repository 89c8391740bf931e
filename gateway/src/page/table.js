// Shows a table of values page by page, beside its plot.

import { save } from "./downloads.js";
import { button, element, say } from "./elements.js";
import { drawPlot } from "./plot.js";
import { counted, cutShort } from "./words.js";

const PAGE_ROWS = 100;
// A real number that is cut off anyway is shown with this many characters. The b-file has all its digits.
const REAL_CHARS_MAX = 18;
const INEXACT_REAL = /^(-?\d{1,9}\.\d+…|≈-?\d{1,9}\.\d+)(e-?\d+)?$/;

function drawRow({ at, answer, lead, presumed, note }) {
  const isBad = /^(refused|false|undecided$)/.test(answer);
  const kind = isBad ? "bad" : lead && !presumed ? "unsure" : undefined;
  const remarks = [presumed && "no proof", note].filter(Boolean).join("; ");
  const text = lead ?? (INEXACT_REAL.test(answer) ? cutShort(answer, REAL_CHARS_MAX) : answer);
  const small = remarks ? [element("small", { class: "quiet" }, remarks)] : [];
  return element("tr", {},
    element("th", { scope: "row" }, at),
    element("td", { class: kind, title: lead || text === answer ? undefined : answer }, text, ...small));
}

function drawRows({ variable, term, rows }) {
  const heading = (text) => element("th", { scope: "col" }, text);
  const body = element("tbody", { id: "rows" });
  const frame = element("div", { class: "rows", tabindex: 0, role: "group", "aria-label": "The values" },
    element("table", {}, element("thead", {}, element("tr", {}, heading(variable), heading(term))), body));
  const range = element("span", { id: "rows-count", class: "quiet" });
  let first = 0;

  function turnTo(row) {
    if (row < 0 || row >= rows.length) return;
    first = row;
    const shown = rows.slice(first, first + PAGE_ROWS);
    body.replaceChildren(...shown.map(drawRow));
    frame.scrollTop = 0;
    const [from, to, all] = [first + 1, first + shown.length, rows.length].map((count) => count.toLocaleString());
    say(range, `${from} to ${to} of ${all}`);
  }

  turnTo(0);
  const pager = element("div", { class: "pager" },
    button({ id: "rows-previous", "aria-label": "Previous rows" }, "‹", () => turnTo(first - PAGE_ROWS)),
    range,
    button({ id: "rows-next", "aria-label": "Next rows" }, "›", () => turnTo(first + PAGE_ROWS)));
  return element("div", {}, frame, ...rows.length > PAGE_ROWS ? [pager] : []);
}

// A b-file of the OEIS has a line for each value, with its index and a blank in front.
const asBFile = (rows) => rows.map(({ at, answer, lead }) => `${at} ${lead ?? answer}\n`).join("");

// A table has fewer `rows` than its `count` if the notebook could not keep them all.
const isWhole = ({ rows, count }) => rows.length === count;

// Returns the button that saves the table as a b-file in an array, which is empty unless the table is whole.
export function drawBFile(table) {
  const download = () => save(asBFile(table.rows), "b-file.txt");
  return isWhole(table) ? [button({ id: "b-file", class: "download" }, "b-file", download)] : [];
}

function drawCut({ rows, count }, askAgain) {
  return element("div", {},
    element("p", {}, `This browser has kept only the first ${rows.length} of ${counted(count, "row")}.`),
    button({ class: "writes" }, "Ask again", askAgain));
}

export const drawTable = (table, askAgain) => element("div", { class: "values", "aria-live": "off" },
  drawRows(table),
  isWhole(table) ? element("div", {}, ...drawPlot(table)) : drawCut(table, askAgain));
