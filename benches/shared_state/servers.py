"""Three coordinators with a gateway, and three members of etcd. Both listen on loopback, and end with their context."""

import json
import os
import re
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import TypeVar
from urllib.request import ProxyHandler, build_opener

T = TypeVar("T")
MEMBERS = 3
_START_S = 60


def until(look: Callable[[], T | None]) -> T:
    deadline = time.monotonic() + _START_S
    while not (found := look()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"{look} stays false")
        time.sleep(0.05)
    return found


@contextmanager
def running(command: list[str], log: Path, environment: dict[str, str] | None = None) -> Iterator[subprocess.Popen[bytes]]:
    with log.open("wb") as output, subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process:
        try:
            yield process
        finally:
            process.kill()


def wait_for(log: Path, pattern: str) -> str:
    return until(lambda: re.search(pattern, log.read_text()))[1]


@contextmanager
def quorate_group(programs: Path, folder: Path) -> Iterator[str]:
    """Yields the address of the gateway."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
    environment |= {"QUORATE_CONFIG": "", "XDG_STATE_HOME": str(folder)}
    coordinator = str(programs / "coordinator")
    founder = ["--state-dir", str(folder / "member-0")]

    def ask(*arguments: str) -> str:
        return subprocess.run([coordinator, *arguments, *founder], env=environment, capture_output=True, text=True, check=False).stdout.strip()

    def all_vote() -> bool:
        return sum(member["votes"] for member in json.loads(ask("members", "--json") or "[]")) == len(addresses)

    with ExitStack() as stack:
        addresses: list[str] = []
        for number in range(MEMBERS):
            log = folder / f"member-{number}.log"
            serve = [coordinator, "serve", "--listen", "127.0.0.1:0", "--state-dir", str(folder / f"member-{number}")]
            stack.enter_context(running(serve + (["--join", ask("token", "--coordinator")] if number else []), log, environment))
            addresses.append(wait_for(log, r"listening on (\S+:\d+)\s"))
            if number:
                until(all_vote)
        gateway = [str(programs / "quorate-gateway"), "--listen", "127.0.0.1:0", "--coordinator", ",".join(addresses), *founder]
        stack.enter_context(running(gateway, folder / "gateway.log", environment))
        yield wait_for(folder / "gateway.log", r"the cluster at (\S+)\s")


@contextmanager
def etcd_group(folder: Path, writes_max: int) -> Iterator[str]:
    """Yields the address of the leader."""
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2 * MEMBERS)]
        urls = [f"http://127.0.0.1:{each.getsockname()[1]}" for each in sockets]
    clients = urls[:MEMBERS]
    peers = urls[MEMBERS:]
    initial = ",".join(f"member-{number}={peer}" for number, peer in enumerate(peers))

    def leads(client: str) -> bool:
        with suppress(OSError), build_opener(ProxyHandler({})).open(f"{client}/metrics", timeout=1) as metrics:
            return b"\netcd_server_is_leader 1" in metrics.read()
        return False

    with ExitStack() as stack:
        for number, (client, peer) in enumerate(zip(clients, peers)):
            command = [
                *("etcd", "--name", f"member-{number}", "--data-dir", str(folder / f"etcd-{number}")),
                *("--listen-client-urls", client, "--advertise-client-urls", client),
                *("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", initial),
                *("--max-txn-ops", str(writes_max), "--quota-backend-bytes", str(8 << 30), "--log-level", "error"),
            ]
            stack.enter_context(running(command, folder / f"etcd-{number}.log"))
        yield until(lambda: next(filter(leads, clients), None)).removeprefix("http://")
