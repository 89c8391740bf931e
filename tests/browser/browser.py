"""Headless Chromium, driven by the protocol of https://www.w3.org/TR/webdriver2/."""

from __future__ import annotations

import base64
import json
import os
import shutil
import tempfile
import textwrap
import time
from pathlib import Path
from types import TracebackType
from typing import Any, Self
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

from cluster import PATIENCE_S, TARGET, Process

MISSING = "Chromium or its driver is not installed (apt-get install chromium chromium-driver)."
# Where a browser is asked for an element, it answers with a reference under this name.
ELEMENT = "element-6066-11e4-a52e-4f735466cecf"
AXE = TARGET / "node-tools" / "node_modules" / "axe-core" / "axe.min.js"
# Chromium can exit as it starts, before it has seen a page. That says nothing about the page.
START_ATTEMPTS = 3
CLICK_ATTEMPTS = 3
DOWNLOAD_PAUSE_S = 0.05
FLAGS = (
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--hide-scrollbars",
    # Small in containers.
    "--disable-dev-shm-usage",
)


def is_installed() -> bool:
    return bool(shutil.which("chromium") and shutil.which("chromedriver"))


def says(selector: str, text: str) -> str:
    """A condition for `Browser.wait`."""
    return f"document.querySelector({json.dumps(selector)})?.textContent.includes({json.dumps(text)})"


class StartError(Exception):
    """Chromium did not start. The message has what it and its driver printed."""


