// Has the gateway check a certificate, and shows what it proves.

import { post } from "./api.js";
import { element } from "./elements.js";

// `files` maps the fields of the form to files.
function verify(files, signal) {
  const form = new FormData();
  for (const [field, file] of Object.entries(files)) if (file) form.append(field, file);
  return post("verify", form, signal);
}

const forShell = ({ name }) => /^\w[\w.-]*$/.test(name) ? name : `'${name.replace(/^-/, "./-").replaceAll("'", "'\\''")}'`;
const capitalised = (text) => text[0].toUpperCase() + text.slice(1);

// Returns the elements that show the result. `beside` is the value, or a file that the job has read.
export async function checkCertificate(certificate, beside, signal) {
  let field = "value";
  let found = await verify({ certificate, value: beside }, signal);
  if (beside && !found.holds && beside.name !== "value.txt") {
    // This is refused unless the job has read a file that its certificate names only by digests.
    const asData = await verify({ certificate, data: beside }, signal).catch(() => null);
    if (asData?.holds) [field, found] = ["data", asData];
    else if (asData && asData.reason !== found.reason) found.reason += `. And ${asData.reason}.`;
  }
  const command = `coordinator verify ${forShell(certificate)}${beside ? ` --${field} ${forShell(beside)}` : ""}`;
  const verdict = found.holds ? "The certificate holds" : "Not proven";
  // A certificate also holds if it proves that a file's digits are wrong, or that tasks were not accepted.
  const isPlain = found.holds && !found.claim && found.findings.accepted === found.findings.tasks;
  return [
    element("p", { class: `answer ${isPlain ? "good" : found.holds ? "" : "bad"}` }, verdict),
    ...found.holds && !isPlain ? [element("p", {}, element("b", {}, found.sections[0].sentences[0]))] : [],
    element("p", {}, found.headline ?? found.reason),
    ...found.holds && !beside ? [element("p", {}, "No value was compared. Drop the value file to compare it.")] : [],
    element("p", { id: "who-checked", class: "quiet" },
      "This page's gateway has checked it, so you are trusting the gateway. To trust nobody, run ",
      element("code", {}, `${command} --recheck`),
      " on your own machine: it checks the signatures and computes every task again."),
    ...(found.sections ?? []).flatMap(({ title, sentences }) => [
      element("h3", {}, capitalised(title)),
      element("ul", {}, ...sentences.map((sentence) => element("li", {}, sentence))),
    ]),
  ];
}
