"""Both clients against a stand-in for the gateway that breaks off its downloads."""

from __future__ import annotations

import asyncio
import os
import pickle
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from unittest import mock

from quorate import AsyncCluster, Cluster, Result
from quorate._waiting import complete


class Connection(unittest.TestCase):
    def serve(self) -> tuple[str, list[str]]:
        """Starts a server. Returns its address, and the paths that it was asked for."""
        heard: list[str] = []

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                self.rfile.read(int(self.headers["Content-Length"]))
                self.do_GET()

            def do_GET(self) -> None:
                heard.append(self.path)
                self.send_response(200)
                self.send_header("Content-Length", "1000" if "/files/" in self.path else "12")
                self.end_headers()
                self.wfile.write(b'{"job": "0"}')

            def log_message(self, *_: object) -> None:
                pass

        server = self.enterContext(HTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}", heard

    def test_a_download_that_breaks_off_is_an_error_and_leaves_no_file(self) -> None:
        address, _ = self.serve()
        job = Cluster(address, "key").submit("pi-digits")
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.assertRaises(ConnectionResetError, job.file, "value.txt")
        self.assertRaises(ConnectionResetError, Result("", {}, job).save, folder)
        self.assertEqual(list(folder.iterdir()), [])
        other = asyncio.run(AsyncCluster(address, "key").submit("pi-digits"))
        self.assertRaises(ConnectionResetError, asyncio.run, other.file("value.txt"))

    def test_a_job_that_an_earlier_release_has_pickled_reaches_its_gateway(self) -> None:
        job = Cluster(self.serve()[0], "key").submit("pi-digits")
        # Its connection had no attributes.
        vars(job.gateway._connection).clear()
        self.assertEqual(complete(pickle.loads(pickle.dumps(job.gateway)).status("0")), {"job": "0"})

    def test_a_proxy_hears_nothing_of_a_gateway_on_this_machine(self) -> None:
        (proxy, proxied), (address, heard) = self.serve(), self.serve()
        # urllib reads the variables once, when it makes its default opener.
        with mock.patch.dict(os.environ, {"http_proxy": proxy}, clear=True), mock.patch("urllib.request._opener", None):
            for host in ("127.0.0.1", "localhost"):
                Cluster(address.replace("127.0.0.1", host), "key").submit("pi-digits")
        self.assertEqual((proxied, len(heard)), ([], 2))
