"""A script runs in the sandbox as it does under native CPython."""

from __future__ import annotations

import gzip
import subprocess
import sys
import zipfile

from python_job import PythonJobTest

SOME_RUNS_REFUSED = 3


class Scripts(PythonJobTest):
    def assert_as_native(self, source: str) -> None:
        lines = self.compute(source)
        native = subprocess.run([sys.executable, "-X", "utf8", "job.py"], cwd=self.scratch, capture_output=True, check=True)
        self.assertEqual(lines, native.stdout.decode().splitlines())

    def test_a_script_needs_no_job_file(self) -> None:
        self.write("squares.py", "print(sum(n * n for n in range(1001)))")
        self.run_command(self.scratch, "coordinator submit --embedded squares.py --no-gpu --out out")
        self.assertEqual((self.scratch / "out" / "value.txt").read_text(), "333833500\n")
        self.run_command(self.scratch, "coordinator verify --recheck out/certificate.quorate")

    def test_the_standard_library_gives_what_it_gives_natively(self) -> None:
        self.assert_as_native(
            """
            import array, atexit, bz2, cmath, csv, dataclasses, datetime, hashlib, heapq, json, logging, math, pickle
            import random, re, statistics, struct, sys, sysconfig, unicodedata, zlib, _decimal, _json
            import xml.etree.ElementTree as tree
            from decimal import Decimal
            from fractions import Fraction

            @dataclasses.dataclass
            class Point:
                x: int

            atexit.register(print, "the end", end="")
            print(__name__, sys.argv, sys.getrecursionlimit(), pickle.loads(pickle.dumps(Point(1))))
            print(Decimal(2).sqrt(), Fraction(1, 3) ** 40, math.comb(90, 45), cmath.sqrt(-4), math.sqrt(2))
            print([hashlib.new(name, b"a").hexdigest() for name in ("md5", "sha1", "sha256", "sha3_256", "blake2b")])
            print(zlib.decompress(zlib.compress(b"z" * 99)), bz2.decompress(bz2.compress(b"b" * 99)), zlib.crc32(b"c"))
            print("π ≈ 3", unicodedata.name("π"), struct.pack("<q", -2), array.array("d", [1]).tobytes())
            print(datetime.date(2000, 2, 28) + datetime.timedelta(2), tree.fromstring("<a b='c'/>").attrib)
            print(random.Random(1).random(), random.Random("a").getrandbits(99))
            """
        )

    def test_the_shortcuts_for_small_integers_give_what_native_cpython_gives(self) -> None:
        self.assert_as_native(
            """
            class Odd(int):
                __floordiv__ = __rmod__ = __and__ = __rxor__ = lambda *_: "overridden"
                def __del__(self):
                    freed.append(1)

            freed = []
            edges = [0, 1, 2, 29, 30, 31, 32, 33, 255, 256, 257, 258, 2**30 - 1, 2**30, 2**31, 2**32 + 1]
            numbers = [*edges, *(-n for n in edges), True, False, Odd(7)]
            for sign in ("//", "%", ">>", "&", "|", "^", "+", "*"):
                exec(f"def both(a, b):\\n    c = a {sign} b\\n    a {sign}= b\\n    return a, c")
                for a in numbers:
                    row = []
                    for b in numbers:
                        try:
                            row.append(both(a, b))
                        except (ZeroDivisionError, ValueError) as error:
                            row.append(type(error).__name__[0])
                    print(sign, a, __import__("zlib").crc32(repr(row).encode()))
            Odd(1)
            print(freed)
            """
        )

    def test_devices_behave_as_they_do_natively(self) -> None:
        self.assert_as_native(
            """
            import contextlib, os
            for mode in ("w", "a", "r+"):
                with open(os.devnull, mode) as nowhere, contextlib.redirect_stdout(nowhere):
                    print("progress")
            with open("/dev/stdout", "w") as output, open("/dev/urandom", "rb") as chance, open("/dev/zero", "rb") as zeros:
                print(os.path.exists(os.devnull), open(os.devnull).read(), zeros.read(2), chance.read(9) == chance.read(9), file=output)
            """
        )

    def test_every_way_of_giving_input_reaches_the_script(self) -> None:
        source = """
            import os, sys
            print(sys.argv[1:], repr(sys.stdin.read().strip()), os.environ["MODE"], open("/data/table.txt").read())
        """
        self.write("table.txt", "shared")
        self.write("lines.txt", "één\ntwo\n")
        self.write("inputs/a", "first")
        self.write("inputs/b", "second")
        for keys, inputs in [
            ({"first": 1, "last": 3, "step": 2}, ["['x', '1', '2'] ''", "['x', '3', '3'] ''"]),
            ({"lines": "lines.txt"}, ["['x'] 'één'", "['x'] 'two'"]),
            ({"folder": "inputs"}, ["['x'] 'first'", "['x'] 'second'"]),
        ]:
            lines = self.compute(source, arguments=["x"], data=["table.txt"], environment={"MODE": "fast"}, **keys)
            self.assertEqual(lines, [f"{given} fast shared" for given in inputs])

    def test_a_chain_and_a_fold_pass_outputs_on(self) -> None:
        chain = "import sys; print(int(sys.stdin.read() or 1) * int(sys.argv[1]))"
        self.assertEqual(self.compute(chain, first=1, last=5, chain=True), ["120"])
        fold = "import sys; print(sum(map(int, sys.stdin)) if 'fold' in sys.argv else sys.argv[1])"
        self.assertEqual(self.compute(fold, first=1, last=5, fold=True), ["15"])

    def test_each_run_has_an_empty_scratch_folder_and_its_open_files_are_completed(self) -> None:
        source = """
            import gzip, os, sys, tempfile, zipfile
            print(os.path.exists("out.txt"), os.listdir(tempfile.gettempdir()))
            with tempfile.TemporaryDirectory() as folder, tempfile.NamedTemporaryFile() as file:
                open(f"{folder}/inner", "w").close()
            tempfile.mkstemp()
            text = open("out.txt", "w")
            text.write(sys.argv[1])
            packed = gzip.open("out.gz", "wt")
            packed.write("packed")
            archive = zipfile.ZipFile("out.zip", "w")
            archive.writestr("entry", "zipped")
        """
        self.submit(source, first=1, last=2, outputs=["out.txt", "out.gz", "out.zip"])
        out = self.scratch / "out"
        self.assertEqual((out / "value.txt").read_text().count("False []"), 2)
        self.assertEqual(sorted(file.read_text() for file in out.rglob("*out.txt")), ["1", "2"])
        self.assertEqual([gzip.decompress(file.read_bytes()) for file in out.rglob("*out.gz")], [b"packed"] * 2)
        self.assertEqual([zipfile.Path(file, "entry").read_text() for file in out.rglob("*out.zip")], ["zipped"] * 2)

    def test_there_is_no_network_no_process_and_no_file_of_the_machine(self) -> None:
        source = f"""
            import socket, subprocess, threading
            for attempt in (
                lambda: socket.socket(),
                lambda: subprocess.run(["true"]),
                lambda: threading.Thread(target=print).start(),
                lambda: open({str(self.scratch / "job.py")!r}),
                lambda: open("/python/python.zip", "w"),
            ):
                try:
                    attempt()
                except (OSError, RuntimeError):
                    print("refused")
        """
        self.assertEqual(self.compute(source), ["refused"] * 5)

    def test_exceptions_and_exit_codes_refuse_a_run_and_say_why(self) -> None:
        source = """
            import sys
            def fail():
                raise ValueError("the reason")
            ends = [sys.exit, fail, lambda: sys.exit("a message"), lambda: sys.exit(7), lambda: sys.exit(256), exit]
            print("begun")
            ends[int(sys.argv[1])]()
        """
        summary = self.submit(source, SOME_RUNS_REFUSED, first=0, last=5)
        lines = (self.scratch / "out" / "value.txt").read_text().splitlines()
        self.assertEqual([line.split()[-1] for line in lines], ["begun", "1", "1", "7", "1", "begun"])
        errors = [run["stderr"] for run in summary["first_refused"]]
        self.assertEqual(
            errors[0].splitlines(),
            [
                "Traceback (most recent call last):",
                '  File "job.py", line 6, in <module>',
                "    ends[int(sys.argv[1])]()",
                '  File "job.py", line 3, in fail',
                '    raise ValueError("the reason")',
                "ValueError: the reason",
            ],
        )
        self.assertEqual(errors[1].strip(), "a message")

    def test_a_syntax_error_is_voted_on(self) -> None:
        summary = self.submit("print('begun')\nprint(1 +)", SOME_RUNS_REFUSED)
        self.assertRegex(summary["first_refused"][0]["stderr"], r'^ *File "job.py", line 2\n(.*\n)*SyntaxError')

    def test_a_file_that_does_not_fit_the_scratch_folder_is_no_success(self) -> None:
        source = """
            full = open("full", "wb", buffering=4 << 20)
            full.write(bytes(2 << 20))
        """
        self.submit(source, SOME_RUNS_REFUSED, scratch_mib=1)

    def test_recursion_goes_deep_and_ends_in_an_exception(self) -> None:
        source = """
            import functools, json, sys
            sys.setrecursionlimit(10**9)

            @functools.cache
            def through_c(n):
                return n and 1 + through_c(n - 1)

            def in_python(n):
                return n and 1 + in_python(n - 1)

            class Endless:
                def __getattr__(self, name):
                    return self.other

            print(through_c(30_000), in_python(300_000), len(str(10**5000)))
            for endless in (lambda: through_c(-1), lambda: Endless().name, lambda: json.loads("[" * 10**7)):
                try:
                    endless()
                except RecursionError:
                    print("caught")
        """
        self.assertEqual(self.compute(source), ["30000 300000 5001", "caught", "caught", "caught"])
