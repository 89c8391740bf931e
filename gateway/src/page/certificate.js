// Has the gateway check a certificate, and shows what it proves.

import { post } from "./api.js";
import { drawConclusion, drawRemarks } from "./conclusion.js";
import { definitions, element } from "./elements.js";
import { capitalised, counted } from "./words.js";

// `files` maps the fields of the form to files.
function verify(files, signal) {
  const form = new FormData();
  for (const [field, file] of Object.entries(files)) if (file) form.append(field, file);
  return post("verify", form, signal);
}

const forShell = ({ name }) => /^\w[\w.-]*$/.test(name) ? name : `'${name.replace(/^-/, "./-").replaceAll("'", "'\\''")}'`;

// Shows what the certificate in a report has, for the reader to compare with the report's text.
function drawReport({ lines, more_lines, digest, caveat }) {
  const drawLine = ({ question, answer }) => [
    element("dt", {}, element("code", {}, question)),
    element("dd", {}, answer ?? ""),
  ];
  const pairs = [...lines.flatMap(drawLine), ...definitions({ digest })];
  return element("div", { id: "carried" },
    element("h2", {}, "The report's certificate has"),
    element("div", { class: "lines", tabindex: 0, role: "group", "aria-label": "Questions and answers" },
      element("dl", {}, ...pairs)),
    ...more_lines ? [element("p", { class: "quiet" }, `and ${counted(more_lines, "more line")}`)] : [],
    ...drawRemarks({ remarks: [capitalised(caveat)] }));
}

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
  // A certificate also holds if it proves that a file's digits are wrong, so what it proves comes first.
  const hasDissent = found.holds && found.findings.workers.some(({ dissented }) => dissented > 0);
  const lead = found.holds
    ? [...drawConclusion(found.conclusion, hasDissent), element("p", {}, element("b", {}, "The certificate holds."))]
    : [element("p", { class: "answer bad" }, "Not proven")];
  return [
    ...lead,
    ...found.report ? [drawReport(found.report)] : [],
    element("p", {}, found.headline ?? found.reason),
    ...found.holds && !beside && !found.report
      ? [element("p", {}, "No value was compared. Drop the value file to compare it.")]
      : [],
    element("p", { id: "who-checked", class: "quiet" },
      "This page's gateway has checked it, so you are trusting the gateway. To trust nobody, run ",
      element("code", {}, `${command} --recheck`),
      " on your own machine: it checks the signatures and computes every task again."),
    ...(found.sections ?? []).flatMap(({ title, sentences }) => [
      element("h2", {}, capitalised(title)),
      element("ul", {}, ...sentences.map((sentence) => element("li", {}, sentence))),
    ]),
  ];
}
