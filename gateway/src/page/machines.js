// The overview's section on load: the sums, and a row for each of a few workers, or a cell for each of many.

import { addressOf } from "./address.js";
import { watch } from "./api.js";
import { element, patch, say, shape, workerAddress, workerLink } from "./elements.js";
import { byteSize, drawCards, drawCores, gauge, memoryText, percent, ratesText } from "./load.js";
import { isStale } from "./outage.js";
import { go } from "./router.js";
import { drawState } from "./standing.js";
import { counted } from "./words.js";

const PACE = { interval_ms: 2_000, bytesPerSecond: 20_000 };
// The grid has at least this many columns, and is about `ASPECT` times as wide as high.
const COLUMNS_MIN = 16;
const ASPECT = 3;
const CONDITIONS = {
  quarantined: "in quarantine",
  failing: "failing",
  missing: "missing",
  outvoted: "outvoted",
  busy: "busy",
  idle: "idle",
  paused: "paused",
  unknown: "unknown",
};

function drawSums({ workers, load: { cores, cards, resident_bytes } }) {
  const figure = (value, words) => element("div", {}, element("b", {}, value), words);
  const busy = ({ count, busy_permille }, noun) => count ? [figure(percent(busy_permille / count), gauge(busy_permille / count, `of ${counted(count, noun)}`))] : [];
  return [
    figure(`${workers.busy.toLocaleString()} busy`, `of ${counted(workers.count, "worker")}`),
    ...busy(cores, "core"),
    ...busy(cards, "card"),
    ...resident_bytes ? [figure(byteSize(resident_bytes), "of memory")] : [],
  ];
}

function drawWorker(worker) {
  return element("li", { "data-key": worker.worker },
    element("div", {}, workerLink(worker.worker, worker.name), " ", drawState(worker)),
    element("div", {}, drawCores(worker), ...drawCards(worker)),
    element("small", { class: "quiet" }, [memoryText(worker), ratesText(worker.rates)].filter(Boolean).join(" · ")));
}

// Says why cards are idle, unless their rows do, and which workers the sums leave out.
function drawRemarks({ workers, load: { idle_cards, unreported } }) {
  const idle = ({ count, reason }) => [
    element("a", { href: addressOf("/workers?workers-show=idle+cards") }, counted(count, "idle card")),
    `: ${reason}`,
  ];
  const lines = [
    ...workers.all.length ? [] : idle_cards.map(idle),
    ...unreported ? [[`The sums leave out ${counted(unreported, "worker")} whose load is not known.`]] : [],
  ];
  return lines.map((line) => element("p", {}, ...line));
}

// Draws a cell for each worker, which is filled as far as the worker is busy. All cells of one condition are one path.
// In a large cluster, a cell stands for `count` workers.
function openGrid(at, closed) {
  const grid = at("grid");
  let cells = [];
  let columns = COLUMNS_MIN;

  function show(answer) {
    cells = answer.error ? [] : answer;
    columns = Math.max(COLUMNS_MIN, Math.ceil(Math.sqrt(ASPECT * cells.length)));
    const placed = cells.map((cell, index) => ({ ...cell, x: 10 * (index % columns), y: 10 * Math.floor(index / columns) }));
    const square = ({ x, y }, height = 8) => `M${x + 1} ${y + 9}h8v${-height}h-8z`;
    const path = (kind, conditions, outline) => shape("path", { class: kind, d: placed.filter(({ is }) => conditions.includes(is)).map((cell) => outline(cell)).join("") });
    const workersIn = (is) => cells.filter((cell) => cell.is === is).reduce((sum, { count = 1 }) => sum + count, 0);
    const counts = Object.entries(CONDITIONS).map(([is, words]) => ({ is, words, count: workersIn(is) })).filter(({ count }) => count);
    grid.setAttribute("viewBox", `0 0 ${10 * columns} ${10 * Math.ceil(cells.length / columns)}`);
    grid.replaceChildren(
      ...counts.map(({ is }) => path(`cell ${is}`, [is], square)),
      path("level", ["busy", "idle"], (cell) => square(cell, 8 * cell.permille / 1000)),
      path("cross", ["quarantined"], ({ x, y }) => `M${x + 2} ${y + 2}l6 6m0 -6l-6 6`));
    patch(at("grid-legend"), counts.map(({ is, words, count }) =>
      element("li", { class: is === "quarantined" ? "bad" : "" }, element("span", { class: `swatch cell ${is}` }), `${count.toLocaleString()} ${words}`)));
  }

  function cellAt({ clientX, clientY }) {
    const { left, top, width } = grid.getBoundingClientRect();
    const step = (length) => Math.floor(length * columns / width);
    return cells[step(clientY - top) * columns + step(clientX - left)];
  }

  const names = ({ name, count }) => count ? `${name} and ${count - 1} more` : name;
  const words = ({ is, permille, ...cell }) => `${names(cell)}: ${CONDITIONS[is]}${permille === null ? "" : `, ${percent(permille)}`}`;
  grid.onmousemove = (event) => say(at("grid-caption"), cellAt(event) ? words(cellAt(event)) : "");
  grid.onmouseleave = () => say(at("grid-caption"), "");
  grid.onclick = (event) => cellAt(event) && go(workerAddress(cellAt(event).name));
  watch("load?workers=brief", closed, show, PACE);
}

// Returns the function that shows the overview's workers. The signal `closed` ends its requests.
export function openMachines(at, closed) {
  let isGridOpen = false;
  return (overview) => {
    const { all, count } = overview.workers;
    const isMany = all.length < count;
    patch(at("load-sums"), isStale() ? [] : drawSums(overview));
    patch(at("workers"), all.map(drawWorker));
    patch(at("load-remarks"), drawRemarks(overview));
    at("many-workers").hidden = !isMany;
    if (isMany && !isGridOpen) openGrid(at, closed);
    isGridOpen ||= isMany;
  };
}
