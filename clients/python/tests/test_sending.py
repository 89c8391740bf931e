"""Functions as source: the generated module is executed here, and must do what the live function does."""

import ast
import decimal
import functools
import importlib
import io
import linecache
import math
import operator
import os
import random
import subprocess
import sys
import tempfile
import textwrap
import types
import unittest
import warnings
import zipfile
from pathlib import Path
from unittest import mock

from quorate import CannotSendError
from quorate._calls import Calls
from quorate._sending import send

INPUTS = (0, 1, 5)


def loaded(sent):
    module = sys.modules["__job__"] = types.ModuleType("__job__")
    exec(compile(sent.source, "function.py", "exec", dont_inherit=True), vars(module))  # noqa: S102
    return vars(module)[sent.name]


class Files(unittest.TestCase):
    """Each test writes the user's modules into a folder of its own."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.patch(mock.patch.object(sys, "path", [folder.name, str(self.folder / "site-packages"), *sys.path]))
        self.patch(mock.patch.object(sys, "dont_write_bytecode", True))
        self.addCleanup(self.forget)

    def patch(self, patch):
        patch.start()
        self.addCleanup(patch.stop)

    def forget(self):
        for name, module in list(sys.modules.items()):
            places = [getattr(module, "__file__", None) or "", *vars(module).get("__path__", [])]
            if any(place.startswith(str(self.folder)) for place in places):
                del sys.modules[name]
        linecache.clearcache()

    def write(self, name, text):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text if isinstance(text, bytes) else textwrap.dedent(text).encode())
        importlib.invalidate_caches()

    def script(self, text, **others):
        self.forget()
        for name, other in {"script": text, **others}.items():
            self.write(name.replace("__", "/") + ".py", other)
        return importlib.import_module("script")

    def same(self, text, **others):
        """Checks the script's `f`, and returns the generated source."""
        function = self.script(text, **others).f
        sent = send(function)
        expected = [repr(function(value)) for value in INPUTS]
        self.forget()
        with mock.patch.object(sys, "path", sys.path[1:]), mock.patch.dict(sys.modules):
            copy = loaded(sent)
            self.assertEqual([repr(copy(value)) for value in INPUTS], expected, sent.source)
        return sent.source

    def refused(self, words, text, **others):
        self.assertRaisesRegex(CannotSendError, words, send, self.script(text, **others).f)


