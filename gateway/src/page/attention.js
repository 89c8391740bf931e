// Lists what needs somebody's attention, or says that nothing does.

import { addressOf } from "./address.js";
import { element, jobLink, patch, say, withCode, withCommas, workerLink } from "./elements.js";
import { isStale } from "./outage.js";
import { isPeerMissing } from "./peers.js";
import { failureWords, faultsOf, quarantineOf } from "./standing.js";
import { conditionOf, faultWords, isHeld } from "./units.js";
import { counted } from "./words.js";

// Each kind of trouble gets this many lines, and a link to the rest.
const LINES_MAX = 3;
// A unit needs attention for this long after its last error.
const RECENT_MS = 24 * 3_600_000;

const aboutWorker = ({ worker, name }, text) => ["Worker ", workerLink(worker ?? name, name), ` ${text}`];

// Gives a list the form of the gateway's selections.
const selection = (items) => ({ count: items.length, first: items.slice(0, LINES_MAX) });

function lines({ count, first }, describe, path, rest) {
  const more = count - first.length;
  const link = more > 0 ? [[element("a", { href: addressOf(path) }, `${more.toLocaleString()} more ${rest}`)]] : [];
  return [...first.map(describe), ...link];
}

// Takes the items out of a selection whose `key` is in the set `named`, and adds the keys of the others to it.
function unnamed({ count, first }, key, named) {
  const rest = first.filter((item) => !named.has(item[key]));
  for (const item of rest) named.add(item[key]);
  return { count: count - first.length + rest.length, first: rest };
}

// A worker gets one line, however many jobs, cores and cards show its fault.
function workerLines({ jobs, workers, faultyUnits, outvotedInBox }) {
  const named = new Set();
  const once = (chosen) => unnamed(chosen, "worker", named);
  const inJobs = ({ name }) => {
    const links = jobs.disputed.first.filter(({ outvoted }) => outvoted.includes(name)).map((job) => jobLink(job.job, job.name));
    return links.length ? ["; see ", ...withCommas(links)] : [];
  };
  const isUrgent = (record) => conditionOf(record) === "failed" || Date.now() - record.last_error_ms < RECENT_MS;
  const urgent = faultyUnits.filter(isUrgent);
  const unitsOf = ({ worker }) => urgent.filter((record) => record.worker === worker);
  const unitFault = (record) => {
    const more = unitsOf(record).length - 1;
    const words = ` ${faultWords(record)}${more ? `; that worker has ${counted(more, "more faulty unit")}` : ""}`;
    return [element("b", {}, record.unit), " of ", workerLink(record.worker, record.name), words, ...inJobs(record)];
  };
  // The line of an outvoted worker says all about a unit that is only known for these dissents.
  const isOutvoted = (record) => [...workers.outvoted.first, ...outvotedInBox].some(({ worker }) => worker === record.worker);
  const notable = urgent.filter((record) => isHeld(record) || record.wrong_rounds > 0 || !isOutvoted(record));
  const firstOfEach = [...new Set(notable.map(({ worker }) => worker))].map((key) => notable.find(({ worker }) => worker === key));
  const quarantine = (worker) => [...aboutWorker(worker, `is in quarantine: ${quarantineOf(worker).reason}`), ...inJobs(worker)];
  const failing = (worker) => aboutWorker(worker, `has ${failureWords(worker.failing)}`);
  const wrong = (worker) => [...aboutWorker(worker, `was ${faultsOf(worker).join(", ")}`), ...inJobs(worker)];
  return [
    ...lines(once(workers.quarantined), quarantine, "/workers?workers-show=quarantined", "in quarantine"),
    ...lines(once(workers.failing), failing, "/workers?workers-show=failing", "failing"),
    ...lines(once(selection(firstOfEach)), unitFault, "/workers?workers-show=faulty+units", "with faulty units"),
    ...lines(once(workers.outvoted), wrong, "/workers?workers-show=outvoted", "gave wrong answers"),
    // The box's answer may name a wrong worker before the gateway's selections do.
    ...once(selection(outvotedInBox)).first.map((worker) => aboutWorker(worker, "was outvoted")),
    ...lines(once(workers.missing), (worker) => aboutWorker(worker, "is missing"), "/workers?workers-show=missing", "missing"),
  ];
}

// A job gets one line too. A dispute that has outvoted a worker is that worker's trouble.
function jobLines({ jobs }) {
  const named = new Set();
  const once = (chosen) => unnamed(chosen, "job", named);
  const about = (job, text) => [jobLink(job.job, job.name), ...withCode(` ${text}`)];
  const ending = (job) => about(job, job.conclusion ? `– ${job.conclusion.sentence}` : "is incomplete");
  const waiting = (job) => `is waiting: ${job.progress.waiting}`;
  const dispute = (job) => about(job, job.progress.waiting ? `has a dispute, and ${waiting(job)}` : "has a dispute");
  return [
    ...lines(jobs.ended_badly, ending, "/jobs?jobs-show=ended+badly", "ended badly"),
    ...lines(once(jobs.in_dispute), dispute, "/jobs?jobs-show=disputed", "disputed"),
    ...lines(once(jobs.stuck), (job) => about(job, waiting(job)), "/jobs?jobs-show=waiting", "waiting"),
  ];
}

export function warningLines({ error, warnings }) {
  if (error) return [[`The cluster cannot be read: ${error.message}`]];
  // The banner above the view has the warning about an outage.
  return warnings.filter(({ title }) => !isStale() || title !== "state not current").map(({ title, details }) => [`Coordinator: ${title}: ${details}`]);
}

function troubles(cluster) {
  const { workers, peers } = cluster;
  // The coordinator warns of a member that is away.
  const missingSpares = peers.filter((peer) => peer.role === "spare" && isPeerMissing(peer));
  const hindered = peers.filter((peer) => peer.obstacle !== null && !isPeerMissing(peer));
  return [
    ...warningLines(cluster),
    ...!isStale() && !workers.here ? [["No worker is here, so nothing can be computed"]] : [],
    ...workerLines(cluster),
    ...jobLines(cluster),
    ...lines(selection(missingSpares), ({ words }) => [`Peer ${words.name} is missing`], "/coordinators?peers-show=missing", "peers missing"),
    ...lines(selection(hindered), ({ words }) => [`Peer ${words.name} ${words.obstacle}`], "/coordinators?peers-show=with+an+obstacle", "peers with an obstacle"),
  ];
}

// The line for a cluster without troubles. It is green only if the rest of the view shows no bad news, however old.
function calm(at) {
  const badNews = ":is(#answer, #earlier, #jobs, #machines) :is(.bad, .unsure)";
  const hasBadNews = at("attention").closest("#view")?.querySelector(badNews);
  if (hasBadNews) return element("li", { class: "quiet" }, "The cluster needs no attention, but not all results here are good.");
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
    const found = cluster.error ? warningLines(cluster) : troubles(cluster);
    patch(at("attention"), found.length || isStale() || !cluster.isComplete ? found.map((line) => element("li", {}, ...line)) : [calm(at)]);
    say(at("attention-title"), found.length ? "Needs attention" : "The cluster");
    at("first-worker").hidden = isStale() || cluster.workers?.here !== 0;
  };
}
