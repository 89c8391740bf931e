// The view at `/jobs/NAME-OR-ID`: a job's progress and votes, and then its verdict, answer and files.

import { addressOf } from "./address.js";
import { fileAddress, filePath, json, request, watch } from "./api.js";
import { drawCircle } from "./circle.js";
import { drawBounds, explanation, jobHeadline } from "./conclusion.js";
import { quotedDifferences, showDifferences } from "./differences.js";
import { drawDownloads } from "./downloads.js";
import { coloured, element, mount, patch, say, setTitle, visible, withCommas, workerLink } from "./elements.js";
import { addPagedList } from "./list.js";
import { ratesText } from "./load.js";
import { isStale } from "./outage.js";
import { drawReplicas, tint } from "./replicas.js";
import { showScreening } from "./screening.js";
import { drawStrip } from "./strip.js";
import { drawStatements, withoutStatement } from "./subject.js";
import { openTimeline } from "./timeline.js";
import { showValue } from "./value.js";
import { followVotes, showEndedVotes } from "./vote.js";
import { ballotColour, counted, dissents, duration, hasShare, isOver, pace, searchesOf, stateWord, voter } from "./words.js";

const RETRY_MS = 3_000;

const seconds = (value) => `${value.toLocaleString(undefined, { maximumSignificantDigits: 3 })} s`;
const verdictOf = ({ verdict, reason, disputed }) => `${verdict}${disputed ? ", disputed" : ""}${reason ? `: ${reason}` : ""}`;

// Only a dissenter is a link, because a page of tasks names hundreds of voters.
const drawVoter = (ballot, text) => dissents(ballot) ? workerLink(ballot.worker, text) : text;

function votesOf({ ballots, ballot_count }) {
  const named = withCommas(ballots.map((ballot) => coloured(drawVoter(ballot, voter(ballot)), ballotColour(ballot))));
  return element("span", {}, ...named, ballot_count > ballots.length ? ` and ${ballot_count - ballots.length} more` : "");
}

const listOfTasks = (subject) => ({
  name: "tasks",
  columns: {
    task: { show: ({ index }) => index },
    computes: { show: ({ summary }) => withoutStatement(summary, subject) },
    verdict: { show: (task) => coloured(verdictOf(task), task.verdict === "accepted" ? "agreed" : "bad") },
    votes: { show: votesOf },
    took: { show: ({ elapsed_s }) => seconds(elapsed_s) },
  },
  filterNames: ["disputed", "not accepted"],
});

const BALLOTS = {
  name: "ballots",
  pageRows: 10,
  columns: {
    worker: { show: ({ worker, name }) => workerLink(worker, name) },
    operator: { show: ({ domain }) => domain.operator },
    engine: { show: ({ domain }) => domain.engine },
    formula: { show: ({ domain }) => domain.formula },
    task: { show: ({ task }) => task },
    says: { show: (ballot) => coloured(ballot.standing, ballotColour(ballot)) },
  },
};

function showStatus(at, status) {
  const { progress, conclusion } = status;
  const { accepted, tasks, superfluous, search, disputes, corrections, waiting } = progress;
  const words = [`${accepted.toLocaleString()} of ${tasks.toLocaleString()} tasks accepted`];
  if (progress.state !== "reconciled") words.unshift(stateWord(progress));
  if (superfluous) words.push(`${superfluous.toLocaleString()} not needed`);
  if (search?.count && !status.hasStrip) words.push(`hits so far: ${search.count.toLocaleString()}`);
  if (search?.refusal) words.push(`${search.refusal}; looking on for a counterexample`);
  if (disputes) words.push(`${disputes} disputed, ${corrections} corrected`);
  if (waiting) words.push(waiting);
  const { text, colour } = jobHeadline(status);
  say(at("verdict"), text, colour);
  patch(at("conclusion"), conclusion ? explanation(conclusion, status.subject) : drawBounds(status));
  say(at("job-state"), words.join("; "));
  at("job-progress").value = progress.permille;
  at("job-progress").hidden = !hasShare(progress) || Boolean(status.hasStrip);
  at("interim").hidden = isOver(progress) || !searchesOf(progress).some(({ settled }) => settled);
  at("interim-certificate").href = `${fileAddress(status.job, "certificate.quorate")}?interim=true`;
  at("interim-report").href = `${fileAddress(status.job, "report.html")}?interim=true`;
  at("stop").hidden = isOver(progress);
}

