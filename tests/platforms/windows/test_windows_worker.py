"""Lets a worker and a client for Windows, under wine, take part in a cluster of Linux."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from mixed_cluster import (
    NATIVE,
    READY_MADE,
    TIMEOUT_S,
    MixedCluster,
    job,
    ready_made,
    report_in,
)
from unpacked_zip import CRASH, UnpackedZip

ALONE = '\n[policy]\ntolerate = 0\nlease = "1m"\n'
HEXADECIMAL = job("hex-digits", 'constant = "pi"\nafter = 100_000\ndigits = 32')
NORMAL_CLASS = 0x20
IDLE_CLASS = 0x40
THREAD_NORMAL = 0
THREAD_LOWEST = -2
ES_CONTINUOUS = 0x8000_0000
ES_SYSTEM_REQUIRED = 0x1
# These reach what differs on Windows: operands beyond a `long`, the ends of MPFR's exponents, and the functions of doubles.
EDGES = [
    "(2^64 + 1) % (2^32 + 15)",
    "binomial(2^33, 3)",
    "next_prime(2^63)",
    "sum(k in 2^40..2^40 + 9: 1 / k)",
    "2^(2^33)",
    "exp(744261117.5)",
    "cosh(-744261117.5)",
    "tanh(4 * 10^8)",
    "asinh(exp(18 * 10^7))",
    "gamma(-16777215.5)",
    "integral(x in 0..: exp(-exp(x)))",
    "integral(x in 0..: 1 / cosh(exp(x)))",
    "count(n in 1..=10^5: sin(n) > exp(-n / 10^4))",
    "sum(n in 1..=10^5: floor(n^(1/3) * ln(n)))",
]


def pi(decimals):
    return job("digits", f'constant = "pi"\ndecimals = {decimals}')


class WindowsCluster(MixedCluster):
    def setUp(self):
        super().setUp()
        self.zip = UnpackedZip(self.folder)

    def tearDown(self):
        self.assertNotIn(CRASH, self.logs())

    def join_windows(self, *flags):
        return self.join("windows", self.zip.command("worker"), *flags)

    def start_job(self, text):
        (self.folder / "job.toml").write_text(text)
        return self.start("submit", [NATIVE / "coordinator", "submit", "job.toml", "--out", "results"])

    def status(self, name):
        return next(worker for worker in json.loads(self.client("workers", "--json").stdout) if worker["name"] == name)


class OnTheCpu(WindowsCluster):
    def setUp(self):
        super().setUp()
        self.join_windows()
        self.join_two_native("--programs", "--no-file-sharing")

    def test_digits_and_a_file_of_them(self):
        results = self.agree(pi(300_000), "value")
        shutil.copy(results / "value.txt", self.folder / "pi.txt")
        for method in ["window", "computation"]:
            self.agree(job("digits", f'constant = "pi"\nclaim = "pi.txt"\nmethod = "{method}"'), "holds")

    def test_series_closed_forms_and_hexadecimal_digits(self):
        self.agree(ready_made("pi-series"), "value", 'distinct = ["formula"]')
        self.agree(job("digits", 'constant = "exp(pi) + gamma(1/3)"\ndecimals = 50_000'), "value")
        self.agree(HEXADECIMAL, "value")

    def test_expressions_ranges_and_integrals(self):
        for name in ["identities", "range-conjectures", "analysis"]:
            self.agree(ready_made(name), "does_not_hold")

    def test_expressions_at_the_edges_of_the_c_library(self):
        results = self.agree(job("expressions", f"check = {json.dumps(EDGES)}"), "partly_failed")
        self.assertIn("9223372036854775837", (results / "value.txt").read_text())

    def test_an_audit(self):
        report = report_in(self.submit((READY_MADE / "pi-audited.toml").read_text()))
        self.assertEqual((report["accepted"], report["dissenters"]), (1, []))
        self.assertEqual(self.status("windows")["ballots"], 1)

    def test_a_screening_finds_no_error_and_says_that_it_pins_no_core(self):
        done = self.client("screen", "--for", "2s")
        self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
        self.assertIn("cpu of windows: no error, but unpinned", done.stdout)

    def test_a_program_goes_to_the_others(self):
        shutil.copy(READY_MADE / "programs.wat", self.folder)
        results = self.submit(job("program", 'file = "programs.wat"\narguments = ["planets", "5000"]'))
        self.assertEqual(report_in(results)["accepted"], 1)
        self.assertEqual(self.status("windows")["ballots"], 0)


class OnLavapipe(WindowsCluster):
    def card_processes(self):
        """Wine's processes are not children of those that started them, but these name this test's folder."""
        found = []
        for path in Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                if re.search(rf"\\{self.folder.name}\\.*--card-process", path.read_text(errors="replace")):
                    found.append(int(path.parent.name))
        return found

    def agree_on_card(self, text, conclusion, policy=""):
        verdicts = report_in(self.agree(text, conclusion, policy))["verdicts"]
        engines = [ballot["domain"]["engine"] for verdict in verdicts for ballot in verdict["ballots"] if ballot["name"] == "windows"]
        self.assertIn("gpu", engines, self.logs())

    def test_each_kind_with_a_kernel(self):
        self.join_windows("--gpu", "--prefer-gpu")
        self.join_two_native()
        self.agree_on_card(HEXADECIMAL, "value")
        self.agree_on_card(job("expressions", 'check = ["for n in 1..=10^7: (n^2 + n) % 2 == 0"]'), "holds")
        self.agree_on_card(pi(1_000_000), "value")
        self.agree_on_card(re.sub(r"decimals = \S+", "decimals = 1_000_000", ready_made("pi-series")), "value", 'distinct = ["formula"]')
        self.agree_on_card(job("digits", 'constant = "pi^2 / 6"\ndecimals = 1_000_000'), "value")
        shutil.copy(self.agree(pi(300_000), "value") / "value.txt", self.folder / "pi.txt")
        self.agree_on_card(job("digits", 'constant = "pi"\nclaim = "pi.txt"\nmethod = "window"'), "holds")

    def test_a_stuck_card_dies_with_its_worker(self):
        worker = self.join_windows("--gpu")
        [card] = self.card_processes()
        os.kill(card, signal.SIGSTOP)
        worker.kill()
        self.poll(lambda: not self.card_processes())

    def test_a_worker_outlives_its_card(self):
        self.join_windows("--gpu", "--prefer-gpu")
        [card] = self.card_processes()
        os.kill(card, signal.SIGKILL)
        self.wait_for("windows", "was ended from outside|crashed")
        self.assertEqual(report_in(self.submit(HEXADECIMAL + ALONE))["conclusion"]["kind"], "value")


class LifeOfAWorker(WindowsCluster):
    def test_a_killed_worker_resumes_from_its_checkpoint(self):
        worker = self.join_windows("--checkpoint-every", "0s", "--log", "info,worker=debug")
        submit = self.start_job(pi(1_000_000) + ALONE)
        self.wait_for("windows", "kept a checkpoint")
        worker.kill()
        worker.wait()
        self.join_windows()
        self.assertEqual(submit.wait(TIMEOUT_S), 0, self.logs())
        self.assertIn("resumed from a checkpoint", self.log("windows"))
        self.assertIn("…5779458151", self.log("submit"))
        self.assertEqual(list(self.folder.glob("windows/checkpoints/*")), [])

    def test_a_dissenter_takes_its_correction(self):
        self.join_windows("--misbehave", "wrong-always")
        self.join("native-1", [NATIVE / "worker"])
        submit = self.start_job(pi(2_000_000))
        self.poll(lambda: self.status("windows")["ballots"])
        self.join("native-2", [NATIVE / "worker"])
        self.assertEqual(submit.wait(TIMEOUT_S), 0, self.logs())
        self.assertEqual(self.wait_for("windows", r"\w+ corrected")[0], "INFO corrected", self.logs())

    def test_a_busy_worker_tells_its_load_and_ends_in_order_on_ctrl_c(self):
        worker = self.join_windows()
        self.start_job(pi(100_000_000) + ALONE)
        self.poll(lambda: ((self.status("windows").get("load") or {}).get("busy_permille") or 0) > 50)
        status = self.status("windows")
        self.assertGreater(status["load"]["resident_bytes"], 5 << 20)
        self.assertTrue(100 << 20 < status["memory_bytes"] < 100 << 40, status)
        worker.send_signal(signal.SIGINT)
        self.assertEqual(worker.wait(TIMEOUT_S), 0, self.logs())
        self.assertIn("stopping", self.log("windows"))

    def test_only_its_user_can_read_its_key(self):
        self.assertRegex(self.zip.run("worker", "--print-config"), r"AppData\\+Local\\+quorate\\+worker")
        worker = self.join_windows()
        # Wine keeps an access list as a mode, in which the group always gets what the user gets.
        key = self.folder / "windows/node.key"
        self.assertEqual([path.stat().st_mode & 0o007 for path in [key, key.parent]], [0, 0])
        self.assertNotIn("WARN", self.log("windows"))
        worker.kill()
        worker.wait()
        key.chmod(0o644)
        self.join_windows()
        self.assertIn("others on this machine can use the node's key", self.log("windows"))

    def test_too_long_a_number_goes_to_linux(self):
        self.join_windows()
        self.start_job(pi(480_000_001) + ALONE)
        self.assertIn("on Windows a number holds", self.wait_for("windows", "cannot run a replica.*\n")[0])
        self.assertEqual(report_in(self.submit(pi(1000) + ALONE))["accepted"], 1)
        self.join("native", [NATIVE / "worker"])
        self.poll(lambda: self.status("native")["leases"])


class LentToACluster(WindowsCluster):
    def ask_worker(self, *arguments):
        return self.zip.run("worker", *arguments, "--state-dir", "Z:" + str(self.folder / "windows"))

    def own_status(self):
        [status] = json.JSONDecoder().raw_decode(self.ask_worker("status", "--json"))[0]["workers"]
        return status

    def priorities(self):
        """Returns the priorities of this test's threads, by the id and the priority class of their process."""
        lister = self.folder.parent / f"priorities-{os.getpid()}.exe"
        self.addCleanup(lister.unlink)
        subprocess.run(["x86_64-w64-mingw32-gcc", "-o", lister, Path(__file__).with_name("priorities.c")], check=True)
        found = {}
        for line in self.zip.run_command(["wine", lister, self.folder.name]).splitlines():
            process, priority_class, priority = map(int, line.split())
            found.setdefault((process, priority_class), set()).add(priority)
        return found

    def test_a_paused_worker_resumes_from_its_checkpoint(self):
        self.join_windows("--checkpoint-every", "0s", "--log", "info,worker=debug")
        submit = self.start_job(pi(10_000_000) + ALONE)
        self.wait_for("windows", "kept a checkpoint")
        self.ask_worker("pause")
        self.assertEqual(self.own_status()["state"], "paused")
        self.poll(lambda: " paused " in self.client("workers").stdout)
        self.assertIsNone(submit.poll())
        self.ask_worker("resume")
        self.assertEqual(submit.wait(TIMEOUT_S), 0, self.logs())
        self.assertIn("resumed from a checkpoint", self.log("windows"))
        self.assertIn("…5348955897", self.log("submit"))
        self.assertEqual(self.own_status()["contribution"]["cpu_ballots"], 1)

    def test_a_pause_ends_by_itself(self):
        self.join_windows()
        self.ask_worker("pause", "--for", "3s")
        self.assertEqual(report_in(self.submit(pi(1000) + ALONE))["accepted"], 1)

    def test_only_what_computes_has_a_low_priority(self):
        self.join_windows("--gpu")
        worker_id = self.own_status()["process"]
        priorities = self.priorities()
        self.assertLessEqual({THREAD_NORMAL, THREAD_LOWEST}, priorities.pop((worker_id, NORMAL_CLASS)))
        self.assertEqual({priority_class for _, priority_class in priorities}, {IDLE_CLASS})

    def test_the_machine_stays_awake_only_while_it_computes(self):
        self.environment["WINEDEBUG"] = "-all,warn+ntdll"
        self.join_windows()

        def requests():
            return [int(flags, 16) for flags in re.findall(r"NtSetThreadExecutionState \((\w+),", self.log("windows"))]

        self.assertEqual(requests(), [])
        self.start_job(pi(100_000_000) + ALONE)
        self.poll(lambda: self.own_status()["keeps_machine_awake"])
        self.assertEqual(requests(), [ES_CONTINUOUS | ES_SYSTEM_REQUIRED])
        self.ask_worker("pause")
        self.poll(lambda: not self.own_status()["keeps_machine_awake"])
        self.assertEqual(len(requests()), 2)


