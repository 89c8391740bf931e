"""Jobs of functions against a stand-in for the gateway, whose runs the test writes."""

import asyncio
import base64
import contextlib
import io
import json
import pickle
import queue
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock

import tomllib

from quorate import (
    AsyncCluster,
    CallError,
    CannotSendError,
    Cluster,
    Job,
    QuorateError,
    Search,
)

REPORT = {"job": "j", "worth": "3 workers agree", "dissenters": [], "conclusion": {"kind": "value", "sentence": "done", "remarks": []}}


def run(output, code=0, refused=None, is_accepted=True):
    return {"exit_code": code, "refused": refused, "output": base64.b64encode(output).decode(), "files": {}, "is_accepted": is_accepted}


def scaled(x, step=1, *, name=""):
    return name, x * step


class Following(unittest.TestCase):
    def setUp(self):
        self.runs = queue.SimpleQueue()
        self.posted = []
        self.total = None
        self.search = None
        test = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                test.posted.append((self.path, json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
                self.answer(json.dumps({"job": "7"}))

            def do_GET(self):
                progress = {"state": "running", "tasks": 1, "accepted": 0, "unaccepted": 0, "search": test.search}
                if "/runs" in self.path:
                    number = int(self.path.rpartition("=")[2])
                    runs = [] if number > test.total else [{"run": number, **test.runs.get(timeout=120)}]
                    self.answer(json.dumps({"runs": runs, "total": test.total, "is_over": False}))
                elif self.path.endswith("/events"):
                    self.answer(f"data: {json.dumps(progress | {'state': 'reconciled'})}\n")
                else:
                    self.answer(json.dumps({"report.json": REPORT, "workers": [{}] * 3, "7": {"job": "7", "progress": progress}}[self.path.split("/")[-1]]))

            def answer(self, text):
                self.send_response(200)
                self.end_headers()
                self.wfile.write(text.encode())

            def log_message(self, *_):
                pass

        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.shutdown)
        self.address = f"http://127.0.0.1:{server.server_port}/#key"
        self.cluster = self.enterContext(Cluster(self.address))

    def give(self, *runs, total=None):
        self.total = total or len(runs)
        for each in runs:
            self.runs.put(each)

    def submitted(self):
        body = self.posted[-1][1]
        return tomllib.loads(body["job"]), {path: base64.b64decode(content) for path, content in body["files"].items()}

    def test_both_clients_show_what_a_search_has_found(self):
        async def search():
            async with AsyncCluster(self.address) as cluster:
                return await (await cluster.job("7")).search()

        job = self.cluster.job("7")
        self.assertIsNone(job.search())
        self.search = {"statement": "find a in 1..9, b in …", "settled": "a = 5", "count": 3, "hits": ["(3, -4)", "(4, 3)"]}
        expected = Search("find a in 1..9, b in …", "a = 5", 3, ((3, -4), (4, 3)))
        self.assertEqual([job.search(), asyncio.run(search())], [expected, expected])
        self.assertEqual(str(expected), "hits so far: 3; settled up to a = 5; first hits: (3, -4), (4, 3)")

    def test_a_range_travels_as_its_ends_and_is_spread_over_runs(self):
        for inputs, step in ((range(5), 1), (range(-1, 999), 16), (range(10**9), 16384)):
            self.cluster.map(abs, inputs)
            job, files = self.submitted()
            self.assertEqual([job["program"][key] for key in ("first", "last", "step")], [inputs[0], inputs[-1], step])
            self.assertEqual(list(files), ["function.py"])

    def test_other_inputs_travel_as_lines(self):
        for iterables, lines in (([range(4, 0, -2)], b"4\n2\n"), ([range(2**63, 2**63 + 1)], b"%d\n" % 2**63), (["ab", [1]], b'["a",1]\n')):
            self.cluster.map(max, *iterables)
            job, files = self.submitted()
            self.assertEqual((files["inputs.txt"], job["program"].get("unpack", False)), (lines, len(iterables) > 1))
        self.assertRaisesRegex(CannotSendError, "index 1: a value of type object", self.cluster.map, abs, [1, object()])

    def test_a_keyword_is_never_taken_for_the_wrong_side(self):
        self.cluster.submit(scaled, 2, step=5, memory_mib=99, environment={"a b": 'é"\n'}, data={"x": b"1"}, policy={"quorum": 3})
        job, files = self.submitted()
        self.assertIn(b"partial(scaled, step=5)", files["function.py"])
        self.assertEqual([job["program"][key] for key in ("step", "memory_mib", "environment")], [1, 99, {"a b": 'é"\n'}])
        self.assertEqual((job["program"]["data"], files["data/x"], job["policy"]), (["data/x"], b"1", {"quorum": 3}))
        self.assertRaisesRegex(TypeError, "`step` is an option of `map` and a parameter", self.cluster.map, scaled, [1], step=5)
        self.assertRaises(TypeError, self.cluster.submit, "pi-digits", step=5)

    def test_no_inputs_need_no_job(self):
        job = self.cluster.map(abs, [])
        self.assertEqual((job.done(), list(job), job.result().values, self.posted), (True, [], [], []))
        self.assertIn("no inputs", repr(job.result()))
        self.assertRaisesRegex(QuorateError, "nothing is certified", job.result().save, "proof")

    def test_values_come_before_the_job_is_over(self):
        self.give(run(b"0\n1\n"), total=2)
        values = iter(self.cluster.map(abs, range(3), step=2))
        self.assertEqual([next(values), next(values)], [0, 1])
        self.runs.put(run(b"2\n"))
        self.assertEqual(list(values), [2])

    def test_after_a_timeout_the_job_goes_on(self):
        self.give(run(b"0\n"), total=2)
        job = self.cluster.map(abs, range(2))
        self.assertRaises(TimeoutError, job.result, timeout=0.01)
        self.assertFalse(job.done())
        self.runs.put(run(b"1\n"))
        self.assertEqual((job.result().values, list(job), len(self.posted)), ([0, 1], [0, 1], 1))

    def test_a_wrong_number_of_values_never_passes(self):
        for output in (b"", b"1\n", b"1\n2\n3\n", b"1\n2", b"1,2\n", b"1\n\xff\n", b'1\n!{"call": 1}\n'):
            self.give(run(output))
            self.assertRaisesRegex(CallError, r"abs\(0\) to abs\(1\)", self.cluster.map(abs, range(2), step=2).result)
        self.give(run(b"0\n"))
        self.assertRaisesRegex(QuorateError, "1 runs instead of 2", self.cluster.map(abs, range(2)).result)

    def test_a_failed_run_names_its_inputs_and_stops_the_job(self):
        for failed in (run(b"", None, "raise `instructions`"), run(b"", None, "undecided", is_accepted=False), run(b"1\n2\n", 1)):
            self.give(run(b"1\n2\n"), failed, total=3)
            with self.assertRaisesRegex(CallError, r"max\('c', 3\) to max\('d', 4\)") as raised:
                self.cluster.map(max, "abcde", range(1, 9), step=2).result()
            self.assertEqual((raised.exception.inputs, raised.exception.input), ([("c", 3), ("d", 4)], None))
            self.assertEqual(self.posted[-1][0], "/api/v1/jobs/7/stop")

    def test_advice_follows_the_limit_and_not_the_wording(self):
        largest = "it reached the limit `output_kib`, which is at its largest, 16,384, so return less, .*, or lower `step`$"
        cases = [
            ({"refused": "too much", "limit": "output_kib"}, largest),
            ({"refused": "too long", "limit": "instructions"}, ": too long, or lower `step`$"),
            ({"refused": "too large", "limit": "memory_mib"}, ": too large$"),
            ({"refused": "it quotes; raise `output_kib`", "limit": None}, ": it quotes; raise `output_kib`$"),
            # Gateways up to version 0.3 send only the sentence.
            ({"refused": "it wrote more than it may; raise `output_kib`"}, largest),
        ]
        for fields, message in cases:
            self.give(run(b"", None) | fields)
            self.assertRaisesRegex(CallError, message, self.cluster.map(abs, range(2), step=2).result)

    def test_a_bar_shows_only_when_asked_for_or_in_a_terminal(self):
        class Screen(io.StringIO):
            def flush(screen):
                self.runs.put(run(b"0\n"))

        self.total = 1
        with contextlib.redirect_stderr(Screen()) as screen, mock.patch("quorate._progress._DELAY_S", 0):
            job = self.cluster.map(abs, [0])
            self.assertRaises(TimeoutError, job.result, timeout=0.15)
            self.assertEqual(screen.getvalue(), "")
            screen.isatty = lambda: True
            job.result()
        self.assertRegex(screen.getvalue(), r"^\rabs \[\.+\] 0 of 1 calls, \d+ s.*\r +\r$")

    def test_a_job_is_made_from_a_gateway_and_an_id(self):
        job = self.cluster.submit("pi-digits")
        self.assertEqual(Job(job.gateway, job.id).status(), job.status())

    def test_a_result_can_be_pickled(self):
        self.give(run(b"5\n"))
        result = pickle.loads(pickle.dumps(self.cluster.submit(lambda x: -x, -5).result()))
        self.assertEqual((result.value, result.job.status()["progress"]["tasks"]), (5, 1))

    def test_streams_that_are_left_open_end_quietly_with_their_loop(self):
        streams = []

        async def begin():
            job = await AsyncCluster(self.address).submit("pi-digits")
            # The loop closes its generators in the order of their addresses.
            for _ in range(16):
                streams.append(job.events())
                await streams[-1].__anext__()

        with self.assertNoLogs("asyncio", "ERROR"):
            asyncio.run(begin())

    def test_asyncio(self):
        async def follow():
            async with AsyncCluster(self.address) as cluster:
                self.give(run(b"0\n"), run(b"1\n"))
                self.assertEqual([value async for value in await cluster.map(abs, range(2))], [0, 1])
                self.give(run(b"5\n"))
                self.assertEqual((await (await cluster.submit(abs, -5)).result(timeout=120)).value, 5)
                job = await cluster.submit(abs, -5)
                with self.assertRaises(TimeoutError):
                    await job.result(timeout=0)
                self.give(run(b"5\n"))

        asyncio.run(follow())
