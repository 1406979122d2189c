#!/usr/bin/env python3
"""Measures a quiet capability beside a noisy one, with this release and the previous one, and prints both in a table.

A missed bound is reported, but only a failed program gives exit code 1. bench/README.md explains the rows."""

import argparse
import dataclasses
import fnmatch
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SOURCES = [ROOT / "bench" / name for name in ("neighbours/main.c", "neighbours/noise.c", "neighbours/quiet.c",
                                              "support/machine.c")]
LIMIT_S = 600
BUILD_LIMIT_S = 7200
SKIPPED = 77
BOUND_FACTOR = 3
LINE = "{:10} {:8} {:>9} {:>9} {:>9} {:>9}  {:8} {:>9} {:>6} {:>11} {:>8}"

Values = dict[str, float]


class SkipError(Exception):
    """This machine cannot run something."""


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    noise: str
    store: str = ""  # "file" or "postgres"


def run(*line: str | Path, limit_s: int = LIMIT_S) -> str:
    """Returns the output of a command, which must succeed. Its children end with it if it is interrupted."""
    with subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          start_new_session=True) as child:
        try:
            output, errors = child.communicate(timeout=limit_s)
        finally:
            if child.poll() is None:
                os.killpg(child.pid, signal.SIGTERM)
    if child.returncode == SKIPPED:
        raise SkipError(errors.strip())
    if child.returncode != 0:
        sys.exit(f"{' '.join(map(str, line))}: exit code {child.returncode}\n{output}{errors}")
    return output


def build_previous(release: str, out: Path) -> Path:
    """Compiles the benchmark against that release. Its library is built once, since the tests' one is not optimised."""
    tree = out / release
    library = tree / "build/release"
    if not (library / "libmesh.so").exists():
        commit = run(ROOT / "scripts/test/release-commit.sh", release).strip()
        if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit], capture_output=True).returncode != 0:
            raise SkipError("the history lacks it")
        print(f"Building the library of {release} in {tree}", file=sys.stderr)
        tree.mkdir(parents=True, exist_ok=True)
        run("git", "-C", ROOT, "archive", "--output", tree / "sources.tar", commit)
        run("tar", "-x", "-C", tree, "-f", tree / "sources.tar")
        run("cmake", "-S", tree, "--preset", "release", "-D", "MESH_TESTS=OFF", "-D", "MESH_WERROR=OFF")
        run("cmake", "--build", library, "--target", "mesh_shared", limit_s=BUILD_LIMIT_S)
    run("gcc", "-std=c11", "-O2", "-pthread", "-D_GNU_SOURCE", "-I", tree / "include", "-I", ROOT / "bench", *SOURCES,
        "-L", library, "-lmesh", f"-Wl,--disable-new-dtags,-rpath,{library}", "-o", tree / "neighbours")
    return tree / "neighbours"


def list_rows(program: Path) -> list[Row]:
    rows = []
    for name, *store in map(str.split, run(program, "--list").splitlines()):
        rows += [Row(name, name, "file"), Row(name + "_pg", name, "postgres")] if store else [Row(name, name)]
    return rows


def measure(row: Row, program: Path, options: argparse.Namespace) -> Values:
    line: list[str | Path] = [program, row.noise, "--quick" if options.quick else str(options.calls)]
    with tempfile.TemporaryDirectory(dir=options.programs) as folder:  # on the project's disk
        if row.store == "file":
            line.append(Path(folder) / "store.db")
        elif row.store == "postgres":
            line.insert(0, options.programs / "with_database")
        return {value["bench"]: value["value"] for value in map(json.loads, run(*line).splitlines())}


def report(row: Row, release: str, runs: list[Values]) -> None:
    median = {name: statistics.median(values[name] for values in runs) for name in runs[0]}
    failed, refused = (int(sum(values[name] for values in runs)) for name in ("failed", "refused"))
    bound = BOUND_FACTOR * median["alone"] + median["handler"]
    verdict = "MISSED" if median["beside"] > bound or failed > 0 else "met" if median["noise"] > 0 else "no noise"
    times = (f"{ms:.3f}" for ms in (median["alone"], median["beside"], median["handler"], bound))
    print(LINE.format(row.name, release, *times, verdict, f"{median['late']:.3f}", failed, f"{median['noise']:,.0f}",
                      refused), flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=lambda text: Path(text).resolve(), default=ROOT / "build/release/bench",
                        metavar="FOLDER", help="where this release's programs are")
    parser.add_argument("--out", type=lambda text: Path(text).resolve(), default=ROOT / "build/benchmark",
                        metavar="FOLDER", help="where the previous release is built")
    parser.add_argument("--only", type=lambda text: text.split(","), default=["*"], metavar="ROW,...",
                        help="these rows only; * stands for any text")
    parser.add_argument("--runs", type=int, choices=range(1, 100), default=5, metavar="N", help="default: 5")
    parser.add_argument("--calls", type=int, default=1000, metavar="N",
                        help="quiet calls without the noise and beside it, one a millisecond (default: 1000)")
    parser.add_argument("--quick", action="store_true", help="only checks the results, once and with little noise")
    parser.add_argument("--no-previous", action="store_true", help="leaves out the previous release")
    parser.add_argument("--suite", help=argparse.SUPPRESS)  # passed on by scripts/benchmark.sh
    options = parser.parse_args()
    rows = list_rows(options.programs / "neighbours")
    unknown = [pattern for pattern in options.only if not fnmatch.filter((row.name for row in rows), pattern)]
    if unknown:
        parser.error("unknown row: " + ", ".join(unknown))
    options.rows = [row for row in rows if any(fnmatch.fnmatch(row.name, pattern) for pattern in options.only)]
    return options


def main() -> None:
    options = parse_options()
    programs = {"this": options.programs / "neighbours"}
    if not options.no_previous:
        previous = run(ROOT / "scripts/test/previous-release.sh").strip()
        try:
            programs[previous] = build_previous(previous, options.out)
        except SkipError as reason:
            print(f"{previous} is skipped: {reason}")
    print(f"Times are in ms. The bound of beside is {BOUND_FACTOR} x alone + handler.")
    print(LINE.format("row", "release", "alone", "beside", "handler", "bound", "", "late", "failed", "noise/s",
                      "refused"))
    for row in options.rows:
        try:
            turns = [{release: measure(row, program, options) for release, program in programs.items()}
                     for _ in range(1 if options.quick else options.runs)]
        except SkipError as reason:
            print(f"{row.name} is skipped: {reason}")
            continue
        for release in programs:
            report(row, release, [turn[release] for turn in turns])


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.TimeoutExpired) as error:
        sys.exit(str(error))
