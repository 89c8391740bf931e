// Keeps the earlier questions and the definitions in the browser's storage, apart for each gateway and path prefix.
//
// An entry has an `id`, the text that was `typed`, the `expression` that was sent, its `notes`, and `asked_ms`. It may
// have a `constant` and the `digits` to compare. In time it gains a `job`, an `estimate`, and a `result` or an `error`.

import { readKey } from "./access.js";
import { PREFIX } from "./address.js";
import { fingerprint } from "./words.js";

const ENTRIES_MAX = 50;
const DEFINITIONS_MAX = 100;
const STORED_CHARS_MAX = 1_000_000;
// The storage has only the first rows of a table that is longer than this.
const TABLE_CHARS_MAX = 100_000;
const CUT_TABLE_ROWS = 20;
// This many of those tables stay whole until the page is closed.
const LONG_TABLES_MAX = 3;

const changes = new EventTarget();
const longTables = new Map();
let notebook = { entries: [], definitions: [] };
let loadedName = null;
let isSaved = true;

// The name does not reveal the key. It is null while the gateway is not known.
export const storageName = () => readKey() ? `quorate ${PREFIX}/ ${fingerprint(readKey())}` : null;

export const entries = () => notebook.entries;
export const entryWith = (id) => notebook.entries.find((entry) => entry.id === id);
export const definitionsInForce = () => notebook.definitions;
export const isKept = () => isSaved;
export const isRunningJob = ({ job, result, error }) => Boolean(job) && !result && !error;

// Calls `listener` after each change, until the signal `closed` fires.
export const watchNotebook = (listener, closed) => changes.addEventListener("change", listener, { signal: closed });
export const announce = () => changes.dispatchEvent(new Event("change"));

const areTexts = (values) => values.every((value) => typeof value === "string");
const isEntry = ({ id, typed, expression, notes }) => areTexts([id, typed, expression, ...notes]);
const isLine = ({ name, text }) => areTexts([name, text]);

function load() {
  loadedName = storageName();
  notebook = { entries: [], definitions: [] };
  try {
    const stored = JSON.parse(localStorage.getItem(loadedName));
    if (stored) notebook = { entries: stored.entries.filter(isEntry), definitions: stored.definitions.filter(isLine) };
  } catch {
    // The notebook is damaged, or the browser forbids storage. The next change finds out whether it can be saved.
  }
  announce();
}

// Drops the oldest entries beyond the bounds. The newest entry stays, and so does each job that still runs.
function trim() {
  const isTooLarge = () => entries().length > ENTRIES_MAX || JSON.stringify(notebook).length > STORED_CHARS_MAX;
  while (isTooLarge()) {
    const oldest = entries().findLastIndex((entry) => !isRunningJob(entry));
    if (oldest < 1) return;
    notebook.entries = entries().toSpliced(oldest, 1);
  }
}

function change(fields) {
  notebook = { ...notebook, ...fields };
  trim();
  try {
    if (loadedName) localStorage.setItem(loadedName, JSON.stringify(notebook));
    isSaved = Boolean(loadedName);
  } catch {
    isSaved = false;
  }
  announce();
}

// Returns the id of the new entry.
export function addEntry(fields) {
  const id = crypto.getRandomValues(new Uint32Array(2)).join("-");
  change({ entries: [{ id, asked_ms: Date.now(), ...fields }, ...entries()] });
  return id;
}

export function changeEntry(id, fields) {
  if (entryWith(id)) change({ entries: entries().map((entry) => entry.id === id ? { ...entry, ...fields } : entry) });
}

export const keepEntries = (isWanted) => change({ entries: entries().filter(isWanted) });

// Returns as much of the table of an entry as the storage takes. A table has its `count` of rows.
export function storableTable(id, table) {
  if (JSON.stringify(table).length <= TABLE_CHARS_MAX) return table;
  longTables.set(id, table);
  if (longTables.size > LONG_TABLES_MAX) longTables.delete(longTables.keys().next().value);
  return { ...table, rows: table.rows.slice(0, CUT_TABLE_ROWS) };
}

export const tableOf = ({ id, result }) => longTables.get(id) ?? result.table;

// A definition hides an earlier one of its name, as in a file. That one stays only if a later line may use it.
export function addDefinition({ name, text }) {
  const lines = [...notebook.definitions, { name, text }];
  const mayUse = (line) => line.text.slice(line.text.indexOf("=")).split(/[^\p{L}\p{N}_]+/u).includes(name);
  const hidden = notebook.definitions.findLastIndex((line) => line.name === name);
  if (hidden >= 0 && !lines.slice(hidden + 1).some(mayUse)) lines.splice(hidden, 1);
  if (lines.length > DEFINITIONS_MAX) {
    throw new Error(`The page keeps at most ${DEFINITIONS_MAX} definitions; remove one first.`);
  }
  change({ definitions: lines });
}

export const removeDefinition = (line) => change({ definitions: notebook.definitions.filter((each) => each !== line) });

addEventListener("access", () => storageName() !== loadedName && load());
// Another tab has changed the notebook.
addEventListener("storage", ({ key }) => (key === null || key === loadedName) && load());
