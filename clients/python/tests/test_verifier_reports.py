"""Both verifiers on a `report.html`, of which they confirm only the certificate."""

import base64
import re
import subprocess
import sys
import unittest

import cluster
from test_verifier import VECTORS
from test_verifier_answers import job_text, printed, submitted, temporary_folder

from quorate.verifier import verify

MARK = b'href="data:application/x-quorate-certificate;base64,'
GENERATOR = b'<meta name="generator" content="Quorate">'
COMMANDS = ([sys.executable, "-m", "quorate.verifier"], [cluster.PROGRAMS / "coordinator", "verify"])
# From the worked example of docs/internals/certificate.md.
DIGEST = "91fb92df36743c60b20210cbc9148b664a6856574f48574b527ef255c4f61d6c"
WRITER = r"""(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "\10\00\00\00\0e\00\00\00")
  (data (i32.const 16) "42\n\1b[2K\e2\80\aeno\0d\n")
  (func (export "_start") (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))"""


def judged(path):
    """Return the exit code and the output of each verifier."""
    endings = (subprocess.run([*command, path], capture_output=True, check=False, encoding="utf-8") for command in COMMANDS)
    return [(ended.returncode, ended.stdout + ended.stderr) for ended in endings]


def page_with(encoded):
    return GENERATOR + b"<a " + MARK + encoded + b'">certificate</a>\n'


class Reports(unittest.TestCase):
    def assert_original(self, results, shown, forged, lines):
        """Change the visible text of a report, and expect these lines from both verifiers."""
        report = results / "report.html"
        before, link, after = re.split(b"(" + re.escape(MARK) + b'[^"]*)', report.read_bytes())
        self.assertIn(shown.encode(), before + after)
        report.write_bytes(before.replace(shown.encode(), forged.encode()) + link + after.replace(shown.encode(), forged.encode()))
        for code, said in judged(report):
            self.assertEqual(code, 0, said)
            self.assertRegex(said, "visible text.* was not")
            self.assertNotIn(forged, said)
            for line in lines:
                self.assertIn(line, said)

    def asked(self, question):
        results = temporary_folder(self) / "out"
        ask = [cluster.PROGRAMS / "coordinator", "ask", "--embedded", "--out", results, question]
        subprocess.run(ask, capture_output=True, check=False)
        return results

    def test_a_changed_answer_to_a_question_is_not_confirmed(self):
        self.assert_original(self.asked("2^40"), "1099511627776", "1099511627777", ["question: 2^40\n", "answer: 1099511627776\n"])

    def test_a_changed_row_of_a_table_is_not_confirmed(self):
        results = self.asked("table(n in 39..=40: 2^n)")
        self.assert_original(results, "1099511627776", "1099511627777", ["answer: 549755813888\n", "answer: 1099511627776\n"])

    def test_a_changed_answer_to_a_search_is_not_confirmed(self):
        lines = ["let f(n) = sigma(n) - n", "find n in 1..=10^4: f(n) == n", "pi != 4*atan(1)"]
        results = submitted(temporary_folder(self), job_text(lines))
        expected = [f"question: {lines[0]}: {lines[1]}\n", "answer: 6, 28, 496, 8128\n", "answer: undecided"]
        self.assert_original(results, "496, 8128", "496, 8130", expected)

    def test_a_changed_digest_of_decimals_is_not_confirmed(self):
        results = submitted(temporary_folder(self), 'name = "e"\nkind = "digits"\n[digits]\nconstant = "e"\ndecimals = 10\n')
        self.assert_original(results, DIGEST, "ab" * 32, ["10 decimals of e", f"digest: {DIGEST}\n"])

    def test_a_report_may_be_saved_anew_but_must_carry_one_intact_certificate(self):
        certificate = (VECTORS / "digits.quorate").read_bytes()
        encoded = base64.b64encode(certificate)
        file = temporary_folder(self) / "report.html"
        for encoding in ("utf-8-sig", "utf-16"):
            file.write_bytes(page_with(base64.encodebytes(certificate).replace(b"\n", b"\r\n \t")).decode().encode(encoding))
            for code, said in judged(file):
                self.assertEqual((code, f"digest: {DIGEST}" in said), (0, True), said)
        for what, page in {
            "twice": page_with(encoded) * 2,
            "cut off": page_with(encoded).rpartition(b'"')[0],
            "no base64": page_with(encoded[:40] + b"!" + encoded[40:]),
            "changed": page_with(base64.b64encode(certificate.replace(b"decimals = 10", b"decimals = 11"))),
            "nested": page_with(base64.b64encode(page_with(encoded))),
        }.items():
            file.write_bytes(page)
            self.assertEqual([(code, DIGEST in said) for code, said in judged(file)], [(1, False)] * 2, what)
        file.write_bytes(GENERATOR + b"answer: true")
        for code, said in judged(file):
            self.assertNotEqual(code, 0, said)
            self.assertIn("carries no certificate", said)

    def test_the_output_of_a_program_cannot_act_on_the_terminal(self):
        folder = temporary_folder(self)
        (folder / "writer.wat").write_text(WRITER)
        results = submitted(folder, 'name = "w"\nkind = "program"\n[program]\nfile = "writer.wat"\narguments = ["\\u2066"]\n')
        said = verify((results / "report.html").read_bytes())
        self.assertEqual(printed(said, "question"), [r'the output of the program `writer.wat` in 1 run, arguments = ["\u{2066}"]'])
        self.assertEqual(printed(said, "answer"), ["42", r"\u{1b}[2K\u{202e}no\u{d}"])
