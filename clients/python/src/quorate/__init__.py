"""A client of a Quorate cluster, which it reaches through quorate-gateway: `Cluster`, and `AsyncCluster` for asyncio.

    with Cluster() as cluster:  # three workers on this machine; or Cluster(address)
        print(cluster.map(f, range(1000)).result().values)

Each answer was signed by a majority of the cluster's workers. `Result.save` writes the certificate, which anybody can check offline.
Where the gateway cannot be reached, there is an `OSError`.
"""

from ._answers.answer import Answer, Answers
from ._asyncio import AsyncCluster, AsyncJob, AsyncResult
from ._blocking import Cluster, Job, Result
from ._errors import (
    AnswerError,
    CallError,
    CannotSendError,
    LockLostError,
    NotOwnerError,
    QuorateError,
)
from ._expressions import from_sympy
from ._outcome import Conclusion, Dissenter, LongValue, Run
from ._participation.locks import AsyncLock, Lock
from ._participation.participants import AsyncParticipant, Participant
from ._participation.prefix import Keys, OwnershipChange, RefusedWrite, SharedState
from ._progress import Search
from ._questions import AsyncReply, Reply
from ._rules import Change, Deletion, Snapshot, Value

__all__ = [
    "Answer",
    "AnswerError",
    "Answers",
    "AsyncCluster",
    "AsyncJob",
    "AsyncLock",
    "AsyncParticipant",
    "AsyncReply",
    "AsyncResult",
    "CallError",
    "CannotSendError",
    "Change",
    "Cluster",
    "Conclusion",
    "Deletion",
    "Dissenter",
    "Job",
    "Keys",
    "Lock",
    "LockLostError",
    "LongValue",
    "NotOwnerError",
    "OwnershipChange",
    "Participant",
    "QuorateError",
    "RefusedWrite",
    "Reply",
    "Result",
    "Run",
    "Search",
    "SharedState",
    "Snapshot",
    "Value",
    "from_sympy",
]
