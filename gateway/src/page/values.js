// The view at `/values`: the agreed values, and the shards of the prefixes that have owners.

import { watch } from "./api.js";
import { element, mount } from "./elements.js";
import { addList, addServedList } from "./list.js";
import { byteSize } from "./load.js";
import { SHARDS } from "./shards.js";
import { moment } from "./words.js";

// The gateway reads all values for each page.
const VALUES_PACE = { interval_ms: 3_000, pauseFactor: 20 };

function drawValue({ beginning, bytes }) {
  const isCut = new TextEncoder().encode(beginning).length < bytes;
  return element("div", {}, element("code", {}, beginning), ...isCut ? [element("small", { class: "quiet" }, `… of ${byteSize(bytes)}`)] : []);
}

const VALUES = {
  name: "values",
  pageRows: 15,
  columns: {
    key: { show: ({ key }) => key },
    value: { show: drawValue },
    version: { show: ({ version }) => version },
    changed: { show: ({ at_ms }) => moment(at_ms) },
  },
  filterNames: [],
};

// Opens the view. The signal `closed` ends its requests.
export function openValues(closed) {
  const at = mount("values-view", "Values");
  const setShards = addList(at("shards-section"), SHARDS);
  addServedList(at("values-section"), VALUES, closed, VALUES_PACE);
  // Only a leader lists the shards, and one of an earlier version has none.
  watch("shards", closed, (shards) => {
    at("shards-section").hidden = !shards.length;
    setShards(shards.error ? [] : shards);
  }, { interval_ms: 2_000 });
}
