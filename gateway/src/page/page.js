// Whatever people wrote is put into the page as text, never as markup.
"use strict";

const at = (id) => document.getElementById(id);
const WORDS = { running: "running", correcting: "finishing", reconciled: "accepted", incomplete: "incomplete", abandoned: "abandoned" };
const FILES = ["value.txt", "report.json", "ballots.json", "certificate.quorate"];
const isOver = (state) => state !== "running" && state !== "correcting";

// How much of a value is shown, and how much is looked through at a time.
const SHOWN = 2_000;
const PIECE = 4 << 20;
// Of more tasks nobody's ballots are listed.
const TOLD = 10_000;

let chosen = null;
let events = null;

async function ask(path, options = {}) {
  const response = await fetch(path, options).catch(() => { throw new Error("the gateway does not answer"); });
  if (!response.ok) {
    const answer = await response.json().catch(() => ({}));
    throw new Error(answer.error ?? `${response.status} ${response.statusText}`);
  }
  return response;
}

const list = async (path) => (await ask(path)).json();

function cell(content, kind) {
  const cell = document.createElement("td");
  if (content instanceof Node) cell.append(content);
  else cell.textContent = content;
  if (kind) cell.className = kind;
  return cell;
}

function fill(id, rows) {
  at(id).replaceChildren(...rows.map((cells) => {
    const row = document.createElement("tr");
    row.append(...cells);
    return row;
  }));
}

function age(ms) {
  const units = [["d", 86_400], ["h", 3_600], ["min", 60], ["s", 1]];
  const seconds = Math.floor(ms / 1000);
  const [unit, size] = units.find(([, size]) => seconds >= size) ?? units[3];
  return `${Math.floor(seconds / size)} ${unit}`;
}

// The last votes, of whatever job.
function showVotes(votes, jobs) {
  const names = new Map(jobs.map(({ job, name }) => [job, name]));
  const says = (agrees) => agrees === null ? ["nothing was accepted", ""] : agrees ? ["agrees", "good"] : ["dissents", "bad"];
  at("votes-section").hidden = votes.length === 0;
  fill("last-votes", votes.filter((vote, place) => place < 12 || vote.agrees === false).slice(0, 18).map((vote) => [
    cell(vote.worker),
    cell(vote.operator),
    cell(vote.engine),
    cell(vote.formula),
    cell(`${names.get(vote.job) ?? vote.job.slice(0, 12)}, task ${vote.task + 1}`),
    cell(...says(vote.agrees)),
  ]));
}

// How long a job takes yet if it goes on as it went; nothing where that would be a guess.
function left({ permille, waiting }, age_ms) {
  return waiting || permille < 10 ? "" : `, ${age(age_ms * (1000 - permille) / permille)} left`;
}

const kindOf = (state) => ({ reconciled: "good", incomplete: "bad" })[state];

function showJobs(jobs) {
  // A click that has begun would be lost with its row.
  if (at("jobs").matches(":active")) return;
  const rows = jobs.filter((job) => job.name !== "ask" || (!isOver(job.progress.state) && job.age_ms > 1000));
  const focused = document.activeElement?.dataset?.job;
  fill("jobs", rows.map(({ job, name, progress, age_ms, outvoted }) => {
    const open = document.createElement("button");
    open.textContent = name;
    open.dataset.job = job;
    open.addEventListener("click", () => show(job, name));
    const done = progress.state === "running" ? ` ${Math.floor(progress.permille / 10)} %${left(progress, age_ms)}` : "";
    return [
      cell(open),
      cell((progress.paused ? "paused" : WORDS[progress.state]) + done, kindOf(progress.state)),
      cell(`${progress.accepted.toLocaleString()} of ${progress.tasks.toLocaleString()}`),
      cell(progress.disputes + (outvoted.length ? `; outvoted: ${outvoted.join(", ")}` : ""), progress.disputes || outvoted.length ? "bad" : ""),
      cell(age(age_ms)),
    ];
  }));
  // The list is made anew under the keyboard.
  if (focused) document.querySelector(`[data-job="${focused}"]`)?.focus();
}

