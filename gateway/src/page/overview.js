// The view at `/`: the box with its answers, what needs attention, what is running, and how busy the machines are.

import { addressOf } from "./address.js";
import { watch } from "./api.js";
import { openAttention } from "./attention.js";
import { openBox } from "./box.js";
import { coloured, element, mount, patch } from "./elements.js";
import { faultyUnits } from "./fleet.js";
import { openMachines } from "./machines.js";
import { openRunning } from "./running.js";
import { openTimeline } from "./timeline.js";
import { counted } from "./words.js";

// Says so if a screening could not judge some units, because the map is in another view.
function drawUnknownUnits(fleetWorkers, leftOut) {
  const count = fleetWorkers.reduce((sum, { unknown }) => sum + unknown.length, leftOut);
  const link = element("a", { href: addressOf("/workers?workers-show=unknown+units") }, counted(count, "unit"));
  return count ? [element("p", {}, coloured("A screening could not judge ", "unsure"), link, ".")] : [];
}

// Opens the view, and returns the function that shows each poll of the cluster. The signal `closed` ends its requests.
export function openOverview(closed) {
  const at = mount("overview-view");
  const showAttention = openAttention(at);
  const showRunning = openRunning(at, closed);
  const showMachines = openMachines(at, closed);
  let overview = null;
  let outvotedInBox = [];
  // All is not called well before these two are read.
  let fleetWorkers = null;
  let peers = null;

  function showTroubles() {
    if (!overview) return;
    const units = faultyUnits(fleetWorkers ?? [], overview.workers?.with_faulty_units.first ?? []);
    showAttention({ ...overview, peers: peers ?? [], outvotedInBox, faultyUnits: units, isComplete: Boolean(fleetWorkers && peers) });
  }

  const loadLists = openBox(at, closed, (outvoted) => {
    outvotedInBox = outvoted;
    showTroubles();
  });
  watch("units?workers=brief", closed, (fleet) => {
    fleetWorkers = fleet.workers ?? fleetWorkers ?? [];
    patch(at("unknown-units"), drawUnknownUnits(fleetWorkers, fleet.unknown_left_out ?? 0));
    showTroubles();
  }, { bytesPerSecond: 10_000 });
  watch("peers", closed, (answer) => {
    peers = answer.error ? [] : answer;
    showTroubles();
  }, { interval_ms: 2_000, bytesPerSecond: 10_000 });
  openTimeline(at("timeline"), closed);
  loadLists();

  return (polled) => {
    overview = polled;
    at("work").hidden = Boolean(overview.error);
    if (!overview.error) {
      loadLists();
      showRunning(overview.jobs);
      showMachines(overview);
    }
    showTroubles();
  };
}
