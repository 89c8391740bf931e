"""A real cluster on loopback, for tests: a coordinator with its page, and workers that join it."""

from __future__ import annotations

import atexit
import os
import queue
import re
import subprocess
import tempfile
import threading
import time
from pathlib import Path
from types import TracebackType
from typing import Self

# How long anything is waited for before a test fails.
PATIENCE_S = 400.0
RESTART_PAUSE_S = 0.1
ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ.get("QUORATE_PROGRAMS") or ROOT / "target" / "debug").resolve()
# `scripts/setup` installs the tools from PyPI and npm below it.
TARGET = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve()


class Process:
    """A program that runs beside the test, and never outlives it."""

    def __init__(self, arguments: list[str], environment: dict[str, str] | None = None) -> None:
        self._child = subprocess.Popen(
            arguments,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        )
        self.id = self._child.pid
        self._seen: list[str] = []
        self._lines: queue.SimpleQueue[str | None] = queue.SimpleQueue()
        self._listener = threading.Thread(target=self._listen, daemon=True)
        self._listener.start()
        # An interrupted test runs none of its clean-ups.
        atexit.register(self.end)

    def _listen(self) -> None:
        assert self._child.stdout
        with self._child.stdout as output:
            for line in output:
                self._lines.put(line.rstrip("\n"))
        self._lines.put(None)

    def wait_for(self, pattern: str) -> str:
        """Waits for a line that matches, and returns what the pattern's group has of it."""
        deadline = time.monotonic() + PATIENCE_S
        while True:
            try:
                line = self._lines.get(timeout=max(0.0, deadline - time.monotonic()))
            except queue.Empty:
                line = None
            if line is None:
                raise AssertionError(f"no line has {pattern!r} among:\n" + "\n".join(self._seen))
            self._seen.append(line)
            if found := re.search(pattern, line):
                return found.group(1) or ""

    def unread_output(self) -> str:
        """Takes the lines that no `wait_for` has read."""
        lines = [self._lines.get() for _ in range(self._lines.qsize())]
        return "\n".join(line for line in lines if line is not None)

    def end(self) -> None:
        """Asks it to end, and waits until it has, with all that it started: these write to the same place."""
        atexit.unregister(self.end)
        self._child.terminate()
        try:
            self._child.wait(PATIENCE_S)
        except subprocess.TimeoutExpired:
            self._child.kill()
            self._child.wait()
        self._listener.join(PATIENCE_S)


class Cluster:
    """A coordinator on ports that the system gives, with everything in a temporary folder."""

    def __init__(self) -> None:
        if not (PROGRAMS / "coordinator").exists():
            raise FileNotFoundError(f"{PROGRAMS} has no programs; `cargo build --workspace --bins` makes them")
        self._folder = tempfile.TemporaryDirectory(prefix="quorate-test-")
        self._others: list[Process] = []
        self._listen = self._http = "127.0.0.1:0"
        self.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        for process in (*self._others, self._coordinator):
            process.end()
        self._folder.cleanup()

    def _command(self, program: str, *arguments: str) -> tuple[list[str], dict[str, str]]:
        """A command without any of the user's own settings."""
        environment = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
        environment |= {"QUORATE_CONFIG": "", "QUORATE_WORKER_NORMAL_PRIORITY": "true", "XDG_STATE_HOME": self._folder.name}
        environment["QUORATE_NO_GPU_RECORDS"] = "true"
        return [str(PROGRAMS / program), *arguments], environment

    def _state(self, name: str) -> str:
        return str(Path(self._folder.name) / name)

    def start(self) -> None:
        """Starts the coordinator, where it was before if it was stopped."""
        serve = ("serve", "--listen", self._listen, "--http", self._http, "--state-dir", self._state("coordinator"))
        # The system may have lent the port to another test's client.
        deadline = time.monotonic() + PATIENCE_S
        while True:
            self._coordinator = Process(*self._command("coordinator", *serve))
            if address := self._coordinator.wait_for(r"listening on (127\.0\.0\.1:\d+)|Address already in use"):
                break
            self._coordinator.end()
            assert time.monotonic() < deadline, f"{self._listen} stays taken"
            time.sleep(RESTART_PAUSE_S)
        self._listen = address
        #: The address of the page, with its key.
        self.page = self._coordinator.wait_for(r"the cluster at (http://\S+)")
        self._http = self.page.removeprefix("http://").split("/")[0]

    def stop(self) -> None:
        """Stops the coordinator, and with it the page."""
        self._coordinator.end()

    def gateway(self, *arguments: str) -> tuple[Process, str]:
        """Another gateway, which stays when the coordinator goes, and the address of its page."""
        where = ("--listen", "127.0.0.1:0", "--coordinator", self._listen, "--state-dir", self._state("coordinator"))
        gateway = Process(*self._command("quorate-gateway", *where, *arguments))
        return gateway, gateway.wait_for(r"the cluster at (http://\S+)")

    def member(self) -> tuple[Process, str]:
        """Starts another coordinator that shares the ledger, and returns it with its address."""
        where = ("--listen", "127.0.0.1:0", "--state-dir", self._state(f"member-{len(self._others)}"))
        member = Process(*self._command("coordinator", "serve", *where, "--join", self.client("token", "--coordinator")))
        self._others.append(member)
        return member, member.wait_for(r"listening on (127\.0\.0\.1:\d+)")

    def peer(self, name: str, *arguments: str) -> None:
        """Starts a peer that joins the coordinator, and waits until it listens."""
        own = ("--listen", "127.0.0.1:0", "--name", name, "--threads", "1", "--state-dir", self._state(f"peer-{len(self._others)}"))
        peer = Process(*self._command("coordinator", "peer", *own, "--join", self.client("token", "--peer"), *arguments))
        self._others.append(peer)
        peer.wait_for("(listening on)")

    def client(self, *arguments: str) -> str:
        """Runs a command as the coordinator's operator, and returns what it prints."""
        command, environment = self._command("coordinator", *arguments, "--state-dir", self._state("coordinator"))
        return subprocess.run(command, env=environment, check=True, capture_output=True, text=True, timeout=PATIENCE_S).stdout.strip()

    def submit(self, job_file: Path) -> None:
        """Submits a job without waiting for it, even if no worker is here."""
        self.client("submit", str(job_file), "--detach", "--coordinator", self._listen)

    def worker(self, name: str, *arguments: str) -> Process:
        """Starts a worker, and waits until it has joined."""
        joined = self.client("token", "--operator", name)
        own = ("--join", joined, "--name", name, "--threads", "1", "--state-dir", self._state(f"worker-{len(self._others)}"))
        worker = Process(*self._command("worker", *own, *arguments))
        self._others.append(worker)
        worker.wait_for("(joined)")
        return worker
