"""Answers as truths, numbers, lists and tables, and how they are shown and kept, on a local cluster."""

import asyncio
import contextlib
import copy
import io
import json
import logging
import math
import operator
import os
import pickle
import subprocess
import sys
import tempfile
import threading
import traceback
import unittest
import urllib.error
import urllib.request
from decimal import Decimal
from fractions import Fraction
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from unittest import mock

import cluster

# `make ci` installs them there.
sys.path.insert(0, str(cluster.PROGRAMS.parent / "test-sympy"))

import mpmath
import sympy
from with_cluster import WithCluster

from quorate import (
    Answer,
    AnswerError,
    Answers,
    AsyncCluster,
    CannotSendError,
    Cluster,
    QuorateError,
    _progress,
)
from quorate._answers.digits import Digits

PRIME = "is_prime(2^4096 + 1761)"
#: The truth of each statement, or None if testing it raises; and whether it is proven.
STATEMENTS = {
    "2 + 2 == 4": (True, True),
    "2 + 2 == 5": (False, False),
    "pi == 355/113": (False, False),
    "for n in 0..=40: is_prime(n^2 + n + 41)": (False, False),
    "pi == 4*atan(1)": (True, False),
    "for n in 1..=3: n*pi == 4*n*atan(1)": (True, False),
    PRIME: (True, False),
    "pi != 4*atan(1)": (None, False),
    "pi < 4*atan(1)": (None, False),
    "not pi == 4*atan(1)": (None, False),
    "pi == 4*atan(1) or 1 == 2": (None, False),
    f"not {PRIME}": (None, False),
    "sin(pi) == 0": (None, False),
    "1/0 == 1": (None, False),
    "0": (False, True),
    "exp(-1000)": (True, True),
    "sin(pi)": (None, False),
    "find n in 0..3: n == 0": (True, True),
    "find n in 0..3: n == 7": (False, True),
    "count(n in 1761..=1761: is_prime(2^4096 + n))": (None, False),
}


def truth_of(answer):
    try:
        return bool(answer)
    except AnswerError:
        return None


class Proxy(BaseHTTPRequestHandler):
    """Serves the test's gateway below a path prefix. With `is_old`, it leaves out what gateways of version 0.6 lack."""

    PREFIX = "/user/ada/proxy/7680"

    def do_GET(self):
        is_old = self.server.is_old
        if not self.path.startswith(self.PREFIX + "/") or (is_old and self.path.endswith("/presumed")):
            return self.answer(404, b'{"error": "there is no such route", "code": "unknown_route"}')
        if is_old and self.path.endswith("/report.html"):
            return self.answer(404, b'{"error": "there is no file `report.html`", "code": "not_found"}')
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or None
        request = urllib.request.Request(self.server.target + self.path.removeprefix(self.PREFIX), body, dict(self.headers))
        try:
            reply = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request)
        except urllib.error.HTTPError as error:
            reply = error
        with reply:
            content = reply.read()
        if is_old and reply.status == 200 and self.path.endswith(("/ask", "/report.json")):
            found = json.loads(content)
            found["conclusion"] = {key: value for key, value in found["conclusion"].items() if key not in ("lead", "presumed")}
            content = json.dumps({key: value for key, value in found.items() if key != "job" or "job_id" in found}).encode()
        return self.answer(reply.status, content)

    do_POST = do_GET

    def answer(self, status, content):
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def log_message(self, *_):
        pass


class WithAnswers(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.dict(os.environ, QUORATE_PROGRAMS=str(cluster.PROGRAMS)))
        self.cluster = self.enterContext(Cluster())
        self.ask = self.cluster.ask
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def behind_proxy(self, *, is_old):
        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), Proxy))
        server.target, _, key = self.cluster.address.partition("/#")
        server.is_old = is_old
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}{Proxy.PREFIX}/#{key}"


