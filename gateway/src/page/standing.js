// Words how a worker stands: whether it is here and busy, and whether it was ever wrong.

import { coloured, element } from "./elements.js";
import { isStale } from "./outage.js";
import { isHeld } from "./units.js";
import { counted, duration } from "./words.js";

const UNITS_NAMED_MAX = 3;

export const quarantineOf = (worker) => worker.standing.find(({ quarantine }) => quarantine)?.quarantine;
const isMissing = (worker) => !isStale() && (!worker.connected || worker.liveness !== "alive");

// The ways in which a worker was caught, such as "outvoted 2 times".
export function faultsOf({ dissents, equivocations, standing }) {
  const failedAudits = standing.reduce((sum, { failed_audits }) => sum + failed_audits, 0);
  const counts = { "outvoted": dissents, "rejected by auditors": failedAudits, "caught signing two answers": equivocations };
  return Object.entries(counts).filter(([, count]) => count).map(([fault, count]) => `${fault} ${count === 1 ? "once" : counted(count, "time")}`);
}

// Says what a worker that keeps failing does, and why. The reason is the worker's own text.
export function failureWords({ tasks, reason, rest_ms }) {
  const rest = rest_ms === null ? "" : `, and rests for ${duration(rest_ms)}`;
  return `failed ${counted(tasks, "task")} that others completed${rest}: ${reason}`;
}

const wasWrong = (worker) => faultsOf(worker).length > 0;

export const isSound = (worker) =>
  !isMissing(worker) && !quarantineOf(worker) && !wasWrong(worker) && !worker.faulty_units.length && !worker.failing;

function workerState(worker) {
  if (isStale()) return quarantineOf(worker) ? "in quarantine" : "unknown";
  if (!worker.connected) return "gone";
  if (quarantineOf(worker)) return "in quarantine";
  if (worker.paused && worker.liveness === "alive") return "paused";
  if (worker.draining) return "draining";
  if (worker.liveness !== "alive") return worker.liveness;
  if (worker.failing) return worker.failing.rest_ms === null ? "failing" : "resting";
  return worker.leases || worker.rates.length ? "busy" : "idle";
}

// Names a worker's first faulty units, such as "core 1 in quarantine".
function unitFaultsOf({ faulty_units }) {
  const named = faulty_units.slice(0, UNITS_NAMED_MAX).map((record) => `${record.unit} ${isHeld(record) ? "in quarantine" : "with errors"}`);
  return faulty_units.length > UNITS_NAMED_MAX ? [...named, "and more"] : named;
}

export const workerWords = (worker) => [workerState(worker), ...faultsOf(worker), ...unitFaultsOf(worker)].join(", ");

export function drawState(worker) {
  const kind = !isSound(worker) ? "bad" : workerState(worker) === "busy" ? "good" : "quiet";
  const state = workerState(worker);
  return element("span", { class: kind }, quarantineOf(worker) ? coloured(state, "bad badge") : state, workerWords(worker).slice(state.length));
}
