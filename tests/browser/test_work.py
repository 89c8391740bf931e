"""The cluster at work, in a browser: the stream of tasks, the load, and the strip of a search. `make browser`."""

from __future__ import annotations

import os
import signal
import tempfile
import unittest
from pathlib import Path

from browser import MISSING, Browser, is_installed, says
from cluster import Cluster
from test_page import OVER, SHORT_PI
from test_units import DESKTOP, MOCK, ODD_NAME, PHONE, ViewTest

WIDE = (1440, 900)
LEFT, ESCAPE = "\ue012", "\ue00c"
STATEMENT = "find p in 3..=800002: powmod(2, p - 1, p^2) == 1"
SEARCH = 'name = "search"\nkind = "expressions"\n[expressions]\nfile = "lines.txt"\ntasks = 8\n'


def setUpModule() -> None:
    if not is_installed():
        raise unittest.SkipTest(MISSING)


def in_lane(label: str, selector: str) -> str:
    """An expression for an element in the lane whose label begins so."""
    lanes = f"[...document.querySelectorAll('.lane')].filter((lane) => lane.textContent.startsWith({label!r}))"
    return f"{lanes}.map((lane) => lane.querySelector({selector!r})).find(Boolean)"


class Work(ViewTest):
    sizes = (PHONE, DESKTOP, WIDE)

    def setUp(self) -> None:
        self.browser = self.enterContext(Browser())
        self.cluster = self.enterContext(Cluster())
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.browser.size(*WIDE)
        self.browser.open(self.cluster.page)
        self.browser.wait(says("#summary", "0 of 0 workers"))

    def submit(self, job: str) -> None:
        (self.folder / "job.toml").write_text(job)
        self.cluster.submit(self.folder / "job.toml")

    def visit(self, path: str) -> None:
        """Loads a view by its address. Its stream reaches back as far as it can, because a busy machine takes minutes."""
        self.browser.open(f"{self.cluster.page.split('/#')[0]}{path}?seconds=600")

    def test_an_endless_search_leads_with_its_bound_and_its_pause_is_no_alarm(self) -> None:
        browser = self.browser
        (self.folder / "lines.txt").write_text("first(n in 1..: n^2 == 2)")
        self.cluster.worker("ada", "--misbehave", "slow=200ms")
        self.submit(f"{SEARCH}[policy]\ntolerate = 0\n")
        browser.wait(says("#jobs", "settled up to n = "))
        self.cluster.client("pause", "search")
        browser.wait(says("#jobs", "paused"))
        self.assertNotIn("waiting", browser.text("#attention"))
        self.assertNotIn("%", browser.text("#jobs"))
        self.visit("/jobs/search")
        browser.wait(says("#verdict", "settled up to n = "))
        browser.wait(says("#job-strip .legend", "settled"))
        self.assertNotIn("%", browser.text("#job-strip") + browser.text("#job-times"))
        self.assert_usable()
        link = "document.querySelector('#interim-certificate')"
        self.assertEqual(browser.run(f"return fetch({link}.href).then(async (file) => (await file.text()).slice(0, 8))"), "QUORCERT")
        self.assertEqual(browser.run(f"return fetch({link}.pathname).then(({{ status }}) => status)"), 409)

        browser.click("#stop")
        browser.wait(says("#verdict", "no hit up to n = "))
        browser.wait(says("#files", "continue.toml"))
        self.assertRegex(browser.text("#conclusion"), r"(?s)unfinished beyond.*the rest of that search is")
        self.assert_usable()

    def test_a_lie_about_a_search_shows_no_internal_answer(self) -> None:
        (self.folder / "lines.txt").write_text("first(n in 1..: n^2 == 2)")
        self.cluster.worker("mallory", "--misbehave", "wrong-always")
        for name in ("ada", "bea"):
            self.cluster.worker(name, "--misbehave", "slow=1s")
        self.submit(SEARCH)
        self.visit("/jobs/search")
        self.browser.wait(says("#differences", "mallory first differs at expression 1"))
        self.assertNotIn("needs the", self.browser.text("main"))
        self.visit("/")
        self.browser.wait(says("#attention", "in quarantine"))
        self.assertEqual(self.browser.text("#attention").count("mallory"), 1)

    @unittest.skipIf(os.environ.get("QUORATE_GPU_TESTS") == "skip", "QUORATE_GPU_TESTS=skip")
    def test_a_search_with_a_liar_a_card_and_a_lost_worker_is_followed_through_each_view(self) -> None:
        browser = self.browser
        (self.folder / "lines.txt").write_text(STATEMENT)
        self.submit(SEARCH)
        self.visit("/")
        browser.wait("document.querySelector('#jobs .strip')?.ariaLabel === 'The range: 100\xa0% not begun'")
        self.cluster.worker(ODD_NAME, "--misbehave", "wrong-after=2")
        browser.wait("document.querySelectorAll('.bar.voted').length === 8")
        browser.wait("document.querySelector('#jobs .strip')?.ariaLabel === 'The range: 100\xa0% under way'")

        # The card agrees with the liar's first answers. The other tasks wait for a third ballot, which the slow worker withholds.
        self.cluster.worker("card", "--gpu", "--prefer-gpu")
        browser.wait("document.querySelector('#jobs .strip')?.ariaLabel === 'The range: 25\xa0% settled, 75\xa0% disputed'")
        browser.wait(says("#jobs .hits", "2 hits so far: 1093, 3511"))
        browser.wait(in_lane("cardgpu", ".bar.agrees"))
        slow = self.cluster.worker("slow", "--misbehave", "slow=1000s")
        browser.wait(in_lane("slow", ".bar.running"))
        browser.wait(says("#workers", "slow busy"))
        browser.wait(says("#workers", "is idle: the worker has nothing to compute"))
        os.kill(slow.id, signal.SIGKILL)
        browser.wait(in_lane("slow", ".mark.lost"))
        browser.wait(says("#attention", "Worker slow is missing"))
        self.assertEqual(browser.text("#jobs .statement"), STATEMENT)
        self.assert_usable()
        self.assertLessEqual(browser.run("return document.querySelector('#work').getBoundingClientRect().height"), WIDE[1])

        browser.click("nav a[href='/jobs']")
        browser.wait(says("#jobs", "2 of 8"))
        self.assert_usable()
        self.visit("/jobs/search")
        browser.wait(says("#job-strip .legend", "75\xa0% disputed"))
        browser.wait(f"{says('#open-votes', '(disputed)')} && !{says('#open-votes', 'powmod')}")
        self.assertEqual(browser.text("#job-strip .times").split("\n"), ["p = 3", "p = 800\u202f002"])
        self.assertEqual(browser.text("main").count("powmod"), 1)
        self.assertNotIn("lines.txt", browser.text("main"))
        self.assert_usable()

        self.cluster.worker("ada")
        browser.wait(OVER)
        self.assertEqual(browser.text("#statements"), STATEMENT)
        self.assertEqual(browser.text("#conclusion .sentence"), "1093, 3511")
        browser.wait(says("#job-cards", "from card ("))
        self.assertNotIn("powmod", browser.text("#tasks") + browser.text("#trouble"))
        browser.wait(in_lane(ODD_NAME, ".mark.corrected"))
        browser.point_at(in_lane(ODD_NAME, ".mark.corrected path"))
        browser.wait(says("#tip .replicas", f"{ODD_NAME}dissented, and was corrected"))
        self.assertRegex(browser.text("#tip"), r"(?s)^Task \d of search.*ada\s+agrees\s+cores.*card\s+agrees\s+gpu \d")
        for other in ("ada", "cardgpu"):
            browser.wait(in_lane(other, ".bar.kin.agrees"))
        self.assertEqual(browser.run("return document.querySelectorAll('.kin.agrees').length"), 2)
        self.assert_usable()

        browser.click("nav a[href='/workers']")
        browser.wait(says("#workers tr .badge", "in quarantine"))
        browser.wait("document.querySelector('.map a')?.ariaLabel.includes('failed or in quarantine')")
        self.assertEqual(browser.text("#workers td"), ODD_NAME)
        self.assert_usable()
        self.visit("/workers/card")
        browser.wait(says("#load", "is idle"))
        browser.wait(in_lane("cardgpu", ".bar.agrees"))
        self.assertEqual(browser.run("return document.querySelectorAll('.lane').length"), 2)
        self.assert_usable()

        browser.click("nav a[href='/coordinators']")
        browser.wait("document.querySelector('#alone')?.hidden === false")
        self.assert_usable()
        self.cluster.client("propose", "best", ODD_NAME + "é" * 500)
        browser.click("nav a[href='/values']")
        browser.wait(says("#values", ODD_NAME))
        self.assertIn("… of 1.0\xa0kB", browser.text("#values"))
        self.assert_usable()
        hosts = browser.run("return performance.getEntriesByType('resource').map(({ name }) => new URL(name).host === location.host)")
        self.assertEqual(set(hosts), {True})

    def test_a_job_of_digits_shows_its_phases_its_audits_and_where_a_dissenter_parts(self) -> None:
        browser = self.browser
        slow = self.cluster.worker("slow", "--misbehave", "slow=1000s")
        self.cluster.worker("mallory", "--misbehave", "wrong-always")
        self.submit(SHORT_PI)
        self.visit("/jobs/pi")
        browser.wait(says("#job-replicas", "slowdecimal string, 100\xa0%"))
        browser.wait(says("#job-replicas", "mallorywaits for the verdict"))
        self.assert_usable()
        os.kill(slow.id, signal.SIGKILL)
        for name in ("ada", "bea"):
            self.cluster.worker(name)
        browser.wait(OVER)
        self.assertIn("The first 2,499 of 5,000 decimals are the same.", browser.text("#differences"))
        self.assertEqual(browser.run("return document.querySelector('#differences .disputed').style.left"), "49.98%")
        self.assert_usable()

        self.submit(SHORT_PI.replace('name = "pi"', 'name = "audited"') + '[policy]\nmode = "audited"\n')
        self.visit("/")
        browser.wait("document.querySelector('#lanes .mark.audit')")
        self.assertEqual(browser.run("return new Set([...document.querySelectorAll('#timeline-legend .swatch:not(.cancelled)')].map((each) => each.className)).size"), 2)
        browser.run("document.querySelector('#lanes').focus()")
        browser.press(6 * LEFT)
        browser.wait(says("#tip", "Task 0 of pi"))
        browser.wait(says("#tip", "mallorydissented"))
        browser.press(ESCAPE)
        self.assertEqual(browser.text("#tip"), "")

    def test_many_workers_are_summed_up_and_their_liar_stands_out(self) -> None:
        browser = self.browser
        self.cluster.worker("mallory", "--misbehave", "wrong-always")
        sums = [f"{number} + 1" for number in range(30)]
        self.submit(f'name = "sums"\nkind = "expressions"\n[expressions]\nbatch = 1\ncheck = {sums}\n')
        self.visit("/")
        browser.wait("document.querySelectorAll('.bar.voted').length === 30")
        self.cluster.worker("node", "--copies", "50")
        browser.wait(in_lane("All 51 workers", ".mark.dissent"))
        browser.wait(in_lane("malloryin quarantine", ".mark.corrected"))
        browser.wait(says("#grid-legend", "1 in quarantine"))
        self.assertLess(browser.run("return document.querySelectorAll('.lane').length"), 12)
        self.assert_usable()

        # Released addresses have the state of these lists on the overview.
        self.browser.open(self.cluster.page.split("#")[0] + "?workers-search=node-4&workers-sort=-name")
        browser.wait(says("#workers td", "node-49"))
        self.assertEqual(browser.run("return [location.pathname, document.querySelectorAll('#workers tr').length]"), ["/workers", 11])
        self.browser.open(self.cluster.page.split("#")[0] + "?jobs-show=disputed")
        browser.wait(says("#jobs-section", "outvoted: mallory"))

    def test_a_sample_that_was_just_taken_does_not_make_the_rate_zero(self) -> None:
        counts = [{"age_ms": age_ms, "votes": votes, "verdicts": 0} for age_ms, votes in ((10_000, 0), (200, 500), (0, 500))]
        self.browser.run(MOCK, {"counts": counts}, "/jobs")
        self.browser.wait(says("#votes", "50 votes a second, at most 50"))