function showWorkers(workers) {
  fill("workers", workers.map((worker) => [
    cell(worker.name),
    cell(worker.operator),
    cell(!worker.connected ? "gone" : worker.draining ? "draining" : worker.liveness, worker.liveness === "alive" ? "good" : "bad"),
    cell(worker.engines.join(", ")),
    cell(worker.ballots.toLocaleString()),
    cell(worker.dissents, worker.dissents ? "bad" : ""),
  ]));
}

function standing({ leads, reached, votes, behind }) {
  if (leads) return "leads";
  if (!reached) return "away";
  if (votes) return "follows";
  return behind ? "catches up" : "stands by";
}

function showMembers(members) {
  at("members-section").hidden = members.length === 0;
  fill("members", members.map((member) => [
    cell(member.address),
    cell(standing(member), member.reached ? "" : "bad"),
    cell(member.behind),
    cell(member.term),
  ]));
}

// `counts` are of moments in the last hour, the oldest first.
function showRates(counts) {
  const [{ age_ms: from }, ...later] = counts;
  // At first there is only now.
  if (!from) return;
  // The counts fall where a job or a worker is forgotten.
  const rates = (what) => later.map((count, index) => Math.max(0, count[what] - counts[index][what]) / Math.max(1, counts[index].age_ms - count.age_ms) * 1000);
  const curves = { votes: rates("votes"), verdicts: rates("verdicts") };
  const highest = Math.max(...curves.votes, ...curves.verdicts) || 1;
  const place = (count) => 1 - count.age_ms / from;
  const round = (rate) => rate.toLocaleString(undefined, { maximumSignificantDigits: 3 });
  for (const [what, values] of Object.entries(curves)) {
    // Each rate is that of the time since the count before.
    const points = values.flatMap((rate, index) => [counts[index], later[index]].map((count) => `${place(count)},${1 - rate / highest}`));
    at(`${what}-curve`).setAttribute("points", points.join(" "));
    at(what).textContent = `${round(values.at(-1))} ${what} a second, at most ${round(Math.max(...values))}`;
  }
  at("since").textContent = `${age(from)} ago`;
}

async function refresh() {
  try {
    if (!at("ready-made").length) {
      const names = await list("/api/v1/ready-made");
      at("ready-made").replaceChildren(...names.map((name) => new Option(name, name, name === "pi-digits", name === "pi-digits")));
    }
    const asked = ["jobs?limit=200", "workers", "members", "counts", "votes"];
    const [jobs, workers, members, counts, votes] = await Promise.all(asked.map((what) => list(`/api/v1/${what}`)));
    showJobs(jobs);
    showWorkers(workers);
    showMembers(members);
    showVotes(votes, jobs);
    showRates(counts);
    const { running } = counts.at(-1);
    const alive = workers.filter((worker) => worker.liveness === "alive").length;
    at("summary").textContent = `${running} running, ${alive} of ${workers.length} workers here`;
    at("summary").className = "";
  } catch (error) {
    at("summary").textContent = error.message;
    at("summary").className = "bad";
  }
  setTimeout(refresh, document.hidden ? 10_000 : 1_000);
}

function show(job, name) {
  at("job").hidden = false;
  at("job-title").textContent = name;
  at("job-result").hidden = true;
  follow(job);
  // It may lie below the screen, and the keyboard is to go on there.
  at("job-title").focus();
}

function follow(job) {
  chosen = job;
  events?.close();
  events = new EventSource(`/api/v1/jobs/${job}/events`);
  events.onerror = ({ target }) => {
    // A browser tries again by itself only where the connection broke.
    if (target.readyState === EventSource.CLOSED) setTimeout(() => chosen === job && target === events && follow(job), 3_000);
  };
  events.onmessage = ({ data }) => {
    const progress = JSON.parse(data);
    showProgress(progress);
    if (isOver(progress.state)) {
      events.close();
      showResult(job, progress.tasks).catch((error) => { at("job-state").textContent += `: ${error.message}`; });
    }
  };
}

function showProgress(progress) {
  const { state, accepted, tasks, disputes, corrections, waiting } = progress;
  const words = [WORDS[state], `${accepted.toLocaleString()} of ${tasks.toLocaleString()} tasks accepted`];
  if (disputes) words.push(`${disputes} disputed, ${corrections} corrected`);
  if (waiting) words.push(waiting);
  at("job-state").textContent = words.join("; ");
  at("job-progress").value = isOver(state) ? 1000 : progress.permille;
  at("job-actions").hidden = isOver(state);
}

