// The box that takes a question, a definition, a list of expressions, a file of digits, a job file with the files that
// it names, a certificate or a report.

import { isReadOnly } from "./access.js";
import { addressOf } from "./address.js";
import { drawAnswer, stageOf } from "./answer.js";
import { json, post } from "./api.js";
import { ask, followJobs, resume } from "./asking.js";
import { checkCertificate } from "./certificate.js";
import { Draft, claimForm, isQuestion } from "./draft.js";
import { openEarlier } from "./earlier.js";
import { button, element, patch, say, withCode } from "./elements.js";
import { isOpen } from "./entry.js";
import { chosenFiles } from "./files.js";
import { openLanguage } from "./language.js";
import { addDefinition, definitionsInForce, entryWith, watchNotebook } from "./notebook.js";
import { go } from "./router.js";
import { dissents } from "./words.js";

// A job whose check finds nothing wrong and less work than this starts without a second look.
const SHORT_JOB_S = 10;
const NAMES_SHOWN_MAX = 12;

// Checks a job. Resolves to the gateway's findings and the `form` to submit, which for a file of digits verifies it.
async function checked(form, signal) {
  const found = await post("check", form, signal);
  if (!found.digits_of) return { ...found, form };
  const file = form.get("job");
  const claim = claimForm(file, found.digits_of);
  const digits = { name: file.name, constant: found.digits_of, listForm: found.sound ? form : null };
  return { ...await post("check", claim, signal), form: claim, digits };
}

const isShort = ({ sound, warnings, may_grow, estimated_s }) =>
  sound && !warnings.length && !may_grow && estimated_s !== null && estimated_s < SHORT_JOB_S;

const drawCheck = (text) => element("pre", { id: "check", tabindex: 0 }, text);

function advice({ sound, warnings, digits }) {
  if (!sound) return element("p", { class: "bad" }, "A trial run of the program failed. Run starts the job anyway.");
  if (warnings.length) return element("p", { class: "bad" }, "The check warns of the program. Run starts the job anyway.");
  if (digits) return element("p", {}, `${digits.name} begins with digits of ${digits.constant}. Run verifies it.`);
  return element("p", {}, "The job is checked. Run starts it.");
}

