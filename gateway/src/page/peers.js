// The list of peers. The gateway words each row.

import { coloured, element } from "./elements.js";

export const isPeerMissing = ({ reached }) => reached === false;

const ROLES = ["voter", "reserve", "spare"];

// A column that sorts by a measurement, with the rows that lack it first.
const measured = (field, word) => ({ value: (peer) => peer[field] ?? -1, show: ({ words }) => words[word] });

const withDetail = (main, detail, kind) => element("div", {}, main, ...detail ? [element("small", { class: kind }, detail)] : []);

export const PEERS = {
  name: "peers",
  pageRows: 10,
  columns: {
    name: { value: ({ words, address }) => `${words.name} ${address}`, show: ({ words, address }) => withDetail(words.name, address, "quiet") },
    zone: { value: ({ zone }) => zone ?? "-" },
    role: { value: ({ role }) => role, show: ({ role, pinned_role }) => role === pinned_role ? `${role} (pinned)` : role },
    is: { value: ({ words }) => words.state, show: (peer) => coloured(peer.words.state, isPeerMissing(peer) ? "bad" : "") },
    "round trip": measured("round_trip_us", "round_trip"),
    sent: measured("sent_bytes", "sent"),
    received: measured("received_bytes", "received"),
    "role changed": {
      value: ({ role_changed_ms }) => -(role_changed_ms ?? 0),
      show: ({ words, delay }) => withDetail(words.role_change || "-", words.obstacle || delay, "unsure"),
    },
  },
  filters: {
    ...Object.fromEntries(ROLES.map((role) => [`${role}s`, (peer) => peer.role === role])),
    missing: isPeerMissing,
    "with an obstacle": ({ obstacle }) => obstacle !== null,
  },
};
