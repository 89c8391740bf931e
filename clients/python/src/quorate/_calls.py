"""Makes an ordinary job of a function and its inputs, and reads the values from its runs."""

from __future__ import annotations

import functools
import inspect
import json
import os
import random
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any, Union

from . import _plain
from ._comparison import LocalSample
from ._errors import CallError, CannotSendError, QuorateError
from ._objects import codec
from ._objects.result_names import ResultNames
from ._outcome import Run, short_repr
from ._sending import apply, complete_source, name_of, send
from ._support import effects
from ._warnings import JobWarnings

PathName = Union[str, "os.PathLike[str]"]

SOURCE_FILE = "function.py"
INPUTS_FILE = "inputs.txt"
#: Without `step`, inputs are spread over this many runs. Each costs some milliseconds on each replica.
RUNS = 64
#: On a large cluster there are more runs, so that no worker is idle.
RUNS_FOR_EACH_WORKER = 8
#: The most calls in a run by default. The largest output then leaves 1 KiB for each result.
_STEP_MAX = 16 * 1024
_OUTPUT_KIB_MAX = 16 * 1024
_RUN_INPUT_BYTES_MAX = 64 << 20
_INPUT_BYTES_MAX = 256 << 20
#: About a minute.
_INSTRUCTIONS_FOR_EACH_CALL = 3 * 10**11
_INSTRUCTIONS_MAX = 10**14
#: The limit also holds for the preparation, in which the code of `_support` takes a third of this.
_INSTRUCTIONS_MIN = 10**9
#: The largest value of each limit, and what helps beyond it.
_LIMITS = {
    "output_kib": (_OUTPUT_KIB_MAX, "return less, or split the result among several calls"),
    "instructions": (_INSTRUCTIONS_MAX, "split the work among several calls"),
    "memory_mib": (4096, "split the work among several calls"),
}
#: `first` and `last` of a job file are smaller than this.
_NUMBER_END = 1 << 62
_NAME_CHARACTERS_MAX = 64
#: How the runtime reports a result that it cannot encode.
_NOT_PLAIN = "_quorate._plain.NotPlainError: "


@dataclass(frozen=True)
class Options:
    """The keywords of `map` and `submit` that are for the job, and not for the function."""

    name: str | None = None
    step: int | None = None
    packages: PathName | Iterable[PathName] = ()
    data: PathName | Iterable[PathName] | Mapping[str, PathName | bytes] = ()
    instructions: int | None = None
    memory_mib: int | None = None
    output_kib: int | None = None
    scratch_mib: int | None = None
    environment: Mapping[str, str] | None = None
    policy: Mapping[str, object] | None = None
    compare: int = 0

    def __post_init__(self) -> None:
        if self.step is not None and (type(self.step) is not int or self.step < 1):
            raise ValueError(f"`step` is {self.step!r}, and must be a positive integer")
        if not isinstance(self.compare, int) or self.compare < 0:
            raise ValueError(f"`compare` is {self.compare!r}, and must be the number of calls to repeat here")
        # An executor reads them for each job.
        object.__setattr__(self, "packages", _listed(self.packages))
        object.__setattr__(self, "data", self.data if isinstance(self.data, Mapping) else _listed(self.data))

    @property
    def package_list(self) -> list[PathName]:
        return _listed(self.packages)


@dataclass(frozen=True)
class Raised:
    """Stands for the value of a call that has failed, in a job of an executor."""

    error: BaseException


@dataclass(frozen=True)
class Batch:
    """What an executor chooses for one of its jobs."""

    function_name: str
    entropy: int


_OPTION_NAMES = frozenset(option.name for option in fields(Options))


