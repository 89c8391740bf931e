"""Runs the example with a small network made from a seed, and compares it with an inference in plain Python."""

from __future__ import annotations

import json
import math
import random
import re
import shlex
import struct
import subprocess
import unittest
from operator import mul
from pathlib import Path

from harness import LONG_TESTS, ExampleTest

JOB = "recognise-pictures.toml"
# The network halves this side to 18, 9, 5, 3 and 2, so both even and odd sides occur.
SIDE = 36
CROP = 0.875
MEAN, DEVIATION = (0.5, 0.4, 0.3), (0.2, 0.25, 0.3)
# The channels of the four stages. Most do not fill a whole number of vectors.
WIDTHS = (5, 8, 10, 19)
NAMES = [f"thing-{letter}" for letter in "abcdefghijkl"]

Plane = list[list[float]]
# The shape and the values of each tensor, by name.
Model = dict[str, tuple[list[int], list[float]]]


def seeded_model(seed: int) -> Model:
    generator = random.Random(seed)
    model: Model = {}

    def add(name: str, shape: list[int], low: float, high: float) -> None:
        model[name] = shape, [generator.uniform(low, high) for _ in range(math.prod(shape))]

    def add_convolution(name: str, norm: str, inputs: int, outputs: int, kernel: int) -> None:
        # Small weights and variances, so that the norm's epsilon matters.
        bound = 0.02 / math.sqrt(inputs * kernel * kernel)
        add(f"{name}.weight", [outputs, inputs, kernel, kernel], -bound, bound)
        add(f"{norm}.running_mean", [outputs], -0.002, 0.002)
        add(f"{norm}.running_var", [outputs], 0.00005, 0.0002)
        add(f"{norm}.weight", [outputs], 0.7, 1.3)
        add(f"{norm}.bias", [outputs], -0.2, 0.2)

    add_convolution("conv1", "bn1", 3, WIDTHS[0], 7)
    inputs = WIDTHS[0]
    for stage, width in enumerate(WIDTHS, start=1):
        if stage > 1:
            add_convolution(f"layer{stage}.0.downsample.0", f"layer{stage}.0.downsample.1", inputs, width, 1)
        for block, number in (0, 1), (0, 2), (1, 1), (1, 2):
            add_convolution(f"layer{stage}.{block}.conv{number}", f"layer{stage}.{block}.bn{number}", inputs, width, 3)
            inputs = width
    add("fc.weight", [len(NAMES), inputs], -0.3, 0.3)
    add("fc.bias", [len(NAMES)], -0.5, 0.5)
    return model


def write_model(folder: Path, model: Model, **settings: object) -> None:
    """Writes the model as timm publishes one. `settings` go into its config.json."""
    entries, data = {}, b""
    for name, (shape, values) in model.items():
        entries[name] = {"dtype": "F32", "shape": shape, "data_offsets": [len(data), len(data) + 4 * len(values)]}
        data += struct.pack(f"<{len(values)}f", *values)
    header = json.dumps(entries).encode()
    picture = {
        "input_size": [3, SIDE, SIDE],
        "interpolation": "bicubic",
        "crop_mode": "center",
        "crop_pct": CROP,
        "mean": MEAN,
        "std": DEVIATION,
    }
    folder.mkdir(parents=True)
    (folder / "model.safetensors").write_bytes(struct.pack("<Q", len(header)) + header + data)
    (folder / "config.json").write_text(json.dumps({"architecture": "resnet18", "pretrained_cfg": picture} | settings))


