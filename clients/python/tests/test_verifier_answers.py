"""The answers that the verifier derives from a certificate, against the value that the coordinator writes."""

import json
import re
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import cluster

from quorate.verifier import Fault, NotCompared, verify
from quorate.verifier.refusals import TEMPLATES
from quorate.verifier.scan_answers import Statement
from quorate.verifier.series import wide
from quorate.verifier.shapes import check_blocks
from quorate.verifier.totals import Block

POLL_PAUSE_S = 0.1
PROBABLE = "is_prime(2^4096 + 1761)"
SEARCHES = [
    "let empty(m) = count(k in m..m: k > 0) + max(k in 1..=2: k)",
    "for n in 0..40: is_prime(n^2 + n + 41)",
    "for a in 1..=9, b in a..=9: a * b != 35",
    "for n in 1..=10^100: n^2 < 10^6",
    "for n in 1..=5: sin(n * pi) == 0",
    "for n in 1..=5: sin(n)^2 + cos(n)^2 == 1 and n < 4",
    # These are refused, and all but the last look on.
    "for n in 1..=9: (n / 2) % 7 < 10 and 1 // (n - 8) < 5",
    "for a in 1..=3, b in 0..=9 // (a - 2) + 20: b != 25",
    "for n in 1..=floor(sqrt(90)): 1 // (n - 5) < 7 and n != 8",
    "for n in 1..=9 with s = 0 then s + 1 // (n - 5): s < 100",
    "for n in 2^126 - 5 + 2^126..: n > 0",
    # The notes depend on the order of the headers.
    "for n in 1..=9 if exists(k in 1..1: k > 0) or n > 0: if(n > 0, last(j in 1..=2: sum(k in 1..1: k)), 1) < empty(n) + empty(1)",
    "find d in divisors(28) if d > 30: d > 0",
    "find n in 1..=10^4: n % 2 == 0",
    "find a in 1.., b in 1..=a: a == 2*b",
    "find n in 1..: 1 // (n - 7) < 9",
    "find n in 1..: n != 2 or pi == 4*atan(1)",
    "find n in 1..=20: 10 // (n - 15) < 0",
    f"find n in 1..: n != 2 or {PROBABLE}",
    "find p in 2..=100 if is_prime(p) with s = 0 then s + p: s % p == 0",
    "find n in 1..=5000: sum(k in 1..=n: moebius(k)) == 0",
    f"count(n in 1..=2: n == 1 or {PROBABLE})",
    "count(n in 1..=9: 1 // (n - 5) < 0)",
    "24.5 >= count(n in 1..=100: is_prime(n))",
    "count(n in 1..=100: is_prime(n)) <= 25.5",
    "count(n in 1..=100: is_prime(n)) < 1/0",
    "count(n in 1..=100 if n > 100: is_prime(n)) < (1/2) % 7",
    "sum(n in 1..=20000 if n < 4: -7^(2000*n))",
    "sum(n in 1..=20000 if n == 4: 10^1000 - 1) == 3",
    "max(n in 1..=20000: divisor_count(n)) < 50",
    "min(n in 1..=20000 if n < 0: n)",
    "product(n in 1..=2^22 if n % 2^20 == 0: n)",
    "first(a in 1..=200, b in 1..=200: a * b == 391)",
    "first(n in 1..=20000: n < 0)",
    "exists(n in 1..=20000: n^2 == 2)",
    "all(n in 1..=20000: n != 7777 and (n != 3 or pi == 4*atan(1)))",
    "not all(n in 1..: n != 10^7)",
    "let c = count(n in 1..=10^7: n % 5 == 0): find n in 1..=10: n * c < 10^7",
]
LEADS = {
    "pi == 4*atan(1)": "agrees to 100 digits",
    "1/2 < 0.7 and 2*pi == 8*atan(1)": "agrees to 100 digits",
    "for p in 2..=9 if is_prime(p) and (p < 3 or p > 4): sin(p)^2 + cos(p)^2 == 1": "agrees to 100 digits (at 2)",
    "let f(x) = sin(x)^2 + cos(x)^2 == 1: all(n in 1..=2: f(n))": "agrees to 100 digits",
    "sin(pi) == 0": "both sides are within 1e-100 of zero",
    PROBABLE: "probably prime",
    "pi != 4*atan(1)": "undecided",
    "pi <= 4*atan(1)": "undecided",
    "not pi == 4*atan(1)": "undecided",
    "pi == 4*atan(1) or 1 > 2": "undecided",
    "pi == 4*atan(1) and e < exp(1)": "undecided",
    "let f(x) = x != 4*atan(1): 1 == 1 and f(pi)": "undecided",
    "let x = pi: x/4 < atan(1) and pi == 4*atan(1)": "undecided",
    "sin(pi) != 0": "undecided",
    "for n in 1..=3 if pi == 4*atan(1): n == 7": "undecided",
    "for n in 0..=1 if is_prime(7 + n*(2^4096 + 1754)): n == 0 and pi == 4*atan(1)": "undecided",
    "find n in 1..=3: pi == 4*atan(1)": "undecided",
    "count(n in 1..=3: pi != 4*atan(1)) == 1/2": "undecided",
    f"not {PROBABLE}": "undecided",
}


def job_text(lines, keys=""):
    """One worker answers, so that the job is quick."""
    return f'name = "lines"\nkind = "expressions"\n[expressions]\n{keys}\ncheck = {json.dumps(lines)}\n[policy]\ntolerate = 0\n'


