"""Keeps a counter and a feature switch that are the same on every machine, and adds COUNT to the counter.

Usage: python3 replica.py ADDRESS NAME COUNT
"""

import json
import sys
import threading
import time
from pathlib import Path
from typing import Any

from quorate import Change, Cluster, Deletion, QuorateError, Snapshot

cluster, name, count = Cluster(sys.argv[1]), sys.argv[2], int(sys.argv[3])
saved = Path(f"{name}.json")
snapshot = Snapshot(**json.loads(saved.read_text())) if saved.exists() else None
state: dict[str, Any] = snapshot.state if snapshot else {"counter": 0, "switch": "off"}


def apply(change: Change) -> None:
    if change.key == "demo/switch":
        state["switch"] = "off" if isinstance(change, Deletion) else change.value
    elif change.key.startswith("demo/add/") and not isinstance(change, Deletion):
        state["counter"] += 1
    # State and position are replaced together, so a killed process applies no change twice.
    partial = saved.with_suffix(".partial")
    partial.write_text(json.dumps({"position": change.position, "state": state, "at_ms": change.at_ms}))
    partial.replace(saved)
    print(f"counter {state['counter']}, switch {state['switch']}", flush=True)


def add() -> None:
    """Counts this process's additions in the value of its key. A repeated proposal has an old version, and adds nothing."""
    key = f"demo/add/{name}"
    while True:
        try:
            last = cluster.get(key)
            for added in range(int(last.value) if last else 0, count):
                last = cluster.propose(key, str(added + 1), if_version=last.version if last else 0)
            return
        except (OSError, QuorateError) as error:
            print(f"trying again: {error}", file=sys.stderr)
            time.sleep(0.5)


threading.Thread(target=add, daemon=True).start()
cluster.replicate("demo/", apply, snapshot)
