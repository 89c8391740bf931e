// The view at `/workers/NAME-OR-KEY`: a worker's state and load, its tasks, its units, its dissents over time, and its jobs.

import { watch } from "./api.js";
import { definitions, element, jobLink, mount, patch, say, setTitle, workerSearch } from "./elements.js";
import { drawHours } from "./hours.js";
import { addList } from "./list.js";
import { byteSize, drawCards, drawCores, memoryText, ratesText } from "./load.js";
import { addMap, countCells } from "./map.js";
import { failureWords, isSound, quarantineOf, workerWords } from "./standing.js";
import { openTimeline } from "./timeline.js";
import { RECORD_COLUMNS, conditionOf, faultWords, isFault, isHeld, isOfEngines, placeOf, rateColumn, rateWords, timeColumn, worstFirst } from "./units.js";
import { counted, moment } from "./words.js";

// The list of units has the others.
const FAULTS_NAMED_MAX = 4;

const cardWords = ({ card }) => [card?.model, card?.bus_address && `bus ${card.bus_address}`, card?.uuid && `UUID ${card.uuid}`].filter(Boolean);

const UNITS = {
  name: "units",
  pageRows: 5,
  columns: {
    unit: {
      value: (record) => [record.unit, ...cardWords(record)].join(" "),
      show: (record) => element("div", {}, record.unit, ...cardWords(record).map((words) => element("small", { class: "quiet" }, words))),
    },
    ...RECORD_COLUMNS,
    "first error": timeColumn("first_error_ms"),
    "last error": timeColumn("last_error_ms"),
    "last screening": {
      value: ({ screened_ms }) => screened_ms ?? 0,
      show: ({ verdict, screened_ms }) => screened_ms === null ? "–" : `${verdict}, ${moment(screened_ms)}`,
    },
  },
  filters: {
    faulty: (record) => isFault(conditionOf(record)),
    cores: ({ unit }) => unit.startsWith("core"),
    cards: ({ unit }) => unit.startsWith("gpu"),
  },
};

const HOURS = { name: "hours", pageRows: 5, columns: { "hour from": timeColumn("from_ms"), outvoted: rateColumn("dissents", "ballots") } };

const JOBS = {
  name: "jobs",
  columns: {
    name: { value: ({ name }) => name, show: ({ job, name }) => jobLink(job, name) },
    outvoted: rateColumn("dissents", "ballots"),
    "last ballot": timeColumn("last_ms"),
  },
};

// The worker's quarantine, its failures and its worst units, in sentences.
function troubles(worker, units) {
  const faulty = units.filter((record) => isFault(conditionOf(record)));
  const more = faulty.length - FAULTS_NAMED_MAX;
  return [
    ...quarantineOf(worker) ? [`It is in quarantine: ${quarantineOf(worker).reason}`] : [],
    ...worker.failing ? [`It has ${failureWords(worker.failing)}`] : [],
    ...faulty.slice(0, FAULTS_NAMED_MAX).map((record) => `${record.unit} ${faultWords(record)}`),
    ...more > 0 ? [`and ${counted(more, "more unit")}`] : [],
  ];
}

const facts = ({ worker, operator, engines, build, ballots, dissents }) =>
  definitions({ operator, "computes on": engines.join(", "), outvoted: rateWords(dissents, ballots), version: build, key: worker });

function loadFacts(worker) {
  const { load, memory_bytes, rates } = worker;
  if (!load) return definitions({ load: "not reported", rate: ratesText(rates) });
  return definitions({
    cores: drawCores(worker),
    cards: load.cards.length > 0 && element("div", {}, ...drawCards(worker)),
    memory: `${memoryText(worker)} in use${memory_bytes ? `; ${byteSize(memory_bytes)} for tasks` : ""}`,
    rate: ratesText(rates) || "–",
  });
}

// Opens the view, and returns the function that shows each poll of the cluster. The signal `closed` ends its requests.
export function openWorker(nameOrKey, closed) {
  const at = mount("worker-view", nameOrKey);
  const setMap = addMap(at("worker-map"), { isLinked: false }, closed);
  const setUnits = addList(at("worker-units"), UNITS);
  const setHours = addList(at("dissenting-hours"), HOURS);
  const setJobs = addList(at("worker-jobs"), JOBS);
  let shown = null;
  say(at("worker-title"), nameOrKey);

  // The words also depend on whether a leader answers, which a poll may tell later.
  const showState = () => shown && say(at("worker-state"), workerWords(shown), isSound(shown) ? "" : "bad");

  function showRefusal({ status, message }) {
    say(at("worker-state"), message, "bad");
    at("namesakes").hidden = status !== 409;
    at("namesakes").firstElementChild.href = workerSearch(nameOrKey);
  }

  function show({ worker, unavailable, units, hours, jobs }) {
    const sorted = worstFirst(units);
    const heldEngines = worker.standing.filter(({ quarantine }) => quarantine).map(({ engine }) => engine);
    const cells = units.toSorted((one, other) => placeOf(one.unit) - placeOf(other.unit))
      .map((record) => ({ unit: record.unit, condition: isOfEngines(record.unit, heldEngines) ? "failed" : conditionOf(record) }));
    setTitle(worker.name);
    say(at("worker-title"), worker.name);
    showState();
    patch(at("trouble"), troubles(worker, sorted).map((sentence) => element("li", {}, sentence)));
    patch(at("facts"), facts(worker));
    patch(at("load"), loadFacts(worker));
    for (const remedy of ["readmit", "end-rest"]) {
      say(at(remedy).querySelector("code"), `coordinator readmit ${worker.worker.slice(0, 8)}`);
    }
    say(at("no-units"), units.length ? "" : `No units are known: ${unavailable ?? "the worker has named none"}.`);
    at("namesakes").hidden = true;
    at("readmit").hidden = !quarantineOf(worker) && !units.some(isHeld);
    at("end-rest").hidden = (worker.failing?.rest_ms ?? null) === null;
    at("worker-units").hidden = !units.length;
    at("worker-past").hidden = Boolean(unavailable);
    at("dissenting-hours").hidden = !hours.some(({ dissents }) => dissents);
    setMap([{ worker: worker.worker, name: worker.name, cells, counts: countCells(cells) }]);
    setUnits(sorted);
    patch(at("hour-charts"), drawHours(hours));
    setHours(hours.filter(({ dissents }) => dissents).reverse());
    setJobs(jobs);
  }

  watch(`workers/${encodeURIComponent(nameOrKey)}`, closed, (answer) => {
    for (const part of ["worker-record", "worker-summary"]) at(part).hidden = Boolean(answer.error);
    shown = answer.worker;
    if (answer.error) showRefusal(answer.error);
    else show(answer);
  }, { interval_ms: 2_000 });
  openTimeline(at("timeline"), closed, { worker: nameOrKey });
  return showState;
}