def write_picture(file: Path, width: int, height: int, brightest: int) -> list[Plane]:
    """Writes a PPM file of random black and bright tiles. Returns its red, green and blue, from 0 to 1."""
    generator = random.Random(file.name)
    tiles = [[generator.choices((0, brightest), k=width) for _ in range(height)] for _ in range(3)]
    colours = bytes(plane[y // 5][x // 3] for y in range(height) for x in range(width) for plane in tiles)
    file.parent.mkdir(exist_ok=True)
    file.write_bytes(f"P6\n# 1 comment\n{width} {height}\n{brightest}\n".encode() + colours)
    return [[[plane[y // 5][x // 3] / brightest for x in range(width)] for y in range(height)] for plane in tiles]


def cubic(distance: float) -> float:
    if distance < 1:
        return 1.5 * distance**3 - 2.5 * distance**2 + 1
    return -0.5 * distance**3 + 2.5 * distance**2 - 4 * distance + 2 if distance < 2 else 0


def scale_rows(plane: Plane, length: int) -> Plane:
    """Scales each row to `length`, and keeps its middle. Returns the result by columns."""
    step = len(plane[0]) / length
    start = round((length - SIDE) / 2)
    columns = []
    for new in range(start, start + SIDE):
        weights = [cubic(abs(old + 0.5 - (new + 0.5) * step) / max(step, 1)) for old in range(len(plane[0]))]
        columns.append([sum(map(mul, weights, row)) / sum(weights) for row in plane])
    return columns


def network_input(picture: list[Plane]) -> list[Plane]:
    sides = len(picture[0]), len(picture[0][0])
    height, width = (side * int(SIDE / CROP) // min(sides) for side in sides)
    scaled = [scale_rows(scale_rows(plane, width), height) for plane in picture]
    return [
        [[(min(max(value, 0), 1) - mean) / deviation for value in row] for row in plane]
        for plane, mean, deviation in zip(scaled, MEAN, DEVIATION)
    ]


def patches(planes: list[Plane], kernel: int, stride: int, padding: float) -> list[list[list[float]]]:
    """Returns the values under the kernel, for each row and column at which it stops."""
    stops, offsets = range(0, len(planes[0]), stride), range(-(kernel // 2), kernel // 2 + 1)

    def value(plane: Plane, y: int, x: int) -> float:
        return plane[y][x] if 0 <= y < len(plane) and 0 <= x < len(plane) else padding

    return [
        [[value(plane, y + dy, x + dx) for plane in planes for dy in offsets for dx in offsets] for x in stops]
        for y in stops
    ]


def convolve_and_normalise(model: Model, name: str, norm: str, planes: list[Plane], stride: int) -> list[Plane]:
    (outputs, _, kernel, _), weights = model[f"{name}.weight"]
    rows, count = patches(planes, kernel, stride, 0), len(weights) // outputs
    result = []
    for output in range(outputs):
        own = weights[output * count : (output + 1) * count]
        mean, variance, scale, shift = (
            model[f"{norm}.{part}"][1][output] for part in ("running_mean", "running_var", "weight", "bias")
        )
        sums = [[sum(map(mul, own, patch)) for patch in row] for row in rows]
        result.append([[(value - mean) / math.sqrt(variance + 1e-5) * scale + shift for value in row] for row in sums])
    return result


def rectified_sum(*images: list[Plane]) -> list[Plane]:
    return [[[max(sum(values), 0) for values in zip(*rows)] for rows in zip(*planes)] for planes in zip(*images)]


def percentages(model: Model, picture: list[Plane]) -> list[float]:
    """Returns the probability of each class. Unlike the example, it keeps the batch norms as steps of their own."""
    planes = rectified_sum(convolve_and_normalise(model, "conv1", "bn1", network_input(picture), 2))
    planes = [[[max(patch) for patch in row] for row in patches([plane], 3, 2, -math.inf)] for plane in planes]
    for block in (f"layer{stage}.{index}" for stage in range(1, 5) for index in range(2)):
        halves = f"{block}.downsample.0.weight" in model
        inner = convolve_and_normalise(model, f"{block}.conv1", f"{block}.bn1", planes, 2 if halves else 1)
        inner = convolve_and_normalise(model, f"{block}.conv2", f"{block}.bn2", rectified_sum(inner), 1)
        if halves:
            planes = convolve_and_normalise(model, f"{block}.downsample.0", f"{block}.downsample.1", planes, 2)
        planes = rectified_sum(inner, planes)
    features = [sum(map(sum, plane)) / len(plane) ** 2 for plane in planes]
    weights, biases = model["fc.weight"][1], model["fc.bias"][1]
    odds = [math.exp(bias + sum(map(mul, features, weights[i * len(features) :]))) for i, bias in enumerate(biases)]
    return [100 * value / sum(odds) for value in odds]


class ImageRecognition(ExampleTest):
    def assert_answer(self, lines: list[str], expected: list[float]) -> None:
        ranking = sorted(range(len(NAMES)), key=lambda number: -expected[number])[:5]
        self.assertEqual([line.split()[1:] for line in lines[:5]], [[str(number), NAMES[number]] for number in ranking])
        for line, number in zip(lines, ranking):
            self.assertAlmostEqual(float(line.split("%")[0]), expected[number], delta=0.006)
        self.assertEqual(lines[5], f"best: {NAMES[ranking[0]]}, class {ranking[0]}")

    def assert_names_the_class(self, place: str, best_line: str) -> None:
        words = best_line.split()
        self.assertRegex(place, rf"^run 1, line 6, word {len(words)}: `\d+` instead of `{re.escape(words[-1])}`$")

    def test_workers_agree_with_plain_python_and_name_the_liar(self) -> None:
        folder, model = self.copy("image-recognition"), seeded_model(46)
        write_model(folder / "model", model, label_names=NAMES)
        pictures = [
            write_picture(folder / "pictures/large-and-wide.ppm", 100, 61, brightest=255),
            write_picture(folder / "pictures/small-and-tall.ppm", 17, 30, brightest=100),
        ]
        self.run_command(folder, "python3 fetch_resnet.py model && make")

        value, place = self.submit_with_liar(folder, JOB)

        lines = value.splitlines()
        self.assertEqual(len(lines), 12, value)
        self.assert_answer(lines[:6], percentages(model, pictures[0]))
        self.assert_answer(lines[6:], percentages(model, pictures[1]))
        self.assert_names_the_class(place, lines[5])

    def test_a_hub_gives_the_same_weights_as_a_folder(self) -> None:
        folder, model, hub = self.copy("image-recognition"), seeded_model(46), self.scratch / "hub"
        write_model(folder / "model", model, label_names=NAMES)
        write_model(hub / "timm/resnet18.a1_in1k/resolve/main", model)
        labels = {str(number): f"{name}, its other name" for number, name in reversed(list(enumerate(NAMES)))}
        write_model(hub / "microsoft/resnet-50/resolve/main", {}, id2label=labels)

        self.run_command(folder, "python3 fetch_resnet.py model && mv weights.bin from-folder.bin")
        self.run_command(folder, f"HF_ENDPOINT={shlex.quote(hub.as_uri())} python3 fetch_resnet.py")

        self.assertEqual((folder / "weights.bin").read_bytes(), (folder / "from-folder.bin").read_bytes())

    def test_a_native_build_says_what_is_wrong_with_a_picture(self) -> None:
        folder = self.copy("image-recognition")
        write_model(folder / "model", seeded_model(46), label_names=NAMES)
        self.run_command(folder, "python3 fetch_resnet.py model && clang recognise.c -lm -o recognise")
        for picture, complaint in [
            (b"\x89PNG\r\n", "not a binary PPM file"),
            (b"P6 0 1 255\n", "from 1 to 65535"),
            (b"P6 1 4294967297 255\nabc", "from 1 to 65535"),
            (b"P6 # no end", "from 1 to 65535"),
            (b"P6 1 1 65535\naabbcc", "-depth 8"),
            (b"P6 2 1 255\nabcde", "picture is cut short"),
        ]:
            with self.subTest(picture):
                run = subprocess.run(folder / "recognise", cwd=folder, input=picture, capture_output=True, check=False)
                self.assertEqual((run.returncode, run.stdout), (1, b""))
                self.assertIn(complaint, run.stderr.decode())

    @unittest.skipUnless(LONG_TESTS, "fetches 47 MB; set QUORATE_LONG_TESTS=1")
    def test_the_real_network_recognises_the_clock(self) -> None:
        folder = self.copy("image-recognition")
        self.run_command(folder, "python3 fetch_resnet.py && python3 draw_clock.py && make")

        value, place = self.submit_with_liar(folder, JOB)

        best_line = value.splitlines()[-1]
        self.assertEqual(best_line, "best: analog clock, class 409")
        self.assert_names_the_class(place, best_line)
