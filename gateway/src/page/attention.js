// Lists what needs somebody's attention, or says that nothing does.

import { element, jobLink, outvotedLinks, patch, say, withCode, workerLink } from "./elements.js";
import { isStale } from "./outage.js";
import { isPeerMissing } from "./peers.js";
import { faultsOf, quarantineOf } from "./standing.js";
import { conditionOf, faultWords } from "./units.js";

// Each kind of trouble gets this many lines, and a link to the rest.
const LINES_MAX = 3;
// A unit needs attention for this long after its last error.
const RECENT_MS = 24 * 3_600_000;

const aboutWorker = ({ worker, name }, text) => ["Worker ", workerLink(worker ?? name, name), ` ${text}`];

// Gives a list the form of the gateway's selections.
const selection = (items) => ({ count: items.length, first: items.slice(0, LINES_MAX) });

function lines({ count, first }, describe, address, rest) {
  const more = count - first.length;
  const link = more > 0 ? [[element("a", { href: address }, `${more.toLocaleString()} more ${rest}`)]] : [];
  return [...first.map(describe), ...link];
}

// The box's answer may name a wrong worker before the gateway's selections do.
function outvotedInBoxOnly({ workers, outvotedInBox }) {
  const listed = [...workers.outvoted.first, ...workers.quarantined.first].map(({ worker }) => worker);
  return outvotedInBox.filter(({ worker }) => !listed.includes(worker)).slice(0, LINES_MAX);
}

export function warningLines({ error, warnings }) {
  if (error) return [[`The cluster cannot be read: ${error.message}`]];
  // The banner above the view has the warning about an outage.
  return warnings.filter(({ title }) => !isStale() || title !== "state not current").map(({ title, details }) => [`Coordinator: ${title}: ${details}`]);
}

function troubles(cluster) {
  const { jobs, workers, peers, faultyUnits } = cluster;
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
    ...lines(selection(faultyUnits.filter(isUrgent)), unitFault, "/workers?workers-show=faulty+units", "faulty units"),
    ...warningLines(cluster),
    ...!isStale() && !workers.here ? [["No worker is here, so nothing can be computed"]] : [],
    ...lines(workers.quarantined, quarantine, "/workers?workers-show=quarantined", "in quarantine"),
    ...lines(jobs.ended_badly, ending, "/jobs?jobs-show=ended+badly", "ended badly"),
    ...lines(jobs.disputed, dispute, "/jobs?jobs-show=disputed", "disputed"),
    ...lines(jobs.waiting, (job) => about(job, `is waiting: ${job.progress.waiting}`), "/jobs?jobs-show=waiting", "waiting"),
    ...lines(workers.outvoted, (worker) => aboutWorker(worker, `was ${faultsOf(worker).join(", ")}`), "/workers?workers-show=outvoted", "gave wrong answers"),
    ...outvotedInBoxOnly(cluster).map((worker) => aboutWorker(worker, "was outvoted")),
    ...lines(workers.missing, (worker) => aboutWorker(worker, "is missing"), "/workers?workers-show=missing", "missing"),
    ...lines(selection(missingSpares), ({ words }) => [`Peer ${words.name} is missing`], "/coordinators?peers-show=missing", "peers missing"),
    ...lines(selection(hindered), ({ words }) => [`Peer ${words.name} ${words.obstacle}`], "/coordinators?peers-show=with+an+obstacle", "peers with an obstacle"),
  ];
}

// The line for a cluster without troubles. It is green only if the rest of the view shows no bad news, however old.
function calm(at) {
  const hasBadNews = at("attention").closest("#view")?.querySelector(":is(#answer, #jobs, #machines) :is(.bad, .unsure)");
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
    at("first-worker").hidden = isStale() || cluster.workers?.here !== 0;
  };
}
