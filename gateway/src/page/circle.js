// Draws a vote: the workers that agree sit on a circle, and the others stand apart below it.

import { shape } from "./elements.js";
import { agrees, ballotColour, counted, dissents } from "./words.js";

const WIDTH = 440;
const RADIUS = 70;
const SEATS_MAX = 8;
const APART_MAX = 3;
const LABEL_LENGTH_MAX = 19;
const LINE_HEIGHT = 14;

const shortened = (text) => text.length > LABEL_LENGTH_MAX ? `${text.slice(0, LABEL_LENGTH_MAX - 1)}…` : text;
const centred = (x, y, kind, text) => shape("text", { x, y, class: kind, "text-anchor": "middle" }, text);

// Returns one ballot for each worker, ordered by operator. A worker that ever dissented is shown with its dissent.
function votersOf(ballots) {
  const voters = new Map();
  for (const ballot of ballots) {
    if (dissents(ballot) || agrees(ballot) && !voters.has(ballot.worker)) voters.set(ballot.worker, ballot);
  }
  return [...voters.values()].sort((one, other) => one.domain.operator.localeCompare(other.domain.operator));
}

// Draws a worker at (x, y), with its label in the direction (dx, dy).
function seat(ballot, x, y, dx, dy) {
  const { operator, engine, formula } = ballot.domain;
  const lines = [ballot.name, `run by ${operator}`, `${engine}, ${formula}`];
  const anchor = Math.abs(dx) < 0.1 ? "middle" : dx > 0 ? "start" : "end";
  const label = lines.map((line, index) => shape("text", {
    x: x + 22 * dx,
    y: y + 38 * dy + 4 + (index - 1) * LINE_HEIGHT,
    class: index ? "quiet" : "name",
    "text-anchor": anchor,
  }, shortened(line)));
  return shape("g", { class: ballotColour(ballot) },
    shape("title", {}, lines.join(", ")),
    shape("circle", { cx: x, cy: y, r: 13 }),
    centred(x, y + 5, "sign", agrees(ballot) ? "✓" : "×"),
    ...label);
}

// Returns the drawing in an array, which is empty if nothing was accepted. Of several `tasks`, each worker may have
// voted on only some, so the drawing claims no more than that it never dissented.
export function drawCircle(ballots, tasks = 1) {
  const voters = votersOf(ballots);
  if (!voters.length) return [];
  const [agreeing, others] = [voters.filter(agrees), voters.filter((ballot) => !agrees(ballot))];
  const [seated, apart] = [agreeing.slice(0, SEATS_MAX), others.slice(0, APART_MAX)];
  // Two workers sit left and right, and need no room for labels above and below.
  const margin = seated.length > 2 ? 68 : 12;
  const [x, y] = [WIDTH / 2, RADIUS + margin];
  const floor = 2 * y;
  const claim = tasks > 1 ? "never dissented" : "agree";
  const parts = [
    shape("circle", { class: "ring good", cx: x, cy: y, r: RADIUS }),
    centred(x, y + 4, "count good", `${agreeing.length} of ${voters.length}`),
    centred(x, y + 24, "quiet", claim),
    ...seated.map((ballot, index) => {
      const angle = Math.PI * (2 * index / seated.length + (seated.length > 2 ? 1.5 : 1));
      const [dx, dy] = [Math.cos(angle), Math.sin(angle)];
      return seat(ballot, x + RADIUS * dx, y + RADIUS * dy, dx, dy);
    }),
    ...apart.length ? [shape("line", { x1: 40, x2: WIDTH - 40, y1: floor + 4, y2: floor + 4 })] : [],
    ...apart.map((ballot, index) => seat(ballot, WIDTH * (index + 0.5) / apart.length, floor + 30, 0, 1)),
  ];
  const label = `${agreeing.length} of ${counted(voters.length, "worker")} ${claim}${apart.map(({ name, standing }) => `; ${name}: ${standing}`).join("")}`;
  const viewBox = `0 0 ${WIDTH} ${floor + (apart.length ? 94 : 0)}`;
  return [shape("svg", { class: "circle", viewBox, role: "img", "aria-label": label }, ...parts)];
}
