// The view at `/workers`: the list of workers with their load, and the map of all cores and cards.

import { coloured, element, mount, workerLink } from "./elements.js";
import { openFleet } from "./fleet.js";
import { addServedList } from "./list.js";
import { drawCards, drawCores, memoryText, ratesText } from "./load.js";
import { drawState, failureWords } from "./standing.js";
import { countWords } from "./units.js";

function drawStateAndFailure(worker) {
  if (!worker.failing) return drawState(worker);
  return element("div", {}, drawState(worker), element("small", { class: "failure" }, failureWords(worker.failing)));
}

// `unitCounts(key)` maps the conditions of a worker's units to their numbers.
const listOfWorkers = (unitCounts) => ({
  name: "workers",
  pageRows: 15,
  columns: {
    name: { show: ({ worker, name }) => workerLink(worker, name) },
    operator: { show: ({ operator }) => operator },
    is: { show: drawStateAndFailure },
    cores: { show: drawCores },
    cards: { show: (worker) => worker.load?.cards.length ? element("div", {}, ...drawCards(worker)) : "–" },
    memory: { show: memoryText },
    rate: { show: ({ rates }) => ratesText(rates) || "–" },
    "computes on": { show: ({ engines }) => engines.join(", ") },
    units: { show: ({ worker }) => countWords(unitCounts(worker)) || "–" },
    ballots: { show: ({ ballots }) => ballots.toLocaleString() },
    against: { show: ({ dissents }) => coloured(dissents.toLocaleString(), dissents ? "bad" : "") },
  },
  filterNames: ["here", "busy", "idle", "idle cards", "paused", "missing", "quarantined", "failing", "outvoted", "faulty units", "unknown units"],
});

// Opens the view. The signal `closed` ends its requests.
export function openWorkers(closed) {
  const at = mount("workers-view", "Workers");
  addServedList(at("workers-section"), listOfWorkers(openFleet(at, closed)), closed);
}
