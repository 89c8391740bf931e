"""Writes zip files, such that the same files give the same bytes."""

from __future__ import annotations

import os
import stat
import time
import zipfile
from collections.abc import Callable
from pathlib import Path

# The start of 1980, which is the earliest date in a zip.
EARLIEST_UNIX_S = "315532800"


def files_below(folder: Path, prefix: str) -> dict[str, bytes]:
    files = [file for file in sorted(folder.rglob("*")) if file.is_file() and "__pycache__" not in file.parts]
    return {f"{prefix}/{file.relative_to(folder).as_posix()}": file.read_bytes() for file in files}


def write_zip(path: Path, files: dict[str, bytes], is_executable: Callable[[str], bool]) -> None:
    date = time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", EARLIEST_UNIX_S)))[:6]
    with zipfile.ZipFile(path, "w") as archive:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name, date)
            mode = 0o755 if is_executable(name) else 0o644
            entry.external_attr = (stat.S_IFREG | mode) << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
