// Draws the rates of votes and verdicts.

import { duration } from "./words.js";

// The last sample is of now. One that is younger than this may come from the same cached view, and would give a rate of 0.
const PERIOD_MS_MIN = 5_000;

// `samples` are of moments in the last hour, the oldest first.
export function showRates(at, samples) {
  const counts = samples.filter(({ age_ms }, index) => index === 0 || index === samples.length - 1 || age_ms >= PERIOD_MS_MIN);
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
  at("since").textContent = `${duration(from)} ago`;
}
