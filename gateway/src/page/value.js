// Shows and searches a job's value. It is read in pieces, because it may have ten thousand million digits.

import { readPart } from "./api.js";
import { element, say, visible } from "./elements.js";
import { decimalIn } from "./words.js";

const SHOWN_BYTES = 2_000;
const PIECE_BYTES = 4 << 20;
// This many bytes hold the longest integer part, and the first decimals.
const POINT_BYTES = 1 << 20;
// The number of characters shown on each side of a match.
const AROUND = 30;

// Bytes that are not UTF-8 are decoded as U+FFFD. So is a last character that the end of the part cuts.
const isBinary = (text) => text.includes("\0") || text.slice(0, -1).includes("\uFFFD");

// Marks `length` characters of `text` at `index`, and cuts the rest short.
function excerpt(text, index, length) {
  const end = index + length;
  return [
    visible(`…${text.slice(Math.max(0, index - AROUND), index)}`),
    element("mark", {}, text.slice(index, end)),
    visible(`${text.slice(end, end + AROUND)}…`),
  ];
}

async function find(job, wanted) {
  let before = "";
  for (let from = 0; ; from += PIECE_BYTES) {
    const piece = await readPart(job, "value.txt", from, PIECE_BYTES);
    if (!piece) return null;
    const text = before + piece;
    const index = text.indexOf(wanted);
    if (index >= 0) return { offset: from - before.length + index, shown: excerpt(text, index, wanted.length) };
    before = text.slice(-(wanted.length + AROUND));
  }
}

async function digitAt(job, offset) {
  const from = Math.max(0, offset - AROUND);
  const text = await readPart(job, "value.txt", from, 2 * AROUND + 1);
  return /\d/.test(text[offset - from] ?? "") ? { offset, shown: excerpt(text, offset - from, 1) } : null;
}

// Returns the offset of the point, or Infinity unless the value is one number with decimals.
async function pointOf(job, head, headBytes) {
  const endsBeforeDecimals = head.length === headBytes && /^-?\d+\.?$/.test(head);
  const text = endsBeforeDecimals ? await readPart(job, "value.txt", 0, POINT_BYTES).catch(() => head) : head;
  return /^-?\d+\.\d+\s*$/.test(text) ? text.indexOf(".") : Infinity;
}

// Shows the beginning of the value, and lets it be searched. Returns whether there is a value.
export async function showValue(at, job, shownBytes = SHOWN_BYTES) {
  let head;
  try {
    head = await readPart(job, "value.txt", 0, shownBytes);
  } catch (error) {
    at("search").hidden = true;
    say(at("value"), error.status === 404 ? "This job has no value." : error.message, "quiet");
    return false;
  }
  if (isBinary(head)) {
    at("search").hidden = true;
    say(at("value"), "This value is not text. Download value.txt to read it.", "quiet");
    return true;
  }
  const point = await pointOf(job, head, shownBytes);
  say(at("value"), head + (new TextEncoder().encode(head).length >= shownBytes ? "…" : ""));
  const atDecimal = (decimal) => Number.isSafeInteger(point + decimal) ? digitAt(job, point + decimal) : null;

  at("search").addEventListener("submit", async (event) => {
    event.preventDefault();
    const typed = at("digits").value.trim();
    // Tables print decimals in groups.
    const wanted = point < Infinity && /^[\d\s.]+$/.test(typed) ? typed.replace(/\s/g, "") : typed;
    if (!wanted) return;
    say(at("found"), "looking");
    try {
      const found = await (decimalIn(wanted) ? atDecimal(decimalIn(wanted)) : find(job, wanted));
      if (!found) return say(at("found"), "not in it");
      const { offset, shown } = found;
      say(at("found"), offset > point ? `at decimal ${(offset - point).toLocaleString()}` : `at character ${(offset + 1).toLocaleString()}`);
      at("value").replaceChildren(...shown);
    } catch (error) {
      say(at("found"), error.message);
    }
  });
  return true;
}
