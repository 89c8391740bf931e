// Shows the conclusion that the gateway gives for a job, a question or a certificate. The page draws none of its own.

import { element, withCode } from "./elements.js";
import { isStale } from "./outage.js";
import { reasonWithoutStatement } from "./subject.js";
import { isDisputed, isOver, pace, searchesOf, stateWord } from "./words.js";

// Each kind has a sign, so that none depends on its colour, and words for a sentence that begins with none.
const KINDS = {
  holds: { sign: "✓", words: "holds", colour: "good" },
  does_not_hold: { sign: "✗", words: "does not hold", colour: "bad" },
  value: { sign: "=", words: "computed", colour: "computed" },
  partly_failed: { sign: "!", words: "partly failed", colour: "bad" },
  undecided: { sign: "?", words: "undecided", colour: "unsure" },
};

// A statement that is not proven, but agrees to all digits or has a probable prime, is no warning.
const PRESUMED = { sign: "≈", colour: "computed" };

// A sentence begins with the answer, as in "wrong: the first wrong decimal is 12".
function split({ kind, sentence, lead, bounds: [bound] = [] }) {
  if (sentence === bound?.sentence) {
    const reason = sentence.slice(bound.finding.length).replace(/^, (and )?/, "");
    return { answer: bound.finding.replaceAll("`", ""), reason };
  }
  const [, answer = KINDS[kind].words, reason = sentence] = sentence.match(/^([a-z ]{1,20}): (.*)/s) ?? [];
  return { answer: lead ?? answer, reason };
}

// The part of the sentence that is not in the headline.
function reasonOf(conclusion) {
  const { answer, reason } = split(conclusion);
  const unsaid = conclusion.lead && reason.endsWith(`: ${answer}`) ? reason.slice(0, -`: ${answer}`.length) : reason;
  return conclusion.presumed ? `This is evidence, but no proof: ${unsaid}` : unsaid;
}

// Returns the `text` and `colour` of a conclusion's headline. It is not green above a worker's wrong answer.
export function headline(conclusion, hasDissent) {
  const { sign, colour } = conclusion.presumed ? PRESUMED : KINDS[conclusion.kind];
  return { text: `${sign}\u00a0${split(conclusion).answer}`, colour: hasDissent && colour === "good" ? "" : colour };
}

// Returns the headline of a job, which is its bound and its state while it has no conclusion.
export function jobHeadline(job) {
  if (job.conclusion) return headline(job.conclusion, isDisputed(job));
  const { state } = job.progress;
  if (state === "reconciled") return { text: "finished", colour: "unsure" };
  const [search, ...others] = isOver(job.progress) ? [] : searchesOf(job.progress);
  const which = others.length ? ` in one of ${others.length + 1} searches` : "";
  if (search?.settled) return { text: `settled up to ${search.settled}${which}, ${stateWord(job.progress)}`, colour: "" };
  return { text: stateWord(job.progress), colour: state === "incomplete" ? "bad" : "" };
}

// Returns a list of what was passed over or not checked in an array, which is empty if there is nothing.
export const drawRemarks = ({ remarks }) =>
  remarks.length ? [element("ul", { class: "remarks", "aria-label": "Remarks" }, ...remarks.map((remark) => element("li", {}, ...withCode(remark))))] : [];

// Returns the elements that follow the headline. If the `subject` of a job is given, it stands above them.
export const explanation = (conclusion, subject) =>
  [element("p", { class: "sentence" }, ...withCode(reasonWithoutStatement(reasonOf(conclusion), subject))), ...drawRemarks(conclusion)];

// Returns the elements that follow the headline of an open job: the bound of each search, if the job has several statements.
export function drawBounds({ progress, subject }) {
  const settled = searchesOf(progress).filter((search) => search.settled);
  const describe = (search) => `settled up to ${search.settled} in \`${search.statement}\``;
  return subject?.statement_count > 1 ? drawRemarks({ remarks: settled.map(describe) }) : [];
}

// Returns the headline and its explanation, for the box.
export function drawConclusion(conclusion, hasDissent) {
  const { text, colour } = headline(conclusion, hasDissent);
  return [element("p", { class: `answer ${colour}` }, text), ...explanation(conclusion)];
}

// A finished job's conclusion with its remarks, or how far an open one is.
export function drawResult(job) {
  const { progress, conclusion, age_ms } = job;
  const { text, colour } = jobHeadline(job);
  const detail = conclusion ? reasonOf(conclusion) : isOver(progress) ? "" : isStale() ? "when last known" : pace(progress, age_ms);
  const remarks = conclusion ? drawRemarks(conclusion) : [];
  return element("div", {}, element("b", { class: colour }, text), element("small", {}, ...withCode(detail)), ...remarks);
}
