"""The map of the fleet and the page of a worker, in a browser: `make browser`."""

from __future__ import annotations

import os
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, Request, build_opener

from browser import MISSING, Browser, is_installed, says
from cluster import Cluster

DESKTOP, PHONE = (1000, 800), (360, 740)
TAB, ENTER, END, RIGHT, DOWN = "\ue004", "\ue007", "\ue010", "\ue014", "\ue015"
HOUR_MS = 3_600_000
NOW_MS = int(time.time() * 1000)
# A name is a user's text. This one also has what ends a part of an address.
ODD_NAME = "<img src=x onerror=alert(1)> a/b?#%"
# Answers the paths below /api/v1/ in `arguments[0]` in place of the gateway, and opens the view at `arguments[1]`.
MOCK = """
    const [answers, address] = arguments;
    window.realFetch ??= fetch;
    window.fetch = (path, options) => {
        const answer = answers[path.replace("/api/v1/", "").split("?")[0]];
        return answer ? Promise.resolve(Response.json(answer)) : realFetch(path, options);
    };
    return import("/page/router.js").then(({ go }) => go(address));"""


def setUpModule() -> None:
    if not is_installed():
        raise unittest.SkipTest(MISSING)


def key_of(number: int) -> str:
    return f"{number:08x}" * 8


def record(number: int, unit: str, **fields: object) -> dict[str, Any]:
    """The record of a unit that has passed its last screening."""
    counts = {"rounds": 90_000, "wrong_rounds": 0, "ballots": 1_200, "dissents": 0}
    times = {"screened_ms": NOW_MS - HOUR_MS, "first_error_ms": None, "last_error_ms": None}
    return {"worker": key_of(number), "unit": unit, "card": None, "verdict": "pass", "quarantine": None, **counts, **times, **fields}


def fleet(workers: int, cores: int) -> list[dict[str, Any]]:
    """Workers whose cores have all passed."""
    rest = {"quarantined_engines": [], "faulty": [], "unknown": [], "unscreened": [], "screened_ms": NOW_MS - HOUR_MS}
    return [
        {"worker": key_of(number), "name": f"node-{number}", "pass": [f"core {core}" for core in range(cores)], **rest}
        for number in range(workers)
    ]


def make_faulty(worker: dict[str, Any], unit: str, **fields: object) -> None:
    worker["pass"].remove(unit)
    errors = {"dissents": 3, "first_error_ms": NOW_MS - 30 * HOUR_MS, "last_error_ms": NOW_MS - HOUR_MS}
    worker["faulty"] = [*worker["faulty"], {**record(0, unit, **errors), "worker": worker["worker"], **fields}]


def threads_of(core: int) -> str:
    siblings = Path(f"/sys/devices/system/cpu/cpu{core}/topology/thread_siblings_list")
    return siblings.read_text() if siblings.exists() else str(core)


class ViewTest(unittest.TestCase):
    browser: Browser
    sizes = (PHONE, DESKTOP)

    def assert_usable(self) -> None:
        for size in self.sizes:
            self.browser.size(*size)
            self.browser.await_frames()
            self.assertEqual(self.browser.overflowing(), [], size)
            self.assertLessEqual(self.browser.run("return document.documentElement.scrollWidth"), size[0])
        self.assertEqual(self.browser.barriers(), [])
        self.assertEqual(self.browser.run("return document.querySelectorAll('img').length"), 0)


