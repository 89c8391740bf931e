// The words and colours that several views share.

const KEPT_END_CHARS = 10;
const STATES = { running: "running", correcting: "finishing", reconciled: "accepted", incomplete: "incomplete", abandoned: "abandoned" };

export const isOver = ({ state }) => state !== "running" && state !== "correcting";

export function stateWord(progress) {
  if (isOver(progress)) return STATES[progress.state];
  if (progress.paused) return "paused";
  return progress.waiting ? "waiting" : STATES[progress.state];
}

export const isDisputed = ({ progress, outvoted }) => progress.disputes > 0 || progress.dissenting_ballots > 0 || outvoted.length > 0;

// The gateway says of each ballot whether it is `right`. That is null if nothing was accepted.
export const agrees = ({ right }) => right === true;
export const dissents = ({ right }) => right === false;
export const voter = (ballot) => ballot.standing === "agrees" ? ballot.name : `${ballot.name} (${ballot.standing})`;
// Agreement is never green, because workers also agree on bad news.
export const ballotColour = (ballot) => agrees(ballot) ? "agreed" : dissents(ballot) ? "bad" : "quiet";

export const capitalised = (text) => text[0].toUpperCase() + text.slice(1);

export const counted = (count, noun) => `${count.toLocaleString()} ${noun}${count === 1 ? "" : "s"}`;

// Returns eight hexadecimal digits that tell texts apart, by FNV-1a. It is no cryptographic hash.
export function fingerprint(text) {
  const hash = [...text].reduce((sum, sign) => Math.imul(sum ^ sign.codePointAt(0), 0x01000193), 0x811c9dc5);
  return (hash >>> 0).toString(16).padStart(8, "0");
}

// Shortens an answer. A number keeps its size: its exponent, or the count of its digits. Of other numbers, such as
// fractions, a beginning would mislead, so their end stays too.
export function cutShort(answer, charsMax) {
  if (answer.length <= charsMax) return answer;
  const head = answer.slice(0, charsMax);
  if (/^-?\d+$/.test(answer)) return `${head}… (${answer.replace("-", "").length} digits)`;
  const [number, exponent = ""] = answer.match(/^≈?-?\d+\.\d+…?(e-?\d+)?$/) ?? [];
  if (number && head.includes(".")) return `${head.replace(/….*/, "")}…${exponent}`;
  return `${answer.slice(0, charsMax - KEPT_END_CHARS)} … ${answer.slice(-KEPT_END_CHARS)}`;
}

const MOMENTS = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

// `ms` counts from the Unix epoch.
export const moment = (ms) => MOMENTS.format(ms);

export function duration(ms) {
  const units = [["d", 86_400], ["h", 3_600], ["min", 60], ["s", 1]];
  const seconds = Math.floor(ms / 1000);
  const [unit, size] = units.find(([, size]) => seconds >= size) ?? units[3];
  return `${Math.floor(seconds / size)} ${unit}`;
}

export const briefDuration = (ms) => ms < 1000 ? `${ms}\u00a0ms` : ms < 100_000 ? `${(ms / 1000).toFixed(1)}\u00a0s` : duration(ms);

// The number in a text such as "decimal 762", or NaN.
export const decimalIn = (text) => Number(text?.match(/^decimal (\d[\d,_ ]*)$/i)?.[1].replace(/\D/g, ""));

// Whether an open job's progress says nothing of what is left. It follows the fastest replica of each task, so it is
// full while the vote still lacks ballots.
export const awaitsBallots = ({ state, permille }) => state === "running" && permille >= 1000;

// The unfinished searches of an open job, in an order that does not change.
export const searchesOf = ({ search, other_searches = [] }) =>
  search ? [search, ...other_searches].sort((one, other) => one.statement.localeCompare(other.statement)) : [];

// Whether a share of the job would cover only its stages so far.
export const isOpenEnded = (progress) => progress.open_ended || searchesOf(progress).some(({ grows }) => grows);

export const hasShare = (progress) => !isOver(progress) && !awaitsBallots(progress) && !isOpenEnded(progress);

// The share of an open job that is done, and the time left at the same pace unless that would be a guess.
export function pace(progress, age_ms) {
  const { state, permille, waiting } = progress;
  if (state !== "running") return "every vote has ended";
  if (isOpenEnded(progress)) return "its end is not known";
  if (awaitsBallots(progress)) return "the vote needs more ballots";
  const left_ms = age_ms * (1000 - permille) / permille;
  // The last hundredth may be a single vote that waits.
  const isGuess = waiting || permille < 10 || permille > 990 || left_ms < 1000;
  return `${Math.floor(permille / 10)} %${isGuess ? "" : `, ${duration(left_ms)} left`}`;
}