class Truths(WithAnswers):
    def assert_truths(self, address):
        async def in_asyncio():
            other = AsyncCluster(address)
            return [await other.ask(each) for each in quick], await other.check(quick)

        def assert_expected(statements, answers):
            found = {each: (truth_of(answer), answer.proven) for each, answer in zip(statements, answers)}
            self.assertEqual(found, {each: STATEMENTS[each] for each in statements})

        client = Cluster(address)
        quick = [each for each in STATEMENTS if "10^150" not in each and "<" not in each]
        assert_expected(STATEMENTS, client.check(STATEMENTS))
        assert_expected([*quick, PRIME], map(client.ask, [*quick, PRIME]))
        assert_expected(quick, [job.result() for job in [client.submit(expressions=[each]) for each in quick]])
        for answers in asyncio.run(in_asyncio()):
            assert_expected(quick, answers)

    def test_every_way_to_an_answer_gives_its_truth_also_behind_a_path_prefix(self):
        self.assert_truths(self.behind_proxy(is_old=False))
        self.assertTrue(self.ask("pi == 4*atan(1) and 1 < 2", digits=30))

    def test_an_older_gateway_gives_the_same_truths_and_no_report(self):
        address = self.behind_proxy(is_old=True)
        self.assert_truths(address)
        old = Cluster(address)
        job = 'name = "j"\nkind = "expressions"\n[expressions]\nagree_digits = 30\ncheck = ["pi == 4*atan(1)"]\n'
        result = old.submit(job=job).result()
        self.assertEqual([truth_of(result), truth_of(old.ask("pi == 4*atan(1)", digits=30))], [True, True])
        self.assertIsNone(truth_of(old.ask("(pi == 4*atan(1)) == (1 == 2)")))
        self.assertRegex(repr(old.ask("pi != 4*atan(1)")), "^undecided(?!.*agree)")
        self.assertNotIn("report.html", os.listdir(result.save(self.folder)))
        self.assertRaisesRegex(QuorateError, "too old", result.save_report, self.folder)
        self.assertRaisesRegex(QuorateError, "too old", old.ask("1").save, self.folder)

    def test_several_statements_hold_only_if_all_do(self):
        lists = [
            (["1 < 2", "pi == 4*atan(1)", "0"], True),
            (["1 < 2", "1/0 == 1", "2 < 1"], False),
            (["1 < 2", "1/0 == 1"], None),
            (["pi == 4*atan(1)", "pi != 4*atan(1)"], None),
            (["let f(n) = n*pi != 4*atan(1)", "2 == 2 and f(1)", "1 < 2"], None),
        ]
        for statements, truth in lists:
            result = self.cluster.submit(expressions=statements).result()
            answers = result.answers
            self.assertEqual([truth_of(each) for each in (result, answers, answers[:], answers.copy(), answers + answers)], [truth] * 5)
            self.assertFalse(result.proven)
        self.assertFalse(all(self.cluster.check(["1 < 2", "2 < 1"])))
        self.assertRaisesRegex(AnswerError, "`1/0` was refused: .*divides by zero", bool, self.ask("1/0"))

    def test_a_wrong_file_of_digits_is_false(self):
        digits = self.cluster.digits("pi", 200)
        job = 'name = "c"\nkind = "digits"\n[digits]\nclaim = "pi.txt"\nconstant = "pi"\n'
        texts = [digits.value, digits.value[:150] + str(9 - int(digits.value[150])) + digits.value[151:]]
        results = [self.cluster.submit(job=job, files={"pi.txt": text.encode()}).result() for text in texts]
        self.assertEqual([(bool(each), each.proven) for each in results], [(True, True), (False, False)])
        self.assertTrue(digits and digits.value and self.cluster.digits("1/1000", 1))

    def test_answers_remain_dictionaries(self):
        for answer in (self.ask("2 + 2 == 5"), self.ask("1/0"), self.ask("pi == 4*atan(1)"), *self.cluster.check(["1 > 2", "1/0", PRIME])):
            plain = dict(answer)
            self.assertTrue(isinstance(answer, dict) and isinstance(answer, Answer) and type(answer["answer"]) is str)
            self.assertEqual([json.dumps(answer), json.dumps([answer], indent=1)], [json.dumps(plain), json.dumps([plain], indent=1)])
            pickles = [pickle.dumps(answer, protocol) for protocol in (0, pickle.HIGHEST_PROTOCOL)]
            for twin in (answer.copy(), copy.copy(answer), copy.deepcopy(answer), *map(pickle.loads, pickles)):
                self.assertEqual((twin, truth_of(twin)), (plain, truth_of(answer)))
            self.assertNotIn(self.cluster.address.partition("#")[2].encode(), pickles[1])
            with self.assertLogs() as logged:
                logging.getLogger().info("%s", answer)
            self.assertEqual(logged.records[0].getMessage(), str(answer))
        answers = self.cluster.check(["1 > 2", "1/0"])
        json.dump(answers, written := io.StringIO())
        self.assertEqual(json.loads(written.getvalue()), answers)
        digits = self.cluster.digits("pi", 20).value
        self.assertEqual([digits, str(digits), json.loads(json.dumps(digits)), pickle.loads(pickle.dumps(digits))], ["3.14159265358979323846"] * 4)


