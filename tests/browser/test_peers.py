"""The list of peers, in a browser: `make browser`."""

from __future__ import annotations

import unittest
from typing import Any

from browser import MISSING, Browser, is_installed, says
from cluster import Cluster
from test_units import DESKTOP, MOCK, ODD_NAME, PHONE

PEERS_MAX = 128
# A name and a zone of the greatest length, without a place to break the line.
LONGEST = "w" * 64


def setUpModule() -> None:
    if not is_installed():
        raise unittest.SkipTest(MISSING)


def fleet(real: dict[str, Any]) -> list[dict[str, Any]]:
    """As many peers as a cluster can have, made from the row of a real one. The last two are in trouble."""
    peers = []
    for number in range(PEERS_MAX):
        name = {1: ODD_NAME, 2: LONGEST}.get(number, f"node-{number}")
        role = "voter" if number < 3 else "reserve" if number < 5 else "spare"
        fields = {"name": name, "role": role, "zone": LONGEST if number == 2 else "east", "address": f"10.0.0.{number}:7676"}
        words = {**real["words"], "name": name, "state": "here" if number else "leader"}
        peers.append({**real, **fields, "words": words})
    peers[-1]["reached"] = False
    peers[-1]["words"]["state"] = "missing"
    peers[-2]["obstacle"] = "its disk is full"
    peers[-2]["words"]["obstacle"] = "cannot become a coordinator: its disk is full"
    return peers


class Peers(unittest.TestCase):
    def test_peers_appear_with_their_roles_and_the_largest_fleet_fits_a_phone(self) -> None:
        browser = self.enterContext(Browser())
        cluster = self.enterContext(Cluster())
        browser.size(*DESKTOP)
        browser.open(cluster.page.replace("#", "coordinators#"))
        browser.wait(says("#summary", "0 of 0 workers"))
        self.assertTrue(browser.run("return document.querySelector('#peers-section').hidden"))

        cluster.peer("ada", "--zone", "north")
        for text in ("ada", "north", "here", " ms", " ago: "):
            browser.wait(says("#peers", text))
        listed = browser.run("return fetch('/api/v1/peers').then((answer) => answer.json())")
        answers = {"peers": fleet(next(peer for peer in listed if peer["name"] == "ada"))}

        browser.run(MOCK, answers, "/")
        browser.wait(says("#attention", "Peer node-127 is missing"))
        browser.wait(says("#attention", "Peer node-126 cannot become a coordinator: its disk is full"))
        browser.click("nav a[href='/coordinators']")
        browser.wait(says("#peers-count", f"1 to 10 of {PEERS_MAX}"))
        browser.wait(says("#peers", ODD_NAME))
        for screen in (DESKTOP, (780, 800), PHONE):
            browser.size(*screen)
            self.assertEqual(browser.overflowing(), [], screen)
        self.assertEqual(browser.barriers(), [])

        browser.run(MOCK, answers, "/?peers-show=with+an+obstacle")
        browser.wait(says("#peers", "its disk is full"))
        self.assertEqual(browser.run("return document.querySelectorAll('#peers tr').length"), 1)
