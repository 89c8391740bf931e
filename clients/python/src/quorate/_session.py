"""What both clients do beside asking the gateway: they start and end a local cluster, and turn functions into jobs."""

from __future__ import annotations

import itertools
import weakref
from contextlib import suppress

from ._calls import Calls, Options
from ._errors import QuorateError
from ._executor import BatchingExecutor
from ._expressions import Expression, SymbolValues
from ._following import Follower
from ._local import LocalCluster
from ._questions import Asked
from ._rules import (
    Connection,
    Gateway,
)
from ._waiting import BlockingConnection, complete

_LOCAL_WORKERS = 3
#: A local cluster that ends copies the files of at most this many questions: the last ones whose answers are still in use.
_KEPT_QUESTIONS_MAX = 50


class Session:
    """What both clients hold: the way to a gateway, and the local cluster if there is one."""

    def __init__(self, connection: Connection, address: str | None, key: str | None, workers: int | None, *, liar: bool) -> None:
        local = None
        if address is None:
            if key is not None:
                raise ValueError("a key needs an address")
            local = LocalCluster(_LOCAL_WORKERS if workers is None else workers, liar=liar)
            address = local.address
        elif workers is not None or liar:
            raise ValueError("`workers` and `liar` are for a local cluster, which has no address")
        self.address = address
        self.gateway = Gateway(connection, address, key, local)
        self._blocking_gateway = self.gateway.over(BlockingConnection())
        self._followers: weakref.WeakSet[Follower] = weakref.WeakSet()
        self._questions: weakref.WeakValueDictionary[int, Follower] = weakref.WeakValueDictionary()
        self._question_numbers = itertools.count()

    async def ask(self, kind: type[Asked], expression: Expression, work: int | None, digits: int | None, values: SymbolValues) -> Asked:
        reply = await self.gateway.ask(expression, work, digits, values)
        follower = None
        if "job" in reply:
            follower = self._questions[next(self._question_numbers)] = Follower(self.gateway, reply["job"])
            follower.is_answered = True
        return kind._of(reply, digits, follower)

    def follow(self, job: str) -> Follower:
        return self._known(Follower(self.gateway, job))

    async def call(self, calls: Calls) -> Follower:
        return self._known(await Follower.submit(self.gateway, calls))

    def executor(self, options: Options) -> BatchingExecutor:
        return BatchingExecutor(self._blocking_gateway, options)

    def _known(self, follower: Follower) -> Follower:
        self._followers.add(follower)
        return follower

    def close(self) -> None:
        """Ends the local cluster, once the results that are still in use have copied their files. Blocks."""
        local = self.gateway.local
        if local is None:
            return
        try:
            for follower in [*self._followers, *list(self._questions.values())[-_KEPT_QUESTIONS_MAX:]]:
                with suppress(OSError, QuorateError):
                    complete(follower.keep(self._blocking_gateway))
        finally:
            local.close()
