"""The tasks of a claim: a job of kind `digits` that verifies a file."""

from typing import Any

from .encoding import demand
from .series import Task, hex_tasks

_HEAD, _FOLLOWING = 10_000, 256
_WINDOWS = {"Pi": "pi", "Ln2": "ln2", "Catalan": "catalan"}


def claim_tasks(table: dict[str, Any], constant: Any, file: bytes | None) -> list[Task]:
    """Make the tasks of a claim from its table and its manifest."""
    demand(file is not None, "the manifest of the claim is missing")
    assert file is not None
    lines = [line.split(" ") for line in file.decode().splitlines()]
    if spots := [[int(line[1]), len(line[2])] for line in lines if line[0] == "spot"]:
        return [{"Excerpts": [constant, spots]}]
    count = int(lines[0][1])
    packed = [count, [bytes.fromhex(line[1]) for line in lines if line[0] == "piece"]]
    decimals = min(table.get("decimals", count), count)
    head: Task = {"Digits": [constant, min(decimals, _HEAD) + _FOLLOWING]}
    if decimals <= _HEAD:
        return [head]
    has_window = isinstance(constant, str) and constant in _WINDOWS
    if not has_window or table.get("method") == "computation":
        return [head, {"Comparison": [constant, packed, decimals]}]
    after = _position(decimals)
    span = max(0, after - _position(table.get("search_from", _HEAD)))
    most = (1 << 18) - 1 if "search_from" in table else 128
    stride = max(32, -(-span // most))
    window = hex_tasks({"constant": _WINDOWS[constant], "after": after, "digits": 32})
    conversion = [packed, decimals, after, stride, span // stride + 1]
    return [head, *window, {"Conversion": conversion}]


def _position(decimals: int) -> int:
    """Count the hexadecimal digits before the window that verifies these decimals."""
    return max(0, decimals * 3_321_928_094_887 // 10**12 - 96) // 4
