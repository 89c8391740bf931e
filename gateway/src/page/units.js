// The condition of a unit, a core or a card, and the words and columns that describe its record.

import { coloured } from "./elements.js";
import { counted, moment } from "./words.js";

// The conditions, the worst first. `words` follow a count.
export const CONDITIONS = {
  failed: { words: "failed or in quarantine", colour: "bad" },
  erring: { words: "with errors", colour: "bad" },
  unknown: { words: "unknown", colour: "unsure" },
  unscreened: { words: "never screened", colour: "quiet" },
  pass: { words: "passed", colour: "" },
};

const RANKS = Object.keys(CONDITIONS);
// Only a rare error is also given as one in so many.
const ODDS_MIN = 10;

// An error outweighs a screening that has passed, because a rare fault passes most screenings.
export function conditionOf({ verdict, quarantine, wrong_rounds, dissents }) {
  if (quarantine !== null || verdict === "fail") return "failed";
  if (wrong_rounds || dissents) return "erring";
  return verdict ?? "unscreened";
}

export const rankOf = (condition) => RANKS.indexOf(condition);
export const isFault = (condition) => condition === "failed" || condition === "erring";
export const isHeld = ({ quarantine }) => quarantine !== null;
export const isOfEngines = (unit, engines) => engines.includes(unit.startsWith("gpu") ? "gpu" : "cpu");

// A number that sorts cores before cards, and `core 2` before `core 10`.
export const placeOf = (unit) => (unit.startsWith("gpu") ? 2 ** 16 : 0) + Number(unit.split(" ")[1] ?? 0);

// Sorts records, the worst first.
export const worstFirst = (records) => records.toSorted((one, other) =>
  rankOf(conditionOf(one)) - rankOf(conditionOf(other)) || (other.last_error_ms ?? 0) - (one.last_error_ms ?? 0) || placeOf(one.unit) - placeOf(other.unit));

// Such as "1 unknown, 63 passed". `counts` maps conditions to numbers.
export const countWords = (counts) =>
  RANKS.filter((condition) => counts[condition]).map((condition) => `${counts[condition].toLocaleString()} ${CONDITIONS[condition].words}`).join(", ");

// What is wrong with a faulty unit, as the predicate of a sentence. It has no number that every ballot changes, because a
// screen reader would repeat it.
export function faultWords(record) {
  if (isHeld(record)) return `is in quarantine: ${record.quarantine}`;
  return record.verdict === "fail" ? "failed its screening" : `has made ${counted(record.wrong_rounds + record.dissents, "error")}`;
}

function stateOf(record) {
  const condition = conditionOf(record);
  if (isHeld(record)) return `in quarantine: ${record.quarantine}`;
  return condition === "failed" ? "failed" : CONDITIONS[condition].words;
}

// Such as "3 of 1,200 (1 in 400)".
export function rateWords(wrong, all) {
  if (!all) return wrong ? wrong.toLocaleString() : "–";
  const odds = wrong > 1 && all >= ODDS_MIN * wrong ? ` (1\u00a0in\u00a0${(all / wrong).toLocaleString(undefined, { maximumSignificantDigits: 2 })})` : "";
  return `${wrong.toLocaleString()} of ${all.toLocaleString()}${odds}`;
}

// Returns the column of a list that shows `wrong` of `all`, and sorts by their ratio.
export const rateColumn = (wrong, all) => ({
  value: (row) => row[wrong] / Math.max(1, row[all]),
  show: (row) => coloured(rateWords(row[wrong], row[all]), row[wrong] ? "bad" : ""),
});

export const timeColumn = (field) => ({ value: (row) => row[field] ?? 0, show: (row) => row[field] === null ? "–" : moment(row[field]) });

export const RECORD_COLUMNS = {
  is: { value: stateOf, show: (record) => coloured(stateOf(record), CONDITIONS[conditionOf(record)].colour) },
  "wrong rounds": rateColumn("wrong_rounds", "rounds"),
  outvoted: rateColumn("dissents", "ballots"),
};
