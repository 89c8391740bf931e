"""Warns of what makes a function's values differ from those of a local loop. Each warning names its cause and a remedy."""

from __future__ import annotations

import builtins
import json
import os
import sys
import warnings
from collections.abc import Collection, Iterable
from types import FrameType

from ._outcome import Run
from ._sending import SentFunction
from ._support.effects import FILE as EFFECTS_FILE

_KEEP = "return what is to be kept"
#: What follows the function's name, for each kind of effect. The details replace `{}`.
_SENTENCES = {
    "left_file": "left the files {}, which vanish at the end of their run: return their contents, and write them in your script",
    "missed_file": "looked for {}, and the workers have no file of this machine: pass files as `data`, and look in /data",
    "clock": "read the clock ({}), which stands still on the workers: measure time in your script, and pass a date or a seed as an argument",
    "time_zone": "used the local time zone ({}), which is UTC on the workers: give each time its `datetime.timezone`",
    "environment": "read {} from the environment, which is not sent: pass `environment={{NAME: VALUE}}`",
    "machine": "read {}, which describes the sandbox and not this process: read it in your script, and pass it as an argument",
    "word_size": "used {}, which differs on the workers' Python of 32 bits: use `math.inf` for infinity, and sizes such as `<q` in `struct`",
    "hash": "used a value of `hash`, which has only 32 bits on the workers: compare the values themselves, or use `hashlib`",
    "float_seed": "gave `random` a float as its seed, which selects other numbers on the workers' Python of 32 bits: give an integer",
    "state": (
        "changed {}, and neither the next run nor your script sees that, so samples and counts repeat: return what is to be kept, "
        "make generators within the function, and use `functools.cache` for a cache"
    ),
    "kept_generator": "kept a seeded {} for later calls, and each run seeds it again, so samples repeat: seed one in each call, from its input",
    "setting": "changed {} in some calls, and later runs began without that: set it in each call, or in your script",
    "shared_argument": "changed an argument that calls share, and each call has its own copy: return what is to be kept",
}
#: A job repeats at most this many of the function's own warnings.
_OWN_WARNINGS_MAX = 20


def warn(message: str, category: type[Warning] = RuntimeWarning) -> None:
    """Points at the line of the caller of this package."""
    frame: FrameType | None = sys._getframe()
    level = 1
    while frame and frame.f_globals.get("__package__") == __package__:
        frame = frame.f_back
        level += 1
    warnings.warn(message, category, stacklevel=level)


def _quoted(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in sorted(names))


def _printable(text: str) -> str:
    return "".join(sign if sign.isprintable() else " " for sign in text)


class JobWarnings:
    """The warnings about one job. Any thread may add them, and the one that gets the values emits them."""

    def __init__(self, function_name: str) -> None:
        self._function_name = function_name
        self._pending: list[tuple[str, type[Warning]]] = []
        self._kinds_told: set[str] = set()
        #: The variables of which the source has shown as much as a run could.
        self._foreseen: set[str] = set()
        #: The first run that has changed each setting.
        self._settings: dict[str, int] = {}
        self._own: set[str] = set()

    def add(self, message: str, category: type[Warning] = RuntimeWarning) -> None:
        self._pending.append((message, category))

    def emit(self) -> None:
        pending, self._pending = self._pending, []
        for message, category in pending:
            warn(message, category)

    def _tell(self, sentence: str) -> None:
        self.add(f"{self._function_name} {sentence}")

    def read_source(self, sent: SentFunction, environment: Collection[str]) -> None:
        """Adds what can be said before anything runs."""
        cautions = sent.cautions
        self._foreseen.update(sent.assigned, cautions.changed, cautions.environment, ["sys.argv"] * cautions.reads_arguments)
        if sent.assigned:
            self._tell(f"assigns to {_quoted(sent.assigned)}: each run starts with the present value, and the variable here does not change; {_KEEP}")
        if cautions.changed:
            self._tell(f"changes {_quoted(cautions.changed)}: each run starts with the present contents, and those here do not change; {_KEEP}")
        if unsent := cautions.environment.difference(environment):
            self._tell(_SENTENCES["environment"].format(_quoted(unsent)))
        if cautions.reads_arguments:
            self._tell("reads `sys.argv`, which is not sent: read it outside the function")
        if cautions.widened_types:
            self._tell(f"gets NumPy's {_quoted(cautions.widened_types)} as Python's numbers, which are wider: convert them with `.tolist()`")
        if sent.changed_constants:
            self._tell(f"gets {_quoted(sent.changed_constants)} as written in the file among `packages`: pass the present value as an argument")

    def read_run(self, run: Run) -> None:
        """Adds the effects that a run reports, unless an earlier run had the same kind."""
        try:
            report = json.loads(run.files.get(EFFECTS_FILE, b"{}"))
            effects = {kind: list(map(_printable, details)) for kind, details in report.items()}
        except (AttributeError, RecursionError, TypeError, ValueError):
            effects = {"left_file": [EFFECTS_FILE]}
        settings = effects.get("setting", [])
        self._settings = {**dict.fromkeys(settings, run.number), **self._settings}
        effects["setting"] = [name for name, first in self._settings.items() if first < run.number and name not in settings]
        for message in effects.pop("warning", ()):
            self._repeat("warned", *message.partition(": ")[::2])
        for message in effects.pop("log", ()):
            self._repeat("logged", "RuntimeWarning", message)
        for kind, details in effects.items():
            new = [detail for detail in details if detail not in self._foreseen and (kind != "environment" or detail in os.environ)]
            if new and kind not in self._kinds_told:
                self._kinds_told.add(kind)
                self._tell(_SENTENCES.get(kind, "had an effect that this client does not know: {}").format(_quoted(new)))

    def _repeat(self, verb: str, category_name: str, message: str) -> None:
        category = getattr(builtins, category_name, None)
        if not (isinstance(category, type) and issubclass(category, Warning)):
            category = RuntimeWarning
        if message not in self._own and len(self._own) < _OWN_WARNINGS_MAX:
            self._own.add(message)
            self.add(f"{message} ({self._function_name} {verb} so on the workers)", category)
