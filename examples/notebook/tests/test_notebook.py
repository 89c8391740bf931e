"""The notebook runs in a real kernel, and its outputs follow from the continued fraction of pi."""

from __future__ import annotations

import ast
import importlib
import json
import math
import os
import re
import sys
from dataclasses import dataclass, field
from fractions import Fraction
from pathlib import Path
from typing import Any
from unittest import mock

from harness import COMMAND_TIMEOUT_S, EXAMPLES, PROGRAMS, ExampleTest

#: `make ci` installs SymPy, pandas and the kernel there.
PACKAGES = PROGRAMS.parent / "test-sympy"
PI = Fraction("3.14159265358979323846264338327950288")


def distance(denominator: int) -> Fraction:
    return abs(denominator * PI - round(denominator * PI))


@dataclass
class Output:
    """What a cell has shown."""

    text: str = ""
    html: str = ""
    traceback: str = ""
    #: The HTML of each display, such as a progress bar.
    displays: list[str] = field(default_factory=list)

    def take(self, message: dict[str, Any]) -> None:
        content = message["content"]
        if message["msg_type"] == "execute_result":
            self.text += content["data"]["text/plain"]
            self.html += content["data"].get("text/html", "")
        elif message["msg_type"] in ("display_data", "update_display_data"):
            self.displays.append(content["data"]["text/html"])
        elif message["msg_type"] == "stream":
            self.text += content["text"]
        elif message["msg_type"] == "error":
            self.traceback = re.sub(r"\x1b\[[\d;]*m", "", "\n".join(content["traceback"]))


class Notebook(ExampleTest):
    needs_clang = False

    def start_kernel(self, folder: Path) -> None:
        paths = os.pathsep.join(map(str, [EXAMPLES.parent / "clients" / "python" / "src", PACKAGES]))
        self.enterContext(mock.patch.dict(os.environ, self.environment() | {"PYTHONPATH": paths, "QUORATE_PROGRAMS": str(PROGRAMS)}, clear=True))
        self.enterContext(mock.patch.object(sys, "path", [str(PACKAGES), *sys.path]))
        start = importlib.import_module("jupyter_client.manager").start_new_kernel
        manager, self.kernel = start(startup_timeout=COMMAND_TIMEOUT_S, kernel_name="python3", cwd=str(folder))
        self.addCleanup(manager.shutdown_kernel, now=True)
        self.addCleanup(self.kernel.stop_channels)

    def run_cell(self, source: str) -> Output:
        output = Output()
        self.kernel.execute_interactive(source, output_hook=output.take, stop_on_error=False, timeout=COMMAND_TIMEOUT_S)
        return output

    def test_it_goes_from_a_formula_to_a_report_that_holds(self) -> None:
        folder = self.copy("notebook")
        self.start_kernel(folder)
        cells = json.loads((folder / "pi.ipynb").read_text(encoding="utf-8"))["cells"]
        outputs = [self.run_cell("".join(cell["source"])) for cell in cells if cell["cell_type"] == "code"]
        self.assertEqual([output.traceback for output in outputs if output.traceback], [])
        cluster, agreement, values, table, records, search, hits, _ = outputs

        self.assertIn("3 workers on this machine", cluster.html)
        key = ast.literal_eval(self.run_cell("cluster.address.partition('#')[2]").text)
        self.assertNotIn(key, repr(outputs))
        self.assertRegex(agreement.text, r"^agrees to 100 digits: `integral\(.*22/7")
        self.assertIn(">agrees to 100 digits</td>", agreement.html)
        self.assertEqual(ast.literal_eval(values.text), (True, False, True, float(Fraction(22, 7) - PI)))
        self.assertIn(f">0.00{math.floor(distance(7) * 10**14)}…</td>", table.html)
        self.assertEqual([int(line.split()[1]) for line in records.text.splitlines()[1:]], [1, 7, 106, 113])
        record = distance(113)
        expected = [denominator for denominator in range(114, 100_001) if distance(denominator) < record]
        self.assertEqual((ast.literal_eval(hits.text), expected[0]), (expected, 33102))
        answer = ", ".join(map(str, expected))
        self.assertIn(f">{answer}</td>", search.html)
        self.assertIn(f"answer: {answer}\n", self.run_command(folder, "coordinator verify report.html"))

        self.check_errors_and_progress()

    def check_errors_and_progress(self) -> None:
        self.run_cell("from quorate import AsyncCluster\ncluster = Cluster()\nother = AsyncCluster(cluster.address)")
        for source in ('cluster.ask("1 +* 2")', 'await other.ask("1 +* 2")', 'assert cluster.ask("pi != 4*atan(1)")'):
            traceback = self.run_cell(source).traceback
            self.assertIn(f"1 {source}", traceback)
            self.assertNotIn("quorate/_", traceback)
        self.assertRegex(self.run_cell('cluster.check(["pi != 4*atan(1)", "1/0"])').text, r"^\[undecided: .*,\n refused: ")

        waiting = 'name = "waits"\nkind = "expressions"\n[expressions]\ncheck = ["1"]\n[policy]\nquorum = 4\nreplicas = 4\n'
        self.assertIn("running: 0 of 1 tasks, 0%", self.run_cell(f"job = cluster.submit(job={waiting!r})\njob").html)
        self.run_cell("import quorate._progress\nquorate._progress._DELAY_S = 0")
        bars = self.run_cell("job.result(timeout=1)").displays
        self.assertRegex(bars[0], r"<progress .*0%")
        self.assertEqual(bars[-1], "")
        self.run_cell("cluster.close()")
