"""Writes the files that a program's `outputs` name, as the command line does: the file `PATH` of run `N` is `outputs/N/PATH`.

Paths come from workers. The folder is new, and gets only folders and new regular files, so no path leads through a link or replaces
a file. A path that would leave the folder, or that the file system cannot hold, becomes `N.renamed/K` for the run's file number `K`.
"""

from __future__ import annotations

import filecmp
import tempfile
import warnings
from collections.abc import Mapping, Sequence
from pathlib import Path, PurePath
from typing import Any

from ._outcome import Conclusion, ProgramFacts, Run

_OUTPUTS_FOLDER = "outputs"


def may_have_outputs(report: Mapping[str, Any]) -> bool:
    """Whether the runs are worth fetching. An older gateway mentions no files if a run has failed."""
    facts = ProgramFacts.of(report)
    return Conclusion.of(report).kind != "value" or facts.has_files or facts.has_effects


def write_outputs(folder: Path, runs: Sequence[Run], report: Mapping[str, Any]) -> None:
    """Raises `FileExistsError` if `folder` has other outputs already."""
    facts = ProgramFacts.of(report)
    if not any(run.files for run in runs) and not facts.has_files:
        return
    if facts.is_fold or (len(runs) == 1 and report["tasks"] > 1):
        # The gateway does not list a fold's own runs, and `coordinator verify` refuses a folder that lacks their files.
        warnings.warn("the output files of a fold are only in the certificate, and are not saved beside it", RuntimeWarning, stacklevel=1)
        return
    write_runs(folder, runs)


def write_runs(folder: Path, runs: Sequence[Run]) -> None:
    """Like `write_outputs`, for a job that is no fold."""
    folder.mkdir(parents=True, exist_ok=True)
    target = folder / _OUTPUTS_FOLDER
    with tempfile.TemporaryDirectory(prefix=".partial-", dir=folder) as partial:
        written = Path(partial, _OUTPUTS_FOLDER)
        written.mkdir()
        for run in runs:
            _write_run(written, run)
        if not target.exists():
            written.rename(target)
        elif not _have_same_files(written, target):
            raise FileExistsError(f"{target} has other files; remove it, or save to another folder")


def _write_run(folder: Path, run: Run) -> None:
    for number, (path, content) in enumerate(run.files.items(), 1):
        if not _is_plain(path) or not _create(folder / str(run.number) / path, content):
            renamed = folder / f"{run.number}.renamed"
            renamed.mkdir(exist_ok=True)
            (renamed / str(number)).write_bytes(content)


def _is_plain(path: str) -> bool:
    """Whether this system takes each part of a path for one name."""
    return all(part not in ("", ".", "..") and PurePath(part).name == part for part in path.split("/"))


def _create(path: Path, content: bytes) -> bool:
    """Returns whether the file system takes the path for a new file."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        file = path.open("xb")
    except (OSError, RecursionError, ValueError):
        return False
    with file:
        file.write(content)
    return True


def _have_same_files(one: Path, other: Path) -> bool:
    def files_in(folder: Path) -> set[Path]:
        return {path.relative_to(folder) for path in folder.rglob("*") if not path.is_dir()}

    files = files_in(one)
    return files == files_in(other) and all(filecmp.cmp(one / file, other / file, shallow=False) for file in files)
