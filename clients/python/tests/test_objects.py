"""Inputs and results that are not plain data."""

import contextlib
import itertools
import json
import random
import sys
import tempfile
import types
import unittest
from unittest import mock

import cluster
from with_cluster import WithCluster

from quorate import CallError, CannotSendError, Cluster, QuorateError
from quorate._objects import codec
from quorate._objects.result_names import ResultNames

WHEELS = sorted((cluster.PROGRAMS.parent / "test-wheels").glob("*.whl"))

EVERYDAY = """
    import argparse, array, collections, dataclasses, datetime as dt, enum, http, ipaddress, pathlib, re, types, typing, urllib.parse, uuid
    import other
    Pair = collections.namedtuple("Pair", "low high")
    class Typed(typing.NamedTuple):
        size: int = 1
    @dataclasses.dataclass(frozen=True)
    class Trial:
        size: int
        def __post_init__(self): object.__setattr__(self, "size", 2 * self.size)
    class Slim:
        __slots__ = ("__a", "unset")
        def __init__(self): self.__a = 1
        def __repr__(self): return f"Slim({self.__a}, {hasattr(self, 'unset')})"
    class Tree:
        def __init__(self, parent=None): self.parent, self.children = parent, [] if parent else [Tree(self)]
        def __repr__(self): return f"Tree({self.children[0].parent is self})"
    class Method(enum.Enum):
        EULER = 1
    class Rights(enum.IntFlag):
        R = 1
        W = 2
    class Metres(float):
        def __new__(cls, km): return super().__new__(cls, 1000 * km)
    class Oops(ValueError):
        def __init__(self, n): super().__init__(f"bad {n}")
    zone = dt.timezone(dt.timedelta(hours=2), "here")
    values = [
        Pair(1, [Typed()]), {Trial(1): {Trial(2)}}, Slim(), Tree(), Method.EULER, Rights.R | Rights.W, Metres(2), Oops(1), other.Record(1),
        FileNotFoundError(2, "gone", "x"), collections.defaultdict(list, a=[1]), collections.defaultdict(Typed), collections.deque([1], 3),
        collections.Counter([Method.EULER]), collections.OrderedDict(b=Typed(), a=2), collections.ChainMap({1: 2}), dt.date(2024, 2, 29),
        dt.datetime(2024, 1, 1, 2, 3, 4, 5, zone, fold=1), dt.time(1, tzinfo=dt.timezone.utc), dt.timedelta(-1, 2, 3), uuid.UUID(int=7),
        pathlib.Path("a/b"), array.array("d", [0.5]), slice(1, None), types.SimpleNamespace(a=1), argparse.Namespace(a=1), int,
        http.HTTPStatus.OK, urllib.parse.urlparse("a://b"), ipaddress.ip_address(1), re.compile("a"), ["same", 0, Typed()],
        dt.date(2024, 1, 1).isocalendar(), dt.date(2024, 1, 1).timetuple(),
    ]
    root = Tree()
    def f(x): return repr(x).replace("__job__", "script"), x
    def g(x): return Trial(1), Pair(x is root, 2), other.make()
    def local_class(x): return collections.namedtuple("Inner", "a")(x)
"""
OTHER = "import dataclasses\n@dataclasses.dataclass\nclass Record:\n size: int\ndef make(): return Record(2)"


