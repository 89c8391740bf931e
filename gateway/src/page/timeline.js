// The stream of tasks: a lane for each worker and each card, and a bar for each replica. Pointing at a bar, or moving to it with
// the arrow keys, holds the stream still and shows the other replicas of its task.

import { json, watch } from "./api.js";
import { element, jobLink, patch, say, shape, withCode } from "./elements.js";
import { MARKS, drawLane, drawMark, drawSums, markOf, underWay } from "./lanes.js";
import { compare } from "./list.js";
import { REPLICA_STATES, drawReplicas, tint } from "./replicas.js";
import { parameter, setParameter } from "./router.js";
import { briefDuration, counted, duration } from "./words.js";

const SPANS_S = [10, 60, 600];
const SPAN_DEFAULT_S = 60;
const PACE = { interval_ms: 1_000, bytesPerSecond: 90_000 };
const JOBS_NAMED_MAX = 6;
// The pointer chooses the nearest bar within this many pixels.
const REACH = 14;
// The replicas are read once the pointer has rested for this long.
const REST_MS = 80;

const seconds = () => SPANS_S.find((span) => String(span) === parameter("seconds")) ?? SPAN_DEFAULT_S;

function drawLegend(jobs, frame) {
  const named = jobs.filter(({ colour }) => colour !== null).sort((one, other) => compare(one.name + one.job, other.name + other.job));
  const swatch = (colour, words) => element("li", {}, element("span", { class: `swatch ${tint(colour)}` }), words);
  return [
    ...named.slice(0, JOBS_NAMED_MAX).map(({ job, name, colour }) => swatch(colour, jobLink(job, name))),
    ...named.length > JOBS_NAMED_MAX ? [element("li", {}, `${named.length - JOBS_NAMED_MAX} more`)] : [],
    ...frame.querySelector(`.${tint(null)}`) ? [swatch(null, "questions, or several jobs")] : [],
    ...frame.querySelector(".cancelled") ? [element("li", {}, element("span", { class: "swatch cancelled" }), "cancelled")] : [],
    ...Object.entries(MARKS).filter(([name]) => frame.querySelector(`.mark.${name}`)).map(([name, { words }]) =>
      element("li", {}, shape("svg", { width: 20, height: 20, "aria-hidden": true }, drawMark(name, 50, 50)), words)),
  ];
}

// Says what the lanes leave out.
function remarksOn({ lanes, sums, workers, workers_shown }) {
  const bars = lanes.flatMap((lane) => lane.bars);
  if (!bars.length && !sums.length) return "Nothing was computed in this time.";
  return [
    ...workers_shown < workers ? [`${workers_shown} of ${counted(workers, "worker")} have lanes, chosen for dissents, losses and cards.`] : [],
    ...bars.some(({ merged }) => merged) ? ["Where replicas are many, several share a bar."] : [],
  ].join(" ");
}

// Says what a bar stands for, without asking the gateway.
function describe(bar) {
  const job = bar.job?.name ?? "several jobs";
  if (bar.counts) {
    const { dissents, audits, lost } = bar.counts;
    const replicas = underWay(bar).toLocaleString(undefined, { maximumFractionDigits: 1 });
    return [job, `${replicas} replicas at once; ${counted(dissents, "dissent")}, ${counted(audits, "audit")}, ${lost} lost or failed`];
  }
  const what = bar.merged ? counted(bar.merged.count, bar.audit ? "audit" : "replica") : `Task ${bar.task}`;
  return [`${what} of ${job}`, `${bar.lane.name}, ${bar.lane.place}, ${briefDuration(bar.took_ms)}: ${REPLICA_STATES[bar.state].words}`];
}

function distance(rectangle, { x, y }) {
  const { left, right, top, bottom } = rectangle.getBoundingClientRect();
  // A mark stands in the middle of its lane, whichever row its bar has.
  return Math.max(0, left - x, x - right) + Math.max(0, top - y, y - bottom) / 10;
}

const nearest = (bars, point) => bars.map((bar) => ({ bar, away: distance(bar.rectangle, point) })).sort((one, other) => one.away - other.away)[0];

