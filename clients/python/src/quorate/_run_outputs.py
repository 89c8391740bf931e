"""Writes the files that a program's `outputs` name, as the command line does: the file `PATH` of run `N` is `outputs/N/PATH`.

Paths come from workers. The folder is new, and gets only folders and new regular files, so no path leads through a link or replaces
a file. A path that would leave the folder, or that the file system cannot hold, becomes `N.renamed/K` for the run's file number `K`.
"""

from __future__ import annotations

import filecmp
import re
import tempfile
import warnings
from collections.abc import Mapping, Sequence
from pathlib import Path, PurePath
from typing import Any

from ._outcome import Conclusion, Run
from ._support import effects

_OUTPUTS_FOLDER = "outputs"
#: How the conclusion of a program ends if runs have left files.
_LEFT_FILES = re.compile(r", and left [\d,]+ files? of [\d,]+ bytes?$")
_FOLD = re.compile("computed: the fold of |failed: the fold has no value")


def has_effects(report: Mapping[str, Any]) -> bool:
    """Whether runs of a function have left the file of their effects."""
    return any(effects.FILE in remark for remark in Conclusion.of(report).remarks)


def may_have_outputs(report: Mapping[str, Any]) -> bool:
    """Whether the runs are worth fetching. A conclusion about failed runs does not mention the files of the others."""
    conclusion = Conclusion.of(report)
    return conclusion.kind != "value" or _LEFT_FILES.search(conclusion.sentence) is not None or has_effects(report)


def write_outputs(folder: Path, runs: Sequence[Run], report: Mapping[str, Any]) -> None:
    """Raises `FileExistsError` if `folder` has other outputs already."""
    sentence = Conclusion.of(report).sentence
    if not any(run.files for run in runs) and not _LEFT_FILES.search(sentence):
        return
    if _FOLD.match(sentence) or (len(runs) == 1 and report["tasks"] > 1):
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