class Units(ViewTest):
    browser: Browser

    @classmethod
    def setUpClass(cls) -> None:
        cls.browser = cls.enterClassContext(Browser())

    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster())
        self.browser.size(*DESKTOP)

    def open_with_a_worker(self) -> None:
        self.cluster.worker("ada")
        self.browser.open(self.cluster.page)
        self.browser.wait(says("#summary", "1 of 1 workers"))

    def cells(self) -> dict[str, int]:
        """The number of the map's cells in each condition."""
        script = """return Object.fromEntries([...document.querySelectorAll('.map path:not(.cross)')]
            .map((path) => [path.getAttribute('class'), path.getAttribute('d').split('M').length - 1]))"""
        return dict(self.browser.run(script))

    def focused(self) -> str:
        return str(self.browser.run("return document.activeElement.ariaLabel"))

    def metrics(self) -> str:
        address, key = self.cluster.page.split("/#")
        request = Request(f"{address}/metrics", headers={"Authorization": f"Bearer {key}"})
        with build_opener(ProxyHandler({})).open(request) as answer:
            return str(answer.read().decode())

    @unittest.skipUnless(hasattr(os, "sched_getaffinity"), "threads cannot be pinned")
    def test_a_faulty_core_is_named_on_every_page_in_metrics_and_in_notifications(self) -> None:
        cores = os.sched_getaffinity(0)
        core = min(cores)
        self.cluster.worker("ada")
        # The other threads of that core would fail too, so the worker does not get them.
        threads = {other for other in cores if threads_of(other) == threads_of(core)}
        os.sched_setaffinity(0, cores - threads | {core})
        try:
            self.cluster.worker("bea", "--misbehave", f"faulty-unit=core{core}")
        finally:
            os.sched_setaffinity(0, cores)
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        notifier = folder / "notify"
        notifier.write_text('#!/bin/sh\necho "$QUORATE_EVENT with [$QUORATE_QUARANTINED_UNITS]"\n')
        notifier.chmod(0o755)
        gateway, _ = self.cluster.gateway("--notify", str(notifier))
        self.addCleanup(gateway.end)
        with self.assertRaises(subprocess.CalledProcessError) as screening:
            self.cluster.client("screen", "--for", "1s", "--out", str(folder / "results"))
        self.assertEqual(screening.exception.returncode, 1, screening.exception.stderr)
        self.assertEqual(gateway.wait_for(r"ended with \[(.*)\]"), f"core {core} of bea")
        self.browser.open(self.cluster.page)
        self.browser.wait(says("#attention li", f"core {core} of bea is in quarantine"))
        self.browser.click("nav a[href='/workers']")
        self.browser.wait(says(".legend", "1 failed or in quarantine"))
        self.assertEqual(self.cells()["failed"], 1)
        self.browser.wait(says("#workers", f"core {core} in quarantine"))
        self.assertEqual(self.browser.run("return fetch('/api/v1/votes').then((answer) => answer.json())"), [], "a report is no vote")
        series = [line for line in self.metrics().splitlines() if line.startswith("quorate_unit_quarantined")]
        self.assertRegex("\n".join(series), rf'^quorate_unit_quarantined{{worker="\w+",name="bea",unit="core {core}"}} 1$')

        self.browser.click(".map a")
        self.browser.wait(says("#trouble", f"core {core} is in quarantine"))
        self.assertEqual(self.browser.text("h1#worker-title"), "bea")
        self.assertRegex(self.browser.text("#units tr"), rf"(?s)^core {core}\s+in quarantine: .*\sfail, ")
        self.browser.click("#home")
        self.browser.wait("document.querySelector('#jobs a')")
        self.browser.click("#jobs a")
        self.browser.wait("document.querySelector('#job-result')?.hidden === false")
        self.assertEqual(self.browser.text("#verdict.bad")[2:], "fail")
        self.assertRegex(self.browser.text("#conclusion .sentence"), f"^core {core} of bea")
        self.assertRegex(self.browser.text("#screened tr"), rf"^bea\s+fail\s+core {core}\s")
        self.assertRegex(self.browser.text("#value"), r"(?s)repeat: worker screen .*[^…]$")
        self.assertNotRegex(self.browser.text("main"), "never dissented|agrees", "the workers of a screening do not vote")
        self.assert_usable()

    def test_one_bad_core_stands_out_among_ten_thousand(self) -> None:
        self.open_with_a_worker()
        workers = fleet(250, 40)
        # Its last screening has passed.
        make_faulty(workers[177], "core 23", quarantine="it was outvoted 3 times")
        workers[177]["name"] = ODD_NAME
        make_faulty(workers[30], "core 2")
        for number, condition in ((9, "unknown"), (200, "unscreened")):
            workers[number] |= {condition: workers[number]["pass"], "pass": []}
        self.browser.run(MOCK, {"units": {"unavailable": None, "workers": workers}}, "/")
        self.browser.wait(says("#attention li", f"core 23 of {ODD_NAME} is in quarantine: it was outvoted 3 times"))
        self.assertEqual(self.browser.text("#attention li + li"), "core 2 of node-30 has made 3 errors")
        self.browser.click("nav a[href='/workers']")
        self.browser.wait(f"{says('#units', 'core 23')} && {says('#workers', 'ada')}")
        self.assertEqual(self.cells(), {"failed": 1, "erring": 1, "unknown": 40, "unscreened": 40, "pass": 9_918})
        self.assertIn("3 of 1,200 (1\xa0in\xa0400)", self.browser.text("#units tr"))
        self.assertLess(self.browser.run("return document.querySelectorAll('#fleet *').length"), 200)
        self.assert_usable()
        box = self.browser.run("const { y, width } = document.querySelector('.map .failed').getBBox(); return { y, width }")
        self.assertTrue(box["y"] < 100 and box["width"] > 20, box)

        # The map is one stop of the keyboard, with the worst workers first.
        self.browser.run("document.querySelector('#workers a').focus()")
        self.browser.press(TAB)
        self.assertEqual(self.focused(), f"{ODD_NAME}: 1 failed or in quarantine, 39 passed")
        self.browser.press(DOWN)
        self.assertRegex(self.focused(), r"^node-\d+: 40 ")
        self.browser.press(END + RIGHT)
        self.assertEqual(self.focused(), "node-249: 40 passed")
        self.browser.press(TAB)
        self.assertTrue(self.browser.run("return document.activeElement.matches('#faulty-units *')"))
        self.browser.run("document.querySelector('.map a').focus()")
        # A map without the focus returns to its first worker whenever it is drawn again.
        self.browser.press(END + ENTER)
        self.browser.wait(says("#worker-state", f"there is no worker `{key_of(249)}`"))

    def test_units_that_are_unknown_are_not_good_news(self) -> None:
        self.open_with_a_worker()
        workers = fleet(2, 4)
        workers[0]["pass"] = []
        workers[1]["unknown"] = [workers[1]["pass"].pop()]
        self.browser.run(MOCK, {"units": {"unavailable": None, "workers": workers}}, "/")
        self.browser.wait(says("#attention", "not all results here are good"))
        self.browser.click("#unknown-units a")
        self.browser.wait(says("#fleet-remarks", "leaves out 1 worker"))
        self.browser.run(MOCK, {"units": {"unavailable": "its version is older", "workers": []}}, "/workers")
        self.browser.wait(says("#fleet-remarks", "No units are known: its version is older."))
        self.assertEqual(self.browser.text("#fleet-map"), "")

    def test_a_worker_that_keeps_failing_is_shown_with_its_reason_as_text(self) -> None:
        self.open_with_a_worker()
        paths = ["overview", "workers/ada", "rows/workers"]
        read = "return Promise.all(arguments[0].map((path) => fetch(`/api/v1/${path}`).then((response) => response.json())))"
        overview, one, rows = self.browser.run(read, paths)
        failing = {**one["worker"], "failing": {"tasks": 3, "reason": ODD_NAME, "rest_ms": 120_000}}
        overview["workers"] |= {"all": [failing], "failing": {"count": 1, "first": [failing]}}
        answers = {"overview": overview, "workers/ada": one | {"worker": failing}, "rows/workers": rows | {"rows": [failing]}}
        words = f"failed 3 tasks that others completed, and rests for 2 min: {ODD_NAME}"
        self.browser.run(MOCK, answers, "/workers")
        self.browser.wait(f"{says('#workers', 'resting')} && {says('#workers', words)}")
        self.assert_usable()
        self.browser.run(MOCK, answers, "/workers/ada")
        self.browser.wait(f"{says('#trouble', words)} && {says('#end-rest:not([hidden])', 'coordinator readmit')}")
        self.browser.run(MOCK, answers, "/")
        self.browser.wait(says("#attention", f"Worker ada has {words}"))

    def test_a_large_cluster_counts_the_workers_that_its_cells_and_its_map_leave_out(self) -> None:
        self.open_with_a_worker()
        overview = self.browser.run("return fetch('/api/v1/overview').then((response) => response.json())")
        overview["workers"] |= {"all": [], "count": 20_001}
        cells = [{"name": "bad", "is": "failing", "permille": 0}, *[{"name": "ada", "is": "idle", "permille": 0, "count": 20}] * 1_000]
        units = {"unavailable": None, "workers": [], "workers_left_out": 20_001, "unknown_left_out": 7}
        answers = {"overview": overview, "load": cells, "units": units}
        self.browser.run(MOCK, answers, "/workers")
        self.browser.wait(says("#fleet:not([hidden]) #fleet-remarks", "leaves out 20,001 workers"))
        self.browser.run(MOCK, answers, "/")
        self.browser.wait(f"{says('#grid-legend', '20,000 idle')} && {says('#grid-legend', '1 failing')}")
        self.browser.wait(says("#unknown-units", "7 units"))

    def test_a_dissenter_links_to_its_own_page(self) -> None:
        self.cluster.worker(ODD_NAME, "--misbehave", "wrong-always")
        self.cluster.worker("ada")
        self.cluster.client("submit", "arithmetic", "--detach")
        self.browser.open(self.cluster.page)
        self.browser.wait(says("#attention", "no answer has a majority"))
        self.cluster.worker("ada")
        self.browser.click("nav a[href='/jobs']")
        self.browser.wait("document.querySelector('#jobs a.worker')")
        self.browser.click("#jobs a.worker")
        self.browser.wait(says("#hour-charts .bad", "dissent"))
        self.browser.reload()
        self.browser.wait(says("#jobs", "arithmetic"))
        self.assertEqual(self.browser.text("#worker-title"), ODD_NAME)
        self.browser.click("#jobs a")
        self.browser.wait("document.querySelector('#trouble a.worker')")
        self.browser.click("#trouble a.worker")
        self.browser.wait(says("#worker-state", "outvoted"))
        # Two workers have this name, and neither may be shown for the other.
        self.browser.open(self.cluster.page.replace("#", "workers/ada#"))
        self.browser.wait(says("#worker-state", "several workers match `ada`"))
        self.browser.click("#namesakes a")
        self.browser.wait("document.querySelectorAll('#workers a').length === 2")

    def test_a_worker_shows_its_cards_and_its_dissents_over_time(self) -> None:
        self.open_with_a_worker()
        answer = self.browser.run("return fetch('/api/v1/workers/ada').then((response) => response.json())")
        card = {"model": ODD_NAME, "bus_address": "0000:65:00.0", "uuid": "5e0c1f4a-93b7-4d21-8a66-0f3c9d27be41"}
        errors = {"first_error_ms": NOW_MS - 30 * HOUR_MS, "last_error_ms": NOW_MS - HOUR_MS}
        bad = record(0, "gpu 1", card=card, verdict="fail", wrong_rounds=9, quarantine="it failed a screening", **errors)
        answer["units"] = [*(record(0, f"core {core}") for core in range(128)), record(0, "gpu 0"), bad]
        answer["worker"]["faulty_units"] = [bad]
        hour_ms = NOW_MS - NOW_MS % HOUR_MS
        answer["hours"] = [{"from_ms": hour_ms - ago * HOUR_MS, "ballots": 40 * ago, "dissents": {30: 1, 2: 4}.get(ago, 0)} for ago in range(40, 0, -1)]
        self.browser.run(MOCK, {"workers/ada": answer}, "/workers/ada")
        self.browser.wait(says("#trouble", "gpu 1 is in quarantine: it failed a screening"))
        self.browser.wait(says("#units tr", "bus 0000:65:00.0"))
        self.assertIn("9 of 90,000 (1\xa0in\xa010,000)", self.browser.text("#units tr"))
        self.assertEqual(self.cells(), {"failed": 1, "pass": 129})
        self.assertEqual(self.browser.text("#hour-charts .bad"), "5 dissents, at most 4 in an hour")
        heights = self.browser.run("return [...document.querySelectorAll('#dissents-chart rect')].map((bar) => bar.getAttribute('height'))")
        self.assertEqual(heights, ["0.25", "1"])
        self.assertIn("4 of 80 (1\xa0in\xa020)", self.browser.text("#hours tr"))
        self.assert_usable()
