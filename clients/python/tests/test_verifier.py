"""The verifier's value and trusted keys, against `coordinator verify`."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import cluster

from quorate.verifier import Fault, NotCompared, verify
from quorate.verifier.digests import derive, derive_joined
from quorate.verifier.encoding import digits_header, encode

VECTORS = cluster.ROOT / "crates" / "model" / "record" / "tests" / "vectors"
# From the worked example of docs/internals/certificate.md.
COORDINATOR = "2bc2800b3316e009209ffd757dab19ccf0ae84bc7ae90654e1e81712d270f653"
WORKERS = [
    "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c",
    "8139770ea87d175f56a35466c34c7ecccb8d8a91b4ee37a25df60f5b8fc9b394",
]
STRANGER = "ab" * 32


def exit_codes(*arguments):
    """Of this verifier, and of `coordinator verify`."""
    commands = ([sys.executable, "-m", "quorate.verifier"], [cluster.PROGRAMS / "coordinator", "verify"])
    return [subprocess.run([*command, *arguments], capture_output=True, check=False).returncode for command in commands]


class Verifier(unittest.TestCase):
    def test_trusted_workers_must_make_up_the_quorum(self):
        for keys, code in ((WORKERS, 0), ([COORDINATOR], 0), ([WORKERS[0], COORDINATOR], 1), ([STRANGER], 1), (["abc"], 2)):
            self.assertEqual(exit_codes(VECTORS / "digits.quorate", "--trust", *keys), [code, code], keys)
        with self.assertRaisesRegex(Fault, "1 of the workers that agree are among the keys that you trust"):
            verify((VECTORS / "digits.quorate").read_bytes(), trust=[WORKERS[0]] * 2)

    def test_trust_follows_a_change_of_the_key_only_forward(self):
        rotated = VECTORS / "rotated.quorate"
        said = verify(rotated.read_bytes(), trust=COORDINATOR)
        self.assertIn(f"you trust only the retired key {COORDINATOR}", said)
        self.assertNotIn("trusted", said)
        new = said.split("coordinator ")[1][:64]
        self.assertNotIn("you trust only", verify(rotated.read_bytes(), trust=[COORDINATOR, new]))
        for keys, code in (([COORDINATOR], 0), ([new], 0), ([COORDINATOR, *WORKERS], 0), ([COORDINATOR, STRANGER], 1)):
            self.assertEqual(exit_codes(rotated, "--trust", *keys), [code, code], keys)
        text = subprocess.check_output([cluster.PROGRAMS / "coordinator", "verify", rotated, "--trust", COORDINATOR], text=True)
        self.assertRegex(text, "holds: .*the key that you trust is retired")
        self.assertEqual(exit_codes(VECTORS / "digits.quorate", "--trust", new), [1, 1])
        with self.assertRaisesRegex(Fault, "fetch the result again"):
            verify((VECTORS / "digits.quorate").read_bytes(), trust=new)

    def test_a_file_must_have_the_accepted_digits(self):
        file = Path(self.enterContext(tempfile.TemporaryDirectory()), "value.txt")
        for value, code in (("2.7182818284", 0), ("\ufeff2.71828 18284\r\n", 0), ("2.7182818285", 1), ("2.718281828", 1), ("", 1)):
            file.write_text(value)
            self.assertEqual(exit_codes(VECTORS / "digits.quorate", "--value", file), [code, code], value)

    def test_a_value_is_hashed_behind_its_header_in_chunks(self):
        for length in (0, 31, 1013, 1014, 5000):
            digits = ("1428570" * length)[:length]
            whole = derive("outcome", encode({"Digits": digits}))
            self.assertEqual(derive_joined("outcome", digits_header(length), digits.encode()), whole, length)
        self.assertEqual(digits_header(2**32 - 1), b"\x81\xa6Digits\xdb\xff\xff\xff\xff")
        self.assertEqual(digits_header(2**32), b"\x81\xa6Digits\xc1\0\0\0\x01\0\0\0\0")

    def test_it_derives_bounds_and_notes(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "lines.txt").write_text("sin(pi) == 0\nall(n in 2..1: n < 0)\n1/2 % 7 + sum(n in 2..1: n)\n")
        submit = [cluster.PROGRAMS / "coordinator", "submit", "lines.txt", "--embedded", "--out", "out"]
        printed = subprocess.run(submit, cwd=folder, capture_output=True, check=True, text=True).stdout
        self.assertIn("expression 2, `all(n in 2..1: n < 0)`: `all` checked no value", printed)
        certificate = (folder / "out" / "certificate.quorate").read_bytes()
        value = (folder / "out" / "value.txt").read_text()
        self.assertIn("the file is the accepted value", verify(certificate, value=value))
        self.assertRaises(Fault, verify, certificate, value=value.rpartition("\t")[0] + "\n")

    def test_a_value_that_it_cannot_derive_does_not_pass(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "e.txt").write_text("2.7182818284")
        (folder / "job.toml").write_text('name = "e"\nkind = "digits"\n[digits]\nconstant = "e"\nclaim = "e.txt"\n')
        submit = [cluster.PROGRAMS / "coordinator", "submit", "job.toml", "--embedded", "--no-gpu", "--out", "out"]
        subprocess.run(submit, cwd=folder, capture_output=True, check=True)
        certificate = (folder / "out" / "certificate.quorate").read_bytes()
        self.assertRaises(NotCompared, verify, certificate, value=(folder / "out" / "value.txt").read_bytes())
        said = verify(certificate, answers=True)
        self.assertIn("\nnot checked: this verifier does not derive the verdict on a file of digits", said)
        self.assertNotIn("answer:", said)

    def test_it_derives_the_ranges_and_scans_of_earlier_versions(self):
        value = "true\t2 * 2 * 2 * 2 == 16\nfalse\t1 + 1 == 3\ntrue\tfor n in 1..=10: n <= 10\nundecided\t2 ^ 8\n"
        for name in ("expressions.quorate", "expressions-4.quorate"):
            certificate = (VECTORS / name).read_bytes()
            self.assertNotIn("\n", verify(certificate))
            self.assertIn("the file is the accepted value;", verify(certificate, value=value))
            self.assertRaisesRegex(Fault, "is not the accepted value", verify, certificate, value="true")
