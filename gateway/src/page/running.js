// The overview's section on jobs: the running ones with their strips or replicas, and the last results.

import { addressOf } from "./address.js";
import { watch } from "./api.js";
import { drawResult, jobHeadline } from "./conclusion.js";
import { element, jobLink, patch } from "./elements.js";
import { ratesText } from "./load.js";
import { isStale } from "./outage.js";
import { drawReplicas, tint } from "./replicas.js";
import { drawStrip } from "./strip.js";
import { drawStatements } from "./subject.js";
import { hasShare, pace } from "./words.js";

// The list has room for this many finished jobs. A running one takes the room of two.
const FINISHED_MAX = 4;
const OPEN_JOBS = addressOf("/jobs?jobs-show=running");
const PACE = { interval_ms: 1_000, bytesPerSecond: 10_000 };

function drawProgress({ name, progress }, work) {
  if (work?.strip) return drawStrip(work.strip, { isBrief: true });
  if (progress.tasks === 1 && work?.tasks.length) return [drawReplicas(work.tasks[0], { isLinked: false, shownMax: 4 })];
  return !hasShare(progress) ? [] : [element("progress", { max: 1000, value: progress.permille, "aria-label": `Progress of ${name}` })];
}

function drawRunning(job, work) {
  const words = [jobHeadline(job).text, isStale() ? "when last known" : pace(job.progress, job.age_ms), ratesText(job.rates)];
  // The strip of a job with several statements is about one of them.
  const subject = work?.strip && work.subject.statement_count > 1 ? { ...work.subject, statements: [work.strip.statement] } : work?.subject;
  return element("li", { class: tint(work?.colour), "data-key": `${job.job} ${work?.colour}` },
    element("div", { class: "head", "data-key": "head" },
      element("span", { class: "swatch" }), jobLink(job.job, job.name), element("span", { class: "quiet" }, words.filter(Boolean).join(" · "))),
    ...subject ? drawStatements(subject, 1) : [],
    ...drawProgress(job, work));
}

const drawFinished = (job) => element("li", { class: "finished" }, jobLink(job.job, job.name), drawResult(job));

// Returns the function that shows the overview's jobs. The signal `closed` ends its requests.
export function openRunning(at, closed) {
  // For each shown job, its last `work` and the controller that ends its requests.
  const followed = new Map();
  let jobs = null;

  function draw() {
    const { running, finished } = jobs;
    const more = running.count - running.first.length;
    patch(at("jobs"), [
      ...running.first.map((job) => drawRunning(job, followed.get(job.job).work)),
      ...more ? [element("li", {}, element("a", { href: OPEN_JOBS }, `${more.toLocaleString()} more are open`))] : [],
      ...running.count ? [] : [element("li", { class: "quiet" }, isStale() ? "No job was open when last known." : "No job is open.")],
      ...finished.slice(0, Math.max(0, FINISHED_MAX - 2 * running.count)).map(drawFinished),
    ]);
  }

  function follow(job) {
    const entry = { work: null, ended: new AbortController() };
    followed.set(job, entry);
    watch(`jobs/${job}/work`, AbortSignal.any([closed, entry.ended.signal]), ({ work }) => {
      entry.work = work;
      draw();
    }, PACE);
  }

  return (selections) => {
    jobs = selections;
    const shown = jobs.running.first.map(({ job }) => job);
    for (const job of [...followed.keys()].filter((each) => !shown.includes(each))) {
      followed.get(job).ended.abort();
      followed.delete(job);
    }
    for (const job of shown.filter((each) => !followed.has(each))) follow(job);
    draw();
  };
}
