// Draws the lanes of the timeline, and the sums that stand for the lanes of a large cluster. Places in time are percent of a
// lane's width, so nothing is drawn anew when the window's size changes.

import { element, shape, workerLink } from "./elements.js";
import { REPLICA_STATES, tint } from "./replicas.js";
import { counted } from "./words.js";

// Replicas that run at the same time get rows within their lane. Further ones overlap.
const ROWS_MAX = 4;
// In percent, so that the shortest replica shows.
const WIDTH_MIN = 0.3;
// The least share of its row that a bar of merged replicas fills.
const FILL_MIN = 0.25;
// The percent of the sums' height that is left to the marks.
const MARKS_HEIGHT = 22;

// Each sign has a shape of its own, so that none depends on its colour.
export const MARKS = {
  dissent: { words: "dissent", outline: "M0 -9l9 9l-9 9l-9 -9z", sign: "M-3 -3l6 6m0 -6l-6 6" },
  corrected: { words: "dissent, corrected", outline: "M-8 0a8 8 0 0 0 16 0a8 8 0 0 0 -16 0", sign: "M3 4v-5h-6.5m3 -3l-3 3l3 3" },
  audit: { words: "audit", outline: "M-6 -6h12v12h-12z", sign: "M-3 4l3 -8l3 8m-1 -2h-4" },
  lost: { words: "lost, failed or undecided", outline: "M0 -9l9 16h-18z", sign: "M0 -3v5m0 1.5v2" },
};

export const markOf = ({ state, audit }) => REPLICA_STATES[state].mark ?? (audit ? "audit" : null);

export const drawMark = (name, x, y) => shape("svg", { class: `mark ${name}`, x: `${x}%`, y: `${y}%` },
  shape("path", { d: MARKS[name].outline }), shape("path", { class: "sign", d: MARKS[name].sign }));

const box = ({ x, width }, y, height, kind) => shape("rect", { x: `${x}%`, y: `${y}%`, width: `${width}%`, height: `${height}%`, class: kind });

function placeOf({ age_ms, took_ms }, span_ms) {
  const at = (age) => Math.max(0, Math.min(100, 100 * (1 - age / span_ms)));
  const x = Math.min(at(age_ms), 100 - WIDTH_MIN);
  return { x, width: Math.max(WIDTH_MIN, at(age_ms - took_ms) - x) };
}

// Returns the row of each bar. The oldest bar comes first.
function rowsOf(bars) {
  // The age at which each row is free.
  const ends = [];
  return bars.map(({ age_ms, took_ms }) => {
    const free = ends.findIndex((end) => end >= age_ms);
    const row = free >= 0 ? free : ends.length < ROWS_MAX ? ends.length : ends.indexOf(Math.max(...ends));
    ends[row] = Math.min(ends[row] ?? Infinity, age_ms - took_ms);
    return row;
  });
}

function drawRow(key, label, kind, shapes) {
  const drawing = shape("svg", { class: `track ${kind}`, "aria-hidden": true }, ...shapes);
  return element("div", { class: "lane", "data-key": key }, element("div", { class: "label" }, ...label), drawing);
}

// Returns the lane's element, and its `bars` in the order of their rectangles.
export function drawLane(lane, jobs, span_ms) {
  const { worker, name, place, hindrance } = lane;
  const bars = lane.bars.toSorted((one, other) => other.age_ms - one.age_ms).map((bar) => ({ ...bar, job: jobs[bar.job], lane }));
  const rows = rowsOf(bars);
  const height = 100 / (Math.max(0, ...rows) + 1);
  const boxes = bars.map((bar, index) => {
    // A merged bar also covers the pauses between its replicas, so its height says how much of it was work.
    const fill = bar.merged ? Math.max(FILL_MIN, Math.min(1, (bar.merged.leased_ms + 1) / (bar.took_ms + 1))) : 1;
    return box(placeOf(bar, span_ms), height * (rows[index] + 1 - fill), height * fill, `bar ${bar.state} ${tint(bar.job?.colour)}`);
  });
  const isWrong = (bar) => REPLICA_STATES[bar.state].colour === "bad";
  const marks = bars.filter(markOf).sort((one, other) => isWrong(one) - isWrong(other)).map((bar) => {
    const { x, width } = placeOf(bar, span_ms);
    return drawMark(markOf(bar), x + width / 2, 50);
  });
  const notes = [...place === "cores" ? [] : [place], ...hindrance ? [hindrance] : []];
  const label = [workerLink(worker, name), element("small", { class: hindrance ? "bad" : "quiet" }, notes.join(", "))];
  return { bars, row: drawRow(`${worker} ${place}`, label, hindrance ? "hindered" : "", [...boxes, ...marks]) };
}

// The mean number of replicas that were under lease.
export const underWay = ({ counts, took_ms }) => counts.leased_ms / took_ms;

// Like `drawLane`, for the sums over all workers, which are stacked by job.
export function drawSums({ sums, jobs, workers }, span_ms) {
  const bars = sums.toSorted((one, other) => other.age_ms - one.age_ms || (one.job ?? jobs.length) - (other.job ?? jobs.length))
    .map((sum) => ({ ...sum, job: jobs[sum.job] }));
  const totals = new Map();
  const tops = bars.map((bar) => totals.set(bar.age_ms, (totals.get(bar.age_ms) ?? 0) + underWay(bar)).get(bar.age_ms));
  const highest = Math.max(1, ...tops);
  const scale = (100 - MARKS_HEIGHT) / highest;
  const boxes = bars.map((bar, index) => box(placeOf(bar, span_ms), 100 - scale * tops[index], scale * underWay(bar), `bar ${tint(bar.job?.colour)}`));
  const marks = Object.entries({ audit: "audits", lost: "lost", dissent: "dissents" }).flatMap(([mark, field]) =>
    bars.filter(({ counts }) => counts[field]).map((bar) => {
      const { x, width } = placeOf(bar, span_ms);
      return drawMark(mark, x + width / 2, MARKS_HEIGHT / 2);
    }));
  const peak = bars.length ? `up to ${counted(Math.round(highest), "replica")} at once` : "no replicas";
  const label = [element("b", {}, `All ${counted(workers, "worker")}`), element("small", { class: "quiet" }, peak)];
  return { bars, row: drawRow("sums", label, "sums", [...boxes, ...marks]) };
}
