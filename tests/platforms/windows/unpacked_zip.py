"""Runs the executables of the zip that WINDOWS_ZIP names: under wine, or on Windows itself."""

import os
import subprocess
import zipfile

WINE = [] if os.name == "nt" else ["wine"]
TIMEOUT_S = 900
# Wine prints this for a crash, which need not change the exit code of a process that is ending.
CRASH = "wine: Unhandled"


class UnpackedZip:
    def __init__(self, parent):
        self.folder = parent / "Jürgens Ordner"
        with zipfile.ZipFile(os.environ["WINDOWS_ZIP"]) as archive:
            archive.extractall(self.folder)
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
        self.environment["QUORATE_CONFIG"] = ""

    def command(self, program):
        return [*WINE, str(self.folder / f"{program}.exe")]

    def run(self, program, *arguments, code=0, typed=""):
        return self.run_command([*self.command(program), *arguments], code, typed)

    def first_message(self, program, *arguments):
        """Returns the first line of the standard error, and ends the program."""
        command = [*self.command(program), *arguments]
        with subprocess.Popen(
            command, cwd=self.folder, env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, encoding="utf-8"
        ) as process:
            line = process.stderr.readline()
            process.kill()
        return line

    def run_command(self, command, code=0, typed=""):
        """Returns the standard output, followed by the standard error."""
        done = subprocess.run(
            command, cwd=self.folder, env=self.environment, input=typed, capture_output=True, encoding="utf-8", timeout=TIMEOUT_S, check=False
        )
        printed = done.stdout + done.stderr
        assert done.returncode == code and CRASH not in printed, f"{command} ended with code {done.returncode}:\n{printed}"
        return printed
