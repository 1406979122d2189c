#!/usr/bin/env python3
"""Runs the Savina workloads with Mesh, Erlang and CAF, checks every result, and prints the tables.

The contenders take turns, so that a change in the machine's speed affects them all. A wrong result or a failed program
ends the run with exit code 1. bench/README.md explains each figure."""

import argparse
import dataclasses
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path

sys.dont_write_bytecode = True  # keeps the source tree clean
import workloads
from workloads import GROUPS, SUITE, Workload

LIMIT_S = 150  # above the programs' own limit, which has a better message
CONTENDERS = ["mesh", "erlang", "caf"]
PARTS = ["instructions", "clause", "burst", "skynet_1m"]
CORES = sorted(os.sched_getaffinity(0))
CORE_COUNTS = [1, 2][: len(CORES)]

Commands = dict[str, list[str]]  # by contender, without the workload and its N


@dataclasses.dataclass
class Sample:
    ms: float
    mb: float


@dataclasses.dataclass
class Figure:
    """One line of savina.jsonl, with the fields of the other suites."""

    bench: str
    who: str
    value: float
    unit: str
    runs: int
    min: float
    max: float


figures: list[Figure] = []


def record(bench: str, who: str, values: list[float], unit: str) -> float:
    """Keeps a figure for the file of results, and returns its median."""
    figures.append(Figure(bench, who, statistics.median(values), unit, len(values), min(values), max(values)))
    return figures[-1].value


# ---- Running ----


def find_contenders(wanted: list[str], programs: Path, scratch: Path) -> Commands:
    commands = {"mesh": [str(programs / "savina_mesh")]}
    if "erlang" in wanted and shutil.which("erlc") is None:
        print("erlang is skipped: erlc is not installed")
    elif "erlang" in wanted:
        source = Path(__file__).resolve().parent.parent / "baselines" / "savina.erl"
        subprocess.run(["erlc", "-Werror", "-o", scratch, source], check=True, timeout=LIMIT_S)
        commands["erlang"] = ["erl", "+P", "2000000", "-noshell", "-pa", str(scratch), "-run", "savina", "main"]
    if "caf" in wanted and not (programs / "savina_caf").exists():
        print("caf is skipped: savina_caf is not built; it needs libcaf-dev and the release preset")
    elif "caf" in wanted:
        commands["caf"] = [str(programs / "savina_caf")]
    return commands


def contenders_of(workload: Workload, commands: Commands) -> Commands:
    return {who: command for who, command in commands.items() if who != "caf" or workload not in GROUPS["values"]}


def run(command: list[str], workload: Workload, n: int, cores: int) -> Sample:
    """Runs a workload on that many cores, with as many workers, and checks its result."""
    line = [*command, workload.name, str(n)]
    workers = {"MESH_WORKERS": str(cores), "ERL_FLAGS": f"+S {cores}:{cores}", "ERL_CRASH_DUMP_SECONDS": "0"}
    try:
        done = subprocess.run(line, env=os.environ | workers, preexec_fn=lambda: os.sched_setaffinity(0, CORES[:cores]),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LIMIT_S)
    except (OSError, subprocess.TimeoutExpired) as error:
        sys.exit(f"{' '.join(line)}: {error}")
    printed = re.fullmatch(r"(-?\d+) (\d+\.\d+) (\d+)\n", done.stdout)
    if done.returncode != 0 or printed is None:
        sys.exit(f"{' '.join(line)}: no result, and exit code {done.returncode}\n{done.stdout}{done.stderr}")
    correct = workloads.correct_result(workload, n)
    if int(printed[1]) != correct:
        sys.exit(f"{' '.join(line)}: the result is {printed[1]}, but must be {correct}")
    return Sample(float(printed[2]), int(printed[3]) / 1e6)


def measure(bench: str, commands: Commands, workload: Workload, n: int, cores: int, runs: int) -> dict[str, Sample]:
    """Runs the contenders in turn, and returns the medians of each."""
    rounds = [{who: run(command, workload, n, cores) for who, command in commands.items()} for _ in range(runs)]
    return {
        who: Sample(record(f"{bench}_{cores}", who, [each[who].ms for each in rounds], "ms"),
                    record(f"{bench}_{cores}_peak", who, [each[who].mb for each in rounds], "MB"))
        for who in commands
    }


