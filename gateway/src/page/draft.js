// Holds the files in the box, and finds out what they and the box's text are: a question, a job or a certificate.

import { baseName, folderOf, textOf } from "./files.js";

// The other files of a results folder, which are not the value.
const BESIDE_A_CERTIFICATE = ["report.json", "ballots.json", "job.toml"];
const CERTIFICATE_MAGIC = "QUORCERT";

const isJobFile = (text) => /^\s*(name|kind)\s*=\s*["'“”‘’„]/m.test(text);
const isOtherToml = ({ path }) => ["Cargo.toml", "pyproject.toml"].includes(baseName(path));
const depth = ({ path }) => path.split("/").length;

export const isQuestion = (text) => Boolean(text.trim()) && !text.trim().includes("\n") && !isJobFile(text);

async function isCertificate({ path, file }) {
  // A browser may rename a download. Files in folders are not opened, because there may be very many.
  return path.endsWith(".quorate") || !folderOf(path) && await file.slice(0, CERTIFICATE_MAGIC.length).text() === CERTIFICATE_MAGIC;
}

// Returns the certificate or job file that is nearest to the top of `files`, if there is one.
async function mainFile(files) {
  const found = [];
  for (const each of files) {
    if (await isCertificate(each)) found.push({ ...each, isCertificate: true });
    else if (/\.toml$/i.test(each.path) && !isOtherToml(each)) found.push(each);
  }
  const top = found.reduce((least, each) => Math.min(least, depth(each)), Infinity);
  const nearest = found.filter((each) => depth(each) === top);
  const certificates = nearest.filter((each) => each.isCertificate);
  const [main, other] = certificates.length ? certificates : nearest;
  if (other) throw new Error(`Give one job file or certificate at a time, not both ${main.path} and ${other.path}.`);
  return main;
}

export class Draft {
  // The files by their paths, without the certificate.
  files = new Map();
  certificate = null;

  // `box` is the text area.
  constructor(box) {
    this.box = box;
  }

  // Puts a job file into the box, and keeps any other file.
  async add(files) {
    const main = await mainFile(files);
    const folder = main ? folderOf(main.path) : "";
    if (main?.isCertificate) {
      if (this.certificate || isJobFile(this.box.value)) this.files.clear();
      this.box.value = "";
      this.certificate = main.file;
    } else if (main) {
      this.forgetCertificate();
      this.box.value = await textOf(main.file);
    } else if (!this.certificate && !isJobFile(this.box.value)) {
      this.box.value = "";
      // One list replaces another. A program waits for its job file.
      for (const path of this.files.keys()) if (files.length === 1 && !/\.(wasm|wat)$|\//.test(path)) this.files.delete(path);
    }
    for (const { path, file } of files) {
      if (file === main?.file || this.certificate && BESIDE_A_CERTIFICATE.includes(baseName(path))) continue;
      const relative = path.startsWith(folder) ? path.slice(folder.length) : path;
      // The last file that was added comes last.
      this.files.delete(relative);
      this.files.set(relative, file);
    }
  }

  forgetCertificate() {
    if (this.certificate) this.files.clear();
    this.certificate = null;
  }

  // The names of the files and folders.
  names() {
    const names = new Set([...this.files.keys()].map((path) => path.replace(/\/.*/, "/")));
    return this.certificate ? [this.certificate.name, ...names] : [...names];
  }

  remove(name) {
    if (name === this.certificate?.name) this.forgetCertificate();
    for (const path of this.files.keys()) if (path === name || name.endsWith("/") && path.startsWith(name)) this.files.delete(path);
  }

  // The file to compare with the certificate, if there is one.
  valueFile() {
    const beside = [...this.files].filter(([path]) => !folderOf(path)).map(([, file]) => file);
    return beside.at(-1) && (this.files.get("value.txt") ?? beside.at(-1));
  }

  // Returns the form for `/api/v1/check` and `/api/v1/jobs`.
  jobForm() {
    const [form, text, files] = [new FormData(), this.box.value, [...this.files]];
    if (text.trim()) {
      form.append("job", new Blob([text]), isJobFile(text) ? "job.toml" : "expressions.txt");
      // A dropped folder may hold much that the job does not name.
      const isNamed = (path) => path.split("/").slice(-2).some((name) => text.includes(name));
      for (const [path, file] of files) if (isNamed(path)) form.append("files", file, path);
    } else if (files.length === 1 && !/\.(wasm|wat)$/.test(files[0][0])) {
      form.append("job", files[0][1]);
    } else {
      throw new Error(files.length ? "Add the job file that names these files." : "Type an expression, or add a job file.");
    }
    return form;
  }
}
