"""The changes that lead from a cluster's first key to the key that signed a certificate."""

from typing import Any

from .digests import derive
from .encoding import demand, encode
from .signatures import signed

CHANGES_MAX = 1024
VOTERS_MAX = 32


def check_change(change: list[Any]) -> tuple[bytes, bytes]:
    """Check the signatures on one change, and return its old and its new key."""
    succession, old_signature, new_signature, approvals = change
    old, new, voters = succession
    are_numbers = all(type(voter) is int and voter >= 0 for voter in voters)
    demand(are_numbers and len(voters) <= VOTERS_MAX, "the voters on a change of the key are malformed")
    demand(voters == sorted(set(voters)) and approvals == sorted(approvals), "the voters on a change of the key are out of order")
    numbers = {int.from_bytes(signer[:8], "big") for signer, _ in approvals}
    are_voters = len(numbers) == len(approvals) and numbers <= set(voters)
    demand(are_voters, "a stranger approves a change of the key, or a voter approves it twice")
    to_sign = derive("key change", encode(succession))
    for signer, signature in [(old, old_signature), (new, new_signature), *approvals]:
        demand(signed(signer, signature, to_sign), "a signature on a change of the key is wrong")
    demand(not voters or 2 * len(numbers) > len(voters), "a change of the key lacks a majority of the voters")
    return old, new


def retired_keys(changes: list[Any], coordinator: bytes) -> list[bytes]:
    """Check that the changes lead to the coordinator's key, and return the earlier keys, the oldest first."""
    demand(1 <= len(changes) <= CHANGES_MAX, "there is no change of the key, or there are too many")
    steps = [check_change(change) for change in changes]
    retired = [old for old, _ in steps]
    keys = [*retired, coordinator]
    demand([new for _, new in steps] == keys[1:], "the changes of the key do not lead to the coordinator")
    demand(len(set(keys)) == len(keys), "a change of the key returns to an earlier key")
    return retired


def describe_signer(coordinator: bytes, retired: list[bytes], trusted: set[bytes]) -> str:
    """Name the key that signed, its predecessors, and how far the reader's trust reaches."""
    text = f"{'trusted ' * (coordinator in trusted)}coordinator {coordinator.hex()}"
    if retired:
        text += "; the cluster changed its key, and has retired " + ", ".join(key.hex() for key in retired)
    earlier = [key for key in retired if key in trusted]
    if earlier and coordinator not in trusted:
        text += (
            f"; you trust only the retired key {earlier[-1].hex()}, and a thief of a retired key can forge a change: "
            "ask the cluster's owner for the new key, and name it with --trust"
        )
    return text
