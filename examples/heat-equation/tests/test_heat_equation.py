"""The chain gives the bits of one unbroken simulation, which is close to the analytic solution."""

from __future__ import annotations

import math

from harness import ExampleTest

POINTS = 31
WIDTH_CM = 32
DIFFUSIVITY_CM2_PER_S = 1.11
STEP_S = 0.1
RATE = 0.111
STEPS = 600
STEPS_PER_STAGE = 120
# The grid's error is largest at the centre, with 0.09 degrees of 44.7.
TOLERANCE_DEGREES = 0.1


def analytic_degrees(x_cm: int, y_cm: int, seconds: float) -> float:
    """The product of the Fourier series of two rods."""

    def rod(at_cm: int) -> float:
        waves = [(n, n * math.pi / WIDTH_CM) for n in range(1, 20, 2)]
        decay = -DIFFUSIVITY_CM2_PER_S * seconds
        return sum(4 / (n * math.pi) * math.sin(k * at_cm) * math.exp(decay * k * k) for n, k in waves)

    return 100 * rod(x_cm) * rod(y_cm)


def outputs_of_stages() -> list[list[str]]:
    """The lines that each stage must write, from a simulation that keeps its plate in memory."""
    edge = [0.0] * POINTS
    plate = [[100.0] * POINTS] * POINTS
    outputs = []
    for step in range(1, STEPS + 1):
        plate = [
            [
                here + RATE * (up + down + left + right - 4 * here)
                for here, up, down, left, right in zip(row, above, below, [0.0, *row], [*row[1:], 0.0])
            ]
            for row, above, below in zip(plate, [edge, *plate], [*plate[1:], edge])
        ]
        if step % STEPS_PER_STAGE == 0:
            outputs.append([f"after step {step}", *(" ".join(f"{degrees:.17g}" for degrees in row) for row in plate)])
    return outputs


class HeatEquation(ExampleTest):
    def test_the_chain_solves_the_equation_and_names_the_liar(self) -> None:
        folder = self.copy("heat-equation")
        centre = self.run_readme(folder).splitlines()[-1]
        value, place = self.submit_with_liar(folder, "heat.toml")

        stages = outputs_of_stages()
        self.assertEqual(value.splitlines(), stages[-1])
        self.assertEqual(centre, stages[-1][16].split()[15])
        for y_cm, row in enumerate(value.splitlines()[1:], 1):
            for x_cm, degrees in enumerate(row.split(), 1):
                expected = analytic_degrees(x_cm, y_cm, STEPS * STEP_S)
                self.assertAlmostEqual(float(degrees), expected, delta=TOLERANCE_DEGREES)

        self.assert_names_last_word(place, stages)