class Numbers(WithAnswers):
    def test_exact_numbers_convert_exactly(self):
        for text, value in (("2^200 + 1", 2**200 + 1), ("-25/12", Fraction(-25, 12)), ("-1/8", Fraction(-1, 8)), ("i^2", -1)):
            for answer in (self.ask(text), self.cluster.submit(expressions=[text]).result()):
                self.assertEqual((int(answer), float(answer), Fraction(answer)), (int(value), float(value), value))
                self.assertEqual([sympy.S(answer), sympy.Rational(answer), answer * sympy.pi], [value, value, value * sympy.pi])
                self.assertEqual(mpmath.mpf(answer), float(value))
        self.assertEqual(int(mpmath.mpmathify(self.ask("2^200 + 1"))), 2**200 + 1)
        answer = self.ask("6 * 7")
        self.assertEqual((answer == 42, answer != 42, answer == 41, len(range(answer)), answer.value), (True, False, False, 42, 42))
        self.assertRaises(TypeError, range, self.ask("1/2"))
        third = self.ask("(1 - 2*i) / 3")
        self.assertEqual((complex(third), mpmath.mpc(third), sympy.S(third)), ((1 - 2j) / 3, (1 - 2j) / 3, (1 - 2 * sympy.I) / 3))
        self.assertRaisesRegex(AnswerError, "complex", float, third)
        self.assertRaisesRegex(AnswerError, "no number", int, self.ask("1 < 2"))

    def test_an_inexact_number_has_exactly_its_proven_digits(self):
        root = self.ask("-sqrt(2)", digits=60)
        digits = math.isqrt(2 * 10**118)
        self.assertEqual((int(root), float(root), Fraction(root)), (-1, -math.sqrt(2), Fraction(-digits, 10**59)))
        text = f"-1.{str(digits)[1:]}"
        self.assertEqual([str(root.value), str(sympy.S(root)), mpmath.nstr(mpmath.mpmathify(root), 60, strip_zeros=False)], [text] * 3)
        self.assertFalse(root == -1.5)
        self.assertRaises(AnswerError, operator.eq, root, Fraction(root))
        tiny = self.ask("exp(-1000)", digits=8)
        self.assertEqual((int(tiny), Fraction(tiny), str(sympy.S(tiny))), (0, Fraction(50759588, 10**442), "5.0759588e-435"))
        self.assertRaisesRegex(AnswerError, "range of a float", float, tiny)
        for text in ("1 - exp(-5000)", "exp(-5000) - 1", "exp(ln(10^200))"):
            for convert in (int, Fraction, operator.attrgetter("value"), lambda answer: answer == float(answer)):
                self.assertRaises(AnswerError, convert, self.ask(text, digits=10))
        near = self.ask("3/2 - exp(-5000)")
        self.assertEqual((int(near), float(near), near.proven, sympy.S(self.ask("sin(pi)")).is_Float), (1, 1.5, False, True))

    def test_digits_convert_beyond_the_limit_of_python_and_leave_it(self):
        self.addCleanup(sys.set_int_max_str_digits, sys.get_int_max_str_digits())
        sys.set_int_max_str_digits(4300)
        result = self.cluster.digits("sqrt(2)", 10_000)
        expected = Fraction(math.isqrt(2 * 10**20_000), 10**10_000)
        for digits in (result, result.value):
            self.assertEqual((int(digits), float(digits)), (1, math.sqrt(2)))
            self.assertTrue(Fraction(digits).as_integer_ratio() == expected.as_integer_ratio())
            self.assertEqual([str(sympy.S(digits)), str(sympy.Float(digits, 10_001))], [result.value] * 2)
            with mpmath.workdps(10_010):
                for number in (mpmath.mpf(digits), mpmath.mpmathify(digits)):
                    self.assertEqual(mpmath.nstr(number, 10_005, strip_zeros=False), result.value + "0000")
        self.assertTrue(sympy.Rational(result.value) == sympy.S(expected))
        self.assertEqual(sys.get_int_max_str_digits(), 4300)

    def test_an_abbreviated_integer_says_how_to_get_it_whole(self):
        answer = self.ask("-2^20000")
        for convert in (int, Fraction, sympy.Integer):
            self.assertRaisesRegex(AnswerError, r"abbreviated; `int\(cluster.digits\('-2\^20000', 1\)\)`", convert, answer)
        self.assertTrue(int(self.cluster.digits("-2^20000", 1)) == int(self.cluster.digits(answer, 1).value) == -(2**20000))
        self.assertEqual(str(sympy.S(answer)), answer["answer"].replace("…e", "e+"))
        self.assertRaisesRegex(AnswerError, r"digits\('\(10\^1000001\) / 10\^1000001', 1000001\)", int, self.ask("10^1000001"))

    def test_an_answer_enters_a_further_question_only_with_all_its_digits(self):
        x = sympy.Symbol("x")
        self.assertEqual(self.ask(x + 1, values={x: self.ask("1/3")}).value, Fraction(4, 3))
        self.assertTrue(self.ask(f"is_prime({self.ask('prime(100)')})").proven)
        self.assertRaisesRegex(CannotSendError, "only some of its digits", self.ask, x + 1, values={x: self.ask("1 - exp(-5000)")})
        self.assertRaisesRegex(CannotSendError, "definitions", self.cluster.digits, self.cluster.check(["let prime(n) = 1", "prime(2)"])[0], 5)

    def test_only_a_whole_list_passes_for_the_hits(self):
        self.assertEqual(self.ask("find n in -3..3: n == 0").hits, [0])
        self.assertEqual(self.ask("find n in 1..3: n == 0").hits, [])
        self.assertEqual(self.cluster.submit(expressions=["find a in -2..3, b in 0..3: a * b == -2"]).result().hits, [(-2, 1), (-1, 2)])
        primes = list(sympy.primerange(1000))
        lists = {
            "find n in 1..1000: is_prime(n)": (primes[:100], []),
            "find n in 1..: is_prime(n)": (primes[:100], []),
            "find n in [2, 3]: is_prime(if(n == 2, 2, 2^4096 + 1761))": ([2], [3]),
            "find n in [1761]: is_prime(2^4096 + n)": ([], [1761]),
            "find n in 1..5: 1/(n - 3) < 0": ([1, 2], []),
            "find n in 1..4: n == 1 or pi == 4*atan(1)": ([1], []),
        }
        for answer, known in zip(self.cluster.check(lists), lists.values()):
            self.assertEqual((answer.proven_hits, answer.probable_hits, answer.proven), (*known, False))
            self.assertRaises(AnswerError, getattr, answer, "hits")
        self.assertEqual(self.cluster.check(["find n in 1..1000: is_prime(n)"], hits=200)[0].hits, primes)


