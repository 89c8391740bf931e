"""Lets a worker for ARM Linux, under qemu, vote with two x86 workers. Every task needs all three ballots to be equal."""

import os
import shlex
import shutil
from pathlib import Path

from mixed_cluster import READY_MADE, MixedCluster, job, ready_made

ARM = Path(os.environ["ARM_PROGRAMS"])


class ArmWorker(MixedCluster):
    def setUp(self):
        super().setUp()
        # A worker starts the sandbox that lies beside it, which must run under qemu too.
        shutil.copy(ARM / "worker", self.folder)
        sandbox = self.folder / "quorate-sandbox"
        emulated = [shutil.which("qemu-aarch64"), "-L", os.environ["QEMU_LD_PREFIX"]]
        sandbox.write_text(f'#!/bin/sh\nexec {shlex.join([*emulated, str(ARM / "quorate-sandbox")])} "$@"\n')
        sandbox.chmod(0o755)
        self.join("arm", [*emulated, "./worker"], "--programs", "--no-file-sharing")
        self.join_two_native("--programs", "--no-file-sharing")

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
