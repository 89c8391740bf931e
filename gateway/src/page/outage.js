// Says above every view that no leader answers, which machines are missing, and how old the shown state is.

import { say } from "./elements.js";
import { capitalised } from "./words.js";

const at = (id) => document.getElementById(id);

// Whether the page shows a state that no leader confirms. Only a leader knows which workers are connected.
export const isStale = () => !at("outage").hidden;

// `outage` is null while a leader answers.
export function showOutage(outage) {
  at("outage").hidden = !outage;
  say(at("outage-cause"), outage ? `${capitalised(outage.cause)}.` : "");
  const advice = outage?.advice ? ` ${capitalised(outage.advice)}.` : "";
  say(at("outage-source"), outage ? `Nothing below is current: ${outage.source}.${advice}` : "");
}
