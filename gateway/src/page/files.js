// Reads the files and folders that are dropped, pasted or chosen. Each is `{ path, file }`.

const FILES_MAX = 100_000;

export const baseName = (path) => path.split("/").at(-1);
export const folderOf = (path) => path.slice(0, path.lastIndexOf("/") + 1);
const isHidden = (path) => path.includes("/.");

async function addEntry(entry, found) {
  const path = entry.fullPath.slice(1);
  if (isHidden(path)) return;
  if (found.length > FILES_MAX) throw new Error(`The page takes at most ${FILES_MAX.toLocaleString()} files.`);
  if (entry.isFile) {
    found.push({ path, file: await new Promise((resolve, reject) => entry.file(resolve, reject)) });
    return;
  }
  const reader = entry.createReader();
  // A reader gives a folder in batches, of which the last is empty.
  for (;;) {
    const entries = await new Promise((resolve, reject) => reader.readEntries(resolve, reject));
    if (!entries.length) return;
    for (const inner of entries) await addEntry(inner, found);
  }
}

async function transferredFiles(transfer) {
  // The items are readable only until the event's handler returns.
  const items = [...transfer.items].filter(({ kind }) => kind === "file").map((item) => [item.webkitGetAsEntry(), item.getAsFile()]);
  const found = [];
  for (const [entry, file] of items) {
    if (entry?.isDirectory) await addEntry(entry, found);
    else found.push({ path: file.name, file });
  }
  return found;
}

export const chosenFiles = (input) =>
  [...input.files].map((file) => ({ path: file.webkitRelativePath || file.name, file })).filter(({ path }) => !isHidden(path));

// Calls `take` with a promise of the files that are dropped or pasted anywhere on the page.
export function watchForFiles(take) {
  // A browser drops only if the last of these events was cancelled. That is `dragenter` when the pointer has just reached
  // another element, or the page has moved under it.
  for (const kind of ["dragenter", "dragover"]) {
    addEventListener(kind, (event) => {
      if (!event.dataTransfer.types.includes("Files")) return;
      event.preventDefault();
      document.body.classList.add("target");
    });
  }
  addEventListener("dragleave", () => document.body.classList.remove("target"));
  for (const kind of ["drop", "paste"]) {
    addEventListener(kind, (event) => {
      document.body.classList.remove("target");
      const transfer = event.dataTransfer ?? event.clipboardData;
      // A spreadsheet copies its cells as text and as a picture.
      if (!transfer.files.length || transfer.files[0].type.startsWith("image/") && transfer.types.includes("text/plain")) return;
      event.preventDefault();
      take(transferredFiles(transfer));
    });
  }
}

// Decodes a file as editors save it: UTF-8, UTF-16, or else Windows-1252.
export async function textOf(file) {
  const bytes = new Uint8Array(await file.arrayBuffer());
  if (bytes[0] === 0xff && bytes[1] === 0xfe || bytes[1] === 0) return new TextDecoder("utf-16le").decode(bytes);
  if (bytes[0] === 0xfe && bytes[1] === 0xff || bytes[0] === 0) return new TextDecoder("utf-16be").decode(bytes);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return new TextDecoder("windows-1252").decode(bytes);
  }
}
