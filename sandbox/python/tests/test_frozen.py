"""The runtime keeps its bytes. Recorded jobs name it by digest, and that digest selects the random numbers of every job file."""

import hashlib
import unittest
from pathlib import Path

FOLDER = Path(__file__).resolve().parents[1]
RELEASED = "3f5011329a4183a4e7fbe36dfabba024fc4281f894734477ff311738bb369d2b"


class Frozen(unittest.TestCase):
    def test_the_sources_of_the_runtime_are_the_released_ones(self) -> None:
        files = [FOLDER / "launcher.c", FOLDER / "shortcuts.h", *sorted((FOLDER / "guest").rglob("*.py"))]
        digest = hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()
        advice = "with another runtime, `verify --recheck` refuses earlier certificates; change clients/python/src/quorate/_support instead"
        self.assertEqual(digest, RELEASED, advice)