def temporary_folder(test):
    return Path(test.enterContext(tempfile.TemporaryDirectory()))


def submitted(folder, text):
    """Run a job in an embedded cluster, and return the folder of its results."""
    (folder / "job.toml").write_text(text)
    submit = [cluster.PROGRAMS / "coordinator", "submit", "job.toml", "--embedded", "--no-gpu", "--out", "out"]
    ended = subprocess.run(submit, cwd=folder, capture_output=True, check=False, text=True)
    assert (folder / "out").exists(), ended.stderr
    return folder / "out"


def printed(said, label):
    return re.findall(rf"^{label}: (.*)$", said, re.MULTILINE)


class Answers(unittest.TestCase):
    def test_the_value_of_searches_is_derived_byte_for_byte(self):
        results = submitted(temporary_folder(self), job_text(SEARCHES, "tasks = 2\nhits = 3\nagree_digits = 30"))
        certificate = (results / "certificate.quorate").read_bytes()
        value = (results / "value.txt").read_text(encoding="utf-8")
        said = verify(certificate, value=value, answers=True)
        self.assertIn("the file is the accepted value;", said)
        self.assertEqual(len(printed(said, "answer")), len(SEARCHES) - 1)
        self.assertIn(f"{SEARCHES[0]}: {SEARCHES[11]}", printed(said, "question"))
        for right, wrong in (("counterexample 1000)", "counterexample 1001)"), ("5,000 hits", "5,001 hits"), ("probably 2", "2")):
            self.assertIn(right, value)
            with self.assertRaisesRegex(Fault, "is not the accepted value"):
                verify(certificate, value=value.replace(right, wrong))

    def test_only_an_equation_is_said_to_agree(self):
        results = submitted(temporary_folder(self), job_text(list(LEADS), "tasks = 1"))
        said = verify((results / "certificate.quorate").read_bytes(), value=(results / "value.txt").read_bytes(), answers=True)
        answers = printed(said, "answer")
        self.assertEqual(dict(zip(printed(said, "question"), (answer.split(":")[0] for answer in answers), strict=True)), LEADS)
        self.assertEqual([answer for answer in answers if "agree" in answer and answer.startswith("undecided")], [])

    def test_a_long_list_says_what_it_does_not_show(self):
        results = submitted(temporary_folder(self), job_text(["1 + 1"] * 1001 + ["1 == 2"]))
        said = verify((results / "certificate.quorate").read_bytes(), answers=True)
        self.assertEqual(printed(said, "answer"), ["2"] * 1000)
        self.assertIn("not shown: 2 more lines (1 false, 1 computed)", said)

    def test_an_unfinished_search_has_a_bound_and_no_answer(self):
        folder = temporary_folder(self)
        (folder / "job.toml").write_text(job_text(["2 + 2", "find n in 1..: n == 5"]))
        running = self.enterContext(cluster.Cluster())
        running.worker("ada")
        running.submit(folder / "job.toml")

        def fetched():
            try:
                running.client("result", "lines", "--out", str(folder / "out"))
            except subprocess.CalledProcessError as ended:
                self.assertIn(ended.returncode, (3, 5), ended.stderr)
            return (folder / "out" / "bounds.txt").exists()

        def assert_unfinished(ending):
            value = (folder / "out" / "value.txt").read_bytes()
            said = verify((folder / "out" / "certificate.quorate").read_bytes(), value=value, answers=True)
            self.assertIn("the file is the accepted value;", said)
            self.assertIn(f"\nunfinished: the job was {ending}", said)
            self.assertEqual(printed(said, "answer"), ["4", "undecided; proven hits: 5, …"])
            finding = (folder / "out" / "bounds.txt").read_text().split("\t")[1]
            self.assertEqual(printed(said, "bound"), [f"{finding}, from n = 1 on (hits: 5), and unfinished beyond"])

        deadline = time.monotonic() + cluster.PATIENCE_S
        while not (fetched() and "1 hit" in (folder / "out" / "bounds.txt").read_text()):
            self.assertLess(time.monotonic(), deadline, "the search has no bound")
            time.sleep(POLL_PAUSE_S)
        assert_unfinished("still running")
        running.client("abandon", "lines")
        self.assertTrue(fetched())
        assert_unfinished("abandoned")

    def test_a_block_that_no_worker_can_have_computed_gives_no_answer(self):
        statement = Statement("find", ["n"], [range(10, 20)], [])
        block = Block(0, 1, [[wide(10)]], None, None, None)
        check_blocks(statement, range(1), [block], 100)
        for fields in ({"hits": 2}, {"listed": []}, {"listed": [[wide(11)]]}, {"end": {"Counterexample": [wide(10)]}}):
            with self.assertRaises(NotCompared, msg=fields):
                check_blocks(statement, range(1), [block._replace(**fields)], 100)

    def test_the_templates_of_refusals_are_those_that_the_specification_names(self):
        source = (cluster.ROOT / "crates/model/job/src/kinds/expressions/refusal.rs").read_text(encoding="utf-8")
        rows = re.findall(r'^    (\w+) = "(.*)",$', re.sub(r"\\\n *", "", source), re.MULTILINE)
        self.assertEqual(TEMPLATES, {re.sub(r"\B(?=[A-Z])", "-", name).lower(): text for name, text in rows})
