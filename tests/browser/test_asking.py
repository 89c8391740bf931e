"""Asking on the page, in a browser: answers, the notebook, searches, tables, reports, keys and prefixes."""

from __future__ import annotations

import math
import unittest
from typing import Any

from browser import MISSING, Browser, is_installed, says
from cluster import Cluster
from proxy import behind_prefixes
from test_page import ASKS_FOR_KEY, ENTER, OVER, READY
from test_units import PHONE, ViewTest

LAPTOP, TALL_PHONE = (1366, 768), (390, 844)
INTEGRAL = "integral(x in 0..1: ln(x) / (1 + x^2)) == -catalan"
WIEFERICH = "find p in 3..=10^13 if is_prime(p): powmod(2, p - 1, p^2) == 1"
ENDLESS = "find p in 3.. if is_prime(p): powmod(2, p - 1, p^2) == 1"
ANSWERED = "document.querySelector('#answer .vote')"
REVERSAL = "\u202e"


def setUpModule() -> None:
    if not is_installed():
        raise unittest.SkipTest(MISSING)


class AskingTest(ViewTest):
    sizes = (PHONE, LAPTOP)
    cluster: Cluster

    def open(self, address: str) -> None:
        # A browser loads nothing if only the key in the address changes.
        self.browser.open("about:blank")
        self.browser.open(address)
        self.browser.wait(READY)

    def send(self, text: str) -> None:
        self.browser.run("const field = document.querySelector('#question'); field.value = arguments[0]; field.focus()", text)
        self.browser.press(ENTER)

    def ask(self, question: str) -> str:
        """Asks, and returns the lead of the answer."""
        self.send(question)
        self.browser.wait(f"{says('#answer .asked', question)} && {ANSWERED}")
        return self.browser.text("#answer .answer").replace("\xa0", " ")

    def texts(self, selector: str) -> list[str]:
        script = "return [...document.querySelectorAll(arguments[0])].map((each) => each.textContent)"
        return [text.replace("\xa0", " ") for text in self.browser.run(script, selector)]

    def offered(self, selector: str) -> list[str]:
        """The elements among these that a user can see."""
        script = "return [...document.querySelectorAll(arguments[0])].filter((each) => each.checkVisibility())"
        return list(self.browser.run(f"{script}.map((each) => each.outerHTML)", selector))

    def reload(self) -> None:
        self.browser.reload()
        self.browser.wait(READY)