async function showResult(job, tasks) {
  // The report of very many tasks is longer than a page can hold.
  const report = tasks > TOLD ? {} : await list(`/api/v1/jobs/${job}/files/report.json`);
  if (job !== chosen) return;
  at("worth").textContent = report.worth ?? "";
  const outvoted = (report.dissenters ?? []).map(({ name, where_first: [first] }) => `${name} was outvoted${first?.place ? `, first at ${first.place}` : ""}.`);
  const refused = (report.first_refused ?? []).map(({ run, reason }) => `Refused: ${run}: ${reason}.`);
  at("trouble").textContent = [...outvoted, ...refused].join(" ");
  const agrees = (ballot) => ballot.standing === "agrees";
  const ballots = report.verdicts?.flatMap((verdict) => verdict.ballots ?? []).sort((a, b) => agrees(a) - agrees(b)).slice(0, 50) ?? [];
  fill("ballots", ballots.map((ballot) => [
    cell(ballot.name),
    cell(ballot.domain.operator),
    cell(ballot.domain.engine),
    cell(ballot.domain.formula),
    cell(ballot.standing, ballot.standing === "agrees" ? "good" : "bad"),
  ]));
  at("files").replaceChildren(...FILES.flatMap((file) => {
    const link = document.createElement("a");
    link.href = `/api/v1/jobs/${job}/files/${file}`;
    link.download = file;
    link.textContent = file;
    return [link, " "];
  }));
  const value = await ask(`/api/v1/jobs/${job}/files/value.txt`, { headers: { Range: `bytes=0-${SHOWN - 1}` } })
    .then((response) => response.text()).catch(() => "");
  if (job !== chosen) return;
  at("value").textContent = value + (value.length === SHOWN ? "…" : "");
  at("job-result").hidden = false;
}

// Looks through the value piece by piece: it may have a thousand million digits.
async function find(job, wanted) {
  let before = "";
  for (let from = 0; ; from += PIECE) {
    const path = `/api/v1/jobs/${job}/files/value.txt`;
    const response = await fetch(path, { headers: { Range: `bytes=${from}-${from + PIECE - 1}` } });
    if (response.status === 416) return null;
    if (!response.ok) throw new Error((await response.json()).error);
    const text = before + await response.text();
    const place = text.indexOf(wanted);
    if (place >= 0) return { place: from - before.length + place, around: text.slice(Math.max(0, place - 30), place + wanted.length + 30) };
    if (text.length - before.length < PIECE) return null;
    before = text.slice(-(wanted.length - 1) || text.length);
  }
}

at("search").addEventListener("submit", async (event) => {
  event.preventDefault();
  const wanted = at("digits").value.trim();
  if (!wanted) return;
  at("found").textContent = "looking";
  try {
    const found = await find(chosen, wanted);
    if (!found) {
      at("found").textContent = "not in it";
      return;
    }
    at("found").textContent = `at character ${(found.place + 1).toLocaleString()}`;
    const [before, ...after] = found.around.split(wanted);
    const mark = document.createElement("mark");
    mark.textContent = wanted;
    at("value").replaceChildren(`…${before}`, mark, `${after.join(wanted)}…`);
  } catch (error) {
    at("found").textContent = error.message;
  }
});

at("submit").addEventListener("submit", async (event) => {
  event.preventDefault();
  const name = at("ready-made").value;
  try {
    const body = JSON.stringify({ name });
    const { job } = await (await ask("/api/v1/jobs", { method: "POST", headers: { "Content-Type": "application/json" }, body })).json();
    at("submitted").textContent = "";
    show(job, name);
  } catch (error) {
    at("submitted").textContent = error.message;
  }
});

at("stop").addEventListener("click", () => {
  ask(`/api/v1/jobs/${chosen}/stop`, { method: "POST" }).catch((error) => { at("job-state").textContent = error.message; });
});

async function begin() {
  const key = location.hash.slice(1);
  if (key) {
    // The key is not to stay in the history.
    history.replaceState(null, "", "/");
  }
  try {
    if (key) await ask("/session", { method: "POST", headers: { Authorization: `Bearer ${key}` } });
  } catch (error) {
    at("summary").textContent = error.message;
    return;
  }
  refresh();
}

// An address with a key that is pasted into the open page.
addEventListener("hashchange", () => location.reload());
begin();