class Client(WindowsCluster):
    def test_linux_verifies_a_certificate_of_windows(self):
        self.assertIn("vote: accepted", self.zip.run("coordinator", "submit", "jobs/pi-digits.toml"))
        done = self.client("verify", "--recheck", self.zip.folder / "results/pi-digits/certificate.quorate")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_it_follows_the_jobs_of_a_cluster(self):
        self.join_two_native("--programs", "--no-file-sharing")
        token = self.client("token", "--operator", "ada", "--client").stdout

        def remotely(line):
            # Other tests must not find the coordinator that the client remembers there. Wine ignores the variable of Linux.
            return self.zip.run_command(["wine", "cmd", "/c", f"set LOCALAPPDATA=local&& coordinator.exe {line}"], typed=token)

        remotely("submit jobs/pi-digits.toml --detach --coordinator -")
        self.assertIn("…5779458151", remotely("watch pi-digits"))
        self.assertIn("pi-digits", remotely("status"))
        self.assertIn("native-2", remotely("workers"))
        remotely("result pi-digits --out again")
        remotely(r"verify again\certificate.quorate")

        self.assertIn("vote: accepted", remotely("submit jobs/planets.toml"))
        remotely("verify results/planets/certificate.quorate --extract sources")
        self.assertTrue((self.zip.folder / "sources/programs.wat").exists())
