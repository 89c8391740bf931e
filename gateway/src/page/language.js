// Lets the user look up the forms, functions and constants of the language, which the gateway lists.

import { json } from "./api.js";
import { button, element, say, withCode } from "./elements.js";
import { counted, cutShort } from "./words.js";

const ANSWER_CHARS_MAX = 40;

function drawEntry({ usage, meaning, example, answer }, use) {
  return element("li", {},
    element("code", { class: "usage" }, usage),
    element("p", {}, ...withCode(meaning)),
    element("p", { class: "example" },
      button({ class: "chip writes", title: "Put it into the field" }, example, () => use(example)),
      element("code", { class: "reads" }, example),
      element("span", { class: "quiet" }, `→\u00a0${cutShort(answer, ANSWER_CHARS_MAX)}`)));
}

function drawGroup({ title, entries }, use) {
  return element("details", {},
    element("summary", {}, title, element("span", { class: "quiet" }, String(entries.length))),
    element("ul", {}, ...entries.map((entry) => drawEntry(entry, use))));
}

// Returns the entries that have all the words. Those whose name fits come first.
function matching(groups, text) {
  const words = text.split(/\s+/);
  const has = (title, { name, usage, meaning }) =>
    words.every((word) => `${name} ${usage} ${meaning} ${title}`.toLowerCase().includes(word));
  const rank = ({ name }) => name === text ? 0 : name.includes(text) ? 1 : 2;
  const found = groups.flatMap(({ title, entries }) => entries.filter((entry) => has(title, entry)));
  return found.toSorted((one, other) => rank(one) - rank(other));
}

// Returns the function that loads the table, unless it is loaded. `use(text)` puts an example into the field.
export function openLanguage(at, use) {
  let groups = null;
  let isLoading = false;

  function draw() {
    if (!groups) return;
    const text = at("function-search").value.trim().toLowerCase();
    const found = matching(groups, text);
    const drawn = text
      ? [element("ul", {}, ...found.map((entry) => drawEntry(entry, use)))]
      : groups.map((group) => drawGroup(group, use));
    at("functions").replaceChildren(...drawn);
    at("functions").scrollTop = 0;
    say(at("functions-found"), !text ? "" : found.length ? counted(found.length, "result") : "Nothing matches.");
  }

  at("function-search").addEventListener("input", draw);
  return async () => {
    if (groups || isLoading) return;
    isLoading = true;
    try {
      ({ groups } = await json("language"));
      draw();
    } catch (error) {
      say(at("functions-found"), error.message);
    }
    isLoading = false;
  };
}
