"""Locks of both clients on a real coordinator."""

import asyncio
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from test_participants import LONG_S, PATIENCE_S, WithCoordinator, suspended, until

from quorate import AsyncCluster, LockLostError

#: Leaves a grandchild in another session, which ignores SIGTERM and writes its id to the file `$0`.
STUBBORN = """(setsid sh -c 'trap "" TERM; echo $$ >$0; exec sleep 600' $0 >/dev/null 2>&1 &); until test -s $0; do sleep 0.05; done"""


def is_running(id_file):
    return Path("/proc", id_file.read_text().strip()).exists()


class Locks(WithCoordinator):
    def test_waiters_get_the_lock_in_order_with_growing_numbers(self):
        holders = []

        def hold(name):
            with self.client.lock("door", name=name, ttl=LONG_S) as lock:
                holders.append((lock.number, name))

        with ThreadPoolExecutor(3) as pool, self.client.lock("door", name="ada", ttl=LONG_S) as first:
            self.assertTrue(first.is_held)
            self.assertRaises(RuntimeError, first.__enter__)
            with self.assertRaisesRegex(TimeoutError, "ada held it"), self.client.lock("door", ttl=LONG_S, timeout=0):
                self.fail("the lock has two holders")
            for name in ("bea", "cai", "dan"):
                pool.submit(hold, name)
                until(lambda name=name: f"`{name}`" in self.real.client("ledger", "show"))
            holders.append((first.number, "ada"))
        self.assertEqual(([name for _, name in holders], holders), (["ada", "bea", "cai", "dan"], sorted(holders)))
        self.assertFalse(first.is_held)
        self.assertEqual(signal.getsignal(signal.SIGURG), signal.SIG_DFL)
        with self.client.lock("door", timeout=0) as last:
            self.assertGreater(last.number, holders[-1][0])

    def test_a_holder_that_is_cut_off_is_stopped_in_each_kind_of_block(self):
        gateway, other = self.second_gateway()
        all_inside = threading.Barrier(4, timeout=PATIENCE_S)

        def in_a_thread():
            with other.lock("thread", ttl=4):
                all_inside.wait()
                until(lambda: False)

        def uninterrupted():
            with other.lock("polled", ttl=4, interrupt=False) as lock:
                all_inside.wait()
                until(lambda: not lock.is_held)

        async def in_a_task():
            async with AsyncCluster(other.address).lock("task", ttl=4):
                all_inside.wait()
                await asyncio.Event().wait()

        with ThreadPoolExecutor(3) as pool:
            blocks = [pool.submit(in_a_thread), pool.submit(uninterrupted), pool.submit(asyncio.run, in_a_task())]
            with self.assertRaisesRegex(LockLostError, "`door` is lost"), other.lock("door", ttl=4) as lost:
                all_inside.wait()
                self.enterContext(suspended(gateway))
                with suppress(Exception):
                    time.sleep(PATIENCE_S)
                self.fail("an ordinary handler has swallowed the interruption")
            for block in blocks:
                self.assertIsInstance(block.exception(), LockLostError)
        with self.client.lock("door") as lock:
            self.assertGreater(lock.number, lost.number)

    def test_a_cancelled_waiter_leaves_the_queue(self):
        async def contend():
            client = AsyncCluster(self.real.page)

            async def hold(name):
                async with client.lock("door", name=name, ttl=LONG_S):
                    return name

            async with client.lock("door", ttl=LONG_S):
                cancelled = asyncio.ensure_future(hold("bea"))
                await asyncio.to_thread(until, lambda: "`bea`" in self.real.client("ledger", "show"))
                waiter = asyncio.ensure_future(hold("cai"))
                cancelled.cancel()
            return await asyncio.wait_for(waiter, PATIENCE_S)

        self.assertEqual(asyncio.run(contend()), "cai")

    def test_a_block_that_swallows_its_interruption_is_interrupted_again(self):
        def in_a_thread(key):
            with self.client.lock(key, ttl=4):
                for turn in range(3):
                    with suppress(BaseException):
                        if turn == 0:
                            self.real.client("locks", key, "--end")
                        until(lambda: False)
                until(lambda: False)

        async def in_a_task():
            with self.assertRaises(LockLostError):
                async with AsyncCluster(self.real.page).lock("task", ttl=4):
                    self.real.client("locks", "task", "--end")
                    with suppress(asyncio.CancelledError):
                        await asyncio.sleep(PATIENCE_S)
                    await asyncio.sleep(PATIENCE_S)
                    self.fail("the task was cancelled only once")
            self.assertEqual(asyncio.current_task().cancelling(), 0)

        with ThreadPoolExecutor(2) as pool:
            thread = pool.submit(in_a_thread, "thread")
            task = pool.submit(asyncio.run, in_a_task())
            self.assertRaisesRegex(LockLostError, "owner has ended", in_a_thread, "main")
            self.assertIsInstance(thread.exception(), LockLostError)
            task.result()

    def test_a_holder_that_the_owner_has_ended_passes_its_lock_on_after_its_block(self):
        with self.assertRaises(LockLostError), self.client.lock("door", ttl=LONG_S, interrupt=False) as lock:
            self.real.client("locks", "door", "--end")
            until(lambda: not lock.is_held)
            self.assertIn("stopping", self.real.client("locks"))
            self.assertRaises(LockLostError, lock.run, "true")
        self.assertIn("no lock is held", self.real.client("locks"))


