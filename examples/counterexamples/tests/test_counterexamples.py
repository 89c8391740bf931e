"""The search finds what another method finds in plain Python, and a worker that miscounts is named."""

from __future__ import annotations

from itertools import combinations_with_replacement

from harness import ExampleTest


def solutions(last: int) -> list[tuple[int, ...]]:
    """Every (a, b, c, d, e) up to `last`, by looking up e^5 - d^5 - c^5 among the sums of two fifth powers."""
    fifth = [n**5 for n in range(last + 1)]
    pairs = {fifth[a] + fifth[b]: (a, b) for a, b in combinations_with_replacement(range(1, last + 1), 2)}
    found = set()
    for d, e in combinations_with_replacement(range(1, last + 1), 2):
        rest = fifth[e] - fifth[d]
        for two_terms in pairs.keys() & map(rest.__sub__, fifth[1 : d + 1]):
            found.add((*sorted([*pairs[two_terms], fifth.index(rest - two_terms), d]), e))
    return sorted(found)


def output_of_run(first: int, last: int, found: list[tuple[int, ...]]) -> list[str]:
    lines = [f"{a}^5 + {b}^5 + {c}^5 + {d}^5 = {e}^5 = {e**5}" for a, b, c, d, e in found if first <= e <= last]
    return [*lines, f"counterexamples from {first} to {last}: {len(lines)}"]


class Counterexamples(ExampleTest):
    def test_the_search_finds_every_counterexample_and_names_the_liar(self) -> None:
        folder = self.copy("counterexamples")
        self.assertIn("27^5 + 84^5 + 110^5 + 133^5 = 144^5", self.run_readme(folder))
        value, place = self.submit_with_liar(folder, "euler.toml")

        found = solutions(300)
        runs = [output_of_run(first, first + 49, found) for first in range(1, 300, 50)]
        self.assertEqual(value.splitlines(), [line for run in runs for line in run])
        self.assert_names_last_word(place, runs)
