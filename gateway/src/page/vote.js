// Shows the votes on a job's undecided tasks as they go: a row for each answer, which its ballots fill up to the bar.

import { json } from "./api.js";
import { coloured, element, patch, say } from "./elements.js";
import { counted } from "./words.js";

const POLL_MS = 250;
// The maximum number of empty places that are drawn in a row.
const VACANCIES_MAX = 12;
// The votes of a longer job change too quickly to be read aloud.
const TASKS_SPOKEN_MAX = 16;

const label = (index) => `Answer ${String.fromCharCode(65 + index)}`;

function count({ ballots, ballots_needed, audits, audits_needed, standing }) {
  if (standing) return `${standing}, with ${counted(ballots, "ballot")}`;
  return `${ballots} of ${counted(ballots_needed, "ballot")}${audits_needed ? `, ${audits} of ${counted(audits_needed, "audit")}` : ""}`;
}

function row(answer, index) {
  const { voters, ballots, ballots_needed, standing } = answer;
  const ballot = ({ name, operator, engine, formula }) =>
    element("li", { class: "cast" }, element("b", {}, name), element("small", {}, `${operator}, ${engine}, ${formula}`));
  const more = ballots > voters.length ? [element("li", { class: "cast" }, `${ballots - voters.length} more`)] : [];
  const vacant = Array.from({ length: Math.min(VACANCIES_MAX, ballots_needed - ballots) }, () => element("li", { "aria-hidden": true }));
  const colour = { accepted: "good", outvoted: "bad" }[standing] ?? "votes";
  return element("div", { class: `side ${colour}`, "data-key": `${index} ${colour}` },
    element("p", {}, element("b", {}, label(index)), `: ${count(answer)}`),
    element("ul", { "data-key": "ballots" }, ...voters.map(ballot), ...more, ...vacant));
}

function draw({ task, summary, answers, computing }) {
  const waiting = computing.length ? `Computing: ${computing.map(({ name }) => name).join(", ")}` : "Waiting for a worker";
  return element("div", { class: "vote", "data-key": task },
    element("h3", {}, `Task ${task}: ${summary}`, ...answers.length > 1 ? [" ", coloured("(disputed)", "bad")] : []),
    ...answers.map(row),
    ...answers.some(({ standing }) => standing) ? [] : [element("p", { class: "quiet" }, waiting)]);
}

// Gives an accepted task of a report the form of an open vote.
function decided({ index, summary, digest, ballots }) {
  const cast = ballots.filter(({ audit, late }) => !audit && !late).sort((one, other) => one.replica - other.replica);
  const votersFor = (wanted) => cast.filter((ballot) => ballot.digest === wanted).map(({ name, domain }) => ({ name, ...domain }));
  const answers = [...new Set([digest, ...cast.map((ballot) => ballot.digest)])].map(votersFor).map((voters, place, [winners]) =>
    ({ voters, ballots: voters.length, ballots_needed: winners.length, standing: place ? "outvoted" : "accepted" }));
  return { task: index, summary, answers, computing: [] };
}

// Polls the open votes of a job until the signal `ended` fires. Returns the function that shows, from the job's
// verdicts, how the last of these votes ended.
export function followVotes(at, { job, progress }, ended) {
  let shown = [];
  function show(votes) {
    shown = votes;
    at("vote-section").hidden = !votes.length;
    patch(at("open-votes"), votes.map(draw));
    const spoken = progress.tasks <= TASKS_SPOKEN_MAX ? votes[0]?.answers ?? [] : [];
    say(at("vote-spoken"), spoken.map((answer, index) => `${label(index)}: ${count(answer)}.`).join(" "));
  }
  async function poll() {
    // A failure is reported by the poll of the cluster.
    const votes = await json(`jobs/${job}/open-votes`).catch(() => []);
    if (ended.aborted) return;
    if (votes.length) show(votes);
    setTimeout(poll, document.hidden ? 10 * POLL_MS : POLL_MS);
  }
  poll();
  return (verdicts) => show(verdicts.filter(({ index, digest }) => digest && shown.some(({ task }) => task === index)).map(decided));
}
