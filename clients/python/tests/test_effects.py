"""A run reports what it did otherwise than a local call, and the caller gets a warning."""

import json
import os
import random
import subprocess
import sys
import time
from unittest import mock

import cluster
from with_cluster import WithCluster

from quorate import Cluster

LIBRARY = """
    import collections, dataclasses, datetime, decimal, enum, fractions, functools, glob, itertools, json, logging, os, pathlib, random, re
    import statistics, struct, sys, tempfile, timeit, uuid, warnings
    from time import perf_counter

    seeded, unseeded = random.Random(42), random.Random()
    draw = random.Random(1).random
    tickets, squares, turns = itertools.count(), (n * n for n in range(9)), itertools.cycle("ab")
    found, tally, grid, flags, memo, total = [], collections.Counter(), [[0], [0]], bytearray(9), {}, 0
    table = [{"row": [0]} for _ in range(99)]
    lazy = functools.cache(lambda: random.Random(1))
    seed_once = functools.cache(lambda: random.seed(1))
    logger = logging.getLogger("library")

    class Mode(enum.Flag):
        A = 1
        B = 2

    @dataclasses.dataclass(frozen=True)
    class Point:
        x: int
        @functools.cached_property
        def square(self): return self.x ** 2

    class Slim:
        __slots__ = ("state",)
        made = 0
        clock = perf_counter
        def __hash__(self): return hash((1, 2))

    class Lazy:
        def __hash__(self):
            self.key = hash((1, 2))
            return self.key

    def counter():
        count = 0
        def step():
            nonlocal count
            count += 1
        return step

    origin, slim, step = Point(3), Slim(), counter()
    def remember(seen=[]): seen.append(1)
    @functools.cache
    def fibonacci(n): return n if n < 2 else fibonacci(n - 1) + fibonacci(n - 2)
    def run(statement): exec(f"def case():\\n {statement}", globals(), scope := {}); scope["case"]()
"""

EFFECTS = {
    "open('out.txt', 'w').close()": {"left_file": ["out.txt"]},
    "pathlib.Path('/tmp/kept').write_text('')": {"left_file": ["/tmp/kept"]},
    "pathlib.Path('factor.txt').exists()": {"missed_file": ["factor.txt"]},
    "os.path.exists('/archive/x')": {"missed_file": ["/archive/x"]},
    "import configparser; configparser.ConfigParser().read('a.ini')": {"missed_file": ["a.ini"]},
    "glob.glob('*.csv')": {"missed_file": ["./*"]},
    "list(os.walk('inputs'))": {"missed_file": ["inputs"]},
    "perf_counter()": {"clock": ["time.perf_counter"]},
    "slim.clock()": {"clock": ["time.perf_counter"]},
    "timeit.timeit(int, number=1)": {"clock": ["time.perf_counter"]},
    "datetime.datetime.now()": {"clock": ["datetime.now"]},
    "datetime.date.today()": {"clock": ["time.time"], "time_zone": ["date.fromtimestamp"]},
    "datetime.datetime(2020, 1, 1).timestamp()": {"time_zone": ["datetime.timestamp"]},
    "os.getenv('MODE')": {"environment": ["MODE"]},
    "'UNSET' in os.environ": {"environment": ["UNSET"]},
    "random.seed(os.getpid())": {"machine": ["os.getpid"]},
    "sys.argv": {"machine": ["sys.argv"]},
    "from sys import maxsize": {"word_size": ["sys.maxsize"]},
    "struct.pack('l', 1)": {"word_size": ["struct.pack"]},
    "return hash((1, 2))": {"hash": ["hash"]},
    "collections.Counter(map(hash, 'ab'))": {"hash": ["hash"]},
    "{Lazy()}": {"hash": ["hash"]},
    "random.Random(0.5)": {"float_seed": ["random.seed"]},
    "warnings.warn('no convergence')": {"warning": ["UserWarning: no convergence"]},
    "logger.warning('%d steps', 9)": {"log": ["9 steps"]},
    "seeded.gauss(0, 1)": {"state": ["library.seeded"]},
    "draw()": {"state": ["library.draw"]},
    "next(tickets)": {"state": ["library.tickets"]},
    "next(squares)": {"state": ["library.squares"]},
    "next(turns)": {"state": ["library.turns"]},
    "found.append(1)": {"state": ["library.found"]},
    "tally.update('a')": {"state": ["library.tally"]},
    "grid[1][0] = 1": {"state": ["library.grid"]},
    "flags[8] = 1": {"state": ["library.flags"]},
    "global total; total += 1": {"state": ["library.total"]},
    "Slim.made += 1": {"state": ["Slim.made"]},
    "slim.state = 1": {"state": ["library.slim"]},
    "table[-1]['row'][0] = 1": {"state": ["library.table"]},
    "lazy().random()": {"kept_generator": ["random.Random"]},
    "seed_once()": {"kept_generator": ["random"]},
    "dict(os.environ)": {"machine": ["os.environ"]},
    "step()": {"state": ["library.step.count"]},
    "remember()": {"state": ["library.remember.seen"]},
    "from library import late; late.generator.random()": {"state": ["library.late.generator"]},
    "import library.seeding; random.random()": {"state": ["random"]},
}

