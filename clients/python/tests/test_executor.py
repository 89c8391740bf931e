"""`cluster.executor()`, and the advice in errors and interrupts."""

import functools
import os
import re
import subprocess
import sys
import tempfile
import threading
from concurrent import futures
from pathlib import Path
from unittest import mock

import cluster
from test_local import for_ever
from with_cluster import WithCluster

from quorate import CallError, CannotSendError

LEAVES_CALLS_OPEN = """
import quorate

def square(n):
    return n * n

executor = quorate.Cluster(workers=1).executor()
for n in (2, 3):
    executor.submit(square, n).add_done_callback(lambda future: print(future.result()))
"""


def share(x, *, of=12):
    return of // x


class Executing(WithCluster):
    def test_calls_share_jobs_and_each_has_its_own_result(self):
        # The batch is sent at the end of the block.
        self.enterContext(mock.patch.multiple("quorate._executor", _QUIET_S=cluster.PATIENCE_S, _OPEN_S_MAX=cluster.PATIENCE_S))
        with self.cluster.executor(step=100) as executor:
            self.assertIsInstance(executor, futures.Executor)
            shares = [executor.submit(share, x) for x in range(100)]
            others = [executor.submit(share, 2, of=4), executor.submit(functools.partial(share, of=6), 2)]
            others += [executor.submit(lambda x=x: -x) for x in range(3)]
            unsendable = executor.submit(abs, threading.Lock())
            others.append(executor.submit(abs, -7))
        self.assertEqual([future.result(0) for future in shares[1:] + others], [*map(share, range(1, 100)), 2, 3, 0, -1, -2, 7])
        error = shares[0].exception(0)
        self.assertEqual((type(error), type(error.__cause__), error.__cause__.input), (ZeroDivisionError, CallError, (0,)))
        self.assertIn("return of // x", error.__cause__.traceback)
        self.assertIsInstance(unsendable.exception(0), CannotSendError)
        self.assertEqual((len(self.cluster.jobs()), self.take_warnings()), (3, ""))
        self.assertRaises(RuntimeError, executor.submit, abs, 1)

    def test_the_interpreter_ends_only_after_the_open_calls(self):
        script = Path(self.enterContext(tempfile.TemporaryDirectory()), "script.py")
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
        for ending in ("", "executor.shutdown(wait=False)"):
            script.write_text(LEAVES_CALLS_OPEN + ending)
            printed = subprocess.check_output([sys.executable, script], env=environment, text=True, timeout=cluster.PATIENCE_S)
            self.assertEqual(sorted(printed.split()), ["4", "9"])
        script.write_text(LEAVES_CALLS_OPEN + "raise KeyboardInterrupt")
        interrupted = subprocess.run([sys.executable, script], env=environment, capture_output=True, check=False, timeout=cluster.PATIENCE_S)
        self.assertEqual(interrupted.stdout, b"", "Ctrl-C cancels them")

    def test_a_job_for_which_nobody_waits_is_stopped(self):
        with self.cluster.executor() as executor:
            self.assertEqual(list(executor.map(pow, [2, 3], [5, 2], chunksize=9)), [32, 9])
            values = executor.map(for_ever, [0, 1])
            self.assertIsNone(next(values))
            values.close()
        self.assertEqual(self.cluster.job("for-ever").status()["progress"]["state"], "abandoned")


class Advice(WithCluster):
    def test_an_interrupt_says_how_to_stop_the_job(self):
        job = self.cluster.submit(for_ever, 1)
        for wait in (job.result, lambda: list(job)):
            with mock.patch.object(job.gateway, "read", side_effect=KeyboardInterrupt), self.assertRaises(KeyboardInterrupt) as raised:
                wait()
            advice = re.search("`(.*)` stops it", str(raised.exception)).group(1)
        eval(advice, {"cluster": self.cluster})
        self.assertTrue(job.done())

    def test_a_limit_is_named_with_what_helps(self):
        measurements = "0" * (33 << 20)
        self.assertRaisesRegex(CannotSendError, "`measurements` has .* `data`", self.cluster.submit, lambda n: measurements[n], 3)
        self.assertRaisesRegex(CannotSendError, "an input has .* `data`", self.cluster.submit, len, measurements * 2)
        self.assertRaisesRegex(CallError, "raise `output_kib`", self.cluster.submit(bytes, 2000, output_kib=1).result)
        self.assertRaisesRegex(CallError, "is at its largest, 16,384, so return less", self.cluster.submit(bytes, 13 << 20).result)
