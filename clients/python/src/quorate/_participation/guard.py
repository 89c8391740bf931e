"""Runs a program under a lock, and stops all its processes when the lease runs out or the holder has gone.

This script is a process of its own, so it also acts for a holder that is frozen or killed. It imports nothing of the package.
Its argument is a socket, on which each message is a line of JSON. It reads the program, and then orders:

- `{"terminate_at": …, "kill_at": …}` sets the times of SIGTERM and SIGKILL;
- `{}` lets the processes that are left run on.

It writes `{"errno": …}` or `{"invalid": …}` if the program cannot start, and `{"code": …}` once the program has ended.
"""

from __future__ import annotations

import ctypes
import json
import os
import select
import signal
import socket
import subprocess
import sys
import time
from contextlib import suppress
from typing import Any

_LOOK_S = 0.02
#: How long processes may survive SIGKILL.
_KILL_S = 5.0
_PR_SET_PDEATHSIG = 1
_PR_SET_CHILD_SUBREAPER = 36
_IS_LINUX = sys.platform == "linux"


def _prctl(option: int, value: int) -> None:
    if _IS_LINUX:
        ctypes.CDLL(None).prctl(option, ctypes.c_ulong(value), 0, 0, 0)


def _processes() -> list[list[bytes]]:
    """The id, the state and the parent's id of each process."""
    if not _IS_LINUX:
        with subprocess.Popen(["/bin/ps", "-A", "-o", "pid=", "-o", "state=", "-o", "ppid="], stdout=subprocess.PIPE) as ps:
            return [row for row in map(bytes.split, ps.communicate()[0].splitlines()) if int(row[0]) != ps.pid]
    rows = []
    for name in filter(bytes.isdigit, os.listdir(b"/proc")):
        with suppress(OSError, IndexError), open(b"/proc/%s/stat" % name, "rb") as stat:
            rows.append([name, *stat.read().rsplit(b")", 1)[1].split()[:2]])
    return rows


def _signal_all(number: int) -> bool:
    """Signals every descendant. Returns whether there was any."""
    children: dict[int, list[int]] = {}
    for process, state, parent in _processes():
        if not state.startswith(b"Z"):
            children.setdefault(int(parent), []).append(int(process))
    pending = children.pop(os.getpid(), [])
    has_any = bool(pending)
    while pending:
        descendant = pending.pop()
        pending += children.pop(descendant, [])
        with suppress(OSError):
            os.kill(descendant, number)
    return has_any


class _Guard:
    def __init__(self, link: socket.socket) -> None:
        self._link = link
        self._unread = b""
        while b"\n" not in self._unread:
            self._unread += link.recv(1 << 16) or sys.exit(0)
        line, self._unread = self._unread.split(b"\n", 1)
        self._job = json.loads(line)
        self._terminate_at: float = self._job["terminate_at"]
        self._kill_at: float = self._job["kill_at"]
        self._is_released = False
        self._is_abandoned = False
        self._code: int | None = None

    def _now(self) -> float:
        return time.clock_gettime(self._job["clock"])

    def _tell(self, **message: Any) -> None:
        with suppress(OSError):
            self._link.sendall(json.dumps(message).encode() + b"\n")

    def _read_orders(self) -> None:
        if select.select([] if self._is_abandoned else [self._link], [], [], _LOOK_S)[0]:
            received = b""
            with suppress(OSError):
                received = self._link.recv(1 << 16)
            self._is_abandoned = not received
            self._unread += received
        *lines, self._unread = self._unread.split(b"\n")
        for order in map(json.loads, lines):
            self._is_released = not order
            self._terminate_at = order.get("terminate_at", self._terminate_at)
            self._kill_at = order.get("kill_at", self._kill_at)

    def _reap(self, first: int) -> bool:
        """Returns whether any child is left."""
        with suppress(ChildProcessError):
            while True:
                child, status = os.waitpid(-1, os.WNOHANG)
                if child == 0:
                    return True
                if child == first:
                    self._code = os.waitstatus_to_exitcode(status)
        return False

    def _start(self) -> subprocess.Popen[bytes]:
        _prctl(_PR_SET_CHILD_SUBREAPER, 1)
        # A signal to the whole process group must not end the guard before the program.
        requests = {signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1, signal.SIGUSR2}
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, requests)

        def prepare() -> None:
            _prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

        program = subprocess.Popen(**self._job["options"], preexec_fn=prepare)  # noqa: PLW1509
        # The program keeps the caller's terminal. Ctrl-Z must not suspend the guard with it.
        with suppress(PermissionError):
            os.setsid()
        # The caller reads the program's pipes until all copies are closed.
        nothing = os.open(os.devnull, os.O_RDWR)
        for descriptor in (0, 1, 2, *self._job["options"].get("pass_fds", ())):
            os.dup2(nothing, descriptor)
        return program

    def run(self) -> int:
        """Returns 1 if a process could not be stopped."""
        self._read_orders()
        if self._now() >= self._terminate_at:
            return 0
        try:
            program = self._start()
        except OSError as error:
            self._tell(errno=error.errno, filename=error.filename)
            return 0
        except (ValueError, TypeError, LookupError) as error:
            self._tell(invalid=str(error))
            return 0
        has_told = False
        while not self._is_abandoned and self._now() < self._terminate_at:
            has_children = self._reap(program.pid)
            if self._code is not None and not has_told:
                has_told = True
                self._tell(code=self._code)
            if not has_children or self._is_released:
                return 0
            self._read_orders()
        return 0 if self._stop(program.pid) else 1

    def _stop(self, first: int) -> bool:
        latest = self._now() + self._kill_at - self._terminate_at
        if self._now() < self._kill_at:
            _signal_all(signal.SIGTERM)
            _signal_all(signal.SIGCONT)
        while self._reap(first) and self._now() < min(latest, self._kill_at):
            self._read_orders()
        deadline = self._now() + _KILL_S
        # A list of processes can miss one that is just starting, but the guard then still has a child.
        while _signal_all(signal.SIGKILL) | self._reap(first):
            if self._now() > deadline:
                return False
            time.sleep(_LOOK_S)
        return True


if __name__ == "__main__":
    # `select` takes only low descriptors.
    sys.exit(_Guard(socket.socket(fileno=os.dup(int(sys.argv[1])))).run())