class Functions(Files):
    def test_the_module_reads_like_the_script_without_what_is_not_used(self):
        source = self.same('''
            import math, os
            from functools import cache
            LIMIT, SECRET = 10, "key"
            @cache
            def fib(n):
                return n if n < 2 else fib(n - 1) + fib(n - 2)  # slow without the cache
            def f(n: "Unknown", scale=LIMIT * 2):
                """Doc."""
                return math.isqrt(fib(n + 60)) % LIMIT * scale
        ''')
        expected = '''
            from __future__ import annotations

            import math
            from functools import cache

            LIMIT = 10


            def f(n: "Unknown", scale=20):
                """Doc."""
                return math.isqrt(fib(n + 60)) % LIMIT * scale


            @cache
            def fib(n):
                return n if n < 2 else fib(n - 1) + fib(n - 2)  # slow without the cache
        '''
        self.assertEqual(source.strip(), textwrap.dedent(expected).strip())

    def test_globals_and_defaults_have_their_present_values(self):
        self.same("""
            k = 1
            table = []
            def g(x): return -x
            def f(x, a=k, b=table, *, c=g, d=1): return x, k, a, b is table, table, c(x), g(x), d
            k = 2
            table.append(3)
            def g(x): return x * x
            f.__kwdefaults__["d"] = 1.0
        """)

    def test_lambdas_on_one_line_are_told_apart(self):
        self.same("""
            fs = [lambda x: x + 1, lambda x: x + 1.0, lambda x: x + True, lambda x, g=lambda x: -x: g(x), (lambda y: lambda x: x * y)(3)]
            fs += [lambda x, i=i: x + i for i in range(2)] + [lambda x: x + i for i in range(2)] + [lambda x: "é€" * x, lambda x:
                -0.0]
            f = lambda x: [g(x) for g in fs]
        """)

    def test_closures_and_modules_with_the_same_names_keep_their_own_values(self):
        source = self.same(
            """
            import other
            from other import g as h
            n, sum = 100, 7
            def make(n):
                def g(x, n_2=0):
                    # n stays in this comment
                    return [n + n_2 for _ in range(x)], (lambda n: n)(x), f"{n=} {n:>{n}}", dict(n=n), '''n
                    n'''
                def plain(x):
                    # n stays in this comment
                    return n + x
                return g, plain
            gs = make(1) + make(2)
            def g(x): return n + sum
            def f(x): return [each(x) for each in gs], g(x), h(x), other.g(x), other.n, h.__name__, __name__
            """,
            other="n = -1\ndef g(x): return sum([n, x])",
        )
        self.assertIn("# n stays in this comment", source)

    def test_assignments_to_outer_variables_are_shared_and_reported(self):
        text = """
            count = 0
            def counter():
                count = 10
                def step():
                    own = 0
                    def inner():
                        nonlocal count, own
                        count += 1; own += 1
                    inner()
                    return own
                return step, lambda: count
            (step, read), (_, other) = counter(), counter()
            def f(x):
                global count, later
                count -= 1; later = x
                return step(), read(), other(), count, later
        """
        self.same(text)
        self.assertEqual(sorted(send(self.script(text).f).assigned), ["count", "count", "later"])

    def test_scopes_within_a_function(self):
        self.same("""
            a = b = c = e = 9
            def f(x):
                class Local:
                    a = a + 1
                    def get(self): return a, __class__.a
                try:
                    1 / x
                except ZeroDivisionError as e:
                    x = str(e)
                return Local().get(), [b for b in [b]], [c := 1 for _ in "a"], c, x, undefined if x == 99 else 0
        """)

    def test_decorators_are_not_applied_again(self):
        self.same("""
            import contextlib, functools
            factor = 2
            def times(k):
                def decorate(function):
                    @functools.wraps(function)
                    def wrapper(*arguments): return k * function(*arguments)
                    return wrapper
                return decorate
            @times(factor)
            @functools.lru_cache(maxsize=3, typed=True)
            @times(3)
            def g(x):
                "Doc."
                return x + g.offset
            g.offset, factor = 4, 0
            @contextlib.contextmanager
            def around(x): yield x + 1
            @functools.singledispatch
            def kind(x): return "other"
            @kind.register
            def _(x: int): return "int"
            def f(x):
                with around(x) as y:
                    return g(y), g.__name__, g.__doc__, g.__wrapped__.cache_info().maxsize, kind(x), kind("")
        """)

    def test_builtins_library_functions_and_partials(self):
        for function in (abs, str, math.factorial, functools.partial(pow, 2, mod=7), operator.neg, (2).__add__, {0: 1}.get):
            self.assertEqual([loaded(send(function))(value) for value in INPUTS], [function(value) for value in INPUTS])

    def test_values_keep_their_types_and_what_they_share(self):
        self.same("""
            import array, collections, datetime, re, struct
            from decimal import Decimal
            from fractions import Fraction
            row = [0]
            grid, missing = [row, row], object()
            huge, long = 7**9000, {n: str(n) for n in range(999)}
            set, float = {1, 2}, [float("nan"), -0.0, 1e999, complex(-0.0, 1), (1,), frozenset(), "\\ud83d\\ude00" * 2] + [0.5] * 300
            others = [Fraction(1, 3), Decimal("1.20"), range(3), bytearray(b"a"), collections.deque([1], 2), collections.Counter("aab"),
                      collections.defaultdict(list, a=[1]), datetime.date(2020, 1, 2), re.compile("a", re.I), array.array("b", [1]), ...]
            packer = struct.Struct("<h")
            def f(x, default=missing):
                row[0] += 1
                return str(grid), default is missing, huge % 1000, long[998], set, float, others, packer.pack(x)
        """)

    def test_the_largest_size_is_that_of_this_python(self):
        sent = send(self.script("import sys\ndef f(x): return min(sys.maxsize, x), sys.maxsize.bit_length()").f)
        expected = (2**40, sys.maxsize.bit_length())
        with mock.patch.object(sys, "maxsize", 2**31 - 1):
            self.assertEqual(loaded(sent)(2**40), expected)

    def test_the_seed_of_this_process_selects_the_random_numbers(self):
        self.addCleanup(random.setstate, random.getstate())
        for text in ("from random import gauss\ndef f(x): return gauss(0, x)", "def f(x):\n import random", "def f(x): pass"):
            function = self.script(text).f
            sources = []
            for _ in range(2):
                random.seed(1)
                sources.append([Calls.of_map(function, [[1]], {}).source for _ in range(2)])
            self.assertEqual(sources[0], sources[1])
            self.assertNotEqual(*sources[0])

    def test_a_patched_library_is_refused(self):
        patch = self.script("def f(*_): return 1").f
        self.patch(mock.patch("fractions.Fraction.limit_denominator", patch))
        self.patch(mock.patch("math.gamma", functools.partial(patch)))
        for text in (
            "from fractions import Fraction\ndef f(x): return Fraction(x)",
            "import fractions\ndef f(x): return fractions.Fraction(x)",
            "import math\ndef f(x): return math.gamma(x)",
            "def f(x):\n import math\n return math.gamma(x)",
            "def f(x):\n from math import gamma",
        ):
            self.refused("(limit_denominator|gamma)` was set in this process", text)

    def test_a_precision_is_carried_over(self):
        with decimal.localcontext(decimal.Context(prec=50, rounding=decimal.ROUND_DOWN, traps=[])):
            function = self.script("from decimal import Decimal\ndef f(x): return 2 / Decimal(x)").f
            sent = send(function)
            expected = [function(0), function(3)]
        with decimal.localcontext(decimal.DefaultContext):
            self.assertEqual(list(map(loaded(sent), (0, 3))), expected)

    def test_the_context_of_decimal_and_the_streams_are_those_of_the_worker(self):
        self.same("""
            from decimal import getcontext
            from sys import stderr
            context = getcontext()
            def f(x): return context is getcontext(), stderr.write("")
        """)

    def test_imports_in_the_body_get_the_live_state_of_own_modules(self):
        self.same(
            """
            import tools.deep
            tools.deep.k = 5
            def f(x):
                import json, tools.deep
                from tools.deep import g
                from tools import deep as renamed
                try:
                    import no_such_module
                except ImportError:
                    x += 1
                return json.dumps(g(x)), tools.deep.k, renamed.g(1)
            """,
            tools__deep="k = 1\ndef g(x): return x * k",
        )

    def test_files_come_as_people_save_them(self):
        self.same(b"# coding: latin-1\r\nif 1:\r\n\tdef f(x):\r\n\x0c\r\n\t\treturn '\xe9' * x, \\\r\n'''a\r\n\t\tb'''\r\n")
        self.same("\ufeffs = '\u2028'; f = lambda größe: s * größe".encode())

    def test_a_file_that_was_edited_after_its_import_is_refused(self):
        for before, after in (("x + 1", "x + 2"), ("x + 1", "x + 1.0"), ("lambda: 1", "lambda: 2"), ("min(x)", "max(x)"), ("x", "(")):
            function = self.script(f"def f(x): return {before}").f
            self.write("script.py", f"def f(x): return {after}")
            self.assertRaisesRegex(CannotSendError, "edited after its import", send, function)

    def test_an_edit_elsewhere_in_the_file_does_no_harm(self):
        function = self.script("k = 1\ndef f(x, a=1): return x + k + a").f
        self.write("script.py", "def f(x, a=7): return 0\nk = 2\n\ndef f(x, a=2): return x + k + a")
        self.assertEqual(loaded(send(function))(0), 2)

    def test_cells_of_a_notebook(self):
        namespace = {"__name__": "__main__"}
        for number, cell in enumerate(["import math\ndef g(x): return math.floor(x) + 1\nh = g", "def g(x): return h(x) * 10"]):
            name = f"<cell-{number}>"
            linecache.cache[name] = (len(cell), None, cell.splitlines(keepends=True), name)
            for statement in ast.parse(cell).body:
                exec(compile(ast.Module([statement], []), name, "exec"), namespace)  # noqa: S102
        self.assertEqual(loaded(send(namespace["g"]))(1), 20)

    def test_a_timed_cell_of_a_notebook(self):
        cell = "def f(x): return x + 2\n"
        namespace = {"__name__": "__main__", "In": ["", f"get_ipython().run_cell_magic('time', '', {cell!r})", "f(1)"]}
        exec(compile(cell, "<timed exec>", "exec"), namespace)  # noqa: S102
        self.assertEqual(loaded(send(namespace["f"]))(1), 3)

    def test_a_script_on_standard_input(self):
        self.write("input.txt", "from quorate._sending import send\nprint(send(lambda x: x + 41).source)")
        with (self.folder / "input.txt").open() as script:
            self.assertIn(b"lambda x: x + 41", subprocess.check_output([sys.executable, "-"], stdin=script))

    def test_what_cannot_be_sent_is_named(self):
        for words, text in {
            "f -> g -> lock: a lock": "import threading\nlock = threading.Lock()\ndef g(): return lock\ndef f(x): return g()",
            "f -> numbers: .* iterator": "numbers = iter([1])\ndef f(x): return next(numbers)",
            "f -> chance: .* same numbers": "import random\nchance = random.Random(1)\ndef f(x): return chance.random()",
            "f -> loop: a list contains itself": "loop = []\nloop.append(loop)\ndef f(x): return loop",
            "`globals`": "def f(x): return globals()[x]",
            "`eval`": "def f(x): return eval(x)",
            "no module `subprocess`": "import subprocess\ndef f(x): return subprocess.run(x)",
            "imports `no_such_module`": "def f(x):\n import no_such_module",
            "no source of `f`": "exec('def f(x): return 123456')",
            "`other` is used as a whole": "import other\ndef f(x): return getattr(other, x)",
            "assigns to `other.k`": "import other\ndef f(x): other.k = x",
            "reads it as `other.k`": "import other\ndef f(x): return other.bump(), other.k",
            "metaclass Meta": "class Meta(type): pass\nclass f(metaclass=Meta): pass",
            "class with `ClassVar`": "def f(x):\n @dataclass\n class A:\n  k: ClassVar[int] = 1",
            "needs itself": "def f(x=0): pass\nf.__defaults__ = (f,)",
        }.items():
            with self.subTest(words):
                self.refused(words, text, other="k = 0\ndef bump():\n global k\n k += 1")

    @unittest.skipIf(sys.version_info < (3, 12), "this Python has no newer syntax than the runtime")
    def test_newer_syntax_is_named(self):
        for text in ("def f[T](x: T): pass", 'def f(x): return f"{x["a"]}"', "def f(x): return f'{\"\\n\".join(x)}'"):
            self.refused("the workers run Python 3.11", text)
        self.same("def f(x): return f'{x!r:>{x}} \\n {\"a\"}' f'''{'b'}\n'''")