class Tables(WithAnswers):
    def test_pandas_takes_the_rows_with_exact_numbers(self):
        import pandas

        table = self.ask("table(n in 1..=1000: sigma(n))")
        frame = pandas.DataFrame(table.rows)
        self.assertEqual(dict(frame.dtypes.astype(str)), {"n": "int64", "sigma(n)": "int64"})
        self.assertEqual(list(frame["sigma(n)"]), [sympy.divisor_sigma(n) for n in range(1, 1001)])
        self.assertTrue(table and table.proven)
        self.assertEqual(list(pandas.DataFrame(self.ask("table(n in 1..=200: n!)").rows).iloc[-1]), [200, math.factorial(200)])
        self.assertEqual(self.ask("table(n in [1/2, 4]: n)").rows, [{"n": Fraction(1, 2), "(n)": Fraction(1, 2)}, {"n": 4, "(n)": 4}])
        self.assertEqual(self.ask("table(n in 2..=2: sqrt(n))", digits=5).rows, [{"n": 2, "sqrt(n)": Decimal("1.4142")}])

        gaps = self.ask("table(n in 0..=2: (2^64 + 2) // n)")
        column = pandas.DataFrame(gaps.rows).iloc[:, 1]
        self.assertEqual(list(column[1:]), [2**64 + 2, 2**63 + 1])
        self.assertIn("refused", str(column))
        for use in (column.sum, lambda: column.astype(float), lambda: bool(gaps), lambda: all(gaps.rows)):
            self.assertRaises((AnswerError, TypeError), use)
        self.assertEqual(list(pandas.DataFrame(self.cluster.check(["1 > 2", "1/0"])).expression), ["1 > 2", "1/0"])
        self.assertEqual(len(pandas.json_normalize(self.cluster.check(["1 > 2"]))), 1)

    def test_rows_are_answers(self):
        table = self.ask("table(n in 3..=5: n*atan(1) == pi)")
        self.assertEqual([(truth_of(row), row.proven) for row in table.rows], [(False, False), (True, False), (False, False)])
        self.assertEqual((truth_of(table), truth_of(table.rows)), (False, False))
        self.assertEqual([truth_of(row) for row in pickle.loads(pickle.dumps(table)).rows], [False, True, False])
        unequal = self.ask("table(n in 3..=5: n*atan(1) != pi)")
        self.assertEqual([truth_of(row) for row in unequal.rows], [True, None, True])
        for shown in (repr(unequal), unequal._repr_html_(), repr(unequal.rows[1])):
            self.assertRegex(shown, "(?s)^(?!.*agrees).*undecided")
        (row,) = self.ask("let f(k) = k!: table(n in [2000]: f(n))").rows
        self.assertRaisesRegex(AnswerError, "abbreviated", int, row)
        self.assertTrue(int(self.cluster.digits(row, 1)) == math.factorial(2000))
        self.assertRegex(repr(self.ask("table(n in 1..=100: 1/(n - 50))")), "\n 50  refused")