function showSubject(at, subject) {
  // The job file repeats the statements, or only names their file.
  if (subject.statement_count && !at("statements").children.length) at("job-details").open = false;
  patch(at("statements"), drawStatements(subject));
}

// Shows what the leader knows of an open job. `work` is absent if no leader tells it.
function showWork(at, work) {
  const { subject, strip, tasks = [], colour } = work ?? {};
  const which = strip && subject.statement_count > 1 ? [element("p", {}, "Now searching ", element("code", {}, strip.statement))] : [];
  const drawTask = (task) => element("div", { "data-key": "task" },
    element("h3", {}, `Task ${task.task}: ${withoutStatement(task.summary, subject)}`), drawReplicas(task, { isLinked: true }));
  at("job-strip").className = at("job-replicas").className = tint(colour);
  patch(at("job-strip"), strip ? [...which, ...drawStrip(strip, { isBrief: false })] : []);
  patch(at("job-replicas"), tasks.map(drawTask));
  at("replicas-section").hidden = !tasks.length;
  if (!work) return;
  showSubject(at, subject);
  showDifferences(at, work.differences, subject);
}

async function showQuestion(at, job) {
  say(at("job-check"), history.state?.checked ?? "");
  say(at("job-file"), await request(filePath(job, "job.toml")).then((response) => response.text()).catch((error) => error.message));
  at("question-section").hidden = false;
}

async function showVotes(at, { job_id, tasks, lists_tasks, subject }) {
  if (!lists_tasks) {
    at("tasks-section").append(element("p", {}, `The votes on ${counted(tasks, "task")} are too many for this page; report.json has them.`));
    at("ballots-section").hidden = true;
    return;
  }
  const draw = (list) => addPagedList(at(`${list.name}-section`), list, (query) => json(`jobs/${job_id}/${list.name}?${new URLSearchParams(query)}`))();
  const [, ballots] = await Promise.all([listOfTasks(subject), BALLOTS].map(draw));
  at("ballots-section").hidden = ballots === 0;
}

async function showResult(at, status, followed) {
  const { job, submitted_ms } = status;
  const summary = await json(`jobs/${job}/summary`);
  const { dissenters, subject } = summary;
  // The report may have a late dissent that the status lacks.
  if (dissenters.length) status.outvoted = dissenters.map(({ name }) => name);
  status.subject = subject;
  showStatus(at, status);
  const outvoted = dissenters.map(({ worker, name, where_first: [first] }) =>
    element("span", {}, workerLink(worker, name), ` was outvoted${first?.place ? `, first at ${withoutStatement(first.place, subject)}` : ""}.`));
  const refused = (summary.first_refused ?? []).map(({ run, reason }) => `Refused: ${run}: ${reason}.`);
  const failed = summary.first_with_reason.slice(0, 3).map(({ index, reason }) => `Task ${index}: ${reason}`);
  const submitted = new Date(submitted_ms).toLocaleString();
  say(at("worth"), summary.worth);
  say(at("job-cards"), summary.cards?.summary ?? "");
  say(at("job-times"), `Submitted ${submitted}; took ${seconds(summary.elapsed_s)}, with ${seconds(summary.compute_s)} of computing.`);
  at("trouble").replaceChildren(...[...outvoted, ...refused, ...failed].map((line) => element("li", {}, line)));
  const stderr = summary.first_refused?.[0]?.stderr;
  if (stderr) at("trouble").children[outvoted.length].append(element("pre", { tabindex: 0 }, stderr));
  patch(at("circle"), drawCircle(summary.voters, summary.tasks));
  showSubject(at, subject);
  showDifferences(at, quotedDifferences(dissenters), subject);
  const [hasValue] = await Promise.all(summary.screening
    ? [showScreening(at, job, summary.screening)]
    : [showValue(at, job), showEndedVotes(at, summary, followed), showVotes(at, summary)]);
  const fileLink = (file) => element("a", { href: fileAddress(job, file), download: file }, file);
  at("files").replaceChildren(...[...summary.files, "job.toml"].map(fileLink));
  at("downloads").replaceChildren(...drawDownloads(job, summary.files));
  // The value says of any two sides that they agree if they cannot be told apart, whatever the statement claims.
  const isUndecided = status.conclusion?.lead === "undecided";
  at("value-section").hidden = isUndecided && subject.statement_count === 1;
  at("value-caveat").hidden = !status.conclusion?.answers?.agrees || Boolean(status.conclusion.presumed);
  at("value-option").hidden = !hasValue;
  at("job-result").hidden = false;
}