def count_instructions(mesh: list[str], workload: Workload, n: int, scratch: Path) -> int:
    profile = scratch / "callgrind.out"
    run(["valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={profile}", *mesh], workload, n, 1)
    return next(int(line.split()[1]) for line in profile.read_text().splitlines() if line.startswith("summary:"))


# ---- The tables ----


def print_row(label: str, cells: Iterable[str]) -> None:
    print(f"{label:28}" + "".join(f"{cell:>11}" for cell in cells), flush=True)


def print_target(what: str, value: float, limit: float) -> None:
    print(f"  target: at most {limit} {what}: {'met' if value <= limit else 'NOT MET'}")


def print_heading(title: str, cores: int, commands: Commands) -> None:
    print()
    print_row(f"{title}, {cores} {'core' if cores == 1 else 'cores'}",
              [*(f"{who} {unit}" for unit in ("ms", "MB") for who in commands), "mesh/best"])


def print_samples(label: str, samples: dict[str, Sample], ratio: float | None) -> None:
    print_row(label, [*(f"{sample.ms:,.0f}" for sample in samples.values()),
                      *(f"{sample.mb:,.0f}" for sample in samples.values()), "-" if ratio is None else f"{ratio:.2f}"])


def ratio_to_best(samples: dict[str, Sample]) -> float | None:
    others = [sample.ms for who, sample in samples.items() if who != "mesh"]
    return samples["mesh"].ms / min(others) if others else None


def print_means(rows: list[dict[str, Sample]]) -> None:
    mean = statistics.geometric_mean
    means = {who: Sample(mean(row[who].ms for row in rows), mean(row[who].mb for row in rows)) for who in rows[0]}
    ratios = [ratio for ratio in map(ratio_to_best, rows) if ratio is not None]
    print_samples("  geometric mean", means, mean(ratios) if ratios else None)


def compare(commands: Commands, names: list[str], cores: int, runs: int) -> None:
    for group, members in GROUPS.items():
        rows: list[dict[str, Sample]] = []
        for workload in (member for member in members if member.name in names):
            contenders = contenders_of(workload, commands)
            if not rows:
                print_heading(group, cores, contenders)
            rows.append(measure(workload.name, contenders, workload, workload.n, cores, runs))
            print_samples(workload.name, rows[-1], ratio_to_best(rows[-1]))
        if len(rows) == len(members):
            print_means(rows)


def compare_million(commands: Commands, cores: int, runs: int) -> None:
    print_heading("A million leaves", cores, commands)
    samples = measure("skynet_1m", commands, SUITE["skynet"], 1_000_000, cores, runs)
    print_samples("skynet_1m", samples, ratio_to_best(samples))
    print_target("MB", samples["mesh"].mb, 150)


def print_bursts(mesh: list[str], runs: int) -> None:
    n = workloads.ONE_BURST.n
    print()
    print_row(f"{n:,} casts", ["MB", "ns each", "in 1,000s", "ratio"])
    for cores in CORE_COUNTS:
        pairs = [(run(mesh, workloads.ONE_BURST, n, cores), run(mesh, workloads.SHORT_BURSTS, n, cores))
                 for _ in range(runs)]
        peak = record(f"burst_{cores}_peak", "mesh", [one.mb for one, _ in pairs], "MB")
        long_ns = record(f"burst_{cores}", "mesh", [one.ms * 1e6 / n for one, _ in pairs], "ns")
        short_ns = record(f"short_bursts_{cores}", "mesh", [short.ms * 1e6 / n for _, short in pairs], "ns")
        print_row(f"burst, {cores} {'core' if cores == 1 else 'cores'}",
                  [f"{peak:,.0f}", f"{long_ns:,.0f}", f"{short_ns:,.0f}", f"{long_ns / short_ns:.2f}"])
        print_target("MB", peak, 70)
        print_target("times the time", long_ns / short_ns, 1.2)


