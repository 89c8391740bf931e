// Draws a running search as a strip of its range, with its hits above it.

import { element, shape } from "./elements.js";
import { counted } from "./words.js";

// Places on a strip are millionths of its range.
const END = 1_000_000;
const PARTS = {
  settled: "settled",
  "under-way": "under way",
  disputed: "disputed",
  outvoted: "settled, with a dissent in it",
  undecided: "undecided",
  "not-needed": "not needed",
  waiting: "not begun",
};
const PLAIN_STATES = ["settled", "under-way", "waiting"];
// The least height of the mark of a hit, in percent.
const HIT_HEIGHT_MIN = 30;

const share = (place) => `${100 * place / END}%`;

// Groups the digits of long numbers. A comma would mix with those between the values of a point.
const grouped = (point) => point.replace(/\b\d{6,}/g, (digits) => digits.replace(/\B(?=(\d{3})+$)/g, "\u202f"));

function drawPart({ place, length, first, state }) {
  const part = element("span", { class: `part ${state}`, title: `From ${grouped(first)}: ${PARTS[state]}` });
  part.style.left = share(place);
  part.style.width = share(length);
  return part;
}

function drawMarks(marks) {
  const most = Math.max(...marks.map(({ hits }) => hits));
  return marks.map(({ place, hits, unproven }) => {
    const height = unproven ? 100 : Math.max(HIT_HEIGHT_MIN, 100 * hits / most);
    return shape("line", { class: unproven ? "unproven" : "hit", x1: share(place), x2: share(place), y1: `${100 - height}%`, y2: "100%" });
  });
}

function drawFindings({ count, hits, marks }, hitsMax) {
  const unproven = marks.reduce((sum, mark) => sum + mark.unproven, 0);
  const shown = hits.slice(-hitsMax);
  const listed = shown.length ? `${shown.length < count ? ", among them" : ":"} ${shown.join(", ")}` : "";
  return [
    ...count === null ? [] : [element("p", { class: "hits" }, element("b", {}, `${counted(count, "hit")} so far`), listed)],
    ...unproven ? [element("p", { class: "unsure" }, `Neither proven nor disproven so far: ${counted(unproven, "value")}`)] : [],
  ];
}

// Returns the elements of a strip. One that `isBrief` lists few hits, and its legend names only what is unusual.
export function drawStrip({ parts, last, is_open, findings }, { isBrief }) {
  const measured = parts.map((part, index) => ({ ...part, length: (parts[index + 1]?.place ?? END) - part.place }));
  const states = Object.keys(PARTS).filter((state) => parts.some((part) => part.state === state));
  const words = (state) => {
    // A range without an end has no shares.
    if (is_open) return PARTS[state];
    const length = measured.filter((part) => part.state === state).reduce((sum, part) => sum + part.length, 0);
    return `${Math.floor(100 * length / END) || "<1"}\u00a0% ${PARTS[state]}`;
  };
  const named = states.filter((state) => !isBrief || !PLAIN_STATES.includes(state));
  return [
    element("div", { class: "strip", role: "img", "aria-label": `The range: ${states.map(words).join(", ")}` },
      shape("svg", {}, ...drawMarks(findings.marks)), element("div", { class: "parts" }, ...measured.map(drawPart))),
    element("p", { class: "times" }, element("span", {}, grouped(parts[0].first)), element("span", {}, `${grouped(last)}${is_open ? ", and on" : ""}`)),
    ...drawFindings(findings, isBrief ? 3 : Infinity),
    element("ul", { class: "legend" }, ...named.map((state) => element("li", {}, element("span", { class: `swatch part ${state}` }), words(state)))),
  ];
}
