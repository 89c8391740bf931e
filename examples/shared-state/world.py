"""Plays the Game of Life together with other processes. Each row of the world is a key, and only the row's owner advances it."""

from __future__ import annotations

import argparse
import json
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass

from quorate import Cluster, NotOwnerError, Participant

ROWS = 12
COLUMNS = 24
GLIDER = [".#", "..#", "###"]
KEYS = [f"world/row-{number}" for number in range(ROWS)]


@dataclass(frozen=True)
class Row:
    generation: int
    cells: str
    #: A neighbour may be one generation behind, and then needs these.
    previous_cells: str

    def cells_in(self, generation: int) -> str:
        return self.cells if generation == self.generation else self.previous_cells


def read_world(state: Mapping[str, str]) -> list[Row]:
    """A row that nobody has written is as in generation 0."""
    first = [Row(0, cells.ljust(COLUMNS, "."), "") for cells in GLIDER + [""] * (ROWS - len(GLIDER))]
    return [Row(**json.loads(state[key])) if key in state else row for key, row in zip(KEYS, first)]


def advanced(world: list[Row], number: int) -> Row | None:
    """The next generation of a row, or None while a neighbour is behind it. The world's edges are joined."""
    row = world[number]
    band = [world[(number + offset) % ROWS] for offset in (-1, 0, 1)]
    if any(neighbour.generation < row.generation for neighbour in band):
        return None
    lines = [neighbour.cells_in(row.generation) for neighbour in band]
    cells = ""
    for column, cell in enumerate(row.cells):
        alive = sum(line[(column + offset) % COLUMNS] == "#" for line in lines for offset in (-1, 0, 1))
        cells += "#" if alive == 3 or (alive == 4 and cell == "#") else "."
    return Row(row.generation + 1, cells, row.cells)


def advance_own_rows(me: Participant, last_generation: int) -> None:
    epoch = me.epoch
    state = me.state.copy()
    world = read_world(state)
    for number, key in enumerate(KEYS):
        row = advanced(world, number)
        if row is not None and row.generation <= last_generation and me.owns(key):
            try:
                me.put(key, json.dumps(asdict(row)), wait=False, epoch=epoch)
            except NotOwnerError:
                print(f"{key} has just got another owner", flush=True)
    for refused in me.flush():
        print(f"{refused.key} was not written: {refused.reason}", flush=True)
    me.wait_for(lambda: me.state != state, timeout=0.2)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("address")
    parser.add_argument("name")
    parser.add_argument("--generations", type=int, default=1000)
    parser.add_argument("--pause", type=float, default=0.05, help="the seconds between two steps")
    arguments = parser.parse_args()

    with Cluster(arguments.address).join("world/", name=arguments.name, rejoin=True) as me:
        shown = -1
        while shown < arguments.generations:
            if change := me.next_change(timeout=0):
                gained = sum(key in change.gained for key in KEYS)
                lost = sum(key in change.lost for key in KEYS)
                print(f"{me.name} gains {gained} rows, and loses {lost}", flush=True)
            advance_own_rows(me, arguments.generations)
            world = read_world(me.state.copy())
            generation = min(row.generation for row in world)
            if generation > shown and all(row.generation <= generation + 1 for row in world):
                shown = generation
                print(f"generation {generation}", *(row.cells_in(generation) for row in world), sep="\n", flush=True)
            time.sleep(arguments.pause)


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()
