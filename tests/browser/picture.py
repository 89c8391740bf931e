"""Takes the README's picture, docs/figures/page.png, of some answers on a cluster of three workers.

    QUORATE_PROGRAMS=target/release python3 tests/browser/picture.py
    pngquant --force --ext .png docs/figures/page.png
"""

from __future__ import annotations

from browser import Browser, says
from cluster import ROOT, Cluster
from test_asking import INTEGRAL
from test_page import ENTER

QUESTIONS = (
    "is_prime(2^127 - 1)",
    "find n in 1..=10_000: sigma(n) == 2*n",
    INTEGRAL,
    "table(n in 1..=2000: totient(n))",
)


def main() -> None:
    with Cluster() as cluster, Browser() as browser:
        for name in ("ada", "bea", "cai"):
            cluster.worker(name)
        browser.size(1366, 908)
        browser.prefer("light")
        browser.open(cluster.page)
        browser.wait(says("#attention", "All is well"))
        for question in QUESTIONS:
            browser.run("document.querySelector('#question').select()")
            browser.press(question + ENTER)
            browser.wait(f"{says('#answer .asked', question)} && document.querySelector('#answer .vote')")
        browser.click("#function-search")
        browser.press("prime")
        browser.run("document.activeElement.blur()")
        browser.wait(says("#summary", "0 running"))
        (ROOT / "docs" / "figures" / "page.png").write_bytes(browser.picture())


if __name__ == "__main__":
    main()
