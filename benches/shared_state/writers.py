"""One owner that writes to Quorate, and one that writes fenced transactions to etcd. Each has one batch under way at a time."""

import importlib
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from quorate import Cluster

#: The largest batch of the Python client.
STREAM_BATCH = 1024
KEYS = [f"rate/tile-{number}" for number in range(STREAM_BATCH)]
_FENCE = b"owner"


def _value(number: int) -> str:
    return f"{number:032}"


def _rate(write_next: Callable[[int], int], finish: Callable[[], object], seconds: float) -> float:
    """`write_next` takes the number of writes so far, and returns how many it has made."""
    count = 0
    began = time.perf_counter()
    while time.perf_counter() - began < seconds:
        count += write_next(count)
    finish()
    return count / (time.perf_counter() - began)


def on_quorate(cluster: Cluster, batch: int, seconds: float) -> float:
    """Waits for each batch, except for those of a stream."""
    with cluster.join("rate/", name="writer") as me:

        def flush() -> None:
            if refused := me.flush():
                raise refused[0].error()

        def write_next(count: int) -> int:
            for number in range(count, count + batch):
                me.put(KEYS[number % len(KEYS)], _value(number), wait=batch == 1)
            if 1 < batch < STREAM_BATCH:
                flush()
            return batch

        rate = _rate(write_next, flush, seconds)
        if me.state != {value.key: value.value for value in cluster.values("rate/")}:
            raise RuntimeError("the owner's state is not the agreed one")
        return rate


class EtcdWriter:
    """Each transaction tests that the owner's key is still the one that it has created, as holders of etcd's locks do."""

    def __init__(self, address: str, folder: Path) -> None:
        generate = ["protoc", f"-I{Path(__file__).parent}", f"--python_out={folder}", f"--grpc_python_out={folder}", "etcd.proto"]
        if importlib.import_module("grpc_tools.protoc").main(generate):
            raise RuntimeError("etcd.proto does not compile")
        sys.path.insert(0, str(folder))
        self._messages = importlib.import_module("etcd_pb2")
        channel = importlib.import_module("grpc").insecure_channel(address, options=[("grpc.enable_http_proxy", 0)])
        self._store = importlib.import_module("etcd_pb2_grpc").KVStub(channel)
        self._revision = self._store.Put(self._messages.PutRequest(key=_FENCE, value=b"writer")).header.revision
        if self._store.Txn(self._transaction(0, 1, self._revision + 1)).succeeded:
            raise RuntimeError("etcd takes a write of another owner")

    def _transaction(self, first: int, batch: int, revision: int) -> Any:
        transaction = self._messages.TxnRequest()
        transaction.compare.add(target=1, key=_FENCE, create_revision=revision)
        for number in range(first, first + batch):
            put = transaction.success.add().request_put
            put.key = KEYS[number % len(KEYS)].encode()
            put.value = _value(number).encode()
        return transaction

    def rate(self, batch: int, seconds: float) -> float:
        """In a stream, the next transaction is built while the last one is under way."""
        under_way: list[Any] = []

        def check(answer: Any) -> None:
            if not answer.succeeded:
                raise RuntimeError("a transaction has failed")

        def finish() -> None:
            if under_way:
                check(under_way.pop().result())

        def write_next(count: int) -> int:
            transaction = self._transaction(count, batch, self._revision)
            if batch < STREAM_BATCH:
                check(self._store.Txn(transaction))
            else:
                finish()
                under_way.append(self._store.Txn.future(transaction))
            return batch

        return _rate(write_next, finish, seconds)
