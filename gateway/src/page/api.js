// Requests to the gateway. A refusal is thrown as an error with the gateway's sentence and the HTTP status. A request
// that lacks the key waits until the user has given it.

import { addressOf } from "./address.js";
import { askForKey } from "./session.js";

// How often something is read again. The pause is at least `interval_ms`. It grows with the answer, so that the reading stays
// below `bytesPerSecond`, and it is at least `pauseFactor` times as long as the answer took.
const PACE = { interval_ms: 5_000, bytesPerSecond: 25_000, pauseFactor: 0 };
// A tab that nobody sees pauses this many times as long.
const HIDDEN_FACTOR = 10;

export async function request(path, options = {}) {
  const response = await fetch(addressOf(path), options).catch(() => {
    // A browser does not send a file that was saved again after it was chosen.
    const hint = options.body instanceof FormData ? ", or a file has changed since it was added; add it again" : "";
    throw new Error(`the gateway does not answer${hint}`);
  });
  if (response.status === 401) {
    await askForKey();
    return request(path, options);
  }
  // Another tab may have signed the browser in with the key that only reads.
  if (response.status === 403 && options.method) dispatchEvent(new Event("rights"));
  if (!response.ok) {
    const answer = await response.json().catch(() => ({}));
    throw Object.assign(new Error(answer.error ?? `${response.status} ${response.statusText}`), { status: response.status });
  }
  return response;
}

export const json = async (path) => (await request(`/api/v1/${path}`)).json();

// Calls `read` again and again until the signal `closed` fires. `read` may resolve to the number of bytes that it has read.
export async function repeat(read, closed, pace) {
  if (closed.aborted) return;
  const { interval_ms, bytesPerSecond, pauseFactor } = { ...PACE, ...pace };
  const began = performance.now();
  // An error in one drawing must not end all later ones.
  const bytes = await read().catch(reportError) ?? 0;
  const pause_ms = Math.max(interval_ms, 1000 * bytes / bytesPerSecond, pauseFactor * (performance.now() - began));
  const woken = new AbortController();
  const wake = () => {
    if (woken.signal.aborted) return;
    woken.abort();
    repeat(read, closed, pace);
  };
  setTimeout(wake, document.hidden ? HIDDEN_FACTOR * pause_ms : pause_ms);
  if (document.hidden) document.addEventListener("visibilitychange", wake, { signal: woken.signal });
}

// Passes the answer at `path` to `show` now and then at this `pace`, until the signal `closed` fires. A refusal is passed as
// `{ error }`.
export const watch = (path, closed, show, pace) => repeat(async () => {
  let text = "";
  const answer = await request(`/api/v1/${path}`).then(async (response) => {
    text = await response.text();
    return JSON.parse(text);
  }).catch((error) => ({ error }));
  if (!closed.aborted) show(answer);
  return text.length;
}, closed, pace);

// Sends a form as it is, and anything else as JSON.
export async function post(path, body, signal) {
  const content = body instanceof FormData ? { body } : { headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  return (await request(`/api/v1/${path}`, { method: "POST", signal, ...content })).json();
}

export const filePath = (job, file) => `/api/v1/jobs/${job}/files/${file}`;
export const fileAddress = (job, file) => addressOf(filePath(job, file));

// Reads a part of a job's file. The part is empty if it begins after the file's end.
export async function readPart(job, file, from, length) {
  try {
    // A browser that has stored a part would ask for the next on a condition, and could get the whole file.
    const response = await request(filePath(job, file), { headers: { Range: `bytes=${from}-${from + length - 1}` }, cache: "no-store" });
    if (from > 0 && response.status !== 206) throw new Error(`a part of ${file} cannot be read, since the whole file came; a proxy must pass the header Range on`);
    return await response.text();
  } catch (error) {
    if (error.status === 416) return "";
    throw error;
  }
}
