"""The script behind `make page`, with a browser that opens what it is given."""

from __future__ import annotations

import os
import socket
import tempfile
import unittest

from browser import MISSING, Browser, is_installed, says
from cluster import PROGRAMS, ROOT, Process

# The line in which `coordinator open` names the page.
OPENED = r"^(http://\S+)"


def free_address(kind: socket.SocketKind) -> str:
    with socket.socket(type=kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{probe.getsockname()[1]}"


def start_demonstration(folder: str) -> Process:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
    environment |= {"QUORATE_CONFIG": "", "XDG_STATE_HOME": folder, "HOME": folder, "BROWSER": "true"}
    addresses = [free_address(socket.SOCK_DGRAM), free_address(socket.SOCK_STREAM)]
    return Process([str(ROOT / "scripts" / "page"), str(PROGRAMS), f"{folder}/page", *addresses], environment)


class Demonstration(unittest.TestCase):
    def test_every_start_opens_a_vote_in_which_the_liar_is_outvoted(self) -> None:
        if not is_installed():
            self.skipTest(MISSING)
        browser = self.enterContext(Browser())
        folder = self.enterContext(tempfile.TemporaryDirectory())
        jobs = set()
        for is_last in (False, True):
            script = start_demonstration(folder)
            try:
                browser.open(script.wait_for(OPENED).replace("#", "jobs/live-vote#"))
                browser.wait(says("#trouble", "liar was outvoted"))
                # The warning can come before the job's results.
                jobs.add(browser.wait("document.querySelector('#files a')?.pathname"))
                self.assertEqual(browser.run("return document.querySelector('#circle svg').ariaLabel"), "3 of 4 workers agree; liar: dissents")
                if is_last:
                    browser.click("#home")
                    browser.wait("document.querySelector('#jobs .strip .under-way') && document.querySelector('#lanes .bar.running')")
                    browser.wait(says("#jobs", "values/s"))
            except AssertionError as error:
                error.add_note(f"start {1 + is_last} of the script printed:\n{script.unread_output()}")
                raise
            finally:
                script.end()
        self.assertEqual(len(jobs), 2, "the second start has a vote of its own")
