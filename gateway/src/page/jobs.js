// The view at `/jobs`: the list of all jobs, the rates of the last hour, and the last votes.

import { watch } from "./api.js";
import { drawResult } from "./conclusion.js";
import { coloured, element, jobLink, mount, outvotedLinks, workerLink } from "./elements.js";
import { addList, addServedList } from "./list.js";
import { ratesText } from "./load.js";
import { isStale } from "./outage.js";
import { showRates } from "./rates.js";
import { ballotColour, duration, isDisputed } from "./words.js";

// The gateway takes a count at this interval.
const COUNTS_INTERVAL_MS = 10_000;

const JOBS = {
  name: "jobs",
  pageRows: 15,
  columns: {
    name: { show: ({ job, name }) => jobLink(job, name) },
    result: { show: drawResult },
    accepted: {
      show: ({ progress, rates }) => element("span", {},
        `${progress.accepted.toLocaleString()} of ${(progress.tasks - progress.superfluous).toLocaleString()}`, element("small", {}, ratesText(rates))),
    },
    disputes: {
      show: (job) => element("span", { class: isDisputed(job) ? "bad" : "" },
        job.progress.disputes, ...job.outvoted.length ? ["; outvoted: ", ...outvotedLinks(job)] : []),
    },
    age: { show: ({ age_ms }) => duration(age_ms) },
    owner: { show: ({ owner }) => owner },
  },
  filterNames: ["running", "waiting", "disputed", "ended badly", "accepted", "incomplete", "abandoned"],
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
      value: ({ job, job_name }) => job_name ?? job,
      show: ({ job, job_name, task }) => element("span", {}, job_name ? jobLink(job, job_name) : job.slice(0, 12), `, task ${task}`),
    },
    says: { value: says, show: (vote) => coloured(says(vote), ballotColour({ right: vote.agrees })) },
  },
};

// The newest votes, and some older dissents.
const lastVotes = (votes) => votes.filter((vote, place) => place < 6 || vote.agrees === false).slice(0, 12);

// Opens the view. The signal `closed` ends its requests.
export function openJobs(closed) {
  const at = mount("jobs-view", "Jobs");
  const setVotes = addList(at("votes-section"), VOTES);
  addServedList(at("jobs-section"), JOBS, closed);
  watch("votes", closed, (votes) => {
    at("votes-section").hidden = !votes.length;
    setVotes(votes.error ? [] : lastVotes(votes));
  });
  watch("counts", closed, (counts) => {
    at("rates").hidden = isStale() || Boolean(counts.error);
    if (!counts.error) showRates(at, counts);
  }, { interval_ms: COUNTS_INTERVAL_MS });
}
