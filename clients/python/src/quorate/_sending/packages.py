"""Packs pure-Python packages as wheels. Equal files give equal bytes, so a cluster receives each package once."""

from __future__ import annotations

import csv
import importlib.util
import io
import os
import re
import zipfile
from collections.abc import Iterable, Iterator
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from .._errors import CannotSendError

if TYPE_CHECKING:
    from importlib.metadata import Distribution

_COMPILED = re.compile(r"\.(so(\.\d+)*|pyd|dylib|dll)$")
#: Of an installed package's metadata, only these files are the same on every machine.
_METADATA_FILES = ("METADATA", "WHEEL", "entry_points.txt", "top_level.txt")
_WHEELS_CACHED = 16


class Packages:
    """The packages of one job."""

    def __init__(self, given: Iterable[str | os.PathLike[str]]) -> None:
        #: The content of each wheel, by its file name.
        self.wheels: dict[str, bytes] = {}
        #: The top-level modules of the wheels.
        self.modules: set[str] = set()
        #: Those among them that were given as files and folders of source, and so count as the user's own.
        self.own_modules: set[str] = set()
        self._files: set[str] = set()
        self._distributions: set[str] = set()
        names = []
        for package in given:
            if _is_path(package):
                self._add_path(Path(package).expanduser())
            else:
                names.append(str(package))
        #: The top-level modules that were given by their paths, and stand in for installed ones.
        self.given_modules = frozenset(self.modules)
        #: The modules that the workers import because the caller said so. A wheel may have further ones, such as `tests`.
        self.named_modules = self.given_modules.union(names)
        for name in names:
            self._add_name(name)

    def _add_wheel(self, name: str, content: bytes) -> None:
        try:
            files = zipfile.ZipFile(io.BytesIO(content)).namelist()
        except zipfile.BadZipFile:
            raise CannotSendError(f"the package {name} is no wheel, folder or .py file") from None
        _refuse_compiled(name, files)
        if self.wheels.setdefault(name, content) != content:
            raise CannotSendError(f"two packages have the name {name}")
        self._files.update(files)
        self.modules.update(file.partition("/")[0].removesuffix(".py") for file in files)

    def _add_files(self, name: str, version: str, root: Path, files: Iterable[str]) -> None:
        listed = sorted(files)
        _refuse_compiled(name, listed)
        states = ((root / file).stat() for file in listed)
        content = _wheel(root, tuple(listed), tuple((state.st_mtime_ns, state.st_size) for state in states))
        self._add_wheel(f"{_normalized(name)}-{version}-py3-none-any.whl", content)

    def _add_path(self, path: Path) -> None:
        path = Path(os.path.abspath(path))
        if not path.exists():
            raise CannotSendError(f"the package {path} does not exist")
        earlier = set(self.modules)
        if path.is_dir():
            root = path.parent if (path / "__init__.py").exists() else path
            self._add_files(path.name, "0", root, _files_below(path, root))
        elif path.suffix == ".py":
            self._add_files(path.stem, "0", path.parent, [path.name])
        else:
            self._add_wheel(path.name, path.read_bytes())
            return
        added = self.modules - earlier
        if not any(name.endswith(".dist-info") for name in added):
            self.own_modules |= added

    def _add_name(self, name: str) -> None:
        distribution = _distribution(name)
        if distribution is not None and any(file.endswith(".py") and "__editable__" not in file for file in _files_of(distribution)):
            self._add_distribution(distribution)
            return
        spec = importlib.util.find_spec(name) if name.isidentifier() else None
        if spec is not None and spec.has_location and spec.origin is not None:
            origin = Path(spec.origin)
            self.add_module(name, origin, origin.parents[1] if spec.submodule_search_locations else origin.parent)
        elif os.path.isdir(name):
            self._add_path(Path(name))
        else:
            raise CannotSendError(f"the package `{name}` is neither installed here nor a path")

    def add_module(self, name: str, file: Path, root: Path) -> None:
        """Adds the package that has installed a module's file below `root`, with its dependencies."""
        from importlib import metadata

        inside = file.relative_to(root).as_posix()
        if inside in self._files:
            return
        top = name.partition(".")[0]
        for candidates in (metadata.distributions(name=top, path=[str(root)]), metadata.distributions(path=[str(root)])):
            for distribution in candidates:
                if inside in _files_of(distribution):
                    self._add_distribution(distribution)
                    return
        # Debian's packages, for one, list no files.
        self._add_files(top, "0", root, _files_below(root / top, root) if (root / top).is_dir() else [inside])
        for distribution in metadata.distributions(name=top, path=[str(root)]):
            self._add_requirements(distribution)

    def _add_distribution(self, distribution: Distribution) -> None:
        name = distribution.metadata["Name"]
        if _normalized(name) in self._distributions | self.given_modules:
            return
        self._distributions.add(_normalized(name))
        root = Path(str(distribution.locate_file("")))
        self._add_files(name, distribution.version, root, (file for file in _files_of(distribution) if (root / file).is_file()))
        self._add_requirements(distribution)

    def _add_requirements(self, distribution: Distribution) -> None:
        for requirement in distribution.requires or ():
            wanted, _, condition = requirement.partition(";")
            name = re.split(r"[^\w.-]", wanted.strip())[0]
            required = _distribution(name)
            if required is None or "extra" in condition:
                continue
            # A requirement with a condition may be one of this platform alone.
            if condition and any(map(_COMPILED.search, _files_of(required))):
                continue
            try:
                self._add_name(name)
            except CannotSendError as error:
                raise CannotSendError(f"{distribution.metadata['Name']} needs {name}, and {error}") from None


def _is_path(package: str | os.PathLike[str]) -> bool:
    return not isinstance(package, str) or os.sep in package or package.startswith(".") or package.endswith((".whl", ".zip", ".py"))


def _normalized(name: str) -> str:
    return re.sub(r"[\W_]+", "_", name).lower()


def _distribution(name: str) -> Distribution | None:
    from importlib import metadata

    try:
        return metadata.distribution(name)
    except (metadata.PackageNotFoundError, ValueError):
        return None


def _files_of(distribution: Distribution) -> list[str]:
    """The files that an installed package has put beside its metadata."""

    def is_wanted(file: str) -> bool:
        folder, _, rest = file.partition("/")
        if folder.endswith(".dist-info"):
            return rest in _METADATA_FILES
        return folder not in ("", "..") and not file.endswith((".pyc", ".pth"))

    rows = csv.reader((distribution.read_text("RECORD") or "").splitlines())
    return [row[0] for row in rows if row and is_wanted(row[0])]


def _files_below(folder: Path, root: Path) -> Iterator[str]:
    for parent, folders, files in os.walk(folder, followlinks=True):
        folders[:] = [name for name in folders if name != "__pycache__" and not name.startswith(".")]
        yield from (Path(parent, name).relative_to(root).as_posix() for name in files if not name.startswith("."))


def _refuse_compiled(name: str, files: Iterable[str]) -> None:
    if compiled := next(filter(_COMPILED.search, files), None):
        raise CannotSendError(f"the package {name} has compiled parts ({compiled}), and the workers run only pure Python")


@lru_cache(maxsize=_WHEELS_CACHED)
def _wheel(root: Path, files: tuple[str, ...], _states: object) -> bytes:
    """The times and sizes of the files are an argument only so that the cache notices an edit."""
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as wheel:
        for file in files:
            wheel.writestr(zipfile.ZipInfo(file), (root / file).read_bytes(), zipfile.ZIP_DEFLATED, compresslevel=1)
    return content.getvalue()
