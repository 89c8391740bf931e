// Reads the numbers of answers, and places them on an axis. They may be far beyond the range of a double.

const DECIMAL = /^≈?\s*(-?)(\d+)(?:\.(\d*))?…?(?:e([+-]?\d+))?$/;
const TICKS_WANTED = 4;
// An axis is logarithmic if a tenth of its values lie this many powers of ten below the largest.
const DECADES_MIN = 4;
// A linear axis takes values whose logarithm is within this bound.
const LINEAR_LOG_MAX = 300;
// Integers that share this many digits are measured from the smallest.
const SHARED_DIGITS_MIN = 5;
// Other values that differ by less than this share of their size are drawn as equal.
const RESOLUTION = 1e-9;

// A number has its `sign`, the `log` of its size to base 10, and the nearest double as its `value`.
function readDecimal(text) {
  const [, minus, whole, decimals = "", exponent = 0] = text.match(DECIMAL) ?? [];
  if (!whole) return null;
  const digits = whole + decimals;
  const zeros = digits.search(/[1-9]/);
  if (zeros < 0) return { sign: 0, log: -Infinity, value: 0 };
  const leading = `0.${digits.slice(zeros, zeros + 17)}`;
  const power = whole.length - zeros + Number(exponent);
  const sign = minus ? -1 : 1;
  const log = Math.log10(Number(leading)) + power;
  return Number.isFinite(log) ? { sign, log, value: sign * Number(`${leading}e${power}`) } : null;
}

// Reads `-12`, `25/12`, `1.414…`, `≈1.000` or `1.2…e3000`. Returns null for any other answer.
export function readNumber(text) {
  const parts = text.split("/").map(readDecimal);
  if (parts.length === 1) return parts[0];
  const [above, below] = parts;
  if (parts.length > 2 || !above || !below?.sign) return null;
  const sign = above.sign * below.sign;
  const log = above.log - below.log;
  const value = Math.max(above.log, below.log) < LINEAR_LOG_MAX ? above.value / below.value : sign * 10 ** log;
  return { sign, log, value };
}

// `Math.min` takes only so many arguments.
const rangeOf = (values) => [
  values.reduce((least, value) => Math.min(least, value)),
  values.reduce((most, value) => Math.max(most, value)),
];

// Returns the smallest round step that is at least `least`.
function roundStep(least) {
  const power = 10 ** Math.floor(Math.log10(least));
  return power * [1, 2, 5, 10].find((factor) => factor * power >= least * (1 - RESOLUTION));
}

function numberLabel(value, step) {
  if (value === 0) return "0";
  const size = Math.abs(value);
  const digits = Math.max(1, Math.floor(Math.log10(size) + RESOLUTION) - Math.floor(Math.log10(step) + RESOLUTION) + 1);
  const text = size >= 1e7 || size < 1e-4
    ? value.toExponential(digits - 1).replace(/\.?0*e\+?/, "e")
    : value.toLocaleString("en", { maximumSignificantDigits: digits });
  return text.replace(/^-/, "−");
}

// Returns an axis from one round number to another, which has all `values`. Its steps are at least `stepMin`.
function axisOver(values, stepMin, label) {
  let [low, high] = rangeOf(values);
  const size = Math.max(Math.abs(low), Math.abs(high));
  if (high - low <= RESOLUTION * size) {
    const margin = Math.max(stepMin, size / 10) || 1;
    low -= margin;
    high += margin;
  }
  const step = Math.max(stepMin, roundStep((high - low) / (TICKS_WANTED + 1)));
  const first = Math.floor(low / step + RESOLUTION);
  const steps = Math.ceil(high / step - RESOLUTION) - first;
  const tick = (_, index) => ({ place: index / steps, label: label((first + index) * step, step) });
  return {
    places: values.map((value) => (value / step - first) / steps),
    ticks: Array.from({ length: steps + 1 }, tick),
  };
}

function linearAxis(numbers, areIntegers) {
  return { ...axisOver(numbers.map(({ value }) => value), areIntegers ? 1 : 0, numberLabel), remark: "" };
}

// With zero or both signs, the axis has a power of ten below the smallest size at its middle.
function logarithmicAxis(numbers, smallestLog) {
  const [lowSign, highSign] = rangeOf(numbers.map(({ sign }) => sign));
  const power = (sign, log) => `${sign < 0 ? "−" : ""}${log === 0 ? "1" : `1e${log}`}`;
  if (lowSign === highSign) {
    const axis = axisOver(numbers.map(({ sign, log }) => sign * log), 1, (at) => power(lowSign, lowSign * at));
    return { ...axis, remark: "logarithmic" };
  }
  const middle = Math.floor(smallestLog) - 1;
  const heights = numbers.map(({ sign, log }) => sign && sign * (log - middle));
  const label = (at) => at === 0 ? "0" : power(Math.sign(at), Math.abs(at) + middle);
  return { ...axisOver(heights, 1, label), remark: "logarithmic on each side of 0" };
}

// Doubles cannot tell 10^30 from 10^30 + 1. Returns null unless the integers lie so close together.
function shiftedAxis(texts) {
  const integers = texts.map(BigInt);
  const sorted = integers.toSorted((one, other) => Number(one > other) - Number(one < other));
  const least = sorted[0];
  const span = sorted.at(-1) - least;
  const isClose = span > 0n && String(least).length - String(span).length >= SHARED_DIGITS_MIN;
  if (!isClose || String(span).length > LINEAR_LOG_MAX) return null;
  const axis = axisOver(integers.map((integer) => Number(integer - least)), 1, numberLabel);
  return { ...axis, remark: `counted from ${String(least).replace(/^(.{12}).{13,}(.{12})$/, "$1…$2")}` };
}

// Returns the `places` of these numbers between 0 and 1, the `ticks` with their `place` and `label`, and a `remark`
// unless the axis is plain. There must be at least one text, and `readNumber` must take each.
export function axisOf(texts) {
  const numbers = texts.map(readNumber);
  const areIntegers = texts.every((text) => /^-?\d+$/.test(text));
  const logs = Float64Array.from(numbers.filter(({ sign }) => sign), ({ log }) => log).sort();
  if (!logs.length) return linearAxis(numbers, areIntegers);
  const shifted = areIntegers && logs[0] >= SHARED_DIGITS_MIN - 1 && shiftedAxis(texts);
  if (shifted) return shifted;
  const largest = logs.at(-1);
  const isSpread = largest - logs[Math.floor(logs.length / 10)] > DECADES_MIN;
  const needsLogarithms = isSpread || Math.abs(largest) > LINEAR_LOG_MAX;
  return needsLogarithms ? logarithmicAxis(numbers, logs[0]) : linearAxis(numbers, areIntegers);
}