class Calls:
    """A function with its inputs. All that can be refused here is refused by the constructor."""

    def __init__(
        self, function: Callable[..., Any], inputs: range | list[Any], options: Options, *, unpacks: bool, batch: Batch | None = None
    ) -> None:
        self._options = options
        self._unpacks = unpacks
        self._is_applied = function is apply
        self._returns_exceptions = batch is not None
        self._function_name = batch.function_name if batch else name_of(function)
        sent = send(function, options.package_list, None if isinstance(inputs, range) else inputs)
        _check_lengths(sent.inputs.lines)
        source = complete_source(sent, batch.entropy if batch else random.getrandbits(64), returns_exceptions=self._returns_exceptions)
        self._entry_name = sent.name
        self._wheels = sent.wheels
        self._names = ResultNames(sent.named, sent.packages, sent.inputs.shared_lines)
        self.warnings = JobWarnings(self._function_name)
        self.warnings.read_source(sent, options.environment or ())
        self.warnings.emit()
        self.source = source.shown
        self.count = len(inputs)
        self.name = options.name or re.sub("[^a-z0-9]+", "-", self._function_name.lower()).strip("-")[:_NAME_CHARACTERS_MAX] or "function"
        self._inputs: range | list[str] = inputs if isinstance(inputs, range) else sent.inputs.lines
        self._data = _data_files(options.data) | source.data
        self.step = options.step or 1
        #: Whether the job's value is that of its only call, and not a list.
        self.is_single = False
        #: The job file and the files that it names, except the user's data.
        self.files = {SOURCE_FILE: source.whole, **source.data, **{f"packages/{name}": wheel for name, wheel in sent.wheels.items()}}
        #: The values of `_LIMITS` in the job file.
        self._limits: dict[str, object] = {}
        self._sample = LocalSample(function, inputs, options.compare, unpacks=unpacks) if options.compare else None

    def __setstate__(self, state: dict[str, Any]) -> None:
        """An earlier release pickled fewer attributes."""
        defaults: dict[str, object] = {"_names": ResultNames(), "_sample": None, "_limits": {}, "_is_applied": False, "_returns_exceptions": False}
        vars(self).update({**defaults, "warnings": JobWarnings(state["_function_name"]), **state})

    @classmethod
    def of_map(cls, function: Callable[..., Any], iterables: Sequence[Iterable[Any]], keywords: dict[str, Any]) -> Calls:
        if not callable(function) or not iterables:
            raise TypeError("`map` takes a function and at least one iterable")
        # Released versions pass `compare` to a function that takes it.
        names = _OPTION_NAMES - {"compare"} if _takes(function, len(iterables), "compare", by_name_only=False) else _OPTION_NAMES
        options = {name: keywords.pop(name) for name in list(keywords) if name in names}
        for name in options:
            if _takes(function, len(iterables), name, by_name_only=True):
                raise TypeError(f"`{name}` is an option of `map` and a parameter of {name_of(function)}; wrap that in a lambda")
        first = iterables[0]
        inputs: range | list[Any]
        if len(iterables) > 1:
            inputs = list(map(list, zip(*iterables)))
        elif isinstance(first, range) and first.step == 1 and max(abs(first.start), abs(first.stop)) < _NUMBER_END:
            inputs = first
        else:
            inputs = list(first)
        return cls(_with_keywords(function, keywords), inputs, Options(**options), unpacks=len(iterables) > 1)

    @classmethod
    def of_submit(cls, function: Callable[..., Any], arguments: Sequence[Any], keywords: dict[str, Any]) -> Calls:
        names = [name for name in keywords if name in _OPTION_NAMES and not _takes(function, len(arguments), name, by_name_only=False)]
        options = {name: keywords.pop(name) for name in names}
        unpacks = len(arguments) != 1
        calls = cls(_with_keywords(function, keywords), [list(arguments) if unpacks else arguments[0]], Options(**options), unpacks=unpacks)
        calls.is_single = True
        return calls

    @property
    def depends_on_workers(self) -> bool:
        """Whether the number of workers matters for the choice of `step`."""
        return self._options.step is None and self.count > RUNS

    @property
    def runs(self) -> int:
        return -(-self.count // self.step)

    def plan(self, workers: int, policy: Mapping[str, object]) -> tuple[str, dict[str, bytes]]:
        """Chooses `step`, and returns the job file with the files that it names. `policy` is the default."""
        options = self._options
        inputs = self._inputs
        program: dict[str, object] = {"file": SOURCE_FILE, "function": self._entry_name}
        step_max = _STEP_MAX
        if isinstance(inputs, range):
            program |= {"first": inputs[0], "last": inputs[-1]}
        else:
            program |= {"lines": INPUTS_FILE, "unpack": self._unpacks or None}
            self.files[INPUTS_FILE] = "\n".join([*inputs, ""]).encode()
            step_max = min(step_max, _RUN_INPUT_BYTES_MAX // 2 // max(map(len, inputs)))
        spread = -(-self.count // max(RUNS, RUNS_FOR_EACH_WORKER * workers))
        self.step = min(options.step or max(1, min(spread, step_max)), self.count)
        instructions = min(_INSTRUCTIONS_FOR_EACH_CALL * self.step, _INSTRUCTIONS_MAX)
        program |= {
            "step": self.step,
            "batch": 1,
            "packages": [f"packages/{name}" for name in self._wheels] or None,
            "data": sorted({"/".join(path.split("/")[:2]) for path in self._data}) or None,
            "environment": options.environment,
            "instructions": instructions if options.instructions is None else max(options.instructions, _INSTRUCTIONS_MIN),
            "memory_mib": options.memory_mib,
            "output_kib": _OUTPUT_KIB_MAX if options.output_kib is None else options.output_kib,
            "scratch_mib": options.scratch_mib,
            "outputs": [effects.FILE],
        }
        self._limits = {key: program[key] for key in _LIMITS}
        text = _keys({"name": self.name, "kind": "program"}) + "\n[program]\n" + _keys(program)
        if policy := options.policy or policy:
            text += "\n[policy]\n" + _keys(policy)
        files = {**self.files, **self._data}
        self._data = {}
        self.files["job.toml"] = text.encode()
        return text, files

    def positions_of(self, run: Run) -> range:
        start = (run.number - 1) * self.step
        return range(start, min(start + self.step, self.count))

    def values_of(self, run: Run) -> list[Any]:
        """What the calls of a run have returned. Raises a `QuorateError` unless each one has. Adds to `warnings`."""
        positions = self.positions_of(run)
        if run.refused is not None or run.exit_code != 0 or not run.is_accepted:
            raise self._failure(run, positions)
        try:
            text = run.output.decode()
            if self._returns_exceptions:
                values = [self._value_or_error(line, positions[index:][:1]) for index, line in enumerate(text.splitlines())]
            else:
                values = codec.decode_lines(text, self._names)
        except ValueError as error:
            raise CallError(f"the output of {self._described(positions)} is {error}", self._inputs_at(positions)) from None
        if len(values) != len(positions) or not run.output.endswith(b"\n"):
            reason = f"{self._described(positions)} gave {len(values):,} values instead of {len(positions):,}"
            raise CallError(f"{reason}; did the function end the process, or write to its descriptor 1?", self._inputs_at(positions))
        self.warnings.read_run(run)
        for position, difference in self._sample.differences(positions, values) if self._sample else ():
            causes = "look for the order of a set, the last bit of a function of `math`, random numbers, or state that calls share"
            self.warnings.add(f"{self._described(range(position, position + 1))} {difference}: {causes}")
        return values

    def _value_or_error(self, line: str, position: range) -> Any:
        """An exception keeps its type if it can travel, and has the `CallError` as its cause."""
        try:
            if not line.startswith(codec.RAISED_PREFIX):
                return codec.decode(line, self._names)
            summary, traceback, exception_line = _plain.decode(line[len(codec.RAISED_PREFIX) : -1])
        except (TypeError, ValueError) as error:
            return Raised(CallError(f"the output of {self._described(position)} is {error}", self._inputs_at(position)))
        failure = self._exception(position, str(summary), str(traceback))
        with suppress(ValueError):
            if isinstance(exception := codec.decode(str(exception_line), self._names), Exception):
                exception.__cause__ = failure
                return Raised(exception)
        return Raised(failure)

    def values_before_failure(self, run: Run) -> list[Any]:
        """What the calls of a run have returned before one raised an exception."""
        raised = _exception_in(run)
        try:
            values = codec.decode_lines(run.output[: run.output.rfind(b"\n!") + 1].decode(), self._names)
        except ValueError:
            return []
        return values if raised is not None and raised["call"] == len(values) < self.step else []

    def _failure(self, run: Run, positions: range) -> QuorateError:
        raised = _exception_in(run)
        if raised is None:
            verb = "was refused" if run.is_accepted else "has no accepted result"
            return CallError(f"the run of {self._described(positions)} {verb}: {self._refusal(run, positions)}", self._inputs_at(positions))
        traceback = str(raised["traceback"])
        if raised["call"] not in range(len(positions)):
            return CallError(f"loading {self._function_name} raised {raised['error']}\n\n{traceback.rstrip()}", (), traceback)
        return self._exception(positions[raised["call"] :][:1], str(raised["error"]), traceback)

    def _refusal(self, run: Run, positions: range) -> str:
        """Advises no higher limit where there is none."""
        refusal = str(run.refused)
        if run.limit in _LIMITS:
            largest, remedy = _LIMITS[run.limit]
            if self._limits.get(run.limit) == largest:
                refusal = f"it reached the limit `{run.limit}`, which is at its largest, {largest:,}, so {remedy}"
        if len(positions) > 1 and run.limit in ("instructions", "output_kib"):
            refusal += ", or lower `step`"
        return refusal

    def _exception(self, position: range, error: str, traceback: str) -> CallError:
        if error.startswith(_NOT_PLAIN):
            refusal = error.removeprefix(_NOT_PLAIN).replace(" __job__.", " ")
            return CallError(f"the result of {self._described(position)} cannot be sent back: {refusal}", self._inputs_at(position))
        reason = f"{self._described(position)} raised {error}\n\n{traceback.rstrip()}"
        return CallError(reason, self._inputs_at(position), traceback)

    def _inputs_at(self, positions: range) -> Sequence[Any]:
        inputs = self._inputs[positions.start : positions.stop]
        if isinstance(inputs, range):
            return inputs
        values = [codec.decode(line, self._names) for line in inputs]
        if self._is_applied:
            return [arguments for _, arguments, _ in values]
        return list(map(tuple, values)) if self._unpacks else values

    def _described(self, positions: range) -> str:
        """As in `f(1) to f(9)`."""

        def call(position: range) -> str:
            (value,) = self._inputs_at(position)
            return f"{self._function_name}({', '.join(map(short_repr, value if self._unpacks else [value]))})"

        return call(positions) if len(positions) == 1 else f"{call(positions[:1])} to {call(positions[-1:])}"


def _exception_in(run: Run) -> dict[str, Any] | None:
    """The last line of a run that ended at an exception."""
    last = run.output.rstrip().rpartition(b"\n")[2]
    try:
        raised = json.loads(last[1:]) if last.startswith(b"!") else None
    except (RecursionError, ValueError):
        return None
    is_whole = isinstance(raised, dict) and raised.keys() >= {"call", "error", "traceback"} and isinstance(raised["call"], (int, type(None)))
    return raised if is_whole else None


def _takes(function: Callable[..., Any], arguments: int, keyword: str, *, by_name_only: bool) -> bool:
    """Whether a function takes a keyword beside so many positional arguments."""
    try:
        signature = inspect.signature(function)
        signature.bind_partial(*[None] * arguments, **{keyword: None})
    except (TypeError, ValueError):
        return False
    return keyword in signature.parameters or not by_name_only


def _with_keywords(function: Callable[..., Any], keywords: Mapping[str, Any]) -> Callable[..., Any]:
    return functools.partial(function, **keywords) if keywords else function


def _check_lengths(lines: list[str]) -> None:
    if (longest := max(map(len, lines), default=0)) >= _RUN_INPUT_BYTES_MAX:
        raise CannotSendError(f"an input has {longest:,} bytes, of at most {_RUN_INPUT_BYTES_MAX:,}; write it to a file that `data` names")
    if (total := sum(map(len, lines)) + len(lines)) > _INPUT_BYTES_MAX:
        advice = "split them among several jobs, or give the calls one object in place of equal copies"
        raise CannotSendError(f"the inputs have {total:,} bytes, of at most {_INPUT_BYTES_MAX:,}; {advice}")


def _listed(paths: PathName | Iterable[PathName]) -> list[PathName]:
    return [paths] if isinstance(paths, (str, os.PathLike)) else list(paths)


def _data_files(data: PathName | Iterable[PathName] | Mapping[str, PathName | bytes]) -> dict[str, bytes]:
    """Reads the files and folders of `data`, and returns each file by its path in the job."""
    named = list(data.items()) if isinstance(data, Mapping) else [(os.path.basename(os.path.abspath(path)), path) for path in _listed(data)]
    if len(dict(named)) < len(named):
        raise CannotSendError("two files of `data` have one name; give a dictionary of names and paths")
    files = {}
    for name, content in named:
        if isinstance(content, bytes):
            files[f"data/{name}"] = content
            continue
        path = Path(content).expanduser()
        if not path.is_dir():
            files[f"data/{name}"] = path.read_bytes()
            continue
        inside = [Path(folder, file) for folder, _, names in os.walk(path, followlinks=True) for file in names]
        if not inside:
            raise CannotSendError(f"the folder {path} of `data` has no files")
        files |= {f"data/{name}/{file.relative_to(path).as_posix()}": file.read_bytes() for file in inside}
    return files


def _keys(table: Mapping[str, object]) -> str:
    return "".join(f"{_key(name)} = {_toml(value)}\n" for name, value in table.items() if value is not None)


def _key(name: str) -> str:
    return name if re.fullmatch("[A-Za-z0-9_-]+", name) else _toml(name)


def _toml(value: object) -> str:
    if isinstance(value, Mapping):
        return "{ " + ", ".join(f"{_key(name)} = {_toml(item)}" for name, item in value.items()) + " }"
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    # Strings, integers, booleans and their lists are written alike in JSON and TOML.
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
