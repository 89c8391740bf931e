"""Reads the examples of a page of the manual as steps: files to write, and commands to run.

A `console` block has commands after `$ `, each followed by the lines that it prints. A backslash continues a command.
`lab$ ` runs it on the machine "lab", which has its own home and shares the folder. A comment at its end may say:

    # exit code N       it exits with N instead of 0
    # keeps running     it is a server, and the next step begins once it has printed the lines shown
    # figures vary      the numbers that it prints are not compared

A block whose first line is a comment with only a file's name is that file. A `text` block is an illustration. An `sh`
block is not run, so it may only build or install. Any other block is an error: no example escapes the test. `make` is not
run in a `console` block either, except for what `make demo` does after the build.
"""

import re
import textwrap
from dataclasses import dataclass, field

BLOCK = re.compile(r"^( *)```(\w*)\n(.*?)^\1```$", re.MULTILINE | re.DOTALL)
PROMPT = re.compile(r"(\w*)\$ (.*)")
FILE_NAME = re.compile(r"(?:#|//|;;) ([\w-]+\.\w+)\n")
DEMO = "coordinator submit --embedded jobs/pi-digits.toml"
BUILDS_OR_INSTALLS = re.compile(
    r"#|(?:\S+=\S+ )*(?:make|cargo|rustc|rustup|go|zig|npx|git|sudo|export|source|pip|python3 -m (?:venv|pip)|\.) "
)


class PageError(Exception):
    """A page breaks the rules of examples, or an example does not do what the page shows."""


@dataclass
class File:
    name: str
    text: str


@dataclass
class Command:
    machine: str
    line: str
    shown: list[str] = field(default_factory=list)

    @property
    def exit_code(self):
        stated = re.search(r"#.*\bexit code (\d+)", self.line)
        return int(stated[1]) if stated else 0

    @property
    def keeps_running(self):
        return bool(re.search(r"#.*\bkeeps running", self.line))

    @property
    def figures_vary(self):
        return bool(re.search(r"#.*\bfigures vary", self.line))


def commands_in(block):
    commands = []
    for line in block.splitlines():
        if commands and commands[-1].line.endswith("\\"):
            commands[-1].line += "\n" + line
        elif prompt := PROMPT.fullmatch(line):
            commands.append(Command(machine=prompt[1], line=prompt[2]))
        elif commands:
            commands[-1].shown.append(line)
        else:
            raise PageError(f"a console block must begin with a prompt: {line}")
    for command in commands:
        if command.keeps_running and not command.shown:
            raise PageError(f"show a line that says that this server is ready: {command.line}")
    for command in commands:
        command.line = command.line.replace("make demo", DEMO)
    return [command for command in commands if not command.line.startswith("make ")]


def steps_of(page):
    steps = []
    for _, language, indented in BLOCK.findall(page):
        block = textwrap.dedent(indented)
        if language == "console":
            steps += commands_in(block)
        elif named := FILE_NAME.match(block):
            steps.append(File(named[1], block))
        elif language == "sh":
            for line in block.replace("\\\n", "").splitlines():
                if line and not BUILDS_OR_INSTALLS.match(line):
                    raise PageError(f"this neither builds nor installs, so it belongs in a console block: {line}")
        elif language != "text":
            raise PageError(f"this block is neither `console`, `sh` nor `text`, and names no file:\n{block}")
    return steps