class Programs(WithCoordinator):
    def setUp(self):
        if sys.platform != "linux":
            self.skipTest("only Linux finds the orphans of a program")
        super().setUp()
        self.id_file = Path(self.enterContext(tempfile.TemporaryDirectory()), "id")
        self.endless = ["sh", "-c", f"{STUBBORN}; sleep 600", self.id_file]

    def await_start(self):
        until(lambda: self.id_file.exists() and self.id_file.read_text())

    def test_run_behaves_as_that_of_subprocess(self):
        with self.client.lock("door", ttl=LONG_S) as lock:
            script = "cat; echo $A $QUORATE_LOCK_NUMBER $PWD >&2; exit 3"
            done = lock.run(script, shell=True, input="in", text=True, capture_output=True, cwd="/", env={"A": "a"})
            self.assertEqual((done.returncode, done.stdout, done.stderr), (3, "in", f"a {lock.number} /\n"))
            self.assertEqual(lock.run(["sh", "-c", "kill $$"]).returncode, -signal.SIGTERM)
            self.assertRaises(subprocess.CalledProcessError, lock.run, "false", check=True)
            self.assertRaises(FileNotFoundError, lock.run, ["no-such-program"])
            self.assertRaises(TypeError, lock.run, "true", no_such_option=1)
            self.assertRaises(ValueError, lock.run, ["echo", "\0"])
            self.assertRaises(subprocess.TimeoutExpired, lock.run, ["sleep", "600"], timeout=0.2)
            lock.run(["sh", "-c", STUBBORN, self.id_file], capture_output=True)
        self.assertTrue(is_running(self.id_file), "a program may leave a service behind")
        os.kill(int(self.id_file.read_text()), signal.SIGKILL)
        self.assertRaises(RuntimeError, lock.run, "true")
        self.assertIn("no lock is held", self.real.client("locks"))

    def test_the_children_of_a_killed_program_stop_with_the_block(self):
        with self.client.lock("door") as lock:
            lock.run(["sh", "-c", 'sleep 600 & echo $! >"$0"; kill -KILL $$', self.id_file])
        self.assertFalse(is_running(self.id_file))

    def test_a_lost_lock_stops_what_a_program_has_left_behind(self):
        with self.assertRaises(LockLostError), self.client.lock("door", ttl=4) as lock:
            lock.run(["sh", "-c", STUBBORN, self.id_file])
            self.real.client("locks", "door", "--end")
            lock.run(["sleep", "600"])
        self.assertFalse(is_running(self.id_file))

    def test_cancelling_stops_the_whole_program(self):
        async def cancel():
            async with AsyncCluster(self.real.page).lock("door", ttl=6) as lock:
                running = asyncio.ensure_future(lock.run(self.endless))
                await asyncio.to_thread(self.await_start)
                running.cancel()
                await asyncio.wait([running])
                self.assertFalse(is_running(self.id_file))

        asyncio.run(cancel())

    def test_the_program_of_a_frozen_or_killed_holder_ends_before_the_next_holder_begins(self):
        script = "import sys, quorate\nwith quorate.Cluster(sys.argv[1]).lock('door', ttl=6) as lock: lock.run(sys.argv[2:])"
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
        for mishap in (signal.SIGSTOP, signal.SIGKILL):
            holder = self.enterContext(subprocess.Popen([sys.executable, "-c", script, self.real.page, *self.endless], env=environment))
            self.addCleanup(holder.kill)
            self.await_start()
            holder.send_signal(mishap)
            with self.client.lock("door"):
                self.assertFalse(is_running(self.id_file))
            self.id_file.unlink()
