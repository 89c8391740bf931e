// Builds and updates elements. Strings always enter the page as text, never as markup.

import { addressOf } from "./address.js";

// Control characters other than tabs and line ends, and the marks that change the direction of text.
const INVISIBLE = /(?![\t\n]|\r\n)[\p{Cc}\p{Bidi_Control}]/gu;
// The attributes that people see or hear.
const WORDED = ["title", "aria-label"];

// Writes each such character as an escape, such as `\u{202e}`, so that it is seen and does not act.
export const visible = (text) => text.replace(INVISIBLE, (sign) => `\\u{${sign.codePointAt(0).toString(16)}}`);

function filled(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined) node.setAttribute(name, WORDED.includes(name) ? visible(value) : value);
  }
  node.append(...children.map((child) => typeof child === "string" ? visible(child) : child));
  return node;
}

export const element = (tag, attributes = {}, ...children) => filled(document.createElement(tag), attributes, children);

export const shape = (tag, attributes = {}, ...children) =>
  filled(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

export function button(attributes, label, action) {
  const made = element("button", { type: "button", ...attributes }, label);
  made.addEventListener("click", action);
  return made;
}

export const coloured = (text, kind) => element("span", { class: kind }, text);

// Sets the parts of a sentence that stand between backticks as code. It leaves a sentence with an odd number alone.
export function withCode(sentence) {
  const shown = visible(sentence);
  const parts = shown.split("`");
  return parts.length % 2 ? parts.map((part, index) => index % 2 ? element("code", {}, part) : part) : [shown];
}

export const jobLink = (job, name) => element("a", { href: addressOf(`/jobs/${job}`) }, name);

// The address of the list of workers that match `text`.
export const workerSearch = (text) => addressOf(`/workers?${new URLSearchParams({ "workers-search": text })}`);

// A browser drops the names `.` and `..` from a path.
export const workerAddress = (keyOrName) =>
  /^\.{0,2}$/.test(keyOrName) ? workerSearch(keyOrName) : addressOf(`/workers/${encodeURIComponent(keyOrName)}`);

// Where only a worker's name is known, that stands for its key.
export const workerLink = (keyOrName, name = keyOrName) => element("a", { class: "worker", href: workerAddress(keyOrName) }, name);

export const withCommas = (parts) => parts.flatMap((part) => [", ", part]).slice(1);

export const outvotedLinks = ({ outvoted }) => withCommas(outvoted.map((name) => workerLink(name)));

// Returns the children of a `dl`. Terms without a value are left out.
export const definitions = (all) =>
  Object.entries(all).filter(([, value]) => value).flatMap(([term, value]) => [element("dt", {}, term), element("dd", {}, value)]);

export function setTitle(title) {
  document.title = title ? `${visible(title)} · Quorate` : "Quorate";
}

// Replaces the view by a copy of a template, and returns a function that finds the copy's elements by id. An answer
// that arrives after its view was left therefore changes nothing on the screen.
export function mount(template, title) {
  setTitle(title);
  const view = element("div", { class: template }, document.getElementById(template).content.cloneNode(true));
  document.getElementById("view").replaceChildren(view);
  return (id) => view.querySelector(`#${id}`);
}

// Sets an element's text and class. Equal text is left alone, because a screen reader would repeat it.
export function say(node, text, kind) {
  const shown = visible(text);
  if (node.textContent !== shown) node.textContent = shown;
  if (kind !== undefined) node.className = kind;
}

// Replaces only the children that differ, so that the others keep their selection and focus. Rows, and elements with
// an equal `data-key`, are patched in turn. Returns false if it has to leave the children as they are.
export function patch(parent, children) {
  // A click that has begun would be lost with its link.
  if (parent.querySelector("a:active")) return false;
  const focused = parent.contains(document.activeElement) && document.activeElement.href;
  children.forEach((child, index) => {
    const shown = parent.children[index];
    if (!shown) parent.append(child);
    else if (shown.isEqualNode(child)) return;
    else if (child.tagName === "TR" || child.dataset.key && child.dataset.key === shown.dataset.key) patch(shown, [...child.children]);
    else shown.replaceWith(child);
  });
  while (parent.children.length > children.length) parent.lastElementChild.remove();
  if (focused) [...parent.querySelectorAll("a")].find((link) => link.href === focused)?.focus({ preventScroll: true });
  return true;
}

const ruler = document.createElement("canvas").getContext("2d");

export function widthOf(text, { size, weight }) {
  ruler.font = `${weight} ${size}px ${getComputedStyle(document.body).fontFamily}`;
  return ruler.measureText(text).width;
}

// Leaves out the middle of a text that is too wide, because the names of a fleet differ at their ends.
export function shortened(text, font, width) {
  const signs = [...new Intl.Segmenter().segment(visible(text))].map(({ segment }) => segment);
  let short = visible(text);
  for (let kept = signs.length - 1; kept > 0 && widthOf(short, font) > width; kept--) {
    short = `${signs.slice(0, Math.floor(kept / 2)).join("")}…${signs.slice(-Math.ceil(kept / 2)).join("")}`;
  }
  return short;
}
