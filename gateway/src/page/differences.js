// Shows where the answer of a dissenter parts from the accepted one.

import { element, patch, workerLink } from "./elements.js";
import { withoutStatement } from "./subject.js";
import { decimalIn } from "./words.js";

const DIFFERENCES_MAX = 3;

// Marks a decimal on a strip of all `decimals`.
function drawParting(decimal, decimals) {
  const equal = element("span", { class: "part settled" });
  const parting = element("span", { class: "part disputed" });
  equal.style.width = parting.style.left = `${100 * (decimal - 1) / decimals}%`;
  const words = `The first ${(decimal - 1).toLocaleString()} of ${decimals.toLocaleString()} decimals are the same.`;
  return [element("div", { class: "strip" }, element("div", { class: "parts" }, equal, parting)), element("p", { class: "quiet" }, words)];
}

function drawDifference({ worker, name, place, accepted, outvoted }, subject) {
  const words = [workerLink(worker, name), ` first differs at ${withoutStatement(place, subject)}`];
  if (!accepted) return [element("p", { class: "bad" }, ...words)];
  const same = [...accepted, ""].findIndex((sign, index) => sign !== outvoted[index]);
  const row = (who, text, kind) => element("tr", {},
    element("th", { scope: "row", class: kind }, who),
    element("td", {}, element("code", {}, text.slice(0, same), element("mark", { class: kind }, text.slice(same, same + 1)), text.slice(same + 1))));
  return [
    element("table", { class: "difference" },
      element("caption", {}, ...words),
      element("tbody", {}, row("accepted", accepted, "agreed"), row("outvoted", outvoted, "bad"))),
    ...decimalIn(place) <= subject.decimals ? drawParting(decimalIn(place), subject.decimals) : [],
  ];
}

// Each of `differences` has a `worker` with its `name`, a `place`, and perhaps the `accepted` and the `outvoted` text there.
export function showDifferences(at, differences, subject) {
  patch(at("differences"), differences.slice(0, DIFFERENCES_MAX).flatMap((difference) => drawDifference(difference, subject)));
}

// Returns the first difference that can be quoted of each dissenter in a report.
export const quotedDifferences = (dissenters) => dissenters.flatMap(({ worker, name, where_first }) => {
  const { place, excerpts } = where_first.find((dissent) => dissent.excerpts) ?? {};
  return excerpts ? [{ worker, name, place, ...excerpts }] : [];
});
