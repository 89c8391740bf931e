// Holds the files in the box, and finds out what they and the box's text are: a question, a job or a certificate.

import { baseName, folderOf, textOf } from "./files.js";

const REPORT_FILE = "report.html";
// The files of a results folder that are not the value.
const BESIDE_A_CERTIFICATE = ["report.json", "ballots.json", "job.toml", REPORT_FILE];
const CERTIFICATE_MAGIC = "QUORCERT";
// Every report has this in its head.
const REPORT_MARK = '<meta name="generator" content="Quorate">';
const CARRIED_CERTIFICATE = 'href="data:application/x-quorate-certificate;base64,';
// A page that has lost its head is searched for a certificate up to this many bytes.
const REPORT_BYTES_MAX = 100 << 20;
// The number of bytes in which a job file under another name is recognised.
const HEAD_BYTES = 4096;
const NAME_LENGTH_MAX = 64;

const isJobFile = (text) => /^\s*(name|kind)\s*=\s*["'“”‘’„]/m.test(text);
const isOtherToml = ({ path }) => ["Cargo.toml", "pyproject.toml"].includes(baseName(path));
const isProgram = (path) => /\.(wasm|wat)$/.test(path);
const nameOfJob = (text) => text.match(/^\s*name\s*=.*/m)?.[0].trim();
const topOf = (path) => path.replace(/\/.*/, "/");
const depth = ({ path }) => path.split("/").length;

export const isQuestion = (text) => Boolean(text.trim()) && !text.trim().includes("\n") && !isJobFile(text);

async function isCertificate({ path, file }) {
  // A browser may rename a download. Files in folders are not opened, because there may be very many.
  return path.endsWith(".quorate") || !folderOf(path) && await file.slice(0, CERTIFICATE_MAGIC.length).text() === CERTIFICATE_MAGIC;
}

// Whether a file is a report, which carries a certificate. A browser may have renamed it too.
async function isReport({ path, file }) {
  if (baseName(path) === REPORT_FILE) return true;
  if (folderOf(path)) return false;
  const head = await file.slice(0, HEAD_BYTES).text();
  if (head.includes(REPORT_MARK)) return true;
  const isPage = /\.html?$/i.test(path) && file.size <= REPORT_BYTES_MAX;
  return isPage && (await file.text()).includes(CARRIED_CERTIFICATE);
}

// Returns the certificate or job file that is nearest to the top of `files`, if there is one.
async function mainFile(files) {
  const found = [];
  for (const each of files) {
    if (await isCertificate(each)) found.push({ ...each, isCertificate: true });
    else if (/\.toml$/i.test(each.path) && !isOtherToml(each)) found.push(each);
  }
  // A folder of results has a certificate beside its report, and a job may have a report among its files.
  for (const each of found.length ? [] : files) if (await isReport(each)) found.push({ ...each, isCertificate: true });
  // An editor may add `.txt` to a name.
  for (const each of found.length ? [] : files.filter(({ path }) => !folderOf(path) && !isProgram(path))) {
    if (/^\s*kind\s*=\s*["'“”]/m.test(await textOf(each.file.slice(0, HEAD_BYTES)))) found.push(each);
  }
  const top = found.reduce((least, each) => Math.min(least, depth(each)), Infinity);
  const nearest = found.filter((each) => depth(each) === top);
  const certificates = nearest.filter((each) => each.isCertificate);
  const [main, other] = certificates.length ? certificates : nearest;
  if (other) throw new Error(`Give one job file or certificate at a time, not both ${main.path} and ${other.path}.`);
  return main;
}

// Returns the form of a job that verifies `file` as digits of `constant`.
export function claimForm(file, constant) {
  const path = file.name.replace(/[^\p{L}\p{N} ._+()-]/gu, "-");
  const name = `verify-${path}`.toLowerCase().match(/[a-z\d]+/g).join("-").slice(0, NAME_LENGTH_MAX);
  const job = `name = "${name}"\nkind = "digits"\n[digits]\nconstant = ${JSON.stringify(constant)}\nclaim = "${path}"\n`;
  const form = new FormData();
  form.append("job", new Blob([job]), "job.toml");
  form.append("files", file, path);
  return form;
}

export class Draft {
  // The files by their paths, without the certificate.
  files = new Map();
  certificate = null;

  // `box` is the text area.
  constructor(box) {
    this.box = box;
  }

  // Puts a job file into the box, and keeps any other file. If it throws, nothing has changed.
  async add(dropped) {
    const main = await mainFile(dropped);
    const folder = main ? folderOf(main.path) : "";
    const files = dropped.filter(({ file }) => file !== main?.file)
      .map(({ path, file }) => ({ path: path.startsWith(folder) ? path.slice(folder.length) : path, file }));
    if (main?.isCertificate || !main && this.certificate) this.addToCertificate(main?.file, files, Boolean(folder));
    else this.addToJob(main && await textOf(main.file), files);
  }

  // A certificate is compared with one file, the newest.
  addToCertificate(certificate, files, isResultsFolder) {
    const values = files.filter(({ path }) => isResultsFolder ? path === "value.txt" : !BESIDE_A_CERTIFICATE.includes(baseName(path)));
    if (values.length > 1) throw new Error(`Give one value file at a time, not both ${values[0].path} and ${values[1].path}.`);
    const isValueWaiting = !this.certificate && !this.box.value.trim() && this.files.size === 1 && !isResultsFolder;
    if (values.length || certificate && !isValueWaiting) this.files = new Map(values.map(({ path, file }) => [baseName(path), file]));
    this.box.value = "";
    this.certificate = certificate ?? this.certificate;
  }

  addToJob(text, files) {
    const before = this.box.value;
    const [{ path: only } = {}, second] = files;
    const isLoneFile = text === undefined && only && !second && !folderOf(only) && !isProgram(only);
    if (text !== undefined) {
      // Earlier files stay only for the same job, or if they have come before their job file.
      const isSameJob = !before.trim() || nameOfJob(before) === nameOfJob(text);
      if (this.certificate || files.length || !isSameJob) this.files.clear();
      [this.certificate, this.box.value] = [null, text];
    } else if (isQuestion(before) || !before.trim()) {
      this.box.value = "";
      // One list replaces another. A program waits for its job file.
      for (const path of this.files.keys()) if (isLoneFile && !folderOf(path) && !isProgram(path)) this.files.delete(path);
    } else if (isLoneFile && !this.isNamed(only)) {
      throw new Error(`The text in the box does not name ${only}. To run that file as a list, empty the box first.`);
    }
    // A folder replaces an earlier one of its name.
    const replaced = new Set(files.map(({ path }) => topOf(path)));
    this.files = new Map([...this.files].filter(([path]) => !replaced.has(topOf(path))));
    for (const { path, file } of files) this.files.set(path, file);
  }

  // Whether the box's text may name this file, or a folder that it is in.
  isNamed(path) {
    const text = this.box.value.replace(/\\u([\da-f]{4})|\\(")/gi, (_, code, quote) => quote ?? String.fromCharCode(parseInt(code, 16)));
    return path.split("/").some((name) => text.includes(name));
  }

  clear() {
    this.files.clear();
    this.certificate = null;
  }

  forgetCertificate() {
    if (this.certificate) this.files.clear();
    this.certificate = null;
  }

  // The names of the files and folders.
  names() {
    const names = new Set([...this.files.keys()].map(topOf));
    return this.certificate ? [this.certificate.name, ...names] : [...names];
  }

  remove(name) {
    if (name === this.certificate?.name) this.forgetCertificate();
    else this.files = new Map([...this.files].filter(([path]) => topOf(path) !== name));
  }

  // The file to compare with the certificate, if there is one.
  valueFile() {
    return [...this.files.values()][0];
  }

  // Returns the form for `/api/v1/check` and `/api/v1/jobs`.
  jobForm() {
    const [form, text, files] = [new FormData(), this.box.value, [...this.files]];
    if (text.trim()) {
      form.append("job", new Blob([text]), isJobFile(text) ? "job.toml" : "expressions.txt");
      // A dropped folder may hold much that the job does not name.
      for (const [path, file] of files) if (this.isNamed(path)) form.append("files", file, path);
    } else if (files.length === 1 && !isProgram(files[0][0])) {
      const [[path, list]] = files;
      if (!list.size) throw new Error(`${path} is empty.`);
      form.append("job", list);
    } else {
      throw new Error(files.length
        ? "Add the job file that names these files, or give one list alone."
        : "Type a question, or add a file.");
    }
    return form;
  }
}
