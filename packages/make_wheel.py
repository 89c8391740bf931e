"""Makes a wheel of the Python client, the executables and the Python runtime. packages/make runs it.

pip puts the executables into an environment's bin/, and the runtime into its lib/quorate/python, where they look for it.
The wheel is written here, because a build backend would have to be downloaded, and would only copy these files.
"""

from __future__ import annotations

import argparse
import base64
import hashlib
import os
import platform
import re
import subprocess
import tomllib
from pathlib import Path
from typing import Any

from archives import files_below, write_zip

CLIENT = Path(__file__).resolve().parent.parent / "clients" / "python"
# On most architectures pip knows no older tag.
OLDEST_GLIBC = (2, 17)
# Versions that have a name, and the release that brought each.
NAMED_VERSIONS = {"ABI_DT_RELR": "2.36"}
# Of GMP and MPFR, of the Python runtime, and of the crates that deny.toml admits.
BUNDLED_LICENCES = (
    "LGPL-3.0-or-later AND Python-2.0 AND bzip2-1.0.6 AND Zlib AND MIT AND Apache-2.0 AND Apache-2.0 WITH LLVM-exception"
    " AND BSD-2-Clause AND BSD-3-Clause AND ISC AND Unicode-3.0"
)


def glibc_release(version: str) -> tuple[int, int]:
    """Returns the release that has this version of symbols. For an unknown name, only this machine's is sure to."""
    number = version if version[0].isdigit() else NAMED_VERSIONS.get(version, platform.libc_ver()[1])
    major, minor = number.split(".")[:2]
    return int(major), int(minor)


def platform_tag(executables: Path) -> str:
    """With this tag pip refuses a machine whose C library lacks a version that one of the executables needs."""
    command = ["readelf", "--version-info", "--wide", *map(str, executables.iterdir())]
    listing = subprocess.check_output(command, text=True, env=os.environ | {"LC_ALL": "C"})
    versions = re.findall(r"Name: GLIBC_(\S+)", listing)
    major, minor = max([OLDEST_GLIBC, *map(glibc_release, versions)])
    return f"py3-none-manylinux_{major}_{minor}_{platform.machine()}"


def metadata(project: dict[str, Any]) -> bytes:
    extras = ""
    for extra, requirements in project["optional-dependencies"].items():
        extras += f"Provides-Extra: {extra}\n"
        extras += "".join(f'Requires-Dist: {requirement}; extra == "{extra}"\n' for requirement in requirements)
    return (
        "Metadata-Version: 2.4\n"
        f"Name: {project['name']}\n"
        f"Version: {project['version']}\n"
        f"Summary: {project['description']}\n"
        f"License-Expression: ({project['license']}) AND {BUNDLED_LICENCES}\n"
        "License-File: LICENSE\n"
        f"Requires-Python: {project['requires-python']}\n"
        f"{extras}"
        "Description-Content-Type: text/markdown\n\n"
    ).encode() + (CLIENT / str(project["readme"])).read_bytes()


def record(files: dict[str, bytes], own_name: str) -> bytes:
    lines = []
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
        lines.append(f"{name},sha256={digest},{len(content)}\n")
    return "".join([*lines, f"{own_name},,\n"]).encode()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=Path, help="a folder with bin/, lib/quorate/ and share/doc/quorate/copyright")
    parser.add_argument("out", type=Path, help="the folder that gets the wheel")
    arguments = parser.parse_args()
    project = tomllib.loads((CLIENT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    release = f"{project['name']}-{project['version']}"
    scripts = f"{release}.data/scripts"
    info = f"{release}.dist-info"
    tag = platform_tag(arguments.prefix / "bin")

    files = files_below(CLIENT / "src" / "quorate", "quorate")
    files |= files_below(arguments.prefix / "bin", scripts)
    files |= files_below(arguments.prefix / "lib" / "quorate", f"{release}.data/data/lib/quorate")
    files[f"{info}/licenses/LICENSE"] = (arguments.prefix / "share" / "doc" / "quorate" / "copyright").read_bytes()
    files[f"{info}/METADATA"] = metadata(project)
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: quorate\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
    files[f"{info}/RECORD"] = record(files, f"{info}/RECORD")
    write_zip(arguments.out / f"{release}-{tag}.whl", files, lambda name: name.startswith(scripts))


if __name__ == "__main__":
    main()
