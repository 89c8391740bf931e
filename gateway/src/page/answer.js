// Draws a question with its answer, for the place below the field.

import { drawCircle } from "./circle.js";
import { drawRemarks, explanation } from "./conclusion.js";
import { drawDownloads } from "./downloads.js";
import { button, element, jobLink, withCode, workerLink } from "./elements.js";
import { drawProgress, drawReading, failureOf, isOpen, leadOf } from "./entry.js";
import { tableOf } from "./notebook.js";
import { drawBFile, drawTable } from "./table.js";
import { briefDuration, dissents, voter } from "./words.js";

// A longer value is set in smaller type.
const SHORT_VALUE_CHARS = 44;
const MORE_DIGITS = 1_000;
const VOTERS_NAMED_MAX = 12;

function drawLead({ expression, result }) {
  const { conclusion, table, isCut } = result;
  const { text, colour, detail } = leadOf(result);
  if (conclusion.kind !== "value") {
    const subject = { statements: [expression], statement_count: table ? table.count : 1 };
    const reason = detail
      ? [element("p", { class: "sentence" }, ...withCode(detail)), ...drawRemarks(conclusion)]
      : explanation(conclusion, subject);
    return [element("p", { class: `answer ${colour}` }, text), ...reason];
  }
  // The sentence on a value quotes only its beginning. A long value scrolls, so the keyboard must reach it.
  const isLong = text.length > SHORT_VALUE_CHARS;
  const kind = table ? "" : isLong ? "number long" : "number";
  return [
    element("p", { class: `answer ${colour} ${kind}`, tabindex: isLong ? 0 : undefined }, text),
    ...isCut ? [element("p", {}, "This is the beginning of the answer. Its job has all of it.")] : [],
    ...drawRemarks(conclusion),
  ];
}

function drawNotes({ notes, result }) {
  const unsaid = notes.filter((note) => !result?.conclusion.remarks.some((remark) => remark.includes(note)));
  const lines = unsaid.map((note) => element("li", {}, ...withCode(note)));
  return lines.length ? [element("ul", { class: "notes", "aria-label": "Notes" }, ...lines)] : [];
}

function drawDissent({ ballots }) {
  const outvoted = ballots.filter(dissents);
  const line = ({ worker, name }) => element("p", { class: "bad" }, workerLink(worker, name), " was outvoted.");
  return outvoted.length ? [...outvoted.map(line), ...drawCircle(ballots)] : [];
}

function drawVote({ ballots, worth, cards, elapsed_ms }) {
  const more = ballots.length - VOTERS_NAMED_MAX;
  const voters = ballots.slice(0, VOTERS_NAMED_MAX).map(voter).join(", ") || "nobody";
  const took = briefDuration(Math.ceil(elapsed_ms));
  const words = `Voted: ${voters}${more > 0 ? ` and ${more} more` : ""}, in ${took}. ${worth}${cards ? ` ${cards}` : ""}`;
  return element("p", { class: "vote quiet" }, ...withCode(words));
}

function drawDecimalsForm(constant, computeDigits) {
  const field = element("input", { id: "decimals", required: "", autocomplete: "off", size: 9, value: "10000" });
  const form = element("form", { id: "compute", class: "writes" },
    element("label", { for: "decimals" }, "More decimals"),
    field,
    element("button", {}, "Compute"));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    computeDigits({ constant, decimals: field.value });
  });
  return form;
}

// The ways in which an answer can be taken further.
function drawOffers(entry, { askAgain, computeDigits }) {
  const { conclusion, answer, table } = entry.result;
  const hasMoreDigits = conclusion.kind === "value" && /[…≈/]/.test(answer);
  if (entry.constant && hasMoreDigits) return [drawDecimalsForm(entry.constant, computeDigits)];
  if (!conclusion.presumed || !conclusion.answers?.agrees || entry.digits || table) return [];
  const label = `Compare ${MORE_DIGITS.toLocaleString()} digits`;
  return [button({ id: "more-digits", class: "writes" }, label, () => askAgain({ ...entry, digits: MORE_DIGITS }))];
}

function drawResult(entry, actions) {
  const { result, job } = entry;
  return [
    ...drawLead(entry),
    ...drawNotes(entry),
    ...drawDissent(result),
    ...result.table ? [drawTable(tableOf(entry), () => actions.askAgain(entry))] : [],
    drawVote(result),
    element("div", { class: "actions" },
      ...result.table ? drawBFile(tableOf(entry)) : [],
      ...drawDownloads(job),
      jobLink(job, "Open the job"),
      element("div", { class: "offers" }, ...drawOffers(entry, actions))),
  ];
}

function drawFailure(entry, { askAgain }) {
  return [
    element("p", { class: "answer quiet" }, "No answer"),
    element("pre", { tabindex: 0 }, failureOf(entry)),
    element("p", { class: "actions" }, button({ class: "writes" }, "Ask again", () => askAgain(entry))),
  ];
}

// The key of an entry's drawing. Only that of an open question changes while its key stays.
export const stageOf = (entry) => `${entry.id} ${entry.result ? "answered" : isOpen(entry) ? "open" : "failed"}`;

// `actions` has the functions `askAgain(entry)` and `computeDigits({ constant, decimals })`.
export function drawAnswer(entry, actions) {
  const body = entry.result
    ? drawResult(entry, actions)
    : isOpen(entry) ? [drawProgress(entry), ...drawNotes(entry)] : drawFailure(entry, actions);
  return element("div", { "data-key": stageOf(entry) },
    element("p", { class: "asked" }, element("code", {}, entry.typed)),
    ...drawReading(entry),
    ...body);
}
