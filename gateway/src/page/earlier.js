// Lists the earlier questions with their answers, and the definitions that serve the next ones.

import { post } from "./api.js";
import { button, element, patch, say } from "./elements.js";
import { drawProgress, drawReading, isOpen, leadOf } from "./entry.js";
import { definitionsInForce, entries, isKept, keepEntries, removeDefinition } from "./notebook.js";
import { counted, cutShort, dissents } from "./words.js";

// The list begins with this many questions, and with all that are open.
const FIRST_SHOWN = 5;
const LEAD_CHARS_MAX = 32;

// Says that an answer has more beside it than the list has room for.
function caveatsOf({ notes, result: { conclusion, ballots } }) {
  const all = [...new Set([...notes, ...conclusion.remarks])];
  const isBrief = all.length === 1 && all[0].length <= LEAD_CHARS_MAX;
  return [
    ...conclusion.presumed ? ["no proof"] : [],
    ...ballots.some(dissents) ? ["a worker was outvoted"] : [],
    ...isBrief || !all.length ? all : [counted(all.length, "note")],
  ];
}

function drawOutcome(entry) {
  if (isOpen(entry)) return drawProgress(entry);
  if (!entry.result) return element("p", { class: "outcome quiet" }, "no answer");
  const { text, colour, detail } = leadOf(entry.result);
  const remarks = [detail, ...caveatsOf(entry)].filter(Boolean);
  return element("p", { class: "outcome" },
    element("b", { class: colour }, entry.result.conclusion.kind === "value" ? cutShort(text, LEAD_CHARS_MAX) : text),
    element("small", { class: "quiet" }, remarks.join(" · ")));
}

function drawEntry(entry, isShown, recall) {
  const attributes = { class: "recall", "aria-current": isShown ? "true" : undefined };
  return element("li", { "data-key": entry.id },
    element("div", {},
      button(attributes, element("code", {}, entry.typed), () => recall(entry)),
      ...drawReading(entry)),
    drawOutcome(entry));
}

// Resolves to the gateway's error for these definitions, or to nothing if it takes them or does not answer.
function faultOf(lines) {
  const definitions = lines.map(({ text }) => text);
  const refusal = ({ status, message }) => status === 400 ? message : "";
  return post("parse", { expression: "0", definitions }).then(() => "", refusal);
}

// A definition that has lost a name would make the gateway refuse every question. Resolves to why the definition stays,
// or to an empty text.
async function removeUnlessUsed(index) {
  const lines = definitionsInForce();
  const fault = await faultOf(lines.toSpliced(index, 1));
  if (fault && !await faultOf(lines)) return `Remove the definition that uses this one first. Without it, ${fault}`;
  removeDefinition(lines[index]);
  return "";
}

// Returns the function that draws both lists, given the id of the entry that stands below the field. `recall(entry)`
// is called when the user chooses an earlier question.
export function openEarlier(at, recall) {
  let showsAll = false;
  let shownId = null;

  function drawDefinition({ text }, index) {
    const remove = async () => {
      at("question").focus();
      say(at("refusal"), await removeUnlessUsed(index));
    };
    return element("li", {},
      element("code", {}, text),
      button({ class: "plain", "aria-label": `Remove ${text}` }, "×", remove));
  }

  function draw() {
    const earlier = entries().filter(({ id }, index) => index > 0 || id !== shownId);
    const listed = earlier.filter((entry, index) => showsAll || index < FIRST_SHOWN || isOpen(entry));
    patch(at("earlier"), listed.map((entry) => drawEntry(entry, entry.id === shownId, recall)));
    at("earlier-section").hidden = !earlier.length;
    at("all-earlier").hidden = listed.length === earlier.length;
    say(at("all-earlier"), `Show all ${earlier.length}`);
    at("not-kept").hidden = isKept();
    patch(at("definitions"), definitionsInForce().map(drawDefinition));
    at("definitions").hidden = !definitionsInForce().length;
  }

  at("all-earlier").addEventListener("click", () => {
    showsAll = true;
    draw();
    at("earlier").children[FIRST_SHOWN].querySelector("button").focus();
  });
  at("clear-earlier").addEventListener("click", () => {
    keepEntries(isOpen);
    at("question").focus();
  });

  return (id) => {
    shownId = id;
    draw();
  };
}
