// Knows whether the browser's key only reads. The style sheet then hides all that has the class `writes`.

import { json } from "./api.js";
import { say } from "./elements.js";
import { askForKey } from "./session.js";

const at = (id) => document.getElementById(id);

// The answer of `/access`, or null while it is not known.
let access = null;

export const isReadOnly = () => Boolean(access?.read_only);

// The key that only reads is the same for all users of a gateway. It is undefined while it is not known.
export const readKey = () => access?.read_key;

// After a failure, what was known stays.
export async function readAccess() {
  access = await json("access").catch(() => access);
  document.body.classList.toggle("read-only", isReadOnly());
  at("share").hidden = !access;
  dispatchEvent(new Event("access"));
}

// Browsers offer the clipboard only to pages from this machine or over HTTPS, so the link is also shown.
async function offerLink() {
  const field = at("read-link");
  field.value = `${location.href.split("#")[0]}#${readKey()}`;
  field.select();
  try {
    await navigator.clipboard.writeText(field.value);
    say(at("link-copied"), "Copied.");
  } catch {
    say(at("link-copied"), "The link is selected; copy it with your keyboard.");
  }
}

// Resolves once the rights are read. They are read again whenever they may have changed.
export function followAccess() {
  addEventListener("rights", readAccess);
  at("sharing").addEventListener("toggle", ({ newState }) => newState === "open" && offerLink());
  at("other-key").addEventListener("click", () => askForKey());
  return readAccess();
}
