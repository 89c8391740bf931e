// Draws the parts of a question that the place of the answer and the list of earlier questions share.

import { isPending, statusOf, stop } from "./asking.js";
import { headline, jobHeadline } from "./conclusion.js";
import { button, element, jobLink, say } from "./elements.js";
import { isRunningJob } from "./notebook.js";
import { isStale } from "./outage.js";
import { counted, dissents, duration, hasShare, isOver, pace } from "./words.js";

const HITS_SHOWN_MAX = 8;
const INTERRUPTED = "Its page was closed before the answer came, or another tab still waits for it.";

export const isOpen = (entry) => isRunningJob(entry) || isPending(entry) && !entry.result;

// Why a question that is not open has no answer.
export const failureOf = ({ error }) => error ?? INTERRUPTED;

// Says which definitions stand in front of what was typed, or how else it was read. The array may be empty.
export function drawReading({ typed, expression }) {
  if (expression.replace(/\s/g, "") === typed.replace(/\s/g, "")) return [];
  const [words, text] = expression.endsWith(typed)
    ? ["with ", expression.slice(0, -typed.length).replace(/:\s*$/, "")]
    : ["read as ", expression];
  return [element("p", { class: "reading quiet" }, words, element("code", {}, text))];
}

// Returns the `text` and `colour` with which an answer leads. An answer that is false or refused has its own `detail`,
// such as its counterexample, which says all that the conclusion's sentence does.
export function leadOf({ conclusion, answer = "", isCut, table, ballots }) {
  if (conclusion.kind === "value") {
    return { text: table ? counted(table.count, "value") : `${answer}${isCut ? "…" : ""}`, colour: "computed" };
  }
  const [, word, detail] = answer.match(/^(false) \((.*)\)$/) ?? answer.match(/^(refused): (.*)/) ?? [];
  const isPlain = word && ["does_not_hold", "partly_failed"].includes(conclusion.kind);
  const lead = headline(isPlain ? { ...conclusion, lead: word } : conclusion, ballots.some(dissents));
  return isPlain ? { ...lead, detail } : lead;
}

function estimateWords({ estimate }) {
  if (!estimate) return "";
  const { estimated_s, may_end_early, may_grow } = estimate;
  if (estimated_s === null) return "Its time cannot be estimated.";
  const caveats = [
    ...may_end_early ? [" It may end early."] : [],
    ...may_grow ? [" It may grow beyond that."] : [],
  ];
  const time = duration(Math.max(1000, 1000 * estimated_s));
  return `Estimate: about ${time} on one machine like the gateway's.${caveats.join("")}`;
}

function hitWords({ search }) {
  if (!Number.isInteger(search?.count)) return "";
  const shown = search.hits.slice(0, HITS_SHOWN_MAX);
  const listed = shown.length ? `: ${shown.join(", ")}${shown.length < search.count ? ", …" : ""}` : "";
  return `${counted(search.count, "hit")} so far${listed}`;
}

function stateWords(entry) {
  if (!entry.job) {
    const waited_ms = Date.now() - entry.asked_ms;
    return waited_ms < 2_000 ? "Asking the cluster…" : `Asking the cluster, for ${duration(waited_ms)}…`;
  }
  const status = statusOf(entry);
  if (!status) return "running as a job";
  if (status.error) return `Its progress is not known: ${status.error.message}`;
  const { progress, age_ms } = status;
  if (isOver(progress)) return "It has ended; reading its answer…";
  const words = [jobHeadline(status).text, isStale() ? "when last known" : pace(progress, age_ms), progress.waiting];
  return words.filter(Boolean).join(" · ");
}

// Returns the state of an open question. Its children keep their places, so that the button keeps its focus.
export function drawProgress(entry) {
  const progress = statusOf(entry)?.progress;
  const share = progress && hasShare(progress) ? progress.permille : undefined;
  const stopIt = () => stop(entry).catch((error) => say(document.getElementById("refusal"), error.message));
  return element("div", { class: "pending", "data-key": `progress ${entry.id} ${entry.job}`, "aria-live": "off" },
    element("p", { class: "state" }, stateWords(entry)),
    element("progress", { max: 1000, value: share, "aria-label": "Progress" }),
    element("p", { class: "hits" }, progress ? hitWords(progress) : ""),
    element("p", { class: "estimate quiet" }, entry.job ? estimateWords(entry) : ""),
    element("p", { class: "actions" },
      button({ class: "stop writes" }, "Stop", stopIt),
      ...entry.job ? [jobLink(entry.job, "Open the job")] : []));
}