// Returns the function that loads the ready-made jobs and the language's table, unless they are loaded. `onShown` is
// called whenever the box shows something else, with the ballots that were outvoted on the question that it shows.
export function openBox(at, closed, onShown) {
  const question = at("question");
  const draft = new Draft(question);
  let latest = null;
  // The check of what is in the box now: `{ result, isShown }`.
  let check = null;
  // Ends the checks of what is in the box now, because the gateway makes only two at a time.
  let outdated = new AbortController();
  let isSubmitting = false;
  // The id of the notebook's entry that stands below the field, if one does.
  let shownId = null;
  const actions = {
    askAgain: (entry) => show(ask(entry)),
    computeDigits: (request) => isSubmitting ||
      attempt("Checking the constant…", (isCurrent) => computeDigits(request, isCurrent), at("offer")),
  };
  const drawEarlier = openEarlier(at, (entry) => {
    fill(entry.typed);
    show(entry.id);
  });
  const loadLanguage = openLanguage(at, fill);
  closed.addEventListener("abort", () => outdated.abort());

  // Shows `waiting`, and then the elements to which `action` resolves, unless another action has begun since. They
  // replace the answer, unless their `place` is below it.
  async function attempt(waiting, action, place = at("answer")) {
    const token = Symbol();
    latest = token;
    const isCurrent = () => token === latest && question.isConnected;
    say(at("refusal"), "");
    at("offer").replaceChildren();
    if (place === at("answer")) shownId = null;
    place.replaceChildren(...waiting ? [element("p", { class: "quiet" }, waiting)] : []);
    drawNotebook();
    const [shown, refusal] = await action(isCurrent).then((made) => [made ?? [], ""], (error) => [[], error.message]);
    if (!isCurrent()) return;
    say(at("refusal"), refusal);
    place.replaceChildren(...shown);
    drawNotebook();
  }

  async function submit(body, isCurrent, checkText) {
    isSubmitting = true;
    const { job } = await post("jobs", body).finally(() => { isSubmitting = false; });
    if (isCurrent()) go(addressOf(`/jobs/${job}`), { checked: checkText });
  }

  // Shows the notebook's entry that stands below the field, and the lists around it.
  function drawNotebook() {
    const entry = entryWith(shownId);
    const isDrawn = entry && at("answer").firstElementChild?.dataset.key === stageOf(entry);
    if (shownId && (!isDrawn || isOpen(entry))) patch(at("answer"), entry ? [drawAnswer(entry, actions)] : []);
    // The field needs no echo.
    at("answer").classList.toggle("of-field", entry?.typed === question.value.trim());
    drawEarlier(shownId);
    onShown(entry?.result?.ballots.filter(dissents) ?? []);
  }

  function show(id) {
    latest = null;
    shownId = id;
    say(at("refusal"), "");
    at("offer").replaceChildren();
    drawNotebook();
  }

  // Asks the question in the field, or keeps it if it is a definition.
  async function askTyped(isCurrent) {
    const typed = question.value.trim();
    const definitions = definitionsInForce().map(({ text }) => text);
    const parsed = await post("parse", { expression: typed, definitions });
    const { kind, expression, name, constant, may_be_long, notes } = parsed;
    if (kind !== "definition") {
      // A job would not return the rows of a table.
      const id = ask({ typed, expression, notes, constant, mayBeLong: may_be_long && kind === "question" });
      if (isCurrent()) show(id);
      return [];
    }
    addDefinition({ name, text: expression });
    if (question.value.trim() === typed) question.value = "";
    const sentences = [`\`${name}\` is defined for your next questions.`, ...notes];
    return sentences.map((sentence) => element("p", {}, ...withCode(sentence)));
  }

  function fill(text) {
    draft.clear();
    question.value = text;
    changed();
    question.focus();
    at("box").scrollIntoView({ block: "nearest" });
  }

  // Checks the job, and submits it if `isRun` and its check is harmless or has been seen.
  async function checkJob(isCurrent, isRun) {
    check ??= { result: checked(draft.jobForm(), outdated.signal), isShown: false };
    const own = check;
    const found = await own.result.catch((error) => {
      if (check === own) check = null;
      throw error;
    });
    if (!isCurrent()) return [];
    const { form, notes, text } = found;
    if (isRun && (own.isShown || isShort(found))) return submit(form, isCurrent, notes + text);
    own.isShown = true;
    const listForm = found.digits?.listForm;
    return [advice(found), drawCheck(notes + text), ...listForm ? [listButton(listForm)] : []];
  }

  // A list of expressions may begin with the digits of a constant too.
  const listButton = (form) => submitButton("Run it as a list of expressions instead", form);

  function submitButton(label, body, checkText) {
    const start = () => attempt("Submitting…", (isCurrent) => submit(body, isCurrent, checkText));
    return button({}, label, () => isSubmitting || start());
  }

  async function computeDigits(request, isCurrent) {
    const found = await post("check", request, outdated.signal);
    if (!isCurrent()) return [];
    const checkText = found.notes + found.text;
    if (isShort(found)) return submit(request, isCurrent, checkText);
    return [drawCheck(checkText), submitButton("Start this job", request, checkText)];
  }

  function examine(isRun) {
    if (isSubmitting || isReadOnly()) return;
    if (draft.certificate) attempt("Checking the certificate…", () => checkCertificate(draft.certificate, draft.valueFile(), outdated.signal));
    else if (!isQuestion(question.value)) attempt("Checking the job…", (isCurrent) => checkJob(isCurrent, isRun));
    else if (isRun) attempt("Asking the cluster…", askTyped);
  }

  // Withdraws what was said about the box's earlier content. An answer stays, because it names its question.
  function changed() {
    check = null;
    outdated.abort();
    outdated = new AbortController();
    attempt("", async () => [], at(shownId ? "offer" : "answer"));
    const names = draft.names();
    at("attached").replaceChildren(...names.slice(0, NAMES_SHOWN_MAX).flatMap((name) => {
      const remove = element("button", { type: "button", "aria-label": `Remove ${name}` }, `${name} ×`);
      remove.addEventListener("click", () => {
        draft.remove(name);
        changed();
        question.focus();
      });
      return [remove, " "];
    }), names.length > NAMES_SHOWN_MAX ? `and ${names.length - NAMES_SHOWN_MAX} more` : "");
  }

  function take(files) {
    at("box").scrollIntoView({ block: "nearest" });
    attempt("Reading the files…", async () => {
      await draft.add(await files);
      changed();
      examine(false);
    });
  }

  at("box").addEventListener("files", ({ detail }) => take(detail));
  for (const input of [at("chosen-files"), at("chosen-folder")]) {
    input.previousElementSibling.addEventListener("click", () => input.click());
    input.addEventListener("change", () => {
      take(chosenFiles(input));
      input.value = "";
    });
  }
  at("ask").addEventListener("submit", (event) => {
    event.preventDefault();
    examine(true);
  });
  at("submit").addEventListener("submit", (event) => {
    event.preventDefault();
    if (!isSubmitting) attempt("Submitting…", (isCurrent) => submit({ name: at("ready-made").value }, isCurrent));
  });
  for (const example of at("examples").querySelectorAll("button")) {
    example.addEventListener("click", () => {
      fill(example.querySelector("code").textContent);
      examine(true);
    });
  }
  question.addEventListener("input", ({ inputType }) => {
    const isCorrection = !draft.certificate && at("refusal").textContent && !check;
    draft.forgetCertificate();
    // An error stays while it is being corrected.
    if (isCorrection) drawNotebook();
    else changed();
    if (inputType === "insertFromPaste") examine(false);
  });
  question.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    if (event.ctrlKey || event.metaKey || isQuestion(question.value)) {
      event.preventDefault();
      examine(true);
    }
  });

  watchNotebook(drawNotebook, closed);
  if (!isReadOnly()) resume();
  drawNotebook();
  followJobs(closed, () => !isReadOnly());

  return async () => {
    loadLanguage();
    if (at("ready-made").length) return;
    // After a failure, the next poll tries again.
    const names = await json("ready-made").catch(() => []);
    if (at("ready-made").length) return;
    at("ready-made").append(...names.map((name) => new Option(name, name, name === "pi-digits", name === "pi-digits")));
  };
}
