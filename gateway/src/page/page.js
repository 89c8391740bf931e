// Signs in, opens the view that the address names, and polls the cluster for it.

import { followAccess, isReadOnly, readAccess, readKey } from "./access.js";
import { addressOf } from "./address.js";
import { json, repeat } from "./api.js";
import { openCoordinators } from "./coordinators.js";
import { say } from "./elements.js";
import { watchForFiles } from "./files.js";
import { openJob } from "./job.js";
import { openJobs } from "./jobs.js";
import { showOutage } from "./outage.js";
import { openOverview } from "./overview.js";
import { go, route } from "./router.js";
import { useKeyInAddress } from "./session.js";
import { openValues } from "./values.js";
import { openWorker } from "./worker.js";
import { openWorkers } from "./workers.js";

// By the first part of the path: the view of all, and that of one item.
const VIEWS = {
  "": { all: openOverview },
  jobs: { all: openJobs, one: openJob },
  workers: { all: openWorkers, one: openWorker },
  coordinators: { all: openCoordinators },
  values: { all: openValues },
};

const summary = document.getElementById("summary");
const links = document.querySelectorAll("nav a");

// Reads the overview for the line at the top, and passes it to `update`, if there is one.
async function poll(update, closed) {
  const [overview, { outage }] = await Promise.all([json("overview").catch((error) => ({ error })), json("outage").catch(() => ({}))]);
  if (closed.aborted) return;
  showOutage(outage);
  if (!readKey() && !overview.error) readAccess();
  if (outage) {
    say(summary, "not current", "bad");
  } else if (overview.error) {
    say(summary, overview.error.message, "bad");
  } else {
    const { jobs, workers } = overview;
    say(summary, `${jobs.running.count} running, ${workers.here} of ${workers.count} workers here`, "");
  }
  update?.(overview);
}

function openView(path, closed) {
  const [, part, item] = path.split("/");
  const update = item ? VIEWS[part].one(decodeURIComponent(item), closed) : VIEWS[part].all(closed);
  for (const link of links) link.ariaCurrent = link.pathname !== addressOf(`/${part}`) ? null : item ? "true" : "page";
  repeat(() => poll(update, closed), closed, { interval_ms: 1_000 });
}

async function begin() {
  // The document's addresses are relative to the first view, and would lead elsewhere from the next.
  for (const link of links) link.setAttribute("href", link.pathname);
  await useKeyInAddress();
  await followAccess();
  route(openView);
  document.querySelector(isReadOnly() ? "#view h1" : "#view :is(#question, h1:not(.unseen))").focus();
  watchForFiles((files) => {
    if (isReadOnly()) return;
    if (!document.getElementById("box")) go(addressOf("/"));
    document.getElementById("box").dispatchEvent(new CustomEvent("files", { detail: files }));
  });
}

// An address with a key may be pasted into the open page.
addEventListener("hashchange", () => location.reload());
begin().catch((error) => say(summary, error.message, "bad"));