class Cautions(Files):
    def warnings_of(self, body, **options):
        head = "import os, sys, other\nother.LIMIT = 5\nfound, counts = [], {}\n"
        function = self.script(f"{head}def f(x): {body}", other="LIMIT = 1\nSTEP = 2").f
        with warnings.catch_warnings(record=True) as caught, mock.patch.dict(os.environ, MODE="fast"):
            warnings.simplefilter("always")
            Calls.of_map(function, [[1]], options)
        return "\n".join(str(warning.message) for warning in caught)

    def test_what_differs_on_the_workers_is_said(self):
        for body, words in {
            "found.append(x)": "changes `found`",
            "counts[x] += 1": "changes `counts`",
            "return os.environ.get('MODE', 'slow')": "`MODE` from the environment",
            "import os; return os.getenv('MODE')": "`MODE` from the environment",
            "return len(sys.argv)": "`sys.argv`",
        }.items():
            self.assertIn(words, self.warnings_of(body))
        self.assertIn("gets `other.LIMIT` as written", self.warnings_of("return other.LIMIT", packages=[self.folder / "other.py"]))

    def test_harmless_uses_pass_in_silence(self):
        body = "counts[x] = found.count(x); x[len(found)] += other.LIMIT; return os.getenv('MODE'), os.getenv('NOT SET'), os.path.exists(x)"
        self.assertEqual(self.warnings_of(body, environment={"MODE": "fast"}, data={"a": b""}), "")


