// Lists what needs somebody's attention, or says that nothing does.

import { isBadNews } from "./conclusion.js";
import { element, jobLink, patch, say, withCode, withCommas, workerLink } from "./elements.js";
import { isStale } from "./outage.js";
import { isPeerMissing } from "./peers.js";
import { conditionOf, faultWords, isHeld } from "./units.js";
import { counted, isDisputed, isOver } from "./words.js";

// Each kind of trouble gets this many lines, and a link to the rest.
const LINES_MAX = 3;
// A finished job needs attention for this long after its submission, and a dissent after its ballot.
const RECENT_MS = 24 * 3_600_000;

export const quarantineOf = (worker) => worker.standing.find(({ quarantine }) => quarantine)?.quarantine;
export const isMissing = (worker) => !isStale() && (!worker.connected || worker.liveness !== "alive");
export const isWaiting = ({ progress }) => !isOver(progress) && Boolean(progress.waiting);
// An abandoned job is left out, because somebody has stopped it on purpose.
export const endedBadly = ({ progress, conclusion }) => progress.state === "incomplete" || progress.state !== "abandoned" && isBadNews(conclusion);

// The ways in which a worker was caught, such as "outvoted 2 times".
export function faultsOf({ dissents, equivocations, standing }) {
  const failedAudits = standing.reduce((sum, { failed_audits }) => sum + failed_audits, 0);
  const counts = { "outvoted": dissents, "rejected by auditors": failedAudits, "caught signing two answers": equivocations };
  return Object.entries(counts).filter(([, count]) => count).map(([fault, count]) => `${fault} ${count === 1 ? "once" : counted(count, "time")}`);
}

export const outvotedLinks = ({ outvoted }) => withCommas(outvoted.map((name) => workerLink(name)));

export const wasWrong = (worker) => faultsOf(worker).length > 0;

export const isSound = (worker) => !isMissing(worker) && !quarantineOf(worker) && !wasWrong(worker) && !worker.faulty_units.length;

function workerState(worker) {
  if (isStale()) return quarantineOf(worker) ? "in quarantine" : "unknown";
  if (!worker.connected) return "gone";
  if (quarantineOf(worker)) return "in quarantine";
  return worker.draining ? "draining" : worker.liveness;
}

// Names a worker's first faulty units, such as "core 1 in quarantine".
function unitFaultsOf({ faulty_units }) {
  const named = faulty_units.slice(0, LINES_MAX).map((record) => `${record.unit} ${isHeld(record) ? "in quarantine" : "with errors"}`);
  return faulty_units.length > LINES_MAX ? [...named, "and more"] : named;
}

export const workerWords = (worker) => [workerState(worker), ...faultsOf(worker), ...unitFaultsOf(worker)].join(", ");

const aboutWorker = ({ worker, name }, text) => ["Worker ", workerLink(worker ?? name, name), ` ${text}`];

function lines(items, describe, address, rest) {
  const more = items.length - LINES_MAX;
  const link = more > 0 ? [[element("a", { href: address }, `${more.toLocaleString()} more ${rest}`)]] : [];
  return [...items.slice(0, LINES_MAX).map(describe), ...link];
}

// Returns a sentence for each worker that gave a wrong answer, also to a question, which is not among the jobs. The
// votes and the box's answer may name a worker before the list of workers does.
function wrongWorkers({ workers, votes, outvotedInBox }) {
  const listed = workers.filter(wasWrong);
  const dissents = votes.filter(({ agrees, at_ms }) => agrees === false && Date.now() - at_ms < RECENT_MS);
  const others = new Map([...dissents.map(({ worker_key, worker }) => [worker_key, worker]), ...outvotedInBox.map(({ worker, name }) => [worker, name])]);
  for (const { worker } of listed) others.delete(worker);
  return [
    ...listed.filter((worker) => !quarantineOf(worker)).map((worker) => aboutWorker(worker, `was ${faultsOf(worker).join(", ")}`)),
    ...[...others].map(([worker, name]) => aboutWorker({ worker, name }, "was outvoted")),
  ];
}

function troubles(cluster) {
  const { jobs, workers, peers, warnings, faultyUnits } = cluster;
  const recent = jobs.filter((job) => !isOver(job.progress) || job.age_ms < RECENT_MS);
  const about = (job, text) => [jobLink(job.job, job.name), ...withCode(` ${text}`)];
  const ending = (job) => about(job, job.conclusion ? `– ${job.conclusion.sentence}` : "is incomplete");
  const dispute = (job) => job.outvoted.length ? [...about(job, "was disputed; outvoted: "), ...outvotedLinks(job)] : about(job, "has a dispute");
  const quarantine = (worker) => aboutWorker(worker, `is in quarantine: ${quarantineOf(worker).reason}`);
  const isUrgent = (record) => conditionOf(record) === "failed" || Date.now() - record.last_error_ms < RECENT_MS;
  const unitFault = (record) => [element("b", {}, record.unit), " of ", workerLink(record.worker, record.name), ` ${faultWords(record)}`];
  // The coordinator warns of a member that is away.
  const missingSpares = peers.filter((peer) => peer.role === "spare" && isPeerMissing(peer));
  const hindered = peers.filter((peer) => peer.obstacle !== null && !isPeerMissing(peer));
  return [
    ...lines(faultyUnits.filter(isUrgent), unitFault, "/?workers-show=faulty+units", "faulty units"),
    // The banner above the view has the warning about an outage.
    ...warnings.filter(({ title }) => !isStale() || title !== "state not current").map(({ title, details }) => [`Coordinator: ${title}: ${details}`]),
    ...!isStale() && workers.every(isMissing) ? [["No worker is here, so nothing can be computed"]] : [],
    ...lines(recent.filter(endedBadly), ending, "/?jobs-show=ended+badly", "ended badly"),
    ...lines(recent.filter(isDisputed), dispute, "/?jobs-show=disputed", "disputed"),
    ...lines(recent.filter(isWaiting), (job) => about(job, `is waiting: ${job.progress.waiting}`), "/?jobs-show=waiting", "waiting"),
    ...lines(workers.filter(quarantineOf), quarantine, "/?workers-show=quarantined", "in quarantine"),
    ...lines(wrongWorkers(cluster), (sentence) => sentence, "/?workers-show=outvoted", "gave wrong answers"),
    ...lines(workers.filter(isMissing), (worker) => aboutWorker(worker, "is missing"), "/?workers-show=missing", "missing"),
    ...lines(missingSpares, ({ words }) => [`Peer ${words.name} is missing`], "/?peers-show=missing", "peers missing"),
    ...lines(hindered, ({ words }) => [`Peer ${words.name} ${words.obstacle}`], "/?peers-show=with+an+obstacle", "peers with an obstacle"),
  ];
}

// The line for a cluster without troubles. It is green only if the view below it shows no bad news, however old.
function calm(at) {
  const hasBadNews = at("attention").closest("#view")?.querySelector(":is(#answer, #fleet, .table) :is(.bad, .unsure)");
  if (hasBadNews) return element("li", { class: "quiet" }, "The cluster needs no attention, but not all results below are good.");
  return element("li", { class: "good" }, "All is well: nothing needs attention.");
}

// Returns the function that shows a cluster's troubles. Call it after the rest of the view is drawn.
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
    patch(at("attention"), found.length || isStale() ? found.map((line) => element("li", {}, ...line)) : [calm(at)]);
    at("first-worker").hidden = isStale() || !cluster.workers?.every(isMissing);
  };
}