class Browser:
    """A browser with a profile of its own. It waits in the page, which tells of each change."""

    def __init__(self) -> None:
        for _ in range(START_ATTEMPTS - 1):
            try:
                self._start()
            except StartError as error:
                print(textwrap.indent(f"Chromium is started again: {error}", "NOTICE: "))
            else:
                return
        self._start()

    def _start(self) -> None:
        self._folder = tempfile.TemporaryDirectory(prefix="quorate-browser-", ignore_cleanup_errors=True)
        # Chromium leaves things in both, whatever profile it has.
        own = {"HOME": self._folder.name, "TMPDIR": self._folder.name}
        self._driver = Process(["chromedriver", "--port=0", "--enable-chrome-logs"], {**os.environ, **own})
        try:
            self._open_session()
        except AssertionError as error:
            self._end()
            raise StartError(f"{error}\n{self._driver.unread_output()}") from None

    def _open_session(self) -> None:
        port = self._driver.wait_for(r"successfully on port (\d+)")
        self._address = f"http://127.0.0.1:{port}/session"
        # The driver is on this machine, whatever proxy its user has.
        self._opener = build_opener(ProxyHandler({}))
        # Chromium has no sandbox for root.
        flags = [*FLAGS, f"--user-data-dir={self._folder.name}/profile", *(["--no-sandbox"] if os.geteuid() == 0 else [])]
        options = {"binary": shutil.which("chromium"), "args": flags}
        wanted = {"goog:chromeOptions": options, "timeouts": {"script": int(PATIENCE_S * 1000)}}
        session = self._send("POST", "", {"capabilities": {"alwaysMatch": wanted}})
        self._address += f"/{session['sessionId']}"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self._send("DELETE", "")
        self._end()

    def _end(self) -> None:
        self._driver.end()
        self._folder.cleanup()

    def _send(self, method: str, command: str, body: object = None) -> Any:
        data = json.dumps(body).encode() if method == "POST" else None
        request = Request(self._address + command, data, {"Content-Type": "application/json"}, method=method)
        try:
            with self._opener.open(request, timeout=2 * PATIENCE_S) as answer:
                return json.load(answer)["value"]
        except HTTPError as error:
            raise AssertionError(json.load(error)["value"]["message"]) from None

    def open(self, address: str) -> None:
        self._send("POST", "/url", {"url": address})

    def reload(self) -> None:
        self._send("POST", "/refresh", {})

    def forget_cookies(self) -> None:
        self._send("DELETE", "/cookie")

    def back(self) -> None:
        self._send("POST", "/back", {})

    def run(self, script: str, *arguments: object) -> Any:
        """What a script in the page returns."""
        return self._send("POST", "/execute/sync", {"script": script, "args": arguments})

    def wait(self, condition: str) -> Any:
        """Waits until an expression holds in the page, and returns its value."""
        script = f"""
            const done = arguments[arguments.length - 1];
            const look = () => {{
                const value = {condition};
                if (value) {{ observer.disconnect(); done(value); }}
            }};
            const observer = new MutationObserver(look);
            observer.observe(document, {{ subtree: true, childList: true, attributes: true, characterData: true }});
            look();"""
        try:
            return self._send("POST", "/execute/async", {"script": script, "args": []})
        except AssertionError as error:
            shown = self.run("return document.body.innerText")
            raise AssertionError(f"never came true: {condition}\n{error}\nThe page says:\n{shown}") from None

    def text(self, selector: str) -> str:
        return str(self.run("return document.querySelector(arguments[0]).innerText", selector))

    def click(self, selector: str) -> None:
        """Clicks as a person would: on what is seen there.

        The driver measures where the element is, and then clicks there. News from the cluster can move it in between.
        Such a click is kept from whatever it hits, and is aimed again.
        """
        guard = """
            const selector = arguments[0];
            window.clickGuard = { missed: false, over: new AbortController() };
            addEventListener("click", (event) => {
                // The driver chooses an option by a script, which cannot miss.
                if (!event.isTrusted || event.target.closest(selector)) return;
                event.preventDefault();
                event.stopImmediatePropagation();
                clickGuard.missed = true;
            }, { capture: true, once: true, signal: clickGuard.over.signal });"""
        for _ in range(CLICK_ATTEMPTS):
            self.run(guard, selector)
            found = self._send("POST", "/element", {"using": "css selector", "value": selector})
            self._send("POST", f"/element/{found[ELEMENT]}/click", {})
            # A click that loads another document has hit, and leaves no guard.
            if not self.run("window.clickGuard?.over.abort(); return window.clickGuard?.missed"):
                return
            print(f"NOTICE: {selector} moved away from under a click")
        raise AssertionError(f"{CLICK_ATTEMPTS} clicks missed {selector}")

    def download(self, selector: str) -> Path:
        """Clicks on something that saves a file, and returns that file."""
        folder = Path(tempfile.mkdtemp(dir=self._folder.name))
        self._command("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(folder))
        self.click(selector)
        deadline = time.monotonic() + PATIENCE_S
        # Chromium gives a file its name when it is whole.
        while not (saved := [file for file in folder.iterdir() if file.suffix != ".crdownload" and file.name[0] != "."]):
            assert time.monotonic() < deadline, f"{selector} saves no file"
            time.sleep(DOWNLOAD_PAUSE_S)
        return saved[0]

    def point_at(self, expression: str) -> None:
        """Moves the pointer to the middle of the element that an expression yields."""
        x, y = self.run(f"""
            const target = {expression};
            target.scrollIntoView({{ block: "center" }});
            const {{ x, y, width, height }} = target.getBoundingClientRect();
            return [x + width / 2, y + height / 2];""")
        self._command("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)

    def await_frames(self) -> None:
        """Waits for two frames. A map is drawn anew in the frame after the one that has its new width."""
        self.run("return new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => done())))")

    def press(self, keys: str) -> None:
        """Presses keys one after the other, wherever the focus is."""
        strokes = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        self._send("POST", "/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": strokes}]})

    def paste(self, text: str) -> None:
        """Puts text on the clipboard, and pastes it wherever the focus is."""
        script = """
            const give = (event) => { event.clipboardData.setData("text/plain", arguments[0]); event.preventDefault(); };
            addEventListener("copy", give, { once: true });"""
        self.run(script, text)
        for command in ("copy", "paste"):
            self._command("Input.dispatchKeyEvent", type="keyDown", commands=[command])

    def drop(self, selector: str, *files: Path) -> None:
        """Drags files onto the middle of an element."""
        script = """
            const target = document.querySelector(arguments[0]);
            target.scrollIntoView({ block: "center" });
            const { x, y, width, height } = target.getBoundingClientRect();
            return [x + width / 2, y + height / 2];"""
        x, y = self.run(script, selector)
        data = {"items": [], "files": [str(file) for file in files], "dragOperationsMask": 1}
        for kind in ("dragEnter", "dragOver", "drop"):
            self._command("Input.dispatchDragEvent", type=kind, x=x, y=y, data=data)

    def size(self, width: int, height: int) -> None:
        """Shows the page as a screen of this size does, in pixels of CSS."""
        screen = {"width": width, "height": height, "screenWidth": width, "screenHeight": height}
        self._command("Emulation.setDeviceMetricsOverride", **screen, deviceScaleFactor=1, mobile=width < 600)

    def prefer(self, scheme: str) -> None:
        """Shows the page as for people who prefer `light` or `dark`."""
        self._command("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def barriers(self) -> list[str]:
        """What axe-core finds wrong with the page, in light and in dark."""
        script = "return axe.run().then(({ violations }) => violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`))"
        self.run(AXE.read_text(encoding="utf-8"))
        found = []
        for scheme in ("dark", "light"):
            self.prefer(scheme)
            found += [f"{scheme}: {barrier}" for barrier in self.run(script)]
        return found

    def overflowing(self) -> list[str]:
        """The texts that leave the screen to the side, or the card, place of a ballot, or drawing that they are in."""
        script = """
            const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
            const found = [];
            while (texts.nextNode()) {
                const { currentNode: text, currentNode: { parentElement } } = texts;
                if (parentElement.closest(".unseen")) continue;
                const range = new Range();
                range.selectNode(text);
                const { left, right, width } = range.getBoundingClientRect();
                const room = parentElement.closest("svg:not(#plot *), #plot, .side li, td, .card, body").getBoundingClientRect();
                if (text.data.trim() && width && (left < room.left - 1 || right > Math.min(room.right, screen.width) + 1)) found.push(text.data);
            }
            return found;"""
        return list(self.run(script))

    def _command(self, command: str, **parameters: object) -> None:
        self._send("POST", "/goog/cdp/execute", {"cmd": command, "params": parameters})

    def picture(self) -> bytes:
        """What is on the screen, as PNG."""
        return base64.b64decode(self._send("GET", "/screenshot"))
