"""Runs the language model under a vote, and compares its answers with an inference in floating point."""

from __future__ import annotations

import json
import math
import random
import re
import struct
import unittest
from collections import Counter
from itertools import pairwise
from operator import mul
from pathlib import Path

from harness import LONG_TESTS, ExampleTest

SEED = 50
LAYERS, HEADS, WIDTH, POSITIONS, MERGES = 2, 4, 64, 64, 60
NEW_TOKENS = 20
END = "<|endoftext|>"
# Rounding to 8 bits may swap tokens whose scores are closer than this. SEED is chosen so that none are.
MARGIN_MIN = 0.05
PROMPT = "Once upon a time, there was a"
PROMPTS = ["It's 42°C in Zürich,   they'll say", "aaa 日本語 x2\\\tthere's  the end"]
# GPT-2's rule for words, as far as these prompts need it.
WORD = re.compile(r"'(?:[stmd]|re|ve|ll)| ?(?:[^\W\d]+|\d+|[^\s\w]+)|\s+(?!\S)|\s+")
VISIBLE = [*range(0x21, 0x7F), *range(0xA1, 0xAD), *range(0xAE, 0x100)]
INVISIBLE = [byte for byte in range(256) if byte not in VISIBLE]

Vector = list[float]


def spell(token: bytes) -> str:
    """Writes a token as vocab.json and merges.txt do."""
    return "".join(chr(byte if byte in VISIBLE else 256 + INVISIBLE.index(byte)) for byte in token)


def single_bytes(text: str) -> list[bytes]:
    return [bytes([byte]) for byte in text.encode()]


def merge(parts: list[bytes], pair: tuple[bytes, bytes]) -> list[bytes]:
    merged: list[bytes] = []
    for part in parts:
        if merged and (merged[-1], part) == pair:
            merged[-1] += part
        else:
            merged.append(part)
    return merged


def dot(left: Vector, right: Vector) -> float:
    return math.fsum(map(mul, left, right))


def add(left: Vector, right: Vector) -> Vector:
    return [a + b for a, b in zip(left, right, strict=True)]


