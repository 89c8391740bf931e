// Draws a map with a cell for each unit and a block for each worker.
//
// The workers with the worst units come first, enlarged and named, and each condition has its own shape. All cells of a
// condition are one path, and the map has one link, which follows the pointer and the arrow keys. So the document does
// not grow with the fleet.

import { element, patch, say, shape, shortened, visible, workerAddress } from "./elements.js";
import { go } from "./router.js";
import { CONDITIONS, countWords, isFault, rankOf } from "./units.js";
import { counted } from "./words.js";

// A fleet of at most this many workers is named whole. Of a larger one, the first few with faulty or unknown units are.
const ALL_NAMED_MAX = 24;
const SUSPECTS_NAMED_MAX = 8;
// Each tier chooses the distance of its cells so that it gets about `height`. A block is at least `aspect` times as wide
// as high, where that fits. All lengths are pixels.
const NAMED = { height: 200, pitchMin: 7, pitchMax: 20, label: 22, aspect: 4, widthMin: 104, markMin: 20 };
const SINGLE = { ...NAMED, label: 0 };
const DENSE = { height: 400, pitchMin: 3, pitchMax: 12, label: 0, aspect: 1, widthMin: 0, markMin: 9 };
// The share of a tier's area that its cells fill. The gaps between blocks take the rest.
const FILLED = 0.6;
// The mark of a fault is larger than its cell, and must not leave the map.
const MARGIN = 8;
const LABEL_FONT = { size: 13, weight: 600 };

// A square between pixels would be blurred. `inset` moves an outline to the middle of its pixels.
const square = (x, y, size, inset = 0) => `M${Math.floor(x - size / 2) + inset} ${Math.floor(y - size / 2) + inset}h${size}v${size}h${-size}z`;

// The outline of each condition around (x, y), for a cell of `size`.
const OUTLINES = {
  failed: (x, y, size) => `M${x} ${y - 0.7 * size}l${0.7 * size} ${0.7 * size}l${-0.7 * size} ${0.7 * size}l${-0.7 * size} ${-0.7 * size}z`,
  erring: (x, y, size) => `M${x} ${y - 0.6 * size}l${0.6 * size} ${1.1 * size}h${-1.2 * size}z`,
  unknown: (x, y, size) => square(x, y, Math.max(2, size - 2 * Math.ceil(size / 8)), 0.5),
  unscreened: (x, y, size) => square(x, y, Math.ceil(size / 4)),
  pass: (x, y, size) => square(x, y, size - Math.ceil(size / 6)),
};

function cross(x, y, size) {
  const arm = size / 5;
  return `M${x - arm} ${y - arm}l${2 * arm} ${2 * arm}m0 ${-2 * arm}l${-2 * arm} ${2 * arm}`;
}

// Returns the paths of `marks`, each `{ condition, x, y, size }`. The worst lie on top.
function drawMarks(marks) {
  const path = (kind, condition, outline) => {
    const outlines = marks.filter((mark) => mark.condition === condition).map(({ x, y, size }) => outline(x, y, size));
    return outlines.length ? [shape("path", { class: kind, d: outlines.join("") })] : [];
  };
  const cells = Object.keys(CONDITIONS).reverse().flatMap((condition) => path(condition, condition, OUTLINES[condition]));
  return [...cells, ...path("cross", "failed", cross)];
}

// Places the blocks of `groups` in rows from `top` on. Returns them, and where the next row would begin.
function layOut(groups, tier, top, width) {
  const room = width - 2 * MARGIN;
  const cells = groups.reduce((sum, group) => sum + group.cells.length, 0);
  const pitch = Math.max(tier.pitchMin, Math.min(tier.pitchMax, Math.floor(Math.sqrt(FILLED * room * tier.height / cells))));
  const gap = tier.label ? 2 * MARGIN : Math.ceil(pitch / 2);
  let x = MARGIN;
  let y = top;
  let bottom = top;
  const blocks = groups.map((group) => {
    const count = group.cells.length;
    // A power of two puts cores with the same low bits into one column.
    const wanted = 2 ** Math.ceil(Math.log2(Math.sqrt(tier.aspect * count)));
    const columns = Math.max(1, Math.min(wanted, count, Math.floor(room / pitch)));
    const size = { width: Math.max(tier.widthMin, columns * pitch), height: tier.label + Math.ceil(count / columns) * pitch };
    if (x > MARGIN && x + size.width > MARGIN + room) {
      x = MARGIN;
      y = bottom;
    }
    const block = { group, tier, x, y, ...size, pitch, columns };
    x += size.width + gap;
    bottom = Math.max(bottom, y + size.height + gap);
    return block;
  });
  return { blocks, bottom };
}

const marksOf = ({ group, tier, x, y, pitch, columns }) => group.cells.map(({ condition }, index) => ({
  condition,
  x: x + (index % columns + 0.5) * pitch,
  y: y + tier.label + (Math.floor(index / columns) + 0.5) * pitch,
  size: isFault(condition) ? Math.max(pitch, tier.markMin) : pitch,
}));

function cellAt({ group, tier, x, y, pitch, columns }, point) {
  const column = Math.floor((point.x - x) / pitch);
  const row = Math.floor((point.y - y - tier.label) / pitch);
  return column >= 0 && column < columns && row >= 0 ? group.cells[row * columns + column] : undefined;
}

const distance = ({ x, y, width, height }, point) =>
  Math.hypot(Math.max(0, x - point.x, point.x - x - width), Math.max(0, y - point.y, point.y - y - height));
const nearest = (blocks, point) => blocks.reduce((best, block) => distance(block, point) < distance(best, point) ? block : best);

// Maps each condition to its number among `cells`.
export function countCells(cells) {
  const counts = {};
  for (const { condition } of cells) counts[condition] = (counts[condition] ?? 0) + 1;
  return counts;
}

