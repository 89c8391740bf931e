"""Runs an example as its README does: in a copy of its folder, with the real programs.

QUORATE_PROGRAMS names the folder of `coordinator` and `quorate-sandbox`. QUORATE_LONG_TESTS=1 adds the tests that fetch
real weights.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

EXAMPLES = Path(__file__).resolve().parent.parent
PROGRAMS = Path(os.environ.get("QUORATE_PROGRAMS", EXAMPLES.parent / "target" / "debug")).resolve()
# `make ci` downloads them.
WHEELS = Path(os.environ.get("QUORATE_TEST_WHEELS", PROGRAMS.parent / "test-wheels"))
# The tests share the Python runtime and its machine code.
SHARED_SETTINGS = (
    "QUORATE_CODE_CACHE",
    "QUORATE_NO_GPU_RECORDS",
    "QUORATE_PYTHON_RUNTIME",
    "QUORATE_WORKER_NORMAL_PRIORITY",
)
LONG_TESTS = os.environ.get("QUORATE_LONG_TESTS") == "1"
# A command that runs longer is taken to hang, and killed.
COMMAND_TIMEOUT_S = 15 * 60 if LONG_TESTS else 5 * 60
LIAR = "embedded-liar"


def compiles_to_webassembly(folder: Path) -> bool:
    """Whether clang, its linker and wasi-libc are all there."""
    if not shutil.which("clang"):
        return False
    sysroot = os.environ.get("WASI_SYSROOT", "/usr")
    command = ["clang", "--target=wasm32-wasi", f"--sysroot={sysroot}", "-x", "c", "-", "-o", "probe.wasm"]
    source = b'#include <stdio.h>\nint main(void) { return puts("") < 0; }\n'
    return subprocess.run(command, cwd=folder, input=source, capture_output=True, check=False).returncode == 0


class ExampleTest(unittest.TestCase):
    """A test of one example. It is skipped, and says so, on a machine that cannot compile the example."""

    needs_clang = True

    def setUp(self) -> None:
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="quorate-example-")))
        if self.needs_clang and not compiles_to_webassembly(self.scratch):
            self.skipTest("clang cannot compile for wasm32-wasi here; docs/reference/programs.md says what to install")

    def copy(self, name: str) -> Path:
        """Returns a temporary copy of examples/NAME, without the names that its .gitignore lists."""
        source = EXAMPLES / name
        lines = (source / ".gitignore").read_text(encoding="utf-8").splitlines()
        ignored = [line.strip("/") for line in lines if line and not line.startswith("#")]
        folder = Path(tempfile.mkdtemp(dir=self.scratch)) / name
        shutil.copytree(source, folder, ignore=shutil.ignore_patterns("__pycache__", *ignored))
        return folder

    def environment(self) -> dict[str, str]:
        """The user's environment, without Quorate's settings and state, and without the flags of a calling make."""
        kept = {key: value for key, value in os.environ.items() if not key.startswith(("QUORATE_", "XDG_", "MAKE"))}
        kept |= {key: os.environ[key] for key in SHARED_SETTINGS if key in os.environ}
        home = self.scratch / "home"
        home.mkdir(exist_ok=True)
        return kept | {
            "PATH": f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}",
            "HOME": str(home),
            "QUORATE_CONFIG": "",
            "QUORATE_COORDINATOR_STATE_DIR": str(home / "coordinator"),
        }

    def run_command(self, folder: Path, line: str) -> str:
        """Runs a line of the shell in `folder`, and returns its standard output. Fails unless it exits with 0."""
        self.assertTrue((PROGRAMS / "coordinator").exists(), f"{PROGRAMS} has no coordinator; set QUORATE_PROGRAMS")
        with subprocess.Popen(
            ["sh", "-e", "-c", line],
            cwd=folder,
            env=self.environment(),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            encoding="utf-8",
            errors="replace",
            start_new_session=True,
        ) as process:
            try:
                output, errors = process.communicate(timeout=COMMAND_TIMEOUT_S)
            except (subprocess.TimeoutExpired, KeyboardInterrupt):
                # The group also holds what the shell has started.
                os.killpg(process.pid, signal.SIGKILL)
                raise
        self.assertEqual(process.returncode, 0, f"`{line}` failed:\n{output}{errors}")
        return output

    def run_readme(self, folder: Path) -> str:
        """Runs the first block of commands in the folder's README.md, and returns their standard output."""
        return self.run_command(folder, (folder / "README.md").read_text(encoding="utf-8").split("```\n")[1])

    def submit_with_liar(self, folder: Path, job: str) -> tuple[str, str]:
        """Submits `job` to three workers of which one lies. Returns the value, and where the liar first differs."""
        line = f"coordinator submit {shlex.quote(job)} --workers 2 --embedded-liar --no-gpu --json"
        summary = json.loads(self.run_command(folder, line))
        self.assertEqual([dissenter["name"] for dissenter in summary["dissenters"]], [LIAR], summary)
        value = (folder / summary["output"] / "value.txt").read_text(encoding="utf-8")
        return value, summary["dissenters"][0]["where_first"][0]["place"]

    def assert_names_last_word(self, place: str, runs: list[list[str]]) -> None:
        """Asserts that `place` names the last word of a run, which the liar changes. `runs` has the true lines."""
        named = re.fullmatch(r"\w+ (\d+) \(.*\), line (\d+), word (\d+): `(.+)` instead of `(.+)`", place)
        if not named:
            self.fail(f"the place names no word: {place}")
        lines = runs[int(named[1]) - 1]
        words = lines[-1].split()
        self.assertEqual((int(named[2]), int(named[3]), named[5]), (len(lines), len(words), words[-1]), place)
        self.assertNotEqual(named[4], named[5], place)
