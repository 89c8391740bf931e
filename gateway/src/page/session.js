// Signs the browser in, with the key in the address or with one that it asks for.

import { addressOf } from "./address.js";
import { say } from "./elements.js";

const at = (id) => document.getElementById(id);

// Resolves when the key that is being asked for has been given.
let asking = null;

// Exchanges the key for a cookie. Throws a sentence if the browser is not signed in afterwards.
async function signIn(key) {
  const send = (path, options) => fetch(addressOf(path), options).catch(() => {
    throw new Error("The gateway does not answer.");
  });
  // A header cannot hold every character, and a key has none that this changes.
  const { ok, status } = await send("/session", { method: "POST", headers: { Authorization: `Bearer ${encodeURIComponent(key)}` } });
  if (!ok) throw new Error(status === 401 ? "That is not the key of this cluster." : `The gateway refuses with the status ${status}.`);
  const trial = await send("/api/v1/ready-made");
  if (trial.status === 401) throw new Error("The key is right, but this browser keeps no cookie. Allow cookies for this page.");
}

function showForm(isShown) {
  at("sign-in").hidden = !isShown;
  at("view").hidden = isShown;
  at("summary").hidden = isShown;
  at("key").value = "";
  (isShown ? at("key") : document.querySelector("#view h1"))?.focus();
}

// Shows the field for the key in place of the view, and resolves once the browser is signed in. The view keeps its state.
export function askForKey(refusal = "") {
  asking ??= new Promise((resolve) => {
    showForm(true);
    say(at("key-refusal"), refusal);
    at("key-form").onsubmit = async (event) => {
      event.preventDefault();
      say(at("key-refusal"), "");
      try {
        // The whole address that the gateway has printed will do.
        await signIn(at("key").value.split("#").at(-1).trim());
      } catch (error) {
        say(at("key-refusal"), error.message);
        at("key").select();
        return;
      }
      asking = null;
      showForm(false);
      dispatchEvent(new Event("rights"));
      resolve();
    };
  });
  return asking;
}

// Signs in if the address ends in a key.
export async function useKeyInAddress() {
  const key = location.hash.slice(1);
  if (!key) return;
  // The key must not stay in the history.
  history.replaceState(null, "", location.pathname + location.search);
  await signIn(key).catch((error) => askForKey(error.message));
}
