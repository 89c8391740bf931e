"""Runs the program of `lock.run` through its guard."""

from __future__ import annotations

import json
import math
import os
import socket
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Union

from . import guard
from .monitor import CLOCK, Monitor, now, start_thread

_Word = Union[str, bytes, "os.PathLike[Any]"]
Command = Union[_Word, Sequence[_Word]]

#: The guard gives these options to the program. The program inherits the effect of all others.
_OPTIONS_OF_PROGRAM = ("shell", "executable", "start_new_session", "process_group", "user", "group", "extra_groups")
_SEND_FLAGS = getattr(socket, "MSG_NOSIGNAL", 0)


class _GuardProcess(subprocess.Popen):  # type: ignore[type-arg]
    def wait(self, timeout: float | None = None) -> int:
        """`communicate` must not wait for the guard, which stays as long as any process that the program has left behind."""
        return 0

    def wait_for_exit(self) -> int:
        return super().wait()


def _line(message: object) -> bytes:
    return json.dumps(message, default=os.fsdecode).encode() + b"\n"


class Program:
    """A thread of its own talks to the processes, so no interruption can lose one. The monitor guards the attributes."""

    def __init__(self, command: Command, options: dict[str, Any], number: int, monitor: Monitor, on_gone: Callable[[], None]) -> None:
        self._input = options.pop("input", None)
        piped = ["stdin"] if self._input is not None else []
        piped += ["stdout", "stderr"] if options.pop("capture_output", False) else []
        for stream in piped:
            if options.get(stream) is not None:
                raise ValueError(f"`{stream}` cannot be combined with `input` or `capture_output`")
            options[stream] = subprocess.PIPE
        given = options.pop("env", None)
        environment = {os.fsdecode(name): os.fsdecode(value) for name, value in (os.environ if given is None else given).items()}
        self._of_program = {name: options.pop(name) for name in _OPTIONS_OF_PROGRAM if name in options}
        self._of_program["args"] = command if isinstance(command, (str, bytes, os.PathLike)) else list(map(os.fsdecode, command))
        self._of_program["env"] = {**environment, "QUORATE_LOCK_NUMBER": str(number)}
        self._of_program["pass_fds"] = list(options.pop("pass_fds", ()))
        self._of_guard = options
        self._monitor = monitor
        self._on_gone = on_gone
        self._link: socket.socket | None = None
        self._lease = {"terminate_at": math.inf, "kill_at": math.inf}
        self.is_stopping = False
        self.output: tuple[Any, Any] = (None, None)
        #: The exit code, if the program has ended by itself.
        self.code: int | None = None
        #: Why it could not start.
        self.error: Exception | None = None
        #: Whether its guard has ended.
        self.is_gone = False
        #: Whether the guard has failed, so that a process may still run.
        self.has_escaped = False

    def start(self) -> None:
        start_thread("program", self._run)

    def renew(self, terminate_at: float, kill_at: float) -> None:
        if not self.is_stopping:
            self._lease = {"terminate_at": terminate_at, "kill_at": kill_at}
            self._send(self._lease)

    def stop(self, notice_s: float) -> None:
        """Sends SIGTERM to all processes, and SIGKILL after the notice or at the end of the lease."""
        self.is_stopping = True
        self._lease = {"terminate_at": now(), "kill_at": min(self._lease["kill_at"], now() + notice_s)}
        self._send(self._lease)

    def release(self) -> None:
        """Lets the processes run on that the program has left behind."""
        self._send({})

    def _send(self, order: object) -> None:
        if self._link is not None:
            # A guard that reads no orders has ended, or acts on the last lease that it knows.
            with suppress(OSError):
                self._link.send(_line(order), _SEND_FLAGS | socket.MSG_DONTWAIT)

    def _run(self) -> None:
        try:
            link, other_end = socket.socketpair()
            with link, other_end:
                link.settimeout(None)
                other_end.settimeout(None)
                job = _line({"options": self._of_program, "clock": CLOCK, **self._lease})
                arguments = [sys.executable, "-I", "-S", guard.__file__, str(other_end.fileno())]
                process = _GuardProcess(arguments, pass_fds=[other_end.fileno(), *self._of_program["pass_fds"]], **self._of_guard)
                other_end.close()
                try:
                    self._follow(process, link, job)
                except Exception:
                    with self._monitor.lock:
                        self.stop(0)
                    raise
                finally:
                    self.has_escaped = process.wait_for_exit() != 0
                    with self._monitor.lock:
                        self._link = None
        except Exception as error:  # noqa: BLE001
            self.error = error
        with self._monitor.lock:
            self.is_gone = True
            self._on_gone()
            self._monitor.changed()

    def _follow(self, process: _GuardProcess, link: socket.socket, job: bytes) -> None:
        link.sendall(job, _SEND_FLAGS)
        with self._monitor.lock:
            self._link = link
            self._send(self._lease)
        self.output = process.communicate(self._input)
        report = {}
        with suppress(ConnectionResetError), link.makefile("rb") as lines:
            report = json.loads(lines.readline() or "{}")
        if "invalid" in report:
            raise ValueError(f"the program cannot start: {report['invalid']}")
        if "errno" in report:
            raise OSError(report["errno"], os.strerror(report["errno"]), report["filename"])
        with self._monitor.lock:
            self.code = report.get("code")
            self._monitor.changed()
