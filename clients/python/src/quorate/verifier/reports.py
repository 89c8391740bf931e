"""Finds the certificate that a file `report.html` carries. Nothing else in a report is signed, so nothing else is read."""

import binascii
from base64 import b64decode, b64encode
from codecs import BOM_UTF16_BE, BOM_UTF16_LE

from .encoding import Fault, demand

UNCHECKED_TEXT = "the visible text of the report was not checked; compare it with the following, which comes from the certificate alone"
_MAGIC = b"QUORCERT"
_MARK = b'href="data:application/x-quorate-certificate;base64,'
_GENERATOR = b'<meta name="generator" content="Quorate">'
_WHITE_SPACE = b" \t\n\f\r"
_DAMAGED = "the certificate in the report is damaged"


class NoCertificate(Fault):
    """The file is a report, but has nothing to check."""

    def __init__(self) -> None:
        """Say what to verify instead."""
        super().__init__("the report carries no certificate; ask its sender for the file certificate.quorate, and verify that")


def carried_certificate(data: bytes) -> bytes | None:
    """Return the certificate in a report, or None if the file is no report."""
    if data[: len(_MAGIC)] == _MAGIC:
        return None
    page = bytes(data)
    if page.startswith((BOM_UTF16_BE, BOM_UTF16_LE)):
        page = page.replace(b"\0", b"")
    _, mark, rest = page.partition(_MARK)
    if not mark:
        if _GENERATOR in page:
            raise NoCertificate
        return None
    demand(_MARK not in rest, "the report carries more than one certificate")
    link, quote, _ = rest.partition(b'"')
    encoded = link.translate(None, _WHITE_SPACE)
    try:
        certificate = b64decode(encoded, validate=True)
    except binascii.Error:
        raise Fault(_DAMAGED) from None
    demand(quote and b64encode(certificate) == encoded, _DAMAGED)
    return certificate
