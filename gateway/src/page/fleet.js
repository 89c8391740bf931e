// The section on the fleet: the map of all units, and the list of the faulty ones.

import { watch } from "./api.js";
import { withCode, workerLink } from "./elements.js";
import { addList, compare } from "./list.js";
import { addMap, countCells } from "./map.js";
import { RECORD_COLUMNS, conditionOf, isOfEngines, placeOf, timeColumn, worstFirst } from "./units.js";
import { counted, duration } from "./words.js";

const FAULTY = {
  name: "units",
  pageRows: 5,
  columns: {
    worker: { value: ({ name }) => name, show: ({ worker, name }) => workerLink(worker, name) },
    unit: { value: ({ unit }) => unit },
    ...RECORD_COLUMNS,
    "last error": timeColumn("last_error_ms"),
  },
};

// Returns the records of all faulty units, each with its worker's `name`. The workers are polled more often than the
// fleet but name only their first few such units, so their records replace the fleet's.
export function faultyUnits(fleetWorkers, workers) {
  const named = (records, name) => records.map((record) => [`${record.worker} ${record.unit}`, { ...record, name }]);
  const records = new Map([
    ...fleetWorkers.flatMap(({ faulty, name }) => named(faulty, name)),
    ...workers.flatMap(({ faulty_units, name }) => named(faulty_units, name)),
  ]);
  return worstFirst([...records.values()]);
}

function groupOf(listed) {
  const { worker, name, faulty, quarantined_engines } = listed;
  const cells = [
    ...["pass", "unknown", "unscreened"].flatMap((condition) => listed[condition].map((unit) => ({ unit, condition }))),
    ...faulty.map((record) => ({ unit: record.unit, condition: conditionOf(record) })),
  ].map(({ unit, condition }) => ({ unit, condition: isOfEngines(unit, quarantined_engines) ? "failed" : condition, place: placeOf(unit) }));
  return { worker, name, cells: cells.sort((one, other) => one.place - other.place), counts: countCells(cells) };
}

// Says what the map does not show: the age of its verdicts, and the workers that it leaves out.
function remarksOn(fleetWorkers, groups, leftOut) {
  const oldest_ms = fleetWorkers.reduce((oldest, { screened_ms }) => Math.min(oldest, screened_ms ?? Infinity), Infinity);
  const silent = groups.filter(({ cells }) => !cells.length).length;
  return [
    oldest_ms < Infinity
      ? `The oldest verdict is ${duration(Math.max(0, Date.now() - oldest_ms))} old.`
      : "`coordinator screen` tests every core and card.",
    ...silent ? [`The map leaves out ${counted(silent, "worker")} whose units are not known.`] : [],
    ...leftOut ? [`In a cluster of this size, the map shows only the worst units, and leaves out ${counted(leftOut, "worker")}.`] : [],
  ].join(" ");
}

// Opens the section. Returns a function that takes a worker's key, and counts its units by their conditions.
export function openFleet(at, closed) {
  const setMap = addMap(at("fleet-map"), { isLinked: true }, closed);
  const setFaulty = addList(at("faulty-units"), FAULTY);
  let groups = [];
  watch("units?workers=brief", closed, ({ workers = [], workers_left_out, error, unavailable }) => {
    const faulty = faultyUnits(workers, []);
    const reason = error?.message ?? unavailable;
    groups = workers.map(groupOf).sort((one, other) => compare(one.name, other.name));
    at("fleet").hidden = !workers.length && !reason && !workers_left_out;
    at("faulty-units").hidden = !faulty.length;
    setFaulty(faulty);
    setMap(groups);
    at("fleet-remarks").replaceChildren(...withCode(reason ? `No units are known: ${reason}.` : remarksOn(workers, groups, workers_left_out)));
    at("fleet-remarks").className = error ? "unsure" : "quiet";
  }, { bytesPerSecond: 50_000 });
  return (key) => groups.find(({ worker }) => worker === key)?.counts ?? {};
}
