"""Lets a worker for ARM Linux, under qemu, vote with two x86 workers. Every task needs all three ballots to be equal."""

import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

READY_MADE = Path(__file__).resolve().parents[2] / "jobs"
X86 = Path(os.environ["QUORATE_PROGRAMS"])
ARM = Path(os.environ["ARM_PROGRAMS"])
TIMEOUT_S = 900
UNANIMOUS = "\n[policy]\nreplicas = 3\nquorum = 3\n"


def job(kind, table):
    return f'name = "sample"\nkind = "{kind}"\n[{kind}]\n{table}'


def ready_made(name):
    return (READY_MADE / f"{name}.toml").read_text().split("\n[policy]")[0]


class ArmWorker(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("QUORATE_", "XDG_"))}
        self.environment.update(HOME=str(self.folder), QUORATE_CONFIG="")
        listening = self.start("coordinator", [X86 / "coordinator", "serve", "--listen", "127.0.0.1:0"], r"listening on (127[\d.:]+)")
        self.environment["QUORATE_COORDINATOR"] = listening[1]
        # A worker starts the sandbox that lies beside it, which must run under qemu too.
        shutil.copy(ARM / "worker", self.folder)
        sandbox = self.folder / "quorate-sandbox"
        emulated = [shutil.which("qemu-aarch64"), "-L", os.environ["QEMU_LD_PREFIX"]]
        sandbox.write_text(f'#!/bin/sh\nexec {shlex.join([*emulated, str(ARM / "quorate-sandbox")])} "$@"\n')
        sandbox.chmod(0o755)
        for name, worker in [("arm", [*emulated, "./worker"]), ("x86-1", [X86 / "worker"]), ("x86-2", [X86 / "worker"])]:
            token = self.client("token", "--operator", name).stdout.strip()
            flags = ["--join", token, "--name", name, "--state-dir", name, "--threads", "2", "--programs", "--no-file-sharing"]
            self.start(name, worker + flags, "joined")

    def start(self, name, command, ready):
        log = self.folder / f"{name}.log"
        with log.open("w") as output:
            process = subprocess.Popen(command, cwd=self.folder, env=self.environment, stdout=output, stderr=output)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        deadline = time.monotonic() + TIMEOUT_S
        while not (found := re.search(ready, log.read_text())):
            self.assertTrue(process.poll() is None and time.monotonic() < deadline, log.read_text())
            time.sleep(0.1)
        return found

    def client(self, *arguments):
        command = [X86 / "coordinator", *arguments]
        return subprocess.run(command, cwd=self.folder, env=self.environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    def agree(self, text, conclusion, policy=""):
        """Returns the folder of the results."""
        (self.folder / "job.toml").write_text(text + UNANIMOUS + policy)
        results = Path(tempfile.mkdtemp(dir=self.folder)) / "results"
        done = self.client("submit", "job.toml", "--out", results)
        printed = done.stdout + done.stderr + (self.folder / "arm.log").read_text()
        self.assertTrue((results / "report.json").exists(), printed)
        report = json.loads((results / "report.json").read_text())
        needed = report["tasks"] - report["superfluous"]
        self.assertEqual((report["accepted"], report["dissenters"], report["conclusion"]["kind"]), (needed, [], conclusion), printed)
        return results

    def test_digits_and_a_file_of_them(self):
        results = self.agree(job("digits", 'constant = "pi"\ndecimals = 300_000'), "value")
        shutil.copy(results / "value.txt", self.folder / "pi.txt")
        self.agree(job("digits", 'constant = "pi"\nclaim = "pi.txt"\nmethod = "window"'), "holds")

    def test_series(self):
        self.agree(ready_made("pi-series"), "value", 'distinct = ["formula"]')

    def test_hexadecimal_digits(self):
        self.agree(job("hex-digits", 'constant = "pi"\nafter = 100_000\ndigits = 32'), "value")

    def test_expressions_and_ranges(self):
        self.agree(ready_made("identities"), "does_not_hold")
        self.agree(ready_made("range-conjectures"), "does_not_hold")

    def test_a_program_with_floats(self):
        shutil.copy(READY_MADE / "programs.wat", self.folder)
        self.agree(job("program", 'file = "programs.wat"\narguments = ["planets", "5000"]'), "value")
