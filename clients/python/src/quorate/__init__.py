"""A client of a Quorate cluster, which it reaches through quorate-gateway: `Cluster`, and `AsyncCluster` for asyncio.

Each answer was signed by a majority of the cluster's workers. `Result.save` writes the certificate, which anybody can check offline.
Where the gateway cannot be reached, there is an `OSError`.
"""

from ._asyncio import AsyncCluster, AsyncJob, AsyncResult
from ._blocking import Cluster, Job, Result
from ._rules import Change, Conclusion, Deletion, QuorateError, Snapshot, Value

__all__ = [
    "AsyncCluster",
    "AsyncJob",
    "AsyncResult",
    "Change",
    "Cluster",
    "Conclusion",
    "Deletion",
    "Job",
    "QuorateError",
    "Result",
    "Snapshot",
    "Value",
]
