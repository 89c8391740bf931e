// Keeps the view and its state in the address, so that both can be shared, reloaded and gone back to.

import { addressOf, currentPath } from "./address.js";
import { movedPath } from "./history.js";

let openView = null;
let current = null;

function show() {
  current?.abort();
  current = new AbortController();
  const path = movedPath({ pathname: currentPath(), search: location.search });
  if (path !== currentPath()) history.replaceState(history.state, "", addressOf(path) + location.search);
  openView(path, current.signal);
}

// Calls `open(path, closed)` for this address and each later one. The signal `closed` fires when the view is left.
export function route(open) {
  openView = open;
  addEventListener("popstate", show);
  addEventListener("click", (event) => {
    const link = event.target.closest("a[href]:not([download])");
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    go(link.href);
  });
  show();
}

// `address` includes the prefix. The new view finds `state` in `history.state`.
export function go(address, state = null) {
  history.pushState(state, "", address);
  show();
  scrollTo(0, 0);
  // The keyboard and screen readers continue at the new view.
  document.querySelector("#view h1").focus();
}

export const parameter = (name) => new URLSearchParams(location.search).get(name) ?? "";

export function setParameter(name, value) {
  const address = new URL(location);
  if (value) address.searchParams.set(name, value);
  else address.searchParams.delete(name);
  history.replaceState(history.state, "", address);
}