class Travelling(WithCluster):
    def assert_as_local(self, function, inputs, **options):
        result = self.cluster.map(function, inputs, step=len(inputs), **options).result()
        for there, here in zip(result.values, map(function, inputs), strict=True):
            self.assertEqual((repr(there), list(map(type, there))), (repr(here), list(map(type, here))))
        self.assertEqual(self.take_warnings(), "")
        return result

    def test_everyday_values_keep_their_types(self):
        script = self.script(EVERYDAY, other=OTHER)
        self.assert_as_local(script.f, script.values, packages=self.folder / "other.py")
        result = self.assert_as_local(script.g, [script.root, script.Tree()], packages=self.folder / "other.py", name="trials")
        found = Cluster(self.cluster.address).job("trials")
        self.assertEqual(found.result().values, result.values)
        self.assertIsInstance(found.result().value, str)
        self.assertRaisesRegex(CallError, "Inner .* outside the function", self.cluster.submit(script.local_class, 1).result)
        del script.Trial
        self.assertRaisesRegex(QuorateError, "no class script.Trial; define or import it", lambda: found.result().values)

    def test_numbers_of_mpmath_and_sympy_are_neither_rounded_nor_evaluated(self):
        sys.path[:0] = map(str, WHEELS)
        script = self.script("""
            import mpmath, sympy
            x = sympy.Symbol("x", positive=True)
            with mpmath.workdps(50):
                values = [mpmath.zeta(3), mpmath.mpc(1, 1) / 3, -mpmath.inf, mpmath.mpf(0), mpmath.matrix([[1, 2j]]) / 3]
            values += [mpmath.pi, sympy.Integer(4), sympy.S.Half, sympy.pi.evalf(40), sympy.oo, sympy.true, sympy.factor(2 * x + 2)]
            values += [sympy.sin(x) ** 2 / 3 + sympy.sqrt(2) * sympy.I, sympy.Eq(x, 1), sympy.Matrix([[x, 1]]), {x: sympy.Float(0)}]
            values += [sympy.Poly(x**2), x + sympy.O(x**2), sympy.Piecewise((1, x > 1), (0, True)), sympy.Integral(x, x)]
            def f(value): return value, sympy.totient(12), mpmath.zeta(3), sympy.expand((x + 1) ** 2)
        """)
        self.take_warnings()
        result = self.assert_as_local(script.f, script.values, packages=WHEELS)
        self.assertEqual([value for value, *_ in result.values], script.values)
        for tree in (["sympy.operation", "sin", "exit()"], ["sympy.operation", "sympify"], ["sympy.Rational", "exit()", 1]):
            self.assertRaises(ValueError, codec.decode, f"{codec.PREFIX}{json.dumps(tree)}}}", ResultNames({}, ["sympy"]))

    def test_numbers_of_numpy_go_as_those_of_python(self):
        class Number:
            def __init__(self, name):
                self.dtype = types.SimpleNamespace(kind="f", name=name)

            def item(self):
                return 0.5

        numpy = types.SimpleNamespace(generic=Number, ndarray=type("ndarray", (), {}))
        offset = Number("float64")
        with mock.patch.dict(sys.modules, numpy=numpy):
            self.assertEqual(self.cluster.map(lambda x: x + offset, [Number("float32")]).result().values, [1.0])
            self.assertRegex(self.take_warnings(), "^RuntimeWarning: <lambda> gets NumPy's `float32` as.*$")
            self.assertRaisesRegex(CannotSendError, r"index 0: .*`\.tolist\(\)`", self.cluster.map, abs, [numpy.ndarray()])

    def test_an_argument_that_calls_share_is_sent_once(self):
        table = [n / 7 for n in range(1000)]
        inputs = [{"index": n, "table": table} for n in range(100)]
        result = self.cluster.map(lambda call: call["table"][call["index"]], inputs, step=50).result()
        self.assertEqual((result.values, self.take_warnings()), (table[:100], ""))
        files = result.save(self.folder / "proof").iterdir()
        self.assertEqual(sum(file.read_bytes().count(repr(table[-1]).encode()) for file in files), 1)
        with mock.patch("quorate._sending.appendix._SHARED_CHARACTERS_MAX", 0):
            job = self.cluster.map(list.pop, itertools.repeat(table), [0, 0, 0, 1000], step=3)
        values = iter(job)
        self.assertEqual([next(values) for _ in range(3)], [0, 0, 0])
        self.assertIn("changed an argument that calls share", self.take_warnings())
        with self.assertRaises(CallError) as raised:
            next(values)
        self.assertEqual(raised.exception.input, (table, 1000))

    def test_shared_objects_keep_their_identity_within_a_call_and_their_contents_between_calls(self):
        script = self.script("""
            class Node: pass
            def f(nodes, ranks, node, order):
                first = next(iter(order))
                order[first] = order.pop(first)
                return node in nodes, ranks[node], first
        """)
        nodes = [script.Node() for _ in range(2)]
        shared = map(itertools.repeat, (nodes, dict(zip(nodes, "xy"))))
        values = self.cluster.map(script.f, *shared, nodes, itertools.repeat({"a": 1, "b": 1}), step=2).result().values
        self.assertEqual(values, [(True, "x", "a"), (True, "y", "a")])
        self.assertIn("changed an argument that calls share", self.take_warnings())


class Decoding(unittest.TestCase):
    def test_a_worker_cannot_choose_code_that_runs(self):
        with tempfile.NamedTemporaryFile() as file:
            for tree in (
                ["named", "os:system"],
                ["named", "builtins:eval"],
                ["named", "this:s"],
                ["subprocess:Popen", [], "true"],
                ["cluster:subprocess.Popen", []],
                ["tempfile:_TemporaryFileCloser", ["file", "name", "delete"], 1, file.name, True],
                ["defaultdict", [], ["named", "subprocess:Popen"]],
                ["member", "builtins:bytearray", 10**12],
                ["builtins:bytes", [], 10**12],
            ):
                for names in (ResultNames({}, ["cluster"]), ResultNames()):
                    self.assertRaises(ValueError, codec.decode, f"{codec.PREFIX}{json.dumps(tree)}}}", names)
        self.assertNotIn("this", sys.modules)

    def test_a_function_of_the_job_is_not_called_through_an_attribute(self):
        class Keyed:
            def __hash__(self):
                return hash(self.key[0] if isinstance(self.key, dict) else self.key())

        function = mock.Mock()
        names = ResultNames({"f": function, "Keyed": Keyed})
        table = ["defaultdict", [], ["named", "f"]]
        network = ["ipaddress:IPv4Network", ["network_address", "broadcast_address", "_address_class"], 1, 4, ["named", "f"]]
        for tree in (["builtins:SyntaxError", [], "", network], *(["set", [], ["Keyed", ["key"], key]] for key in (table, ["named", "f"]))):
            with contextlib.suppress(ValueError):
                codec.decode(f"{codec.PREFIX}{json.dumps(tree)}}}", names)
        function.assert_not_called()

    def test_a_damaged_text_is_a_value_or_a_value_error(self):
        chance = random.Random(1)
        loop = [slice(1), types.SimpleNamespace(a={1: (2,)}), KeyError(1)]
        loop.append(loop)
        whole = codec.encode(loop, codec.Names())
        refused = 0
        for _ in range(2000):
            text = list(whole)
            text[chance.randrange(len(text))] = chance.choice(["", *'[]{}",:-09'])
            try:
                codec.decode("".join(text), ResultNames({}))
            except ValueError:
                refused += 1
        self.assertIn(refused, range(1, 2000))
