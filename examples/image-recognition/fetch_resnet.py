"""Writes weights.bin for recognise.c, from timm/resnet18.a1_in1k on huggingface.co or from a folder.

The file has integers and floats of 32 bits, little-endian:

- "resnet18", the side of the network's input, the length to which a picture's shorter side is scaled, the length of
  the names in bytes, and the means and the standard deviations of red, green and blue;
- each convolution, in the order of use: inputs, outputs, side of the kernel, stride, the biases, and the weights by
  row, column, input and output;
- the names of the classes, each ended by a zero byte.
"""

from __future__ import annotations

import argparse
import json
import math
import os
import struct
import sys
from array import array
from collections.abc import Iterator, Sequence
from http.client import HTTPException
from pathlib import Path
from urllib.request import urlopen

MODEL = "timm/resnet18.a1_in1k"
# The model does not name its classes. This one has the same classes, those of ImageNet, and names them.
MODEL_WITH_NAMES = "microsoft/resnet-50"
# A batch norm adds this to each variance.
EPSILON = 1e-5


def download(model: str, file: str) -> bytes:
    hub = os.environ.get("HF_ENDPOINT") or "https://huggingface.co"
    url = f"{hub.rstrip('/')}/{model}/resolve/main/{file}"
    print(f"fetching {url}", file=sys.stderr)
    try:
        with urlopen(url, timeout=300) as response:
            return bytes(response.read())
    except (OSError, HTTPException) as error:
        sys.exit(f"cannot fetch {url}: {error}")


def read(folder: Path | None, file: str) -> bytes:
    return (folder / file).read_bytes() if folder else download(MODEL, file)


class Tensors:
    """The content of a safetensors file."""

    def __init__(self, content: bytes) -> None:
        header_end = 8 + int.from_bytes(content[:8], "little")
        if header_end > len(content):
            raise ValueError("model.safetensors is cut short, or is no safetensors file")
        self.entries = json.loads(content[8:header_end])
        self.data = memoryview(content)[header_end:]

    def shape(self, name: str) -> list[int]:
        return list(self.entries[name]["shape"])

    def floats(self, name: str) -> tuple[float, ...]:
        entry = self.entries[name]
        if entry["dtype"] != "F32":
            raise ValueError(f"{name} has the type {entry['dtype']}, and only F32 is supported")
        start, end = entry["data_offsets"]
        if end > len(self.data):
            raise ValueError("model.safetensors is cut short")
        return struct.unpack(f"<{math.prod(entry['shape'])}f", self.data[start:end])


def layer(tensors: Tensors, name: str, stride: int, factors: Sequence[float], biases: Sequence[float]) -> bytes:
    """Packs a layer, and multiplies the weights of each output by its factor. A linear layer gets a kernel of 1."""
    outputs, inputs, kernel = (*tensors.shape(f"{name}.weight"), 1)[:3]
    weights = tensors.floats(f"{name}.weight")
    places = kernel * kernel
    packed = array("f", biases)
    for place in range(places):
        for channel in range(inputs):
            of_all_outputs = weights[channel * places + place :: inputs * places]
            packed.extend([weight * factor for weight, factor in zip(of_all_outputs, factors)])
    if sys.byteorder == "big":
        packed.byteswap()
    return struct.pack("<4i", inputs, outputs, kernel, stride) + packed.tobytes()


def folded(tensors: Tensors, name: str, norm: str, stride: int) -> bytes:
    """Packs a convolution and the batch norm after it as one layer: the norm only scales and shifts each output."""
    scales, shifts, means, variances = (
        tensors.floats(f"{norm}.{part}") for part in ("weight", "bias", "running_mean", "running_var")
    )
    factors = [scale / math.sqrt(variance + EPSILON) for scale, variance in zip(scales, variances)]
    biases = [shift - mean * factor for shift, mean, factor in zip(shifts, means, factors)]
    return layer(tensors, name, stride, factors, biases)


def layers(tensors: Tensors) -> Iterator[bytes]:
    yield folded(tensors, "conv1", "bn1", stride=2)
    for stage in (1, 2, 3, 4):
        for index in (0, 1):
            block = f"layer{stage}.{index}"
            stride = 2 if stage > 1 and index == 0 else 1
            yield folded(tensors, f"{block}.conv1", f"{block}.bn1", stride)
            yield folded(tensors, f"{block}.conv2", f"{block}.bn2", stride=1)
            if stride > 1:
                yield folded(tensors, f"{block}.downsample.0", f"{block}.downsample.1", stride)
    biases = tensors.floats("fc.bias")
    yield layer(tensors, "fc", stride=1, factors=[1.0] * len(biases), biases=biases)


def imagenet_names() -> list[str]:
    """Returns the first of the names of each class."""
    labels = json.loads(download(MODEL_WITH_NAMES, "config.json"))["id2label"]
    return [labels[str(number)].split(",")[0] for number in range(len(labels))]


def convert(folder: Path | None) -> bytes:
    config = json.loads(read(folder, "config.json"))
    picture = config["pretrained_cfg"]
    _, height, width = picture["input_size"]
    if config["architecture"] != "resnet18":
        raise ValueError(f"it is a {config['architecture']}, and recognise.c computes a resnet18")
    if (picture["interpolation"], picture["crop_mode"], height) != ("bicubic", "center", width):
        raise ValueError("recognise.c scales only by bicubic interpolation, and cuts out only a square in the centre")
    tensors = Tensors(read(folder, "model.safetensors"))
    names = config.get("label_names") or imagenet_names()
    classes = tensors.shape("fc.bias")[0]
    if len(names) != classes:
        raise ValueError(f"it has {classes} classes and {len(names)} names: list them as label_names in config.json")
    text = "".join(f"{name}\0" for name in names).encode()
    scaled_side = math.floor(width / picture["crop_pct"])
    header = struct.pack("<8s3i6f", b"resnet18", width, scaled_side, len(text), *picture["mean"], *picture["std"])
    return b"".join([header, *layers(tensors), text])


def main() -> None:
    parser = argparse.ArgumentParser(description=f"Writes weights.bin, from {MODEL} on huggingface.co or HF_ENDPOINT.")
    parser.add_argument(
        "folder",
        type=Path,
        nargs="?",
        help="take config.json and model.safetensors from this folder; "
        "the names of the classes are still fetched, unless config.json lists them as label_names",
    )
    folder = parser.parse_args().folder
    try:
        size = Path("weights.bin").write_bytes(convert(folder))
    except KeyError as error:
        sys.exit(f"cannot convert {folder or MODEL}: it lacks {error}, which a ResNet-18 of timm has")
    except (OSError, ValueError, struct.error) as error:
        sys.exit(f"cannot convert {folder or MODEL}: {error}")
    print(f"wrote weights.bin, {size:,} bytes", file=sys.stderr)


if __name__ == "__main__":
    main()
