// The view at `/`: what needs attention, the box, the fleet, and the lists of jobs, workers, votes, coordinators, peers and shards.

import { json, watch } from "./api.js";
import { endedBadly, isMissing, isSound, isWaiting, openAttention, outvotedLinks, quarantineOf, wasWrong, workerWords } from "./attention.js";
import { openBox } from "./box.js";
import { drawRemarks, jobHeadline, reasonOf } from "./conclusion.js";
import { coloured, element, jobLink, mount, withCode, workerLink } from "./elements.js";
import { openFleet } from "./fleet.js";
import { addList, isNarrowed } from "./list.js";
import { isStale } from "./outage.js";
import { PEERS } from "./peers.js";
import { showRates } from "./rates.js";
import { SHARDS } from "./shards.js";
import { countWords, isHeld } from "./units.js";
import { ballotColour, duration, isDisputed, isOver, pace } from "./words.js";

// How often all jobs are read while the list is searched, filtered, sorted or paged.
const ALL_JOBS_INTERVAL_MS = 5_000;
// How often they are read otherwise, for the older jobs that need attention.
const ALL_JOBS_IDLE_INTERVAL_MS = 60_000;
const SHARDS_INTERVAL_MS = 2_000;

// A finished job's conclusion with its remarks, or how far an open one is.
function result(job) {
  const { progress, conclusion, age_ms } = job;
  const { text, colour } = jobHeadline(job);
  const detail = conclusion ? reasonOf(conclusion) : isOver(progress) ? "" : isStale() ? "when last known" : pace(progress, age_ms);
  const remarks = conclusion ? drawRemarks(conclusion) : [];
  return element("div", {}, element("b", { class: colour }, text), element("small", {}, ...withCode(detail)), ...remarks);
}

const JOBS = {
  name: "jobs",
  pageRows: 15,
  columns: {
    name: { value: ({ job, name }) => `${name} ${job}`, show: ({ job, name }) => jobLink(job, name) },
    result: { value: (job) => job.conclusion?.sentence ?? jobHeadline(job).text, show: result },
    accepted: {
      value: ({ progress }) => progress.accepted,
      show: ({ progress }) => `${progress.accepted.toLocaleString()} of ${(progress.tasks - progress.superfluous).toLocaleString()}`,
    },
    disputes: {
      value: ({ progress }) => progress.disputes,
      show: (job) => element("span", { class: isDisputed(job) ? "bad" : "" },
        job.progress.disputes, ...job.outvoted.length ? ["; outvoted: ", ...outvotedLinks(job)] : []),
    },
    age: { value: ({ age_ms }) => age_ms, show: ({ age_ms }) => duration(age_ms) },
    owner: { value: ({ owner }) => owner },
  },
  filters: {
    running: ({ progress }) => !isOver(progress),
    waiting: isWaiting,
    disputed: isDisputed,
    "ended badly": endedBadly,
    accepted: ({ progress }) => progress.state === "reconciled",
    incomplete: ({ progress }) => progress.state === "incomplete",
    abandoned: ({ progress }) => progress.state === "abandoned",
  },
};

const WORKERS = {
  name: "workers",
  pageRows: 15,
  columns: {
    name: { value: ({ name }) => name, show: ({ worker, name }) => workerLink(worker, name) },
    operator: { value: ({ operator }) => operator },
    is: { value: workerWords, show: (worker) => coloured(workerWords(worker), !isSound(worker) ? "bad" : isStale() ? "quiet" : "good") },
    "computes on": { value: ({ engines }) => engines.join(", ") },
    units: { value: ({ unitCounts }) => countWords(unitCounts) || "–" },
    ballots: { value: ({ ballots }) => ballots, show: ({ ballots }) => ballots.toLocaleString() },
    against: { value: ({ dissents }) => dissents, show: ({ dissents }) => coloured(dissents.toLocaleString(), dissents ? "bad" : "") },
  },
  filters: {
    here: (worker) => !isStale() && !isMissing(worker),
    missing: isMissing,
    quarantined: (worker) => quarantineOf(worker) || worker.faulty_units.some(isHeld),
    outvoted: wasWrong,
    "faulty units": ({ faulty_units }) => faulty_units.length > 0,
    "unknown units": ({ unitCounts }) => unitCounts.unknown > 0,
  },
};

const says = (vote) => vote.agrees === null ? "nothing was accepted" : vote.agrees ? "agrees" : "dissents";

const VOTES = {
  name: "last-votes",
  columns: {
    worker: { value: ({ worker }) => worker, show: ({ worker_key, worker }) => workerLink(worker_key, worker) },
    operator: { value: ({ operator }) => operator },
    engine: { value: ({ engine }) => engine },
    formula: { value: ({ formula }) => formula },
    job: {
      value: ({ name }) => name,
      show: ({ job, name, task, isListed }) => element("span", {}, isListed ? jobLink(job, name) : name, `, task ${task}`),
    },
    says: { value: says, show: (vote) => coloured(says(vote), ballotColour({ right: vote.agrees })) },
  },
};

