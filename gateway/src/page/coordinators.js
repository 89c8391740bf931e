// The view at `/coordinators`: their warnings, the ledger, the members of the group, and the peers.

import { watch } from "./api.js";
import { warningLines } from "./attention.js";
import { coloured, definitions, element, mount, patch } from "./elements.js";
import { addList } from "./list.js";
import { byteSize } from "./load.js";
import { isStale } from "./outage.js";
import { PEERS } from "./peers.js";
import { moment } from "./words.js";

function memberState({ leads, reached, votes, behind }) {
  if (leads) return "leads";
  if (!reached) return "away";
  if (isStale()) return "waits";
  if (votes) return "follows";
  return behind ? "catches up" : "stands by";
}

const MEMBERS = {
  name: "members",
  columns: {
    address: { value: ({ address }) => address },
    is: { value: memberState, show: (member) => coloured(memberState(member), member.reached ? "" : "bad") },
    behind: { value: ({ behind }) => isStale() ? "–" : behind },
    term: { value: ({ term }) => term },
  },
};

const ledgerFacts = ({ position, entry, head }) =>
  definitions({ "entries in the ledger": (position + 1).toLocaleString(), "newest entry": moment(entry.at_ms), "signed by": head.head.coordinator });

function diskFact({ address, ledger_bytes, reusable_bytes, room_bytes }) {
  const reusable = reusable_bytes ? ` (${byteSize(reusable_bytes)} of it free for new entries)` : "";
  const text = `the ledger takes ${byteSize(ledger_bytes)}${reusable}, and ${byteSize(room_bytes)} of room is left`;
  return [address ? `disk at ${address}` : "disk", text];
}

function diskFacts(disks) {
  const { limit_bytes, overrun_bytes, expired } = disks.find((disk) => disk.expiry)?.expiry ?? {};
  return definitions({
    ...Object.fromEntries(disks.map(diskFact)),
    "the ledger keeps up to": limit_bytes && byteSize(limit_bytes),
    "entries and lists exceed that by": overrun_bytes && byteSize(overrun_bytes),
    "entries have expired up to": expired && moment(expired.until_ms),
  });
}

// Opens the view, and returns the function that shows each poll of the cluster. The signal `closed` ends its requests.
export function openCoordinators(closed) {
  const at = mount("coordinators-view", "Coordinators");
  const answers = {};
  const setters = { members: addList(at("members-section"), MEMBERS), peers: addList(at("peers-section"), PEERS) };
  let overview = null;

  // The words depend on whether a leader answers, so nothing is shown before the first poll of the cluster.
  function show() {
    if (!overview) return;
    for (const [name, rows] of Object.entries(answers)) {
      at(`${name}-section`).hidden = !rows.length;
      setters[name](rows.error ? [] : rows);
    }
    at("alone").hidden = answers.members?.length !== 0 || isStale();
    patch(at("attention"), warningLines(overview).map((line) => element("li", {}, ...line)));
  }

  for (const name of Object.keys(setters)) {
    watch(name, closed, (rows) => {
      answers[name] = rows;
      show();
    }, { interval_ms: 1_000, bytesPerSecond: 50_000 });
  }
  watch("ledger/last", closed, (last) => patch(at("ledger"), last.error ? [] : ledgerFacts(last)));
  watch("disks", closed, (disks) => patch(at("disks"), disks.error ? [] : diskFacts(disks)));
  return (polled) => {
    overview = polled;
    show();
  };
}