HARMLESS = [
    "random.random(), unseeded.random(), uuid.uuid4(), random.seed(5), random.Random(2).random()",
    "from library import late; late.fresh.random()",
    "fibonacci(30), origin.square, Mode.A | Mode.B; memo[1] = 2",
    "{Point(1), Point(2), slim, Slim(), fractions.Fraction(1, 3)}; return hash(7)",
    "re.match('a+', 'a'), json.dumps([1]), statistics.stdev([1, 2]), decimal.Decimal(1) / 3, struct.pack('<l', 1)",
    "datetime.datetime.strptime('2020', '%Y'), datetime.datetime.fromtimestamp(0, datetime.timezone.utc)",
    "logger.info('quiet'), print('progress'); found.append(1); found.pop()",
    "with tempfile.TemporaryDirectory() as d: os.path.exists(d + '/x'); open(d + '/x', 'w').close()",
    "with warnings.catch_warnings(): warnings.simplefilter('ignore'); warnings.warn('ignored')",
    "os.path.exists('/data/other'), os.listdir('/data')",
    "import copy, pickle; copy.deepcopy(origin), pickle.dumps(origin)",
]


class Effects(WithCluster):
    def test_each_effect_of_a_package_is_reported_and_a_harmless_use_is_not(self):
        self.write("library/__init__.py", LIBRARY)
        self.write("library/late.py", "import random\ngenerator = random.Random(1)\nfresh = random.Random()")
        self.write("library/seeding.py", "import random\nrandom.seed(1)")
        function = self.script("from library import run").run
        expected = EFFECTS | {statement: {} for statement in HARMLESS}
        with mock.patch.dict(os.environ, MODE="fast"), mock.patch.object(time, "timezone", 3600):
            result = self.cluster.map(function, expected, step=1, packages=self.folder / "library", data={"given": b"1"}).result()
        self.maxDiff = None
        self.assertEqual(dict(zip(expected, (json.loads(run.files.get("quorate-effects.json", "{}")) for run in result.runs()))), expected)
        said = self.take_warnings()
        for words in ("left the files `out.txt`", "`factor.txt`", "the clock", "`MODE`", "32 bits", "UserWarning: no conv", "`library.seeded`"):
            self.assertIn(words, said)
        self.assertNotIn("UNSET", said)

    def test_the_report_is_part_of_the_result(self):
        function = self.script("""
            class Generator:
                state = 1
                def draw(self):
                    self.state *= 3
                    return self.state
            generator = Generator()
            def f(x): return x and generator.draw()
        """).f
        plain = self.cluster.map(function, [0]).result()
        self.assertEqual((self.take_warnings(), plain.conclusion.remarks), ("", ()))
        job = self.cluster.map(function, range(3), name="draws")
        self.assertEqual(list(job), [0, 3, 3])
        self.assertRegex(self.take_warnings(), "^RuntimeWarning: f changed `generator`, .* make generators within the function.*$")
        self.assertIn("2 runs did what a local call", repr(job.result()))
        proof = job.result().save(self.folder / "proof")
        self.assertIn("generator", (proof / "outputs/2/quorate-effects.json").read_text())
        subprocess.run([cluster.PROGRAMS / "coordinator", "verify", proof], check=True, stdout=subprocess.DEVNULL)
        self.assertEqual(Cluster(self.cluster.address).job("draws").result().values, [0, 3, 3])
        self.assertIn("changed `generator`", self.take_warnings())

    def test_a_precision_is_reported_only_if_a_later_run_lacks_it(self):
        function = self.script("import decimal\ndef f(x):\n if x: decimal.getcontext().prec = x").f
        result = self.cluster.map(function, [5, 6]).result()
        self.assertEqual((self.take_warnings(), result.conclusion.remarks), ("", ()))
        self.cluster.map(function, [5, 0]).result()
        self.assertIn("f changed `decimal.getcontext()` in some calls", self.take_warnings())

    def test_a_seed_is_reported_only_if_a_later_call_draws_from_it(self):
        function = self.script("import random\ndef f(x):\n if x > 0: random.seed(x)\n return x and random.random()").f
        self.cluster.map(function, [1, 0, 2], step=3).result()
        self.assertEqual(self.take_warnings(), "")
        self.cluster.map(function, [1, -1], step=2).result()
        self.assertIn("f kept a seeded `random`", self.take_warnings())

    def test_the_seed_of_the_caller_selects_the_samples_of_a_package(self):
        self.addCleanup(random.setstate, random.getstate())
        function = self.script("from other import f", other="import os, random\ndef f(_): return random.random(), os.urandom(8)").f
        samples = []
        for seeds in (True, False, True):
            if seeds:
                random.seed(1)
            samples.append(self.cluster.map(function, range(2), packages=self.folder / "other.py").result().values)
        self.assertEqual(len({sample for pair in samples[0] + samples[1] for sample in pair}), 8)
        self.assertEqual((samples[2], self.take_warnings()), (samples[0], ""))

    def test_floats_are_added_as_the_python_of_the_client_adds_them(self):
        """The expected values are those of CPython 3.11, 3.13 and 3.14."""
        lists = [[0.1] * 10, [1e16, 1, -1e16], [1e16j, 1j, -1e16j], [2**64, -(2**64), *[0.1] * 10], [1e999, 1.0], [1, True]]
        for version, expected in {
            (3, 11): [0.9999999999999999, 0.0, 0j, 0.9999999999999999, 1e999, 2],
            (3, 13): [1.0, 0.0, 0j, 0.9999999999999999, 1e999, 2],
            (3, 14): [1.0, 1.0, 1j, 0.9999999999999999, 1e999, 2],
        }.items():
            with mock.patch.object(sys, "version_info", version):
                job = self.cluster.map(sum, lists)
            self.assertEqual((repr(job.result().values), self.take_warnings()), (repr(expected), ""))
        depth = self.script("def f(n): return n and 1 + sum(f(n - 1) for _ in 'a')").f
        with mock.patch.object(sys, "version_info", (3, 13)):
            job = self.cluster.submit(depth, 300)
        self.assertEqual(job.result().value, 300)

    def test_some_calls_are_compared_with_local_ones(self):
        script = self.script("""
            import array
            def f(x): return array.array("l").itemsize if x == 9 else float("nan")
            def g(x, compare): return compare
        """)
        self.cluster.map(script.f, range(10), compare=3).result()
        self.assertRegex(self.take_warnings(), r"^RuntimeWarning: f\(9\) gave 4 on the workers, and 8 here.*$")
        self.assertEqual(self.cluster.map(script.g, [1], compare="mine").result().values, ["mine"])
