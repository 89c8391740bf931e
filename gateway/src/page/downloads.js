// Offers the files with which a result is published, and saves a text that the page holds.

import { fileAddress } from "./api.js";
import { element } from "./elements.js";

// A browser reads the file after the click has returned.
const BLOB_LIFETIME_MS = 60_000;

const FILES = {
  "report.html": "Report",
  "certificate.quorate": "Certificate",
};

// Returns a link for each of these files. A job's list of `files` may lack some.
export function drawDownloads(job, files = Object.keys(FILES)) {
  const link = ([file, label]) =>
    element("a", { class: "button download", href: fileAddress(job, file), download: file, title: file }, label);
  return Object.entries(FILES).filter(([file]) => files.includes(file)).map(link);
}

export function save(text, name) {
  const href = URL.createObjectURL(new Blob([text], { type: "text/plain" }));
  element("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), BLOB_LIFETIME_MS);
}
