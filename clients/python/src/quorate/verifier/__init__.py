"""An independent verifier of Quorate certificates, written from docs/internals/certificate.md.

    python3 -m quorate.verifier FILE... [--answers] [--value FILE] [--trust KEY...]

A file is a certificate, or a `report.html` that carries one. Without arguments the verifier
reads the names of files from its input. It makes every check of that page and prints what it
found. It needs Python 3.11, and nothing else. It is an example: plain, slow, and without the
bounds that a program which faces strangers needs.
"""

from .certificate import verify
from .encoding import Fault, NotCompared

__all__ = ["Fault", "NotCompared", "verify"]
