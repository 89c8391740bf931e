"""Takes the README's picture, docs/figures/page.png, of the cluster that `make page` starts.

    QUORATE_PROGRAMS=target/release python3 tests/browser/picture.py
"""

from __future__ import annotations

import tempfile

from browser import Browser
from cluster import ROOT
from test_demonstration import OPENED, start_demonstration


def main() -> None:
    with tempfile.TemporaryDirectory() as folder, Browser() as browser:
        script = start_demonstration(folder)
        try:
            browser.size(1440, 820)
            browser.prefer("light")
            browser.open(script.wait_for(OPENED))
            shown = [".mark.corrected", ".mark.audit", ".mark.lost", ".strip .hit", "#jobs .replicas .gauge"]
            browser.wait(f"{shown}.every((selector) => document.querySelector(selector))")
            (ROOT / "docs" / "figures" / "page.png").write_bytes(browser.picture())
        finally:
            script.end()


if __name__ == "__main__":
    main()
