// Words and draws the load of workers and the rates of jobs, with the figures that `coordinator workers` prints.

import { element } from "./elements.js";
import { counted } from "./words.js";

const SCALES = [[1e12, "T"], [1e9, "G"], [1e6, "M"], [1e3, "k"]];

export const percent = (permille) => `${Math.round(permille / 10)}\u00a0%`;

export function byteSize(bytes) {
  const [scale, prefix] = SCALES.find(([least]) => bytes >= least) ?? [];
  return scale ? `${(Math.floor(10 * bytes / scale) / 10).toFixed(1)}\u00a0${prefix}B` : `${bytes} bytes`;
}

function rateText({ unit, per_hour }) {
  const rate = per_hour / 3600;
  if (rate < 1) return `${per_hour} ${unit}/h`;
  const [scale, prefix] = SCALES.find(([least]) => rate >= least) ?? [];
  return scale ? `${(rate / scale).toFixed(1)}\u00a0${prefix} ${unit}/s` : `${rate.toFixed(1)} ${unit}/s`;
}

export const ratesText = (rates) => rates.map(rateText).join(", ");

export const memoryText = ({ load }) => load?.resident_bytes ? byteSize(load.resident_bytes) : "–";

// A bar that is filled to `permille`, followed by `words`, which say the same.
export function gauge(permille, ...words) {
  const filled = element("span");
  filled.style.width = `${permille / 10}%`;
  return element("div", { class: "gauge" }, element("span", { class: "track" }, filled), element("span", {}, ...words));
}

export function drawCores({ load }) {
  const permille = load?.busy_permille ?? null;
  return permille === null ? element("span", {}, "–") : gauge(permille, `${percent(permille)} of ${counted(load.cores, "core")}`);
}

// Returns an element for each card of a worker.
export const drawCards = ({ load }) => (load?.cards ?? []).map(({ unit, busy_permille, idle_reason }) =>
  idle_reason === null
    ? gauge(busy_permille, `${percent(busy_permille)} of ${unit}`)
    : element("small", { class: "idle" }, element("b", {}, `${unit} is idle`), `: ${idle_reason}`));