class TinyModel:
    """A GPT-2 model with random weights."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.merges: list[tuple[bytes, bytes]] = []
        # The merges are learned from whole prompts, so some cross the ends of words, and a tokenizer must not use them.
        texts = [single_bytes(prompt) for prompt in (PROMPT, *PROMPTS)]
        for _ in range(MERGES):
            counts = Counter(pair for text in texts for pair in pairwise(text))
            self.merges.append(max(counts, key=lambda pair: counts[pair] + self.random.random()))
            texts = [merge(text, self.merges[-1]) for text in texts]
        self.tokens = [bytes([byte]) for byte in VISIBLE + INVISIBLE] + [*map(b"".join, self.merges), END.encode()]

        self.tensors: dict[str, tuple[list[int], Vector]] = {}
        # A token that is not printable ASCII has small weights and never wins, so the answers are text.
        sizes = [0.5 if re.fullmatch(rb"[ -~\n]+", token) else 0.1 for token in self.tokens]
        # As in a trained model, each column has a middle and a spread of its own.
        columns = list(zip(self.draw(WIDTH, 0.3), self.draw(WIDTH, 2)))
        rows = [[middle + spread * x for (middle, spread), x in zip(columns, self.draw(WIDTH, size))] for size in sizes]
        self.tensors["wte.weight"] = [len(rows), WIDTH], [x for row in rows for x in row]
        self.tensors["wpe.weight"] = [POSITIONS, WIDTH], self.draw(POSITIONS * WIDTH, 2)
        for name in ["ln_f", *(f"h.{layer}.ln_{number}" for layer in range(LAYERS) for number in (1, 2))]:
            self.tensors[f"{name}.weight"] = [WIDTH], [1 + x for x in self.draw(WIDTH, 0.5)]
            self.tensors[f"{name}.bias"] = [WIDTH], self.draw(WIDTH, 0.3)
        shapes = {"attn.c_attn": (1, 3), "attn.c_proj": (1, 1), "mlp.c_fc": (1, 4), "mlp.c_proj": (4, 1)}
        for layer in range(LAYERS):
            for name, factors in shapes.items():
                inputs, outputs = (factor * WIDTH for factor in factors)
                weights = self.draw(inputs * outputs, 2 / math.sqrt(inputs))
                self.tensors[f"h.{layer}.{name}.weight"] = [inputs, outputs], weights
                self.tensors[f"h.{layer}.{name}.bias"] = [outputs], self.draw(outputs, 0.3)

    def draw(self, count: int, size: float) -> Vector:
        return [size * (2 * self.random.random() - 1) for _ in range(count)]

    def save(self, folder: Path) -> None:
        folder.mkdir()
        config = {"n_layer": LAYERS, "n_head": HEADS, "n_embd": WIDTH, "n_positions": POSITIONS}
        config |= {"eos_token_id": len(self.tokens) - 1}
        (folder / "config.json").write_text(json.dumps({**config, "layer_norm_epsilon": 1e-5}))
        (folder / "vocab.json").write_text(json.dumps({spell(token): index for index, token in enumerate(self.tokens)}))
        merges = "".join(f"{spell(left)} {spell(right)}\n" for left, right in self.merges)
        (folder / "merges.txt").write_text(f"#version: 0.2\n{merges}", encoding="utf-8")
        entries, data = {}, b""
        for name, (shape, values) in self.tensors.items():
            offsets = [len(data), len(data) + 4 * len(values)]
            entries[f"transformer.{name}"] = {"dtype": "F32", "shape": shape, "data_offsets": offsets}
            data += struct.pack(f"<{len(values)}f", *values)
        header = json.dumps(entries).encode()
        (folder / "model.safetensors").write_bytes(struct.pack("<Q", len(header)) + header + data)

    def tokenize(self, text: str) -> list[int]:
        tokens: list[int] = []
        for word in WORD.findall(text):
            parts = single_bytes(word)
            while pairs := set(pairwise(parts)).intersection(self.merges):
                parts = merge(parts, min(pairs, key=self.merges.index))
            tokens += map(self.tokens.index, parts)
        return tokens

    def row(self, name: str, index: int) -> Vector:
        return self.tensors[f"{name}.weight"][1][index * WIDTH : (index + 1) * WIDTH]

    def linear(self, name: str, vector: Vector) -> Vector:
        (_, outputs), weights = self.tensors[f"{name}.weight"]
        return add([dot(vector, weights[output::outputs]) for output in range(outputs)], self.tensors[f"{name}.bias"][1])

    def norm(self, name: str, vector: Vector) -> Vector:
        mean = sum(vector) / WIDTH
        deviation = math.sqrt(sum((x - mean) ** 2 for x in vector) / WIDTH + 1e-5)
        scaled = [(x - mean) / deviation * gain for x, gain in zip(vector, self.row(name, 0))]
        return add(scaled, self.tensors[f"{name}.bias"][1])

    def attend(self, history: list[Vector]) -> Vector:
        """`history` has the query, key and value of each position, one after the other."""
        size, output = WIDTH // HEADS, []
        for head in range(0, WIDTH, size):
            query = history[-1][head : head + size]
            shares = [math.exp(dot(query, past[WIDTH + head :][:size]) / math.sqrt(size)) for past in history]
            output += [dot(shares, [past[2 * WIDTH + head + i] for past in history]) / sum(shares) for i in range(size)]
        return output

    def scores(self, token: int, histories: list[list[Vector]]) -> Vector:
        """Adds `token` to the history of each layer, and returns how likely each token is to follow it."""
        state = add(self.row("wte", token), self.row("wpe", len(histories[0])))
        for layer, history in enumerate(histories):
            history.append(self.linear(f"h.{layer}.attn.c_attn", self.norm(f"h.{layer}.ln_1", state)))
            state = add(state, self.linear(f"h.{layer}.attn.c_proj", self.attend(history)))
            wide = self.linear(f"h.{layer}.mlp.c_fc", self.norm(f"h.{layer}.ln_2", state))
            wide = [x / 2 * (1 + math.tanh(math.sqrt(2 / math.pi) * (x + 0.044715 * x**3))) for x in wide]
            state = add(state, self.linear(f"h.{layer}.mlp.c_proj", wide))
        state = self.norm("ln_f", state)
        return [dot(state, self.row("wte", index)) for index in range(len(self.tokens))]

    def answer(self, prompt: str) -> str:
        histories: list[list[Vector]] = [[] for _ in range(LAYERS)]
        scores = [self.scores(token, histories) for token in self.tokenize(prompt)][-1]
        text = prompt
        for _ in range(NEW_TOKENS):
            second, best = sorted(scores)[-2:]
            assert best - second > MARGIN_MIN, "two tokens are nearly equally likely: choose another SEED"
            token = scores.index(best)
            if self.tokens[token] == END.encode():
                break
            text += self.tokens[token].decode()
            scores = self.scores(token, histories)
        return text.replace("\\", "\\\\").replace("\n", "\\n") + "\n"


class LanguageModelTest(ExampleTest):
    def tiny_example(self) -> tuple[Path, TinyModel]:
        folder, model = self.copy("language-model"), TinyModel(SEED)
        model.save(folder / "tiny")
        return folder, model

    def test_workers_agree_on_the_answer_of_a_tiny_model_and_the_liar_is_named(self) -> None:
        folder, model = self.tiny_example()
        self.run_command(folder, "python3 convert.py tiny; make")
        value, place = self.submit_with_liar(folder, "ask-the-model.toml")
        self.assertEqual(value, model.answer(PROMPT))
        # The liar changes the last digit.
        number, word = [(number, word) for number, word in enumerate(value.split(), 1) if re.search("[0-9]", word)][-1]
        self.assertRegex(place, f"^run 1, line 1, word {number}: `.+` instead of `{re.escape(word)}`$")
        self.assertLess((folder / "results/ask-the-model/certificate.quorate").stat().st_size, 100_000)

    def test_the_native_program_splits_lines_into_the_tokens_of_gpt2(self) -> None:
        folder, model = self.tiny_example()
        self.run_command(folder, "python3 convert.py tiny; make model")
        for prompt in PROMPTS:
            (folder / "prompt.txt").write_text(f"{prompt}\n", encoding="utf-8")
            self.assertEqual(self.run_command(folder, "./model <prompt.txt"), model.answer(prompt))

    def test_a_damaged_model_is_refused_and_leaves_no_weights(self) -> None:
        folder, _ = self.tiny_example()
        tensors = folder / "tiny/model.safetensors"
        tensors.write_bytes(tensors.read_bytes()[:-4])
        self.assertIn("model.safetensors is cut short", self.run_command(folder, "! python3 convert.py tiny 2>&1"))
        self.assertEqual(list(folder.glob("weights.*")), [])

    @unittest.skipUnless(LONG_TESTS, "fetches 353 MB; set QUORATE_LONG_TESTS=1")
    def test_distilgpt2_answers_as_it_does_in_floating_point(self) -> None:
        folder = self.copy("language-model")
        self.run_command(folder, "python3 convert.py; make")
        value, place = self.submit_with_liar(folder, "ask-the-model.toml")
        # Computed with numpy from the model's 32-bit floats.
        self.assertEqual(value, f"{PROMPT} lot of talk about the future of the game. I think that's a good thing. I think\n")
        # The answer has no digit to change, so the liar adds one to the last word.
        self.assertEqual(place, "run 1, line 1, word 24: `think0` instead of `think`")
