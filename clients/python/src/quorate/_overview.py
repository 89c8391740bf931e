"""Shows a job and a cluster at a prompt and in a notebook. No display has the key, and none raises an error."""

from __future__ import annotations

from collections.abc import Coroutine
from typing import Any, TypeVar
from urllib.parse import urlsplit

from ._display import card, visible
from ._errors import QuorateError
from ._following import Follower
from ._outcome import Conclusion
from ._progress import Progress
from ._rules import Gateway
from ._session import Session
from ._waiting import BlockingConnection, complete

T = TypeVar("T")
Facts = list[tuple[str, str]]

#: A display waits so long for the gateway.
_LOOK_S = 2.0
_NAMED_WORKERS_MAX = 8
_NO_WORD = "the cluster does not answer"


def _look(rule: Coroutine[Any, Any, T]) -> T | str:
    """Returns the reason if there is no answer."""
    try:
        return complete(rule)
    except QuorateError as error:
        return str(error)
    except (OSError, ValueError):
        return _NO_WORD


def _hurried(gateway: Gateway) -> Gateway:
    return gateway.over(BlockingConnection(_LOOK_S))


def _line(title: str, facts: Facts) -> str:
    return visible(f"<{title}: {'; '.join(text for name, text in facts)}>")


class ShownJob:
    """`repr` says what is known without asking, because debuggers and logs call it. IPython gets the present state."""

    gateway: Gateway
    id: str
    _follower: Follower

    def _title(self) -> str:
        return " ".join(filter(None, [self._follower.progress.name, "job", self.id]))

    def _state(self, *, asks: bool) -> tuple[str, str]:
        """In words, and as a kind of conclusion."""
        follower = self._follower
        if follower.ending is not None:
            conclusion = Conclusion.of(follower.ending.report)
            return conclusion._headline(), conclusion._colour_kind()
        if not asks:
            return "over, and `result()` fetches what came out" if follower.is_over else "`result()` waits for it", "value"
        status = _look(_hurried(self.gateway).status(self.id))
        if isinstance(status, str):
            return status, "undecided"
        if status.get("conclusion"):
            conclusion = Conclusion.of(status)
            return conclusion._headline(), conclusion._colour_kind()
        follower.note_status(status)
        progress = Progress("", 0, "tasks")
        progress.note(status["progress"], counts_tasks=True)
        state = "paused" if status["progress"].get("paused") else status["progress"]["state"]
        return f"{state}: {progress.describe()}", "value"

    def __repr__(self) -> str:
        return _line(self._title(), [("state", self._state(asks=False)[0])])

    def _repr_pretty_(self, printer: Any, _is_cycle: bool) -> None:
        facts = [("state", self._state(asks=True)[0])]
        printer.text(_line(self._title(), facts))

    def _repr_html_(self) -> str:
        state, kind = self._state(asks=True)
        return card([("job", f"{self._follower.progress.name} {self.id}".strip()), ("state", state)], {"state": kind})


class ShownCluster:
    """As for a job, only IPython's displays ask the gateway."""

    _session: Session

    def _place(self) -> Facts:
        gateway = self._session.gateway
        parts = urlsplit(gateway.address)
        facts = [("cluster", f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{parts.path}")]
        if local := gateway.local:
            facts.append(("state", f"{_workers(local.workers)} on this machine" if local.close.alive else "it has ended"))
        return facts

    def _facts(self) -> Facts:
        gateway = self._session.gateway
        # The gateway's list may be older than a local cluster's workers.
        if gateway.local:
            return self._place()
        workers = _look(_hurried(gateway).list("workers"))
        if isinstance(workers, str):
            return [*self._place(), ("state", workers)]
        names = sorted(worker["name"] for worker in workers if worker.get("connected", True))
        listed = ", ".join(names[:_NAMED_WORKERS_MAX]) + (", …" if len(names) > _NAMED_WORKERS_MAX else "")
        return [*self._place(), ("workers", f"{_workers(len(names))} connected" + (f": {listed}" if names else ""))]

    def __repr__(self) -> str:
        return _line(type(self).__name__, self._place())

    def _repr_pretty_(self, printer: Any, _is_cycle: bool) -> None:
        printer.text(_line(type(self).__name__, self._facts()))

    def _repr_html_(self) -> str:
        return card(self._facts(), {})


def _workers(count: int) -> str:
    return "1 worker" if count == 1 else f"{count:,} workers"
