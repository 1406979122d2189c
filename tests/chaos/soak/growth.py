"""Decides whether a measurement still grows in the second half of a run, by comparing its last two quarters.

A sample maps names such as "n0 memory" to values, and the last word of a name is its kind. Samples are evenly spaced.
"""
from statistics import median
from typing import NamedTuple

Sample = dict[str, float]

# The median of the last quarter may exceed that of the third by this share plus this amount.
SLACK = {"memory": (0, 1 << 20), "descriptors": (0, 2), "threads": (0, 2), "rows": (0.05, 5)}
CPU_SLACK = 0.15
SLOWDOWN_MAX = 1.2  # of the machine, which adds to that slack
CONTROL = "generator cpu"  # does the same work for each operation, and so shows how the machine's speed has changed


class Trend(NamedTuple):
    name: str
    before: float
    after: float
    grows: bool


def cpu_per_operation_us(samples: list[Sample], name: str) -> float:
    return (samples[-1][name] - samples[0][name]) * 1e6 / (samples[-1]["operations"] - samples[0]["operations"])


def trends(samples: list[Sample]) -> list[Trend]:
    count = len(samples)
    quarters = samples[count // 2:count * 3 // 4], samples[count * 3 // 4:]
    control_before, control_after = (cpu_per_operation_us(quarter, CONTROL) for quarter in quarters)
    slowdown = min(max(1, control_after / control_before), SLOWDOWN_MAX)
    found = []
    for name in samples[-1]:
        kind = name.split()[-1]
        if kind == "cpu":
            before, after = (cpu_per_operation_us(quarter, name) for quarter in quarters)
            allowed = before * slowdown * (1 + CPU_SLACK)
            found.append(Trend(f"{name}, µs for each operation", before, after, after > allowed))
        elif kind != "operations":
            before, after = (median(sample[name] for sample in quarter) for quarter in quarters)
            share, amount = SLACK[kind]
            found.append(Trend(name, before, after, after > before * (1 + share) + amount))
    return found
