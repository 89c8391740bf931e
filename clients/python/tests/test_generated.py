"""A client that openapi-python-client generates from the gateway's `openapi.json`, on a cluster of real processes."""

from __future__ import annotations

import json
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import cluster

TOOLS = cluster.TARGET / "python-tools" / "bin"
DOCUMENT = cluster.ROOT / "gateway" / "src" / "openapi.json"

# What a user would write. It runs with the generator's Python, which has the libraries that the client needs.
SCRIPT = """
import io, sys
from generated import AuthenticatedClient
from generated.api.default import (
    ask, check_job, follow_job, get_job, get_job_file, get_value, list_open_votes, list_warnings, list_workers,
    propose_value, submit_job, verify_certificate,
)
from generated.models import CertificateForm, GetJobFileFile, JobForm, Question, ReadyMadeJob, Refusal
from generated.types import File

address, key = sys.argv[1].split("/#")
client = AuthenticatedClient(address, key, httpx_args={"trust_env": False})
file = lambda content, name=None: File(io.BytesIO(content), name)

answer = ask.sync(client=client, body=Question("6 * 7"))
print(answer.answer, sorted(ballot.domain.operator for ballot in answer.ballots))
print(*(type(listing.sync(client=client)).__name__ for listing in (list_workers, list_warnings)))
print(check_job.sync(client=client, body=JobForm(file(b"1 + 1\\n2 > 3\\n", "sums.txt"))).job)
job = submit_job.sync(client=client, body=ReadyMadeJob("arithmetic")).job
follow_job.sync(job, client=client)
print(get_job.sync(job, client=client).progress.state, list_open_votes.sync(job, client=client))
certificate = get_job_file.sync(job, GetJobFileFile.CERTIFICATE_QUORATE, client=client).payload.read()
check = verify_certificate.sync(client=client, body=CertificateForm(file(certificate, "c")))
print(check.holds, check.sections[0].title)
propose_value.sync("team/colour", client=client, body=file(b"red"))
print(get_value.sync("team/colour", client=client).value)
refusal = get_job.sync("none", client=client)
print(isinstance(refusal, Refusal), refusal.error)
"""


class GeneratedClient(unittest.TestCase):
    def test_it_has_every_operation_and_works(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        generate = [TOOLS / "openapi-python-client", "generate", "--path", DOCUMENT, "--meta", "none"]
        # It formats what it writes with ruff.
        environment = {**os.environ, "PATH": f"{TOOLS}{os.pathsep}{os.environ['PATH']}"}
        printed = self.output_of([*generate, "--output-path", folder / "generated"], cwd=folder, env=environment)
        # The generator leaves out bodies of plain text. That route takes the same bytes under another media type.
        self.assertEqual(re.findall("WARNING .*", printed), ["WARNING parsing POST /api/v1/jobs within default."], printed)
        self.assertIn("text/plain", printed)
        operations = sum(len(methods) for methods in json.loads(DOCUMENT.read_text())["paths"].values())
        self.assertEqual(len(list((folder / "generated" / "api" / "default").glob("[a-z]*.py"))), operations)

        real = self.enterContext(cluster.Cluster())
        for name in ("ada", "bea"):
            real.worker(name)
        self.assertEqual(
            self.output_of([TOOLS / "python", "-c", SCRIPT, real.page], cwd=folder).splitlines(),
            [
                "42 ['ada', 'bea']",
                "list list",
                "sums",
                "reconciled []",
                "True proven",
                "red",
                "True there is no job `none`",
            ],
        )

    def output_of(self, command: list[str | Path], **options) -> str:
        ended = subprocess.run(command, capture_output=True, text=True, timeout=cluster.PATIENCE_S, check=False, **options)
        self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)
        return ended.stdout + ended.stderr
