"""A client of a Quorate cluster, which it reaches through quorate-gateway: `Cluster`, and `AsyncCluster` for asyncio.

    with Cluster() as cluster:  # three workers on this machine; or Cluster(address)
        print(cluster.map(f, range(1000)).result().values)

Each answer was signed by a majority of the cluster's workers. `Result.save` writes the certificate, which anybody can check offline.
Where the gateway cannot be reached, there is an `OSError`.
"""

from ._asyncio import AsyncCluster, AsyncJob, AsyncResult
from ._blocking import Cluster, Job, Result
from ._errors import CallError, CannotSendError, QuorateError
from ._outcome import Conclusion, Dissenter, LongValue, Run
from ._progress import Search
from ._rules import Change, Deletion, Snapshot, Value

__all__ = [
    "AsyncCluster",
    "AsyncJob",
    "AsyncResult",
    "CallError",
    "CannotSendError",
    "Change",
    "Cluster",
    "Conclusion",
    "Deletion",
    "Dissenter",
    "Job",
    "LongValue",
    "QuorateError",
    "Result",
    "Run",
    "Search",
    "Snapshot",
    "Value",
]
