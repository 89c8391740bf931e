// The words and colours that several views share.

const STATES = { running: "running", correcting: "finishing", reconciled: "accepted", incomplete: "incomplete", abandoned: "abandoned" };

export const isOver = ({ state }) => state !== "running" && state !== "correcting";
export const stateWord = (progress) => progress.paused && !isOver(progress) ? "paused" : STATES[progress.state];
export const stateColour = ({ state }) => ({ reconciled: "good", incomplete: "bad" })[state] ?? "";

export const agrees = ({ standing }) => standing === "agrees" || standing === "passes";
export const dissents = (ballot) => !agrees(ballot) && ballot.standing !== "open";
export const voter = (ballot) => agrees(ballot) ? ballot.name : `${ballot.name} (${ballot.standing})`;
export const ballotColour = (ballot) => agrees(ballot) ? "good" : dissents(ballot) ? "bad" : "quiet";

// Gives one of the last votes the fields of a report's ballot.
export function ballotOf({ worker, operator, engine, formula, agrees }) {
  return { name: worker, worker, domain: { operator, engine, formula }, standing: agrees === null ? "open" : agrees ? "agrees" : "dissents" };
}

export const counted = (count, noun) => `${count.toLocaleString()} ${noun}${count === 1 ? "" : "s"}`;

export function duration(ms) {
  const units = [["d", 86_400], ["h", 3_600], ["min", 60], ["s", 1]];
  const seconds = Math.floor(ms / 1000);
  const [unit, size] = units.find(([, size]) => seconds >= size) ?? units[3];
  return `${Math.floor(seconds / size)} ${unit}`;
}

// The share that is done, and the time left at the same pace unless that would be a guess.
export function pace({ permille, waiting }, age_ms) {
  const left = waiting || permille < 10 ? "" : `, ${duration(age_ms * (1000 - permille) / permille)} left`;
  return `${Math.floor(permille / 10)} %${left}`;
}
