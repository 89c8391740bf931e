"""Runs the examples of the README, docs/start.md and docs/use/, and checks that a page with a wrong example fails."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import follow
from steps import steps_of

PAGES = [follow.ROOT / "README.md", follow.ROOT / "docs" / "start.md", *sorted(follow.ROOT.glob("docs/use/*.md"))]


def followed(page):
    return subprocess.run([sys.executable, follow.__file__, page], capture_output=True, text=True, check=False)


def can_isolate():
    return shutil.which("unshare") and subprocess.run([*follow.ISOLATED, "true"], capture_output=True, check=False).returncode == 0


def has_python_runtime():
    """`make ci` builds the runtime wherever clang can compile for WebAssembly."""
    return (follow.PROGRAMS.parent / "lib" / "quorate" / "python").exists()


class Pages(unittest.TestCase):
    def check(self, page):
        text = follow.text_of(page)
        if follow.starts_servers(steps_of(text)) and not can_isolate():
            self.skipTest("this user cannot create a network namespace for the page's servers")
        if ("$ clang " in text or "```python" in text) and not has_python_runtime():
            self.skipTest("clang cannot compile for wasm32-wasi here")
        if "$ worker --gpu" in text and os.environ.get("QUORATE_GPU_TESTS") == "skip":
            self.skipTest("the page needs a GPU adapter, and QUORATE_GPU_TESTS is `skip`")
        ended = followed(page)
        self.assertEqual(ended.returncode, 0, ended.stderr)


for each in PAGES:
    setattr(Pages, "test_" + each.stem.lower().replace("-", "_"), lambda self, page=each: self.check(page))


class WrongPages(unittest.TestCase):
    def errors_of(self, block, language="console"):
        page = Path(self.enterContext(tempfile.TemporaryDirectory())) / "page.md"
        page.write_text(f"```console\n$ true\n```\n\n```{language}\n{block}\n```\n", encoding="utf-8")
        ended = followed(page)
        self.assertEqual(ended.returncode != 0, bool(ended.stderr))
        return ended.stderr

    def test_a_true_page_passes(self):
        self.assertEqual(self.errors_of("$ export N=5\n$ seq $N; false  # exit code 1\n1\n…\n5"), "")
        self.assertEqual(self.errors_of("$ echo in 0.4 s\nin 12 ms"), "")

    def test_a_wrong_number_fails(self):
        self.assertIn("no line is `value: 3.15…`", self.errors_of("$ echo value: 3.14159\nvalue: 3.15…"))
        self.assertIn("no line is", self.errors_of(f"$ echo {'1' * 32}\n{'2' * 32}"))

    def test_a_line_that_is_left_out_or_moved_fails(self):
        self.assertIn("leaves out lines", self.errors_of("$ seq 3\n1\n3"))
        self.assertIn("leaves out lines", self.errors_of("$ seq 2\n2\n1"))

    def test_a_wrong_ballot_fails(self):
        self.assertIn("no ballot is", self.errors_of("$ echo '  ada  ab12…  agrees'\n  ada  ab12…  dissents"))
        self.assertIn("does not show the ballot", self.errors_of("$ echo '  ada  ab12…  dissents'"))

    def test_another_exit_code_fails(self):
        self.assertIn("has exited with 1", self.errors_of("$ false"))
        self.assertIn("has exited with 0", self.errors_of("$ true  # exit code 2"))

    def test_an_example_that_would_not_run_fails(self):
        self.assertIn("belongs in a console block", self.errors_of("coordinator status", language="sh"))
        self.assertIn("names no file", self.errors_of("print(1)", language="python"))
