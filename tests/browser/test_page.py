"""The page in a browser, on a cluster of real processes: `make browser`."""

from __future__ import annotations

import subprocess
import tempfile
import unittest
from pathlib import Path

from browser import MISSING, Browser, is_installed, says
from cluster import ROOT, Cluster

PI_BEGINS = "3.14159265358979323846264338327950288419716939937510"
OVER = "document.querySelector('#job-result')?.hidden === false"
READY = "document.querySelector('#ready-made')?.length > 0"
ASKS_FOR_KEY = "document.querySelector('#sign-in')?.hidden === false"
SHORT_PI = 'name = "pi"\nkind = "digits"\n[digits]\nconstant = "pi"\ndecimals = 5_000\n'
PROGRAMS_WAT = (ROOT / "jobs" / "programs.wat").read_bytes()
ONE_RUN = b'name = "one"\nkind = "program"\n[program]\nfile = "one.wat"\n'
LONG_JOB = 'name = "long"\nkind = "digits"\n[digits]\nconstant = "catalan"\ndecimals = 500_000_000\n'
DESKTOP, PHONE = (1000, 800), (360, 740)
# The longest name that a worker may have, in the widest letters.
LONG_NAME = "W" * 58 + "-t6cf9"
TAB, ENTER = "\ue004", "\ue007"
TABS_MAX = 20


def program(instruction: str) -> bytes:
    return f'(module (memory (export "memory") 1) (func (export "_start") {instruction}))'.encode()


def setUpModule() -> None:
    if not is_installed():
        raise unittest.SkipTest(MISSING)


