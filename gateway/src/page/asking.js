// Takes a question from its entry in the notebook to its answer. The gateway abandons a question when its page leaves,
// so a search that takes long becomes a job, and any other question is asked again after a reload.

import { json, post, readPart, repeat, request } from "./api.js";
import {
  addEntry, announce, changeEntry, entries, entryWith, isRunningJob, storableTable, storageName,
} from "./notebook.js";
import { fingerprint, isOver } from "./words.js";

// A search that has no answer after this time is measured, and it waits as long again for that estimate.
const QUICK_MS = 1_000;
// A search whose estimate is below this time stays a question for so long.
const SHORT_S = 5;
const ANSWER_BYTES_MAX = 65_536;
const JOB_PACE = { interval_ms: 1_000 };

// For each question that this tab waits for, the controller that abandons it.
const pending = new Map();
// For each running job, its last status, or `{ error }` if that cannot be read.
const statuses = new Map();
// The entries whose estimate this tab has asked for.
const measured = new Set();

export const isPending = ({ id }) => pending.has(id);
export const statusOf = ({ id }) => statuses.get(id);

// The storage of a session belongs to one tab, and outlives a reload.
function unanswered() {
  try {
    return JSON.parse(sessionStorage.getItem(storageName())) ?? [];
  } catch {
    return [];
  }
}

function markUnanswered(id, isUnanswered) {
  const others = unanswered().filter((each) => each !== id && entryWith(each));
  try {
    sessionStorage.setItem(storageName(), JSON.stringify(isUnanswered ? [...others, id] : others));
  } catch {
    // The browser still asks before it leaves.
  }
}

// Resolves to undefined unless the promise is settled in time.
const within = (ms, promise) => Promise.race([promise, new Promise((resolve) => setTimeout(resolve, ms))]);

function jobOf({ expression, digits }) {
  const lines = [
    `name = "search-${fingerprint(expression).slice(0, 6)}"`,
    'kind = "expressions"',
    "[expressions]",
    `check = [${JSON.stringify(expression)}]`,
    ...digits ? [`agree_digits = ${digits}`] : [],
  ];
  return { job: `${lines.join("\n")}\n` };
}

// Has the gateway measure a search, and notes the estimate. Resolves to whether the search is known to be short.
async function measure(entry, signal) {
  measured.add(entry.id);
  const found = await post("check", jobOf(entry), signal).catch(() => null);
  if (!found) return false;
  const { estimated_s, may_end_early, may_grow } = found;
  changeEntry(entry.id, { estimate: { estimated_s, may_end_early, may_grow } });
  return estimated_s !== null && estimated_s < SHORT_S && !may_grow;
}

// Resolves to the answer of a search, or to undefined if the search is better a job.
async function quickAnswer(entry, asked) {
  const early = await within(QUICK_MS, asked);
  if (early) return early;
  const unneeded = new AbortController();
  asked.then(() => unneeded.abort(), () => {});
  const isShort = await within(QUICK_MS, measure(entry, unneeded.signal));
  return within(isShort ? 1000 * SHORT_S : 0, asked);
}

// Keeps what the page shows of the ballots: one for each worker and each of its standings.
function briefBallots(ballots) {
  const brief = ({ worker, name, standing, right, domain: { operator, engine, formula } }) =>
    [`${worker} ${standing}`, { worker, name, standing, right, domain: { operator, engine, formula } }];
  return [...new Map(ballots.map(brief)).values()];
}

function noteAnswer({ id, notes: earlierNotes }, answered) {
  const { job, answer, conclusion, worth, cards, notes, ballots, elapsed_ms, table } = answered;
  const result = { conclusion, worth, cards: cards?.summary, elapsed_ms, ballots: briefBallots(ballots) };
  if (table) result.table = storableTable(id, { ...table, count: table.rows.length });
  else Object.assign(result, cutAnswer(answer));
  changeEntry(id, { job, result, notes: [...new Set([...earlierNotes, ...notes])] });
}

const cutAnswer = (text) => ({ answer: text.slice(0, ANSWER_BYTES_MAX), isCut: text.length > ANSWER_BYTES_MAX });

async function pursue(entry) {
  const { id, expression, digits, mayBeLong } = entry;
  const stopped = new AbortController();
  const replaced = new AbortController();
  pending.set(id, stopped);
  markUnanswered(id, true);
  changeEntry(id, { error: undefined });
  try {
    const asked = post("ask", { expression, digits }, AbortSignal.any([stopped.signal, replaced.signal]));
    const answered = await (mayBeLong ? quickAnswer(entry, asked) : asked);
    if (answered) {
      noteAnswer(entry, answered);
    } else {
      replaced.abort();
      const { job } = await post("jobs", jobOf(entry));
      changeEntry(id, { job });
      if (stopped.signal.aborted) await stopJob(job);
    }
    markUnanswered(id, false);
  } catch (error) {
    // A request also breaks without a status when its page leaves.
    markUnanswered(id, !stopped.signal.aborted && !error.status);
    changeEntry(id, { error: stopped.signal.aborted ? "You have stopped this question." : error.message });
  }
  pending.delete(id);
  announce();
}

// Asks a question, unless it is being answered already. Returns the id of its entry.
export function ask({ typed, expression, notes, constant, mayBeLong, digits }) {
  const isSame = (entry) => entry.expression === expression && entry.digits === digits;
  const open = entries().find((entry) => isSame(entry) && (isPending(entry) || isRunningJob(entry)));
  if (open) return open.id;
  const id = addEntry({ typed, expression, notes, constant, mayBeLong, digits });
  pursue(entryWith(id));
  return id;
}

// Asks again what this tab was waiting for when it was reloaded.
export function resume() {
  for (const entry of unanswered().map(entryWith)) if (entry && !entry.job && !isPending(entry)) pursue(entry);
}

const stopJob = (job) => request(`/api/v1/jobs/${job}/stop`, { method: "POST" });

export async function stop({ id, job }) {
  if (job) await stopJob(job);
  else pending.get(id)?.abort();
}

async function resultOfJob({ job, conclusion }) {
  const { worth, cards, voters, elapsed_s } = await json(`jobs/${job}/summary`);
  // The conclusion quotes only the beginning of a value. A job that has ended badly may have none.
  const line = await readPart(job, "value.txt", 0, ANSWER_BYTES_MAX + 1).catch((error) => {
    if (error.status === 404 && conclusion.kind !== "value") return "";
    throw error;
  });
  const ballots = briefBallots(voters);
  const answer = cutAnswer(line.split(/[\t\n]/)[0]);
  return { ...answer, conclusion, worth, cards: cards?.summary, ballots, elapsed_ms: 1000 * elapsed_s };
}

async function readJob({ id, job }) {
  try {
    const status = await json(`jobs/${job}`);
    statuses.set(id, status);
    if (isOver(status.progress) && status.conclusion) changeEntry(id, { result: await resultOfJob(status) });
  } catch (error) {
    statuses.set(id, { error });
    if ([404, 410].includes(error.status)) changeEntry(id, { error: error.message });
  }
}

// Follows the notebook's running jobs until the signal `closed` fires. A reload may have interrupted an estimate.
export const followJobs = (closed, mayMeasure) => repeat(async () => {
  const running = entries().filter(isRunningJob);
  for (const entry of running) if (mayMeasure() && !entry.estimate && !measured.has(entry.id)) measure(entry);
  await Promise.all(running.map(readJob));
  if (running.length || pending.size) announce();
}, closed, JOB_PACE);

addEventListener("beforeunload", (event) => pending.size && event.preventDefault());
