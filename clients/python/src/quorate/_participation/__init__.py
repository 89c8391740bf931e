"""Locks and shards: what a process holds as long as it sends heartbeats.

Threads do all the talking, for both clients, so a busy loop of asyncio delays no heartbeat. A caller only changes the shared state and
waits for a condition, which `monitor` lets it do in either way.
"""