const worstOf = ({ counts }) => Object.keys(CONDITIONS).find((condition) => counts[condition]);
const groupWords = ({ name, counts }) => `${name}: ${countWords(counts)}`;

function drawLabel({ group, x, y, width }) {
  const { size, weight } = LABEL_FONT;
  const kind = CONDITIONS[worstOf(group)].colour;
  return shape("text", { x, y: y + size, class: kind, "font-size": size, "font-weight": weight }, shortened(group.name, LABEL_FONT, width));
}

const drawLegend = (counts) => Object.entries(CONDITIONS).filter(([condition]) => counts[condition]).map(([condition, { words, colour }]) =>
  element("li", { class: colour },
    shape("svg", { class: "cells", width: 20, height: 20, "aria-hidden": true }, ...drawMarks([{ condition, x: 10, y: 10, size: 13 }])),
    `${counts[condition].toLocaleString()} ${words}`));

// Appends a map to `parent`, and returns the function that sets its groups, each `{ worker, name, cells, counts }`. A cell
// is `{ unit, condition }`. The blocks of a map that `isLinked` lead to their workers. The signal `closed` ends it.
export function addMap(parent, { isLinked }, closed) {
  const legend = element("ul", { class: "legend", "aria-label": "Units" });
  const drawing = shape("svg", { class: "cells", role: "img" });
  const frame = element("div", { class: isLinked ? "map linked" : "map" }, drawing);
  const caption = element("p", { class: "caption quiet", "aria-hidden": true });
  const newLink = () => element("a", { "aria-description": "The arrow keys go to other workers" });
  let link = newLink();
  let groups = [];
  let blocks = [];
  let chosen = null;
  let drawnWidth = 0;

  function choose(block) {
    chosen = block;
    if (!isLinked) return;
    link.href = workerAddress(block.group.worker);
    link.ariaLabel = visible(groupWords(block.group));
    Object.assign(link.style, { left: `${block.x}px`, top: `${block.y}px`, width: `${block.width}px`, height: `${block.height}px` });
    if (!link.isConnected) frame.append(link);
  }

  function draw() {
    drawnWidth = frame.clientWidth;
    if (!groups.length || !drawnWidth) return;
    const suspects = groups.filter((group) => rankOf(worstOf(group)) <= rankOf("unknown")).length;
    const namedCount = groups.length <= ALL_NAMED_MAX ? groups.length : Math.min(suspects, SUSPECTS_NAMED_MAX);
    const named = layOut(groups.slice(0, namedCount), isLinked ? NAMED : SINGLE, MARGIN, drawnWidth);
    const dense = layOut(groups.slice(namedCount), DENSE, named.bottom, drawnWidth);
    blocks = [...named.blocks, ...dense.blocks];
    drawing.setAttribute("height", dense.bottom);
    drawing.replaceChildren(...drawMarks(blocks.flatMap(marksOf)), ...isLinked ? named.blocks.map(drawLabel) : []);
    const kept = frame.matches(":hover, :focus-within") && blocks.find(({ group }) => group.worker === chosen?.group.worker);
    choose(kept || blocks[0]);
  }

  function pointAt({ clientX, clientY }) {
    const { left, top } = frame.getBoundingClientRect();
    const point = { x: clientX - left, y: clientY - top };
    choose(nearest(blocks, point));
    const cell = cellAt(chosen, point);
    say(caption, cell ? `${cell.unit} of ${chosen.group.name}: ${CONDITIONS[cell.condition].words}` : groupWords(chosen.group));
  }

  function blockAfter(key) {
    const index = blocks.indexOf(chosen);
    const inRow = (other) => other && nearest(blocks.filter(({ y }) => y === other.y), { x: chosen.x + chosen.width / 2, y: other.y });
    const moves = {
      ArrowLeft: () => blocks[index - 1],
      ArrowRight: () => blocks[index + 1],
      ArrowUp: () => inRow(blocks.findLast(({ y }) => y < chosen.y)),
      ArrowDown: () => inRow(blocks.find(({ y }) => y > chosen.y)),
      Home: () => blocks[0],
      End: () => blocks.at(-1),
    };
    return Object.hasOwn(moves, key) ? moves[key]() ?? chosen : null;
  }

  frame.addEventListener("mousemove", pointAt);
  frame.addEventListener("mouseleave", () => say(caption, ""));
  frame.addEventListener("focusin", () => say(caption, groupWords(chosen.group)));
  // A finger comes down without a move, so the link is not yet under it.
  drawing.addEventListener("click", (event) => {
    pointAt(event);
    if (isLinked) go(link.href);
  });
  frame.addEventListener("keydown", (event) => {
    const block = event.altKey || event.ctrlKey || event.metaKey ? null : blockAfter(event.key);
    if (!block) return;
    event.preventDefault();
    // A screen reader announces a new focus, but not a new name.
    const left = link;
    link = newLink();
    choose(block);
    link.focus();
    left.remove();
  });
  const resizing = new ResizeObserver(() => frame.clientWidth === drawnWidth || requestAnimationFrame(draw));
  resizing.observe(frame);
  closed.addEventListener("abort", () => resizing.disconnect());
  frame.hidden = caption.hidden = true;
  parent.append(legend, frame, caption);

  return (all) => {
    groups = all.filter(({ cells }) => cells.length).sort((one, other) => rankOf(worstOf(one)) - rankOf(worstOf(other)));
    const cells = groups.flatMap((group) => group.cells);
    const counts = countCells(cells);
    patch(legend, drawLegend(counts));
    drawing.ariaLabel = `A map of ${counted(cells.length, "unit")}: ${countWords(counts)}`;
    frame.hidden = caption.hidden = !groups.length;
    draw();
  };
}
