"""The client on a cluster of real processes, in both of its forms: `make browser`."""

from __future__ import annotations

import asyncio
import json
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import cluster

from quorate import AsyncCluster, AsyncJob, Cluster, LongValue, QuorateError

EXPRESSIONS = ["2 + 2 == 4", "2 + 2\n == 5", "7 * 6"]
ANSWERS = [
    {"expression": "2 + 2 == 4", "answer": "true"},
    {"expression": "2 + 2 == 5", "answer": "false"},
    {"expression": "7 * 6", "answer": "42"},
]
LN2 = "0.69314718055994530941"
FILES = ["ballots.json", "certificate.quorate", "report.html", "report.json", "value.txt"]


class Client(unittest.TestCase):
    def setUp(self) -> None:
        self.real = self.enterContext(cluster.Cluster())
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def with_workers(self) -> None:
        for name in ("ada", "bea", "cai"):
            self.real.worker(name)

    def test_the_digits_of_a_closed_form(self) -> None:
        self.with_workers()
        client = Cluster(self.real.page)
        result = client.digits("-ln(4) / 2", 2e1)
        self.assertEqual(result.value, f"-{LN2}")
        self.assertIn("2 formulas", result.worth)
        self.assertEqual(asyncio.run(AsyncCluster(self.real.page).digits("ln2", 20, equals="ln(6) - ln(3)")).value, LN2)
        with self.assertRaises(QuorateError) as refused:
            client.digits("ln2", 20, equals="0.693")
        self.assertEqual(refused.exception.code, "invalid")

    def test_one_after_the_other(self) -> None:
        self.with_workers()
        client = Cluster(self.real.page)
        job = client.submit("ln2-digits")
        states = [progress["state"] for progress in job.events()]
        self.assertEqual((states[-1], job.status()["progress"]["state"]), ("reconciled", "reconciled"))
        result = job.result()
        self.assertTrue(result.value.startswith(LN2) and "agree" in result.worth)
        self.assertEqual(sorted(path.name for path in result.save(self.folder / "ln2").iterdir()), FILES)
        self.assertEqual((self.folder / "ln2" / "value.txt").read_text(), result.value)
        self.assertEqual(client.check(EXPRESSIONS), ANSWERS)
        self.assertIn("ln2-digits", [job["name"] for job in client.jobs()])
        self.assertEqual(len(client.workers()), 3)
        self.assertEqual(client.peers(), [])
        listed = next(worker for worker in client.units() if worker["name"] == "ada")
        self.assertEqual([record["unit"] for record in client.worker("ada")["units"]], listed["unscreened"])
        earlier = Cluster(self.real.page.removeprefix("http://")).job("ln2-digits")
        self.assertEqual(earlier.id, job.id)
        self.assertRegex(repr(result), rf"^<ln2-digits: computed: [\d,]+ decimals of ln2; value: {LN2}\d+… \(.*agree.*\)>$")
        table = client.submit(expressions=["1 < 2"]).result()._repr_html_()
        self.assertIn("true 1 &lt; 2</td>", table)
        self.assertEqual(client.ask("2^61 - 1 > 10^18")["answer"], "true")

    def test_a_long_value_is_saved_and_not_read_even_after_its_cluster_has_ended(self) -> None:
        async def result_of(address: str):
            return await (await AsyncCluster(address).job("ln2-digits")).result()

        with mock.patch("quorate._rules.HELD_VALUE_BYTES_MAX", 5000), Cluster() as local:
            result = local.submit("ln2-digits").result()
            self.assertEqual(asyncio.run(result_of(local.address)).value, result.value)
            whole = (result.save(self.folder / "before") / "value.txt").read_text()
        self.assertEqual(result.value, LongValue(len(whole), whole[:1000]))
        self.assertIn(f"bytes that `save` writes to a file: {LN2}", repr(result))
        self.assertEqual(sorted(path.name for path in result.save(self.folder / "after").iterdir()), FILES)
        self.assertEqual((self.folder / "after" / "value.txt").read_text(), whole)

    def test_a_result_leads_with_bad_news(self) -> None:
        for name in ("ada", "bea", "cai"):
            self.real.worker(name, "--programs")
        client = Cluster(self.real.page)
        false = client.submit(expressions=["1 < 2", "3 < 2"]).result()
        self.assertEqual(false.conclusion.kind, "does_not_hold")
        self.assertRegex(repr(false), r"^<checks: false: .*`3 < 2`")
        self.assertRegex(false._repr_html_(), r'color: #cf222e">false: [^<]*`3 &lt; 2`</td>')
        job = 'name = "p"\nkind = "program"\n[program]\nfile = "p.wat"\nfirst = 1\nlast = 3\n'
        crash = b'(module (memory (export "memory") 1) (func (export "_start") unreachable))'
        with self.assertWarnsRegex(RuntimeWarning, "refused runs"):
            crashed = client.submit(job=job, files={"p.wat": crash}).result()
        self.assertEqual(crashed.conclusion.kind, "partly_failed")
        self.assertRegex(repr(crashed), "^<p: failed: all 3 runs")
        self.assertNotIn("accepted", repr(crashed))

    def test_many_at_once(self) -> None:
        self.with_workers()

        async def ask() -> None:
            client = AsyncCluster(self.real.page)
            jobs = await asyncio.gather(*(client.submit(expressions=[f"{n} * {n}"]) for n in range(20)))
            results = await asyncio.gather(*(job.result() for job in jobs))
            self.assertEqual([result.answers[0]["answer"] for result in results], [str(n * n) for n in range(20)])
            job = await client.submit("ln2-digits")
            states = [progress["state"] async for progress in job.events()]
            self.assertEqual((states[-1], (await job.status())["progress"]["state"]), ("reconciled", "reconciled"))
            result = await job.result()
            self.assertTrue(result.value.startswith(LN2))
            self.assertEqual(sorted(path.name for path in (await result.save(self.folder / "ln2")).iterdir()), FILES)
            self.assertEqual((self.folder / "ln2" / "value.txt").read_text(), result.value)
            self.assertEqual(await client.check(EXPRESSIONS), ANSWERS)
            self.assertIn("ln2-digits", [job["name"] for job in await client.jobs()])
            self.assertEqual(len(await client.workers()), 3)
            self.assertEqual(await client.peers(), [])

        asyncio.run(ask())

    def test_a_job_outlives_its_coordinator(self) -> None:
        async def ask() -> None:
            job = await AsyncCluster(self.real.page).submit("ln2-digits")
            waiting = asyncio.create_task(job.result())
            await job.events().__anext__()
            self.real.stop()
            await self.refuses(job, OSError)
            self.real.start()
            self.with_workers()
            self.assertTrue((await waiting).value.startswith(LN2))

        asyncio.run(ask())

    async def refuses(self, job: AsyncJob, kind: type[Exception]) -> None:
        with self.assertRaises(kind):
            await job.status()
        with self.assertRaises(kind):
            Cluster(self.real.page).jobs()

    def test_what_the_cluster_refuses_is_told_in_its_words(self) -> None:
        async def ask() -> None:
            for address, words, status in (
                (self.real.page, "no ready-made job is named `no-such-job`", 400),
                (self.real.page + "x", "the key is missing or wrong", 401),
            ):
                with self.assertRaisesRegex(QuorateError, words) as refused:
                    Cluster(address).submit("no-such-job")
                with self.assertRaisesRegex(QuorateError, words) as also_refused:
                    await AsyncCluster(address).submit("no-such-job")
                self.assertEqual([refused.exception.status, also_refused.exception.status], [status, status])

        asyncio.run(ask())
        with self.assertRaises(ValueError):
            Cluster(self.real.page).submit()
        with self.assertRaises(ValueError):
            Cluster(self.real.page).submit("pi-digits", expressions=["1 == 1"])

    def test_a_stopped_job_says_so(self) -> None:
        job = Cluster(self.real.page).submit("pi-digits")
        job.stop()
        with self.assertRaisesRegex(QuorateError, "is abandoned"):
            job.result()

    def test_values_are_proposed_read_and_watched(self) -> None:
        client = Cluster(self.real.page)
        key = "team/a%b?c#../d"
        self.assertIsNone(client.get(key))
        first = client.propose(key, "12 €", if_version=0)
        with self.assertRaisesRegex(QuorateError, "has version 1") as refused:
            client.propose(key, "13", if_version=0)
        self.assertEqual((refused.exception.status, client.get(key), client.values("team/")), (412, first, [first]))
        self.assertEqual(refused.exception.code, "version_mismatch")
        changes = client.watch("team/")
        self.assertEqual(next(changes), first)
        self.real.stop()
        self.real.start()

        async def change() -> None:
            other = AsyncCluster(self.real.page)
            second = await other.propose(key, "")
            self.assertEqual((next(changes), await other.get(key)), (second, second))
            seen: list[str] = []
            snapshot = await other.replicate("team/", lambda change: seen.append(change.value) or len(seen), until=second.__eq__)
            self.assertEqual((seen, snapshot.state, snapshot.position), (["12 €", ""], 2, second.position))

        asyncio.run(change())

    def test_the_error_of_an_undecided_job_has_its_reason(self) -> None:
        self.real.worker("ada")
        self.real.worker("mallory", "--misbehave", "wrong-always")
        job = 'name = "tie"\nkind = "expressions"\n[expressions]\ncheck = ["1 == 1"]\n[policy]\n'
        job += "tolerate = 0\nquorum = 2\nreplicas = 2\nmax_replicas = 2\n"
        submitted = Cluster(self.real.page).submit(job=job)
        with self.assertRaisesRegex(QuorateError, "is incomplete") as refused:
            submitted.result()
        self.assertIn(json.loads(submitted.file("report.json"))["verdicts"][0]["reason"], str(refused.exception))
