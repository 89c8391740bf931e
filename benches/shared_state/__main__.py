"""Shards on three coordinators behind one gateway, and their writes beside etcd: `make bench-shards`."""

import argparse
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from quorate import Cluster

from . import servers, writers

_PARTICIPANTS = 200
_KEYS = [f"crowd/tile-{number}" for number in range(10_000)]
#: The crowd must outlast several times to live.
_CROWD_S = 10.0
_PATIENCE_S = 60.0
_OWNER = """
import quorate, sys, time
me = quorate.Cluster(sys.argv[1]).join("relay/", name="owner")
print("(joined)", flush=True)
while True:
    me.put("relay/a", "from the owner")
    time.sleep(0.01)
"""


def takeover(cluster: Cluster, folder: Path, rounds: int) -> Iterator[str]:
    """The owner is killed at a random moment between its heartbeats."""
    times = []
    moments = random.Random(0)
    with cluster.join("relay/", name="backup") as backup:
        for _ in range(rounds):
            with servers.running([sys.executable, "-c", _OWNER, cluster.address], folder / "owner.log") as owner:
                servers.wait_for(folder / "owner.log", r"(\(joined\))")
                time.sleep(1 + moments.random())
                if backup.owns("relay/a"):
                    raise RuntimeError("the owner does not own its key")
                killed = time.perf_counter()
                owner.kill()
            backup.wait_for(lambda: backup.owns("relay/a"), _PATIENCE_S)
            backup.put("relay/a", "from the backup")
            times.append(time.perf_counter() - killed)
    yield f"| from killing an owner to its backup's first write | {statistics.median(times):.1f} s, and at most {max(times):.1f} s in {rounds} rounds |"


def crowd(cluster: Cluster) -> Iterator[str]:
    """All participants are threads of this process, with the default time to live."""
    with ExitStack() as stack:
        first = stack.enter_context(cluster.join("crowd/"))
        for key in _KEYS:
            first.put(key, "", wait=False)
        first.flush()
        everybody = [first]
        owners = dict.fromkeys(_KEYS, first.name)
        worst = 0.0
        for count in range(2, _PARTICIPANTS + 1):
            everybody.append(newcomer := stack.enter_context(cluster.join("crowd/", name=str(count))))
            now = {key: str(newcomer.owner_of(key)) for key in _KEYS}
            worst = max(worst, count * sum(now[key] != owners[key] for key in _KEYS) / len(_KEYS))
            owners = now
        yield f"| keys that change their owner when the n-th participant joins, the most up to n = {_PARTICIPANTS} | {worst:.2f}/n |"

        time.sleep(_CROWD_S)
        one_key_each = {name: key for key, name in owners.items()}
        began = time.perf_counter()
        for each in everybody:
            each.put(one_key_each[each.name], each.name, wait=False)
        expected = dict.fromkeys(_KEYS, "") | {key: name for name, key in one_key_each.items()}
        if any(each.flush() for each in everybody):
            raise RuntimeError("a write was refused")
        servers.until(lambda: all(each.state.copy() == expected for each in everybody))
        spread_s = time.perf_counter() - began
        alive = sum(not each.has_ended for each in everybody)
        yield f"| participants through one gateway | {alive}; all have a write of each after {spread_s:.1f} s |"


def rates(cluster: Cluster, folder: Path, rounds: int, seconds: float) -> Iterator[str]:
    """The two take turns, after a round that is not counted."""
    with servers.etcd_group(folder, writers.STREAM_BATCH) as address:
        etcd = writers.EtcdWriter(address, folder)
        for batch, name in [(1, "one at a time"), (100, "100 at a time"), (writers.STREAM_BATCH, "as a stream")]:
            pairs = [(writers.on_quorate(cluster, batch, seconds), etcd.rate(batch, seconds)) for _ in range(1 + rounds)][1:]
            ours, theirs = map(statistics.median, zip(*pairs))
            ratio = statistics.median(one / other for one, other in pairs)
            yield f"| an owner's writes a second, {name} | {ours:,.0f}, which is {ratio:.2f} times etcd's {theirs:,.0f} |"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m shared_state", description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder of the executables")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2, help="the length of one round of writes")
    parser.add_argument("--only", choices=["takeover", "crowd", "rates"])
    arguments = parser.parse_args()
    programs = arguments.programs.resolve()
    print("| what | figure |\n|---|---|", flush=True)
    # The folder for temporary files may be in memory, where a sync costs nothing.
    with tempfile.TemporaryDirectory(dir=programs) as scratch, servers.quorate_group(programs, folder := Path(scratch)) as address:
        cluster = Cluster(address)
        parts = {
            "takeover": takeover(cluster, folder, arguments.rounds),
            "crowd": crowd(cluster),
            "rates": rates(cluster, folder, arguments.rounds, arguments.seconds),
        }
        for name, rows in parts.items():
            for row in rows if arguments.only in (None, name) else ():
                print(row, flush=True)


if __name__ == "__main__":
    main()