class Displays(WithAnswers):
    def test_displays_lead_with_what_is_known_and_keep_text_as_text(self):
        for answer in (self.ask("pi != 4*atan(1)"), *self.cluster.check(["pi != 4*atan(1)"] * 2)):
            self.assertEqual((str(answer), answer["answer"]), ("undecided", "agrees to 100 digits"))
            self.assertRegex(repr(answer), r"^undecided: `pi != 4\*atan\(1\)`(?!.*agrees)")
            self.assertRegex(answer._repr_html_(), '#9a6700">undecided</td>')
        self.assertRegex(repr(self.cluster.submit(expressions=["pi != 4*atan(1)"]).result()), "^<checks: undecided(?!.*agrees)")
        for agreeing in (self.ask("pi == 4*atan(1)"), self.cluster.submit(expressions=["pi == 4*atan(1)"]).result()):
            self.assertRegex(repr(agreeing), "^(<checks: )?agrees to 100 digits")
            self.assertNotIn("#9a6700", agreeing._repr_html_())
        text = "sum(k in 1..10: k)"
        result = self.cluster.submit(expressions=[text]).result()
        for noted in (self.ask(text), result, result.answers[0], self.cluster.check([text, "1"])):
            self.assertIn("`1..10` is 9", repr(noted))
            self.assertIn("`1..10` is 9", noted._repr_html_())

        hostile = Answer(expression="<img src=x> $a$ \u202e\x1b[2J", answer="true")
        self.assertEqual(repr(hostile), "true: `<img src=x> $a$ \\u{202e}\\u{1b}[2J`")
        self.assertIn("&lt;img src=x&gt; <span>$</span>a<span>$</span> <span>\\</span>u{202e}", hostile._repr_html_())
        with self.assertRaises(QuorateError) as refused:
            self.ask("1 + \u202e")
        self.assertNotIn("\u202e", str(refused.exception))

    def test_a_job_and_a_cluster_show_their_state_and_never_the_key(self):
        job = self.cluster.submit(expressions=["2 < 1"])
        job.result()
        found = AsyncCluster(self.cluster.address)
        key = self.cluster.address.partition("#")[2]
        for shown, words in ((job, "false"), (self.cluster.job(job.id), "false"), (self.cluster, "3 workers"), (found, "connected")):
            self.assertIn(words, shown._repr_html_())
            self.assertNotIn(key, repr(shown) + shown._repr_html_())
        self.cluster.close()
        self.assertIn("has ended", self.cluster._repr_html_())
        self.assertIn("does not answer", found._repr_html_())

    def test_an_error_of_the_user_has_only_the_frame_of_the_user(self):
        async def in_asyncio():
            await AsyncCluster(self.cluster.address).check(["1 +* 2"])

        mistakes = [
            lambda: self.ask("1 +* 2"),
            lambda: self.cluster.check(["1 +* 2"]),
            lambda: self.cluster.digits("1/0", 5),
            lambda: self.ask(sympy.LambertW(1)),
            lambda: self.cluster.map(abs, [threading.Lock()]),
            lambda: bool(self.ask("1/0")),
            lambda: self.ask("1").hits,
            lambda: asyncio.run(in_asyncio()),
        ]
        for mistake in mistakes:
            try:
                mistake()
            except QuorateError as error:
                self.assertNotRegex("".join(traceback.format_exception(error)), r'File ".*/quorate/_')
            else:
                self.fail("nothing was raised")


