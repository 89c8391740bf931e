// Shows the votes on a job's undecided tasks as they go: a row for each answer, which its ballots fill up to the bar.

import { json } from "./api.js";
import { coloured, element, patch, say, workerLink } from "./elements.js";
import { withoutStatement } from "./subject.js";
import { counted } from "./words.js";

const POLL_MS = 250;
// The maximum number of ballots, of audits and of empty places that are drawn in a row.
const PLACES_MAX = 12;
// The votes of a longer job change too quickly to be read aloud, or to be followed to their end.
const TASKS_SPOKEN_MAX = 16;

// An answer keeps this name when another one overtakes it.
const label = ({ voters }) => `The answer of ${voters[0].name}`;

function count({ ballots, ballots_needed, audits, audits_needed, audits_failed, standing }) {
  const words = standing
    ? [standing, `with ${counted(ballots, "ballot")}${audits ? ` and ${counted(audits, "audit")}` : ""}`]
    : [`${ballots} of ${counted(ballots_needed, "ballot")}`, ...audits_needed ? [`${audits} of ${counted(audits_needed, "audit")}`] : []];
  return [...words, ...audits_failed ? [`rejected by ${counted(audits_failed, "audit")}`] : []].join(", ");
}

function row(answer) {
  const { voters, ballots, ballots_needed, audits, audits_needed, standing } = answer;
  const cast = (...content) => element("li", { class: "cast" }, ...content);
  const places = (length, make) => Array.from({ length: Math.min(PLACES_MAX, length) }, make);
  const colour = { accepted: "agreed", outvoted: "bad" }[standing] ?? "open";
  return element("div", { class: `side ${colour}`, "data-key": `${label(answer)} ${colour}` },
    element("p", {}, element("b", {}, label(answer)), `: ${count(answer)}`),
    element("ul", { "data-key": "ballots" },
      ...voters.slice(0, PLACES_MAX).map(({ worker, name, operator, engine, formula }) =>
        cast(element("b", { title: name }, standing === "outvoted" ? workerLink(worker, name) : name), element("small", {}, `${operator}, ${engine}, ${formula}`))),
      ...ballots > PLACES_MAX ? [cast(`${ballots - PLACES_MAX} more`)] : [],
      ...places(audits, () => cast(element("b", {}, "audit passed"))),
      ...places(ballots_needed - ballots + Math.max(0, audits_needed - audits), () => element("li", { "aria-hidden": true }))));
}

function draw({ task, summary, answers, computing }, subject) {
  const waiting = computing?.length ? `Computing: ${computing.map(({ name }) => name).join(", ")}` : "Waiting for a worker";
  return element("div", { class: "vote", "data-key": task },
    element("h3", {}, `Task ${task}: ${withoutStatement(summary, subject)}`, ...answers.length > 1 ? [" ", coloured("(disputed)", "bad")] : []),
    ...answers.map(row),
    ...computing ? [element("p", { class: "quiet" }, waiting)] : []);
}

function show(at, votes, tasks, subject) {
  at("vote-section").hidden = !votes.length;
  patch(at("open-votes"), votes.map((vote) => draw(vote, subject)));
  const spoken = tasks <= TASKS_SPOKEN_MAX ? votes[0]?.answers ?? [] : [];
  say(at("vote-spoken"), spoken.map((answer) => `${label(answer)}: ${count(answer)}.`).join(" "));
}

// Gives a task of a report the form of an open vote. The bar stands where the accepted answer has reached it.
function ended({ index, summary, digest, ballots }, quorum) {
  const timely = ballots.filter(({ late }) => !late).sort((one, other) => one.replica - other.replica);
  const cast = timely.filter(({ audit }) => !audit);
  const answers = [...new Set(cast.map((ballot) => ballot.digest))].map((own) => {
    const voters = cast.filter((ballot) => ballot.digest === own).map(({ worker, name, domain }) => ({ worker, name, ...domain }));
    const audited = (result) => timely.filter(({ audit, standing }) => audit?.outcome === own && standing === result).length;
    const standing = own === digest ? "accepted" : digest ? "outvoted" : "not accepted";
    return { voters, ballots: voters.length, audits: audited("passes"), audits_failed: audited("rejects"), standing };
  }).sort((one, other) => (other.standing === "accepted") - (one.standing === "accepted") || other.ballots - one.ballots);
  const [first] = answers;
  const bar = digest ? first.ballots + first.audits : Math.max(quorum, first.ballots + first.audits + 1);
  const upToBar = (answer) => ({ ...answer, ballots_needed: bar - answer.audits, audits_needed: 0 });
  return { task: index, summary, answers: answers.map(upToBar) };
}

// Shows how the votes on the `followed` tasks of a finished job have ended, and the first few that accepted nothing.
export async function showEndedVotes(at, { job_id, tasks, policy, first_unaccepted, subject }, followed) {
  const wanted = [...new Set([...tasks <= TASKS_SPOKEN_MAX ? followed : [], ...first_unaccepted.map(({ index }) => index)])].sort((one, other) => one - other);
  // A task of an abandoned job may have no verdict.
  const read = (index) => json(`jobs/${job_id}/tasks/${index}`).catch((error) => error.status === 404 ? { ballots: [] } : Promise.reject(error));
  const voted = (await Promise.all(wanted.map(read))).filter(({ ballots }) => ballots.some(({ audit, late }) => !audit && !late));
  show(at, voted.map((task) => ended(task, policy.quorum)), tasks, subject);
}

// Polls the open votes of a job until the signal `over` fires, and calls `onShown` with their tasks.
export async function followVotes(at, status, over, onShown) {
  // A failure is reported by the poll of the cluster.
  const votes = await json(`jobs/${status.job}/open-votes`).catch(() => []);
  if (over.aborted) return;
  const { progress: { tasks }, subject, hasStrip } = status;
  // A strip already shows which parts are under way.
  if (hasStrip) {
    show(at, votes.filter(({ answers }) => answers.length > 1), tasks, subject);
  } else if (votes.length) {
    show(at, votes, tasks, subject);
    onShown(votes.map(({ task }) => task));
  }
  setTimeout(followVotes, document.hidden ? 10 * POLL_MS : tasks > TASKS_SPOKEN_MAX ? 4 * POLL_MS : POLL_MS, at, status, over, onShown);
}
