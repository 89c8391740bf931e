"""The page of a group that has lost its majority, in a browser: `make browser`."""

from __future__ import annotations

import unittest

from browser import MISSING, Browser, is_installed, says
from cluster import Cluster
from test_units import DESKTOP, PHONE


def setUpModule() -> None:
    if not is_installed():
        raise unittest.SkipTest(MISSING)


class Outage(unittest.TestCase):
    def test_the_page_names_the_missing_machine_and_its_age_until_the_majority_returns(self) -> None:
        browser = self.enterContext(Browser())
        cluster = self.enterContext(Cluster())
        _, survivor = cluster.member()
        _, page = cluster.gateway()
        cluster.worker("ada")
        browser.size(*DESKTOP)
        browser.open(page.replace("#", "coordinators#"))
        browser.wait(says("#members", "follows"))
        browser.wait(says("#summary", "1 of 1 workers"))

        cluster.stop()
        browser.wait(says("#outage-cause", "The majority is lost, so nothing is decided; missing: 127.0.0.1:"))
        self.assertNotIn(survivor, browser.text("#outage-cause"))
        self.assertRegex(browser.text("#outage-source"), f"last state of {survivor}, whose newest entry is .* old")
        self.assertIn("docs/operate/recovery.md", browser.text("#outage-source"))
        browser.reload()
        browser.wait(says("#members", "waits"))
        self.assertNotRegex(browser.text("#members"), "leads|follows")
        browser.click("#home")
        browser.wait(says("#timeline-remarks", "The tasks are not known"))
        browser.wait(says("#workers", "unknown"))
        browser.wait(says("#attention", "majority lost"))
        for claim in ("All is well", "leads", "follows", "workers here", "Add a worker", "ada is missing", "busy", "idle"):
            self.assertNotIn(claim, browser.text("body"))
        for screen in (PHONE, DESKTOP):
            browser.size(*screen)
            self.assertEqual(browser.overflowing(), [], screen)
        self.assertEqual(browser.barriers(), [])
        browser.click("#workers a")
        browser.reload()
        browser.wait(says("#worker-state", "unknown"))
        browser.click("nav a[href='/coordinators']")

        cluster.start()
        browser.wait("document.querySelector('#outage').hidden")
        browser.wait(says("#members", "leads"))
