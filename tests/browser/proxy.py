"""A proxy as JupyterHub has one: it strips a prefix from each path, and forwards the header `Host`."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

HOP_HEADERS = ("connection", "transfer-encoding")


class Forwarder(BaseHTTPRequestHandler):
    server: PrefixProxy

    def do_GET(self) -> None:
        prefix = next((each for each in self.server.prefixes if self.path.startswith(f"{each}/")), None)
        if prefix is None:
            self.server.strays.append(self.path)
            self.send_error(404)
            return
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        # The browser drops its streams of events when it leaves a view.
        with contextlib.closing(HTTPConnection(self.server.gateway)) as gateway, contextlib.suppress(ConnectionError):
            gateway.request(self.command, self.path.removeprefix(prefix), body, dict(self.headers))
            answer = gateway.getresponse()
            self.send_response_only(answer.status)
            for name, value in answer.getheaders():
                if name.lower() not in HOP_HEADERS:
                    self.send_header(name, value)
            self.end_headers()
            while part := answer.read1():
                self.wfile.write(part)

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, *_: object) -> None:
        """Keeps the requests out of the test's output."""


class PrefixProxy(ThreadingHTTPServer):
    # A browser asks for many modules at once.
    request_queue_size = 64

    def __init__(self, page: str, prefixes: tuple[str, ...]) -> None:
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.gateway = urlsplit(page).netloc
        self.prefixes = prefixes
        self.origin = f"http://127.0.0.1:{self.server_port}"
        #: The paths that were asked for outside all prefixes.
        self.strays: list[str] = []


@contextlib.contextmanager
def behind_prefixes(page: str, *prefixes: str) -> Iterator[PrefixProxy]:
    """Serves the gateway of a page below each of these prefixes."""
    with PrefixProxy(page, prefixes) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield proxy
        finally:
            proxy.shutdown()
