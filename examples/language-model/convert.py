"""Turns a GPT-2 model and its tokenizer into weights.bin, the file that model.c reads.

The file has these parts, without padding. Numbers are little-endian integers or floats of 32 bits.

- "GPT2INT8"; the numbers of layers and heads, the width, the numbers of positions, tokens and merges; the token that
  ends a text; the epsilon of the norms
- a byte for each code point below CODE_POINTS: its class
- the token of each byte
- the merges, in order: the left, the right and the joined token
- where the text of each token begins, and where the last one ends; then the texts
- the middle of each column of the embeddings, the spread of each, and the matrix (embeddings - middles) / spreads
- the embeddings of the positions
- for each layer twice, for attention and network: a norm (gains, biases) and two linear maps (matrix, biases)
- the final norm

A matrix has a row of signed bytes for each output, and then the scale of each row.
"""

from __future__ import annotations

import argparse
import json
import math
import os
import shutil
import struct
import sys
import tempfile
import unicodedata
import urllib.request
from array import array
from collections.abc import Iterable, Iterator, Sequence
from http.client import HTTPException
from itertools import accumulate
from pathlib import Path
from typing import BinaryIO

MODEL = "distilbert/distilgpt2"
FILES = ["config.json", "vocab.json", "merges.txt", "model.safetensors"]
DOWNLOAD_TIMEOUT_S = 300
# These are the same in model.c.
CODE_POINTS = 0x40000
BLOCK = 64
OTHER, LETTER, NUMBER, SPACE = range(4)
# model.c computes what these settings of config.json describe. They are also the defaults.
SETTINGS = {
    "model_type": "gpt2",
    "activation_function": "gelu_new",
    "scale_attn_weights": True,
    "scale_attn_by_inverse_layer_idx": False,
    "tie_word_embeddings": True,
}


class Tensors:
    """Reads tensors of 32-bit floats from a file in the safetensors format."""

    def __init__(self, file: BinaryIO) -> None:
        length = int.from_bytes(file.read(8), "little")
        if length > os.fstat(file.fileno()).st_size:
            raise ValueError("model.safetensors is not in the safetensors format")
        self.entries = {name.removeprefix("transformer."): entry for name, entry in json.loads(file.read(length)).items()}
        self.file = file
        self.start = file.tell()

    def read(self, name: str, *shape: int) -> array[float]:
        entry = self.entries.get(name)
        if entry is None or entry["dtype"] != "F32" or entry["shape"] != list(shape):
            raise ValueError(f"model.safetensors has no tensor {name} of 32-bit floats with the shape {list(shape)}")
        self.file.seek(self.start + entry["data_offsets"][0])
        values = array("f", self.file.read(4 * math.prod(shape)))
        if len(values) != math.prod(shape):
            raise ValueError("model.safetensors is cut short")
        return values


def download(folder: Path) -> None:
    endpoint = (os.environ.get("HF_ENDPOINT") or "https://huggingface.co").rstrip("/")
    for name in FILES:
        address = f"{endpoint}/{MODEL}/resolve/main/{name}"
        print(f"fetching {address}", file=sys.stderr)
        with urllib.request.urlopen(address, timeout=DOWNLOAD_TIMEOUT_S) as response, (folder / name).open("wb") as file:
            shutil.copyfileobj(response, file)


def character_class(character: str) -> int:
    """Uses Unicode 3.2, which every Python contains, so that the file's digest does not depend on Python's version."""
    if character.isspace() and character not in "\x1c\x1d\x1e\x1f":
        return SPACE
    return {"L": LETTER, "N": NUMBER}.get(unicodedata.ucd_3_2_0.category(character)[0], OTHER)


def byte_characters() -> list[str]:
    """The character that stands for each byte in vocab.json: a visible one for itself, the others from U+0100 on."""
    substitutes = iter(range(256, 512))
    return [chr(byte if chr(byte).isprintable() and byte != ord(" ") else next(substitutes)) for byte in range(256)]


def integers(values: Iterable[int]) -> bytes:
    return array("i", values).tobytes()


def tokenizer(vocabulary: dict[str, int], merges: list[list[str]]) -> Iterator[bytes]:
    yield bytes(character_class(chr(code)) for code in range(CODE_POINTS))
    characters = byte_characters()
    yield integers(vocabulary[character] for character in characters)
    yield integers(vocabulary[text] for left, right in merges for text in (left, right, left + right))
    byte_of = {character: byte for byte, character in enumerate(characters)}
    texts = [bytes(byte_of[character] for character in text) for text in sorted(vocabulary, key=vocabulary.__getitem__)]
    yield integers(accumulate(map(len, texts), initial=0))
    yield b"".join(texts)


