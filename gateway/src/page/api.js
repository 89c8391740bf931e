// Requests to the gateway. A refusal is thrown as an error with the gateway's sentence and the HTTP status. A request
// that lacks the key waits until the user has given it.

import { askForKey } from "./session.js";

const WATCH_MS = 5_000;

export async function request(path, options = {}) {
  const response = await fetch(path, options).catch(() => {
    // A browser does not send a file that was saved again after it was chosen.
    const hint = options.body instanceof FormData ? ", or a file has changed since it was added; add it again" : "";
    throw new Error(`the gateway does not answer${hint}`);
  });
  if (response.status === 401) {
    await askForKey();
    return request(path, options);
  }
  if (!response.ok) {
    const answer = await response.json().catch(() => ({}));
    throw Object.assign(new Error(answer.error ?? `${response.status} ${response.statusText}`), { status: response.status });
  }
  return response;
}

export const json = async (path) => (await request(`/api/v1/${path}`)).json();

// Passes the answer at `path` to `show` now and every few seconds, until the signal `closed` fires. A refusal is passed as
// `{ error }`. Such answers grow with a fleet's units or shards, so they are read less often than the rest of the cluster.
export async function watch(path, closed, show, interval = WATCH_MS) {
  if (closed.aborted) return;
  const answer = await json(path).catch((error) => ({ error }));
  if (closed.aborted) return;
  setTimeout(watch, document.hidden ? 10 * interval : interval, path, closed, show, interval);
  show(answer);
}

// Sends a form as it is, and anything else as JSON.
export async function post(path, body, signal) {
  const content = body instanceof FormData ? { body } : { headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  return (await request(`/api/v1/${path}`, { method: "POST", signal, ...content })).json();
}

export const filePath = (job, file) => `/api/v1/jobs/${job}/files/${file}`;

// Reads a part of a job's file. The part is empty if it begins after the file's end.
export async function readPart(job, file, from, length) {
  try {
    return await (await request(filePath(job, file), { headers: { Range: `bytes=${from}-${from + length - 1}` } })).text();
  } catch (error) {
    if (error.status === 416) return "";
    throw error;
  }
}
