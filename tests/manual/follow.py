"""Follows a page of the manual as a reader does: `python3 tests/manual/follow.py docs/start.md`.

The commands run one after the other in a new folder that has copies of jobs/ and examples/, with the executables in
QUORATE_PROGRAMS. A page that starts servers gets a network namespace, so that it can use the default ports. steps.py and
comparison.py have the rules for the examples.
"""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from comparison import difference, missing_lines
from steps import Command, File, PageError, steps_of

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ.get("QUORATE_PROGRAMS", ROOT / "target" / "debug")).resolve()
#: The tests share the Python runtime and its machine code.
SHARED_SETTINGS = (
    "QUORATE_CODE_CACHE",
    "QUORATE_NO_GPU_RECORDS",
    "QUORATE_PYTHON_RUNTIME",
    "QUORATE_WORKER_NORMAL_PRIORITY",
)
#: A command that takes longer is taken to hang.
TIMEOUT_S = 5 * 60
POLL_PAUSE_S = 0.05
#: Runs a command on a machine of its own: it has an address and a route, which lead nowhere.
ISOLATED = [
    "unshare",
    "--net",
    *([] if os.geteuid() == 0 else ["--map-root-user"]),
    "sh",
    "-ec",
    """ip link set lo up
    ip link add eth0 type veth peer name switch
    ip address add 192.0.2.10/24 dev eth0
    ip link set switch up
    ip link set eth0 up
    ip route add default via 192.0.2.1
    exec "$@"
    """,
    "sh",
]
IS_ISOLATED = "--isolated"


class Reader:
    """Types the commands of one page. It remembers each machine's variables and folder, and stops the servers at the end."""

    def __init__(self, scratch, cleanup):
        self.scratch = scratch
        self.cleanup = cleanup
        self.folder = scratch / "quorate"
        self.started = 0
        for name in ("jobs", "examples"):
            shutil.copytree(ROOT / name, self.folder / name, ignore=shutil.ignore_patterns("results", "__pycache__"))

    def environment(self, home):
        kept = {key: value for key, value in os.environ.items() if not key.startswith(("QUORATE_", "XDG_", "MAKE"))}
        kept = {key: value for key, value in kept.items() if not key.lower().endswith("_proxy")}
        kept |= {key: os.environ[key] for key in SHARED_SETTINGS if key in os.environ}
        return kept | {
            "HOME": str(home),
            "PATH": os.pathsep.join([str(PROGRAMS), str(Path(sys.executable).parent), os.environ["PATH"]]),
            "PYTHONPATH": os.pathsep.join([str(ROOT / "clients" / "python" / "src"), str(PROGRAMS.parent / "test-sympy")]),
        }

    def start(self, command):
        """Returns the process, and the files of its standard output and standard error."""
        home = self.scratch / f"home-{command.machine}"
        home.mkdir(exist_ok=True)
        self.started += 1
        output = self.scratch / f"{self.started}.output"
        errors = self.scratch / f"{self.started}.errors"
        script = [
            "[ ! -e ~/.shell ] || . ~/.shell",
            command.line,
            "status=$?",
            """{ export -p; printf 'cd %q\\n' "$PWD"; } >~/.shell""",
            "exit $status",
        ]
        with output.open("wb") as to_output, errors.open("wb") as to_errors:
            process = subprocess.Popen(
                ["bash", "-c", "\n".join(script)],
                cwd=self.folder,
                env=self.environment(home),
                stdin=subprocess.DEVNULL,
                stdout=to_output,
                stderr=to_errors,
                start_new_session=True,
            )
        self.cleanup.callback(kill_group, process)
        return process, output, errors

    def run(self, command):
        process, output, errors = self.start(command)
        deadline = time.monotonic() + TIMEOUT_S
        while process.poll() is None and time.monotonic() < deadline:
            if command.keeps_running and not missing_lines(command, text_of(output) + text_of(errors)):
                return
            time.sleep(POLL_PAUSE_S)
        if process.returncode is None:
            fault = f"the lines shown have not come after {TIMEOUT_S} s"
        elif command.keeps_running or process.returncode != command.exit_code:
            fault = f"it has exited with {process.returncode}"
        else:
            fault = difference(command, text_of(output), text_of(errors))
        if fault:
            raise PageError(
                f"$ {command.line}\n{fault}\n-- standard output:\n{text_of(output)}-- standard error:\n{text_of(errors)}"
            )

    def write(self, file):
        (self.folder / file.name).write_text(file.text, encoding="utf-8")


def text_of(path):
    return path.read_text(encoding="utf-8", errors="replace")


def kill_group(process):
    """Ends a shell that still runs, and what it has started."""
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def starts_servers(steps):
    return any(isinstance(step, Command) and step.keeps_running for step in steps)


def faults_in(steps):
    """Takes all steps, and returns what went wrong. A server that does not start ends the page."""
    faults = []
    with contextlib.ExitStack() as cleanup:
        scratch = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="quorate-manual-", ignore_cleanup_errors=True))
        reader = Reader(Path(scratch), cleanup)
        for step in steps:
            if isinstance(step, File):
                reader.write(step)
                continue
            try:
                reader.run(step)
            except PageError as fault:
                faults.append(str(fault))
                if step.keeps_running:
                    break
    return faults


def main():
    page = Path(sys.argv[1])
    steps = steps_of(text_of(page))
    if not any(isinstance(step, Command) for step in steps):
        sys.exit(f"{page} has no command")
    if starts_servers(steps) and IS_ISOLATED not in sys.argv:
        os.execvp(ISOLATED[0], [*ISOLATED, sys.executable, *sys.argv, IS_ISOLATED])
    if faults := faults_in(steps):
        sys.exit("\n".join([f"{page} is not true:", *faults]))
    print(f"{page}: {len(steps)} steps are as shown")


if __name__ == "__main__":
    main()