def print_instructions(mesh: list[str], scratch: Path) -> None:
    print("\nInstructions for each message, or for each process that starts")
    start_and_end = count_instructions(mesh, SUITE["ring"], 1, scratch)
    for workload in SUITE.values():
        if workload.counted is not None:
            n, units = workload.counted
            each = (count_instructions(mesh, workload, n, scratch) - start_and_end) / units
            print_row(workload.name, [f"{record(workload.name + '_instructions', 'mesh', [each], 'count'):,.0f}"])


def print_clause(mesh: list[str], scratch: Path) -> None:
    print("\nInstructions for a clause that does not match")
    n = workloads.FIRST_CLAUSE.n
    first, fifth = (count_instructions(mesh, w, n, scratch) for w in (workloads.FIRST_CLAUSE, workloads.FIFTH_CLAUSE))
    each = record("clause", "mesh", [(fifth - first) / (4 * n)], "count")
    print_row("clause", [f"{each:,.0f}"])
    print_target("instructions", each, 40)


# ---- The command ----


def check(commands: Commands, names: list[str]) -> None:
    for who, command in commands.items():
        chosen = [SUITE[name] for name in names if name in SUITE and who in contenders_of(SUITE[name], commands)]
        chosen += workloads.COSTS if who == "mesh" else []
        for workload in chosen:
            run(command, workload, workload.quick_n, CORE_COUNTS[-1])
        print(f"{who}: {len(chosen)} results are correct")


def benchmark(commands: Commands, names: list[str], runs: int, scratch: Path) -> None:
    if len(CORES) == 1:
        print("the runs on two cores are skipped: only one is available")
    for cores in CORE_COUNTS:
        if any(name in SUITE for name in names):
            compare(commands, names, cores, runs)
        if "skynet_1m" in names:
            compare_million(commands, cores, 1)  # it is slow, and its memory varies little
    if "burst" in names:
        print_bursts(commands["mesh"], runs)
    for name, print_part in (("instructions", print_instructions), ("clause", print_clause)):
        if name in names and shutil.which("valgrind") is None:
            print(f"{name} is skipped: valgrind is not installed")
        elif name in names:
            print_part(commands["mesh"], scratch)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog="rows: " + " ".join([*SUITE, *PARTS]))
    parser.add_argument("--programs", type=Path, required=True, help="the folder of savina_mesh and savina_caf")
    parser.add_argument("--out", type=Path, help="the folder for savina.jsonl")
    parser.add_argument("--suite", choices=["savina"], help=argparse.SUPPRESS)  # scripts/benchmark.sh passes it on
    parser.add_argument("--only", type=lambda text: text.split(","), default=[*SUITE, *PARTS], metavar="ROW,...")
    parser.add_argument("--contenders", type=lambda text: text.split(","), default=CONTENDERS, metavar="NAME,...",
                        help="of erlang and caf; mesh always runs")
    parser.add_argument("--runs", type=int, default=5, help="how often each program runs (default 5)")
    parser.add_argument("--quick", action="store_true", help="only check the results, with small sizes")
    options = parser.parse_args()
    unknown = set(options.only) - {*SUITE, *PARTS} | set(options.contenders) - set(CONTENDERS)
    if unknown:
        parser.error("unknown name: " + ", ".join(sorted(unknown)))
    if options.runs < 1:
        parser.error("--runs takes a number from 1")
    return options


def main() -> None:
    options = parse_options()
    with tempfile.TemporaryDirectory() as scratch:
        commands = find_contenders(options.contenders, options.programs.resolve(), Path(scratch))
        if options.quick:
            check(commands, options.only)
        else:
            benchmark(commands, options.only, options.runs, Path(scratch))
    if figures and options.out is not None:
        path = options.out / "savina.jsonl"
        path.write_text("".join(json.dumps(dataclasses.asdict(each), separators=(",", ":")) + "\n" for each in figures))
        print(f"\n{path}")


if __name__ == "__main__":
    main()
