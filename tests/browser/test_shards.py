"""The list of shards, in a browser: `make browser`."""

from __future__ import annotations

import unittest

import quorate
from browser import MISSING, Browser, is_installed, says
from cluster import Cluster
from test_units import DESKTOP, PHONE

MARKUP = "<img src=x onerror=alert(1)>"
LONGEST_PREFIX = "w" * 255 + "/"


def setUpModule() -> None:
    if not is_installed():
        raise unittest.SkipTest(MISSING)


class Shards(unittest.TestCase):
    def test_shards_appear_with_their_owners_and_fit_a_phone(self) -> None:
        browser = self.enterContext(Browser())
        cluster = self.enterContext(Cluster())
        browser.size(*DESKTOP)
        browser.open(cluster.page.replace("#", "values#"))
        browser.wait(says("#summary", "0 of 0 workers"))
        self.assertTrue(browser.run("return document.querySelector('#shards-section').hidden"))

        client = quorate.Cluster(cluster.page)
        ada = self.enterContext(client.join("world/", name="ada", ttl=3600))
        ada.put("world/b", "grass")
        self.enterContext(client.join("world/", name=MARKUP, ttl=3600))
        cluster.client("shards", LONGEST_PREFIX, "--create")
        browser.wait(says("#shards", "nobody"))
        rows = browser.run("return [...document.querySelectorAll('#shards tr')].map((row) => [...row.cells].map((cell) => cell.textContent))")
        self.assertEqual(rows[0][:6], ["world/", "ada", MARKUP, str(ada.epoch), "50 %", "1"])
        for screen in (DESKTOP, (780, 800), PHONE):
            browser.size(*screen)
            self.assertEqual(browser.overflowing(), [], screen)
        self.assertEqual(browser.barriers(), [])
