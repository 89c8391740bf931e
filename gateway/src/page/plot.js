// Plots a table of values as points, and says which rows it leaves out.

import { element, shape } from "./elements.js";
import { axisOf, readNumber } from "./scale.js";
import { counted } from "./words.js";

// Points are rounded to a grid of this size, and each place is drawn once.
const GRID = { width: 1000, height: 400 };
// The diameters of a point in pixels, each up to a number of points.
const DIAMETERS = [[40, 7], [300, 4.5], [5_000, 3], [Infinity, 2]];
// The width of a character of a label, in rem.
const LABEL_CHAR_REM = 0.5;

const percent = (place) => `${(100 * place).toFixed(3)}%`;

function drawPoints(across, up) {
  const point = (place, index) => `M${Math.round(place * GRID.width)} ${Math.round((1 - up[index]) * GRID.height)}h0`;
  const [, diameter] = DIAMETERS.find(([count]) => across.length <= count);
  return shape("svg", { viewBox: `0 0 ${GRID.width} ${GRID.height}`, preserveAspectRatio: "none" },
    shape("path", { class: "points", d: [...new Set(across.map(point))].join(""), "stroke-width": diameter }));
}

function drawLevel({ place, label }) {
  const y = percent(1 - place);
  return shape("g", { class: "up" },
    shape("line", { class: label === "0" ? "zero" : undefined, x1: 0, x2: "100%", y1: y, y2: y }),
    shape("text", { x: -8, y, dy: "0.35em", "text-anchor": "end" }, label));
}

function drawTick({ place, label }) {
  const x = percent(place);
  return shape("g", { class: "across" },
    shape("line", { x1: x, x2: x, y1: 0, y2: "100%" }),
    shape("text", { x, y: "100%", dy: "1.5em", "text-anchor": place === 1 ? "end" : "middle" }, label));
}

const named = (name, { remark }) => remark ? `${name} (${remark})` : name;

// Returns the elements of the plot.
export function drawPlot({ variable, term, rows }) {
  const numbered = rows.map(({ at, answer }, index) => ({ at, answer, number: String(index + 1) }));
  const plotted = numbered.filter(({ answer }) => readNumber(answer));
  if (!plotted.length) return [element("p", { class: "quiet" }, "No row has a real number, so there is no plot.")];
  // An item of a list stands as it was written, such as `pi/2`.
  const hasPlaces = plotted.every(({ at }) => readNumber(at));
  const across = axisOf(plotted.map(({ at, number }) => hasPlaces ? at : number));
  const up = axisOf(plotted.map(({ answer }) => answer));
  const acrossName = named(hasPlaces ? variable : "the number of the row", across);
  const spoken = `A plot of ${term} against ${acrossName}, with ${counted(plotted.length, "point")}`;
  const frame = element("div", { class: "frame" },
    shape("svg", { role: "img", "aria-label": spoken },
      ...across.ticks.map(drawTick),
      ...up.ticks.map(drawLevel),
      drawPoints(across.places, up.places)));
  frame.style.paddingLeft = `${0.7 + LABEL_CHAR_REM * Math.max(...up.ticks.map(({ label }) => label.length))}rem`;
  const leftOut = rows.length - plotted.length;
  const omission = `The plot leaves out ${counted(leftOut, "row")} without a real number.`;
  return [
    element("figure", { id: "plot" },
      element("p", { class: "axis" }, named(term, up)),
      frame,
      element("p", { class: "axis across" }, acrossName)),
    ...leftOut ? [element("p", { id: "left-out", class: "unsure" }, omission)] : [],
  ];
}
