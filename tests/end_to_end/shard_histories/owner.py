"""Counts up the keys of its shard, and logs what it learns of each write. Arguments: ADDRESS NAME TTL KEYS.

A value is a count and a mark that no other write has. The file `stop` ends the writes, and the file `leave-NAME` the process. It also
acts as an owner that has slept: it sends writes with each earlier epoch that it has had.
"""

import json
import os
import sys
import time
import warnings
from pathlib import Path

from quorate import Cluster, QuorateError

address, name, ttl, count = sys.argv[1:]
keys = [f"world/{number}" for number in range(int(count))]
warnings.simplefilter("ignore")
log = os.open("writes.log", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
epochs = []
marks = 0


def note(fate, key, value):
    os.write(log, f"{fate} {key} {value}\n".encode())


def count_up(me, epoch, *, wait):
    global marks
    queued = {}
    for key in filter(me.owns, keys):
        marks += 1
        value = f"{int(me.state.get(key, '0').split()[0]) + 1} {name}-{marks}"
        try:
            me.put(key, value, wait=wait, epoch=epoch)
            queued[value] = key
        except QuorateError as error:
            note("unknown" if error.code == "unknown" else "refused", key, value)
        wait = False
    for refused in me.flush():
        del queued[refused.value]
        note("unknown" if refused.code == "unknown" else "refused", refused.key, refused.value)
    for value, key in queued.items():
        note("agreed", key, value)


def is_asked_to_leave():
    return Path(f"leave-{name}").exists()


with Cluster(address).join("world/", name=name, ttl=float(ttl), rejoin=True) as me:
    print("joined", flush=True)
    while not Path("stop").exists() and not is_asked_to_leave():
        if epoch := me.epoch:
            if epoch not in epochs:
                for earlier in epochs:
                    count_up(me, earlier, wait=False)
                epochs.append(epoch)
            count_up(me, epoch, wait=True)
        time.sleep(0.2)
    print("stopped", flush=True)
    while not is_asked_to_leave():
        Path(f"state-{name}.partial").write_text(json.dumps(me.state.copy()))
        Path(f"state-{name}.partial").replace(f"state-{name}")
        time.sleep(0.05)
