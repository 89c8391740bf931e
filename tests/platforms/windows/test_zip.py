"""Uses the zip as the owner of a single PC does. These tests need nothing else, so the workflows run them on Windows too."""

import tempfile
import unittest
from pathlib import Path

from unpacked_zip import UnpackedZip

TOO_LONG = "on Windows a number holds at most 400 MB"


class SinglePc(unittest.TestCase):
    def setUp(self):
        self.zip = UnpackedZip(Path(self.enterContext(tempfile.TemporaryDirectory())))

    def coordinator(self, *arguments, **options):
        return self.zip.run("coordinator", *arguments, **options)

    def test_a_job_is_checked_accepted_and_verified(self):
        self.assertIn("1,000,000", self.coordinator("check", r"jobs\pi-digits.toml"))
        self.assertIn("…5779458151", self.coordinator("submit", "jobs/pi-digits.toml"))
        self.assertIn("was corrected", self.coordinator("submit", "jobs/pi-digits.toml", "--embedded-liar"))
        self.coordinator("verify", "--recheck", r"results\pi-digits.1\certificate.quorate")

    def test_questions_are_answered(self):
        self.assertIn("23.14069263277926900572", self.coordinator("digits", "exp(pi)", "20"))
        self.assertIn("counterexample 40", self.coordinator("ask", "for n in 0..=1000: is_prime(n^2 + n + 41)", code=1))

    def test_a_file_that_powershell_wrote_is_verified(self):
        digits = self.coordinator("digits", "pi", "1000").splitlines()[0]
        file = self.zip.folder / "π 1000.txt"
        file.write_text(digits + "\n", encoding="utf-16", newline="\r\n")
        self.coordinator("verify", file.name)
        self.assertIn("first wrong decimal is 501", self.coordinator("verify", "-", typed=digits[:502] + digits[503:], code=1))

    def test_a_job_may_have_the_name_of_a_device(self):
        self.coordinator("submit", "-", typed='name = "aux"\nkind = "expressions"\n[expressions]\ncheck = ["6 * 7"]')
        self.assertEqual((self.zip.folder / "results/job-aux/value.txt").read_text(), "42\t6 * 7\n")

    def test_what_windows_lacks_is_refused_in_one_sentence(self):
        for command, code, lack in [
            ("coordinator serve", 2, "cannot serve a cluster"),
            ("coordinator peer", 2, "cannot serve a cluster"),
            ("coordinator token --operator lab", 2, "cannot serve a cluster"),
            ("coordinator bench agreement --durable", 2, "cannot serve a cluster"),
            ("coordinator lock printer -- cmd", 2, "cannot hold a lock"),
            ("coordinator top", 2, "has no gateway"),
            ("coordinator submit jobs/planets.toml", 2, "cannot run users' programs"),
            ("worker compute jobs/planets.toml", 2, "cannot run users' programs"),
            ("worker --programs", 2, "cannot run users' programs"),
        ]:
            with self.subTest(command):
                self.assertRegex(self.zip.run(*command.split(), code=code), rf"\Aerror: .*Quorate on Windows {lack}[^\n]*\n\Z")

    def test_the_allocator_has_started_and_keeps_an_arena(self):
        self.zip.environment["MIMALLOC_VERBOSE"] = "1"
        for program in ["coordinator", "worker"]:
            self.assertRegex(self.zip.run(program, "--version"), r"mimalloc: reserved \d+ KiB")

    def test_too_long_a_number_is_refused(self):
        self.assertIn(TOO_LONG, self.coordinator("digits", "pi", "480000001", code=3))

    def test_two_formulas_vote_where_an_audit_needs_too_long_a_number(self):
        self.assertIn("longer numbers than this system holds", self.zip.first_message("coordinator", "digits", "pi", "400000000"))
        self.assertIn("1 auditor checked", self.coordinator("digits", "pi", "1000000"))