function memberState({ leads, reached, votes, behind }) {
  if (leads) return "leads";
  if (!reached) return "away";
  if (isStale()) return "waits";
  if (votes) return "follows";
  return behind ? "catches up" : "stands by";
}

const MEMBERS = {
  name: "members",
  columns: {
    address: { value: ({ address }) => address },
    is: { value: memberState, show: (member) => coloured(memberState(member), member.reached ? "" : "bad") },
    behind: { value: ({ behind }) => isStale() ? "–" : behind },
    term: { value: ({ term }) => term },
  },
};

// The newest votes, and some older dissents.
function lastVotes({ votes, jobs }) {
  const names = new Map(jobs.map(({ job, name }) => [job, name]));
  return votes.filter((vote, place) => place < 12 || vote.agrees === false).slice(0, 18)
    .map((vote) => ({ ...vote, name: names.get(vote.job) ?? vote.job.slice(0, 12), isListed: names.has(vote.job) }));
}

// A question is listed only while it is slow.
const isListed = (job) => !(job.question ?? job.name === "ask") || (!isOver(job.progress) && job.age_ms > 1000);

// Opens the view, and returns the function that shows each poll of the cluster. The signal `closed` ends its checks.
export function openOverview(closed) {
  const at = mount("overview-view");
  document.title = "Quorate";
  const showAttention = openAttention(at);
  const loadReadyMade = openBox(at, closed, (outvoted) => {
    outvotedInBox = outvoted;
    showJobs();
  });
  const showFleet = openFleet(at, closed, () => {
    showWorkers();
    showJobs();
  });
  const setJobs = addList(at("jobs-section"), { ...JOBS, onChange: () => showJobs() });
  const setWorkers = addList(at("workers-section"), WORKERS);
  const setVotes = addList(at("votes-section"), VOTES);
  const setMembers = addList(at("members-section"), MEMBERS);
  const setPeers = addList(at("peers-section"), PEERS);
  const setShards = addList(at("shards-section"), SHARDS);
  const all = { readAt: -Infinity, jobs: [] };
  let latest = null;
  let outvotedInBox = [];
  let faultyUnits = [];

  // Returns the polled jobs, followed by the older ones.
  function knownJobs() {
    const { jobs, counts, hasOlderJobs } = latest;
    if (!hasOlderJobs) return jobs;
    const polled = new Set(jobs.map(({ job }) => job));
    const older = all.jobs.filter(({ job }) => !polled.has(job));
    const running = (some) => some.filter((job) => !isOver(job.progress)).length;
    const lacksRunning = counts.at(-1).running > running(jobs) || running(older) > 0;
    const interval = isNarrowed(JOBS.name) || lacksRunning ? ALL_JOBS_INTERVAL_MS : ALL_JOBS_IDLE_INTERVAL_MS;
    if (performance.now() - all.readAt > interval) {
      all.readAt = performance.now();
      json("jobs").then((read) => {
        all.jobs = read.sort((one, other) => one.age_ms - other.age_ms);
        showJobs();
      }, () => { all.readAt = -Infinity; });
    }
    // A job that leaves the polled ones stays as it was last seen.
    all.jobs = jobs.concat(older);
    return all.jobs;
  }

  function showWorkers() {
    const { faulty, counts } = showFleet(latest?.workers ?? []);
    faultyUnits = faulty;
    if (latest) setWorkers(latest.workers.map((worker) => ({ ...worker, unitCounts: counts.get(worker.worker) ?? {} })));
  }

  function showJobs() {
    if (!latest) return;
    const jobs = knownJobs().filter(isListed);
    setJobs(jobs);
    showAttention({ ...latest, jobs, outvotedInBox, faultyUnits });
  }

  // Only a leader lists the shards, and one of an earlier version has none.
  watch("shards", closed, (shards) => {
    at("shards-section").hidden = !shards.length;
    setShards(shards.error ? [] : shards);
  }, SHARDS_INTERVAL_MS);

  loadReadyMade();
  return (cluster) => {
    at("rates").hidden = isStale();
    for (const list of ["jobs", "workers", "votes", "members", "peers"]) {
      if (isStale() && cluster.error) at(`${list}-section`).hidden = true;
    }
    if (cluster.error) {
      latest = null;
      showAttention(cluster);
      return;
    }
    latest = cluster;
    loadReadyMade();
    showWorkers();
    setVotes(lastVotes(cluster));
    setMembers(cluster.members);
    setPeers(cluster.peers);
    showJobs();
    at("jobs-section").hidden = false;
    at("workers-section").hidden = false;
    at("votes-section").hidden = cluster.votes.length === 0;
    at("members-section").hidden = cluster.members.length === 0;
    at("peers-section").hidden = cluster.peers.length === 0;
    showRates(at, cluster.counts);
  };
}
