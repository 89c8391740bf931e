// Signs in, opens the view that the address names, and polls the cluster for it.

import { json } from "./api.js";
import { say } from "./elements.js";
import { watchForFiles } from "./files.js";
import { openJob } from "./job.js";
import { showOutage } from "./outage.js";
import { openOverview } from "./overview.js";
import { go, route } from "./router.js";
import { useKeyInAddress } from "./session.js";
import { openWorker } from "./worker.js";

// The number of newest jobs that are polled.
const JOBS_POLLED = 200;

const summary = document.getElementById("summary");

async function readCluster() {
  const paths = [`jobs?limit=${JOBS_POLLED}`, "workers", "members", "peers", "counts", "votes", "warnings"];
  const [jobs, workers, members, peers, counts, votes, warnings] = await Promise.all(paths.map(json));
  return { jobs, workers, members, peers, counts, votes, warnings, hasOlderJobs: jobs.length === JOBS_POLLED };
}

// The views of a job and of a worker show no more of the cluster than the line at the top.
const readCounts = async () => ({ counts: await json("counts?limit=1") });

// Passes what `read` returns to `update`, if there is one, until the signal `closed` fires.
async function poll(read, update, closed) {
  if (closed.aborted) return;
  const [cluster, { outage }] = await Promise.all([read().catch((error) => ({ error })), json("outage").catch(() => ({}))]);
  if (closed.aborted) return;
  showOutage(outage);
  if (outage) {
    say(summary, "not current", "bad");
  } else if (cluster.error) {
    say(summary, cluster.error.message, "bad");
  } else {
    const { running, alive, workers } = cluster.counts.at(-1);
    say(summary, `${running} running, ${alive} of ${workers} workers here`, "");
  }
  setTimeout(poll, document.hidden ? 10_000 : 1_000, read, update, closed);
  update?.(cluster);
}

async function begin() {
  await useKeyInAddress();
  route((path, closed) => {
    const job = path.match(/^\/jobs\/([^/]+)\/?$/)?.[1];
    const worker = path.match(/^\/workers\/([^/]+)\/?$/)?.[1];
    if (job) poll(readCounts, openJob(decodeURIComponent(job), closed), closed);
    else if (worker) poll(readCounts, openWorker(decodeURIComponent(worker), closed), closed);
    else poll(readCluster, openOverview(closed), closed);
  });
  watchForFiles((files) => {
    if (!document.getElementById("box")) go("/");
    document.getElementById("box").dispatchEvent(new CustomEvent("files", { detail: files }));
  });
}

// An address with a key may be pasted into the open page.
addEventListener("hashchange", () => location.reload());
begin().catch((error) => say(summary, error.message, "bad"));