class Classes(Files):
    def test_a_class_has_its_present_members(self):
        self.same("""
            import abc, functools
            class Base(abc.ABC):
                size = 1
                @abc.abstractmethod
                def area(self): ...
                def describe(self): return "base", self.size
            def loud(method): return lambda self: ("!", method(self))
            @functools.total_ordering
            class Square(Base):
                __hidden = 3
                def __init__(self, side): self.__side = side
                def area(self): return self.__side ** 2 + self.__hidden
                @loud
                def describe(self): return super().describe(), self.__side
                @property
                def side(self): return self.__side
                @side.setter
                def side(self, value): self.__side = -value
                @classmethod
                def unit(cls): return cls(1)
                @staticmethod
                @functools.cache
                def twice(x): return 2 * x
                @functools.cached_property
                def text(self): return '''a
                b'''
                def __eq__(self, other): return self.side == other.side
                def __lt__(self, other): return self.side < other.side
                def __add__(self, other): return self.__side + other
                __radd__ = __add__
            Base.size = 2
            Square.ONE = Square(1)
            Square.patched = lambda self: 7
            big = Square(9)
            big.side = 4
            area = big.area
            def f(x):
                s = Square(x)
                s.side = x
                return s.area(), s.describe(), Square.unit() == s.ONE, s.twice(x), s.text, s >= big, 1 + s, s.patched(), area()
        """)

    def test_dataclasses_named_tuples_enumerations_and_slots(self):
        self.same("""
            import collections, dataclasses, enum, typing
            T = typing.TypeVar("T")
            @dataclasses.dataclass(frozen=True, order=True)
            class Point:
                x: int
                y: float = 0.5
                unit: typing.ClassVar[str] = "m"
            @dataclasses.dataclass
            class Path(typing.Generic[T]):
                scale: dataclasses.InitVar[int]
                points: list = dataclasses.field(default_factory=list, repr=False)
                name: str = "a"
                def __post_init__(self, scale): self.name *= scale
            @dataclasses.dataclass
            class Longer(Path):
                more: int = 1
            class Pair(typing.NamedTuple):
                a: int
                b: int = 2
                def __repr__(self): return f"{self.a}/{self.b}"
            Old = collections.namedtuple("Old", "a")
            class Colour(enum.Enum):
                RED = enum.auto()
                BLUE = 5
                ROT = 1
                def other(self): return Colour.BLUE
            class Rights(enum.IntFlag):
                R = 1
                W = 2
            class Doubled(int):
                def __new__(cls, value): return super().__new__(cls, 2 * value)
            class Slim:
                __slots__ = ("a", "b")
            class Oops(ValueError): pass
            slim = Slim()
            slim.a = 1
            seen = {Point(1): Pair(1), Colour.RED: Old(2), Rights.R | Rights.W: Doubled(4), 0: Longer(2)}
            def f(x):
                return (seen, Point(x) in seen, Point(x) < Point(2), Point.unit, Path[int](x), Pair(x), list(Colour), Colour.ROT.other(),
                        slim.a, hasattr(slim, "b"), hasattr(slim, "__dict__"), Oops(x), Path.__hash__)
        """)

    def test_registrations_and_decorated_hooks_stay_in_force(self):
        self.same("""
            import abc, dataclasses, numbers
            def twice(method): return lambda self: (method(self), method(self))
            class Text(abc.ABC): pass
            Text.register(str)
            @numbers.Real.register
            @dataclasses.dataclass
            class Count:
                n: int
                @twice
                def __post_init__(self): self.n += 1
            def f(x): return Count(x), isinstance(Count(x), numbers.Number), isinstance("", Text)
        """)

    def test_a_subclass_of_a_container_does_not_shape_its_contents_again(self):
        self.same("""
            import collections, fractions
            class Doubling(dict):
                def __setitem__(self, key, value): super().__setitem__(key, 2 * value)
            class Backwards(list):
                def append(self, item): super().append(-item)
                def __iter__(self): return reversed(self)
            class Shifted(set):
                def __init__(self, items): super().__init__(item + 1 for item in items)
            class Oops(ValueError):
                def __init__(self, n): super().__init__(f"bad {n}")
            class Recent(collections.OrderedDict):
                def __init__(self, size): self.size = size
            class Tally(collections.Counter): unit = None
            class Ratio(fractions.Fraction): unit = None
            objects = [Doubling(a=1), Backwards([1, 2]), Shifted([1]), Oops(1), Recent(2), Tally("aab"), Ratio(1, 2)]
            objects[4].update(b=1, a=2)
            objects[4].move_to_end("b")
            objects[5].unit = objects[6].unit = "m"
            def f(x): return objects, objects[4].size, objects[5].unit, objects[6].unit
        """)

    def test_constants_of_an_enumeration_have_their_present_attributes(self):
        self.same("""
            import enum
            scale, made = 2, []
            class Planet(enum.Enum):
                EARTH = 1
                MARS = 3
                def __init__(self, mass):
                    self.mass = mass * scale
                    made.append(mass)
            scale = 0
            Planet.MARS.mass = 7
            Planet._moons = 4
            def f(x): return [planet.mass for planet in Planet], made, getattr(Planet, "_moons", 0)
        """)

    def test_objects_may_refer_to_each_other(self):
        self.same("""
            class Tree:
                def __init__(self, parent=None):
                    self.parent, self.children, self.measure = parent, [], self.depth
                    if parent: parent.children.append(self)
                def depth(self): return self.parent.measure() + 1 if self.parent else 0
            root = Tree()
            leaf = Tree(Tree(root))
            def f(x): return leaf.measure(), root.children[0].children == [leaf]
        """)

    def test_a_shared_dictionary_of_attributes_is_refused(self):
        for sharing in ("b = vars(a)", "b = A(); b.__dict__ = a.__dict__"):
            self.refused("`__dict__` is shared", f"class A: pass\na = A()\n{sharing}\ndef f(x): return a, b")

    def test_two_classes_of_one_name(self):
        self.same("""
            def make(k):
                class A:
                    def __init__(self): self.__k = k
                    def get(self): return self.__k, type(self).__name__
                return A
            objects = [make(1)(), make(2)(), make(3)()]
            def f(x): return [each.get() for each in objects]
        """)


