"""Locks of both clients on a real coordinator."""

import asyncio
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from test_participants import LONG_S, PATIENCE_S, WithCoordinator, suspended, until

from quorate import AsyncCluster, LockLostError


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
