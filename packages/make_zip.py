"""Makes the zip for Windows, with the two executables, the ready-made jobs and the manual, and prints its path."""

from __future__ import annotations

import argparse
import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

from archives import files_below, write_zip

ROOT = Path(__file__).resolve().parent.parent
EXECUTABLES = ["coordinator.exe", "worker.exe"]
# Every Windows 10 has these. The worker loads Vulkan's library, which comes with a card's driver, only when it needs it.
SYSTEM_LIBRARIES = re.compile(
    r"(api-ms-win-core-[a-z0-9-]+|advapi32|bcrypt|bcryptprimitives|combase|dxgi|iphlpapi|kernel32|msvcrt|ntdll|ole32|oleaut32"
    r"|pdh|powrprof|psapi|rpcrt4|setupapi|shell32|user32|userenv|ws2_32)\.dll",
    re.IGNORECASE,
)
# The executables contain a part of this C library.
MINGW_NOTICE = Path("/usr/share/doc/mingw-w64-common/copyright")


def require_only_system_libraries(executable: Path) -> None:
    command = ["x86_64-w64-mingw32-objdump", "--private-headers", str(executable)]
    listing = subprocess.check_output(command, text=True, env=os.environ | {"LC_ALL": "C"})
    libraries = set(re.findall(r"DLL Name: (\S+)", listing))
    if not libraries:
        sys.exit(f"the libraries that {executable} needs cannot be listed")
    if further := sorted(name for name in libraries if not SYSTEM_LIBRARIES.fullmatch(name)):
        sys.exit(f"{executable} needs {', '.join(further)}, which Windows is not known to have")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with the executables")
    parser.add_argument("out", type=Path, help="the folder that gets the zip")
    arguments = parser.parse_args()
    version = tomllib.loads((ROOT / "Cargo.toml").read_text(encoding="utf-8"))["workspace"]["package"]["version"]

    files = {}
    for name in EXECUTABLES:
        require_only_system_libraries(arguments.programs / name)
        files[name] = (arguments.programs / name).read_bytes()
    notices = subprocess.check_output([ROOT / "packages" / "notices", "x86_64-pc-windows-gnu"])
    files["LICENSE"] = notices + b"\n\n======== mingw-w64\n\n" + MINGW_NOTICE.read_bytes()
    files["README.md"] = (ROOT / "README.md").read_bytes()
    files |= files_below(ROOT / "jobs", "jobs")
    files |= files_below(ROOT / "docs", "docs")

    # The zip has no top folder, because Windows makes one when it unpacks.
    arguments.out.mkdir(parents=True, exist_ok=True)
    path = arguments.out / f"quorate-{version}-x86_64-windows.zip"
    write_zip(path, files, lambda name: name in EXECUTABLES)
    print(path)


if __name__ == "__main__":
    main()