// Opens the view, and returns the function that shows each poll of the cluster. The signal `closed` ends its requests.
export function openJob(nameOrId, closed) {
  const at = mount("job-view", nameOrId);
  let status = null;
  let events = null;
  // The tasks whose open votes were shown last.
  let followed = [];
  const over = new AbortController();
  say(at("job-title"), nameOrId);
  closed.addEventListener("abort", () => events?.close());
  const retry = (action) => setTimeout(() => closed.aborted || action(), RETRY_MS);

  // The events carry no conclusion, so the job is read again until it has one.
  async function conclude() {
    if (status.conclusion) return;
    const { conclusion, outvoted } = await json(`jobs/${status.job}`).catch(() => status);
    Object.assign(status, { conclusion, outvoted });
    showStatus(at, status);
    if (!conclusion) retry(conclude);
  }

  function advance(progress) {
    status.progress = progress;
    showStatus(at, status);
    if (!isOver(progress)) return;
    events?.close();
    over.abort();
    showWork(at, null);
    conclude()
      .then(() => showResult(at, status, followed))
      .catch((error) => at("job-state").append(`: ${visible(error.message)}`));
  }

  function follow() {
    events = new EventSource(addressOf(`/api/v1/jobs/${status.job}/events`));
    events.onmessage = ({ data }) => advance(JSON.parse(data));
    // A browser tries again by itself only if the connection broke.
    events.onerror = ({ target }) => target.readyState === EventSource.CLOSED && retry(follow);
  }

  async function load() {
    try {
      status = await json(`jobs/${encodeURIComponent(nameOrId)}`);
    } catch (error) {
      say(at("job-state"), error.message, "bad");
      if (!(error.status < 500)) retry(load);
      return;
    }
    if (closed.aborted) return;
    status.submitted_ms = Date.now() - status.age_ms;
    setTitle(status.name);
    say(at("job-title"), status.name);
    at("job-state").className = "";
    advance(status.progress);
    showQuestion(at, status.job);
    openTimeline(at("timeline"), closed, { job: status.job });
    if (isOver(status.progress)) return;
    follow();
    const ended = AbortSignal.any([closed, over.signal]);
    followVotes(at, status, ended, (tasks) => { followed = tasks; });
    watch(`jobs/${status.job}/work`, ended, ({ work, rates = [] }) => {
      Object.assign(status, { rates, subject: work?.subject, hasStrip: Boolean(work?.strip) });
      showWork(at, work);
      showStatus(at, status);
    }, { interval_ms: 1_000 });
  }

  at("stop").addEventListener("click", () => {
    request(`/api/v1/jobs/${status.job}/stop`, { method: "POST" }).catch((error) => say(at("job-state"), error.message));
  });
  load();

  return () => {
    if (!status || isOver(status.progress)) return;
    const age_ms = Date.now() - status.submitted_ms;
    const words = isStale() ? ["its progress is not known"] : [pace(status.progress, age_ms), ratesText(status.rates)];
    say(at("job-times"), [`Submitted ${duration(age_ms)} ago`, ...words].filter(Boolean).join("; "));
  };
}
