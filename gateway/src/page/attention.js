// Lists what needs somebody's attention, or says that nothing does.

import { readReport } from "./api.js";
import { element, jobLink, patch, say } from "./elements.js";
import { counted, isOver } from "./words.js";

// Each kind of trouble gets this many lines, and a link to the rest.
const LINES_MAX = 3;
// A finished job needs attention for this long after its submission.
const RECENT_MS = 24 * 3_600_000;

// Why jobs are incomplete, by job id.
const reasons = new Map();

export const quarantineOf = (worker) => worker.standing.find(({ quarantine }) => quarantine)?.quarantine;
export const isMissing = (worker) => !worker.connected || worker.liveness !== "alive";
export const isDisputed = ({ progress, outvoted }) => progress.disputes > 0 || outvoted.length > 0;
export const isWaiting = ({ progress }) => !isOver(progress) && Boolean(progress.waiting);

// Returns the reason once the job's report has been read.
function reasonOf({ job, progress }) {
  if (!reasons.has(job)) {
    reasons.set(job, undefined);
    readReport(job, progress.tasks).then(
      (report) => reasons.set(job, report.verdicts.find(({ reason }) => reason)?.reason),
      (error) => reasons.set(job, error.message),
    );
  }
  return reasons.get(job) ?? `${counted(progress.unaccepted, "task")} without a verdict`;
}

function lines(items, describe, address, rest) {
  const more = items.length - LINES_MAX;
  const link = more > 0 ? [[element("a", { href: address }, `${more.toLocaleString()} more ${rest}`)]] : [];
  return [...items.slice(0, LINES_MAX).map(describe), ...link];
}

function troubles({ jobs, workers, warnings }) {
  const recent = jobs.filter((job) => !isOver(job.progress) || job.age_ms < RECENT_MS);
  const failed = recent.filter((job) => job.progress.state === "incomplete");
  const about = (job, text) => [jobLink(job.job, job.name), ` ${text}`];
  const dispute = (job) => about(job, job.outvoted.length ? `was disputed; outvoted: ${job.outvoted.join(", ")}` : "has a dispute");
  const quarantine = (worker) => [`Worker ${worker.name} is in quarantine: ${quarantineOf(worker).reason}`];
  return [
    ...warnings.map(({ title, details }) => [`Coordinator: ${title}: ${details}`]),
    ...workers.every(isMissing) ? [["No worker is here, so nothing can be computed"]] : [],
    ...lines(recent.filter(isDisputed), dispute, "/?jobs-show=disputed", "disputed"),
    ...lines(recent.filter(isWaiting), (job) => about(job, `is waiting: ${job.progress.waiting}`), "/?jobs-show=waiting", "waiting"),
    ...lines(failed, (job) => about(job, `is incomplete: ${reasonOf(job)}`), "/?jobs-show=incomplete", "incomplete"),
    ...lines(workers.filter(quarantineOf), quarantine, "/?workers-show=quarantined", "in quarantine"),
    ...lines(workers.filter(isMissing), ({ name }) => [`Worker ${name} is missing`], "/?workers-show=missing", "missing"),
  ];
}

// Returns the function that shows a cluster's troubles.
export function openAttention(at) {
  for (const button of at("first-worker").querySelectorAll("button")) {
    button.addEventListener("click", async () => {
      const command = button.previousElementSibling;
      getSelection().selectAllChildren(command);
      try {
        await navigator.clipboard.writeText(command.textContent);
        say(at("copied"), "Copied.");
      } catch {
        // Browsers offer the clipboard only to pages from this machine or over HTTPS.
        say(at("copied"), "The command is selected; copy it with your keyboard.");
      }
    });
  }
  return (cluster) => {
    const found = cluster.error ? [[`The cluster cannot be read: ${cluster.error.message}`]] : troubles(cluster);
    const allWell = element("li", { class: "good" }, "All is well: nothing needs attention.");
    patch(at("attention"), found.length ? found.map((line) => element("li", {}, ...line)) : [allWell]);
    at("first-worker").hidden = !cluster.workers?.every(isMissing);
  };
}
