// The words and colours that several views share.

const STATES = { running: "running", correcting: "finishing", reconciled: "accepted", incomplete: "incomplete", abandoned: "abandoned" };

export const isOver = ({ state }) => state !== "running" && state !== "correcting";
export const stateWord = (progress) => progress.paused && !isOver(progress) ? "paused" : STATES[progress.state];
export const stateColour = ({ state }) => ({ reconciled: "good", incomplete: "bad" })[state] ?? "";

// Adds to each ballot of a report's task whether it is `right`: for the accepted answer, or an audit against another
// one. That is undefined if nothing was accepted.
export function judged({ digest, ballots }) {
  const isRight = ({ standing, audit }) => audit ? (standing === "passes") === (audit.outcome === digest) : standing === "agrees";
  return ballots.map((ballot) => ({ ...ballot, right: digest ? isRight(ballot) : undefined }));
}

export const agrees = ({ right }) => right === true;
export const dissents = ({ right }) => right === false;
export const voter = (ballot) => ballot.standing === "agrees" ? ballot.name : `${ballot.name} (${ballot.standing})`;
export const ballotColour = (ballot) => agrees(ballot) ? "good" : dissents(ballot) ? "bad" : "quiet";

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
