"""Participants of both clients on a real coordinator: shards, fast writes, refusals, and the end of an owner."""

import asyncio
import itertools
import os
import select
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from socketserver import ThreadingTCPServer
from urllib.parse import urlsplit

import cluster

from quorate import AsyncCluster, Cluster, NotOwnerError, QuorateError

PATIENCE_S = cluster.PATIENCE_S
#: No busy machine ends a participant with this time to live.
LONG_S = 3600
KEYS = [f"world/tile-{number}" for number in range(40)]
#: The first of two participants keeps the one, and the second gets the other.
LOW_KEY = "world/b"
HIGH_KEY = "world/a"


def until(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline, "the condition stays false"
        time.sleep(0.01)


@contextmanager
def suspended(process_id):
    os.kill(process_id, signal.SIGSTOP)
    try:
        # This returns once all its threads have stopped.
        os.waitpid(process_id, os.WUNTRACED)
        yield
    finally:
        os.kill(process_id, signal.SIGCONT)


class Relay(ThreadingTCPServer):
    """Stands for a reverse proxy in front of a gateway."""

    daemon_threads = True

    def __init__(self, page):
        super().__init__(("127.0.0.1", 0), None)
        self._gateway = urlsplit(page)
        self.address = f"127.0.0.1:{self.server_address[1]}/#{self._gateway.fragment}"
        self._period = 0
        self._refusals = 0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def hang_and_refuse(self, times):
        """The open connections pass nothing more, and the next ones get the status 502."""
        self._period += 1
        self._refusals = times

    def finish_request(self, client, _address):
        period = self._period
        if self._refusals > 0:
            self._refusals -= 1
            client.recv(1 << 16)
            client.sendall(b"HTTP/1.1 502 Bad Gateway\r\n\r\n<html>")
            return
        with socket.create_connection((self._gateway.hostname, self._gateway.port)) as gateway, suppress(OSError):
            while True:
                source = select.select([client, gateway], [], [])[0][0]
                if not (piece := source.recv(1 << 16)):
                    return
                if period == self._period:
                    (gateway if source is client else client).sendall(piece)


class WithCoordinator(unittest.TestCase):
    def setUp(self):
        self.real = self.enterContext(cluster.Cluster())
        self.client = Cluster(self.real.page)

    def second_gateway(self):
        process, page = self.real.gateway()
        self.addCleanup(process.end)
        return process.id, Cluster(page)


class Participants(WithCoordinator):
    def join(self, name, client=None, **options):
        return self.enterContext((client or self.client).join("world/", name=name, **{"ttl": LONG_S, **options}))

    def test_owners_share_a_prefix_and_everybody_holds_everything(self):
        self.client.propose(KEYS[0], "from before")
        ada = self.join("ada")
        self.assertEqual((dict(ada.state), list(ada.next_change().gained)), ({KEYS[0]: "from before"}, KEYS[:1]))
        for key in KEYS:
            ada.put(key, "grass")
        bea = self.join("bea")
        lost = ada.next_change(PATIENCE_S)
        self.assertEqual((list(lost.lost), bool(lost.gained)), (list(bea.next_change().gained), False))
        self.assertEqual([ada.owns(key) for key in KEYS], [not bea.owns(key) for key in KEYS])
        self.assertEqual((HIGH_KEY in lost.lost, ada.owner_of(HIGH_KEY), ada.next_change(0)), (True, "bea", None))
        with self.assertRaisesRegex(NotOwnerError, "belongs to bea"):
            ada.put(HIGH_KEY, "sand")
        self.assertRaises(NotOwnerError, ada.put, "elsewhere", "sand")
        self.assertRaises(QuorateError, self.client.propose, HIGH_KEY, "sand")

        # The whole state takes several events.
        expected = dict.fromkeys(KEYS, "grass") | {f"{HIGH_KEY}/{number}": '"\u20ac\n' * 3000 for number in range(80)}
        for key in expected.keys() - KEYS:
            bea.put(key, expected[key], wait=False)
        bea.put(HIGH_KEY, "gone", wait=False)
        bea.delete(HIGH_KEY, wait=False)
        self.assertEqual(bea.state, expected)
        epoch = ada.epoch
        bea.leave()
        self.assertIn(HIGH_KEY, ada.next_change(PATIENCE_S).gained)
        self.assertEqual(ada.state, expected, "a new owner has every write of the one before")
        self.assertEqual(self.join("cai").state, expected)
        self.assertGreater(ada.epoch, epoch)
        self.assertEqual([(shard["owner"], shard["backup"]) for shard in self.client.shards("world/")], [("ada", "cai"), ("cai", "ada")])
        self.assertEqual({value.key: value.value for value in self.client.values("world/")}, expected)

    def test_writes_show_at_once_travel_together_and_are_taken_back_if_refused(self):
        gateway, other = self.second_gateway()
        ada = self.join("ada", other)
        ada.put(HIGH_KEY, "grass")
        with suspended(gateway):
            bea = self.join("bea")
            bea.put(HIGH_KEY, "water")
            for number in range(500):
                ada.put(LOW_KEY, str(number), wait=False)
            ada.put(HIGH_KEY, "sand", wait=False)
            self.assertEqual(ada.state, {LOW_KEY: "499", HIGH_KEY: "sand"})
            self.assertRaises(TimeoutError, ada.flush, 0)
        self.assertEqual([(write.key, write.value, write.code) for write in ada.flush()], [(HIGH_KEY, "sand", "not_owner")])
        for each in (ada, bea):
            self.assertTrue(each.wait_for(lambda state=each.state: state == {LOW_KEY: "499", HIGH_KEY: "water"}, PATIENCE_S))
        self.assertEqual(self.client.get(LOW_KEY).version, 500)
        self.assertLessEqual(self.real.client("ledger", "show").count("signed"), 4)

    def test_a_write_of_an_ended_epoch_is_refused_but_a_neighbours_departure_ends_none_for_kept_keys(self):
        ada = self.join("ada")
        epoch = ada.epoch
        ada.next_change()
        self.join("bea").leave()
        until(lambda: ada.epoch > epoch)
        change = ada.next_change()
        self.assertEqual([HIGH_KEY in change.lost, HIGH_KEY in change.gained, LOW_KEY in change.lost], [True, True, False])
        ada.put(LOW_KEY, "grass", epoch=epoch)
        with self.assertRaisesRegex(NotOwnerError, "another owner"):
            ada.put(HIGH_KEY, "sand", epoch=epoch)
        self.assertEqual(ada.state, {LOW_KEY: "grass"})
        ada.put(HIGH_KEY, "sand", wait=False, epoch=epoch)
        with self.assertWarnsRegex(RuntimeWarning, "1 failed writes"):
            ada.leave()
        self.assertEqual([write.key for write in ada.take_refused()], [HIGH_KEY])

    def test_a_bad_write_is_refused_before_it_can_spoil_a_batch(self):
        ada = self.join("ada")
        for key, value in [("world/a b", "x"), ("world/\u2028", "x"), ("world/" + "k" * 251, "x"), (LOW_KEY, "a\rb"), (LOW_KEY, "\xe9" * 8193)]:
            with self.assertRaises(QuorateError) as raised:
                ada.put(key, value, wait=False)
            self.assertEqual(raised.exception.code, "invalid")
        self.assertRaises(TypeError, ada.put, LOW_KEY, None)
        ada.put("world/" + "\xe9" * 125, "a\r\n\tb\u2028" + "\xe9" * 8188)
        with self.assertRaisesRegex(QuorateError, "has no value"):
            ada.delete(LOW_KEY)
        with self.assertRaisesRegex(QuorateError, "ends with `/`"):
            self.client.join("world")

    def test_an_owner_that_has_slept_cannot_write_and_may_join_again(self):
        gateway, other = self.second_gateway()
        self.enterContext(warnings.catch_warnings())
        warnings.simplefilter("ignore")
        ada = self.join("ada", other, ttl=3)
        ada.next_change()
        cai = self.join("cai", other, ttl=3, rejoin=True)
        bea = self.join("bea")
        with suspended(gateway):
            until(lambda: all(map(bea.owns, KEYS)))
            self.assertFalse(any(map(ada.owns, KEYS)), "its own clock has told it")
            bea.put(LOW_KEY, "water")
            ada.put(LOW_KEY, "sand", wait=False)
        self.assertEqual([write.code for write in ada.flush()], ["participant_ended"])
        self.assertTrue(ada.wait_for(lambda: ada.has_ended and ada.state == {LOW_KEY: "water"}, PATIENCE_S))
        self.assertIn(LOW_KEY, ada.next_change().lost)
        self.assertRaises(QuorateError, ada.next_change)
        self.assertRaises(NotOwnerError, bea.put, LOW_KEY, "sand", epoch=ada.epoch)
        self.assertRaises(NotOwnerError, ada.put, LOW_KEY, "sand")
        until(lambda: cai.owns(HIGH_KEY))

        self.real.client("shards", "world/", "--free")
        until(lambda: cai.has_ended and bea.has_ended)
        self.assertEqual(self.client.shards(), [])

    def test_a_participant_outlives_an_outage_that_is_longer_than_its_time_to_live(self):
        ada = self.join("ada", ttl=5)
        epoch = ada.epoch
        self.real.stop()
        ada.put(LOW_KEY, "grass", wait=False)
        until(lambda: not ada.owns(LOW_KEY))
        self.real.start()
        self.assertEqual(ada.flush(), [])
        until(lambda: ada.owns(LOW_KEY))
        self.assertEqual((ada.epoch, self.client.get(LOW_KEY).version), (epoch, 1))

    def test_a_process_that_ends_without_leaving_sends_its_writes_and_hands_over(self):
        script = f"import quorate, sys; quorate.Cluster(sys.argv[1]).join('world/', ttl={LONG_S}).put('{LOW_KEY}', 'grass', wait=False)"
        subprocess.run([sys.executable, "-c", script, self.real.page], check=True)
        self.assertEqual([(shard["owner"], shard["keys"]) for shard in self.client.shards()], [(None, 1)])

    def test_a_forked_child_cannot_act_for_its_parent(self):
        script = """
import os, quorate, sys
with quorate.Cluster(sys.argv[1]).join("world/", ttl=3600) as me:
    if os.fork() == 0:
        me.put("world/a", "from the child")
    os.wait()
    me.put("world/b", "from the parent")
"""
        ended = subprocess.run([sys.executable, "-c", script, self.real.page], check=True, capture_output=True, text=True)
        self.assertIn("a child must join for itself", ended.stderr)
        self.assertEqual([value.value for value in self.client.values("world/")], ["from the parent"])

    def test_interrupts_inside_put_confuse_no_later_write(self):
        ada = self.join("ada")

        def interrupt(*_):
            raise KeyboardInterrupt

        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, interrupt))
        for number in range(300):
            with suppress(KeyboardInterrupt):
                signal.setitimer(signal.ITIMER_REAL, (50 + number) / 1e6)
                # The collector's callbacks may swallow an interrupt.
                for _ in range(1000):
                    ada.put(LOW_KEY, "grass", wait=False)
                signal.setitimer(signal.ITIMER_REAL, 0)
        with self.assertRaisesRegex(QuorateError, "has no value"):
            ada.delete(HIGH_KEY)
        ada.put(HIGH_KEY, "water")
        self.assertEqual((self.client.get(HIGH_KEY).value, ada.flush()), ("water", []))

    def test_a_participant_leaves_although_another_thread_writes_on(self):
        ada = self.join("ada")

        def write():
            for count in itertools.count():
                try:
                    ada.put(LOW_KEY, str(count + 1), wait=False)
                except NotOwnerError:
                    return count

        with ThreadPoolExecutor(1) as pool:
            written = pool.submit(write)
            until(lambda: LOW_KEY in ada.state)
            ada.leave()
        self.assertEqual(self.client.get(LOW_KEY).value, str(written.result()))

    def test_a_participant_outlives_hung_connections_and_a_proxy_without_its_gateway(self):
        relay = self.enterContext(Relay(self.real.page))
        ada = self.join("ada", Cluster(relay.address), ttl=6)
        relay.hang_and_refuse(times=3)
        bea = self.join("bea")
        bea.put(HIGH_KEY, "water")
        self.assertTrue(ada.wait_for(lambda: HIGH_KEY in ada.state and ada.owns(LOW_KEY) and not ada.owns(HIGH_KEY), PATIENCE_S))
        ada.put(LOW_KEY, "grass")
        self.assertFalse(ada.has_ended)

    def test_more_participants_than_a_gateway_has_streams_of_values(self):
        with ExitStack() as stack:
            everybody = [stack.enter_context(self.client.join("world/", ttl=LONG_S)) for _ in range(50)]
            until(lambda: sum(each.owns(LOW_KEY) for each in everybody) == 1)
            next(each for each in everybody if each.owns(LOW_KEY)).put(LOW_KEY, "grass")
            until(lambda: all(each.state == {LOW_KEY: "grass"} for each in everybody))

    def test_with_asyncio(self):
        async def share():
            client = AsyncCluster(self.real.page)
            async with client.join("world/", name="ada", ttl=LONG_S) as ada:
                await ada.next_change()
                self.assertIsNone(await ada.next_change(0.01))
                bea = await client.join("world/", name="bea", ttl=LONG_S)
                self.assertIn(HIGH_KEY, (await ada.next_change()).lost)
                await asyncio.gather(*(bea.put(f"{HIGH_KEY}/{number}", "water") for number in range(20)))
                await bea.delete(f"{HIGH_KEY}/0", wait=False)
                self.assertEqual(await bea.flush(), [])
                self.assertTrue(await ada.wait_for(lambda: len(ada.state) == 19 and f"{HIGH_KEY}/0" not in ada.state))
                with self.assertRaises(NotOwnerError):
                    await ada.put(HIGH_KEY, "sand")
                await bea.leave()
                return await client.shards("world/")

        self.assertEqual([(shard["owner"], shard["keys"]) for shard in asyncio.run(share())], [("ada", 19)])