class Answers(AskingTest):
    """These tests share a cluster, and each begins with an empty notebook."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.browser = cls.enterClassContext(Browser())
        cls.cluster = cls.enterClassContext(Cluster())
        for name in ("ada", "bea", "cai"):
            cls.cluster.worker(name)

    def setUp(self) -> None:
        self.browser.size(*LAPTOP)
        self.open(self.cluster.page)
        self.browser.run("localStorage.clear(); sessionStorage.clear()")
        self.reload()

    def define(self, line: str) -> None:
        self.send(line)
        self.browser.wait(f"{says('#definitions', line)} && {says('#answer', 'is defined')}")

    def points(self) -> list[tuple[int, int]]:
        """The points of the plot, from its left and from its top."""
        path = self.browser.run("return document.querySelector('#plot .points').getAttribute('d')")
        pairs = (point.removesuffix("h0").split() for point in path.split("M")[1:])
        return [(int(x), int(y)) for x, y in pairs]

    def test_an_equation_that_agrees_is_no_warning_and_stands_in_sight_below_the_field(self) -> None:
        browser = self.browser
        self.assertEqual(browser.run("return document.activeElement.id"), "question")
        self.assert_usable()
        browser.click("#examples button")
        browser.wait(f"{says('#answer .asked', INTEGRAL)} && {ANSWERED}")
        self.assertEqual(self.texts("#answer .answer"), ["≈ agrees to 100 digits"])
        self.assertEqual(self.offered("#answer :is(.unsure, .bad, .good)"), [])
        self.assertRegex(browser.text("#answer .sentence"), "no proof")
        for width, height in (TALL_PHONE, LAPTOP):
            browser.size(width, height)
            measure = "scrollTo(0, 0); return arguments[0].map((each) => document.querySelector(each).getBoundingClientRect())"
            field, answer, attention = browser.run(measure, ["#question", "#answer", "#attention"])
            self.assertGreater(field["width"], width / 2)
            self.assertTrue(0 < answer["top"] - field["bottom"] < 40, (field, answer))
            self.assertLess(max(answer["bottom"], attention["top"]), height)
        self.assert_usable()

        browser.click("#more-digits")
        browser.wait(says("#answer .answer", "agrees to 1000 digits"))
        browser.click("#answer .actions a:not([download])")
        browser.wait(OVER)
        self.assertEqual(self.texts("#verdict.computed"), ["≈ agrees to 1000 digits"])

    def test_only_equations_are_said_to_agree(self) -> None:
        browser = self.browser
        self.assertEqual(self.ask("pi != 4*atan(1)"), "? undecided")
        self.assertNotIn("agrees", browser.text("#answer"))
        self.assertEqual(self.ask("is_prime(2^4096 + 1761)"), "≈ probably prime")
        self.assertEqual(self.texts("#earlier .outcome b.unsure"), ["? undecided"])

        for name, statement in (("unequal", "pi != 4*atan(1)"), ("equal", "pi == 4*atan(1)")):
            browser.run(
                "document.querySelector('#question').value = arguments[0]",
                f'name = "{name}"\nkind = "expressions"\n[expressions]\ncheck = ["{statement}"]\n',
            )
            browser.click("#run")
            browser.wait(OVER)
            self.assertEqual("agrees to" in browser.text("main"), name == "equal")
            browser.click("#home")
        browser.wait(f"{says('#attention', 'unequal')} && {says('#jobs', 'agrees to 100 digits')}")
        self.assertNotIn("equal", self.texts("#attention a"))
        browser.click("nav a[href='/jobs']")
        browser.wait(says("#jobs-section", "unequal"))
        self.assertEqual(self.texts("#jobs b")[:2], ["≈ agrees to 100 digits", "? undecided"])

    def test_a_note_stands_beside_its_answer_and_a_quick_search_is_answered_in_place(self) -> None:
        self.assertEqual(self.ask("for n in 0..40: is_prime(n^2 + n + 41)"), "✓ true")
        self.assertEqual(self.browser.text("#answer").count("39"), 1)
        self.assertEqual(self.ask("find n in 1..=10_000: sigma(n) == 2*n"), "6, 28, 496, 8128")
        self.assertIn("1 note", self.browser.text("#earlier"))
        self.assertEqual(self.ask("for n in 0..=40: is_prime(n^2 + n + 41)"), "✗ false")
        self.assertEqual(self.browser.text("#answer .sentence"), "smallest counterexample 40")

    def test_earlier_questions_keep_their_answers_and_definitions(self) -> None:
        browser = self.browser
        self.define("let f(n) = n^2")
        self.define("let g(n) = f(n) + 1")
        self.assertEqual(self.ask("g(7)"), "50")
        self.define("let f(n) = n^3")
        self.assertEqual(self.ask("f(3)"), "27")
        self.assertEqual(self.ask("g(2) + 0"), "5", "g keeps the f with which it was defined")
        self.reload()
        self.assertEqual(self.texts("#earlier .outcome b"), ["5", "27", "50"])
        self.assertRegex(self.texts("#earlier .reading")[1], r"^with let f\(n\) = n\^3$")
        self.assert_usable()

        browser.click("#definitions button")
        browser.wait(says("#refusal", "Remove the definition that uses this one first"))
        for left in (2, 1, 0):
            browser.click("#definitions li:last-child button")
            browser.wait(f"document.querySelectorAll('#definitions li').length === {left}")
        self.reload()
        self.assertEqual(self.texts("#definitions li"), [])
        self.send("f(4)")
        browser.wait(says("#refusal", "`f` is no known function"))
        self.reload()
        browser.click("#earlier li:last-child .recall")
        self.assertEqual(self.texts("#answer .answer"), ["50"])
        self.assertRegex(browser.text("#answer .reading"), r"n\^2.*let g")
        browser.click("#clear-earlier")
        self.reload()
        self.assertEqual(self.offered("#earlier-section"), [])

    def test_the_notebook_is_bounded_and_says_when_it_is_not_stored(self) -> None:
        browser = self.browser
        self.ask("6 * 7")
        browser.run("""return import("/page/notebook.js").then(({ addEntry, entries }) => {
            const { id, ...first } = entries()[0];
            for (let count = 1; count <= 60; count++) addEntry({ ...first, typed: `${count}` });
        })""")
        self.reload()
        browser.click("#all-earlier")
        self.assertEqual(self.texts("#earlier .recall"), [str(count) for count in range(60, 10, -1)])
        browser.run("Storage.prototype.setItem = () => { throw new Error('full'); }")
        self.assertEqual(self.ask("7 * 8"), "56")
        self.assertEqual(len(self.offered("#not-kept")), 1)

    def test_a_function_is_looked_up_and_its_example_is_asked(self) -> None:
        browser = self.browser
        browser.wait("document.querySelectorAll('#functions li').length > 80")
        browser.click("#function-search")
        browser.press("SIGMA")
        self.assertRegex(browser.text("#functions .usage"), r"^sigma\(")
        self.assert_usable()
        example, answer = browser.text("#functions .example button"), browser.text("#functions .example span")
        browser.click("#functions .example button")
        browser.press(ENTER)
        browser.wait(f"{says('#answer .asked', example)} && {ANSWERED}")
        self.assertEqual(f"→\xa0{browser.text('#answer .answer')}", answer)
        browser.click("#function-search")
        browser.press("xyz")
        browser.wait(says("#functions-found", "Nothing matches"))

    def test_a_table_has_its_rows_a_plot_and_a_b_file(self) -> None:
        browser = self.browser
        self.assertEqual(self.ask("table(n in 1..=250: sigma(n))"), "250 values")
        sums = [sum(divisor for divisor in range(1, n + 1) if n % divisor == 0) for n in range(1, 251)]
        self.assertEqual(browser.download("#b-file").read_text(), "".join(f"{n} {each}\n" for n, each in enumerate(sums, 1)))
        browser.click("#rows-next")
        self.assertEqual(self.texts("#rows td"), [str(each) for each in sums[100:200]])
        self.assertEqual(self.texts("#plot .up text"), ["0", "200", "400", "600", "800"])
        self.assertEqual(self.points()[239], (960, 400 - 744 // 2))
        self.assert_usable()
        self.reload()
        browser.click("#earlier .recall")
        self.assertEqual(len(self.points()), 250)

        self.ask("table(n in -2..=2: 1/(3*n))")
        self.assertRegex(self.texts("#rows td.bad")[0], "^refused")
        self.assertIn("leaves out 1 row", browser.text("#left-out"))
        self.assertEqual(self.points(), [(0, 283), (250, 367), (750, 33), (1000, 117)])
        self.assert_usable()
        self.ask("table(n in 1..=2: n * pi != 4 * atan(1))")
        self.assertEqual(self.texts("#rows td"), ["undecided", "true"])
        self.assertIn("there is no plot", browser.text("#answer"))

    def test_a_long_table_is_whole_until_a_reload_and_then_says_that_it_is_cut(self) -> None:
        browser = self.browser
        self.assertEqual(self.ask("table(n in 1..=10_000: n % 97)"), "10,000 values")
        self.assertEqual(browser.download("#b-file").read_text().splitlines()[-1], "10000 9")
        self.assertLessEqual(browser.text("#answer .vote").count("ada"), 1, "a voter of many tasks is named once")
        self.reload()
        browser.click("#earlier .recall")
        self.assertIn("only the first 20 of 10,000 rows", browser.text("#answer"))
        self.assertEqual(self.offered("#plot, #b-file"), [])

    def test_a_plot_places_values_of_any_size_and_form(self) -> None:
        def axis(*texts: str) -> Any:
            return self.browser.run('return import("/page/scale.js").then(({ axisOf }) => axisOf(arguments[0]))', texts)

        # The values, and the remark of their axis. They rise, and their axis must show that.
        cases = [
            (["-3", "-1/3", "0", "1.414…", "≈2.000", "2.5…e1"], ""),
            (["5.0…e-435", "1.9…e-174", "0.5", "1" + 400 * "0", "1.3…e1204"], "logarithmic"),
            (["-1.0…e500", "-1000", "-1"], "logarithmic"),
            (["-1.0…e500", "0", f"1/{7**400}", "1.0…e400"], "logarithmic on each side of 0"),
            ([str(10**20 + step) for step in range(3)], f"counted from {10**20}"),
            (["1.000001", "1.000002", "1.000004"], ""),
        ]
        for texts, remark in cases:
            found = axis(*texts)
            places, labels = found["places"], [tick["label"] for tick in found["ticks"]]
            self.assertEqual((found["remark"], places), (remark, sorted(set(places))), texts)
            self.assertTrue(-1e-6 < places[0] < 0.4 and 0.6 < places[-1] < 1 + 1e-6, (texts, places))
            self.assertTrue(2 <= len(set(labels)) == len(labels) <= 8, labels)
        for constant in ("0", "7", "-0.25", "1.0…e5000", str(10**30)):
            place, other = axis(constant, constant)["places"]
            self.assertTrue(0 < place == other < 1, constant)
        self.assertTrue(math.isclose(axis("1", "1000", "1.0…e9", "1.0…e10")["places"][1], 0.3))

        many = """return import("/page/plot.js").then(({ drawPlot }) => {
            const rows = Array.from({ length: 200_000 }, (_, n) => ({ at: `${n}`, answer: `${n % 1000 - 500}` }));
            const [plot] = drawPlot({ variable: "n", term: "f(n)", rows });
            return [plot.querySelector("svg").ariaLabel, plot.querySelectorAll("*").length < 100];
        })"""
        self.assertEqual(self.browser.run(many), ["A plot of f(n) against n, with 200,000 points", True])

    def test_a_report_is_downloaded_read_from_its_file_and_checked(self) -> None:
        browser = self.browser
        self.ask("2^61 - 1")
        certificate = browser.download("#answer [download='certificate.quorate']")
        self.assertEqual(certificate.read_bytes()[:8], b"QUORCERT")
        report = browser.download("#answer [download='report.html']")
        browser.click("#answer .actions a:not([download])")
        browser.wait(OVER)
        self.assertEqual(browser.download("#downloads [download='report.html']").name, "report.html")

        browser.open(report.as_uri())
        self.assertRegex(browser.text("body"), r"(?s)2\^61 - 1.*2305843009213693951")
        self.assertEqual(browser.run("return performance.getEntriesByType('resource').length"), 0)
        self.assertEqual(self.texts("script, iframe, object, embed, [src], link:not([href^='data:'])"), [])
        handlers = "return [...document.all].flatMap((each) => each.getAttributeNames()).filter((name) => /^on/.test(name))"
        self.assertEqual(browser.run(handlers), [])

        forged = report.with_name("report (1).html")
        forged.write_bytes(report.read_bytes().replace(b"2305843009213693951", b"42"))
        self.open(self.cluster.page)
        browser.drop("#question", forged)
        browser.wait(says("#answer", "The certificate holds"))
        self.assertEqual(self.texts("#carried :is(dt, dd)"), ["2^61 - 1", "2305843009213693951"])
        self.assertRegex(browser.text("#carried .remarks"), "visible text.* not checked")
        self.assert_usable()

    def test_markup_and_marks_of_direction_stay_text(self) -> None:
        browser = self.browser
        odd = f"<img src=x onerror=alert(1)>{REVERSAL}\x07"
        shown = r"<img src=x onerror=alert(1)>\u{202e}\u{7}"
        self.send(f"1 + {odd}")
        browser.wait(says("#refusal", "<img src=x"))
        self.ask("table(n in 1..=3: n)")
        # No such text passes the parser, so it is put into the notebook as a later language might.
        script = """return import("/page/notebook.js").then(({ addDefinition, addEntry, entries }) => {
            const [odd] = arguments;
            const { id, ...entry } = entries()[0];
            const table = { variable: odd, term: odd, count: 1, rows: [{ at: odd, answer: "1", note: odd }] };
            addDefinition({ name: "f", text: odd });
            addEntry({ ...entry, typed: odd, notes: [odd], result: { ...entry.result, table, worth: odd } });
        })"""
        browser.run(script, odd)
        browser.click("#earlier .recall")
        for part in ("#answer .asked", "#answer .notes", "#rows th", "#plot .axis", "#definitions code"):
            self.assertEqual(self.texts(part)[0], shown)
        self.assertNotIn(REVERSAL, browser.run("return document.body.innerHTML"))
        self.assert_usable()

        job = f'# {odd[:-1]}\nname = "marks"\nkind = "expressions"\n[expressions]\ncheck = ["1 + 1"]\n'
        browser.run("document.querySelector('#question').value = arguments[0]", job)
        browser.click("#run")
        browser.wait(OVER)
        browser.wait(says("#job-file", r"alert(1)>\u{202e}"))
        self.assertNotIn(REVERSAL, browser.run("return document.body.innerHTML"))

    def test_the_page_works_behind_a_prefix_and_asks_for_nothing_outside_it(self) -> None:
        browser = self.browser
        prefix, other = "/user/ada/proxy/7680", "/jobs"
        proxy = self.enterContext(behind_prefixes(self.cluster.page, prefix, other))
        self.addCleanup(browser.open, "about:blank")
        root = proxy.origin + prefix
        browser.forget_cookies()
        browser.open(f"{root}/workers/ada/")
        browser.wait(ASKS_FOR_KEY)
        browser.press(self.cluster.page + ENTER)
        browser.wait(says("#worker-state", "idle"))
        browser.click("#home")
        self.assertEqual(self.ask("exp(pi)")[:8], "23.14069")
        self.assertEqual(browser.download("#answer [download='certificate.quorate']").read_bytes()[:8], b"QUORCERT")
        browser.click("#compute button")
        browser.wait(OVER)
        job = browser.run("return location.pathname").removeprefix(prefix)
        self.assertRegex(job, r"^/jobs/\w{32}$")
        self.assertIn(b"23.14069", browser.download("#downloads [download='report.html']").read_bytes())

        views = {
            job: OVER,
            f"{job}/": OVER,
            "/jobs": "document.querySelector('#jobs a')",
            "/workers/": "document.querySelector('#workers a') && document.querySelector('.map a')",
            "/coordinators/": "document.querySelector('#ledger dd')",
            "/values": says("#values-count", "None yet"),
            "/?workers-search=bea": says("#workers-section td", "bea"),
            "/": says("#earlier", "exp(pi)") + " && document.querySelector('#jobs a')",
        }
        for path, is_shown in views.items():
            browser.open(root + path)
            browser.wait(is_shown)
            links = browser.run("return [...document.links].map((link) => link.href)")
            self.assertEqual([link for link in links if not link.startswith(f"{root}/")], [], path)
            self.assertEqual(len(self.texts("nav [aria-current]")), 1, path)
        browser.click("#share")
        browser.wait("document.querySelector('#link-copied').textContent")
        self.assertRegex(browser.run("return document.querySelector('#read-link').value"), f"^{root}/#.")

        self.open(f"{proxy.origin}{other}/#{self.cluster.page.split('#')[1]}")
        self.assertEqual(self.texts("#earlier li"), [], "each prefix has its own notebook")
        with Cluster() as successor:
            address, key = successor.page.split("/#")
            proxy.gateway = address.removeprefix("http://")
            self.open(f"{root}/#{key}")
            self.assertEqual(self.texts("#earlier li"), [], "each cluster has its own notebook")
        self.assertEqual(proxy.strays, [])


class LongQuestions(AskingTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.browser = cls.enterClassContext(Browser())

    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster())
        self.browser.size(*LAPTOP)
        self.open(self.cluster.page)

    def start_workers(self, *arguments: str) -> None:
        for name in ("ada", "bea"):
            self.cluster.worker(name, *arguments)

    def test_a_long_search_is_a_job_with_an_estimate_and_ends_in_the_list(self) -> None:
        browser = self.browser
        self.send(WIEFERICH)
        link = browser.wait("document.querySelector('#answer .pending a')?.href")
        browser.wait(says("#answer .estimate", "Estimate: about"))
        self.assert_usable()
        self.send(WIEFERICH)
        self.reload()
        browser.wait(says("#earlier .state", "waiting"))
        self.assertEqual(browser.run("return [...document.querySelectorAll('#earlier a')].map((each) => each.href)"), [link])
        self.assertIn("Estimate: about", browser.text("#earlier"))
        browser.click("#earlier .stop")
        browser.wait(says("#earlier .outcome", "undecided"))

        # Without workers, even this search is long. Its job waits for them while no page is open.
        self.send("find n in 1..=10_000: sigma(n) == 2*n")
        job = browser.wait("document.querySelector('#answer .pending a')?.href").split("/")[-1]
        browser.open("about:blank")
        self.start_workers("--misbehave", "slow=200ms")
        self.open(self.cluster.page)
        browser.wait(says("#earlier .outcome", "6, 28, 496, 8128"))
        browser.click("#earlier .recall")
        self.assertIn(job, browser.run("return document.querySelector('#answer [download]').href"))

        self.send(ENDLESS)
        browser.wait(says("#answer .hits", "2 hits so far: 1093, 3511"))
        self.reload()
        browser.wait(f"{says('#earlier .hits', '1093, 3511')} && {says('#earlier .state', 'settled up to p = ')}")
        self.assert_usable()
        browser.click("#clear-earlier")
        browser.click("#earlier .stop")
        browser.wait(says("#earlier .outcome", "2 hits up to p = "))
        self.assertEqual(len(self.texts("#earlier > li")), 1)

    def test_a_question_that_waits_is_asked_again_after_a_reload_unless_it_was_stopped(self) -> None:
        browser = self.browser
        asks_first = "return !dispatchEvent(new Event('beforeunload', { cancelable: true }))"
        self.send("5 * 5")
        browser.wait("document.querySelector('#answer .stop')")
        self.assertTrue(browser.run(asks_first))
        browser.click("#answer .stop")
        browser.wait(says("#answer", "You have stopped this question"))
        self.assertFalse(browser.run(asks_first))
        self.send("6 * 7")
        browser.wait("document.querySelector('#answer .stop')")
        self.reload()
        self.start_workers()
        browser.wait(says("#earlier .outcome", "42"))
        self.assertEqual(self.texts("#earlier .outcome"), ["42", "no answer"])

    def test_the_key_that_only_reads_is_offered_nothing_that_it_may_not_do(self) -> None:
        browser = self.browser
        self.send(WIEFERICH)
        job = browser.wait("document.querySelector('#answer .pending a')?.href")
        browser.click("#share")
        browser.wait("document.querySelector('#link-copied').textContent")
        self.assert_usable()
        link = browser.run("return document.querySelector('#read-link').value")
        self.assertNotIn(self.cluster.page.split("#")[1], link)

        browser.forget_cookies()
        self.open(link)
        browser.wait(f"{says('#earlier .state', 'waiting')} && document.querySelector('#functions li')")
        self.assertIn("Your key only reads", browser.text("main"))
        browser.click("#functions summary")
        self.assertEqual(self.offered("#question, #run, #submit, #examples, #share, .stop, #functions button"), [])
        self.assert_usable()
        browser.open(job)
        browser.wait(says("#job-state", "waiting"))
        self.assertEqual(self.offered("#stop"), [])
        stop = "return fetch(`/api/v1${location.pathname}/stop`, { method: 'POST' }).then(({ status }) => status)"
        self.assertEqual(browser.run(stop), 403)

        browser.click("#other-key")
        browser.press(self.cluster.page + ENTER)
        browser.wait("!document.body.matches('.read-only')")
        browser.click("#stop")
        browser.wait(says("#job-state", "abandoned"))
