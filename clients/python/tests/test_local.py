"""Local clusters, and functions on them."""

import asyncio
import math
import os
import select
import signal
import subprocess
import sys
import tempfile
import unittest
from fractions import Fraction
from pathlib import Path
from unittest import mock

import cluster
from test_verifier import exit_codes

from quorate import AsyncCluster, CallError, Cluster, QuorateError

WRITES_BYTES = rb"""(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 1) (data (i32.const 0) "\10\00\00\00\03\00\00\00") (data (i32.const 16) "\93N\ff")
  (func (export "_start") (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8))) (call $exit (i32.const 10))))"""


def steps(n):
    count = 0
    while n > 1:
        n = 3 * n + 1 if n % 2 else n // 2
        count += 1
    return count


def inverse(numerator, denominator):
    print("this is no result")
    return {Path("/data/key.txt").read_text(): Fraction(denominator, numerator)}


def for_ever(n):
    while n:
        pass


class Local(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.dict(os.environ, QUORATE_PROGRAMS=str(cluster.PROGRAMS)))
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_a_liar_is_named_and_the_proof_holds(self):
        with Cluster(workers=2, liar=True) as local:
            result = local.map(steps, range(1, 101), step=50).result()
        self.assertEqual(result.values, [steps(n) for n in range(1, 101)])
        # The liar changes the last digit of a run.
        self.assertEqual([str(liar) for liar in result.dissenters], ["liar at steps(50): 25 instead of 24"])
        self.assertIn("outvoted: liar at steps(50)", repr(result))
        proof = result.save(self.folder / "proof")
        self.assertIn("def steps(n):", (proof / "function.py").read_text())
        self.assertEqual(exit_codes(proof / "certificate.quorate", "--value", proof / "value.txt"), [0, 0])
        (proof / "value.txt").write_text(result.job.file("value.txt").decode().replace("24", "25"))
        self.assertEqual(exit_codes(proof / "certificate.quorate", "--value", proof / "value.txt"), [1, 1])
        self.assertRaisesRegex(QuorateError, "has ended", local.workers)

    def test_it_keeps_apart_from_the_users_state_where_xdg_variables_are_ignored(self):
        programs = self.folder / "programs"
        programs.mkdir()
        for name in ("coordinator", "worker", "quorate-gateway", "quorate-sandbox"):
            (programs / name).write_text(f'#!/bin/sh\nunset XDG_STATE_HOME\nexec "{cluster.PROGRAMS}/{name}" "$@"\n')
            (programs / name).chmod(0o755)
        home = self.folder / "home"
        home.mkdir()
        settings = {"QUORATE_PROGRAMS": str(programs), "HOME": str(home), "QUORATE_STATE_HOME": str(home / "state")}
        with mock.patch.dict(os.environ, settings), Cluster(workers=2) as local:
            self.assertTrue(local.ask("1 == 1"))
        self.assertEqual([path.name for path in home.iterdir() if path.name != ".cache"], [])

    def test_values_exceptions_and_limits(self):
        (self.folder / "key.txt").write_text("k")
        with Cluster(workers=1) as local:
            values = iter(local.map(inverse, [2, 4, 0, 5], range(1, 9), step=4, data=self.folder / "key.txt"))
            self.assertEqual([next(values), next(values)], [{"k": Fraction(1, 2)}] * 2)
            with self.assertRaisesRegex(CallError, r"inverse\(0, 3\) raised ZeroDivisionError") as raised:
                next(values)
            self.assertEqual(raised.exception.input, (0, 3))
            self.assertIn("Fraction(denominator, numerator)", raised.exception.traceback)
            with self.assertRaisesRegex(CallError, r"for_ever\(1\) was refused: .*`instructions`"):
                local.map(for_ever, range(2), instructions=10**9).result()
            with self.assertRaisesRegex(CallError, r"^the result of iter\('a'\) cannot be sent back: a value of type [^\n]*$"):
                local.submit(iter, "a").result()
            job = local.submit(math.factorial, 3000)
            self.assertTrue(job.result(timeout=cluster.PATIENCE_S).value == math.factorial(3000))
            self.assertTrue(job.done())
            self.assertIn("<an integer of 30,332 bits>", repr(job.result()))

    def test_other_programs_give_each_run(self):
        job = 'name = "p"\nkind = "program"\n[program]\nfile = "p.wat"\nfirst = 1\nlast = 2\nexit_codes = [10]\n'

        async def run():
            async with AsyncCluster() as local:
                submitted = await local.submit(job=job, files={"p.wat": WRITES_BYTES})
                runs = [run async for run in submitted]
                result = await submitted.result()
            self.assertEqual([(run.number, run.exit_code, run.output) for run in runs], [(1, 10, b"\x93N\xff"), (2, 10, b"\x93N\xff")])
            self.assertEqual(await result.runs(), runs)
            self.assertEqual(result.value.encode(errors="surrogateescape"), b"\x93N\xff" * 2)
            self.assertIn("\ufffdN\ufffd", repr(result))

        asyncio.run(run())

    def test_output_files_are_saved_as_the_verifier_expects(self):
        job = 'name = "p"\nkind = "program"\n[program]\nfile = "p.py"\nfirst = 1\nlast = 2\noutputs = ["d"]\n'
        files = {"p.py": b"import os, sys\nos.mkdir('d')\nopen('d/x', 'w').write(sys.argv[-1])"}
        with Cluster() as local:
            plain, chain, fold = (local.submit(job=job + more, files=files).result() for more in ("", "chain = true", "fold = true"))
            plain.save(self.folder / "plain")
            local.submit(job=job + "exit_codes = [0, 10]", files=files).result().save(self.folder / "coded")
            self.assertEqual((self.folder / "coded/outputs/2/d/x").read_text(), "2")
            false = local.submit(expressions=["1 > 2"]).result()
            false.save(self.folder / "false")
        false.save(self.folder / "false")
        plain.save(self.folder / "plain")
        chain.save(self.folder / "chain")
        self.assertWarnsRegex(RuntimeWarning, "fold", fold.save, self.folder / "fold")
        for name in ("plain", "chain", "fold"):
            subprocess.run([cluster.PROGRAMS / "coordinator", "verify", self.folder / name], check=True, stdout=subprocess.DEVNULL)
        saved = self.folder / "plain/outputs/2/d/x"
        self.assertEqual(saved.read_text(), "2")
        saved.write_text("mine")
        self.assertRaises(FileExistsError, plain.save, self.folder / "plain")
        self.assertEqual(saved.read_text(), "mine")

    @unittest.skipUnless(hasattr(os, "pidfd_open"), "it waits for processes that are not its children")
    def test_it_survives_an_interrupt_and_ends_with_a_killed_process(self):
        script = """if True:
            import os, signal, sys, quorate
            local = quorate.Cluster()
            signal.signal(signal.SIGINT, signal.SIG_IGN)
            os.killpg(0, signal.SIGINT)
            children = open(f"/proc/self/task/{os.getpid()}/children").read()
            if os.fork():
                print(local.ask("6 * 7")["answer"], children, flush=True)
            sys.stdin.read()
        """
        environment = os.environ | {"TMPDIR": str(self.folder)}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        with subprocess.Popen([sys.executable, "-c", script], env=environment, start_new_session=True, **pipes) as python:
            answer, *children = python.stdout.readline().split()
            ends = [os.pidfd_open(int(child)) for child in children]
            self.assertEqual((answer, len(list(self.folder.iterdir()))), (b"42", 1))
            self.assertGreaterEqual(len(ends), 5)
            python.send_signal(signal.SIGKILL)
            for end in ends:
                self.assertTrue(select.select([end], [], [], cluster.PATIENCE_S)[0])
                os.close(end)
            self.assertEqual(list(self.folder.iterdir()), [])

    def test_what_is_missing_is_said_with_how_to_get_it(self):
        with mock.patch.dict(os.environ, QUORATE_PROGRAMS=str(self.folder)):
            self.assertRaisesRegex(QuorateError, "make packages", Cluster)
        with mock.patch.dict(os.environ, QUORATE_PYTHON_RUNTIME=str(self.folder)), Cluster(workers=1) as local:
            self.assertRaisesRegex(QuorateError, "make python-runtime", local.submit, abs, 1)