class Packages(Files):
    def install(self, name, files, requires=()):
        metadata = f"Name: {name}\nVersion: 1.0\n" + "".join(f"Requires-Dist: {requirement}\n" for requirement in requires)
        files = {**files, f"{name}-1.0.dist-info/METADATA": metadata}
        for path, text in {**files, f"{name}-1.0.dist-info/RECORD": "".join(f"{path},,\n" for path in files)}.items():
            self.write(f"site-packages/{path}", text)

    def test_an_installed_package_goes_with_its_dependencies(self):
        self.install("Alpha", {"first/__init__.py": "from .inner import g", "first/inner.py": "import beta\ng = lambda x: beta.k"}, ["beta>=1"])
        self.install("beta", {"beta.py": "k = 3"}, ["fast; extra == 'fast'", "absent; python_version < '3'"])
        self.install("fast", {"fast/__init__.py": "", "fast/core.cpython-311.so": ""})
        sent = send(self.script("from first import g\ndef f(x): return g(x)").f)
        self.assertIn("from first import g", sent.source)
        self.assertEqual(list(sent.wheels), ["alpha-1.0-py3-none-any.whl", "beta-1.0-py3-none-any.whl"])
        self.assertEqual(zipfile.ZipFile(io.BytesIO(sent.wheels["beta-1.0-py3-none-any.whl"])).read("beta.py"), b"k = 3")
        self.assertEqual(send(abs, ["Alpha"]).wheels, sent.wheels)
        self.assertEqual(send(self.script("def f(x):\n import first.inner").f).wheels, sent.wheels)

    def test_a_stray_module_of_a_package_does_not_replace_an_own_one(self):
        self.install("beta", {"beta.py": "k = 3", "other.py": "def g(x): return 0"})
        text = "import beta, other\ndef h(x): return other.g(x)\ndef f(x): return beta.k, h(x)"
        self.assertIn("x + 99", send(self.script(text, other="def g(x): return x + 99").f, ["beta"]).source)

    def test_a_compiled_package_is_refused_by_its_name(self):
        self.install("fast", {"fast/__init__.py": "class Array: pass", "fast/core.cpython-311.so": ""})
        self.install("above", {"above.py": ""}, ["fast"])
        for text in ("import fast\nf = lambda: fast", "import fast\na = fast.Array()\nf = lambda: a", "def f():\n import above"):
            self.refused("the package fast has compiled parts", text)

    def test_an_object_that_its_library_would_rebuild_differently_is_refused(self):
        self.install("halves", {"halves.py": "class Half(int):\n def __new__(cls, n): return int.__new__(cls, n // 2)"})
        self.refused("would change", "import halves\nh = halves.Half(8)\nf = lambda: h")

    def test_an_unevaluated_expression_of_sympy_stays_so(self):
        stand_in = """
            class Mul:
                def __new__(cls, *args, evaluate=True):
                    self = object.__new__(cls)
                    self.args = (sum(args),) if evaluate else args
                    return self
                def __reduce__(self): return Mul, self.args
                def __eq__(self, other): return self.args == other.args
        """
        self.patch(mock.patch.dict(sys.modules))
        for name in [name for name in sys.modules if name.partition(".")[0] == "sympy"]:
            del sys.modules[name]
        self.install("sympy", {"sympy/__init__.py": "from .core import Mul", "sympy/core.py": stand_in})
        sent = send(self.script("import sympy\nproduct = sympy.Mul(2, 3, evaluate=False)\ndef f(): return product.args").f)
        self.assertEqual(loaded(sent)(), (2, 3))

    def test_a_module_among_the_packages_is_imported_and_sent_as_it_is_now(self):
        function = self.script("import other\ndef f(x): return getattr(other, x)", other="k = 1").f
        for text in ("k = 1", "k = 22"):
            self.write("other.py", text)
            sent = send(function, [self.folder / "other.py"])
            self.assertIn("import other", sent.source)
            self.assertEqual(zipfile.ZipFile(io.BytesIO(*sent.wheels.values())).read("other.py"), text.encode())
        self.assertRaisesRegex(CannotSendError, "neither installed", send, abs, ["no-such-package"])


class CodeOfOthers(Files):
    """Modules of the standard library, copied so that they count as the user's own."""

    def test_they_give_the_same_results(self):
        for name, expression in {
            "textwrap": "m.fill('a quick-witted fox ' * 9, 11 + x), m.dedent('  a\\n   b'), m.shorten('a b c d e f', 9)",
            "difflib": "list(m.ndiff(['abc', 'de'], ['abd', 'de' * x])), m.get_close_matches('appel', ['ape', 'apple'])",
            "statistics": "m.median([x, 2, 9]), m.variance([x, 2.5, 9]), m.NormalDist(x).cdf(1)",
            "fractions": "m.Fraction(x, 7) ** 2 + m.Fraction('1.5'), m.Fraction(3.14159).limit_denominator(9 + x)",
            "ipaddress": "m.ip_network(f'10.{x}.0.0/16').supernet(), m.ip_address(x).is_private",
            "shlex": "m.split('a \"b c\" d' * x), m.quote('a b')",
            "pprint": "m.pformat({n: list(range(9)) for n in range(x)}, width=20)",
        }.items():
            with self.subTest(name):
                original = Path(os.__file__).with_name(f"{name}.py").read_bytes()
                self.same(f"import copied as m\ndef f(x): return {expression}", copied=original)
