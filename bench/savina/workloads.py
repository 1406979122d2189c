"""The sizes of the Savina workloads, and their correct results, which are computed here without any actor."""

import functools
import itertools
import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass


def random_numbers(seed: int) -> Iterator[int]:
    while True:
        seed = (seed * 1309 + 13849) % 65536
        yield seed


def sum_of_partners(n: int) -> int:
    return sum(drawn % 120 for member in range(120) for drawn in itertools.islice(random_numbers(member), n))


def sum_of_amounts(n: int) -> int:
    return sum(drawn % 1000 for drawn in itertools.islice(random_numbers(1), 2, 3 * n, 3))


def sum_of_receipts(n: int) -> int:
    lengths = [9, 3, 9, 9, 4, 6, 14, 12]  # of the products' names
    lines = ((step, drawn) for shopper in range(100) for step, drawn in zip(range(n), random_numbers(shopper)))
    return sum((1 + step % 3) * (drawn % 1000) + lengths[drawn // 8 % 8] + 1 for step, drawn in lines)


def sum_of_terms(n: int) -> int:
    result = 0
    for series in range(10):
        rate, term, total = (1384 + series) / 400, (series + 1) / 16, 0.0
        for _ in range(n):
            term = rate * term * (1 - term)
            total += term
        result += int(total * 1000)
    return result


def sum_of_edges(n: int) -> int:
    """Adds the first and the last sample of each block that leaves a channel, times 512."""

    def sample(at: int) -> int:
        return at // 128 % 7 + at % 128 if at >= 0 else 0

    taps = [sum(math.comb(3, back) * 4 ** (3 - back) * eighths**back for eighths in range(1, 9)) for back in range(4)]
    edges = (128 * block + place for block in range(n) for place in (0, 127))
    return sum(tap * sample(at - back) for at in edges for back, tap in enumerate(taps))


def sum_of_records(n: int) -> int:
    def archive(key: str) -> int:
        return (ord(key[-2]) * 10 + ord(key[-1])) % 16

    archives = [archive(f"/{key}") for key in range(61)]
    records = itertools.product(range(10), range(n))
    return sum(1024 + step % 1024 % 251 + archives[(7 * step + writer) % 61] for writer, step in records)


def fibonacci(n: int) -> int:
    return round(((1 + math.sqrt(5)) / 2) ** n / math.sqrt(5))


def sum_of_replies(n: int) -> int:
    total = 0
    for client in range(20):
        values = [0] * 512
        for step, drawn in zip(range(n), random_numbers(client)):
            key = drawn // 10 % 512
            if drawn % 10 == 0:
                values[key] = step
            total += values[key]
    return total


def sum_of_primes(n: int) -> int:
    return sum(k for k in range(2, n + 1) if all(k % factor for factor in range(2, math.isqrt(k) + 1)))


def queens_solutions(n: int) -> int:
    return {6: 4, 12: 14_200}[n]


@dataclass(frozen=True)
class Workload:
    name: str
    n: int
    quick_n: int
    result: Callable[[int], int] = lambda n: n
    counted: tuple[int, int] | None = None  # the N under callgrind, and the messages or processes of that run


GROUPS = {
    "messages": [
        Workload("pingpong", 200_000, 50, counted=(10_000, 20_000)),
        Workload("ring", 400_000, 250, counted=(20_000, 20_000)),
        Workload("counting", 1_000_000, 5_000, counted=(20_000, 20_000)),
        Workload("fjthroughput", 10_000, 10, lambda n: 60 * n, (300, 18_000)),
        Workload("chameneos", 100_000, 200, lambda n: 2 * n, (5_000, 20_000)),
        Workload("big", 4_000, 10, sum_of_partners, (100, 24_000)),
        Workload("buffer", 3_000, 10, lambda n: 40 * n * (n + 1) // 2, (150, 24_000)),
        Workload("bank", 50_000, 200, sum_of_amounts, (10_000, 40_000)),
    ],
    "values": [
        Workload("carts", 2_000, 50, sum_of_receipts, (100, 21_000)),
        Workload("logmap", 25_000, 50, sum_of_terms, (1_000, 20_000)),
        Workload("filterbank", 3_000, 40, sum_of_edges, (100, 3_300)),
        Workload("router", 15_000, 60, sum_of_records, (1_000, 20_400)),
    ],
    "starts": [
        Workload("fjcreate", 40_000, 100, counted=(10_000, 10_000)),
        Workload("fib", 25, 10, fibonacci, (19, 8_361)),
        Workload("skynet", 100_000, 100, lambda n: n * (n - 1) // 2, (10_000, 11_111)),
    ],
    "others": [
        Workload("philosophers", 5_000, 10, lambda n: 20 * n),
        Workload("dictionary", 10_000, 100, sum_of_replies, (500, 20_000)),
        Workload("sieve", 50_000, 500, sum_of_primes),
        Workload("nqueens", 12, 6, queens_solutions),
    ],
}
SUITE = {workload.name: workload for group in GROUPS.values() for workload in group}

# Only Mesh runs these: costs.c.
ONE_BURST = Workload("one_burst", 500_000, 2_500)
SHORT_BURSTS = Workload("short_bursts", 500_000, 2_500)
FIRST_CLAUSE = Workload("first_clause", 10_000, 10)
FIFTH_CLAUSE = Workload("fifth_clause", 10_000, 10)
COSTS = [ONE_BURST, SHORT_BURSTS, FIRST_CLAUSE, FIFTH_CLAUSE]


@functools.cache
def correct_result(workload: Workload, n: int) -> int:
    return workload.result(n)