def matrix(rows: Iterable[Sequence[float]]) -> Iterator[bytes]:
    """Scales each row so that its largest weight is 127 or -127, and rounds it."""
    scales = array("f")
    for row in rows:
        scale = max(map(abs, row)) / 127 or 1.0
        scales.append(scale)
        yield array("b", [round(weight / scale) for weight in row]).tobytes()
    yield scales.tobytes()


def embeddings(values: array[float], width: int) -> Iterator[bytes]:
    """Stretches each column to the range from -1 to 1 before rounding.

    A few columns vary little and meet very large inputs. Rounded like the others, they change every tenth token.
    """
    ranges = [(min(column), max(column)) for column in (values[index::width] for index in range(width))]
    middles = [(high + low) / 2 for low, high in ranges]
    spreads = [(high - low) / 2 or 1.0 for low, high in ranges]
    yield array("f", middles + spreads).tobytes()
    rows = (values[start : start + width] for start in range(0, len(values), width))
    yield from matrix([(value - middle) / spread for value, middle, spread in zip(row, middles, spreads)] for row in rows)


def norm(tensors: Tensors, name: str, width: int) -> Iterator[bytes]:
    yield tensors.read(f"{name}.weight", width).tobytes()
    yield tensors.read(f"{name}.bias", width).tobytes()


def linear(tensors: Tensors, name: str, inputs: int, outputs: int) -> Iterator[bytes]:
    weights = tensors.read(f"{name}.weight", inputs, outputs)
    yield from matrix(weights[output::outputs] for output in range(outputs))
    yield tensors.read(f"{name}.bias", outputs).tobytes()


def convert(folder: Path) -> Iterator[bytes]:
    """Yields the parts of the file."""
    config = json.loads((folder / "config.json").read_bytes())
    for key, value in SETTINGS.items():
        if config.get(key, value) != value:
            raise ValueError(f"{key} in config.json is {json.dumps(config[key])}, and model.c needs {json.dumps(value)}")
    layers, heads, width, positions = (config[key] for key in ("n_layer", "n_head", "n_embd", "n_positions"))
    if width % BLOCK or width % heads:
        raise ValueError(f"n_embd in config.json must be a multiple of {BLOCK} and of n_head")
    vocabulary = json.loads((folder / "vocab.json").read_bytes())
    lines = (folder / "merges.txt").read_text(encoding="utf-8").splitlines()
    merges = [line.split(" ") for line in lines if line and not line.startswith("#version")]

    sizes = layers, heads, width, positions, len(vocabulary), len(merges)
    yield struct.pack("<8s7if", b"GPT2INT8", *sizes, config["eos_token_id"], config["layer_norm_epsilon"])
    yield from tokenizer(vocabulary, merges)
    with (folder / "model.safetensors").open("rb") as file:
        tensors = Tensors(file)
        yield from embeddings(tensors.read("wte.weight", len(vocabulary), width), width)
        yield tensors.read("wpe.weight", positions, width).tobytes()
        for layer in range(layers):
            yield from norm(tensors, f"h.{layer}.ln_1", width)
            yield from linear(tensors, f"h.{layer}.attn.c_attn", width, 3 * width)
            yield from linear(tensors, f"h.{layer}.attn.c_proj", width, width)
            yield from norm(tensors, f"h.{layer}.ln_2", width)
            yield from linear(tensors, f"h.{layer}.mlp.c_fc", width, 4 * width)
            yield from linear(tensors, f"h.{layer}.mlp.c_proj", 4 * width, width)
        yield from norm(tensors, "ln_f", width)


def main() -> None:
    parser = argparse.ArgumentParser(description="Turns a GPT-2 model into weights.bin, with weights of 8 bits.")
    default = f"{MODEL}, fetched from huggingface.co or from HF_ENDPOINT"
    parser.add_argument("folder", nargs="?", type=Path, help=f"a folder with {', '.join(FILES)} (default: {default})")
    folder = parser.parse_args().folder
    partial = Path("weights.partial")
    try:
        with tempfile.TemporaryDirectory() as downloads, partial.open("wb") as file:
            if folder is None:
                folder = Path(downloads)
                download(folder)
            print("converting", file=sys.stderr)
            file.writelines(convert(folder))
        print(f"wrote weights.bin, {partial.replace('weights.bin').stat().st_size:,} bytes", file=sys.stderr)
    except KeyError as error:
        sys.exit(f"convert.py: the model's files lack the entry {error}")
    except (OSError, HTTPException, ValueError) as error:
        sys.exit(f"convert.py: {error}")
    finally:
        partial.unlink(missing_ok=True)


if __name__ == "__main__":
    main()
