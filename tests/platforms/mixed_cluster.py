"""A coordinator on this machine, whose workers may be of other platforms."""

import json
import os
import re
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

READY_MADE = Path(__file__).resolve().parents[2] / "jobs"
NATIVE = Path(os.environ["QUORATE_PROGRAMS"])
TIMEOUT_S = 900
UNANIMOUS = "\n[policy]\nreplicas = 3\nquorum = 3\n"


def job(kind, table):
    return f'name = "sample"\nkind = "{kind}"\n[{kind}]\n{table}'


def ready_made(name):
    return (READY_MADE / f"{name}.toml").read_text().split("\n[policy]")[0]


def report_in(results):
    return json.loads((results / "report.json").read_text())


class MixedCluster(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.processes = {}
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(("QUORATE_", "XDG_"))}
        self.environment.update(HOME=str(self.folder), QUORATE_CONFIG="")
        self.start("coordinator", [NATIVE / "coordinator", "serve", "--listen", "127.0.0.1:0"])
        self.environment["QUORATE_COORDINATOR"] = self.wait_for("coordinator", r"listening on (127[\d.:]+)")[1]

    def start(self, name, command):
        with (self.folder / f"{name}.log").open("w") as log:
            process = subprocess.Popen(command, cwd=self.folder, env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.processes[name] = process
        return process

    def log(self, name):
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def logs(self):
        return "".join(f"\n{name}:\n{self.log(name)}" for name in self.processes)

    def poll(self, probe):
        deadline = time.monotonic() + TIMEOUT_S
        while not (found := probe()):
            self.assertLess(time.monotonic(), deadline, self.logs())
            time.sleep(0.05)
        return found

    def wait_for(self, name, pattern):
        self.poll(lambda: self.processes[name].poll() is not None or re.search(pattern, self.log(name)))
        return re.search(pattern, self.log(name)) or self.fail(self.logs())

    def join(self, name, worker, *flags):
        # Windows PowerShell writes files in this way.
        (self.folder / "token").write_text(self.client("token", "--operator", name).stdout, encoding="utf-16", newline="\r\n")
        process = self.start(name, [*worker, "--join", "@token", "--name", name, "--state-dir", name, "--threads", "2", *flags])
        self.wait_for(name, "joined")
        return process

    def join_two_native(self, *flags):
        for name in ["native-1", "native-2"]:
            self.join(name, [NATIVE / "worker"], *flags)

    def client(self, *arguments):
        command = [NATIVE / "coordinator", *arguments]
        return subprocess.run(command, cwd=self.folder, env=self.environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    def submit(self, text):
        """Returns the folder of the results."""
        (self.folder / "job.toml").write_text(text)
        results = Path(tempfile.mkdtemp(dir=self.folder)) / "results"
        done = self.client("submit", "job.toml", "--out", results)
        self.assertTrue((results / "report.json").exists(), done.stdout + done.stderr + self.logs())
        return results

    def agree(self, text, conclusion, policy=""):
        """Requires three equal ballots for every task, and returns the folder of the results."""
        results = self.submit(text + UNANIMOUS + policy)
        report = report_in(results)
        needed = report["tasks"] - report["superfluous"]
        self.assertEqual((report["accepted"], report["dissenters"], report["conclusion"]["kind"]), (needed, [], conclusion), self.logs())
        return results
