// The box that takes an expression, a list of expressions, or a job file with the files that it names.

import { json, post } from "/page/api.js";
import { drawCircle } from "/page/circle.js";
import { element, say } from "/page/elements.js";
import { go } from "/page/router.js";
import { agrees } from "/page/words.js";

const LIST_JOB = 'name = "expressions"\nkind = "expressions"\n[expressions]\nfile = "expressions.txt"\n';

const isJobFile = (text) => /^\s*(name|kind)\s*=\s*["']/m.test(text);
const isOneLine = (text) => !text.trim().includes("\n");

function base64(file) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result.split(",")[1] ?? "");
    reader.onerror = () => reject(new Error(`${file.name} cannot be read`));
    reader.readAsDataURL(file);
  });
}

// A browser reveals only a file's name, so each file gets the path in the job file that ends in that name.
async function filesOf(job, files) {
  const quoted = [...job.matchAll(/"([^"\n]*)"|'([^'\n]*)'/g)].map(([, double, single]) => double ?? single);
  const pathOf = ({ name }) => quoted.find((path) => path.split("/").at(-1) === name) ?? name;
  return Object.fromEntries(await Promise.all(files.map(async (file) => [pathOf(file), await base64(file)])));
}

// Returns the function that loads the names of the ready-made jobs, unless they are loaded.
export function openBox(at) {
  const question = at("question");
  const attached = new Map();
  let latest = null;

  // Shows the outcome of `action`, which resolves to a function, unless another action has begun since.
  async function attempt(action) {
    const token = latest = Symbol();
    say(at("refusal"), "");
    at("answer").replaceChildren(element("p", { class: "quiet" }, "Asking the cluster…"));
    at("answer-circle").replaceChildren();
    const show = await action().catch((error) => () => say(at("refusal"), error.message));
    if (token !== latest || !question.isConnected) return;
    at("answer").replaceChildren();
    show();
  }

  async function submit(body) {
    const { job } = await post("jobs", body);
    return () => go(`/jobs/${job}`);
  }

  async function ask(expression) {
    const { answer, worth, ballots, notes, elapsed_ms } = await post("ask", { expression });
    const voters = ballots.map((ballot) => agrees(ballot) ? ballot.name : `${ballot.name} (${ballot.standing})`);
    return () => {
      at("answer").append(
        element("p", { class: "answer" }, answer),
        ...[worth, ...notes].map((text) => element("p", {}, text)),
        element("p", { class: "quiet" }, `Voted: ${voters.join(", ") || "nobody"}, in ${Math.ceil(elapsed_ms)} ms`),
      );
      at("answer-circle").append(...drawCircle(ballots));
    };
  }

  async function run() {
    const text = question.value;
    const files = [...attached.values()];
    if (isJobFile(text)) return submit({ job: text, files: await filesOf(text, files) });
    if (text.trim()) return isOneLine(text) ? ask(text.trim()) : submit({ job: LIST_JOB, expressions: text });
    if (files.length === 1 && !/\.(wasm|wat)$/.test(files[0].name)) return submit({ job: LIST_JOB, expressions: await files[0].text() });
    throw new Error(files.length ? "Add the job file that names these files." : "Type an expression, or add a job file.");
  }

  function showAttached() {
    at("attached").replaceChildren(...[...attached.keys()].flatMap((name) => {
      const remove = element("button", { type: "button", "aria-label": `Remove ${name}` }, `${name} ×`);
      remove.addEventListener("click", () => {
        attached.delete(name);
        showAttached();
        question.focus();
      });
      return [remove, " "];
    }));
  }

  // Puts a job file into the box, and attaches any other file.
  async function take(files) {
    try {
      for (const file of files) {
        if (file.name.endsWith(".toml")) question.value = await file.text();
        else attached.set(file.name, file);
      }
    } catch (error) {
      say(at("refusal"), error.message);
    }
    showAttached();
  }

  at("ask").addEventListener("submit", (event) => {
    event.preventDefault();
    attempt(run);
  });
  at("submit").addEventListener("submit", (event) => {
    event.preventDefault();
    attempt(() => submit({ name: at("ready-made").value }));
  });
  question.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    if (event.ctrlKey || event.metaKey || (isOneLine(question.value) && !isJobFile(question.value))) {
      event.preventDefault();
      attempt(run);
    }
  });
  at("chosen-files").addEventListener("change", async ({ target }) => {
    await take([...target.files]);
    target.value = "";
  });
  at("box").addEventListener("dragover", (event) => {
    if (!event.dataTransfer.types.includes("Files")) return;
    event.preventDefault();
    at("box").classList.add("target");
  });
  at("box").addEventListener("dragleave", () => at("box").classList.remove("target"));
  for (const kind of ["drop", "paste"]) {
    at("box").addEventListener(kind, (event) => {
      at("box").classList.remove("target");
      const files = [...(event.dataTransfer ?? event.clipboardData).files];
      if (!files.length) return;
      event.preventDefault();
      take(files);
    });
  }

  return async () => {
    if (at("ready-made").length) return;
    // After a failure, the next poll tries again.
    const names = await json("ready-made").catch(() => []);
    if (at("ready-made").length) return;
    at("ready-made").append(...names.map((name) => new Option(name, name, name === "pi-digits", name === "pi-digits")));
  };
}