class Keeping(WithAnswers):
    def test_a_question_keeps_its_certificate_even_after_its_cluster_has_ended(self):
        async def in_asyncio():
            answer = await AsyncCluster(self.cluster.address).ask("6 * 7")
            return await answer.save(self.folder / "async"), await answer.save_report(self.folder / "async.html")

        answer = self.ask("6 * 7")
        result = self.cluster.submit(expressions=["6 * 7"]).result()
        kept = [*asyncio.run(in_asyncio()), answer.save(self.folder / "before")]
        self.cluster.close()
        kept += [answer.copy().save(self.folder / "after"), answer.save_report(self.folder), result.save_report(self.folder / "a" / "b.html")]
        for path in kept:
            report = path / "report.html" if path.is_dir() else path
            verified = subprocess.run([cluster.PROGRAMS / "coordinator", "verify", report], capture_output=True, text=True, check=True)
            self.assertIn("answer: 42", verified.stdout)
        self.assertEqual((self.folder / "after" / "value.txt").read_text(), "42\t6 * 7\n")
        self.assertRaisesRegex(QuorateError, answer["job"], pickle.loads(pickle.dumps(answer)).save, self.folder)


class Sending(WithCluster):
    def test_answers_reach_a_function_as_the_plain_data_that_they_are(self):
        if not (cluster.PROGRAMS.parent / "lib" / "quorate" / "python").exists():
            self.skipTest("clang cannot compile for wasm32-wasi here")
        digits = Digits("3.14")
        answers = Answers([Answer(expression="1 > 2", answer="false")])
        given = [digits, answers, answers[0]]
        values = self.cluster.map(lambda each, shared: (each, shared, given), given, [answers] * 3).result().values
        self.assertEqual(values, [(each, answers, given) for each in given])


class Bars(unittest.TestCase):
    def test_a_bar_has_per_cent_and_time_left_unless_the_end_is_unknown(self):
        def drawn(**more):
            progress = _progress.Progress("search", 0, "tasks")
            with mock.patch("time.monotonic", return_value=0) as clock, contextlib.redirect_stderr(io.StringIO()) as screen:
                bar = _progress.Bar(progress, is_shown=True)
                for clock.return_value, permille in ((0, 100), (60, 250)):
                    progress.note({"tasks": 8, "accepted": 1, "unaccepted": 0, "permille": permille, **more}, counts_tasks=True)
                    bar.draw()
                bar.clear()
            return screen.getvalue().strip()

        self.enterContext(mock.patch.dict(os.environ, COLUMNS="80"))
        self.assertEqual(drawn(), "search [###.........] 1 of 8 tasks, 60 s, 25%, about 5 min left")
        self.assertEqual(drawn(open_ended=True), "search 1 of 8 tasks, 60 s")
