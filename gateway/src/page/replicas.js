// The words and colours of replicas, and the list of one task's replicas.

import { coloured, element, workerLink } from "./elements.js";
import { gauge, percent } from "./load.js";
import { briefDuration } from "./words.js";

// `mark` names the sign that a bar in this state gets.
export const REPLICA_STATES = {
  running: { words: "running" },
  voted: { words: "waits for the verdict" },
  agrees: { words: "agrees" },
  rejects: { words: "rejects a wrong answer" },
  dissents: { words: "dissents", colour: "bad", mark: "dissent" },
  corrected: { words: "dissented, and was corrected", colour: "bad", mark: "corrected" },
  equivocates: { words: "signed two answers", colour: "bad", mark: "dissent" },
  undecided: { words: "nothing was accepted", colour: "unsure", mark: "lost" },
  reported: { words: "reported" },
  cancelled: { words: "cancelled", colour: "quiet" },
  failed: { words: "failed", colour: "unsure", mark: "lost" },
  lost: { words: "lost with its worker", colour: "unsure", mark: "lost" },
};

// The class that gives an element the colour of a job. Questions and mixed jobs are grey.
export const tint = (colour) => `tint-${colour ?? "none"}`;

function drawState({ state, permille, phase }) {
  const { words, colour } = REPLICA_STATES[state];
  return permille === null ? coloured(words, colour) : gauge(permille, `${phase ?? words}, ${percent(permille)}`);
}

function drawReplica(replica, isLinked) {
  const { worker, name, place, formula, took_ms } = replica;
  const how = [place, ...formula === "direct" ? [] : [formula], briefDuration(took_ms)].join(", ");
  return element("li", { "data-key": worker },
    element("b", {}, isLinked ? workerLink(worker, name) : name), drawState(replica), element("small", { class: "quiet" }, how));
}

export function drawReplicas({ replicas, count }, { isLinked, shownMax = Infinity }) {
  const shown = replicas.slice(0, shownMax);
  const more = count > shown.length ? [element("li", { class: "quiet" }, `and ${(count - shown.length).toLocaleString()} more`)] : [];
  return element("ul", { class: "replicas", "data-key": "replicas" }, ...shown.map((replica) => drawReplica(replica, isLinked)), ...more);
}