// Fills `section` with the stream, until the signal `closed` fires. `filter` may name a `job` or a `worker`. The section of a
// job is hidden while it has no bar.
export function openTimeline(section, closed, filter = {}) {
  section.append(document.getElementById("timeline-part").content.cloneNode(true));
  const at = (id) => section.querySelector(`#${id}`);
  const frame = at("lanes");
  const tip = at("tip");
  // The bars of each lane that has some.
  let rows = [];
  let chosen = null;
  let reading = null;

  function draw(view) {
    const { lanes, jobs, end_age_ms } = view;
    const oldest_ms = Math.max(1, ...[...view.sums, ...lanes.flatMap(({ bars }) => bars)].map(({ age_ms }) => age_ms));
    // A finished job fills the width.
    const span_ms = Math.min(1000 * seconds(), end_age_ms ? oldest_ms : Infinity);
    const sorted = lanes.toSorted((one, other) => compare(one.name, other.name) || compare(one.worker, other.worker));
    const drawn = [...view.workers_shown < view.workers ? [drawSums(view, span_ms)] : [], ...sorted.map((lane) => drawLane(lane, jobs, span_ms))];
    if (!patch(frame, drawn.map(({ row }) => row))) return;
    rows = drawn.map(({ bars }, lane) => {
      const rectangles = frame.children[lane].querySelectorAll("rect");
      return bars.map((bar, index) => ({ ...bar, rectangle: rectangles[index] }));
    }).filter((bars) => bars.length);
    patch(at("timeline-legend"), drawLegend(jobs, frame));
    say(at("timeline-from"), end_age_ms ? `${briefDuration(span_ms)} before its end` : `${duration(span_ms)} ago`);
    say(at("timeline-to"), end_age_ms ? "its end" : "now");
    say(at("timeline-remarks"), remarksOn(view), "quiet");
  }

  function show(view) {
    if (view.error) {
      choose(null);
      draw({ lanes: [], sums: [], jobs: [] });
      say(at("timeline-remarks"), `The tasks are not known: ${view.error.message}.`, "unsure");
    } else if (chosen || at("timeline-paused").checked) {
      say(at("timeline-to"), "held still");
    } else {
      draw(view);
    }
    if (rows.length || !filter.job) section.hidden = false;
  }

  function read() {
    reading?.abort();
    reading = new AbortController();
    watch(`timeline?${new URLSearchParams({ seconds: seconds(), ...filter })}`, AbortSignal.any([closed, reading.signal]), show, PACE);
  }

  async function showReplicas(bar) {
    if (bar !== chosen) return;
    const found = await json(`jobs/${bar.job.job}/replicas/${bar.task}`).catch(() => null);
    if (bar !== chosen || !found?.count) return;
    tip.lastElementChild.replaceWith(element("p", {}, ...withCode(found.summary)), drawReplicas(found, { isLinked: false }));
  }

  function choose(bar) {
    if (bar === chosen) return;
    chosen = bar;
    const hasTask = Number.isInteger(bar?.task);
    for (const other of rows.flat()) {
      other.rectangle.classList.toggle("kin", other === bar || hasTask && other.task === bar.task && other.job === bar.job);
    }
    frame.classList.toggle("pointed", Boolean(bar));
    tip.replaceChildren();
    if (!bar) return;
    const [title, words] = describe(bar);
    tip.append(element("b", {}, title), element("p", {}, words));
    // The tip stands on the other side, because the other replicas are near the bar in time.
    const { left, right } = frame.getBoundingClientRect();
    const place = bar.rectangle.getBoundingClientRect();
    tip.className = place.left > (left + right) / 2 ? "before" : "after";
    tip.style.setProperty("--bar-bottom", `${place.bottom - tip.parentElement.getBoundingClientRect().top}px`);
    if (hasTask) setTimeout(showReplicas, REST_MS, bar);
  }

  function pointAt({ target, clientX, clientY }) {
    const track = target.closest(".track");
    const bars = rows.find(([first]) => first.rectangle.parentNode === track) ?? [];
    // A mark may cover other bars than its own.
    const mark = target.closest(".mark");
    const marked = bars.filter((bar) => bar.state && mark?.classList.contains(markOf(bar)));
    const found = nearest(marked.length ? marked : bars, { x: clientX, y: clientY });
    choose(found?.away <= REACH ? found.bar : null);
  }

  function barAfter(key) {
    if (!chosen) return rows[0]?.at(-1) ?? null;
    const row = rows.findIndex((bars) => bars.includes(chosen));
    const index = rows[row].indexOf(chosen);
    const inRow = (bars = []) => nearest(bars, chosen.rectangle.getBoundingClientRect())?.bar;
    const moves = { ArrowLeft: rows[row][index - 1], ArrowRight: rows[row][index + 1], ArrowUp: inRow(rows[row - 1]), ArrowDown: inRow(rows[row + 1]) };
    return moves[key] ?? chosen;
  }

  frame.addEventListener("mousemove", pointAt);
  frame.addEventListener("click", pointAt);
  frame.addEventListener("mouseleave", () => choose(null));
  frame.addEventListener("blur", () => choose(null));
  frame.addEventListener("keydown", (event) => {
    if (event.key === "Escape") choose(null);
    if (event.target !== frame || !event.key.startsWith("Arrow") || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    choose(barAfter(event.key));
  });
  at("timeline-span").append(...SPANS_S.map((span) => new Option(duration(1000 * span), span, false, span === seconds())));
  at("timeline-span").addEventListener("change", ({ target }) => {
    setParameter("seconds", target.value);
    at("timeline-paused").checked = false;
    read();
  });
  read();
}
