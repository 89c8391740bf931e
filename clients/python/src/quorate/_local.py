"""Starts a coordinator, its gateway and workers on this machine.

The processes read one pipe, and end when it closes. So they end with this process, however that ends. They have sessions of their own,
which an interrupt from a terminal or a notebook does not reach. A shell waits until all have ended, and removes their folder.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import sys
import sysconfig
import tempfile
import time
import weakref
from contextlib import suppress
from pathlib import Path

from ._errors import QuorateError

_EXECUTABLES = ("coordinator", "worker", "quorate-gateway", "quorate-sandbox")
#: The user's other settings are meant for another cluster.
_INHERITED_SETTINGS = ("QUORATE_PYTHON_RUNTIME", "QUORATE_CODE_CACHE")
_START_S = 120.0
_POLL_S = 0.003
#: How long `close` waits for the removal of the folder.
_END_S = 10.0
_LOG_CHARACTERS_SHOWN = 2000
#: The default policy needs so many workers.
_REPLICAS = 3


class LocalCluster:
    """A cluster on loopback. It ends with `close`, with its last reference, or with this process."""

    def __init__(self, workers: int, *, liar: bool) -> None:
        if type(workers) is not int or workers < 1:
            raise ValueError(f"`workers` is {workers!r}, and must be a positive integer")
        if liar and workers < 2:
            raise ValueError("it takes two honest workers to outvote a liar")
        self.workers = workers + liar
        #: The policy of functions, if the default one would wait for more workers.
        self.policy = {"quorum": workers, "replicas": workers} if self.workers < _REPLICAS else {}
        self._processes = _Processes(_folder_of_executables())
        self.close = weakref.finalize(self, self._processes.end)
        try:
            self.address = self._start(workers, liar=liar)
        except BaseException:
            self.close()
            raise

    def _start(self, workers: int, *, liar: bool) -> str:
        processes = self._processes
        state = ("--state-dir", str(processes.folder / "coordinator"))
        loopback = ("--listen", "127.0.0.1:0", "--http", "127.0.0.1:0")
        processes.start("coordinator", "coordinator", "serve", "--attached", *loopback, *state, *["--await-all-workers"] * liar)
        listen = processes.wait_for("coordinator", r"listening on (\S+:\d+)\s")
        processes.start("token", "coordinator", "token", "--operator", "local", "--address", listen, *state)
        token = processes.folder / "join.token"
        token.write_text(processes.wait_for("token", r"(?m)^(\S{40,})\n"))
        drills = {f"worker-{number + 1}": () for number in range(workers)} | ({"liar": ("--misbehave", "wrong-always")} if liar else {})
        cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
        common = ("--attached", "--programs", "--no-peers", "--join", f"@{token}", "--threads", str(-(-cores // workers)))
        for name, drill in drills.items():
            processes.start(name, "worker", *common, "--name", name, "--state-dir", str(processes.folder / name), *drill)
        for name in drills:
            processes.wait_for(name, r"\b(joined)\b")
        return processes.wait_for("coordinator", r"the cluster at (http://\S+)\s")

    def check(self) -> None:
        """Raises a `QuorateError` if the cluster has ended, so that nobody waits for its return."""
        if not self.close.alive:
            raise QuorateError("the local cluster has ended; call `result()` and `save` before the end of its block")
        self._processes.check("coordinator")


class _Processes:
    """Processes that write their output to files of one private folder."""

    def __init__(self, executables: Path) -> None:
        self._executables = executables
        self._owner = os.getpid()
        self.folder = Path(tempfile.mkdtemp(prefix="quorate-"))
        self._children: dict[str, subprocess.Popen[bytes]] = {}
        self._input, lifeline = os.pipe()
        all_ended, self._presence = os.pipe()
        self._descriptors = [self._input, lifeline, self._presence]
        _ALL.add(self)
        self._remover = subprocess.Popen(
            ["/bin/sh", "-c", 'read -r line; PATH=/usr/bin:/bin:$PATH; rm -rf -- "$0"', self.folder],
            stdin=all_ended,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        os.close(all_ended)

    def start(self, name: str, executable: str, *arguments: str) -> None:
        environment = {key: value for key, value in os.environ.items() if not key.startswith("QUORATE_") or key in _INHERITED_SETTINGS}
        environment |= {"QUORATE_CONFIG": "", "NO_COLOR": "1", "TMPDIR": str(self.folder)}
        # Older executables know only the second variable, and only on Linux.
        environment |= {"QUORATE_STATE_HOME": str(self.folder / "quorate"), "XDG_STATE_HOME": str(self.folder)}
        # These workers compute for the program that has started them, like those of an embedded cluster.
        environment["QUORATE_WORKER_NORMAL_PRIORITY"] = "true"
        with self._log(name).open("ab") as log:
            self._children[name] = subprocess.Popen(
                [self._executables / executable, *arguments],
                env=environment,
                stdin=self._input,
                stdout=log,
                stderr=log,
                pass_fds=[self._presence],
                start_new_session=True,
            )

    def _log(self, name: str) -> Path:
        return self.folder / f"{name}.log"

    def wait_for(self, name: str, pattern: str) -> str:
        """Waits until a process has written what a pattern matches, and returns the pattern's group."""
        deadline = time.monotonic() + _START_S
        while True:
            has_ended = self._children[name].poll() is not None
            if found := re.search(pattern, self._log(name).read_text(errors="replace")):
                return found.group(1)
            if has_ended:
                self.check(name)
            if time.monotonic() > deadline:
                raise self._error(name, f"is not ready after {_START_S:.0f} s")
            time.sleep(_POLL_S)

    def check(self, name: str) -> None:
        code = self._children[name].poll() if os.getpid() == self._owner else None
        if code is not None:
            raise self._error(name, f"has ended with code {code}")

    def _error(self, name: str, what: str) -> QuorateError:
        log = self._log(name).read_text(errors="replace")
        if "'--attached'" in log:
            return QuorateError(f"the programs in {self._executables} are older than this client; install the same version")
        # The address of the page has its key.
        said = re.sub(r"#\w{20,}", "", log)[-_LOG_CHARACTERS_SHOWN:].strip()
        return QuorateError(f"the local cluster's {name} ({self._executables}) {what}: {said}")

    def release(self) -> None:
        """Closes this process's ends of the pipes."""
        while self._descriptors:
            os.close(self._descriptors.pop())

    def end(self) -> None:
        if os.getpid() != self._owner:
            return
        # Nothing that they hold is kept, so they need no time to end.
        for child in self._children.values():
            if child.poll() is None:
                with suppress(ProcessLookupError, PermissionError):
                    os.killpg(child.pid, signal.SIGKILL)
        self.release()
        for child in self._children.values():
            child.wait()
        with suppress(subprocess.TimeoutExpired):
            self._remover.wait(_END_S)


def _release_all() -> None:
    """A forked process must not keep its parent's clusters alive."""
    for processes in list(_ALL):
        processes.release()


_ALL: weakref.WeakSet[_Processes] = weakref.WeakSet()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_release_all)


def _folder_of_executables() -> Path:
    """The first folder that has all executables. Two of them have names that other programs may have too."""
    given = os.environ.get("QUORATE_PROGRAMS")
    folders = [given] if given else [os.path.dirname(sys.executable or ""), sysconfig.get_path("scripts"), *os.get_exec_path()]
    for folder in filter(None, folders):
        if all(shutil.which(name, path=folder) for name in _EXECUTABLES):
            return Path(os.path.abspath(folder))
    where = f"in {given}, which QUORATE_PROGRAMS names" if given else "in one folder of the PATH"
    raise QuorateError(
        f"a local cluster needs {', '.join(_EXECUTABLES)} {where}: install the wheel or the Debian package that `make packages` "
        "builds, or run `make build python-runtime` and put target/release on the PATH; or give the address of a cluster"
    )
