// A table that sorts, filters, searches and turns pages, with its state in the address.

import { json, repeat } from "./api.js";
import { button, element, patch, say } from "./elements.js";
import { parameter, setParameter } from "./router.js";

const PAGES_MAX = 1e9;

const collator = new Intl.Collator(undefined, { numeric: true });
export const compare = (one, other) => typeof one === "number" ? one - other : collator.compare(one, other);

// Appends a list to `section`, and returns the function that draws it. That function resolves to the number of all rows.
//
// - `name` is the id of the table's body, and the prefix of its parameters in the address.
// - `columns` maps each heading to `{ show }`. A cell holds `show(row)`.
// - `filterNames` are offered beside the search. If the field is absent, the list has no search either.
// - `pageRows` bounds the rows in the document.
// - `readPage({ search, show, sort, offset, limit })` returns `{ total, matching, rows }`, or a promise of that.
export function addPagedList(section, { name, columns, filterNames, pageRows = 25 }, readPage) {
  const state = (key) => parameter(`${name}-${key}`);
  let page = 0;
  let drawings = 0;

  function change(key, value) {
    setParameter(`${name}-page`, "");
    setParameter(`${name}-${key}`, value);
    draw();
  }

  const headings = Object.keys(columns).map((title) => {
    const sort = () => change("sort", state("sort") === title ? `-${title}` : title);
    return element("th", { scope: "col" }, button({}, title, sort));
  });
  const body = element("tbody", { id: name });
  const count = element("span", { id: `${name}-count`, class: "quiet" });
  const previous = button({ id: `${name}-previous`, "aria-label": `Previous ${name}` }, "Previous",
    () => page > 0 && change("page", page));
  const next = button({ id: `${name}-next`, "aria-label": `Next ${name}` }, "Next", () => change("page", page + 2));

  if (filterNames) {
    const search = element("input", { id: `${name}-search`, type: "search", placeholder: "Search", "aria-label": `Search the ${name}`, value: state("search") });
    const options = filterNames.map((filter) => new Option(filter, filter, false, filter === state("show")));
    const filter = element("select", { id: `${name}-show`, "aria-label": `Filter the ${name}` }, new Option("all", ""), ...options);
    filter.value = filterNames.includes(state("show")) ? state("show") : "";
    search.addEventListener("input", () => change("search", search.value));
    filter.addEventListener("change", () => change("show", filter.value));
    section.append(element("div", { class: "controls" }, search, ...filterNames.length ? [filter] : []));
  }
  const table = element("table", { "aria-label": name }, element("thead", {}, element("tr", {}, ...headings)), body);
  section.append(element("div", { class: "table" }, table), element("div", { class: "controls" }, previous, next, count));

  // The address may hold anything, so only known filters and columns count.
  function query() {
    const sort = Object.hasOwn(columns, state("sort").replace(/^-/, "")) ? state("sort") : "";
    const show = filterNames?.includes(state("show")) ? state("show") : "";
    const wantedPage = Math.max(1, Math.min(PAGES_MAX, parseInt(state("page"), 10) || 1));
    return { search: filterNames ? state("search") : "", show, sort, offset: (wantedPage - 1) * pageRows, limit: pageRows };
  }

  // A narrow screen has no columns, and shows each cell with its `data-heading`.
  function drawRow(row) {
    const cell = ([heading, { value, show = value }]) => element("td", { "data-heading": heading }, show(row));
    return element("tr", {}, ...Object.entries(columns).map(cell));
  }

  function show({ total, matching, rows }, { sort, offset }) {
    const pages = Math.ceil(matching / pageRows);
    page = offset / pageRows;
    const title = sort.replace(/^-/, "");
    for (const heading of headings) heading.ariaSort = heading.textContent !== title ? null : title === sort ? "ascending" : "descending";
    patch(body, rows.map(drawRow));
    previous.hidden = next.hidden = pages <= 1;
    const range = `${(offset + 1).toLocaleString()} to ${(offset + rows.length).toLocaleString()} of ${matching.toLocaleString()}`;
    say(count, pages > 1 ? range : pages ? "" : total ? "Nothing matches." : "None yet.", "quiet");
  }

  async function draw() {
    const own = ++drawings;
    const wanted = query();
    table.ariaBusy = "true";
    try {
      let found = await readPage(wanted);
      if (wanted.offset > 0 && wanted.offset >= found.matching) {
        wanted.offset = Math.max(0, Math.ceil(found.matching / pageRows) - 1) * pageRows;
        found = await readPage(wanted);
      }
      // A later drawing may have overtaken this one.
      if (own === drawings) show(found, wanted);
      return found.total;
    } catch (error) {
      if (own !== drawings) return;
      body.replaceChildren();
      say(count, error.message, "bad");
    } finally {
      if (own === drawings) table.ariaBusy = null;
    }
  }

  return draw;
}

// Appends a list whose rows are all in the browser, and returns the function that sets them. Beyond `addPagedList`:
//
// - Rows are sorted and searched by `value(row)` of each column, a string or a number. It also is the default of `show`.
// - `filters` maps names to predicates.
export function addList(section, list) {
  const { columns, filters } = list;
  let rows = [];

  function readPage({ search, show, sort, offset, limit }) {
    const wanted = search.trim().toLowerCase();
    const matches = (row) => !wanted || Object.values(columns).some(({ value }) => {
      const text = value(row);
      return typeof text === "string" && text.toLowerCase().includes(wanted);
    });
    const chosen = rows.filter((row) => (!show || filters[show](row)) && matches(row));
    if (sort) {
      const sign = sort.startsWith("-") ? -1 : 1;
      const { value } = columns[sort.replace(/^-/, "")];
      chosen.sort((one, other) => sign * compare(value(one), value(other)));
    }
    return { total: rows.length, matching: chosen.length, rows: chosen.slice(offset, offset + limit) };
  }

  const draw = addPagedList(section, { ...list, filterNames: filters && Object.keys(filters) }, readPage);
  return (newRows) => {
    rows = newRows;
    draw();
  };
}

// Appends a list whose pages the gateway serves, and keeps it current until the signal `closed` fires.
export function addServedList(section, list, closed, pace = { interval_ms: 1_000 }) {
  const draw = addPagedList(section, list, (query) => json(`rows/${list.name}?${new URLSearchParams(query)}`));
  repeat(async () => { await draw(); }, closed, pace);
}