class Page(unittest.TestCase):
    browser: Browser

    @classmethod
    def setUpClass(cls) -> None:
        cls.browser = cls.enterClassContext(Browser())

    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster())
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.browser.size(*DESKTOP)

    def open_with_workers(self, *arguments: str) -> None:
        for name in ("ada", "bea", "cai"):
            self.cluster.worker(name, *arguments)
        self.browser.open(self.cluster.page)
        self.browser.wait(says("#summary", "3 of 3 workers"))

    def paste_and_run(self, text: str) -> None:
        self.browser.wait(READY)
        self.browser.click("#question")
        self.browser.paste(text)
        self.browser.wait(says("#answer", "Run starts it"))
        self.browser.click("#run")

    def write(self, name: str, content: bytes) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        return path

    def assert_accessible(self) -> None:
        self.assertEqual(self.browser.barriers(), [])

    def assert_fits(self) -> None:
        for size in (PHONE, DESKTOP):
            self.browser.size(*size)
            self.assertEqual(self.browser.overflowing(), [], size)

    def assert_headline(self, selector: str, words: str, colour: str) -> None:
        """The headline has these words and this colour, and nothing else is green unless it is."""
        script = """
            const headline = document.querySelector(arguments[0]);
            const colour = ["good", "bad", "unsure"].find((each) => headline.classList.contains(each)) ?? "";
            return [headline.textContent.slice(2), colour, document.querySelectorAll(".good:not(#workers *, #jobs *, #earlier *)").length > 0];"""
        self.assertEqual(self.browser.run(script, selector), [words, colour, colour == "good"])
        self.assert_fits()

    def ask(self, expression: str) -> None:
        self.browser.run("document.querySelector('#question').select()")
        self.browser.press(expression + ENTER)

    def tab_to(self, selector: str) -> None:
        for _ in range(TABS_MAX):
            self.browser.press(TAB)
            if self.browser.run("return document.activeElement.matches(arguments[0])", selector):
                return
        self.fail(f"{TABS_MAX} tabs do not reach {selector}")

    def go_home(self) -> None:
        self.browser.click("#home")
        self.browser.wait(READY)

    def sides(self) -> list[list[str]]:
        """The places of each answer in the vote up to the bar, with the names of those who have voted."""
        script = """return [...document.querySelectorAll('.side')].map((side) =>
            [...side.querySelectorAll('li')].map((place) => place.querySelector('b')?.textContent ?? ''))"""
        return list(self.browser.run(script))

    def column(self, table: str, number: int) -> list[str]:
        self.browser.wait("!document.querySelector('table[aria-busy]')")
        cells = f"#{table} td:nth-child({number})"
        return list(self.browser.run("return [...document.querySelectorAll(arguments[0])].map((cell) => cell.textContent)", cells))

    def submit(self, name: str) -> None:
        """Chooses a ready-made job on the page, and submits it."""
        self.browser.wait(READY)
        self.browser.run("document.querySelector('#ready-made').value = arguments[0]", name)
        self.browser.click("#submit button")
        self.browser.wait(says("#job-title", name))

    def test_the_digits_of_a_constant_are_computed(self) -> None:
        self.open_with_workers()
        self.browser.wait(READY)
        self.ask("ln(3 - pi)")
        self.browser.wait(says("#answer .sentence", "logarithm or power of a negative number"))
        self.assertIsNone(self.browser.run("return document.querySelector('#compute')"))
        self.ask("-10^3000 - pi")
        self.browser.wait(says("#answer .answer", "e3000"))
        self.browser.run("document.querySelector('#decimals').select()")
        self.browser.press("many" + ENTER)
        self.browser.wait(says("#refusal", "decimals"))
        self.browser.run("document.querySelector('#decimals').select()")
        self.browser.press("1000" + ENTER)
        self.browser.wait(OVER)
        self.browser.wait(says("#value", "-1000"))
        self.browser.run("document.querySelector('#digits').focus()")
        self.browser.press("999999" + ENTER)
        self.browser.wait(says("#found", "at decimal 762"))

    def test_a_job_is_submitted_followed_and_searched(self) -> None:
        self.open_with_workers()
        self.assertNotIn("#", self.browser.run("return location.href"), "the key is not to stay in the history")
        self.submit("pi-digits")
        self.browser.wait(OVER)
        self.assertIn("1 of 1 tasks accepted", self.browser.text("#job-state"))
        self.assertTrue(self.browser.text("#value").startswith(PI_BEGINS))
        self.browser.run("document.querySelector('#digits').focus()")
        self.browser.press("999999" + ENTER)
        # Six nines in a row begin at the 762nd decimal.
        self.browser.wait(says("#found", "at decimal 762"))
        self.browser.run("document.querySelector('#digits').select()")
        self.browser.press("decimal 5" + ENTER)
        self.browser.wait(says("#found", "at decimal 5"))
        self.assertEqual(self.browser.text("#value mark"), "9")
        self.assertIn('constant = "pi"', self.browser.text("#job-file"))

    def test_a_vote_with_a_liar_is_followed_ballot_by_ballot(self) -> None:
        self.browser.open(self.cluster.page)
        self.submit("pi-digits")
        self.browser.wait(says("#job-file", 'constant = "pi"'))
        self.cluster.worker("mallory", "--misbehave", "wrong-always")
        self.browser.wait(says("#vote-spoken", "The answer of mallory: 1 of 2 ballots."))
        self.assertEqual(self.sides(), [["mallory", ""]])
        self.cluster.worker("ada")
        self.browser.wait(says("#vote-spoken", "The answer of ada: 1 of 2 ballots."))
        self.assertEqual(self.sides(), [["mallory", ""], ["ada", ""]])
        self.assertIn("(disputed)", self.browser.text("#open-votes h3"))
        self.browser.wait(says("#job-state", "no answer has a majority"))
        self.assert_accessible()
        self.cluster.worker("bea")
        self.browser.wait(OVER)
        self.assertEqual(self.sides(), [["ada", "bea"], ["mallory", ""]])
        self.assertIn("The answer of ada: accepted, with 2 ballots", self.browser.text("#open-votes"))
        self.assertIn("1 disputed, 1 corrected", self.browser.text("#job-state"))
        self.assertRegex(self.browser.text("#ballots"), r"mallory\s.*\sdissents")
        self.assertTrue(self.browser.text("#value").startswith(PI_BEGINS))
        drawn = self.browser.run("return document.querySelector('#circle svg').ariaLabel")
        self.assertEqual(drawn, "2 of 3 workers agree; mallory: dissents")
        self.assert_headline("#verdict", "computed", "")
        self.assert_accessible()

        place = self.browser.text("#differences caption").removeprefix("mallory first differs at ")
        self.assertIn(f"mallory was outvoted, first at {place}.", self.browser.text("#trouble"))
        self.browser.click("#digits")
        self.browser.press(place + ENTER)
        self.browser.wait(says("#found", "at decimal"))
        accepted, outvoted = self.browser.text("#differences mark.agreed"), self.browser.text("#differences mark.bad")
        self.assertEqual(accepted, self.browser.text("#value mark"))
        self.assertRegex(outvoted, rf"^(?!{accepted})\d$")

        # Behind a proxy that drops the range, the page must not take the file's beginning for that place.
        self.browser.run("const fetched = window.fetch; window.fetch = (path, options) => fetched(path, { ...options, headers: {} })")
        self.browser.press(ENTER)
        self.browser.wait(says("#found", "a proxy must pass the header Range on"))
        self.browser.click("#home")
        self.browser.wait(says("#attention", "Worker mallory was outvoted once; see pi-digits"))
        self.assertEqual(self.browser.text("#attention").count("mallory"), 1, "one liar is one alarm")
        self.assert_accessible()

    def test_a_lie_in_a_question_is_never_below_good_news(self) -> None:
        self.cluster.worker(LONG_NAME, "--misbehave", "wrong-always")
        self.cluster.worker("ada")
        self.browser.open(self.cluster.page)
        self.browser.wait(says("#attention", "All is well"))
        self.ask("6 * 7 == 42")
        self.browser.wait(says("#attention", "has a dispute"))
        self.cluster.worker("bea")
        self.browser.wait(says("#answer", f"{LONG_NAME} was outvoted"))
        self.assertIn(f"Worker {LONG_NAME} was outvoted", self.browser.text("#attention"))
        self.assert_headline("#answer .answer", "true", "")

        # Questions are not among the jobs, so only the worker's record tells of this one.
        self.browser.reload()
        self.browser.wait(says("#workers .bad", "idle, outvoted once"))
        self.assertEqual(self.browser.text("#attention"), f"Worker {LONG_NAME} was outvoted once")
        self.assertEqual(self.browser.run("return document.querySelectorAll('#workers .bad').length"), 1)
        self.assert_fits()
        self.browser.size(*PHONE)
        self.assert_accessible()
        self.browser.click("nav a[href='/jobs']")
        self.browser.wait(says("#last-votes", "dissents"))
        self.assert_fits()

    def test_results_lead_with_their_conclusion(self) -> None:
        self.open_with_workers("--programs")
        for expression, words, colour in [("2 > 1", "true", "good"), ("1 > 2", "false", "bad"), ("cos(pi/2) > 0", "undecided", "unsure")]:
            self.ask(expression)
            self.browser.wait(says("#answer .answer", words))
            self.assert_headline("#answer .answer", words, colour)
        self.assertIn("the order is undecided", self.browser.text("#answer .sentence"))
        self.assert_accessible()

        right = self.write('my "pi".txt', f"{PI_BEGINS[:30]}\n{PI_BEGINS[30:]}\n".encode())
        wrong = self.write("wrong.txt", PI_BEGINS.replace("4197", "4198").encode())
        for digits, words, colour in [(right, "right", "good"), (wrong, "wrong", "bad")]:
            self.browser.drop("#question", digits)
            self.browser.wait(says("#answer", f"{digits.name} begins with digits of pi. Run verifies it."))
            self.browser.click("#run")
            self.browser.wait(OVER)
            self.assert_headline("#verdict", words, colour)
            sentence = self.browser.text("#conclusion .sentence")
            self.go_home()
        self.assertIn("the first wrong decimal is 39", sentence)
        self.browser.wait(says("#attention", sentence))
        self.browser.wait(says("#jobs", sentence))
        self.assert_headline("#jobs b", "wrong", "bad")

        self.browser.drop("#question", right)
        self.browser.wait(says("#answer button", "as a list"))
        self.assert_fits()
        self.browser.click("#answer button")
        self.browser.wait(OVER)
        self.assert_headline("#verdict", "computed", "")
        self.go_home()

        self.browser.drop("#question", self.write("one.toml", ONE_RUN), self.write("one.wat", program("nop")))
        self.browser.wait(says("#answer", "Run starts it"))
        self.browser.click("#run")
        self.browser.wait(OVER)
        self.assert_headline("#verdict", "computed", "")
        self.assertIn("the value is empty", self.browser.text("#conclusion .remarks"))
        self.assert_accessible()
        self.go_home()
        self.browser.wait(says("#jobs .remarks", "the value is empty"))
        self.assert_fits()

        self.browser.drop("#question", self.write("one.toml", ONE_RUN), self.write("one.wat", program("unreachable")))
        self.browser.wait(says("#answer", "Run starts the job anyway"))
        self.browser.click("#run")
        self.browser.wait(OVER)
        self.assert_headline("#verdict", "failed", "bad")

    def test_many_workers_with_long_names_fit_their_circle(self) -> None:
        self.browser.open(self.cluster.page)
        self.browser.wait(READY)
        # No test can start two hundred workers, so the page's module draws their ballots.
        script = """
            const [agreeing, dissenting, name] = arguments;
            const ballot = (_, worker) => ({
                worker, name, right: worker < agreeing, standing: "", domain: { operator: name, engine: "cpu", formula: name },
            });
            return import("/page/circle.js").then(({ drawCircle }) => {
                const [drawing] = drawCircle(Array.from({ length: agreeing + dissenting }, ballot), 2);
                document.querySelector("#answer").replaceChildren(drawing);
                const parts = [...drawing.querySelectorAll("text:not(.sign), g circle")];
                const overlap = (one, other) => ["x", "y"].every((axis, index) => {
                    const [size, slack] = index ? ["height", 4] : ["width", 0];
                    return one[axis] + slack < other[axis] + other[size] && other[axis] + slack < one[axis] + one[size];
                });
                const covered = parts.filter((one) => parts.some((other) => one !== other && overlap(one.getBBox(), other.getBBox())));
                return covered.map((part) => part.outerHTML);
            });"""
        for agreeing, dissenting in [*((count, count - 1) for count in range(1, 9)), (9_999, 1), (199, 1)]:
            self.assertEqual(self.browser.run(script, agreeing, dissenting, LONG_NAME), [], (agreeing, dissenting))
            self.assert_fits()
        self.assertRegex(self.browser.run("return document.querySelector('#answer svg').textContent"), r"^199 of 200.*W…\S*cf9")

    def test_a_vote_that_waits_promises_no_end(self) -> None:
        # A slow worker reports that it has computed everything, and holds its ballot back.
        self.cluster.worker("ada", "--misbehave", "slow=100s")
        self.cluster.worker("bea")
        self.cluster.worker("cai", "--misbehave", "slow=100s")
        self.browser.open(self.cluster.page)
        self.paste_and_run(SHORT_PI)
        self.browser.wait(says("#job-times", "ago; the vote needs more ballots"))
        self.assertTrue(self.browser.run("return document.querySelector('#job-progress').hidden"))
        self.assert_fits()
        self.go_home()
        self.browser.wait(says("#jobs", "the vote needs more ballots"))
        self.assertNotRegex(self.browser.text("#jobs .head"), "%|left")
        self.assert_fits()
        # The slow workers would not end before their ballots.
        self.browser.click("#jobs a")
        self.browser.wait(says("#job-state", "running"))
        self.browser.click("#stop")
        self.browser.wait(says("#job-state", "abandoned"))

    def test_the_stop_button_stays_in_place_while_the_state_of_its_job_changes(self) -> None:
        self.browser.open(self.cluster.page)
        self.browser.run("""
            window.places = new Set();
            const look = () => {
                const box = document.querySelector("#stop")?.getBoundingClientRect();
                if (box?.height) places.add(`${box.x + scrollX}, ${box.y + scrollY}`);
            };
            new MutationObserver(look).observe(document, { subtree: true, childList: true, attributes: true });""")
        self.submit("ln2-digits")
        self.browser.wait(says("#job-times", "Submitted"))
        places = self.browser.run("return [...places]")
        self.assertEqual(len(places), 1, places)

    def test_a_shared_address_asks_for_the_key(self) -> None:
        address, key = self.cluster.page.split("#")
        self.browser.open(self.cluster.page)
        self.submit("ln2-digits")
        self.browser.forget_cookies()
        self.browser.open(f"{address}jobs/ln2-digits")
        self.browser.wait(ASKS_FOR_KEY)
        self.browser.press("schlüssel→" + ENTER)
        self.browser.wait(says("#key-refusal", "not the key"))
        self.assert_accessible()
        self.assert_fits()
        self.browser.press(f" {key} {ENTER}")
        self.browser.wait(says("#job-file", 'constant = "ln2"'))
        self.assertEqual(self.browser.run("return [location.href, document.activeElement.id]"), [f"{address}jobs/ln2-digits", "job-title"])

        # The session ends while somebody types.
        self.go_home()
        self.browser.run("document.querySelector('#question').value = '6 * 7'")
        self.browser.forget_cookies()
        self.browser.wait(ASKS_FOR_KEY)
        self.browser.press(self.cluster.page + ENTER)
        self.browser.wait(f"!({ASKS_FOR_KEY})")
        self.assertEqual(self.browser.run("return document.querySelector('#question').value"), "6 * 7")

    def test_auditors_who_catch_a_liar_are_not_dissenters(self) -> None:
        self.cluster.worker("mallory", "--misbehave", "wrong-always")
        self.browser.open(self.cluster.page)
        self.paste_and_run(f'{SHORT_PI}[policy]\nmode = "audited"\n')
        self.browser.wait(says("#vote-spoken", "The answer of mallory: 1 of 1 ballot, 0 of 1 audit."))
        self.cluster.worker("ada")
        self.browser.wait(says("#vote-spoken", "rejected by 1 audit"))
        self.cluster.worker("bea")
        self.browser.wait(OVER)
        self.assertRegex(self.browser.run("return document.querySelector('#circle svg').ariaLabel"), r"^2 of 3 workers agree; mallory: \w+$")
        accepted, outvoted = self.sides()
        self.assertEqual((accepted[1], outvoted[:2]), ("audit passed", ["mallory", ""]))

    def test_a_vote_that_accepts_nothing_shows_its_sides_and_offers_no_value(self) -> None:
        self.cluster.worker("mallory", "--misbehave", "wrong-always")
        self.cluster.worker("ada")
        self.browser.open(self.cluster.page)
        self.paste_and_run(f"{SHORT_PI}[policy]\nquorum = 2\nreplicas = 2\nmax_replicas = 2\n")
        self.browser.wait(OVER)
        self.browser.reload()
        self.browser.wait(OVER)
        self.assertEqual(sorted(self.sides()), [["ada", ""], ["mallory", ""]])
        self.assertEqual(self.browser.text("#circle"), "")
        self.assertNotIn("value.txt", self.browser.text("main"))

    def test_the_box_runs_what_was_dropped_last_and_only_once(self) -> None:
        self.browser.open(self.cluster.page)
        self.browser.wait(READY)
        job = b'name = "ways"\nkind = "program"\n[program]\nfile = "p.wat"\narguments = ["collatz", "fold"]\nfolder = "in"\n'
        for folder, inputs, checked in [("one", "abc", "ways: 3 tasks"), ("two", "z", "ways: 1 task")]:
            for name, content in [("ways.toml", job), ("p.wat", PROGRAMS_WAT), *((f"in/{name}", b"1 1") for name in inputs)]:
                self.write(f"{folder}/{name}", content)
            self.browser.drop("#question", self.folder / folder)
            self.browser.wait(says("#check", checked))
        self.browser.drop("#question", self.folder / "one" / "in")
        self.browser.wait(says("#check", "ways: 3 tasks"))
        self.browser.drop("#question", self.write("a list.txt", b"1 + 1\n"))
        self.browser.wait(says("#refusal", "does not name a list.txt"))

        sums = 'name = "sums"\nkind = "expressions"\n[expressions]\nfile = "m\\u00e4.txt"\n'
        self.browser.drop("#question", self.write("sums.toml.txt", sums.encode()), self.write("mä.txt", b"1 + 1\n"))
        self.browser.wait(says("#check", "sums: 1 task"))
        self.browser.drop("#question", self.write("other.toml", sums.replace("sums", "other").encode()))
        self.browser.wait(says("#refusal", "which was not sent with it"))

        self.browser.run("const button = document.querySelector('#submit button'); button.click(); button.click();")
        self.browser.wait(says("#job-title", "pi-digits"))
        self.assertEqual(self.cluster.client("status").count("pi-digits"), 1)

    def test_a_good_and_a_changed_certificate_are_told_apart(self) -> None:
        self.open_with_workers()
        self.cluster.client("submit", "ln2-digits", "--out", str(self.folder / "results"))
        certificate, value = self.folder / "results" / "certificate.quorate", self.folder / "results" / "value.txt"
        self.browser.drop("#jobs-title", certificate)
        self.browser.wait(says("#answer", "The certificate holds"))
        self.assertRegex(self.browser.text("#answer"), r"(?s)No value was compared.*the job's only task was accepted.*Not proven")
        self.browser.drop("#question", self.write("my ln2.txt", value.read_bytes().replace(b"0.693", b"0.694")))
        self.browser.wait(says("#answer", "my ln2.txt is not the accepted value: decimal 3 is 4 in it"))
        self.assertRegex(self.browser.text("#who-checked"), r"gateway has checked it.* --value 'my ln2.txt' --recheck")

        # A folder of results, on the page of a job.
        self.browser.wait(says("#jobs", "computed"))
        self.browser.click("#jobs a")
        self.browser.wait(OVER)
        self.browser.drop("#value", self.folder / "results")
        self.browser.wait(says("#answer", "value.txt is the accepted value, all 250,002 bytes of it"))
        self.assert_accessible()
        self.browser.drop("#question", self.folder / "my ln2.txt")
        self.browser.wait(says("#answer", "my ln2.txt is not the accepted value"))
        self.browser.drop("#question", value, self.folder / "my ln2.txt")
        self.browser.wait(says("#refusal", "one value file at a time"))

        changed = bytearray(certificate.read_bytes())
        changed[len(changed) // 2] ^= 1
        self.browser.drop("#question", self.write("changed (1)", changed))
        self.browser.wait(says("#answer", "changed (1): "))
        self.assertEqual(self.browser.text("#answer .answer"), "Not proven")

    def test_the_certificate_of_a_wrong_file_of_digits_says_so_first(self) -> None:
        self.open_with_workers()
        digits = self.write("pi.txt", PI_BEGINS.replace("8979", "8879").encode())
        with self.assertRaises(subprocess.CalledProcessError):
            self.cluster.client("verify", str(digits), "--constant", "pi", "--out", str(self.folder / "results"))
        self.browser.drop("#question", self.folder / "results" / "certificate.quorate", digits)
        self.browser.wait(says("#answer", "pi.txt has the digits that were verified"))
        self.assertIn("the first wrong decimal is 12:", self.browser.text("#answer .sentence"))
        self.assert_headline("#answer .answer", "wrong", "bad")
        self.assertEqual(self.browser.run("return document.querySelectorAll('#answer .good').length"), 0)
        self.assertIn("--data pi.txt --recheck", self.browser.text("#who-checked"))

    def test_the_coordinators_warnings_need_attention(self) -> None:
        self.browser.open(self.cluster.page.replace("#", "coordinators#"))
        for count in (1, 2):
            member, address = self.cluster.member()
            self.browser.wait(f"document.querySelector('#members')?.textContent.match(/follows/g)?.length === {count}")
        member.end()
        self.browser.wait(says("#attention", f"member away at {address}"))
        self.go_home()
        self.browser.wait(says("#attention", f"member away at {address}"))

    def test_the_keyboard_and_a_phone_are_enough(self) -> None:
        for name in ("ada", "bea", "cai"):
            self.cluster.worker(name)
        self.browser.size(*PHONE)
        self.browser.open(self.cluster.page)
        self.browser.wait(READY)
        self.browser.wait(says("#attention", "All is well"))
        # The page opens with the keyboard in the field.
        self.browser.press("6 * 7" + ENTER)
        self.browser.wait(says("#answer .answer", "42"))
        self.assert_accessible()
        self.tab_to("#submit button")
        self.browser.press(ENTER)
        self.browser.wait(OVER)
        self.assertEqual(self.browser.run("return document.activeElement.id"), "job-title", "the keyboard goes on at the job")
        self.tab_to("#digits")
        self.browser.press("999 999" + ENTER)
        self.browser.wait(says("#found", "at decimal 762"))
        self.assertLessEqual(self.browser.run("return document.documentElement.scrollWidth"), 360)
        self.browser.click("nav a[href='/jobs']")
        self.browser.wait(says("#votes", "votes a second, at most"))
        self.assertLessEqual(self.browser.run("return document.documentElement.scrollWidth"), 360)
        self.assertRegex(self.browser.run("return document.querySelector('#votes-curve').getAttribute('points')"), r"^0,[\d.]+ ")

    def test_what_people_wrote_stays_text(self) -> None:
        # The name of a job has no such characters, that of a worker may have any.
        names = ["<script>document.title = 1</script>", "<img src=x onerror='document.title = 2'>", "&lt;b&gt;"]
        for name in names:
            self.cluster.worker(name)
        self.browser.open(self.cluster.page)
        self.submit("ln2-digits")
        self.browser.wait(OVER)
        harm = "return [document.title, document.querySelectorAll('body script, img').length]"
        self.assertIn(self.browser.run("return document.querySelector('#ballots td').textContent"), names)
        self.assertEqual(self.browser.run(harm), ["ln2-digits · Quorate", 0])
        self.browser.click("#home")
        for name in names:
            self.browser.wait(says("#workers", name))
        self.assertEqual(self.browser.run(harm), ["Quorate", 0])

    def test_a_lost_coordinator_comes_back_and_the_job_goes_on(self) -> None:
        gateway, page = self.cluster.gateway()
        self.addCleanup(gateway.end)
        self.browser.open(page)
        self.submit("ln2-digits")
        self.browser.wait(says("#job-state", "waiting"))
        self.cluster.stop()
        self.browser.wait("!" + says("#summary", "workers"))
        self.cluster.start()
        for name in ("ada", "bea", "cai"):
            self.cluster.worker(name)
        self.browser.wait(OVER)
        self.assertTrue(self.browser.text("#value").startswith("0.69314718055994530941"))
        self.browser.wait(says("#summary", "3 of 3 workers"))

    def test_an_empty_cluster_says_how_a_worker_joins_and_what_waits(self) -> None:
        self.browser.open(self.cluster.page)
        self.browser.wait(says("#attention", "No worker is here"))
        self.assertRegex(self.browser.text("#first-worker"), r"(?s)coordinator token .*worker --join ")
        self.assert_accessible()
        self.browser.click("#first-worker button")
        self.browser.wait("document.querySelector('#copied').textContent")
        self.assertRegex(self.browser.run("return getSelection().toString()"), "^coordinator token ")
        self.submit("ln2-digits")
        self.browser.click("#home")
        self.browser.wait(says("#attention", "ln2-digits is waiting: "))
        self.browser.click("#attention a")
        self.browser.wait(says("#verdict", "waiting"))
        self.browser.click("#stop")
        self.browser.wait(says("#verdict", "undecided"))
        self.assertIn("abandoned", self.browser.text("#job-state"))
        self.cluster.worker("ada")
        self.browser.click("#home")
        self.browser.wait(says("#attention", "The cluster needs no attention"))
        self.assertTrue(self.browser.run("return document.querySelector('#first-worker').hidden"))

    def test_a_warning_holds_a_job_back_and_a_binary_value_is_not_shown_as_text(self) -> None:
        self.open_with_workers("--programs")
        # Run 1 writes what numpy.save begins with. Run 2 complains and gives up. The stack is above the data.
        module = rb"""(module
            (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
            (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
            (memory (export "memory") 1) (global (mut i32) (i32.const 4096))
            (data (i32.const 0) "\20\00\00\00\07\00\00\00\27\00\00\00\0b\00\00\00\40\00\00\00\01")
            (data (i32.const 32) "\93NUMPY\00bad\n  input")
            (func (export "_start")
                (global.set 0 (i32.sub (global.get 0) (i32.const 16)))
                (drop (call $read (i32.const 0) (i32.const 16) (i32.const 1) (i32.const 24)))
                (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 24)))
                (drop (call $write (i32.const 2) (i32.const 8) (i32.const 1) (i32.const 24)))
                (if (i32.eq (i32.load8_u (i32.const 64)) (i32.const 50)) (then unreachable))))"""
        job = self.write("one.toml", ONE_RUN + b'lines = "lines.txt"\n')
        self.browser.wait(READY)
        self.browser.drop("#question", job, self.write("one.wat", module), self.write("lines.txt", b"1\n2\n"))
        self.browser.wait(says("#answer", "The check warns"))
        self.browser.wait(says("#check", "warning: the stack of one.wat"))
        self.browser.click("#run")
        self.browser.wait(OVER)
        self.browser.wait(says("#value", "This value is not text"))
        self.browser.wait(says("#trouble pre", "bad\n  input"))
        self.assert_accessible()

    def test_the_box_takes_an_expression_a_list_and_a_program(self) -> None:
        self.open_with_workers("--programs")
        self.browser.click("#question")
        self.browser.press("2^61 -" + ENTER)
        self.browser.wait(says("#refusal", "2^61 -"))
        self.browser.press(" 1" + ENTER)
        self.browser.wait(says("#answer", "2305843009213693951"))
        self.assertRegex(self.browser.text("#answer"), r"Voted: (ada|bea|cai), (ada|bea|cai)")
        self.browser.reload()
        self.paste_and_run("6 * 7\n1 > 2\n")
        self.browser.wait(OVER)
        self.assertRegex(self.browser.text("#value"), r"^42\b.*\nfalse\b")
        self.browser.back()
        self.browser.wait(READY)
        collatz = (ROOT / "jobs" / "collatz.toml").read_text().replace("last = 999_999", "last = 999")
        self.browser.drop("#question", self.write("collatz.toml", collatz.replace("\n", "\r\n").encode("utf-16")))
        self.browser.wait(says("#refusal", "the job names the file programs.wat"))
        self.browser.drop("#question", ROOT / "jobs" / "programs.wat")
        self.browser.wait(says("#check", "ran it twice"))
        self.assertRegex(self.browser.text("#check"), r"\nmemory: up to \d.*\ntime: .* for each replica")
        self.assert_accessible()
        self.browser.click("#run")
        self.browser.wait(OVER)
        # Below a thousand, 871 has the longest way.
        self.assertIn("871", self.browser.text("#value"))

    def test_a_file_is_taken_though_the_page_moves_under_it_as_it_is_dropped(self) -> None:
        self.browser.open(self.cluster.page)
        self.browser.wait(says("#attention", "No worker is here"))
        # An answer of the cluster moves the box in the same way, when it adds lines above.
        self.browser.run("addEventListener('dragover', () => { document.querySelector('#box').style.paddingTop = '200px'; })")
        self.browser.drop("#question", self.write("one.toml", ONE_RUN))
        self.browser.wait(says("#refusal", "the job names the file one.wat"))

    def test_a_folder_is_dropped_and_a_long_job_waits_for_a_second_look(self) -> None:
        self.open_with_workers("--programs")
        job = 'name = "ways"\nkind = "program"\n[program]\nfile = "build/programs.wat"\narguments = ["collatz", "fold"]\nfolder = "in"\n'
        self.write("work/ways.toml", job.encode())
        self.write("work/Cargo.toml", b'[package]\nname = "ways"\n')
        # Of numbers with the lengths of their ways, the program writes the best.
        self.write("work/in/b.txt", b"703 170\n871 178\n")
        self.write("work/in/a.txt", b"9 19\n3 7\n")
        self.write("work/build/programs.wat", PROGRAMS_WAT)
        self.browser.drop("#question", self.folder / "work")
        self.browser.wait(says("#answer", "Run starts it"))
        self.browser.click("#run")
        self.browser.wait(OVER)
        self.assertEqual(self.browser.text("#value"), "9 19\n871 178\n")

        self.browser.back()
        self.browser.wait(READY)
        self.browser.run("document.querySelector('#question').value = arguments[0]", LONG_JOB)
        self.browser.click("#run")
        self.browser.wait(says("#check", "time: "))
        self.assertNotIn("long", self.browser.text("#jobs"))

    def test_the_address_holds_the_job_and_the_state_of_lists(self) -> None:
        self.open_with_workers()
        self.browser.click("nav a[href='/workers']")
        self.browser.wait(says("#workers", "ada"))
        self.browser.click("#workers-section th button")
        self.browser.click("#workers-section th button")
        self.browser.click("#workers-search")
        self.browser.press("da")
        self.assertEqual(self.column("workers", 1), ["ada"])
        self.browser.reload()
        self.browser.wait(says("#workers", "ada"))
        self.assertEqual(self.column("workers", 1), ["ada"])
        self.browser.click("#workers-search")
        self.browser.press(2 * "\ue003")
        self.assertEqual(self.column("workers", 1), ["cai", "bea", "ada"])

        self.go_home()
        self.paste_and_run("6 * 7\n1 > 2\n")
        self.browser.wait(OVER)
        self.browser.reload()
        self.browser.wait(OVER)
        self.browser.back()
        self.browser.back()
        self.browser.wait(says("#workers-section", "ada"))
        self.assertEqual(self.column("workers", 1), ["cai", "bea", "ada"])

        # Another gateway has another cookie, as if the address had been sent to somebody else.
        gateway, page = self.cluster.gateway()
        self.addCleanup(gateway.end)
        address, key = page.split("#")
        self.browser.open(f"{address}jobs/expressions")
        self.browser.wait(ASKS_FOR_KEY)
        self.browser.open("about:blank")
        self.browser.open(f"{address}jobs/expressions?tasks-show=disputed#{key}")
        self.browser.wait(OVER)
        self.assertEqual(self.browser.run("return location.href"), f"{address}jobs/expressions?tasks-show=disputed")
        self.assertEqual(self.column("tasks", 1), [])
        self.browser.click("#tasks-show option[value='']")
        self.assertEqual(self.column("tasks", 1)[0], "0")
        self.browser.open(f"{address}jobs/nothing")
        self.browser.wait(says("#job-state", "there is no job `nothing`"))

    def test_a_disputed_task_is_found_among_ten_thousand(self) -> None:
        # It is put in quarantine after its first few answers.
        self.cluster.worker("mallory", "--misbehave", "wrong-always")
        for name in ("ada", "bea"):
            self.cluster.worker(name)
        self.browser.open(self.cluster.page)
        sums = ", ".join(f'"{number} + 1"' for number in range(10_000))
        self.paste_and_run(f'name = "sums"\nkind = "expressions"\n[expressions]\nbatch = 1\ncheck = [{sums}]')
        self.browser.wait(OVER)
        self.assertEqual(self.browser.text("#tasks-count"), "1 to 25 of 10,000")
        self.browser.click("#tasks-next")
        self.assertEqual(self.column("tasks", 1), [str(number) for number in range(25, 50)])
        self.browser.click("#tasks-show option[value='disputed']")
        votes = self.column("tasks", 4)
        self.assertNotIn("10,000", self.browser.text("#tasks-count"))
        self.assertTrue(votes and all("mallory (dissents)" in vote for vote in votes), votes)
        # The report of this job has ten megabytes.
        self.browser.reload()
        self.browser.wait(OVER)
        loads = self.browser.run("return performance.getEntriesByType('resource').map((entry) => [entry.name, entry.decodedBodySize])")
        self.assertIn(sum(size for url, size in loads if "/api/v1/jobs/" in url), range(1, 250_000), loads)
        # The rest is the page itself, and a timeline that grows with the time that the job took.
        self.assertLess(sum(size for _, size in loads), 2_000_000, loads)
